//! A transactional producer that breaks the rules on purpose. It plays one short script after another (`scripts`), and
//! checks each answer (`answers`).
//!
//! Each round has a new transactional id and a new group, and ends at the first answer that is lost or comes from a
//! deposed node. So no request of the probe is ever carried out after a later one of the same id.

mod answers;
mod round;
mod scripts;

use super::reader::leadership;
use super::router::Call;
use crate::clients::Program;
use crate::commands::{ClientContext, Reply};
use crate::invariants::exactly_once;
use crate::invariants::liveness::Progress;
use crate::model::Model;
use answers::Next;
use round::Round;

const RETRIES_MAX: u32 = 20;
/// The shortest time between two rounds.
const PAUSE: u64 = 400_000;

#[derive(Default)]
pub struct Probe {
    call: Call,
    round: Option<Round>,
    /// The leadership of the node that was asked, when the request was sent.
    leadership: Option<(i32, u64)>,
}

impl Probe {
    fn end_round(&mut self, api: &mut ClientContext<'_>) {
        self.round = None;
        api.wake_in_about(PAUSE);
    }
}

impl Program for Probe {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if api.model.producing_ended {
            self.call.give_up(api);
            return;
        }
        let topics = &api.model.exactly_once;
        if !topics.is_ready || !topics.is_checked || self.call.give_up(api) {
            return self.end_round(api);
        }
        let round = self.round.get_or_insert_with(|| Round::new(api));
        self.call.begin(api, round.target());
        self.leadership = leadership(api, round.target());
        round.send(api);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let error = self.call.on_reply(api, &reply);
        let round = self.round.as_mut().expect("a round has sent the request");
        api.log_line(|| format!("{:?} of {:?}: {error}", round.step(), round.current));
        if self.leadership.is_none() || self.leadership != leadership(api, round.target()) {
            return self.end_round(api);
        }
        match round.on_answer(api, &reply) {
            Ok(Next::Continue) if round.position + 1 < round.script.steps.len() => {
                round.position += 1;
                round.retries = 0;
                // A long pause lets a fault move the coordinator, which must then know the same.
                let pauses = !api.model.faults_ended && api.random.one_in(60);
                api.wake_in_about(if pauses { PAUSE } else { 100 });
            }
            Ok(Next::Retry) if round.retries < RETRIES_MAX => {
                round.retries += 1;
                api.wake_in_about(10_000);
            }
            Ok(_) => self.end_round(api),
            Err(why) => {
                let text = format!("{:?} of the probe {:?}: {why}", round.step(), round.current);
                exactly_once::violation(api.model, text);
            }
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if self.call.on_closed() {
            self.end_round(api);
        }
    }

    /// The copiers show that transactions make progress.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "probe of transactions"
    }
}

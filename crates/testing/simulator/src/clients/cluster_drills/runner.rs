//! The client that plays one script.

use std::collections::VecDeque;

use protocol::ApiKey;

use super::step::{Answer, Notes, Step, Target, Verdict};
use crate::clients::{CLIENTS, CONTROLLERS, Program, acls};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::SECOND;

/// The time between two steps, in which all shards get the newest image.
const PAUSE_US: u64 = 100_000;
/// The longest step is a throttled reassignment of three seconds.
const STEP_US_MAX: u64 = 7 * SECOND;

pub type Script = fn(&mut ClientContext<'_>) -> Vec<Step>;

/// The state of the cluster when the script began.
struct Start {
    at: u64,
    controller_epoch: i32,
    restarts: u64,
}

pub struct Runner {
    name: &'static str,
    script: Script,
    start: Option<Start>,
    steps: VecDeque<Step>,
    step_began_at: u64,
    notes: Notes,
    /// The correlation id of the request whose answer is judged.
    awaited: Option<i32>,
}

/// Whether the faults have settled and all brokers of the first nodes are unfenced.
fn is_ready(model: &Model, now: u64) -> bool {
    let is_active = |id: i32| {
        let broker = model.newest_image.as_ref().and_then(|(_, image)| image.cluster.broker(id));
        broker.is_some_and(|broker| broker.is_active())
    };
    model.is_calm_since(now) && (!model.is_cluster || (1..=model.nodes as i32).all(is_active))
}

impl Runner {
    pub fn new(name: &'static str, script: Script) -> Runner {
        let steps = VecDeque::new();
        Runner { name, script, start: None, steps, step_began_at: 0, notes: Notes::default(), awaited: None }
    }

    fn is_undisturbed(&self, model: &Model) -> bool {
        self.start.as_ref().is_some_and(|start| {
            model.is_calm_since(start.at)
                && model.controller_epoch == start.controller_epoch
                && model.restarts == start.restarts
        })
    }

    fn end(&mut self, api: &mut ClientContext<'_>, category: &'static str) {
        self.steps.clear();
        api.close();
        api.coverage.count(category, self.name);
    }

    fn on_verdict(&mut self, api: &mut ClientContext<'_>, what: &str, verdict: Verdict) {
        match verdict {
            _ if !self.is_undisturbed(api.model) => return self.end(api, "drill abandoned"),
            Verdict::Abandoned => return self.end(api, "drill abandoned"),
            Verdict::Failed(why) => {
                return api.model.violation(format!("drill {}, {what}: {why}", self.name));
            }
            Verdict::NotYet if api.now > self.step_began_at + STEP_US_MAX => {
                return api
                    .model
                    .violation(format!("drill {}, {what}: it does not happen in time", self.name));
            }
            Verdict::NotYet => {}
            Verdict::Passed => {
                self.steps.pop_front();
                self.step_began_at = api.now;
            }
        }
        if self.steps.is_empty() { self.end(api, "drill passed") } else { api.wake_in_about(PAUSE_US) }
    }
}

impl Program for Runner {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.start.is_none() {
            if !is_ready(api.model, api.now) {
                return api.wake_in_about(2 * PAUSE_US);
            }
            let controller_epoch = api.model.controller_epoch;
            self.start = Some(Start { at: api.now, controller_epoch, restarts: api.model.restarts });
            self.steps = (self.script)(api).into();
            self.step_began_at = api.now;
        }
        if !self.is_undisturbed(api.model) {
            return self.end(api, "drill abandoned");
        }
        let Some(step) = self.steps.front() else { return };
        let machine = match step.target {
            Target::Broker(machine) => Some(machine),
            Target::Controller => Some(api.model.controller),
            Target::SameConnection => None,
        };
        if machine.is_some() {
            api.close();
            api.connect_to(machine);
        }
        for request in (step.build)(api.model, &self.notes) {
            let version = match request.api_key() {
                // The last version that names the topic.
                ApiKey::Produce => 12,
                // Kafka 4.3 does not have these requests.
                ApiKey::UnregisterController | ApiKey::StreamsGroupTopologyDescriptionUpdate => 0,
                api_key => api_key.previous_stable_versions().max,
            };
            self.awaited = Some(api.send(version, request));
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        if self.awaited.take_if(|awaited| *awaited == reply.correlation).is_none() {
            return;
        }
        let Some(step) = self.steps.front() else { return };
        let mut answer = Answer {
            response: &reply.response,
            sent_at: reply.sent_at,
            now: api.now,
            model: api.model,
            notes: &mut self.notes,
        };
        let error = answer.error();
        let verdict = (step.judge)(&mut answer);
        let what = step.what;
        api.log_line(|| format!("drill {}, {what}: {error}", self.name));
        api.count_error(reply.response.api_key(), error.code());
        self.on_verdict(api, what, verdict);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if !self.steps.is_empty() {
            self.end(api, "drill abandoned");
        }
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn listener(&self) -> u16 {
        match self.steps.front() {
            Some(step) if step.target == Target::Controller => CONTROLLERS,
            _ => CLIENTS,
        }
    }

    fn principal(&self) -> Option<&'static str> {
        Some(acls::SUPER_USER)
    }

    fn name(&self) -> &'static str {
        "cluster drill"
    }
}

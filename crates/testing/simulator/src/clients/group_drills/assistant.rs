//! A second connection for a drill. It carries one request that waits in the coordinator, while the script goes on.

use std::cell::RefCell;
use std::rc::Rc;

use protocol::{Request, Response};

use crate::clients::Program;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::{MachineIndex, SECOND};

/// A client cannot wake another one, so the assistant looks for a new request at least this often.
pub const CHECK_INTERVAL_US: u64 = 60_000;
/// After this time the assistant closes its connection, because the drill has been abandoned.
const WAIT_MAX_US: u64 = 3 * SECOND;

/// The runner leaves a request here, and the assistant leaves its response.
#[derive(Default)]
pub struct Parked {
    pub request: Option<(MachineIndex, i16, Request)>,
    pub response: Option<Response>,
}

pub struct Assistant {
    parked: Rc<RefCell<Parked>>,
    /// When the request in flight was sent.
    sent_at: Option<u64>,
}

impl Assistant {
    pub fn new(parked: Rc<RefCell<Parked>>) -> Assistant {
        Assistant { parked, sent_at: None }
    }

    fn close(&mut self, api: &mut ClientContext<'_>) {
        if self.sent_at.take().is_some() {
            api.close();
        }
    }
}

impl Program for Assistant {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let request = self.parked.borrow_mut().request.take();
        if let Some((machine, version, request)) = request {
            self.close(api);
            api.connect_to(Some(machine));
            api.send(version, request);
            self.sent_at = Some(api.now);
        } else if self.sent_at.is_some_and(|at| api.now > at + WAIT_MAX_US) {
            self.close(api);
        }
        if self.sent_at.is_some() || !api.model.producing_ended {
            api.wake_in_about(CHECK_INTERVAL_US / 2);
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.close(api);
        let mut parked = self.parked.borrow_mut();
        // If the next request is already there, this response belongs to an abandoned drill.
        if parked.request.is_none() {
            api.log_line(|| format!("drill's assistant gets {:?}", reply.response));
            parked.response = Some(reply.response);
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.sent_at = None;
        api.wake_in_about(CHECK_INTERVAL_US / 2);
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "the assistant of a group drill"
    }
}

//! Tracks the in-flight request of a client that sends one request at a time over one connection.

use protocol::Request;

use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;

pub struct Exchange<Q> {
    is_connected: bool,
    /// The pending request, with its correlation id.
    pending: Option<(i32, Q)>,
    answers_after_faults: u64,
}

impl<Q> Default for Exchange<Q> {
    fn default() -> Exchange<Q> {
        Exchange { is_connected: false, pending: None, answers_after_faults: 0 }
    }
}

impl<Q> Exchange<Q> {
    /// Marks the client as connected until `on_closed` is called. Returns true if it was not connected before, in which
    /// case the caller must open a connection.
    pub fn begin_connection(&mut self) -> bool {
        !std::mem::replace(&mut self.is_connected, true)
    }

    /// Whether the client waits for an answer.
    pub fn is_waiting(&self) -> bool {
        self.pending.is_some()
    }

    pub fn send(
        &mut self,
        api: &mut ClientContext<'_>,
        version: i16,
        request: impl Into<Request>,
        pending: Q,
    ) {
        self.pending = Some((api.send(version, request), pending));
    }

    /// Returns the request that `reply` answers. Reports a violation if the client has sent no such request.
    pub fn answered(&mut self, api: &mut ClientContext<'_>, reply: &Reply, client: &str) -> Option<Q> {
        let answered = self.pending.take().filter(|(correlation, _)| *correlation == reply.correlation);
        match answered {
            Some(_) => self.answers_after_faults += u64::from(api.model.faults_ended),
            None => api.model.violation(format!("{client} got an answer to a request that it did not send")),
        }
        answered.map(|(_, pending)| pending)
    }

    /// Called when the connection has closed. Returns the request that was still in flight, if any.
    pub fn on_closed(&mut self) -> Option<Q> {
        self.is_connected = false;
        self.pending.take().map(|(_, pending)| pending)
    }

    /// A simple liveness check: the client has made progress if it has received any response at all since the faults
    /// ended.
    pub fn progress(&self, client: &str) -> Progress {
        match self.answers_after_faults {
            0 => Progress::Stuck(format!("{client} has had no answer since the faults ended")),
            _ => Progress::Good,
        }
    }
}

//! Passes inputs to raft, and carries out its outputs. They are queued until the actor takes them, in the same step.

use actor::event::Level;
use actor::turn::Turn;
use bytes::Bytes;
use platform::Time;
use protocol::Response;
use raft::{Answer, Input, Output, RaftErrorCode, RaftLog, Token};
use types::{LeaderEpoch, NodeId, Offset};

use super::Replica;
use crate::rpc::caller::Caller;
use crate::rpc::wire;

/// What an output of raft means for the rest of the node.
pub(crate) enum RaftEvent {
    FetchSent {
        leader: NodeId,
        correlation: u64,
        wait_ms: i32,
    },
    Answered(Caller, Box<Response>),
    LeaderChanged {
        leader: Option<NodeId>,
        epoch: LeaderEpoch,
    },
    /// A snapshot has replaced the log.
    SnapshotLoaded,
}

impl Replica {
    pub fn step(&mut self, input: Input, now: Time) -> Result<(), String> {
        let stepped = self.raft.step(now, input, &mut self.log, &mut self.outputs);
        stepped.map_err(|fatal| self.explain_failure(&fatal))
    }

    /// Passes a request to raft. Without a caller, the response is dropped.
    pub fn ask(&mut self, caller: Option<Caller>, request: raft::Request, now: Time) -> Result<(), String> {
        let listener = caller.as_ref().and_then(Caller::listener).unwrap_or(self.raft.listener()).to_owned();
        self.last_token += 1;
        if let Some(caller) = caller {
            self.asked.insert(self.last_token, caller);
        }
        self.step(Input::Request { token: Token(self.last_token), listener, request }, now)
    }

    /// Returns `None` if this node no longer leads the quorum in `epoch`.
    pub fn append(&mut self, epoch: LeaderEpoch, batch: &Bytes, now: Time) -> Result<Option<Offset>, String> {
        let appended = self.raft.append(now, epoch, batch, &mut self.log, &mut self.outputs);
        appended.map_err(|error| error.to_string())
    }

    pub fn upgrade_kraft_version(
        &mut self,
        level: i16,
        now: Time,
    ) -> Result<Result<(), RaftErrorCode>, raft::Fatal> {
        let raised = self.raft.upgrade_kraft_version(now, level, &mut self.log, &mut self.outputs)?;
        Ok(raised.map(drop))
    }

    pub fn has_outputs(&self) -> bool {
        !self.outputs.is_empty()
    }

    /// The outputs so far. Pass each to `on_output`, in this order.
    pub fn take_outputs(&mut self) -> impl Iterator<Item = Output> + use<> {
        let is_persist = |output: &Output| matches!(output, Output::Persist { .. });
        let mut outputs = std::mem::take(&mut self.outputs).into_iter().peekable();
        std::iter::from_fn(move || {
            let mut output = outputs.next()?;
            // If several `Persist` outputs follow each other, write only the last, because no other node has seen the
            // intermediate states. Voting in a new epoch then takes one write instead of two.
            while is_persist(&output)
                && let Some(next) = outputs.next_if(is_persist)
            {
                output = next;
            }
            Some(output)
        })
    }

    pub fn on_output(&mut self, output: Output, turn: &mut Turn<'_>) -> Result<Option<RaftEvent>, String> {
        match output {
            Output::Persist { file, .. } => {
                let written = self.log.write_quorum_state(&file);
                written.map_err(|error| format!("cannot write the quorum-state file: {error}"))?;
            }
            Output::Send { to, correlation, request } => {
                return Ok(self.send_to_peer(to, correlation, request, turn));
            }
            Output::Answer { token, answer } => return Ok(self.on_answer(token, answer)),
            Output::Flush { generation } => self.flushing.request(generation),
            Output::HighWatermark(offset) => self.high_watermark = self.high_watermark.max(offset),
            Output::LeaderChanged { leader, epoch } => {
                return Ok(Some(RaftEvent::LeaderChanged { leader, epoch }));
            }
            Output::SnapshotLoaded(_) => {
                self.log_meter.on_snapshot_loaded(self.log.end_offset());
                return Ok(Some(RaftEvent::SnapshotLoaded));
            }
            Output::UnreachableVoter(raft::Destination { id, host, port }) => {
                let text = format!(
                    "controller {id} does not respond at {host}:{port}, so the quorum keeps its previous address. \
                     Check advertised.listeners of that node"
                );
                turn.log(Level::Warning, text);
            }
            Output::Stopped => {}
        }
        Ok(None)
    }

    fn on_answer(&mut self, token: Token, answer: Answer) -> Option<RaftEvent> {
        let caller = self.asked.remove(&token.0)?;
        let api_key = match &caller {
            Caller::Connection(call, _) => call.api_key,
            Caller::Enveloped(_, _, inner) => inner.api_key,
            _ => wire::api_key(&answer),
        };
        let response = wire::from_raft(api_key, answer, caller.version());
        Some(RaftEvent::Answered(caller, Box::new(response)))
    }
}

//! Sends raft's requests to other nodes over `PeerConnections`, and turns responses and failures into inputs of raft.

use actor::event::{Address, Event};
use actor::peers::{Done, Failure, HeaderTags};
use actor::turn::Turn;
use protocol::Response;
use protocol::extensions::heartbeat::clocks::{self, ClockReading};
use raft::{Input, RaftErrorCode};
use types::Offset;

use super::Replica;
use super::steps::RaftEvent;
use crate::rpc::{wire_answers, wire_requests};

/// The lane number that distinguishes raft's connections from this actor's other outgoing connections.
/// `controller_channel` lists the other lanes.
pub(super) const LANE: u8 = 0;

impl Replica {
    pub fn network_deadline(&self) -> Option<u64> {
        self.network.deadline()
    }

    /// Begins a step. Handles the event if it concerns raft's connections. Otherwise returns it to the caller.
    pub fn on_event(&mut self, event: Event, turn: &mut Turn<'_>) -> Option<Event> {
        self.log.set_time(turn.now.wall_ms);
        self.network.on_event(turn.now, event, turn.effects)
    }

    pub fn on_tick(&mut self, turn: &mut Turn<'_>) {
        self.network.on_tick(turn.now, turn.effects);
    }

    pub(super) fn send_to_peer(
        &mut self,
        to: raft::Destination,
        correlation: u64,
        request: raft::Request,
        turn: &mut Turn<'_>,
    ) -> Option<RaftEvent> {
        let mut tags = HeaderTags::default();
        let event = match &request {
            raft::Request::Fetch(fetch) => {
                let own = ClockReading { node: self.node.node_id.0, wall_ms: turn.now.wall_ms, age_ms: 0 };
                tags.insert(clocks::TAG, clocks::encode(&[own]));
                Some(RaftEvent::FetchSent { leader: to.id, correlation, wait_ms: fetch.max_wait_ms })
            }
            _ => None,
        };
        let timeout_ms = self.request_timeout_ms;
        let wait_ms = i32::try_from(timeout_ms).unwrap_or(i32::MAX);
        let request = wire_requests::to_wire(request, &self.node.cluster_id, wait_ms);
        self.network.set_address(to.id, Address::new(&to.host, to.port), turn.effects);
        self.network.send_with_tags(turn, to.id, (request, tags), correlation, timeout_ms);
        event
    }

    /// The requests that have ended. Pass each to `input_of`.
    pub fn take_done(&mut self) -> Vec<Done<u64>> {
        self.network.take_done()
    }

    pub fn input_of(&mut self, done: Done<u64>, turn: &mut Turn<'_>) -> Input {
        let Done { token: correlation, result, peer, .. } = done;
        let response = match result {
            Ok((_, response)) => response,
            Err(failure) => return Input::Failed { correlation, code: code_of(failure) },
        };
        self.note_leader_high_watermark(&response);
        match wire_answers::from_wire(response, self.raft.listener()) {
            Some(answer) => {
                self.on_peer_answer(peer, &answer, turn);
                self.watch_leader_epoch(&answer, turn);
                Input::Answer { correlation, answer }
            }
            None => Input::Failed { correlation, code: RaftErrorCode::UNKNOWN_SERVER_ERROR },
        }
    }

    /// Notes the high watermark in a successful fetch from a leader. This node's own high watermark says
    /// nothing about what it lacks, because it is at most the end of its own log.
    fn note_leader_high_watermark(&mut self, response: &Response) {
        if let Response::Fetch(response) = response {
            let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
            let found =
                partitions.find(|partition| partition.error_code == 0 && partition.high_watermark > 0);
            self.leader_high_watermark = found.map(|partition| Offset(partition.high_watermark));
            self.loaded_at = self.loaded_at.or(self.leader_high_watermark);
        }
    }
}

/// Maps a connection failure to the error code that Kafka's network layer would report to its raft implementation.
fn code_of(failure: Failure) -> RaftErrorCode {
    match failure {
        Failure::Disconnected | Failure::Refused => RaftErrorCode::BROKER_NOT_AVAILABLE,
        Failure::TimedOut => RaftErrorCode::REQUEST_TIMED_OUT,
        Failure::UnsupportedVersion => RaftErrorCode::UNSUPPORTED_VERSION,
    }
}

//! Sends requests to the active controller when it runs on another node. The requests come from this node's clients
//! (wrapped in envelopes), its broker and its controller. They are held while the quorum has no leader, and are resent
//! if the receiver turns out not to be the active controller or the connection drops. As with Kafka, the controller may
//! therefore execute a request twice, but never after its response (`stale_envelopes`).

use std::collections::BTreeMap;

use actor::event::{Address, ConnectionId, Effect, Event};
use actor::peers::{Done, Failure, HeaderTags, PeerConnections, PeerSettings};
use actor::turn::Turn;
use platform::{Random, Time};
use protocol::extensions::client_ids::FORWARDING_PREFIX;
use protocol::{Request, Response};
use types::NodeId;

use crate::rpc::caller::Caller;
use crate::rpc::envelope;
use crate::rpc::refusals::says_not_controller;

/// Selects one of the connections to the active controller. As in Kafka, each kind of request has its own connection. A
/// controller handles a connection's requests in order, and only answers a metadata change once it is committed. On a
/// shared connection, heartbeats could get stuck behind a change that cannot be committed, and the controller would
/// fence a healthy broker.
#[derive(Clone, Copy, Debug)]
enum Lane {
    /// Registrations and heartbeats.
    Lifecycle,
    /// Client requests that are forwarded to the controller in Envelope requests.
    Forwarding,
    /// Metadata changes that the node itself requests: ISR changes, directory assignments and producer id allocations.
    Changes,
}

impl Lane {
    const ALL: [Lane; 3] = [Lane::Lifecycle, Lane::Forwarding, Lane::Changes];

    fn client_id(self, node_id: NodeId) -> String {
        match self {
            Lane::Lifecycle => format!("broker-lifecycle-{node_id}"),
            Lane::Forwarding => format!("{FORWARDING_PREFIX}{node_id}"),
            Lane::Changes => format!("broker-changes-{node_id}"),
        }
    }

    /// The lane number, which distinguishes these connections from the quorum's other outgoing connections. `network`
    /// uses 0, `dead_broker_detection` uses 3, `early_fencing` uses 5, and `isolation` uses 9.
    fn number(self) -> u8 {
        match self {
            Lane::Lifecycle => 1,
            Lane::Forwarding => 2,
            Lane::Changes => 4,
        }
    }
}

pub(crate) fn is_lifecycle_connection(connection: ConnectionId) -> bool {
    connection.is_dialed() && connection.lane() == Lane::Lifecycle.number()
}

const RETRY_US: u64 = 20_000;
/// A client's request that has no answer after this time fails with REQUEST_TIMED_OUT.
const GIVE_UP_US: u64 = 60_000_000;
/// How long to wait for the controller's response. This is the default of Kafka's `controller.socket.timeout.ms`.
const REQUEST_TIMEOUT_MS: u64 = 30_000;

/// The component of this node that made a request and receives the controller's response.
#[derive(Debug)]
pub(crate) enum Requester {
    Caller(Caller),
    Registration,
    Heartbeat,
    ControllerRegistration,
}

/// A request that the channel does not send again.
pub(crate) struct Ended {
    pub requester: Requester,
    pub request: Box<Request>,
    /// The response and its version.
    pub result: Result<(i16, Response), NoAnswer>,
}

pub(crate) enum NoAnswer {
    /// The controller supports no version that can express the request.
    UnsupportedVersion,
    /// The request has not reached the active controller, or its response is lost. A caller never gets this.
    Failed,
}

#[derive(Debug)]
struct Pending {
    requester: Requester,
    request: Box<Request>,
    tags: HeaderTags,
    give_up_us: u64,
    /// When the request is to be sent. `None` while it is in flight.
    send_us: Option<u64>,
}

impl Pending {
    fn lane(&self) -> Lane {
        match self.requester {
            Requester::Registration | Requester::Heartbeat => Lane::Lifecycle,
            Requester::Caller(_) if self.request.api_key().is_forwarded() => Lane::Forwarding,
            Requester::Caller(_) | Requester::ControllerRegistration => Lane::Changes,
        }
    }
}

/// Pending requests to the active controller, and the connections that carry them. `add` queues a request,
/// `send_due` sends it, and `on_done` returns the response.
#[derive(Debug)]
pub(crate) struct ControllerChannel {
    /// How long to wait for the response to a registration or heartbeat before sending it again. As in Kafka, this is
    /// half the session timeout. A controller that cannot commit does not respond, but it must still receive another
    /// heartbeat before the session expires.
    lifecycle_timeout_ms: u64,
    /// Separate connections for each class of request, indexed by `Lane`.
    connections: [PeerConnections<u64>; 3],
    pending: BTreeMap<u64, Pending>,
    last: u64,
}

impl ControllerChannel {
    pub fn new(node_id: NodeId, session_timeout_ms: i64, random: &mut Random) -> ControllerChannel {
        let connections = Lane::ALL.map(|lane| {
            let settings = PeerSettings::new(lane.client_id(node_id), lane.number());
            PeerConnections::new(settings, random.fork())
        });
        ControllerChannel {
            lifecycle_timeout_ms: u64::try_from(session_timeout_ms / 2).unwrap_or(0).max(1),
            connections,
            pending: BTreeMap::new(),
            last: 0,
        }
    }

    pub fn add(&mut self, now: Time, requester: Requester, request: Box<Request>, tags: HeaderTags) {
        self.last += 1;
        let give_up_us = now.monotonic_us.saturating_add(GIVE_UP_US);
        let send_us = Some(now.monotonic_us);
        self.pending.insert(self.last, Pending { requester, request, tags, give_up_us, send_us });
    }

    pub fn on_event(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) -> Option<Event> {
        self.connections.iter_mut().try_fold(event, |event, peers| peers.on_event(now, event, effects))
    }

    pub fn on_tick(&mut self, now: Time, effects: &mut Vec<Effect>) {
        self.connections.iter_mut().for_each(|peers| peers.on_tick(now, effects));
    }

    /// Called when the quorum leader has changed. Fails the requests in flight to any node but the new leader. If there
    /// is a new leader, all waiting requests are sent to it immediately.
    pub fn on_leader_changed(&mut self, now: Time, leader: Option<NodeId>, effects: &mut Vec<Effect>) {
        for peers in &mut self.connections {
            let others: Vec<NodeId> = peers.known().filter(|id| Some(*id) != leader).collect();
            others.into_iter().for_each(|id| peers.forget(id, effects));
        }
        if leader.is_some() {
            let waiting = self.pending.values_mut().filter_map(|one| one.send_us.as_mut());
            waiting.for_each(|at| *at = now.monotonic_us.min(*at));
        }
    }

    /// The next time at which a request has to be sent or timed out, in monotonic microseconds. While there is no
    /// active controller, queued requests cannot be sent but can still time out. A request in flight has the timeout of
    /// its connection.
    pub fn deadline(&self, has_active_controller: bool) -> Option<u64> {
        let due =
            |one: &Pending| one.send_us.map(|at| if has_active_controller { at } else { one.give_up_us });
        let pending = self.pending.values().filter_map(due);
        pending.chain(self.connections.iter().filter_map(PeerConnections::deadline)).min()
    }

    /// The requests that are no longer in flight. Pass each to `on_done`.
    pub fn take_done(&mut self) -> Vec<Done<u64>> {
        self.connections.iter_mut().flat_map(PeerConnections::take_done).collect()
    }

    /// Returns `None` for a caller's request that is sent again.
    pub fn on_done(&mut self, done: Done<u64>, now: Time) -> Option<Ended> {
        let pending = self.pending.remove(&done.token);
        debug_assert!(pending.as_ref().is_some_and(|pending| pending.send_us.is_none()), "it was in flight");
        let mut pending = pending?;
        let result = match done.result {
            Ok((version, response)) if !says_not_controller(&response) => Ok((version, response)),
            Err(Failure::UnsupportedVersion) => Err(NoAnswer::UnsupportedVersion),
            _ if matches!(pending.requester, Requester::Caller(_)) => {
                pending.send_us = Some(now.monotonic_us.saturating_add(RETRY_US));
                self.pending.insert(done.token, pending);
                return None;
            }
            _ => Err(NoAnswer::Failed),
        };
        Some(Ended { requester: pending.requester, request: pending.request, result })
    }

    /// Removes and returns the requests that are not in flight. Called when this node has become the active controller
    /// and can decide them itself.
    pub fn take_unsent(&mut self) -> Vec<(Requester, Box<Request>)> {
        let unsent = self.pending.extract_if(.., |_, one| one.send_us.is_some());
        unsent.map(|(_, one)| (one.requester, one.request)).collect()
    }

    pub fn take_expired(&mut self, now: Time) -> Vec<(Requester, Box<Request>)> {
        let expired =
            self.pending.extract_if(.., |_, one| one.send_us.is_some() && one.give_up_us <= now.monotonic_us);
        expired.map(|(_, one)| (one.requester, one.request)).collect()
    }

    /// Sends the requests that are due.
    pub fn send_due(&mut self, now: Time, to: &raft::Destination, effects: &mut Vec<Effect>) {
        let due = |one: &Pending| one.send_us.is_some_and(|at| at <= now.monotonic_us);
        if !self.pending.values().any(due) {
            return;
        }
        for (token, one) in self.pending.iter_mut().filter(|(_, one)| due(one)) {
            one.send_us = None;
            let lane = one.lane();
            let timeout_ms = match lane {
                Lane::Lifecycle => self.lifecycle_timeout_ms,
                Lane::Forwarding | Lane::Changes => REQUEST_TIMEOUT_MS,
            };
            let peers = &mut self.connections[lane as usize];
            let Some(request) = request_on_the_wire(one) else {
                // The request cannot be encoded. Set its deadline to now, so that it fails with a timeout.
                (one.send_us, one.give_up_us) = (Some(now.monotonic_us), now.monotonic_us);
                continue;
            };
            peers.set_address(to.id, Address::new(&to.host, to.port), effects);
            let tagged = (request, one.tags.clone());
            peers.send_with_tags(&mut Turn { now, effects }, to.id, tagged, *token, timeout_ms);
        }
    }
}

/// Returns the request to send to the controller. A forwarded client request is wrapped in an Envelope.
fn request_on_the_wire(one: &Pending) -> Option<Request> {
    match &one.requester {
        Requester::Caller(Caller::Shard { context, .. })
            if !context.acts_as_node && one.request.api_key().is_forwarded() =>
        {
            envelope::wrap(&one.request, context).ok().map(Request::Envelope)
        }
        _ => Some((*one.request).clone()),
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::{AllocateProducerIdsRequest, BrokerHeartbeatRequest};

    use super::*;
    use actor::event::ShardId;

    fn at(ms: u64) -> Time {
        Time { monotonic_us: ms * 1000, wall_ms: ms as i64 }
    }

    #[test]
    fn waiting_requests_are_sent_to_a_new_leader_at_once() {
        let mut channel = ControllerChannel::new(NodeId(1), 9000, &mut Random::new(1));
        let mut effects = Vec::new();
        let request = Box::new(Request::BrokerHeartbeat(BrokerHeartbeatRequest::default()));
        channel.add(at(0), Requester::Heartbeat, request, HeaderTags::default());
        let two = raft::Destination { id: NodeId(2), host: "two".into(), port: 9093 };
        channel.send_due(at(0), &two, &mut effects);
        assert!(channel.pending.values().all(|one| one.send_us.is_none()), "the request is in flight");
        channel.on_leader_changed(at(1), None, &mut effects);
        assert_eq!(channel.take_done().len(), 1);
        for one in channel.pending.values_mut() {
            one.send_us = Some(at(1).monotonic_us + RETRY_US);
        }
        channel.on_leader_changed(at(2), None, &mut effects);
        assert_eq!(channel.deadline(true), Some(at(1).monotonic_us + RETRY_US), "there is no leader");
        channel.on_leader_changed(at(3), Some(NodeId(3)), &mut effects);
        assert_eq!(channel.deadline(true), Some(at(3).monotonic_us));
    }

    #[test]
    fn a_request_that_is_sent_late_asks_for_no_wake_up_in_the_past() {
        let mut channel = ControllerChannel::new(NodeId(1), 9000, &mut Random::new(1));
        let request = Box::new(Request::BrokerHeartbeat(BrokerHeartbeatRequest::default()));
        channel.add(at(0), Requester::Heartbeat, request, HeaderTags::default());
        let two = raft::Destination { id: NodeId(2), host: "two".into(), port: 9093 };
        channel.send_due(at(GIVE_UP_US / 1000 - 1), &two, &mut Vec::new());
        assert!(channel.deadline(true).is_some_and(|deadline| deadline > GIVE_UP_US));
    }

    #[test]
    fn heartbeats_and_changes_use_different_connections() {
        let mut channel = ControllerChannel::new(NodeId(1), 9000, &mut Random::new(1));
        let ids = Request::AllocateProducerIds(AllocateProducerIdsRequest::default());
        channel.add(
            at(0),
            Requester::Caller(Caller::ProducerIds(ShardId(0))),
            Box::new(ids),
            HeaderTags::default(),
        );
        let heartbeat = Request::BrokerHeartbeat(BrokerHeartbeatRequest::default());
        channel.add(at(0), Requester::Heartbeat, Box::new(heartbeat), HeaderTags::default());
        let two = raft::Destination { id: NodeId(2), host: "two".into(), port: 9093 };
        let mut effects = Vec::new();
        channel.send_due(at(0), &two, &mut effects);
        let dialed = effects.iter().filter(|effect| matches!(effect, Effect::Dial { .. }));
        assert_eq!(dialed.count(), 2, "each has its own connection");
    }
}

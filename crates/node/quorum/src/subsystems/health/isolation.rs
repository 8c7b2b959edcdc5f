//! Tells the shards when this broker may have been replaced without knowing it (decision 0038): it has heard from no
//! controller for the session timeout, and the voters that are not dead could form a majority without it. Each shard
//! then looks at the followers of its partitions, and reports those that are isolated.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actor::cluster_event::EventKind;
use actor::config::NodeConfig;
use actor::event::{Address, ConnectionId, Effect, Event, ShardId};
use actor::findings::{Finding, Impact, Subject};
use actor::isolation::ControllerSilence;
use actor::message::Message;
use actor::turn::Turn;
use metadata::configs::StaticConfig;
use metadata::image::MetadataImage;
use raft::{Raft, VoterSet, endpoint_of};
use types::{NodeId, Offset};

use crate::clock::{monotonic_ms, to_monotonic_us};
use crate::subsystems::replica::Replica;

/// Distinguishes the probes from the quorum's other outgoing connections.
const LANE: u8 = 9;
/// A probe that has no result after this time is replaced.
const PROBE_INTERVAL_MS: i64 = 2000;
const LEADER_ISOLATED: &str = "leader_isolated";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Peer {
    Voter(NodeId),
    Broker(NodeId),
}

#[derive(Debug)]
pub(crate) struct Isolation {
    node: Arc<NodeConfig>,
    is_enabled: bool,
    session_timeout_ms: i64,
    outage: Option<Outage>,
    last_connection: u64,
    /// What the shards were last told.
    announced: Option<Arc<ControllerSilence>>,
    /// The number of isolated partitions of each shard that has any.
    partitions: BTreeMap<ShardId, usize>,
    /// When the first of them was reported.
    isolated_ms: i64,
}

/// The time without a controller.
#[derive(Debug)]
struct Outage {
    began_ms: i64,
    probe_at_ms: i64,
    probes: BTreeMap<ConnectionId, Peer>,
    /// The peers that have refused their last probe.
    dead: BTreeSet<Peer>,
    /// Set when a controller responds again: the metadata below this offset tells whether this broker still leads.
    awaited_offset: Option<Offset>,
}

impl Isolation {
    pub fn new(node: Arc<NodeConfig>, config: &StaticConfig) -> Isolation {
        Isolation {
            is_enabled: node.is_broker && config.bool("barnabas.isolated.leader.fencing.enable"),
            session_timeout_ms: config.i64("broker.session.timeout.ms"),
            node,
            outage: None,
            last_connection: 0,
            announced: None,
            partitions: BTreeMap::new(),
            isolated_ms: 0,
        }
    }

    /// Handles the event if it concerns a probe. Otherwise returns it to the caller.
    pub fn on_event(&mut self, event: Event, turn: &mut Turn<'_>) -> Option<Event> {
        let Some(outage) = &mut self.outage else { return Some(event) };
        let (connection, is_refused) = match &event {
            Event::Dialed { connection } => (*connection, false),
            // A missing route or a failed name lookup is what a broker sees when it is cut off itself.
            Event::DialFailed { connection, reason } => (*connection, reason.contains("refused")),
            _ => return Some(event),
        };
        let Some(peer) = outage.probes.remove(&connection) else { return Some(event) };
        if matches!(event, Event::Dialed { .. }) {
            turn.effects.push(Effect::Close { connection });
        }
        if is_refused {
            outage.dead.insert(peer);
        } else {
            outage.dead.remove(&peer);
        }
        None
    }

    /// Only for a broker that has been ready. The time starts when this method sees the loss of the controller, so a
    /// pause of the process does not count. The shards have applied the metadata up to `shards_offset`.
    pub fn poll(
        &mut self,
        replica: &Replica,
        image: &MetadataImage,
        shards_offset: i64,
        turn: &mut Turn<'_>,
    ) {
        if !self.is_enabled {
            return;
        }
        if replica.raft().has_working_leader(turn.now) {
            return self.poll_return(replica, shards_offset, turn);
        }
        let now_ms = monotonic_ms(turn.now);
        let outage = self.outage.get_or_insert_with(|| Outage {
            began_ms: now_ms,
            // An ordinary election needs no probes.
            probe_at_ms: now_ms + self.session_timeout_ms / 2,
            probes: BTreeMap::new(),
            dead: BTreeSet::new(),
            awaited_offset: None,
        });
        outage.awaited_offset = None;
        if now_ms >= outage.probe_at_ms {
            outage.probe_at_ms = now_ms + PROBE_INTERVAL_MS;
            outage.cancel_probes(turn);
            for (peer, address) in peers(&self.node, replica.raft(), image) {
                self.last_connection += 1;
                let connection = ConnectionId::dialed(LANE, self.last_connection);
                outage.probes.insert(connection, peer);
                turn.effects.push(Effect::Dial { connection, address, is_probe: true });
            }
        }
        let is_overdue = now_ms >= outage.began_ms + self.session_timeout_ms;
        let may_be_replaced =
            is_overdue && outage.may_have_majority(self.node.node_id, replica.raft().voters());
        let silence = may_be_replaced.then(|| ControllerSilence {
            session_timeout_ms: self.session_timeout_ms,
            dead_brokers: outage.dead_brokers(),
        });
        self.announce(silence, turn);
    }

    /// Ends the outage. Shards that refuse writes first get the metadata that they have missed, or they would
    /// acknowledge records in the moment before they learn of the new leaders.
    fn poll_return(&mut self, replica: &Replica, shards_offset: i64, turn: &mut Turn<'_>) {
        let Some(outage) = &mut self.outage else { return };
        outage.cancel_probes(turn);
        outage.awaited_offset = outage.awaited_offset.or(replica.committed_at_leader());
        let has_caught_up = outage.awaited_offset.is_some_and(|end| shards_offset >= end.0 - 1);
        if has_caught_up || self.announced.is_none() {
            self.outage = None;
            self.announce(None, turn);
        }
    }

    fn announce(&mut self, silence: Option<ControllerSilence>, turn: &mut Turn<'_>) {
        if self.announced.as_deref() == silence.as_ref() {
            return;
        }
        self.announced = silence.map(Arc::new);
        for shard in (0..self.node.shards.max(1)).map(ShardId) {
            turn.send(shard, Message::ControllerSilence(self.announced.clone()));
        }
    }

    pub fn deadline(&self, turn: &Turn<'_>) -> Option<u64> {
        let outage = self.outage.as_ref()?;
        let times = [outage.probe_at_ms, outage.began_ms + self.session_timeout_ms];
        times.into_iter().filter(|at| *at > monotonic_ms(turn.now)).min().map(to_monotonic_us)
    }

    /// Called when the number of a shard's isolated partitions has changed.
    pub fn on_partitions(&mut self, shard: ShardId, count: usize, turn: &mut Turn<'_>) {
        let was_isolated = !self.partitions.is_empty();
        self.partitions.insert(shard, count);
        self.partitions.retain(|_, count| *count > 0);
        let is_isolated = !self.partitions.is_empty();
        turn.set_findings(LEADER_ISOLATED, Vec::from_iter(is_isolated.then(|| self.finding())));
        let now_ms = monotonic_ms(turn.now);
        if is_isolated && !was_isolated {
            self.isolated_ms = now_ms;
            let text = format!(
                "this broker is isolated: it has heard from neither a controller nor its followers for {} ms, and may \
                 have been replaced as leader. It refuses writes, and makes its clients ask other brokers. Check the \
                 network and the other nodes",
                self.session_timeout_ms
            );
            turn.report(EventKind::LeaderIsolated, text);
        } else if was_isolated && !is_isolated {
            let has_dead_peers = self.outage.as_ref().is_some_and(|outage| !outage.dead.is_empty());
            let reason = match (&self.outage, has_dead_peers) {
                (None, _) => "a controller responds",
                (Some(_), false) => "its followers fetch",
                (Some(_), true) => "its peers fetch or are known to be down",
            };
            let seconds = (now_ms - self.isolated_ms) / 1000;
            let text = format!("this broker is no longer isolated, after {seconds} s: {reason}");
            turn.report(EventKind::IsolationEnded, text);
        }
    }

    fn finding(&self) -> Finding {
        let id = self.node.node_id;
        let count: usize = self.partitions.values().sum();
        Finding {
            subject: Subject::Node(id.0),
            impact: Impact::FailsNow,
            summary: format!("broker {id} is isolated, and refuses writes"),
            cause: "it is cut off from the other nodes, or their machines are off".to_owned(),
            evidence: format!(
                "it has heard from no controller and no follower for over {} ms. Partitions that may have another \
                 leader: {count}",
                self.session_timeout_ms
            ),
            remedy: format!("repair the network between broker {id} and the other nodes, or start them"),
            command: String::new(),
        }
    }
}

impl Outage {
    /// A peer that has not responded to its probe may be alive behind a broken link.
    fn cancel_probes(&mut self, turn: &mut Turn<'_>) {
        for (connection, peer) in std::mem::take(&mut self.probes) {
            self.dead.remove(&peer);
            turn.effects.push(Effect::Close { connection });
        }
    }

    /// Whether the other voters could have an active controller.
    fn may_have_majority(&self, own: NodeId, voters: &VoterSet) -> bool {
        let others = voters.ids().filter(|id| *id != own && !self.dead.contains(&Peer::Voter(*id)));
        voters.is_empty() || others.count() >= voters.majority()
    }

    fn dead_brokers(&self) -> BTreeSet<NodeId> {
        let id_of = |peer: &Peer| match peer {
            Peer::Broker(id) => Some(*id),
            Peer::Voter(_) => None,
        };
        self.dead.iter().filter_map(id_of).collect()
    }
}

/// The other voters and brokers, with the addresses at which this node talks to them.
fn peers(node: &NodeConfig, raft: &Raft, image: &MetadataImage) -> Vec<(Peer, Address)> {
    let mut peers = Vec::new();
    for id in raft.voters().ids().filter(|id| *id != node.node_id) {
        if let Some(endpoint) = endpoint_of(raft.voters().endpoints(id), raft.listener()) {
            peers.push((Peer::Voter(id), Address::new(&endpoint.host, endpoint.port)));
        }
    }
    let listener = node.inter_broker_listener();
    for broker in image.cluster.brokers.values().filter(|broker| broker.id != node.node_id.0) {
        if let Some(endpoint) = broker.endpoints.iter().find(|at| at.name.eq_ignore_ascii_case(listener)) {
            peers.push((Peer::Broker(NodeId(broker.id)), Address::new(&endpoint.host, endpoint.port)));
        }
    }
    peers
}

#[cfg(test)]
mod tests {
    use raft::{ReplicaKey, VersionRange, Voter};
    use types::Uuid;

    use super::*;

    #[test]
    fn an_election_needs_a_majority_of_other_voters_that_are_not_dead() {
        // The columns are: the voters, those that refuse connections, and whether they can do without node 1.
        for (voters, dead, expected) in [
            (&[1, 2, 3][..], &[][..], true),
            (&[1, 2, 3], &[3], false),
            (&[1, 2], &[], false),
            (&[1, 2, 3, 4, 5], &[5], true),
            (&[7, 8, 9], &[9], true),
            (&[7, 8, 9], &[8, 9], false),
            (&[7], &[], true),
            (&[7], &[7], false),
        ] {
            let voter = |id: &i32| Voter {
                key: ReplicaKey::new(NodeId(*id), Uuid::ZERO),
                endpoints: Vec::new(),
                supported: VersionRange { min: 0, max: 1 },
            };
            let outage = Outage {
                began_ms: 0,
                probe_at_ms: 0,
                probes: BTreeMap::new(),
                dead: dead.iter().map(|id| Peer::Voter(NodeId(*id))).collect(),
                awaited_offset: None,
            };
            let found = outage.may_have_majority(NodeId(1), &VoterSet::new(voters.iter().map(voter)));
            assert_eq!(found, expected, "{voters:?} {dead:?}");
        }
    }
}

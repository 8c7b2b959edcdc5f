//! Checks that this broker can reach every other one, before it has to follow it (decision 0033). A probe is an
//! ApiVersions request with the address, TLS and SASL of a fetch. Shard 0 sends them for the whole node.
//! `loss_meter` gets their round trips.

use std::collections::BTreeMap;
use std::sync::Arc;

use actor::cluster_event::EventKind;
use actor::event::{Address, Effect, Event, ShardId};
use actor::message::Message;
use actor::peers::{PeerConnections, PeerSettings, api_versions_request};
use metadata::controller::{Link, LinkReport};
use protocol::Request;
use types::NodeId;

use super::Replication;
use super::loss_meter::LossMeter;
use crate::cluster::Cluster;
use crate::runtime::{Timer, Turn};

const LANE: u8 = 4;
const INTERVAL_MS: i64 = 2000;
const RETRY_MS: i64 = 100;
const TIMEOUT_MS: u64 = 3000;
/// A retry has as much time to connect as a fetcher, so that a slow name server does not fail every probe.
const RETRY_TIMEOUT_MS: u64 = 10_000;
/// A link is down if no probe succeeds within this time after a failure.
const GRACE_MS: i64 = 3000;

pub(super) struct Probes {
    /// The token of a probe is the time at which it was sent.
    connections: PeerConnections<u64>,
    peers: BTreeMap<NodeId, Peer>,
    /// `None` if no broker is ever demoted.
    loss_meter: Option<LossMeter>,
}

struct Peer {
    epoch: i64,
    link: Link,
    /// `None` while a probe is in flight.
    probe_at_us: Option<u64>,
    /// Set from the first failure until the link is up or down.
    down_at_us: Option<u64>,
}

impl Probes {
    fn take_results(&mut self, turn: &mut Turn) {
        for done in self.connections.take_done() {
            let Some(peer) = self.peers.get_mut(&done.peer) else { continue };
            let was_down = matches!(peer.link, Link::Down(_));
            let mut interval_ms = INTERVAL_MS;
            if let Some(meter) = &mut self.loss_meter {
                let now_us = turn.now.monotonic_us;
                let round_trip_us = now_us.saturating_sub(done.token);
                if done.result.is_err() {
                    meter.prolong_watch(now_us);
                } else if let Some(connection) = self.connections.connection(done.peer) {
                    if meter.on_response((done.peer.0, peer.epoch), connection, round_trip_us, now_us) {
                        turn.effects.push(Effect::CountRetransmissions { connection });
                    }
                    interval_ms = meter.interval_ms().map_or(INTERVAL_MS, u64::cast_signed);
                }
            }
            peer.probe_at_us = Some(turn.after_ms(interval_ms));
            if done.result.is_ok() {
                peer.link = Link::Up;
                peer.down_at_us = None;
                if was_down {
                    turn.report(
                        EventKind::PeerReachable,
                        format!("this broker reaches broker {} again", done.peer),
                    );
                }
            } else if !was_down {
                peer.link = Link::Unconfirmed;
                peer.down_at_us.get_or_insert(turn.after_ms(GRACE_MS));
                peer.probe_at_us = Some(turn.after_ms(RETRY_MS));
            }
        }
    }

    fn run_due(&mut self, turn: &mut Turn) {
        let now_us = turn.now.monotonic_us;
        for (id, peer) in &mut self.peers {
            if peer.down_at_us.take_if(|at| *at <= now_us).is_some()
                && let Some(address) = self.connections.address(*id)
            {
                peer.set_down(turn, *id, format!("{address}: {}", self.connections.last_failure(*id)));
            }
            if peer.probe_at_us.is_none_or(|at| at > now_us) {
                continue;
            }
            peer.probe_at_us = self.connections.backoff_until(turn.now, *id);
            if peer.probe_at_us.is_none() {
                let is_retry = peer.down_at_us.is_some() || matches!(peer.link, Link::Down(_));
                let timeout_ms = if is_retry { RETRY_TIMEOUT_MS } else { TIMEOUT_MS };
                self.connections.send(
                    turn,
                    *id,
                    Request::ApiVersions(api_versions_request()),
                    now_us,
                    timeout_ms,
                );
            }
        }
    }

    fn forget_unless(&mut self, turn: &mut Turn, is_wanted: impl Fn(NodeId, i64) -> bool) {
        for (id, peer) in self.peers.extract_if(.., |id, peer| !is_wanted(*id, peer.epoch)) {
            self.connections.forget(id, turn.effects);
            if let Some(meter) = &mut self.loss_meter {
                meter.forget((id.0, peer.epoch));
            }
        }
        // The failures of their probes must not count for their next epochs.
        self.take_results(turn);
    }
}

impl Peer {
    fn set_down(&mut self, turn: &mut Turn, id: NodeId, cause: String) {
        turn.report(EventKind::PeerUnreachable, format!("this broker cannot reach broker {id} at {cause}"));
        self.link = Link::Down(cause);
    }
}

impl Replication {
    /// Follows the registrations in a new image.
    pub fn update_probes(&mut self, turn: &mut Turn, cluster: &Cluster) {
        let registered = &cluster.image.cluster;
        if cluster.shard.0 != 0
            || cluster.is_stopping
            || (registered.brokers.len() < 2 && self.probes.is_none())
        {
            return;
        }
        let own = cluster.node.node_id;
        let epoch_of = |id: NodeId| {
            let broker = registered.broker(id.0)?;
            (id != own && broker.is_active() && broker.supports_handovers()).then_some(broker.epoch)
        };
        let probes = self.probes.get_or_insert_with(|| {
            let settings = PeerSettings::new(format!("broker-{own}-probe"), LANE);
            Box::new(Probes {
                connections: PeerConnections::new(settings, turn.random.clone()),
                peers: BTreeMap::new(),
                loss_meter: (cluster.node.settings.early_fencing_timeout_ms > 0).then(LossMeter::default),
            })
        });
        probes.forget_unless(turn, |id, epoch| epoch_of(id) == Some(epoch));
        let listener = cluster.node.inter_broker_listener();
        let address_of = |id: NodeId| {
            let endpoint = registered
                .broker(id.0)?
                .endpoints
                .iter()
                .find(|endpoint| endpoint.name.eq_ignore_ascii_case(listener))?;
            Some(Address::new(&endpoint.host, endpoint.port))
        };
        for id in registered.brokers.keys().copied().map(NodeId) {
            let (Some(epoch), None) = (epoch_of(id), probes.peers.get(&id)) else { continue };
            let mut peer = Peer { epoch, link: Link::Unconfirmed, probe_at_us: None, down_at_us: None };
            // Another broker would answer the probe. If that is not this one, the later registration gets the blame.
            let rival = registered.brokers.values().find(|other| {
                let is_earlier = other.id == own.0 || (other.is_active() && other.epoch < epoch);
                is_earlier && address_of(NodeId(other.id)) == address_of(id)
            });
            match (address_of(id), rival) {
                (None, _) => {
                    peer.set_down(turn, id, format!("the listener {listener}, which it does not advertise"))
                }
                (Some(address), Some(rival)) => {
                    peer.set_down(
                        turn,
                        id,
                        format!("{address}: broker {} advertises the same address", rival.id),
                    );
                }
                (Some(address), None) => {
                    probes.connections.set_address(id, address, turn.effects);
                    peer.probe_at_us = Some(0);
                }
            }
            probes.peers.insert(id, peer);
        }
        self.run_probes(turn, cluster);
    }

    #[inline]
    pub(super) fn is_probe_event(&self, event: &Event) -> bool {
        let Some(probes) = &self.probes else { return false };
        match event {
            Event::Dialed { connection }
            | Event::DialFailed { connection, .. }
            | Event::Frame { connection, .. }
            | Event::Retransmissions { connection, .. }
            | Event::ConnectionClosed { connection } => probes.connections.owns(*connection),
            _ => false,
        }
    }

    pub(super) fn on_probe_event(&mut self, turn: &mut Turn, cluster: &Cluster, event: Event) {
        let Some(probes) = &mut self.probes else { return };
        let other = probes.connections.on_event(turn.now, event, turn.effects);
        if let Some(Event::Retransmissions { connection, count }) = other
            && let Some(meter) = &mut probes.loss_meter
        {
            meter.on_retransmissions(connection, count);
        }
        self.run_probes(turn, cluster);
    }

    pub fn run_probes(&mut self, turn: &mut Turn, cluster: &Cluster) {
        let Some(probes) = &mut self.probes else { return };
        probes.connections.on_tick(turn.now, turn.effects);
        probes.take_results(turn);
        probes.run_due(turn);
        let deadlines = probes.peers.values().flat_map(|peer| [peer.probe_at_us, peer.down_at_us]);
        if let Some(deadline_us) = deadlines.flatten().chain(probes.connections.deadline()).min() {
            turn.timers.set(Timer::Probes, deadline_us);
        }
        if let Some(losses) = probes.loss_meter.as_mut().and_then(|meter| meter.poll(turn.now.monotonic_us)) {
            turn.send_quorum(Message::Losses(losses));
        }
        let links: LinkReport =
            probes.peers.iter().map(|(id, peer)| ((id.0, peer.epoch), peer.link.clone())).collect();
        if links == *self.links {
            return;
        }
        self.links = Arc::new(links);
        turn.send_quorum(Message::Links(self.links.clone()));
        for shard in (1..cluster.node.shards).map(ShardId) {
            turn.send(shard, Message::Links(self.links.clone()));
        }
    }

    pub(super) fn stop_probes(&mut self, turn: &mut Turn) {
        if let Some(probes) = &mut self.probes {
            probes.forget_unless(turn, |_, _| false);
        }
    }
}

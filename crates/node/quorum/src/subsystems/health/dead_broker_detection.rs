//! Detects brokers whose process has died, without waiting for their sessions to expire.
//!
//! The active controller tracks the connections on which each broker sends heartbeats and fetches metadata. When a
//! broker's last connection closes, the controller *probes* the broker by connecting to a listener that it has reached
//! successfully before (see `reachability`). If that connection is refused, or is not accepted within
//! `barnabas.broker.probe.timeout.ms`, the broker is fenced, unless it has sent a request in the meantime.
//!
//! An exiting process may still be listening after its connections have closed. A successful probe connection is
//! therefore kept open for a while, and the broker is probed again if it closes. A newly active controller probes all
//! brokers once, because it would never see a connection close for a broker that was already dead. A broker that hangs
//! or is partitioned off does not close its connections, and is left to `early_fencing` and to its session.

use std::collections::BTreeMap;

use actor::event::{Address, ConnectionId, Effect, Event};
use actor::turn::Turn;
use metadata::controller::Controller;
use metadata::image::{Cluster, MetadataImage};
use protocol::messages::BrokerHeartbeatRequest;
use types::NodeId;

use super::NodeHealth;
use super::reachability::{Reachability, ReachableEndpoint};
use crate::clock::monotonic_ms;

/// The lane number for probes and reachability checks. It distinguishes their connections from the quorum's other
/// outgoing connections.
const LANE: u8 = 3;

/// Broker id and broker epoch.
type BrokerKey = (i32, i64);

/// The maximum number of probes for a broker that keeps accepting the connection and then closing it. After that, the
/// broker is considered alive, because it is still listening.
const TRIES_MAX: u8 = 5;
/// How long an accepted probe connection is kept open, as a multiple of the probe timeout. The same duration is the
/// connect timeout for reachability checks.
const WATCH_TIMEOUTS: u64 = 10;
/// The minimum probe timeout, as a multiple of the time that it previously took to connect to the broker. This gives a
/// healthy broker enough time to accept.
const CONNECT_TIME_FACTOR: u64 = 4;
/// If a probe's deadline is handled more than this many microseconds late, this process was busy or suspended, so the
/// probe gets more time to connect.
const LATE_HANDLING_US: u64 = 1000;

#[derive(Debug)]
struct Probe {
    broker: BrokerKey,
    deadline_us: u64,
    /// How many earlier probe connections the broker has accepted and then closed.
    tries: u8,
    is_connected: bool,
}

/// A connection attempt that tests whether this controller can reach a broker.
#[derive(Debug)]
struct ReachabilityCheck {
    broker: i32,
    address: Address,
    began_us: u64,
}

/// A broker that the active controller must fence.
#[derive(Debug)]
pub(crate) struct DeadBroker {
    pub id: i32,
    pub epoch: i64,
    pub evidence: String,
}

/// Tracks the brokers' connections to this controller, and the liveness probes and reachability checks in progress.
#[derive(Debug, Default)]
pub(super) struct DeadBrokerDetection {
    /// How long a probe waits for the broker to accept its connection. 0 disables probing.
    timeout_us: u64,
    broker_connections: BTreeMap<ConnectionId, BrokerKey>,
    probes: BTreeMap<ConnectionId, Probe>,
    checks: BTreeMap<ConnectionId, ReachabilityCheck>,
    pub(super) reachability: Reachability,
    last_connection: u64,
    /// The broker that has refused a probe in this step.
    refused: Option<DeadBroker>,
}

impl DeadBrokerDetection {
    pub fn new(timeout_ms: u64) -> DeadBrokerDetection {
        DeadBrokerDetection { timeout_us: timeout_ms.saturating_mul(1000), ..DeadBrokerDetection::default() }
    }

    pub fn is_enabled(&self) -> bool {
        self.timeout_us > 0
    }

    fn check_deadline(&self, check: &ReachabilityCheck) -> u64 {
        check.began_us.saturating_add(self.timeout_us.saturating_mul(WATCH_TIMEOUTS))
    }

    /// Whether the broker has an open connection on which it has sent a request.
    fn has_connection(&self, broker: BrokerKey) -> bool {
        self.broker_connections.values().any(|other| *other == broker)
    }

    /// Forgets a closed connection. If it was a broker's last connection, returns that broker.
    fn on_closed(&mut self, connection: ConnectionId) -> Option<BrokerKey> {
        let broker = self.broker_connections.remove(&connection)?;
        (!self.has_connection(broker)).then_some(broker)
    }

    fn dial(&mut self, address: Address, turn: &mut Turn<'_>) -> ConnectionId {
        self.last_connection += 1;
        let connection = ConnectionId::dialed(LANE, self.last_connection);
        turn.effects.push(Effect::Dial { connection, address, is_probe: true });
        connection
    }

    /// Probes the broker at the endpoint that is known to have been reachable. Other endpoints are not used, because a
    /// firewall may block them even though the broker is healthy.
    fn probe(&mut self, broker: BrokerKey, tries: u8, turn: &mut Turn<'_>) {
        if !self.is_enabled() || self.probes.values().any(|probe| probe.broker == broker) {
            return;
        }
        let Some(ReachableEndpoint { address, connect_us }) = self.reachability.endpoint(broker.0).cloned()
        else {
            return;
        };
        let wait = self.timeout_us.max(connect_us.saturating_mul(CONNECT_TIME_FACTOR));
        let deadline_us = turn.now.monotonic_us.saturating_add(wait);
        let connection = self.dial(address, turn);
        self.probes.insert(connection, Probe { broker, deadline_us, tries, is_connected: false });
    }

    fn start_due_checks(&mut self, turn: &mut Turn<'_>) {
        let now_us = turn.now.monotonic_us;
        while let Some((broker, address)) = self.reachability.take_due(now_us) {
            let connection = self.dial(address.clone(), turn);
            self.checks.insert(connection, ReachabilityCheck { broker, address, began_us: now_us });
        }
    }

    fn end_check(&mut self, connection: ConnectionId, is_answered: bool, now_us: u64) {
        if let Some(ReachabilityCheck { broker, address, began_us }) = self.checks.remove(&connection) {
            let connect_us = is_answered.then(|| now_us.saturating_sub(began_us));
            self.reachability.on_result(broker, address, connect_us, now_us);
        }
    }

    fn end_overdue_checks(&mut self, turn: &mut Turn<'_>) {
        let now_us = turn.now.monotonic_us;
        let late = self.checks.iter().filter(|(_, check)| self.check_deadline(check) <= now_us);
        let late: Vec<ConnectionId> = late.map(|(connection, _)| *connection).collect();
        for connection in late {
            turn.effects.push(Effect::Close { connection });
            self.end_check(connection, false, now_us);
        }
    }

    fn on_connected(&mut self, connection: ConnectionId, turn: &mut Turn<'_>) {
        let now_us = turn.now.monotonic_us;
        if let Some(probe) = self.probes.get_mut(&connection) {
            probe.is_connected = true;
            probe.deadline_us = now_us.saturating_add(self.timeout_us.saturating_mul(WATCH_TIMEOUTS));
        } else if self.checks.contains_key(&connection) {
            turn.effects.push(Effect::Close { connection });
            self.end_check(connection, true, now_us);
        }
    }

    /// Extends a probe's deadline if the deadline was noticed late. That means this process was busy or suspended, so
    /// the broker may already have accepted the probe without this process having seen it.
    fn extend_missed_deadlines(&mut self, now_us: u64) {
        for probe in self.probes.values_mut().filter(|probe| !probe.is_connected) {
            if now_us.saturating_sub(probe.deadline_us) > LATE_HANDLING_US {
                probe.deadline_us = now_us.saturating_add(self.timeout_us);
            }
        }
    }
}

impl NodeHealth {
    /// The next time at which a liveness probe or reachability check needs attention, in monotonic microseconds. New
    /// checks start only if there is an active controller.
    pub fn probe_deadline(&self, has_active_controller: bool) -> Option<u64> {
        let DeadBrokerDetection { probes, checks, reachability, .. } = &self.dead_brokers;
        let probes = probes.values().map(|probe| probe.deadline_us);
        let checks = checks.values().map(|check| self.dead_brokers.check_deadline(check));
        probes.chain(checks).chain(reachability.deadline().filter(|_| has_active_controller)).min()
    }

    /// Remembers the broker whose heartbeat has arrived on this connection.
    pub fn on_heartbeat(&mut self, connection: ConnectionId, heartbeat: &BrokerHeartbeatRequest) {
        let broker = (heartbeat.broker_id, heartbeat.broker_epoch);
        self.dead_brokers.broker_connections.insert(connection, broker);
    }

    /// The id of the broker at the other end of an open connection.
    pub fn broker_of(&self, connection: ConnectionId) -> Option<i32> {
        self.dead_brokers.broker_connections.get(&connection).map(|broker| broker.0)
    }

    pub(super) fn on_probe_event(
        &mut self,
        event: Event,
        active: Option<&MetadataImage>,
        turn: &mut Turn<'_>,
    ) -> Option<Event> {
        let ours = |connection: &ConnectionId| connection.is_dialed() && connection.lane() == LANE;
        match event {
            Event::Dialed { connection } if ours(&connection) => {
                self.dead_brokers.on_connected(connection, turn)
            }
            Event::DialFailed { connection, reason } if ours(&connection) => {
                self.dead_brokers.end_check(connection, false, turn.now.monotonic_us);
                if let Some(probe) = self.dead_brokers.probes.remove(&connection) {
                    debug_assert!(self.dead_brokers.refused.is_none(), "each step takes its dead broker");
                    self.dead_brokers.refused = self.confirm_dead(probe.broker, &reason, active);
                }
            }
            Event::ConnectionClosed { connection } if ours(&connection) => {
                if let Some(probe) = self.dead_brokers.probes.remove(&connection)
                    && probe.tries < TRIES_MAX
                {
                    self.probe_broker(probe.broker, probe.tries + 1, active, turn);
                }
            }
            Event::Frame { connection, .. } if ours(&connection) => {}
            other => return Some(other),
        }
        None
    }

    /// Records that a node has fetched metadata on this connection, so that its broker is probed if the connection
    /// closes. Tracking only heartbeat connections is not enough, because a broker may die before it has sent its first
    /// heartbeat to a new active controller.
    pub fn on_metadata_fetch(
        &mut self,
        connection: ConnectionId,
        node: NodeId,
        controller: &mut Controller,
        turn: &Turn<'_>,
    ) {
        controller.health.on_contact(node.0, monotonic_ms(turn.now));
        if let Some(broker) = controller.image().cluster.broker(node.0) {
            self.dead_brokers.broker_connections.insert(connection, (broker.id, broker.epoch));
        }
    }

    /// Called when a connection to the controller listener has closed. If it was a broker's last open connection,
    /// probes whether that broker is still alive.
    pub fn on_connection_closed(
        &mut self,
        connection: ConnectionId,
        active: Option<&MetadataImage>,
        turn: &mut Turn<'_>,
    ) {
        if let Some(broker) = self.dead_brokers.on_closed(connection) {
            self.probe_broker(broker, 0, active, turn);
        }
    }

    /// Probes all brokers when this node becomes the active controller. A broker that is already dead has no connection
    /// to this node, so no closing connection would ever trigger a probe for it.
    pub fn probe_all_brokers(&mut self, active: &MetadataImage, turn: &mut Turn<'_>) {
        for broker in active.cluster.brokers.values() {
            self.probe_broker((broker.id, broker.epoch), 0, Some(active), turn);
        }
    }

    fn probe_broker(
        &mut self,
        broker: BrokerKey,
        tries: u8,
        active: Option<&MetadataImage>,
        turn: &mut Turn<'_>,
    ) {
        if self.is_registered_and_unfenced(broker, active) {
            self.dead_brokers.probe(broker, tries, turn);
        }
    }

    /// Whether `broker` runs on another node, is registered with the given epoch, and is not fenced.
    fn is_registered_and_unfenced(&self, broker: BrokerKey, active: Option<&MetadataImage>) -> bool {
        let known = active.and_then(|image| image.cluster.broker(broker.0));
        broker.0 != self.node.node_id.0 && known.is_some_and(|known| known.epoch == broker.1 && !known.fenced)
    }

    /// Called when the set of registered brokers has changed. Standby controllers also check where they can reach the
    /// brokers, because they may become active later.
    pub fn update_broker_endpoints(&mut self, cluster: &Cluster, turn: &Turn<'_>) {
        if self.node.is_controller && self.dead_brokers.is_enabled() {
            let own = self.node.node_id.0;
            let listener = self.node.inter_broker_listener();
            self.dead_brokers.reachability.update(cluster, own, listener, turn.now.monotonic_us);
        }
    }

    /// Starts the reachability checks that are due, and ends those that have timed out.
    pub fn poll_checks(&mut self, has_active_controller: bool, turn: &mut Turn<'_>) {
        self.dead_brokers.end_overdue_checks(turn);
        // Do not start checks while there is no active controller. No broker can be fenced then, so the only effect of
        // a failed check would be to mark the endpoint as unreachable.
        if has_active_controller {
            self.dead_brokers.start_due_checks(turn);
        }
        self.dead_brokers.extend_missed_deadlines(turn.now.monotonic_us);
    }

    /// Ends the probes that have timed out, up to the first one that shows a dead broker.
    pub fn end_overdue_probes(
        &mut self,
        active: Option<&MetadataImage>,
        turn: &mut Turn<'_>,
    ) -> Option<DeadBroker> {
        let now_us = turn.now.monotonic_us;
        loop {
            let (connection, probe) =
                self.dead_brokers.probes.extract_if(.., |_, probe| probe.deadline_us <= now_us).next()?;
            turn.effects.push(Effect::Close { connection });
            // A connection that was accepted and is still open shows that the broker is alive.
            if !probe.is_connected
                && let Some(dead) = self.confirm_dead(probe.broker, "no response in time", active)
            {
                return Some(dead);
            }
        }
    }

    /// The broker whose probe has failed in `on_event`.
    pub fn take_refusing_broker(&mut self) -> Option<DeadBroker> {
        self.dead_brokers.refused.take()
    }

    fn confirm_dead(
        &self,
        broker: BrokerKey,
        reason: &str,
        active: Option<&MetadataImage>,
    ) -> Option<DeadBroker> {
        if !self.is_registered_and_unfenced(broker, active) || self.dead_brokers.has_connection(broker) {
            return None;
        }
        let evidence = format!("it accepts no connections: {reason}");
        Some(DeadBroker { id: broker.0, epoch: broker.1, evidence })
    }
}

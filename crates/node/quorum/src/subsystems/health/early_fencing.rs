//! Drives the active controller's judgement of the brokers' health (`metadata::controller::Health`): it checks ten times
//! per timeout, probes silent brokers, and returns those to demote. A sick active controller resigns.
//!
//! A probe is an ApiVersions request to the broker's own listener, which a shard answers. It shows that a broker whose
//! heartbeats are held up still serves clients. The kernel of a frozen process accepts the connection, but nothing answers.

use std::collections::BTreeMap;

use actor::cluster_event::EventKind;
use actor::event::{ConnectionId, Effect, Event};
use actor::findings::{Finding, Impact, Subject};
use actor::peers::{api_versions_request, encode_request};
use actor::turn::Turn;
use metadata::controller::{Controller, Demoted, HealthChange, Outcome, ProbeState, Sickness};
use metadata::image::Cluster;
use protocol::Request;
use raft::RaftLog;
use types::{NodeId, Offset};

use super::NodeHealth;
use crate::clock::{monotonic_ms, to_monotonic_us};
use crate::subsystems::events::ClusterEvents;
use crate::subsystems::replica::Replica;

/// The lane of the probes' connections. `controller_channel` lists the other lanes.
const LANE: u8 = 5;
/// After a resignation, a node does not resign again for this many timeouts. The time doubles while it keeps being
/// elected, because the other voters may be just as sick.
const REST_TIMEOUTS: i64 = 10;
const REST_TIMEOUTS_MAX: i64 = 3600;
/// The kind of the finding about a broker whose links lose packets.
const PACKET_LOSS: &str = "packet_loss";

#[derive(Debug)]
struct Probe {
    /// `None` once the connection has ended.
    connection: Option<ConnectionId>,
    began_ms: i64,
    is_answered: bool,
}

/// The result of one check of the brokers' health.
pub(crate) struct Judgement {
    /// The brokers that the controller must demote.
    pub sick: Vec<i32>,
    /// Whether a demoted broker has recovered.
    pub has_recovery: bool,
    /// Whether this node should hand its leadership of the quorum over.
    pub is_self_sick: bool,
    /// Why a broker is demoted, if it was well before.
    evidence: BTreeMap<i32, String>,
}

impl Judgement {
    pub fn report_demotion(
        &self,
        id: i32,
        outcome: &Outcome<Demoted>,
        events: &mut ClusterEvents,
        turn: &mut Turn<'_>,
    ) {
        let evidence = self.evidence.get(&id);
        if outcome.records.is_empty() && evidence.is_none() {
            return;
        }
        let text = describe(evidence.map_or("it has not recovered yet", String::as_str), outcome.reply);
        if outcome.reply.is_fenced {
            events.explain_fencing(id, text);
        } else {
            turn.report(EventKind::BrokerDemoted, format!("broker {id} is demoted: {text}"));
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct EarlyFencing {
    /// `None` while this node judges no broker.
    next_check_ms: Option<i64>,
    probes: BTreeMap<i32, Probe>,
    last_connection: u64,
    /// When this node decided to resign, and the end of its log then.
    resignation: Option<(i64, Offset)>,
    rests_until_ms: i64,
    rest_ms: i64,
    findings: Vec<Finding>,
}

impl EarlyFencing {
    /// Handles the event if it concerns a probe. Otherwise returns it to the caller.
    pub fn on_event(&mut self, event: Event, turn: &mut Turn<'_>) -> Option<Event> {
        let connection = match &event {
            Event::Dialed { connection }
            | Event::DialFailed { connection, .. }
            | Event::ConnectionClosed { connection }
            | Event::Frame { connection, .. }
                if connection.is_dialed() && connection.lane() == LANE =>
            {
                *connection
            }
            _ => return Some(event),
        };
        let probe = self.probes.values_mut().find(|probe| probe.connection == Some(connection))?;
        match event {
            Event::Dialed { .. } => {
                let request = Request::ApiVersions(api_versions_request());
                let chunks = encode_request(request, 0, 0, "health-probe");
                debug_assert!(chunks.is_ok(), "the request is constant");
                turn.effects.push(Effect::Request { connection, chunks: chunks.ok()? });
            }
            Event::Frame { .. } => {
                probe.is_answered = true;
                probe.connection = None;
                turn.effects.push(Effect::Close { connection });
            }
            _ => probe.connection = None,
        }
        None
    }

    fn set_findings(&mut self, findings: Vec<Finding>, turn: &mut Turn<'_>) {
        if findings != self.findings {
            self.findings.clone_from(&findings);
            turn.set_findings(PACKET_LOSS, findings);
        }
    }

    fn end_probes(&mut self, is_needed: impl Fn(i32, &Probe) -> bool, turn: &mut Turn<'_>) {
        for (_, probe) in self.probes.extract_if(.., |id, probe| !is_needed(*id, probe)) {
            turn.effects.extend(probe.connection.map(|connection| Effect::Close { connection }));
        }
    }
}

impl NodeHealth {
    pub fn judgement_deadline(&self) -> Option<u64> {
        self.early_fencing.next_check_ms.map(to_monotonic_us)
    }

    pub fn stop_judging(&mut self, turn: &mut Turn<'_>) {
        self.early_fencing.next_check_ms = None;
        self.early_fencing.resignation = None;
        self.early_fencing.end_probes(|_, _| false, turn);
        self.early_fencing.set_findings(Vec::new(), turn);
    }

    /// Checks the brokers if that is due. `own_epoch` is that of this node's broker.
    pub fn judge(
        &mut self,
        controller: &mut Controller,
        own_epoch: Option<i64>,
        replica: &Replica,
        cluster: &Cluster,
        turn: &mut Turn<'_>,
    ) -> Option<Judgement> {
        let now_ms = monotonic_ms(turn.now);
        let interval_ms = (self.timeout_ms / 10).max(1);
        let late_ms = now_ms - self.early_fencing.next_check_ms.unwrap_or(now_ms);
        if late_ms < 0 {
            return None;
        }
        self.early_fencing.next_check_ms = Some(now_ms + interval_ms);
        let report = self.health_report(replica, turn);
        let own = own_epoch.map(|epoch| (self.node.node_id.0, epoch));
        let health = &mut controller.health;
        let deaf_ms = if late_ms > interval_ms { late_ms + interval_ms } else { 0 };
        health.on_own_delay(report.delay_ms, deaf_ms, now_ms);
        if deaf_ms > 0 {
            // The unread messages come first. They may say that another node is the active controller by now.
            return None;
        }
        let is_stalled = health.is_outlier(self.node.node_id.0, report.stall_ms, now_ms);
        if let Some(own) = own {
            health.on_report(own, report, now_ms);
        }
        let suspects = health.suspects(now_ms);
        self.probe_suspects(&suspects, cluster, turn);
        Some(self.find_sick_brokers(controller, is_stalled, turn))
    }

    /// An answered probe is repeated, because the next connection may reach another shard.
    fn probe_suspects(&mut self, suspects: &[i32], cluster: &Cluster, turn: &mut Turn<'_>) {
        let now_ms = monotonic_ms(turn.now);
        let repeat_ms = self.timeout_ms / 2;
        let is_needed = |id, probe: &Probe| {
            suspects.contains(&id) && !(probe.is_answered && now_ms - probe.began_ms >= repeat_ms)
        };
        self.early_fencing.end_probes(is_needed, turn);
        for id in suspects {
            let reached = self.dead_brokers.reachability.endpoint(*id);
            let Some(reached) = reached.filter(|_| !self.early_fencing.probes.contains_key(id)) else {
                continue;
            };
            let endpoints = cluster.broker(*id).map_or(&[][..], |broker| &broker.endpoints);
            let is_plain = endpoints.iter().any(|endpoint| {
                let has_tls = matches!(endpoint.security_protocol, 1 | 3);
                *endpoint.host == *reached.address.host && endpoint.port == reached.address.port && !has_tls
            });
            if is_plain {
                self.early_fencing.last_connection += 1;
                let connection = ConnectionId::dialed(LANE, self.early_fencing.last_connection);
                turn.effects.push(Effect::Dial {
                    connection,
                    address: reached.address.clone(),
                    is_probe: true,
                });
                let probe = Probe { connection: Some(connection), began_ms: now_ms, is_answered: false };
                self.early_fencing.probes.insert(*id, probe);
            }
        }
    }

    fn find_sick_brokers(
        &mut self,
        controller: &mut Controller,
        is_stalled: bool,
        turn: &mut Turn<'_>,
    ) -> Judgement {
        let now_ms = monotonic_ms(turn.now);
        let probe = |id| match self.early_fencing.probes.get(&id) {
            None => ProbeState::Impossible,
            Some(probe) if probe.is_answered => ProbeState::UnansweredFor(0),
            Some(probe) => ProbeState::UnansweredFor(now_ms - probe.began_ms),
        };
        let sick = controller.judge_health(now_ms, probe);
        let mut evidence = BTreeMap::new();
        let mut has_recovery = false;
        for change in controller.health.take_changes() {
            match change {
                HealthChange::Demoted { broker, evidence: text } => drop(evidence.insert(broker, text)),
                HealthChange::Recovered { broker, probation_ms } => {
                    let text = format!(
                        "broker {broker} has recovered: it follows at once, and may lead again after {} s",
                        probation_ms / 1000
                    );
                    turn.report(EventKind::BrokerRecovered, text);
                    has_recovery = true;
                }
                HealthChange::SuspicionEnded => has_recovery = true,
            }
        }
        let finding = |id: &i32| Some(packet_loss_finding(*id, controller.health.packet_loss(*id)?));
        self.early_fencing.set_findings(sick.iter().filter_map(finding).collect(), turn);
        if controller.health.demotion(self.node.node_id.0) == Some(Sickness::Stalled) {
            self.on_demoted();
        }
        let is_lossy = controller.health.packet_loss(self.node.node_id.0).is_some();
        Judgement {
            sick,
            has_recovery,
            is_self_sick: is_stalled || is_lossy || self.has_full_disk(),
            evidence,
        }
    }

    /// Resigns once the demotion of this node's broker is committed, or has had its chance.
    /// Returns the voters that may take over.
    pub fn resign_if(
        &mut self,
        is_sick: bool,
        active: Option<&Controller>,
        replica: &Replica,
        turn: &mut Turn<'_>,
    ) -> Option<Vec<NodeId>> {
        let now_ms = monotonic_ms(turn.now);
        let timeout_ms = self.timeout_ms;
        let rests = now_ms < self.early_fencing.rests_until_ms;
        let Some(controller) = active.filter(|_| is_sick && !rests) else {
            self.early_fencing.resignation = None;
            return None;
        };
        let following = replica.raft().following_voters(turn.now, timeout_ms.unsigned_abs());
        let is_well = |id: &NodeId| controller.health.is_well(id.0, now_ms);
        let successors: Vec<NodeId> = following.iter().copied().filter(is_well).collect();
        if successors.is_empty() || following.len() <= replica.raft().voters().len() / 2 {
            return None;
        }
        let end = replica.log().end_offset();
        let (decided_ms, end) = *self.early_fencing.resignation.get_or_insert((now_ms, end));
        if replica.high_watermark() < end && now_ms - decided_ms < timeout_ms / 2 {
            return None;
        }
        let EarlyFencing { rests_until_ms, rest_ms, .. } = &mut self.early_fencing;
        let doubled_ms = if now_ms < *rests_until_ms + *rest_ms { 2 * *rest_ms } else { 0 };
        *rest_ms = doubled_ms.clamp(REST_TIMEOUTS * timeout_ms, REST_TIMEOUTS_MAX * timeout_ms);
        *rests_until_ms = now_ms + *rest_ms;
        let why = if self.has_full_disk() {
            "its disk is full"
        } else if controller.health.packet_loss(self.node.node_id.0).is_some() {
            "its links lose packets"
        } else {
            "it is stalled"
        };
        turn.report(
            EventKind::ControllerChanged,
            format!("this node resigns as the active controller: {why}"),
        );
        Some(successors)
    }
}

fn packet_loss_finding(id: i32, evidence: &str) -> Finding {
    Finding {
        subject: Subject::Node(id),
        impact: Impact::Warning,
        summary: format!("broker {id} is demoted for packet loss"),
        cause: "its network is faulty, which slows every write with acks=all that waits for it".into(),
        evidence: evidence.into(),
        remedy: format!(
            "check the network card, the cable and the switch port of broker {id}, or move it to another host. It \
             returns by itself. To see the errors of its interfaces, run this on its machine"
        ),
        command: "ip -s link".into(),
    }
}

fn describe(evidence: &str, demoted: Demoted) -> String {
    let Demoted { leaderships, memberships, kept, .. } = demoted;
    let mut text = format!("{evidence}. Leaderships moved: {leaderships}; ISRs left: {memberships}");
    if kept > 0 {
        text += &format!("; ISRs that cannot spare it: {kept}");
    }
    text
}

//! What the active controller knows of each broker's health, and which brokers it demotes (decision 0020).
//!
//! A broker reports its delays, full disks and packet loss with each heartbeat. Brokers that do not, such as Kafka's, are
//! never judged. Nothing here is in the metadata log: a new controller starts from the next reports.
//!
//! ```text
//! healthy   --silent, stalled, full, lossy or slow-->   demoted
//! demoted   --reports health again-->            on probation: follows, but leads only if no other replica can
//! on probation   --after 30 timeouts, doubled with each relapse-->   healthy
//! ```

use std::collections::{BTreeMap, BTreeSet};

use protocol::extensions::heartbeat::health::HealthReport;
use types::Uuid;

use super::packet_loss::{self, Reporter};

/// A silence or stall counts only if it is this many times the longest recent delay of the other nodes. On an
/// overloaded cluster all nodes are late, and moving leaders would add to the load.
const OVERLOAD_FACTOR: i64 = 4;
/// A slow broker's usual delay is this many times that of the median broker.
const SLOW_FACTOR: i64 = 5;
/// In timeouts: how long delays are remembered at least, how long a broker must be slow, and the first probation.
const PERIOD_TIMEOUTS: i64 = 30;
const PROBATION_TIMEOUTS_MAX: i64 = 600;
/// A new controller has the reports of all brokers after this many timeouts.
const FIRST_REPORTS_TIMEOUTS: i64 = 3;

/// Why a broker is demoted, with the most severe cause first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sickness {
    Silent,
    Stalled,
    Full,
    /// Its links to the other brokers lose packets.
    Lossy,
    Slow,
}

/// The state of the request that the controller sends to a silent broker's own listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeState {
    /// The controller cannot reach any listener of the broker without TLS.
    Impossible,
    UnansweredFor(i64),
}

/// A broker has been demoted, with the evidence, or has recovered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HealthChange {
    Demoted {
        broker: i32,
        evidence: String,
    },
    Recovered {
        broker: i32,
        probation_ms: i64,
    },
    /// A new controller no longer keeps brokers out of ISRs for the packet loss in its first reports.
    SuspicionEnded,
}

/// The largest value of the current and the previous period.
#[derive(Clone, Copy, Debug, Default)]
pub struct RecentPeak {
    period: i64,
    current: i64,
    previous: i64,
}

impl RecentPeak {
    pub fn add(&mut self, value: i64, now_ms: i64, timeout_ms: i64) {
        let period = RecentPeak::period(now_ms, timeout_ms);
        if period != self.period {
            self.previous = if period == self.period + 1 { self.current } else { 0 };
            self.current = 0;
            self.period = period;
        }
        self.current = self.current.max(value);
    }

    /// The shortest silence or stall that stands out against the recent values.
    pub fn outlier_ms(mut self, now_ms: i64, timeout_ms: i64) -> i64 {
        self.add(0, now_ms, timeout_ms);
        self.current.max(self.previous).saturating_mul(OVERLOAD_FACTOR)
    }

    fn period(now_ms: i64, timeout_ms: i64) -> i64 {
        now_ms / timeout_ms.saturating_mul(PERIOD_TIMEOUTS).max(1)
    }
}

#[derive(Clone, Debug, Default)]
struct Watched {
    epoch: i64,
    report: HealthReport,
    /// When the broker last sent a request. `None` while no heartbeat is expected of it.
    heard_ms: Option<i64>,
    /// Its heartbeats are expected again once it has the response to its last one.
    awaits_response: bool,
    /// A moving average of the reported delays.
    usual_delay_ms: i64,
    peak: RecentPeak,
    slow_since_ms: Option<i64>,
    /// The evidence that its links lose packets. It outlasts a demotion for a more severe cause.
    packet_loss: Option<String>,
    demotion: Option<Sickness>,
    demoted_ms: i64,
    probation_ms: i64,
    probation_ends_ms: Option<i64>,
}

impl Watched {
    fn silence_ms(&self, now_ms: i64) -> i64 {
        self.heard_ms.map_or(0, |at| now_ms - at)
    }

    fn is_held_back(&self, now_ms: i64) -> bool {
        self.demotion.is_some() || self.probation_ends_ms.is_some_and(|at| now_ms < at)
    }

    fn is_unresponsive(&self) -> bool {
        matches!(self.demotion, Some(Sickness::Silent | Sickness::Stalled))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Health {
    /// `barnabas.early.fencing.timeout.ms`. With 0, no broker is watched.
    timeout_ms: i64,
    session_timeout_ms: i64,
    brokers: BTreeMap<i32, Watched>,
    /// The delays of the controller's own node.
    own_peak: RecentPeak,
    /// The brokers that are demoted or on probation.
    pub(super) held_back: BTreeSet<i32>,
    first_judged_ms: Option<i64>,
    /// On a new controller, the brokers that one report shows with a bad link. Its predecessor may have demoted them.
    loss_suspects: BTreeSet<i32>,
    changes: Vec<HealthChange>,
}

impl Health {
    pub fn new(timeout_ms: i64, session_timeout_ms: i64) -> Health {
        Health { timeout_ms, session_timeout_ms, ..Health::default() }
    }

    pub fn on_report(&mut self, (id, epoch): (i32, i64), report: HealthReport, now_ms: i64) {
        if self.timeout_ms == 0 {
            return;
        }
        if self.is_new(now_ms) {
            let bad_links =
                report.losses.iter().flatten().filter(|(_, counts)| packet_loss::is_bad(**counts));
            self.loss_suspects.extend(bad_links.map(|((peer, _), _)| *peer));
        }
        let watched = self.brokers.entry(id).or_default();
        if watched.epoch != epoch {
            *watched = Watched { epoch, ..Watched::default() };
        }
        // Late heartbeats are a delay too, which the broker itself may not have noticed.
        let late_ms = watched.silence_ms(now_ms) - self.timeout_ms / 5;
        if !watched.is_held_back(now_ms) {
            watched.peak.add(report.delay_ms.max(late_ms), now_ms, self.timeout_ms);
        }
        watched.usual_delay_ms = (watched.usual_delay_ms * 7 + report.delay_ms) / 8;
        watched.heard_ms = Some(now_ms);
        watched.report = report;
        let is_over = match watched.demotion {
            Some(Sickness::Silent | Sickness::Stalled) => watched.report.stall_ms == 0,
            Some(Sickness::Full) => watched.report.full_directories.is_empty(),
            Some(Sickness::Lossy | Sickness::Slow) | None => false,
        };
        if !is_over {
            return;
        }
        match watched.packet_loss.clone() {
            Some(evidence) => self.demote(id, Sickness::Lossy, evidence, now_ms),
            None => self.end_demotion(id, now_ms),
        }
    }

    /// Called for a request on another connection than that of the heartbeats.
    pub fn on_contact(&mut self, id: i32, now_ms: i64) {
        if let Some(heard_ms) = self.brokers.get_mut(&id).and_then(|watched| watched.heard_ms.as_mut()) {
            *heard_ms = now_ms;
        }
    }

    /// Called for a heartbeat without a report. Such a broker sends its heartbeats at Kafka's longer interval.
    pub fn expect_nothing(&mut self, id: i32) {
        if let Some(watched) = self.brokers.get_mut(&id) {
            watched.heard_ms = None;
            watched.awaits_response = false;
        }
    }

    /// Called when the response to a heartbeat has to wait for a commit. The broker sends no other until then.
    pub fn on_response_delayed(&mut self, id: i32) {
        if let Some(watched) = self.brokers.get_mut(&id) {
            watched.awaits_response = watched.heard_ms.take().is_some();
        }
    }

    /// Called when the delayed response leaves. The broker's silence counts from now.
    pub fn on_response_sent(&mut self, id: i32, now_ms: i64) {
        if let Some(watched) = self.brokers.get_mut(&id).filter(|watched| watched.awaits_response) {
            watched.awaits_response = false;
            watched.heard_ms = Some(now_ms);
        }
    }

    /// Called on a new controller, for the broker on the node that it has replaced because that node fell silent.
    pub fn inherit_silence(&mut self, (id, epoch): (i32, i64), heard_ms: i64, now_ms: i64) {
        // The silence may have been that of the network, so the broker gets time to reach this controller.
        let heard_ms = heard_ms.max(now_ms - self.timeout_ms * 3 / 4);
        self.brokers.entry(id).or_insert(Watched { epoch, heard_ms: Some(heard_ms), ..Watched::default() });
    }

    /// Takes note of the controller's own delays. It could not listen for `deaf_ms`, so that time is no broker's silence.
    pub fn on_own_delay(&mut self, delay_ms: i64, deaf_ms: i64, now_ms: i64) {
        self.own_peak.add(delay_ms.max(deaf_ms), now_ms, self.timeout_ms);
        for heard_ms in self.brokers.values_mut().filter_map(|watched| watched.heard_ms.as_mut()) {
            *heard_ms = heard_ms.saturating_add(deaf_ms).min(now_ms);
        }
    }

    /// The brokers that have been silent for half the timeout, and are not demoted for it yet.
    pub fn suspects(&self, now_ms: i64) -> Vec<i32> {
        let is_new = |watched: &Watched| self.is_quiet(watched, now_ms) && !watched.is_unresponsive();
        self.brokers.iter().filter(|(_, watched)| is_new(watched)).map(|(id, _)| *id).collect()
    }

    pub fn demotion(&self, id: i32) -> Option<Sickness> {
        self.brokers.get(&id)?.demotion
    }

    /// The evidence, if a broker's links lose packets.
    pub fn packet_loss(&self, id: i32) -> Option<&str> {
        self.brokers.get(&id)?.packet_loss.as_deref()
    }

    pub(super) fn is_loss_suspect(&self, id: i32) -> bool {
        self.loss_suspects.contains(&id)
    }

    pub fn held_back(&self) -> &BTreeSet<i32> {
        &self.held_back
    }

    /// Whether a broker may take over from a sick one. That holds for a broker that sends no reports.
    pub fn is_well(&self, id: i32, now_ms: i64) -> bool {
        self.brokers.get(&id).is_none_or(|watched| {
            watched.demotion.is_none()
                && watched.report.stall_ms == 0
                && watched.report.full_directories.is_empty()
                && !self.is_quiet(watched, now_ms)
        })
    }

    /// Whether a stall of this length stands out against the recent delays of the brokers on other nodes.
    pub fn is_outlier(&self, id: i32, stall_ms: i64, now_ms: i64) -> bool {
        stall_ms > 0 && self.outliers_ms(id, now_ms).all(|limit_ms| stall_ms >= limit_ms)
    }

    pub fn take_changes(&mut self) -> Vec<HealthChange> {
        std::mem::take(&mut self.changes)
    }

    /// The highest moving average of the delays that a broker reports.
    pub(super) fn longest_usual_delay_ms(&self) -> i64 {
        let heard = self.brokers.values().filter(|watched| watched.heard_ms.is_some());
        heard.map(|watched| watched.usual_delay_ms).max().unwrap_or(0)
    }

    pub(super) fn is_stalled(&self, id: i32) -> bool {
        self.brokers.get(&id).is_some_and(|watched| watched.report.stall_ms > 0)
    }

    pub(super) fn full_directories(&self, id: i32) -> &[Uuid] {
        self.brokers.get(&id).map_or(&[], |watched| &watched.report.full_directories)
    }

    /// Forgets the brokers that are gone, and expects no heartbeats of fenced ones. `is_active` gives `None` for a
    /// registration that no longer exists.
    pub(super) fn follow_registrations(&mut self, is_active: impl Fn(i32, i64) -> Option<bool>) {
        self.brokers.retain(|id, watched| {
            let is_active = is_active(*id, watched.epoch);
            if is_active == Some(false) {
                watched.heard_ms = None;
            }
            is_active.is_some()
        });
    }

    /// Decides whose links lose packets. `active` has the id and the epoch of each active broker. `judge` must follow.
    pub(super) fn judge_links(&mut self, active: &[(i32, i64)], now_ms: i64) {
        self.first_judged_ms.get_or_insert(now_ms);
        if !self.is_new(now_ms) && !self.loss_suspects.is_empty() {
            self.loss_suspects.clear();
            self.changes.push(HealthChange::SuspicionEnded);
        }
        let Some((id, evidence)) = self.next_link_verdict(active, now_ms) else { return };
        let Some(watched) = self.brokers.get_mut(&id) else { return };
        watched.packet_loss = evidence;
        if watched.demotion == Some(Sickness::Lossy) {
            self.end_demotion(id, now_ms);
        }
    }

    /// A broker whose links have turned bad, with the evidence, or one whose links are repaired.
    fn next_link_verdict(&self, active: &[(i32, i64)], now_ms: i64) -> Option<(i32, Option<String>)> {
        let reporter = |&(id, epoch): &(i32, i64)| {
            let losses = self.brokers.get(&id).and_then(|watched| watched.report.losses.as_ref());
            Reporter { id, epoch, losses }
        };
        // The links to a lossy broker say nothing about its peers.
        let (lossy, others): (Vec<Reporter<'_>>, Vec<Reporter<'_>>) =
            active.iter().map(reporter).partition(|broker| self.packet_loss(broker.id).is_some());
        if let Some(repaired) = lossy.iter().find(|broker| packet_loss::is_repaired(broker, &others)) {
            return Some((repaired.id, None));
        }
        let (id, evidence) =
            others.iter().find_map(|broker| Some((broker.id, packet_loss::find_loss(broker, &others)?)))?;
        (!self.has_other_trouble(id, now_ms)).then_some((id, Some(evidence)))
    }

    fn is_new(&self, now_ms: i64) -> bool {
        self.first_judged_ms.is_none_or(|at| now_ms - at < FIRST_REPORTS_TIMEOUTS * self.timeout_ms)
    }

    /// Demotes the brokers that are sick. `own` is the controller's node.
    pub(super) fn judge(&mut self, own: i32, now_ms: i64, probe: impl Fn(i32) -> ProbeState) {
        let ids: Vec<i32> = self.brokers.keys().copied().collect();
        for id in ids {
            self.update_slowness(id, now_ms);
            let watched = &self.brokers[&id];
            if watched.is_unresponsive() {
                continue;
            }
            let found = self.unresponsiveness(id, own, now_ms, probe(id));
            match found.or_else(|| self.other_sickness(watched, now_ms)) {
                Some((sickness, evidence)) if watched.demotion != Some(sickness) => {
                    self.demote(id, sickness, evidence, now_ms);
                }
                None if watched.demotion.is_some() => self.end_demotion(id, now_ms),
                _ => {}
            }
        }
        let held_back = self.brokers.iter().filter(|(_, watched)| watched.is_held_back(now_ms));
        self.held_back = held_back.map(|(id, _)| *id).collect();
    }

    fn is_quiet(&self, watched: &Watched, now_ms: i64) -> bool {
        watched.silence_ms(now_ms) >= self.timeout_ms / 2
    }

    fn others(&self, id: i32) -> impl Iterator<Item = &Watched> {
        self.brokers.iter().filter(move |(other, _)| **other != id).map(|(_, watched)| watched)
    }

    /// For each other broker, the shortest stall that stands out against its delays. A sick broker's say nothing about
    /// the load.
    fn outliers_ms(&self, id: i32, now_ms: i64) -> impl Iterator<Item = i64> {
        let witnesses = self.others(id).filter(|other| other.demotion.is_none());
        witnesses.map(move |other| other.peak.outlier_ms(now_ms, self.timeout_ms))
    }

    fn unresponsiveness(
        &self,
        id: i32,
        own: i32,
        now_ms: i64,
        probe: ProbeState,
    ) -> Option<(Sickness, String)> {
        let watched = &self.brokers[&id];
        let HealthReport { stall_ms, subject, .. } = &watched.report;
        let stalled = || (Sickness::Stalled, format!("{subject} has been stalled for {stall_ms} ms"));
        if *stall_ms >= self.session_timeout_ms && self.is_outlier_against_most(id, *stall_ms, now_ms) {
            return Some(stalled());
        }
        let own_ms = if id == own { 0 } else { self.own_peak.outlier_ms(now_ms, self.timeout_ms) };
        let limit_ms = self.outliers_ms(id, now_ms).fold(self.timeout_ms.max(own_ms), i64::max);
        let silence_ms = watched.silence_ms(now_ms);
        let found = if *stall_ms >= limit_ms {
            stalled()
        } else if watched.packet_loss.is_some() {
            // Its heartbeats are often late. Fencing it each time would only disturb its clients.
            return None;
        } else {
            let confirmation = match probe {
                ProbeState::Impossible if silence_ms >= 2 * limit_ms => "",
                ProbeState::UnansweredFor(ms) if silence_ms >= limit_ms && ms >= limit_ms / 4 => {
                    ", and its listener does not respond"
                }
                _ => return None,
            };
            (Sickness::Silent, format!("it has been silent for {silence_ms} ms{confirmation}"))
        };
        (!self.has_other_trouble(id, now_ms)).then_some(found)
    }

    /// Whether the stall stands out against more than half of the other brokers. So two hung nodes of many do not
    /// protect each other for ever.
    fn is_outlier_against_most(&self, id: i32, stall_ms: i64, now_ms: i64) -> bool {
        let below = self.outliers_ms(id, now_ms).filter(|limit_ms| stall_ms >= *limit_ms).count();
        2 * below > self.others(id).count()
    }

    /// Whether another broker is silent or stalled too, or was just demoted for that. The cause is then more likely the
    /// load, the network or this controller.
    fn has_other_trouble(&self, id: i32, now_ms: i64) -> bool {
        self.others(id).any(|other| {
            if other.is_unresponsive() {
                return now_ms - other.demoted_ms < self.session_timeout_ms;
            }
            other.heard_ms.is_some() && (other.report.stall_ms > 0 || self.is_quiet(other, now_ms))
        })
    }

    fn other_sickness(&self, watched: &Watched, now_ms: i64) -> Option<(Sickness, String)> {
        if !watched.report.full_directories.is_empty() {
            return Some((Sickness::Full, "its disk is full".to_owned()));
        }
        if let Some(evidence) = &watched.packet_loss {
            return Some((Sickness::Lossy, evidence.clone()));
        }
        let slow_ms = now_ms - watched.slow_since_ms?;
        if slow_ms < PERIOD_TIMEOUTS * self.timeout_ms {
            return None;
        }
        let (subject, delay_ms) = (&watched.report.subject, watched.usual_delay_ms);
        let evidence = format!(
            "for {} s {subject} has taken about {delay_ms} ms, at least {SLOW_FACTOR} times as long as on other brokers",
            slow_ms / 1000
        );
        Some((Sickness::Slow, evidence))
    }

    fn update_slowness(&mut self, id: i32, now_ms: i64) {
        let mut delays: Vec<i64> = Vec::new();
        let own_ms = self.brokers[&id].usual_delay_ms;
        if own_ms >= self.timeout_ms / 10 {
            let peers = self.others(id).filter(|other| other.heard_ms.is_some());
            delays.extend(peers.map(|other| other.usual_delay_ms));
            delays.sort_unstable();
        }
        let is_slow = delays.len() >= 2 && own_ms >= SLOW_FACTOR * delays[delays.len() / 2];
        if let Some(watched) = self.brokers.get_mut(&id) {
            watched.slow_since_ms = is_slow.then(|| watched.slow_since_ms.unwrap_or(now_ms));
        }
    }

    fn demote(&mut self, id: i32, sickness: Sickness, evidence: String, now_ms: i64) {
        let Some(watched) = self.brokers.get_mut(&id) else {
            debug_assert!(false, "only a watched broker is judged");
            return;
        };
        watched.demotion = Some(sickness);
        watched.demoted_ms = now_ms;
        self.changes.push(HealthChange::Demoted { broker: id, evidence });
    }

    fn end_demotion(&mut self, id: i32, now_ms: i64) {
        let Some(watched) = self.brokers.get_mut(&id) else {
            debug_assert!(false, "only a watched broker is judged");
            return;
        };
        debug_assert!(watched.demotion.is_some(), "a demotion ends once");
        let longest_ms = PROBATION_TIMEOUTS_MAX * self.timeout_ms;
        let is_relapse = watched.probation_ends_ms.is_some_and(|at| watched.demoted_ms - at < longest_ms);
        watched.probation_ms = match is_relapse {
            true => (2 * watched.probation_ms).min(longest_ms),
            false => PERIOD_TIMEOUTS * self.timeout_ms,
        };
        watched.probation_ends_ms = Some(now_ms + watched.probation_ms);
        watched.demotion = None;
        // The delays of its sickness must not pass for overload when another broker falls sick.
        watched.peak = RecentPeak::default();
        self.changes.push(HealthChange::Recovered { broker: id, probation_ms: watched.probation_ms });
    }
}

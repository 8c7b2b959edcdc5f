//! Measures the packet loss between this broker and its peers with the probes (decision 0040). A probe is lost if it
//! is late and the kernel has sent a segment of its connection again. A busy peer makes it late too, but its kernel
//! acknowledges the probe at once.
//!
//! Nothing is counted until a probe is late. The meter then watches all links with frequent probes, because the
//! controller compares them, until none has been late for a while.

use std::collections::{BTreeMap, VecDeque};

use actor::event::ConnectionId;
use metadata::controller::{LossReport, ProbeCounts};

/// Over the link's shortest round trip. Linux waits at least 200 ms before it sends a single segment again.
const LATE_US: u64 = 150_000;
/// Over the link's shortest round trip. A probe that takes this long has waited in a queue.
const DELAYED_US: u64 = 10_000;
/// During a watch, a broker sends at most 20 probes per second to one peer, and 100 to all.
const INTERVAL_MS_MIN: u64 = 50;
const INTERVAL_MS_PER_PEER: u64 = 10;
/// A watch ends after this many intervals without a late probe, times the late probes so far. So a single pause costs
/// few probes, and steady loss does not end a watch by chance.
const QUIET_INTERVALS: u64 = 40;
const LATE_PROBES_MAX: u64 = 10;
const REPORT_INTERVAL_US: u64 = 500_000;

/// A peer's id and broker epoch.
type PeerKey = (i32, i64);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Prompt,
    Delayed,
    Lost,
}

#[derive(Default)]
struct Link {
    round_trip_us_min: Option<u64>,
    /// The connection of the last late probe, and its retransmissions until then.
    connection: ConnectionId,
    retransmissions: u32,
    /// Of the current watch, oldest first.
    outcomes: VecDeque<Outcome>,
}

#[derive(Default)]
pub(super) struct LossMeter {
    links: BTreeMap<PeerKey, Link>,
    /// 0 between two watches.
    late_probes: u64,
    watch_ends_us: u64,
    reported: LossReport,
    report_at_us: u64,
}

impl LossMeter {
    /// The time between two probes of a peer, during a watch.
    pub fn interval_ms(&self) -> Option<u64> {
        (self.late_probes > 0).then(|| INTERVAL_MS_MIN.max(INTERVAL_MS_PER_PEER * self.links.len() as u64))
    }

    /// Returns true if the probe is late. The caller then has the connection's retransmissions counted.
    pub fn on_response(
        &mut self,
        peer: PeerKey,
        connection: ConnectionId,
        round_trip_us: u64,
        now_us: u64,
    ) -> bool {
        let link = self.links.entry(peer).or_default();
        let shortest_us = link.round_trip_us_min.unwrap_or(u64::MAX).min(round_trip_us);
        link.round_trip_us_min = Some(shortest_us);
        let delay_us = round_trip_us - shortest_us;
        let is_late = delay_us >= LATE_US;
        if is_late || self.late_probes > 0 {
            if link.outcomes.len() == ProbeCounts::WINDOW {
                link.outcomes.pop_front();
            }
            link.outcomes.push_back(if delay_us < DELAYED_US { Outcome::Prompt } else { Outcome::Delayed });
        }
        if is_late {
            if link.connection != connection {
                link.connection = connection;
                link.retransmissions = 0;
            }
            self.late_probes = LATE_PROBES_MAX.min(self.late_probes + 1);
            self.prolong_watch(now_us);
        }
        is_late
    }

    pub fn on_retransmissions(&mut self, connection: ConnectionId, count: u32) {
        let Some(link) = self.links.values_mut().find(|link| link.connection == connection) else { return };
        if count != link.retransmissions
            && let Some(last) = link.outcomes.back_mut()
        {
            *last = Outcome::Lost;
        }
        link.retransmissions = count;
    }

    /// Also called for a failed probe. That does not prove loss, but must not pass for a recovery.
    pub fn prolong_watch(&mut self, now_us: u64) {
        if let Some(interval_ms) = self.interval_ms() {
            self.watch_ends_us = now_us + self.late_probes * QUIET_INTERVALS * interval_ms * 1000;
        }
    }

    pub fn forget(&mut self, peer: PeerKey) {
        self.links.remove(&peer);
    }

    /// Ends the watch if that is due. Returns the report if it has changed, but not too often.
    pub fn poll(&mut self, now_us: u64) -> Option<LossReport> {
        if self.late_probes > 0 && now_us >= self.watch_ends_us {
            self.late_probes = 0;
            for link in self.links.values_mut() {
                link.outcomes.clear();
            }
        }
        if now_us < self.report_at_us {
            return None;
        }
        self.report_at_us = now_us + REPORT_INTERVAL_US;
        let mut report = LossReport::new();
        if self.late_probes > 0 {
            report.extend(self.links.iter().map(|(peer, link)| (*peer, link.counts())));
        }
        if report == self.reported {
            return None;
        }
        self.reported.clone_from(&report);
        Some(report)
    }
}

impl Link {
    fn counts(&self) -> ProbeCounts {
        let count = |wanted| self.outcomes.iter().filter(|outcome| **outcome == wanted).count() as u8;
        ProbeCounts {
            prompt: count(Outcome::Prompt),
            delayed: count(Outcome::Delayed),
            lost: count(Outcome::Lost),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: PeerKey = (2, 7);

    /// The round trip of the nth probe in milliseconds, and whether the kernel sends it again.
    type Network = fn(u64) -> (u64, bool);

    /// The counts of the last report after 1,000 probes, and whether the meter still watches.
    fn measure(network: Network) -> (Option<[u8; 3]>, bool) {
        let mut meter = LossMeter::default();
        let mut report = LossReport::new();
        let mut now_us = 0;
        let mut retransmissions = 0;
        for probe in 0..1000 {
            // The counter starts again with each connection.
            let connection = ConnectionId::dialed(4, probe / 30);
            if probe % 30 == 0 {
                retransmissions = 0;
            }
            let (round_trip_ms, is_sent_again) = network(probe);
            retransmissions += u32::from(is_sent_again);
            now_us += (round_trip_ms + meter.interval_ms().unwrap_or(2000)) * 1000;
            if meter.on_response(PEER, connection, round_trip_ms * 1000, now_us) {
                meter.on_retransmissions(connection, retransmissions);
            }
            report = meter.poll(now_us).unwrap_or(report);
        }
        let counts = report.get(&PEER).map(|counts| [counts.prompt, counts.delayed, counts.lost]);
        (counts, meter.interval_ms().is_some())
    }

    #[test]
    fn only_a_late_probe_that_was_sent_again_is_lost() {
        let rows: [(&str, Network, Option<[u8; 3]>); 8] = [
            ("healthy", |_| (1, false), None),
            ("distant", |n| (300 + n % 20, false), None),
            ("busy", |n| (if n % 5 == 4 { 400 } else { 1 }, false), Some([160, 40, 0])),
            ("lossy", |n| if n % 5 == 4 { (205, true) } else { (1, false) }, Some([160, 0, 40])),
            (
                "lossy and distant",
                |n| if n % 5 == 4 { (800, true) } else { (300, false) },
                Some([160, 0, 40]),
            ),
            (
                "saturated",
                |n| if n % 5 == 4 { (290, true) } else { (40 * n.min(1), false) },
                Some([0, 160, 40]),
            ),
            ("sent again without harm", |n| if n % 5 == 4 { (6, true) } else { (1, false) }, None),
            ("repaired", |n| if n % 5 == 4 && n < 500 { (205, true) } else { (1, false) }, None),
        ];
        for (name, network, expected) in rows {
            assert_eq!(measure(network), (expected, expected.is_some()), "{name}");
        }
    }

    #[test]
    fn one_pause_starts_a_short_watch_and_failures_prolong_it() {
        let mut meter = LossMeter::default();
        let connection = ConnectionId::dialed(4, 1);
        meter.prolong_watch(0);
        meter.on_response(PEER, connection, 1000, 0);
        assert_eq!(meter.interval_ms(), None);
        meter.on_response(PEER, connection, 900_000, 0);
        meter.prolong_watch(1_000_000);
        assert!(meter.poll(2_900_000).is_some_and(|report| report.len() == 1));
        assert_eq!(meter.poll(3_400_000), Some(LossReport::new()));
    }
}

//! Finds the clocks that disagree with the cluster's median, and tells the operator. Every node raises the finding, so
//! that any broker can name a controller. Only the node itself and the quorum's leader log it.

use std::collections::BTreeMap;

use actor::event::Level;
use actor::findings::{Finding, Impact, Subject};
use actor::turn::Turn;
use platform::CLOCK_SKEW_MAX_MS;
use protocol::extensions::heartbeat::clocks::ClockReading;

use super::{SILENCE_MS, monotonic_ms};

const CLOCK_SKEW: &str = "clock_skew";
/// When all clocks are set at once, the news of each takes a few fetches to reach every node.
const CONFIRMATION_MS: i64 = 4000;
/// A reported clock must come this close before it counts as right, so that one at the limit does not flap.
const RECOVERED_MS: u64 = 50_000;

/// The known clocks at one moment.
pub(super) struct Comparison {
    own: i32,
    /// The earliest first. It is never empty.
    readings: Vec<ClockReading>,
}

impl Comparison {
    pub fn new(own: i32, mut readings: Vec<ClockReading>) -> Comparison {
        readings.sort_by_key(|reading| reading.wall_ms);
        Comparison { own, readings }
    }

    /// Of an even number of clocks, the earlier of the two in the middle.
    fn median(&self) -> ClockReading {
        self.readings[(self.readings.len() - 1) / 2]
    }

    /// The earliest median that is possible with so many more clocks. `None` if it may be one of those.
    pub fn median_with_unknown(&self, unknown: usize) -> Option<ClockReading> {
        let middle = (self.readings.len() + unknown - 1) / 2;
        Some(self.readings[middle.checked_sub(unknown)?])
    }

    fn lead_ms(&self, reading: &ClockReading) -> i64 {
        reading.wall_ms.saturating_sub(self.median().wall_ms)
    }

    fn is_skewed(&self, reading: &ClockReading) -> bool {
        self.lead_ms(reading).saturating_abs() > CLOCK_SKEW_MAX_MS
    }

    /// Whether half of the clocks disagree with the other half.
    fn is_tied(&self) -> bool {
        self.is_skewed(&self.readings[self.readings.len() / 2])
    }

    /// Leaves out the silent nodes. If one of them delays this node's deletions, this node is itself among the result.
    pub fn skewed(&self) -> impl Iterator<Item = &ClockReading> {
        self.readings.iter().filter(|reading| reading.age_ms < SILENCE_MS && self.is_skewed(reading))
    }

    fn finding(&self, reading: &ClockReading) -> Finding {
        let node = reading.node;
        let median = self.median();
        let lead_ms = self.lead_ms(reading);
        let amount = approximately(lead_ms.unsigned_abs());
        let mut evidence = format!("node {} knows the clocks of {} nodes", self.own, self.readings.len());
        if median.age_ms >= SILENCE_MS {
            evidence += &format!(". The median is that of node {}, which no longer reports it", median.node);
        }
        let (summary, cause, machine) = if self.is_tied() {
            let other = median.node;
            (
                format!("the clock of node {node} is {amount} ahead of that of node {other}"),
                "no majority shows which clock is right, so deletion by age follows the earlier one",
                format!("the machines of nodes {node} and {other}"),
            )
        } else {
            let (direction, cause) = match lead_ms > 0 {
                true => ("ahead of", "deletion by age ignores it, but its timestamps and timeouts are wrong"),
                false => ("behind", "the node deletes old data late, and its timeouts are wrong"),
            };
            let summary = format!("the clock of node {node} is {amount} {direction} the cluster's median");
            (summary, cause, format!("the machine of node {node}"))
        };
        Finding {
            subject: Subject::Node(node),
            impact: Impact::Warning,
            summary,
            cause: cause.to_owned(),
            evidence,
            remedy: format!("synchronize the clock with NTP on {machine}"),
            command: String::new(),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Skews {
    /// Since when each clock disagrees, in monotonic milliseconds.
    since_ms: BTreeMap<i32, i64>,
    raised: BTreeMap<i32, Finding>,
}

impl Skews {
    pub fn report(&mut self, comparison: &Comparison, leader: Option<i32>, turn: &mut Turn<'_>) {
        let now_ms = monotonic_ms(turn.now);
        let own = comparison.own;
        let mut since_ms = BTreeMap::new();
        let mut raised = BTreeMap::new();
        for reading in comparison.readings.iter().filter(|reading| reading.age_ms < SILENCE_MS) {
            let node = reading.node;
            let was_raised = self.raised.contains_key(&node);
            let is_logged = node == own || leader == Some(own);
            let is_far = comparison.lead_ms(reading).unsigned_abs() > RECOVERED_MS;
            let is_wrong = comparison.is_skewed(reading) || was_raised && is_far;
            if !is_wrong {
                if was_raised && is_logged {
                    turn.log(
                        Level::Warning,
                        format!("the clock of node {node} agrees with the cluster again"),
                    );
                }
                continue;
            }
            let began_ms = self.since_ms.get(&node).copied().unwrap_or(now_ms);
            since_ms.insert(node, began_ms);
            if now_ms - began_ms < CONFIRMATION_MS {
                continue;
            }
            let finding = comparison.finding(reading);
            if !was_raised && is_logged {
                let Finding { summary, cause, remedy, .. } = &finding;
                turn.log(Level::Warning, format!("{summary}: {cause}. To fix it, {remedy}"));
            }
            raised.insert(node, finding);
        }
        self.since_ms = since_ms;
        if raised != self.raised {
            turn.set_findings(CLOCK_SKEW, raised.values().cloned().collect());
            self.raised = raised;
        }
    }
}

/// Rounds to the largest unit of which there are about two.
fn approximately(ms: u64) -> String {
    let units = [(86_400_000, "days"), (3_600_000, "hours"), (60_000, "minutes")];
    let found = units.into_iter().find(|(unit_ms, _)| ms >= unit_ms * 19 / 10);
    let (unit_ms, name) = found.unwrap_or((1000, "seconds"));
    format!("{} {name}", ms.saturating_add(unit_ms / 2) / unit_ms)
}

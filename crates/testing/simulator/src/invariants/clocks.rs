//! Invariant: one wrong clock deletes nothing early. A node of a cluster never counts ages beyond the latest time that
//! another machine can have shown. Right clocks raise no finding, and after the faults a node counts ages at least up to
//! the slowest clock. The other invariants notice what a clock that is a month ahead (`plan`) deletes.

use std::collections::{BTreeMap, VecDeque};

use platform::Random;

use crate::faults::Fault;
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// Longer than the default retention of records, offsets and transactional ids.
pub const MONTH_MS: i64 = 30 * 86_400_000;
/// A node that is cut off advances the other clocks at its own pace, which may be four times too fast for seconds.
const DRIFT_MS: i64 = 60_000;
/// Clocks that are at most this wrong differ by well under a minute.
const RIGHT_MS: i64 = 15_000;
/// The age of a reading, on clocks of different paces.
const LATENCY_MS: i64 = 1000;

#[derive(Default)]
pub struct Clocks {
    /// The most that each machine's wall clock has been ahead of the true time.
    lead_ms_max: BTreeMap<MachineIndex, i64>,
    was_any_wrong: bool,
    /// The lags that no later one exceeds, each with its simulated time.
    lags_ms: VecDeque<(u64, i64)>,
    /// The least that a single node's wall clock has been ahead of the true time.
    lone_lead_ms_min: i64,
    /// The jump forward that such a node distrusts for the rest of the run.
    lone_lag_ms: i64,
}

impl Clocks {
    /// The most by which the comparison of clocks has delayed a deletion, from `since` on.
    pub fn lag_ms(&self, since: u64) -> i64 {
        // A lag lasts until the next step of its quorum.
        self.lags_ms
            .iter()
            .find(|(at, _)| at + SECOND >= since)
            .map_or(self.lone_lag_ms, |(_, lag_ms)| *lag_ms)
    }

    fn note_lag(&mut self, now: u64, lag_ms: i64) {
        while self.lags_ms.back().is_some_and(|(_, earlier_ms)| *earlier_ms <= lag_ms) {
            self.lags_ms.pop_back();
        }
        self.lags_ms.push_back((now, lag_ms));
    }
}

/// In a quarter of the clusters, one clock jumps a month ahead. Delayed jobs of queues would come early.
pub fn plan(world: &mut World, seed: u64, faults_end: u64) {
    let mut random = Random::new(seed ^ 0x30da_5eed_0000_0000);
    let nodes = world.model.nodes as u64;
    if nodes > 1 && random.one_in(4) && !crate::clients::queues::is_used(seed) {
        let fault = WorldEvent::Fault(random.below(nodes) as usize, Fault::ClockMonthAhead);
        world.schedule(2 * SECOND + random.below(faults_end - 6 * SECOND), fault);
    }
}

impl World {
    /// The time by which this machine must have deleted what is too old.
    pub fn expiry_ms(&self, machine: MachineIndex) -> i64 {
        let since = self.now.saturating_sub(self.machines[machine].retention_check_ms() as u64 * 1000);
        self.time(machine).wall_ms - self.model.clocks.lag_ms(since)
    }

    /// Called before each step of a quorum in a cluster, so before a node can tell its time.
    pub fn check_clock(&mut self, machine: MachineIndex) {
        let now = self.time(machine);
        let true_ms = self.client_wall_ms();
        let clocks = &mut self.model.clocks;
        let lead_ms_max = clocks.lead_ms_max.entry(machine).or_default();
        *lead_ms_max = (now.wall_ms - true_ms).max(*lead_ms_max);
        clocks.was_any_wrong |= (now.wall_ms - true_ms).abs() > RIGHT_MS;
        let Some(node) = self.machines[machine].node.as_ref().filter(|node| node.is_ready) else { return };
        let clock = node.quorum.inspect().clock;
        let expiry_ms = clock.expiry_ms(now);
        clocks.note_lag(self.now, clock.stamp(now).wall_ms - expiry_ms);
        let others = clocks.lead_ms_max.iter().filter(|(other, _)| **other != machine);
        let latest_ms = true_ms + others.map(|(_, lead_ms)| *lead_ms).max().unwrap_or(0);
        if expiry_ms > latest_ms + DRIFT_MS {
            let early_ms = expiry_ms - latest_ms;
            self.model
                .violation(format!("node {machine} deletes {early_ms} ms before any other clock would"));
        } else if !clocks.was_any_wrong && node.findings.all().iter().any(|found| found.kind == "clock_skew")
        {
            self.model.violation(format!("node {machine} reports a wrong clock, but all are right"));
        }
    }

    /// Called before each step of a single node with the safe defaults.
    pub fn watch_lone_clock(&mut self, machine: MachineIndex) {
        let lead_ms = self.time(machine).wall_ms - self.client_wall_ms();
        let clocks = &mut self.model.clocks;
        clocks.lone_lead_ms_min = lead_ms.min(clocks.lone_lead_ms_min);
        let jump_ms = lead_ms - clocks.lone_lead_ms_min + DRIFT_MS;
        if jump_ms > platform::CLOCK_JUMP_MAX_MS {
            clocks.lone_lag_ms = jump_ms.max(clocks.lone_lag_ms);
        }
    }

    pub fn check_clock_at_end(&mut self, machine: MachineIndex) {
        let Some(node) = &self.machines[machine].node else { return };
        let expiry_ms = node.quorum.inspect().clock.expiry_ms(self.time(machine));
        let slowest_ms = (0..self.machines.len()).map(|other| self.time(other).wall_ms).min();
        let late_ms = slowest_ms.unwrap_or(expiry_ms) - expiry_ms;
        if late_ms > LATENCY_MS + self.model.clocks.lone_lag_ms {
            self.model
                .violation(format!("node {machine} deletes {late_ms} ms after the slowest clock would"));
        }
    }
}

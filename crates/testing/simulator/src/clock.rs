//! The clocks of a machine. Each machine's monotonic clock and wall clock run at that machine's own speed (its pace),
//! and the wall clock can also jump. An actor's timer fires when its machine's clock reaches the requested time.

use platform::Time;

use crate::world::{MachineIndex, NodeEvent, World};

/// The pace of a clock that keeps exact simulated time, as the clients' clocks do. A pace is a clock's speed in
/// millionths of the simulation's speed.
pub const NORMAL_PACE: u64 = 1_000_000;

/// Wall clock time at the start of a run, in milliseconds.
pub const EPOCH_MS: i64 = 1_790_000_000_000;

/// Converts simulated time to the time that a machine's clocks show. Times are microseconds of the simulation unless
/// the name says otherwise.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The speed of the clock, in millionths of the simulation's speed.
    pace: u64,
    /// The simulated time at which the clock's speed (`pace`) last changed.
    since: u64,
    /// The monotonic clock's reading when its speed last changed.
    shown_us: u64,
    /// The total of the wall clock's jumps. It is added to the time that results from the clock's pace.
    pub offset_ms: i64,
}

impl Clock {
    pub fn new(pace: u64) -> Clock {
        Clock { pace, since: 0, shown_us: 0, offset_ms: 0 }
    }

    pub fn pace(&self) -> u64 {
        self.pace
    }

    fn monotonic_us(&self, now: u64) -> u64 {
        self.shown_us + (now - self.since) * self.pace / NORMAL_PACE
    }

    pub fn time(&self, now: u64) -> Time {
        let monotonic_us = self.monotonic_us(now);
        Time { monotonic_us, wall_ms: EPOCH_MS + (monotonic_us / 1000) as i64 + self.offset_ms }
    }

    /// Changes the clock's speed from `now` on, without making the monotonic clock jump.
    pub fn set_pace(&mut self, now: u64, pace: u64) {
        (self.shown_us, self.since, self.pace) = (self.monotonic_us(now), now, pace);
    }

    /// Corrects the wall clock so that it agrees with the simulated clients' clocks.
    pub fn set_right(&mut self, now: u64) {
        self.offset_ms = (now / 1000) as i64 - (self.monotonic_us(now) / 1000) as i64;
    }

    /// Simulated time until the monotonic clock shows `monotonic_us`.
    pub fn until(&self, now: u64, monotonic_us: u64) -> u64 {
        let left = monotonic_us.saturating_sub(self.monotonic_us(now));
        // A deadline of `u64::MAX` means "never". The multiplication then overflows, and the result is `u64::MAX` too.
        left.checked_mul(NORMAL_PACE).map_or(u64::MAX, |left| left.div_ceil(self.pace))
    }
}

impl World {
    /// Sets the normal speed of a machine's clocks, which applies whenever no `ClockPace` fault is active.
    pub fn set_own_pace(&mut self, machine: MachineIndex, pace: u64) {
        self.machines[machine].own_pace = pace;
        self.set_pace(machine, pace);
    }

    /// Changes the speed of a machine's clocks, and reschedules its actors' timers accordingly.
    pub fn set_pace(&mut self, machine: MachineIndex, pace: u64) {
        let now = self.now;
        self.machines[machine].clock.set_pace(now, pace);
        let actors = self.machines[machine].node.as_ref().map_or(0, |node| node.wake_at.len());
        (0..actors).for_each(|actor| self.schedule_timer(machine, actor));
    }

    /// Schedules an actor's wake-up, converting the time that it requested from its machine's clock to simulated time.
    pub fn schedule_timer(&mut self, machine: MachineIndex, actor: usize) {
        let Some(node) = &self.machines[machine].node else { return };
        let at = node.wake_at[actor];
        let after = self.machines[machine].clock.until(self.now, at).max(1);
        if after < u64::MAX / 4 {
            self.schedule_in_node(after, machine, actor, NodeEvent::Tick(at));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timer_fires_when_the_clock_reaches_its_time() {
        for pace in [250_000, 900_000, 999_999, NORMAL_PACE, 1_100_001, 4_000_000] {
            let mut clock = Clock::new(pace);
            clock.set_pace(10_000_000, pace * 2);
            for wanted in [0, 20_000_001, 77_777_777, 900_000_000] {
                let after = clock.until(11_000_000, wanted);
                assert!(clock.time(11_000_000 + after).monotonic_us >= wanted, "{pace} {wanted}");
                let early = after.saturating_sub(3);
                assert!(after < 3 || clock.time(11_000_000 + early).monotonic_us < wanted, "{pace} {wanted}");
            }
            assert_eq!(clock.until(11_000_000, u64::MAX), u64::MAX);
        }
    }

    #[test]
    fn a_change_of_pace_does_not_move_the_clock() {
        let mut clock = Clock::new(NORMAL_PACE);
        clock.set_pace(5_000_000, 2 * NORMAL_PACE);
        assert_eq!(clock.time(5_000_000).monotonic_us, 5_000_000);
        assert_eq!(clock.time(6_000_000).monotonic_us, 7_000_000);
        clock.set_right(6_000_000);
        assert_eq!(clock.time(6_000_000).wall_ms, EPOCH_MS + 6_000);
    }
}

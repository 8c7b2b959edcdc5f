//! Holds back the newest rows for `timestamp.delay.interval.ms`, where the database's clock cannot tell their age.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use crate::calendar::SECOND;

/// The offsets of all time zones are multiples of this.
const ZONE_STEP: i128 = 15 * 60 * SECOND;
const LAG_MAX: i128 = 12 * 3600 * SECOND;
/// A timestamp may be rounded up, or come from an application whose clock is ahead.
const SKEW_MAX: i128 = 10 * SECOND;
const SAMPLES_MAX: u32 = 100;

/// The greatest numbers that an incrementing column had lately. A number's age counts from its sample.
#[derive(Default)]
pub struct Samples {
    /// Each number, after the time from which it may be read.
    waiting: VecDeque<(Instant, i64)>,
    readable: Option<i64>,
    next_sample: Option<Instant>,
}

impl Samples {
    pub fn is_due(&self, now: Instant) -> bool {
        self.next_sample.is_none_or(|next| next <= now)
    }

    pub fn add(&mut self, greatest: Option<i64>, now: Instant, delay: Duration, poll_interval: Duration) {
        self.next_sample = Some(now + poll_interval.max(delay / SAMPLES_MAX));
        if let Some(greatest) = greatest
            && self.waiting.back().map(|(_, number)| *number).or(self.readable) != Some(greatest)
        {
            self.waiting.push_back((now + delay, greatest));
        }
    }

    /// The greatest number that is old enough.
    pub fn readable(&mut self, now: Instant) -> Option<i64> {
        while self.next_release().is_some_and(|release| release <= now) {
            self.readable = self.waiting.pop_front().map(|(_, number)| number);
        }
        self.readable
    }

    pub fn next_release(&self) -> Option<Instant> {
        self.waiting.front().map(|(release, _)| *release)
    }
}

/// How far the clock of a column without a zone may be behind UTC. That clock has reached the newest row's time, so
/// the row's apparent age is an upper bound. The server's zone would not tell, because each writer can have its own.
#[derive(Default)]
pub struct ZoneLag {
    newest: Option<i128>,
    micros: i128,
}

impl ZoneLag {
    pub fn is_zero(&self) -> bool {
        self.newest.is_some() && self.micros == 0
    }

    /// Only a new row changes the estimate: an old one would never come of age. The lag grows when summer time ends.
    pub fn estimate(&mut self, newest: i128, now: i128) -> i128 {
        if self.newest.replace(newest) != Some(newest) {
            self.micros = (now + SKEW_MAX - newest).clamp(0, LAG_MAX) / ZONE_STEP * ZONE_STEP;
        }
        self.micros
    }
}

#[cfg(test)]
mod tests {
    use testkit::fuzzing::each_seed;

    use super::*;

    #[test]
    fn the_estimate_is_never_too_small_and_is_exact_for_a_fresh_row() {
        each_seed(1000, |random| {
            let lag = random.below(49) as i128 * ZONE_STEP;
            let age = (random.below(3000) as i128 - 5) * SECOND;
            let mut zone = ZoneLag::default();
            let estimate = zone.estimate(-lag - age, 0);
            assert!(if age < 600 * SECOND { estimate == lag } else { estimate >= lag });
            assert_eq!(zone.estimate(-lag - age, LAG_MAX), estimate);
        });
    }

    #[test]
    fn a_number_is_readable_soon_after_the_delay_and_never_before() {
        each_seed(50, |random| {
            let start = Instant::now();
            let delay = 1 + random.below(500) as i64;
            let mut samples = Samples::default();
            // The column counts the seconds.
            for second in 0..1000 {
                let now = start + Duration::from_secs(second as u64);
                if samples.is_due(now) {
                    samples.add(Some(second), now, Duration::from_secs(delay as u64), Duration::ZERO);
                }
                match samples.readable(now) {
                    Some(number) => assert!((delay..delay + 6).contains(&(second - number))),
                    None => assert!(second < delay),
                }
                assert!(samples.waiting.len() <= SAMPLES_MAX as usize);
            }
        });
    }
}

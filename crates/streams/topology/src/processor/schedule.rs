//! Punctuators: calls of a processor at regular times.

use std::collections::BTreeMap;
use std::time::Duration;

use super::TaskContext;
use crate::Result;

/// The time by which a punctuator runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PunctuationType {
    /// The timestamps of the task's records. Without records this time stands still.
    StreamTime,
    /// The clock.
    WallClockTime,
}

/// Identifies one schedule of a processor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Schedule(u64);

#[derive(Default)]
pub(crate) struct Schedules {
    /// For each type of time: the slot and the interval, by the time that is due.
    queues: [BTreeMap<(i64, Schedule), (usize, i64)>; 2],
    count: u64,
}

impl Schedules {
    pub fn next_time(&self, kind: PunctuationType) -> Option<i64> {
        self.queues[kind as usize].first_key_value().map(|((time, _), _)| *time)
    }

    /// Takes a schedule that is due and is one of the first `count`, and moves it to its first time after `now`.
    fn take_due(&mut self, kind: PunctuationType, now: i64, count: u64) -> Option<(Schedule, usize)> {
        let queue = &mut self.queues[kind as usize];
        let (due, schedule) =
            *queue.keys().take_while(|(due, _)| *due <= now).find(|(_, id)| id.0 <= count)?;
        let (slot, interval) = queue.remove(&(due, schedule))?;
        if let Some(next) = now.checked_add(interval - now.saturating_sub(due) % interval) {
            queue.insert((next, schedule), (slot, interval));
        }
        Some((schedule, slot))
    }
}

impl TaskContext {
    /// Has this processor's `punctuate` called at each interval, which is at least 1 ms. Missed times give one call.
    ///
    /// By stream time the first call follows the first record, and the later ones follow multiples of the interval. By
    /// the clock the first call comes one interval from now.
    pub fn schedule(&mut self, interval: Duration, kind: PunctuationType) -> Schedule {
        let start = match kind {
            PunctuationType::StreamTime => 0,
            PunctuationType::WallClockTime => self.now.saturating_add(milliseconds(interval)),
        };
        self.schedule_from(start, interval, kind)
    }

    /// Like [`TaskContext::schedule`], at the times `start`, `start + interval`, and so on.
    pub fn schedule_from(&mut self, start: i64, interval: Duration, kind: PunctuationType) -> Schedule {
        self.schedules.count += 1;
        let schedule = Schedule(self.schedules.count);
        self.schedules.queues[kind as usize]
            .insert((start, schedule), (self.current, milliseconds(interval)));
        schedule
    }

    /// Ends a schedule.
    pub fn cancel(&mut self, schedule: Schedule) {
        self.schedules.queues.iter_mut().for_each(|queue| queue.retain(|(_, other), _| *other != schedule));
    }

    /// Runs the punctuators that are due, and returns their number. One that they schedule waits for the next call.
    pub(crate) fn punctuate(&mut self, kind: PunctuationType) -> Result<usize> {
        let time = if kind == PunctuationType::StreamTime { self.stream_time } else { self.now };
        let (count, mut calls) = (self.schedules.count, 0);
        while time >= 0
            && let Some((schedule, slot)) = self.schedules.take_due(kind, time, count)
        {
            self.leave_record(time);
            self.has_new_work = true;
            self.metrics.punctuations += 1;
            calls += 1;
            self.run(slot, |node, cx| node.punctuate(cx, schedule, time))?;
        }
        Ok(calls)
    }
}

fn milliseconds(interval: Duration) -> i64 {
    i64::try_from(interval.as_millis()).unwrap_or(i64::MAX).max(1)
}

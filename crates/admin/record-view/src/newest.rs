//! Which partition gives the next of a topic's newest records. Each partition is read backwards, in the order of its
//! offsets.
//!
//! Timestamps alone cannot decide: a replayed record has an old one, and would hide all records before it. A record was
//! written after those before it, so their timestamps give it a second time. That time alone cannot decide either,
//! because it is the same for all records of a long replay. So each record with an old timestamp is followed by one turn
//! that goes by timestamps. The two times are equal in a partition whose timestamps grow.

use std::collections::{BTreeMap, BTreeSet};

use client::Listed;

/// Makes ListOffsets return the record with the largest timestamp (KIP-734).
pub const MAX_TIMESTAMP: i64 = -3;

/// The record with the largest timestamp of a partition.
#[derive(Clone, Copy, Debug)]
pub struct Peak {
    pub offset: i64,
    pub timestamp: i64,
}

impl Peak {
    /// The peaks in a response to [`MAX_TIMESTAMP`]. Empty partitions have none, and brokers before Kafka 3.0 tell none.
    pub fn all_of(listed: Listed) -> BTreeMap<client::TopicPartition, Peak> {
        let mut peaks = BTreeMap::new();
        for (partition, outcome) in listed {
            if let Ok(found) = outcome
                && found.offset >= 0
                && found.timestamp >= 0
            {
                peaks.insert(partition, Peak { offset: found.offset, timestamp: found.timestamp });
            }
        }
        peaks
    }
}

/// The two times of a record, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Times {
    pub timestamp: i64,
    /// The largest known timestamp up to this record.
    pub written: i64,
}

impl Times {
    pub fn both(time: i64) -> Times {
        Times { timestamp: time, written: time }
    }
}

/// Finds the times of some records of one partition, which it gets in the order of their offsets.
#[derive(Debug)]
pub struct Timeline {
    peak: Option<Peak>,
    now: i64,
    largest: i64,
}

impl Timeline {
    pub fn new(peak: Option<Peak>) -> Timeline {
        Timeline { peak, now: jiff::Timestamp::now().as_millisecond(), largest: i64::MIN }
    }

    pub fn times(&mut self, offset: i64, timestamp: i64) -> Times {
        // A timestamp in the future says nothing about the records after it.
        if timestamp <= self.now {
            self.largest = self.largest.max(timestamp);
        }
        self.raised(offset, Times::both(timestamp))
    }

    /// The times of a record that follows all those of this timeline.
    pub fn raised(&self, offset: i64, times: Times) -> Times {
        let peak = self.peak.filter(|peak| peak.offset <= offset && peak.timestamp <= self.now);
        let earlier = peak.map_or(self.largest, |peak| peak.timestamp.max(self.largest));
        Times { written: times.written.max(earlier), ..times }
    }
}

/// The partitions that wait for their turn, each with the times of its next record. Of equal ones, the lowest goes first.
#[derive(Default)]
pub struct Turns {
    times: BTreeMap<usize, Times>,
    by_timestamp: BTreeSet<(i64, usize)>,
    by_written: BTreeSet<(i64, usize)>,
    is_turn_of_timestamps: bool,
    /// Whether the partition that has the turn continues with an old timestamp.
    is_replay: bool,
}

impl Turns {
    /// Adds a partition that is not waiting.
    pub fn push(&mut self, index: usize, times: Times) {
        self.times.insert(index, times);
        self.by_timestamp.insert((times.timestamp.saturating_neg(), index));
        self.by_written.insert((times.written.saturating_neg(), index));
    }

    /// Removes the partition whose turn it is.
    pub fn pop(&mut self) -> Option<usize> {
        let order = if self.is_turn_of_timestamps { &self.by_timestamp } else { &self.by_written };
        let &(_, index) = order.first()?;
        let times = self.times.remove(&index)?;
        self.by_timestamp.remove(&(times.timestamp.saturating_neg(), index));
        self.by_written.remove(&(times.written.saturating_neg(), index));
        self.is_replay = times.timestamp < times.written;
        Some(index)
    }

    /// Ends a turn in which a partition has given a record.
    pub fn on_taken(&mut self) {
        self.is_turn_of_timestamps = self.is_replay && !self.is_turn_of_timestamps;
    }

    /// The waiting partitions, from the one whose turn is farthest.
    pub fn farthest_first(&self) -> impl Iterator<Item = usize> {
        self.by_written.iter().rev().map(|(_, index)| *index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The timestamps of the newest records, from partitions of which only the last `count` records are read.
    fn newest(partitions: &[&[i64]], count: usize) -> Vec<i64> {
        let mut tails = Vec::new();
        let mut turns = Turns::default();
        for (index, timestamps) in partitions.iter().enumerate() {
            let records = || (0..).zip(timestamps.iter().copied());
            let peak = records().min_by_key(|(_, timestamp)| -timestamp);
            let mut timeline = Timeline::new(peak.map(|(offset, timestamp)| Peak { offset, timestamp }));
            let read = records().skip(timestamps.len().saturating_sub(count));
            let tail: Vec<Times> =
                read.map(|(offset, timestamp)| timeline.times(offset, timestamp)).collect();
            turns.push(index, tail[tail.len() - 1]);
            tails.push(tail);
        }
        let mut taken = Vec::new();
        while taken.len() < count {
            let index = turns.pop().unwrap();
            taken.push(tails[index].pop().unwrap().timestamp);
            turns.on_taken();
            if let Some(next) = tails[index].last() {
                turns.push(index, *next);
            }
        }
        taken
    }

    #[test]
    fn old_and_future_timestamps_hide_no_partition() {
        const FUTURE: i64 = i64::MAX / 2;
        for (partitions, expected) in [
            (&[&[10, 12, 14][..], &[11, 13, 15]][..], &[15, 14, 13, 12][..]),
            (&[&[10, 16, 1], &[12, 13, 14, 15]], &[1, 16, 15, 14]),
            (&[&[15, 1, 16], &[11, 12, 13, 14]], &[16, 1, 15, 14]),
            (&[&[14, 16, 18, 1], &[15, 17, 19]], &[19, 1, 18, 17]),
            (&[&[16, 1, 2, 3, 4, 5], &[12, 13, 14, 15]], &[5, 15, 4, 14]),
            (&[&[16, 1, 3, 5, 7], &[15, 2, 4, 6, 8]], &[7, 8, 5, 6]),
            (&[&[FUTURE, 1, 2], &[12, 13, 14, 15]], &[15, 14, 13, 12]),
        ] {
            assert_eq!(newest(partitions, 4), expected, "{partitions:?}");
        }
    }
}

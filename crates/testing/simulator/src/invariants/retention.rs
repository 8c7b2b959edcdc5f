//! When the faults are over, no log begins with a segment whose records are all committed and older than
//! `retention.ms`. A follower of a tiered partition keeps the segment until its leader has given it up.

use std::collections::{BTreeMap, VecDeque};

use types::TopicIdPartition;

use crate::world::MachineIndex;

/// How long past high watermarks are remembered. This is longer than the interval between two retention checks.
const REMEMBERED_US: u64 = 10_000_000;

/// The high watermarks of the last few seconds. They are needed because a node deletes only committed segments, and a
/// segment may have become committed only after the node's last retention check.
#[derive(Default)]
pub struct CommittedEnds(BTreeMap<(TopicIdPartition, MachineIndex), VecDeque<(u64, i64)>>);

impl CommittedEnds {
    /// Notes the high watermark of a replica.
    pub fn update(&mut self, machine: MachineIndex, id: TopicIdPartition, now: u64, high_watermark: i64) {
        let known = self.0.entry((id, machine)).or_default();
        if known.back().is_none_or(|(_, last)| *last != high_watermark) {
            known.push_back((now, high_watermark));
        }
        while known.get(1).is_some_and(|(at, _)| at + REMEMBERED_US < now) {
            known.pop_front();
        }
    }

    /// The offset below which all records were already committed at the time `since`, and have stayed committed.
    pub fn since(&self, machine: MachineIndex, id: TopicIdPartition, since: u64) -> i64 {
        let Some(known) = self.0.get(&(id, machine)) else { return 0 };
        let later = known.partition_point(|(at, _)| *at <= since);
        match later {
            0 => 0,
            _ => known.range(later - 1..).map(|(_, end)| *end).min().unwrap_or(0),
        }
    }
}

/// The first segment of a log.
pub struct FirstSegment {
    /// The largest record timestamp in the segment.
    pub newest_ms: i64,
    pub retention_ms: i64,
}

/// Checks that a segment that still exists at `wall_ms` is not overdue for deletion, given that the node has run a
/// retention check within the last `checked_ms`.
pub fn check(segment: &FirstSegment, wall_ms: i64, checked_ms: i64) -> Result<(), String> {
    let age = wall_ms - segment.newest_ms;
    if age <= segment.retention_ms + checked_ms {
        return Ok(());
    }
    Err(format!(
        "the first segment is still there {age} ms after its newest record, with retention.ms={}",
        segment.retention_ms
    ))
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    #[test]
    fn records_count_as_committed_only_if_they_were_all_the_time() {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        let mut ends = CommittedEnds::default();
        for (now, end) in [(10, 5), (20, 5), (30, 9), (40, 7), (50, 12)] {
            ends.update(0, id, now, end);
        }
        for (since, expected) in [(9, 0), (10, 5), (29, 5), (30, 7), (49, 7), (50, 12), (90, 12)] {
            assert_eq!(ends.since(0, id, since), expected, "{since}");
        }
        ends.update(0, id, 51 + REMEMBERED_US, 12);
        assert_eq!(ends.since(0, id, 50), 12);
        assert_eq!(ends.since(1, id, 50), 0);
    }

    #[test]
    fn old_segments_are_deleted_at_the_next_check() {
        let segment = FirstSegment { newest_ms: 1000, retention_ms: 500 };
        assert!(check(&segment, 1700, 200).is_ok());
        assert!(check(&segment, 1701, 200).is_err());
    }
}

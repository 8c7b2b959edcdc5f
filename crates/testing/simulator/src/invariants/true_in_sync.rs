//! Invariants that hold during a fault between brokers, while all of them reach a working controller:
//!
//! - No ISR keeps a replica that has not fetched from the leader within the lag limit, plus the time to check and commit.
//! - If a partition passes the health check for that long, with a leader and all replicas in sync, its writes succeed:
//!   what the leader had appended at the start is committed.
//!
//! Another change of the partition, such as a replica's move to another log directory, can make the controller refuse the
//! leader's request. As in Kafka, the leader asks again at its next check. Both limits allow for this once.

use std::collections::BTreeMap;

use types::TopicIdPartition;

use crate::replicas::PartitionState;
use crate::world::MachineIndex;

/// The lag limit of 2 s and the leader's check interval of 1 s, on a clock that is a tenth slow.
const LAG_US: u64 = 2_200_000;
const CHECK_INTERVAL_US: u64 = 1_100_000;
/// From the leader's check until its change of the ISR is in the metadata.
const COMMIT_US: u64 = 700_000;

pub struct Sample<'a> {
    pub leader: MachineIndex,
    pub partition: &'a PartitionState,
    pub high_watermark: i64,
    pub log_end_offset: i64,
}

struct Leadership {
    since: u64,
    partition_epoch: i32,
    changed_at: u64,
    /// While the partition is healthy: a log end offset that is not committed yet, and when it was seen.
    awaited: Option<(i64, u64)>,
}

#[derive(Default)]
pub struct TrueInSync {
    /// By follower and leader.
    fetched_at: BTreeMap<(MachineIndex, MachineIndex), u64>,
    /// By partition and leader epoch.
    leaderships: BTreeMap<(TopicIdPartition, i32), Leadership>,
}

impl TrueInSync {
    pub fn on_fetch(&mut self, follower: MachineIndex, leader: MachineIndex, now: u64) {
        self.fetched_at.insert((follower, leader), now);
    }

    pub fn check(&mut self, now: u64, id: TopicIdPartition, sample: &Sample<'_>) -> Result<(), String> {
        let &Sample { leader, partition, high_watermark, log_end_offset } = sample;
        let leadership = self.leaderships.entry((id, partition.leader_epoch)).or_insert(Leadership {
            since: now,
            partition_epoch: partition.partition_epoch,
            changed_at: now,
            awaited: None,
        });
        if leadership.partition_epoch != partition.partition_epoch {
            leadership.partition_epoch = partition.partition_epoch;
            leadership.changed_at = now;
        }
        let changed_at = leadership.changed_at;
        let is_late = |since: u64| {
            let lags_at = since + LAG_US;
            // Without the upper bound, a partition that keeps changing would never be late.
            let waits_from = changed_at.clamp(lags_at, lags_at + CHECK_INTERVAL_US);
            now > waits_from + CHECK_INTERVAL_US + COMMIT_US
        };
        match leadership.awaited {
            _ if partition.in_sync.len() < partition.replicas.len() => leadership.awaited = None,
            Some((offset, since)) if high_watermark < offset => {
                if is_late(since) {
                    return Err(format!(
                        "healthy for {} ms, but offset {offset} is not committed",
                        (now - since) / 1000
                    ));
                }
            }
            _ => leadership.awaited = Some((log_end_offset, now)),
        }
        for follower in partition.in_sync.iter().filter(|replica| **replica != leader) {
            let fetched_at = self.fetched_at.get(&(*follower, leader)).copied().unwrap_or(0);
            let fetched_at = fetched_at.max(leadership.since);
            if is_late(fetched_at) {
                return Err(format!(
                    "node {follower} is in sync after {} ms without a fetch",
                    (now - fetched_at) / 1000
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    /// When the check first fails, in milliseconds, if the partition changes at these times. The follower either never
    /// fetches, or fetches without effect.
    fn fails_at_ms(changes_ms: &[u64], fetches: bool) -> Option<u64> {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        let mut invariant = TrueInSync::default();
        let mut partition =
            PartitionState { replicas: vec![0, 1], in_sync: vec![0, 1], ..Default::default() };
        (0..20_000).step_by(100).find(|now_ms| {
            partition.partition_epoch += i32::from(changes_ms.contains(now_ms));
            if fetches {
                invariant.on_fetch(1, 0, now_ms * 1000);
            }
            let log_end_offset = i64::from(fetches);
            let sample = Sample { leader: 0, partition: &partition, high_watermark: 0, log_end_offset };
            invariant.check(now_ms * 1000, id, &sample).is_err()
        })
    }

    #[test]
    fn changes_of_the_partition_extend_the_limit_by_at_most_one_check() {
        let every_second = Vec::from_iter((1000..20_000).step_by(1000));
        for (changes_ms, expected) in
            [(&[][..], 4100), (&[1000], 4100), (&[2500], 4400), (&[3300], 5200), (&every_second, 5200)]
        {
            for fetches in [false, true] {
                assert_eq!(fails_at_ms(changes_ms, fetches), Some(expected), "{changes_ms:?} {fetches}");
            }
        }
    }
}

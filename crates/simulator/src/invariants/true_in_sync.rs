//! Invariants that hold during a fault between brokers, while all of them reach a working controller:
//!
//! - No ISR keeps a replica that has not fetched from the leader within the lag limit, plus the time to check and commit.
//! - If a partition passes the health check for that long, with a leader and all replicas in sync, its writes succeed:
//!   what the leader had appended at the start is committed.

use std::collections::BTreeMap;

use types::TopicIdPartition;

use crate::replicas::PartitionState;
use crate::world::MachineIndex;

/// The lag limit of 2 s and the check interval of 1 s, on a clock that is a tenth slow, and the commit.
const LIMIT_US: u64 = 4_000_000;
/// The same without the lag limit. Another change of the partition, such as a replica's move to another log directory,
/// makes the controller refuse the leader's request. As in Kafka, the leader asks again at its next check.
const RETRY_US: u64 = 1_800_000;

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
        let retried_by = leadership.changed_at + RETRY_US;
        let is_late = |since: u64| now > retried_by.max(since + LIMIT_US);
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

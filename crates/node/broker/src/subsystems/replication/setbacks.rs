//! Finds the followers that fetch without progress. Their leader only sees that they lag, and they know why.

use std::collections::BTreeMap;

use actor::findings::{Finding, Impact};
use protocol::ErrorCode;
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::Replication;
use crate::partitions::{Partition, Partitions};
use crate::runtime::Turn;
use crate::subsystems::findings::{Check, topic_of};

const REPLICA_STUCK: &str = "replica_stuck";
/// Elections, late metadata and repairs cause errors for a few seconds.
const STUCK_AFTER_US: u64 = 10_000_000;
/// A follower that has had no setback for this long, beyond its backoff, has got past it.
const OVER_AFTER_US: u64 = 5_000_000;

/// What has kept a follower's fetch from bringing it forward.
#[derive(Debug)]
pub(super) enum Setback {
    /// The leader has made it truncate its log to this offset.
    Truncated(Offset),
    CannotTruncate(String),
    CannotAppend(String),
    Refused(ErrorCode),
}

/// The setbacks of one follower at one offset, under one leader.
struct Series {
    last: Setback,
    leader_epoch: LeaderEpoch,
    end_offset: Offset,
    first_us: u64,
    last_us: u64,
    count: u32,
}

#[derive(Default)]
pub(super) struct Setbacks(BTreeMap<TopicIdPartition, Series>);

impl Setbacks {
    /// Returns whether the follower has had one at the same offset before.
    pub fn note(&mut self, turn: &Turn, partition: &Partition, setback: Setback) -> bool {
        let now_us = turn.now.monotonic_us;
        let leader_epoch = partition.replica.leader_epoch;
        let end_offset = partition.log.log_end_offset();
        let earlier = self.0.get(&partition.id);
        let earlier = earlier.filter(|it| (it.leader_epoch, it.end_offset) == (leader_epoch, end_offset));
        let first_us = earlier.map_or(now_us, |earlier| earlier.first_us);
        let count = earlier.map_or(1, |earlier| earlier.count.saturating_add(1));
        self.0.insert(
            partition.id,
            Series { last: setback, leader_epoch, end_offset, first_us, last_us: now_us, count },
        );
        count > 1
    }
}

impl Replication {
    pub fn add_findings(&mut self, check: &mut Check, partitions: &Partitions) {
        let over_after_us = OVER_AFTER_US + self.following.backoff_us();
        self.setbacks.0.retain(|id, series| {
            let is_current = |partition: &Partition| partition.replica.leader_epoch == series.leader_epoch;
            check.now_us < series.last_us + over_after_us && partitions.get(id).is_some_and(is_current)
        });
        for (id, series) in &self.setbacks.0 {
            if series.last_us - series.first_us >= STUCK_AFTER_US
                && let Some(partition) = partitions.get(id)
            {
                check.add(REPLICA_STUCK, describe(partition, series));
            }
        }
    }
}

fn describe(partition: &Partition, series: &Series) -> Finding {
    let node = partition.replica.node;
    let leader = partition.replica.leader;
    let verify = format!("barnabas topics verify {} --partition {}", partition.topic, partition.id.partition);
    let refetch = |broker| {
        format!(
            "stop broker {broker} and move its directory {} away, so that it copies the log again",
            partition.name()
        )
    };
    let compare = "Make sure first that another replica is intact";
    let (cause, remedy, command) = match &series.last {
        Setback::Refused(ErrorCode::OffsetOutOfRange)
            if partition.last_fetched_epoch() > series.leader_epoch =>
        {
            (
                format!(
                    "its log has the leader epoch {}, but the partition has only reached {}",
                    partition.last_fetched_epoch(),
                    series.leader_epoch
                ),
                format!("{}. {compare}", refetch(node)),
                verify,
            )
        }
        Setback::Truncated(offset) => (
            format!(
                "its leader, broker {leader}, has it truncate to offset {offset} again and again, so the \
                 leader's epochs do not match its batches"
            ),
            format!(
                "stop broker {leader}, delete leader-epoch-checkpoint and barnabas-manifest-* in its directory {}, and \
                 start it. To look for more damage",
                partition.name()
            ),
            verify,
        ),
        Setback::CannotTruncate(reason) => (
            format!("its log cannot be truncated: {reason}"),
            format!("{}. {compare}", refetch(node)),
            verify,
        ),
        Setback::CannotAppend(reason) => (
            format!("the batches of its leader, broker {leader}, cannot be appended: {reason}"),
            "have the leader look for damage".to_owned(),
            verify,
        ),
        Setback::Refused(error @ (ErrorCode::KafkaStorageError | ErrorCode::CorruptMessage)) => (
            format!("its leader, broker {leader}, cannot read the next records ({})", error.name()),
            "have the leader look for damage".to_owned(),
            verify,
        ),
        Setback::Refused(error) => (
            format!("its leader, broker {leader}, answers with {}", error.name()),
            format!("look for the reason in the log of broker {leader}"),
            String::new(),
        ),
    };
    Finding {
        subject: topic_of(partition),
        impact: Impact::Warning,
        summary: format!("{} on broker {node} fetches without progress", partition.name()),
        cause,
        evidence: format!(
            "its log has stayed at offset {} in leader epoch {}",
            series.end_offset, series.leader_epoch
        ),
        remedy,
        command,
    }
}

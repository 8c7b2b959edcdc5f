//! Detects that a new leader lacks records that this client has read (KIP-320), as after an unclean election. Without
//! the check, the client would skip the records that have taken their offsets.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::messages::OffsetForLeaderEpochRequest;
use protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use protocol::{ApiKey, ErrorCode, Str};
use types::TopicPartition;

use crate::cluster::Role;
use crate::raw::Connection;
use crate::{Cluster, Committed, Error};

/// Older versions need a right on the cluster.
const VERSION_MIN: i16 = 3;

/// A position that was reached under an earlier leader.
#[derive(Clone, Copy, Debug)]
pub struct Unvalidated {
    pub offset: i64,
    /// The epoch of the batch before `offset`.
    pub last_epoch: i32,
    pub current_epoch: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Also if the broker cannot tell.
    Valid,
    /// The leader's log differs from this offset on.
    Truncated(i64),
    Retry,
}

/// Returns a verdict for each partition that the leader has answered.
pub async fn validate(
    connection: &Connection,
    positions: &BTreeMap<TopicPartition, Unvalidated>,
) -> Result<BTreeMap<TopicPartition, Verdict>, Error> {
    if !connection.version(ApiKey::OffsetForLeaderEpoch).is_ok_and(|version| version >= VERSION_MIN) {
        return Ok(positions.keys().map(|partition| (partition.clone(), Verdict::Valid)).collect());
    }
    let mut topics: BTreeMap<&str, Vec<OffsetForLeaderPartition>> = BTreeMap::new();
    for (partition, position) in positions {
        topics.entry(&partition.topic).or_default().push(OffsetForLeaderPartition {
            partition: partition.partition,
            current_leader_epoch: position.current_epoch,
            leader_epoch: position.last_epoch,
        });
    }
    let topic = |(name, partitions): (&str, _)| OffsetForLeaderTopic { topic: Str::from(name), partitions };
    let request =
        OffsetForLeaderEpochRequest { replica_id: -1, topics: topics.into_iter().map(topic).collect() };
    let mut verdicts = BTreeMap::new();
    for topic in connection.call(&request).await?.topics {
        for row in topic.partitions {
            let partition = TopicPartition { topic: topic.topic.as_str().into(), partition: row.partition };
            let Some(position) = positions.get(&partition) else { continue };
            let verdict = match ErrorCode::from(row.error_code) {
                ErrorCode::None if (0..position.offset).contains(&row.end_offset) => {
                    Verdict::Truncated(row.end_offset)
                }
                code if code.is_retriable() => Verdict::Retry,
                // The fetch gets any other error too, and reports it.
                _ => Verdict::Valid,
            };
            verdicts.insert(partition, verdict);
        }
    }
    Ok(verdicts)
}

impl Cluster {
    /// The offset from which the partition's leader has lost records that were read before this commit. `None` if it
    /// has them all, or if the commit has no leader epoch. Makes one attempt.
    pub async fn truncation_offset(
        &self,
        partition: &TopicPartition,
        committed: &Committed,
    ) -> Result<Option<i64>, Error> {
        let Some(last_epoch) = committed.leader_epoch else { return Ok(None) };
        let unavailable = || Error::Broker(ErrorCode::LeaderNotAvailable, None);
        self.refresh(Some(&[&*partition.topic])).await?;
        let topic = self.known_topic(&partition.topic).ok_or_else(unavailable)?;
        let state = topic.partition(partition.partition).ok_or_else(unavailable)?;
        let leader = state.leader.ok_or_else(unavailable)?;
        if last_epoch >= state.leader_epoch {
            return Ok(None);
        }
        let position =
            Unvalidated { offset: committed.offset, last_epoch, current_epoch: state.leader_epoch };
        let positions = &BTreeMap::from([(partition.clone(), position)]);
        let ask = |connection: Connection| async move { validate(&connection, positions).await };
        let roles = [(partition.clone(), Role::Leader)].into();
        match self.ask_replica(leader, roles, Duration::ZERO, ask).await?.remove(partition) {
            Some(Verdict::Valid) => Ok(None),
            Some(Verdict::Truncated(offset)) => Ok(Some(offset)),
            Some(Verdict::Retry) | None => Err(unavailable()),
        }
    }
}

/// Why a position is not in the leader's log, although the log may have that offset.
#[derive(Clone, Copy, Debug)]
pub enum Divergence {
    /// A new leader's log differs from this offset on.
    Truncated(i64),
    /// The topic has a new id.
    Recreated,
}

impl Divergence {
    /// The offset of the first record that the client has not seen.
    pub fn offset(self) -> i64 {
        match self {
            Divergence::Truncated(end_offset) => end_offset,
            Divergence::Recreated => 0,
        }
    }

    pub fn describe(self, partition: &TopicPartition, offset: i64) -> String {
        let cause = match self {
            Divergence::Truncated(_) => "the new leader has lost",
            Divergence::Recreated => "the topic was deleted and created again, which has replaced",
        };
        let first = self.offset();
        format!(
            "Truncation detected for partition {partition} at offset {offset}: {cause} the records from offset {first} on"
        )
    }
}

//! Reads one partition for a fetch, from its log or the object store, within the replication quota.

use actor::event::Effect;
use actor::fetch_part::{FetchConditions, PartitionFetch, PartitionFetchResult};
use protocol::{ApiKey, ErrorCode};
use types::{NodeId, Offset, TopicIdPartition};

use crate::partitions::{
    FetchEffects, ReadBudget, Slot, aborted_for_response, failed_read, must_refer_to_leader, nearest_replica,
    out_of_range_for_follower, uncache_old_records,
};
use crate::runtime::{Permissions, Turn};
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;
use crate::subsystems::replication::Replication;

/// What a fetch borrows to read partitions for a client.
pub(crate) struct Reader<'a> {
    pub logs: OpenLogs<'a>,
    pub remote: &'a mut Remote,
    /// A follower's read counts against the replication quota, and may let it join the in-sync set.
    pub replication: &'a mut Replication,
    pub permissions: Permissions<'a>,
}

impl Reader<'_> {
    /// Reads records within `budget`, and subtracts their size from it.
    #[inline]
    pub(super) fn read(
        &mut self,
        turn: &mut Turn,
        id: &TopicIdPartition,
        item: &PartitionFetch,
        conditions: &FetchConditions,
        budget: &mut ReadBudget,
    ) -> PartitionFetchResult {
        match ApiKey::Fetch.is_legacy(conditions.api_version) {
            true => self.read_messages(turn, id, item, conditions, budget),
            false => self.read_batches(turn, id, item, conditions, budget),
        }
    }

    pub(super) fn read_batches(
        &mut self,
        turn: &mut Turn,
        id: &TopicIdPartition,
        item: &PartitionFetch,
        conditions: &FetchConditions,
        budget: &mut ReadBudget,
    ) -> PartitionFetchResult {
        let cluster = self.logs.cluster;
        let Some(slot) = self.logs.partitions.slot(id) else {
            return failed_read(cluster, id, cluster.missing_partition_error(id));
        };
        let Some(partition) = self.logs.partitions.at_mut(slot) else {
            return failed_read(cluster, id, ErrorCode::UnknownTopicOrPartition);
        };
        let checked = match conditions.must_ask_leader() {
            true => partition.check_leader(item.current_leader_epoch),
            false => partition.check_epoch(item.current_leader_epoch),
        };
        if let Err(error) = checked {
            return failed_read(cluster, id, error);
        }
        if let Some(near) = nearest_replica(cluster, self.logs.partitions, turn.now, slot, item, conditions) {
            return near;
        }
        let Some(partition) = self.logs.partitions.at_mut(slot) else {
            return failed_read(cluster, id, ErrorCode::UnknownTopicOrPartition);
        };
        let now_us = turn.now.monotonic_us;
        let has_quota = conditions.is_from_replica() && partition.throttled_as_leader;
        let can_wait = has_quota && !partition.is_in_sync(NodeId(conditions.replica_id));
        let is_throttled = can_wait && self.replication.leader_throttle().exceeded_until(now_us).is_some();
        let available =
            if is_throttled { ReadBudget { bytes_left: 0, is_unused: false, ..*budget } } else { *budget };
        let mut effects = FetchEffects::default();
        let now = turn.now;
        let read = self.logs.with_files(turn, slot, |partition| {
            partition.read(now, item, conditions, available, &mut effects)
        });
        let Some(mut read) = read else {
            return failed_read(cluster, id, ErrorCode::UnknownTopicOrPartition);
        };
        if effects.is_remote
            && let Ok(outcome) = read
        {
            read = self.read_remote(turn, slot, item, conditions, available, outcome);
        }
        if let (true, Ok(outcome)) = (has_quota, &read) {
            match can_wait {
                true => self.replication.leader_throttle().record(turn, outcome.size),
                false => self.replication.leader_throttle().record_unthrottled(turn, outcome.size),
            }
        }
        if conditions.is_from_replica()
            && read.as_ref().is_ok_and(|outcome| outcome.size > 0)
            && let Some(partition) = self.logs.partitions.at_mut(slot)
            && !partition.is_in_sync(NodeId(conditions.replica_id))
            && cluster.is_adding(id, NodeId(conditions.replica_id))
        {
            let end = partition.log.log_end_offset();
            uncache_old_records(turn, &mut partition.log.stored, Offset(item.fetch_offset), end);
        }
        if effects.has_changed {
            self.logs.partitions.mark_changed(slot);
        }
        if effects.joins_in_sync_set {
            self.replication.request_alteration(*id);
        }
        match read {
            Ok(outcome) => {
                budget.take(outcome.size);
                outcome
            }
            Err(ErrorCode::OffsetOutOfRange) if conditions.is_from_replica() => {
                out_of_range_for_follower(self.logs.partitions, slot, item, budget)
            }
            Err(ErrorCode::OffsetOutOfRange)
                if must_refer_to_leader(self.logs.partitions, slot, item, conditions) =>
            {
                failed_read(cluster, id, ErrorCode::NotLeaderOrFollower)
            }
            Err(error @ ErrorCode::CorruptMessage) => {
                let partition = self.logs.partitions.at(slot);
                let cause = match partition.is_some_and(|partition| partition.log.has_lost_records) {
                    true => "the records are damaged. `barnabas cluster status` says what to do",
                    false => {
                        "the segment is damaged, or has messages of format 0 or 1, which the next start converts"
                    }
                };
                self.warn_unreadable(turn, id, item.fetch_offset, cause);
                PartitionFetchResult::failed(error)
            }
            // An OFFSET_OUT_OF_RANGE response does not include the log's offsets, because clients ask for the log start
            // or end offset in a separate request.
            Err(refusal) => PartitionFetchResult::failed(refusal),
        }
    }

    #[cold]
    pub(super) fn warn_unreadable(&self, turn: &mut Turn, id: &TopicIdPartition, offset: i64, cause: &str) {
        if let Some(partition) = self.logs.partitions.get(id) {
            let text = format!("{}: a fetch has failed at offset {offset}: {cause}", partition.name());
            turn.effects.push(Effect::WarnAboutClient { text });
        }
    }

    /// Adds the remote records to a consumer's empty `outcome`, if they are downloaded.
    #[cold]
    fn read_remote(
        &mut self,
        turn: &Turn,
        slot: Slot,
        item: &PartitionFetch,
        conditions: &FetchConditions,
        budget: ReadBudget,
        mut outcome: PartitionFetchResult,
    ) -> Result<PartitionFetchResult, ErrorCode> {
        let partition = self.logs.partitions.at_mut(slot).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let upper_bound =
            if conditions.read_committed { outcome.last_stable_offset } else { outcome.high_watermark };
        let offsets = Offset(item.fetch_offset)..Offset(upper_bound);
        let mut remote = self.remote.records(partition.id, turn.now.monotonic_us);
        let log = partition.log.reader();
        if let Some(read) =
            remote.read(log, offsets, budget.limit_for(item), budget.is_unused, conditions.read_committed)?
        {
            outcome.size = read.bytes.len() as u64;
            outcome.has_more = outcome.size > 0;
            outcome.records = read.bytes.into();
            outcome.aborted = read.aborted.into_iter().map(aborted_for_response).collect();
        }
        Ok(outcome)
    }
}

//! Reads one partition for a fetch: checks which offsets the reader may see, and returns the records together with the
//! high watermark and other partition state.

use actor::fetch_part::{FetchConditions, PartitionFetch, PartitionFetchResult};
use bytes::Bytes;
use platform::Time;
use protocol::extensions::cut::PINNED_READER;
use protocol::extensions::repair::REPAIR_READER;
use protocol::{ErrorCode, Records};
use replication::{Candidate, FollowerFetch, nearest};
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

use super::partition::Partition;
use super::table::{Partitions, Slot};
use crate::cluster::Cluster;

/// Only this much of one read of a shard's partitions is copied from their recent batches. The rest stays in the files,
/// because a client that stops reading would keep the copies in memory.
const COPIED_BYTES_MAX: u64 = 64 << 10;

/// The number of bytes that may still be added to a response. If the response has no records yet, one batch is added
/// even if it exceeds the limits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadBudget {
    pub bytes_left: u64,
    pub is_unused: bool,
    pub bytes_taken: u64,
}

impl ReadBudget {
    pub fn new(bytes_max: i32) -> ReadBudget {
        ReadBudget { bytes_left: bytes_max.max(0) as u64, is_unused: true, bytes_taken: 0 }
    }

    pub fn limit_for(&self, item: &PartitionFetch) -> u64 {
        self.bytes_left.min(item.max_bytes.max(0) as u64)
    }

    pub fn take(&mut self, bytes: u64) {
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        self.is_unused &= bytes == 0;
        self.bytes_taken += bytes;
    }

    pub fn may_copy(&self) -> bool {
        self.bytes_taken < COPIED_BYTES_MAX
    }
}

/// What a read leaves for the shard to do.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FetchEffects {
    /// True if the high watermark has moved, or if waiting DeleteRecords requests must be checked.
    pub has_changed: bool,
    /// True if the follower should join the in-sync set.
    pub joins_in_sync_set: bool,
    /// True if a consumer's records are in the object store.
    pub is_remote: bool,
}

impl Partition {
    pub fn read(
        &mut self,
        now: Time,
        item: &PartitionFetch,
        conditions: &FetchConditions,
        budget: ReadBudget,
        effects: &mut FetchEffects,
    ) -> Result<PartitionFetchResult, ErrorCode> {
        let offset = Offset(item.fetch_offset);
        if conditions.replica_id == REPAIR_READER && offset >= self.log.local_start_offset() {
            return self.read_for_repair(item, budget);
        }
        // A pin does not cover the object store.
        if conditions.replica_id == PINNED_READER && offset >= self.log.stored.first_segment_base() {
            return self.read_pinned(item, budget);
        }
        if conditions.is_from_replica() && !self.has_replica(NodeId(conditions.replica_id)) {
            // The fetcher is not a replica as far as this node knows. If it sent a leader epoch, it may have newer
            // metadata that makes it a replica. UNKNOWN_LEADER_EPOCH tells it that this node is behind.
            let knows_epoch = item.current_leader_epoch >= 0;
            return Err(if knows_epoch {
                ErrorCode::UnknownLeaderEpoch
            } else {
                ErrorCode::NotLeaderOrFollower
            });
        }
        if let Some(diverging) = self.divergence(item)? {
            return Ok(PartitionFetchResult { diverging: Some(diverging), ..self.empty_outcome() });
        }
        if conditions.is_from_replica() && self.cannot_compare(item, NodeId(conditions.replica_id)) {
            // This sends the follower below the log start offset, so that it starts its log again.
            let diverging = Some((LeaderEpoch(item.last_fetched_epoch), offset.plus(-1)));
            return Ok(PartitionFetchResult { diverging, ..self.empty_outcome() });
        }
        if conditions.is_from_replica()
            && self.has_former_leaders_batches(item, NodeId(conditions.replica_id))
        {
            let diverging = Some((LeaderEpoch(item.last_fetched_epoch), self.replica.epoch_start()));
            return Ok(PartitionFetchResult { diverging, ..self.empty_outcome() });
        }
        let upper_bound = match (conditions.is_from_replica(), conditions.read_committed) {
            (true, _) => self.log.log_end_offset(),
            (false, true) => self.last_stable_offset(),
            (false, false) => self.replica.high_watermark(),
        };
        if offset < self.log.log_start_offset() || offset > self.log.log_end_offset() {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        // Most partitions of a fetch are idle, and the first comparison spares them a look at their segments.
        let is_remote = offset < self.log.log_end_offset() && offset < self.log.local_start_offset();
        if is_remote && conditions.is_from_replica() {
            return Err(ErrorCode::OffsetMovedToTieredStorage);
        }
        if conditions.is_from_replica() && conditions.is_first_read {
            let fetch = FollowerFetch {
                node: NodeId(conditions.replica_id),
                fetch_offset: offset,
                log_start_offset: Offset(item.log_start_offset),
                broker_epoch: conditions.broker_epoch,
            };
            // This may be a delayed fetch from a connection that the follower has closed. Its current session must then
            // read the partition again, because the follower does not repeat the offsets of an idle partition.
            effects.has_changed |= self.replica.follower(fetch.node).is_some_and(|known| {
                offset < known.log_end_offset || fetch.log_start_offset < known.log_start_offset
            });
            // This code runs a second time if the read runs out of file descriptors, and only the first run sees the
            // state change. Use `|=` so that the second run does not overwrite that result.
            effects.joins_in_sync_set |= self.on_follower_fetch(now, &fetch)?;
            // This follower's offsets may also complete a waiting DeleteRecords request, or a write with acks=1.
            effects.has_changed |= self.advance_high_watermark(now)
                || !self.deletions.is_empty()
                || self.awaited_replication().is_some();
        }
        let mut outcome = self.empty_outcome();
        let limit = budget.limit_for(item);
        if offset >= upper_bound || limit == 0 && !budget.is_unused {
            return Ok(outcome);
        }
        if is_remote {
            effects.is_remote = true;
            return Ok(outcome);
        }
        let lowered = match conditions.needs_whole_batches {
            true => self.log.limit_at_batch_end(offset, limit, upper_bound),
            false => limit,
        };
        let read = self.log.read(offset, lowered, upper_bound, budget, conditions.is_from_replica());
        let read = read.map_err(|error| self.log.on_read_error(error))?;
        outcome.records = read.records;
        outcome.size = read.size;
        outcome.has_more = match outcome.size {
            // The first batch does not fit into what other partitions have left of the response.
            0 => !budget.is_unused,
            _ => lowered < limit || read.is_shortened || self.log.is_in_older_segment(offset),
        };
        if conditions.read_committed && !conditions.is_from_replica() && outcome.size > 0 {
            outcome.aborted = self.log.aborted_transactions(read.from, read.span, upper_bound)?;
        }
        Ok(outcome)
    }

    #[cold]
    fn read_for_repair(
        &mut self,
        item: &PartitionFetch,
        budget: ReadBudget,
    ) -> Result<PartitionFetchResult, ErrorCode> {
        let offset = Offset(item.fetch_offset);
        if let Some(damaged) = self.log.damage_at(offset) {
            return Ok(PartitionFetchResult {
                log_start_offset: damaged.end.0,
                ..PartitionFetchResult::failed(ErrorCode::CorruptMessage)
            });
        }
        // After a crash the high watermark is old, and the damage may keep it from moving. The reader compares the epochs,
        // which is not enough for a mirror, whose source may have used an offset and an epoch twice.
        let is_mirror = self.mirror.is_some() || self.was_mirrored;
        let end = if is_mirror { self.replica.high_watermark() } else { self.log.log_end_offset() };
        let read = self.log.reader().read(offset, budget.limit_for(item), end, true)?;
        let size = read.size();
        Ok(PartitionFetchResult {
            size,
            records: read.slice.map_or(Records::Empty, Records::from),
            ..self.empty_outcome()
        })
    }

    /// The replicas that a consumer could read `offset` from: this leader, and those in-sync followers that have the
    /// record.
    pub fn candidates<'a>(
        &self,
        now: Time,
        offset: Offset,
        rack_of: &impl Fn(NodeId) -> Option<&'a str>,
    ) -> Vec<Candidate<'a>> {
        let replica = &self.replica;
        let own = Candidate {
            node: replica.node,
            rack: rack_of(replica.node),
            log_end_offset: self.log.log_end_offset(),
            behind_us: 0,
        };
        let has_it = |follower: &&replication::Follower| {
            replica.in_sync_replicas.contains(&follower.node)
                && follower.log_start_offset <= offset
                && follower.log_end_offset >= offset
        };
        let followers = replica.followers().iter().filter(has_it).map(|follower| Candidate {
            node: follower.node,
            rack: rack_of(follower.node),
            log_end_offset: follower.log_end_offset,
            behind_us: match follower.log_end_offset == self.log.log_end_offset() {
                true => 0,
                false => follower.behind_us(now.monotonic_us),
            },
        });
        std::iter::once(own).chain(followers).collect()
    }

    pub fn empty_outcome(&self) -> PartitionFetchResult {
        PartitionFetchResult {
            high_watermark: self.replica.high_watermark().0,
            last_stable_offset: self.last_stable_offset().0,
            log_start_offset: self.log.log_start_offset().0,
            ..PartitionFetchResult::failed(ErrorCode::None)
        }
    }

    /// True if a returning follower's log ends where this log starts, with an epoch that this log has forgotten. Its
    /// last records may be ones that the partition never had, and it must not remember their producers.
    fn cannot_compare(&self, item: &PartitionFetch, node: NodeId) -> bool {
        let start = self.log.log_start_offset();
        // A follower that has taken over this start offset had committed records up to there.
        item.fetch_offset == start.0
            && (0..start.0).contains(&item.log_start_offset)
            && (0..self.log.epoch_of(start)).contains(&item.last_fetched_epoch)
            && !self.is_in_sync(node)
            && self
                .replica
                .followers()
                .iter()
                .any(|follower| follower.node == node && follower.log_end_offset.0 < 0)
    }

    /// Checks whether the fetcher's log has diverged from this log (KIP-595). If so, returns the highest local epoch
    /// that does not exceed the fetcher's last epoch, together with its end offset in this log. The two logs agree at
    /// most up to that offset.
    pub(super) fn divergence(
        &self,
        item: &PartitionFetch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
        if item.last_fetched_epoch < 0 {
            return Ok(None);
        }
        let (epoch, end) = self.end_of_epoch(LeaderEpoch(item.last_fetched_epoch));
        // Return OFFSET_OUT_OF_RANGE if the fetcher's epoch is newer than any in this log, or if its offset is below
        // the log start offset. The fetcher then asks for the log's start and end offsets.
        if epoch.0 < 0 || end.0 < 0 || item.fetch_offset < self.log.log_start_offset().0 {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let diverged = epoch.0 < item.last_fetched_epoch || end.0 < item.fetch_offset;
        Ok(diverged.then_some((epoch, end)))
    }
}

/// A consumer that sends neither a leader epoch nor a rack takes a follower for the leader. It would reset its
/// position after OFFSET_OUT_OF_RANGE, although the follower may only be behind.
#[cold]
pub(crate) fn must_refer_to_leader(
    partitions: &Partitions,
    slot: Slot,
    item: &PartitionFetch,
    conditions: &FetchConditions,
) -> bool {
    let Some(partition) = partitions.at(slot) else { return false };
    let expects_leader = item.current_leader_epoch < 0 && conditions.client_rack.is_none();
    let is_deleted = Offset(item.fetch_offset) < partition.log.log_start_offset();
    expects_leader && !partition.replica.is_leader() && !is_deleted
}

/// A follower that is behind the log start offset gets the producers of the deleted records with the error
/// (decision 0023). Apache Kafka's followers do not look at the records of a partition with an error.
pub(crate) fn out_of_range_for_follower(
    partitions: &Partitions,
    slot: Slot,
    item: &PartitionFetch,
    budget: &mut ReadBudget,
) -> PartitionFetchResult {
    let failed = PartitionFetchResult::failed(ErrorCode::OffsetOutOfRange);
    let Some(partition) = partitions.at(slot) else { return failed };
    let log_start_offset = partition.log.log_start_offset().0;
    if item.fetch_offset >= log_start_offset {
        return failed;
    }
    let Some(producers) = partition.log.stored.encode_deleted_producers() else { return failed };
    let size = producers.len() as u64;
    if size > budget.bytes_left && !budget.is_unused {
        // The follower asks again.
        return PartitionFetchResult::failed(ErrorCode::ReplicaNotAvailable);
    }
    budget.take(size);
    PartitionFetchResult { log_start_offset, records: Bytes::from(producers).into(), size, ..failed }
}

/// Returns a result that redirects the consumer to a preferred read replica, if one is closer to the consumer than
/// this leader (KIP-392).
pub(crate) fn nearest_replica(
    cluster: &Cluster,
    partitions: &Partitions,
    now: Time,
    slot: Slot,
    item: &PartitionFetch,
    conditions: &FetchConditions,
) -> Option<PartitionFetchResult> {
    let rack = conditions.client_rack.as_ref()?;
    let partition = partitions.at(slot).filter(|partition| partition.replica.is_leader())?;
    let rack_of = |node: NodeId| {
        let broker = cluster.image.cluster.broker(node.0).filter(|broker| !broker.fenced)?;
        broker.rack.as_deref()
    };
    let candidates = partition.candidates(now, Offset(item.fetch_offset), &rack_of);
    let node = nearest(cluster.node.node_id, rack, &candidates)?;
    Some(PartitionFetchResult { preferred_read_replica: Some(node), ..partition.empty_outcome() })
}

pub(crate) fn failed_read(
    cluster: &Cluster,
    id: &TopicIdPartition,
    error: ErrorCode,
) -> PartitionFetchResult {
    let mut outcome = PartitionFetchResult::failed(error);
    if matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch) {
        outcome.leader = cluster.leader_of(id);
    }
    outcome
}

//! A replica on this shard: its log, its replication state, and the requests that wait for it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use actor::event::DirectoryIndex;
use actor::message::{PartitionPlace, WorkId};
use actor::metrics::TopicCounts;
use metadata::configs::{TopicConfig, safe_defaults};
use mirror_rules::state::Phase;
use platform::Time;
use protocol::{ErrorCode, Str};
use replication::{Assignment, FollowerFetch, FollowerRefused, LeadershipChange, OwnLog, ReplicaState};
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

use super::future_log::FutureLog;
use super::log::ReplicaLog;
use super::watchers::{PartitionWatch, SessionKey, Watcher};
use crate::cluster::{PartitionState, is_internal};

/// The condition that must be met before appended records can be acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AckNeed {
    /// Every in-sync replica has the records (acks=all).
    Committed,
    /// The records are on this node's disk (`flush.messages=1`, acks=1).
    Flushed,
    /// The records are on this node's disk, and on those of the in-sync followers that are not late (acks=1).
    Replicated,
}

/// A request that waits until this partition reaches an offset.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waiter {
    pub required: Offset,
    pub id: WorkId,
    pub place: PartitionPlace,
}

/// The partition state whose changes wake waiting follower fetches. The high watermark is left out, because a new high
/// watermark alone does not wake them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReplicaFetchState {
    pub log_start_offset: Offset,
    pub log_end_offset: Offset,
    pub leader_epoch: LeaderEpoch,
    pub offline: bool,
}

/// The arguments of `Partition::new`.
pub(crate) struct PartitionOptions {
    pub id: TopicIdPartition,
    pub topic: Str,
    pub directory: DirectoryIndex,
    pub log: ReplicaLog,
    pub config: Arc<TopicConfig>,
    pub replica: ReplicaState,
}

/// A replica of a partition, as leader or follower.
#[derive(Debug)]
pub(crate) struct Partition {
    pub id: TopicIdPartition,
    pub topic: Str,
    /// True for an internal topic, to which only Kafka's own admin client may write.
    pub is_internal: bool,
    /// Set while only a mirror may write.
    pub mirror: Option<Phase>,
    /// The log may have batches of another cluster's producers.
    pub was_mirrored: bool,
    pub directory: DirectoryIndex,
    pub log: ReplicaLog,
    pub replica: ReplicaState,
    /// The leader that the log is fetched from, if this replica is a follower.
    pub following: Option<NodeId>,
    /// The offset from which a follower fetches while its log is empty. It may lie inside the leader's first
    /// batch.
    pub fetch_from: Offset,
    /// The leader's log start offset at which this process has emptied the log and taken the leader's producers.
    pub reset_to_leader_start: Option<Offset>,
    /// The log end offset at which this follower last asked its leader what is uploaded.
    pub asked_uploaded_at: Option<Offset>,
    /// While the replica is moving to another log directory: the copy being built there.
    pub future: Option<Box<FutureLog>>,
    /// Set while the checkpoint file may contain a recovery point that is higher than this log's actual recovery point.
    /// Appends are blocked until the shard's checkpoint with this `CheckpointPart::sequence` has been written.
    pub awaits_recovery_points: Option<u64>,
    /// True if retention continues after the next flush.
    pub retention_awaits_flush: bool,
    /// `RetentionResult::future_timestamp` of the last retention check.
    pub future_timestamp: Option<(Offset, i64)>,
    pub config: Arc<TopicConfig>,
    /// Whether `default_minimum` replaces the `min.insync.replicas` of `config`.
    pub has_default_minimum: bool,
    /// While a higher log start offset is not on the disk yet: the one that a crash would bring back.
    pub stored_start_offset: Option<Offset>,
    /// On a leader with the safe defaults, DeleteRecords may have confirmed that the records below this offset are gone.
    pub deleted_end: Offset,
    /// True if the partition has changed in this turn. At the end of the turn, the requests that wait for it are
    /// checked.
    pub changed: bool,
    /// True if the change may have altered what a consumer gets.
    pub concerns_consumers: bool,
    /// DeleteRecords requests that wait for the followers' log start offsets.
    pub deletions: Vec<Waiter>,
    /// Waiting fetches of consumers.
    pub waiting_fetches: BTreeSet<Watcher>,
    /// Fetch sessions of consumers that have read this partition.
    pub session_watches: BTreeMap<SessionKey, PartitionWatch>,
    /// Waiting fetches of followers.
    pub waiting_replica_fetches: BTreeSet<Watcher>,
    /// The state of the log when waiting fetches of followers were last woken.
    pub replicas_woken_for: Option<ReplicaFetchState>,
    /// Fetch sessions of followers that contain this partition.
    pub sessions: Vec<SessionKey>,
    /// True if the log directory has failed. Nothing is read or written any more.
    pub offline: bool,
    /// True while this leader may have been replaced without knowing it. It takes no writes.
    pub is_isolated: bool,
    /// Monotonic time in microseconds of the oldest unflushed append, for `flush.ms`.
    pub unflushed_since_us: Option<u64>,
    /// The last temporary refusal of a write, and the monotonic time in microseconds until which a gap in a producer's
    /// sequence is blamed on it.
    pub last_refusal: Option<(ErrorCode, u64)>,
    /// Client traffic counters, for metrics.
    pub counts: TopicCounts,
    /// Bytes appended since a flush last moved the recovery point, which a start after a crash would read.
    pub recovery_bytes: u64,
    /// Whether this replica appears in the topic's list of throttled leader replicas and throttled follower replicas,
    /// respectively. If it does, the replication quota applies while the follower is out of sync.
    pub throttled_as_leader: bool,
    pub throttled_as_follower: bool,
    committed_waiters: VecDeque<Waiter>,
    flushed_waiters: VecDeque<Waiter>,
    replicated_waiters: VecDeque<Waiter>,
    /// What `min.insync.replicas` is for these replicas while it is unset.
    default_minimum: usize,
}

impl Partition {
    pub fn new(options: PartitionOptions) -> Partition {
        let PartitionOptions { id, topic, directory, mut log, config, mut replica } = options;
        // The checkpointed high watermark may lie outside the recovered log, so clamp it to the log's range.
        replica.on_log_replaced(log.local_start_offset(), log.log_end_offset());
        // Pass the initial high watermark to the log, so that it treats transactions that ended below it as complete.
        // This cannot be left to the next update, because the high watermark may never move if no new records arrive.
        log.on_high_watermark(replica.high_watermark());
        let mut partition = Partition {
            id,
            is_internal: is_internal(&topic),
            mirror: None,
            was_mirrored: false,
            topic,
            directory,
            log,
            replica,
            following: None,
            fetch_from: Offset::ZERO,
            reset_to_leader_start: None,
            asked_uploaded_at: None,
            future: None,
            awaits_recovery_points: None,
            retention_awaits_flush: false,
            future_timestamp: None,
            config,
            has_default_minimum: false,
            stored_start_offset: None,
            deleted_end: Offset::ZERO,
            changed: false,
            concerns_consumers: false,
            deletions: Vec::new(),
            waiting_fetches: BTreeSet::new(),
            session_watches: BTreeMap::new(),
            waiting_replica_fetches: BTreeSet::new(),
            replicas_woken_for: None,
            sessions: Vec::new(),
            offline: false,
            is_isolated: false,
            unflushed_since_us: None,
            last_refusal: None,
            counts: TopicCounts::default(),
            recovery_bytes: 0,
            throttled_as_leader: false,
            throttled_as_follower: false,
            committed_waiters: VecDeque::new(),
            flushed_waiters: VecDeque::new(),
            replicated_waiters: VecDeque::new(),
            default_minimum: 1,
        };
        partition.update_throttled();
        partition
    }

    /// Applies the topic's lists of throttled replicas.
    pub fn update_throttled(&mut self) {
        let (partition, node) = (self.id.partition, self.replica.node.0);
        let config = &self.config;
        self.throttled_as_leader = is_listed(&config.leader_replication_throttled_replicas, partition, node);
        self.throttled_as_follower =
            is_listed(&config.follower_replication_throttled_replicas, partition, node);
    }

    /// Whether `node` is a follower of this partition, and this node is the leader.
    pub fn has_replica(&self, node: NodeId) -> bool {
        self.replica.followers().iter().any(|follower| follower.node == node)
    }

    pub fn is_in_sync(&self, node: NodeId) -> bool {
        self.replica.in_sync_replicas.contains(&node)
    }

    /// The name as users write it: `topic-0`.
    pub fn name(&self) -> String {
        format!("{}-{}", self.topic, self.id.partition)
    }

    /// `flush.messages=1`: records are acknowledged and shown to consumers only once they are on the disk.
    pub fn flushes_before_ack(&self) -> bool {
        self.config.flush_messages <= 1
    }

    /// Applies the partition state from the metadata, such as the leader and its epoch. Returns how this replica's
    /// leadership changed.
    pub fn assign(&mut self, now: Time, state: &PartitionState) -> LeadershipChange {
        let nodes = |ids: &[i32]| ids.iter().map(|&id| NodeId(id)).collect::<Vec<_>>();
        let given = Assignment {
            leader: NodeId(state.leader),
            leader_epoch: LeaderEpoch(state.leader_epoch),
            partition_epoch: state.partition_epoch,
            replicas: nodes(&state.replicas),
            in_sync_replicas: nodes(&state.in_sync_replicas),
        };
        let assigned = self.replica.assign(given, self.log.log_end_offset(), now.monotonic_us);
        if assigned != LeadershipChange::Stale {
            self.default_minimum =
                safe_defaults::min_in_sync_replicas(&state.replicas, &state.adding_replicas);
        }
        self.update_minimum();
        if assigned == LeadershipChange::BeginsToLead {
            self.log.assign_epoch(self.replica.leader_epoch);
        }
        self.advance_high_watermark(now);
        assigned
    }

    /// Applies `min.insync.replicas`.
    pub fn update_minimum(&mut self) {
        self.replica.min_in_sync_replicas = match self.has_default_minimum {
            true => self.default_minimum,
            false => usize::try_from(self.config.min_insync_replicas).unwrap_or(1),
        };
    }

    /// The log start offset that survives a crash.
    pub fn durable_start_offset(&self) -> Offset {
        let start = self.log.log_start_offset();
        self.stored_start_offset.map_or(start, |stored| stored.min(start))
    }

    /// Fails if this replica is not the leader, or if the `current_leader_epoch` sent by the client does not match the
    /// partition's leader epoch. A value of -1 matches any epoch.
    pub fn check_leader(&self, current_leader_epoch: i32) -> Result<(), ErrorCode> {
        self.check_epoch(current_leader_epoch)?;
        if self.replica.is_leader() { Ok(()) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    /// Like `check_leader`, but also succeeds on a follower, provided that the partition has a leader.
    pub fn check_epoch(&self, current_leader_epoch: i32) -> Result<(), ErrorCode> {
        if self.offline {
            return Err(ErrorCode::KafkaStorageError);
        }
        if self.replica.leader == NodeId::NONE {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        match current_leader_epoch {
            i32::MIN..0 => Ok(()),
            epoch if epoch < self.replica.leader_epoch.0 => Err(ErrorCode::FencedLeaderEpoch),
            epoch if epoch > self.replica.leader_epoch.0 => Err(ErrorCode::UnknownLeaderEpoch),
            _ => Ok(()),
        }
    }

    /// Records that a follower has replicated everything before its fetch offset. Returns true if the controller should
    /// be asked to add the follower to the ISR, or to elect it.
    pub fn on_follower_fetch(&mut self, now: Time, fetch: &FollowerFetch) -> Result<bool, ErrorCode> {
        let end = self.log.log_end_offset();
        match self.replica.on_follower_fetch(fetch, end, now.monotonic_us) {
            Ok(_) => Ok(self.replica.propose_handover() || self.propose_expansion(fetch.node, now)),
            // The fetcher may have been made a replica by metadata that this node has not seen yet.
            // UNKNOWN_LEADER_EPOCH makes it retry.
            Err(FollowerRefused::NotAReplica) => Err(ErrorCode::UnknownLeaderEpoch),
            Err(FollowerRefused::StaleBrokerEpoch) => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Proposes a handover or an ISR expansion if a follower is known to have caught up. Returns true if the proposal must
    /// be sent to the controller.
    pub fn propose_any_change(&mut self, now: Time) -> bool {
        if self.replica.propose_handover() {
            return true;
        }
        let nodes: Vec<NodeId> = self.replica.followers().iter().map(|follower| follower.node).collect();
        nodes.into_iter().any(|node| self.propose_expansion(node, now))
    }

    /// A follower that has missed a deletion must learn of it first, or it could lead with the deleted records.
    fn propose_expansion(&mut self, node: NodeId, now: Time) -> bool {
        let deleted_end = self.deleted_end.min(self.log.log_start_offset());
        let has_deleted_records = self.mirror.is_none()
            && self
                .replica
                .follower(node)
                .is_some_and(|follower| follower.log_start_offset.max(Offset::ZERO) < deleted_end);
        !has_deleted_records && self.replica.propose_expansion(node, now.monotonic_us)
    }

    /// Whether a follower may join the ISR once its fetch session has read this partition again.
    pub fn awaits_follower_fetch(&self, now: Time) -> bool {
        self.replica.followers().iter().any(|follower| self.replica.awaits_fetch(follower, now.monotonic_us))
    }

    /// Applies the leader's high watermark and log start offset. Returns true if either moved.
    pub fn follow_leader(&mut self, high_watermark: Offset, log_start_offset: Offset) -> bool {
        let moved = self.replica.follow(high_watermark, self.log.log_end_offset());
        let committed = self.replica.high_watermark();
        if moved {
            self.log.on_high_watermark(committed);
        }
        // Never delete beyond this replica's high watermark. The leader's log start offset is not higher than that,
        // because the leader would then have answered the fetch with OFFSET_OUT_OF_RANGE.
        let started = self.log.stored.delete_records(log_start_offset.min(committed), committed);
        debug_assert!(self.has_high_watermark_in_log(), "the high watermark lies within the log");
        moved || started.unwrap_or(false)
    }

    /// The offset from which this follower fetches.
    pub fn fetch_offset(&self) -> Offset {
        let (start, end) = (self.log.log_start_offset(), self.log.log_end_offset());
        match self.log.stored.first_uncertain_offset() {
            Some(unsure) => unsure,
            None if start == end => end.max(self.fetch_from),
            None => end,
        }
    }

    /// True if this follower is empty and tiered, and has not yet asked which records it can skip.
    pub fn asks_for_uploaded(&self) -> bool {
        let end = self.log.log_end_offset();
        self.log.stored.is_tiered()
            && self.log.log_start_offset() == end
            && self.asked_uploaded_at != Some(end)
    }

    /// The leader epoch of the last record in the log.
    pub fn last_fetched_epoch(&self) -> LeaderEpoch {
        self.log.stored.latest_epoch().unwrap_or(LeaderEpoch::NONE)
    }

    /// True if this follower must not fetch yet. There are two possible reasons. The log may be waiting for a
    /// checkpoint, during which it cannot accept records. Or the log may have unflushed records, which the leader would
    /// take as flushed if the follower fetched past them.
    pub fn must_wait_to_fetch(&self) -> bool {
        let unflushed = self.flushes_before_ack() && self.log.flushed_offset() < self.log.log_end_offset();
        self.awaits_recovery_points.is_some() || unflushed
    }

    /// Advances the high watermark as far as possible. Returns true if it moved.
    pub fn advance_high_watermark(&mut self, now: Time) -> bool {
        let end = self.log.log_end_offset();
        let counted_end = if self.flushes_before_ack() { self.log.flushed_offset() } else { end };
        let moved = self.replica.advance(OwnLog { end, counted_end }, now.monotonic_us);
        debug_assert!(self.has_high_watermark_in_log(), "the high watermark lies within the log");
        if moved {
            self.log.on_high_watermark(self.replica.high_watermark());
        }
        moved
    }

    /// A failed log directory may have left a change of the log half done.
    fn has_high_watermark_in_log(&self) -> bool {
        let log = &self.log.stored;
        let high_watermark = self.replica.high_watermark().0;
        let is_in_log = log.start_offset().0 <= high_watermark && high_watermark <= log.end_offset().0;
        is_in_log || self.offline || log.may_have_wrapped()
    }

    /// The offset below which no transaction is open.
    pub fn last_stable_offset(&self) -> Offset {
        self.log.stored.last_stable_offset(self.replica.high_watermark())
    }

    /// The condition that must still be met before records up to `end` are acknowledged.
    pub fn ack_need(&self, acks: i16, end: Offset) -> Option<AckNeed> {
        match acks {
            -1 if self.replica.high_watermark() < end => Some(AckNeed::Committed),
            1 if self.config.replicates_acks_1 && self.replica.replicated_end() < end => {
                Some(AckNeed::Replicated)
            }
            1 if self.flushes_before_ack() && self.log.flushed_offset() < end => Some(AckNeed::Flushed),
            _ => None,
        }
    }

    pub fn add_waiter(&mut self, need: AckNeed, waiter: Waiter) {
        debug_assert!(self.replica.is_leader(), "writes wait only at the leader");
        match need {
            AckNeed::Committed => self.committed_waiters.push_back(waiter),
            AckNeed::Flushed => self.flushed_waiters.push_back(waiter),
            AckNeed::Replicated => self.replicated_waiters.push_back(waiter),
        }
    }

    /// The offset that the last write with `AckNeed::Replicated` waits for.
    pub fn awaited_replication(&self) -> Option<Offset> {
        self.replicated_waiters.back().map(|waiter| waiter.required)
    }

    /// Dequeues the next produce request that no longer has to wait, and returns it with its error code.
    pub fn next_completed_waiter(&mut self) -> Option<(Waiter, ErrorCode)> {
        let error = match (self.offline, self.replica.is_leader() && !self.is_isolated) {
            (true, _) => ErrorCode::KafkaStorageError,
            (false, false) => ErrorCode::NotLeaderOrFollower,
            (false, true) => ErrorCode::None,
        };
        let (high_watermark, flushed) = (self.replica.high_watermark(), self.log.flushed_offset());
        // A former leader has no followers left to wait for, and the topic may have stopped syncing.
        let replicated = match self.replicated_waiters.is_empty() || error.is_error() {
            true => high_watermark,
            false if self.flushes_before_ack() => self.replica.replicated_end().min(flushed),
            false => self.replica.replicated_end(),
        };
        let queues = [
            (&mut self.committed_waiters, high_watermark),
            (&mut self.flushed_waiters, flushed),
            (&mut self.replicated_waiters, replicated),
        ];
        for (at, (queue, reached)) in queues.into_iter().enumerate() {
            // The requests of the later queues have acks=1, so the number of in-sync replicas does not matter.
            let is_enough = at > 0 || self.replica.has_enough_to_acknowledge();
            let done = queue.front().is_some_and(|waiter| waiter.required <= reached || error.is_error());
            if done {
                return queue.pop_front().map(|waiter| match waiter.required <= reached {
                    true if is_enough => (waiter, ErrorCode::None),
                    true => (waiter, ErrorCode::NotEnoughReplicasAfterAppend),
                    false => (waiter, error),
                });
            }
        }
        None
    }

    /// Kafka refuses DeleteRecords if the cleanup policy is only `compact`.
    pub fn allows_delete_records(&self) -> bool {
        let policy = &self.config.cleanup_policy;
        policy.delete || !policy.compact
    }

    /// The replica's log and its future log.
    fn logs(&mut self) -> impl Iterator<Item = (DirectoryIndex, &mut storage::Log)> {
        let future = self.future.as_mut().map(|future| (future.directory, &mut future.log));
        std::iter::once((self.directory, &mut self.log.stored)).chain(future)
    }

    /// True if files were opened since the last call.
    pub fn take_opened_files(&mut self) -> bool {
        self.logs().fold(false, |any, (_, log)| log.take_opened() | any)
    }

    pub fn take_out_of_files(&mut self) -> bool {
        self.logs().fold(false, |any, (_, log)| log.take_out_of_files() | any)
    }

    pub fn open_files(&mut self) -> usize {
        self.logs().map(|(_, log)| log.open_files()).sum()
    }

    /// Closes idle files. Returns true if some remain open because they must be flushed first.
    pub fn close_idle_files(&mut self) -> bool {
        self.logs().fold(false, |any, (_, log)| log.close_idle_files() | any)
    }

    /// Closes idle files, syncing them first if necessary. This blocks the shard's thread.
    pub fn free_files(&mut self) -> Result<(), (DirectoryIndex, storage::Error)> {
        self.logs().try_for_each(|(directory, log)| log.free_files().map_err(|error| (directory, error)))
    }
}

/// Whether a list of `partition:broker` entries contains this replica. `*` contains all.
pub(crate) fn is_listed(list: &[String], partition: i32, node: i32) -> bool {
    let of = |item: &String| {
        let (at, broker) = item.split_once(':')?;
        Some((at.trim().parse::<i32>().ok()?, broker.trim().parse::<i32>().ok()?))
    };
    list.iter().any(|item| item.trim() == "*" || of(item) == Some((partition, node)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttled_replica_lists_are_parsed() {
        for (list, partition, node, expected) in [
            (&["*"][..], 3, 1, true),
            (&["0:1", "1:2"], 1, 2, true),
            (&["0:1", "1:2"], 1, 1, false),
            (&[], 0, 1, false),
            (&["none", "0"], 0, 1, false),
        ] {
            let list: Vec<String> = list.iter().map(|item| (*item).to_owned()).collect();
            assert_eq!(is_listed(&list, partition, node), expected, "{list:?}");
        }
    }
}

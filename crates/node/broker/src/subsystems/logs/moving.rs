//! Moves replicas between this broker's log directories (KIP-113). The replica's log is copied, chunk by chunk, into a
//! *future log* in the target directory. The future log replaces the original once it has caught up and the controller
//! has recorded the new directory (KIP-858).
//!
//! Copying -> Flushing -> Assigning -> Assigned -> swapped. New records are copied in every stage.

use std::collections::{BTreeMap, BTreeSet};

use actor::config::NodeConfig;
use actor::event::{DirectoryIndex, Level};
use protocol::ErrorCode;
use records::Batches;
use storage::{AppendError, DirectoryKind, FlushedTo, Log, ReadError};
use types::{LeaderEpoch, TopicIdPartition, Uuid};

use super::directories::FoundLog;
use super::flushes::DirectoryRemoval;
use super::{LogDirectories, Logs};
use crate::cluster::Cluster;
use crate::partitions::{FutureLog, Partitions, Stage, uncache_old_records, write_back_copy};
use crate::runtime::{NodeThrottle, Turn};

/// How many bytes a move between log directories copies at a time. Kept small because the shard also serves clients.
const CHUNK_BYTES: u64 = 512 << 10;
/// A smaller chunk is copied without a prefetch. It is the end of a segment, or has just been written.
const PREFETCH_BYTES_MIN: u64 = 64 << 10;
/// How long a move waits after copying each chunk.
const CHUNK_INTERVAL_US: u64 = 1000;
const REPAIR_POLL_MS: i64 = 100;
/// Delay until a move is tried again if the directory name that it needs is still in use.
const NAME_RETRY_US: u64 = 200_000;
/// The longest name of a directory, in bytes.
const NAME_BYTES_MAX: usize = 255;
const MOVE_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// A shard's ongoing replica moves between log directories.
pub(crate) struct Moves {
    ids: BTreeSet<TopicIdPartition>,
    /// When to copy the next chunk, in monotonic microseconds.
    next_chunk_at: Option<u64>,
    /// The replica from which the last chunk was copied. It is used to serve the moves in round-robin order.
    last_copied: Option<TopicIdPartition>,
    throttle: NodeThrottle,
    /// Future logs found on disk at startup, left by interrupted moves.
    pub found: BTreeMap<TopicIdPartition, FoundLog>,
    /// Any additional future logs that were found for the replicas in `found`.
    pub duplicate_futures: Vec<FoundLog>,
    /// The extra logs of replicas that were found in more than one directory.
    pub duplicates: Vec<FoundLog>,
    /// The log directories that clients have requested for replicas that do not exist yet.
    chosen_directories: BTreeMap<TopicIdPartition, DirectoryIndex>,
}

impl Moves {
    pub fn new(node: &NodeConfig) -> Moves {
        let throttle = NodeThrottle::new(
            node.shards,
            node.settings.alter_log_dirs_replication_quota_window_num,
            node.settings.alter_log_dirs_replication_quota_window_size_seconds,
        );
        Moves {
            ids: BTreeSet::new(),
            next_chunk_at: None,
            last_copied: None,
            throttle,
            found: BTreeMap::new(),
            duplicate_futures: Vec::new(),
            duplicates: Vec::new(),
            chosen_directories: BTreeMap::new(),
        }
    }

    pub fn next_deadline(&self) -> Option<u64> {
        self.next_chunk_at
    }

    /// Takes the log directory that an AlterReplicaLogDirs request chose for this replica before the replica existed.
    pub fn take_chosen_directory(&mut self, id: &TopicIdPartition) -> Option<DirectoryIndex> {
        self.chosen_directories.remove(id)
    }

    pub fn forget_topic(&mut self, topic_id: Uuid) {
        self.chosen_directories.retain(|id, _| id.topic_id != topic_id);
    }

    fn wake(&mut self, at: u64) {
        self.next_chunk_at = Some(self.next_chunk_at.map_or(at, |known| known.min(at)));
    }

    fn next(&mut self) -> Option<TopicIdPartition> {
        use std::ops::Bound::{Excluded, Unbounded};
        let after = self
            .last_copied
            .and_then(|last_copied| self.ids.range((Excluded(last_copied), Unbounded)).next());
        self.last_copied = after.or_else(|| self.ids.first()).copied();
        self.last_copied
    }
}

impl LogDirectories<'_> {
    /// Handles AlterReplicaLogDirs for one partition.
    pub fn move_replica(
        &mut self,
        turn: &mut Turn,
        id: &TopicIdPartition,
        to: DirectoryIndex,
    ) -> Result<(), ErrorCode> {
        if self.logs.disk.failed.contains(&to) {
            return Err(ErrorCode::KafkaStorageError);
        }
        // Check for a cordoned target first, as Kafka does, so that a rejected request does not cancel an ongoing move
        // to another directory.
        if self.partitions.get(id).is_some() && self.logs.is_cordoned(self.cluster, to) {
            return Err(ErrorCode::InvalidReplicaAssignment);
        }
        let Some(partition) = self.partitions.get(id) else {
            return Err(self.remember_chosen_directory(id, to));
        };
        if partition.offline {
            return Err(ErrorCode::KafkaStorageError);
        }
        // The directory name of a future log has a suffix of up to 40 bytes, made up of a dot, a unique id and the kind
        // of directory.
        if partition.name().len() + 40 > NAME_BYTES_MAX {
            return Err(ErrorCode::InvalidTopicException);
        }
        if partition.future.as_ref().is_some_and(|future| future.directory == to) {
            return Ok(());
        }
        let stays = partition.directory == to;
        self.cancel_move(turn, id);
        if stays {
            return Ok(());
        }
        let unique = turn.unique_name();
        let directories = self.logs.directories.clone();
        let started = directories.get(to).ok_or(ErrorCode::LogDirNotFound)?;
        let partition = self.partitions.get_mut(id).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let log = &partition.log.stored;
        let (name, config) = (log.partition().clone(), log.config().clone());
        let made = started.directory.create_future_log(&name, id.topic_id, config, unique, turn.now.wall_ms);
        match made {
            Ok(log) => {
                self.begin_move(turn, id, to, log);
                Ok(())
            }
            Err(error) => {
                self.on_move_failed(turn, id, to, &error);
                Err(ErrorCode::KafkaStorageError)
            }
        }
    }

    /// Remembers the directory for a replica that does not exist yet. Kafka's reassignment tool chooses directories
    /// before the replicas are created; REPLICA_NOT_AVAILABLE tells it to retry, as in Kafka. The choice is lost when
    /// the process ends.
    fn remember_chosen_directory(&mut self, id: &TopicIdPartition, to: DirectoryIndex) -> ErrorCode {
        match self.cluster.missing_partition_error(id) {
            ErrorCode::NotLeaderOrFollower if self.logs.is_cordoned(self.cluster, to) => {
                ErrorCode::InvalidReplicaAssignment
            }
            ErrorCode::NotLeaderOrFollower => {
                self.logs.moves.chosen_directories.insert(*id, to);
                ErrorCode::ReplicaNotAvailable
            }
            error => error,
        }
    }

    pub(super) fn begin_move(
        &mut self,
        turn: &mut Turn,
        id: &TopicIdPartition,
        to: DirectoryIndex,
        log: Log,
    ) {
        let Some(partition) = self.partitions.get_mut(id) else {
            debug_assert!(false, "only an open log is moved");
            return;
        };
        debug_assert!(
            partition.future.is_none() && partition.directory != to,
            "a replica has one move, to another directory"
        );
        let text = format!("{} is being moved to {}", partition.name(), log.directory().display());
        partition.future = Some(Box::new(FutureLog {
            directory: to,
            log,
            stage: Stage::Copying,
            flushed: None,
            awaits_chunk: false,
            must_restart: false,
        }));
        self.logs.moves.ids.insert(*id);
        self.logs.moves.wake(turn.now.monotonic_us);
        turn.log(Level::Info, text);
        self.prefetch_chunk(turn, id);
    }

    /// Has a disk worker read the next chunk, so that the shard copies it from the page cache.
    fn prefetch_chunk(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        let Some(partition) = self.partitions.get_mut(id) else { return };
        let Some(future) = &mut partition.future else { return };
        let log = &mut partition.log.stored;
        let from = future.log.end_offset().max(log.local_start_offset());
        // An error shows again when the chunk is copied.
        if let Ok(read) = log.read(from, CHUNK_BYTES, log.end_offset(), true)
            && let Some(slice) = read.slice
            && slice.size >= PREFETCH_BYTES_MIN
        {
            future.awaits_chunk = true;
            self.prefetch(turn, *id, slice);
        }
    }

    pub(super) fn on_chunk_prefetched(&mut self, turn: &Turn, id: &TopicIdPartition) {
        if let Some(future) = self.partitions.get_mut(id).and_then(|partition| partition.future.as_mut()) {
            future.awaits_chunk = false;
            self.logs.wake_move(turn, id);
        }
    }

    /// Cancels a move and deletes the future log.
    pub fn cancel_move(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        self.logs.moves.ids.remove(id);
        let future = self.partitions.get_mut(id).and_then(|partition| partition.future.take());
        let Some(future) = future else { return };
        // The controller may already have recorded the target directory. If so, the replica's actual directory is
        // reported again.
        if let Some(recorded) = self.cluster.recorded_directory(id) {
            self.logs.check_recorded_directory(self.cluster, self.partitions, *id, recorded);
        }
        if self.logs.disk.failed.contains(&future.directory) {
            return;
        }
        let removal = self.rename_for_deletion(turn, future.log, future.directory, 0);
        self.logs.deleted_directories.extend(removal);
    }

    /// Returns `None` if the log directory has failed.
    fn rename_for_deletion(
        &mut self,
        turn: &mut Turn,
        log: Log,
        at: DirectoryIndex,
        delay_ms: i64,
    ) -> Option<DirectoryRemoval> {
        let unique = turn.unique_name();
        let directories = self.logs.directories.clone();
        let started = directories.at(at);
        match started.directory.rename_partition(log, DirectoryKind::Delete, unique) {
            Ok(path) => Some((turn.now.wall_ms.saturating_add(delay_ms), at, path)),
            Err(error) => {
                self.open_logs().fail_directory(turn, at, error.to_string());
                None
            }
        }
    }

    /// Truncates the future log to the range of the replica's log, which may have been truncated or reset.
    pub(super) fn truncate_future(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        let Some(partition) = self.partitions.get_mut(id) else { return };
        let Some(future) = &mut partition.future else { return };
        let (start, end) = (partition.log.local_start_offset(), partition.log.log_end_offset());
        let directory = future.directory;
        let now_ms = turn.now.wall_ms;
        // In a later stage, the copy already has the whole log as it was before the repair.
        let must_restart = std::mem::take(&mut future.must_restart) && future.stage == Stage::Copying;
        let cut = match future.log.end_offset() {
            at if must_restart || at < start || future.log.local_start_offset() > end => {
                future.log.reset_as_copy(&partition.log.stored, start, now_ms).map_err(ReadError::Storage)
            }
            at if at > end => future.log.truncate_to(end, now_ms).map(drop),
            _ => Ok(()),
        };
        match cut {
            Ok(()) => {}
            // The truncation changed nothing, so the future log is unusable. Its log directory still works, so only the
            // move fails.
            Err(
                error @ (ReadError::Corrupt(_) | ReadError::Damaged { .. } | ReadError::OutOfRange { .. }),
            ) => {
                self.fail_move(turn, id, &format!("the copy cannot be truncated to {end}: {error}"));
            }
            Err(ReadError::Storage(error)) => {
                self.open_logs().fail_directory(turn, directory, error.to_string())
            }
        }
    }

    /// If a copy step is due, copies one chunk for one of the replicas that are moving between log directories.
    pub fn run_moves(&mut self, turn: &mut Turn) {
        let now_us = turn.now.monotonic_us;
        if self.cluster.is_stopping || self.logs.moves.next_chunk_at.is_none_or(|at| at > now_us) {
            return;
        }
        self.logs.moves.next_chunk_at = None;
        if let Some(until) = self.logs.moves.throttle.exceeded_until(now_us) {
            self.logs.moves.wake(until);
            return;
        }
        let mut has_progress = false;
        for _ in 0..self.logs.moves.ids.len() {
            let Some(id) = self.logs.moves.next() else { return };
            if let Some(until_us) = self.logs.balancer.paused_until(&id, now_us) {
                self.logs.moves.wake(until_us);
            } else if self.advance_move(turn, &id) {
                has_progress = true;
                break;
            }
        }
        if has_progress {
            self.logs.moves.wake(now_us.saturating_add(CHUNK_INTERVAL_US));
        }
    }

    /// Returns true if the move made progress and may continue.
    fn advance_move(&mut self, turn: &mut Turn, id: &TopicIdPartition) -> bool {
        self.truncate_future(turn, id);
        let Some(partition) = self.partitions.get_mut(id).filter(|at| !at.offline) else {
            self.logs.moves.ids.remove(id);
            return false;
        };
        let Some(future) = &mut partition.future else { return false };
        if future.awaits_chunk {
            return false;
        }
        let at = future.log.end_offset();
        if at >= partition.log.log_end_offset() {
            return self.advance_stage(turn, id);
        }
        let (to, from) = (future.directory, partition.directory);
        let bytes = match partition.log.read_bytes(at, CHUNK_BYTES) {
            Ok(bytes) => bytes,
            // A move is how replicas leave a bad disk, so it waits for the repair.
            Err(ReadError::Damaged { .. }) if !partition.log.has_lost_records => {
                self.logs.moves.wake(turn.after_ms(REPAIR_POLL_MS));
                return false;
            }
            Err(error) => {
                turn.log(Level::Error, move_cancelled(&partition.name(), &error.to_string()));
                if matches!(&error, ReadError::Storage(one) if one.is_directory_failed()) {
                    self.open_logs().fail_directory(turn, from, error.to_string());
                }
                self.cancel_move(turn, id);
                return true;
            }
        };
        let now_ms = turn.now.wall_ms;
        if partition.log.stored.first_uncertain_offset() == Some(at) {
            let first = Batches::new(&bytes).flatten().next();
            let next = first.map_or(partition.log.log_end_offset(), |batch| batch.base_offset());
            if next > at {
                if let Err(error) = future.log.roll_after_gap(next, now_ms) {
                    self.on_move_failed(turn, id, to, &error);
                }
                return true;
            }
        }
        let mut appended = future.log.append_as_follower(&bytes, LeaderEpoch(i32::MAX), now_ms);
        // The replica's log starts within a batch, so the future log has to start at the beginning of that batch.
        if let Err(AppendError::OutOfOrder { offset, end }) = &appended
            && offset < end
            && future.log.local_start_offset() == *end
        {
            let emptied = future.log.reset_as_copy(&partition.log.stored, *offset, now_ms);
            appended = emptied
                .map_err(AppendError::Storage)
                .and_then(|()| future.log.append_as_follower(&bytes, LeaderEpoch(i32::MAX), now_ms));
        }
        self.logs.moves.throttle.record(turn, bytes.len() as u64);
        match appended {
            Ok(followed) if followed.bytes > 0 => {
                let end = partition.log.log_end_offset();
                let copied = at..followed.end_offset;
                self.logs.balancer.charge(id, bytes.len() as u64, copied, end, turn.now.monotonic_us);
                uncache_old_records(turn, &mut partition.log.stored, at, end);
                write_back_copy(turn, &mut future.log, at, end);
                future.log.date_copied_segments(at, now_ms);
                // Advance to the next stage right away. While producers keep writing, the only moment at which the
                // future log is caught up is just after a chunk has been copied.
                if followed.end_offset >= end {
                    self.advance_stage(turn, id);
                } else {
                    self.prefetch_chunk(turn, id);
                }
                true
            }
            Ok(_) => {
                self.fail_move(turn, id, &format!("the batch at offset {at} is damaged"));
                true
            }
            Err(AppendError::Storage(error)) => {
                self.on_move_failed(turn, id, to, &error);
                true
            }
            Err(error) => {
                self.fail_move(turn, id, &error.to_string());
                true
            }
        }
    }

    pub(super) fn fail_move(&mut self, turn: &mut Turn, id: &TopicIdPartition, reason: &str) {
        let name = self.partitions.get(id).map(|partition| partition.name()).unwrap_or_default();
        turn.log(Level::Error, move_cancelled(&name, reason));
        self.cancel_move(turn, id);
    }

    fn on_move_failed(
        &mut self,
        turn: &mut Turn,
        id: &TopicIdPartition,
        to: DirectoryIndex,
        error: &storage::Error,
    ) {
        if error.is_directory_failed() {
            self.open_logs().fail_directory(turn, to, error.to_string());
        }
        self.fail_move(turn, id, &error.to_string());
    }

    /// Advances a move to its next stage. Called when the future log has caught up with the replica.
    fn advance_stage(&mut self, turn: &mut Turn, id: &TopicIdPartition) -> bool {
        let Some(future) = self.partitions.get_mut(id).and_then(|partition| partition.future.as_mut()) else {
            return false;
        };
        let (directory, stage) = (future.directory, future.stage);
        match stage {
            Stage::Copying => match future.log.flush_plan(turn.now.wall_ms) {
                Ok(plan) => {
                    future.stage = Stage::Flushing;
                    self.flush_future(turn, directory, *id, plan);
                    false
                }
                Err(error) => {
                    self.on_move_failed(turn, id, directory, &error);
                    true
                }
            },
            Stage::Flushing | Stage::Assigning => false,
            Stage::Assigned => {
                self.swap(turn, id);
                self.partitions.get(id).is_none_or(|partition| partition.future.is_none())
            }
        }
    }

    /// Called when a flush of the future log is complete. The records that were copied before the flush began are on
    /// the disk.
    pub(super) fn on_future_flushed(&mut self, turn: &mut Turn, id: &TopicIdPartition, to: FlushedTo) {
        let Some(future) = self.partitions.get_mut(id).and_then(|partition| partition.future.as_mut()) else {
            return;
        };
        // The flush may belong to an earlier move of this replica that was cancelled.
        if !future.log.has_planned(to) {
            return;
        }
        debug_assert!(future.stage == Stage::Flushing, "a move flushes once");
        future.log.flushed(to);
        future.flushed = Some(to);
        future.stage = Stage::Assigning;
        let directory = future.directory;
        if self.cluster.image.metadata_version().supports_directories() {
            self.logs.request_directory_assignment(*id, directory);
        } else {
            self.on_directory_assigned(turn, id, directory);
        }
    }

    /// Called when the controller has recorded that the replica is in `to`, the target directory of its move.
    pub(super) fn on_directory_assigned(
        &mut self,
        turn: &mut Turn,
        id: &TopicIdPartition,
        to: DirectoryIndex,
    ) {
        let Some(future) = self.partitions.get_mut(id).and_then(|partition| partition.future.as_mut()) else {
            return;
        };
        if future.directory == to && future.stage == Stage::Assigning {
            future.stage = Stage::Assigned;
            self.logs.moves.wake(turn.now.monotonic_us);
        }
    }

    /// Frees up the replica's directory name in the target log directory. Returns false if another topic with the same
    /// name is still being deleted there.
    fn make_name_available(&mut self, turn: &mut Turn, id: &TopicIdPartition) -> bool {
        let unique = turn.unique_name();
        let directories = self.logs.directories.clone();
        let Some(partition) = self.partitions.get(id) else { return false };
        let Some(to) = partition.future.as_ref().map(|future| future.directory) else { return false };
        let started = directories.at(to);
        match started.directory.move_leftover_aside(partition.log.stored.partition(), id.topic_id, unique) {
            Ok(None) => true,
            Ok(Some(path)) => {
                self.logs.deleted_directories.push((turn.now.wall_ms, to, path));
                true
            }
            Err(error) if error.is_directory_failed() => {
                self.open_logs().fail_directory(turn, to, error.to_string());
                false
            }
            Err(error) => {
                let text = format!(
                    "{}: cannot finish the move to another log directory, trying again: {error}",
                    partition.name()
                );
                turn.log(Level::Warning, text);
                self.logs.moves.wake(turn.now.monotonic_us.saturating_add(NAME_RETRY_US));
                false
            }
        }
    }

    /// Replaces the replica's log with the future log. Whichever of them a power loss leaves must have all records that
    /// count as flushed. Usually both have them already, and the disk worker syncs the renames before any later flush.
    /// Otherwise, as after a flush of the old log alone, the shard syncs the copy and the renames itself.
    fn swap(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        if !self.make_name_available(turn, id) {
            return;
        }
        let Some(partition) = self.partitions.get(id) else { return };
        let Some(to) = partition.future.as_ref().map(|future| future.directory) else { return };
        // The log will be covered by the checkpoint file of the target directory, so the partition no longer has to wait
        // for the checkpoint of the old directory.
        let awaited = self.awaited_recovery_points(to, partition.log.stored.partition());
        let Some(partition) = self.partitions.get_mut(id) else { return };
        let Some(mut future) = partition.future.take() else {
            debug_assert!(false, "only a moving replica is swapped");
            return;
        };
        debug_assert!(future.stage == Stage::Assigned, "the controller knows the new directory first");
        self.logs.moves.ids.remove(id);
        // With an outdated recovery point in that file, recovery would trust the unsynced end of the copy.
        let is_deferred = awaited.is_none()
            && future
                .flushed
                .is_some_and(|flushed| future.log.inherit_flushed_offset(&partition.log.stored, flushed));
        let (start, end) = (partition.log.log_start_offset(), partition.log.log_end_offset());
        debug_assert!(future.log.end_offset() >= end, "the copy has caught up");
        let prepared = future
            .log
            .copy_uncertain_offset(&partition.log.stored)
            .and_then(|()| if is_deferred { Ok(()) } else { future.log.flush(turn.now.wall_ms) });
        // Records that were deleted during the move are deleted in the future log, too.
        let started = future.log.delete_records(start, end);
        if let Err(error) = prepared {
            partition.future = Some(future);
            return self.on_move_failed(turn, id, to, &error);
        }
        if let Err(error) = started {
            partition.future = Some(future);
            return self.fail_move(turn, id, &error.to_string());
        }
        let epoch = partition.replica.leader_epoch;
        if partition.replica.is_leader() {
            future.log.begin_epoch(epoch);
        }
        partition.replica.on_log_replaced(future.log.local_start_offset(), future.log.end_offset());
        future.log.on_high_watermark(partition.replica.high_watermark());
        let log_name = future.log.partition().clone();
        let from = std::mem::replace(&mut partition.directory, to);
        let old = std::mem::replace(&mut partition.log.stored, future.log);
        let (name, delay_ms) = (partition.name(), partition.config.file_delete_delay_ms);
        let removal = self.rename_for_deletion(turn, old, from, delay_ms);
        let directories = self.logs.directories.clone();
        if !self.logs.disk.failed.contains(&from)
            && let Err(error) = self.sync_swap(turn, from, removal, is_deferred)
        {
            self.open_logs().fail_directory(turn, from, error.to_string());
        }
        let target = &directories.at(to).directory;
        let Some(partition) = self.partitions.get_mut(id) else { return };
        let promoted = target.promote(&mut partition.log.stored);
        let promoted = promoted.and_then(|()| self.sync_swap(turn, to, None, is_deferred));
        if let Err(error) = promoted {
            return self.open_logs().fail_directory(turn, to, error.to_string());
        }
        let path = self.cluster.node.log_directories[usize::from(to.0)].path.display();
        turn.log(Level::Info, format!("{name} has been moved to {path}"));
        self.logs.checkpoints.on_log_removed(log_name);
        self.rewrite_checkpoints(turn);
        if let Some(slot) = self.partitions.slot(id) {
            if let Some(partition) = self.partitions.at_mut(slot) {
                partition.awaits_recovery_points = awaited;
                // The new log may be flushed to a higher offset than the old log was, which can advance the high
                // watermark.
                partition.advance_high_watermark(turn.now);
            }
            self.partitions.mark_changed(slot);
            self.request_resume(slot);
            if is_deferred {
                // Producers may be waiting for a flush of the old log.
                self.logs.disk.request_flush(to, slot);
                turn.timers.flush_by(turn.now.monotonic_us);
            }
        }
    }

    /// Syncs one rename of a swap. The files of the old log must stay until then, because it could come back.
    fn sync_swap(
        &mut self,
        turn: &mut Turn,
        directory: DirectoryIndex,
        removal: Option<DirectoryRemoval>,
        is_deferred: bool,
    ) -> storage::Result<()> {
        if is_deferred {
            self.sync_names(turn, directory, removal);
        } else {
            self.logs.directories.at(directory).directory.sync_names()?;
            self.logs.deleted_directories.extend(removal);
        }
        Ok(())
    }
}

impl Logs {
    /// Forgets all moves from and to a log directory that has failed.
    pub(super) fn forget_moves_of(
        &mut self,
        cluster: &Cluster,
        partitions: &mut Partitions,
        directory: DirectoryIndex,
    ) {
        for id in self.moves.ids.clone() {
            let Some(partition) = partitions.get_mut(&id) else { continue };
            let goes_there = partition.future.as_ref().is_some_and(|future| future.directory == directory);
            if goes_there || partition.directory == directory {
                partition.future = None;
                self.moves.ids.remove(&id);
            }
            // The controller may already have recorded the failed target as the replica's directory.
            if goes_there && let Some(recorded) = cluster.recorded_directory(&id) {
                self.check_recorded_directory(cluster, partitions, id, recorded);
            }
        }
    }

    /// If the partition is being moved, schedules the next copy step. Called when the partition has changed, because it
    /// may have new records.
    pub fn wake_move(&mut self, turn: &Turn, id: &TopicIdPartition) {
        if self.moves.ids.contains(id) {
            self.moves.wake(turn.now.monotonic_us.saturating_add(CHUNK_INTERVAL_US));
        }
    }

    pub fn update_move_throttle(&mut self, cluster: &Cluster) {
        self.moves.throttle.set_rate(cluster.throttle_rate(MOVE_RATE));
    }

    pub fn move_throttle(&mut self) -> &mut NodeThrottle {
        &mut self.moves.throttle
    }
}

fn move_cancelled(partition: &str, reason: &str) -> String {
    format!("{partition}: the move to another log directory is cancelled: {reason}")
}

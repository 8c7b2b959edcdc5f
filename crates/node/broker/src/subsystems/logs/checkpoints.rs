//! The checkpoint files of the log directories: recovery points, log start offsets, high watermarks and first dirty
//! offsets. Each shard sends its entries to shard 0, which writes a file once it has the entries of all shards.
//!
//! After a log is truncated, or recreated under the same name, the files may still contain offsets that are too high for
//! it. Appends to the log are blocked until they have been rewritten: see `RecoveryOffsets`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actor::event::{DirectoryIndex, Effect, ShardId};
use actor::message::{CheckpointKind, CheckpointPart, Message};
use bytes::Bytes;
use storage::{DirectoryCheckpoints, PartitionOffset};
use types::{Offset, TopicPartition};

use super::LogDirectories;
use crate::partitions::{Partition, Slot};
use crate::runtime::{Timer, Turn};

#[derive(Default)]
pub(crate) struct Checkpoints {
    /// Only used on shard 0: the latest checkpoint entries received from each shard.
    parts: BTreeMap<(CheckpointKind, ShardId), CheckpointPart>,
    /// Only used on shard 0: the shards to notify once the recovery point checkpoint has been written.
    awaiting: BTreeSet<ShardId>,
    /// The `CheckpointPart::sequence` of the last recovery points that this shard has sent.
    sent: u64,
    /// For each directory, the sequence number of this shard's latest recovery point checkpoint that is known to be on
    /// disk.
    written: BTreeMap<DirectoryIndex, u64>,
    /// The sequence number of the first recovery point checkpoint after the most recent truncation or removal of a log.
    /// This shard waits until that checkpoint has been written.
    required: u64,
    /// True if a truncation has lowered a log's offsets since this shard last sent the entries of all files.
    has_truncations: bool,
    /// Maps the name of each removed log to the sequence number of the first recovery point checkpoint after its
    /// removal. The entry is dropped once that checkpoint is written. Every shard tracks the names of deleted topics,
    /// because a new topic with the same name may be placed on different shards.
    removed: BTreeMap<TopicPartition, u64>,
    /// Only used on shard 0: the files whose last completed write has failed, and which may so have old offsets.
    pub(super) failed: BTreeSet<(CheckpointKind, DirectoryIndex)>,
    /// The offset of the most recent metadata image in which topics were deleted.
    pub deletions_offset: i64,
}

impl Checkpoints {
    /// Called when the checkpoint file may contain a recovery point that is too high. Returns the
    /// `CheckpointPart::sequence` of the checkpoint that will correct it.
    pub fn require_recovery_points(&mut self) -> u64 {
        self.required = self.sent + 1;
        self.required
    }

    /// Has all files rewritten at the end of the turn. Returns the sequence number for `has_written`.
    pub(super) fn require_all(&mut self) -> u64 {
        self.has_truncations = true;
        self.require_recovery_points()
    }

    pub(super) fn has_written(&self, directory: DirectoryIndex, sequence: u64) -> bool {
        self.written.get(&directory).is_some_and(|written| *written >= sequence)
    }

    pub fn on_log_removed(&mut self, name: TopicPartition) {
        let replaced_by = self.require_recovery_points();
        self.removed.insert(name, replaced_by);
    }
}

/// How long to wait before retrying a failed checkpoint write that shards are waiting for.
const RETRY_MS: i64 = 1000;

/// Shards that wait until recovery points are written, each with the `CheckpointPart::sequence` of its entries.
pub(crate) type WaitingShards = BTreeMap<ShardId, u64>;

/// An entry of a `CheckpointPart`: directory, topic, partition, offset.
type CheckpointEntry = (DirectoryIndex, Arc<str>, i32, i64);

/// The reason why a shard is sending its checkpoint entries. It determines when shard 0 writes the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Occasion {
    /// Shard 0 writes the file the next time its own checkpoint timer fires.
    Periodic,
    /// Shard 0 writes the file immediately.
    Change,
    /// Shard 0 writes the file when all shards have stopped.
    Shutdown,
}

/// The kinds of checkpoint, in the order in which a shard sends them. The recovery points, which shards wait for, are
/// written last.
pub(crate) const KINDS: [CheckpointKind; 4] = [
    CheckpointKind::FirstDirty,
    CheckpointKind::LogStart,
    CheckpointKind::HighWatermark,
    CheckpointKind::RecoveryPoint,
];

impl LogDirectories<'_> {
    /// Sends this shard's checkpoint entries to shard 0, which writes the files the next time its own checkpoint timer
    /// fires.
    pub fn checkpoint(&mut self, turn: &mut Turn, kind: CheckpointKind) {
        self.send_checkpoint_part(turn, kind, Occasion::Periodic);
    }

    /// Sends this shard's checkpoint entries to shard 0, which writes the files immediately.
    pub fn checkpoint_at_once(&mut self, turn: &mut Turn, kind: CheckpointKind) {
        self.send_checkpoint_part(turn, kind, Occasion::Change);
    }

    /// Sends this shard's entries for all checkpoint files to shard 0, which writes the files immediately.
    pub fn rewrite_checkpoints(&mut self, turn: &mut Turn) {
        self.logs.checkpoints.has_truncations = false;
        for kind in KINDS {
            self.checkpoint_at_once(turn, kind);
        }
    }

    /// Rewrites the files once for all truncations of a turn. Each file lists every partition, and one fetch response
    /// can truncate thousands of logs.
    pub fn checkpoint_truncations(&mut self, turn: &mut Turn) {
        if self.logs.checkpoints.has_truncations {
            self.rewrite_checkpoints(turn);
        }
    }

    /// Drops the entries of removed logs from all checkpoint files, unless that has been done already. Otherwise a new
    /// log with the same name would inherit the old offsets. Right after startup, the files may also list logs that
    /// were removed while the node was down.
    pub fn remove_old_checkpoints(&mut self, turn: &mut Turn) {
        if self.logs.checkpoints.required.max(1) > self.logs.checkpoints.sent {
            self.rewrite_checkpoints(turn);
        }
    }

    /// Returns the sequence number of the recovery point checkpoint that must be written to this directory before a new
    /// log with this name may accept records. Returns `None` if the files contain no stale offset for that name.
    pub(super) fn awaited_recovery_points(
        &self,
        directory: DirectoryIndex,
        name: &TopicPartition,
    ) -> Option<u64> {
        let Checkpoints { written, removed, .. } = &self.logs.checkpoints;
        let removed = removed.get(name).copied();
        match written.get(&directory) {
            Some(written) => removed.filter(|needed| needed > written),
            // No checkpoint has been written to this directory since startup, so its files are still those from the
            // previous run.
            None => removed.or_else(|| {
                let points = &self.logs.directories.at(directory).points;
                KINDS.into_iter().any(|kind| checkpointed(points, kind, name).is_some()).then_some(1)
            }),
        }
    }

    /// Returns the sequence number of this shard's latest recovery point checkpoint that is known to be on disk in all
    /// usable directories.
    fn written_everywhere(&self) -> u64 {
        let usable = self.logs.directories.indexes().filter(|index| !self.logs.disk.failed.contains(index));
        let written = usable.map(|index| self.logs.checkpoints.written.get(&index).copied().unwrap_or(0));
        written.min().unwrap_or(0)
    }

    /// Called when the recovery points that this shard has sent with this sequence number are on the disk.
    pub fn on_recovery_points_written(&mut self, directory: DirectoryIndex, sequence: u64) {
        let before = self.logs.checkpoints.written.insert(directory, sequence).unwrap_or(0);
        let everywhere = self.written_everywhere();
        self.logs.checkpoints.removed.retain(|_, needed| *needed > everywhere);
        if before >= self.logs.checkpoints.required.max(1) {
            return;
        }
        for slot in self.partitions.all_slots() {
            let is_written = |at: &Partition| {
                at.directory == directory
                    && at.awaits_recovery_points.is_some_and(|needed| needed <= sequence)
            };
            if self.partitions.at(slot).is_some_and(is_written)
                && let Some(partition) = self.partitions.at_mut(slot)
            {
                partition.awaits_recovery_points = None;
                self.request_resume(slot);
            }
        }
    }

    /// Sends this shard's final checkpoint entries to shard 0, after the shard has closed its logs.
    pub(super) fn send_final_checkpoint_parts(&mut self, turn: &mut Turn) {
        for kind in KINDS {
            self.send_checkpoint_part(turn, kind, Occasion::Shutdown);
        }
    }

    fn send_checkpoint_part(&mut self, turn: &mut Turn, kind: CheckpointKind, occasion: Occasion) {
        // Timers still fire during shutdown. Skip their checkpoints, which must not replace the final one.
        if self.cluster.is_stopping && occasion != Occasion::Shutdown {
            return;
        }
        let has_recovery_points = kind == CheckpointKind::RecoveryPoint;
        if has_recovery_points {
            // The next recovery points unblock the truncated logs, so the other files must come first.
            self.checkpoint_truncations(turn);
        }
        let entry = |partition: &Partition| {
            let log = &partition.log.stored;
            let offset = match kind {
                CheckpointKind::RecoveryPoint => log.recovery_point(),
                CheckpointKind::HighWatermark => partition.replica.high_watermark(),
                CheckpointKind::LogStart => log.durable_start_offset()?,
                CheckpointKind::FirstDirty if log.first_dirty_offset() > log.first_segment_base() => {
                    log.first_dirty_offset()
                }
                CheckpointKind::FirstDirty => return None,
            };
            let topic = log.partition().topic.clone();
            (!partition.offline).then_some((partition.directory, topic, partition.id.partition, offset.0))
        };
        let entries = self.partitions.iter().filter_map(entry).chain(self.unopened_entries(kind)).collect();
        self.logs.checkpoints.sent += u64::from(has_recovery_points);
        // Always wait for the first checkpoint after startup, because the file from the previous run may contain
        // recovery points of logs that have since been removed.
        let required = self.logs.checkpoints.required.max(1);
        let part = CheckpointPart {
            kind,
            entries,
            last: occasion == Occasion::Shutdown,
            at_once: occasion == Occasion::Change,
            awaited: has_recovery_points && self.written_everywhere() < required,
            sequence: self.logs.checkpoints.sent,
            image_offset: self.cluster.offset(),
            deletions_offset: self.logs.checkpoints.deletions_offset,
        };
        if self.cluster.shard == ShardId(0) {
            self.on_checkpoint_part(turn, ShardId(0), part);
        } else {
            turn.send(ShardId(0), Message::Checkpoint(part));
        }
    }

    /// Returns the checkpointed offsets of logs that are not open yet or could not be opened. These offsets are still
    /// valid, so they are carried over into the new file.
    fn unopened_entries(&self, kind: CheckpointKind) -> impl Iterator<Item = CheckpointEntry> {
        self.logs.found.values().filter_map(move |found| {
            let (points, partition) =
                (&self.logs.directories.at(found.directory).points, &found.found.partition);
            let offset = checkpointed(points, kind, partition)?;
            Some((found.directory, partition.topic.clone(), partition.partition, offset.0))
        })
    }

    pub fn on_checkpoint_part(&mut self, turn: &mut Turn, from: ShardId, part: CheckpointPart) {
        let (kind, last, at_once) = (part.kind, part.last, part.at_once);
        if part.awaited {
            self.logs.checkpoints.awaiting.insert(from);
        }
        self.logs.checkpoints.parts.insert((kind, from), part);
        let awaited = kind == CheckpointKind::RecoveryPoint && !self.logs.checkpoints.awaiting.is_empty();
        if (from == self.cluster.shard || at_once || awaited) && !last {
            self.write_checkpoint(turn, kind);
        }
        self.acknowledge_image_if_durable(turn);
        self.finish_stopping(turn);
    }

    /// Called when a checkpoint file could not be written because the disk is full. If any shards are waiting,
    /// schedules an early rewrite of all checkpoint files.
    pub(super) fn retry_awaited_checkpoints(&mut self, turn: &mut Turn, waiting: WaitingShards) {
        if !waiting.is_empty() {
            self.logs.checkpoints.awaiting.extend(waiting.into_keys());
            turn.timers.set_if_unset(Timer::FailedCheckpoints, turn.after_ms(RETRY_MS));
        }
    }

    /// Notifies the waiting shards that their recovery points have been written. Called once none of the checkpoint
    /// writes that they need in this directory is still pending.
    pub(super) fn report_recovery_points(
        &mut self,
        turn: &mut Turn,
        directory: DirectoryIndex,
        waiting: WaitingShards,
    ) {
        let is_written = |kind| {
            let file = (kind, directory);
            self.logs.checkpoints_written.contains_key(&file) && !self.logs.checkpoints.failed.contains(&file)
        };
        if !KINDS.into_iter().all(is_written) {
            return self.retry_awaited_checkpoints(turn, waiting);
        }
        for (shard, sequence) in waiting {
            if shard == self.cluster.shard {
                self.on_recovery_points_written(directory, sequence);
            } else {
                turn.send(shard, Message::RecoveryPointsWritten { directory, sequence });
            }
        }
    }

    /// Removes and returns the shards to notify once the current entries have been written. A shard that has applied a
    /// topic deletion keeps waiting until every shard has sent entries that exclude the deleted topics.
    fn take_waiting_shards(&mut self) -> WaitingShards {
        let Checkpoints { parts, awaiting, .. } = &mut self.logs.checkpoints;
        let of = |shard: ShardId| parts.get(&(CheckpointKind::RecoveryPoint, shard));
        let all = parts.values().filter(|part| part.kind == CheckpointKind::RecoveryPoint);
        let oldest = all.map(|part| part.image_offset).min().unwrap_or(-1);
        let current = awaiting.iter().filter_map(|&shard| Some((shard, of(shard)?)));
        let waiting: WaitingShards = current
            .filter(|(_, part)| part.deletions_offset <= oldest)
            .map(|(shard, part)| (shard, part.sequence))
            .collect();
        awaiting.retain(|shard| !waiting.contains_key(shard));
        waiting
    }

    /// For shard 0: true if the topics deleted by the image at `image_offset` are gone from every shard's entries, and
    /// no checkpoint write is in progress.
    pub(super) fn are_deletions_checkpointed(&self, image_offset: i64) -> bool {
        let shards = (0..self.cluster.node.shards.max(1)).map(ShardId);
        let mut parts = shards.flat_map(|shard| KINDS.map(|kind| (kind, shard)));
        let is_current =
            |key| self.logs.checkpoints.parts.get(&key).is_some_and(|part| part.image_offset >= image_offset);
        parts.all(is_current) && !self.logs.disk.writes_files()
    }

    /// Only called on shard 0. True if every shard has closed its logs and sent its final checkpoint entries.
    pub(super) fn has_all_final_checkpoint_parts(&self) -> bool {
        let mut shards = (0..self.cluster.node.shards.max(1)).map(ShardId);
        let is_last =
            |kind, shard| self.logs.checkpoints.parts.get(&(kind, shard)).is_some_and(|part| part.last);
        shards.all(|shard| KINDS.into_iter().all(|kind| is_last(kind, shard)))
    }

    /// The content of the checkpoint files of all available directories. `None` until every shard has sent its
    /// entries.
    pub(super) fn checkpoint_entries(
        &self,
        kind: CheckpointKind,
    ) -> Option<BTreeMap<DirectoryIndex, Vec<PartitionOffset>>> {
        let mut all: BTreeMap<_, Vec<_>> =
            self.logs.directories.indexes().map(|index| (index, Vec::new())).collect();
        for shard in (0..self.cluster.node.shards.max(1)).map(ShardId) {
            let part = self.logs.checkpoints.parts.get(&(kind, shard))?;
            for (directory, topic, partition, offset) in &part.entries {
                let partition = TopicPartition { topic: topic.clone(), partition: *partition };
                all.entry(*directory)
                    .or_default()
                    .push(PartitionOffset { partition, offset: Offset(*offset) });
            }
        }
        all.retain(|directory, _| !self.logs.disk.failed.contains(directory));
        Some(all)
    }

    /// Hands the checkpoint files of this kind to a disk worker, which writes and syncs them. Does nothing until every
    /// shard has sent its entries.
    fn write_checkpoint(&mut self, turn: &mut Turn, kind: CheckpointKind) {
        let Some(of_directories) = self.checkpoint_entries(kind) else { return };
        let waiting = match kind {
            CheckpointKind::RecoveryPoint => self.take_waiting_shards(),
            _ => WaitingShards::new(),
        };
        for (directory, entries) in of_directories {
            let started = self.logs.directories.at(directory);
            let path = started.directory.path().join(file_name(kind));
            let content = Bytes::from(storage::format_offsets(&storage::with_checksum(&entries)));
            // Skip the write if the content is unchanged. Earlier checkpoint writes in this directory may still be
            // pending, in which case the waiting shards are notified when the last of them completes.
            if self.logs.checkpoints_written.get(&(kind, directory)) == Some(&content) {
                match self.logs.disk.last_file_write(directory) {
                    Some(others) => others.extend(&waiting),
                    None => self.report_recovery_points(turn, directory, waiting.clone()),
                }
                continue;
            }
            self.logs.checkpoints_written.insert((kind, directory), content.clone());
            let token = self.logs.disk.begin_file_write(kind, directory, waiting.clone());
            turn.effects.push(Effect::WriteFile { token, directory, path, content });
        }
    }

    /// Forgets the cached content of this directory's checkpoint files, so that the next checkpoint rewrites them.
    pub(super) fn on_checkpoint_failed(&mut self, kind: CheckpointKind, directory: DirectoryIndex) {
        self.logs.checkpoints.failed.insert((kind, directory));
        self.logs.checkpoints_written.retain(|(_, of), _| *of != directory);
    }

    /// Adjusts the replica, its future log and the checkpoints to a log that was truncated or reset.
    pub fn adjust_to_replaced_log(&mut self, turn: &mut Turn, slot: Slot, before: RecoveryOffsets) {
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        let (start, end) = (partition.log.local_start_offset(), partition.log.log_end_offset());
        partition.replica.on_log_replaced(start, end);
        partition.log.on_high_watermark(partition.replica.high_watermark());
        let (directory, id) = (partition.directory, partition.id);
        self.truncate_future(turn, &id);
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        let after = RecoveryOffsets::of(partition);
        if KINDS.into_iter().any(|kind| after.get(kind) < before.get(kind)) {
            // The files still have the higher offsets, so appends wait until they are rewritten.
            partition.awaits_recovery_points = Some(self.logs.checkpoints.require_recovery_points());
            self.logs.checkpoints.has_truncations = true;
        }
        self.logs.disk.request_flush(directory, slot);
        self.partitions.mark_changed(slot);
    }
}

/// The offsets of a log that must never be lower than their checkpoints when it appends. After a crash, the new records
/// below an old checkpoint would count as synced, deleted, committed or compacted.
#[derive(Clone, Copy)]
pub struct RecoveryOffsets {
    recovery_point: Offset,
    start_offset: Offset,
    high_watermark: Offset,
    first_dirty_offset: Offset,
}

impl RecoveryOffsets {
    pub fn of(partition: &Partition) -> RecoveryOffsets {
        let log = &partition.log.stored;
        RecoveryOffsets {
            recovery_point: log.recovery_point(),
            start_offset: log.start_offset(),
            high_watermark: partition.replica.high_watermark(),
            first_dirty_offset: log.first_dirty_offset(),
        }
    }

    /// True if the files that the node has found at startup have a higher offset for this log.
    pub(super) fn are_behind(&self, points: &DirectoryCheckpoints, name: &TopicPartition) -> bool {
        KINDS.into_iter().any(|kind| checkpointed(points, kind, name) > Some(self.get(kind)))
    }

    fn get(&self, kind: CheckpointKind) -> Offset {
        match kind {
            CheckpointKind::RecoveryPoint => self.recovery_point,
            CheckpointKind::LogStart => self.start_offset,
            CheckpointKind::HighWatermark => self.high_watermark,
            CheckpointKind::FirstDirty => self.first_dirty_offset,
        }
    }
}

fn checkpointed(
    points: &DirectoryCheckpoints,
    kind: CheckpointKind,
    name: &TopicPartition,
) -> Option<Offset> {
    let offsets = match kind {
        CheckpointKind::RecoveryPoint => points.recovery_points.as_ref()?,
        CheckpointKind::LogStart => &points.start_offsets,
        CheckpointKind::HighWatermark => &points.high_watermarks,
        CheckpointKind::FirstDirty => &points.first_dirty_offsets,
    };
    offsets.get(name).copied()
}

fn file_name(kind: CheckpointKind) -> &'static str {
    match kind {
        CheckpointKind::RecoveryPoint => storage::RECOVERY_POINT,
        CheckpointKind::LogStart => storage::LOG_START_OFFSET,
        CheckpointKind::HighWatermark => storage::HIGH_WATERMARK,
        CheckpointKind::FirstDirty => storage::CLEANER_OFFSET,
    }
}

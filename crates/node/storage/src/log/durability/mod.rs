//! What of a log survives a crash. Only a completed flush or a commit of the journal raises these offsets. The other
//! parts of the log say what they have changed, and `Durability` draws the consequences.
//!
//! Invariants:
//! - `recovery_point` <= `synced_offset` <= `flushed_offset()` <= the log end offset.
//! - A flush or a commit that began before a truncation changes nothing when it ends.
//! - The recovery point does not pass `first_uncertain_offset`.
//! - After any crash, the directory has all that the manifest claims.

mod flush;
mod journaling;
mod manifest_file;
mod uncertain;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use platform::File;
use types::Offset;

pub use flush::{FlushPlan, FlushedTo};
pub use journaling::JournaledTo;
pub use uncertain::UNCERTAIN_OFFSET_FILE;
pub(crate) use uncertain::mark_uncertain;
pub(super) use uncertain::read_uncertain_offset;

/// Tells one open log from all others. A partition can get a new log while a flush of its previous log still runs.
/// The ids are only compared for equality, so their values cannot change a simulated run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LogId(u64);

impl LogId {
    fn unique() -> LogId {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        LogId(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

#[derive(Debug)]
pub(super) struct Durability {
    id: LogId,
    /// Records and indexes below this offset are synced, and recovery begins here. It is below the log start offset if
    /// unflushed segments were deleted.
    recovery_point: Offset,
    /// Records below this offset are synced in their segments.
    synced_offset: Offset,
    /// Records below this offset are synced in their segments or in the journal.
    journaled_offset: Offset,
    journal_link: Option<Box<journaling::JournalLink>>,
    manifest: manifest_file::ManifestFile,
    /// The offset from which a crash may have lost records (see `Log::first_uncertain_offset`). While it is set,
    /// recovery begins here.
    first_uncertain_offset: Option<Offset>,
    /// The start offset of a tiered log as of the last flush, which has written it to the epoch checkpoint if necessary.
    flushed_start_offset: Offset,
    /// The snapshots at the base offsets of segments up to this one are synced.
    synced_snapshot_base: Offset,
    last_flush_ms: i64,
    /// The number of truncations so far. It is used to detect a flush that was planned before a truncation, because
    /// such a flush does not cover the records that were appended afterwards.
    truncation_count: u32,
    /// The number of flush plans so far, and the number of the last one that is done.
    plan_count: u64,
    flushed_plan: u64,
    /// Small auxiliary files, such as producer snapshots, that the next flush must sync.
    unsynced_files: Vec<Arc<dyn File>>,
    /// `partition.metadata` was written since the last flush.
    partition_metadata_unsynced: bool,
    /// True if the next flush must sync the parent directory, to make the entry for this log's directory durable.
    parent_directory_unsynced: bool,
    /// True if the previous process crashed, so the small auxiliary files that it wrote next to the segments may not
    /// have been synced.
    previous_files_unsynced: bool,
    /// True if the last flush plan could not cover all records, so another flush is needed (see
    /// `Log::is_flush_incomplete`).
    is_flush_incomplete: bool,
}

impl Durability {
    /// The state while the log is being opened, until `on_recovered`.
    pub(super) fn new(checkpointed: Offset, is_clean: bool, now_ms: i64) -> Durability {
        Durability {
            id: LogId::unique(),
            // After a clean shutdown everything is synced, whatever the checkpoint says.
            recovery_point: if is_clean { Offset(i64::MAX) } else { checkpointed },
            synced_offset: checkpointed,
            journaled_offset: Offset(i64::MIN),
            journal_link: None,
            manifest: Default::default(),
            first_uncertain_offset: None,
            flushed_start_offset: Offset::ZERO,
            synced_snapshot_base: Offset::ZERO,
            last_flush_ms: now_ms,
            truncation_count: 0,
            plan_count: 0,
            flushed_plan: 0,
            unsynced_files: Vec::new(),
            partition_metadata_unsynced: false,
            parent_directory_unsynced: false,
            previous_files_unsynced: !is_clean,
            is_flush_incomplete: false,
        }
    }

    pub(super) fn id(&self) -> LogId {
        self.id
    }

    pub(super) fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    pub(super) fn synced_offset(&self) -> Offset {
        self.synced_offset
    }

    #[inline]
    pub(super) fn flushed_offset(&self) -> Offset {
        self.synced_offset.max(self.journaled_offset)
    }

    pub(super) fn flushed_start_offset(&self) -> Offset {
        self.flushed_start_offset
    }

    pub(super) fn synced_snapshot_base(&self) -> Offset {
        self.synced_snapshot_base
    }

    pub(super) fn truncation_count(&self) -> u32 {
        self.truncation_count
    }

    /// The number of the first flush plan that covers what has been written so far.
    pub(super) fn next_plan(&self) -> u64 {
        self.plan_count + 1
    }

    pub(super) fn is_plan_done(&self, number: u64) -> bool {
        self.flushed_plan >= number
    }

    pub(super) fn is_ordered(&self, end: Offset) -> bool {
        self.recovery_point <= self.synced_offset && self.flushed_offset() <= end
    }

    pub(super) fn sync_with_next_flush(&mut self, file: Arc<dyn File>) {
        self.unsynced_files.push(file);
    }

    pub(super) fn on_topic_id_written(&mut self) {
        self.partition_metadata_unsynced = true;
    }

    /// Called when the log's directory is new or renamed, or its name may not be durable for another reason.
    pub(super) fn on_directory_named(&mut self) {
        self.parent_directory_unsynced = true;
    }

    /// `offsets` are those of the local records.
    pub(super) fn on_recovered(&mut self, offsets: Range<Offset>) {
        let certain_end = self.first_uncertain_offset.unwrap_or(offsets.end);
        self.recovery_point = self.recovery_point.min(certain_end).min(offsets.end);
        self.synced_offset = self.recovery_point.max(offsets.start);
        self.drop_uncertain_offset_outside(offsets);
    }

    pub(super) fn on_snapshots_synced(&mut self, up_to_base: Offset) {
        self.synced_snapshot_base = up_to_base;
    }

    pub(super) fn on_snapshots_removed(&mut self, after_base: Offset) {
        self.synced_snapshot_base = self.synced_snapshot_base.min(after_base);
    }

    /// The recovery point is not raised. Until the renames are synced, a power failure can bring a deleted segment back,
    /// and recovery must then check the part of it that was never flushed.
    pub(super) fn on_first_segment_deleted(&mut self, next_base: Offset) {
        self.synced_offset = self.synced_offset.max(next_base);
    }

    /// Makes `Log::flushed` ignore any flush that is in progress, because that flush does not cover the records appended
    /// after the truncation.
    pub(super) fn begin_truncation(&mut self) {
        self.truncation_count = self.truncation_count.wrapping_add(1);
    }

    /// The last batch now ends at `batches_end`, which is below `end` in a gap.
    pub(super) fn on_truncated(&mut self, batches_end: Offset, end: Offset, active_base: Offset) {
        self.limit_manifest(batches_end, end);
        self.recovery_point = self.recovery_point.min(end);
        self.synced_offset = self.synced_offset.min(end);
        self.journaled_offset = self.journaled_offset.min(end);
        self.on_snapshots_removed(active_base);
    }

    /// Called when the log has lost all records, and starts again at `offset`.
    pub(super) fn on_reset(&mut self, offset: Offset) {
        // The recovery point is not raised, because a power failure may bring the old segments back.
        self.on_truncated(Offset::ZERO, offset, offset);
        self.synced_offset = offset;
        self.journaled_offset = offset;
        self.first_uncertain_offset = None;
        self.flushed_start_offset = Offset::ZERO;
    }
}

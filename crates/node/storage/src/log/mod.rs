//! The log of one replica: its segments, offsets, producers and leader epochs. Only the shard that owns a log uses it.
//!
//! Invariants: `start_offset` <= `end_offset`. There is always a segment. Segments are sorted, and the last one is active.
//!
//! Each directory of this module, except `recovery`, has one part of the log: a type whose state is private to that
//! directory, with its own invariants. The files here append, read, truncate and delete, and tell the parts of it.

mod append;
mod cleaning;
mod deleted_producers;
mod durability;
mod empty_batches;
mod integrity;
mod kept;
mod lookup;
mod open_files;
mod pin;
mod read;
mod recovery;
mod retention;
mod roll;
mod snapshots;
mod swap;
mod tiering;
mod transactions;
mod truncate;

use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use platform::Random;
use types::{LeaderEpoch, Offset, TopicPartition, Uuid};

pub use append::{AppendContext, Appended, FollowerAppended};
pub use cleaning::{Cleanable, CleaningStep};
pub use deleted_producers::decode_deleted_producers;
pub(crate) use durability::mark_uncertain;
pub use durability::{FlushPlan, FlushedTo, JournaledTo, UNCERTAIN_OFFSET_FILE};
pub use empty_batches::FilteredRead;
pub use integrity::{Damage, RepairScope, RepairStep, ScanCheckpoint, Verification, Verify};
pub use kept::{KEPT_DIRECTORY_PREFIX, KeepLimits, Kept, KeptFiles, RemovedKept, Truncation};
pub use lookup::{TimestampAndOffset, first_record_since};
pub use read::Read;
pub(crate) use recovery::find_loss;
pub use recovery::{LogOptions, Loss, Opened};
pub use retention::RetentionResult;
pub use tiering::{SegmentFiles, SegmentSummary, TieredStart};

use self::cleaning::CleaningProgress;
use self::durability::Durability;
use self::integrity::Integrity;
use self::kept::KeptRecords;
use self::tiering::Tiering;
use crate::config::LogConfig;
use crate::error::{Error, Result};
use crate::leader_epochs::{EpochEnd, LeaderEpochs};
use crate::partition_metadata;
use crate::producer::ProducerState;
use crate::segment::{Folder, Segment};

#[derive(Debug)]
pub struct Log {
    folder: Folder,
    partition: TopicPartition,
    topic_id: Option<Uuid>,
    config: Arc<LogConfig>,
    segments: VecDeque<Segment>,
    start_offset: Offset,
    end_offset: Offset,
    durability: Durability,
    integrity: Integrity,
    cleaning: CleaningProgress,
    tiering: Tiering,
    kept: KeptRecords,
    /// Oldest first.
    pins: Vec<pin::Pin>,
    epochs: LeaderEpochs,
    producers: ProducerState,
    /// The time by which producers have last expired, and by which those of a snapshot do. It is 0 at first, because the
    /// wall clock may be wrong.
    producers_expired_ms: i64,
    /// The offset of the snapshot that was loaded last.
    loaded_snapshot: Offset,
    /// The base offsets of the segments that may have a transaction index, so that a fetch skips the others.
    segments_with_aborts: BTreeSet<Offset>,
    /// The offsets of the `.snapshot` files, sorted.
    snapshots: Vec<Offset>,
    /// Files that were renamed to `.deleted`, each with the time at which it is to be removed.
    deleted_files: Vec<(i64, PathBuf)>,
    random: Random,
}

impl Log {
    pub fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    pub fn topic_id(&self) -> Option<Uuid> {
        self.topic_id
    }

    /// Writes `partition.metadata` for a log that has none.
    pub fn set_topic_id(&mut self, topic_id: Uuid) -> Result<()> {
        // Close the returned file at once instead of keeping it for the next flush, because a log without appends would
        // then keep it open forever. The next flush rewrites the file and syncs it.
        partition_metadata::write(&*self.folder.file_system, &self.folder.path, topic_id)?;
        self.topic_id = Some(topic_id);
        self.durability.on_topic_id_written();
        self.folder.names_unsynced.set(true);
        Ok(())
    }

    pub fn directory(&self) -> &Path {
        &self.folder.path
    }

    /// Updates the log's path, and must be called after its directory is renamed. Open files stay open. The next flush
    /// also syncs the rename.
    pub(crate) fn set_directory(&mut self, directory: std::path::PathBuf) {
        self.folder.path = directory;
        self.durability.on_directory_named();
    }

    pub fn config(&self) -> &Arc<LogConfig> {
        &self.config
    }

    /// Replaces the configuration. The new one takes effect at once: a log that is no longer tiered starts with its
    /// local records.
    pub fn set_config(&mut self, config: Arc<LogConfig>) {
        let was_tiered = self.is_tiered();
        self.config = config;
        if was_tiered && !self.is_tiered() {
            self.tiering.forget_remote_records();
            self.set_start_offset(self.first_segment_base());
        }
        if was_tiered != self.is_tiered() {
            // No deletion of a remote segment explains this start.
            self.epochs.require_start();
        }
    }

    /// The first offset that a client can read. In a tiered log it may be in the object store.
    pub fn start_offset(&self) -> Offset {
        self.start_offset
    }

    /// The offset of the next record.
    pub fn end_offset(&self) -> Offset {
        self.end_offset
    }

    /// The offset where recovery begins after a crash. The caller stores it in the recovery point checkpoint.
    pub fn recovery_point(&self) -> Offset {
        self.durability.recovery_point()
    }

    /// The offset below which records survive a crash. A request that waits for a flush checks this offset to see
    /// whether its records are durable.
    pub fn flushed_offset(&self) -> Offset {
        self.durability.flushed_offset()
    }

    /// The offset below which records survive a crash without the journal.
    pub fn synced_offset(&self) -> Offset {
        self.durability.synced_offset()
    }

    /// The base offset of the first segment. A log start offset above this has to be stored in the checkpoint file.
    pub fn first_segment_base(&self) -> Offset {
        self.segments.front().map_or(self.start_offset, |segment| segment.base)
    }

    #[inline]
    pub fn active_segment_base(&self) -> Offset {
        self.segments.back().map_or(self.start_offset, |segment| segment.base)
    }

    /// The total size of all segments in bytes.
    pub fn size(&self) -> u64 {
        self.segments.iter().map(|segment| u64::from(segment.size)).sum()
    }

    pub fn segment_count(&self) -> usize {
        self.segments.len()
    }

    /// How often the log has been truncated since it was opened.
    pub fn truncation_count(&self) -> u32 {
        self.durability.truncation_count()
    }

    pub fn producers(&self) -> &ProducerState {
        &self.producers
    }

    pub fn epochs(&self) -> &LeaderEpochs {
        &self.epochs
    }

    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest()
    }

    /// Begins a leader epoch at the log end offset. Must be called on becoming leader, before anything is appended.
    pub fn begin_epoch(&mut self, epoch: LeaderEpoch) {
        self.epochs.assign(epoch, self.end_offset);
    }

    /// Forgets an epoch that has no record yet. The next batch of a mirror has a lower one, and would replace it together
    /// with the epoch before.
    pub fn drop_empty_epoch(&mut self) {
        self.epochs.truncate_from_end(self.end_offset);
    }

    /// The end offset of an epoch in this log, as OffsetForLeaderEpoch defines it.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> EpochEnd {
        self.epochs.end_offset(epoch, self.end_offset)
    }

    /// Removes producers whose last batch is older than `producer.id.expiration.ms`.
    pub fn expire_producers(&mut self, expiry_ms: i64) {
        self.producers_expired_ms = expiry_ms;
        self.producers.expire(expiry_ms, self.config.producer_id_expiration_ms);
    }

    /// Called after the log was opened. Its snapshot may have producers that have expired since, and whose last batches
    /// the cleaner has removed.
    pub fn expire_loaded_producers(&mut self, expiry_ms: i64) {
        self.producers_expired_ms = expiry_ms;
        self.producers.expire_below(self.loaded_snapshot, expiry_ms, self.config.producer_id_expiration_ms);
    }

    /// Whether a foreign file or peer has brought the offsets so close to their limit that they may have wrapped around.
    /// They have no order then, so assertions must not expect one.
    pub fn may_have_wrapped(&self) -> bool {
        let bases = self.segments.iter().map(|segment| segment.base);
        bases.chain([self.start_offset, self.synced_offset()]).any(|offset| offset.0 > i64::MAX / 2)
    }

    fn has_ordered_offsets(&self) -> bool {
        let is_ordered = self.durability.is_ordered(self.end_offset) && self.start_offset <= self.end_offset;
        is_ordered || self.may_have_wrapped()
    }

    fn active(&mut self) -> &mut Segment {
        self.segments.back_mut().expect("a log has a segment")
    }

    /// Index of the segment that contains the offset, or of the first segment if the offset is below all of them.
    fn segment_of(&self, offset: Offset) -> usize {
        self.segments.partition_point(|segment| segment.base <= offset).saturating_sub(1)
    }

    /// The base offset of the next segment, or the log end offset for the active one.
    fn segment_end(&self, index: usize) -> Offset {
        self.segments.get(index + 1).map_or(self.end_offset, |next| next.base)
    }

    /// Returns a segment together with the log's directory, so that the caller can borrow both at the same time.
    fn segment(&mut self, index: usize) -> Result<(&mut Segment, &Folder)> {
        let folder = &self.folder;
        let none = || Error::unreadable(&folder.path, format!("no segment {index}"));
        Ok((self.segments.get_mut(index).ok_or_else(none)?, folder))
    }

    fn jitter(&mut self) -> i64 {
        let bound = self.config.segment_jitter_ms.min(self.config.segment_ms).max(0);
        self.random.below(bound as u64) as i64
    }
}

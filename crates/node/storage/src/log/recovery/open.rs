//! Opens a log: completes any operations that a crash has interrupted, lists the segments and finds the log end offset.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use platform::{FileSystem, OpenMode, Random};
use types::{LeaderEpoch, Offset, TopicPartition, Uuid};

use super::legacy_segments;
use super::recover::next_offset;
use crate::checkpoint::{self, LEADER_EPOCH};
use crate::config::LogConfig;
use crate::error::{AtPath, Error, Result, list_names};
use crate::leader_epochs::LeaderEpochs;
use crate::log::cleaning::CleaningProgress;
use crate::log::durability::{Durability, UNCERTAIN_OFFSET_FILE};
use crate::log::kept::KeptRecords;
use crate::log::swap::finish_swaps;
use crate::log::{Kept, Log};
use crate::manifest::{ListedSegment, Manifest, Name};
use crate::names::{
    CLEANING_RESTART, LOG, OFFSET_INDEX, SNAPSHOT, TIME_INDEX, TRANSACTION_INDEX, parse_segment_file,
};
use crate::partition_metadata;
use crate::producer::ProducerState;
use crate::segment::{CutOff, Folder, Segment, TransactionIndex};

#[derive(Clone, Debug)]
pub struct LogOptions {
    pub file_system: Arc<dyn FileSystem>,
    /// The partition's directory.
    pub directory: PathBuf,
    pub partition: TopicPartition,
    pub config: Arc<LogConfig>,
    /// The log's topic id, if the caller has already read it.
    pub topic_id: Option<Uuid>,
    /// The log's checkpointed recovery point: 0 if the checkpoint file does not list the log, `None` if that file is
    /// lost.
    pub recovery_point: Option<Offset>,
    /// The checkpointed log start offset, or 0 if the checkpoint file does not list the log.
    pub start_offset: Offset,
    /// True if the last shutdown was clean, so that the log needs no recovery.
    pub clean: bool,
    pub now_ms: i64,
    /// The seed for segment jitter.
    pub seed: u64,
}

/// The amount of data that was scanned and removed when a log was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// Size of the batches whose checksums were verified.
    pub scanned_bytes: u64,
    /// The number of bytes removed: an invalid batch and everything after it.
    pub truncated_bytes: u64,
    /// Number of whole segments that were removed.
    pub removed_segments: usize,
    /// Number of segments that had messages of format 0 or 1, and were rewritten.
    pub converted_segments: usize,
    /// Why such a segment was left as it is.
    pub conversion_error: Option<String>,
    /// The base offsets of the closed segments whose `.log` file is gone or cut off.
    pub missing_segments: Vec<Offset>,

    /// Where the removed bytes are.
    pub kept: Kept,
}

/// The files in a partition's directory, by kind.
#[derive(Default)]
pub(super) struct DirectoryListing {
    pub(super) logs: BTreeSet<Offset>,
    pub(super) offset_indexes: BTreeSet<Offset>,
    pub(super) time_indexes: BTreeSet<Offset>,
    pub(super) transaction_indexes: BTreeSet<Offset>,
    pub(super) snapshots: BTreeSet<Offset>,
    /// True if the directory contains `UNCERTAIN_OFFSET_FILE`, which stores the offset from which a crash may have lost
    /// records.
    pub(super) has_uncertain_offset: bool,
}

impl Log {
    /// Creates a directory with an empty log that starts at `options.start_offset`.
    pub fn create(options: LogOptions, topic_id: Option<Uuid>) -> Result<Log> {
        let directory = &options.directory;
        options.file_system.create_directory_all(directory).at_path(|| directory.clone())?;
        let (mut log, _) = Log::open(options)?;
        if let Some(topic_id) = topic_id.filter(|_| log.topic_id.is_none()) {
            log.set_topic_id(topic_id)?;
        }
        log.durability.on_directory_named();
        Ok(log)
    }

    pub fn open(mut options: LogOptions) -> Result<(Log, Opened)> {
        let folder = Folder::new(Arc::clone(&options.file_system), options.directory.clone());
        let mut names = names(&folder)?;
        if finish_swaps(&folder, &names)? {
            names = self::names(&folder)?;
        }
        let mut opened = Opened::default();
        let had_messages = legacy_segments::convert(&folder, &names, &options, &mut opened)?;
        if had_messages {
            names = self::names(&folder)?;
        }
        let manifest_name = Name::among(&names);
        let mut manifest = Manifest::read(&*folder.file_system, &folder.path, manifest_name)?;
        let is_manifest_unreadable = manifest_name.is_some() && manifest.is_none();
        if had_messages {
            manifest = None;
        }
        if let Some(manifest) = &manifest {
            options.topic_id = manifest.topic_id.or(options.topic_id);
            options.start_offset = options.start_offset.max(manifest.start_offset.min(manifest.name.limit));
        }
        let recovery_point = options.recovery_point.unwrap_or_default();
        let expected_end = match &manifest {
            Some(manifest) => manifest.expected_end(recovery_point),
            None if options.clean => recovery_point,
            // A crash can come between a truncation and its checkpoint.
            None => Offset::ZERO,
        };
        let mut listing = DirectoryListing::of(&names);
        let expected_sizes = listing.add_missing_segments(&folder, manifest.as_ref(), &options)?;
        let stored_epochs = read_epochs(&folder, &names)?;
        let listed_epochs = manifest.as_ref().and_then(|manifest| manifest.epochs.clone());
        let may_be_empty = options.clean && options.config.local_retention.is_none();
        let epochs = listed_epochs
            .or_else(|| stored_epochs.clone())
            .filter(|epochs| may_be_empty || !epochs.is_empty());
        let damaged_epochs = epochs.is_none();

        let mut log =
            Log::new(folder, &options, &names, &listing, LeaderEpochs::new(epochs.unwrap_or_default()))?;
        log.durability.on_manifest_found(
            manifest_name,
            expected_end,
            manifest.as_ref().and_then(|manifest| manifest.lost_end),
        );
        if manifest.is_none() {
            log.durability.remove_manifest(&log.folder)?;
        }
        log.read_segment_sizes(&listing, options.now_ms)?;
        opened.missing_segments = log.mark_cut_off(&expected_sizes);
        if had_messages {
            log.finish_conversion(opened.conversion_error.is_none())?;
        } else if damaged_epochs && (options.clean || recovery_point > log.first_segment_base()) {
            log.rebuild_epochs()?;
        }
        if let Some(manifest) =
            manifest.as_ref().filter(|manifest| manifest.epochs.is_some() && !damaged_epochs)
        {
            log.epochs.confirmed_end = recovery_point.min(manifest.name.limit);
        }
        log.recover(&listing, &options, expected_end, &mut opened)?;
        log.epochs.confirmed_end = Offset::ZERO;
        log.trust_appends();
        for base in &opened.missing_segments {
            log.suspect_segment(*base);
        }
        if log.is_tiered() {
            log.find_tiered_start(damaged_epochs);
        }
        if options.clean {
            log.durability.on_snapshots_synced(log.active_segment_base());
        }
        if let Some(manifest) = &manifest {
            log.restore_small_files(manifest, stored_epochs, &options)?;
        } else if let Some(name) = manifest_name.filter(|_| is_manifest_unreadable && options.clean) {
            log.note_restored_file(&name.file_name(), "its checksum was wrong");
        }
        log.settle_manifest(recovery_point, expected_end, options.clean)?;
        debug_assert!(log.has_ordered_offsets(), "recovery leaves the offsets in order");
        Ok((log, opened))
    }

    /// A log that has yet to read its segments.
    fn new(
        folder: Folder,
        options: &LogOptions,
        names: &[String],
        listing: &DirectoryListing,
        epochs: LeaderEpochs,
    ) -> Result<Log> {
        let has_file = |name: &str| names.iter().any(|file| file == name);
        let topic_id = match options.topic_id {
            None if has_file(partition_metadata::FILE) => {
                partition_metadata::topic_id(&*folder.file_system, &folder.path)?
            }
            known => known,
        };
        let recovery_point = options.recovery_point.unwrap_or_default();
        Ok(Log {
            topic_id,
            folder,
            partition: options.partition.clone(),
            config: Arc::clone(&options.config),
            segments: listing.logs.iter().map(|base| Segment::existing(*base, 0)).collect(),
            start_offset: options.start_offset,
            end_offset: Offset::ZERO,
            durability: Durability::new(recovery_point, options.clean, options.now_ms),
            integrity: Default::default(),
            cleaning: CleaningProgress::new(has_file(CLEANING_RESTART)),
            tiering: Default::default(),
            kept: KeptRecords::among(names),
            pins: Vec::new(),
            epochs,
            producers: ProducerState::default(),
            producers_expired_ms: 0,
            loaded_snapshot: Offset::ZERO,
            segments_with_aborts: listing.transaction_indexes.clone(),
            snapshots: listing.snapshots.iter().copied().collect(),
            deleted_files: Vec::new(),
            random: Random::new(options.seed),
        })
    }

    /// Marks the closed segments that are smaller than expected, and returns their base offsets.
    fn mark_cut_off(&mut self, expected_sizes: &[ListedSegment]) -> Vec<Offset> {
        let mut bases = Vec::new();
        for &ListedSegment { base, size } in expected_sizes {
            let index = self.segment_of(base);
            if self.segments[index].size < size
                && let Some(next) = self.segments.get(index + 1)
            {
                self.segments[index].cut_off = Some(CutOff { size, last_offset: next.base.plus(-1) });
                bases.push(base);
            }
        }
        bases
    }

    /// Reads the sizes of the segments and removes indexes without a `.log` file. Creates the first segment of an
    /// empty log.
    fn read_segment_sizes(&mut self, listing: &DirectoryListing, now_ms: i64) -> Result<()> {
        let folder = &self.folder;
        for segment in &mut self.segments {
            let path = folder.file_path(segment.base, LOG);
            let size = folder.file_system.file_size(&path).at_path(|| path.clone())?;
            segment.size = u32::try_from(size)
                .map_err(|_| Error::unreadable(&path, "a segment larger than 4 GiB is not supported"))?;
            segment.transaction_index =
                TransactionIndex::found(listing.transaction_indexes.contains(&segment.base));
            segment.created_ms = now_ms;
        }
        let orphans = [
            (&listing.offset_indexes, OFFSET_INDEX),
            (&listing.time_indexes, TIME_INDEX),
            (&listing.transaction_indexes, TRANSACTION_INDEX),
        ];
        for (bases, suffix) in orphans {
            for base in bases.difference(&listing.logs) {
                folder.remove(*base, suffix)?;
            }
        }
        if self.segments.is_empty() {
            let base = self.start_offset.max(Offset::ZERO);
            let jitter = self.jitter();
            self.segments.push_back(Segment::create(&self.folder, base, now_ms, jitter)?);
            self.folder.names_unsynced.set(true);
            return Ok(());
        }
        let jitter = self.jitter();
        self.active().jitter_ms = jitter;
        Ok(())
    }
}

impl DirectoryListing {
    fn of(names: &[String]) -> DirectoryListing {
        let mut listing = DirectoryListing::default();
        for name in names {
            listing.has_uncertain_offset |= name == UNCERTAIN_OFFSET_FILE;
            let kinds = [
                (LOG, &mut listing.logs),
                (OFFSET_INDEX, &mut listing.offset_indexes),
                (TIME_INDEX, &mut listing.time_indexes),
                (TRANSACTION_INDEX, &mut listing.transaction_indexes),
                (SNAPSHOT, &mut listing.snapshots),
            ];
            for (suffix, bases) in kinds {
                bases.extend(parse_segment_file(name, suffix));
            }
        }
        listing
    }

    /// Creates an empty file for each segment that is gone, so that readers do not skip its offsets, and the log keeps
    /// its start. Returns the sizes that the segments must have.
    fn add_missing_segments(
        &mut self,
        folder: &Folder,
        manifest: Option<&Manifest>,
        options: &LogOptions,
    ) -> Result<Vec<ListedSegment>> {
        let recovery_point = options.recovery_point.unwrap_or_default();
        let expected: Vec<_> = match manifest {
            Some(manifest) if options.clean => manifest.segments_below(Name::NO_LIMIT).collect(),
            Some(manifest) => manifest.segments_below(manifest.expected_end(recovery_point)).collect(),
            // A crash during compaction can leave the index of a replaced segment behind.
            None if !options.clean && options.config.compact => Vec::new(),
            None => self
                .missing_segments(folder)?
                .into_iter()
                .map(|base| ListedSegment { base, size: u32::MAX })
                .collect(),
        };
        for segment in &expected {
            if self.logs.insert(segment.base) {
                folder.open(segment.base, LOG, OpenMode::CreateOrOpen)?;
                folder.names_unsynced.set(true);
            }
        }
        Ok(expected)
    }

    /// At either end of the log, an index without a segment may come from an interrupted deletion or truncation.
    fn missing_segments(&self, folder: &Folder) -> Result<Vec<Offset>> {
        let mut missing = Vec::new();
        for &base in self.offset_indexes.difference(&self.logs) {
            // The cleaner may have merged the segment into the one before it.
            if let Some(&before) = self.logs.range(..base).next_back()
                && self.logs.last() > Some(&base)
                && next_offset(folder, before, LOG)? <= base
            {
                missing.push(base);
            }
        }
        Ok(missing)
    }
}

/// The names of the files in the log's directory.
pub(super) fn names(folder: &Folder) -> Result<Vec<String>> {
    list_names(&*folder.file_system, &folder.path)
}

/// `None` if the checkpoint is damaged.
fn read_epochs(folder: &Folder, names: &[String]) -> Result<Option<Vec<(LeaderEpoch, Offset)>>> {
    if !names.iter().any(|name| name == LEADER_EPOCH) {
        return Ok(Some(Vec::new()));
    }
    match checkpoint::read_epochs(&*folder.file_system, &folder.path.join(LEADER_EPOCH)) {
        Err(Error::Unreadable { .. }) => Ok(None),
        read => read.map(Some),
    }
}

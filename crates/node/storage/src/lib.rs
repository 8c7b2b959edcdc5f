//! Partition logs on disk, in Kafka's layout: segments, indexes, producer state, recovery, retention, compaction, and the journal.
//!
//! A `LogDirectory` represents one entry of `log.dirs`. It opens `Log`s, which are plain values owned by the caller.
//! All calls are synchronous. Because syncing blocks, a log does not sync its files itself. It returns a `FlushPlan`,
//! and the caller decides which thread runs it.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod checkpoint;
mod cleaner;
mod config;
mod directory;
mod error;
mod journal;
mod leader_epochs;
mod log;
mod manifest;
mod names;
mod partition_metadata;
mod producer;
mod removal;
mod repair;
mod segment;

pub use checkpoint::{
    CLEANER_OFFSET, HIGH_WATERMARK, LEADER_EPOCH, LOG_START_OFFSET, PartitionOffset, RECOVERY_POINT,
    format_epochs, format_offsets, parse_epochs, read_epochs, read_offsets, with_checksum, write_offsets,
};
pub use cleaner::{Cleaning, CleaningOptions, CleaningStatistics};
pub use config::{LogConfig, Retention};
pub use directory::{
    CleanShutdown, DirectoryCheckpoints, LogDirectory, MetaProperties, OpenError, PartitionDirectory,
    partition_directories,
};
pub use error::{AppendError, Error, ReadError, Result, is_disk_full, is_out_of_files};
pub use journal::{Commit, Journal, Replayed};
pub use leader_epochs::{EpochEnd, LeaderEpochs};
pub use log::{
    AppendContext, Appended, Cleanable, CleaningStep, Damage, FilteredRead, FlushPlan, FlushedTo,
    FollowerAppended, JournaledTo, KEPT_DIRECTORY_PREFIX, KeepLimits, Kept, KeptFiles, Log, LogOptions, Loss,
    Opened, Read, RemovedKept, RepairScope, RepairStep, RetentionResult, ScanCheckpoint, SegmentFiles,
    SegmentSummary, TieredStart, TimestampAndOffset, Truncation, UNCERTAIN_OFFSET_FILE, Verification, Verify,
    decode_deleted_producers, first_record_since,
};
pub use names::{DirectoryKind, parse_partition_directory, partition_directory};
pub use producer::{
    BatchMetadata, Checked, CompletedTransaction, Marker, ProducerEntry, ProducerRefusal, ProducerState,
    decode_snapshot, encode_snapshot,
};
pub use removal::Removal;
pub use repair::{Patch, PatchProgress, Rewrite};
pub use segment::{AbortedTransaction, Digests, TailBudget};

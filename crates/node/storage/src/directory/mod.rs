//! One entry of `log.dirs`: its lock, identity, checkpoints, journal and partition directories.

mod clean_shutdown;
mod meta_properties;
mod partitions;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use platform::{FileSystem, Lock, Random};
use types::{Offset, TopicIdPartition, TopicPartition, Uuid};

pub use clean_shutdown::CleanShutdown;
pub use meta_properties::MetaProperties;
pub use partitions::{PartitionDirectory, partition_directories};

use crate::checkpoint::{
    self, CLEANER_OFFSET, HIGH_WATERMARK, LOG_START_OFFSET, PartitionOffset, RECOVERY_POINT, with_checksum,
};
use crate::error::{AtPath, Error, Result};
use crate::journal::{self, Journal, Replayed};
use crate::names::DirectoryKind;

const LOCK: &str = ".lock";
/// The journal takes at most this part of its volume, because deleting topics does not free its space.
const JOURNALS_PER_VOLUME: u64 = 20;

/// Why a log directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("Failed to acquire lock on file .lock in {}. A Kafka instance in another process or thread is using this directory.", path.display())]
    Locked { path: PathBuf },
    /// The directory cannot be created or locked. It is not formatted, so it holds no records.
    #[error("{error}; the directory is not formatted yet")]
    NotFormatted { error: Error },
    /// An error that concerns only this directory. The node can still use its other log directories.
    #[error(transparent)]
    Storage(#[from] Error),
}

/// The offsets in a directory's checkpoint files. A partition without an entry has the recovery point 0 and the start
/// offset 0.
#[derive(Clone, Debug, Default)]
pub struct DirectoryCheckpoints {
    /// The checkpointed recovery points. `None` if their file is missing, empty or damaged, in which case it is unknown
    /// which records are synced.
    pub recovery_points: Option<BTreeMap<TopicPartition, Offset>>,
    pub start_offsets: BTreeMap<TopicPartition, Offset>,
    pub high_watermarks: BTreeMap<TopicPartition, Offset>,
    pub first_dirty_offsets: BTreeMap<TopicPartition, Offset>,
    /// Errors of checkpoint files that could not be parsed, which the caller logs as warnings.
    pub unreadable: Vec<String>,
}

impl DirectoryCheckpoints {
    /// The partition's checkpointed recovery point: 0 if it is not listed, `None` if the file is missing, empty or
    /// damaged.
    pub fn recovery_point(&self, partition: &TopicPartition) -> Option<Offset> {
        let points = self.recovery_points.as_ref()?;
        Some(points.get(partition).copied().unwrap_or(Offset::ZERO))
    }
}

/// A log directory in use. It stays locked as long as this value exists.
#[derive(Debug)]
pub struct LogDirectory {
    file_system: Arc<dyn FileSystem>,
    path: PathBuf,
    meta: Option<MetaProperties>,
    journal: OnceLock<Option<Arc<Journal>>>,
    #[expect(dead_code, reason = "held, not read")]
    lock: Box<dyn Lock>,
}

impl LogDirectory {
    /// Reads `meta.properties`, creates the directory if it is missing, and locks it.
    pub fn open(
        file_system: Arc<dyn FileSystem>,
        path: &Path,
    ) -> std::result::Result<LogDirectory, OpenError> {
        let meta = MetaProperties::read(&*file_system, path)?;
        let lock = lock(&*file_system, path).map_err(|error| match (error, &meta) {
            (OpenError::Storage(error), None) => OpenError::NotFormatted { error },
            (error, _) => error,
        })?;
        Ok(LogDirectory { file_system, path: path.to_owned(), meta, journal: OnceLock::new(), lock })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The content of `meta.properties`, or `None` if the directory is not formatted.
    pub fn meta(&self) -> Option<&MetaProperties> {
        self.meta.as_ref()
    }

    /// The directory's id, or `Uuid::ZERO` if it has none.
    pub fn id(&self) -> Uuid {
        self.meta.as_ref().and_then(|meta| meta.directory_id).unwrap_or(Uuid::ZERO)
    }

    pub fn write_meta(&mut self, meta: MetaProperties) -> Result<()> {
        meta.write(&*self.file_system, &self.path)?;
        self.meta = Some(meta);
        Ok(())
    }

    /// Completes the segments from the journal of a crashed process, and removes it. Must be called before any log is
    /// opened.
    pub fn replay_journal(&self) -> Result<Replayed> {
        journal::replay(&*self.file_system, &self.path, || {
            let mut logs = journal::Logs::new();
            for log in self.partitions()? {
                if let (DirectoryKind::Current, Some(topic_id)) = (log.kind, log.topic_id) {
                    let id = TopicIdPartition { topic_id, partition: log.partition.partition };
                    logs.insert(id, (log.partition, log.path));
                }
            }
            Ok(logs)
        })
    }

    /// The journal, whose size the first call decides. `None` if that size is too small for one.
    pub fn journal(&self, bytes_max: u64, random: &mut Random) -> Option<&Arc<Journal>> {
        let create = || {
            let volume_bytes = self.space().map_or(u64::MAX, |(total, _)| total);
            let bytes = bytes_max.min(volume_bytes / JOURNALS_PER_VOLUME);
            Journal::new(Arc::clone(&self.file_system), self.path.clone(), bytes, random).map(Arc::new)
        };
        self.journal.get_or_init(create).as_ref()
    }

    /// Removes the journal. Must be called when all logs are closed, before `write_clean_shutdown`.
    pub fn close_journal(&self) -> Result<()> {
        self.used_journal().map_or(Ok(()), |journal| journal.close())
    }

    /// The journal, if a log has asked for it.
    pub fn used_journal(&self) -> Option<&Arc<Journal>> {
        self.journal.get()?.as_ref()
    }

    /// Reads and removes the clean shutdown file. `None` if the last shutdown was not clean. Must be called only once,
    /// before any log is opened.
    pub fn take_clean_shutdown(&self) -> Result<Option<CleanShutdown>> {
        clean_shutdown::take(&*self.file_system, &self.path)
    }

    /// Marks a clean shutdown. Must be called last, when all logs are closed and the checkpoints are written.
    pub fn write_clean_shutdown(&self, broker_epoch: i64) -> Result<()> {
        clean_shutdown::write(&*self.file_system, &self.path, broker_epoch)
    }

    /// Total and usable bytes of the volume.
    pub fn space(&self) -> Result<(u64, u64)> {
        self.file_system.space(&self.path).at_path(|| self.path.clone())
    }

    pub fn read_checkpoints(&self) -> Result<DirectoryCheckpoints> {
        let mut points = DirectoryCheckpoints::default();
        let mut read = |name: &str| -> Result<Option<BTreeMap<TopicPartition, Offset>>> {
            match checkpoint::read_offsets(&*self.file_system, &self.path.join(name)) {
                Ok(entries) => {
                    Ok(Some(entries.into_iter().map(|entry| (entry.partition, entry.offset)).collect()))
                }
                Err(error @ Error::Unreadable { .. }) => {
                    // Kafka's cleaner can keep an outdated checksum, and without that file logs are only cleaned again.
                    if name != CLEANER_OFFSET {
                        points.unreadable.push(error.to_string());
                    }
                    Ok(None)
                }
                Err(error) => Err(error),
            }
        };
        let (recovery, start, high) = (read(RECOVERY_POINT)?, read(LOG_START_OFFSET)?, read(HIGH_WATERMARK)?);
        points.first_dirty_offsets = read(CLEANER_OFFSET)?.unwrap_or_default();
        let size = self.file_system.file_size(&self.path.join(RECOVERY_POINT)).unwrap_or(0);
        points.recovery_points = recovery.filter(|_| size > 0);
        points.start_offsets = start.unwrap_or_default();
        points.high_watermarks = high.unwrap_or_default();
        Ok(points)
    }

    /// Writes the recovery points of all partitions. This method, `write_start_offsets` and `write_high_watermarks`
    /// block for a sync, so they must be called on a disk worker.
    pub fn write_recovery_points(&self, entries: &[PartitionOffset]) -> Result<()> {
        checkpoint::write_offsets(
            &*self.file_system,
            &self.path.join(RECOVERY_POINT),
            &with_checksum(entries),
        )
    }

    /// Writes the start offsets of the partitions that start above the base offset of their first segment.
    pub fn write_start_offsets(&self, entries: &[PartitionOffset]) -> Result<()> {
        checkpoint::write_offsets(
            &*self.file_system,
            &self.path.join(LOG_START_OFFSET),
            &with_checksum(entries),
        )
    }

    pub fn write_first_dirty_offsets(&self, entries: &[PartitionOffset]) -> Result<()> {
        checkpoint::write_offsets(
            &*self.file_system,
            &self.path.join(CLEANER_OFFSET),
            &with_checksum(entries),
        )
    }

    pub fn write_high_watermarks(&self, entries: &[PartitionOffset]) -> Result<()> {
        checkpoint::write_offsets(
            &*self.file_system,
            &self.path.join(HIGH_WATERMARK),
            &with_checksum(entries),
        )
    }
}

fn lock(file_system: &dyn FileSystem, path: &Path) -> std::result::Result<Box<dyn Lock>, OpenError> {
    file_system.create_directory_all(path).at_path(|| path.to_owned())?;
    match file_system.lock(&path.join(LOCK)) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
            Err(OpenError::Locked { path: path.to_owned() })
        }
        locked => Ok(locked.at_path(|| path.join(LOCK))?),
    }
}

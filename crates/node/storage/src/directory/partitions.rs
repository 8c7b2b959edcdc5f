//! The partition directories of a log directory: listing, opening, creating, renaming and removing them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use platform::FileSystem;
use types::{Offset, TopicPartition, Uuid};

use super::LogDirectory;
use crate::config::LogConfig;
use crate::error::{AtPath, Error, Result, had_resources};
use crate::log::{FlushPlan, Log, LogOptions, Loss, Opened, find_loss, mark_uncertain};
use crate::names::{DirectoryKind, parse_partition_directory, partition_directory};
use crate::partition_metadata;
use crate::removal::{self, Removal};
use crate::segment::Folder;

/// A partition directory whose log is not open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDirectory {
    pub partition: TopicPartition,
    pub kind: DirectoryKind,
    /// The topic id in the manifest or in `partition.metadata`. `None` if there is neither, or if the directory is stray or marked
    /// for deletion.
    pub topic_id: Option<Uuid>,
    pub path: PathBuf,
}

/// `LogDirectory::partitions`, for a reader that does not hold the lock of the log directory.
pub fn partition_directories(
    file_system: &dyn FileSystem,
    directory: &Path,
) -> Result<Vec<PartitionDirectory>> {
    let mut found = Vec::new();
    for entry in file_system.read_directory(directory).at_path(|| directory.to_owned())? {
        let Some((partition, kind)) = parse_partition_directory(&entry.name) else { continue };
        if !entry.is_directory || &*partition.topic == "__cluster_metadata" {
            continue;
        }
        let path = directory.join(&entry.name);
        let topic_id = match kind {
            DirectoryKind::Current | DirectoryKind::Future => {
                partition_metadata::topic_id(file_system, &path)?
            }
            _ => None,
        };
        found.push(PartitionDirectory { partition, kind, topic_id, path });
    }
    Ok(found)
}

impl LogDirectory {
    /// Lists all partition directories except `__cluster_metadata`, which belongs to the quorum.
    pub fn partitions(&self) -> Result<Vec<PartitionDirectory>> {
        partition_directories(&*self.file_system, &self.path)
    }

    /// Writes an empty recovery point checkpoint to replace one that was lost in an unclean shutdown. Before that, each
    /// log is marked as uncertain from its start (see `Log::first_uncertain_offset`). Without that mark, recovery after
    /// another crash would trust the new checkpoint. It would then mistake gaps left by compaction for lost records,
    /// and remove the good records after them. If the disk is full, the checkpoint is not written.
    pub fn reset_recovery_points(&self, partitions: &[PartitionDirectory]) -> Result<()> {
        let marked = partitions.iter().try_for_each(|found| mark_uncertain(&*self.file_system, &found.path));
        if had_resources(marked)? {
            if !partitions.is_empty() {
                self.sync_everything()?;
            }
            had_resources(self.write_recovery_points(&[]))?;
        }
        Ok(())
    }

    /// The path of a partition's current log, which need not exist.
    pub fn partition_path(&self, partition: &TopicPartition) -> PathBuf {
        self.path.join(partition_directory(partition, DirectoryKind::Current, Uuid::ZERO))
    }

    /// Options for a log that starts at offset 0.
    pub fn log_options(&self, partition: &TopicPartition, config: Arc<LogConfig>, now_ms: i64) -> LogOptions {
        LogOptions {
            file_system: Arc::clone(&self.file_system),
            directory: self.partition_path(partition),
            partition: partition.clone(),
            config,
            topic_id: None,
            recovery_point: Some(Offset::ZERO),
            start_offset: Offset::ZERO,
            clean: false,
            now_ms,
            seed: now_ms as u64 ^ u64::from(partition.partition.unsigned_abs()).rotate_left(32),
        }
    }

    /// What a cleanly closed log has lost since. It is not changed.
    pub fn find_loss(
        &self,
        found: &PartitionDirectory,
        points: &super::DirectoryCheckpoints,
    ) -> Result<Option<Loss>> {
        let folder = Folder::new(Arc::clone(&self.file_system), found.path.clone());
        let start_offset = points.start_offsets.get(&found.partition).copied().unwrap_or_default();
        find_loss(&folder, start_offset, points.recovery_point(&found.partition).unwrap_or_default())
    }

    /// Opens the log of a directory that `partitions` returned. Can be called from several threads at once.
    pub fn open_log(
        &self,
        found: &PartitionDirectory,
        config: Arc<LogConfig>,
        points: &super::DirectoryCheckpoints,
        clean: bool,
        now_ms: i64,
    ) -> Result<(Log, Opened)> {
        let partition = &found.partition;
        let start_offset = points.start_offsets.get(partition).copied();
        let options = LogOptions {
            recovery_point: points.recovery_point(partition),
            start_offset: start_offset.unwrap_or(Offset::ZERO),
            clean,
            topic_id: found.topic_id,
            ..self.log_options(partition, config, now_ms)
        };
        let (mut log, opened) = Log::open(options)?;
        if start_offset.is_none() {
            log.set_start_unrecorded();
        }
        log.set_first_dirty_offset(points.first_dirty_offsets.get(partition).copied().unwrap_or_default());
        Ok((log, opened))
    }

    /// Creates a log. Fails if the directory exists and belongs to another topic, or has records but no topic id.
    pub fn create_log(
        &self,
        partition: &TopicPartition,
        topic_id: Option<Uuid>,
        config: Arc<LogConfig>,
        now_ms: i64,
    ) -> Result<Log> {
        let path = self.partition_path(partition);
        if topic_id.is_some() && self.file_system.exists(&path) {
            let found = partition_metadata::topic_id(&*self.file_system, &path)?;
            let is_free = match found {
                Some(_) => found == topic_id,
                None => !self.has_records(&path)?,
            };
            if !is_free {
                let whose = found.map_or("an unknown topic".to_owned(), |id| format!("topic {id}"));
                return Err(Error::unreadable(&path, format!("the directory belongs to {whose}")));
            }
        }
        self.create(self.log_options(partition, config, now_ms), topic_id)
    }

    fn create(&self, options: LogOptions, topic_id: Option<Uuid>) -> Result<Log> {
        let mut log = Log::create(options, None)?;
        // A replay looks only at logs with a topic id, so the link file comes first.
        if self.used_journal().is_some() {
            log.begin_empty_link()?;
        }
        if let (None, Some(topic_id)) = (log.topic_id(), topic_id) {
            log.set_topic_id(topic_id)?;
        }
        Ok(log)
    }

    /// Creates the future log of a replica that moves here from another log directory.
    pub fn create_future_log(
        &self,
        partition: &TopicPartition,
        topic_id: Uuid,
        config: Arc<LogConfig>,
        unique: Uuid,
        now_ms: i64,
    ) -> Result<Log> {
        let directory = self.path.join(partition_directory(partition, DirectoryKind::Future, unique));
        let options = LogOptions { directory, ..self.log_options(partition, config, now_ms) };
        self.create(options, Some(topic_id))
    }

    /// Opens the future log of a replica whose move to this log directory was interrupted by a shutdown.
    pub fn open_future_log(
        &self,
        found: &PartitionDirectory,
        config: Arc<LogConfig>,
        now_ms: i64,
    ) -> Result<Log> {
        let options = LogOptions {
            directory: found.path.clone(),
            ..self.log_options(&found.partition, config, now_ms)
        };
        Log::open(options).map(|(log, _)| log)
    }

    /// Makes a replica's directory name available. If a crash has left behind a directory with that name, the directory
    /// is renamed for deletion and its new path is returned. Fails if the directory belongs to another topic.
    pub fn move_leftover_aside(
        &self,
        partition: &TopicPartition,
        topic_id: Uuid,
        unique: Uuid,
    ) -> Result<Option<PathBuf>> {
        let path = self.partition_path(partition);
        if !self.file_system.exists(&path) {
            return Ok(None);
        }
        match partition_metadata::topic_id(&*self.file_system, &path)? {
            Some(id) if id != topic_id => {
                Err(Error::unreadable(&path, format!("the directory belongs to topic {id}")))
            }
            _ => self.rename(partition, &path, DirectoryKind::Delete, unique).map(Some),
        }
    }

    /// Like `move_leftover_aside`, but only moves a directory that has neither records nor a topic id. Such a directory
    /// is left behind if the power fails right after it was created. Any other directory is left alone, and `None` is
    /// returned.
    pub fn move_empty_leftover_aside(
        &self,
        partition: &TopicPartition,
        unique: Uuid,
    ) -> Result<Option<PathBuf>> {
        let path = self.partition_path(partition);
        let is_unused = self.file_system.exists(&path)
            && partition_metadata::topic_id(&*self.file_system, &path)?.is_none()
            && !self.has_records(&path)?;
        match is_unused {
            true => self.rename(partition, &path, DirectoryKind::Delete, unique).map(Some),
            false => Ok(None),
        }
    }

    /// Promotes a complete future log to be the replica's current log, by renaming its directory to the replica's
    /// regular directory name. That name must not be in use.
    pub fn promote(&self, log: &mut Log) -> Result<()> {
        let to = self.partition_path(log.partition());
        let from = log.directory().to_owned();
        self.file_system.rename(&from, &to).at_path(|| from)?;
        log.set_directory(to);
        Ok(())
    }

    /// Makes a future log that is not open the partition's current log, as `promote` does for an open one. Returns the
    /// renamed directory.
    pub fn promote_future_directory(&self, found: &PartitionDirectory) -> Result<PartitionDirectory> {
        let path = self.partition_path(&found.partition);
        self.file_system.rename(&found.path, &path).at_path(|| found.path.clone())?;
        Ok(PartitionDirectory { path, kind: DirectoryKind::Current, ..found.clone() })
    }

    /// True if the partition directory has records. Its log must not be open.
    pub fn has_records(&self, path: &Path) -> Result<bool> {
        partition_metadata::has_records(&*self.file_system, path)
    }

    /// Closes a log and renames its directory, so that the partition's name is free. `kind` says whether the directory
    /// is to be deleted or is stray. `unique` makes the new name differ from earlier ones. Slices that readers hold
    /// stay valid.
    pub fn rename_partition(&self, log: Log, kind: DirectoryKind, unique: Uuid) -> Result<PathBuf> {
        let (partition, from) = (log.partition().clone(), log.directory().to_owned());
        log.close_and_rename(|| self.rename(&partition, &from, kind, unique))
    }

    /// As `rename_partition`, for a log that is not open.
    pub fn rename_directory(
        &self,
        directory: &PartitionDirectory,
        kind: DirectoryKind,
        unique: Uuid,
    ) -> Result<PathBuf> {
        self.rename(&directory.partition, &directory.path, kind, unique)
    }

    fn rename(
        &self,
        partition: &TopicPartition,
        from: &Path,
        kind: DirectoryKind,
        unique: Uuid,
    ) -> Result<PathBuf> {
        let to = self.path.join(partition_directory(partition, kind, unique));
        self.file_system.rename(from, &to).at_path(|| from.to_owned())?;
        Ok(to)
    }

    /// Removes a directory that was renamed for deletion, and all its files.
    pub fn remove_directory(&self, path: &Path) -> Result<Removal> {
        removal::remove_directory_at_once(&*self.file_system, path)
    }

    /// As `remove_directory`, but does not wait until the space is free. `overdue_ms` is the time since the removal became
    /// due.
    pub fn discard_directory(&self, path: &Path, overdue_ms: i64) -> Result<Removal> {
        removal::remove_directory(&*self.file_system, path, overdue_ms)
    }

    /// Runs the flush plan of one of this directory's logs.
    pub fn sync(&self, plan: &FlushPlan) -> Result<()> {
        plan.run(&*self.file_system)
    }

    /// Whether `sync_everything` takes one call. Otherwise it is better to sync the changed logs.
    pub fn can_sync_volume(&self) -> bool {
        self.file_system.can_sync_volume(&self.path)
    }

    /// Syncs all files and directory entries under this log directory. An error means that the log directory has
    /// failed, and the sync is not retried.
    pub fn sync_everything(&self) -> Result<()> {
        let failed = |error| Error::DirectoryFailed { path: self.path.clone(), error };
        self.file_system.sync_everything(&self.path).map_err(failed)
    }

    /// Syncs the directory itself, which makes renamed and newly created partition directories durable.
    pub fn sync_names(&self) -> Result<()> {
        self.file_system.sync_directory(&self.path).at_path(|| self.path.clone())
    }
}

//! Fills the empty directories of a node, so that an interruption loses only the logs that were being written.
//!
//! Each directory first gets a file with the new cluster id. A log is written under a temporary name, and is renamed
//! when it is synced. The caller formats the directories last, and no node starts before that.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use metadata::configs::Properties;
use platform::FileSystem;
use storage::{LogDirectory, LogOptions, MetaProperties, PartitionOffset};
use types::Offset;

use super::log::restore_log;
use super::{Plan, PlannedPartition};
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::repository::Repository;
use crate::verify::PARALLEL_PARTITIONS;

const MARKER: &str = "barnabas-restore";
const STAGING: &str = "barnabas-restore-logs";

/// What the directories hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    Empty,
    /// The same restore was interrupted.
    Interrupted,
    Restored,
}

pub struct Directories {
    pub file_system: Arc<dyn FileSystem>,
    /// `log.dirs`, and `metadata.log.dir` if it is none of them.
    pub all: Vec<PathBuf>,
    pub for_logs: Vec<PathBuf>,
    pub node_id: i32,
    pub node_properties: Properties,
}

fn at(path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| Error::Disk(format!("{}: {error}", path.display()))
}

impl Directories {
    /// Changes nothing. Refuses directories with other data: a restore never deletes what it has not written.
    pub fn inspect(&self, plan: &Plan) -> Result<Found> {
        let found = self.all.iter().map(|path| self.inspect_one(path, plan)).collect::<Result<Vec<_>>>()?;
        if found.iter().all(|one| *one == found[0]) {
            return Ok(found[0]);
        }
        let lacks_marker = |path: &&PathBuf| !self.file_system.exists(&path.join(MARKER));
        if found.contains(&Found::Restored)
            && let Some(path) = self.all.iter().find(lacks_marker)
        {
            // The node may have run since, and a new disk must be filled from other replicas.
            return Err(Error::Refused(format!(
                "this node is restored already, but not all of its directories are. To restore it again, empty all of \
                 them, also {}",
                path.display()
            )));
        }
        Ok(Found::Interrupted)
    }

    fn inspect_one(&self, path: &Path, plan: &Plan) -> Result<Found> {
        let file_system = &*self.file_system;
        if !file_system.exists(path) {
            return Ok(Found::Empty);
        }
        let refuse = |what: &str| {
            let path = path.display();
            Err(Error::Refused(format!(
                "{path} {what}. A restore needs empty directories, and deletes nothing itself"
            )))
        };
        if let Some(meta) = MetaProperties::read(file_system, path)? {
            let is_ours = meta.cluster_id == plan.cluster_id && meta.node_id.0 == self.node_id;
            return if is_ours { Ok(Found::Restored) } else { refuse("belongs to another cluster or node") };
        }
        if file_system.exists(&path.join(MARKER)) {
            let marker = file_system.read(&path.join(MARKER)).map_err(at(path))?;
            if marker == self.marker(plan, path) {
                return Ok(Found::Interrupted);
            }
            // Without --backup, the same command means another backup as soon as the original has made one.
            let marker = String::from_utf8_lossy(&marker);
            let number = marker.lines().find_map(|line| line.strip_prefix("backup=")?.parse::<u64>().ok());
            return match number.filter(|number| *number != plan.manifest.summary.number) {
                Some(number) => refuse(&format!(
                    "has an unfinished restore of another backup, which --backup {number} continues"
                )),
                None => refuse("has an unfinished restore with other options or log.dirs"),
            };
        }
        let is_harmless = |name: &str| name == ".lock" || name.starts_with(MARKER);
        let entries = file_system.read_directory(path).map_err(at(path))?;
        if entries.iter().all(|entry| is_harmless(&entry.name)) {
            Ok(Found::Empty)
        } else {
            refuse("is not empty")
        }
    }

    fn marker(&self, plan: &Plan, path: &Path) -> Vec<u8> {
        let backup = plan.manifest.summary.number;
        let directories = self.for_logs.len();
        // The position decides which logs a directory gets. In another order, some would be written twice.
        let position = self.for_logs.iter().position(|one| one == path).map_or(0, |index| index + 1);
        format!(
            "backup={backup}\ncluster.id={}\nnode.id={}\nlog.dirs={position}/{directories}\n",
            plan.cluster_id, self.node_id
        )
        .into()
    }

    /// The replicas of this node in each of `for_logs`.
    pub fn replicas<'a>(&self, plan: &'a Plan) -> Vec<Vec<&'a PlannedPartition>> {
        let mut own: Vec<_> =
            plan.partitions.values().filter(|one| one.replicas.contains(&self.node_id)).collect();
        own.sort_by_cached_key(|planned| std::cmp::Reverse(planned.bytes()));
        let mut spread = vec![(0, Vec::new()); self.for_logs.len()];
        for planned in own {
            if let Some((bytes, replicas)) = spread.iter_mut().min_by_key(|(bytes, all)| (*bytes, all.len()))
            {
                *bytes += planned.bytes();
                replicas.push(planned);
            }
        }
        spread.into_iter().map(|(_, replicas)| replicas).collect()
    }

    /// Writes the logs, and then calls `format` while it still holds the locks. `progress` gets numbers of bytes.
    pub async fn restore<B: Bucket>(
        &self,
        repository: &Repository<B>,
        plan: &Plan,
        progress: &dyn Fn(u64),
        format: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let mut locked = BTreeMap::new();
        for path in &self.all {
            let directory = LogDirectory::open(Arc::clone(&self.file_system), path);
            locked.insert(path, directory.map_err(|error| Error::Disk(error.to_string()))?);
        }
        if self.inspect(plan)? != Found::Restored {
            for path in &self.all {
                self.file_system
                    .write_atomically(&path.join(MARKER), &self.marker(plan, path))
                    .map_err(at(path))?;
            }
            for (path, replicas) in self.for_logs.iter().zip(self.replicas(plan)) {
                self.restore_logs(repository, plan, &locked[path], &replicas, progress).await?;
            }
            format()?;
        }
        for marker in
            self.all.iter().map(|path| path.join(MARKER)).filter(|path| self.file_system.exists(path))
        {
            self.file_system.remove_file(&marker).map_err(at(&marker))?;
        }
        Ok(())
    }

    async fn restore_logs<B: Bucket>(
        &self,
        repository: &Repository<B>,
        plan: &Plan,
        directory: &LogDirectory,
        replicas: &[&PlannedPartition],
        progress: &dyn Fn(u64),
    ) -> Result<()> {
        let staging = directory.path().join(STAGING);
        if self.file_system.exists(&staging) {
            self.file_system.remove_directory_all(&staging).map_err(at(&staging))?;
        }
        self.file_system.create_directory_all(&staging).map_err(at(&staging))?;
        let logs = stream::iter(replicas)
            .map(|planned| self.restore_one(repository, plan, directory, planned, progress));
        let ends: Vec<PartitionOffset> = logs.buffer_unordered(PARALLEL_PARTITIONS).try_collect().await?;
        self.file_system.remove_directory_all(&staging).map_err(at(&staging))?;
        let start = |planned: &&PlannedPartition| PartitionOffset {
            partition: planned.name.clone(),
            offset: Offset(planned.copy.start_offset),
        };
        directory.write_start_offsets(&replicas.iter().map(start).collect::<Vec<_>>())?;
        directory.write_recovery_points(&ends)?;
        directory.write_high_watermarks(&ends)?;
        // The first start then reads no log.
        Ok(directory.write_clean_shutdown(-1)?)
    }

    /// Returns the log end offset.
    async fn restore_one<B: Bucket>(
        &self,
        repository: &Repository<B>,
        plan: &Plan,
        directory: &LogDirectory,
        planned: &PlannedPartition,
        progress: &dyn Fn(u64),
    ) -> Result<PartitionOffset> {
        let config = Arc::new(plan.log_config(&planned.name.topic, &self.node_properties));
        // With the time of the backup, all replicas get the same abort markers.
        let options = directory.log_options(&planned.name, config, plan.manifest.summary.time_ms);
        let path = options.directory.clone();
        let log = if self.file_system.exists(&path) {
            progress(planned.bytes());
            let start_offset = Offset(planned.copy.start_offset);
            storage::Log::open(LogOptions { clean: true, start_offset, ..options })?.0
        } else {
            let temporary = directory.path().join(STAGING).join(planned.name.to_string());
            let options = LogOptions { directory: temporary.clone(), ..options };
            let log = restore_log(repository, plan, planned, options, progress).await?;
            self.file_system.rename(&temporary, &path).map_err(at(&path))?;
            log
        };
        Ok(PartitionOffset { partition: planned.name.clone(), offset: log.end_offset() })
    }
}

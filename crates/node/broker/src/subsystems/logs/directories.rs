//! A node's log directories, which all its shards share, and the logs found in them at startup.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use actor::event::{DirectoryIndex, ShardId};
use platform::FileSystem;
use storage::{
    DirectoryCheckpoints, DirectoryKind, LogDirectory, Loss, OpenError, PartitionDirectory, Removal, Replayed,
};
use types::{Offset, TopicIdPartition, TopicPartition, Uuid};

use crate::cluster::shard_of;

/// An entry of `log.dirs` and its state after the last shutdown.
#[derive(Debug)]
pub struct StartedDirectory {
    pub directory: LogDirectory,
    pub points: DirectoryCheckpoints,
    /// True after a clean shutdown: logs are opened without a scan.
    pub clean: bool,
    /// The broker epoch at the last clean shutdown (KIP-966), or -1 if it is unknown.
    pub previous_broker_epoch: i64,
    /// A warning for each log that has lost records while the node was down.
    pub losses: Vec<String>,
    pub replayed: Replayed,
    /// The directories of deleted partitions that could not be removed yet, because another program has a file open.
    pub unremoved: Vec<PathBuf>,
}

/// All log directories that were available at startup, in the order of `NodeConfig::log_directories`. Shared by the
/// actors and never changed.
#[derive(Debug, Default)]
pub struct Directories(pub Vec<StartedDirectory>);

/// A log directory that is unavailable at startup. Its replicas are offline, and the node runs with the remaining
/// directories.
#[derive(Debug)]
pub struct LostDirectory {
    pub path: PathBuf,
    pub error: storage::Error,
}

/// A log directory and the logs that were found in it.
#[derive(Debug)]
pub struct Start {
    pub started: StartedDirectory,
    found: Vec<PartitionDirectory>,
    /// The recovery points of the logs that must still exist and reach them.
    expected: BTreeMap<TopicPartition, Offset>,
}

/// A log found on disk at startup. It is handed to the shard that owns its partition.
#[derive(Clone, Debug)]
pub struct FoundLog {
    /// The topic id is zero if the file that stores it was lost in a crash. This can only happen if no record of the
    /// log had been flushed yet.
    pub id: TopicIdPartition,
    pub directory: DirectoryIndex,
    pub found: PartitionDirectory,
    /// Whether a clean shutdown has closed the log, so that it needs no recovery. A clean shutdown promises nothing
    /// about a future log, which may lack its producer snapshot.
    pub is_clean: bool,
}

/// Opens and locks the log directories. Fails if another process is using one of them. A directory with any other
/// problem is returned as a `LostDirectory`.
pub fn open_directories(
    file_system: &Arc<dyn FileSystem>,
    paths: &[PathBuf],
) -> Result<(Vec<LogDirectory>, Vec<LostDirectory>), OpenError> {
    let (mut opened, mut lost) = (Vec::new(), Vec::new());
    for path in paths {
        match LogDirectory::open(Arc::clone(file_system), path) {
            Ok(directory) => opened.push(directory),
            Err(OpenError::Storage(error)) => lost.push(LostDirectory { path: path.clone(), error }),
            Err(error) => return Err(error),
        }
    }
    Ok((opened, lost))
}

/// Reads the checkpoint files and finds the logs.
pub fn start_directories(directories: Vec<LogDirectory>) -> (Vec<Start>, Vec<LostDirectory>) {
    let (mut starts, mut lost) = (Vec::new(), Vec::new());
    for directory in directories {
        let path = directory.path().to_owned();
        match Start::of(directory) {
            Ok(start) => starts.push(start),
            Err(error) => lost.push(LostDirectory { path, error }),
        }
    }
    (starts, lost)
}

impl Start {
    /// Reads the checkpoint files, replays the journal and finds the logs. Also removes the directories of deleted
    /// partitions, and removes the clean-shutdown file so that a later crash can be detected.
    fn of(directory: LogDirectory) -> storage::Result<Start> {
        let points = directory.read_checkpoints()?;
        let stop = directory.take_clean_shutdown()?;
        let previous_broker_epoch = stop.as_ref().map_or(-1, |stop| stop.broker_epoch);
        let mut all = Vec::new();
        let mut unremoved = Vec::new();
        let partitions = directory.partitions()?;
        if points.recovery_points.is_none() && stop.is_none() {
            directory.reset_recovery_points(&partitions)?;
        }
        let mut expected = points.recovery_points.clone().unwrap_or_default();
        expected.retain(|_, recovery_point| recovery_point.0 > 0);
        for found in partitions {
            // A crash can come between a truncation or deletion and its checkpoint.
            if stop.is_none() {
                expected.remove(&found.partition);
            }
            if is_garbage(&found) {
                if directory.remove_directory(&found.path)? == Removal::InUse {
                    unremoved.push(found.path);
                }
            } else if is_wanted(&directory, &found)? {
                all.push(found);
            }
        }
        // The replay may need the space of the directories that were just removed.
        let replayed = directory.replay_journal()?;
        let started = StartedDirectory {
            points,
            clean: stop.is_some(),
            previous_broker_epoch,
            directory,
            losses: Vec::new(),
            replayed,
            unremoved,
        };
        Ok(Start { started, found: all, expected })
    }

    /// Describes the logs that are gone or too short. `present` has the usable logs of all directories.
    fn losses(&self, present: &BTreeSet<&TopicPartition>) -> Vec<String> {
        let StartedDirectory { directory, points, .. } = &self.started;
        let mut losses = Vec::new();
        let mut report = |partition: &TopicPartition, expected: Offset, state: &str| {
            losses.push(format!(
                "{partition}: the log in {} had reached offset {expected} before the node stopped, but {state}. \
                 Missing records are copied from another replica. If none has them, restore the topic from a backup",
                directory.path().display()
            ));
        };
        for (partition, &expected) in &self.expected {
            if !present.contains(partition) {
                report(partition, expected, "its directory or its partition.metadata is gone");
            }
        }
        for log in self.found.iter().filter(|log| log.kind == DirectoryKind::Current) {
            let partition = &log.partition;
            let Some(&expected) = self.expected.get(partition) else { continue };
            match directory.find_loss(log, points) {
                Ok(Some(Loss::End(end))) => report(partition, expected, &format!("now ends at offset {end}")),
                Ok(Some(Loss::Segment(base))) => {
                    report(partition, expected, &format!("its segment at offset {base} is gone or cut off"))
                }
                Ok(None) => {}
                Err(error) => report(partition, expected, &format!("cannot be read: {error}")),
            }
        }
        losses
    }
}

fn is_garbage(found: &PartitionDirectory) -> bool {
    // A future log is the copy made while a replica moves to another log directory. If it has no topic id, the node
    // crashed before writing the id, and the copy is useless.
    let is_nothing = found.kind == DirectoryKind::Future && found.topic_id.is_none();
    found.kind == DirectoryKind::Delete || is_nothing
}

fn is_wanted(directory: &LogDirectory, found: &PartitionDirectory) -> storage::Result<bool> {
    Ok(match found.kind {
        // Do not open a log that has neither a topic id nor records. Its directory is reused when a partition with the
        // same name is created.
        DirectoryKind::Current => found.topic_id.is_some() || directory.has_records(&found.path)?,
        // Keep a usable future log, so that the interrupted move can resume after startup.
        DirectoryKind::Future => true,
        DirectoryKind::Delete | DirectoryKind::Stray => false,
    })
}

impl Directories {
    /// Reads the checkpoint files and finds the logs in each directory. Fails if any directory is unavailable. Returns
    /// the directories, and their logs grouped by owning shard.
    pub fn start(
        directories: Vec<LogDirectory>,
        shards: u16,
    ) -> storage::Result<(Directories, Vec<Vec<FoundLog>>)> {
        let starts = directories.into_iter().map(Start::of).collect::<storage::Result<_>>()?;
        Ok(Directories::of(starts, shards))
    }

    /// Combines the results of scanning each log directory. Returns the directories, and their logs grouped by owning
    /// shard.
    pub fn of(starts: Vec<Start>, shards: u16) -> (Directories, Vec<Vec<FoundLog>>) {
        let mut by_shard: Vec<Vec<FoundLog>> = (0..shards.max(1)).map(|_| Vec::new()).collect();
        let mut all = Vec::with_capacity(starts.len());
        // The logs are opened only after the registration, which must already tell of a loss.
        let usable = starts.iter().flat_map(|start| &start.found).filter(|log| log.topic_id.is_some());
        let present: BTreeSet<_> = usable.map(|log| &log.partition).collect();
        let losses: Vec<_> = starts.iter().map(|start| start.losses(&present)).collect();
        let has_losses = losses.iter().any(|losses| !losses.is_empty());
        for (index, (Start { mut started, found, .. }, losses)) in starts.into_iter().zip(losses).enumerate()
        {
            started.losses = losses;
            if has_losses {
                // The controller must not trust this broker to have the records that it had at its shutdown.
                started.previous_broker_epoch = -1;
            }
            for found in found {
                let is_clean = started.clean && found.kind == DirectoryKind::Current;
                let topic_id = found.topic_id.unwrap_or(Uuid::ZERO);
                let id = TopicIdPartition { topic_id, partition: found.partition.partition };
                let ShardId(shard) = shard_of(&id, shards);
                if let Some(logs) = by_shard.get_mut(usize::from(shard)) {
                    logs.push(FoundLog { id, directory: DirectoryIndex(index as u16), found, is_clean });
                }
            }
            all.push(started);
        }
        (Directories(all), by_shard)
    }

    /// Returns the broker epoch recorded at the last shutdown. Returns -1 if the directories disagree or any directory
    /// is in `lost`, because the shutdown is then not known to have been clean (KIP-966).
    pub fn previous_broker_epoch(&self, lost: &[PathBuf]) -> i64 {
        let mut epochs = self.0.iter().map(|started| started.previous_broker_epoch);
        let first = epochs.next().filter(|_| lost.is_empty()).unwrap_or(-1);
        if epochs.all(|epoch| epoch == first) { first } else { -1 }
    }

    /// The directory with this index. Panics if there is none.
    pub(crate) fn at(&self, index: DirectoryIndex) -> &StartedDirectory {
        self.get(index).expect("an index of these log directories")
    }

    pub(crate) fn get(&self, index: DirectoryIndex) -> Option<&StartedDirectory> {
        self.0.get(usize::from(index.0))
    }

    pub(crate) fn index_of(&self, id: Uuid) -> Option<DirectoryIndex> {
        self.0
            .iter()
            .position(|started| started.directory.id() == id)
            .map(|index| DirectoryIndex(index as u16))
    }

    pub(crate) fn indexes(&self) -> impl Iterator<Item = DirectoryIndex> + use<> {
        (0..self.0.len() as u16).map(DirectoryIndex)
    }
}

/// The node's log directories, together with the logs found in them that belong to one shard.
#[derive(Debug, Default)]
pub struct ShardLogs {
    pub directories: Arc<Directories>,
    pub found: Vec<FoundLog>,
}

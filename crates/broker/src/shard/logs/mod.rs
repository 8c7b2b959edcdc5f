//! A shard's use of the log directories: flushes, checkpoint files, moves between directories, and replicas
//! whose log is missing.

mod assigning;
pub(crate) mod checkpoints;
mod disk_health;
pub(crate) mod flushes;
mod interrupted_moves;
mod lost;
pub(crate) mod moving;
mod open_files;
mod reports;
mod sizes;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::DirectoryIndex;
use actor::message::CheckpointKind;
use bytes::Bytes;
use storage::DirectoryKind;
use types::{TopicIdPartition, Uuid};

use crate::directories::{Directories, FoundLog, ShardLogs};
use crate::shard::housekeeping::Removals;
use crate::shard::replication::throttles;

/// The state of the log directories, except the open logs of the partitions.
pub(crate) struct Logs {
    pub directories: Arc<Directories>,
    pub disk: flushes::Disk,
    pub health: disk_health::DiskHealth,
    pub checkpoints: checkpoints::Checkpoints,
    /// The content most recently written to each checkpoint file, used to skip writes that would change nothing.
    pub checkpoints_written: BTreeMap<(CheckpointKind, DirectoryIndex), Bytes>,
    pub moves: moving::Moves,
    /// Replica-to-directory assignments that still have to be reported to the controller.
    pub assignments: assigning::Assignments,
    /// Logs that were found on disk at startup and are not open yet.
    pub found: BTreeMap<TopicIdPartition, FoundLog>,
    /// Logs that were found on disk at startup and have no topic id.
    pub without_topic_id: Vec<FoundLog>,
    /// Replicas whose log could be neither created nor opened. `add_missing_partitions` tries again.
    pub missing: BTreeSet<TopicIdPartition>,
    /// Replicas whose log may be in an unavailable directory.
    pub lost: lost::Lost,
    pub reports: reports::Reports,
    /// Directories of deleted partitions that are waiting to be removed. Each entry holds the scheduled removal time
    /// (wall clock, in ms), the log directory and the path.
    pub deleted_directories: Vec<(i64, DirectoryIndex, PathBuf)>,
    pub removals: Removals,
    /// Monotonic time before which `log_resource_error` logs nothing.
    pub next_resource_error_log_us: u64,
}

impl Logs {
    pub fn new(node: &NodeConfig, logs: ShardLogs) -> Logs {
        let (without_topic_id, found): (Vec<_>, Vec<_>) =
            logs.found.into_iter().partition(|found| found.id.topic_id == Uuid::ZERO);
        let (futures, found): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|found| found.found.kind == DirectoryKind::Future);
        let mut moves = moving::Moves::new(throttles::move_throttle(node));
        let (found, duplicates) = split_duplicates(found);
        moves.duplicates = duplicates;
        (moves.found, moves.duplicate_futures) = split_duplicates(futures);
        Logs {
            directories: logs.directories,
            disk: Default::default(),
            health: Default::default(),
            checkpoints: Default::default(),
            checkpoints_written: BTreeMap::new(),
            moves,
            assignments: Default::default(),
            found,
            without_topic_id,
            missing: BTreeSet::new(),
            lost: Default::default(),
            reports: Default::default(),
            deleted_directories: Vec::new(),
            removals: Removals::default(),
            next_resource_error_log_us: 0,
        }
    }
}

/// Splits the logs found at startup into the first log of each replica and any duplicates.
fn split_duplicates(found: Vec<FoundLog>) -> (BTreeMap<TopicIdPartition, FoundLog>, Vec<FoundLog>) {
    let mut first = BTreeMap::new();
    let mut duplicates = Vec::new();
    for one in found {
        match first.entry(one.id) {
            Entry::Vacant(place) => {
                place.insert(one);
            }
            Entry::Occupied(_) => duplicates.push(one),
        }
    }
    (first, duplicates)
}

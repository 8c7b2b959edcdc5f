//! A shard's use of the log directories: opening and deleting logs, flushes, checkpoint files, moves between
//! directories, and disk failures.
//!
//! `Logs` is the state. Work on it also needs the partitions, so it goes through a handle that borrows both.
//! `LogDirectories` decides which logs exist on the disks, and where. `OpenLogs` only reads and writes the logs that exist, and
//! `TieredLogs` allows even less.

mod assigning;
mod balancer_copies;
mod checkpoints;
mod closing;
mod deleting;
pub mod directories;
mod disk_health;
mod failures;
mod flushes;
mod housekeeping;
mod image_ack;
mod interrupted_moves;
mod journaling;
mod log_starts;
mod lost;
mod moving;
mod open_files;
mod open_logs;
mod opening;
mod reports;
mod retention_events;
mod sizes;
mod sync_load;
mod tiered_logs;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::{DirectoryIndex, ShardId};
use actor::message::CheckpointKind;
use bytes::Bytes;
use metadata::image::MetadataImage;
use storage::DirectoryKind;
use types::{NodeId, TopicIdPartition, Uuid};

use self::balancer_copies::BalancerCopies;
use self::directories::{Directories, FoundLog};
use self::housekeeping::Removals;
use self::image_ack::PendingAck;
use crate::cluster::Cluster;
use crate::partitions::{Partitions, Slot};
use crate::runtime::{Turn, earlier};

pub(crate) use checkpoints::RecoveryOffsets;
pub(crate) use directories::ShardLogs;
pub(crate) use open_logs::OpenLogs;
pub(crate) use opening::{TopicConfigs, describe_kept};
pub(crate) use retention_events::DeletedOffsets;
pub(crate) use tiered_logs::{TieredLogs, TieredPartition};

/// The state of the log directories, except the open logs of the partitions.
pub(crate) struct Logs {
    directories: Arc<Directories>,
    disk: flushes::Disk,
    journaling: journaling::Journaling,
    health: disk_health::DiskHealth,
    checkpoints: checkpoints::Checkpoints,
    new_starts: log_starts::NewLogStarts,
    sync_load: sync_load::SyncLoad,
    /// The content most recently written to each checkpoint file, used to skip writes that would change nothing.
    checkpoints_written: BTreeMap<(CheckpointKind, DirectoryIndex), Bytes>,
    moves: moving::Moves,
    /// Replica-to-directory assignments that still have to be reported to the controller.
    assignments: assigning::Assignments,
    /// Logs that were found on disk at startup and are not open yet.
    found: BTreeMap<TopicIdPartition, FoundLog>,
    /// Logs that were found on disk at startup and have no topic id.
    without_topic_id: Vec<FoundLog>,
    /// Replicas whose log could be neither created nor opened. `add_missing_partitions` tries again.
    missing: BTreeSet<TopicIdPartition>,
    /// Replicas whose log may be in an unavailable directory.
    lost: lost::Lost,
    reports: reports::Reports,
    retention_events: retention_events::RetentionEvents,
    /// Directories of deleted partitions that are waiting to be removed. Each entry holds the scheduled removal time
    /// (wall clock, in ms), the log directory and the path.
    deleted_directories: Vec<(i64, DirectoryIndex, PathBuf)>,
    removals: Removals,
    /// Monotonic time before which `log_resource_error` logs nothing.
    next_resource_error_log_us: u64,
    /// This shard's equal part of all sockets of the node.
    socket_share: usize,
    balancer: BalancerCopies,
    image_ack: PendingAck,
    fetch_changes: Vec<FetchChange>,
    /// Shard 0 has written the last files of a shutdown.
    stopped: bool,
}

/// Opens, moves, checkpoints, deletes and closes logs.
pub(crate) struct LogDirectories<'a> {
    logs: &'a mut Logs,
    pub cluster: &'a Cluster,
    pub partitions: &'a mut Partitions,
}

/// What the fetchers must do because of something that has happened to a log.
pub(crate) enum FetchChange {
    /// The replica may have waited for a flush, a checkpoint or the balancer's rate.
    Resume(TopicIdPartition),
    /// The replica's directory has failed.
    Stop { id: TopicIdPartition, leader: NodeId },
}

impl LogDirectories<'_> {
    pub fn open_logs(&mut self) -> OpenLogs<'_> {
        self.logs.open_logs(self.cluster, self.partitions)
    }

    fn request_resume(&mut self, slot: Slot) {
        if let Some(partition) = self.partitions.at(slot).filter(|partition| partition.following.is_some()) {
            self.logs.fetch_changes.push(FetchChange::Resume(partition.id));
        }
    }

    /// Runs when the partitions of the image at `offset` have been applied.
    pub fn finish_image(&mut self, turn: &mut Turn, old: &MetadataImage, offset: i64) {
        self.logs.lost.on_image();
        self.logs.send_log_reports(turn);
        self.send_sizes(turn, old);
        self.update_balancer_copies(turn);
        self.on_image_applied(turn, offset);
    }

    pub fn take_fetch_changes(&mut self) -> Vec<FetchChange> {
        std::mem::take(&mut self.logs.fetch_changes)
    }
}

impl Logs {
    pub fn new(node: &NodeConfig, shard: ShardId, logs: ShardLogs) -> Logs {
        let (without_topic_id, found): (Vec<_>, Vec<_>) =
            logs.found.into_iter().partition(|found| found.id.topic_id == Uuid::ZERO);
        let (futures, found): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|found| found.found.kind == DirectoryKind::Future);
        let mut moves = moving::Moves::new(node);
        let (found, duplicates) = split_duplicates(found);
        moves.duplicates = duplicates;
        (moves.found, moves.duplicate_futures) = split_duplicates(futures);
        let mut deleted_directories = Vec::new();
        if shard == ShardId(0) {
            for index in logs.directories.indexes() {
                let paths = &logs.directories.at(index).unremoved;
                deleted_directories.extend(paths.iter().map(|path| (0, index, path.clone())));
            }
        }
        Logs {
            directories: logs.directories,
            disk: Default::default(),
            journaling: Default::default(),
            health: Default::default(),
            retention_events: Default::default(),
            checkpoints: Default::default(),
            new_starts: Default::default(),
            sync_load: Default::default(),
            checkpoints_written: BTreeMap::new(),
            moves,
            assignments: Default::default(),
            found,
            without_topic_id,
            missing: BTreeSet::new(),
            lost: Default::default(),
            reports: Default::default(),
            deleted_directories,
            removals: Removals::default(),
            next_resource_error_log_us: 0,
            socket_share: 0,
            balancer: BalancerCopies::new(),
            image_ack: PendingAck::default(),
            fetch_changes: Vec::new(),
            stopped: false,
        }
    }

    pub fn open_logs<'a>(&'a mut self, cluster: &'a Cluster, partitions: &'a mut Partitions) -> OpenLogs<'a> {
        OpenLogs { logs: self, cluster, partitions }
    }

    pub fn tiered_logs<'a>(
        &'a mut self,
        cluster: &'a Cluster,
        partitions: &'a mut Partitions,
    ) -> TieredLogs<'a> {
        TieredLogs(self.open_logs(cluster, partitions))
    }

    pub fn log_directories<'a>(
        &'a mut self,
        cluster: &'a Cluster,
        partitions: &'a mut Partitions,
    ) -> LogDirectories<'a> {
        LogDirectories { logs: self, cluster, partitions }
    }

    pub fn directories(&self) -> &Directories {
        &self.directories
    }

    pub fn failed_directories(&self) -> &BTreeSet<DirectoryIndex> {
        &self.disk.failed
    }

    pub fn has_missing(&self) -> bool {
        !self.missing.is_empty()
    }

    pub fn has_fetch_changes(&self) -> bool {
        !self.fetch_changes.is_empty()
    }

    pub fn next_deadline(&self) -> Option<u64> {
        earlier(self.assignments.next_deadline(), self.moves.next_deadline())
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

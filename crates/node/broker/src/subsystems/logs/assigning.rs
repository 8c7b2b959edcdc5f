//! Tells the controller which log directory a replica is in, whenever that differs from the directory in the
//! controller's metadata (KIP-858). This matters when a directory fails, because the controller only moves leadership
//! away from the replicas that it believes to be in that directory.

use std::collections::BTreeMap;

use actor::event::DirectoryIndex;
use actor::message::RequestContext;
use protocol::messages::AssignReplicasToDirsRequest;
use protocol::messages::assign_replicas_to_dirs_request::{DirectoryData, PartitionData, TopicData};
use protocol::{ErrorCode, Request, Response};
use types::{TopicIdPartition, Uuid};

use super::{LogDirectories, Logs};
use crate::cluster::Cluster;
use crate::partitions::Partitions;
use crate::runtime::Turn;
use crate::subsystems::controller::{ControllerCalls, ControllerWait};

const VERSION: i16 = 0;
/// The maximum number of partitions in one AssignReplicasToDirs request, as in Kafka.
const PARTITIONS_MAX: usize = 2250;
const RETRY_MS: i64 = 1000;

#[derive(Default)]
pub(crate) struct Assignments {
    wanted: BTreeMap<TopicIdPartition, DirectoryIndex>,
    is_pending: bool,
    /// The earliest time to send the next AssignReplicasToDirs request, in monotonic microseconds.
    retry_at_us: u64,
}

impl Assignments {
    pub fn next_deadline(&self) -> Option<u64> {
        (!self.is_pending && !self.wanted.is_empty()).then_some(self.retry_at_us)
    }
}

impl Logs {
    pub(super) fn request_directory_assignment(&mut self, id: TopicIdPartition, directory: DirectoryIndex) {
        self.assignments.wanted.insert(id, directory);
    }

    /// Reports this replica's log directory to the controller if the one in the metadata, `recorded`, is missing or
    /// wrong.
    pub fn check_recorded_directory(
        &mut self,
        cluster: &Cluster,
        partitions: &Partitions,
        id: TopicIdPartition,
        recorded: Uuid,
    ) {
        let Some(partition) = partitions.get(&id).filter(|partition| !partition.offline) else { return };
        let actual = self.directory_id(partition.directory);
        let moves = partition.future.is_some();
        let directory = partition.directory;
        let is_known = cluster.image.cluster.broker(cluster.node.node_id.0).is_some();
        if actual != recorded
            && !actual.is_zero()
            && !moves
            && is_known
            && cluster.image.metadata_version().supports_directories()
        {
            self.request_directory_assignment(id, directory);
        }
    }

    /// True if no new replicas may be placed in this log directory.
    pub fn is_cordoned(&self, cluster: &Cluster, index: DirectoryIndex) -> bool {
        let image = &cluster.image;
        image.metadata_version().supports_cordoned_directories()
            && cluster.node.cordoned_directories(image).contains(&self.directory_id(index))
    }

    fn directory_id(&self, index: DirectoryIndex) -> Uuid {
        self.directories.at(index).directory.id()
    }

    pub fn send_directory_assignments(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        controller: &mut ControllerCalls,
    ) {
        let idle = self.assignments.wanted.is_empty() || self.assignments.is_pending;
        if idle || cluster.is_stopping || turn.now.monotonic_us < self.assignments.retry_at_us {
            return;
        }
        let mut reported = Vec::new();
        let mut directories: Vec<DirectoryData> = Vec::new();
        while reported.len() < PARTITIONS_MAX
            && let Some((id, directory)) = self.assignments.wanted.pop_first()
        {
            let is_open = partitions.get(&id).is_some_and(|partition| !partition.offline);
            if !is_open && !self.reports.deferred.contains(&id) {
                continue;
            }
            let directory_id = self.directory_id(directory);
            add_partition(&mut directories, directory_id, id);
            reported.push((id, directory));
        }
        if reported.is_empty() {
            return;
        }
        self.assignments.is_pending = true;
        let request = AssignReplicasToDirsRequest {
            broker_id: cluster.node.node_id.0,
            broker_epoch: cluster.broker_epoch(),
            directories,
        };
        let context = RequestContext::for_own_request(VERSION);
        controller.send(
            turn,
            context,
            Request::AssignReplicasToDirs(request),
            ControllerWait::Assignments(reported),
        );
    }
}

impl LogDirectories<'_> {
    pub fn on_assignments(
        &mut self,
        turn: &mut Turn,
        reported: Vec<(TopicIdPartition, DirectoryIndex)>,
        response: Response,
    ) {
        self.logs.assignments.is_pending = false;
        let mut is_retried = false;
        for (id, directory) in reported {
            match result_of(&response, id) {
                Ok(()) => self.on_directory_assigned(turn, &id, directory),
                // These errors mean that the replica no longer exists, or that the controller does not track log
                // directories. The next metadata image will reflect that, so do not retry.
                Err(
                    ErrorCode::UnknownTopicId
                    | ErrorCode::UnknownTopicOrPartition
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::UnsupportedVersion,
                ) => {}
                Err(_) => {
                    self.logs.assignments.wanted.entry(id).or_insert(directory);
                    is_retried = true;
                }
            }
        }
        if is_retried {
            self.logs.assignments.retry_at_us = turn.after_ms(RETRY_MS);
        }
    }
}

fn add_partition(directories: &mut Vec<DirectoryData>, directory_id: Uuid, id: TopicIdPartition) {
    let partition = PartitionData { partition_index: id.partition };
    let topic = TopicData { topic_id: id.topic_id, partitions: Vec::new() };
    let known = directories.iter().position(|one| one.id == directory_id);
    let at = known.unwrap_or_else(|| {
        directories.push(DirectoryData { id: directory_id, topics: Vec::new() });
        directories.len() - 1
    });
    let Some(directory) = directories.get_mut(at) else { return };
    if directory.topics.last().is_none_or(|last| last.topic_id != id.topic_id) {
        directory.topics.push(topic);
    }
    if let Some(last) = directory.topics.last_mut() {
        last.partitions.push(partition);
    }
}

fn result_of(response: &Response, id: TopicIdPartition) -> Result<(), ErrorCode> {
    let Response::AssignReplicasToDirs(response) = response else { return Err(ErrorCode::RequestTimedOut) };
    if response.error_code != 0 {
        return Err(ErrorCode::from(response.error_code));
    }
    let topics = response.directories.iter().flat_map(|directory| &directory.topics);
    let mut partitions =
        topics.filter(|topic| topic.topic_id == id.topic_id).flat_map(|topic| &topic.partitions);
    let found = partitions.find(|one| one.partition_index == id.partition);
    match found.map_or(ErrorCode::UnknownServerError, |one| ErrorCode::from(one.error_code)) {
        ErrorCode::None => Ok(()),
        error => Err(error),
    }
}

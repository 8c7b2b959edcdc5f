//! AlterReplicaLogDirs: moves replicas of this broker to other log directories (KIP-113). If the broker does not have a
//! replica yet, it will create the replica in the requested directory. The response is sent when the moves have begun;
//! DescribeLogDirs shows their progress.

use std::path::Path;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::DirectoryIndex;
use actor::message::PartitionOperation;
use protocol::messages::AlterReplicaLogDirsRequest;
use protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsResponse,
};
use protocol::{ErrorCode, Response};

use super::Broker;
use super::parts::push_operation;
use crate::runtime::{Answer, Turn};

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: AlterReplicaLogDirsRequest,
) -> Answer {
    let authorized = broker.authorize(&call, Operation::Alter, Resource::Cluster);
    let mut response = AlterReplicaLogDirsResponse::default();
    let mut parts = Vec::new();
    for wanted in request.dirs {
        let directory = authorized.and_then(|()| find_directory(broker, &wanted.path));
        for topic in wanted.topics {
            let t = response.results.len() as u32;
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for (p, partition_index) in topic.partitions.into_iter().enumerate() {
                let place = (t, p as u32);
                let found = directory.and_then(|directory| {
                    let (id, owner) = broker.cluster.shard_for_name(&topic.name, partition_index)?;
                    Ok((id, owner, directory))
                });
                let error_code = match found {
                    Ok((id, owner, directory)) => {
                        push_operation(&mut parts, owner, place, id, PartitionOperation::Move { directory });
                        0
                    }
                    Err(error) => error.code(),
                };
                partitions.push(AlterReplicaLogDirPartitionResult { partition_index, error_code });
            }
            response.results.push(AlterReplicaLogDirTopicResult { topic_name: topic.name, partitions });
        }
    }
    broker.scatter(turn, call, Response::AlterReplicaLogDirs(response), parts)
}

fn find_directory(broker: &Broker, path: &str) -> Result<DirectoryIndex, ErrorCode> {
    let has_path = |index: &DirectoryIndex| {
        broker
            .logs
            .directories()
            .get(*index)
            .is_some_and(|started| started.directory.path() == Path::new(path))
    };
    let Some(index) = broker.logs.directories().indexes().find(has_path) else {
        let is_lost = broker.cluster.node.unusable_log_directories.iter().any(|lost| lost == Path::new(path));
        return Err(if is_lost { ErrorCode::KafkaStorageError } else { ErrorCode::LogDirNotFound });
    };
    match broker.logs.failed_directories().contains(&index) {
        true => Err(ErrorCode::KafkaStorageError),
        false => Ok(index),
    }
}

//! The requests that start and cancel one move, and that elect preferred leaders.

use std::collections::BTreeMap;

use client::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use client::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use client::messages::elect_leaders_request::TopicPartitions;
use client::messages::{AlterPartitionReassignmentsRequest, AlterReplicaLogDirsRequest, ElectLeadersRequest};
use client::{Admin, Error, ErrorCode, Str};

use crate::PlannedMove;

const TIMEOUT_MS: i32 = 30_000;
const PREFERRED: i8 = 0;

/// Without `replicas`, cancels the partition's reassignment if it has one.
pub async fn reassign(admin: &Admin, one: &PlannedMove, replicas: Option<Vec<i32>>) -> Result<(), Error> {
    let partitions = vec![ReassignablePartition { partition_index: one.partition, replicas }];
    let topics = vec![ReassignableTopic { name: Str::from(&one.topic), partitions }];
    let request = AlterPartitionReassignmentsRequest { timeout_ms: TIMEOUT_MS, topics, ..Default::default() };
    let response = admin.call(&request).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    for result in response.responses.iter().flat_map(|topic| &topic.partitions) {
        // The next snapshot shows that a topic was deleted.
        let code = ErrorCode::from(result.error_code);
        if !matches!(code, ErrorCode::NoReassignmentInProgress | ErrorCode::UnknownTopicOrPartition) {
            Error::check(result.error_code, result.error_message.as_ref())?;
        }
    }
    Ok(())
}

/// Naming the replica's current directory cancels its move.
pub async fn change_directory(admin: &Admin, one: &PlannedMove, path: &str) -> Result<(), Error> {
    let topics =
        vec![AlterReplicaLogDirTopic { name: Str::from(&one.topic), partitions: vec![one.partition] }];
    let request =
        AlterReplicaLogDirsRequest { dirs: vec![AlterReplicaLogDir { path: Str::from(path), topics }] };
    let response = admin.call_node(one.to[0], &request).await?;
    let mut results = response.results.iter().flat_map(|topic| &topic.partitions);
    results.try_for_each(|result| Error::check(result.error_code, None))
}

/// A partition whose preferred leader cannot lead keeps its leader.
pub async fn elect_preferred(admin: &Admin, partitions: BTreeMap<Str, Vec<i32>>) -> Result<(), Error> {
    if partitions.is_empty() {
        return Ok(());
    }
    let topics = partitions.into_iter().map(|(topic, partitions)| TopicPartitions { topic, partitions });
    let topic_partitions = Some(topics.collect());
    let request = ElectLeadersRequest { election_type: PREFERRED, topic_partitions, timeout_ms: TIMEOUT_MS };
    Error::check(admin.call(&request).await?.error_code, None)
}

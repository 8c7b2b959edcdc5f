//! The partitions that a request names: where they are, and whether the client may read them.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::fetch_part::{FetchConditions, PartitionFetch, PartitionFetchResult, TopicKey};
use protocol::ErrorCode;
use protocol::extensions::cut::PINNED_READER;
use protocol::extensions::repair::REPAIR_READER;
use protocol::messages::FetchRequest;
use types::TopicIdPartition;

use super::Reader;
use crate::cluster::{Cluster, deleted_meanwhile};

/// A partition and the shard that owns it, or the reason why this node cannot read it.
pub(super) type Location = Result<(TopicIdPartition, ShardId), ErrorCode>;

pub(super) fn items_of(request: &FetchRequest) -> impl Iterator<Item = PartitionFetch> {
    request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| PartitionFetch {
            topic: TopicKey { id: topic.topic_id, name: topic.topic.clone() },
            partition: partition.partition,
            fetch_offset: partition.fetch_offset,
            max_bytes: partition.partition_max_bytes,
            current_leader_epoch: partition.current_leader_epoch,
            last_fetched_epoch: partition.last_fetched_epoch,
            log_start_offset: partition.log_start_offset,
        })
    })
}

pub(super) fn forgotten(request: &FetchRequest) -> Vec<(TopicKey, i32)> {
    let mut forgotten = Vec::new();
    for topic in &request.forgotten_topics_data {
        let key = TopicKey { id: topic.topic_id, name: topic.topic.clone() };
        forgotten.extend(topic.partitions.iter().map(|&partition| (key.clone(), partition)));
    }
    forgotten
}

impl Reader<'_> {
    /// Finds the shard that owns the partition, if the client may read it.
    pub(super) fn locate(
        &self,
        call: &Call,
        conditions: &FetchConditions,
        item: &PartitionFetch,
    ) -> Location {
        self.authorize(call, conditions, item, self.resolve(item))
    }

    pub(super) fn resolve(&self, item: &PartitionFetch) -> Location {
        let id = TopicIdPartition { topic_id: item.topic.id, partition: item.partition };
        // This shard's own partitions are cheaper to find than those of the metadata image.
        match self.logs.partitions.slot(&id) {
            Some(_) => Ok((id, self.logs.cluster.shard)),
            None => self.logs.cluster.resolve(&item.topic, item.partition),
        }
    }

    /// Returns `location`, unless the client may not read the partition.
    pub(super) fn authorize(
        &self,
        call: &Call,
        conditions: &FetchConditions,
        item: &PartitionFetch,
        location: Location,
    ) -> Location {
        let permissions = &self.permissions;
        let verdict = match location {
            _ if conditions.is_from_replica()
                || matches!(conditions.replica_id, PINNED_READER | REPAIR_READER) =>
            {
                permissions
                    .authorize(call, Operation::ClusterAction, Resource::Cluster)
                    .map_err(|_| ErrorCode::TopicAuthorizationFailed)
            }
            Ok((id, _)) => {
                permissions.authorize_topic_id(call, Operation::Read, id.topic_id).map_err(deleted_meanwhile)
            }
            Err(_) => permissions.authorize_topic(call, Operation::Read, item.topic.id, &item.topic.name),
        };
        verdict.and(location)
    }
}

/// Returns the initial result for a partition that has not been read yet.
pub(super) fn first_outcome(
    cluster: &Cluster,
    item: &PartitionFetch,
    location: &Location,
) -> PartitionFetchResult {
    let error = location.as_ref().err().copied().unwrap_or_default();
    let mut outcome = PartitionFetchResult::failed(error);
    if error == ErrorCode::NotLeaderOrFollower {
        outcome.leader = cluster.leader_by_key(&item.topic, item.partition);
    }
    outcome
}

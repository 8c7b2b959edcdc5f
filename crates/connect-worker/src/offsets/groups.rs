//! Reads the offsets of a consumer group, for sinks and for MirrorMaker's checkpoints.

use std::collections::BTreeMap;

use client::messages::OffsetFetchRequest;
use client::{ApiKey, Cluster, Committed, CoordinatorKind, Error, Str, TopicPartition};

/// The last version of OffsetFetch that asks for one group.
const ONE_GROUP_VERSION: i16 = 7;

/// All offsets that a group has committed. It makes one attempt.
pub async fn committed_offsets(
    cluster: &Cluster,
    group: &str,
) -> Result<BTreeMap<TopicPartition, Committed>, Error> {
    let coordinator = cluster.coordinator(CoordinatorKind::Group, group).await?;
    let version = coordinator.version(ApiKey::OffsetFetch)?.min(ONE_GROUP_VERSION);
    let request = OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
    let response = coordinator.call_version(&request, version).await?;
    Error::check(response.error_code, None)?;
    let mut offsets = BTreeMap::new();
    for topic in &response.topics {
        for row in &topic.partitions {
            Error::check(row.error_code, None)?;
            if row.committed_offset >= 0 {
                let partition =
                    TopicPartition { topic: topic.name.as_str().into(), partition: row.partition_index };
                let metadata = row.metadata.as_ref().map(Str::to_string).unwrap_or_default();
                offsets.insert(
                    partition,
                    Committed { offset: row.committed_offset, leader_epoch: None, metadata },
                );
            }
        }
    }
    Ok(offsets)
}

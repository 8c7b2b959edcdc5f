//! The partitions of the cluster's tiered topics, and their offsets.

use std::collections::{BTreeMap, BTreeSet};

use client::messages::DescribeConfigsRequest;
use client::messages::describe_configs_request::DescribeConfigsResource;
use client::{Admin, Error, Str, TopicPartition};
use metadata::configs::topic::can_be_tiered;
use metadata::image::ConfigResource;
use types::TopicIdPartition;

use crate::ToolExit;

/// The sentinels of ListOffsets for the first local offset and the last uploaded one (KIP-405, KIP-1005).
pub const EARLIEST_LOCAL: i64 = -4;
pub const LATEST_TIERED: i64 = -5;

const ENABLE: &str = "remote.storage.enable";
pub const COPY_DISABLE: &str = "remote.log.copy.disable";
/// The most topics in one request.
const BATCH_TOPICS: usize = 500;

pub struct Partition {
    pub id: TopicIdPartition,
    pub name: TopicPartition,
    pub leader: Option<i32>,
}

/// The partitions of the tiered topics, sorted by name. `remote` has the topics that are known to have remote segments.
/// They count as tiered if the user may not read their configs.
pub async fn tiered(
    admin: &Admin,
    only: Option<&str>,
    remote: &BTreeSet<&str>,
) -> Result<Vec<Partition>, ToolExit> {
    let mut topics = admin.metadata(only.as_ref().map(std::slice::from_ref)).await?.topics;
    topics.retain(|topic| topic.error_code == 0 && topic.name.as_deref().is_some_and(can_be_tiered));
    topics.sort_by(|left, right| left.name.cmp(&right.name));
    let names: Vec<Str> = topics.iter().filter_map(|topic| topic.name.clone()).collect();
    let enabled = flags(admin, &names, ENABLE).await?;
    let mut partitions = Vec::new();
    for (mut topic, name) in topics.into_iter().zip(names) {
        if !enabled.get(&name).copied().unwrap_or_else(|| remote.contains(name.as_str())) {
            continue;
        }
        topic.partitions.sort_by_key(|partition| partition.partition_index);
        partitions.extend(topic.partitions.iter().map(|partition| Partition {
            id: TopicIdPartition { topic_id: topic.topic_id, partition: partition.partition_index },
            name: TopicPartition { topic: name.as_str().into(), partition: partition.partition_index },
            leader: (partition.leader_id >= 0).then_some(partition.leader_id),
        }));
    }
    Ok(partitions)
}

/// A boolean config of those of the topics whose configs the user may read.
pub async fn flags(admin: &Admin, topics: &[Str], key: &str) -> Result<BTreeMap<Str, bool>, Error> {
    let resource = |name: &Str| DescribeConfigsResource {
        resource_type: ConfigResource::TOPIC,
        resource_name: name.clone(),
        configuration_keys: Some(vec![key.into()]),
    };
    let mut enabled = BTreeMap::new();
    for batch in topics.chunks(BATCH_TOPICS) {
        let request =
            DescribeConfigsRequest { resources: batch.iter().map(resource).collect(), ..Default::default() };
        for result in admin.call(&request).await?.results.into_iter().filter(|result| result.error_code == 0)
        {
            let mut values = result.configs.iter().filter_map(|config| config.value.as_deref());
            enabled.insert(
                result.resource_name.detached(),
                values.any(|value| value.eq_ignore_ascii_case("true")),
            );
        }
    }
    Ok(enabled)
}

/// The offset of each partition at a sentinel of ListOffsets, or why it is unknown.
pub async fn offsets(
    admin: &Admin,
    partitions: &[Partition],
    sentinel: i64,
) -> Result<Vec<Result<i64, String>>, Error> {
    // The client would wait a whole request timeout for each missing leader.
    let led = partitions.iter().filter(|partition| partition.leader.is_some());
    let wanted: Vec<_> = led.map(|partition| (partition.name.clone(), sentinel)).collect();
    let mut found = admin.offsets(&wanted).await?;
    let offset = |partition: &Partition| match found.remove(&partition.name) {
        Some(outcome) => outcome.map_err(|error| error.to_string()),
        None => Err("the partition has no leader".to_owned()),
    };
    Ok(partitions.iter().map(offset).collect())
}

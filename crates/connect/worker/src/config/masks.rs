//! Tries a sink's `MaskField` and `ReplaceField` on the latest records of its topics. A task sees one record at a time,
//! and so cannot tell a wrong name from one that only another topic has.

use std::time::Duration;

use client::raw::PartitionReader;
use client::{
    ClientKind, Cluster, ConsumerConfig, ConsumerRecord, EARLIEST, IsolationLevel, LATEST, TopicPartition,
    list_offsets,
};
use connect_api::{ConfigError, Health, Loss, Origin, Result};
use futures_util::future::try_join_all;

use super::keys::aliases;
use super::{ConnectorConfig, Unchecked};
use crate::clients;
use crate::hidden_fields::WARNING_KEY;
use crate::pipeline::Pipeline;

/// A user waits. Without an answer, the tasks' own checks remain.
const TIMEOUT: Duration = Duration::from_secs(5);
const TOPICS_MAX: usize = 100;
/// The last records may be tombstones, or the markers of transactions.
const SAMPLED_OFFSETS: i64 = 10;

/// Refuses a name that nearly matches a field, or that matches in no topic although each has a known schema.
pub async fn unmatched_name(config: &Unchecked) -> Option<ConfigError> {
    let has_mask = aliases(&config.values, "transforms").iter().any(|alias| {
        let class = config.text(&format!("transforms.{alias}.type"));
        class.contains("MaskField") || class.contains("ReplaceField")
    });
    if config.is_source() || !has_mask {
        return None;
    }
    let config = ConnectorConfig::load(&config.shared, config.text("name"), &config.raw).ok()?;
    let text = tokio::time::timeout(TIMEOUT, try_transforms(&config)).await.ok()?.ok()??;
    Some(ConfigError::about("transforms", text))
}

async fn try_transforms(config: &ConnectorConfig) -> Result<Option<String>> {
    let topics = config.common.list("topics");
    if topics.len() > TOPICS_MAX || config.accepted_losses().contains(Loss::UnmatchedMask) {
        return Ok(None);
    }
    let health = Health::default();
    health.accept_losses(config.accepted_losses());
    let mut pipeline = Pipeline::with_health(config, &health)?;
    let cluster = clients::cluster(&config.client(ClientKind::Consumer, "connector-validation")?)?;
    let mut knows_all = true;
    for records in try_join_all(topics.iter().map(|topic| latest_records(&cluster, topic))).await? {
        let mut is_known = false;
        for raw in records.iter().filter(|raw| raw.value.is_some()) {
            let Ok(mut record) = pipeline.decode(raw).await else { continue };
            let partition = TopicPartition { topic: raw.topic.clone(), partition: raw.partition };
            let origin = Origin { partition, offset: raw.offset, timestamp_type: raw.timestamp_type };
            match pipeline.transform(&mut record, Some(&origin), &mut 0) {
                Ok(_) => is_known = true,
                Err(failure) if failure.error.message().contains(Loss::UnmatchedMask.name()) => {
                    return Ok(Some(failure.error.message().to_owned()));
                }
                Err(_) => {}
            }
        }
        knows_all &= is_known;
    }
    config.shared.hidden_fields.clear_warnings(&config.name, &health);
    let unmatched = health.warning_details().into_iter().find(|warning| warning.key.starts_with(WARNING_KEY));
    Ok(if knows_all { unmatched.map(|warning| warning.text) } else { None })
}

/// The last records of the topic's longest partition.
async fn latest_records(cluster: &Cluster, topic: &str) -> Result<Vec<ConsumerRecord>> {
    let Ok(metadata) = cluster.topic(topic).await else { return Ok(Vec::new()) };
    let offsets = async |time| {
        let partitions = 0..metadata.partitions.len() as i32;
        let wanted = partitions.map(|partition| (TopicPartition { topic: topic.into(), partition }, time));
        list_offsets(cluster, IsolationLevel::ReadCommitted, &Vec::from_iter(wanted)).await
    };
    let starts = offsets(EARLIEST).await;
    let ranges = offsets(LATEST).await.into_iter().filter_map(|(partition, end)| {
        let start = starts.get(&partition)?.as_ref().ok()?.offset;
        Some((partition, start, end.ok()?.offset))
    });
    let mut records = Vec::new();
    let Some((partition, start, end)) = ranges.max_by_key(|(_, start, end)| end - start) else {
        return Ok(records);
    };
    let settings = ConsumerConfig { allow_auto_create_topics: false, ..ConsumerConfig::default() };
    let mut reader = PartitionReader::new(cluster, settings);
    reader.read_from(&partition, start.max(end - SAMPLED_OFFSETS));
    loop {
        reader.poll()?;
        let next = reader.next_records(&partition)?;
        if next.is_empty() && reader.position(&partition).is_some_and(|position| position < end) {
            reader.wait().await;
        }
        records.extend(next);
        if reader.position(&partition).is_none_or(|position| position >= end) {
            return Ok(records);
        }
    }
}

//! Decides whether a topic is written without a schema when no registry can tell whether it has one. Topics without a
//! schema must stay writable for users without access to the registry, so the topic's last records serve as evidence.

use std::time::Duration;

use barnabas_schema_client::wire::{Framed, VALUE_HEADER};
use barnabas_schema_client::{Error, Registry, SchemaId};
use client::{
    AclOperation, Consumer, ConsumerOptions, ConsumerRecord, EARLIEST, LATEST, Properties, TopicPartition,
};
use cluster_jobs::permissions::{allows, may};
use protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};

use super::{Missing, Purpose, REGISTRY_URL, Search, Service};
use crate::ToolExit;
use crate::admin::Admin;
use crate::options::Parsed;

const SAMPLE_TIMEOUT: Duration = Duration::from_secs(3);
/// The last offsets may be markers of transactions, tombstones, or records that lack their schema by mistake.
const SAMPLE_OFFSETS: i64 = 10;

/// The registry with the schemas of a topic. `None` means that records are written as they are.
pub async fn registry_for_writing(
    parsed: &Parsed,
    admin: &Admin,
    topic: &str,
) -> Result<Option<Registry>, ToolExit> {
    if parsed.has("raw") {
        return Ok(None);
    }
    let service = Service::Registry;
    let properties = super::properties(parsed)?;
    let is_named = properties.contains_key(REGISTRY_URL);
    let needs_schema = parsed.has("subject") || parsed.has("message");
    let missing =
        match Search::start(service, Purpose::Records, properties, Some(&admin.cluster)).await.finish() {
            Ok(found) => {
                let registry = super::registry(&found.accept())?;
                match registry.version(&format!("{topic}-value"), None) {
                    Err(denial @ Error::Refused { status: 401 | 403, .. }) if !needs_schema => {
                        Missing::Unusable(ToolExit::from(denial).into_message())
                    }
                    Err(error) if error.is_retriable() => return Err(error.into()),
                    _ => return Ok(Some(registry)),
                }
            }
            Err(missing) if needs_schema => return Err(missing.error(service)),
            Err(missing) => missing,
        };
    let has_schema =
        tokio::time::timeout(SAMPLE_TIMEOUT, Box::pin(sample(admin, topic))).await.ok().flatten();
    let is_refused = match (&missing, has_schema) {
        (Missing::Unusable(_), _) if is_named => true,
        (Missing::Absent(_), Some(true))
        | (Missing::Unknown(_), None)
        | (Missing::Unusable(_), Some(false)) => false,
        (Missing::Absent(_), _) | (Missing::Unknown(_), Some(false)) => return Ok(None),
        (_, Some(true)) => true,
        // These users can repair their access to the registry.
        (Missing::Unusable(_), None) => may_read_broker_configs(admin).await,
    };
    let mut cause = missing.describe(service);
    if has_schema == Some(true) {
        cause = format!("The records in {topic} seem to have a schema. {cause}");
    }
    if is_refused {
        return Err(ToolExit::error(format!(
            "{cause} Nothing was written. To write without a schema, use --raw."
        )));
    }
    eprintln!("WARN {cause} The records are written without a schema. With --raw, there is no such warning.");
    Ok(None)
}

/// `None` if the value may as well be a `Long`.
fn has_schema_id(record: &ConsumerRecord) -> Option<bool> {
    if record.headers.iter().any(|header| header.key == VALUE_HEADER) {
        return Some(true);
    }
    let value = record.value.as_deref()?;
    // Other binary data can begin with a zero too. Registries count their ids from 1, and stay far below this limit.
    let has_prefix =
        Framed::read(None, value).is_ok_and(|framed| matches!(framed.id, SchemaId::Id(1..0x100_0000)));
    if has_prefix && value.len() == size_of::<i64>() { None } else { Some(has_prefix) }
}

async fn may_read_broker_configs(admin: &Admin) -> bool {
    matches!(may(admin, AclOperation::DescribeConfigs).await, Ok(Some(true)))
}

/// Whether one of the last values in the fullest partition has a schema id. `None` if no readable value tells.
async fn sample(admin: &Admin, topic: &str) -> Option<bool> {
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic { name: Some(topic.into()), ..Default::default() }]),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: true,
        ..Default::default()
    };
    let described = admin.call(&request).await.ok()?.topics.pop()?;
    // An attempt would be logged as denied.
    if !allows(described.topic_authorized_operations, AclOperation::Read)? {
        return None;
    }
    let options = ConsumerOptions::from_properties(&Properties::new()).ok()?;
    let isolation = options.config.isolation_level;
    let at = |timestamp| -> Vec<_> {
        let online = described.partitions.iter().filter(|partition| partition.leader_id >= 0);
        let numbers = online.map(|partition| partition.partition_index);
        numbers.map(|partition| (TopicPartition { topic: topic.into(), partition }, timestamp)).collect()
    };
    let starts = client::list_offsets(&admin.cluster, isolation, &at(EARLIEST)).await;
    let ends = client::list_offsets(&admin.cluster, isolation, &at(LATEST)).await;
    let ranges = ends.into_iter().filter_map(|(partition, end)| {
        let range = starts.get(&partition)?.as_ref().ok()?.offset..end.ok()?.offset;
        (!range.is_empty()).then_some((partition, range))
    });
    let (partition, range) = ranges.max_by_key(|(_, range)| range.end - range.start)?;
    let mut consumer = Consumer::with_options(admin.cluster.with_own_connections(), options);
    consumer.assign([partition.clone()]);
    consumer.seek(&partition, range.start.max(range.end - SAMPLE_OFFSETS));
    let mut has_schema = None;
    while consumer.position(&partition)? < range.end {
        let records = consumer.poll(Duration::from_millis(100)).await.ok()?;
        has_schema = has_schema.max(records.iter().filter_map(has_schema_id).max());
    }
    has_schema
}

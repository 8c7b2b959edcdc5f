//! Reads and changes the offsets of a sink, which are those of its consumer group.

use std::collections::BTreeMap;

use client::raw::{Connection, CoordinatorKind, GroupOffsets};
use client::{ClientKind, Cluster, Committed, ErrorCode, GroupMetadata, TopicPartition, attempt};
use connect_api::{SinkOffsetChanges, SinkOffsets};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::ConnectorOffset;
use crate::Error;
use crate::clients::{self, with_retries};
use crate::config::ConnectorConfig;

struct Group {
    cluster: Cluster,
    id: String,
}

pub async fn list(config: &ConnectorConfig) -> Result<Vec<ConnectorOffset>, Error> {
    let offset = |(at, offset): (TopicPartition, i64)| ConnectorOffset {
        partition: json!({"kafka_partition": at.partition, "kafka_topic": &*at.topic}).as_object().cloned(),
        offset: json!({"kafka_offset": offset}).as_object().cloned(),
    };
    Ok(Group::new(config)?.offsets().await?.into_iter().map(offset).collect())
}

/// Returns whether the connector has handled the change too.
pub async fn change(config: &ConnectorConfig, wanted: Option<Vec<ConnectorOffset>>) -> Result<bool, Error> {
    let group = Group::new(config)?;
    let changes: SinkOffsetChanges = match &wanted {
        Some(wanted) => wanted.iter().map(parse).collect::<Result<_, _>>()?,
        None => group.offsets().await?.into_keys().map(|partition| (partition, None)).collect(),
    };
    for partition in changes.keys().filter(|_| wanted.is_some()) {
        group.check_exists(partition).await?;
    }
    let (own, Some(class)) = (config.of_plugin()?, config.plugin.sink()) else { return Ok(false) };
    let is_complete =
        class.alter_offsets(&own, &changes).await.map_err(|error| Error::Failed(error.to_string()))?;
    let attempt =
        || async { if wanted.is_some() { group.alter(&changes).await } else { group.delete().await } };
    // The connector's tasks may still be leaving the group.
    let deadline = Instant::now() + config.shared.settings.graceful_timeout;
    loop {
        let Err(error) = with_retries(&group.cluster, "change the offsets of a sink", attempt).await else {
            return Ok(is_complete);
        };
        let failed = format!("Failed to change consumer group offsets for connector {}", config.name);
        use ErrorCode::{GroupSubscribedToTopic, NonEmptyGroup, UnknownMemberId};
        match error.code() {
            Some(UnknownMemberId | NonEmptyGroup | GroupSubscribedToTopic) if Instant::now() >= deadline => {
                let id = &group.id;
                return Err(Error::Failed(format!(
                    "{failed}: the group {id} still has members. Try again when they have left."
                )));
            }
            Some(UnknownMemberId | NonEmptyGroup | GroupSubscribedToTopic) => {
                sleep(group.cluster.config().retry_backoff).await
            }
            _ => return Err(Error::from(error).during(failed)),
        }
    }
}

fn parse(one: &ConnectorOffset) -> Result<(TopicPartition, Option<i64>), Error> {
    let invalid = |text: &str| Error::Invalid(text.to_owned());
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let unparsed = |what: &str, title: &str, value: &Value| {
        Error::Invalid(format!(
            "Failed to parse the following Kafka {what} value in the provided offsets: '{}'. {title} values for sink connectors need to be integers.",
            text(value)
        ))
    };
    let members = one.partition.as_ref();
    let members = members
        .ok_or_else(|| invalid("The partition for a sink connector offset cannot be null or missing"))?;
    let partition = match (members.get("kafka_topic"), members.get("kafka_partition")) {
        (None, _) | (_, None) => {
            return Err(invalid(
                "The partition for a sink connector offset must contain the keys 'kafka_topic' and 'kafka_partition'",
            ));
        }
        (Some(Value::Null), _) => {
            return Err(invalid("Kafka topic names must be valid strings and may not be null"));
        }
        (_, Some(Value::Null)) => {
            return Err(invalid("Kafka partitions must be valid numbers and may not be null"));
        }
        (Some(topic), Some(number)) => TopicPartition {
            topic: text(topic).into(),
            partition: text(number).parse().map_err(|_| unparsed("partition", "Partition", number))?,
        },
    };
    let Some(members) = &one.offset else { return Ok((partition, None)) };
    let value = members.get("kafka_offset");
    let value = value.ok_or_else(|| {
        invalid("The offset for a sink connector should either be null or contain the key 'kafka_offset'")
    })?;
    match text(value).parse().map_err(|_| unparsed("offset", "Offset", value))? {
        ..0i64 => Err(invalid("Invalid negative offset")),
        offset => Ok((partition, Some(offset))),
    }
}

impl Group {
    fn new(config: &ConnectorConfig) -> Result<Group, Error> {
        let properties =
            config.client(ClientKind::Admin, &format!("connector-worker-adminclient-{}", config.name))?;
        Ok(Group { cluster: clients::cluster(&properties)?, id: config.group_id() })
    }

    async fn check_exists(&self, wanted: &TopicPartition) -> Result<(), Error> {
        match self.cluster.topic(&wanted.topic).await {
            Ok(topic) if topic.partition(wanted.partition).is_some() => Ok(()),
            Err(error) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => Err(error.into()),
            _ => Err(Error::Invalid(format!("The partition {wanted} does not exist."))),
        }
    }

    async fn offsets(&self) -> Result<SinkOffsets, Error> {
        let read = || async { attempt::group_offsets(&self.coordinator().await?, &self.id).await };
        let offsets = with_retries(&self.cluster, "read the offsets of a sink", read).await?;
        Ok(offsets.into_iter().map(|(partition, committed)| (partition, committed.offset)).collect())
    }

    async fn alter(&self, changes: &SinkOffsetChanges) -> Result<(), client::Error> {
        let committed = |offset| Committed { offset, leader_epoch: None, metadata: String::new() };
        let set: BTreeMap<_, _> =
            changes.iter().filter_map(|(at, offset)| Some((at.clone(), committed((*offset)?)))).collect();
        if !set.is_empty() {
            let outsider = GroupMetadata::new(&self.id, "", -1, None);
            GroupOffsets::new(self.cluster.clone(), &self.id).commit(&set, &outsider).await?;
        }
        for (partition, _) in changes.iter().filter(|(_, offset)| offset.is_none()) {
            let partitions = std::slice::from_ref(partition);
            let outcomes =
                attempt::delete_group_offsets(&self.coordinator().await?, &self.id, partitions).await;
            outcomes.and_then(attempt::check_all).or_else(ignore_missing_group)?;
        }
        Ok(())
    }

    async fn delete(&self) -> Result<(), client::Error> {
        attempt::delete_group(&self.coordinator().await?, &self.id).await.or_else(ignore_missing_group)
    }

    async fn coordinator(&self) -> Result<Connection, client::Error> {
        self.cluster.coordinator(CoordinatorKind::Group, &self.id).await
    }
}

fn ignore_missing_group(error: client::Error) -> Result<(), client::Error> {
    if error.code() == Some(ErrorCode::GroupIdNotFound) { Ok(()) } else { Err(error) }
}

//! The commands for one partition: `describe-producers` and `abort`.

use client::Error;
use cluster_jobs::hanging::{self, Open};
use protocol::ErrorCode;
use protocol::messages::DescribeProducersRequest;
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::describe_producers_response::ProducerState;
use types::TopicPartition;

use super::{failed, or_none, print_table, with_admin};
use crate::ToolExit;
use crate::admin::Admin;
use crate::argparse::Arguments;

fn partition(arguments: &Arguments) -> Result<TopicPartition, ToolExit> {
    let topic = arguments.value("--topic").unwrap_or_default().into();
    Ok(TopicPartition { topic, partition: arguments.integer("--partition")?.unwrap_or(-1) })
}

pub fn describe_producers(arguments: &Arguments) -> Result<(), ToolExit> {
    let (partition, broker) = (partition(arguments)?, arguments.integer("--broker-id")?);
    with_admin(arguments, "describeProducers", async |admin| {
        let producers = producers(admin, broker, &partition).await.map_err(|error| {
            let node = broker.map_or("leader".to_owned(), |id| format!("broker {id}"));
            failed(&format!("describe producers for partition {partition} on {node}"), error)
        })?;
        let head = [
            "ProducerId",
            "ProducerEpoch",
            "LatestCoordinatorEpoch",
            "LastSequence",
            "LastTimestamp",
            "CurrentTransactionStartOffset",
        ];
        let rows = producers.iter().map(|one| {
            [
                one.producer_id.to_string(),
                one.producer_epoch.to_string(),
                one.coordinator_epoch.to_string(),
                one.last_sequence.to_string(),
                one.last_timestamp.to_string(),
                or_none(one.current_txn_start_offset),
            ]
        });
        print_table(head, rows);
        Ok(())
    })
}

/// The partition's leader. Fails at once if the partition does not exist.
pub async fn leader(admin: &Admin, partition: &TopicPartition) -> Result<i32, Error> {
    let topic = admin.cluster.topic(&partition.topic).await?;
    topic.partition(partition.partition).ok_or(Error::Broker(ErrorCode::UnknownTopicOrPartition, None))?;
    Ok(admin.cluster.leader(&partition.topic, partition.partition).await?.0)
}

/// Asks a replica of the partition for its producers. The request goes to `broker` if it is given, and otherwise to the
/// leader.
pub async fn producers(
    admin: &Admin,
    broker: Option<i32>,
    partition: &TopicPartition,
) -> Result<Vec<ProducerState>, Error> {
    let broker = match broker {
        Some(broker) => broker,
        None => leader(admin, partition).await?,
    };
    let topic =
        TopicRequest { name: (&*partition.topic).into(), partition_indexes: vec![partition.partition] };
    let response = admin.call_node(broker, &DescribeProducersRequest { topics: vec![topic] }).await?;
    let answer = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
    let answer = answer.ok_or(Error::Broker(ErrorCode::UnknownServerError, None))?;
    Error::check(answer.error_code, answer.error_message.as_ref())?;
    Ok(answer.active_producers)
}

pub fn abort(arguments: &Arguments) -> Result<(), ToolExit> {
    let (partition, start) = (partition(arguments)?, arguments.long("--start-offset")?);
    with_admin(arguments, "abortTransaction", async |admin| {
        let producer = match start {
            Some(start) => producer_at(admin, &partition, start).await?,
            None => named_producer(arguments)?,
        };
        let ProducerState { producer_id, producer_epoch, .. } = producer;
        let producer_epoch = i16::try_from(producer_epoch)
            .map_err(|_| ToolExit::error(format!("{producer_epoch} is not a valid producer epoch")))?;
        let coordinator_epoch = producer.coordinator_epoch.max(0);
        write_marker(admin, (partition.clone(), producer)).await.map_err(|error| {
            let action = format!(
                "abort transaction AbortTransactionSpec(topicPartition={partition}, producerId={producer_id}, \
                 producerEpoch={producer_epoch}, coordinatorEpoch={coordinator_epoch})"
            );
            failed(&action, error)
        })
    })
}

async fn producer_at(
    admin: &Admin,
    partition: &TopicPartition,
    start: i64,
) -> Result<ProducerState, ToolExit> {
    let all = producers(admin, None, partition).await;
    let all =
        all.map_err(|error| failed(&format!("validate producer state for partition {partition}"), error))?;
    all.into_iter().find(|one| start >= 0 && one.current_txn_start_offset == start).ok_or_else(|| {
        ToolExit::error(format!(
            "Could not find any open transactions starting at offset {start} on partition {partition}"
        ))
    })
}

fn named_producer(arguments: &Arguments) -> Result<ProducerState, ToolExit> {
    let producer_id = arguments.long("--producer-id")?.ok_or(ToolExit::error(
        "The transaction to abort must be identified either with --start-offset (for brokers on 3.0 or \
         above) or with --producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)",
    ))?;
    let required =
        |name| arguments.integer(name)?.ok_or(ToolExit::error(format!("Missing required argument {name}")));
    Ok(ProducerState {
        producer_id,
        producer_epoch: required("--producer-epoch")?,
        coordinator_epoch: required("--coordinator-epoch")?,
        ..Default::default()
    })
}

async fn write_marker(admin: &Admin, open: Open) -> Result<(), Error> {
    if crate::own_command::is_running()
        && hanging::without_coordinator(admin, vec![open.clone()]).await.is_ok_and(|left| left.is_empty())
    {
        eprintln!(
            "WARN This transaction does not hang, and could still commit in its other partitions. To abort all of it: \
             barnabas transactions forceTerminateTransaction --transactionalId ID"
        );
    }
    hanging::abort(admin, leader(admin, &open.0).await?, &open).await
}

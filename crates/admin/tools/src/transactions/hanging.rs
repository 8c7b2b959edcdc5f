//! `find-hanging`: finds transactions that are still open in a partition although no coordinator is going to write a
//! marker to that partition.

use client::Error;
use cluster_jobs::hanging;
use types::TopicPartition;

use super::partitions::{leader, producers};
use super::{failed, print_table, with_admin};
use crate::ToolExit;
use crate::admin::Admin;
use crate::argparse::Arguments;

const MINUTE_MS: i64 = 60_000;
const HEAD: [&str; 8] = [
    "Topic",
    "Partition",
    "ProducerId",
    "ProducerEpoch",
    "CoordinatorEpoch",
    "StartOffset",
    "LastTimestamp",
    "Duration(min)",
];

pub fn find(arguments: &Arguments) -> Result<(), ToolExit> {
    let (broker, topic) = (arguments.integer("--broker-id")?, arguments.value("--topic"));
    let partition = arguments.integer("--partition")?;
    let age_min = i64::from(arguments.integer("--max-transaction-timeout")?.unwrap_or(15)) * MINUTE_MS;
    if broker.is_none() && topic.is_none() {
        return Err(ToolExit::error(
            "The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search",
        ));
    }
    if partition.is_some() && topic.is_none() {
        return Err(ToolExit::error("The --partition argument requires --topic to be provided"));
    }
    with_admin(arguments, "findHanging", async |admin| {
        let partitions = match topic.zip(partition) {
            Some((topic, partition)) => vec![TopicPartition { topic: topic.into(), partition }],
            None => partitions(admin, topic, broker).await.map_err(|error| {
                failed(if topic.is_some() { "describe 1 topics" } else { "list topics" }, error)
            })?,
        };
        let mut rows = Vec::new();
        for partition in &partitions {
            let found = hanging(admin, broker, partition, age_min).await;
            rows.extend(found.map_err(|error| failed(&format!("search partition {partition}"), error))?);
        }
        print_table(HEAD, rows);
        Ok(())
    })
}

/// Lists the partitions of `topic`, or of all topics if it is None. If `broker` is given, only partitions with a
/// replica on that broker are included. Otherwise all partitions that have a leader are included.
async fn partitions(
    admin: &Admin,
    topic: Option<&str>,
    broker: Option<i32>,
) -> Result<Vec<TopicPartition>, Error> {
    let mut found = Vec::new();
    for topic in admin.metadata(topic.as_ref().map(std::slice::from_ref)).await?.topics {
        Error::check(topic.error_code, None)?;
        let name = topic.name.as_deref().unwrap_or_default();
        for one in &topic.partitions {
            if broker.map_or(one.leader_id >= 0, |broker| one.replica_nodes.contains(&broker)) {
                found.push(TopicPartition { topic: name.into(), partition: one.partition_index });
            }
        }
    }
    Ok(found)
}

async fn hanging(
    admin: &Admin,
    broker: Option<i32>,
    partition: &TopicPartition,
    age_min: i64,
) -> Result<Vec<[String; 8]>, Error> {
    let broker = match broker {
        Some(broker) => broker,
        None => leader(admin, partition).await?,
    };
    let age = |time_ms: i64| crate::dates::now_ms().saturating_sub(time_ms);
    let mut old = producers(admin, Some(broker), partition).await?;
    old.retain(|producer| producer.current_txn_start_offset >= 0 && age(producer.last_timestamp) > age_min);
    let open = old.into_iter().map(|producer| (partition.clone(), producer)).collect();
    let mut rows = Vec::new();
    for (_, one) in hanging::among(admin, broker, open).await? {
        rows.push([
            partition.topic.to_string(),
            partition.partition.to_string(),
            one.producer_id.to_string(),
            one.producer_epoch.to_string(),
            one.coordinator_epoch.to_string(),
            one.current_txn_start_offset.to_string(),
            one.last_timestamp.to_string(),
            (age(one.last_timestamp) / MINUTE_MS).to_string(),
        ]);
    }
    Ok(rows)
}

//! Deletes the oldest records of a topic, or all of them.

use client::messages::DeleteRecordsRequest;
use client::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use client::{AclOperation, Admin, Cluster, EARLIEST, Error, ErrorCode};
use cluster_view::topics::Topic;
use cluster_view::{allows, configs, grouped, offsets};

const TIMEOUT_MS: i32 = 20_000;
const COMPACTED: &str = "A compacted topic cannot be emptied. Add delete to its cleanup.policy first.";
const OF_MIRROR: &str = "A mirror's copy cannot be emptied either.";

/// The offset that stands for the high watermark.
pub const ALL: i64 = -1;

/// Fails if the brokers would refuse a deletion, as far as the user may know that.
pub async fn check(cluster: &Cluster, topic: &Topic) -> Result<(), Error> {
    if !allows(topic.operations, AclOperation::Delete) {
        let text = format!("Not authorized to access topics: [{}]", topic.name);
        return Err(Error::Broker(ErrorCode::TopicAuthorizationFailed, Some(text)));
    }
    if allows(topic.operations, AclOperation::DescribeConfigs) {
        let policies =
            configs::of_topics(cluster, std::slice::from_ref(&topic.name), "cleanup.policy").await?;
        if policies.values().any(|policy| policy.trim() == "compact") {
            return Err(Error::Broker(ErrorCode::PolicyViolation, Some(COMPACTED.to_owned())));
        }
    }
    Ok(())
}

/// Deletes the records below an offset in each of these partitions. Returns how many offsets each has lost.
pub async fn delete_records(
    admin: &Admin,
    topic: &Topic,
    below: &[(i32, i64)],
) -> Vec<(i32, Result<i64, Error>)> {
    let starts = offsets::at_time(&admin.cluster, std::slice::from_ref(topic), EARLIEST).await;
    let leader_of = |index| topic.partition(index).and_then(|partition| partition.leader);
    let mut outcomes = Vec::new();
    for (leader, below) in grouped(below.iter().map(|&(index, offset)| (leader_of(index), (index, offset)))) {
        let mut new_starts = at_leader(admin, topic, leader, &below).await;
        if below.iter().all(|(_, offset)| *offset == ALL) && new_starts.iter().all(|(_, start)| start.is_ok())
        {
            // Each replica has closed its segment now. Records that arrived just before would keep it on the disk.
            let again = at_leader(admin, topic, leader, &below).await;
            if again.iter().all(|(_, start)| start.is_ok()) {
                new_starts = again;
            }
        }
        for (index, outcome) in new_starts {
            let deleted = |start: i64| start.saturating_sub(starts[0].get(index).unwrap_or(start)).max(0);
            outcomes.push((index, outcome.map(deleted)));
        }
    }
    outcomes
}

/// The new start of each partition.
async fn at_leader(
    admin: &Admin,
    topic: &Topic,
    leader: Option<i32>,
    below: &[(i32, i64)],
) -> Vec<(i32, Result<i64, Error>)> {
    let partitions =
        below.iter().map(|&(partition_index, offset)| DeleteRecordsPartition { partition_index, offset });
    let topics = vec![DeleteRecordsTopic { name: topic.name.clone(), partitions: partitions.collect() }];
    let response = match leader {
        Some(leader) => {
            admin.call_node(leader, &DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS }).await
        }
        None => Err(Error::Broker(ErrorCode::LeaderNotAvailable, None)),
    };
    let results = match response {
        Ok(response) => response.topics.into_iter().flat_map(|topic| topic.partitions),
        Err(error) => return below.iter().map(|(index, _)| (*index, Err(error.clone()))).collect(),
    };
    let compacted = format!("{COMPACTED} {OF_MIRROR}").into();
    Vec::from_iter(results.map(|one| {
        let text = (ErrorCode::from(one.error_code) == ErrorCode::PolicyViolation).then_some(&compacted);
        (one.partition_index, Error::check(one.error_code, text).map(|()| one.low_watermark))
    }))
}

//! Sends the commands of `extensions::repair` to replicas, with one request for each broker.

use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::time::{Duration, Instant};

use client::messages::ListOffsetsRequest;
use client::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use client::messages::list_offsets_response::ListOffsetsPartitionResponse;
use client::protocol::extensions::repair::{STATUS, State};
use client::{Cluster, Error, ErrorCode};
use protocol::Str;
use types::NodeId;

use crate::live::size;

/// Kafka's replica id with which a tool may ask a follower.
const ANY_REPLICA: i32 = -2;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);

const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Replica {
    pub topic: Str,
    pub partition: i32,
    pub broker: i32,
}

pub(super) type Answers = BTreeMap<Replica, Result<ListOffsetsPartitionResponse, String>>;

/// Asks again until no replica is being verified or repaired.
pub(super) async fn wait(cluster: &Cluster, mut answers: Answers) -> Answers {
    let total = bytes_left(&answers);
    let interval = if std::io::stderr().is_terminal() { PROGRESS_INTERVAL / 5 } else { PROGRESS_INTERVAL };
    let mut reported_at = Instant::now();
    let mut busy =
        Vec::from_iter(answers.iter().filter(|(_, it)| it.is_ok()).map(|(replica, _)| replica.clone()));
    while !busy.is_empty() {
        tokio::time::sleep(POLL_INTERVAL).await;
        answers.extend(ask(cluster, &busy, STATUS).await);
        busy.retain(|replica| {
            let answer = &answers[replica];
            answer.as_ref().is_ok_and(|it| it.timestamp > 0) || state_of(answer) == Some(State::Repairing)
        });
        if reported_at.elapsed() >= interval {
            reported_at = Instant::now();
            let done = size(total.saturating_sub(bytes_left(&answers)).max(0));
            eprintln!("{done} of {} verified, {} left", size(total), text::plural(busy.len(), "replica"));
        }
    }
    answers
}

pub(super) async fn ask(cluster: &Cluster, replicas: &[Replica], timestamp: i64) -> Answers {
    ask_each(cluster, &Vec::from_iter(replicas.iter().map(|replica| (replica, timestamp)))).await
}

pub(super) async fn ask_each(cluster: &Cluster, commands: &[(&Replica, i64)]) -> Answers {
    let mut by_broker: BTreeMap<i32, BTreeMap<Str, Vec<ListOffsetsPartition>>> = BTreeMap::new();
    for &(Replica { topic, partition, broker }, timestamp) in commands {
        let wanted = ListOffsetsPartition { partition_index: *partition, timestamp, ..Default::default() };
        by_broker.entry(*broker).or_default().entry(topic.clone()).or_default().push(wanted);
    }
    let mut answers = Answers::new();
    let mut failures = BTreeMap::new();
    for (broker, topics) in by_broker {
        let topics =
            topics.into_iter().map(|(name, partitions)| ListOffsetsTopic { name, partitions }).collect();
        let request = ListOffsetsRequest { replica_id: ANY_REPLICA, topics, ..Default::default() };
        match async { cluster.node(NodeId(broker)).await?.call(&request).await }.await {
            Err(error @ Error::Disconnected(_)) => {
                failures.insert(broker, format!("the broker is down or unreachable ({error})"));
            }
            Err(error) => drop(failures.insert(broker, error.to_string())),
            Ok(response) => {
                for topic in response.topics {
                    for result in topic.partitions {
                        let replica =
                            Replica { topic: topic.name.clone(), partition: result.partition_index, broker };
                        answers.insert(replica, checked(result));
                    }
                }
            }
        }
    }
    for &(replica, _) in commands {
        let reason = || Err(failures.get(&replica.broker).cloned().unwrap_or_else(|| "no answer".to_owned()));
        answers.entry(replica.clone()).or_insert_with(reason);
    }
    answers
}

fn checked(result: ListOffsetsPartitionResponse) -> Result<ListOffsetsPartitionResponse, String> {
    match ErrorCode::from(result.error_code) {
        ErrorCode::UnsupportedVersion => {
            Err("it runs Apache Kafka, or a release of Barnabas up to 0.4".to_owned())
        }
        ErrorCode::ClusterAuthorizationFailed => Err("the user needs Alter on the cluster".to_owned()),
        ErrorCode::TopicAuthorizationFailed => Err("the user needs Delete on the topic".to_owned()),
        _ => Error::check(result.error_code, None).map(|()| result).map_err(|error| error.to_string()),
    }
}

pub(super) fn state_of(answer: &Result<ListOffsetsPartitionResponse, String>) -> Option<State> {
    State::from_code(answer.as_ref().ok()?.leader_epoch)
}

pub(super) fn bytes_left(answers: &Answers) -> i64 {
    answers.values().flatten().fold(0, |sum, answer| sum.saturating_add(answer.timestamp.max(0)))
}

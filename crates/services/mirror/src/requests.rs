//! Requests about many partitions. Each has a result for every partition that it was given.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use client::raw::Connection;
use client::{Cluster, Error, ErrorCode, NodeId, Str, TopicPartition};
use futures_util::future::join_all;
use mirror_rules::Position;
use mirror_rules::command::{ACKS, Written};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{ListOffsetsRequest, OffsetForLeaderEpochRequest, ProduceRequest};
use tokio::time::{Instant, sleep};

/// How long a command waits for the followers. The other partitions of its request wait as long.
const COMMIT_TIMEOUT_MS: i32 = 2_000;
/// The last version of Produce that names topics.
const PRODUCE_VERSION_MAX: i16 = 12;
pub const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// For each partition: its current leader epoch, and what is asked.
pub type Asked<T> = BTreeMap<TopicPartition, (i32, T)>;
pub type Results<T> = BTreeMap<TopicPartition, Result<T, Error>>;

#[derive(Clone, Copy, Debug)]
pub enum Bound {
    Start,
    HighWatermark,
    LastStable,
    /// The first record with this timestamp or a later one. Its offset is -1 if there is none.
    Time(i64),
}

/// Sends encoded commands of a mirror.
pub async fn run_commands(connection: &Connection, asked: &Asked<Bytes>) -> Results<Written> {
    let partition =
        |index, _, command: &Bytes| PartitionProduceData { index, records: Some(command.clone()) };
    let topic = |name, partition_data| TopicProduceData { name, partition_data, ..Default::default() };
    let request = ProduceRequest {
        transactional_id: None,
        acks: ACKS,
        timeout_ms: COMMIT_TIMEOUT_MS,
        topic_data: by_topic(asked, partition, topic),
    };
    let outcome = connection.call_at_most(&request, PRODUCE_VERSION_MAX).await.map(|response| {
        let mut results = Results::new();
        for topic in response.responses {
            for one in topic.partition_responses {
                let result =
                    Error::check(one.error_code, one.error_message.as_ref()).map(|()| Written::decode(&one));
                results.insert(named(&topic.name, one.index), result);
            }
        }
        results
    });
    complete(asked, outcome)
}

pub async fn offsets<T>(connection: &Connection, asked: &Asked<T>, bound: Bound) -> Results<i64> {
    let timestamp = match bound {
        Bound::Start => client::EARLIEST,
        Bound::HighWatermark | Bound::LastStable => client::LATEST,
        Bound::Time(timestamp) => timestamp,
    };
    let partition = |partition_index, current_leader_epoch, _: &T| ListOffsetsPartition {
        partition_index,
        current_leader_epoch,
        timestamp,
    };
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: matches!(bound, Bound::LastStable).into(),
        topics: by_topic(asked, partition, |name, partitions| ListOffsetsTopic { name, partitions }),
        ..Default::default()
    };
    let outcome = connection.call(&request).await.map(|response| {
        let mut results = Results::new();
        for topic in response.topics {
            for one in topic.partitions {
                let result = Error::check(one.error_code, None).map(|()| one.offset);
                results.insert(named(&topic.name, one.partition_index), result);
            }
        }
        results
    });
    complete(asked, outcome)
}

/// The last epoch that is not above the one asked for, and where it ends.
pub async fn epoch_ends(connection: &Connection, asked: &Asked<i32>) -> Results<Position> {
    if asked.is_empty() {
        return Results::new();
    }
    let partition = |partition, current_leader_epoch, epoch: &i32| OffsetForLeaderPartition {
        partition,
        current_leader_epoch,
        leader_epoch: *epoch,
    };
    let topics = by_topic(asked, partition, |topic, partitions| OffsetForLeaderTopic { topic, partitions });
    let outcome =
        connection.call(&OffsetForLeaderEpochRequest { replica_id: -1, topics }).await.map(|response| {
            let mut results = Results::new();
            for topic in response.topics {
                for one in topic.partitions {
                    let end = Position { end_offset: one.end_offset, epoch: one.leader_epoch };
                    results.insert(
                        named(&topic.topic, one.partition),
                        Error::check(one.error_code, None).map(|()| end),
                    );
                }
            }
            results
        });
    complete(asked, outcome)
}

/// Sends a request to the current leaders, and repeats it for this long where it may yet succeed.
pub async fn at_leaders<T: Clone, R>(
    cluster: &Cluster,
    mut wanted: BTreeMap<TopicPartition, T>,
    retry_time: Duration,
    request: impl AsyncFn(&Connection, &Asked<T>) -> Results<R>,
) -> Results<R> {
    let deadline = Instant::now() + retry_time;
    let mut results = Results::new();
    while !wanted.is_empty() {
        let ask = async |(leader, asked): (NodeId, Asked<T>)| match cluster.node(leader).await {
            Ok(connection) => request(&connection, &asked).await,
            Err(error) => complete(&asked, Err(error)),
        };
        let by_leader = find_leaders(cluster, &wanted, &mut results).await;
        for of_leader in join_all(by_leader.into_iter().map(ask)).await {
            results.extend(of_leader);
        }
        wanted.retain(
            |partition, _| matches!(results.get(partition), Some(Err(error)) if error.is_retriable()),
        );
        if wanted.is_empty() || Instant::now() >= deadline {
            break;
        }
        sleep(RETRY_BACKOFF).await;
    }
    results
}

pub async fn offsets_at_leaders(
    cluster: &Cluster,
    partitions: impl IntoIterator<Item = TopicPartition>,
    bound: Bound,
    retry_time: Duration,
) -> Results<i64> {
    let mut wanted = BTreeMap::new();
    wanted.extend(partitions.into_iter().map(|partition| (partition, ())));
    list_offsets(cluster, wanted, bound, retry_time).await
}

/// Not generic, so that `at_leaders` is compiled once for all lists of partitions.
async fn list_offsets(
    cluster: &Cluster,
    wanted: BTreeMap<TopicPartition, ()>,
    bound: Bound,
    retry_time: Duration,
) -> Results<i64> {
    at_leaders(cluster, wanted, retry_time, async |connection, asked| offsets(connection, asked, bound).await)
        .await
}

/// All results, or the first error with the name of its partition.
pub fn all<T>(results: Results<T>) -> Result<BTreeMap<TopicPartition, T>, Error> {
    let with_name = |(partition, result): (TopicPartition, Result<T, Error>)| match result {
        Ok(value) => Ok((partition, value)),
        Err(ref error @ Error::Broker(code, _)) => {
            Err(Error::Broker(code, Some(format!("{partition}: {error}"))))
        }
        Err(error) => Err(error),
    };
    results.into_iter().map(with_name).collect()
}

async fn find_leaders<T: Clone, R>(
    cluster: &Cluster,
    wanted: &BTreeMap<TopicPartition, T>,
    failed: &mut Results<R>,
) -> BTreeMap<NodeId, Asked<T>> {
    let names: BTreeSet<&str> = wanted.keys().map(|partition| &*partition.topic).collect();
    let mut metadata = client::Metadata::default();
    let outcome =
        cluster.refresh(Some(&Vec::from_iter(names))).await.map(|response| metadata.merge(&response));
    let leader_of = |partition: &TopicPartition| {
        outcome.clone()?;
        let unknown = || Error::Broker(ErrorCode::UnknownTopicOrPartition, None);
        let topic = metadata.topics.get(&*partition.topic).ok_or_else(unknown)?;
        Error::check(topic.error.code(), None)?;
        let found = topic.partition(partition.partition).ok_or_else(unknown)?;
        // The broker that has responded may be a former leader.
        if cluster.known_leader_epoch(partition) > Some(found.leader_epoch) {
            return Err(Error::Broker(ErrorCode::NotLeaderOrFollower, None));
        }
        Ok((found.leader.ok_or(Error::Broker(ErrorCode::LeaderNotAvailable, None))?, found.leader_epoch))
    };
    let mut by_leader: BTreeMap<NodeId, Asked<T>> = BTreeMap::new();
    for (partition, value) in wanted {
        match leader_of(partition) {
            Ok((leader, epoch)) => {
                drop(by_leader.entry(leader).or_default().insert(partition.clone(), (epoch, value.clone())))
            }
            Err(error) => drop(failed.insert(partition.clone(), Err(error))),
        }
    }
    by_leader
}

fn by_topic<T, P, R>(
    asked: &Asked<T>,
    partition: impl Fn(i32, i32, &T) -> P,
    topic: impl Fn(Str, Vec<P>) -> R,
) -> Vec<R> {
    let mut topics: BTreeMap<&str, Vec<P>> = BTreeMap::new();
    for (name, (epoch, value)) in asked {
        topics.entry(&name.topic).or_default().push(partition(name.partition, *epoch, value));
    }
    topics.into_iter().map(|(name, partitions)| topic(name.into(), partitions)).collect()
}

fn named(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}

pub fn complete<T, R>(asked: &Asked<T>, mut outcome: Result<Results<R>, Error>) -> Results<R> {
    let mut completed = Results::new();
    for partition in asked.keys() {
        let lacking = || Err(Error::Malformed(format!("the response lacks {partition}")));
        let result = match &mut outcome {
            Ok(results) => results.remove(partition).unwrap_or_else(lacking),
            Err(error) => Err(error.clone()),
        };
        completed.insert(partition.clone(), result);
    }
    completed
}

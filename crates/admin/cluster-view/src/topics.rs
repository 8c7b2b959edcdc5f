//! Topics with the leaders and replicas of their partitions. A partition takes 8 bytes, and a replica 8 more.

use std::time::Duration;

use client::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponseTopic;
use client::messages::metadata_request::MetadataRequestTopic;
use client::messages::metadata_response::MetadataResponseTopic;
use client::messages::{DescribeTopicPartitionsRequest, MetadataRequest, describe_topic_partitions_request};
use client::{ApiKey, Cluster, Error, ErrorCode, Str, Uuid};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use crate::brokers::Brokers;
use crate::controller::Moves;
use crate::requests::RETRY_BACKOFF;
use crate::{BATCH_PARTITIONS, ask, ask_any, known};

/// The most topics that one request names.
const BATCH_TOPICS: usize = 200;
/// How long the brokers may take to learn of a new topic.
const SPREADING_MAX: Duration = Duration::from_secs(10);
/// The first version of Metadata that tells what the user may do on a topic.
const VERSION_WITH_OPERATIONS: i16 = 8;

#[derive(Clone, Copy, Debug)]
pub struct Replica {
    pub broker: i32,
    pub is_in_sync: bool,
    pub is_offline: bool,
    /// Its place in the ISR, whose order may differ from that of the replicas.
    in_sync_position: u16,
}

#[derive(Clone, Debug, Default)]
pub struct Topic {
    pub name: Str,
    pub id: Uuid,
    pub is_internal: bool,
    /// What the user may do, for `allows`.
    pub operations: i32,
    /// For each partition: its leader, and where its replicas end in `replicas`.
    partitions: Vec<(i32, u32)>,
    replicas: Vec<Replica>,
}

#[derive(Clone, Copy)]
pub struct Partition<'a> {
    pub index: i32,
    pub leader: Option<i32>,
    pub replicas: &'a [Replica],
}

impl Partition<'_> {
    pub fn brokers(&self, is_wanted: fn(&Replica) -> bool) -> Vec<i32> {
        self.replicas.iter().filter(|replica| is_wanted(replica)).map(|replica| replica.broker).collect()
    }

    /// Whether the first replica could lead, but another one does.
    pub fn awaits_preferred_leader(&self) -> bool {
        let first = self.replicas.first().filter(|first| first.is_in_sync);
        first.zip(self.leader).is_some_and(|(first, leader)| first.broker != leader)
    }

    /// The brokers of the ISR, in the order in which the cluster lists them.
    pub fn in_sync_brokers(&self) -> Vec<i32> {
        let mut in_sync = Vec::from_iter(self.replicas.iter().filter(|replica| replica.is_in_sync));
        in_sync.sort_by_key(|replica| replica.in_sync_position);
        in_sync.iter().map(|replica| replica.broker).collect()
    }

    /// Whether it lacks a leader, or has a replica that is not in sync.
    pub fn is_degraded(&self) -> bool {
        self.leader.is_none() || self.in_sync() < self.replicas.len()
    }

    pub fn in_sync(&self) -> usize {
        self.replicas.iter().filter(|replica| replica.is_in_sync).count()
    }
}

impl Topic {
    pub fn partition_count(&self) -> usize {
        self.partitions.len()
    }

    pub fn partition(&self, index: i32) -> Option<Partition<'_>> {
        let at = usize::try_from(index).ok()?;
        let (leader, end) = *self.partitions.get(at)?;
        let start = at.checked_sub(1).map_or(0, |before| self.partitions[before].1);
        Some(Partition {
            index,
            leader: known(leader),
            replicas: &self.replicas[start as usize..end as usize],
        })
    }

    pub fn partitions(&self) -> impl Iterator<Item = Partition<'_>> {
        (0..).map_while(|index| self.partition(index))
    }

    pub fn offline_partitions(&self) -> usize {
        self.partitions.iter().filter(|(leader, _)| *leader < 0).count()
    }

    /// A replica that a reassignment is still copying does not count as missing.
    pub fn under_replicated_partitions(&self, moves: &Moves) -> usize {
        if self.replicas.iter().all(|replica| replica.is_in_sync) {
            return 0;
        }
        self.partitions().filter(|one| one.in_sync() < self.settled_replicas(one, moves)).count()
    }

    pub fn replication_factor(&self, moves: &Moves) -> usize {
        self.partition(0).map_or(0, |first| self.settled_replicas(&first, moves))
    }

    pub fn settled_replicas(&self, partition: &Partition<'_>, moves: &Moves) -> usize {
        let moving = moves.get(&self.name).and_then(|of_topic| of_topic.get(&partition.index));
        let is_new = |broker| moving.is_some_and(|one| one.adding.contains(broker));
        partition.replicas.iter().filter(|replica| !is_new(&replica.broker)).count()
    }

    /// Adds the next partition. Any other is ignored: the topic has been made again between two pages.
    fn push(&mut self, index: i32, leader: i32, [replicas, in_sync, offline]: [&[i32]; 3]) {
        if usize::try_from(index) == Ok(self.partitions.len()) {
            self.replicas.extend(replicas.iter().map(|broker| Replica {
                broker: *broker,
                is_in_sync: in_sync.contains(broker),
                is_offline: offline.contains(broker),
                in_sync_position: in_sync.iter().position(|id| id == broker).unwrap_or(0) as u16,
            }));
            self.partitions.push((leader, self.replicas.len() as u32));
        }
    }

    fn named(name: Option<&Str>, id: Uuid, is_internal: bool, operations: i32) -> Topic {
        let name = name.map(Str::detached).unwrap_or_default();
        Topic { name, id, is_internal, operations, ..Default::default() }
    }

    fn of_metadata(mut one: MetadataResponseTopic) -> Topic {
        let mut topic =
            Topic::named(one.name.as_ref(), one.topic_id, one.is_internal, one.topic_authorized_operations);
        one.partitions.sort_by_key(|partition| partition.partition_index);
        for at in &one.partitions {
            topic.push(
                at.partition_index,
                at.leader_id,
                [&at.replica_nodes, &at.isr_nodes, &at.offline_replicas],
            );
        }
        topic
    }
}

/// Finds a topic in the result of `all` or `existing`.
pub fn find<'a>(topics: &'a [Topic], name: &str) -> Option<&'a Topic> {
    topics
        .binary_search_by(|topic| topic.name.as_bytes_ref()[..].cmp(name.as_bytes()))
        .ok()
        .map(|at| &topics[at])
}

/// All topics that the user may describe, sorted by name.
pub async fn all(cluster: &Cluster) -> Result<Vec<Topic>, Error> {
    match paged(cluster).await {
        Err(Error::Unsupported(_)) => all_at_once(cluster).await,
        outcome => outcome.map(sorted),
    }
}

/// Like `all`, from one response, so that all topics are of the same moment.
pub(crate) async fn all_at_once(cluster: &Cluster) -> Result<Vec<Topic>, Error> {
    let found = metadata(cluster, None).await?.into_iter();
    Ok(sorted(found.filter(|one| one.error_code == 0).map(Topic::of_metadata).collect()))
}

fn sorted(mut topics: Vec<Topic>) -> Vec<Topic> {
    topics.sort_by(|a, b| a.name.cmp(&b.name));
    for topic in &mut topics {
        topic.partitions.shrink_to_fit();
        topic.replicas.shrink_to_fit();
    }
    topics
}

/// One Metadata response for 100,000 partitions would take 15 MiB on each side, and hold up the broker's other clients.
async fn paged(cluster: &Cluster) -> Result<Vec<Topic>, Error> {
    let mut request = DescribeTopicPartitionsRequest {
        response_partition_limit: BATCH_PARTITIONS as i32,
        ..Default::default()
    };
    let mut topics = Vec::new();
    loop {
        let response = ask_any(cluster, &request).await?;
        response
            .topics
            .into_iter()
            .filter(|one| one.error_code == 0)
            .for_each(|one| add_page(&mut topics, one));
        let Some(next) = response.next_cursor else { return Ok(topics) };
        let next = describe_topic_partitions_request::Cursor {
            topic_name: next.topic_name,
            partition_index: next.partition_index,
        };
        if request.cursor.as_ref() == Some(&next) {
            return Err(Error::Malformed("the list of topics does not advance".to_owned()));
        }
        request.cursor = Some(next);
    }
}

fn add_page(topics: &mut Vec<Topic>, mut one: DescribeTopicPartitionsResponseTopic) {
    let mut topic = topics.pop_if(|last| Some(&last.name) == one.name.as_ref()).unwrap_or_else(|| {
        Topic::named(one.name.as_ref(), one.topic_id, one.is_internal, one.topic_authorized_operations)
    });
    one.partitions.sort_by_key(|partition| partition.partition_index);
    for at in &one.partitions {
        topic.push(
            at.partition_index,
            at.leader_id,
            [&at.replica_nodes, &at.isr_nodes, &at.offline_replicas],
        );
    }
    topics.push(topic);
}

/// One topic. The error names it.
pub async fn one(cluster: &Cluster, name: &str) -> Result<Topic, Error> {
    let found = metadata(cluster, Some(&[name.into()])).await?.pop();
    checked(found.ok_or(Error::Broker(ErrorCode::UnknownServerError, None))?)
}

/// Waits until each broker knows a new topic. They learn of it one after the other, after the controller has answered.
pub async fn await_spreading(cluster: &Cluster, name: &str) -> Result<(), Error> {
    let request = &metadata_request(cluster, Some(&[name.into()])).await?;
    let lacks =
        |one: &MetadataResponseTopic| ErrorCode::from(one.error_code) == ErrorCode::UnknownTopicOrPartition;
    let waits = Brokers::read(cluster).await?.online().into_iter().map(|broker| async move {
        while ask(cluster, broker, request).await.is_ok_and(|response| response.topics.iter().any(lacks)) {
            sleep(RETRY_BACKOFF).await;
        }
    });
    drop(timeout(SPREADING_MAX, join_all(waits)).await);
    Ok(())
}

/// These topics, sorted by name. Fails if one is missing or hidden from the user.
pub async fn named(cluster: &Cluster, names: &[String]) -> Result<Vec<Topic>, Error> {
    batched(cluster, names.iter().map(Str::from).collect()).await?.into_iter().collect()
}

/// Those of the topics that exist and that the user may describe, sorted by name.
pub async fn existing(cluster: &Cluster, names: Vec<Str>) -> Result<Vec<Topic>, Error> {
    Ok(batched(cluster, names).await?.into_iter().flatten().collect())
}

async fn batched(cluster: &Cluster, mut names: Vec<Str>) -> Result<Vec<Result<Topic, Error>>, Error> {
    names.sort();
    names.dedup();
    let mut topics = Vec::new();
    for batch in names.chunks(BATCH_TOPICS) {
        let mut found = metadata(cluster, Some(batch)).await?;
        found.sort_by(|a, b| a.name.cmp(&b.name));
        topics.extend(found.into_iter().map(checked));
    }
    Ok(topics)
}

fn checked(one: MetadataResponseTopic) -> Result<Topic, Error> {
    let name = one.name.as_deref().unwrap_or_default();
    let (code, text) = match ErrorCode::from(one.error_code) {
        ErrorCode::None => return Ok(Topic::of_metadata(one)),
        ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException => {
            (ErrorCode::UnknownTopicOrPartition, format!("The topic '{name}' does not exist."))
        }
        code @ ErrorCode::TopicAuthorizationFailed => {
            (code, format!("Not authorized to access topics: [{name}]"))
        }
        code => (code, format!("The topic '{name}' is not available: {}", code.message())),
    };
    Err(Error::Broker(code, Some(text)))
}

async fn metadata(cluster: &Cluster, names: Option<&[Str]>) -> Result<Vec<MetadataResponseTopic>, Error> {
    let response = ask_any(cluster, &metadata_request(cluster, names).await?).await?;
    Error::check(response.error_code, None).map(|()| response.topics)
}

async fn metadata_request(cluster: &Cluster, names: Option<&[Str]>) -> Result<MetadataRequest, Error> {
    let version = cluster.any().await?.version(ApiKey::Metadata)?;
    let topic = |name: &Str| MetadataRequestTopic { name: Some(name.clone()), ..Default::default() };
    Ok(MetadataRequest {
        topics: names.map(|names| names.iter().map(topic).collect()),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: version >= VERSION_WITH_OPERATIONS,
        ..Default::default()
    })
}

impl Topic {
    /// For tests: a topic from the leader, the replicas and the in-sync replicas of each partition.
    pub fn example(name: &str, partitions: &[(i32, &[i32], &[i32])]) -> Topic {
        let mut topic = Topic { name: name.into(), ..Default::default() };
        for (index, (leader, replicas, in_sync)) in (0..).zip(partitions) {
            topic.push(index, *leader, [replicas, in_sync, &[]]);
        }
        topic
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_takes_eight_bytes_and_keeps_its_place_in_the_isr() {
        assert_eq!(size_of::<Replica>(), 8);
        let topic = Topic::example("t", &[(3, &[1, 2, 3], &[3, 1])]);
        assert_eq!(topic.partition(0).unwrap().in_sync_brokers(), [3, 1]);
    }
}

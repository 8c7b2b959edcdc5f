//! Log directories, and the sizes of topics and replicas. Apache Kafka walks all replicas for each DescribeLogDirs
//! request, however few the request names, so these requests are not split into batches.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use client::messages::DescribeLogDirsRequest;
use client::messages::describe_log_dirs_request::DescribableLogDirTopic;
use client::messages::describe_log_dirs_response::{DescribeLogDirsPartition, DescribeLogDirsResult};
use client::{Cluster, Str};
use serde::Serialize;
use utoipa::ToSchema;

use crate::tiered::TieredTopics;
use crate::topics::{self, Topic};
use crate::{Connections, known};

/// The brokers that are asked at the same time. Each response lists all replicas of its broker.
const BROKERS_AT_ONCE: usize = 4;
/// For more topics than this, a request for everything costs a broker less than one that names them.
const NAMED_TOPICS_MAX: usize = 100;
/// Kafka lists the metadata log among the topics, if it is in a log directory.
pub const METADATA_LOG: &str = "__cluster_metadata";

/// A log directory of a broker.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
pub struct LogDir {
    pub path: String,
    pub online: bool,
    pub size: i64,
    pub replicas: usize,
    pub disk_total: Option<i64>,
    pub disk_usable: Option<i64>,
    /// The part of `size` that is being copied from another directory of the broker.
    #[serde(skip)]
    pub future_size: i64,
    /// Whether it gets no new replicas.
    #[serde(skip)]
    pub is_cordoned: bool,
    /// The topic with the most bytes here, of those that the user may describe.
    #[serde(skip)]
    pub largest_topic: Option<(Str, i64)>,
}

#[derive(Clone, Copy, Default)]
pub struct TopicSize {
    pub all_replicas: i64,
    pub leaders: i64,
}

#[derive(Default)]
pub struct Disks {
    /// Has each broker that has answered. One that refuses the request lists no directory.
    pub of_brokers: BTreeMap<i32, Vec<LogDir>>,
    pub of_topics: HashMap<Str, TopicSize>,
    /// The other topics on the disks. The user may not describe them, or they are being created or deleted.
    pub unlisted_topics: BTreeSet<Str>,
    pub tiered: TieredTopics,
    /// The brokers that did not answer.
    pub unreachable: Vec<i32>,
}

impl Disks {
    pub async fn read(cluster: &Cluster, brokers: &[i32], topics: &[Topic]) -> Disks {
        Disks::read_on(Connections::Shared, cluster, brokers, topics).await
    }

    pub async fn read_on(
        connections: Connections,
        cluster: &Cluster,
        brokers: &[i32],
        topics: &[Topic],
    ) -> Disks {
        let at_once = match connections {
            Connections::Shared => BROKERS_AT_ONCE,
            // Each batch with a broker that hangs would cost another timeout.
            Connections::Own(_) => usize::MAX,
        };
        let mut disks = Disks::default();
        for batch in brokers.chunks(at_once) {
            let (responses, tiered) = tokio::join!(
                connections.ask(cluster, batch, |_| DescribeLogDirsRequest { topics: None }),
                connections.ask(cluster, batch, |_| TieredTopics::request())
            );
            disks.unreachable.extend(batch.iter().filter(|id| !responses.contains_key(id)));
            for (broker, response) in responses {
                let log_dirs =
                    response.results.iter().map(|result| disks.add(broker, result, topics)).collect();
                disks.of_brokers.insert(broker, log_dirs);
            }
            for (broker, response) in tiered {
                disks.tiered.add(broker, &response);
            }
        }
        disks
    }

    /// Adds the directory's replicas to their topics, and returns its sums.
    fn add(&mut self, broker: i32, result: &DescribeLogDirsResult, topics: &[Topic]) -> LogDir {
        let mut log_dir = LogDir {
            path: result.log_dir.to_string(),
            online: result.error_code == 0,
            disk_total: known(result.total_bytes),
            disk_usable: known(result.usable_bytes),
            is_cordoned: result.is_cordoned,
            ..LogDir::default()
        };
        let mut largest = None;
        for stored in &result.topics {
            let bytes = total(stored.partitions.iter());
            let current = stored.partitions.iter().filter(|replica| !replica.is_future_key);
            let future = stored.partitions.iter().filter(|replica| replica.is_future_key);
            log_dir.replicas += stored.partitions.len();
            log_dir.size = log_dir.size.saturating_add(bytes);
            log_dir.future_size = log_dir.future_size.saturating_add(total(future));
            let Some(topic) = topics::find(topics, &stored.name) else {
                if stored.name != *METADATA_LOG {
                    self.unlisted_topics.insert(stored.name.detached());
                }
                continue;
            };
            largest = largest.max(Some((bytes, &topic.name)));
            let leads =
                |index| topic.partition(index).is_some_and(|partition| partition.leader == Some(broker));
            let size = self.of_topics.entry(topic.name.clone()).or_default();
            size.all_replicas = size.all_replicas.saturating_add(total(current.clone()));
            size.leaders =
                size.leaders.saturating_add(total(current.filter(|replica| leads(replica.partition_index))));
        }
        log_dir.largest_topic = largest.map(|(bytes, name)| (name.clone(), bytes));
        log_dir
    }
}

fn total<'a>(replicas: impl Iterator<Item = &'a DescribeLogDirsPartition>) -> i64 {
    replicas.map(|replica| replica.partition_size.max(0)).fold(0, i64::saturating_add)
}

/// The size of one replica.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct ReplicaSize {
    pub broker: i32,
    pub size: i64,
    #[schema(value_type = String)]
    #[serde(serialize_with = "as_text")]
    pub log_dir: Str,
}

fn as_text<S: serde::Serializer>(text: &Str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(text)
}

/// The sizes of all replicas of some topics.
#[derive(Default)]
pub struct ReplicaSizes(HashMap<Str, Vec<Vec<ReplicaSize>>>);

impl ReplicaSizes {
    /// Leaves out the replicas of brokers that do not answer.
    pub async fn read(cluster: &Cluster, brokers: &[i32], topics: &[Topic]) -> ReplicaSizes {
        let named = |topic: &Topic| DescribableLogDirTopic {
            topic: topic.name.clone(),
            partitions: topic.partitions().map(|one| one.index).collect(),
        };
        let wanted = (topics.len() <= NAMED_TOPICS_MAX).then(|| topics.iter().map(named).collect());
        let request = DescribeLogDirsRequest { topics: wanted };
        let empty =
            topics.iter().map(|topic| (topic.name.clone(), vec![Vec::new(); topic.partition_count()]));
        let mut sizes = ReplicaSizes(empty.collect());
        for batch in brokers.chunks(BROKERS_AT_ONCE) {
            for (broker, response) in Connections::Shared.ask(cluster, batch, |_| request.clone()).await {
                for result in &response.results {
                    sizes.add(broker, result);
                }
            }
        }
        sizes
    }

    fn add(&mut self, broker: i32, result: &DescribeLogDirsResult) {
        let log_dir = result.log_dir.detached();
        for topic in &result.topics {
            let Some(partitions) = self.0.get_mut(&topic.name) else { continue };
            for one in topic.partitions.iter().filter(|one| !one.is_future_key) {
                if let Some(replicas) = partitions.get_mut(one.partition_index as usize) {
                    replicas.reserve_exact(1);
                    replicas.push(ReplicaSize { broker, size: one.partition_size, log_dir: log_dir.clone() });
                }
            }
        }
    }

    pub fn of(&self, topic: &str, partition: i32) -> &[ReplicaSize] {
        self.0.get(topic).and_then(|partitions| partitions.get(partition as usize)).map_or(&[], Vec::as_slice)
    }

    /// The size of the partition's largest replica.
    pub fn largest(&self, topic: &str, partition: i32) -> Option<i64> {
        self.of(topic, partition).iter().map(|replica| replica.size).max()
    }
}

/// Those of these brokers that take no new replicas.
pub async fn cordoned(cluster: &Cluster, brokers: &[i32]) -> BTreeSet<i32> {
    let request = |_| DescribeLogDirsRequest { topics: Some(Vec::new()) };
    let responses = Connections::Shared.ask(cluster, brokers, request).await;
    responses.into_iter().filter(|(_, response)| is_cordoned(&response.results)).map(|(id, _)| id).collect()
}

/// Whether all working log directories of a broker are cordoned, so that the controller gives it no new replica.
pub fn is_cordoned(results: &[DescribeLogDirsResult]) -> bool {
    let mut working = results.iter().filter(|result| result.error_code == 0).peekable();
    working.peek().is_some() && working.all(|result| result.is_cordoned)
}

#[cfg(test)]
mod tests {
    use client::messages::describe_log_dirs_response::DescribeLogDirsTopic;

    use super::*;

    #[test]
    fn a_directory_counts_all_its_bytes_but_names_only_listed_topics() {
        let stored = |name: &str, replicas: &[(i32, i64, bool)]| {
            let replica = |&(partition_index, partition_size, is_future_key)| DescribeLogDirsPartition {
                partition_index,
                partition_size,
                is_future_key,
                ..Default::default()
            };
            DescribeLogDirsTopic { name: name.into(), partitions: replicas.iter().map(replica).collect() }
        };
        let topics = vec![
            stored("a", &[(0, 1, false), (1, 20, false), (2, 300, true)]),
            stored("secret", &[(0, 4000, false)]),
            stored(METADATA_LOG, &[(0, 50_000, false)]),
        ];
        let listed = [Topic::example("a", &[(1, &[1], &[1]), (2, &[2, 1], &[2, 1]), (1, &[1], &[1])])];
        let mut disks = Disks::default();
        let log_dir = disks.add(1, &DescribeLogDirsResult { topics, ..Default::default() }, &listed);
        assert_eq!((log_dir.size, log_dir.future_size), (54_321, 300));
        assert_eq!(log_dir.largest_topic, Some(("a".into(), 321)));
        assert_eq!((disks.of_topics["a"].all_replicas, disks.of_topics["a"].leaders), (21, 1));
        assert_eq!(disks.unlisted_topics, ["secret".into()].into());
    }
}

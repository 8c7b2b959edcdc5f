//! Asks a cluster for a snapshot. Only Kafka's requests are used. A broker that hangs, or the lack of a controller,
//! costs a few seconds and shows in the snapshot.

use std::collections::BTreeMap;
use std::time::Duration;

use balancer::state::{State, describe_request};
use client::messages::describe_log_dirs_response::DescribeLogDirsResult;
use client::messages::{DescribeLogDirsRequest, ListPartitionReassignmentsRequest};
use client::raw::Connection;
use client::{Cluster, Error, ErrorCode};
use cluster_view::controller::{self, Moves};
use cluster_view::disks::METADATA_LOG;
use cluster_view::layout::Layout;
use cluster_view::quorum::{self, Quorum};
use cluster_view::{Connections, configs, first_to_answer, no_broker_responds};
use tokio::time::timeout;

use crate::Snapshot;
use crate::snapshot::{Broker, Directory, Partition};

/// How long each broker has to respond.
const NODE_TIMEOUT: Duration = Duration::from_secs(5);
/// A report of trouble must not wait long for its explanation.
const MAINTENANCE_TIMEOUT: Duration = Duration::from_secs(1);

impl Snapshot {
    /// Needs Describe and DescribeConfigs on the cluster and on the topics.
    pub async fn read(cluster: &Cluster) -> Result<Snapshot, Error> {
        let snapshot = Snapshot::read_once(cluster).await?;
        if !snapshot.has_controller()
            && let Some((other, _)) = controller::second_opinion(cluster, &[]).await
        {
            return Snapshot::read_once(&other).await;
        }
        Ok(snapshot)
    }

    async fn read_once(cluster: &Cluster) -> Result<Snapshot, Error> {
        // Requests that wait for a controller must not block the caller's connections.
        let single = timeout(cluster.config().request_timeout, first_to_answer(cluster)).await;
        let single = single.map_err(|_| no_broker_responds(cluster))??;
        // The state comes first, so that the partitions are at least as new as a job that has ended.
        let state = state(&single.any().await?).await?;
        let layout = Layout::without_groups(&single).await?;
        let online = layout.brokers.online();
        let in_sync_min = configs::in_sync_minimums(&single, &layout.topics, |_| true).await?;
        let mut snapshot = Snapshot { state, in_sync_min, ..Snapshot::new(layout) };
        let sizes =
            Connections::Own(NODE_TIMEOUT).ask(&single, &online, |_| DescribeLogDirsRequest { topics: None });
        let (sizes, outcome) = tokio::join!(sizes, snapshot.ask_controller(&single));
        outcome?;
        for (broker, response) in sizes {
            Error::check(response.error_code, None)?;
            snapshot.add_directories(broker, &response.results);
        }
        // The caller's client learns of all brokers, in case that its bootstrap server is the one that stops.
        if cluster.metadata().brokers.len() != online.len() {
            let _ = timeout(NODE_TIMEOUT, cluster.refresh(Some(&[]))).await;
        }
        Ok(snapshot)
    }

    fn new(layout: Layout) -> Snapshot {
        let mut snapshot = Snapshot::default();
        snapshot.brokers.extend(layout.loads.keys().map(|id| (*id, Broker::default())));
        for listed in layout.brokers.all {
            let address = Some(listed.address());
            let broker =
                Broker { address, rack: listed.rack, is_online: listed.is_online, ..Broker::default() };
            snapshot.brokers.insert(listed.id, broker);
        }
        for (position, topic) in layout.topics.iter().enumerate() {
            snapshot.partitions.extend(topic.partitions().map(|partition| Partition {
                topic: position,
                index: partition.index,
                leader: partition.leader,
                replicas: partition.brokers(|_| true),
                in_sync: partition.in_sync_brokers(),
                ..Partition::default()
            }));
        }
        Snapshot { topics: layout.topics, ..snapshot }
    }

    async fn ask_controller(&mut self, cluster: &Cluster) -> Result<(), Error> {
        let answer = controller::quorum(cluster).await;
        self.quorum = Quorum::new(answer.as_ref());
        self.has_dynamic_quorum = answer.as_ref().is_ok_and(quorum::is_dynamic);
        if self.has_controller() {
            // Unlike `controller::moves`, this outlasts an election that begins now.
            let response = cluster.any().await?.call(&ListPartitionReassignmentsRequest::default()).await?;
            self.add_moves(controller::moves_in(response)?);
        }
        Ok(())
    }

    fn add_moves(&mut self, moves: Moves) {
        for (topic, partitions) in moves {
            for (index, moving) in partitions {
                let Some(at) = self.position(&topic, index) else { continue };
                let partition = &mut self.partitions[at];
                partition.replicas = moving.replicas;
                partition.adding = moving.adding;
                partition.removing = moving.removing;
            }
        }
    }

    fn add_directories(&mut self, id: i32, results: &[DescribeLogDirsResult]) {
        let size = |bytes: i64| u64::try_from(bytes).unwrap_or(0);
        let mut directories = Vec::new();
        for result in results.iter().filter(|result| result.error_code == 0) {
            let mut disk = balancer::Directory {
                capacity_bytes: size(result.total_bytes),
                free_bytes: size(result.usable_bytes),
                is_cordoned: result.is_cordoned,
                partitions: Vec::new(),
            };
            for topic in &result.topics {
                for one in &topic.partitions {
                    let Some(at) = self.position(&topic.name, one.partition_index) else {
                        if topic.name != *METADATA_LOG {
                            self.hidden_topics.insert(topic.name.detached());
                        }
                        continue;
                    };
                    let partition = &mut self.partitions[at];
                    if one.is_future_key {
                        partition.future_sizes.push((id, size(one.partition_size)));
                    } else if partition.replicas.contains(&id) {
                        partition.sizes.push((id, size(one.partition_size)));
                        disk.partitions.push(at);
                    }
                }
            }
            disk.partitions.sort_unstable();
            directories.push(Directory { path: result.log_dir.to_string(), disk });
        }
        let broker = self.brokers.entry(id).or_default();
        broker.has_responded = true;
        broker.directories = directories;
        let failed =
            results.iter().filter(|one| ErrorCode::from(one.error_code) == ErrorCode::KafkaStorageError);
        broker.failed_directories = failed.map(|one| one.log_dir.to_string()).collect();
    }
}

/// Empty also if no broker responds soon, or the user may not read the cluster's configs.
pub async fn brokers_in_maintenance(cluster: &Cluster) -> Vec<i32> {
    let read = async { state(&first_to_answer(cluster).await?.any().await?).await };
    let values = timeout(MAINTENANCE_TIMEOUT, read).await.ok().and_then(Result::ok).unwrap_or_default();
    State::new(&values).intents().filter(|(_, intent)| intent.is_maintenance()).map(|(id, _)| id).collect()
}

/// The balancer's state as this broker knows it. Empty if the broker has no balancer.
pub async fn state(connection: &Connection) -> Result<BTreeMap<String, String>, Error> {
    let mut state = BTreeMap::new();
    for result in connection.call(&describe_request()).await?.results {
        if ErrorCode::from(result.error_code) == ErrorCode::InvalidRequest {
            continue;
        }
        Error::check(result.error_code, result.error_message.as_ref())?;
        for config in result.configs {
            state.extend(config.value.map(|value| (config.name.to_string(), value.to_string())));
        }
    }
    Ok(state)
}

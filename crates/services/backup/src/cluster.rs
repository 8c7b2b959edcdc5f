//! The real cluster as a `Source`: requests with the node's own login, and the node's metadata image.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant, UNIX_EPOCH};

use client::raw::Connection;
use client::{Cluster, EARLIEST, LATEST};
use futures_util::future::join_all;
use metadata::image::MetadataImage;
use protocol::extensions::cut::{self, Commits};
use protocol::extensions::repair::REPAIR_READER;
use protocol::extensions::status;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use protocol::messages::{CreateTopicsRequest, DescribeQuorumRequest, FetchRequest, ListOffsetsRequest};
use protocol::{ErrorCode, Str};
use records::legacy::{FIRST_EPOCH, convert_fetched};
use types::NodeId;

use crate::error::{Error, Result};
use crate::manifest::PartitionId;
use crate::snapshot::{IDENTITY_TOPIC, Snapshot};
use crate::source::{End, Fetched, Location, Source};

const FETCH_BYTES_MAX: i32 = 4 << 20;
const FETCH_WAIT_MS: i32 = 500;
const METADATA_TIMEOUT: Duration = Duration::from_secs(10);
const CUT_TIMEOUT: Duration = Duration::from_secs(2);
const METADATA_BACKOFF_MS: i64 = 50;

/// Gives the node's metadata if it includes the record at this offset of the metadata log.
pub type NodeMetadata = Box<dyn Fn(i64) -> Option<Snapshot>>;

pub struct LiveCluster {
    cluster: Cluster,
    node_metadata: NodeMetadata,
    replication_factor: i16,
    started: Instant,
}

impl LiveCluster {
    /// `replication_factor` is that of the topic which identifies the cluster.
    pub fn new(cluster: Cluster, node_metadata: NodeMetadata, replication_factor: i16) -> LiveCluster {
        LiveCluster { cluster, node_metadata, replication_factor, started: Instant::now() }
    }

    async fn leader(&self, location: &Location) -> Result<Connection> {
        let connection = self.cluster.node(NodeId(location.leader)).await;
        if connection.is_err() {
            // The broker may have a new address. The next attempt reports a failure of this request.
            let _ = self.cluster.refresh(Some(&[])).await;
        }
        Ok(connection?)
    }

    async fn offset(&self, location: &Location, timestamp: i64) -> Result<i64> {
        let partition = ListOffsetsPartition {
            partition_index: location.id.0.partition,
            current_leader_epoch: location.leader_epoch,
            timestamp,
        };
        let topics = vec![ListOffsetsTopic { name: location.topic.clone(), partitions: vec![partition] }];
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let response = self.leader(location).await?.call(&request).await?;
        let found = only(response.topics.into_iter().flat_map(|topic| topic.partitions))?;
        client::Error::check(found.error_code, None)?;
        Ok(found.offset)
    }

    /// Calls all leaders at once, each with its partitions. A failure cancels no other call, which may be a release.
    async fn call_leaders<T>(
        &self,
        locations: &[Location],
        call: impl AsyncFn(Connection, &[&Location]) -> Result<Vec<T>>,
    ) -> Result<Vec<T>> {
        let mut by_leader: BTreeMap<i32, Vec<&Location>> = BTreeMap::new();
        for location in locations {
            by_leader.entry(location.leader).or_default().push(location);
        }
        let calls = by_leader.values().map(|led| {
            tokio::time::timeout(CUT_TIMEOUT, async { call(self.leader(led[0]).await?, led).await })
        });
        let mut all = Vec::new();
        for (node, outcome) in by_leader.keys().zip(join_all(calls).await) {
            all.extend(outcome.map_err(|_| Error::Cluster(format!("node {node} does not respond")))??);
        }
        Ok(all)
    }

    async fn look_up_for_cut(
        &self,
        locations: &[Location],
        timestamp: i64,
        timeout_ms: i32,
    ) -> Result<Vec<(PartitionId, ListOffsetsPartitionResponse)>> {
        let partition = |location: &&Location| ListOffsetsPartition {
            partition_index: location.id.0.partition,
            current_leader_epoch: location.leader_epoch,
            timestamp,
        };
        let call = async |connection: Connection, led: &[&Location]| {
            let topics =
                led.chunk_by(|left, right| left.topic == right.topic).map(|topic| ListOffsetsTopic {
                    name: topic[0].topic.clone(),
                    partitions: topic.iter().map(partition).collect(),
                });
            let request = ListOffsetsRequest {
                replica_id: -1,
                topics: topics.collect(),
                timeout_ms,
                ..Default::default()
            };
            // The results have the order of the request.
            let mut results =
                connection.call(&request).await?.topics.into_iter().flat_map(|topic| topic.partitions);
            let mut found = Vec::new();
            for location in led {
                let result = only(&mut results)?;
                check_for_cut(location, ErrorCode::from(result.error_code))?;
                found.push((location.id, result));
            }
            Ok(found)
        };
        self.call_leaders(locations, call).await
    }

    async fn metadata_high_watermark(&self) -> Result<i64> {
        let partitions = vec![PartitionData { partition_index: 0 }];
        let topics = vec![TopicData { topic_name: Str::from_static("__cluster_metadata"), partitions }];
        let response = self.cluster.any().await?.call(&DescribeQuorumRequest { topics }).await?;
        client::Error::check(response.error_code, response.error_message.as_ref())?;
        let log = only(response.topics.into_iter().flat_map(|topic| topic.partitions))?;
        client::Error::check(log.error_code, log.error_message.as_ref())?;
        if log.high_watermark < 0 {
            return Err(Error::Cluster("the quorum is electing a leader".to_owned()));
        }
        Ok(log.high_watermark)
    }
}

fn check_for_cut(location: &Location, error: ErrorCode) -> Result<()> {
    let node = location.leader;
    Err(match error {
        ErrorCode::None => return Ok(()),
        ErrorCode::UnsupportedVersion => Error::Refused(format!("node {node} runs an older release")),
        ErrorCode::ClusterAuthorizationFailed | ErrorCode::TopicAuthorizationFailed => {
            Error::Refused(format!("the brokers' user is no super user on node {node}"))
        }
        ErrorCode::RequestTimedOut => {
            Error::Cluster(format!("the cut took longer than node {node} holds commits"))
        }
        _ => Error::Cluster(format!("node {node} answers {} for {}", error.name(), location.topic)),
    })
}

fn only<T>(mut items: impl Iterator<Item = T>) -> Result<T> {
    items.next().ok_or_else(|| Error::Cluster("the broker's response is empty".to_owned()))
}

impl Source for LiveCluster {
    fn wall_ms(&self) -> i64 {
        UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64)
    }

    fn monotonic_ms(&self) -> i64 {
        self.started.elapsed().as_millis() as i64
    }

    async fn expiry_ms(&self, node: i32) -> Result<i64> {
        let request = status::request("", &[status::EXPIRY_TIME]);
        let response = self.cluster.node(NodeId(node)).await?.call(&request).await?;
        for result in &response.results {
            client::Error::check(result.error_code, result.error_message.as_ref())?;
        }
        only(status::values(&response, status::EXPIRY_TIME).flat_map(str::parse))
    }

    async fn sleep(&self, ms: i64) {
        tokio::time::sleep(Duration::from_millis(ms.max(0).cast_unsigned())).await;
    }

    async fn cluster_id(&self) -> Result<String> {
        Ok(self.cluster.refresh(Some(&[])).await?.cluster_id.unwrap_or_default().to_string())
    }

    async fn metadata(&self) -> Result<MetadataImage> {
        let unknown = |error| Error::Cluster(format!("the state of the metadata quorum is unknown: {error}"));
        let last = self.metadata_high_watermark().await.map_err(unknown)? - 1;
        let deadline = Instant::now() + METADATA_TIMEOUT;
        while Instant::now() < deadline {
            if let Some(snapshot) = (self.node_metadata)(last) {
                return Ok(snapshot.image);
            }
            self.sleep(METADATA_BACKOFF_MS).await;
        }
        Err(Error::Cluster("this node's metadata lags behind the controller's".to_owned()))
    }

    async fn create_identity_topic(&self) -> Result<()> {
        let topic = CreatableTopic {
            name: Str::from_static(IDENTITY_TOPIC),
            num_partitions: 1,
            replication_factor: self.replication_factor,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        let response = self.cluster.any().await?.call(&request).await?;
        let created = only(response.topics.into_iter())?;
        match client::Error::check(created.error_code, created.error_message.as_ref()) {
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => {
                Err(Error::Cluster(format!(
                    "the topic {IDENTITY_TOPIC} cannot be created with the replicas of offsets.topic.replication.factor: \
                 {error}"
                )))
            }
            _ => Ok(()),
        }
    }

    async fn offsets(&self, location: &Location) -> Result<Range<i64>> {
        Ok(self.offset(location, EARLIEST).await?..self.offset(location, LATEST).await?)
    }

    async fn pin(&self, locations: &[Location], ms: i64) -> Result<BTreeMap<PartitionId, Range<i64>>> {
        let found = self.look_up_for_cut(locations, cut::PIN, ms.try_into().unwrap_or(i32::MAX)).await?;
        Ok(found.into_iter().map(|(id, result)| (id, result.timestamp..result.offset)).collect())
    }

    async fn ends(&self, locations: &[Location]) -> Result<BTreeMap<PartitionId, End>> {
        let found = self.look_up_for_cut(locations, cut::END, 0).await?.into_iter();
        Ok(found
            .map(|(id, result)| (id, End { offset: result.offset, last_epoch: result.leader_epoch }))
            .collect())
    }

    async fn commits(&self, coordinators: &[Location], command: Commits) -> Result<BTreeSet<i64>> {
        let call = async |connection: Connection, led: &[&Location]| {
            let response =
                connection.call(&command.encode(led.iter().map(|location| location.id.0.partition))).await?;
            let is_known = response.unknown_state_filters.is_empty();
            check_for_cut(
                led[0],
                if is_known { response.error_code.into() } else { ErrorCode::UnsupportedVersion },
            )?;
            Ok(response.transaction_states)
        };
        Ok(self.call_leaders(coordinators, call).await?.iter().map(|state| state.producer_id).collect())
    }

    async fn fetch(&self, location: &Location, offset: i64, last_epoch: i32, waits: bool) -> Result<Fetched> {
        let partition = FetchPartition {
            partition: location.id.0.partition,
            current_leader_epoch: location.leader_epoch,
            fetch_offset: offset,
            last_fetched_epoch: last_epoch,
            partition_max_bytes: FETCH_BYTES_MAX,
            ..Default::default()
        };
        let topic_id = location.id.0.topic_id;
        let mut request = FetchRequest {
            max_wait_ms: if waits { FETCH_WAIT_MS } else { 0 },
            min_bytes: i32::from(waits),
            max_bytes: FETCH_BYTES_MAX,
            topics: vec![FetchTopic { topic: location.topic.clone(), topic_id, partitions: vec![partition] }],
            ..Default::default()
        };
        if location.is_pinned {
            request.replica_state.replica_id = cut::PINNED_READER;
        }
        let response = self.leader(location).await?.call(&request).await?;
        client::Error::check(response.error_code, None)?;
        if response.responses.is_empty() && response.throttle_time_ms > 0 {
            // A quota applies to the node's user. The next request waits until the throttle ends.
            return Ok(Fetched::Throttled);
        }
        let data = only(response.responses.into_iter().flat_map(|topic| topic.partitions))?;
        if data.error_code == ErrorCode::OffsetOutOfRange.code() {
            return Ok(Fetched::OutOfRange);
        }
        if data.error_code == ErrorCode::CorruptMessage.code() {
            // Only this reader is told where the damage ends.
            request.replica_state.replica_id = REPAIR_READER;
            let response = self.leader(location).await?.call(&request).await?;
            let damage = only(response.responses.into_iter().flat_map(|topic| topic.partitions))?;
            if damage.error_code == data.error_code && damage.log_start_offset > offset {
                return Ok(Fetched::Lost { end_offset: damage.log_start_offset });
            }
        }
        if data.error_code == ErrorCode::KafkaStorageError.code() {
            let text = "its leader cannot read it from the disk or from tiered storage; see `barnabas cluster status`";
            return Err(client::Error::Broker(ErrorCode::KafkaStorageError, Some(text.to_owned())).into());
        }
        client::Error::check(data.error_code, None)?;
        if data.diverging_epoch.end_offset >= 0 {
            let diverging = data.diverging_epoch;
            return Ok(Fetched::Diverged { epoch: diverging.epoch, end_offset: diverging.end_offset });
        }
        Ok(Fetched::Batches {
            bytes: convert_fetched(
                data.records.bytes().unwrap_or_default(),
                types::LeaderEpoch(last_epoch).max(FIRST_EPOCH),
            ),
            log_start_offset: data.log_start_offset,
            last_stable_offset: data.last_stable_offset,
            high_watermark: data.high_watermark,
        })
    }
}

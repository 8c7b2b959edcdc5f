//! The RPCs with which a shard reads and writes `__remote_log_metadata`. The leader of a partition may be a shard of
//! this node or another broker. Nothing is retried here.

use std::collections::BTreeMap;

use actor::event::Event;
use actor::fetch_part::{FetchConditions, FetchPart, PartitionFetch, TopicKey, Watch};
use actor::message::{
    OffsetLookup, Part, PartReply, PartitionOperation, PartitionOutcome, ProduceItem, ProducePart, WorkId,
};
use actor::served_apis::served_versions;
use bytes::Bytes;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{FetchRequest, ListOffsetsRequest, ProduceRequest};
use protocol::{ApiKey, ErrorCode, Records, Request, Response, Str};
use records::{BatchBuilder, BatchOptions};
use tiering::{METADATA_TOPIC, MetadataRecord};
use types::{NodeId, TopicIdPartition};

use super::Remote;
use super::job::JobId;
use crate::cluster::{Cluster, shard_of};
use crate::runtime::{Channel, Item, LocalPart, Turn};
use crate::subsystems::logs::TieredLogs;

/// Appends wait for followers, so they have their own connections, which follow these.
const LANE: u8 = 24;
const APPEND_TIMEOUT_MS: i32 = 5_000;
/// What one read replays in one turn.
const READ_BYTES: i32 = 256 << 10;

pub(super) enum Ask {
    /// ListOffsets with this timestamp.
    Offset(i64),
    Read(i64),
    Append(Bytes),
}

impl Ask {
    pub fn append(records: impl Iterator<Item = MetadataRecord>) -> Ask {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        for record in records {
            batch.append(record.event_ms, None, Some(&record.encode()), &[]).expect("the record is small");
        }
        Ask::Append(batch.build().expect("the batch has a few small records"))
    }
}

#[derive(Clone, Copy)]
pub(super) enum Purpose {
    /// The feed with this `Feed::id`.
    Feed(u64),
    Job(JobId),
    TopicDeletion(TopicIdPartition),
}

pub(crate) struct Rpc {
    pub(super) partition: TopicIdPartition,
    pub(super) purpose: Purpose,
    ask: Ask,
    leader_epoch: i32,
    pub(super) error: ErrorCode,
    pub(super) offset: i64,
    pub(super) records: Bytes,
}

#[derive(Default)]
pub(crate) struct Rpcs {
    unsent: Vec<Rpc>,
    local: BTreeMap<WorkId, Rpc>,
    /// For reads and for appends. They are created for the first RPC to another broker.
    channels: Vec<Channel<Rpc>>,
    finished: Vec<Rpc>,
}

impl Item for Rpc {
    type Key = i32;

    fn key(&self) -> i32 {
        self.partition.partition
    }

    fn joins(&self, first: &Rpc) -> bool {
        std::mem::discriminant(&self.ask) == std::mem::discriminant(&first.ask)
            && self.partition.topic_id == first.partition.topic_id
    }

    fn request(items: &[Rpc]) -> Request {
        let name = Str::from_static(METADATA_TOPIC);
        let topic_id = items[0].partition.topic_id;
        let mut offsets = ListOffsetsTopic { name: name.clone(), partitions: Vec::new() };
        let mut fetch = FetchTopic { topic: name.clone(), topic_id, partitions: Vec::new() };
        let mut produce = TopicProduceData { name, topic_id, partition_data: Vec::new() };
        for item in items {
            let index = item.partition.partition;
            let current_leader_epoch = item.leader_epoch;
            match &item.ask {
                &Ask::Offset(timestamp) => {
                    offsets.partitions.push(ListOffsetsPartition {
                        partition_index: index,
                        current_leader_epoch,
                        timestamp,
                    });
                }
                &Ask::Read(fetch_offset) => fetch.partitions.push(FetchPartition {
                    partition: index,
                    current_leader_epoch,
                    fetch_offset,
                    partition_max_bytes: READ_BYTES,
                    ..Default::default()
                }),
                Ask::Append(batch) => {
                    produce
                        .partition_data
                        .push(PartitionProduceData { index, records: batch.clone().into() });
                }
            }
        }
        match items[0].ask {
            Ask::Offset(_) => {
                ListOffsetsRequest { replica_id: -1, topics: vec![offsets], ..Default::default() }.into()
            }
            Ask::Read(_) => FetchRequest { topics: vec![fetch], ..Default::default() }.into(),
            Ask::Append(_) => ProduceRequest {
                acks: -1,
                timeout_ms: APPEND_TIMEOUT_MS,
                topic_data: vec![produce],
                ..Default::default()
            }
            .into(),
        }
    }
}

impl Rpc {
    /// The part with which a shard of this node runs the RPC.
    fn local_part(&self) -> Part {
        let id = self.partition;
        match &self.ask {
            &Ask::Offset(timestamp) => {
                let look_up = OffsetLookup::own(timestamp, self.leader_epoch);
                Part::Partitions(vec![((0, 0), id, PartitionOperation::ListOffset(look_up))])
            }
            &Ask::Read(fetch_offset) => {
                let item = PartitionFetch {
                    topic: TopicKey { id: id.topic_id, name: Str::default() },
                    partition: id.partition,
                    fetch_offset,
                    max_bytes: READ_BYTES,
                    current_leader_epoch: self.leader_epoch,
                    last_fetched_epoch: -1,
                    log_start_offset: -1,
                };
                let conditions = FetchConditions {
                    api_version: served_versions(ApiKey::Fetch).max,
                    replica_id: -1,
                    broker_epoch: -1,
                    is_first_read: true,
                    max_bytes: READ_BYTES,
                    read_committed: false,
                    needs_whole_batches: false,
                    client_rack: None,
                };
                Part::Fetch(FetchPart { items: vec![(0, id, item)], conditions, watch: Watch::Nothing })
            }
            Ask::Append(batch) => Part::Produce(ProducePart {
                acks: -1,
                timeout_ms: APPEND_TIMEOUT_MS,
                api_version: served_versions(ApiKey::Produce).max,
                connection: Default::default(),
                producer: None,
                items: vec![ProduceItem { place: (0, 0), partition: id, records: batch.clone() }],
            }),
        }
    }

    fn take_response(&mut self, response: &Response) -> Option<ErrorCode> {
        let index = self.partition.partition;
        let code = match response {
            Response::ListOffsets(response) => {
                let mut all = response.topics.iter().flat_map(|topic| &topic.partitions);
                let one = all.find(|one| one.partition_index == index)?;
                self.offset = one.offset;
                one.error_code
            }
            Response::Fetch(response) => {
                let mut all = response.responses.iter().flat_map(|topic| &topic.partitions);
                let one = all.find(|one| one.partition_index == index)?;
                self.records = one.records.bytes().unwrap_or_default();
                one.error_code
            }
            Response::Produce(response) => {
                let mut all = response.responses.iter().flat_map(|topic| &topic.partition_responses);
                all.find(|one| one.index == index)?.error_code
            }
            _ => return None,
        };
        Some(code.into())
    }

    fn take_reply(&mut self, reply: PartReply) -> Option<ErrorCode> {
        match reply {
            PartReply::Produce(results) => Some(results.first()?.1.error_code.into()),
            PartReply::Partitions(outcomes) => {
                let (_, PartitionOutcome::ListOffset(one)) = outcomes.first()? else { return None };
                self.offset = one.offset;
                Some(one.error_code.into())
            }
            PartReply::Fetch(mut outcomes) => {
                let (_, outcome) = outcomes.pop()?;
                self.records = match &outcome.records {
                    Records::File(slice) => {
                        let Ok(bytes) = slice.read() else { return Some(ErrorCode::KafkaStorageError) };
                        bytes.into()
                    }
                    recent => recent.bytes().unwrap_or_default(),
                };
                Some(outcome.error)
            }
            _ => None,
        }
    }
}

impl Rpcs {
    pub(super) fn on_event(&mut self, turn: &mut Turn, event: Event) -> Option<Event> {
        self.channels.iter_mut().try_fold(event, |event, channel| channel.on_event(turn, event))
    }

    pub(super) fn close(&mut self, turn: &mut Turn) {
        for channel in &mut self.channels {
            channel.close(turn);
        }
    }

    /// Fails the RPCs to brokers that are gone, so that they are sent to the new leaders without a timeout.
    pub(super) fn on_image(&mut self, turn: &mut Turn, cluster: &Cluster) {
        for channel in &mut self.channels {
            channel.disconnect(turn, |node| !cluster.is_alive(node.0));
        }
    }

    pub(super) fn has_work(&self) -> bool {
        !self.unsent.is_empty() || !self.finished.is_empty()
    }

    pub(super) fn next_deadline(&self) -> Option<u64> {
        self.channels.iter().filter_map(Channel::deadline).min()
    }

    pub(super) fn take_finished(&mut self, turn: &mut Turn, cluster: &Cluster) -> Vec<Rpc> {
        self.poll_channels(turn, cluster);
        std::mem::take(&mut self.finished)
    }

    fn poll_channels(&mut self, turn: &mut Turn, cluster: &Cluster) {
        for channel in self.channels.iter_mut().filter(|channel| !channel.is_idle()) {
            if channel.deadline().is_some_and(|deadline| deadline <= turn.now.monotonic_us) {
                channel.on_tick(turn);
            }
            for (rpcs, response) in channel.poll(turn, cluster) {
                for mut rpc in rpcs {
                    let error = response.as_ref().and_then(|response| rpc.take_response(response));
                    self.finished.push(Rpc { error: error.unwrap_or(ErrorCode::NetworkException), ..rpc });
                }
            }
        }
    }
}

impl Remote {
    /// Queues an RPC for a partition of `__remote_log_metadata`, which must exist.
    pub(super) fn send_rpc(&mut self, partition: i32, ask: Ask, purpose: Purpose) {
        let topic_id = self.metadata_topic.unwrap_or_default().0;
        self.rpcs.unsent.push(Rpc {
            partition: TopicIdPartition { topic_id, partition },
            purpose,
            ask,
            leader_epoch: -1,
            error: ErrorCode::None,
            offset: -1,
            records: Bytes::new(),
        });
    }

    /// Handles the reply of a shard of this node. Returns it if it does not belong to an RPC.
    #[inline]
    pub fn on_part_reply(&mut self, id: WorkId, reply: PartReply) -> Option<PartReply> {
        let Some(mut rpc) = self.rpcs.local.remove(&id) else { return Some(reply) };
        rpc.error = rpc.take_reply(reply).unwrap_or(ErrorCode::NetworkException);
        self.rpcs.finished.push(rpc);
        None
    }

    /// Queues the RPC for its leader. If this node leads, it returns the part that the caller must send.
    pub fn route_rpc(&mut self, turn: &mut Turn, cluster: &Cluster, mut rpc: Rpc) -> Option<LocalPart> {
        let leader = cluster.leader_of(&rpc.partition).filter(|leader| leader.0 != NodeId::NONE);
        let Some((leader, epoch)) = leader else {
            self.rpcs.finished.push(Rpc { error: ErrorCode::LeaderNotAvailable, ..rpc });
            return None;
        };
        rpc.leader_epoch = epoch.0;
        if leader == cluster.node.node_id {
            let id = turn.new_work();
            let part = rpc.local_part();
            let owner = shard_of(&rpc.partition, cluster.node.shards);
            self.rpcs.local.insert(id, rpc);
            return Some(LocalPart { to: owner, id, part });
        }
        let channels = &mut self.rpcs.channels;
        while channels.len() < 2 {
            let lane = LANE + channels.len() as u8;
            channels.push(Channel::new(&cluster.node, "remote-log-metadata", lane, turn.random.clone()));
        }
        channels[usize::from(matches!(rpc.ask, Ask::Append(_)))].push(leader, rpc);
        None
    }

    pub(super) fn on_metadata_rpc_done(&mut self, turn: &mut Turn, logs: &mut TieredLogs, rpc: Rpc) {
        match rpc.purpose {
            Purpose::Feed(id) => self.on_feed_response(turn, logs, id, rpc),
            Purpose::Job(job) => self.on_job_written(turn, job, rpc.error),
            Purpose::TopicDeletion(id) => self.on_deletion_recorded(turn, id, &rpc),
        }
    }

    /// Starts the RPCs that are due. Pass each to `route_rpc`, and then call `send_queued_rpcs`.
    pub fn poll_rpcs(&mut self, turn: &Turn, cluster: &Cluster) -> Vec<Rpc> {
        self.record_topic_deletions(turn, cluster);
        self.poll_feeds(turn.now.monotonic_us);
        std::mem::take(&mut self.rpcs.unsent)
    }

    pub fn send_queued_rpcs(&mut self, turn: &mut Turn, cluster: &Cluster) {
        self.rpcs.poll_channels(turn, cluster);
    }
}

/// The text for an RPC that keeps failing. `verb` is "read" or "write to".
pub(super) fn describe_error(verb: &str, error: ErrorCode) -> String {
    let remedy = match error {
        ErrorCode::TopicAuthorizationFailed => "; allow the brokers' principal to read and write it",
        ErrorCode::NotEnoughReplicas | ErrorCode::LeaderNotAvailable => {
            "; start the brokers that have its replicas"
        }
        _ => "",
    };
    format!("cannot {verb} {METADATA_TOPIC}: {error}{remedy}")
}

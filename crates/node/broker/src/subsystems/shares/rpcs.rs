//! The RPCs that a shard sends for share groups: to a share coordinator, or to the leader of a partition. The receiver
//! may be a shard of this node or another broker. An RPC is retried while its receiver is unavailable, until its
//! deadline.

use std::collections::BTreeMap;

use actor::message::{
    OffsetLookup, Part, PartReply, PartitionOperation, PartitionOutcome, ProduceItem, ProducePart,
    RequestContext, WorkId,
};
use actor::served_apis::served_versions;
use backoff::Backoff;
use bytes::Bytes;
use coordinator::share::{Command, Operation, Outcome, Reply, key_of};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{ListOffsetsRequest, ProduceRequest};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use types::TopicIdPartition;

use super::Shares;
use super::dead_letters::Letter;
use super::offsets::Place;
use super::queues::QueueId;
use crate::cluster::{Cluster, InternalTopic, shard_of};
use crate::partitions::{EARLIEST, LATEST};
use crate::runtime::{Channel, Item, LocalPart, Purgatory, Turn};
use crate::subsystems::controller::ControllerCalls;

/// How long an RPC is retried, unless its purpose sets another deadline.
const TIMEOUT_MS: i64 = 10_000;
/// The backoff before the first retry, and the limit up to which it doubles.
const BACKOFF_MS_MIN: i64 = 10;
const BACKOFF_MS_MAX: i64 = 640;
/// How long the leader of a dead letter's partition may wait for its followers.
const PRODUCE_TIMEOUT_MS: i32 = 5_000;
/// A request names one group, and a connection has one request at a time. So groups are spread over several
/// connections, which have the lanes from `FIRST_LANE` on. Dead letters have as many further lanes: a request has only
/// one letter for a partition, and acknowledgements must not wait behind it.
const FIRST_LANE: u8 = 8;
const LANES: u8 = 8;

pub(super) enum Ask {
    State(Operation),
    /// The high watermark of a partition of this topic. It is returned in `Rpc::offset`.
    EndOffset(Str),
    /// The same for the log start offset.
    StartOffset(Str),
    /// Appends a batch to a partition of this topic.
    Produce(Str, Bytes),
}

impl Ask {
    /// For ListOffsets.
    fn timestamp(&self) -> i64 {
        if matches!(self, Ask::StartOffset(_)) { EARLIEST } else { LATEST }
    }
}

/// What waits for an RPC.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Load(QueueId),
    Store(QueueId),
    DeadLetter(QueueId, Letter),
    Search,
    Task(WorkId),
    /// The start offset for a task's new state, which has this epoch.
    Start(WorkId, i32),
    /// With the log start offset, once that is known.
    Lookup(WorkId, i64),
    Describe(WorkId, Place),
}

pub(crate) struct Rpc {
    pub(super) group: Str,
    pub(super) partition: TopicIdPartition,
    pub(super) ask: Ask,
    pub(super) purpose: Purpose,
    /// In monotonic microseconds.
    pub(super) deadline_us: u64,
    backoff_ms: Backoff<i64>,
    pub(super) outcome: Outcome,
    pub(super) offset: i64,
}

#[derive(Default)]
pub(crate) struct Rpcs {
    unsent: Vec<Rpc>,
    /// The RPCs that shards of this node are running.
    local: BTreeMap<WorkId, Rpc>,
    /// By lane. A channel is created for its first RPC.
    channels: BTreeMap<u8, Channel<Rpc>>,
    answered: Vec<Rpc>,
    /// The RPCs that wait for their next attempt.
    retries: Purgatory<Rpc>,
    retry_count: u64,
    is_closed: bool,
}

impl Rpc {
    pub(super) fn new(
        turn: &Turn,
        group: Str,
        partition: TopicIdPartition,
        ask: Ask,
        purpose: Purpose,
    ) -> Rpc {
        let (deadline_us, outcome) = (turn.after_ms(TIMEOUT_MS), ErrorCode::None.into());
        let backoff_ms = Backoff::new(BACKOFF_MS_MIN, BACKOFF_MS_MAX);
        Rpc { group, partition, ask, purpose, deadline_us, backoff_ms, outcome, offset: -1 }
    }

    fn api_key(&self) -> ApiKey {
        match &self.ask {
            Ask::State(operation) => operation.api_key(),
            Ask::EndOffset(_) | Ask::StartOffset(_) => ApiKey::ListOffsets,
            Ask::Produce(..) => ApiKey::Produce,
        }
    }

    /// Whether another attempt may succeed. A receiver may not know a new topic yet.
    fn is_retriable(&self, cluster: &Cluster) -> bool {
        use ErrorCode::*;
        match self.outcome.error {
            UnknownTopicOrPartition | UnknownTopicId => cluster.leader_of(&self.partition).is_some(),
            NetworkException | RequestTimedOut | KafkaStorageError => true,
            NotCoordinator | CoordinatorNotAvailable | CoordinatorLoadInProgress => true,
            NotLeaderOrFollower | LeaderNotAvailable | OffsetNotAvailable => true,
            NotEnoughReplicas | NotEnoughReplicasAfterAppend => true,
            _ => false,
        }
    }

    /// Finds the error of this RPC in the response of a partition's leader.
    fn read_leader_response(&mut self, response: Option<&Response>) -> Option<i16> {
        let TopicIdPartition { topic_id, partition } = self.partition;
        match (&self.ask, response?) {
            (Ask::EndOffset(name) | Ask::StartOffset(name), Response::ListOffsets(response)) => {
                let topics = response.topics.iter().filter(|topic| topic.name == *name);
                let one = topics
                    .flat_map(|topic| &topic.partitions)
                    .find(|one| one.partition_index == partition)?;
                self.offset = one.offset;
                Some(one.error_code)
            }
            (Ask::Produce(name, _), Response::Produce(response)) => {
                let topics = response
                    .responses
                    .iter()
                    .filter(|topic| topic.topic_id == topic_id || topic.name == *name);
                Some(
                    topics
                        .flat_map(|topic| &topic.partition_responses)
                        .find(|one| one.index == partition)?
                        .error_code,
                )
            }
            _ => None,
        }
    }
}

impl Item for Rpc {
    type Key = TopicIdPartition;

    fn key(&self) -> TopicIdPartition {
        self.partition
    }

    fn joins(&self, first: &Rpc) -> bool {
        self.group == first.group && self.api_key() == first.api_key()
    }

    fn request(items: &[Rpc]) -> Request {
        let mut command =
            Command { api_key: items[0].api_key(), group: items[0].group.clone(), operations: Vec::new() };
        let mut offsets = ListOffsetsRequest { replica_id: -1, ..Default::default() };
        let mut produce = ProduceRequest { acks: -1, timeout_ms: PRODUCE_TIMEOUT_MS, ..Default::default() };
        for Rpc { partition: id, ask, .. } in items {
            match ask {
                Ask::State(operation) => command.operations.push((*id, operation.clone())),
                Ask::EndOffset(name) | Ask::StartOffset(name) => {
                    let one = ListOffsetsPartition {
                        partition_index: id.partition,
                        current_leader_epoch: -1,
                        timestamp: ask.timestamp(),
                    };
                    offsets.topics.push(ListOffsetsTopic { name: name.clone(), partitions: vec![one] });
                }
                Ask::Produce(name, batch) => {
                    let partition_data =
                        vec![PartitionProduceData { index: id.partition, records: batch.clone().into() }];
                    produce.topic_data.push(TopicProduceData {
                        name: name.clone(),
                        topic_id: id.topic_id,
                        partition_data,
                    });
                }
            }
        }
        match command.api_key {
            ApiKey::ListOffsets => offsets.into(),
            ApiKey::Produce => produce.into(),
            _ => command.to_request(),
        }
    }
}

impl Rpcs {
    /// Queues an RPC, to be sent at the end of the turn.
    pub(super) fn push(&mut self, rpc: Rpc) {
        self.unsent.push(rpc);
    }

    pub(super) fn channels(&mut self) -> impl Iterator<Item = &mut Channel<Rpc>> {
        self.channels.values_mut()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.unsent.is_empty() && self.answered.is_empty() && self.channels.values().all(Channel::is_idle)
    }

    pub(super) fn close(&mut self, turn: &mut Turn) {
        self.is_closed = true;
        self.channels().for_each(|channel| channel.close(turn));
    }

    pub(super) fn next_deadline(&self) -> Option<u64> {
        self.channels.values().filter_map(Channel::deadline).chain(self.retries.next_deadline()).min()
    }

    pub(super) fn on_tick(&mut self, turn: &mut Turn) {
        self.channels().for_each(|channel| channel.on_tick(turn));
        while let Some((_, rpc)) = self.retries.take_expired(turn.now.monotonic_us) {
            self.unsent.push(rpc);
        }
    }

    fn on_response(&mut self, rpcs: Vec<Rpc>, response: Option<&Response>) {
        let reply = response.and_then(Reply::from_response);
        let mut outcomes: BTreeMap<_, _> = reply.into_iter().flat_map(|reply| reply.outcomes).collect();
        for mut rpc in rpcs {
            rpc.outcome = outcomes.remove(&rpc.partition).unwrap_or_else(|| {
                rpc.read_leader_response(response).map_or(ErrorCode::NetworkException, ErrorCode::from).into()
            });
            self.answered.push(rpc);
        }
    }

    fn finish(&mut self, rpc: Rpc, error: ErrorCode) {
        self.answered.push(Rpc { outcome: error.into(), ..rpc });
    }

    /// The RPCs that have succeeded, or that are not retried again.
    pub(super) fn take_finished(&mut self, turn: &mut Turn, cluster: &Cluster) -> Vec<Rpc> {
        let ended: Vec<_> = self.channels().flat_map(|channel| channel.poll(turn, cluster)).collect();
        ended.into_iter().for_each(|(rpcs, response)| self.on_response(rpcs, response.as_ref()));
        let mut finished = Vec::new();
        for mut rpc in std::mem::take(&mut self.answered) {
            let is_retriable = rpc.is_retriable(cluster);
            if is_retriable && turn.now.monotonic_us < rpc.deadline_us {
                let backoff_ms = rpc.backoff_ms.next_delay();
                self.retry_count += 1;
                self.retries.insert(WorkId(self.retry_count), turn.after_ms(backoff_ms), rpc);
                continue;
            }
            if is_retriable && matches!(rpc.ask, Ask::State(_)) {
                rpc.outcome = ErrorCode::CoordinatorNotAvailable.into();
            }
            finished.push(rpc);
        }
        finished
    }
}

impl Shares {
    /// The RPCs that have a result and are not retried. Pass each to `on_rpc_done`.
    pub fn take_finished_rpcs(&mut self, turn: &mut Turn, cluster: &Cluster) -> Vec<Rpc> {
        self.rpcs.take_finished(turn, cluster)
    }

    /// The RPCs that are due. Pass each to `route_rpc`.
    pub fn take_unsent_rpcs(&mut self) -> Vec<Rpc> {
        let unsent = std::mem::take(&mut self.rpcs.unsent);
        if self.rpcs.is_closed { Vec::new() } else { unsent }
    }

    /// Queues the RPC for its receiver. If that is this node, it returns the part that the caller must send.
    pub fn route_rpc(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        controller: &mut ControllerCalls,
        rpc: Rpc,
    ) -> Option<LocalPart> {
        let topic = InternalTopic::ShareGroupState;
        let target = match rpc.ask {
            Ask::State(_) => topic.partition_of(cluster, &key_of(&rpc.group, &rpc.partition)),
            _ => Some(rpc.partition),
        };
        let Some(target) = target else {
            controller.create_topics(
                turn,
                cluster,
                RequestContext::for_own_request(0),
                &[Str::from_static(topic.name())],
            );
            self.rpcs.finish(rpc, ErrorCode::CoordinatorNotAvailable);
            return None;
        };
        match cluster.leader_of(&target) {
            None => self.rpcs.finish(rpc, ErrorCode::UnknownTopicOrPartition),
            Some((leader, _)) if leader == cluster.node.node_id => {
                let (id, part) = (turn.new_work(), local_part(&rpc, target));
                self.rpcs.local.insert(id, rpc);
                return Some(LocalPart { to: shard_of(&target, cluster.node.shards), id, part });
            }
            Some((leader, _)) => {
                let lane = match rpc.purpose {
                    Purpose::DeadLetter(_, letter) => FIRST_LANE + LANES + letter.offset() as u8 % LANES,
                    _ => FIRST_LANE + coordinator::group::string_hash(&rpc.group) as u8 % LANES,
                };
                let new = || Channel::new(&cluster.node, "share-groups", lane, turn.random.clone());
                self.rpcs.channels.entry(lane).or_insert_with(new).push(leader, rpc);
            }
        }
        None
    }

    /// Handles the reply of a shard of this node. Returns it if it does not belong to an RPC.
    pub fn on_part_reply(&mut self, id: WorkId, reply: PartReply) -> Option<PartReply> {
        let Some(mut rpc) = self.rpcs.local.remove(&id) else { return Some(reply) };
        let code = match &reply {
            PartReply::Response(response) => {
                self.rpcs.on_response(vec![rpc], Some(response));
                return None;
            }
            PartReply::Produce(results) => results.first().map(|(_, result)| result.error_code),
            PartReply::Partitions(outcomes)
                if let Some((_, PartitionOutcome::ListOffset(one))) = outcomes.first() =>
            {
                rpc.offset = one.offset;
                Some(one.error_code)
            }
            _ => None,
        };
        self.rpcs.finish(rpc, code.map_or(ErrorCode::NetworkException, ErrorCode::from));
        None
    }
}

/// The part with which a shard of this node runs the RPC on partition `target`.
fn local_part(rpc: &Rpc, target: TopicIdPartition) -> Part {
    let api_version = served_versions(rpc.api_key()).max;
    match &rpc.ask {
        Ask::State(_) => {
            let request = Box::new(Rpc::request(std::slice::from_ref(rpc)));
            Part::ShareState {
                partition: target,
                context: RequestContext::for_own_request(api_version),
                request,
            }
        }
        Ask::EndOffset(_) | Ask::StartOffset(_) => {
            let look_up = OffsetLookup::own(rpc.ask.timestamp(), -1);
            Part::Partitions(vec![((0, 0), target, PartitionOperation::ListOffset(look_up))])
        }
        Ask::Produce(_, batch) => {
            let items = vec![ProduceItem { place: (0, 0), partition: target, records: batch.clone() }];
            Part::Produce(ProducePart {
                acks: -1,
                timeout_ms: PRODUCE_TIMEOUT_MS,
                api_version,
                connection: Default::default(),
                producer: None,
                items,
            })
        }
    }
}

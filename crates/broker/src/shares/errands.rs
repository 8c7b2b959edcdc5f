//! Errands are the requests that a shard sends for share groups: to a share coordinator, or to the leader of a
//! partition. The receiver may be a shard of this node or another broker. An errand is repeated while its receiver
//! is unavailable, until its deadline.

use std::collections::BTreeMap;

use actor::message::{
    OffsetLookup, Part, PartReply, PartitionOperation, PartitionOutcome, ProduceItem, ProducePart,
    RequestContext, WorkId,
};
use actor::served_apis::served_versions;
use bytes::Bytes;
use coordinator::share::{Command, Operation, Outcome, Reply, key_of};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{ListOffsetsRequest, ProduceRequest};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use types::TopicIdPartition;

use super::dead_letters::Letter;
use super::offsets::Place;
use super::queues::QueueId;
use crate::channel::{Channel, Item};
use crate::cluster::Cluster;
use crate::handlers::topic_creation;
use crate::internal_topics::InternalTopic;
use crate::purgatory::Purgatory;
use crate::routing::shard_of;
use crate::shard::{Shard, Turn};

/// How long an errand is repeated, unless its purpose sets another deadline.
const PATIENCE_MS: i64 = 10_000;
/// How long the leader of a dead letter's partition may wait for its followers.
const PRODUCE_TIMEOUT_MS: i32 = 5_000;
/// A request names one group, and a connection has one request at a time. So groups are spread over several
/// connections, which have the lanes from `FIRST_LANE` on. Dead letters have as many further lanes: a request has only one
/// letter for a partition, and acknowledgements must not wait behind it.
const FIRST_LANE: u8 = 8;
const LANES: u8 = 8;
const LATEST: i64 = -1;

pub(super) enum Ask {
    State(Operation),
    /// The high watermark of a partition of this topic. It is returned in `Errand::end_offset`.
    EndOffset(Str),
    /// Appends a batch to a partition of this topic.
    Produce(Str, Bytes),
}

/// What waits for an errand.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Load(QueueId),
    Store(QueueId),
    DeadLetter(QueueId, Letter),
    Search,
    Task(WorkId),
    Describe(WorkId, Place),
}

pub(super) struct Errand {
    pub group: Str,
    pub partition: TopicIdPartition,
    pub ask: Ask,
    pub purpose: Purpose,
    /// In monotonic microseconds.
    pub deadline_us: u64,
    attempts: u32,
    pub outcome: Outcome,
    pub end_offset: i64,
}

#[derive(Default)]
pub(crate) struct Errands {
    unsent: Vec<Errand>,
    /// The errands that shards of this node are running.
    local: BTreeMap<WorkId, Errand>,
    /// By lane. A channel is created for its first errand.
    channels: BTreeMap<u8, Channel<Errand>>,
    answered: Vec<Errand>,
    /// The errands that wait for their next attempt.
    paused: Purgatory<Errand>,
    pause_count: u64,
    is_closed: bool,
}

impl Errand {
    pub fn new(turn: &Turn, group: Str, partition: TopicIdPartition, ask: Ask, purpose: Purpose) -> Errand {
        let (deadline_us, outcome) = (turn.after_ms(PATIENCE_MS), ErrorCode::None.into());
        Errand { group, partition, ask, purpose, deadline_us, attempts: 0, outcome, end_offset: -1 }
    }

    fn api_key(&self) -> ApiKey {
        match &self.ask {
            Ask::State(operation) => operation.api_key(),
            Ask::EndOffset(_) => ApiKey::ListOffsets,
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

    /// Finds the error of this errand in the response of a partition's leader.
    fn read_leader_response(&mut self, response: Option<&Response>) -> Option<i16> {
        let TopicIdPartition { topic_id, partition } = self.partition;
        match (&self.ask, response?) {
            (Ask::EndOffset(name), Response::ListOffsets(response)) => {
                let topics = response.topics.iter().filter(|topic| topic.name == *name);
                let one = topics
                    .flat_map(|topic| &topic.partitions)
                    .find(|one| one.partition_index == partition)?;
                self.end_offset = one.offset;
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

impl Item for Errand {
    type Key = TopicIdPartition;

    fn key(&self) -> TopicIdPartition {
        self.partition
    }

    fn joins(&self, first: &Errand) -> bool {
        self.group == first.group && self.api_key() == first.api_key()
    }

    fn request(items: &[Errand]) -> Request {
        let mut command =
            Command { api_key: items[0].api_key(), group: items[0].group.clone(), operations: Vec::new() };
        let mut offsets = ListOffsetsRequest { replica_id: -1, ..Default::default() };
        let mut produce = ProduceRequest { acks: -1, timeout_ms: PRODUCE_TIMEOUT_MS, ..Default::default() };
        for Errand { partition: id, ask, .. } in items {
            match ask {
                Ask::State(operation) => command.operations.push((*id, operation.clone())),
                Ask::EndOffset(name) => {
                    let one = ListOffsetsPartition {
                        partition_index: id.partition,
                        current_leader_epoch: -1,
                        timestamp: LATEST,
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

impl Errands {
    /// Queues an errand, to be sent at the end of the turn.
    pub(super) fn push(&mut self, errand: Errand) {
        self.unsent.push(errand);
    }

    pub(super) fn channels(&mut self) -> impl Iterator<Item = &mut Channel<Errand>> {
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
        self.channels.values().filter_map(Channel::deadline).chain(self.paused.next_deadline()).min()
    }

    pub(super) fn on_tick(&mut self, turn: &mut Turn) {
        self.channels().for_each(|channel| channel.on_tick(turn));
        while let Some((_, errand)) = self.paused.take_expired(turn.now.monotonic_us) {
            self.unsent.push(errand);
        }
    }

    /// Handles the reply of a shard of this node. Returns it if it does not belong to an errand.
    pub fn on_part_reply(&mut self, id: WorkId, reply: PartReply) -> Option<PartReply> {
        let Some(mut errand) = self.local.remove(&id) else { return Some(reply) };
        let code = match &reply {
            PartReply::Response(response) => {
                self.on_response(vec![errand], Some(response));
                return None;
            }
            PartReply::Produce(results) => results.first().map(|(_, result)| result.error_code),
            PartReply::Partitions(outcomes)
                if let Some((_, PartitionOutcome::ListOffset(one))) = outcomes.first() =>
            {
                errand.end_offset = one.offset;
                Some(one.error_code)
            }
            _ => None,
        };
        self.finish(errand, code.map_or(ErrorCode::NetworkException, ErrorCode::from));
        None
    }

    fn on_response(&mut self, errands: Vec<Errand>, response: Option<&Response>) {
        let reply = response.and_then(Reply::from_response);
        let mut outcomes: BTreeMap<_, _> = reply.into_iter().flat_map(|reply| reply.outcomes).collect();
        for mut errand in errands {
            errand.outcome = outcomes.remove(&errand.partition).unwrap_or_else(|| {
                errand
                    .read_leader_response(response)
                    .map_or(ErrorCode::NetworkException, ErrorCode::from)
                    .into()
            });
            self.answered.push(errand);
        }
    }

    fn finish(&mut self, errand: Errand, error: ErrorCode) {
        self.answered.push(Errand { outcome: error.into(), ..errand });
    }

    /// The errands that have succeeded, or that are not repeated again.
    pub(super) fn take_finished(&mut self, turn: &mut Turn, cluster: &Cluster) -> Vec<Errand> {
        let ended: Vec<_> = self.channels().flat_map(|channel| channel.poll(turn, cluster)).collect();
        ended.into_iter().for_each(|(errands, response)| self.on_response(errands, response.as_ref()));
        let mut finished = Vec::new();
        for mut errand in std::mem::take(&mut self.answered) {
            let is_retriable = errand.is_retriable(cluster);
            if is_retriable && turn.now.monotonic_us < errand.deadline_us {
                (errand.attempts, self.pause_count) = (errand.attempts + 1, self.pause_count + 1);
                self.paused.insert(
                    WorkId(self.pause_count),
                    turn.after_ms(5 << errand.attempts.min(7)),
                    errand,
                );
                continue;
            }
            if is_retriable && matches!(errand.ask, Ask::State(_)) {
                errand.outcome = ErrorCode::CoordinatorNotAvailable.into();
            }
            finished.push(errand);
        }
        finished
    }
}

impl Shard {
    /// Sends the new errands. Returns true if there were any.
    pub(super) fn send_errands(&mut self, turn: &mut Turn) -> bool {
        let unsent = std::mem::take(&mut self.shares.errands.unsent);
        let sends = !unsent.is_empty() && !self.shares.errands.is_closed;
        unsent.into_iter().filter(|_| sends).for_each(|errand| self.send_errand(turn, errand));
        sends
    }

    fn send_errand(&mut self, turn: &mut Turn, errand: Errand) {
        let topic = InternalTopic::ShareGroupState;
        let target = match errand.ask {
            Ask::State(_) => topic.partition_of(&self.cluster, &key_of(&errand.group, &errand.partition)),
            _ => Some(errand.partition),
        };
        let Some(target) = target else {
            topic_creation::create_as(
                self,
                turn,
                RequestContext::for_own_request(0),
                &[Str::from_static(topic.name())],
            );
            return self.shares.errands.finish(errand, ErrorCode::CoordinatorNotAvailable);
        };
        match self.cluster.leader_of(&target) {
            None => self.shares.errands.finish(errand, ErrorCode::UnknownTopicOrPartition),
            Some((leader, _)) if leader == self.node.node_id => {
                let (id, part) = (self.new_work(), local_part(&errand, target));
                self.shares.errands.local.insert(id, errand);
                self.send_part(turn, shard_of(&target, self.node.shards), id, part);
            }
            Some((leader, _)) => {
                let lane = match errand.purpose {
                    Purpose::DeadLetter(_, letter) => FIRST_LANE + LANES + letter.offset() as u8 % LANES,
                    _ => FIRST_LANE + coordinator::group::string_hash(&errand.group) as u8 % LANES,
                };
                let new = || Channel::new(&self.node, "share-groups", lane, self.random.clone());
                self.shares.errands.channels.entry(lane).or_insert_with(new).push(leader, errand);
            }
        }
    }
}

/// The part with which a shard of this node runs the errand on partition `target`.
fn local_part(errand: &Errand, target: TopicIdPartition) -> Part {
    let api_version = served_versions(errand.api_key()).max;
    match &errand.ask {
        Ask::State(_) => {
            let request = Box::new(Errand::request(std::slice::from_ref(errand)));
            Part::ShareState {
                partition: target,
                context: RequestContext::for_own_request(api_version),
                request,
            }
        }
        Ask::EndOffset(_) => {
            let look_up = OffsetLookup {
                timestamp: LATEST,
                read_committed: false,
                is_client: true,
                current_leader_epoch: -1,
                api_version,
            };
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

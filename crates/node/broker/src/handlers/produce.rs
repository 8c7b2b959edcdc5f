//! Produce: appends the batches of the request to the partitions that this broker leads. With acks=all the
//! response waits until every in-sync replica has the records, and with `flush.messages=1` until they are on
//! disk. With acks=0 there is no response; after an error the connection closes instead. The first batch of a
//! transaction in a partition waits for `transactions::admission`, and a batch with a new schema id for `validation`.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::message::{Part, PartReply, PartitionPlace, ProduceItem, ProducePart, TransactionalProducer};
use actor::metrics::TopicCounts;
use bytes::Bytes;
use mirror_rules::command::ACKS as MIRROR_ACKS;
use protocol::messages::produce_request::{ProduceRequest, TopicProduceData};
use protocol::messages::produce_response::{PartitionProduceResponse, ProduceResponse, TopicProduceResponse};
use protocol::{ApiKey, ErrorCode, Response};
use records::{Header, legacy};
use types::{Offset, TopicIdPartition, Uuid};

use super::Broker;
use crate::partitions::{
    AckNeed, AppendRefused, Slot, empty_produce_result, fail_produce_result, first_header, refuse_batch,
};
use crate::runtime::{Answer, Origin, Turn};
use crate::subsystems::replication::append_from_client;
use crate::subsystems::transactions::{Payload, TransactionalWrite};

/// An append that has to wait for replicas or for the disk.
pub(crate) struct Pending {
    pub place: PartitionPlace,
    pub slot: Slot,
    pub need: AckNeed,
    pub required: Offset,
}

/// The fields of a request that decide how its records are appended.
#[derive(Clone, Copy)]
struct AppendOptions {
    acks: i16,
    api_version: i16,
}

/// The state of a request while its partitions are handled.
struct ProduceState {
    options: AppendOptions,
    timeout_ms: i32,
    /// Whether the client may write to internal topics. Only Kafka's own admin client may.
    may_write_internal: bool,
    /// The producer of the transactional batches, if the request has any.
    producer: Option<TransactionalProducer>,
    pending: Vec<Pending>,
    /// The batches that cannot be appended immediately, grouped by the shard that owns their partition. That can be
    /// this shard too. Its own part is handled within the same call, which preserves the order of requests.
    elsewhere: Vec<(ShardId, Vec<ProduceItem>)>,
}

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    mut request: ProduceRequest,
) -> Answer {
    let (checked, producer) = match check_request(broker, &call, &mut request) {
        Ok(producer) => (Ok(()), producer),
        Err(error) => (Err(error), None),
    };
    let mut progress = ProduceState {
        options: AppendOptions { acks: request.acks, api_version: call.api_version },
        timeout_ms: request.timeout_ms,
        may_write_internal: broker.requests.client_id(&call).is_some_and(|id| **id == *"__admin_client"),
        producer,
        pending: Vec::new(),
        elsewhere: Vec::new(),
    };
    let mut response = ProduceResponse::default();
    response.responses.reserve_exact(request.topic_data.len());
    for (t, topic) in request.topic_data.into_iter().enumerate() {
        let topic_id = checked.and_then(|()| writable_topic(broker, &call, &topic));
        let mut partition_responses = Vec::with_capacity(topic.partition_data.len());
        for (p, data) in topic.partition_data.into_iter().enumerate() {
            let mut answer = empty_produce_result(data.index);
            let partition = topic_id.map(|topic_id| TopicIdPartition { topic_id, partition: data.index });
            let done = partition.and_then(|partition| {
                let mut records = data.records.unwrap_or_default();
                if ApiKey::Produce.is_legacy(call.api_version) && legacy::is_legacy(&records) {
                    records = up_convert(broker, turn, &records)?;
                }
                let item = ProduceItem { place: (t as u32, p as u32), partition, records };
                progress.append_or_pass_on(broker, turn, item)
            });
            match done {
                Err(error) => fail_produce_result(&mut answer, error),
                Ok(Some(done)) => answer = done,
                Ok(None) => {}
            }
            partition_responses.push(answer);
        }
        let (name, topic_id) = (topic.name, topic.topic_id);
        response.responses.push(TopicProduceResponse { name, topic_id, partition_responses });
    }
    progress.finish(broker, turn, call, response)
}

/// Comes before all other checks of the records, so those need to know only format 2.
#[cold]
fn up_convert(broker: &Broker, turn: &mut Turn, messages: &[u8]) -> Result<Bytes, ErrorCode> {
    let timestamp_ms = broker.cluster.clock.stamp(turn.now).wall_ms;
    legacy::convert_produced(messages, timestamp_ms, legacy::CONVERTED_BYTES_MAX).map_err(|refusal| {
        turn.metrics.all_topics.failed_produce_requests += 1;
        storage::AppendError::from(refusal).error_code()
    })
}

/// Returns the id of the topic if the client may write to it. A client that may not write gets the same error for a
/// name whether or not the topic exists.
#[inline]
fn writable_topic(broker: &Broker, call: &Call, topic: &TopicProduceData) -> Result<Uuid, ErrorCode> {
    let id = match call.api_version {
        13.. => topic.topic_id,
        _ => match broker.cluster.topic_by_name(&topic.name) {
            Some(found) => found.id(),
            None => {
                broker.permissions().authorize_topic(call, Operation::Write, Uuid::ZERO, &topic.name)?;
                return Err(ErrorCode::UnknownTopicOrPartition);
            }
        },
    };
    broker.permissions().authorize_topic_id(call, Operation::Write, id).map(|()| id)
}

impl ProduceState {
    /// Appends the batch if this shard owns its partition. Returns `None` if another shard has to append it, or if it
    /// may have to wait for the transaction coordinator or the schema registry.
    fn append_or_pass_on(
        &mut self,
        broker: &mut Broker,
        turn: &mut Turn,
        item: ProduceItem,
    ) -> Result<Option<PartitionProduceResponse>, ErrorCode> {
        let id = item.partition;
        // The partitions of this shard are looked up first, because that is cheaper than a search in the metadata
        // image.
        if let Some(partition) = broker.partitions.get(&id) {
            if partition.is_internal && !self.may_write_internal {
                return Err(ErrorCode::InvalidTopicException);
            }
            let begins = |producer| !broker.transactions.continues_transaction(producer, partition);
            if broker.validation.applies_to(partition) || self.producer.as_ref().is_some_and(begins) {
                push(&mut self.elsewhere, broker.cluster.shard, item);
                return Ok(None);
            }
            return Ok(Some(append(broker, turn, self.options, item, &mut self.pending)));
        }
        let topic = broker.cluster.topic_by_id(id.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        if topic.is_internal() && !self.may_write_internal {
            return Err(ErrorCode::InvalidTopicException);
        }
        let owner = broker.cluster.owner(&id)?;
        if owner == broker.cluster.shard {
            return Err(ErrorCode::KafkaStorageError);
        }
        push(&mut self.elsewhere, owner, item);
        Ok(None)
    }

    fn finish(
        self,
        broker: &mut Broker,
        turn: &mut Turn,
        call: Call,
        mut response: ProduceResponse,
    ) -> Answer {
        let ProduceState {
            options: AppendOptions { acks, api_version },
            timeout_ms,
            pending,
            elsewhere,
            producer,
            ..
        } = self;
        if elsewhere.is_empty() && pending.is_empty() {
            return finish(broker, turn, &call, acks, response);
        }
        // The response may have to wait for followers, so copy its topic names. They are slices of the request buffer,
        // and would otherwise keep the whole request in memory.
        response.responses.iter_mut().for_each(|topic| topic.name = topic.name.detached());
        let parts = elsewhere.len() + usize::from(!pending.is_empty());
        let connection = call.connection;
        let id = broker.requests.begin_gather(turn, call, Response::Produce(response), parts);
        if let Some(gather) = broker.requests.gathers.get_mut(id) {
            gather.acks = acks;
        }
        for (owner, items) in elsewhere {
            let producer = producer.as_ref().map(|producer| TransactionalProducer {
                transactional_id: producer.transactional_id.detached(),
                ..*producer
            });
            let part = ProducePart { acks, timeout_ms, api_version, connection, producer, items };
            broker.send_part(turn, owner, id, Part::Produce(part));
        }
        if !pending.is_empty() {
            broker.requests.wait_for_acks(
                turn,
                &mut broker.partitions,
                Origin::Gather(id),
                Vec::new(),
                pending,
                timeout_ms,
            );
        }
        Answer::Later
    }
}

/// Returns the producer of the transactional batches, or the error if the whole request is refused.
fn check_request(
    broker: &Broker,
    call: &Call,
    request: &mut ProduceRequest,
) -> Result<Option<TransactionalProducer>, ErrorCode> {
    if request.acks == MIRROR_ACKS {
        return broker.authorize(call, Operation::Alter, Resource::Cluster).map(|()| None);
    }
    let producer = transactional_producer(request)?;
    if let Some(producer) = &producer {
        broker.authorize_transactional_write(call, &producer.transactional_id)?;
    }
    match request.acks {
        -1..=1 => Ok(producer),
        _ => Err(ErrorCode::InvalidRequiredAcks),
    }
}

/// Returns the producer of the request's transactional batches, if there are any, and moves the transactional id out of
/// the request. All such batches must have the same producer.
fn transactional_producer(request: &mut ProduceRequest) -> Result<Option<TransactionalProducer>, ErrorCode> {
    let mut found = None;
    for data in request.topic_data.iter().flat_map(|topic| &topic.partition_data) {
        let Some(batch) = data.records.as_deref().and_then(first_header).filter(Header::is_transactional)
        else {
            continue;
        };
        // Without a transactional id, no coordinator would ever end this transaction, and `read_committed` consumers
        // would be stuck at it forever.
        if request.transactional_id.is_none() {
            return Err(ErrorCode::TransactionalIdAuthorizationFailed);
        }
        let producer = (batch.producer_id(), batch.producer_epoch());
        if batch.has_producer_id() && *found.get_or_insert(producer) != producer {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
    }
    Ok(found.and_then(|(id, epoch)| {
        Some(TransactionalProducer { transactional_id: request.transactional_id.take()?, id, epoch })
    }))
}

fn push(parts: &mut Vec<(ShardId, Vec<ProduceItem>)>, owner: ShardId, item: ProduceItem) {
    match parts.iter_mut().find(|(shard, _)| *shard == owner) {
        Some((_, items)) => items.push(item),
        None => parts.push((owner, vec![item])),
    }
}

/// Handles the batches that `handle` has passed on to this shard.
pub(crate) fn run_part(broker: &mut Broker, turn: &mut Turn, origin: Origin, part: ProducePart) {
    if !broker.validation.is_used() || part.acks == MIRROR_ACKS {
        return write_part(broker, turn, origin, part);
    }
    for validated in broker.validation.validate(turn, &broker.cluster, &mut broker.partitions, origin, part) {
        broker.on_validated(turn, validated);
    }
}

/// Appends batches that need no schema validation, or have passed it.
pub(crate) fn write_part(broker: &mut Broker, turn: &mut Turn, origin: Origin, mut part: ProducePart) {
    match part.producer.take() {
        Some(producer) => {
            broker.admit(turn, TransactionalWrite { origin, producer, content: Payload::Records(part) })
        }
        None => append_part(broker, turn, origin, part, |_| None),
    }
}

/// Appends the batches of a part and sends the reply. Partitions that have a `refusal` are skipped.
pub(crate) fn append_part(
    broker: &mut Broker,
    turn: &mut Turn,
    origin: Origin,
    part: ProducePart,
    refusal: impl Fn(&TopicIdPartition) -> Option<AppendRefused>,
) {
    let ProducePart { acks, timeout_ms, api_version, items, .. } = part;
    let options = AppendOptions { acks, api_version };
    let mut pending = Vec::new();
    let mut results = Vec::with_capacity(items.len());
    for item in items {
        let place = item.place;
        let result = match refusal(&item.partition) {
            Some(refusal) => refuse_batch(turn, item.partition.partition, refusal),
            None => append(broker, turn, options, item, &mut pending),
        };
        results.push((place, result));
    }
    if pending.is_empty() {
        broker.reply_part(turn, origin, PartReply::Produce(results));
    } else {
        broker.requests.wait_for_acks(turn, &mut broker.partitions, origin, results, pending, timeout_ms);
    }
}

fn append(
    broker: &mut Broker,
    turn: &mut Turn,
    options: AppendOptions,
    item: ProduceItem,
    pending: &mut Vec<Pending>,
) -> PartitionProduceResponse {
    let ProduceItem { place, partition: id, records } = item;
    let AppendOptions { acks, api_version } = options;
    let mut answer = empty_produce_result(id.partition);
    let Some(slot) = broker.partitions.slot(&id) else {
        return refuse_batch(turn, id.partition, broker.cluster.missing_partition_error(&id).into());
    };
    let bytes = records.len() as u64;
    let mut counts = TopicCounts { produce_requests: 1, ..TopicCounts::default() };
    let outcome = match acks {
        MIRROR_ACKS => {
            let logs = &mut broker.logs.log_directories(&broker.cluster, &mut broker.partitions);
            broker.replication.run_mirror_command(turn, logs, &mut broker.remote, slot, &records)
        }
        _ => append_from_client(turn, &mut broker.open_logs(), slot, &records, acks, api_version),
    };
    match outcome {
        Ok(appended) => {
            // A mirror's command counts its own batches.
            counts.bytes_in = if acks == MIRROR_ACKS { 0 } else { bytes };
            counts.messages_in = (appended.end_offset.0 - appended.base_offset.0).unsigned_abs();
            answer.base_offset = appended.base_offset.0;
            answer.log_append_time_ms = appended.log_append_time_ms;
            answer.log_start_offset = appended.log_start_offset.0;
            if let Some(need) = appended.need {
                pending.push(Pending { place, slot, need, required: appended.end_offset });
            }
        }
        Err(refusal) => {
            counts.failed_produce_requests = 1;
            if matches!(refusal.error, ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) {
                counts.bytes_rejected = bytes;
            }
            let is_unknown_producer = refusal.error == ErrorCode::UnknownProducerId;
            refusal.describe(&mut answer);
            if is_unknown_producer && let Some(partition) = broker.partitions.at(slot) {
                // Without this offset, Java's producer repeats the batch and never takes a new epoch.
                answer.log_start_offset = partition.log.log_start_offset().0;
            }
        }
    }
    turn.metrics.all_topics.add(&counts);
    if let Some(partition) = broker.partitions.at_mut(slot) {
        partition.counts.add(&counts);
    }
    answer
}

/// Copies one shard's per-partition results into the response.
pub(crate) fn fill(response: &mut ProduceResponse, results: Vec<(PartitionPlace, PartitionProduceResponse)>) {
    for ((t, p), result) in results {
        let topic = response.responses.get_mut(t as usize);
        if let Some(answer) = topic.and_then(|topic| topic.partition_responses.get_mut(p as usize)) {
            *answer = result;
        }
    }
}

/// Answers the request when all its partitions have a result.
pub(crate) fn finish(
    broker: &mut Broker,
    turn: &mut Turn,
    call: &Call,
    acks: i16,
    mut response: ProduceResponse,
) -> Answer {
    if acks == 0 {
        let mut partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        let Some(failed) = partitions.find(|answer| answer.error_code != 0) else { return Answer::Silence };
        // The client learns no reason, so the findings and the list of clients are where an operator sees it.
        let error = failed.error_code.into();
        if let Some(connection) = broker.requests.connections.get_mut(&call.connection) {
            connection.counts.count_error(call.api_key, error);
        }
        broker.note_refusal(turn, call, error, &Response::Produce(response));
        return Answer::Close;
    }
    if call.api_version >= 10 {
        name_leaders(broker, call, &mut response);
    } else if call.api_version <= 3 {
        // Such a client may not know this error, and would not retry.
        for answer in response.responses.iter_mut().flat_map(|topic| &mut topic.partition_responses) {
            if answer.error_code == ErrorCode::KafkaStorageError.code() {
                answer.error_code = ErrorCode::NotLeaderOrFollower.code();
            }
        }
    }
    Answer::Response(Response::Produce(response))
}

/// For each partition that this broker does not lead, adds the current leader to the response. Clients read this
/// information from version 10 on (KIP-951).
fn name_leaders(broker: &Broker, call: &Call, response: &mut ProduceResponse) {
    let mut leaders = Vec::new();
    for topic in &mut response.responses {
        for answer in &mut topic.partition_responses {
            if answer.error_code != ErrorCode::NotLeaderOrFollower.code() {
                continue;
            }
            let found = match topic.topic_id.is_zero() {
                true => broker.cluster.topic_by_name(&topic.name),
                false => broker.cluster.topic_by_id(topic.topic_id),
            };
            let leader = found.and_then(|found| broker.cluster.leader_of(&found.partition(answer.index)));
            if let Some((leader, epoch)) = leader {
                answer.current_leader.leader_id = leader.0;
                answer.current_leader.leader_epoch = epoch.0;
                leaders.push(leader);
            }
        }
    }
    response.node_endpoints = broker
        .cluster
        .endpoints(&leaders, broker.listener_name(call))
        .into_iter()
        .map(|endpoint| protocol::messages::produce_response::NodeEndpoint {
            node_id: endpoint.node.0,
            host: endpoint.host,
            port: i32::from(endpoint.port),
            rack: endpoint.rack,
        })
        .collect();
}

//! ShareFetch and ShareAcknowledge (KIP-932): checks the request and its session, and finds the shards of its
//! partitions. `shares/calls` does the rest.

use std::collections::BTreeMap;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::share_part::ShareSessionKey;
use protocol::messages::share_acknowledge_request::AcknowledgementBatch;
use protocol::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use protocol::{ErrorCode, Str};
use share_partition::{Acknowledgement, Demand, Refusal};
use types::TopicIdPartition;

use super::Broker;
use super::share_groups::is_member_id;
use super::share_responses::refusal;
use crate::runtime::{Answer, Turn};
use crate::subsystems::shares::{FINAL_EPOCH, FIRST_EPOCH, Fetch, ShareCall};

/// The `ShareAcquireMode` in which `MaxRecords` is a strict limit (KIP-1206).
const RECORD_LIMIT: i8 = 1;

/// The acknowledgements of a request. If it names a partition twice, the batches of both entries count.
type Batches = BTreeMap<TopicIdPartition, Vec<AcknowledgementBatch>>;

pub(crate) fn fetch(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    mut request: ShareFetchRequest,
) -> Answer {
    let mut named = Batches::new();
    for topic in std::mem::take(&mut request.topics) {
        for one in topic.partitions {
            let id = TopicIdPartition { topic_id: topic.topic_id, partition: one.partition_index };
            named.entry(id).or_default().extend(one.acknowledgement_batches.into_iter().map(|batch| {
                AcknowledgementBatch {
                    first_offset: batch.first_offset,
                    last_offset: batch.last_offset,
                    acknowledge_types: batch.acknowledge_types,
                }
            }));
        }
    }
    let (session, mut partitions) = match enter_session(broker, &call, &request, &named) {
        Ok(entered) => entered,
        Err((ErrorCode::ShareSessionLimitReached, _)) => {
            return broker.shares.refuse_session(turn, &broker.cluster, call, request.max_wait_ms);
        }
        Err((error, message)) => return refusal(&call, error, Some(message)),
    };
    let (epoch, mut pending) = (request.share_session_epoch, ShareCall::new(call, session));
    let fetches = epoch != FINAL_EPOCH && !request.is_renew_ack;
    named.retain(|id, batches| !batches.is_empty() || (fetches && partitions.binary_search(id).is_ok()));
    add_acknowledgements(broker, &call, &mut pending, &named, request.is_renew_ack);
    let fetch = fetches.then(|| {
        let mut fetch = new_fetch(broker, turn, &request);
        // Each request begins with another partition, so that a full one does not starve the others.
        let first = epoch as usize % partitions.len().max(1);
        partitions.rotate_left(first);
        for id in partitions {
            match locate(broker, &call, &id) {
                Ok(owner) => fetch.add(owner, id),
                Err(error) => pending.refuse_fetch(id, error),
            }
        }
        fetch
    });
    let logs = &mut broker.logs.open_logs(&broker.cluster, &mut broker.partitions);
    broker.shares.start_call(turn, logs, &mut broker.remote, pending, fetch, epoch == FINAL_EPOCH);
    broker.deliver_share_results(turn);
    Answer::Later
}

pub(crate) fn acknowledge(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: ShareAcknowledgeRequest,
) -> Answer {
    let epoch = request.share_session_epoch;
    let session =
        identify(broker, &call, &request.group_id, &request.member_id).and_then(|key| match epoch {
            FIRST_EPOCH => Err(with_message(ErrorCode::InvalidShareSessionEpoch)),
            _ => broker.shares.advance_session(&key, epoch).map_err(with_message),
        });
    let mut pending = match session {
        Ok(session) => ShareCall::new(call, session),
        Err((error, message)) => return refusal(&call, error, Some(message)),
    };
    let mut named = Batches::new();
    for topic in request.topics {
        for one in topic.partitions {
            let id = TopicIdPartition { topic_id: topic.topic_id, partition: one.partition_index };
            named.entry(id).or_default().extend(one.acknowledgement_batches);
        }
    }
    add_acknowledgements(broker, &call, &mut pending, &named, request.is_renew_ack);
    let logs = &mut broker.logs.open_logs(&broker.cluster, &mut broker.partitions);
    broker.shares.start_call(turn, logs, &mut broker.remote, pending, None, epoch == FINAL_EPOCH);
    broker.deliver_share_results(turn);
    Answer::Later
}

fn identify(
    broker: &Broker,
    call: &Call,
    group: &Option<Str>,
    member: &Option<Str>,
) -> Result<ShareSessionKey, Refusal> {
    if !broker.shares.is_enabled() {
        return Err(with_message(ErrorCode::UnsupportedVersion));
    }
    let group = group.clone().filter(|group| (1..=i16::MAX as usize).contains(&group.len()));
    let group = group.ok_or((ErrorCode::InvalidRequest, "The group id must have 1 to 32767 bytes."))?;
    broker.authorize(call, Operation::Read, Resource::Group(&group)).map_err(with_message)?;
    let member = member.clone().filter(|member| is_member_id(member));
    let member = member.ok_or((ErrorCode::InvalidRequest, "The member id must have 1 to 36 characters."))?;
    Ok(ShareSessionKey { connection: call.connection, group, member })
}

/// Opens or continues the session of a fetch. Returns its key and its partitions, which are sorted.
fn enter_session(
    broker: &mut Broker,
    call: &Call,
    request: &ShareFetchRequest,
    named: &Batches,
) -> Result<(ShareSessionKey, Vec<TopicIdPartition>), Refusal> {
    let key = identify(broker, call, &request.group_id, &request.member_id)?;
    let limits = [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms];
    if request.is_renew_ack && limits != [0; 4] {
        return Err((
            ErrorCode::InvalidRequest,
            "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0.",
        ));
    }
    let key = match request.share_session_epoch {
        FIRST_EPOCH if named.values().any(|batches| !batches.is_empty()) => {
            return Err((
                ErrorCode::InvalidRequest,
                "The first request of a session cannot have acknowledgements.",
            ));
        }
        FIRST_EPOCH => broker.shares.open_session(&broker.cluster, &key),
        epoch => broker.shares.advance_session(&key, epoch),
    };
    let key = key.map_err(with_message)?;
    let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
        topic.partitions.iter().map(|&partition| TopicIdPartition { topic_id: topic.topic_id, partition })
    });
    let partitions = broker.shares.update_session(&key, named.keys().copied(), forgotten);
    Ok((key, partitions.map_err(|error| (error, "The share session has too many partitions."))?))
}

fn new_fetch(broker: &Broker, turn: &Turn, request: &ShareFetchRequest) -> Fetch {
    let bytes = request.max_bytes.min(broker.cluster.node.settings.fetch_max_bytes).max(0) as u64;
    let demand = Demand {
        records: request.max_records.into(),
        bytes,
        range_size: request.batch_size.into(),
        is_strict: request.share_acquire_mode == RECORD_LIMIT,
        has_records: false,
    };
    Fetch::new(demand, bytes.min(request.min_bytes.max(0) as u64), turn.after_ms(request.max_wait_ms.into()))
}

/// Gives each named partition a place in the response, and checks its acknowledgements.
fn add_acknowledgements(
    broker: &Broker,
    call: &Call,
    pending: &mut ShareCall,
    named: &Batches,
    may_renew: bool,
) {
    for (&id, batches) in named {
        pending.result(id);
        if batches.is_empty() {
            continue;
        }
        let parsed = Acknowledgement::parse(batches, may_renew);
        match parsed.and_then(|all| Ok((locate(broker, call, &id).map_err(with_message)?, all))) {
            Ok((owner, all)) => pending.acknowledge(owner, id, all),
            Err(refusal) => pending.refuse_acknowledgements(id, refusal),
        }
    }
}

/// Finds the shard that owns the partition, if the client may read it.
fn locate(broker: &Broker, call: &Call, id: &TopicIdPartition) -> Result<ShardId, ErrorCode> {
    broker.permissions().authorize_topic_id(call, Operation::Read, id.topic_id)?;
    broker.cluster.owner(id)
}

fn with_message(error: ErrorCode) -> Refusal {
    (error, error.message())
}

//! AddPartitionsToTxn and AddOffsetsToTxn. A partition is added to a transaction before the first record is written to
//! it, which guarantees that every partition with records also gets a marker. Brokers can also verify that a partition
//! belongs to a transaction without adding it (KIP-890).

use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use protocol::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
};
use protocol::{ErrorCode, Str};
use types::{ProducerEpoch, ProducerId};

use super::io::{Decision, Response};
use super::partitions::Partitions;
use super::records::STRING_MAX;
use super::state::State;
use super::transactional_id::{RAISES_EPOCH_SINCE, Transaction, TransactionalId};

/// From this version on, the request is sent by brokers. Clients use the earlier versions.
const FROM_BROKERS_SINCE: i16 = 4;
const CONSUMER_OFFSETS: &str = "__consumer_offsets";

/// Extracts the transaction from a request. Versions 0 to 3 describe it in separate top-level fields.
pub(crate) fn transaction(
    request: &AddPartitionsToTxnRequest,
    version: i16,
) -> Option<AddPartitionsToTxnTransaction> {
    if version < FROM_BROKERS_SINCE {
        return Some(AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id.clone(),
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: request.v3_and_below_topics.clone(),
        });
    }
    let [transaction] = request.transactions.as_slice() else { return None };
    Some(transaction.clone())
}

pub(crate) fn decide(
    found: Option<&TransactionalId>,
    wanted: &AddPartitionsToTxnTransaction,
    version: i16,
    now_ms: i64,
) -> Result<Decision, ErrorCode> {
    let producer = (ProducerId(wanted.producer_id), ProducerEpoch(wanted.producer_epoch));
    if wanted.verify_only {
        let current = verifiable(found, &wanted.transactional_id, producer)?;
        return Ok(Decision::Reply(results(wanted, version, |topic, partition| {
            match current.partitions.contains(topic, partition) {
                true => ErrorCode::None,
                false => ErrorCode::TransactionAbortable,
            }
        })));
    }
    let added = partitions(&wanted.topics)?;
    // A request from a broker implies that the client uses `transaction.version` 2, because only such clients rely on
    // the broker to add partitions.
    let client_version = if version >= FROM_BROKERS_SINCE { RAISES_EPOCH_SINCE } else { 0 };
    let next = add(found, &wanted.transactional_id, producer, &added)?;
    let reply = results(wanted, version, |_, _| ErrorCode::None);
    Ok(match next {
        Some(current) => Decision::Write(current.with_partitions(&added, client_version, now_ms), reply),
        None => Decision::Reply(reply),
    })
}

/// Handles AddOffsetsToTxn. A group's offsets are stored in `__consumer_offsets`, so this adds the group's partition of
/// that topic to the transaction. Clients that use `transaction.version` 2 do not send this request.
pub(crate) fn decide_offsets(
    found: Option<&TransactionalId>,
    request: &AddOffsetsToTxnRequest,
    offsets_partition: i32,
    now_ms: i64,
) -> Result<Decision, ErrorCode> {
    let mut added = Partitions::default();
    added.insert(&Str::from_static(CONSUMER_OFFSETS), &[offsets_partition]);
    let producer = (ProducerId(request.producer_id), ProducerEpoch(request.producer_epoch));
    let next = add(found, &request.transactional_id, producer, &added)?;
    let reply = Response::AddOffsetsToTxn(AddOffsetsToTxnResponse::default());
    Ok(match next {
        Some(current) => Decision::Write(current.with_partitions(&added, 0, now_ms), reply),
        None => Decision::Reply(reply),
    })
}

/// Checks whether the partitions in `added` may join this producer's transaction. Returns the current state if it needs
/// to be updated, or `None` if the transaction already contains all of the partitions.
fn add<'a>(
    found: Option<&'a TransactionalId>,
    id: &str,
    (producer_id, epoch): (ProducerId, ProducerEpoch),
    added: &Partitions,
) -> Result<Option<&'a Transaction>, ErrorCode> {
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let found = found.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    // Check this before comparing producer ids, because the client may already be using a new producer id that only
    // takes effect with the next record.
    if found.is_busy() {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let current = &found.latest;
    check_producer(current, (producer_id, epoch))?;
    let has_all = current.state == State::Ongoing && current.partitions.contains_all(added);
    Ok((!has_all).then_some(current))
}

/// Looks up the transaction that a broker wants to verify. A state change that is still being written can be ignored,
/// because the broker checks the producer again when it appends the batch.
fn verifiable<'a>(
    found: Option<&'a TransactionalId>,
    id: &str,
    producer: (ProducerId, ProducerEpoch),
) -> Result<&'a Transaction, ErrorCode> {
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let current = &found.ok_or(ErrorCode::InvalidProducerIdMapping)?.latest;
    check_producer(current, producer)?;
    if current.state.is_prepared() { Err(ErrorCode::ConcurrentTransactions) } else { Ok(current) }
}

fn check_producer(current: &Transaction, (id, epoch): (ProducerId, ProducerEpoch)) -> Result<(), ErrorCode> {
    if current.producer_id != id {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    if current.epoch == epoch { Ok(()) } else { Err(ErrorCode::ProducerFenced) }
}

fn partitions(topics: &[AddPartitionsToTxnTopic]) -> Result<Partitions, ErrorCode> {
    let mut partitions = Partitions::default();
    for topic in topics {
        if topic.name.len() > STRING_MAX {
            return Err(ErrorCode::InvalidRequest);
        }
        partitions.insert(&topic.name, &topic.partitions);
    }
    Ok(partitions)
}

/// The reply with a result for each partition of the request.
pub(crate) fn results(
    wanted: &AddPartitionsToTxnTransaction,
    version: i16,
    result: impl Fn(&Str, i32) -> ErrorCode,
) -> Response {
    let topics = wanted.topics.iter().map(|topic| AddPartitionsToTxnTopicResult {
        name: topic.name.clone(),
        results_by_partition: topic
            .partitions
            .iter()
            .map(|&partition_index| AddPartitionsToTxnPartitionResult {
                partition_index,
                partition_error_code: result(&topic.name, partition_index).code(),
            })
            .collect(),
    });
    let topic_results = topics.collect();
    let response = if version < FROM_BROKERS_SINCE {
        AddPartitionsToTxnResponse { results_by_topic_v3_and_below: topic_results, ..Default::default() }
    } else {
        let transactional_id = wanted.transactional_id.clone();
        let result = AddPartitionsToTxnResult { transactional_id, topic_results };
        AddPartitionsToTxnResponse { results_by_transaction: vec![result], ..Default::default() }
    };
    Response::AddPartitionsToTxn(response)
}

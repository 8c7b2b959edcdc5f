//! Handles EndTxn, and aborts transactions whose producer has gone away. A transaction's outcome is final once its
//! PrepareCommit or PrepareAbort record is committed.
//!
//! The request version selects one of two protocols. In the older protocol, the producer keeps its epoch. With
//! `transaction.version` 2 (KIP-890), the epoch is bumped at the end of every transaction, which also makes it possible
//! to distinguish a retry from a new request.

use protocol::ErrorCode;
use protocol::messages::{EndTxnRequest, EndTxnResponse};
use types::{ProducerEpoch, ProducerId};

use super::init_producer_id::take_producer_id;
use super::io::{Context, Decision, Response};
use super::state::State;
use super::transactional_id::{RAISES_EPOCH_SINCE, Transaction, TransactionalId};

/// From this EndTxn version on, clients expect the producer epoch to be bumped.
const RAISES_EPOCH_SINCE_REQUEST: i16 = 5;

pub(crate) fn decide(
    found: Option<&TransactionalId>,
    request: &EndTxnRequest,
    version: i16,
    context: &mut Context<'_>,
) -> Result<Decision, ErrorCode> {
    if request.transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let found = found.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    match version >= RAISES_EPOCH_SINCE_REQUEST {
        true => end_with_new_epoch(found, request, context),
        false => end(found, request, context.now.wall_ms),
    }
}

/// Ends a transaction under `transaction.version` 0 or 1.
fn end(found: &TransactionalId, request: &EndTxnRequest, now_ms: i64) -> Result<Decision, ErrorCode> {
    let current = &found.latest;
    if current.producer_id.0 != request.producer_id {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    if current.epoch.0 != request.producer_epoch {
        return Err(ErrorCode::ProducerFenced);
    }
    if found.is_busy() {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let reply = ended((ProducerId::NONE, ProducerEpoch::NONE));
    match (current.state, request.committed) {
        (State::Ongoing, commit) => Ok(Decision::Write(current.prepared(commit, now_ms), reply)),
        // The transaction has already ended with the requested outcome, so this is a retry after a lost response.
        (State::CompleteCommit, true) | (State::CompleteAbort, false) => Ok(Decision::Reply(reply)),
        _ => Err(ErrorCode::InvalidTxnState),
    }
}

/// Ends a transaction under `transaction.version` 2.
fn end_with_new_epoch(
    found: &TransactionalId,
    request: &EndTxnRequest,
    context: &mut Context<'_>,
) -> Result<Decision, ErrorCode> {
    // Check this before comparing producer ids, because the client may already be using a new producer id that only
    // takes effect with the next record.
    if found.is_busy() {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let current = &found.latest;
    let is_repeated = is_repeated(current, request);
    if current.producer_id.0 != request.producer_id && !is_repeated {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    if current.epoch.0 != request.producer_epoch && !is_repeated {
        return Err(ErrorCode::ProducerFenced);
    }
    match (current.state, request.committed) {
        (State::CompleteCommit, true) | (State::CompleteAbort, false) if is_repeated => {
            Ok(Decision::Reply(ended((current.producer_id, current.epoch))))
        }
        // An abort is also accepted when no transaction is open, because a client may not know whether its transaction
        // has started.
        (State::Ongoing, _) | (State::Empty | State::CompleteCommit | State::CompleteAbort, false)
            if !is_repeated =>
        {
            let next = prepare_with_new_epoch(current, request.committed, context)?;
            let reply = ended(next.next_producer());
            Ok(Decision::Write(next, reply))
        }
        _ => Err(ErrorCode::InvalidTxnState),
    }
}

/// Whether this EndTxn is a retry after a lost response, which shows in the request still carrying the previous epoch.
/// It only counts as a retry if the last transaction ended with an epoch bump. Kafka omits that check, so if a newer
/// producer uses the old protocol, Kafka can hand that producer's epoch to the older producer that it replaced.
fn is_repeated(current: &Transaction, request: &EndTxnRequest) -> bool {
    let sent = ProducerEpoch(request.producer_epoch);
    let has_new_producer_id = current.epoch == ProducerEpoch(0)
        && current.previous_producer_id.0 == request.producer_id
        && sent == ProducerEpoch(i16::MAX - 1);
    let has_new_epoch = current.producer_id.0 == request.producer_id
        && i32::from(current.epoch.0) == i32::from(request.producer_epoch) + 1;
    let has_raised_epoch = current.state.is_complete() && current.client_version >= RAISES_EPOCH_SINCE;
    has_raised_epoch && (has_new_epoch || has_new_producer_id)
}

fn prepare_with_new_epoch(
    current: &Transaction,
    commit: bool,
    context: &mut Context<'_>,
) -> Result<Transaction, ErrorCode> {
    let next_producer_id = match current.is_epoch_exhausted() {
        true => Some(take_producer_id(context)?),
        false => None,
    };
    Ok(current.prepared_with_new_epoch(commit, next_producer_id, context.now.wall_ms))
}

/// Aborts an open transaction and fences its producer by bumping the epoch. The new epoch is not given to any producer.
/// If the record cannot be written, nothing changes, and the next attempt uses the same epoch.
pub(crate) fn fence(current: &Transaction, context: &mut Context<'_>) -> Result<Transaction, ErrorCode> {
    if context.config.transaction_version >= RAISES_EPOCH_SINCE {
        return prepare_with_new_epoch(current, false, context);
    }
    Ok(Transaction {
        epoch: ProducerEpoch(current.epoch.0.saturating_add(1)),
        last_epoch: ProducerEpoch::NONE,
        ..current.prepared(false, context.now.wall_ms)
    })
}

fn ended((producer_id, epoch): (ProducerId, ProducerEpoch)) -> Response {
    let response =
        EndTxnResponse { producer_id: producer_id.0, producer_epoch: epoch.0, ..Default::default() };
    Response::EndTxn(response)
}

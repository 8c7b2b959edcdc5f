//! EndTxn, and the abort of transactions whose producer is gone. The result of a transaction is decided when its
//! first record, PrepareCommit or PrepareAbort, is committed.
//!
//! The version of the request chooses between two sets of rules. By the older ones the producer keeps its epoch. By
//! those of `transaction.version` 2 (KIP-890) every end raises it, which also tells a repeated request from a new
//! one.

use platform::{Planted, is_planted};
use protocol::ErrorCode;
use protocol::messages::{EndTxnRequest, EndTxnResponse};
use types::{ProducerEpoch, ProducerId};

use super::init_producer_id::take_producer_id;
use super::io::{Context, Decision, Response};
use super::state::State;
use super::transactional_id::{RAISES_EPOCH_SINCE, Transaction, TransactionalId};

/// The first version of EndTxn whose senders expect a new epoch.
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

/// The rules of `transaction.version` 0 and 1.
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
        // The client has lost the answer to its first request.
        (State::CompleteCommit, true) | (State::CompleteAbort, false) => Ok(Decision::Reply(reply)),
        _ => Err(ErrorCode::InvalidTxnState),
    }
}

/// The rules of `transaction.version` 2.
fn end_with_new_epoch(
    found: &TransactionalId,
    request: &EndTxnRequest,
    context: &mut Context<'_>,
) -> Result<Decision, ErrorCode> {
    // This check comes first: the client may already use the producer id that the coming record brings.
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
        // A client may abort without knowing whether its transaction has begun.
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

/// Whether the producer has lost the answer to its last EndTxn: it still has the epoch before that. This can only be
/// true if the last end has raised the epoch. Kafka does not check that, and so gives the epoch of a newer producer
/// to an older one, if the newer one ends its transactions by the older rules.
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

/// Aborts an open transaction and shuts out its producer with a higher epoch, which no producer gets. If the record
/// cannot be written nothing has changed, and the next attempt uses the same epoch.
pub(crate) fn fence(current: &Transaction, context: &mut Context<'_>) -> Result<Transaction, ErrorCode> {
    if context.config.transaction_version >= RAISES_EPOCH_SINCE {
        return prepare_with_new_epoch(current, is_planted(Planted::FencedTransactionCommitted), context);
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

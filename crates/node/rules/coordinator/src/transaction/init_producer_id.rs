//! InitProducerId: assigns a transactional id to a new producer and fences the previous producer. A producer can also
//! send its current id and epoch to recover from an error (KIP-360), which succeeds unless another producer has taken
//! over.

use protocol::ErrorCode;
use protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use types::{ProducerEpoch, ProducerId};

use super::end_transaction::fence;
use super::io::{Context, Decision, Response};
use super::records::STRING_MAX;
use super::refusal::init_refused;
use super::state::State;
use super::transactional_id::{Transaction, TransactionalId};

pub(crate) fn decide(
    found: Option<&TransactionalId>,
    request: &InitProducerIdRequest,
    context: &mut Context<'_>,
) -> Result<Decision, ErrorCode> {
    let timeout_ms = validate(request, context)?;
    if found.is_some_and(TransactionalId::is_busy) {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let new;
    let current = match found {
        Some(found) => &found.latest,
        None => {
            new = Transaction::new(take_producer_id(context)?);
            &new
        }
    };
    let sender = (request.producer_id != ProducerId::NONE.0)
        .then_some((ProducerId(request.producer_id), ProducerEpoch(request.producer_epoch)));
    if sender.is_some_and(|sender| !is_known(current, sender)) {
        return Err(ErrorCode::ProducerFenced);
    }
    if current.state == State::Ongoing {
        // Abort the open transaction first and make the client retry. Once the abort has completed, the retry bumps the
        // epoch once more.
        let reply = init_refused(ErrorCode::ConcurrentTransactions);
        return Ok(Decision::Write(fence(current, context)?, reply));
    }
    let (producer, last_epoch) = next_producer(current, sender.map(|(_, epoch)| epoch), context)?;
    let next = current.initialized(producer, last_epoch, timeout_ms, context.now.wall_ms);
    let response = InitProducerIdResponse {
        producer_id: producer.0.0,
        producer_epoch: producer.1.0,
        ..Default::default()
    };
    Ok(Decision::Write(next, Response::InitProducerId(response)))
}

/// Runs the checks that do not depend on coordinator state, and returns the producer's transaction timeout.
fn validate(request: &InitProducerIdRequest, context: &Context<'_>) -> Result<i32, ErrorCode> {
    let id = request.transactional_id.as_deref().unwrap_or_default();
    let has_half_a_producer = (request.producer_id == -1) != (request.producer_epoch == -1);
    if id.is_empty() || id.len() > STRING_MAX || has_half_a_producer {
        return Err(ErrorCode::InvalidRequest);
    }
    if request.enable2_pc && !context.config.allows_two_phase_commit {
        return Err(ErrorCode::TransactionalIdAuthorizationFailed);
    }
    if request.keep_prepared_txn {
        return Err(ErrorCode::UnsupportedVersion);
    }
    if request.enable2_pc {
        return Ok(i32::MAX);
    }
    if !(1..=context.config.max_timeout_ms).contains(&request.transaction_timeout_ms) {
        return Err(ErrorCode::InvalidTransactionTimeout);
    }
    Ok(request.transaction_timeout_ms)
}

/// Whether the sender could be the current producer, judging by its producer id; the epoch is checked later. The
/// previous producer id is accepted too if its epochs were exhausted, because the sender may have missed the response
/// that gave it the new id.
fn is_known(current: &Transaction, (id, epoch): (ProducerId, ProducerEpoch)) -> bool {
    current.epoch == ProducerEpoch::NONE
        || id == current.producer_id
        || id == current.previous_producer_id && Transaction::is_last_usable(epoch)
}

/// Returns the producer id and epoch to hand out, and the value to store as `last_epoch`. `sent` is the epoch in the
/// request, if there is one.
fn next_producer(
    current: &Transaction,
    sent: Option<ProducerEpoch>,
    context: &mut Context<'_>,
) -> Result<((ProducerId, ProducerEpoch), ProducerEpoch), ErrorCode> {
    let continues = sent.is_some_and(|sent| current.epoch == ProducerEpoch::NONE || sent == current.epoch);
    if sent.is_some() && !continues {
        // The sender's epoch is not the current epoch. Either it is retrying this request after a lost response, or it
        // is an old producer and must be fenced.
        if sent != Some(current.last_epoch) {
            return Err(ErrorCode::ProducerFenced);
        }
        return Ok(((current.producer_id, current.epoch), current.last_epoch));
    }
    // When a new producer takes over, clear `last_epoch`, so that a request from the previous producer is fenced
    // instead of being mistaken for a retry.
    let last_epoch = if continues { current.epoch } else { ProducerEpoch::NONE };
    // A producer that continues keeps its id, or its retry of this request would be fenced.
    let gives_up_id = sent.is_none() && context.producer_ids.is_retired(current.producer_id);
    let producer = match current.is_epoch_exhausted() || gives_up_id {
        true => (take_producer_id(context)?, ProducerEpoch(0)),
        false => (current.producer_id, ProducerEpoch(current.epoch.0 + 1)),
    };
    Ok((producer, last_epoch))
}

/// Takes a new producer id. If none is available, returns an error that even old clients retry.
pub(crate) fn take_producer_id(context: &mut Context<'_>) -> Result<ProducerId, ErrorCode> {
    context.producer_ids.take().ok_or(ErrorCode::CoordinatorLoadInProgress)
}

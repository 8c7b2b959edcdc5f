//! InitProducerId: gives a transactional id to a new producer, and shuts out the one before it. A producer that sends
//! its own id and epoch continues after an error instead (KIP-360), unless another one has taken over.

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
        // The client asks again when the transaction is aborted, and gets a further epoch then.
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

/// Makes the checks that need no state, and returns the timeout of the producer's transactions.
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
    match (1..=context.config.max_timeout_ms).contains(&request.transaction_timeout_ms) {
        true => Ok(request.transaction_timeout_ms),
        false => Err(ErrorCode::InvalidTransactionTimeout),
    }
}

/// Whether the sender can be the current producer. The epoch is compared later. A sender with the previous producer id
/// may have lost the answer with its new one, but only if its epochs were used up.
fn is_known(current: &Transaction, (id, epoch): (ProducerId, ProducerEpoch)) -> bool {
    current.epoch == ProducerEpoch::NONE
        || id == current.producer_id
        || id == current.previous_producer_id && Transaction::is_last_usable(epoch)
}

/// The producer id and epoch for a producer that has sent `sent`, and the last epoch to remember.
fn next_producer(
    current: &Transaction,
    sent: Option<ProducerEpoch>,
    context: &mut Context<'_>,
) -> Result<((ProducerId, ProducerEpoch), ProducerEpoch), ErrorCode> {
    let continues = sent.is_some_and(|sent| current.epoch == ProducerEpoch::NONE || sent == current.epoch);
    if sent.is_some() && !continues {
        // If it is not an old producer, it has lost the answer to the same request.
        return match sent == Some(current.last_epoch) {
            true => Ok(((current.producer_id, current.epoch), current.last_epoch)),
            false => Err(ErrorCode::ProducerFenced),
        };
    }
    // Forgetting the last epoch shuts out the producer before this one.
    let last_epoch = if continues { current.epoch } else { ProducerEpoch::NONE };
    let producer = match current.is_epoch_exhausted() {
        true => (take_producer_id(context)?, ProducerEpoch(0)),
        false => (current.producer_id, ProducerEpoch(current.epoch.0 + 1)),
    };
    Ok((producer, last_epoch))
}

/// Takes a new producer id. If there is none, the client gets an error after which also old clients try again.
pub(crate) fn take_producer_id(context: &mut Context<'_>) -> Result<ProducerId, ErrorCode> {
    context.producer_ids.take().ok_or(ErrorCode::CoordinatorLoadInProgress)
}

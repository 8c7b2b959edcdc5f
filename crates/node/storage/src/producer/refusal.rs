//! Why a producer's batch or marker is refused, with Kafka's error code and message.

use std::fmt::Display;

use protocol::ErrorCode;
use types::{Offset, ProducerEpoch, ProducerId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProducerRefusal {
    /// OUT_OF_ORDER_SEQUENCE_NUMBER
    #[error("sequence {sequence} of producer {producer_id} does not follow its last sequence {last}")]
    OutOfOrderSequence { producer_id: ProducerId, offset: Offset, sequence: i32, last: i32 },
    /// DUPLICATE_SEQUENCE_NUMBER: the batch was already appended somewhere before the offset `below`, but its exact
    /// offset is no longer known.
    #[error("sequence {sequence} of producer {producer_id} was already appended")]
    DuplicateSequence { producer_id: ProducerId, sequence: i32, below: Offset },
    /// OUT_OF_ORDER_SEQUENCE_NUMBER
    #[error("producer {producer_id} begins its new epoch {epoch} with sequence {sequence} instead of 0")]
    NewEpochSequence {
        producer_id: ProducerId,
        offset: Offset,
        epoch: ProducerEpoch,
        sequence: i32,
        current: ProducerEpoch,
    },
    /// The producer epoch is stale (INVALID_PRODUCER_EPOCH).
    #[error("epoch {epoch} of producer {producer_id} is below its last epoch {last}")]
    Epoch { producer_id: ProducerId, offset: Offset, epoch: ProducerEpoch, last: ProducerEpoch },
    /// The batch is not transactional, but its producer has an open transaction (INVALID_TXN_STATE).
    #[error("producer {producer_id} sent a batch outside of its open transaction")]
    NotTransactional { producer_id: ProducerId, offset: Offset },
    /// The marker has a stale coordinator epoch (TRANSACTION_COORDINATOR_FENCED).
    #[error("coordinator epoch {coordinator_epoch} is below the last one, {last}")]
    CoordinatorEpoch { producer_id: ProducerId, offset: Offset, coordinator_epoch: i32, last: i32 },
}

impl ProducerRefusal {
    /// Kafka's error code.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            ProducerRefusal::OutOfOrderSequence { .. } | ProducerRefusal::NewEpochSequence { .. } => {
                ErrorCode::OutOfOrderSequenceNumber
            }
            ProducerRefusal::DuplicateSequence { .. } => ErrorCode::DuplicateSequenceNumber,
            ProducerRefusal::Epoch { .. } => ErrorCode::InvalidProducerEpoch,
            ProducerRefusal::NotTransactional { .. } => ErrorCode::InvalidTxnState,
            ProducerRefusal::CoordinatorEpoch { .. } => ErrorCode::TransactionCoordinatorFenced,
        }
    }

    /// Kafka's message for this refusal, which goes into the response's `error_message`.
    pub fn message(&self, partition: &dyn Display) -> String {
        match self {
            ProducerRefusal::OutOfOrderSequence { producer_id, offset, sequence, last } => format!(
                "Out of order sequence number for producer {producer_id} at offset {offset} in partition {partition}: \
                 {sequence} (incoming seq. number), {last} (current end sequence number)"
            ),
            ProducerRefusal::DuplicateSequence { producer_id, sequence, below } => format!(
                "Duplicate sequence number for producer {producer_id} in partition {partition}: {sequence} (incoming seq. \
                 number) was appended below offset {below}"
            ),
            ProducerRefusal::NewEpochSequence { producer_id, offset, epoch, sequence, current } => format!(
                "Invalid sequence number for new epoch of producer {producer_id} at offset {offset} in partition \
                 {partition}: {epoch} (request epoch), {sequence} (seq. number), {current} (current producer epoch)"
            ),
            ProducerRefusal::Epoch { producer_id, offset, epoch, last } => format!(
                "Epoch of producer {producer_id} at offset {offset} in {partition} is {epoch}, which is smaller than \
                 the last seen epoch {last}"
            ),
            ProducerRefusal::NotTransactional { producer_id, offset } => format!(
                "Expected transactional write from producer {producer_id} at offset {offset} in partition {partition}"
            ),
            ProducerRefusal::CoordinatorEpoch { producer_id, offset, coordinator_epoch, last } => format!(
                "Invalid coordinator epoch for producerId {producer_id} at offset {offset} in partition {partition}: \
                 {coordinator_epoch} (zombie), {last} (current)"
            ),
        }
    }
}

//! A transaction can contain two kinds of write: produced records and a group's offset commits. This module hides the
//! differences between them, namely which partitions they touch, what their request versions imply, and which errors
//! their clients understand.

use actor::message::{ProducePart, RequestContext, TransactionalProducer};
use protocol::ErrorCode;
use protocol::messages::TxnOffsetCommitRequest;
use types::TopicIdPartition;

use crate::partitions::{AppendRefused, transactional_header};
use crate::runtime::Origin;

/// From these request versions on, clients rely on the broker to add partitions to the transaction.
const PRODUCE_ADDS_SINCE: i16 = 12;
const OFFSET_COMMIT_ADDS_SINCE: i16 = 5;
/// The first versions whose clients know TRANSACTION_ABORTABLE.
const PRODUCE_ABORTABLE_SINCE: i16 = 11;
const OFFSET_COMMIT_ABORTABLE_SINCE: i16 = 4;

/// The part of a transactional request that concerns the partitions of one shard.
pub(crate) struct TransactionalWrite {
    pub origin: Origin,
    pub producer: TransactionalProducer,
    pub content: Payload,
}

pub(crate) enum Payload {
    Records(ProducePart),
    /// `partition` is the group's partition of `__consumer_offsets`.
    Offsets {
        partition: TopicIdPartition,
        context: RequestContext,
        request: Box<TxnOffsetCommitRequest>,
    },
}

impl TransactionalWrite {
    /// The partitions that get a transactional batch, each with the first sequence number of its batch.
    pub(super) fn batches(&self) -> Vec<(TopicIdPartition, i32)> {
        match &self.content {
            Payload::Offsets { partition, .. } => vec![(*partition, 0)],
            Payload::Records(part) => {
                let headers = part.items.iter().map(|item| (item, transactional_header(&item.records)));
                headers.filter_map(|(item, header)| Some((item.partition, header?.base_sequence()))).collect()
            }
        }
    }

    /// The size of the write's records in bytes.
    pub(super) fn size(&self) -> usize {
        match &self.content {
            Payload::Records(part) => part.items.iter().map(|item| item.records.len()).sum(),
            Payload::Offsets { .. } => 0,
        }
    }

    /// Whether the broker must add the partitions to the transaction. Clients that use `transaction.version` 2 do not
    /// add them themselves.
    pub(super) fn adds_partitions(&self) -> bool {
        match &self.content {
            Payload::Records(part) => part.api_version >= PRODUCE_ADDS_SINCE,
            Payload::Offsets { context, .. } => context.api_version >= OFFSET_COMMIT_ADDS_SINCE,
        }
    }
}

/// Whether the error only means that the coordinator cannot give an answer right now. This includes
/// UNKNOWN_TOPIC_OR_PARTITION, because the coordinator may not have learned about a new partition yet.
fn is_undecided(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NetworkException
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::OperationNotAttempted
    )
}

pub(crate) fn produce_refusal(error: ErrorCode, version: i16) -> AppendRefused {
    let with_text = |error: ErrorCode, text: String| AppendRefused { message: Some(text), ..error.into() };
    let is_unknown_to_client = error == ErrorCode::ConcurrentTransactions && version < PRODUCE_ADDS_SINCE;
    match error {
        // Avoid PRODUCER_FENCED, which is fatal to the producer, because its transaction may merely have timed out.
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch.into(),
        ErrorCode::TransactionAbortable if version < PRODUCE_ABORTABLE_SINCE => {
            with_text(ErrorCode::InvalidTxnState, "Partition was not added to the transaction".to_owned())
        }
        // Report these errors as NOT_ENOUGH_REPLICAS. Every producer retries that error, whereas not all of them retry
        // coordinator errors.
        _ if is_undecided(error) || is_unknown_to_client => {
            let text = "Unable to verify the partition has been added to the transaction. Underlying error";
            with_text(ErrorCode::NotEnoughReplicas, format!("{text}: {}", error.name()))
        }
        _ => error.into(),
    }
}

pub(crate) fn offset_commit_error(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < OFFSET_COMMIT_ABORTABLE_SINCE => {
            ErrorCode::InvalidTxnState
        }
        ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator => error,
        _ if is_undecided(error) => ErrorCode::CoordinatorLoadInProgress,
        _ => error,
    }
}

//! The records that coordinators write to the log of their partition and read from it.

use bytes::Bytes;
use protocol::{DecodeError, ErrorCode};
use types::{Offset, ProducerEpoch, ProducerId};

/// Identifies a write of one coordinator. Ids grow in the order in which the writes must be appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteId(pub u64);

/// One record to write. A tombstone has no value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteRecord {
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// Records to append to the coordinator's partition as one batch, with `acks=all`. Writes of one coordinator are
/// appended in the order of their ids.
#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    pub id: WriteId,
    pub records: Vec<WriteRecord>,
    pub timestamp_ms: i64,
    /// The producer of the transaction that the batch belongs to. None for ordinary batches.
    pub producer: Option<(ProducerId, ProducerEpoch)>,
}

/// One record of the log.
#[derive(Clone, Debug)]
pub struct ReplayRecord {
    pub offset: Offset,
    pub key: Bytes,
    pub value: Option<Bytes>,
    /// The producer of the record's batch, if the batch is transactional.
    pub transaction: Option<ProducerId>,
}

/// The error for a record that cannot be decoded. The record is skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplayError(pub DecodeError);

impl std::fmt::Display for ReplayError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "cannot decode a record of an internal topic: {}", self.0)
    }
}

impl std::error::Error for ReplayError {}

impl From<DecodeError> for ReplayError {
    fn from(error: DecodeError) -> ReplayError {
        ReplayError(error)
    }
}

/// The error that a client gets when the records of its request could not be appended.
pub(crate) fn append_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::UnknownTopicOrPartition | ErrorCode::NotEnoughReplicas | ErrorCode::RequestTimedOut => {
            ErrorCode::CoordinatorNotAvailable
        }
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidFetchSize => {
            ErrorCode::UnknownServerError
        }
        other => other,
    }
}

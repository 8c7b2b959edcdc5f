//! Encodes and decodes the records of `__transaction_state` in Kafka's formats.

use bytes::Bytes;
use protocol::records::transaction::transaction_log_value::PartitionsSchema;
use protocol::records::transaction::{TransactionLogKey, TransactionLogValue};
use protocol::{DecodeError, Message, Reader, Str, Writer};
use types::{ProducerEpoch, ProducerId};

use super::partitions::Partitions;
use super::state::State;
use super::transactional_id::Transaction;
use crate::runtime::{ReplayError, ReplayRecord, WriteRecord};

/// The only record type in `__transaction_state`.
const TRANSACTION_LOG: i16 = 0;
/// The longest string that record version 0 can hold. Strings in requests and loaded records are checked against this
/// limit.
pub(crate) const STRING_MAX: usize = i16::MAX as usize;

/// Encodes the state of a transactional id as a record. `transaction_version` is the finalized level of
/// `transaction.version`.
pub(crate) fn state(id: &Str, transaction: &Transaction, transaction_version: i16) -> WriteRecord {
    let version = i16::from(transaction_version >= 1);
    let mut value = TransactionLogValue {
        producer_id: transaction.producer_id.0,
        producer_epoch: transaction.epoch.0,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: transaction.state as i8,
        transaction_partitions: (transaction.state != State::Empty)
            .then(|| transaction.partitions.topics().map(topic).collect()),
        transaction_last_update_timestamp_ms: transaction.updated_ms,
        transaction_start_timestamp_ms: transaction.start_ms,
        ..Default::default()
    };
    if version >= 1 {
        value.previous_producer_id = transaction.previous_producer_id.0;
        value.next_producer_id = transaction.next_producer_id.0;
        value.client_transaction_version = transaction.client_version;
    }
    WriteRecord { key: key(id), value: Some(prefixed(version, &value, version)) }
}

pub(crate) fn tombstone(id: &Str) -> WriteRecord {
    WriteRecord { key: key(id), value: None }
}

fn topic((name, partitions): (&Str, &[i32])) -> PartitionsSchema {
    PartitionsSchema { topic: name.clone(), partition_ids: partitions.to_vec() }
}

fn key(id: &Str) -> Bytes {
    prefixed(TRANSACTION_LOG, &TransactionLogKey { transactional_id: id.clone() }, 0)
}

/// Encodes a message with a 16-bit prefix. The prefix is the record type for a key, and the version for a value.
fn prefixed(prefix: i16, message: &impl Message, version: i16) -> Bytes {
    let mut writer = Writer::with_capacity(128);
    writer.i16(prefix);
    message
        .encode(&mut writer, version)
        .expect("the length of strings is checked in requests and loaded records");
    writer.into_bytes().expect("a record has no file slices")
}

/// Decodes a record into a transactional id and its state. The state is `None` for a tombstone. Returns `Ok(None)` if
/// the record has an unknown type or version, written by a newer release.
pub(crate) fn read(record: &ReplayRecord) -> Result<Option<(Str, Option<Transaction>)>, ReplayError> {
    let mut reader = Reader::new(record.key.clone());
    let record_type = reader.i16();
    reader.check()?;
    if record_type != TRANSACTION_LOG {
        return Ok(None);
    }
    let id = TransactionLogKey::decode(&mut reader, 0)?.transactional_id;
    let Some(value) = &record.value else { return Ok(Some((id, None))) };
    let mut reader = Reader::new(value.clone());
    let version = reader.i16();
    reader.check()?;
    if !TransactionLogValue::VERSIONS.contains(version) {
        return Ok(None);
    }
    let transaction = transaction(TransactionLogValue::decode(&mut reader, version)?)?;
    Ok(Some((id, Some(transaction))))
}

fn transaction(value: TransactionLogValue) -> Result<Transaction, ReplayError> {
    let status = value.transaction_status;
    let state = State::from_id(status).ok_or(DecodeError::InvalidLength(i64::from(status)))?;
    let mut partitions = Partitions::default();
    let stored = value.transaction_partitions.iter().flatten().filter(|_| state != State::Empty);
    for PartitionsSchema { topic, partition_ids } in stored {
        if topic.len() > STRING_MAX {
            return Err(DecodeError::InvalidLength(topic.len() as i64).into());
        }
        partitions.insert(topic, partition_ids);
    }
    Ok(Transaction {
        state,
        producer_id: ProducerId(value.producer_id),
        epoch: ProducerEpoch(value.producer_epoch),
        previous_producer_id: ProducerId(value.previous_producer_id),
        next_producer_id: ProducerId(value.next_producer_id),
        last_epoch: ProducerEpoch::NONE,
        timeout_ms: value.transaction_timeout_ms,
        partitions,
        start_ms: value.transaction_start_timestamp_ms,
        updated_ms: value.transaction_last_update_timestamp_ms,
        client_version: value.client_transaction_version,
    })
}

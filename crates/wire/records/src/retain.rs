//! Encodes a batch again with only some of its records, for compaction. The batch keeps its first and last offset and
//! its producer, so that sequence numbers stay the same.

use crate::{
    Batch, BatchBuilder, BatchOptions, BuildError, Compression, PatchedHeader, Record, TimestampType,
};

/// Rebuilds `batch` with only `records`, which must be a subset of its records in their original order. If `records` is
/// empty, the result is just a header. That header keeps the largest timestamp of `batch`, because the expiry of the
/// producer's state is based on it.
pub fn retain(
    batch: &Batch<'_>,
    records: &[Record<'_>],
    compression: Compression,
    delete_horizon_ms: Option<i64>,
) -> Result<Vec<u8>, BuildError> {
    let has_append_time = batch.timestamp_type() == TimestampType::LogAppendTime;
    let options = BatchOptions {
        compression: if records.is_empty() { Compression::NONE } else { compression },
        base_offset: batch.base_offset(),
        leader_epoch: batch.leader_epoch(),
        log_append_time: has_append_time.then(|| batch.max_timestamp()),
        producer_id: batch.producer_id(),
        producer_epoch: batch.producer_epoch(),
        base_sequence: batch.base_sequence(),
        transactional: batch.is_transactional(),
        control: batch.is_control(),
        delete_horizon_ms,
    };
    let mut builder = BatchBuilder::with_capacity(options, batch.size());
    records.iter().try_for_each(|record| builder.append_record(record))?;
    builder.set_last_offset(batch.last_offset())?;
    let bytes = builder.build_vec()?;
    match Batch::exact(&bytes) {
        Ok(empty) if records.is_empty() => {
            let mut header = PatchedHeader::new(empty.header());
            header.set_timestamps(batch.timestamp_type(), batch.max_timestamp());
            Ok(header.bytes().to_vec())
        }
        _ => Ok(bytes),
    }
}

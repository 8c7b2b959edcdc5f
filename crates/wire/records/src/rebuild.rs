//! Re-encodes a batch to change its compression codec or to make its offsets consecutive.

use bytes::Bytes;
use types::{LeaderEpoch, Offset};

use crate::batch::Batch;
use crate::builder::{BatchBuilder, BatchOptions};
use crate::compression::Compression;
use crate::{BuildError, RecordError};

/// The fields of the new batch that differ from the old one.
#[derive(Clone, Copy, Debug)]
pub struct RebuildOptions {
    pub compression: Compression,
    /// The offset of the first record. The others follow without gaps.
    pub base_offset: Offset,
    pub leader_epoch: LeaderEpoch,
    /// The LogAppendTime timestamp to set, or `None` if the topic uses CreateTime.
    pub log_append_time: Option<i64>,
    /// The maximum allowed decompressed size of the original batch.
    pub decompressed_bytes_max: usize,
}

/// The reason why a batch cannot be rebuilt.
#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error(transparent)]
    Build(#[from] BuildError),
}

/// Builds the batch again with `options`. Records, headers, timestamps and the producer stay the same.
pub fn rebuild(batch: &Batch<'_>, options: &RebuildOptions) -> Result<Bytes, RebuildError> {
    let data = batch.data(options.decompressed_bytes_max)?;
    let mut builder = BatchBuilder::with_capacity(
        BatchOptions {
            compression: options.compression,
            base_offset: options.base_offset,
            leader_epoch: options.leader_epoch,
            log_append_time: options.log_append_time,
            producer_id: batch.producer_id(),
            producer_epoch: batch.producer_epoch(),
            base_sequence: batch.base_sequence(),
            transactional: batch.is_transactional(),
            control: batch.is_control(),
            delete_horizon_ms: batch.delete_horizon_ms(),
        },
        data.len(),
    );
    for record in batch.records(&data) {
        builder.append_renumbered(&record?)?;
    }
    Ok(builder.build()?)
}

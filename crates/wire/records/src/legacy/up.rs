//! Up-conversion: messages become batches of format 2, with the same codec.

use bytes::Bytes;
use types::{LeaderEpoch, Offset};

use super::message::{Message, is_legacy, message_size, too_large};
use crate::{
    Batch, BatchBuilder, BatchOptions, Batches, BuildError, Codec, Compression, NO_TIMESTAMP, Record,
    RecordError, Refusal,
};

/// The largest uncompressed size of a fetched wrapper. It is the same as a log's default for batches.
const FETCHED_BYTES_MAX: usize = 1 << 30;

/// Converts what a client has produced to one partition into a single batch, which still needs `validate`. The
/// client's offsets mean nothing. `bytes_max` limits the uncompressed size of all messages together.
pub fn convert_produced(mut bytes: &[u8], now_ms: i64, bytes_max: usize) -> Result<Bytes, Refusal> {
    let compression = Compression::new(Message::first(bytes)?.codec);
    let mut builder = BatchBuilder::new(BatchOptions { compression, ..BatchOptions::default() });
    let mut append = |Message { record, codec, .. }: Message<'_>| {
        if codec != Codec::None {
            return Err(Refusal::Structure(RecordError::Structure));
        }
        // Retention would not see a record without a timestamp, and could delete it with much older ones.
        let timestamp = if record.timestamp == NO_TIMESTAMP { now_ms } else { record.timestamp };
        builder.append_renumbered(&Record { timestamp, ..record }).map_err(unbuildable)
    };
    let mut bytes_left = bytes_max;
    while !bytes.is_empty() {
        let message = take(&mut bytes)?;
        let size = if message.codec == Codec::None {
            append(message)?;
            message.size
        } else {
            let inner = message.decompress(bytes_left)?;
            each_inner(&inner, &mut append)?;
            inner.len()
        };
        bytes_left = bytes_left.checked_sub(size).ok_or_else(|| too_large(bytes_max))?;
    }
    builder.build().map_err(unbuildable)
}

/// Converts a message of a log into a batch with the same offsets. Messages are never merged, because all replicas of a
/// partition need the same batch boundaries.
pub fn convert_stored(
    message: &Message<'_>,
    leader_epoch: LeaderEpoch,
    bytes_max: usize,
) -> Result<Vec<u8>, Refusal> {
    let options = BatchOptions {
        compression: Compression::new(message.codec),
        base_offset: message.record.offset,
        leader_epoch,
        log_append_time: message.has_append_time.then_some(message.record.timestamp),
        ..BatchOptions::default()
    };
    if message.codec == Codec::None {
        let mut builder = BatchBuilder::with_capacity(options, message.size);
        builder.append_record(&message.record).map_err(unbuildable)?;
        return builder.build_vec().map_err(unbuildable);
    }
    let inner = message.decompress(bytes_max)?;
    // In format 1 the inner offsets are relative, and compaction may have left gaps between them (KIP-31).
    let mut shift = 0;
    if message.magic == 1 {
        each_inner(&inner, |Message { record, .. }| {
            shift = message.record.offset.0.wrapping_sub(record.offset.0);
            Ok(())
        })?;
    }
    let absolute = |offset: Offset| Offset(offset.0.wrapping_add(shift));
    let base_offset = absolute(Message::first(&inner)?.record.offset);
    let mut builder = BatchBuilder::with_capacity(BatchOptions { base_offset, ..options }, inner.len());
    // Kafka 0.9 has stored wrappers within wrappers. Such a message has one offset, so its value stays compressed.
    each_inner(&inner, |Message { record, .. }| {
        builder.append_record(&Record { offset: absolute(record.offset), ..record }).map_err(unbuildable)
    })?;
    builder.set_last_offset(message.record.offset).map_err(unbuildable)?;
    builder.build_vec().map_err(unbuildable)
}

/// Converts the messages among the batches of a fetch response, and copies nothing if there are none. A message gets the
/// highest leader epoch before it, and at least `leader_epoch`. The result ends before a message that cannot be
/// converted. If that is the first one, it stays, so that the caller's reader reports it.
pub fn convert_fetched(bytes: Bytes, mut leader_epoch: LeaderEpoch) -> Bytes {
    let mut batches = Batches::new(&bytes);
    if batches.all(|batch| batch.is_ok()) || !is_legacy(batches.rest()) {
        return bytes;
    }
    let mut out = Vec::with_capacity(bytes.len());
    let mut rest = &bytes[..];
    while let Some((entry, after)) = message_size(rest).and_then(|size| rest.split_at_checked(size)) {
        rest = after;
        if let Ok(batch) = Batch::exact(entry) {
            leader_epoch = leader_epoch.max(batch.leader_epoch());
            out.extend_from_slice(entry);
            continue;
        }
        match Message::first(entry)
            .and_then(|message| convert_stored(&message, leader_epoch, FETCHED_BYTES_MAX))
        {
            Ok(batch) => out.extend(batch),
            Err(_) if out.is_empty() => return bytes,
            Err(_) => break,
        }
    }
    out.into()
}

fn take<'a>(bytes: &mut &'a [u8]) -> Result<Message<'a>, Refusal> {
    let message = Message::first(bytes)?;
    *bytes = bytes.get(message.size..).unwrap_or_default();
    Ok(message)
}

fn each_inner(
    mut bytes: &[u8],
    mut visit: impl FnMut(Message<'_>) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    if bytes.is_empty() {
        return Err(Refusal::Count(0));
    }
    while !bytes.is_empty() {
        visit(take(&mut bytes)?)?;
    }
    Ok(())
}

fn unbuildable(error: BuildError) -> Refusal {
    match error {
        BuildError::TooLarge => too_large(i32::MAX as usize),
        BuildError::Offset { offset, base, .. } => Refusal::OffsetRange { base, last: offset },
        BuildError::Compression(error) => Refusal::Structure(error.into()),
    }
}

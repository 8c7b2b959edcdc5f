//! The records that producers send. Each record's value starts with the record's number, and the rest is derived from
//! that number. Any record that is read back can therefore be identified and compared with what was sent.

use bytes::Bytes;
use platform::Random;
use records::{
    Batch, BatchBuilder, BatchOptions, Codec, Compression, HEADER_SIZE, RecordHeader, TimestampType,
};
use types::{ProducerEpoch, ProducerId};

use crate::model::Sent;

/// Limit for the decompressed size of a batch.
const BYTES_MAX: usize = 16 << 20;

/// Producer id, epoch and first sequence number of a batch.
#[derive(Clone, Copy, Debug)]
pub struct ProducerSequence {
    pub id: i64,
    pub epoch: i16,
    pub base_sequence: i32,
}

impl ProducerSequence {
    /// The placeholder producer id, epoch and sequence that non-idempotent producers use.
    pub const NOT_IDEMPOTENT: ProducerSequence = ProducerSequence { id: -1, epoch: -1, base_sequence: -1 };
}

/// Builds a batch of `count` records. Each value starts with the record's id, `number << 16 | index`.
pub fn batch(
    number: u32,
    count: u32,
    sequence: ProducerSequence,
    timestamp_ms: i64,
    random: &mut Random,
) -> Bytes {
    let compression = match random.below(16) {
        0 => Compression::new(Codec::Gzip),
        1 => Compression::new(Codec::Snappy),
        2 | 3 => Compression::new(Codec::Lz4),
        4 => Compression::new(Codec::Zstd),
        _ => Compression::NONE,
    };
    let mut builder = BatchBuilder::new(BatchOptions {
        compression,
        producer_id: ProducerId(sequence.id),
        producer_epoch: ProducerEpoch(sequence.epoch),
        base_sequence: sequence.base_sequence,
        ..Default::default()
    });
    let longest = if random.one_in(40) { 3000 } else { 120 };
    for index in 0..count {
        let id = u64::from(number) << 16 | u64::from(index);
        let mut value = id.to_be_bytes().to_vec();
        let size = random.below(longest) as usize;
        value.extend((0..size).map(|at| (id as usize).wrapping_mul(31).wrapping_add(at * at) as u8));
        let key = (!random.one_in(8)).then(|| id.to_le_bytes());
        let header = [RecordHeader { key: b"n", value: Some(&value[..8]) }];
        let headers: &[_] = if random.one_in(4) { &header } else { &[] };
        let key = key.as_ref().map(|key| &key[..]);
        let appended = builder.append(timestamp(timestamp_ms, index), key, Some(&value), headers);
        appended.expect("records of a few KiB fit a batch");
    }
    builder.build().expect("a batch with records")
}

/// Recovers the number that identifies a simulated batch from its first record's value.
pub fn number_of(batch: &Batch<'_>) -> Option<u32> {
    let data = batch.data(BYTES_MAX).ok()?;
    let first = batch.records(&data).next()?.ok()?;
    let id = u64::from_be_bytes(first.value?.get(..8)?.try_into().ok()?);
    u32::try_from(id >> 16).ok()
}

/// The timestamps of a batch's records, as the producer set them.
pub fn timestamps(sent: &Sent) -> impl Iterator<Item = i64> + use<> {
    let first = Batch::exact(&sent.bytes).map_or(-1, |batch| batch.base_timestamp());
    (0..sent.count).map(move |index| timestamp(first, index))
}

/// The timestamp of the record at `index` in its batch. Timestamps within a batch are not monotonic.
fn timestamp(first: i64, index: u32) -> i64 {
    first + i64::from(index % 7)
}

/// The sequence number of a batch's first record.
pub fn base_sequence(bytes: &Bytes) -> i32 {
    Batch::exact(bytes).map_or(-1, |batch| batch.base_sequence())
}

/// Returns a copy of the batch with the given producer epoch and base sequence.
pub fn renumbered(bytes: &Bytes, epoch: i16, base_sequence: i32) -> Bytes {
    let mut bytes = bytes.to_vec();
    bytes[51..53].copy_from_slice(&epoch.to_be_bytes());
    bytes[53..57].copy_from_slice(&base_sequence.to_be_bytes());
    // Recompute the CRC, which covers all bytes after the CRC field.
    let crc = records::crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    bytes.into()
}

/// Describes the first difference between the batch that was sent and the batch that was read, or returns `None` if
/// they match. `recompressed` means that the broker may have recompressed the batch, and `append_time` means that the
/// broker has set its timestamps.
pub fn difference(sent: &Bytes, read: &Batch<'_>, recompressed: bool, append_time: bool) -> Option<String> {
    let Ok(sent) = Batch::exact(sent) else { return Some("the sent bytes are no batch".into()) };
    let header = |batch: &Batch<'_>| {
        let times = (!append_time).then(|| (batch.base_timestamp(), batch.max_timestamp()));
        let codec = (!recompressed).then(|| batch.codec_id());
        (
            batch.record_count(),
            batch.producer_id(),
            batch.producer_epoch(),
            batch.base_sequence(),
            batch.is_control(),
            times,
            codec,
        )
    };
    if header(&sent) != header(read) {
        return Some(format!("the header was sent as {:?} and read as {:?}", header(&sent), header(read)));
    }
    if (read.timestamp_type() == TimestampType::LogAppendTime) != append_time {
        return Some(format!("the timestamps are of the type {:?}", read.timestamp_type()));
    }
    if read.verify_crc().is_err() {
        return Some("the CRC is wrong".into());
    }
    if !recompressed {
        let same = sent.bytes().get(HEADER_SIZE..) == read.bytes().get(HEADER_SIZE..);
        return (!same).then(|| "the records differ from those that were sent".into());
    }
    let (Ok(ours), Ok(theirs)) = (sent.data(BYTES_MAX), read.data(BYTES_MAX)) else {
        return Some("the records cannot be decompressed".into());
    };
    for (one, other) in sent.records(&ours).zip(read.records(&theirs)) {
        let (Ok(one), Ok(other)) = (one, other) else { return Some("a record cannot be decoded".into()) };
        let headers = one.headers.iter().eq(other.headers.iter());
        let same_time = append_time || one.timestamp == other.timestamp;
        if one.key != other.key || one.value != other.value || !headers || !same_time {
            return Some(format!("record {} differs from the one that was sent", one.offset));
        }
    }
    None
}

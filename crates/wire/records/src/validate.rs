//! Validates the records that a client has produced to one partition. Kafka 4 spreads the same checks over its request
//! validation, its log and LogValidator.
//!
//! Validation reads the following parts of a batch:
//! - The checksum is always verified, in a single hardware-accelerated pass.
//! - Uncompressed records are scanned once, reading their lengths and skipping their keys and values. The scan detects
//!   missing keys, and malformed records, which would stop every consumer of the partition. It also finds the largest
//!   timestamp, because Kafka corrects that field of the header if it is wrong.
//! - Compressed records get the same checks, as in Kafka. They are decompressed piece by piece and never held in memory
//!   as a whole. Checking only the header is not enough, because the client's checksum only detects damage in transit.
//!   A batch that cannot be decompressed, or that contains malformed records, would be acknowledged and then block all
//!   consumers of its partition. `Rules::trust_compressed` skips decompression when no rule depends on the records.
//!   That is the case if the topic is not compacted (which requires keys), the batch needs no conversion, and there is
//!   no limit on the size of a record or on the oldest timestamp (the newest timestamp is in the header).
//!
//! If the records' offsets are not 0, 1, 2..., they are renumbered (see `Validated::rebuild`). Kafka 4.3 also tries to
//! renumber them, but gets it wrong: it stores an uncompressed batch with offsets that do not match its index, and
//! rejects a compressed batch with UNKNOWN_SERVER_ERROR.

use types::{LeaderEpoch, Offset};

use crate::batch::{Batch, Batches};
use crate::compression::{Codec, CompressionError, check_snappy_versions};
use crate::header::{NO_TIMESTAMP, TimestampType};
use crate::refusal::{LimitedRefusal, RecordClass, RecordFault, RecordRefusal, Refusal};
use crate::walk::{RecordSource, RecordSummary, SliceSource, StreamSource};
use crate::{BatchError, PatchedHeader, RecordError};

/// The first version of the Produce request that can contain zstd.
const ZSTD_FROM: i16 = 7;

/// The rules for produced records. They come from the topic's configs and from the request.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// The version of the produce request.
    pub api_version: i16,
    pub now_ms: i64,
    /// `message.timestamp.type`
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`
    pub timestamp_after_max_ms: i64,
    /// `cleanup.policy` contains `compact`: every record needs a key.
    pub compacted: bool,
    /// `max.message.bytes`
    pub batch_bytes_max: usize,
    /// The codec that `compression.type` names, or `None` if that config is set to `producer`.
    pub codec: Option<Codec>,
    /// The maximum allowed decompressed size of a batch.
    pub decompressed_bytes_max: usize,
    /// Whether to trust a compressed batch's header and skip decompression when no rule needs to inspect the records.
    pub trust_compressed: bool,
}

impl Default for Rules {
    /// Kafka's default settings, with the current time set to 0.
    fn default() -> Self {
        Rules {
            api_version: 13,
            now_ms: 0,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: 3_600_000,
            compacted: false,
            batch_bytes_max: 1_048_588,
            codec: None,
            decompressed_bytes_max: 1 << 30,
            trust_compressed: false,
        }
    }
}

/// A batch that can be appended.
#[derive(Clone, Copy, Debug)]
pub struct Validated<'a> {
    pub batch: Batch<'a>,
    pub timestamp_type: TimestampType,
    /// The largest timestamp that the stored batch will have.
    pub max_timestamp: i64,
    /// Whether the batch must be re-encoded with the `rebuild` function, to change its codec or renumber its offsets.
    pub rebuild: bool,
}

impl Validated<'_> {
    /// Returns the patched header to write in front of the unchanged payload. Do not use it if `rebuild` is set.
    #[inline]
    pub fn header(&self, base_offset: Offset, leader_epoch: LeaderEpoch) -> PatchedHeader {
        let mut header = PatchedHeader::new(self.batch.header());
        header.set_base_offset(base_offset);
        header.set_leader_epoch(leader_epoch);
        header.set_timestamps(self.timestamp_type, self.max_timestamp);
        header
    }
}

/// Validates the batch that a client has produced to one partition. As in Kafka, a trailing incomplete batch is
/// ignored.
pub fn validate<'a>(bytes: &'a [u8], rules: &Rules) -> Result<Validated<'a>, Refusal> {
    validate_limited(bytes, rules, None).map_err(|refusal| match refusal {
        LimitedRefusal::Batch(refusal) => refusal,
        LimitedRefusal::RecordTooLarge { .. } => unreachable!("records have no limit"),
    })
}

/// Like `validate`, with `max.decompressed.message.bytes` as `record_bytes_max`. As in Kafka, it limits each record of
/// a compressed batch, and no other records.
pub fn validate_limited<'a>(
    bytes: &'a [u8],
    rules: &Rules,
    record_bytes_max: Option<u32>,
) -> Result<Validated<'a>, LimitedRefusal> {
    let batch = single_batch(bytes, rules)?;
    check_header(&batch, rules)?;
    let codec = batch.codec().ok_or(Refusal::UnknownCodec(batch.codec_id()))?;
    let convert = rules.codec.is_some_and(|target| target != codec);
    let checker = RecordChecker::new(&batch, rules, convert);
    let checked = match codec {
        Codec::None => checker.check(&mut SliceSource::new(batch.payload())),
        _ if !convert && record_bytes_max.is_none() && header_suffices(&batch, rules) => {
            Ok(CheckedRecords { max_timestamp: batch.max_timestamp(), renumber: false, refused: Vec::new() })
        }
        _ => {
            let decompressor = batch.decompressor(rules.decompressed_bytes_max);
            let mut source = StreamSource::new(decompressor.map_err(|error| refuse(error, rules))?);
            source.record_bytes_max = record_bytes_max.map_or(u64::MAX, u64::from);
            let checked = checker.check(&mut source);
            if let Some(size) = source.oversized {
                return Err(LimitedRefusal::RecordTooLarge { size, max: source.record_bytes_max });
            }
            checked
        }
    };
    let checked = checked.map_err(|error| refuse(error, rules))?;
    if codec == Codec::Snappy {
        check_snappy_versions(batch.payload()).map_err(|error| refuse(error.into(), rules))?;
    }
    if !checked.refused.is_empty() {
        return Err(Refusal::Records(checked.refused).into());
    }
    let max_timestamp = match rules.timestamp_type {
        TimestampType::CreateTime => checked.max_timestamp,
        TimestampType::LogAppendTime => rules.now_ms,
    };
    let rebuild = convert || checked.renumber;
    Ok(Validated { batch, timestamp_type: rules.timestamp_type, max_timestamp, rebuild })
}

fn refuse(error: RecordError, rules: &Rules) -> Refusal {
    match error {
        RecordError::Compression(CompressionError::TooLarge(_)) => {
            Refusal::TooLarge { size: rules.decompressed_bytes_max + 1, max: rules.decompressed_bytes_max }
        }
        error => Refusal::Structure(error),
    }
}

fn single_batch<'a>(bytes: &'a [u8], rules: &Rules) -> Result<Batch<'a>, Refusal> {
    let mut batches = Batches::new(bytes);
    let refused = |error| match error {
        BatchError::OldMagic(magic) => Refusal::OldMagic(magic),
        error => Refusal::Corrupt(error),
    };
    let batch = batches.next().ok_or(Refusal::NoBatch)?.map_err(refused)?;
    if rules.api_version < ZSTD_FROM && batch.codec() == Some(Codec::Zstd) {
        return Err(Refusal::ZstdNotAllowed);
    }
    match batches.next() {
        None => Ok(batch),
        Some(Ok(_) | Err(BatchError::OldMagic(_))) => Err(Refusal::SeveralBatches),
        Some(Err(error)) => Err(Refusal::Corrupt(error)),
    }
}

fn check_header(batch: &Batch<'_>, rules: &Rules) -> Result<(), Refusal> {
    let (base, last, count) = (batch.base_offset().0, batch.last_offset().0, batch.record_count());
    if base != 0 {
        return Err(Refusal::BaseOffset(base));
    }
    let (size, max) = (batch.size(), rules.batch_bytes_max);
    if size > max {
        return Err(Refusal::TooLarge { size, max });
    }
    batch.verify_crc().map_err(Refusal::Corrupt)?;
    if last < 0 {
        return Err(Refusal::OffsetRange { base, last });
    }
    if count <= 0 {
        return Err(Refusal::Count(count));
    }
    if last + 1 != i64::from(count) {
        return Err(Refusal::OffsetRangeAndCount { base, last, count });
    }
    if batch.is_control() {
        return Err(Refusal::Control);
    }
    if batch.has_producer_id() && batch.base_sequence() < 0 {
        let (sequence, producer_id) = (batch.base_sequence(), batch.producer_id().0);
        return Err(Refusal::Sequence { sequence, producer_id });
    }
    Ok(())
}

fn header_suffices(batch: &Batch<'_>, rules: &Rules) -> bool {
    let newest = batch.max_timestamp();
    // Some clients leave this field unset, and retention and the time index need it.
    let in_time = newest != NO_TIMESTAMP && !out_of_range(newest, rules);
    rules.trust_compressed
        && !rules.compacted
        && batch.timestamp_type() == TimestampType::CreateTime
        && (rules.timestamp_type == TimestampType::LogAppendTime
            || in_time && rules.timestamp_before_max_ms == i64::MAX)
}

struct CheckedRecords {
    max_timestamp: i64,
    renumber: bool,
    refused: Vec<RecordRefusal>,
}

/// Checks the records of one batch.
struct RecordChecker<'a> {
    rules: &'a Rules,
    record_count: i32,
    base_timestamp: i64,
    append_time: Option<i64>,
    class: RecordClass,
}

impl<'a> RecordChecker<'a> {
    fn new(batch: &Batch<'_>, rules: &'a Rules, convert: bool) -> RecordChecker<'a> {
        let append_time = batch.timestamp_type() == TimestampType::LogAppendTime;
        let partial = batch.is_compressed() && !convert;
        RecordChecker {
            rules,
            record_count: batch.record_count(),
            base_timestamp: batch.base_timestamp(),
            append_time: append_time.then(|| batch.max_timestamp()),
            class: if partial { RecordClass::Partial } else { RecordClass::Default },
        }
    }

    fn check<S: RecordSource>(&self, source: &mut S) -> Result<CheckedRecords, RecordError> {
        let (mut max_timestamp, mut renumber, mut refused) = (NO_TIMESTAMP, false, Vec::new());
        for index in 0..self.record_count {
            let record = source.walk_record()?;
            let created = self.base_timestamp.wrapping_add(record.timestamp_delta);
            let timestamp = self.append_time.unwrap_or(created);
            if self.is_suspicious(&record, timestamp) {
                let fault = self.find_fault(&record, timestamp);
                refused.extend(fault.map(|fault| RecordRefusal { index, fault }));
            }
            max_timestamp = max_timestamp.max(timestamp);
            renumber |= record.offset_delta != index;
        }
        source.finish()?;
        Ok(CheckedRecords { max_timestamp, renumber, refused })
    }

    /// A cheap pre-check that returns true if the record needs the full check in `find_fault`. Few records do.
    #[inline]
    fn is_suspicious(&self, record: &RecordSummary, timestamp: i64) -> bool {
        record.key_length < 0 && self.rules.compacted
            || self.append_time.is_some()
            || out_of_range(timestamp, self.rules)
    }

    #[cold]
    fn find_fault(&self, record: &RecordSummary, timestamp: i64) -> Option<RecordFault> {
        let rules = self.rules;
        let offset = i64::from(record.offset_delta);
        if rules.compacted && record.key_length < 0 {
            return Some(RecordFault::NoKey);
        }
        // As in Kafka, if the topic uses CreateTime and the record has a timestamp, the only check is that the
        // timestamp is in the allowed range. In all other cases, the record is refused if its batch has the timestamp
        // type LogAppendTime.
        if rules.timestamp_type == TimestampType::CreateTime && timestamp != NO_TIMESTAMP {
            let earliest = rules.now_ms.wrapping_sub(rules.timestamp_before_max_ms);
            let latest = rules.now_ms.wrapping_add(rules.timestamp_after_max_ms);
            let fault = RecordFault::Timestamp { timestamp, offset, earliest, latest };
            return out_of_range(timestamp, rules).then_some(fault);
        }
        let (class, RecordSummary { key_length, value_length, .. }) = (self.class, *record);
        let fault = RecordFault::LogAppendTime { class, timestamp, offset, key_length, value_length };
        self.append_time.is_some().then_some(fault)
    }
}

fn out_of_range(timestamp: i64, rules: &Rules) -> bool {
    let age = rules.now_ms.wrapping_sub(timestamp);
    age > rules.timestamp_before_max_ms || age.wrapping_neg() > rules.timestamp_after_max_ms
}

//! The 61-byte header of a v2 batch, read in place. A `Header` can only be created from bytes with a valid length and
//! magic, but the buffer does not have to contain the rest of the batch.

use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use crate::BatchError;
use crate::compression::Codec;

/// Size of the header: the records begin after it.
pub const HEADER_SIZE: usize = 61;
/// The combined size of the base offset and length fields. `batch_length` includes neither.
pub const LOG_OVERHEAD: usize = 12;
pub const MAGIC: i8 = 2;
/// An unknown timestamp.
pub const NO_TIMESTAMP: i64 = -1;
/// The sequence number of a batch without a producer id, and of control batches.
pub const NO_SEQUENCE: i32 = -1;

/// The minimum number of bytes after the length field in the legacy message formats (v0 and v1).
const OLD_RECORD_OVERHEAD: i32 = 14;

pub(crate) mod at {
    pub const BASE_OFFSET: usize = 0;
    pub const LENGTH: usize = 8;
    pub const LEADER_EPOCH: usize = 12;
    pub const MAGIC: usize = 16;
    pub const CRC: usize = 17;
    pub const ATTRIBUTES: usize = 21;
    pub const LAST_OFFSET_DELTA: usize = 23;
    pub const BASE_TIMESTAMP: usize = 27;
    pub const MAX_TIMESTAMP: usize = 35;
    pub const PRODUCER_ID: usize = 43;
    pub const PRODUCER_EPOCH: usize = 51;
    pub const BASE_SEQUENCE: usize = 53;
    pub const COUNT: usize = 57;
}

pub(crate) mod bit {
    pub const CODEC: i16 = 0x07;
    pub const LOG_APPEND_TIME: i16 = 0x08;
    pub const TRANSACTIONAL: i16 = 0x10;
    pub const CONTROL: i16 = 0x20;
    pub const DELETE_HORIZON: i16 = 0x40;
}

/// Who set a batch's timestamps: the producer or the broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimestampType {
    #[default]
    CreateTime,
    LogAppendTime,
}

/// The header of a batch, borrowed from a buffer.
#[derive(Clone, Copy)]
pub struct Header<'a> {
    pub(crate) bytes: &'a [u8; HEADER_SIZE],
}

impl<'a> Header<'a> {
    /// The header at the start of `buffer`, or `None` if the buffer ends before the header does.
    pub fn parse(buffer: &'a [u8]) -> Result<Option<Header<'a>>, BatchError> {
        let Some(length) = buffer.get(at::LENGTH..).and_then(|rest| rest.first_chunk()) else {
            return Ok(None);
        };
        let length = i32::from_be_bytes(*length);
        if length < OLD_RECORD_OVERHEAD {
            return Err(BatchError::Length(length));
        }
        let Some(&magic) = buffer.get(at::MAGIC) else { return Ok(None) };
        match magic as i8 {
            MAGIC => {}
            old @ (0 | 1) => return Err(BatchError::OldMagic(old)),
            other => return Err(BatchError::Magic(other)),
        }
        if (length as usize) + LOG_OVERHEAD < HEADER_SIZE {
            return Err(BatchError::TooSmall(length as usize + LOG_OVERHEAD));
        }
        Ok(buffer.first_chunk().map(|bytes| Header { bytes }))
    }

    #[inline]
    fn array<const N: usize>(&self, at: usize) -> [u8; N] {
        // `at` is always one of this module's constants, so the field is always within the header. The fallback to a
        // default value is only there to avoid a panic path.
        self.bytes.get(at..).and_then(|rest| rest.first_chunk()).copied().unwrap_or([0; N])
    }

    #[inline]
    fn i16(&self, at: usize) -> i16 {
        i16::from_be_bytes(self.array(at))
    }

    #[inline]
    fn i32(&self, at: usize) -> i32 {
        i32::from_be_bytes(self.array(at))
    }

    #[inline]
    fn i64(&self, at: usize) -> i64 {
        i64::from_be_bytes(self.array(at))
    }

    pub fn bytes(&self) -> &'a [u8; HEADER_SIZE] {
        self.bytes
    }

    #[inline]
    pub fn base_offset(&self) -> Offset {
        Offset(self.i64(at::BASE_OFFSET))
    }

    /// The length field: the number of bytes after it.
    #[inline]
    pub fn batch_length(&self) -> i32 {
        self.i32(at::LENGTH)
    }

    /// The size of the whole batch in bytes. It is never less than `HEADER_SIZE`.
    #[inline]
    pub fn size(&self) -> usize {
        self.batch_length() as usize + LOG_OVERHEAD
    }

    #[inline]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.i32(at::LEADER_EPOCH))
    }

    pub fn magic(&self) -> i8 {
        i8::from_be_bytes(self.array(at::MAGIC))
    }

    /// The stored checksum. It covers everything from the attributes on.
    pub fn crc(&self) -> u32 {
        self.i32(at::CRC) as u32
    }

    #[inline]
    pub fn attributes(&self) -> i16 {
        self.i16(at::ATTRIBUTES)
    }

    /// The batch's compression codec, or `None` if its attributes hold an unknown codec id.
    pub fn codec(&self) -> Option<Codec> {
        Codec::from_id((self.attributes() & bit::CODEC) as u8)
    }

    pub fn codec_id(&self) -> u8 {
        (self.attributes() & bit::CODEC) as u8
    }

    pub fn is_compressed(&self) -> bool {
        self.codec_id() != 0
    }

    #[inline]
    pub fn timestamp_type(&self) -> TimestampType {
        match self.attributes() & bit::LOG_APPEND_TIME {
            0 => TimestampType::CreateTime,
            _ => TimestampType::LogAppendTime,
        }
    }

    #[inline]
    pub fn is_transactional(&self) -> bool {
        self.attributes() & bit::TRANSACTIONAL != 0
    }

    #[inline]
    pub fn is_control(&self) -> bool {
        self.attributes() & bit::CONTROL != 0
    }

    #[inline]
    pub fn last_offset_delta(&self) -> i32 {
        self.i32(at::LAST_OFFSET_DELTA)
    }

    #[inline]
    pub fn last_offset(&self) -> Offset {
        Offset(self.base_offset().0.wrapping_add(self.last_offset_delta().into()))
    }

    #[inline]
    pub fn next_offset(&self) -> Offset {
        Offset(self.last_offset().0.wrapping_add(1))
    }

    /// The timestamp that the records' timestamp deltas are relative to. If the batch has a delete horizon, this field
    /// holds the delete horizon.
    #[inline]
    pub fn base_timestamp(&self) -> i64 {
        self.i64(at::BASE_TIMESTAMP)
    }

    #[inline]
    pub fn max_timestamp(&self) -> i64 {
        self.i64(at::MAX_TIMESTAMP)
    }

    /// The time from which tombstones and markers of this batch may be removed. Compaction sets it.
    pub fn delete_horizon_ms(&self) -> Option<i64> {
        (self.attributes() & bit::DELETE_HORIZON != 0).then(|| self.base_timestamp())
    }

    #[inline]
    pub fn producer_id(&self) -> ProducerId {
        ProducerId(self.i64(at::PRODUCER_ID))
    }

    #[inline]
    pub fn has_producer_id(&self) -> bool {
        self.producer_id().0 > ProducerId::NONE.0
    }

    #[inline]
    pub fn producer_epoch(&self) -> ProducerEpoch {
        ProducerEpoch(self.i16(at::PRODUCER_EPOCH))
    }

    #[inline]
    pub fn base_sequence(&self) -> i32 {
        self.i32(at::BASE_SEQUENCE)
    }

    /// The sequence number of the last record. Sequence numbers wrap from 2147483647 to 0.
    pub fn last_sequence(&self) -> i32 {
        match self.base_sequence() {
            NO_SEQUENCE => NO_SEQUENCE,
            base => base.wrapping_add(self.last_offset_delta()) & i32::MAX,
        }
    }

    /// The number of records. After compaction, it can be smaller than the number of offsets that the batch spans.
    pub fn record_count(&self) -> i32 {
        self.i32(at::COUNT)
    }
}

impl std::fmt::Debug for Header<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Header")
            .field("base_offset", &self.base_offset())
            .field("last_offset", &self.last_offset())
            .field("size", &self.size())
            .field("leader_epoch", &self.leader_epoch())
            .field("attributes", &self.attributes())
            .field("producer_id", &self.producer_id())
            .field("base_sequence", &self.base_sequence())
            .field("record_count", &self.record_count())
            .finish()
    }
}

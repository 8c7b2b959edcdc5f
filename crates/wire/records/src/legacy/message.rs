//! One entry of a message set:
//!
//! ```text
//! offset: i64, size: i32, crc: u32, magic: i8, attributes: i8, timestamp: i64 (format 1 only), key, value
//! ```
//!
//! The key and the value have an `i32` length, which is -1 for null. The value of a compressed message, a *wrapper*, is a
//! set of uncompressed messages.

use std::borrow::Cow;

use crc_fast::CrcAlgorithm::Crc32IsoHdlc;
use types::Offset;

use crate::compression::{CompressionError, decompress, repair_lz4_header};
use crate::header::{at, bit};
use crate::walk::SliceSource;
use crate::{BatchError, Codec, LOG_OVERHEAD, NO_TIMESTAMP, Record, RecordError, RecordHeaders, Refusal};

/// The size of a message of format 0 without its key and value.
const OVERHEAD: usize = 26;

/// A message whose checksum is right.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Message<'a> {
    /// In a log, a wrapper has the offset of its last message.
    pub record: Record<'a>,
    pub magic: i8,
    pub codec: Codec,
    pub has_append_time: bool,
    pub crc: u32,
    /// The encoded size, with the offset and size fields.
    pub size: usize,
}

/// Whether the bytes begin with a message of format 0 or 1, which may be incomplete or damaged.
#[inline]
pub fn is_legacy(bytes: &[u8]) -> bool {
    matches!(bytes.get(at::MAGIC), Some(0 | 1))
}

/// The size that the first message claims to have.
pub fn message_size(bytes: &[u8]) -> Option<usize> {
    let length = bytes.get(at::LENGTH..)?.first_chunk()?;
    Some((u32::from_be_bytes(*length) as usize).saturating_add(LOG_OVERHEAD))
}

impl<'a> Message<'a> {
    /// Reads the first message. Fails if it is incomplete.
    pub fn first(bytes: &'a [u8]) -> Result<Message<'a>, Refusal> {
        let declared = message_size(bytes).unwrap_or(OVERHEAD);
        if declared < OVERHEAD {
            return Err(Refusal::Corrupt(BatchError::Length((declared - LOG_OVERHEAD) as i32)));
        }
        let incomplete = Refusal::Corrupt(BatchError::Trailing { declared, given: bytes.len() });
        let source = &mut SliceSource::new(bytes.get(..declared).ok_or(incomplete)?);
        let offset = Offset(i64::from_be_bytes(array(source)?));
        array::<4>(source)?;
        let crc = u32::from_be_bytes(array(source)?);
        let computed = checksum(source.rest());
        let [magic, attributes] = array(source)?.map(u8::cast_signed);
        if !is_legacy(bytes) {
            return Err(Refusal::Corrupt(BatchError::Magic(magic)));
        }
        if computed != crc {
            return Err(Refusal::Corrupt(BatchError::Crc { stored: crc, computed }));
        }
        let codec_id = (i16::from(attributes) & bit::CODEC) as u8;
        let codec = Codec::from_id(codec_id).ok_or(Refusal::UnknownCodec(codec_id))?;
        let has_append_time = magic == 1 && i16::from(attributes) & bit::LOG_APPEND_TIME != 0;
        let timestamp = if magic == 1 { i64::from_be_bytes(array(source)?) } else { NO_TIMESTAMP };
        let key = nullable(source)?;
        let value = nullable(source)?;
        if !source.rest().is_empty() {
            return Err(Refusal::Structure(RecordError::Structure));
        }
        let record = Record { offset, timestamp, key, value, headers: RecordHeaders::default() };
        Ok(Message { record, magic, codec, has_append_time, crc, size: declared })
    }

    /// The message set in a wrapper.
    pub(super) fn decompress(&self, bytes_max: usize) -> Result<Vec<u8>, Refusal> {
        let value = self.record.value.unwrap_or_default();
        let input = match self.codec {
            Codec::Zstd => return Err(Refusal::ZstdNotAllowed),
            Codec::Lz4 if self.magic == 0 => Cow::Owned(repair_lz4_header(value)),
            _ => Cow::Borrowed(value),
        };
        decompress(self.codec, &input, bytes_max).map_err(|error| refusal(error.into()))
    }
}

pub(super) fn refusal(error: RecordError) -> Refusal {
    match error {
        RecordError::Compression(CompressionError::TooLarge(max)) => too_large(max),
        error => Refusal::Structure(error),
    }
}

pub(super) fn too_large(max: usize) -> Refusal {
    Refusal::TooLarge { size: max.saturating_add(1), max }
}

pub(super) fn encoded_size(record: &Record<'_>, magic: i8) -> usize {
    let timestamp = if magic == 1 { size_of::<i64>() } else { 0 };
    OVERHEAD + timestamp + record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len)
}

/// Appends the record as an uncompressed message, which has no headers.
pub(super) fn encode(record: &Record<'_>, magic: i8, has_append_time: bool, out: &mut Vec<u8>) {
    out.extend(record.offset.0.to_be_bytes());
    out.extend(((encoded_size(record, magic) - LOG_OVERHEAD) as i32).to_be_bytes());
    let crc_at = out.len();
    let attributes = if has_append_time && magic == 1 { bit::LOG_APPEND_TIME as u8 } else { 0 };
    out.extend([0, 0, 0, 0, magic.cast_unsigned(), attributes]);
    if magic == 1 {
        out.extend(record.timestamp.to_be_bytes());
    }
    for field in [record.key, record.value] {
        out.extend(field.map_or(-1, |bytes| bytes.len() as i32).to_be_bytes());
        out.extend_from_slice(field.unwrap_or_default());
    }
    if let Some((crc, content)) = out.get_mut(crc_at..).and_then(<[u8]>::split_first_chunk_mut) {
        *crc = checksum(content).to_be_bytes();
    }
}

fn checksum(bytes: &[u8]) -> u32 {
    crc_fast::checksum(Crc32IsoHdlc, bytes) as u32
}

fn array<const N: usize>(source: &mut SliceSource<'_>) -> Result<[u8; N], Refusal> {
    let bytes = source.take(N).map_err(Refusal::Structure)?;
    bytes.try_into().map_err(|_| Refusal::Structure(RecordError::Structure))
}

fn nullable<'a>(source: &mut SliceSource<'a>) -> Result<Option<&'a [u8]>, Refusal> {
    let Ok(length) = usize::try_from(i32::from_be_bytes(array(source)?)) else { return Ok(None) };
    source.take(length).map(Some).map_err(Refusal::Structure)
}

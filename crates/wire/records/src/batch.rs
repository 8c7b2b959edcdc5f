//! Whole batches, read in place from a buffer.

use std::borrow::Cow;
use std::ops::Deref;

use types::Offset;

use crate::compression::{CompressionError, Decompressor, decompress};
use crate::header::{HEADER_SIZE, Header, TimestampType, at};
use crate::walk::{RecordSource, SliceSource, StreamSource};
use crate::{BatchError, RecordError, Records, crc32c};

/// One complete batch: its header and its encoded records.
#[derive(Clone, Copy, Debug)]
pub struct Batch<'a> {
    header: Header<'a>,
    bytes: &'a [u8],
}

impl<'a> Batch<'a> {
    /// The first batch of `buffer`, or `None` if the buffer ends before the batch does.
    pub fn first(buffer: &'a [u8]) -> Result<Option<Batch<'a>>, BatchError> {
        let Some(header) = Header::parse(buffer)? else { return Ok(None) };
        Ok(buffer.get(..header.size()).map(|bytes| Batch { header, bytes }))
    }

    /// Parses `buffer` as exactly one batch. Fails if the batch is incomplete or is followed by more bytes.
    pub fn exact(buffer: &'a [u8]) -> Result<Batch<'a>, BatchError> {
        match Batch::first(buffer)? {
            Some(batch) if batch.bytes.len() == buffer.len() => Ok(batch),
            Some(batch) => Err(BatchError::Trailing { declared: batch.bytes.len(), given: buffer.len() }),
            None => Err(BatchError::TooSmall(buffer.len())),
        }
    }

    pub fn header(&self) -> Header<'a> {
        self.header
    }

    /// The header and the records, as they are stored.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// The records as they are stored, compressed or not.
    pub fn payload(&self) -> &'a [u8] {
        self.bytes.get(HEADER_SIZE..).unwrap_or_default()
    }

    pub fn computed_crc(&self) -> u32 {
        crc32c(self.bytes.get(at::ATTRIBUTES..).unwrap_or_default())
    }

    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let (stored, computed) = (self.crc(), self.computed_crc());
        if stored == computed { Ok(()) } else { Err(BatchError::Crc { stored, computed }) }
    }

    /// Returns the uncompressed record bytes. They are borrowed if the batch is not compressed. Otherwise they are
    /// decompressed, with `bytes_max` as the size limit.
    pub fn data(&self, bytes_max: usize) -> Result<Cow<'a, [u8]>, RecordError> {
        match self.is_compressed() {
            false => Ok(Cow::Borrowed(self.payload())),
            true => Ok(Cow::Owned(decompress(self.known_codec()?, self.payload(), bytes_max)?)),
        }
    }

    /// Iterates over the records. `data` must be what `Batch::data` returned for this batch.
    pub fn records<'d>(&self, data: &'d [u8]) -> Records<'d> {
        Records::new(self.header, data)
    }

    /// The offset and the timestamp of the first record for which `fits` returns true. A compressed batch is
    /// decompressed piece by piece, and only up to that record.
    pub fn find_record(
        &self,
        bytes_max: usize,
        fits: impl Fn(Offset, i64) -> bool,
    ) -> Result<Option<(Offset, i64)>, RecordError> {
        match self.is_compressed() {
            false => self.find_in(SliceSource::new(self.payload()), fits),
            true => self.find_in(StreamSource::new(self.decompressor(bytes_max)?), fits),
        }
    }

    fn find_in(
        &self,
        mut source: impl RecordSource,
        fits: impl Fn(Offset, i64) -> bool,
    ) -> Result<Option<(Offset, i64)>, RecordError> {
        if self.record_count() < 0 {
            return Err(RecordError::Count(self.record_count()));
        }
        for _ in 0..self.record_count() {
            let record = source.walk_record()?;
            let offset = Offset(self.base_offset().0.wrapping_add(record.offset_delta.into()));
            let timestamp = match self.timestamp_type() {
                TimestampType::CreateTime => self.base_timestamp().wrapping_add(record.timestamp_delta),
                TimestampType::LogAppendTime => self.max_timestamp(),
            };
            if fits(offset, timestamp) {
                return Ok(Some((offset, timestamp)));
            }
        }
        source.finish().map(|()| None)
    }

    pub(crate) fn decompressor(&self, bytes_max: usize) -> Result<Decompressor<'a>, RecordError> {
        Ok(Decompressor::new(self.known_codec()?, self.payload(), bytes_max)?)
    }

    fn known_codec(&self) -> Result<crate::Codec, CompressionError> {
        self.codec().ok_or(CompressionError::Unknown(self.codec_id()))
    }
}

impl<'a> Deref for Batch<'a> {
    type Target = Header<'a>;

    fn deref(&self) -> &Header<'a> {
        &self.header
    }
}

/// Iterates over the batches in a buffer. A fetch response may end with a partial batch. Iteration then stops before
/// that batch, and `consumed` returns its position. Iteration also stops after an error.
#[derive(Clone, Debug)]
pub struct Batches<'a> {
    buffer: &'a [u8],
    consumed: usize,
    failed: bool,
}

impl<'a> Batches<'a> {
    pub fn new(buffer: &'a [u8]) -> Batches<'a> {
        Batches { buffer, consumed: 0, failed: false }
    }

    /// Size of the batches returned so far.
    pub fn consumed(&self) -> usize {
        self.consumed
    }

    /// The bytes after the batches returned so far.
    pub fn rest(&self) -> &'a [u8] {
        self.buffer.get(self.consumed..).unwrap_or_default()
    }
}

impl<'a> Iterator for Batches<'a> {
    type Item = Result<Batch<'a>, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.failed {
            return None;
        }
        match Batch::first(self.rest()) {
            Ok(Some(batch)) => {
                self.consumed += batch.bytes.len();
                Some(Ok(batch))
            }
            Ok(None) => None,
            Err(error) => {
                self.failed = true;
                Some(Err(error))
            }
        }
    }
}

//! Parses the structure of encoded records in one pass, skipping their keys and values. Compressed records are parsed
//! as they are decompressed, so that a whole batch is never held in memory uncompressed.

use crate::RecordError;
use crate::compression::Decompressor;
use crate::varint::ByteSource;

/// A source of encoded records: either a slice or a stream that is being decompressed.
pub trait RecordSource: ByteSource<Error = RecordError> {
    /// Reads one record and checks that its field lengths add up to its declared size.
    fn walk_record(&mut self) -> Result<RecordSummary, RecordError>;
    fn skip(&mut self, count: u64) -> Result<(), RecordError>;
    /// Fails if there are unread bytes.
    fn finish(&mut self) -> Result<(), RecordError>;
}

/// Uncompressed records.
#[derive(Clone)]
pub struct SliceSource<'a> {
    rest: &'a [u8],
}

impl<'a> SliceSource<'a> {
    pub fn new(bytes: &'a [u8]) -> SliceSource<'a> {
        SliceSource { rest: bytes }
    }

    #[inline]
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], RecordError> {
        let (taken, rest) =
            self.rest.split_at_checked(count).ok_or(RecordError::Truncated { expected: count as i64 })?;
        self.rest = rest;
        Ok(taken)
    }

    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }
}

/// The general parser, used for records that `read_plain_record` cannot handle. Returns the record's summary and the
/// bytes after the record.
#[cold]
#[inline(never)]
fn read_any_record(bytes: &[u8]) -> Result<(RecordSummary, &[u8]), RecordError> {
    let mut source = SliceSource::new(bytes);
    let size = record_size(&mut source)?;
    let mut body = SliceSource::new(source.take(size as usize)?);
    let summary = walk_body(&mut body)?;
    check_size(size, size - body.rest.len() as u64)?;
    Ok((summary, source.rest))
}

/// The fast path for a typical record: one that is valid, has no headers, and has no varint longer than three bytes.
/// Returns the record and the bytes after it, or `None` for any other record. The varints are decoded from eight-byte
/// words, so a record needs only three bounds checks. For the same reason, a tiny record at the end of a batch also
/// gives `None`: there is no whole word left to read.
#[inline(always)]
fn read_plain_record(bytes: &[u8]) -> Option<(RecordSummary, &[u8])> {
    let head = read_word(bytes)?;
    let (size, used) = decode_short(head)?;
    let (record, rest) = bytes.split_at_checked(used + decode_length(size)?)?;
    // Skip the record's attributes byte, which is unused.
    let mut at = used + 1;
    let (timestamp_delta, used) = decode_short(head >> (8 * at))?;
    at += used;
    let middle = read_word(bytes.get(at..)?)?;
    let (offset_delta, used) = decode_short(middle)?;
    let (key, key_used) = decode_short(middle >> (8 * used))?;
    at += used + key_used;
    let (key_length, (value, used)) = match (key, key_used) {
        // A null key is accepted here only in its one-byte encoding. With a longer encoding, the value length that
        // follows might not fit into the same word.
        (NULL, 1) => (-1, decode_short(middle >> (8 * (used + key_used)))?),
        (key, _) => {
            let key = decode_length(key)?;
            at += key;
            (key as i32, decode_short(read_word(bytes.get(at..)?)?)?)
        }
    };
    at += used;
    let value_length = match value {
        NULL => -1,
        value => {
            let value = decode_length(value)?;
            at += value;
            value as i32
        }
    };
    // This fast path handles only records without headers: exactly one byte must remain, holding a header count of 0.
    if at + 1 != record.len() || record.last() != Some(&0) {
        return None;
    }
    let timestamp_delta = i64::from(decode_signed(timestamp_delta));
    Some((
        RecordSummary {
            timestamp_delta,
            offset_delta: decode_signed(offset_delta),
            key_length,
            value_length,
        },
        rest,
    ))
}

/// The zigzag encoding of the length -1, which means null.
const NULL: u32 = 1;

#[inline(always)]
fn read_word(bytes: &[u8]) -> Option<u64> {
    bytes.first_chunk().map(|word| u64::from_le_bytes(*word))
}

/// Decodes the varint at the start of `word`. Returns its value, still zigzag-encoded, and its size in bytes. `None` if
/// it is longer than three bytes.
#[inline(always)]
fn decode_short(word: u64) -> Option<(u32, usize)> {
    let word = word as u32;
    if word & 0x80 == 0 {
        Some((word & 0x7f, 1))
    } else if word & 0x8000 == 0 {
        Some((word & 0x7f | word >> 1 & 0x3f80, 2))
    } else if word & 0x80_0000 == 0 {
        Some((word & 0x7f | word >> 1 & 0x3f80 | word >> 2 & 0x1f_c000, 3))
    } else {
        None
    }
}

/// Decodes a zigzag-encoded length. Returns `None` if it is negative.
#[inline(always)]
fn decode_length(zigzag: u32) -> Option<usize> {
    (zigzag & 1 == 0).then_some((zigzag >> 1) as usize)
}

#[inline(always)]
fn decode_signed(zigzag: u32) -> i32 {
    (zigzag >> 1) as i32 ^ -((zigzag & 1) as i32)
}

impl ByteSource for SliceSource<'_> {
    type Error = RecordError;

    #[inline]
    fn byte(&mut self) -> Result<u8, RecordError> {
        let (&byte, rest) = self.rest.split_first().ok_or(RecordError::Truncated { expected: 1 })?;
        self.rest = rest;
        Ok(byte)
    }

    fn malformed(&self) -> RecordError {
        RecordError::Structure
    }

    /// Nearly all varints have at most three bytes, so they get a fast path that avoids a bounds check for each byte.
    #[inline(always)]
    fn unsigned(&mut self, bytes_max: u32) -> Result<u64, RecordError> {
        match self.rest {
            [first, rest @ ..] if *first < 0x80 => {
                self.rest = rest;
                Ok(u64::from(*first))
            }
            [first, second, rest @ ..] if *second < 0x80 => {
                self.rest = rest;
                Ok(u64::from(*first & 0x7f) | u64::from(*second) << 7)
            }
            [first, second, third, rest @ ..] if *third < 0x80 => {
                self.rest = rest;
                Ok(u64::from(*first & 0x7f) | u64::from(*second & 0x7f) << 7 | u64::from(*third) << 14)
            }
            _ => self.unsigned_slow(bytes_max),
        }
    }
}

impl RecordSource for SliceSource<'_> {
    /// Locates the next record from this record's size prefix rather than from its parsed fields. This lets the CPU
    /// start on the next record before it has finished this one.
    #[inline]
    fn walk_record(&mut self) -> Result<RecordSummary, RecordError> {
        // Pass the `rest` slice by value, so that its pointer and length stay in registers.
        let (summary, rest) = match read_plain_record(self.rest) {
            Some(plain) => plain,
            None => read_any_record(self.rest)?,
        };
        self.rest = rest;
        Ok(summary)
    }

    #[inline]
    fn skip(&mut self, count: u64) -> Result<(), RecordError> {
        let count = usize::try_from(count).map_err(|_| RecordError::Structure)?;
        self.take(count).map(|_| ())
    }

    fn finish(&mut self) -> Result<(), RecordError> {
        if self.rest.is_empty() { Ok(()) } else { Err(RecordError::Remaining) }
    }
}

/// Compressed records, decompressed piece by piece.
pub struct StreamSource<'a> {
    decompressor: Decompressor<'a>,
    used: usize,
    position: u64,
    /// The largest allowed size of a record, without its size prefix.
    pub record_bytes_max: u64,
    /// The size of the record that has made `walk_record` fail because it exceeds that limit.
    pub oversized: Option<u64>,
}

impl<'a> StreamSource<'a> {
    pub fn new(decompressor: Decompressor<'a>) -> StreamSource<'a> {
        StreamSource { decompressor, used: 0, position: 0, record_bytes_max: u64::MAX, oversized: None }
    }

    /// Returns the number of unread decompressed bytes, first decompressing another piece if there are none. Returns 0
    /// at the end of the stream.
    fn available(&mut self) -> Result<usize, RecordError> {
        if self.used == self.decompressor.piece().len() {
            self.decompressor.advance()?;
            self.used = 0;
        }
        Ok(self.decompressor.piece().len() - self.used)
    }
}

impl ByteSource for StreamSource<'_> {
    type Error = RecordError;

    #[inline]
    fn byte(&mut self) -> Result<u8, RecordError> {
        if self.available()? == 0 {
            return Err(RecordError::Truncated { expected: 1 });
        }
        let byte = self.decompressor.piece().get(self.used).copied().ok_or(RecordError::Structure)?;
        self.used += 1;
        self.position += 1;
        Ok(byte)
    }

    fn malformed(&self) -> RecordError {
        RecordError::Structure
    }
}

impl RecordSource for StreamSource<'_> {
    fn walk_record(&mut self) -> Result<RecordSummary, RecordError> {
        // Most records lie within one piece.
        let unread = self.decompressor.piece().get(self.used..).unwrap_or_default();
        if let Some((summary, rest)) = read_plain_record(unread) {
            let size = unread.len() - rest.len();
            // This size includes the prefix, so the general parser judges the records that are close to the limit.
            if size as u64 <= self.record_bytes_max {
                self.used += size;
                self.position += size as u64;
                return Ok(summary);
            }
        }
        let size = record_size(self)?;
        if size > self.record_bytes_max {
            self.oversized = Some(size);
            return Err(RecordError::Structure);
        }
        let start = self.position;
        let summary = walk_body(self)?;
        check_size(size, self.position - start)?;
        Ok(summary)
    }

    fn skip(&mut self, count: u64) -> Result<(), RecordError> {
        let mut left = count;
        while left > 0 {
            let available = self.available()?;
            if available == 0 {
                return Err(RecordError::Truncated { expected: left as i64 });
            }
            let step = left.min(available as u64);
            self.used += step as usize;
            self.position += step;
            left -= step;
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), RecordError> {
        if self.available()? == 0 { Ok(()) } else { Err(RecordError::Remaining) }
    }
}

/// A record's deltas and lengths, without the key and value bytes. A length of -1 means null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordSummary {
    pub timestamp_delta: i64,
    pub offset_delta: i32,
    pub key_length: i32,
    pub value_length: i32,
}

#[inline]
fn record_size<S: RecordSource>(source: &mut S) -> Result<u64, RecordError> {
    let size = source.varint().map_err(as_premature_end)?;
    u64::try_from(size).map_err(|_| RecordError::Truncated { expected: size.into() })
}

/// Reads the fields that follow a record's size prefix.
#[inline]
fn walk_body<S: RecordSource>(source: &mut S) -> Result<RecordSummary, RecordError> {
    source.byte()?; // attributes, unused
    let timestamp_delta = source.varlong()?;
    let offset_delta = source.varint()?;
    let key_length = skip_nullable(source)?;
    let value_length = skip_nullable(source)?;
    let headers = source.varint()?;
    if headers < 0 {
        return Err(RecordError::HeaderCount(headers.into()));
    }
    for _ in 0..headers {
        let key = source.varint()?;
        let key = u64::try_from(key).map_err(|_| RecordError::HeaderKey(key.into()))?;
        source.skip(key)?;
        skip_nullable(source)?;
    }
    Ok(RecordSummary { timestamp_delta, offset_delta, key_length, value_length })
}

fn check_size(size: u64, read: u64) -> Result<(), RecordError> {
    if size == read { Ok(()) } else { Err(RecordError::Size { expected: size as i64, read: read as i64 }) }
}

/// Maps `Truncated` to `Premature` for an error at the start of a record. If the input ends there, the batch has fewer
/// records than its header says.
pub fn as_premature_end(error: RecordError) -> RecordError {
    match error {
        RecordError::Truncated { .. } => RecordError::Premature,
        error => error,
    }
}

#[inline]
fn skip_nullable<S: RecordSource>(source: &mut S) -> Result<i32, RecordError> {
    let length = source.varint()?.max(-1);
    if let Ok(count) = u64::try_from(length) {
        source.skip(count)?;
    }
    Ok(length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::varint::{put_varint, put_varlong};

    const NUMBERS: [i32; 13] = [0, 1, -1, 63, 64, -64, -65, 8191, 8192, -8193, 1 << 19, 1 << 20, i32::MAX];

    /// Encodes one record. `lengths` gives the key and value lengths, with `None` for null. `size` is added to the size
    /// prefix, so any value but 0 corrupts the record.
    fn record(
        timestamp: i64,
        offset: i32,
        lengths: [Option<usize>; 2],
        headers: &[u8],
        size: i32,
    ) -> Vec<u8> {
        let mut body = vec![0];
        put_varlong(&mut body, timestamp);
        put_varint(&mut body, offset);
        for length in lengths {
            put_varint(&mut body, length.map_or(-1, |length| length as i32));
            body.extend(std::iter::repeat_n(0xaa, length.unwrap_or(0)));
        }
        body.extend(headers);
        let mut out = Vec::new();
        put_varint(&mut out, body.len() as i32 + size);
        out.extend(body);
        out
    }

    /// Checks that `read_plain_record` either returns `None` or agrees with `read_any_record`. Returns true if
    /// `read_plain_record` returned a record.
    fn check(bytes: &[u8]) -> bool {
        match read_plain_record(bytes) {
            None => false,
            plain => {
                assert_eq!(plain, read_any_record(bytes).ok(), "{bytes:02x?}");
                true
            }
        }
    }

    #[test]
    fn ordinary_records_take_the_fast_path() {
        for (bytes, is_plain) in [
            (record(0, 0, [None, Some(100)], &[0], 0), true),
            (record(8191, -8192, [Some(100), Some(1000)], &[0], 0), true),
            (record(0, 0, [Some(0), None], &[0], 0), true),
            (record(1 << 19, 1 << 19, [None, Some(200_000)], &[0], 0), true),
            (record(1 << 20, 0, [None, Some(100)], &[0], 0), false),
            (record(0, 0, [None, Some(1 << 20)], &[0], 0), false),
            // One header with an empty key and the value null.
            (record(0, 0, [None, Some(100)], &[2, 0, 1], 0), false),
            (record(0, 0, [None, Some(100)], &[0], 1), false),
            (record(0, 0, [None, Some(100)], &[0], -1), false),
            (record(0, 0, [None, Some(100)], &[], 0), false),
            (record(0, 0, [None, Some(100)], &[1], 0), false),
        ] {
            let followed = [&bytes[..], &[0; 8]].concat();
            assert_eq!(check(&followed), is_plain, "{:02x?}", &bytes[..12]);
        }
    }

    #[test]
    fn the_fast_path_equals_the_complete_one() {
        let lengths = [None, Some(0), Some(1), Some(63), Some(64)];
        for (timestamp, offset) in NUMBERS.iter().flat_map(|a| NUMBERS.map(|b| (i64::from(*a), b))) {
            for (key, value) in lengths.iter().flat_map(|a| lengths.map(|b| (*a, b))) {
                for (headers, size) in [(&[0][..], 0), (&[0], 1), (&[0], -1), (&[2, 0, 1], 0), (&[], 0)] {
                    let bytes = record(timestamp, offset, [key, value], headers, size);
                    check(&bytes);
                    check(&[&bytes[..], &[1; 9]].concat());
                }
            }
        }
    }

    #[test]
    fn numbers_longer_than_necessary() {
        // The offset, the length of the null key and the value length take three bytes each, so together they do not
        // fit into an eight-byte word.
        for (value_length, is_good) in [(1 << 13 | 2, true), (2, false)] {
            let mut body = vec![0, 0, 0x80, 0x80, 0x01, 0x81, 0x80, 0x00, 0x84, 0x80, 0x01];
            body.resize(body.len() + value_length, 0xaa);
            body.push(0);
            let mut bytes = Vec::new();
            put_varint(&mut bytes, body.len() as i32);
            bytes.extend(body);
            bytes.extend([0; 8]);
            assert_eq!(read_any_record(&bytes).is_ok(), is_good);
            assert!(!check(&bytes));
        }
    }

    #[test]
    fn the_fast_path_accepts_no_other_damage_than_the_complete_one() {
        for bytes in [
            record(5, 300, [Some(3), Some(20)], &[0], 0),
            record(-1, 1, [None, Some(2)], &[0], 0),
            record(9000, 70, [None, None], &[0], 0),
        ] {
            for at in 0..bytes.len() {
                for byte in 0..=u8::MAX {
                    let mut damaged = [&bytes[..], &bytes].concat();
                    damaged[at] = byte;
                    check(&damaged);
                }
                check(&bytes[..at]);
            }
        }
    }
}

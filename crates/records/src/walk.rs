//! Reads the structure of encoded records in one pass, without their keys and values. Compressed records are read while
//! they are decompressed, so that a batch is never held in memory uncompressed.

use crate::RecordError;
use crate::compression::Decompressor;
use crate::varint::ByteSource;

/// The bytes of encoded records.
pub trait RecordSource: ByteSource<Error = RecordError> {
    /// Reads one record and checks that all lengths in it add up.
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

/// Reads a record of any kind. Returns it and the bytes after it.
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

/// Reads a record of the usual kind: valid, without headers, and with numbers of at most three bytes. Returns it and
/// the bytes after it. `None` for any other record. Numbers are taken from words of eight bytes, so that bounds are
/// checked only three times for a record. Tiny records at the end of a batch also give `None`, because no whole word is
/// left.
#[inline(always)]
fn read_plain_record(bytes: &[u8]) -> Option<(RecordSummary, &[u8])> {
    let head = read_word(bytes)?;
    let (size, used) = decode_short(head)?;
    let (record, rest) = bytes.split_at_checked(used + decode_length(size)?)?;
    // There is one byte of attributes, which is not used.
    let mut at = used + 1;
    let (timestamp_delta, used) = decode_short(head >> (8 * at))?;
    at += used;
    let middle = read_word(bytes.get(at..)?)?;
    let (offset_delta, used) = decode_short(middle)?;
    let (key, key_used) = decode_short(middle >> (8 * used))?;
    at += used + key_used;
    let (key_length, (value, used)) = match (key, key_used) {
        // A null key must have its shortest encoding, or the word could end before the next number.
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
    // The last byte is the number of headers, which must be 0.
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

/// The encoding of -1, which means null.
const NULL: u32 = 1;

#[inline(always)]
fn read_word(bytes: &[u8]) -> Option<u64> {
    bytes.first_chunk().map(|word| u64::from_le_bytes(*word))
}

/// The number at the start of a word, still in zigzag encoding, and its size. `None` if it has more than three bytes.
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

/// Decodes a number that must not be negative.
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

    /// A fast path for numbers of up to three bytes, which nearly all are. It avoids a bounds check for each byte.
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
    /// The next record is found through the stored size of this one, not through its fields. The processor can
    /// therefore begin with the next record before this one is finished.
    #[inline]
    fn walk_record(&mut self) -> Result<RecordSummary, RecordError> {
        // The remaining bytes are passed by value, so that they stay in registers.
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
}

impl<'a> StreamSource<'a> {
    pub fn new(decompressor: Decompressor<'a>) -> StreamSource<'a> {
        StreamSource { decompressor, used: 0, position: 0 }
    }

    /// Number of unread bytes in the current piece, or in the next one if there are none; 0 at the end.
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
        let size = record_size(self)?;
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

/// The fields of a record without its content. A length of -1 means null.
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

/// Reads the fields of a record after its size.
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

/// Converts an error that occurs where a record should begin. If the bytes have ended there, the batch has fewer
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

    /// Encodes one record. A length of `None` means null. `size` is added to the record's stored size.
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

    /// `read_plain_record` must give the same result as `read_any_record`, or none. Returns true if it gave one.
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
        // The offset, the null key and the value length have three bytes each, which is more than a word holds.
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

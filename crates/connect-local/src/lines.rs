//! Splits a growing text into lines, and knows the byte position after each. A line ends at `\n`, `\r\n` or `\r`.
//! The lines do not depend on how the bytes arrive, and a reader that resumes at a position gets the lines after it.

use std::io::{self, Read};

use bytes::{Buf, Bytes, BytesMut};
use connect_api::Str;

const READ_BYTES: usize = 64 << 10;
/// The characters of Windows-1252 from 0x80 on. All later ones are those of Latin-1.
const WINDOWS_1252: [char; 32] = [
    '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}', '\u{90}',
    '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16Little,
    Utf16Big,
}

impl Encoding {
    /// The encoding of a text that starts with `head`, and the size of its byte order mark. `None`: too few bytes.
    fn detect(head: &[u8]) -> Option<(Encoding, usize)> {
        match head {
            [b'\n', ..] => Some((Encoding::Utf8, 0)),
            [] | [_] | [0xef, 0xbb] => None,
            [0xef, 0xbb, 0xbf, ..] => Some((Encoding::Utf8, 3)),
            [0xff, 0xfe, ..] => Some((Encoding::Utf16Little, 2)),
            [0xfe, 0xff, ..] => Some((Encoding::Utf16Big, 2)),
            [1..=127, 0, ..] => Some((Encoding::Utf16Little, 0)),
            [0, 1..=127, ..] => Some((Encoding::Utf16Big, 0)),
            _ => Some((Encoding::Utf8, 0)),
        }
    }

    fn unit_bytes(self) -> usize {
        if self == Encoding::Utf8 { 1 } else { 2 }
    }

    fn unit(self, bytes: &[u8], at: usize) -> Option<u16> {
        match (self, bytes.get(at..)?) {
            (Encoding::Utf8, [byte, ..]) => Some((*byte).into()),
            (Encoding::Utf16Little, [low, high, ..]) | (Encoding::Utf16Big, [high, low, ..]) => {
                Some(u16::from_le_bytes([*low, *high]))
            }
            _ => None,
        }
    }

    fn find_line_end(self, bytes: &[u8]) -> Option<usize> {
        if self == Encoding::Utf8 {
            return memchr::memchr2(b'\n', b'\r', bytes);
        }
        (0..bytes.len()).step_by(2).find(|&at| matches!(self.unit(bytes, at), Some(0x0a | 0x0d)))
    }

    /// The start of the character that covers `at`.
    fn character_start(self, bytes: &[u8], at: usize) -> usize {
        let continues = if self == Encoding::Utf8 { 0x80..=0xbf } else { 0xdc00..=0xdfff };
        let mut starts = (at.saturating_sub(3).max(1)..=at).rev().step_by(self.unit_bytes());
        starts.find(|&at| !self.unit(bytes, at).is_some_and(|unit| continues.contains(&unit))).unwrap_or(at)
    }

    fn decode(self, bytes: Bytes) -> Str {
        if self == Encoding::Utf8 {
            return decode_utf_8(bytes);
        }
        let units = (0..bytes.len()).step_by(2).filter_map(|at| self.unit(&bytes, at));
        char::decode_utf16(units).map(|unit| unit.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
    }
}

/// Reads each byte that is not UTF-8 as Windows-1252, so that no byte is lost. Valid text is not copied.
pub fn decode_utf_8(bytes: Bytes) -> Str {
    if bytes.is_ascii() || str::from_utf8(&bytes).is_ok() {
        return Str::from_bytes(bytes);
    }
    let legacy = |&byte: &u8| {
        WINDOWS_1252.get(usize::from(byte).wrapping_sub(0x80)).copied().unwrap_or(char::from(byte))
    };
    bytes
        .utf8_chunks()
        .flat_map(|chunk| chunk.valid().chars().chain(chunk.invalid().iter().map(legacy)))
        .collect()
}

#[derive(Debug, PartialEq)]
pub struct Line {
    /// The text without the line end.
    pub text: Str,
    /// The position of the next line.
    pub end: u64,
    /// The line is longer than the limit, and goes on in the next piece.
    pub is_cut: bool,
}

pub struct Lines {
    encoding: Option<Encoding>,
    /// The bytes from `position` on.
    buffer: BytesMut,
    position: u64,
    /// This many bytes of the buffer are known to hold no line end.
    searched: usize,
    line_bytes_max: usize,
}

impl Lines {
    /// Starts at `position` of a text whose first bytes are `head`. Longer lines than `line_bytes_max` come in pieces.
    pub fn new(head: &[u8], position: u64, line_bytes_max: usize) -> Lines {
        let resumed = || Encoding::detect(head).map_or(Encoding::Utf8, |(encoding, _)| encoding);
        let (encoding, line_bytes_max) = ((position > 0).then(resumed), line_bytes_max.max(8) & !1);
        Lines { encoding, buffer: BytesMut::new(), position, searched: 0, line_bytes_max }
    }

    /// The position of the first byte that has not been read.
    pub fn read_position(&self) -> u64 {
        self.position + self.buffer.len() as u64
    }

    /// The next line. `None`: `input` has no whole line now.
    pub fn next(&mut self, input: &mut impl Read) -> io::Result<Option<Line>> {
        loop {
            if let Some(line) = self.split() {
                return Ok(Some(line));
            }
            if !self.fill(input)? {
                return Ok(None);
            }
        }
    }

    /// The last line of a text that will not grow, if `next` has left one.
    pub fn rest(&mut self) -> Option<Line> {
        let (encoding, size) = (self.encoding.unwrap_or(Encoding::Utf8), self.buffer.len());
        let text_bytes = encoding.find_line_end(&self.buffer).unwrap_or(size);
        (size > 0).then(|| self.take(encoding, text_bytes, size))
    }

    fn fill(&mut self, input: &mut impl Read) -> io::Result<bool> {
        // Lines share the buffer's memory. A read into the stack keeps a slow file from pinning a large buffer a line.
        let mut chunk = [0; READ_BYTES];
        match input.read(&mut chunk) {
            Ok(size) => {
                self.buffer.extend_from_slice(&chunk[..size]);
                Ok(size > 0)
            }
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    fn split(&mut self) -> Option<Line> {
        let encoding = self.encoding.or_else(|| self.skip_byte_order_mark())?;
        let unit = encoding.unit_bytes();
        let window = self.buffer.len().min(self.line_bytes_max + unit) / unit * unit;
        let Some(found) = encoding.find_line_end(&self.buffer[self.searched..window]) else {
            self.searched = window;
            let cut = (window > self.line_bytes_max)
                .then(|| encoding.character_start(&self.buffer, self.line_bytes_max))?;
            return Some(self.take(encoding, cut, cut)).map(|line| Line { is_cut: true, ..line });
        };
        let end = self.searched + found;
        // Only the next character tells whether a `\r` is the whole line end.
        let is_pair =
            encoding.unit(&self.buffer, end)? == 0x0d && encoding.unit(&self.buffer, end + unit)? == 0x0a;
        Some(self.take(encoding, end, end + unit * (1 + usize::from(is_pair))))
    }

    fn skip_byte_order_mark(&mut self) -> Option<Encoding> {
        let (encoding, mark_bytes) = Encoding::detect(&self.buffer)?;
        self.buffer.advance(mark_bytes);
        self.position += mark_bytes as u64;
        self.encoding = Some(encoding);
        self.encoding
    }

    fn take(&mut self, encoding: Encoding, text_bytes: usize, bytes: usize) -> Line {
        let text = self.buffer.split_to(text_bytes).freeze();
        self.buffer.advance(bytes - text_bytes);
        (self.position, self.searched) = (self.position + bytes as u64, 0);
        Line { text: encoding.decode(text), end: self.position, is_cut: false }
    }
}

//! Splits a growing text into lines, and knows the byte position after each. A line ends at `\n`, `\r\n` or `\r`.
//! The lines do not depend on how the bytes arrive, and a reader that resumes at a position gets the lines after it.

use std::io::{self, Read};

use bytes::{Buf, BytesMut};
use connect_api::{Error, Result, Str};

use crate::encoding::{Decoder, Encoding};

const READ_BYTES: usize = 64 << 10;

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
    /// What messages call the text.
    name: String,
    decoder: Decoder,
    encoding: Option<Encoding>,
    /// The bytes from `position` on.
    buffer: BytesMut,
    position: u64,
    /// This many bytes of the buffer are known to hold no line end.
    searched: usize,
    line_bytes_max: usize,
    /// Why the next line cannot be read.
    failure: Option<Error>,
}

impl Lines {
    /// Starts at `position` of a text whose first bytes are `head`. Longer lines than `line_bytes_max` come in pieces.
    pub fn new(name: &str, decoder: &Decoder, head: &[u8], position: u64, line_bytes_max: usize) -> Lines {
        let resumed = (position > 0).then(|| decoder.detect(head, name));
        let found = resumed.clone().and_then(Result::ok);
        Lines {
            name: name.to_owned(),
            decoder: decoder.clone(),
            encoding: found.map(|found| found.map_or(decoder.usual(), |(encoding, _)| encoding)),
            buffer: BytesMut::new(),
            position,
            searched: 0,
            line_bytes_max: line_bytes_max.max(8) & !1,
            failure: resumed.and_then(Result::err),
        }
    }

    /// The position of the next line.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Whether the bytes `before` the position end a line.
    pub fn can_start_after(&self, before: &[u8]) -> bool {
        let Some(encoding) = self.encoding else { return true };
        let last = before.len().checked_sub(encoding.unit_bytes()).and_then(|at| encoding.unit(before, at));
        matches!(last, Some(0x0a | 0x0d))
    }

    /// The position of the first byte that has not been read.
    pub fn read_position(&self) -> u64 {
        self.position + self.buffer.len() as u64
    }

    /// The next line. `None`: `input` has no whole line now. A line that cannot be decoded gives `None` once, so that the
    /// caller delivers the lines before it, and then its error.
    pub fn next(&mut self, input: &mut impl Read) -> Result<Option<Line>> {
        self.check()?;
        loop {
            if let Some(line) = self.split() {
                return Ok(Some(line));
            }
            if self.failure.is_some() || !self.fill(input)? {
                return Ok(None);
            }
        }
    }

    /// The next of the lines that were read from a text that will not grow. The last one needs no line end.
    pub fn next_of_ended_text(&mut self) -> Result<Option<Line>> {
        let mut line = self.next(&mut io::empty())?;
        if line.is_none() && self.failure.is_none() && !self.buffer.is_empty() {
            let encoding = self.encoding.unwrap_or(self.decoder.usual());
            let size = self.buffer.len();
            line = self.take(encoding, encoding.find_line_end(&self.buffer).unwrap_or(size), size);
        }
        self.check()?;
        Ok(line)
    }

    fn check(&self) -> Result<()> {
        self.failure.clone().map_or(Ok(()), Err)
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
            return self.take(encoding, cut, cut).map(|line| Line { is_cut: true, ..line });
        };
        let end = self.searched + found;
        // Only the next character tells whether a `\r` is the whole line end.
        let is_pair =
            encoding.unit(&self.buffer, end)? == 0x0d && encoding.unit(&self.buffer, end + unit)? == 0x0a;
        self.take(encoding, end, end + unit * (1 + usize::from(is_pair)))
    }

    fn skip_byte_order_mark(&mut self) -> Option<Encoding> {
        let detected = self.decoder.detect(&self.buffer, &self.name);
        let (encoding, mark_bytes) = detected.map_err(|error| self.failure = Some(error)).ok()??;
        self.buffer.advance(mark_bytes);
        self.position += mark_bytes as u64;
        self.encoding = Some(encoding);
        self.encoding
    }

    /// `None` after a failure.
    fn take(&mut self, encoding: Encoding, text_bytes: usize, bytes: usize) -> Option<Line> {
        let encoded = self.buffer.split_to(text_bytes).freeze();
        let place = || format!("The line at byte {} of {}", self.position, self.name);
        let decoded = self.decoder.decode(encoding, encoded, place);
        let text = decoded.map_err(|error| self.failure = Some(error)).ok()?;
        self.buffer.advance(bytes - text_bytes);
        self.position += bytes as u64;
        self.searched = 0;
        Some(Line { text, end: self.position, is_cut: false })
    }
}

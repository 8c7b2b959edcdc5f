//! Collects one event from bytes that come in pieces. Its buffer grows with the bytes that arrive, not with the size
//! that the event claims.

use bytes::{Buf, Bytes};
use connect_api::{Error, Result};

use super::events::holds_rows;
use super::input::{Input, damaged};

pub const TRANSACTION_PAYLOAD: u8 = 40;
const HEADER_BYTES: usize = 19;
/// This much of an event tells what to do with the rest: it has the number of a table, or all fields of a payload.
const HEAD_BYTES: usize = HEADER_BYTES + 128;
/// The greatest `max_allowed_packet`. Events that are not kept in memory may be larger.
const EVENT_BYTES_MAX: usize = 1 << 30;

/// Whether the rows of the table with this number are of no interest.
pub type IsIgnored<'a> = &'a dyn Fn(u64) -> bool;

#[derive(Clone, Copy, Debug)]
pub struct Header {
    pub time_s: u32,
    pub kind: u8,
    pub server_id: u32,
    /// With the header and the checksum.
    pub size: u32,
    /// Where the event ends in its file.
    pub end: u32,
    pub flags: u16,
    pub bytes: [u8; HEADER_BYTES],
}

impl Header {
    fn parse(bytes: &[u8; HEADER_BYTES]) -> Header {
        let mut rest = &bytes[..];
        Header {
            time_s: rest.get_u32_le(),
            kind: rest.get_u8(),
            server_id: rest.get_u32_le(),
            size: rest.get_u32_le(),
            end: rest.get_u32_le(),
            flags: rest.get_u16_le(),
            bytes: *bytes,
        }
    }
}

/// An event that is not parsed yet.
#[derive(Debug)]
pub struct Frame {
    pub header: Header,
    /// The bytes after the header.
    pub data: Bytes,
    /// The event has rows of an ignored table, and `data` has only its start.
    pub is_skipped: bool,
}

pub enum Assembled {
    Frame(Frame),
    /// The start of a compressed transaction. Its `missing` bytes are left to the caller.
    Payload {
        head: Frame,
        missing: usize,
    },
}

#[derive(Default)]
pub struct Assembler {
    bytes: Vec<u8>,
    /// `None` until the head has arrived.
    rest: Option<Rest>,
}

enum Rest {
    Keep,
    /// This many bytes are still to be dropped.
    Skip(usize),
}

impl Assembler {
    /// Whether it holds no part of an event.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Takes bytes from `input` until the event is complete. `None` if they are used up before that.
    pub fn take(&mut self, input: &mut Bytes, is_ignored: IsIgnored<'_>) -> Result<Option<Assembled>> {
        self.fill(input, HEADER_BYTES);
        let Some(header) = self.bytes.first_chunk().map(Header::parse) else { return Ok(None) };
        let size = header.size as usize;
        if size < HEADER_BYTES {
            return Err(damaged());
        }
        if self.rest.is_none() {
            if !self.fill(input, size.min(HEAD_BYTES)) {
                return Ok(None);
            }
            let missing = size - self.bytes.len();
            if header.kind == TRANSACTION_PAYLOAD {
                return Ok(Some(Assembled::Payload { head: self.finish(header), missing }));
            }
            let is_skipped = missing > 0 && holds_rows(header.kind) && is_ignored(self.table_number()?);
            if !is_skipped && size > EVENT_BYTES_MAX {
                return Err(Error::failed(format!("an event of {size} bytes is larger than 1 GiB")));
            }
            self.rest = Some(if is_skipped { Rest::Skip(missing) } else { Rest::Keep });
        }
        let is_complete = match &mut self.rest {
            Some(Rest::Skip(missing)) => {
                let count = input.len().min(*missing);
                input.advance(count);
                *missing -= count;
                *missing == 0
            }
            _ => self.fill(input, size),
        };
        Ok(is_complete.then(|| Assembled::Frame(self.finish(header))))
    }

    /// Returns whether the buffer has reached `size`.
    fn fill(&mut self, input: &mut Bytes, size: usize) -> bool {
        let missing = size.saturating_sub(self.bytes.len());
        let count = input.len().min(missing);
        if self.bytes.capacity() - self.bytes.len() < count {
            // The capacity doubles, but not beyond the event's size.
            self.bytes.reserve_exact(count.max(self.bytes.len()).min(missing).max(HEAD_BYTES));
        }
        self.bytes.extend_from_slice(&input.split_to(count));
        count == missing
    }

    fn table_number(&self) -> Result<u64> {
        let number = self.bytes.get(HEADER_BYTES..HEADER_BYTES + 6).ok_or_else(damaged)?;
        Input(Bytes::copy_from_slice(number)).little(6)
    }

    fn finish(&mut self, header: Header) -> Frame {
        let Assembler { bytes, rest } = std::mem::take(self);
        let data = Bytes::from(bytes).slice(HEADER_BYTES..);
        Frame { header, data, is_skipped: matches!(rest, Some(Rest::Skip(_))) }
    }
}

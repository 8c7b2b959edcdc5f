//! A compressed transaction of MySQL (`binlog_transaction_compression`): some fields, and then its events in zstd. Those
//! events have no checksums. The whole has one at its end, so the last event, which commits, waits for that check.

use bytes::Bytes;
use connect_api::{Error, Result};
use zstd::stream::raw::{Decoder, InBuffer, Operation, OutBuffer};

use super::assembler::{Assembled, Assembler, Frame, IsIgnored};
use super::events::commits;
use super::input::{Input, wrong_checksum};

const END_OF_FIELDS: u64 = 0;
const COMPRESSION_FIELD: u64 = 2;
const UNPACKED_SIZE_FIELD: u64 = 3;
const ZSTD: u64 = 0;
const NO_COMPRESSION: u64 = 255;
/// The most bytes that are unpacked at once.
const PLAIN_BYTES: usize = 128 << 10;

pub struct Payload {
    /// `None` if the events are not compressed. zstd itself refuses a window above 128 MiB.
    decoder: Option<Decoder<'static>>,
    /// The packed bytes that have come with the fields.
    head: Bytes,
    /// The bytes of the event that are not used yet, with `head` and the checksum.
    unread: usize,
    checksum_bytes: usize,
    /// The checksum of the used bytes, and what has arrived of the event's own.
    crc: flate2::Crc,
    checksum: Vec<u8>,
    /// The unpacked bytes that the fields announce, and those so far.
    announced: Option<u64>,
    unpacked: u64,
    plain: Bytes,
    /// The decoder has filled its last buffer, so it may have more output without more input.
    has_more_output: bool,
    assembler: Assembler,
    /// An event that may be the last one.
    held: Option<Frame>,
}

fn damaged(reason: impl std::fmt::Display) -> Error {
    Error::failed(format!("a compressed transaction is damaged: {reason}. Take a new snapshot")).permanent()
}

impl Payload {
    /// `head` is the start of the event, and `missing` the size of the rest.
    pub fn new(head: &Frame, missing: usize, checksum_bytes: usize) -> Result<Payload> {
        let mut input = Input(head.data.clone());
        let (compression, announced) =
            fields(&mut input).map_err(|_| damaged("its fields are incomplete"))?;
        let decoder = match compression {
            Some(ZSTD) => Some(Decoder::new().map_err(Error::failed)?),
            Some(NO_COMPRESSION) => None,
            _ => return Err(damaged("its compression is unknown")),
        };
        let mut crc = flate2::Crc::new();
        crc.update(&head.header.bytes);
        crc.update(&head.data.slice(..head.data.len() - input.0.len()));
        Ok(Payload {
            announced: announced.filter(|size| *size > 0),
            decoder,
            unread: input.0.len() + missing,
            head: input.0,
            checksum_bytes,
            crc,
            checksum: Vec::new(),
            unpacked: 0,
            plain: Bytes::new(),
            has_more_output: false,
            assembler: Assembler::default(),
            held: None,
        })
    }

    /// Whether `take` has used all bytes of the event.
    pub fn has_ended(&self) -> bool {
        self.unread == 0
    }

    /// The next event. `None` if `input` is used up, or the transaction has ended.
    pub fn take(&mut self, input: &mut Bytes, is_ignored: IsIgnored<'_>) -> Result<Option<Frame>> {
        loop {
            if self.held.is_none() {
                self.held = match self.assembler.take(&mut self.plain, is_ignored)? {
                    Some(Assembled::Frame(frame)) => Some(frame),
                    Some(Assembled::Payload { .. }) => return Err(damaged("it contains another one")),
                    None => None,
                };
            }
            // The caller must see a table map before the next event is assembled, or `is_ignored` would be outdated.
            if let Some(frame) = self.held.take_if(|_| !self.plain.is_empty()) {
                if commits(frame.header.kind) {
                    return Err(damaged("it goes on after its commit"));
                }
                return Ok(Some(frame));
            }
            if !self.unpack(input)? {
                break;
            }
        }
        if self.unread <= self.checksum_bytes { self.finish(input) } else { Ok(None) }
    }

    /// Takes the checksum. Returns the last event once all is checked.
    fn finish(&mut self, input: &mut Bytes) -> Result<Option<Frame>> {
        if !self.assembler.is_empty() || self.announced.is_some_and(|size| size != self.unpacked) {
            return Err(damaged("it does not unpack to its events"));
        }
        for source in [&mut self.head, input] {
            let part = source.split_to(self.unread.min(source.len()));
            self.checksum.extend_from_slice(&part);
            self.unread -= part.len();
        }
        if !self.has_ended() {
            return Ok(None);
        }
        if self.checksum_bytes > 0 && self.checksum != self.crc.sum().to_le_bytes() {
            return Err(wrong_checksum());
        }
        Ok(self.held.take())
    }

    /// Refills `plain`. Returns false if nothing has moved.
    fn unpack(&mut self, input: &mut Bytes) -> Result<bool> {
        let source = if self.head.is_empty() { input } else { &mut self.head };
        let packed = source.slice(..source.len().min(self.unread.saturating_sub(self.checksum_bytes)));
        // zstd fails after some calls that make no progress.
        if packed.is_empty() && !self.has_more_output {
            return Ok(false);
        }
        let mut used = packed.len();
        if let Some(decoder) = &mut self.decoder {
            let mut plain = Vec::with_capacity(PLAIN_BYTES);
            let mut packed = InBuffer::around(&packed);
            decoder.run(&mut packed, &mut OutBuffer::around(&mut plain)).map_err(damaged)?;
            used = packed.pos();
            self.has_more_output = plain.len() == plain.capacity();
            self.plain = plain.into();
        } else {
            self.plain = packed;
        }
        self.crc.update(&source.split_to(used));
        self.unread -= used;
        self.unpacked += self.plain.len() as u64;
        Ok(used > 0 || !self.plain.is_empty())
    }
}

/// The compression and the unpacked size. Each field has a type, a length and a value.
fn fields(input: &mut Input) -> Result<(Option<u64>, Option<u64>)> {
    let mut compression = None;
    let mut unpacked_size = None;
    loop {
        let field = input.packed()?;
        if field == END_OF_FIELDS {
            return Ok((compression, unpacked_size));
        }
        let length = input.packed()?;
        let mut value = Input(input.take(length)?);
        match field {
            COMPRESSION_FIELD => compression = Some(value.packed()?),
            UNPACKED_SIZE_FIELD => unpacked_size = Some(value.packed()?),
            _ => {}
        }
    }
}

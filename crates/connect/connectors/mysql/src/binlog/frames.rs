//! Cuts the packets of a binlog connection into events. A compressed transaction is unpacked as it arrives, and the rows
//! of ignored tables are dropped as they arrive. So the memory is one wanted event, however large a transaction is.

use bytes::Bytes;
use connect_api::{Error, Result};
use connect_db_connections::mysql::{Piece, server_error};

use super::assembler::{Assembled, Assembler, Frame, IsIgnored};
use super::events::has_data;
use super::input::{damaged, wrong_checksum};
use super::payload::Payload;

pub const FORMAT_DESCRIPTION: u8 = 15;
const ROTATE: u8 = 4;
const CHECKSUM_BYTES: usize = 4;
/// The server's messages have at most 512 bytes.
const ERROR_BYTES_MAX: usize = 4096;

pub enum Next {
    Frame(Frame),
    /// The caller must `push` the next piece.
    NeedsPiece,
    /// The server has ended the stream, perhaps with an error.
    End(Option<mysql_async::Error>),
}

/// What the present packet holds. Its first byte tells.
#[derive(Default)]
enum Packet {
    #[default]
    Unknown,
    Event(Assembler),
    /// An event is only handed out when its packet has ended too.
    Complete(Frame),
    Payload(Box<Payload>),
    End(Vec<u8>),
}

#[derive(Default)]
pub struct Frames {
    /// What is left of the last piece.
    piece: Piece,
    packet: Packet,
    has_checksums: bool,
}

impl Frames {
    /// Call it only after `Next::NeedsPiece`.
    pub fn push(&mut self, piece: Piece) {
        self.piece = piece;
    }

    /// After an error or the end, the connection must be dropped.
    pub fn next(&mut self, is_ignored: IsIgnored<'_>) -> Result<Next> {
        loop {
            let input = &mut self.piece.bytes;
            match &mut self.packet {
                Packet::Unknown => match input.first() {
                    Some(0) => {
                        *input = input.slice(1..);
                        self.packet = Packet::Event(Assembler::default());
                    }
                    Some(0xfe | 0xff) => self.packet = Packet::End(Vec::new()),
                    Some(_) => return Err(Error::failed("a packet of the binlog holds no event")),
                    None => return self.needs_piece(),
                },
                Packet::Event(assembler) => match assembler.take(input, is_ignored)? {
                    Some(Assembled::Frame(frame)) => self.packet = Packet::Complete(frame),
                    Some(Assembled::Payload { head, missing }) => {
                        let checksum_bytes = if self.has_checksums { CHECKSUM_BYTES } else { 0 };
                        let payload = Payload::new(&head, missing, checksum_bytes)?;
                        self.packet = Packet::Payload(Box::new(payload));
                        return Ok(Next::Frame(Frame { data: Bytes::new(), ..head }));
                    }
                    None => return self.needs_piece(),
                },
                Packet::Payload(payload) => match payload.take(input, is_ignored)? {
                    Some(frame) => return Ok(Next::Frame(frame)),
                    None if !payload.has_ended() => return self.needs_piece(),
                    None if !self.has_packet_ended()? => return Ok(Next::NeedsPiece),
                    None => drop(self.take_packet()),
                },
                Packet::Complete(_) => {
                    if !self.has_packet_ended()? {
                        return Ok(Next::NeedsPiece);
                    }
                    if let Packet::Complete(frame) = self.take_packet() {
                        return self.without_checksum(frame).map(Next::Frame);
                    }
                }
                Packet::End(bytes) => {
                    bytes.extend(std::mem::take(input).iter().take(ERROR_BYTES_MAX));
                    let is_whole = self.piece.is_last || bytes.len() >= ERROR_BYTES_MAX;
                    return Ok(if is_whole { Next::End(server_error(bytes)) } else { Next::NeedsPiece });
                }
            }
        }
    }

    /// The event needs more bytes.
    fn needs_piece(&self) -> Result<Next> {
        if self.piece.is_last {
            return Err(Error::failed("a packet of the binlog is shorter than its event"));
        }
        Ok(Next::NeedsPiece)
    }

    /// The event needs no more bytes. If it fills its last chunk, an empty chunk follows.
    fn has_packet_ended(&self) -> Result<bool> {
        if !self.piece.bytes.is_empty() {
            return Err(Error::failed("a packet of the binlog is longer than its event"));
        }
        Ok(self.piece.is_last)
    }

    fn take_packet(&mut self) -> Packet {
        self.piece = Piece::default();
        std::mem::take(&mut self.packet)
    }

    fn without_checksum(&mut self, mut frame: Frame) -> Result<Frame> {
        let kind = frame.header.kind;
        if kind == FORMAT_DESCRIPTION {
            self.has_checksums = announces_checksums(&frame.data).ok_or_else(damaged)?;
            return Ok(frame);
        }
        let has_checksum = if kind == ROTATE { ends_with_checksum(&frame) } else { self.has_checksums };
        if has_checksum && !frame.is_skipped {
            // By default a server does not check what it reads from its disk. It makes up the other kinds as it sends.
            if has_data(kind) && !ends_with_checksum(&frame) {
                return Err(wrong_checksum());
            }
            frame.data.truncate(frame.data.len().checked_sub(CHECKSUM_BYTES).ok_or_else(damaged)?);
        }
        Ok(frame)
    }
}

/// Since version 5.6.1, a format description ends with the number of the checksum's algorithm and a checksum.
fn announces_checksums(description: &[u8]) -> Option<bool> {
    let version = String::from_utf8_lossy(description.get(2..52)?);
    let numbers = version.split(|letter: char| !letter.is_ascii_digit()).take(3);
    let version: Vec<u32> = numbers.map(|number| number.parse().unwrap_or(0)).collect();
    let [algorithm, ..] = description.last_chunk::<{ 1 + CHECKSUM_BYTES }>()?;
    Some(version >= vec![5, 6, 1] && *algorithm != 0)
}

/// Only this tells whether a `Rotate` has a checksum. The first one comes before the event that announces checksums, and
/// Aurora writes some without one.
fn ends_with_checksum(frame: &Frame) -> bool {
    let Some((data, checksum)) = frame.data.split_last_chunk() else { return false };
    let mut crc = flate2::Crc::new();
    crc.update(&frame.header.bytes);
    crc.update(data);
    crc.sum() == u32::from_le_bytes(*checksum)
}

//! MySQL's packets. A packet travels in chunks of up to 16 MiB, each with its length and a sequence number, and ends
//! with the first shorter chunk. A packet is handed out in pieces as it arrives, so its size costs no memory here.

use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use mysql_async::{DriverError, Error, Result, ServerError};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

const CHUNK_BYTES_MAX: usize = (1 << 24) - 1;
const READ_BYTES: usize = 64 << 10;
/// The limit for the responses to a login and to a `SET`, which have a few hundred bytes.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
const ERROR_PACKET: u8 = 0xff;

pub(super) trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

/// The next bytes of a packet. Only the last piece may be empty.
#[derive(Debug, Default)]
pub struct Piece {
    pub bytes: Bytes,
    pub is_last: bool,
}

/// Removes the heads of chunks from the bytes of a connection, and adds them.
#[derive(Default)]
pub(super) struct Codec {
    pub incoming: BytesMut,
    /// The number of the next chunk. Both directions share it, and each command starts at 0.
    pub sequence: u8,
    /// The bytes that the present chunk still lacks, and whether it ends its packet.
    chunk: Option<(usize, bool)>,
}

impl Codec {
    /// `None` if more bytes must arrive.
    pub fn piece(&mut self) -> Result<Option<Piece>> {
        if self.chunk.is_none() {
            let Some(&[a, b, c, sequence]) = self.incoming.first_chunk() else { return Ok(None) };
            if sequence != self.sequence {
                return Err(DriverError::PacketOutOfOrder.into());
            }
            self.sequence = sequence.wrapping_add(1);
            self.incoming.advance(4);
            let size = u32::from_le_bytes([a, b, c, 0]) as usize;
            self.chunk = Some((size, size < CHUNK_BYTES_MAX));
        }
        let Some((missing, ends_packet)) = self.chunk else { return Ok(None) };
        let count = missing.min(self.incoming.len());
        if count == 0 && missing > 0 {
            return Ok(None);
        }
        self.chunk = (count < missing).then(|| (missing - count, ends_packet));
        let is_last = ends_packet && count == missing;
        Ok(Some(Piece { bytes: self.incoming.split_to(count).freeze(), is_last }))
    }

    pub fn encode(&mut self, mut packet: &[u8]) -> Vec<u8> {
        let mut encoded = Vec::with_capacity(packet.len() + 4);
        loop {
            let (chunk, rest) = packet.split_at(packet.len().min(CHUNK_BYTES_MAX));
            encoded.put_uint_le(chunk.len() as u64, 3);
            encoded.put_u8(self.sequence);
            encoded.put_slice(chunk);
            self.sequence = self.sequence.wrapping_add(1);
            if chunk.len() < CHUNK_BYTES_MAX {
                return encoded;
            }
            packet = rest;
        }
    }
}

pub(super) struct Packets {
    pub socket: Box<dyn Socket>,
    pub codec: Codec,
}

impl Packets {
    /// Dropping the future loses nothing.
    pub async fn piece(&mut self) -> Result<Piece> {
        loop {
            if let Some(piece) = self.codec.piece()? {
                return Ok(piece);
            }
            if self.codec.incoming.capacity() < READ_BYTES / 16 {
                self.codec.incoming.reserve(READ_BYTES);
            }
            if self.socket.read_buf(&mut self.codec.incoming).await? == 0 {
                return Err(DriverError::ConnectionClosed.into());
            }
        }
    }

    /// Reads a whole, small packet. An error packet is an error.
    pub async fn response(&mut self) -> Result<Bytes> {
        let mut packet = Vec::new();
        loop {
            let piece = self.piece().await?;
            if packet.len() + piece.bytes.len() > RESPONSE_BYTES_MAX {
                return Err(unexpected("a response of more than 64 KiB"));
            }
            packet.extend_from_slice(&piece.bytes);
            if piece.is_last {
                return server_error(&packet).map_or(Ok(packet.into()), Err);
            }
        }
    }

    pub async fn send(&mut self, packet: &[u8]) -> io::Result<()> {
        self.socket.write_all(&self.codec.encode(packet)).await?;
        self.socket.flush().await
    }
}

/// The error in a packet, if it is an error packet. An error before the login has no SQL state.
pub fn server_error(packet: &[u8]) -> Option<Error> {
    let [ERROR_PACKET, low, high, rest @ ..] = packet else { return None };
    let with_state = rest.strip_prefix(b"#").and_then(|rest| rest.split_at_checked(5));
    let (state, message) = with_state.unwrap_or((b"HY000", rest));
    Some(Error::Server(ServerError {
        code: u16::from_le_bytes([*low, *high]),
        message: String::from_utf8_lossy(message).into_owned(),
        state: String::from_utf8_lossy(state).into_owned(),
    }))
}

pub(super) fn unexpected(what: &str) -> Error {
    Error::Other(format!("the server does not follow MySQL's protocol: it has sent {what}").into())
}

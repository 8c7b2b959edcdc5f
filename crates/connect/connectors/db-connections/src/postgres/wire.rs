//! The socket of a connection and its two buffers. It writes and reads at the same time, because the server stops
//! reading a long pipeline while its answers are not read. A dropped future loses no bytes.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, timeout, timeout_at};

use super::{Error, Result};

/// PostgreSQL's own limit.
const MESSAGE_BYTES_MAX: usize = 1 << 30;
const READ_BYTES: usize = 64 << 10;

pub(super) trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

pub(super) struct Wire {
    socket: Box<dyn Socket>,
    pub outgoing: BytesMut,
    incoming: BytesMut,
    silence_timeout: Duration,
    silent_since: Option<Instant>,
    pub is_broken: bool,
}

impl Wire {
    pub fn new(socket: Box<dyn Socket>, silence_timeout: Duration) -> Wire {
        let (outgoing, incoming) = (BytesMut::new(), BytesMut::new());
        Wire { socket, outgoing, incoming, silence_timeout, silent_since: None, is_broken: false }
    }

    /// The tag and the body of the next message, if it has arrived.
    pub fn buffered(&mut self) -> Result<Option<(u8, Bytes)>> {
        split_message(&mut self.incoming).inspect_err(|_| self.is_broken = true)
    }

    /// Sends what is queued, and waits for the next message.
    pub async fn receive(&mut self) -> Result<(u8, Bytes)> {
        loop {
            if let Some(message) = self.buffered()? {
                return Ok(message);
            }
            if self.is_broken {
                return Err(self.lose("an earlier request has failed"));
            }
            let deadline = *self.silent_since.get_or_insert_with(Instant::now) + self.silence_timeout;
            match timeout_at(deadline, poll_fn(|context| self.poll_exchange(context))).await {
                Ok(Ok(0)) => return Err(self.lose("the server has closed it")),
                Ok(Ok(_)) => self.silent_since = None,
                Ok(Err(error)) => return Err(self.lose(error)),
                Err(_) => return Err(self.lose_by_silence()),
            }
        }
    }

    /// Sends what is queued, for a message that has no answer.
    pub async fn send(&mut self) -> Result<()> {
        match timeout(self.silence_timeout, poll_fn(|context| self.poll_send(context))).await {
            Ok(sent) => sent.map_err(|error| self.lose(error)),
            Err(_) => Err(self.lose_by_silence()),
        }
    }

    pub async fn shut_down(&mut self) {
        if self.send().await.is_ok() {
            let _ = self.socket.shutdown().await;
        }
    }

    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.outgoing.is_empty() {
            match ready!(Pin::new(&mut self.socket).poll_write(context, &self.outgoing))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.outgoing.advance(written),
            }
        }
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_exchange(&mut self, context: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let sent = self.poll_send(context);
        // The buffer grows with the bytes that arrive, not with the length that a message claims.
        if self.incoming.capacity() - self.incoming.len() < READ_BYTES / 16 {
            self.incoming.reserve(READ_BYTES.max(self.incoming.len()));
        }
        // The server's last words explain more than a failed write does.
        match (pin!(self.socket.read_buf(&mut self.incoming)).poll(context), sent) {
            (Poll::Pending, Poll::Ready(Err(error))) => Poll::Ready(Err(error)),
            (read, _) => read,
        }
    }

    fn lose_by_silence(&mut self) -> Error {
        self.lose(format!("the server has not responded for {} s", self.silence_timeout.as_secs()))
    }

    fn lose(&mut self, reason: impl std::fmt::Display) -> Error {
        self.is_broken = true;
        Error::lost(format_args!("the connection to PostgreSQL is lost: {reason}"))
    }
}

pub(super) fn split_message(incoming: &mut BytesMut) -> Result<Option<(u8, Bytes)>> {
    let Some(&[tag, a, b, c, d]) = incoming.first_chunk() else { return Ok(None) };
    let length = u32::from_be_bytes([a, b, c, d]) as usize;
    if !(4..=MESSAGE_BYTES_MAX).contains(&length) {
        return Err(Error::protocol(format_args!("a message of {length} bytes")));
    }
    if incoming.len() <= length {
        return Ok(None);
    }
    incoming.advance(5);
    Ok(Some((tag, incoming.split_to(length - 4).freeze())))
}

/// Reads the fields of a message. A message that is too short gives an error.
pub struct Reader(pub Bytes);

impl Reader {
    pub fn bytes(&mut self, count: usize) -> Result<Bytes> {
        if count > self.0.len() { Err(incomplete()) } else { Ok(self.0.split_to(count)) }
    }

    pub fn u8(&mut self) -> Result<u8> {
        self.0.try_get_u8().map_err(|_| incomplete())
    }

    pub fn u16(&mut self) -> Result<u16> {
        self.0.try_get_u16().map_err(|_| incomplete())
    }

    pub fn u32(&mut self) -> Result<u32> {
        self.0.try_get_u32().map_err(|_| incomplete())
    }

    pub fn u64(&mut self) -> Result<u64> {
        self.0.try_get_u64().map_err(|_| incomplete())
    }

    /// Text that ends with a zero byte.
    pub fn text(&mut self) -> Result<String> {
        let end = self.0.iter().position(|&byte| byte == 0).ok_or_else(incomplete)?;
        let text = String::from_utf8_lossy(&self.bytes(end)?).into_owned();
        self.0.advance(1);
        Ok(text)
    }
}

pub(super) fn incomplete() -> Error {
    Error::protocol("an incomplete message")
}

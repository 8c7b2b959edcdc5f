//! Decrypts and encrypts the bytes of a connection whose TLS handshake is complete.
//!
//! A session can hold input that it has taken from the socket but not yet passed on. epoll does not report that input,
//! so the end of a turn (`reactor/flushing`) asks `has_input` and lists the connection for the next turn.

use std::cell::RefCell;
use std::io::{self, BufRead, ErrorKind, Read, Write};
use std::net::TcpStream;

use bytes::{Buf, Bytes};

use crate::network::connection::ReadEnd;

/// The most bytes that are read, or encrypted, in one step. They fit into a processor's second-level cache.
const BUFFER: usize = 128 << 10;
/// The fewest bytes that a read asks the socket for.
const READ_MIN: usize = 4 << 10;
/// An upper bound on the size of one TLS record on the wire.
const RECORD_MAX: usize = 18 << 10;

/// Lends the thread's buffer for encrypted input and plain output. A thread without TLS never allocates it.
pub fn with_buffer<T>(work: impl FnOnce(&mut [u8]) -> T) -> T {
    thread_local! {
        static OWN: RefCell<Vec<u8>> = RefCell::new(vec![0; BUFFER]);
    }
    OWN.with_borrow_mut(|buffer| work(buffer))
}

pub struct TlsSession {
    tls: rustls::Connection,
    /// Encrypted bytes that were read from the socket, but have not been given to `tls`.
    encrypted: Bytes,
    has_input: bool,
}

impl TlsSession {
    pub fn new(tls: impl Into<rustls::Connection>) -> Box<TlsSession> {
        let mut tls = tls.into();
        // `Output` encrypts more only when everything is sent, which bounds this buffer.
        tls.set_buffer_limit(None);
        // The peer's first request may have arrived together with the end of the handshake.
        Box::new(TlsSession { tls, encrypted: Bytes::new(), has_input: true })
    }

    /// Whether `read` can make progress without the socket.
    pub fn has_input(&self) -> bool {
        self.has_input
    }

    /// Given that `missing` plain bytes are needed, returns how many bytes must still arrive at the socket, at least.
    pub fn missing_at_socket(&self, missing: usize) -> usize {
        if self.has_input { 0 } else { missing.saturating_sub(RECORD_MAX) }
    }

    /// Passes at most `bytes_max` plain bytes to `sink`, with at most one read of the socket. Returns true if more
    /// input may be available at once.
    pub fn read(
        &mut self,
        mut socket: &TcpStream,
        bytes_max: usize,
        sink: impl FnMut(&[u8]) -> Result<(), ReadEnd>,
    ) -> Result<bool, ReadEnd> {
        if self.has_input {
            let mut encrypted = std::mem::take(&mut self.encrypted);
            let left = self.decrypt(&encrypted, bytes_max, sink)?;
            if left > 0 {
                encrypted.advance(encrypted.len() - left);
                self.encrypted = encrypted;
            }
            return Ok(true);
        }
        with_buffer(|buffer| {
            let buffer = &mut buffer[..bytes_max.clamp(READ_MIN, BUFFER)];
            let count = match socket.read(buffer) {
                Ok(0) => return Err(ReadEnd::Closed),
                Ok(count) => count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(true),
                Err(error) => return Err(ReadEnd::Failed(error)),
            };
            let left = self.decrypt(&buffer[..count], bytes_max, sink)?;
            if left > 0 {
                self.encrypted = Bytes::copy_from_slice(&buffer[count - left..count]);
            }
            Ok(self.has_input || count == buffer.len())
        })
    }

    /// Decrypts `input` until `bytes_max` bytes have gone to `sink`. Returns how many bytes of `input` are left.
    fn decrypt(
        &mut self,
        mut input: &[u8],
        mut bytes_max: usize,
        mut sink: impl FnMut(&[u8]) -> Result<(), ReadEnd>,
    ) -> Result<usize, ReadEnd> {
        loop {
            match self.tls.reader().into_first_chunk() {
                Ok([]) => return Err(ReadEnd::Closed),
                Ok(_) if bytes_max == 0 => {
                    self.has_input = true;
                    return Ok(input.len());
                }
                Ok(plain) => {
                    let count = plain.len().min(bytes_max);
                    sink(&plain[..count])?;
                    self.tls.reader().consume(count);
                    bytes_max -= count;
                }
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(ReadEnd::Failed(error)),
                Err(_) if input.is_empty() => {
                    self.has_input = false;
                    return Ok(0);
                }
                Err(_) => {
                    self.tls.read_tls(&mut input).map_err(ReadEnd::Failed)?;
                    let processed = self.tls.process_new_packets();
                    processed.map_err(|error| ReadEnd::Failed(io::Error::other(error)))?;
                }
            }
        }
    }

    /// Encrypts `plain` and queues it for `send`.
    pub fn encrypt(&mut self, plain: &[u8]) -> io::Result<()> {
        self.tls.writer().write_all(plain)
    }

    pub fn has_output(&self) -> bool {
        self.tls.wants_write()
    }

    /// Sends the queued encrypted bytes. Returns false if the socket's send buffer is full.
    pub fn send(&mut self, mut socket: &TcpStream) -> io::Result<bool> {
        while self.tls.wants_write() {
            match self.tls.write_tls(&mut socket) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Tells the peer that the connection ends, if the socket takes that message now.
    pub fn close(&mut self, socket: &TcpStream) {
        self.tls.send_close_notify();
        let _ = self.send(socket);
    }
}

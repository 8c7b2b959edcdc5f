//! A socket that limits the size of Redis' answers. The library would read any answer into memory.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::net::Stream;

/// The bytes that a socket has read for the present request.
#[derive(Clone)]
pub struct Received {
    bytes: Arc<AtomicUsize>,
    bytes_max: usize,
}

impl Received {
    pub fn new(bytes_max: usize) -> Received {
        Received { bytes: Arc::default(), bytes_max }
    }

    /// Call it before each request.
    pub fn reset(&self) {
        self.bytes.store(0, Ordering::Relaxed);
    }

    pub fn is_too_large(&self) -> bool {
        self.bytes.load(Ordering::Relaxed) > self.bytes_max
    }
}

pub struct Limited {
    pub stream: Box<dyn Stream>,
    pub received: Received,
}

impl AsyncRead for Limited {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        self.received.bytes.fetch_add(buffer.filled().len() - before, Ordering::Relaxed);
        if self.received.is_too_large() {
            buffer.set_filled(before);
            return Poll::Ready(Err(io::ErrorKind::FileTooLarge.into()));
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Limited {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

//! A response body that blocking code writes while it is sent, so that a large page is never in memory as a whole.

use std::io::{self, Write};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::body::{Body, Bytes, HttpBody};
use hyper::body::Frame;
use tokio::sync::{Semaphore, mpsc};

/// A body up to this size is sent with its length, which the simplest scripts understand. A larger one is chunked.
const WHOLE_BYTES_MAX: usize = 1 << 20;
const PIECE_BYTES: usize = 64 << 10;
/// Each body in progress has a thread. Further bodies wait.
static WRITERS: Semaphore = Semaphore::const_new(16);

/// Runs `write` on a worker thread. Its writes wait for the client, and fail when the client is gone.
pub async fn streamed(write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static) -> Body {
    let permit = WRITERS.acquire().await;
    let (sender, mut pieces) = mpsc::channel(1);
    let thread = tokio::task::spawn_blocking(move || {
        let mut writer = PieceWriter { buffer: Vec::new(), limit: WHOLE_BYTES_MAX, sender };
        let _ = write(&mut writer).and_then(|()| writer.send(true));
        drop(permit);
    });
    let first = pieces.recv().await;
    // Nothing is sent yet, so a panic can still become the status 500.
    if first.is_none()
        && let Err(error) = thread.await
        && let Ok(panic) = error.try_into_panic()
    {
        std::panic::resume_unwind(panic);
    }
    match first {
        Some(Piece { bytes, is_last: true }) => bytes.into(),
        first => Body::new(Pieces { first, pieces, has_ended: false }),
    }
}

struct Piece {
    bytes: Vec<u8>,
    is_last: bool,
}

struct PieceWriter {
    buffer: Vec<u8>,
    limit: usize,
    sender: mpsc::Sender<Piece>,
}

impl PieceWriter {
    fn send(&mut self, is_last: bool) -> io::Result<()> {
        self.limit = PIECE_BYTES;
        let piece = Piece { bytes: std::mem::take(&mut self.buffer), is_last };
        self.sender.blocking_send(piece).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

impl Write for PieceWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() >= self.limit {
            self.send(false)?;
        }
        self.buffer.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Pieces {
    first: Option<Piece>,
    pieces: mpsc::Receiver<Piece>,
    has_ended: bool,
}

impl HttpBody for Pieces {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let piece = match self.first.take() {
            Some(first) => first,
            // An error aborts the connection, so that the client does not take a part for the whole.
            None => {
                ready!(self.pieces.poll_recv(context)).ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?
            }
        };
        self.has_ended = piece.is_last;
        Poll::Ready(Some(Ok(Frame::data(piece.bytes.into()))))
    }
}

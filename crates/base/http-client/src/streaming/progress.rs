//! Tells a slow transfer from one that has stalled.

use std::convert::Infallible;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use hyper::body::{Body, Bytes, Frame, SizeHint};

/// Less than this is no progress, so a server cannot keep a call alive with single bytes.
pub(super) const STEP_BYTES: usize = 64 << 10;

/// When a transfer has last advanced. A `Pool` updates the one among a request's extensions.
#[derive(Clone)]
pub struct Progress(Arc<Mutex<Instant>>);

impl Default for Progress {
    fn default() -> Progress {
        Progress(Arc::new(Mutex::new(Instant::now())))
    }
}

impl Progress {
    /// Restarts the timeout.
    pub fn advance(&self) {
        *self.last() = Instant::now();
    }

    /// Returns `None`, and drops `transfer`, after `limit` without progress.
    pub async fn timeout<T>(&self, limit: Duration, transfer: impl Future<Output = T>) -> Option<T> {
        let mut transfer = pin!(transfer);
        let mut left = limit;
        loop {
            if let Ok(outcome) = tokio::time::timeout(left, &mut transfer).await {
                return Some(outcome);
            }
            left = limit.checked_sub(self.last().elapsed())?;
        }
    }

    fn last(&self) -> MutexGuard<'_, Instant> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A request body in steps. hyper asks for the next one when the socket has taken earlier ones.
pub(super) struct SteppedBody {
    pub rest: Bytes,
    pub progress: Progress,
}

impl Body for SteppedBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let size = self.rest.len().min(STEP_BYTES);
        if size == STEP_BYTES {
            self.progress.advance();
        }
        Poll::Ready((size > 0).then(|| Ok(Frame::data(self.rest.split_to(size)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.rest.len() as u64)
    }
}

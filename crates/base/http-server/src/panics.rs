//! Confines a panic to the request or the task in which it happens.

use std::any::Any;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::Poll;

/// What the client of a request that has panicked is told. The panic's own text may have data of other clients.
pub const PANIC_MESSAGE: &str =
    "The request has failed because of an internal error. See the log of the server.";

/// Gives the text of the panic if `work` panics.
pub fn catch_panic<F: Future + Unpin>(mut work: F) -> impl Future<Output = Result<F::Output, String>> {
    poll_fn(move |context| match catch_unwind(AssertUnwindSafe(|| Pin::new(&mut work).poll(context))) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(panic_text(panic))),
    })
}

/// The text of a panic that was caught.
pub fn panic_text(panic: Box<dyn Any + Send>) -> String {
    match panic.downcast::<String>() {
        Ok(text) => *text,
        Err(panic) => panic.downcast_ref::<&str>().map_or("no text", |text| text).to_owned(),
    }
}

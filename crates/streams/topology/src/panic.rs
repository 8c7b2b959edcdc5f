//! Turns a panic of the application's code into an error, so that it takes the way of an exception in Java.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::BoxError;

/// The error that stands for a panic of a closure, a processor or a serde.
#[derive(Debug, thiserror::Error)]
#[error("panicked: {message}")]
pub struct Panic {
    message: String,
}

impl Panic {
    /// The text of the panic.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Whether a panic is among the causes of `error`.
    pub fn has_caused(error: &(dyn std::error::Error + 'static)) -> bool {
        std::iter::successors(Some(error), |error| error.source()).take(32).any(|error| error.is::<Panic>())
    }
}

impl From<Box<dyn Any + Send>> for Panic {
    #[cold]
    fn from(payload: Box<dyn Any + Send>) -> Panic {
        let text = match payload.downcast_ref::<String>() {
            Some(text) => text.as_str(),
            None => payload.downcast_ref::<&str>().copied().unwrap_or("no message"),
        };
        Panic { message: text.to_owned() }
    }
}

/// Runs the application's code. A panic leaves the task as an early return of an error would.
#[inline]
#[doc(hidden)]
pub fn catch_panic<T>(call: impl FnOnce() -> Result<T, BoxError>) -> Result<T, BoxError> {
    catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|payload| Err(Panic::from(payload).into()))
}

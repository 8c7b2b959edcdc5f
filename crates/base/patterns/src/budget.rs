//! The limits on the compiled size of one pattern, and of all patterns of a request.
//!
//! Plugins compile their patterns far below the code that knows the request, so the budget belongs to the thread.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;

use crate::Error;

const PATTERN_BYTES_MAX: usize = 16 << 20;

thread_local! {
    static CURRENT: Cell<Option<Budget>> = const { Cell::new(None) };
}

/// The bytes that the patterns of one request may take together. A pattern that is dropped gives nothing back, so the
/// budget also limits the time of compiling.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    limit: usize,
    spent: usize,
}

/// Puts the enclosing budget back, also after a panic.
struct Enclosing(Option<Budget>);

impl Drop for Enclosing {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}

impl Budget {
    pub fn new(bytes: usize) -> Budget {
        Budget { limit: bytes, spent: 0 }
    }

    /// Pays for the patterns that `work` compiles on this thread.
    pub fn run<T>(&mut self, work: impl FnOnce() -> T) -> T {
        let _enclosing = Enclosing(CURRENT.replace(Some(*self)));
        let result = work();
        *self = CURRENT.get().unwrap_or(*self);
        result
    }

    /// Pays for the patterns that `work` compiles, but not for those of tasks that it spawns.
    pub async fn run_async<T>(mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|context| self.run(|| work.as_mut().poll(context))).await
    }
}

/// What one pattern has cost so far.
#[derive(Default)]
pub(crate) struct Account(usize);

impl Account {
    /// Must be called before the memory is allocated.
    pub fn charge(&mut self, bytes: usize) -> Result<(), Error> {
        self.0 = self.0.saturating_add(bytes);
        if self.0 > PATTERN_BYTES_MAX {
            return Err(Error::TooLarge(PATTERN_BYTES_MAX));
        }
        let Some(mut budget) = CURRENT.get() else { return Ok(()) };
        budget.spent = budget.spent.saturating_add(bytes);
        CURRENT.set(Some(budget));
        if budget.spent > budget.limit { Err(Error::OverBudget(budget.limit)) } else { Ok(()) }
    }
}

//! Stops the work of a thread when its result is no longer wanted. Long comparisons and checks look at the flag, and end
//! as if they had reached their limit. Parsers do not, because callers keep their results.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

thread_local! {
    static CURRENT: RefCell<Option<Arc<AtomicBool>>> = const { RefCell::new(None) };
}

/// Cancels its work when it is dropped.
pub struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Puts the thread's earlier flag back, also after a panic.
struct Earlier(Option<Arc<AtomicBool>>);

impl Drop for Earlier {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// Prepares `work` for another thread. Its result means nothing once the guard is dropped.
pub fn cancellable<T>(work: impl FnOnce() -> T) -> (CancelOnDrop, impl FnOnce() -> T) {
    let flag = Arc::new(AtomicBool::new(false));
    let guard = CancelOnDrop(Arc::clone(&flag));
    let work = move || {
        let _earlier = Earlier(CURRENT.replace(Some(flag)));
        work()
    };
    (guard, work)
}

/// Whether this thread runs [`cancellable`] work whose guard has been dropped.
pub fn is_cancelled() -> bool {
    CURRENT.with_borrow(|flag| flag.as_ref().is_some_and(|flag| flag.load(Ordering::Relaxed)))
}

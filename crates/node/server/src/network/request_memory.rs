//! Limits the memory for requests. Only Produce requests count against `barnabas.request.memory.max.bytes`, from
//! their first byte until they are written to the log. A response that waits for followers holds no request memory.
//! All other requests share a separate reserve, so the requests that free memory (fetches of followers, heartbeats)
//! are read even when the memory for Produce requests is full.
//!
//! When the memory for one kind of request is exhausted, connections stop reading requests of that kind. The exception
//! is the connection that holds the `Permit`, of which there is only one at a time. This way a frame of any allowed
//! size gets through, however small the limit is, and it is processed before the next frame is read.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicIsize, Ordering};

use bytes::{Bytes, BytesMut};

/// The separate memory budget shared by all requests other than Produce.
const RESERVE: usize = 32 << 20;
/// The memory for the incomplete frames of clients that have not logged in.
const LOGIN_BYTES_MAX: usize = 8 << 20;

/// The kinds of request that have separate memory budgets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    Produce,
    Other,
}

/// Bytes of requests in memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeldBytes {
    /// Bytes of Produce requests that are still arriving.
    pub arriving: isize,
    /// Bytes of complete Produce requests that have not been written to the log yet. This can be negative, because a
    /// thread subtracts the requests that it writes even if another thread has read and counted them.
    pub unwritten: isize,
    /// Bytes of non-Produce requests that have not been answered yet.
    pub others: isize,
}

/// Whether there is enough request memory to read more Produce requests, and to read more requests of other kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FreeMemory {
    pub produce: bool,
    pub others: bool,
    /// There is so much free memory that frames may be read before the earlier ones are answered.
    pub is_ample: bool,
}

/// A node's memory budget for requests. Each thread reports its usage with `change` once per turn, and calls
/// `free_memory` to find out whether it may read more.
#[derive(Debug)]
pub struct RequestMemory {
    produce_max: usize,
    arriving: AtomicIsize,
    unwritten: AtomicIsize,
    others: AtomicIsize,
    logins: AtomicIsize,
    /// For each request kind, whether some connection holds the single `Permit` to read beyond the memory limit.
    produce_permit_taken: AtomicBool,
    other_permit_taken: AtomicBool,
}

/// Allows one connection on the node to read one more request even though the request memory limit has been reached.
/// Dropping the permit makes it available to another connection.
#[derive(Debug)]
pub struct Permit {
    memory: Arc<RequestMemory>,
    pub kind: RequestKind,
}

thread_local! {
    /// The net change in the bytes of complete Produce requests on this thread since the last
    /// `take_produce_bytes_change`: bytes read minus bytes dropped.
    static PRODUCE_BYTES_CHANGE: Cell<isize> = const { Cell::new(0) };
}

/// A buffer with the complete Produce requests from one read. The reading thread adds the buffer's size to its counter.
/// Whichever thread drops the last slice of the buffer subtracts the size from its own counter.
struct CountedBytes(BytesMut);

/// Counts the buffer as request memory until its last slice is dropped. This costs one allocation, no more than calling
/// `freeze` and taking a first slice.
pub fn count_until_dropped(bytes: BytesMut) -> Bytes {
    PRODUCE_BYTES_CHANGE.set(PRODUCE_BYTES_CHANGE.get() + bytes.len() as isize);
    Bytes::from_owner(CountedBytes(bytes))
}

/// Returns this thread's net change, since the last call, in the bytes held by fully received Produce requests.
pub fn take_produce_bytes_change() -> isize {
    PRODUCE_BYTES_CHANGE.replace(0)
}

impl AsRef<[u8]> for CountedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for CountedBytes {
    fn drop(&mut self) {
        PRODUCE_BYTES_CHANGE.set(PRODUCE_BYTES_CHANGE.get() - self.0.len() as isize);
    }
}

impl HeldBytes {
    pub fn all(self) -> isize {
        self.arriving + self.unwritten + self.others
    }

    /// Adjusts this total after one contributor's usage has changed from `before` to `now`.
    pub fn change(&mut self, before: HeldBytes, now: HeldBytes) {
        self.arriving += now.arriving - before.arriving;
        self.unwritten += now.unwritten - before.unwritten;
        self.others += now.others - before.others;
    }
}

impl FreeMemory {
    pub const ALL: FreeMemory = FreeMemory { produce: true, others: true, is_ample: true };

    pub fn is_for(self, kind: RequestKind) -> bool {
        match kind {
            RequestKind::Produce => self.produce,
            RequestKind::Other => self.others,
        }
    }
}

impl RequestMemory {
    /// `produce_max` is the memory limit for all Produce requests together, in bytes.
    pub fn new(produce_max: usize) -> Arc<RequestMemory> {
        Arc::new(RequestMemory {
            produce_max,
            arriving: AtomicIsize::new(0),
            unwritten: AtomicIsize::new(0),
            others: AtomicIsize::new(0),
            logins: AtomicIsize::new(0),
            produce_permit_taken: AtomicBool::new(false),
            other_permit_taken: AtomicBool::new(false),
        })
    }

    /// Records that a thread's memory usage has changed from `before`, which it last reported, to `now`.
    pub fn change(&self, before: HeldBytes, now: HeldBytes) {
        for (total, change) in [
            (&self.arriving, now.arriving - before.arriving),
            (&self.unwritten, now.unwritten - before.unwritten),
            (&self.others, now.others - before.others),
        ] {
            if change != 0 {
                total.fetch_add(change, Ordering::Relaxed);
            }
        }
    }

    /// Records that a client that has not logged in holds `now` bytes instead of `before`.
    pub fn change_login_bytes(&self, before: usize, now: usize) {
        if now != before {
            self.logins.fetch_add(now as isize - before as isize, Ordering::Relaxed);
        }
    }

    pub fn is_login_memory_exceeded(&self) -> bool {
        self.logins.load(Ordering::Relaxed) > LOGIN_BYTES_MAX as isize
    }

    /// The free memory as one thread sees it. `now` is the thread's current usage, and `before` is the usage that it
    /// last reported.
    pub fn free_memory(&self, before: HeldBytes, now: HeldBytes) -> FreeMemory {
        let arriving = self.arriving.load(Ordering::Relaxed) + now.arriving - before.arriving;
        let unwritten = self.unwritten.load(Ordering::Relaxed) + now.unwritten - before.unwritten;
        let others = self.others.load(Ordering::Relaxed) + now.others - before.others;
        let produce = arriving + unwritten;
        FreeMemory {
            produce: is_below(produce, self.produce_max),
            others: is_below(others, RESERVE),
            is_ample: is_below(produce, self.produce_max / 2) && is_below(others, RESERVE / 2),
        }
    }

    /// Takes the permit for this kind of request. Returns `None` if another connection holds it. For Produce requests,
    /// also returns `None` while at least `frame_max` bytes are waiting to be written to the log. In that case the disk
    /// is slow, and memory will be freed as soon as it catches up.
    pub fn permit(self: &Arc<Self>, kind: RequestKind, frame_max: usize) -> Option<Permit> {
        let is_allowed =
            kind == RequestKind::Other || is_below(self.unwritten.load(Ordering::Relaxed), frame_max);
        let is_free = is_allowed && !self.permit_taken(kind).swap(true, Ordering::Relaxed);
        is_free.then(|| Permit { memory: Arc::clone(self), kind })
    }

    fn permit_taken(&self, kind: RequestKind) -> &AtomicBool {
        match kind {
            RequestKind::Produce => &self.produce_permit_taken,
            RequestKind::Other => &self.other_permit_taken,
        }
    }
}

fn is_below(held: isize, max: usize) -> bool {
    usize::try_from(held).unwrap_or(0) < max
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.memory.permit_taken(self.kind).store(false, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: HeldBytes = HeldBytes { arriving: 0, unwritten: 0, others: 0 };

    #[test]
    fn each_kind_of_requests_has_its_own_limit() {
        let memory = RequestMemory::new(100);
        memory.change(NONE, HeldBytes { arriving: 25, unwritten: 24, others: 100 });
        assert_eq!(memory.free_memory(NONE, NONE), FreeMemory::ALL);
        memory.change(NONE, HeldBytes { arriving: 25, unwritten: 25, ..NONE });
        assert_eq!(memory.free_memory(NONE, NONE), FreeMemory { is_ample: false, ..FreeMemory::ALL });
        let full = FreeMemory { produce: false, is_ample: false, ..FreeMemory::ALL };
        assert_eq!(memory.free_memory(NONE, HeldBytes { unwritten: 1, ..NONE }), full);
        memory.change(NONE, HeldBytes { arriving: 1, others: RESERVE as isize, ..NONE });
        assert_eq!(
            memory.free_memory(NONE, NONE),
            FreeMemory { produce: false, others: false, is_ample: false }
        );
        // A total can be negative: one thread may write a request that another thread has read, and report the decrease
        // before the other thread reports the increase.
        memory.change(NONE, HeldBytes { unwritten: -200, others: -(RESERVE as isize), ..NONE });
        assert_eq!(memory.free_memory(NONE, NONE), FreeMemory::ALL);
    }

    #[test]
    fn only_one_connection_holds_the_permit() {
        let memory = RequestMemory::new(100);
        let permit = memory.permit(RequestKind::Produce, 50).unwrap();
        assert!(memory.permit(RequestKind::Produce, 50).is_none());
        assert!(memory.permit(RequestKind::Other, 50).is_some());
        drop(permit);
        assert!(memory.permit(RequestKind::Produce, 50).is_some());
        memory.change(NONE, HeldBytes { unwritten: 50, ..NONE });
        assert!(memory.permit(RequestKind::Produce, 50).is_none(), "what is written soon frees memory");
    }

    #[test]
    fn a_request_counts_until_its_last_slice_is_dropped_on_any_thread() {
        take_produce_bytes_change();
        let frame = count_until_dropped(BytesMut::from(&[7; 1000][..]));
        let records = frame.slice(100..900);
        drop(frame);
        assert_eq!(take_produce_bytes_change(), 1000);
        let elsewhere = std::thread::spawn(move || {
            drop(records);
            take_produce_bytes_change()
        });
        assert_eq!(elsewhere.join().unwrap(), -1000);
        assert_eq!(take_produce_bytes_change(), 0);
    }
}

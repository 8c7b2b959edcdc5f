//! A task: one partition of one subtopology, without a network or a clock.
//!
//! ```text
//! new --> standby --start--> active --stop--> standby
//!         restore            add_records, process, punctuate, drain_output
//!         checkpoint         prepare_commit, committed
//! ```

mod commit;
mod config;
mod inputs;
mod offset_metadata;
mod outbox;
mod outlet;
mod setup;
mod timestamps;

use std::sync::Arc;
use std::task::Waker;

pub use commit::Commit;
pub use config::{ErrorHandler, Failure, Response, Stage, TaskConfig};
pub use inputs::Input;
use inputs::Queue;
pub(crate) use outbox::{Outbox, Partitioner, Route, Target};
pub use outbox::{Output, Partitions};
pub use outlet::Outlet;
pub use setup::Changelog;
use streams_rules::order::Order;
use streams_state::SharedStore;
pub use timestamps::{CustomExtractor, TimestampExtractor};

use crate::{Error, Plan, PunctuationType, Result, State, TaskContext, TaskId};

/// `process` returns when this much output waits, so that the runtime can send it.
const OUTPUT_BYTES_MAX: usize = 1 << 20;

/// Runs one partition of one subtopology. All times are milliseconds since 1970.
///
/// Dropping a task closes it. Its uncommitted writes vanish, and its stores on disk stay at their last checkpoints. After
/// [`Error::Failed`], take the output if you want the dead letters, and drop the task.
#[doc(hidden)]
pub struct Task {
    cx: TaskContext,
    plan: Arc<Plan>,
    state: State,
    /// The topology's number of each slot's node, in rising order.
    nodes: Vec<usize>,
    own: Vec<OwnStore>,
    queues: Vec<Queue>,
    /// The slots of the asynchronous processors.
    asynchronous: Vec<usize>,
    waker: Waker,
    order: Order,
    is_active: bool,
    is_filling: bool,
    /// Whether a commit waits for asynchronous calls.
    is_draining: bool,
    /// Whether `prepare_commit` has covered work that `committed` has not confirmed.
    has_prepared_work: bool,
}

/// A store that the task writes.
struct OwnStore {
    index: usize,
    is_logged: bool,
    /// Whether an input topic is its changelog.
    is_source: bool,
}

/// What a task has done since it was made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TaskMetrics {
    /// The input records that it has processed.
    pub processed: u64,
    /// The records that sources, processors or error handlers have dropped.
    pub dropped: u64,
    /// How often a closure of the DSL could not see a null key or value that the same closure in Java gets.
    pub unseen_nulls: u64,
    /// The calls of punctuators.
    pub punctuations: u64,
    /// The records that it has processed while another input was empty.
    pub enforced: u64,
    /// The changelog records that it has restored.
    pub restored: u64,
    /// The sum of the processed records' ages.
    pub latency_ms_sum: u64,
    /// The highest of those ages.
    pub latency_ms_max: u64,
}

impl TaskMetrics {
    fn count_record(&mut self, age_ms: i64, is_enforced: bool) {
        let age_ms = age_ms.max(0) as u64;
        self.processed += 1;
        self.enforced += u64::from(is_enforced);
        self.latency_ms_sum = self.latency_ms_sum.wrapping_add(age_ms);
        self.latency_ms_max = self.latency_ms_max.max(age_ms);
    }
}

impl Task {
    /// The id.
    pub fn id(&self) -> TaskId {
        self.cx.id
    }

    /// Whether the task processes records.
    pub fn is_active(&self) -> bool {
        self.is_active
    }

    /// The highest timestamp that the task has processed, or -1.
    pub fn stream_time(&self) -> i64 {
        self.cx.stream_time
    }

    /// The counters.
    pub fn metrics(&self) -> TaskMetrics {
        self.cx.metrics
    }

    /// Sets what an asynchronous call wakes when it can go on. Then call `process` or `prepare_commit` again.
    pub fn set_waker(&mut self, waker: Waker) {
        self.waker = waker;
    }

    /// Processes buffered records in the order of their times, each followed by the punctuators of stream time.
    ///
    /// It returns the number of records that it took. It stops early to wait for an input or for asynchronous calls, when
    /// much output waits, and when it wants a commit. Drain the output after each call, also after one that returns 0.
    pub fn process(&mut self, now: i64, records_max: usize) -> Result<usize> {
        self.check_role(true)?;
        self.cx.now = now;
        self.poll_calls()?;
        let mut records = 0;
        while records < records_max && !self.is_draining && !self.has_full_calls() {
            let taken = self.process_next()?;
            if taken == 0 {
                break;
            }
            records += taken;
            self.cx.punctuate(PunctuationType::StreamTime)?;
            if self.state.are_caches_full() {
                self.evict()?;
            }
            if self.cx.outbox.bytes() >= OUTPUT_BYTES_MAX || self.wants_commit() {
                break;
            }
        }
        self.poll_calls()?;
        Ok(records)
    }

    /// Runs the punctuators that are due, and returns their number. Call it in every round, also without new records.
    pub fn punctuate(&mut self, now: i64) -> Result<usize> {
        self.check_role(true)?;
        self.cx.now = now;
        if self.is_draining {
            return Ok(0);
        }
        let calls = self.cx.punctuate(PunctuationType::StreamTime)?
            + self.cx.punctuate(PunctuationType::WallClockTime)?;
        self.yield_cache_capacity()?;
        self.evict()?;
        self.poll_calls()?;
        Ok(calls)
    }

    /// The next time at which a punctuator is due, or at which the task stops waiting for an input.
    pub fn next_deadline(&self) -> Option<i64> {
        let waits = self.queues.iter().filter_map(|queue| queue.head.idle_deadline);
        let waits = waits.filter(|deadline| *deadline > self.cx.now && self.has_records());
        waits
            .chain(self.cx.schedules.next_time(PunctuationType::WallClockTime))
            .min()
            .filter(|_| !self.is_draining)
    }

    /// Gives the records that the task has written to `send`, in order. The one that it refuses, and the later ones, stay.
    pub fn drain_output<E>(&mut self, send: impl FnMut(Output) -> Result<(), E>) -> Result<(), E> {
        self.cx.outbox.drain(send)
    }

    /// Whether asynchronous processors hold records.
    pub fn has_open_calls(&self) -> bool {
        self.loads().any(|(records, _)| records > 0)
    }

    /// A context that has all stores of the task.
    pub(crate) fn context(&mut self, now: i64) -> &mut TaskContext {
        self.cx.leave_record(now);
        self.cx.current = self.cx.slots.len() - 1;
        &mut self.cx
    }

    fn has_full_calls(&self) -> bool {
        self.loads().any(|(records, limit)| records >= limit)
    }

    fn loads(&self) -> impl Iterator<Item = (usize, usize)> {
        self.asynchronous.iter().filter_map(|slot| self.cx.slots[*slot].node.as_ref()?.load())
    }

    fn poll_calls(&mut self) -> Result<()> {
        self.asynchronous
            .iter()
            .try_for_each(|slot| self.cx.run(*slot, |node, cx| node.poll(cx, &self.waker)))
    }

    fn own_stores(&self) -> impl Iterator<Item = &SharedStore> {
        self.own.iter().map(|own| &self.cx.stores[own.index].attached.store)
    }

    fn check_role(&self, is_active: bool) -> Result<()> {
        self.cx.check_alive()?;
        if self.is_active == is_active {
            return Ok(());
        }
        let role = if self.is_active { "active" } else { "a standby" };
        Err(Error::Usage(format!("task {} cannot do this while it is {role}", self.cx.id)))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.close_nodes();
    }
}

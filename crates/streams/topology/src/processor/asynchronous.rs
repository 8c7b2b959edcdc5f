//! The node that calls an asynchronous function. A key has at most one call that runs or is ready to run; its later
//! records wait behind that call.

use std::collections::VecDeque;
use std::collections::hash_map::Entry;
use std::hash::Hash;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::task::{self, Poll, Waker};

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};

use super::{Node, TaskContext};
use crate::record::{Parcel, unpack};
use crate::{BoxError, Bytes, Item, Outcome, Panic, Record, RecordContext, Stage, catch_panic};

type Answer<K, V> = Result<Vec<Record<K, V>>, BoxError>;
pub(super) type Call<K, V, KOut, VOut> =
    Arc<dyn Fn(Record<K, V>) -> BoxFuture<'static, Answer<KOut, VOut>> + Send + Sync>;

/// What the task knew when the record arrived. The nodes downstream and the error handler see it again.
struct Cause {
    context: RecordContext,
    source_bytes: (Option<Bytes>, Option<Bytes>),
}

struct Ended<K, KOut, VOut> {
    key: Option<K>,
    cause: Cause,
    answer: Answer<KOut, VOut>,
}

type Queue<K, V> = VecDeque<(Record<K, V>, Cause)>;

pub(super) struct Calls<K, V, KOut, VOut> {
    call: Call<K, V, KOut, VOut>,
    limit: usize,
    running: FuturesUnordered<BoxFuture<'static, Ended<K, KOut, VOut>>>,
    ready: Queue<K, V>,
    /// It is never iterated.
    waiting: foldhash::HashMap<K, Queue<K, V>>,
    records: usize,
}

impl<K: Item + Eq + Hash, V: Item, KOut: Item, VOut: Item> Calls<K, V, KOut, VOut> {
    pub fn new(call: Call<K, V, KOut, VOut>, limit: usize) -> Self {
        let (running, ready, waiting) = Default::default();
        Calls { call, limit, running, ready, waiting, records: 0 }
    }

    fn start_ready(&mut self) {
        while self.running.len() < self.limit
            && let Some((record, cause)) = self.ready.pop_front()
        {
            let key = record.key.clone();
            let started = catch_panic(|| Ok((self.call)(record)));
            // A panic is caught for each call, so that it has its own record and releases its key.
            let answer = async move {
                let ended = AssertUnwindSafe(started?).catch_unwind().await;
                ended.unwrap_or_else(|payload| Err(Panic::from(payload).into()))
            };
            self.running.push(Box::pin(async move { Ended { key, cause, answer: answer.await } }));
        }
    }

    fn release(&mut self, key: Option<K>) {
        self.records -= 1;
        if let Some(Entry::Occupied(mut queue)) = key.map(|key| self.waiting.entry(key)) {
            match queue.get_mut().pop_front() {
                Some(next) => self.ready.push_back(next),
                None => drop(queue.remove()),
            }
        }
    }
}

impl<K: Item + Eq + Hash, V: Item, KOut: Item, VOut: Item> Node for Calls<K, V, KOut, VOut> {
    fn process(&mut self, cx: &mut TaskContext, parcel: &mut dyn Parcel) -> Outcome {
        let record: Record<K, V> = unpack(parcel);
        let cause = Cause { context: cx.record.clone(), source_bytes: cx.source_bytes.clone() };
        self.records += 1;
        match record.key.clone().map(|key| self.waiting.entry(key)) {
            Some(Entry::Occupied(mut queue)) => queue.get_mut().push_back((record, cause)),
            Some(Entry::Vacant(queue)) => {
                queue.insert(VecDeque::new());
                self.ready.push_back((record, cause));
            }
            None => self.ready.push_back((record, cause)),
        }
        Ok(())
    }

    fn poll(&mut self, cx: &mut TaskContext, waker: &Waker) -> Outcome {
        loop {
            self.start_ready();
            let polled = self.running.poll_next_unpin(&mut task::Context::from_waker(waker));
            let Poll::Ready(Some(Ended { key, cause, answer })) = polled else { return Ok(()) };
            self.release(key);
            (cx.record, cx.source_bytes, cx.has_new_work) = (cause.context, cause.source_bytes, true);
            cx.displaced = None;
            match answer {
                Ok(records) => records.into_iter().try_for_each(|record| cx.send(&mut Some(record), None))?,
                Err(error) => cx.handle(Stage::Processing, error)?,
            }
        }
    }

    fn load(&self) -> Option<(usize, usize)> {
        Some((self.records, self.limit))
    }
}

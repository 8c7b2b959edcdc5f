//! The records of a left or an outer join of two streams that still wait for a partner. Both sides share this store and
//! one clock.
//!
//! ```text
//! key:   timestamp i64, side (1 left, 0 right), key
//! value: 1, count i32, and for each record: length i32, side, value
//! ```

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::{Buf, BufMut, Bytes};
use streams_topology::{BoxError, Data, KeyValueStore, Outcome, Rows, StoreSpec, TaskContext, Timestamped};

use crate::buffered::take_sized;
use crate::throttle::{JOIN_SETTING, Throttle};
use crate::windows::JoinWindows;

const PREFIX_LENGTH: usize = 9;
const DAMAGED: &str = "a row of the store of an outer join is damaged";

#[derive(Default)]
struct Clock {
    /// The highest timestamp that either side has seen since it started.
    stream_time: i64,
    /// The next scan waits until a window from this time has closed. As on the JVM, it is the time of the last row that
    /// a scan has seen, or of an older record that has come since. `None` lets the next scan run at once.
    watched_time: Option<i64>,
    /// A scan has run, so that restored records have been seen.
    has_scanned: bool,
    throttle: Throttle,
}

/// The key of the records of one side with the same key and timestamp.
pub(super) struct Waiting(Bytes);

impl Waiting {
    pub fn new(time: i64, is_left: bool, key: &[u8]) -> Waiting {
        Waiting([&time.to_be_bytes()[..], &[is_left.into()], key].concat().into())
    }

    pub fn time(&self) -> i64 {
        (&self.0[..]).get_i64()
    }

    pub fn is_left(&self) -> bool {
        self.0[PREFIX_LENGTH - 1] == 1
    }

    pub fn key(&self) -> &[u8] {
        &self.0[PREFIX_LENGTH..]
    }
}

#[derive(Clone)]
pub(super) struct Unmatched {
    store: KeyValueStore<Bytes, Bytes>,
    windows: JoinWindows,
    clock: Arc<Mutex<Clock>>,
}

impl Unmatched {
    pub fn new(spec: &StoreSpec, windows: JoinWindows) -> Unmatched {
        Unmatched {
            store: KeyValueStore::with_serdes(spec.clone(), Bytes::serde(), Bytes::serde()),
            windows,
            clock: Arc::default(),
        }
    }

    /// Returns the name of the changelog.
    pub fn init(&mut self, context: &mut TaskContext) -> String {
        self.clock = context.shared(&self.store.spec().name);
        self.clock().throttle = Throttle::new(context, JOIN_SETTING);
        format!("{}-{}-changelog", context.application_id(), self.store.spec().name)
    }

    fn clock(&self) -> MutexGuard<'_, Clock> {
        self.clock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the stream time after a record with `timestamp`.
    pub fn advance(&self, timestamp: i64) -> i64 {
        let mut clock = self.clock();
        clock.stream_time = clock.stream_time.max(timestamp);
        clock.stream_time
    }

    pub fn add(&self, context: &mut TaskContext, waiting: &Waiting, value: &[u8]) -> Outcome {
        let mut clock = self.clock();
        if clock.has_scanned {
            clock.watched_time =
                Some(clock.watched_time.map_or(waiting.time(), |time| time.min(waiting.time())));
        }
        drop(clock);
        let mut values = self.store.get(context, &waiting.0)?.map_or(Ok(Vec::new()), decode)?;
        values.push(Bytes::copy_from_slice(value));
        Ok(self.store.put(context, &waiting.0, &encode(waiting.is_left(), &values))?)
    }

    pub fn remove(&self, context: &mut TaskContext, waiting: &Waiting) -> Outcome {
        let timestamp = context.timestamp();
        Ok(self.store.put_at(context, &waiting.0, None, timestamp)?)
    }

    pub fn remove_if_present(&self, context: &mut TaskContext, waiting: &Waiting) -> Outcome {
        if self.store.get(context, &waiting.0)?.is_some() { self.remove(context, waiting) } else { Ok(()) }
    }

    fn is_open(&self, time: i64, is_left: bool, stream_time: i64) -> bool {
        let reach_ms = if is_left { self.windows.after_ms } else { self.windows.before_ms };
        time.saturating_add(reach_ms).saturating_add(self.windows.grace_ms) >= stream_time
    }

    /// Starts a scan for closed windows, if a record of one side with `timestamp` is a reason for it.
    pub fn closed(
        &self,
        context: &TaskContext,
        timestamp: i64,
        is_left: bool,
    ) -> Result<Option<Closed<'_>>, BoxError> {
        let mut clock = self.clock();
        let is_all_open =
            clock.watched_time.is_some_and(|time| self.is_open(time, is_left, clock.stream_time));
        if timestamp < clock.stream_time || is_all_open || !clock.throttle.allows(context) {
            return Ok(None);
        }
        (clock.watched_time, clock.has_scanned) = (None, true);
        Ok(Some(Closed { unmatched: self, rows: self.store.all(context), has_open: [false; 2] }))
    }
}

/// A scan for the records whose windows have closed, oldest first.
pub(super) struct Closed<'a> {
    unmatched: &'a Unmatched,
    rows: Rows<(Bytes, Timestamped<Bytes>)>,
    /// For each side, whether the scan has reached its open windows.
    has_open: [bool; 2],
}

impl Closed<'_> {
    pub fn next(&mut self) -> Result<Option<(Waiting, Vec<Bytes>)>, BoxError> {
        for row in &mut self.rows {
            let (key, row) = row?;
            let waiting =
                Some(Waiting(key)).filter(|waiting| waiting.0.len() >= PREFIX_LENGTH).ok_or(DAMAGED)?;
            let mut clock = self.unmatched.clock();
            clock.watched_time = Some(waiting.time());
            if self.has_open == [true; 2] {
                break;
            }
            if !self.unmatched.is_open(waiting.time(), waiting.is_left(), clock.stream_time) {
                return Ok(Some((waiting, decode(row.value)?)));
            }
            self.has_open[usize::from(waiting.is_left())] = true;
            // The JVM goes on for one more record, which can be in the same row.
            if self.has_open == [true; 2] && decode(row.value)?.len() > 1 {
                break;
            }
        }
        Ok(None)
    }
}

fn encode(is_left: bool, values: &[Bytes]) -> Bytes {
    let mut out = vec![1];
    out.put_i32(values.len() as i32);
    for value in values {
        out.put_i32(value.len() as i32 + 1);
        out.put_u8(is_left.into());
        out.put_slice(value);
    }
    out.into()
}

fn decode(mut list: Bytes) -> Result<Vec<Bytes>, BoxError> {
    let count = list.try_get_u8().and_then(|_| list.try_get_u32()).map_err(|_| DAMAGED)?;
    let value =
        |_| take_sized(&mut list).flatten().filter(|value| !value.is_empty()).map(|value| value.slice(1..));
    Ok((0..count).map(value).collect::<Option<_>>().ok_or(DAMAGED)?)
}

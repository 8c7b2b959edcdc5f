//! Aggregations in windows of a fixed size: what they share, and the rule of tumbling and hopping windows.

use std::sync::Arc;

use streams_topology::{
    Change, Context, Item, Outcome, SerdeOf, StoreKind, TaskContext, Timestamped, WindowStore, Windowed,
    serdes,
};

use super::closing::Closing;
use super::{Aggregation, Arrival, Plan, Shape, WINDOW_CLOSED};
use crate::graph::{Graph, Place};
use crate::nulls::skip;
use crate::options::StoreOptions;
use crate::step::forward;
use crate::table::View;
use crate::windows::{FixedWindows, TimeWindows};

pub(super) type WindowContext<'a, K, A> = Context<'a, Windowed<K>, Change<A>>;

impl FixedWindows {
    fn size_ms(&self) -> i64 {
        match self {
            FixedWindows::Time(windows) => windows.size_ms,
            FixedWindows::Sliding(windows) => windows.difference_ms,
        }
    }

    fn grace_ms(&self) -> i64 {
        match self {
            FixedWindows::Time(windows) => windows.grace_ms,
            FixedWindows::Sliding(windows) => windows.grace_ms,
        }
    }

    fn is_sliding(&self) -> bool {
        matches!(self, FixedWindows::Sliding(_))
    }

    /// The start of the last window that is closed at `close_time`. A sliding window includes its end.
    fn last_closed(&self, close_time: i64) -> i64 {
        close_time.saturating_sub(self.size_ms()).saturating_sub(self.is_sliding().into())
    }

    fn shape(
        &self,
        graph: &mut Graph,
        prefix: &str,
        options: &StoreOptions,
        on_close: bool,
    ) -> (Shape, Option<Closing>) {
        if let FixedWindows::Time(windows) = self {
            windows.mistake().into_iter().for_each(|mistake| graph.refuse(mistake));
            if on_close && windows.unlimited_from.is_some() {
                graph.refuse("an unlimited window never closes, so it cannot be emitted on close".into());
            }
        }
        let (size_ms, grace_ms) = (self.size_ms(), self.grace_ms());
        let open_ms = size_ms.saturating_add(grace_ms);
        // A new sliding window starts from the aggregate of a window that ends before it.
        let needed_ms = if self.is_sliding() { open_ms.saturating_add(size_ms) } else { open_ms };
        let (name, retention_ms) = options.for_windows(graph, prefix, needed_ms);
        // A sliding window is emitted one millisecond after its grace, also if its size is zero.
        let retention_ms = retention_ms.max(open_ms.saturating_add((on_close && self.is_sliding()).into()));
        let kind = StoreKind::Window {
            size_ms,
            retention_ms,
            keeps_duplicates: false,
            is_indexed_by_time: on_close,
        };
        let mut store = options.spec(&name, kind);
        store.is_cached &= !(on_close && self.is_sliding());
        let shape = Shape {
            store,
            is_named: options.name.is_some(),
            is_versioned: false,
            grace_ms: Some(grace_ms),
            takes_null_values: !self.is_sliding(),
        };
        (shape, on_close.then(|| Closing::new(&name, retention_ms.saturating_sub(open_ms).saturating_sub(1))))
    }
}

pub(super) fn plan<K: Item, A: Item>(
    place: &Place,
    prefix: &str,
    options: &StoreOptions,
    (keys, aggregates): (SerdeOf<K>, SerdeOf<A>),
    (windows, on_close): (FixedWindows, bool),
) -> Plan<K, Windowed<K>, A> {
    let (shape, closing) = windows.shape(&mut place.graph(), prefix, options, on_close);
    let store = WindowStore::with_serdes(shape.store.clone(), keys.clone(), aggregates.clone());
    let rows = store.clone();
    let read = move |context: &mut TaskContext, key: &Windowed<K>, _| {
        Ok(rows.get_timestamped(context, &key.key, key.start)?)
    };
    let view = View { stores: vec![shape.store.name.clone()], history_ms: None, read: Arc::new(read) };
    let new = move |flags: crate::graph::Flags| -> Box<dyn Aggregation<K, Windowed<K>, A>> {
        let (store, closing, sends_old) = (store.clone(), closing.clone(), flags.sends_old);
        Box::new(Windows { store, windows, closing, sends_old, forwards: false, stream_time: -1 })
    };
    Plan { shape, new: Arc::new(new), keys: serdes::windowed(keys, windows.size_ms()), aggregates, view }
}

pub(super) struct Windows<K, A> {
    pub store: WindowStore<K, A>,
    windows: FixedWindows,
    closing: Option<Closing>,
    sends_old: bool,
    /// Each update is forwarded at once: neither the cache nor the closing of the window does it.
    forwards: bool,
    /// The highest timestamp that this processor has seen since it started.
    stream_time: i64,
}

impl<K: Item, A: Item> Aggregation<K, Windowed<K>, A> for Windows<K, A> {
    fn init(&mut self, context: &mut WindowContext<K, A>) -> Outcome {
        match &mut self.closing {
            Some(closing) => closing.init(context),
            None => self.forwards = !self.store.forward_changes(context, self.sends_old)?,
        }
        Ok(())
    }

    fn add(&mut self, context: &mut WindowContext<K, A>, arrival: Arrival<K, A>) -> Outcome {
        let timestamp = arrival.record.timestamp;
        self.stream_time = self.stream_time.max(timestamp);
        let close_time = self.close_time();
        if self.closing.as_ref().is_some_and(|closing| closing.is_urgent(close_time)) {
            self.emit_closed(context, &arrival)?;
        }
        match self.windows {
            FixedWindows::Time(windows) => self.add_to_time_windows(context, &arrival, windows)?,
            FixedWindows::Sliding(_) if self.is_closed(timestamp) => return skip(context, WINDOW_CLOSED),
            FixedWindows::Sliding(windows) if timestamp < windows.difference_ms => {
                return self.slide_early(context, &arrival);
            }
            FixedWindows::Sliding(windows) => self.slide(context, &arrival, windows.difference_ms)?,
        }
        if self.closing.as_mut().is_some_and(|closing| closing.is_due(context, close_time)) {
            self.emit_closed(context, &arrival)?;
        }
        Ok(())
    }
}

impl<K: Item, A: Item> Windows<K, A> {
    /// Windows that have ended by this time are closed. After a restart, a window that has been emitted stays closed.
    fn close_time(&self) -> i64 {
        let scanned = self.closing.as_ref().and_then(Closing::scanned);
        self.stream_time.saturating_sub(self.windows.grace_ms()).max(scanned.unwrap_or(i64::MIN))
    }

    fn is_closed(&self, start: i64) -> bool {
        start <= self.windows.last_closed(self.close_time())
    }

    fn add_to_time_windows(
        &self,
        context: &mut WindowContext<K, A>,
        arrival: &Arrival<K, A>,
        windows: TimeWindows,
    ) -> Outcome {
        for start in windows.starts(arrival.record.timestamp) {
            let row = if self.is_closed(start) {
                None
            } else {
                self.store.get_timestamped(context, &arrival.key, start)?
            };
            self.update(context, arrival, start, row)?;
        }
        Ok(())
    }

    /// Adds a record to the window that has the row `row`.
    pub fn update(
        &self,
        context: &mut WindowContext<K, A>,
        arrival: &Arrival<K, A>,
        start: i64,
        row: Option<Timestamped<A>>,
    ) -> Outcome {
        let timestamp =
            row.as_ref().map_or(arrival.record.timestamp, |row| row.timestamp.max(arrival.record.timestamp));
        let aggregate = row.map(|row| row.value);
        let old = if self.forwards && self.sends_old { aggregate.clone() } else { None };
        self.write_if_open(context, arrival, start, timestamp, (aggregate, old))
    }

    /// Adds a record to a new window that also contains the records of `aggregate`.
    pub fn create(
        &self,
        context: &mut WindowContext<K, A>,
        arrival: &Arrival<K, A>,
        start: i64,
        aggregate: Option<A>,
    ) -> Outcome {
        self.write_if_open(context, arrival, start, arrival.record.timestamp, (aggregate, None))
    }

    fn write_if_open(
        &self,
        context: &mut WindowContext<K, A>,
        arrival: &Arrival<K, A>,
        start: i64,
        timestamp: i64,
        (aggregate, old): (Option<A>, Option<A>),
    ) -> Outcome {
        if self.is_closed(start) {
            return skip(context, WINDOW_CLOSED);
        }
        self.write(context, arrival, start, timestamp, ((arrival.add)(&arrival.key, aggregate)?, old))
    }

    pub fn write(
        &self,
        context: &mut WindowContext<K, A>,
        arrival: &Arrival<K, A>,
        start: i64,
        timestamp: i64,
        (new, old): (Option<A>, Option<A>),
    ) -> Outcome {
        // A deletion stores no timestamp, so the JVM logs it with the time of its record.
        let stored_time = if new.is_some() { timestamp } else { arrival.record.timestamp };
        self.store.put_at(context, &arrival.key, new.as_ref(), start, stored_time)?;
        if !self.forwards {
            return Ok(());
        }
        let key =
            Windowed { key: arrival.key.clone(), start, end: start.saturating_add(self.windows.size_ms()) };
        forward(context, arrival.change(key, new, old, timestamp))
    }

    fn emit_closed(&mut self, context: &mut WindowContext<K, A>, arrival: &Arrival<K, A>) -> Outcome {
        let close_time = self.close_time();
        let last = self.windows.last_closed(close_time);
        let Some(closing) = self.closing.as_mut().filter(|_| last >= 0) else { return Ok(()) };
        let first = closing.scanned().map_or(0, |scanned| self.windows.last_closed(scanned) + 1);
        let is_empty =
            matches!(self.windows, FixedWindows::Time(windows) if windows.last_start(last) < first);
        if !is_empty {
            for row in self.store.fetch_all(context, first, last) {
                let (key, Timestamped { value, timestamp }) = row?;
                forward(context, arrival.change(key, Some(value), None, timestamp))?;
            }
        }
        closing.finish_scan(context, close_time);
        Ok(())
    }
}

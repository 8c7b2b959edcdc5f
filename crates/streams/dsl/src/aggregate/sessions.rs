//! Aggregations in sessions. A record joins all sessions within its gap into one, and the sessions that it replaces are
//! deleted.

use std::sync::Arc;

use streams_topology::{
    Change, Context, Item, Outcome, Record, SerdeOf, Session, SessionStore, StoreKind, TaskContext,
    Timestamped, serdes,
};

use super::closing::Closing;
use super::fold::Merge;
use super::{Aggregation, Arrival, Plan, Shape, WINDOW_CLOSED};
use crate::graph::{Flags, Graph, Place};
use crate::nulls::skip;
use crate::options::StoreOptions;
use crate::step::forward;
use crate::table::View;
use crate::windows::SessionWindows;

type SessionContext<'a, K, A> = Context<'a, Session<K>, Change<A>>;

impl SessionWindows {
    /// How long after its end a session closes.
    fn open_ms(&self) -> i64 {
        self.gap_ms.saturating_add(self.grace_ms)
    }

    fn shape(
        &self,
        graph: &mut Graph,
        prefix: &str,
        options: &StoreOptions,
        on_close: bool,
    ) -> (Shape, Option<Closing>) {
        let (name, retention_ms) = options.for_windows(graph, prefix, self.open_ms());
        // A session is emitted one millisecond after its gap and grace.
        let retention_ms = retention_ms.max(self.open_ms().saturating_add(on_close.into()));
        let mut store =
            options.spec(&name, StoreKind::Session { retention_ms, is_indexed_by_time: on_close });
        store.is_cached &= !on_close;
        let (is_named, grace_ms) = (options.name.is_some(), Some(self.open_ms()));
        let shape = Shape { store, is_named, is_versioned: false, grace_ms, takes_null_values: true };
        (shape, on_close.then(|| Closing::new(&name, retention_ms.saturating_sub(self.open_ms()))))
    }
}

pub(super) fn plan<K: Item, A: Item>(
    place: &Place,
    prefix: &str,
    options: &StoreOptions,
    (keys, aggregates): (SerdeOf<K>, SerdeOf<A>),
    (windows, on_close, merge): (SessionWindows, bool, Merge<K, A>),
) -> Plan<K, Session<K>, A> {
    let (shape, closing) = windows.shape(&mut place.graph(), prefix, options, on_close);
    let store = SessionStore::with_serdes(shape.store.clone(), keys.clone(), aggregates.clone());
    let rows = store.clone();
    let read = move |context: &mut TaskContext, session: &Session<K>, _| {
        let value = rows.get(context, &session.key, session.start, session.end)?;
        Ok(value.map(|value| Timestamped { value, timestamp: session.end }))
    };
    let view = View { stores: vec![shape.store.name.clone()], history_ms: None, read: Arc::new(read) };
    let new = move |flags: Flags| -> Box<dyn Aggregation<K, Session<K>, A>> {
        let (store, merge, closing, sends_old) =
            (store.clone(), merge.clone(), closing.clone(), flags.sends_old);
        Box::new(Sessions { store, windows, merge, closing, sends_old, forwards: false, stream_time: -1 })
    };
    Plan { shape, new: Arc::new(new), keys: serdes::session(keys), aggregates, view }
}

struct Sessions<K, A> {
    store: SessionStore<K, A>,
    windows: SessionWindows,
    merge: Merge<K, A>,
    closing: Option<Closing>,
    sends_old: bool,
    /// Each update is forwarded at once: neither the cache nor the closing of the session does it.
    forwards: bool,
    /// The highest timestamp that this processor has seen since it started.
    stream_time: i64,
}

impl<K: Item, A: Item> Aggregation<K, Session<K>, A> for Sessions<K, A> {
    fn init(&mut self, context: &mut SessionContext<K, A>) -> Outcome {
        match &mut self.closing {
            Some(closing) => closing.init(context),
            None => self.forwards = !self.store.forward_changes(context, self.sends_old)?,
        }
        Ok(())
    }

    fn add(&mut self, context: &mut SessionContext<K, A>, arrival: Arrival<K, A>) -> Outcome {
        self.stream_time = self.stream_time.max(arrival.record.timestamp);
        // After a restart, a session that has been emitted stays closed.
        let scanned = self.closing.as_ref().and_then(Closing::scanned).unwrap_or(i64::MIN);
        let close_time = self.stream_time.saturating_sub(self.windows.open_ms()).max(scanned);
        if self.closing.as_ref().is_some_and(|closing| closing.is_urgent(close_time)) {
            self.emit_closed(context, &arrival, close_time)?;
        }
        self.join_sessions(context, &arrival, close_time)?;
        if self.closing.as_mut().is_some_and(|closing| closing.is_due(context, close_time)) {
            self.emit_closed(context, &arrival, close_time)?;
        }
        Ok(())
    }
}

impl<K: Item, A: Item> Sessions<K, A> {
    fn join_sessions(
        &self,
        context: &mut SessionContext<K, A>,
        arrival: &Arrival<K, A>,
        close_time: i64,
    ) -> Outcome {
        let (key, time, gap) = (&arrival.key, arrival.record.timestamp, self.windows.gap_ms);
        let near = self.store.find_sessions(context, key, time.saturating_sub(gap), time.saturating_add(gap));
        let near = near.collect::<Result<Vec<_>, _>>()?;
        let start = near.iter().fold(time, |start, (session, _)| start.min(session.start));
        let end = near.iter().fold(time, |end, (session, _)| end.max(session.end));
        if end < close_time {
            return skip(context, WINDOW_CLOSED);
        }
        let mut merged = None;
        let mut replaced = Vec::new();
        for (session, aggregate) in near {
            if start != end {
                replaced.push((session, (self.forwards && self.sends_old).then(|| aggregate.clone())));
            }
            merged = Some((self.merge)(key, merged, aggregate)?);
        }
        let new = (arrival.add)(key, merged)?;
        // Nothing is removed before the closures have returned, so that a record on which they fail costs no session.
        for (session, old) in replaced {
            self.store.remove(context, key, session.start, session.end)?;
            self.forward_update(context, session, None, old)?;
        }
        match &new {
            Some(new) => self.store.put(context, key, start, end, new)?,
            None => self.store.remove(context, key, start, end)?,
        }
        if self.forwards {
            self.forward_update(context, Session { key: key.clone(), start, end }, new, None)
        } else {
            Ok(())
        }
    }

    fn forward_update(
        &self,
        context: &mut SessionContext<K, A>,
        session: Session<K>,
        new: Option<A>,
        old: Option<A>,
    ) -> Outcome {
        if !self.forwards {
            return Ok(());
        }
        let (timestamp, value) = (session.end, Some(Change { new, old, is_latest: true }));
        forward(context, Record { key: Some(session), value, timestamp, headers: Default::default() })
    }

    fn emit_closed(
        &mut self,
        context: &mut SessionContext<K, A>,
        arrival: &Arrival<K, A>,
        close_time: i64,
    ) -> Outcome {
        let Some(closing) = self.closing.as_mut().filter(|_| close_time > 0) else { return Ok(()) };
        let mut rows =
            self.store.ending_between(context, closing.scanned().unwrap_or(0), close_time - 1).peekable();
        while let Some(first) = rows.next().transpose()? {
            // The JVM sends the sessions with the same end in the order of their starts.
            let (end, mut closed) = (first.0.end, vec![first]);
            while let Some(row) =
                rows.next_if(|row| row.as_ref().is_ok_and(|(session, _)| session.end == end))
            {
                closed.push(row?);
            }
            closed.sort_by_key(|(session, _)| session.start);
            for (session, aggregate) in closed {
                forward(context, arrival.change(session, Some(aggregate), None, end))?;
            }
        }
        closing.finish_scan(context, close_time);
        Ok(())
    }
}

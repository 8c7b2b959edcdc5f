//! The buffer of a suppression in one task. Its store has the rows as of the last commit, and as a rule only a commit
//! writes the changelog, so that a key with many updates costs one record there.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use streams_topology::{BoxError, Header, KeyValueStore, Outcome, TaskContext};

use crate::buffered::Buffered;

pub(super) type Store = KeyValueStore<Bytes, Bytes>;

/// The most rows that have left and are not written yet. The limits of the buffer do not count them.
const DEPARTED_ROWS_MAX: usize = 4096;

#[derive(Default)]
pub(super) struct Buffer {
    /// The buffer time and the key of each row.
    order: BTreeSet<(i64, Bytes)>,
    /// The rows that have changed since the last commit. `None` is a row that has left.
    changed: BTreeMap<Bytes, Option<Buffered>>,
    size: usize,
    departures: usize,
}

impl Buffer {
    pub fn restore(context: &TaskContext, store: &Store) -> Result<Buffer, BoxError> {
        let mut buffer = Buffer::default();
        for row in store.all(context) {
            let (key, row) = row?;
            let row = Buffered::decode(row.value)?;
            buffer.size += key.len() + row.size();
            buffer.order.insert((row.buffer_time, key));
        }
        Ok(buffer)
    }

    pub fn rows(&self) -> usize {
        self.order.len()
    }

    pub fn size(&self) -> usize {
        self.size
    }

    pub fn oldest_time(&self) -> Option<i64> {
        self.order.first().map(|(time, _)| *time)
    }

    pub fn get(
        &self,
        context: &TaskContext,
        store: &Store,
        key: &Bytes,
    ) -> Result<Option<Buffered>, BoxError> {
        match self.changed.get(key) {
            Some(row) => Ok(row.clone()),
            None => store.get(context, key)?.map(Buffered::decode).transpose(),
        }
    }

    /// A row that replaces another keeps that one's place in the order and its prior value.
    pub fn put(&mut self, context: &TaskContext, store: &Store, key: Bytes, mut row: Buffered) -> Outcome {
        match self.get(context, store, &key)? {
            Some(replaced) => {
                self.size -= key.len() + replaced.size();
                (row.buffer_time, row.prior) = (replaced.buffer_time, replaced.prior);
            }
            None => {
                row.prior = row.old.clone();
                self.order.insert((row.buffer_time, key.clone()));
            }
        }
        self.size += key.len() + row.size();
        self.changed.insert(key, Some(row));
        Ok(())
    }

    pub fn oldest(
        &self,
        context: &TaskContext,
        store: &Store,
    ) -> Result<Option<(Bytes, Buffered)>, BoxError> {
        let Some((_, key)) = self.order.first() else { return Ok(None) };
        Ok(self.get(context, store, key)?.map(|row| (key.clone(), row)))
    }

    pub fn remove(
        &mut self,
        context: &mut TaskContext,
        store: &Store,
        key: Bytes,
        row: &Buffered,
    ) -> Outcome {
        self.size -= key.len() + row.size();
        self.order.remove(&(row.buffer_time, key.clone()));
        self.changed.insert(key, None);
        self.departures += 1;
        if self.departures >= DEPARTED_ROWS_MAX { self.commit(context, store) } else { Ok(()) }
    }

    pub fn commit(&mut self, context: &mut TaskContext, store: &Store) -> Outcome {
        self.departures = 0;
        let version = [Header { key: "v".into(), value: Some(Bytes::from_static(&[3])) }];
        while let Some((key, row)) = self.changed.pop_first() {
            let headers: &[Header] = if row.is_some() { &version } else { &[] };
            store.put_logged(context, &key, row.map(|row| row.encode()).as_ref(), None, headers)?;
        }
        Ok(())
    }
}

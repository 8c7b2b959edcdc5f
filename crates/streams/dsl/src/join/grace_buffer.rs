//! The records of a stream that wait for the grace of its join with a table. The key of a row is
//! `0, timestamp i64, key, sequence number i32`, so that the store has the rows in the order of time.

use std::collections::BTreeSet;

use bytes::{Buf, Bytes};
use streams_topology::{BoxError, Data, KeyValueStore, Outcome, StoreKind, StoreSpec, TaskContext};

use crate::buffered::Buffered;
use crate::graph::Graph;

const PREFIX_LENGTH: usize = 9;
const SUFFIX_LENGTH: usize = 4;

#[derive(Clone)]
pub(super) struct GraceBuffer {
    store: KeyValueStore<Bytes, Bytes>,
    grace_ms: i64,
    /// The timestamps of the rows, so that no scan has to pass deleted rows.
    times: BTreeSet<i64>,
    /// The remaining rows of the oldest timestamp, last one first.
    due: Vec<(Bytes, Bytes)>,
    stream_time: i64,
    sequence: i32,
}

impl GraceBuffer {
    /// The buffer of the node `join`, whose table has a history of `history_ms`.
    pub fn new(graph: &mut Graph, join: &str, grace_ms: i64, history_ms: Option<i64>) -> GraceBuffer {
        if history_ms.is_none_or(|history_ms| history_ms < grace_ms) {
            graph.refuse(format!(
                "{join} has a grace of {grace_ms} ms, so its table must be versioned with at least that \
                 much history: see Materialized::versioned"
            ));
        }
        let spec = StoreSpec::new(format!("{join}-Buffer"), StoreKind::KeyValue);
        let store = KeyValueStore::with_serdes(spec, Bytes::serde(), Bytes::serde());
        GraceBuffer { store, grace_ms, times: BTreeSet::new(), due: Vec::new(), stream_time: -1, sequence: 0 }
    }

    pub fn spec(&self) -> &StoreSpec {
        self.store.spec()
    }

    /// The sequence goes on after the highest number in the store. The JVM starts again, and can then overwrite a
    /// waiting record.
    pub fn restore(&mut self, context: &TaskContext) -> Outcome {
        for row in self.store.all(context) {
            let (time, _, sequence) = split(&row?.0)?;
            self.times.insert(time);
            (self.stream_time, self.sequence) = (self.stream_time.max(time), self.sequence.max(sequence));
        }
        Ok(())
    }

    fn due_time(&self) -> i64 {
        self.stream_time.saturating_sub(self.grace_ms)
    }

    pub fn is_late(&self, timestamp: i64) -> bool {
        timestamp < self.due_time()
    }

    pub fn put(&mut self, context: &mut TaskContext, key: &[u8], record: &Buffered) -> Outcome {
        self.stream_time = self.stream_time.max(record.timestamp);
        self.sequence = self.sequence.wrapping_add(1) & i32::MAX;
        self.times.insert(record.timestamp);
        let key = [&prefix(record.timestamp)[..], key, &self.sequence.to_be_bytes()].concat().into();
        Ok(self.store.put_logged(context, &key, Some(&record.encode()), None, &[])?)
    }

    /// Removes the oldest record if it has waited for the grace, and returns it with its key.
    pub fn take_due(&mut self, context: &mut TaskContext) -> Result<Option<(Bytes, Buffered)>, BoxError> {
        if let Some(time) =
            self.times.first().copied().filter(|time| self.due.is_empty() && *time <= self.due_time())
        {
            let rows = self.store.prefix(context, &prefix(time)).backward();
            self.due = rows.map(|row| row.map(|(key, row)| (key, row.value))).collect::<Result<_, _>>()?;
            self.times.remove(&time);
        }
        let Some((key, value)) = self.due.pop() else { return Ok(None) };
        self.store.put_logged(context, &key, None, None, &[])?;
        Ok(Some((split(&key)?.1, Buffered::decode(value)?)))
    }
}

fn prefix(time: i64) -> [u8; PREFIX_LENGTH] {
    let mut prefix = [0; PREFIX_LENGTH];
    prefix[1..].copy_from_slice(&time.to_be_bytes());
    prefix
}

/// The timestamp, the key and the sequence number in the key of a row.
fn split(key: &Bytes) -> Result<(i64, Bytes, i32), BoxError> {
    let end = key.len().checked_sub(SUFFIX_LENGTH).filter(|end| *end >= PREFIX_LENGTH);
    let end = end.ok_or("a key in the buffer of a join is damaged")?;
    Ok(((&key[1..]).get_i64(), key.slice(PREFIX_LENGTH..end), (&key[end..]).get_i32()))
}

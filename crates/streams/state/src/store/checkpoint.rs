//! The checkpoint: how much of its changelog a store has. It is a row of the store's own table, written with the data.

use std::collections::BTreeMap;

use client::Uuid;

use super::layout::{self, CHECKPOINT, Layout};
use super::{Role, Store};
use crate::disk::Disk;
use crate::{Blob, Result, StoreSpec};

/// A save removes at least this many expired rows, and twice as many as it writes, so that the purge keeps up.
const PURGE_ROWS_MIN: usize = 10_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    /// Names the table's format and its changelog. A store cannot use a table with another text.
    pub format: String,
    /// The latest time that was written.
    pub stream_time: i64,
    /// The last sequence number of a store with duplicates.
    pub sequence: i64,
    /// The segments before this one are empty.
    pub first_segment: i64,
    /// The id of the topic to which the offsets belong, or zeros if it is not known.
    pub topic_id: (i64, i64),
    /// The next offset to read, for each partition of the changelog. Only a global store has several.
    pub offsets: BTreeMap<i32, i64>,
}

impl Checkpoint {
    pub fn new(spec: &StoreSpec, topic: &str) -> Checkpoint {
        let Layout { is_indexed, segment_ms, .. } = Layout::of(spec.kind);
        let format = format!("2 {} {segment_ms} {is_indexed} {topic}", spec.kind.name());
        Checkpoint::empty(format)
    }

    fn empty(format: String) -> Checkpoint {
        Checkpoint {
            format,
            stream_time: -1,
            sequence: 0,
            first_segment: i64::MIN,
            topic_id: (0, 0),
            offsets: BTreeMap::new(),
        }
    }

    /// None for a new table. A checkpoint that this version cannot read has an empty format.
    pub fn read(disk: &dyn Disk) -> Result<Option<Checkpoint>> {
        Ok(disk
            .get(CHECKPOINT)?
            .map(|bytes| Checkpoint::decode(&bytes).unwrap_or(Checkpoint::empty(String::new()))))
    }

    fn encode(&self) -> Blob {
        let offsets = self.offsets.iter().flat_map(|(partition, offset)| [i64::from(*partition), *offset]);
        let numbers = [self.stream_time, self.sequence, self.first_segment, self.topic_id.0, self.topic_id.1]
            .into_iter()
            .chain(offsets);
        self.format.bytes().chain([0]).chain(numbers.flat_map(i64::to_be_bytes)).collect()
    }

    fn decode(bytes: &[u8]) -> Option<Checkpoint> {
        let mut parts = bytes.splitn(2, |byte| *byte == 0);
        let format = String::from_utf8(parts.next()?.to_vec()).ok()?;
        let mut numbers = parts.next()?.as_chunks().0.iter().map(|bytes| i64::from_be_bytes(*bytes));
        let (stream_time, sequence, first_segment) = (numbers.next()?, numbers.next()?, numbers.next()?);
        let topic_id = (numbers.next()?, numbers.next()?);
        let offsets = std::iter::from_fn(|| Some((numbers.next()? as i32, numbers.next()?))).collect();
        Some(Checkpoint { format, stream_time, sequence, first_segment, topic_id, offsets })
    }
}

impl Store {
    /// The offset of the first record in a partition of the changelog that the store does not have.
    pub fn next_offset(&self, partition: i32) -> Option<i64> {
        self.checkpoint.offsets.get(&partition).copied()
    }

    /// Whether the store's offsets are those of the topic with this id, and not of a deleted one of the same name. A
    /// store that knows no id takes this one.
    pub fn belongs_to(&mut self, topic_id: Uuid) -> bool {
        if self.checkpoint.topic_id == (0, 0) {
            self.checkpoint.topic_id = topic_id.halves();
        }
        topic_id == Uuid::ZERO || self.checkpoint.topic_id == topic_id.halves()
    }

    /// Says that the store has all records before this offset. An offset never moves back.
    pub fn advance_offset(&mut self, partition: i32, next_offset: i64) {
        let offset = self.checkpoint.offsets.entry(partition).or_insert(next_offset);
        *offset = next_offset.max(*offset);
    }

    pub(crate) fn offset_sum(&self) -> i64 {
        self.checkpoint.offsets.values().fold(0, |sum, offset| offset.saturating_add(sum))
    }

    /// Puts the writes since the last call and the offsets on disk in one atomic write, and removes expired rows. Call it
    /// only when Kafka has committed those writes.
    pub fn save(&mut self) -> Result<()> {
        self.check_open()?;
        if self.cached_bytes() > 0 {
            return Err(self.spec.refuse("the cache must be flushed before the store is saved"));
        }
        let mut rows = 0;
        // A store whose changelog is empty gets no files, which keeps the first start fast.
        let has_moved = self.checkpoint != self.saved_checkpoint && self.offset_sum() > 0;
        if self.table.unsaved_bytes() > 0 || has_moved {
            // A short window often expires between two commits, and then never reaches the disk.
            if self.layout.is_timed {
                let first_live_time = self.first_live_time();
                self.table.forget(|key| layout::time_of(key).is_some_and(|time| time < first_live_time));
            }
            rows =
                self.table.save((CHECKPOINT.into(), self.checkpoint.encode()), self.role == Role::Active)?;
            self.saved_checkpoint = self.checkpoint.clone();
        }
        self.purge(PURGE_ROWS_MIN.max(2 * rows))
    }

    pub(super) fn purge(&mut self, rows_max: usize) -> Result<()> {
        if self.checkpoint.stream_time < 0 {
            return Ok(());
        }
        let (first, live) = (self.checkpoint.first_segment, self.layout.segment(self.first_live_time()));
        if self.purge.is_none() && first < live {
            self.purge = Some((live, self.layout.segments(first, live)));
        }
        let Some((end, spans)) = &mut self.purge else { return Ok(()) };
        for span in spans.iter_mut().filter(|span| !span.is_empty()) {
            self.table.purge(span, rows_max)?;
        }
        if spans.iter().all(|span| span.is_empty()) {
            self.checkpoint.first_segment = *end;
            self.purge = None;
        }
        Ok(())
    }
}

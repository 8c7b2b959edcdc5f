//! What a mirror writes for the batches and the group offsets that it has read from the source.

use std::ops::Range;

use bytes::Bytes;
use records::{BatchBuilder, BatchError, BatchOptions, Batches};
use types::{LeaderEpoch, Offset};

use crate::Position;
use crate::command::Command;

pub use protocol::extensions::client_ids::{committer, committer_client_id};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// The end of the copy, once the command that is on its way has succeeded.
    pub position: Position,
    pub fetch_offset: i64,
}

/// The source's response to a fetch at a cursor.
#[derive(Clone, Debug)]
pub struct Fetched {
    pub batches: Bytes,
    pub log_start_offset: i64,
    pub high_watermark: i64,
}

/// An encoded command, and what it should lead to.
#[derive(Clone, Debug)]
pub struct Append {
    pub command: Bytes,
    /// The partition's leader epoch must have reached this epoch before the command is sent.
    pub expected: Position,
    pub log_start_offset: i64,
    /// The offsets that the source has deleted before they were copied.
    pub skipped: Range<i64>,
    /// The source's cleaner has removed records in or before these batches.
    pub is_compacted: bool,
}

impl Append {
    /// Where the copying continues.
    pub fn next_cursor(&self) -> Cursor {
        Cursor { position: self.expected, fetch_offset: self.expected.end_offset }
    }
}

/// Returns `None` if there is nothing to write. `copy_start` is the log start offset that the copy is known to have
/// reached. Fails if the first batch cannot be read.
pub fn plan_append(cursor: Cursor, copy_start: i64, fetched: &Fetched) -> Result<Option<Append>, BatchError> {
    let Cursor { position, fetch_offset } = cursor;
    let skips = fetch_offset > position.end_offset;
    let bytes = if skips && fetch_offset == fetched.high_watermark {
        empty_batch_before(fetch_offset, position.epoch)
    } else {
        fetched.batches.clone()
    };
    let (size, last) = whole_batches(&bytes)?;
    // The log start may be a later one that the source reached during the fetch.
    let log_start_offset = fetched.log_start_offset.min(fetch_offset);
    if last.is_none() && (log_start_offset <= copy_start || skips) {
        return Ok(None);
    }
    let last = last.unwrap_or(position);
    // A batch without an epoch leaves that of the log as it is.
    let expected = Position { epoch: last.epoch.max(position.epoch), ..last };
    let command = Command::Append { at: position, log_start_offset }.encode(&bytes[..size]).into();
    let skipped = if position.end_offset > 0 { position.end_offset..fetch_offset } else { 0..0 };
    let is_compacted = lacks_records(&bytes[..size], fetch_offset);
    Ok(Some(Append { command, expected, log_start_offset, skipped, is_compacted }))
}

/// The offset that a group gets in a copy. With one beyond the copy's end, the group would skip the records that
/// producers write there after a failover.
pub fn group_offset(in_source: i64, copy_high_watermark: i64) -> i64 {
    in_source.min(copy_high_watermark)
}

fn lacks_records(bytes: &[u8], mut offset: i64) -> bool {
    for batch in Batches::new(bytes).flatten() {
        let end = batch.next_offset().0;
        if end > offset && end - offset.min(batch.base_offset().0) > batch.record_count() as i64 {
            return true;
        }
        offset = end;
    }
    false
}

/// The size of the complete batches, and the position after them.
fn whole_batches(bytes: &[u8]) -> Result<(usize, Option<Position>), BatchError> {
    let mut size = 0;
    let mut last = None;
    for batch in Batches::new(bytes) {
        match batch {
            Ok(batch) => {
                size += batch.size();
                last = Some(Position { end_offset: batch.next_offset().0, epoch: batch.leader_epoch().0 });
            }
            // The next fetch begins with it.
            Err(_) if last.is_some() => break,
            Err(error) => return Err(error),
        }
    }
    Ok((size, last))
}

/// A source that has deleted all its records still has an end offset. This batch takes the copy there.
fn empty_batch_before(end_offset: i64, epoch: i32) -> Bytes {
    let base_offset = Offset(end_offset - 1);
    let options =
        BatchOptions { base_offset, leader_epoch: LeaderEpoch(epoch.max(0)), ..BatchOptions::default() };
    let mut batch = BatchBuilder::new(options);
    batch.set_last_offset(base_offset).and_then(|()| batch.build()).expect("an empty batch is valid")
}

//! Invariant: what a replica remembers of each producer is what the headers in its files say: the epoch, the sequence
//! number and offset of the last batch, and the first offset of the open transaction. So any replica that is built from
//! this log answers the producer alike. There are three exceptions:
//!
//! - Batches below the log start offset may be remembered or forgotten.
//! - A producer without an open transaction may be forgotten after `producer.id.expiration.ms`.
//! - In a compacted log, the state of a transactional producer may be ahead of the files between two transactions. The
//!   cleaner removes the batches of old epochs, and a truncation may then remove the marker that began the new one.

use std::collections::BTreeMap;

use records::{Batch, Batches};
use storage::{Log, ProducerEntry};
use types::{Offset, ProducerEpoch, ProducerId};

/// The most by which the clock of a node can have been ahead of what it shows now.
const CLOCK_JUMP_MS: i64 = 5 * 3_600_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Producer {
    epoch: ProducerEpoch,
    /// The last offset and the last sequence number of the last batch in this epoch.
    last_batch: Option<(Offset, i32)>,
    open_transaction: Option<Offset>,
}

/// A producer according to the files.
struct Logged {
    producer: Producer,
    has_marker: bool,
    /// The last offset and the timestamp of its last batch or marker.
    last_offset: Offset,
    timestamp_ms: i64,
}

/// Checks a log against its segment files, each given with its base offset.
pub fn check(log: &Log, files: &[(i64, Vec<u8>)], wall_ms: i64, has_restarted: bool) -> Result<(), String> {
    let expired_until_ms = wall_ms + CLOCK_JUMP_MS - log.config().producer_id_expiration_ms;
    // A tiered log that has restarted from an old checkpoint starts below its records until its leader corrects that.
    let start = files.first().map_or(Offset::ZERO, |(base, _)| Offset(*base)).max(log.start_offset());
    let mut logged = BTreeMap::new();
    for batch in files.iter().flat_map(|(_, bytes)| Batches::new(bytes).flatten()) {
        if batch.has_producer_id() {
            let before = logged.remove(&batch.producer_id());
            logged.insert(batch.producer_id(), replay(before, &batch));
        }
    }
    for (id, entry) in log.producers().entries() {
        let in_files = logged.remove(&id);
        // The cleaner has removed the last batch of an expired producer, which a snapshot still had. The node opened
        // the log before it knew the cluster's time, so it forgets the producer only at the next periodic check.
        let has_expired_before = has_restarted
            && log.config().compact
            && entry.last_timestamp <= expired_until_ms
            && entry.current_transaction_first_offset.is_none()
            && in_files.as_ref().is_none_or(|in_files| in_files.last_offset < entry.last_offset());
        if !has_expired_before && !agrees(log, start, entry, in_files.as_ref()) {
            return Err(difference(id, Some(entry), in_files.as_ref()));
        }
    }
    for (id, in_files) in logged {
        let has_expired =
            in_files.timestamp_ms <= expired_until_ms && in_files.producer.open_transaction.is_none();
        if !has_expired && in_files.last_offset >= start {
            return Err(difference(id, None, Some(&in_files)));
        }
    }
    Ok(())
}

fn replay(before: Option<Logged>, batch: &Batch<'_>) -> Logged {
    let has_marker = batch.is_control() || before.as_ref().is_some_and(|before| before.has_marker);
    let before = before.map(|before| before.producer);
    let mut producer = Producer { epoch: batch.producer_epoch(), last_batch: None, open_transaction: None };
    if batch.is_control() {
        let same_epoch = before.filter(|before| before.epoch == producer.epoch);
        producer.last_batch = same_epoch.and_then(|before| before.last_batch);
    } else {
        producer.last_batch = Some((batch.last_offset(), batch.last_sequence()));
        let begun = batch.is_transactional().then(|| batch.base_offset());
        producer.open_transaction = before.and_then(|before| before.open_transaction).or(begun);
    }
    Logged { producer, has_marker, last_offset: batch.last_offset(), timestamp_ms: batch.max_timestamp() }
}

fn remembered(entry: &ProducerEntry) -> Producer {
    Producer {
        epoch: entry.epoch,
        last_batch: entry.last_batch().map(|batch| (batch.last_offset, batch.last_sequence)),
        open_transaction: entry.current_transaction_first_offset,
    }
}

fn agrees(log: &Log, start: Offset, entry: &ProducerEntry, in_files: Option<&Logged>) -> bool {
    let state = remembered(entry);
    let may_be_ahead = log.config().compact
        && entry.coordinator_epoch >= 0
        && state.open_transaction.is_none()
        && entry.last_offset() < log.active_segment_base();
    let Some(in_files) = in_files.filter(|in_files| in_files.last_offset >= start) else {
        return may_be_ahead || start > Offset::ZERO && entry.last_offset() < start;
    };
    let logged = in_files.producer;
    let began_before_start =
        state.open_transaction.is_some_and(|first| first < start) && !in_files.has_marker;
    if state.open_transaction != logged.open_transaction && !began_before_start {
        return false;
    }
    let position =
        |producer: Producer| (producer.epoch, producer.last_batch.filter(|(last, _)| *last >= start));
    position(state) == position(logged) || may_be_ahead && position(state) > position(logged)
}

fn difference(id: ProducerId, entry: Option<&ProducerEntry>, in_files: Option<&Logged>) -> String {
    let state = entry.map(remembered);
    let logged = in_files.map(|in_files| in_files.producer);
    format!("producer {id} is remembered as {state:?}, but the log has {logged:?}")
}

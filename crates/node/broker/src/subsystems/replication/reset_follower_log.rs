//! Resets a follower's log when its end is below the leader's log start offset. The log normally restarts at that
//! offset. However, DeleteRecords can leave the start offset in the middle of a batch. Logs store only whole batches,
//! so the log then restarts at the beginning of that batch.

use std::ops::Range;

use actor::event::Level;
use bytes::Bytes;
use records::Batches;
use storage::{ProducerState, decode_deleted_producers};
use types::Offset;

use super::Replication;
use crate::partitions::{Partition, Slot};
use crate::runtime::Turn;
use crate::subsystems::logs::{LogDirectories, RecoveryOffsets};

/// True if this log's end offset falls inside the first batch that the leader sent. Only applies to a log that has
/// no local records, or none at or beyond the leader's log start offset.
pub(crate) fn ends_within_first_batch(partition: &Partition, bytes: &Bytes, leader_start: Offset) -> bool {
    let log = &partition.log;
    let end = log.log_end_offset();
    let first = Batches::new(bytes).next().and_then(Result::ok);
    // After a crash, a tiered log can have its start offset from before its last reset.
    (log.local_start_offset() == end || end <= leader_start)
        && first.is_some_and(|batch| batch.base_offset() < end && batch.next_offset() > end)
}

struct NewStart {
    base: Offset,
    fetch_from: Offset,
    /// The producers of the records below `base`.
    producers: ProducerState,
}

impl Replication {
    /// Resets the log because the leader's log starts after the end of this log. `producers` is empty if the leader has
    /// not sent the producers of its deleted records, as Apache Kafka does not.
    pub(super) fn reset_follower_log(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        offset: Offset,
        producers: &[u8],
    ) {
        let decoded = decode_deleted_producers(producers);
        let what = match decoded.is_none() && !producers.is_empty() {
            true => "the leader's log start offset, without the earlier producers, which it cannot decode",
            false => "the leader's log start offset",
        };
        let producers = decoded.unwrap_or_default();
        if let Some(partition) = logs.partitions.at_mut(slot) {
            partition.reset_to_leader_start = Some(offset);
        }
        self.reset_log_to(
            turn,
            logs,
            slot,
            NewStart { base: offset, fetch_from: Offset::ZERO, producers },
            what,
        );
    }

    /// Handles a leader whose log starts in the middle of a batch, by resetting this log to the beginning of that
    /// batch. The fetched records cannot be appended yet, because the checkpointed recovery point has to be corrected
    /// first. They are fetched again in the next round, from the leader's log start offset. `overlap` goes from the
    /// beginning of the batch to the end of this log.
    pub(super) fn reset_follower_log_to_batch(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        overlap: Range<Offset>,
        leader_start: Offset,
    ) {
        let Range { start: base, end: start } = overlap;
        let Some(partition) = logs.partitions.at_mut(slot) else { return };
        let log = &partition.log.stored;
        let is_empty = log.start_offset() == log.end_offset();
        // An empty log has its producers from the leader. Any other log has diverged. No producer has written before offset 0.
        let producers = match is_empty && base > Offset::ZERO {
            true => log.producers().as_of(base),
            false => ProducerState::default(),
        };
        // A crash around an earlier reset may have lost the producers too. A fetch from `base` is out of range, so the
        // leader sends them again, and both resets are repeated.
        let has_producers = partition.reset_to_leader_start.take() == Some(start) && is_empty;
        // A new leader may have deleted less. Only a fetch below its start offset, or from offset 0, gets all producers.
        if !has_producers && leader_start <= base {
            let base = leader_start.plus(-1).max(Offset::ZERO);
            let start = NewStart { base, fetch_from: Offset::ZERO, producers: ProducerState::default() };
            return self.reset_log_to(turn, logs, slot, start, "before all records of the leader");
        }
        let fetch_from = if has_producers { start } else { Offset::ZERO };
        let what = "the beginning of the batch with the leader's log start offset";
        self.reset_log_to(turn, logs, slot, NewStart { base, fetch_from, producers }, what);
    }

    fn reset_log_to(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        slot: Slot,
        start: NewStart,
        what: &str,
    ) {
        let NewStart { base, fetch_from, producers } = start;
        let Some(partition) = logs.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
            return;
        };
        debug_assert!(!partition.replica.is_leader(), "only a follower starts its log again");
        let end = partition.log.log_end_offset();
        let before = RecoveryOffsets::of(partition);
        let text = format!(
            "{}: this replica deletes its log, which ended at offset {end}, and starts again at {base}, {what}",
            partition.name()
        );
        turn.log(Level::Warning, text);
        partition.fetch_from = fetch_from;
        let now_ms = turn.now.wall_ms;
        let reset = logs.open_logs().with_files(turn, slot, |partition| {
            partition.log.stored.reset_with_producers(base, producers.clone(), now_ms)
        });
        match reset {
            Some(Ok(_)) => self.on_log_replaced(turn, logs, slot, before),
            Some(Err(error)) => {
                logs.open_logs().on_log_error(turn, slot, &error);
                self.retry_later(turn, logs.partitions, slot);
            }
            None => {}
        }
    }
}

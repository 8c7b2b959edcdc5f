//! The stored state of one share partition, and how an update changes it.

use std::collections::BTreeMap;

use protocol::records::share::{ShareSnapshotValue, ShareUpdateValue, share_snapshot_value};
use types::Offset;

use super::io::{Outcome, StateBatch};
use super::messages::batches;

const ACKNOWLEDGED: i8 = 2;
const ARCHIVED: i8 = 4;
/// A state with more batches joins complete neighbours, whatever their delivery counts are. A delayed record can keep
/// the start offset in place for days, and the state would otherwise grow with every record after it.
const EXACT_BATCHES_MAX: usize = 10_000;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct ShareState {
    pub snapshot_epoch: i32,
    pub state_epoch: i32,
    pub leader_epoch: i32,
    pub start_offset: i64,
    /// The start offset of the first known snapshot of this state. It identifies a repeated initialization.
    pub initial_offset: i64,
    pub complete_count: i32,
    pub created_ms: i64,
    pub snapshot_ms: i64,
    /// The number of updates since the last snapshot.
    pub updates: usize,
    /// The offset of the last committed snapshot.
    pub snapshot_offset: Option<Offset>,
    /// By first offset. They do not overlap.
    batches: BTreeMap<i64, StateBatch>,
}

impl ShareState {
    pub fn from_snapshot(value: &ShareSnapshotValue, snapshot_offset: Option<Offset>) -> ShareState {
        let mut state = ShareState {
            snapshot_epoch: value.snapshot_epoch,
            state_epoch: value.state_epoch,
            leader_epoch: value.leader_epoch,
            start_offset: value.start_offset,
            initial_offset: value.start_offset,
            complete_count: value.delivery_complete_count,
            created_ms: value.create_timestamp,
            snapshot_ms: value.write_timestamp,
            updates: 0,
            snapshot_offset,
            batches: BTreeMap::new(),
        };
        batches!(value.state_batches, StateBatch).into_iter().for_each(|batch| state.merge(batch));
        state
    }

    pub fn next_snapshot(&self, now_ms: i64) -> ShareSnapshotValue {
        let all: Vec<&StateBatch> = self.batches.values().collect();
        ShareSnapshotValue {
            snapshot_epoch: self.snapshot_epoch.wrapping_add(1),
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: self.start_offset,
            delivery_complete_count: self.complete_count,
            create_timestamp: self.created_ms,
            write_timestamp: now_ms,
            state_batches: batches!(all, share_snapshot_value::StateBatch),
        }
    }

    /// A large state waits for as many updates as it has batches, so snapshots never outweigh the updates.
    pub fn is_snapshot_due(&self, updates_per_snapshot: usize) -> bool {
        let large = if self.batches.len() > EXACT_BATCHES_MAX { self.batches.len() } else { 0 };
        self.updates >= updates_per_snapshot.max(large)
    }

    pub fn outcome(&self, with_batches: bool) -> Outcome {
        Outcome {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: self.start_offset,
            complete_count: self.complete_count,
            batches: if with_batches { self.batches.values().cloned().collect() } else { Vec::new() },
            ..protocol::ErrorCode::None.into()
        }
    }

    pub fn update(&mut self, value: &ShareUpdateValue) {
        self.updates += 1;
        self.leader_epoch = self.leader_epoch.max(value.leader_epoch);
        self.start_offset = self.start_offset.max(value.start_offset);
        self.complete_count = value.delivery_complete_count;
        while let Some(entry) = self.batches.first_entry().filter(|entry| *entry.key() < self.start_offset) {
            let batch = entry.remove();
            self.merge(batch);
        }
        value.state_batches.iter().for_each(|batch| self.merge(batch.clone()));
    }

    /// Adds the part of a batch that lies at or after the start offset. Where it overlaps another, the higher delivery
    /// count wins, and then the higher state. So the order of updates does not matter.
    fn merge(&mut self, mut new: StateBatch) {
        new.first_offset = new.first_offset.max(self.start_offset).max(0);
        new.last_offset = new.last_offset.min(i64::MAX - 1);
        if new.first_offset > new.last_offset {
            return;
        }
        let touched = self.batches.range(..=new.last_offset + 1).rev();
        let touched = touched.take_while(|(_, old)| old.last_offset + 1 >= new.first_offset);
        let firsts: Vec<i64> = touched.map(|(first, _)| *first).collect();
        let mut merged = Vec::with_capacity(firsts.len() + 2);
        let mut next = new.first_offset;
        let joins_complete = self.batches.len() > EXACT_BATCHES_MAX;
        let mut add = |first_offset: i64, last_offset: i64, like: &StateBatch| {
            append(&mut merged, StateBatch { first_offset, last_offset, ..*like }, joins_complete);
        };
        for old in firsts.iter().rev().filter_map(|first| self.batches.remove(first)) {
            let is_newer =
                (new.delivery_count, new.delivery_state) > (old.delivery_count, old.delivery_state);
            add(old.first_offset, old.last_offset.min(new.first_offset - 1), &old);
            add(next, new.last_offset.min(old.first_offset - 1), &new);
            let overlap = (old.first_offset.max(new.first_offset), old.last_offset.min(new.last_offset));
            add(overlap.0, overlap.1, if is_newer { &new } else { &old });
            add(old.first_offset.max(new.last_offset + 1), old.last_offset, &old);
            next = next.max(old.last_offset + 1);
        }
        add(next, new.last_offset, &new);
        self.batches.extend(merged.into_iter().map(|batch| (batch.first_offset, batch)));
    }
}

/// Appends a batch that begins where the last one ends, unless it is empty.
fn append(batches: &mut Vec<StateBatch>, next: StateBatch, joins_complete: bool) {
    if next.first_offset > next.last_offset {
        return;
    }
    debug_assert!(
        batches.last().is_none_or(|last| last.last_offset + 1 == next.first_offset),
        "the batches are adjacent"
    );
    let is_complete = |batch: &StateBatch| matches!(batch.delivery_state, ACKNOWLEDGED | ARCHIVED);
    let joined = batches.last_mut().filter(|last| {
        (last.delivery_count, last.delivery_state) == (next.delivery_count, next.delivery_state)
            || (joins_complete && is_complete(last) && is_complete(&next))
    });
    match joined {
        Some(last) => {
            last.last_offset = next.last_offset;
            last.delivery_count = last.delivery_count.max(next.delivery_count);
            last.delivery_state = last.delivery_state.max(next.delivery_state);
        }
        None => batches.push(next),
    }
}

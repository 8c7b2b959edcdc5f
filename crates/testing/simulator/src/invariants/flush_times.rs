//! Invariant: with `flush.ms`, records are synced soon after that interval has passed, even if no further records are
//! appended. From then on they survive a power loss.

use std::collections::{BTreeMap, VecDeque};

use broker::shard::inspection::ReplicaStatus;
use types::TopicIdPartition;

use crate::world::MachineIndex;

/// Extra time allowed because a flush may have to wait for an earlier flush in the same log directory.
const SLACK_US: u64 = 400_000;

/// The history of a log's end offset over time. Records from before a restart are treated as if they had been written
/// at the restart.
struct Growth {
    flush_ms: u64,
    ends: VecDeque<(u64, i64)>,
    /// True while the replica is being moved to another log directory.
    is_moving: bool,
}

#[derive(Default)]
pub struct FlushTimes {
    logs: BTreeMap<(MachineIndex, TopicIdPartition), Growth>,
}

/// The longest time allowed between a write and its flush under this `flush.ms`. It includes a margin for slow clocks.
fn longest_us(flush_ms: u64) -> u64 {
    flush_ms * 1200 + SLACK_US
}

impl FlushTimes {
    /// Records the end of a log after a turn of its shard.
    pub fn update(&mut self, machine: MachineIndex, now: u64, status: &ReplicaStatus<'_>) {
        let Ok(flush_ms @ 0..1_000_000) = u64::try_from(status.flush_ms) else { return };
        let new = || Growth { flush_ms, ends: VecDeque::new(), is_moving: false };
        let growth = self.logs.entry((machine, status.id)).or_insert_with(new);
        let end = status.log_end_offset.0;
        // After a move between log directories, the records are in a new log whose directory was just renamed. The
        // rename becomes durable only a little later, so treat the records as if they had been written now.
        if std::mem::replace(&mut growth.is_moving, status.is_moving) && !status.is_moving {
            growth.ends.clear();
        }
        while growth.ends.back().is_some_and(|(_, before)| *before > end) {
            growth.ends.pop_back();
        }
        if growth.ends.back().is_none_or(|(_, before)| *before < end) {
            growth.ends.push_back((now, end));
        }
        // Of the entries whose flush deadline has passed, keep the newest, because it tells which records must be on
        // disk by now.
        while growth.ends.get(1).is_some_and(|(at, _)| at + longest_us(flush_ms) < now) {
            growth.ends.pop_front();
        }
    }

    /// Forgets a machine's logs when its node goes down.
    pub fn restart(&mut self, machine: MachineIndex) {
        self.logs.retain(|(other, _), _| *other != machine);
    }

    /// Checks a log at a power loss, or at the end of the run. `unsynced` is the offset of the first record that may be lost.
    pub fn check(
        &self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        now: u64,
        unsynced: i64,
    ) -> Result<(), String> {
        let Some(growth) = self.logs.get(&(machine, *id)) else { return Ok(()) };
        let is_due = |(at, _): &&(u64, i64)| at + longest_us(growth.flush_ms) < now;
        match growth.ends.iter().rev().find(is_due) {
            Some((at, end)) if *end > unsynced => Err(format!(
                "{id} on node {machine} had {end} records at {at} and flush.ms={}, but at {now} only {unsynced} are on the disk",
                growth.flush_ms
            )),
            _ => Ok(()),
        }
    }

    /// How long a machine must have been free of faults for `check` to apply to it.
    pub fn longest_us(&self, machine: MachineIndex, id: &TopicIdPartition) -> u64 {
        self.logs.get(&(machine, *id)).map_or(0, |growth| longest_us(growth.flush_ms))
    }
}

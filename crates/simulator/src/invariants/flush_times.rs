//! With `flush.ms`, records are on the disk soon after that time, even if no more records follow. A power loss does not
//! take them.

use std::collections::{BTreeMap, VecDeque};

use broker::shard::inspection::ReplicaStatus;
use types::TopicIdPartition;

use crate::world::MachineIndex;

/// Time for a flush that waits for an earlier one of the same log directory.
const SLACK_US: u64 = 400_000;

/// When a log grew to which end offset. Records from before a restart count as written at the restart.
struct Growth {
    flush_ms: u64,
    ends: VecDeque<(u64, i64)>,
    /// The replica moves to another log directory.
    is_moving: bool,
}

#[derive(Default)]
pub struct FlushTimes {
    logs: BTreeMap<(MachineIndex, TopicIdPartition), Growth>,
}

/// The longest time from a write until the records are on the disk, on a machine whose clocks may be slow.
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
        // After a move, the records are in another log, whose directory was just renamed. The new name is on the disk a
        // little later, so the records count as written now.
        if std::mem::replace(&mut growth.is_moving, status.is_moving) && !status.is_moving {
            growth.ends.clear();
        }
        while growth.ends.back().is_some_and(|(_, before)| *before > end) {
            growth.ends.pop_back();
        }
        if growth.ends.back().is_none_or(|(_, before)| *before < end) {
            growth.ends.push_back((now, end));
        }
        // one entry that is old enough is kept, because it says what has to be on the disk
        while growth.ends.get(1).is_some_and(|(at, _)| at + longest_us(flush_ms) < now) {
            growth.ends.pop_front();
        }
    }

    /// The node goes down.
    pub fn restart(&mut self, machine: MachineIndex) {
        self.logs.retain(|(other, _), _| *other != machine);
    }

    /// Checks a log whose power is lost now. The power loss may take the records from `unsynced` on.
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

    /// How long a machine must have been without faults for `check`.
    pub fn longest_us(&self, machine: MachineIndex, id: &TopicIdPartition) -> u64 {
        self.logs.get(&(machine, *id)).map_or(0, |growth| longest_us(growth.flush_ms))
    }
}

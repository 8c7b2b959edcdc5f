//! Tracks until when each machine is affected by faults. This is needed because the guarantees for a healthy machine
//! must hold even while other machines have faults.

use std::collections::BTreeMap;

use crate::world::{MachineIndex, SECOND};

/// How long a machine is given to catch up after a fault ends, before it counts as healthy again.
const AFTERWARDS: u64 = SECOND;

#[derive(Default)]
pub struct FaultPeriods {
    until: BTreeMap<MachineIndex, u64>,
    all_until: u64,
    clocks_until: u64,
}

impl FaultPeriods {
    /// Records that a fault affects `machine` until the given time.
    pub fn add(&mut self, machine: MachineIndex, until: u64) {
        let known = self.until.entry(machine).or_insert(0);
        *known = (until + AFTERWARDS).max(*known);
    }

    /// Records that `machine` is affected for as long as `other` is.
    pub fn add_like(&mut self, machine: MachineIndex, other: MachineIndex) {
        self.add(machine, self.until.get(&other).copied().unwrap_or(0));
    }

    /// Records that a fault, such as a network fault, affects all machines until the given time.
    pub fn add_for_all(&mut self, until: u64) {
        self.all_until = (until + AFTERWARDS).max(self.all_until);
    }

    /// Records that some machine's clocks run much too fast or too slow until the given time.
    pub fn add_for_clocks(&mut self, until: u64) {
        self.clocks_until = until.max(self.clocks_until);
    }

    /// The end time of the last fault that changed the speed of a clock.
    pub fn clocks_until(&self) -> u64 {
        self.clocks_until
    }

    /// Whether no fault has affected the machine since this time.
    pub fn is_healthy(&self, machine: MachineIndex, since: u64) -> bool {
        let until = self.until.get(&machine).copied().unwrap_or(0);
        until.max(self.all_until) <= since
    }
}

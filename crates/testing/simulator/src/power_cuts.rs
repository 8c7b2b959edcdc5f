//! Power losses at moments when the files of a log may contradict each other: soon after the log was truncated or has
//! begun a new segment, and soon after a start that followed a clean stop.

use std::collections::{BTreeMap, BTreeSet};

use platform::Random;
use types::TopicIdPartition;

use crate::faults::Fault;
use crate::world::{MachineIndex, World, WorldEvent};

/// Upper bounds for the delay before a power loss, in microseconds. One of them is picked at random.
const SOON: [u64; 3] = [2000, 20_000, 300_000];

/// A replica's log after the last turn of its shard.
#[derive(Clone, Copy)]
struct Seen {
    life: u32,
    end: i64,
    active_segment_base: i64,
}

/// Tracks the power losses that are still to be injected in this run.
pub struct PowerCuts {
    random: Random,
    left: u64,
    /// A power loss that leaves a gap in a log is still to come, see `log_gaps`.
    leaves_gap: bool,
    /// Machines whose recovery points the simulator discards when it cuts their power. Only power cuts triggered by a
    /// segment roll can do this.
    takes_recovery_points: BTreeSet<MachineIndex>,
    seen: BTreeMap<(MachineIndex, TopicIdPartition), Seen>,
}

impl PowerCuts {
    /// Plans the power losses of a run. Runs where disks must lose no data get none, and half of the other runs get up
    /// to three. If the run is a cluster in which replicas can move between log directories, and disks may lose data,
    /// it can get one additional power loss that leaves a gap in a log.
    pub fn new(mut random: Random, is_lossless: bool, has_moves: bool) -> PowerCuts {
        let is_planned = random.one_in(2) && !is_lossless;
        let left = if is_planned { 1 + random.below(3) } else { 0 };
        let leaves_gap = has_moves && !is_lossless;
        PowerCuts { random, left, leaves_gap, takes_recovery_points: BTreeSet::new(), seen: BTreeMap::new() }
    }
}

impl World {
    /// Looks for logs that were truncated or have begun a new segment in the last turn of a shard.
    pub fn watch_logs(&mut self, machine: MachineIndex) {
        if self.power_cuts.left == 0 && !self.power_cuts.leaves_gap || self.model.faults_ended {
            return;
        }
        let Some(node) = &self.machines[machine].node else { return };
        let (mut truncated, mut rolled) = (false, None);
        for status in self.replica_changes.changed() {
            let now = Seen {
                life: node.life,
                end: status.log_end_offset.0,
                active_segment_base: status.active_segment_base.0,
            };
            let before = self.power_cuts.seen.insert((machine, status.id), now);
            if let Some(before) = before.filter(|before| before.life == now.life) {
                truncated |= now.end < before.end;
                if now.active_segment_base > before.active_segment_base {
                    rolled = Some(status.id);
                }
            }
        }
        if self.power_cuts.leaves_gap && rolled.is_some_and(|id| self.cut_power_leaving_gap(machine, id)) {
            self.power_cuts.leaves_gap = false;
            self.power_cuts.takes_recovery_points.insert(machine);
        } else if self.power_cuts.left > 0 {
            self.maybe_cut_power_after_turn(machine, truncated, rolled.is_some());
        }
    }

    fn maybe_cut_power_after_turn(&mut self, machine: MachineIndex, truncated: bool, rolled: bool) {
        let random = &mut self.power_cuts.random;
        if truncated {
            self.cut_power_soon(machine, SOON, "power loss after a truncation");
        } else if rolled && random.one_in(30) {
            // Cut the power within a millisecond, because that is about how long it takes for the last records of the
            // previous segment to reach the disk.
            self.cut_power_soon(machine, [1000; 3], "power loss after a new segment");
            if self.power_cuts.random.one_in(2) {
                self.power_cuts.takes_recovery_points.insert(machine);
            }
        }
    }

    /// Whether the machine lost its recovery points in its last power loss.
    pub fn has_lost_recovery_points(&mut self, machine: MachineIndex) -> bool {
        self.power_cuts.takes_recovery_points.remove(&machine)
    }

    /// Called when a machine starts after a clean shutdown. May schedule a power loss shortly afterwards.
    pub fn maybe_cut_power_after_start(&mut self, machine: MachineIndex) {
        if self.power_cuts.left > 0 && !self.model.faults_ended && self.power_cuts.random.one_in(2) {
            self.cut_power_soon(machine, SOON, "power loss after a clean stop and a start");
        }
    }

    fn cut_power_soon(&mut self, machine: MachineIndex, most_us: [u64; 3], name: &str) {
        let PowerCuts { random, left, .. } = &mut self.power_cuts;
        *left -= 1;
        let most = most_us[random.below(3) as usize];
        let after = random.below(most);
        self.coverage.count("fault", name);
        self.schedule(after, WorldEvent::Fault(machine, Fault::PowerCut));
    }
}

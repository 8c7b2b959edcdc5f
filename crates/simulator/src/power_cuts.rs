//! Power losses at moments when the files of a log may contradict each other: soon after the log was truncated or has
//! begun a new segment, and soon after a start that followed a clean stop.

use std::collections::{BTreeMap, BTreeSet};

use platform::Random;
use types::TopicIdPartition;

use crate::faults::Fault;
use crate::world::{MachineIndex, World, WorldEvent};

/// The longest times until a power loss, in microseconds. One of them is drawn.
const SOON: [u64; 3] = [2000, 20_000, 300_000];

/// A replica's log after the last turn of its shard.
#[derive(Clone, Copy)]
struct Seen {
    life: u32,
    end: i64,
    active_segment_base: i64,
}

/// The power losses that are left in this run.
pub struct PowerCuts {
    random: Random,
    left: u64,
    /// A power loss that leaves a gap in a log is still to come, see `log_gaps`.
    leaves_gap: bool,
    /// Machines whose power loss takes the recovery points too. That often happens soon after a new segment.
    takes_recovery_points: BTreeSet<MachineIndex>,
    seen: BTreeMap<(MachineIndex, TopicIdPartition), Seen>,
}

impl PowerCuts {
    /// Half of the runs have up to three, unless their disks must not lose anything. If replicas of a cluster can move
    /// between log directories, every run whose disks may lose data can have one more, which leaves a gap.
    pub fn new(mut random: Random, is_lossless: bool, has_moves: bool) -> PowerCuts {
        let is_planned = random.one_in(2) && !is_lossless;
        let left = if is_planned { 1 + random.below(3) } else { 0 };
        let leaves_gap = has_moves && !is_lossless;
        PowerCuts { random, left, leaves_gap, takes_recovery_points: BTreeSet::new(), seen: BTreeMap::new() }
    }
}

impl World {
    /// Looks for logs that were truncated or have begun a new segment in the last turn of a shard.
    pub fn watch_logs(&mut self, machine: MachineIndex, actor: usize) {
        if self.power_cuts.left == 0 && !self.power_cuts.leaves_gap || self.model.faults_ended {
            return;
        }
        let Some(node) = &self.machines[machine].node else { return };
        let Some(shard) = actor.checked_sub(1).and_then(|shard| node.shards.get(shard)) else { return };
        let (mut truncated, mut rolled) = (false, None);
        for status in shard.replica_statuses() {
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
            // the last records before a new segment are on the disk about a millisecond later
            self.cut_power_soon(machine, [1000; 3], "power loss after a new segment");
            if self.power_cuts.random.one_in(2) {
                self.power_cuts.takes_recovery_points.insert(machine);
            }
        }
    }

    /// Whether the last power loss of the machine has taken its recovery points.
    pub fn has_lost_recovery_points(&mut self, machine: MachineIndex) -> bool {
        self.power_cuts.takes_recovery_points.remove(&machine)
    }

    /// The machine starts after a clean stop.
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

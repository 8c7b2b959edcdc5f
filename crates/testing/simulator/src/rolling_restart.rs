//! Rolling restarts: the nodes are shut down cleanly and restarted, one after another. The next node is stopped once
//! the previous one has rejoined all its in-sync sets. While other faults are active, a rolling restart has no stronger
//! guarantees than a single shutdown. After the faults have ended, `leadership_gaps` checks that clients hardly notice
//! it.

use std::collections::VecDeque;

use crate::run::{PRODUCING_TIME, RECOVERY_TIME_OF_CLUSTER};
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// How often the progress of a rolling restart is checked.
const CHECK_INTERVAL: u64 = 20_000;

/// While other faults are being injected: the longest time to wait for a restarted node before stopping the next one.
const RESTART_TIMEOUT: u64 = 6 * SECOND;

/// Without other faults, the longest time from the stop of a node until it is back in all its in-sync sets.
const TURN_MAX: u64 = 12 * SECOND;

/// Time from the end of the rolling restart until producers stop.
const AFTERWARDS: u64 = 3 * SECOND;

/// The restart of one node.
struct NodeRestart {
    machine: MachineIndex,
    life: u32,
    since: u64,
}

/// A rolling restart in progress.
pub struct RollingRestart {
    /// Nodes that were not restarted yet.
    left: VecDeque<MachineIndex>,
    turn: Option<NodeRestart>,
    /// True if this rolling restart runs after all other faults have ended.
    is_without_faults: bool,
}

impl World {
    /// Begins a rolling restart, unless one is in progress. `is_without_faults` is true if all other faults have ended.
    pub fn begin_rolling_restart(&mut self, is_without_faults: bool) {
        if self.rolling.is_some() {
            return;
        }
        let nodes = self.machines.len();
        let first = self.draws.extra.below(nodes as u64) as usize;
        let left = (0..nodes).map(|at| (first + at) % nodes);
        let left = left.filter(|machine| !self.is_off(*machine)).collect();
        self.rolling = Some(RollingRestart { left, turn: None, is_without_faults });
        let kind = if is_without_faults {
            "rolling restart without faults"
        } else {
            "rolling restart during faults"
        };
        self.coverage.count("transition", kind);
        self.log_line(|| kind.into());
        if is_without_faults {
            self.model.leadership_gaps.watch();
            self.replica_changes.reset();
        }
        self.check_rolling_restart();
    }

    /// Whether a node still waits to register, as it does until the session of its former process has expired.
    pub fn has_starting_node(&self) -> bool {
        // A node that never starts must fail the run instead of prolonging it.
        self.now < 60 * SECOND
            && self.active_machines().into_iter().any(|machine| !self.machines[machine].serves())
    }

    /// Whether this node has used half of its time to get back in sync.
    pub fn is_late_in_rolling_restart(&self, machine: MachineIndex) -> bool {
        let Some(RollingRestart { turn: Some(turn), is_without_faults: true, .. }) = &self.rolling else {
            return false;
        };
        turn.machine == machine && self.now - turn.since > TURN_MAX / 2
    }

    /// Checks the progress, and restarts the next node if it is time.
    pub fn check_rolling_restart(&mut self) {
        let Some(mut rolling) = self.rolling.take() else { return };
        if self.model.faults_ended && !rolling.is_without_faults {
            return;
        }
        if rolling.is_without_faults {
            self.model.skip_response_times_until(self.now + 2 * SECOND);
        }
        if let Some(turn) = &rolling.turn
            && self.is_over(turn, rolling.is_without_faults)
        {
            rolling.turn = None;
        }
        if rolling.turn.is_none() {
            let Some(machine) = rolling.left.pop_front() else {
                return self.end_rolling_restart(rolling.is_without_faults);
            };
            rolling.turn = Some(self.begin_turn(machine));
        }
        self.rolling = Some(rolling);
        self.schedule(CHECK_INTERVAL, WorldEvent::CheckRollingRestart);
    }

    fn begin_turn(&mut self, machine: MachineIndex) -> NodeRestart {
        self.model.leadership_gaps.begin_turn(machine, &self.model.partitions);
        let turn = NodeRestart { machine, life: self.machines[machine].lives, since: self.now };
        self.begin_orderly_stop(machine, true);
        turn
    }

    /// Whether the rolling restart can move on from this node. It can once the node is back in sync in all its
    /// partitions or, while other faults are active, once the node has taken too long.
    fn is_over(&mut self, turn: &NodeRestart, is_without_faults: bool) -> bool {
        let machine = turn.machine;
        let is_new = self.machines[machine].lives > turn.life && self.machines[machine].serves();
        // ignore damaged topics, because a replica with a damaged log stays out of sync until it is repaired
        let mut its = self.model.partitions.iter().filter(|(id, partition)| {
            partition.replicas.contains(&machine) && !self.model.is_damaged(id.topic_id)
        });
        if is_new
            && its.all(|(_, partition)| partition.leader.is_some() && partition.in_sync.contains(&machine))
        {
            let took = (self.now - turn.since) / 1000;
            self.log_line(|| format!("node {machine} is back in all its in-sync sets after {took} ms"));
            return true;
        }
        let took = self.now - turn.since;
        if is_without_faults && took > TURN_MAX {
            let text =
                format!("node {machine} is not back in sync {} ms after it was asked to stop", took / 1000);
            self.model.violation(text);
        }
        !is_without_faults && took > RESTART_TIMEOUT
    }

    fn end_rolling_restart(&mut self, is_without_faults: bool) {
        self.coverage.count("transition", "rolling restart ends");
        if is_without_faults {
            let found = self.model.leadership_gaps.end(self.now, &self.model.partitions);
            self.model.violations.extend(found.err());
            let (longest, partition) = self.model.leadership_gaps.longest();
            self.log_line(|| {
                format!("the longest time without a leader was {longest} ms, for {partition:?}")
            });
            self.schedule(AFTERWARDS, WorldEvent::ProducingEnds);
            self.schedule(AFTERWARDS + RECOVERY_TIME_OF_CLUSTER - PRODUCING_TIME, WorldEvent::End);
        }
    }
}

//! Faults that hit the busiest nodes: the leader of a busy partition, the active controller, a group's coordinator.

use crate::faults::Fault;
use crate::invariants::durability::Death;
use crate::world::{MachineIndex, SECOND, World};

impl World {
    /// Returns the machine to apply a fault to. For an ordinary fault this is `drawn`, the randomly chosen machine. For
    /// a targeted fault it is the machine with the targeted role, or `None` if no machine has that role.
    pub fn targeted_machine(&mut self, fault: Fault, drawn: MachineIndex) -> Option<MachineIndex> {
        match fault {
            Fault::HitLeader | Fault::HangOverElection => self.busy_leader(),
            Fault::HitController => self.active_controller(),
            Fault::HitCoordinator => self.coordinator(),
            _ => Some(drawn),
        }
    }

    /// Crashes the machine, or pauses it for long enough that other nodes take over.
    pub fn crash_or_pause(&mut self, machine: MachineIndex) {
        match self.draws.extra.below(4) {
            0 => self.pause(machine),
            1 if !self.model.is_lossless => self.take_down(machine, Death::PowerLoss),
            _ => self.take_down(machine, Death::Kill),
        }
    }

    /// Makes the machine hang for longer than an election plus a broker session. If the active controller is on another
    /// node, that node is killed. It is restarted soon, because the election may need its vote.
    pub fn hang_over_election(&mut self, machine: MachineIndex) {
        self.pause_for(machine, 13 * SECOND / 2);
        if let Some(controller) = self.active_controller().filter(|controller| *controller != machine) {
            self.take_down(controller, Death::Kill);
            self.start_soon(controller);
        }
    }

    /// The leader of one of the three partitions with the most batches.
    fn busy_leader(&mut self) -> Option<MachineIndex> {
        let led = self.model.partitions.iter().filter(|(id, _)| self.model.is_live(id.topic_id));
        let batches = |id| self.model.logs.get(id).map_or(0, |log| log.batches.len());
        let mut busy: Vec<_> =
            led.filter_map(|(id, partition)| Some((batches(id), partition.leader?))).collect();
        busy.sort();
        busy.reverse();
        busy.truncate(3);
        let at = self.draws.extra.below(busy.len() as u64) as usize;
        busy.get(at).map(|(_, leader)| *leader)
    }

    /// The leader of the quorum in the newest epoch.
    fn active_controller(&self) -> Option<MachineIndex> {
        let nodes = self.machines.iter().enumerate();
        let nodes = nodes.filter_map(|(machine, one)| Some((machine, one.node.as_ref()?.quorum.inspect())));
        let leaders = nodes.filter(|(_, status)| status.is_leader);
        leaders.max_by_key(|(_, status)| status.epoch).map(|(machine, _)| machine)
    }

    /// The coordinator of `group-0` or `group-1`, picked at random.
    fn coordinator(&mut self) -> Option<MachineIndex> {
        let group = format!("group-{}", self.draws.extra.below(2));
        let id = self.model.partition_of_group(&group)?;
        self.model.partitions.get(&id)?.leader
    }
}

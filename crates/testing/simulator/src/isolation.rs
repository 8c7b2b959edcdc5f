//! A node of a calm cluster is cut off from all others, or no node can reach a controller. Packets are dropped, and
//! clients reach every node. `invariants/isolation` is checked while the fault lasts.

use platform::Random;

use crate::clients::CONTROLLERS;
use crate::faults::{Fault, UNHEARD};
use crate::invariants::isolation::BOUND_US;
use crate::network::Direction;
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// By then the nodes have started, and the clients have created their topics.
const BEGINS_AT: u64 = 5 * SECOND;
pub const CHECKED_FROM: u64 = BEGINS_AT + BOUND_US;
pub const ENDS_AT: u64 = CHECKED_FROM + SECOND;
const CHECK_INTERVAL: u64 = 250_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    Node(MachineIndex),
    Controllers,
}

/// Plans the fault in a quarter of the runs that can have it. Returns by how much it lengthens the time of faults.
pub fn plan(world: &mut World, seed: u64) -> u64 {
    let mut random = Random::new(seed ^ 0x1501_a7ed_0000_0000);
    let nodes = world.model.nodes;
    if nodes < 3 || world.machines.len() > nodes || !world.undisturbed.is_empty() || !random.one_in(4) {
        return 0;
    }
    let machine = random.below(nodes as u64) as usize;
    let isolation = if random.one_in(3) { Isolation::Controllers } else { Isolation::Node(machine) };
    world.undisturbed = 0..ENDS_AT;
    world.scheduler.at(BEGINS_AT, WorldEvent::Isolation(isolation));
    ENDS_AT - BEGINS_AT
}

impl World {
    pub fn run_isolation(&mut self, isolation: Isolation) {
        if self.now >= ENDS_AT {
            return self.end_isolation();
        }
        if self.model.isolation.fault.replace(isolation).is_none() {
            self.begin_isolation(isolation);
        }
        match isolation {
            Isolation::Node(machine) if self.now >= CHECKED_FROM => self.check_isolated_node(machine),
            Isolation::Node(_) => {}
            Isolation::Controllers => self.check_leaders_without_controllers(),
        }
        self.schedule(CHECK_INTERVAL, WorldEvent::Isolation(isolation));
    }

    fn begin_isolation(&mut self, isolation: Isolation) {
        self.log_line(|| format!("isolation of {isolation:?}"));
        self.model.skip_response_times_until(ENDS_AT);
        self.model.fault_periods.add_for_all(ENDS_AT + UNHEARD);
        let Isolation::Node(machine) = isolation else {
            return self.coverage.count("fault", "no controller can be reached");
        };
        self.coverage.count("fault", "a node is isolated");
        for other in (0..self.machines.len()).filter(|other| *other != machine) {
            self.network.cut_until(machine, other, ENDS_AT);
            self.network.cut_until(other, machine, ENDS_AT);
        }
        self.scheduler.at(ENDS_AT, WorldEvent::FaultEnds(machine, Fault::Partition));
    }

    /// Whether the fault drops the packets of nodes to and from this listener of another node.
    pub fn isolates(&self, listener: u16) -> bool {
        listener == CONTROLLERS && self.model.isolation.fault == Some(Isolation::Controllers)
    }

    fn end_isolation(&mut self) {
        self.log_line(|| "the isolation ends".into());
        self.model.isolation.target = None;
        if self.model.isolation.fault.take() != Some(Isolation::Controllers) {
            return;
        }
        for connection in
            (0..self.machines.len()).flat_map(|at| self.network.dialed_by(at)).collect::<Vec<_>>()
        {
            self.release(connection, Direction::ToServer);
            self.release(connection, Direction::ToClient);
        }
    }
}

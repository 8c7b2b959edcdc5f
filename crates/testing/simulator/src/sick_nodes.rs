//! One node of a calm cluster falls sick, before the other faults of the run begin. `invariants/sick_nodes` checks that
//! the others take over in time.

use platform::Random;

use crate::invariants::sick_nodes::{Episode, Sickness};
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// By then the nodes have started, and the clients have created their topics.
const BEGINS_AT: u64 = 6 * SECOND;
const LASTS: u64 = 7 * SECOND / 2;
const CHECK_INTERVAL: u64 = 20_000;

/// `barnabas.early.fencing.timeout.ms`. A quarter of the clusters leave everything to the sessions.
pub fn timeout_ms(seed: u64) -> i64 {
    [0, 600, 1000, 1000][Random::new(seed ^ 0x51c4_0000_0000_0000).below(4) as usize]
}

/// Plans an episode in half of the runs that can have one. Returns by how much it lengthens the time of faults.
pub fn plan(world: &mut World, seed: u64) -> u64 {
    let mut random = Random::new(seed ^ 0x51c4_5eed_0000_0000);
    world.model.sick_nodes.timeout_us = timeout_ms(seed) as u64 * 1000;
    let adds_broker = world.machines.len() > world.model.nodes;
    if world.model.nodes < 3 || adds_broker || timeout_ms(seed) == 0 || random.one_in(2) {
        return 0;
    }
    // A full disk can make a node stop and lose data.
    let all = [Sickness::Frozen, Sickness::Stalled, Sickness::Full, Sickness::Full];
    let sickness = all[random.below(if world.model.is_lossless { 2 } else { 4 }) as usize];
    let machine = (!random.one_in(2)).then(|| random.below(world.model.nodes as u64) as usize);
    // The usual faults begin during the last second, and so meet the demoted node and its recovery.
    world.undisturbed = 0..BEGINS_AT + LASTS - SECOND / 2;
    world.scheduler.at(BEGINS_AT + random.below(SECOND / 2), WorldEvent::FallSick(machine, sickness));
    LASTS + BEGINS_AT / 3
}

impl World {
    /// Without a machine, the active controller falls sick.
    pub fn fall_sick(&mut self, machine: Option<MachineIndex>, sickness: Sickness) {
        let machine = machine.unwrap_or(self.model.controller);
        let Some((_, image)) = self.model.newest_image.clone().filter(|_| self.is_calm_except(None)) else {
            return;
        };
        self.log_line(|| format!("node {machine} falls sick: {sickness:?}"));
        match sickness {
            Sickness::Frozen => self.pause_for(machine, LASTS),
            Sickness::Stalled => {
                let shard = self.draws.extra.below(u64::from(self.machines[machine].shards)) as usize;
                self.stall_actor(machine, shard + 1, LASTS);
            }
            Sickness::Full => self.fill_disk(machine, 0, LASTS),
        }
        self.model.fault_periods.add(machine, self.now + LASTS);
        self.model.skip_response_times_until(self.now + LASTS);
        let has_barriers = !self.network.barriers.is_empty();
        let is_controller = machine == self.model.controller;
        let episode = Episode { machine, sickness, is_controller, has_barriers, began_at: self.now, image };
        self.model.sick_nodes.begin(episode);
        self.schedule(CHECK_INTERVAL, WorldEvent::CheckSickNode);
    }

    pub fn check_sick_node(&mut self) {
        let Some(episode) = self.model.sick_nodes.episode() else { return };
        let Episode { machine, sickness, is_controller, .. } = *episode;
        let is_over = self.now >= episode.began_at + LASTS || self.model.survival.is_down(machine);
        let Some((_, image)) = self.model.newest_image.clone() else { return };
        if is_over || !self.is_calm_except(Some(machine)) {
            return self.coverage.count("sick node", format!("{sickness:?} episode is abandoned"));
        }
        match self.model.sick_nodes.check(self.now, &image, self.model.controller) {
            Ok(false) => self.schedule(CHECK_INTERVAL, WorldEvent::CheckSickNode),
            Ok(true) => {
                let role = if is_controller { "active controller" } else { "broker" };
                self.coverage.count("sick node", format!("{sickness:?} {role} is replaced in time"));
            }
            Err(violation) => {
                let controller = self.machines[self.model.controller].node.as_ref();
                let health = controller.and_then(|node| Some(&node.quorum.inspect().active?.health));
                self.model.violation(format!("{violation}. The controller has {health:?}"));
            }
        }
    }

    /// Whether the clients' own faults and changes of the voters have left the nodes alone so far.
    fn is_calm_except(&self, sick: Option<MachineIndex>) -> bool {
        let Some((_, image)) = &self.model.newest_image else { return false };
        let is_calm = |machine: MachineIndex| {
            let Some(node) = self.machines[machine].node.as_ref().filter(|node| node.life == 1) else {
                return false;
            };
            let voters = node.quorum.inspect().voters;
            self.machines[machine].serves()
                && self.model.fault_periods.is_healthy(machine, BEGINS_AT)
                && image.cluster.is_active(machine as i32 + 1)
                && voters.len() == self.model.nodes.min(crate::node::VOTERS_MAX)
        };
        (0..self.model.nodes).filter(|machine| Some(*machine) != sick).all(is_calm)
    }
}

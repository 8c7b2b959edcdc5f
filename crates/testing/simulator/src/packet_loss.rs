//! The links between the nodes of a calm cluster lose packets or become long, before the other faults of the run begin.
//! TCP hides the loss, so a lost message only arrives late. `invariants/lossy_node` says who may be demoted for it.

use std::collections::BTreeMap;

use actor::event::ConnectionId;
use platform::Random;

use crate::invariants::lossy_node::LossyNode;
use crate::network::{Direction, Owner};
use crate::world::{MachineIndex, NodeEvent, SECOND, World, WorldEvent};

const BEGINS_AT: u64 = 4 * SECOND;
const CHECK_INTERVAL: u64 = 50_000;
/// The brokers take about 15 s to measure their links, and a handover may time out after 6 s.
const DEMOTION_US: u64 = 23 * SECOND;
const MEASUREMENT_US: u64 = 16 * SECOND;
/// A connection loses its first message and then every seventh, so that the time until a verdict has a bound.
const LOSS_PERIOD: u32 = 7;
const RETRANSMISSION_US: u64 = 200_000;
/// In each direction. The round trip is long enough to make the brokers measure their links.
const DISTANCE_US: u64 = 80_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Outgoing,
    Incoming,
    BothDirections,
    AllLinks,
    Distant,
}

pub struct PacketLoss {
    kind: Kind,
    machine: MachineIndex,
    ends_at: u64,
    /// Since when all nodes have been up and unfenced.
    calm_since: u64,
    /// The requests and the responses of each affected connection.
    messages: BTreeMap<u64, [u32; 2]>,
}

impl Kind {
    fn is_fault_of_one_node(self) -> bool {
        !matches!(self, Kind::AllLinks | Kind::Distant)
    }
}

/// Plans it in a sixth of the runs that can have it. Returns by how much it lengthens the time of faults.
pub fn plan(world: &mut World, seed: u64) -> u64 {
    let mut random = Random::new(seed ^ 0x1055_5eed_0000_0000);
    let nodes = world.model.nodes;
    let is_possible = nodes >= 3 && world.machines.len() == nodes && world.model.sick_nodes.timeout_us > 0;
    if !is_possible || !world.undisturbed.is_empty() || !random.one_in(6) {
        return 0;
    }
    let all = [Kind::Outgoing, Kind::Incoming, Kind::BothDirections, Kind::AllLinks, Kind::Distant];
    let kind = all[random.below(all.len() as u64) as usize];
    let machine = random.below(nodes as u64) as usize;
    let mut ends_at = BEGINS_AT + MEASUREMENT_US;
    let mut recovered_at = ends_at;
    if kind.is_fault_of_one_node() {
        ends_at = BEGINS_AT + DEMOTION_US + SECOND;
        recovered_at = ends_at + MEASUREMENT_US;
        world.model.lossy_node = LossyNode::new(machine as i32 + 1);
        world.model.fault_periods.add(machine, recovered_at);
    }
    world.model.fault_periods.add_for_all(ends_at + SECOND);
    world.model.skip_response_times_until(recovered_at);
    world.packet_loss =
        Some(PacketLoss { kind, machine, ends_at, calm_since: BEGINS_AT, messages: BTreeMap::new() });
    world.undisturbed = 0..recovered_at;
    world.scheduler.at(BEGINS_AT, WorldEvent::CheckPacketLoss);
    recovered_at - BEGINS_AT
}

impl World {
    /// How much later the message arrives that is now sent over this connection.
    pub fn packet_loss_delay(&mut self, connection: u64, direction: Direction) -> u64 {
        let Some(loss) =
            self.packet_loss.as_mut().filter(|loss| (BEGINS_AT..loss.ends_at).contains(&self.now))
        else {
            return 0;
        };
        let Some(link) = self.network.links.get(&connection) else { return 0 };
        let Owner::Node(dialer) = link.owner else { return 0 };
        let (from, to) = match direction {
            Direction::ToServer => (dialer.machine, link.machine),
            Direction::ToClient => (link.machine, dialer.machine),
        };
        let is_affected = match loss.kind {
            Kind::Outgoing => from == loss.machine,
            Kind::Incoming => to == loss.machine,
            Kind::BothDirections | Kind::Distant => from == loss.machine || to == loss.machine,
            Kind::AllLinks => true,
        };
        if !is_affected || from == to {
            return 0;
        }
        if loss.kind == Kind::Distant {
            return DISTANCE_US;
        }
        let count = &mut loss.messages.entry(connection).or_default()[direction as usize];
        *count += 1;
        if *count % LOSS_PERIOD == 1 { RETRANSMISSION_US } else { 0 }
    }

    /// The side that has dialed sends only its requests again.
    pub fn count_retransmissions(&mut self, machine: MachineIndex, actor: usize, connection: ConnectionId) {
        let Some(id) = self.network.dialed.get(&(machine, actor, connection)) else { return };
        let messages = self.packet_loss.as_ref().and_then(|loss| loss.messages.get(id));
        let count = messages.map_or(0, |counts| counts[Direction::ToServer as usize].div_ceil(LOSS_PERIOD));
        self.schedule_in_node(0, machine, actor, NodeEvent::Retransmissions(connection, count));
    }

    pub fn check_packet_loss(&mut self) {
        let is_calm = self.are_all_brokers_active();
        let Some(loss) = &mut self.packet_loss else { return };
        if !is_calm {
            loss.calm_since = self.now;
        }
        let PacketLoss { kind, machine, ends_at, calm_since, .. } = *loss;
        if !kind.is_fault_of_one_node() {
            return self.coverage.count("packet loss", format!("{kind:?}"));
        }
        if self.now == BEGINS_AT {
            self.log_line(|| format!("the links of node {machine} lose packets: {kind:?}"));
        }
        let lossy_node = &mut self.model.lossy_node;
        if let Some((_, image)) = &self.model.newest_image {
            self.model.violations.extend(lossy_node.check_in_sync_sets(self.now, image).err());
        }
        if self.now < ends_at {
            let is_overdue = self.now > calm_since + DEMOTION_US;
            self.model.violations.extend(lossy_node.check_demotion(is_overdue).err());
        } else if !lossy_node.is_named() {
            let result = if lossy_node.is_relieved { "is relieved and recovers" } else { "is abandoned" };
            return self.coverage.count("packet loss", format!("{kind:?} {result}"));
        } else if self.now > ends_at + MEASUREMENT_US {
            if calm_since < ends_at {
                self.model
                    .violation(format!("node {machine} is still demoted, although its links work again"));
            }
            return;
        }
        self.model.lossy_node.loses_packets = self.now + CHECK_INTERVAL < ends_at;
        self.schedule(CHECK_INTERVAL, WorldEvent::CheckPacketLoss);
    }

    fn are_all_brokers_active(&self) -> bool {
        let Some((_, image)) = &self.model.newest_image else { return false };
        (0..self.model.nodes)
            .all(|machine| self.machines[machine].serves() && image.cluster.is_active(machine as i32 + 1))
    }
}

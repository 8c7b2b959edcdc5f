//! Some brokers of a calm cluster cannot replicate from one other broker, for several times the lag limit. Clients and
//! controllers reach all of them. `invariants/true_in_sync` is checked while the fault lasts.

use std::collections::BTreeSet;

use platform::Random;
use protocol::ApiKey;

use crate::clients::CLIENTS;
use crate::invariants::true_in_sync::{Sample, TrueInSync};
use crate::network::{Direction, Link, Owner};
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// By then the nodes have started, and the clients have created their topics.
const BEGINS_AT: u64 = 5 * SECOND;
const ENDS_AT: u64 = 12 * SECOND;
const CHECK_INTERVAL: u64 = 50_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// A firewall drops every packet to the port.
    ClosedPort,
    /// Requests and small responses arrive, as on a path with a wrong MTU.
    FetchResponsesLost,
}

pub struct LinkFault {
    kind: Kind,
    target: MachineIndex,
    sources: BTreeSet<MachineIndex>,
    has_begun: bool,
    invariant: TrueInSync,
}

impl LinkFault {
    fn affects(&self, from: MachineIndex, to: MachineIndex) -> bool {
        self.has_begun && to == self.target && self.sources.contains(&from)
    }

    pub fn blocks_dial(&self, from: MachineIndex, to: MachineIndex) -> bool {
        self.kind == Kind::ClosedPort && self.affects(from, to)
    }

    pub fn holds(&self, link: &Link, direction: Direction) -> bool {
        let Owner::Node(dialer) = link.owner else { return false };
        let is_fetch_response = direction == Direction::ToClient
            && link.awaited.front().is_some_and(|request| request.api_key == ApiKey::Fetch);
        link.listener == CLIENTS
            && self.affects(dialer.machine, link.machine)
            && (self.kind == Kind::ClosedPort || is_fetch_response)
    }
}

/// Plans the fault in a third of the runs that can have it. Returns by how much it lengthens the time of faults.
pub fn plan(world: &mut World, seed: u64) -> u64 {
    let mut random = Random::new(seed ^ 0x11c4_5eed_0000_0000);
    let nodes = world.model.nodes;
    if nodes < 3 || world.machines.len() > nodes || !world.undisturbed.is_empty() || !random.one_in(3) {
        return 0;
    }
    let target = random.below(nodes as u64) as usize;
    let mut sources = BTreeSet::from_iter((0..nodes).filter(|machine| *machine != target));
    if random.one_in(3) {
        sources = BTreeSet::from([(target + 1) % nodes]);
    }
    let kind = if random.one_in(3) { Kind::FetchResponsesLost } else { Kind::ClosedPort };
    world.link_fault =
        Some(LinkFault { kind, target, sources, has_begun: false, invariant: TrueInSync::default() });
    // The usual faults begin during the last second.
    world.undisturbed = 0..ENDS_AT - SECOND;
    world.scheduler.at(BEGINS_AT, WorldEvent::CheckLinkFault);
    world.scheduler.at(ENDS_AT, WorldEvent::LinkFaultEnds);
    ENDS_AT - BEGINS_AT
}

impl World {
    /// Notes the arrival of a request if it is a follower's fetch.
    pub fn note_fetch(&mut self, connection: u64, frame: &[u8]) {
        if let Some(fault) = &mut self.link_fault
            && frame.starts_with(&ApiKey::Fetch.code().to_be_bytes())
            && let Some(link) = self.network.links.get(&connection).filter(|link| link.listener == CLIENTS)
            && let Owner::Node(dialer) = link.owner
        {
            fault.invariant.on_fetch(dialer.machine, link.machine, self.now);
        }
    }

    pub fn check_link_fault(&mut self) {
        let Some(mut fault) = self.link_fault.take() else { return };
        let name = format!("link fault {:?}", fault.kind);
        if !std::mem::replace(&mut fault.has_begun, true) {
            self.log_line(|| format!("{name} from nodes {:?} to node {}", fault.sources, fault.target));
            self.coverage.count("drill begun", &name);
            self.model.skip_response_times_until(ENDS_AT + SECOND);
        }
        if self.now >= ENDS_AT - SECOND {
            self.coverage.count("drill passed", name);
        } else if (0..self.model.nodes).all(|machine| self.is_undisturbed(machine)) {
            if self.now < self.model.controller_since + 2 * CHECK_INTERVAL {
                // An operator has removed the active controller from the voters.
                fault.invariant = TrueInSync::default();
            }
            self.sample_partitions(&mut fault.invariant);
            self.schedule(CHECK_INTERVAL, WorldEvent::CheckLinkFault);
        }
        self.link_fault = Some(fault);
    }

    fn is_undisturbed(&self, machine: MachineIndex) -> bool {
        self.machines[machine].serves() && self.model.fault_periods.is_healthy(machine, self.now)
    }

    fn sample_partitions(&mut self, invariant: &mut TrueInSync) {
        for (leader, machine) in self.machines.iter().enumerate() {
            let shards = machine.node.iter().flat_map(|node| &node.shards);
            for status in shards.flat_map(|shard| shard.replica_statuses()).filter(|status| status.is_leader)
            {
                let Some(partition) = self
                    .model
                    .partitions
                    .get(&status.id)
                    .filter(|partition| partition.leader == Some(leader))
                else {
                    continue;
                };
                let sample = Sample {
                    leader,
                    partition,
                    high_watermark: status.high_watermark.0,
                    log_end_offset: status.log_end_offset.0,
                };
                let found = invariant.check(self.now, status.id, &sample);
                self.model
                    .violations
                    .extend(found.err().map(|text| format!("{}: {text}: {partition:?}", status.id)));
            }
        }
    }

    pub fn end_link_fault(&mut self) {
        let Some(fault) = self.link_fault.take() else { return };
        self.log_line(|| "the link fault ends".into());
        for source in fault.sources {
            for connection in self.network.between(source, fault.target) {
                self.release(connection, Direction::ToServer);
                self.release(connection, Direction::ToClient);
            }
        }
    }
}

//! Injects faults at the moments when in-sync sets are most vulnerable. In a third of the multi-node runs,
//! AlterPartition requests are lost or delayed, and nodes crash right after a replica has joined an in-sync set.

use std::collections::BTreeMap;

use bytes::Bytes;
use platform::Random;
use protocol::{ApiKey, Request, RequestHeader};
use types::TopicIdPartition;

use crate::clients::{CLIENTS, CONTROLLERS};
use crate::faults::Fault;
use crate::network::{PeerState, PendingRequest};
use crate::replicas::PartitionState;
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// How long after the nodes start the first ISR fault may be injected.
const STARTS_AT: u64 = 3 * SECOND;
/// A partition counts as being written to if it received any of this many most recent batches.
const RECENT_BATCHES: usize = 50;

/// A fault injected while an AlterPartition request adds a replica to the ISR. In every case, that replica falls behind
/// in the meantime.
#[derive(Clone, Copy, Debug)]
enum Mishap {
    /// The request is delayed, and the leader resends it on another connection. The original may arrive only after the
    /// member has joined the in-sync set and left it again.
    Overtaken,
    /// The controller's response is lost and the leader's metadata is delayed, so the leader does not learn that the
    /// replica has joined the ISR.
    AnswerLost,
    /// The request is delayed while the member restarts (KIP-903). In one variant, the member loses power and with it
    /// some records. In the other, the member is killed, the controller refuses a retry of the request, and the leader
    /// commits records without the member.
    MemberRestarts,
    /// The controller crashes before or after committing the ISR change, and the shards on the joining replica's broker
    /// stall.
    ControllerCrashes,
}

/// The mishaps to choose from. Only the first two are used if the member is on the same node as the controller, or is
/// not serving clients.
const MISHAPS: [Mishap; 5] = [
    Mishap::Overtaken,
    Mishap::AnswerLost,
    Mishap::MemberRestarts,
    Mishap::MemberRestarts,
    Mishap::ControllerCrashes,
];

/// One run's state for injecting faults that target ISR changes.
#[derive(Default)]
pub struct InSyncFaults {
    /// `None` if these faults are disabled in this run.
    random: Option<Random>,
    /// Earliest time of the next fault.
    next_at: u64,
    /// The partition whose last in-sync replica is to be stopped.
    stops_last_of: Option<TopicIdPartition>,
}

impl InSyncFaults {
    pub fn new(seed: u64, nodes: usize) -> InSyncFaults {
        let mut random = Random::new(seed ^ 0x1515_0000_0000_0000);
        let is_meant = nodes > 1 && random.one_in(3);
        InSyncFaults { random: is_meant.then_some(random), next_at: STARTS_AT, stops_last_of: None }
    }

    pub fn postpone(&mut self, until: u64) {
        self.next_at = self.next_at.max(until);
    }
}

impl World {
    /// Returns the random generator for these faults if another fault should be injected now, and `None` otherwise.
    fn in_sync_fault(&mut self, one_in: u64) -> Option<&mut Random> {
        let is_time = !self.model.faults_ended && self.now >= self.in_sync_faults.next_at;
        let now = self.now;
        let random = self.in_sync_faults.random.as_mut().filter(|_| is_time)?;
        if !random.one_in(one_in) {
            return None;
        }
        self.in_sync_faults.next_at = now + SECOND / 2 + random.below(3 * SECOND);
        Some(random)
    }

    /// Sends a leader's AlterPartition request. If it adds a replica to the ISR, a fault (`Mishap`) may be injected.
    pub fn send_alteration(
        &mut self,
        connection: u64,
        leader: MachineIndex,
        frame: Bytes,
        request: PendingRequest,
    ) {
        let break_noticed_within = self.disturb_alteration(connection, leader, &frame);
        self.send_frame(connection, frame, request);
        if let Some(within) = break_noticed_within
            && let Some(random) = &mut self.in_sync_faults.random
        {
            let noticed = self.now + 500 + random.below(within);
            self.break_after_request(connection, noticed);
        }
    }

    /// May inject a random `Mishap` for the AlterPartition request in `frame`. If the connection must break after the
    /// request, returns the maximum delay until the leader notices the break.
    fn disturb_alteration(&mut self, connection: u64, leader: MachineIndex, frame: &Bytes) -> Option<u64> {
        let controller = self.network.get(connection)?.machine;
        let member = self.joining(frame).filter(|member| *member != leader)?;
        let may_crash = member != controller && self.machines[member].serves();
        let is_lossless = self.model.is_lossless;
        let random = self.in_sync_fault(1)?;
        let mishaps = if may_crash { &MISHAPS[..] } else { &MISHAPS[..2] };
        let mishap = mishaps[random.below(mishaps.len() as u64) as usize];
        let (soon, loses_power) = (random.below(SECOND / 100), random.one_in(2) && !is_lossless);
        let lasts = match mishap {
            Mishap::ControllerCrashes => SECOND + random.below(4 * SECOND),
            Mishap::MemberRestarts if !loses_power => SECOND + random.below(SECOND),
            // This outlasts two timeouts of up to 3 s each: the leader's for a lagging member, and the controller's for
            // a silent broker.
            _ => 7 * SECOND / 2 + random.below(SECOND),
        };
        if !matches!(mishap, Mishap::ControllerCrashes) && !random.one_in(5) {
            self.postpone_other_faults(lasts + SECOND / 10);
        }
        self.in_sync_faults.next_at = self.now + lasts;
        self.coverage.count("fault", format!("AlterPartition: {mishap:?}"));
        self.log_line(|| format!("node {leader} proposes node {member} as in sync: {mishap:?}"));
        self.delay_fetches(member, CLIENTS, lasts + SECOND / 10);
        if matches!(mishap, Mishap::Overtaken | Mishap::MemberRestarts) {
            self.network.get(connection)?.arrival_at_server(self.now + lasts);
        }
        match mishap {
            Mishap::Overtaken => Some(SECOND / 50),
            Mishap::AnswerLost => {
                self.delay_fetches(leader, CONTROLLERS, lasts);
                Some(SECOND / 50)
            }
            Mishap::MemberRestarts => {
                let death = if loses_power { Fault::PowerLoss } else { Fault::Kill };
                self.schedule(1, WorldEvent::Fault(member, death));
                self.start_soon(member);
                (!loses_power).then_some(SECOND / 5)
            }
            Mishap::ControllerCrashes => {
                self.stall_shards(member, lasts);
                self.schedule(soon, WorldEvent::Fault(controller, Fault::Kill));
                None
            }
        }
    }

    /// The first replica that would join an in-sync set if the controller accepted this AlterPartition request. Only
    /// partitions that producers are writing to are considered, because a replica of an idle partition cannot fall
    /// behind.
    fn joining(&self, frame: &Bytes) -> Option<MachineIndex> {
        let (header, mut reader) = RequestHeader::from_frame(frame.clone()).ok()?;
        let request = Request::decode(ApiKey::AlterPartition, header.api_version, &mut reader).ok()?;
        let Request::AlterPartition(request) = request else { return None };
        let partitions = request.topics.iter().flat_map(|topic| {
            let id = |partition| TopicIdPartition { topic_id: topic.topic_id, partition };
            topic.partitions.iter().map(move |data| (id(data.partition_index), &data.new_isr_with_epochs))
        });
        let mut members = partitions.flat_map(|(id, members)| {
            let machines = members.iter().filter_map(|member| usize::try_from(member.broker_id - 1).ok());
            machines.map(move |machine| (id, machine))
        });
        let joins = |(id, machine): &(TopicIdPartition, MachineIndex)| {
            self.model.partitions.get(id).is_some_and(|partition| !partition.in_sync.contains(machine))
                && self.model.sent.iter().rev().take(RECENT_BATCHES).any(|sent| sent.partition == *id)
        };
        members.find(joins).map(|(_, machine)| machine)
    }

    /// Breaks a connection so that the most recently sent request still arrives, but its response is lost.
    pub fn break_after_request(&mut self, connection: u64, noticed: u64) {
        let Some(link) = self.network.get(connection) else { return };
        link.is_broken = true;
        let up = link.arrival_at_server(noticed);
        self.scheduler.at(up, WorldEvent::Hangup(connection, PeerState::Closed));
        self.scheduler.at(noticed, WorldEvent::Closed(connection));
    }

    /// Stalls all of a node's shards for `lasts` microseconds. The broker keeps sending heartbeats.
    fn stall_shards(&mut self, machine: MachineIndex, lasts: u64) {
        for actor in 1..=usize::from(self.machines[machine].shards) {
            self.stall_actor(machine, actor, lasts);
        }
    }

    /// Called with each new metadata image, and may inject one of two faults. If a replica has just joined an in-sync
    /// set, the leader may crash immediately. Alternatively, one of two in-sync replicas loses power, and the other is
    /// shut down cleanly as soon as it is the only one left in sync. `before` holds the partitions of the previous
    /// image.
    pub fn disturb_in_sync_sets(&mut self, before: &BTreeMap<TopicIdPartition, PartitionState>) {
        self.stop_last_in_sync();
        let has_grown = |(id, partition): &(&TopicIdPartition, &PartitionState)| {
            let before = before.get(id).filter(|before| before.leader == partition.leader);
            before.is_some_and(|before| partition.in_sync.iter().any(|one| !before.in_sync.contains(one)))
        };
        let grown: Vec<_> = self.model.partitions.iter().filter(has_grown).map(|(id, _)| *id).collect();
        if grown.is_empty() {
            return;
        }
        let Some(random) = self.in_sync_fault(2) else { return };
        let id = grown[random.below(grown.len() as u64) as usize];
        let (soon, crashes) = (random.below(SECOND / 20), random.one_in(2));
        let partition = &self.model.partitions[&id];
        let Some(leader) = partition.leader else { return };
        let others: Vec<_> = partition.in_sync.iter().copied().filter(|one| *one != leader).collect();
        match others[..] {
            [other] if !crashes && !self.model.is_lossless => {
                self.in_sync_faults.stops_last_of = Some(id);
                self.schedule(soon, WorldEvent::Fault(other, Fault::PowerLoss));
            }
            _ => {
                self.coverage.count("fault", "leader crashes after a replica has joined");
                self.schedule(soon, WorldEvent::Fault(leader, Fault::Kill));
            }
        }
    }

    /// Stops a partition's last in-sync replica, after its other in-sync replica has lost power.
    fn stop_last_in_sync(&mut self) {
        let Some(id) = self.in_sync_faults.stops_last_of else { return };
        let Some(partition) = self.model.partitions.get(&id) else { return };
        if let Some(leader) = partition.leader.filter(|leader| partition.in_sync == [*leader]) {
            self.in_sync_faults.stops_last_of = None;
            self.coverage.count("fault", "last in-sync replica stops after a power loss");
            self.schedule(1, WorldEvent::Fault(leader, Fault::Stop));
        }
    }
}

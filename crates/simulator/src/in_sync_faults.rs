//! Faults at the moments that are dangerous for in-sync sets. In a third of the runs with several nodes, requests to
//! change a set are lost or late, and nodes crash right after a replica has joined.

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

/// Time from the start of the nodes until the first of these faults.
const STARTS_AT: u64 = 3 * SECOND;
/// Producers count as writing to a partition if one of their last so many batches was for it.
const RECENT_BATCHES: usize = 50;

/// What happens to a request that adds a member to an in-sync set. In each case the member falls behind meanwhile.
#[derive(Clone, Copy, Debug)]
enum Mishap {
    /// The request is held back, and the leader sends it again on another connection. The first copy may arrive when
    /// the member has joined the set and left it again.
    Overtaken,
    /// The answer is lost, and the leader's metadata is late. So the leader does not learn that the member has joined.
    AnswerLost,
    /// The request is held back while the member restarts (KIP-903). The member loses records with its power. Or it is
    /// killed, the controller refuses a second copy of the request, and the leader commits records without the member.
    MemberRestarts,
    /// The controller crashes before or after it has committed the change, and the member's shards stand still.
    ControllerCrashes,
}

/// Only the first two can happen if the member is the controller's own node, or does not serve clients.
const MISHAPS: [Mishap; 5] = [
    Mishap::Overtaken,
    Mishap::AnswerLost,
    Mishap::MemberRestarts,
    Mishap::MemberRestarts,
    Mishap::ControllerCrashes,
];

/// The faults of this file in one run.
#[derive(Default)]
pub struct InSyncFaults {
    /// `None`: the run has none of them.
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
}

impl World {
    /// The random generator for the next of these faults, if it is time for one.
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

    /// Sends a leader's AlterPartition request. If the request adds a replica to an in-sync set, a `Mishap` may follow.
    pub fn send_alteration(
        &mut self,
        connection: u64,
        leader: MachineIndex,
        frame: Bytes,
        request: PendingRequest,
    ) {
        let break_noticed_within = self.disturb_alteration(connection, leader, &frame);
        self.send_frame(connection, frame, request);
        if let Some(within) = break_noticed_within {
            self.break_after_request(connection, within);
        }
    }

    /// Draws a mishap and begins it. If the connection has to break after the request, returns the longest
    /// time until the leader notices that.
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
            // a leader waits up to 3 s for a member that falls behind, and the controller as long for a silent one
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

    /// The first replica that would join an in-sync set if the controller accepted this AlterPartition request.
    /// Only partitions to which producers write count, because a replica of another one cannot fall behind.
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

    /// Breaks a connection after the last request that was sent. The request arrives, and its answer does not.
    fn break_after_request(&mut self, connection: u64, noticed_within: u64) {
        let Some(random) = &mut self.in_sync_faults.random else { return };
        let noticed = self.now + 500 + random.below(noticed_within);
        let Some(link) = self.network.get(connection) else { return };
        link.is_broken = true;
        let up = link.arrival_at_server(noticed);
        self.scheduler.at(up, WorldEvent::Hangup(connection, PeerState::Closed));
        self.scheduler.at(noticed, WorldEvent::Closed(connection));
    }

    /// The shards of a node stand still for a while. Its broker continues to send heartbeats.
    fn stall_shards(&mut self, machine: MachineIndex, lasts: u64) {
        for actor in 1..=usize::from(self.machines[machine].shards) {
            self.stall_actor(machine, actor, lasts);
        }
    }

    /// Takes the newest image. If a replica has joined an in-sync set, the leader may crash at once. Or one of two
    /// in-sync replicas loses power, and the other one is stopped in order as soon as it is the last one in sync.
    /// `before`: the partitions in the previous image.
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

    /// Stops the last in-sync replica of the partition whose other one has lost power.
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

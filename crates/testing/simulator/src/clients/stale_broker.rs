//! Sends the controller the requests of a broker that is out of date, in half of the clusters. Each must be refused:
//!
//! - any request with an earlier broker epoch;
//! - a change of an in-sync set with another leader epoch, with an earlier partition epoch, or from a follower;
//! - an in-sync set with a member twice or without the leader, a recovered leader that recovers again, and a request
//!   that names a partition twice;
//! - the registration of a process that lacks the cluster's `metadata.version`. If it has the id of a live broker, the
//!   reason must be DUPLICATE_BROKER_REGISTRATION. The old version keeps it out also when that broker's session is over.
//!   If it has the log directories of another broker, it must be refused for these, before its version is looked at.

use metadata::features::METADATA_VERSION;
use metadata::image::{Broker, LeaderRecoveryState, MetadataImage};
use platform::Random;
use protocol::messages::alter_partition_request::{BrokerState, PartitionData, TopicData};
use protocol::messages::broker_registration_request::Feature;
use protocol::messages::{
    AllocateProducerIdsRequest, AlterPartitionRequest, AssignReplicasToDirsRequest, BrokerHeartbeatRequest,
    BrokerRegistrationRequest,
};
use protocol::{ErrorCode, Request};

use super::controller_link::ControllerLink;
use super::{CONTROLLERS, Program};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::node::CLUSTER;
use crate::world::{Client, SECOND, World, WorldEvent};

const NAME: &str = "the stale broker";
/// An id that no node has.
const UNUSED_ID: i32 = 99;
/// A broker that no client unregisters, so its log directories stay taken.
const LASTING_ID: i32 = 1;
/// 3.3-IV3, which is older than the `metadata.version` of every run.
const OLD_METADATA_VERSION: i16 = 7;
/// The `leader_recovery_state` of a leader after an unclean election.
const RECOVERING: i8 = 1;

/// What is wrong with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flaw {
    EarlierBrokerEpoch,
    EarlierLeaderEpoch,
    UnknownLeaderEpoch,
    EarlierPartitionEpoch,
    NotLeader,
    MemberTwice,
    LeaderLeftOut,
    RecoveringAgain,
    PartitionTwice,
    TakenId(i32),
    TakenDirectories,
}

#[derive(Default)]
struct StaleBroker {
    link: ControllerLink<Flaw>,
}

pub fn add_client(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0x57a1_eb40_0000_0000);
    if world.model.is_cluster && random.one_in(2) {
        world.schedule(3 * SECOND, WorldEvent::Wake { client: world.clients.len(), token: 0 });
        world.clients.push(Client { program: Box::<StaleBroker>::default(), link: None, random, token: 0 });
    }
}

/// Draws a request, with its version and its flaw.
fn draw(api: &mut ClientContext<'_>, image: &MetadataImage) -> Option<(i16, Request, Flaw)> {
    let broker = image.cluster.broker(1 + api.random.below(api.model.nodes as u64) as i32)?;
    let broker_id = broker.id;
    let broker_epoch = broker.epoch - 1;
    let stale = |request: Request| Some((0, request, Flaw::EarlierBrokerEpoch));
    match api.random.below(15) {
        0 => stale(BrokerHeartbeatRequest { broker_id, broker_epoch, ..Default::default() }.into()),
        1 => stale(AllocateProducerIdsRequest { broker_id, broker_epoch }.into()),
        2 => stale(AssignReplicasToDirsRequest { broker_id, broker_epoch, directories: Vec::new() }.into()),
        3 => alter_partition(api, image, Flaw::EarlierBrokerEpoch),
        4 => alter_partition(api, image, Flaw::EarlierLeaderEpoch),
        5 => alter_partition(api, image, Flaw::UnknownLeaderEpoch),
        6 => alter_partition(api, image, Flaw::EarlierPartitionEpoch),
        7 => alter_partition(api, image, Flaw::NotLeader),
        8 => {
            Some((3, registration(api, UNUSED_ID, image.cluster.broker(LASTING_ID)?), Flaw::TakenDirectories))
        }
        9 => alter_partition(api, image, Flaw::MemberTwice),
        10 => alter_partition(api, image, Flaw::LeaderLeftOut),
        11 => alter_partition(api, image, Flaw::RecoveringAgain),
        12 => alter_partition(api, image, Flaw::PartitionTwice),
        _ => Some((3, registration(api, broker_id, broker), Flaw::TakenId(broker_id))),
    }
}

/// Proposes the in-sync set that a partition already has, so that the flaw is the only reason for a refusal.
fn alter_partition(
    api: &mut ClientContext<'_>,
    image: &MetadataImage,
    flaw: Flaw,
) -> Option<(i16, Request, Flaw)> {
    let (_, id) = api.choose_partition()?;
    let partition = image.topics.partition(id.topic_id, id.partition)?;
    // During a handover, that is how the leader resigns.
    if flaw == Flaw::LeaderLeftOut && image.balancer_state().successor(id, partition.leader_epoch).is_some() {
        return None;
    }
    let in_sync = &partition.in_sync_replicas;
    let broker_id = match flaw {
        Flaw::NotLeader => *in_sync.iter().find(|member| **member != partition.leader)?,
        _ => partition.leader,
    };
    let mut broker_epoch = image.cluster.broker(broker_id)?.epoch;
    let members = in_sync.iter().map(|member| BrokerState { broker_id: *member, broker_epoch: -1 });
    let mut data = PartitionData {
        partition_index: id.partition,
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        new_isr_with_epochs: members.collect(),
        ..Default::default()
    };
    match flaw {
        Flaw::EarlierBrokerEpoch => broker_epoch -= 1,
        Flaw::EarlierLeaderEpoch => data.leader_epoch -= 1,
        Flaw::UnknownLeaderEpoch => data.leader_epoch = i32::MAX,
        Flaw::EarlierPartitionEpoch => data.partition_epoch -= 1,
        Flaw::MemberTwice => data.new_isr_with_epochs.push(BrokerState { broker_id, broker_epoch }),
        Flaw::LeaderLeftOut => data.new_isr_with_epochs.retain(|member| member.broker_id != broker_id),
        Flaw::RecoveringAgain if partition.leader_recovery_state == LeaderRecoveryState::Recovering => {
            return None;
        }
        Flaw::RecoveringAgain => data.leader_recovery_state = RECOVERING,
        // The first copy must be refused too, or it could end the recovery of a leader.
        Flaw::PartitionTwice => data.partition_epoch -= 1,
        _ => {}
    }
    let copies = if flaw == Flaw::PartitionTwice { 2 } else { 1 };
    let topics = vec![TopicData { topic_id: id.topic_id, partitions: vec![data; copies] }];
    Some((3, AlterPartitionRequest { broker_id, broker_epoch, topics }.into(), flaw))
}

/// The registration of an old release that was started on a copy of the disks of `original`.
fn registration(api: &mut ClientContext<'_>, broker_id: i32, original: &Broker) -> Request {
    let feature = Feature {
        name: METADATA_VERSION.into(),
        min_supported_version: OLD_METADATA_VERSION,
        max_supported_version: OLD_METADATA_VERSION,
    };
    let request = BrokerRegistrationRequest {
        broker_id,
        cluster_id: CLUSTER.into(),
        incarnation_id: api.random.uuid(),
        features: vec![feature],
        log_dirs: original.log_dirs.clone(),
        ..Default::default()
    };
    request.into()
}

impl Program for StaleBroker {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let newest = api.model.newest_image.clone();
        match newest.and_then(|(_, image)| draw(api, &image)) {
            Some((version, request, flaw)) => self.link.send(api, version, request, flaw),
            None => api.wake_in_about(200_000),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        api.wake_in_about(300_000);
        let Some((asked, error)) = self.link.on_reply(api, &reply, NAME) else { return };
        let flaw = asked.subject;
        if error == ErrorCode::None {
            let api_key = reply.response.api_key();
            api.model.violation(format!("the controller accepts {api_key:?} in spite of {flaw:?}"));
        }
        if let Flaw::TakenId(id) = flaw
            && api.model.is_calm_since(reply.sent_at)
            && asked.image.cluster.broker(id).is_some_and(Broker::is_active)
            && !matches!(error, ErrorCode::DuplicateBrokerRegistration | ErrorCode::NotController)
        {
            api.model.violation(format!("a second process with the id of live broker {id} gets {error}"));
        }
        if flaw == Flaw::TakenDirectories
            && api.model.records_directories
            && api.model.is_calm_since(reply.sent_at)
            && !matches!(error, ErrorCode::InvalidRegistration | ErrorCode::NotController)
        {
            api.model.violation(format!("a process with the log directories of another broker gets {error}"));
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.link.on_closed(api);
        api.wake_in_about(200_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn listener(&self) -> u16 {
        CONTROLLERS
    }

    fn name(&self) -> &'static str {
        "stale broker"
    }
}

//! A consumer of the topic `foo` in the group `g`. It uses the consumer protocol, or the classic protocol with
//! cooperative rebalancing.

use std::collections::BTreeSet;

use coordinator::group::{Command, Response};
use coordinator::runtime::{Token, Topics};
use protocol::data::*;
use protocol::messages::*;
use protocol::{ErrorCode, Str};

use crate::harness::{embed, extract, topics};

pub const GROUP: Str = Str::from_static("g");
pub const SESSION_MS: i32 = 10_000;
const REBALANCE_MS: i32 = 30_000;
const TOPIC: Str = Str::from_static("foo");

/// The next request of a classic member.
#[derive(Debug, Default)]
pub enum Step {
    #[default]
    Join,
    /// The leader has the subscriptions of all members.
    Sync(Vec<join_group_response::JoinGroupResponseMember>),
    Heartbeat,
}

#[derive(Debug, Default)]
pub struct Client {
    pub is_classic: bool,
    pub uses_regex: bool,
    pub id: Str,
    pub instance_id: Option<Str>,
    pub epoch: i32,
    pub owned: BTreeSet<i32>,
    pub step: Step,
    pub waits_for: Option<Token>,
}

impl Client {
    /// The version and the content of the next request. The topic has `partitions` partitions.
    pub fn request(&self, partitions: i32) -> (i16, Command) {
        let (member_id, group_instance_id, generation_id) =
            (self.id.clone(), self.instance_id.clone(), self.epoch);
        match &self.step {
            _ if !self.is_classic => self.heartbeat(self.epoch),
            Step::Join => (9, Command::JoinGroup(self.join())),
            Step::Sync(members) => {
                let assignments = assign(members, partitions);
                let request = SyncGroupRequest {
                    group_id: GROUP,
                    generation_id,
                    member_id,
                    group_instance_id,
                    assignments,
                    ..Default::default()
                };
                (4, Command::SyncGroup(request))
            }
            Step::Heartbeat => (
                4,
                Command::Heartbeat(HeartbeatRequest {
                    group_id: GROUP,
                    generation_id,
                    member_id,
                    group_instance_id,
                }),
            ),
        }
    }

    /// The request with which the client stops. A static member of the classic protocol sends none.
    pub fn farewell(&self) -> Option<(i16, Command)> {
        let leave = LeaveGroupRequest { group_id: GROUP, member_id: self.id.clone(), members: Vec::new() };
        match (self.is_classic, self.instance_id.is_some()) {
            (true, true) => None,
            (true, false) => Some((2, Command::LeaveGroup(leave))),
            (false, is_static) => Some(self.heartbeat(if is_static { -2 } else { -1 })),
        }
    }

    fn heartbeat(&self, member_epoch: i32) -> (i16, Command) {
        let topic_id = topics().id(&TOPIC).expect("the topic");
        let owned = self.owned.iter().map(|index| consumer_group_heartbeat_request::TopicPartitions {
            topic_id,
            partitions: vec![*index],
        });
        let request = ConsumerGroupHeartbeatRequest {
            group_id: GROUP,
            member_id: self.id.clone(),
            member_epoch,
            instance_id: self.instance_id.clone(),
            rebalance_timeout_ms: REBALANCE_MS,
            subscribed_topic_names: Some(if self.uses_regex { Vec::new() } else { vec![TOPIC] }),
            subscribed_topic_regex: Some(Str::from(if self.uses_regex { "f.*" } else { "" })),
            topic_partitions: Some(owned.collect()),
            ..Default::default()
        };
        (1, Command::ConsumerGroupHeartbeat(request))
    }

    fn join(&self) -> JoinGroupRequest {
        let owned = consumer_protocol_subscription::TopicPartition {
            topic: TOPIC,
            partitions: self.owned.iter().copied().collect(),
        };
        // Java's cooperative assignor also puts the generation here, so the subscription differs in each generation.
        let user_data = Some(self.epoch.to_be_bytes().to_vec().into());
        let metadata = embed(&ConsumerProtocolSubscription {
            topics: vec![TOPIC],
            user_data,
            owned_partitions: vec![owned],
            ..Default::default()
        });
        JoinGroupRequest {
            group_id: GROUP,
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            member_id: self.id.clone(),
            group_instance_id: self.instance_id.clone(),
            protocol_type: Str::from_static("consumer"),
            protocols: vec![join_group_request::JoinGroupRequestProtocol {
                name: Str::from_static("cooperative"),
                metadata,
            }],
            reason: None,
        }
    }

    pub fn on_reply(&mut self, reply: Response) {
        match reply {
            Response::ConsumerGroupHeartbeat(ref reply) if let Some(given) = &reply.assignment => {
                self.epoch = reply.member_epoch;
                self.owned =
                    given.topic_partitions.iter().flat_map(|topic| topic.partitions.clone()).collect();
            }
            Response::JoinGroup(reply) if reply.error_code == ErrorCode::MemberIdRequired.code() => {
                self.id = reply.member_id
            }
            Response::JoinGroup(reply) if reply.error_code == 0 => {
                (self.id, self.epoch, self.step) =
                    (reply.member_id, reply.generation_id, Step::Sync(reply.members));
            }
            Response::SyncGroup(reply) if reply.error_code == 0 => {
                let given: ConsumerProtocolAssignment = extract(&reply.assignment).unwrap_or_default();
                let given =
                    given.assigned_partitions.into_iter().flat_map(|topic| topic.partitions).collect();
                self.step = if self.owned.is_subset(&given) { Step::Heartbeat } else { Step::Join };
                self.owned = given;
            }
            Response::ConsumerGroupHeartbeat(ConsumerGroupHeartbeatResponse { error_code, .. })
            | Response::JoinGroup(JoinGroupResponse { error_code, .. })
            | Response::SyncGroup(SyncGroupResponse { error_code, .. })
            | Response::Heartbeat(HeartbeatResponse { error_code, .. }) => self.on_error(error_code.into()),
            other => panic!("{other:?}"),
        }
    }

    fn on_error(&mut self, error: ErrorCode) {
        use ErrorCode::*;
        match error {
            None | NotCoordinator | CoordinatorNotAvailable | UnreleasedInstanceId => {}
            RebalanceInProgress => self.step = Step::Join,
            FencedMemberEpoch | UnknownMemberId | IllegalGeneration | FencedInstanceId => {
                (self.epoch, self.step, self.owned) = (0, Step::Join, BTreeSet::new());
                if self.is_classic && error != IllegalGeneration {
                    self.id = Str::default();
                }
            }
            other => panic!("{other:?} for {self:?}"),
        }
    }
}

/// The leader's assignment: members keep what they own, and the other partitions are dealt out in turn.
fn assign(
    members: &[join_group_response::JoinGroupResponseMember],
    count: i32,
) -> Vec<sync_group_request::SyncGroupRequestAssignment> {
    let owner = |index: i32| {
        let mut subscriptions =
            members.iter().filter_map(|member| extract::<ConsumerProtocolSubscription>(&member.metadata));
        subscriptions
            .position(|one| one.owned_partitions[0].partitions.contains(&index))
            .unwrap_or(index as usize % members.len())
    };
    let assignments = members.iter().enumerate().map(|(position, member)| {
        let partitions = (0..count).filter(|index| owner(*index) == position).collect();
        let assigned_partitions =
            vec![consumer_protocol_assignment::TopicPartition { topic: TOPIC, partitions }];
        let assignment = embed(&ConsumerProtocolAssignment { assigned_partitions, user_data: None });
        sync_group_request::SyncGroupRequestAssignment { member_id: member.member_id.clone(), assignment }
    });
    assignments.collect()
}

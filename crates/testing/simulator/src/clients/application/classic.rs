//! The classic protocol in a group that migrates. Unlike `clients/member`, an instance embeds real subscriptions and
//! assignments in its requests, because the coordinator must read them to convert the group.

use bytes::Bytes;
use platform::Random;
use protocol::data::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, consumer_protocol_assignment,
    consumer_protocol_subscription,
};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::join_group_response::JoinGroupResponseMember;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Message, Reader, Response, Str, Writer};

use super::instance::{AwaitedReply, Instance};
use super::{GROUP, indexes, input_partitions, inputs, of_topic};
use crate::clients::member::{REBALANCE_MS, SESSION_MS};
use crate::commands::{ClientContext, Reply};
use crate::invariants::handovers::Partitions;
use crate::model::Model;

const EMBEDDED_VERSION: i16 = 3;

#[derive(Default)]
enum NextRequest {
    #[default]
    Join,
    /// Only the leader of a classic group has assignments to send.
    Sync(Vec<SyncGroupRequestAssignment>),
    Heartbeat,
}

#[derive(Default)]
pub(super) struct ClassicState {
    next: NextRequest,
    /// The member keeps its partitions while it joins again (KIP-429).
    is_cooperative: bool,
    /// The user data of the last join.
    user_data: Bytes,
    /// Whether the group was a consumer group at the last join.
    was_converted: Option<bool>,
}

impl ClassicState {
    pub fn new(random: &mut Random) -> ClassicState {
        ClassicState { is_cooperative: random.one_in(2), ..Default::default() }
    }

    pub fn is_stable(&self) -> bool {
        matches!(self.next, NextRequest::Heartbeat)
    }
}

impl Instance {
    fn state(&mut self) -> &mut ClassicState {
        self.classic.as_mut().expect("the instance uses the classic protocol")
    }

    /// The member joins again when this value changes, which makes a classic group rebalance. That is needed for new
    /// partitions. It is also needed once after the faults if the member is static: such a member returns without a
    /// rebalance, although its predecessor may have died when it had to start one.
    fn user_data(&self, model: &Model) -> Bytes {
        let has_returned = self.instance_id.is_some() && !self.member_id.is_empty() && model.faults_ended;
        vec![input_partitions(model).len() as u8, has_returned.into()].into()
    }

    /// Sends the next request. If a JoinGroup or a SyncGroup gets no answer, the member joins again.
    pub fn send_classic_request(&mut self, api: &mut ClientContext<'_>) {
        let (group_id, generation_id) = (GROUP.into(), self.member.epoch);
        let (member_id, group_instance_id) = (self.member_id.clone(), self.instance_id.clone());
        let is_unchanged = self.user_data(api.model) == self.state().user_data;
        match std::mem::take(&mut self.state().next) {
            NextRequest::Sync(assignments) => {
                let request = SyncGroupRequest {
                    group_id,
                    generation_id,
                    member_id,
                    group_instance_id,
                    assignments,
                    ..Default::default()
                };
                self.send(api, 4, request, AwaitedReply::Membership);
            }
            NextRequest::Heartbeat if is_unchanged => {
                self.state().next = NextRequest::Heartbeat;
                let request = HeartbeatRequest { group_id, generation_id, member_id, group_instance_id };
                self.send(api, 4, request, AwaitedReply::Membership);
            }
            _ => self.join(api),
        }
    }

    fn join(&mut self, api: &mut ClientContext<'_>) {
        // A consumer group accepts the join of a member that it has removed, and does not tell it.
        api.model.handovers.forget(api.client);
        if !self.state().is_cooperative {
            self.lose_membership(api);
        }
        self.state().user_data = self.user_data(api.model);
        let owned = with_names(api.model, &self.member.used)
            .map(|(topic, partitions)| consumer_protocol_subscription::TopicPartition { topic, partitions });
        let subscription = ConsumerProtocolSubscription {
            topics: inputs(api.model).map(|topic| topic.name.clone()).collect(),
            owned_partitions: owned.collect(),
            user_data: Some(self.user_data(api.model)),
            ..Default::default()
        };
        let request = JoinGroupRequest {
            group_id: GROUP.into(),
            member_id: self.member_id.clone(),
            group_instance_id: self.instance_id.clone(),
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            protocol_type: "consumer".into(),
            protocols: vec![JoinGroupRequestProtocol {
                name: "in-turn".into(),
                metadata: encode(&subscription),
            }],
            reason: None,
        };
        let version = api.version(ApiKey::JoinGroup, 5, 9);
        self.send(api, version, request, AwaitedReply::Membership);
    }

    /// Leaves the group. A static member usually stops without a request, so that its successor replaces it.
    pub fn leave_classic_group(&mut self, api: &mut ClientContext<'_>) {
        if self.instance_id.is_some() && !api.random.one_in(4) {
            return api.wake_in_about(100_000);
        }
        let (member_id, group_instance_id) = (self.member_id.clone(), self.instance_id.clone());
        let members = vec![MemberIdentity { member_id, group_instance_id, reason: None }];
        self.send(
            api,
            5,
            LeaveGroupRequest { group_id: GROUP.into(), members, ..Default::default() },
            AwaitedReply::Leave,
        );
    }

    pub fn on_classic_reply(&mut self, api: &mut ClientContext<'_>, reply: &Reply) {
        let (api_key, code) = match &reply.response {
            Response::JoinGroup(response) => (ApiKey::JoinGroup, response.error_code),
            Response::SyncGroup(response) => (ApiKey::SyncGroup, response.error_code),
            Response::Heartbeat(response) => (ApiKey::Heartbeat, response.error_code),
            other => return api.model.violation(format!("a classic member got {other:?}")),
        };
        api.count_error(api_key, code);
        match (ErrorCode::from(code), &reply.response) {
            (ErrorCode::None, Response::JoinGroup(response)) => self.on_joined(api, response),
            (ErrorCode::None, Response::SyncGroup(response)) => self.on_synced(api, &response.assignment),
            // This does not prove the membership, because a coordinator accepts every heartbeat while it loads.
            (ErrorCode::None, _) => {}
            (ErrorCode::MemberIdRequired, Response::JoinGroup(response)) => {
                self.member_id = response.member_id.clone()
            }
            (ErrorCode::RebalanceInProgress, _) => {
                self.confirm_membership(api, reply.sent_at);
                self.state().next = NextRequest::Join;
            }
            (
                code @ (ErrorCode::IllegalGeneration
                | ErrorCode::UnknownMemberId
                | ErrorCode::FencedInstanceId),
                _,
            ) => {
                if code != ErrorCode::IllegalGeneration {
                    self.member_id = Str::default();
                }
                self.lose_membership(api);
                self.state().next = NextRequest::Join;
            }
            (code, _) => self.on_other_error(api, api_key, code),
        }
    }

    fn on_joined(&mut self, api: &mut ClientContext<'_>, response: &JoinGroupResponse) {
        (self.member_id, self.member.epoch) = (response.member_id.clone(), response.generation_id);
        let is_converted = response.leader.is_empty();
        if self.state().was_converted.replace(is_converted) == Some(!is_converted) {
            let change = if is_converted { "an upgrade" } else { "a downgrade" };
            api.coverage.count("transition", format!("classic member lives through {change}"));
        }
        let members = if response.skip_assignment { &[][..] } else { &response.members };
        self.state().next = NextRequest::Sync(assign(api.model, members));
    }

    /// A member that loses partitions gives them up at once, and joins again to report that.
    fn on_synced(&mut self, api: &mut ClientContext<'_>, assignment: &Bytes) {
        let topics = decode::<ConsumerProtocolAssignment>(assignment).assigned_partitions;
        let assigned = with_ids(api.model, topics.into_iter().map(|one| (one.topic, one.partitions)));
        if std::mem::take(&mut self.member.used).is_subset(&assigned) {
            self.state().next = NextRequest::Heartbeat;
        }
        self.on_assignment(api, assigned);
    }
}

/// Assigns the partitions to the members in turn. A partition that another member owns waits for the next generation.
fn assign(model: &Model, members: &[JoinGroupResponseMember]) -> Vec<SyncGroupRequestAssignment> {
    let owned_by = |member: &JoinGroupResponseMember| {
        let topics = decode::<ConsumerProtocolSubscription>(&member.metadata).owned_partitions;
        with_ids(model, topics.into_iter().map(|one| (one.topic, one.partitions)))
    };
    let assignments = members.iter().enumerate().map(|(position, member)| {
        let taken: Partitions =
            members.iter().filter(|other| other.member_id != member.member_id).flat_map(owned_by).collect();
        let share: Partitions =
            input_partitions(model).into_iter().skip(position).step_by(members.len()).collect();
        let assigned_partitions = with_names(model, &(&share - &taken))
            .map(|(topic, partitions)| consumer_protocol_assignment::TopicPartition { topic, partitions })
            .collect();
        let assignment = encode(&ConsumerProtocolAssignment { assigned_partitions, user_data: None });
        SyncGroupRequestAssignment { member_id: member.member_id.clone(), assignment }
    });
    assignments.collect()
}

fn with_names(model: &Model, partitions: &Partitions) -> impl Iterator<Item = (Str, Vec<i32>)> {
    inputs(model).map(|topic| (topic.name.clone(), indexes(partitions, topic.id)))
}

fn with_ids(model: &Model, topics: impl Iterator<Item = (Str, Vec<i32>)>) -> Partitions {
    let id_of = |name: Str| inputs(model).find(|topic| topic.name == name).map(|topic| topic.id);
    topics.filter_map(|(name, indexes)| Some(of_topic(id_of(name)?, indexes))).flatten().collect()
}

pub fn encode(message: &impl Message) -> Bytes {
    let mut writer = Writer::new();
    writer.i16(EMBEDDED_VERSION);
    message.encode(&mut writer, EMBEDDED_VERSION).expect("the names of the topics are short");
    writer.into_bytes().expect("no files in a request")
}

/// A member that the leader has left out gets no bytes as its assignment.
fn decode<M: Message + Default>(bytes: &Bytes) -> M {
    if bytes.is_empty() {
        return M::default();
    }
    M::decode(&mut Reader::new(bytes.slice(2..)), EMBEDDED_VERSION)
        .expect("the coordinator sends valid messages")
}

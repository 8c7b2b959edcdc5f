//! The members of a drill and their requests, in all three protocols. A member is plain data, so a script makes a zombie
//! by copying it.

use bytes::Bytes;
use protocol::data::consumer_protocol_assignment::TopicPartition;
use protocol::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::streams_group_heartbeat_request::{Subtopology, TaskIds, Topology};
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::*;
use protocol::{ErrorCode, Request, Response, Str};

use super::drill::{Answer, Drill, Input, Outcome, require};
use crate::clients::application::{encode, indexes, of_topic};
use crate::invariants::handovers::Partitions;

/// A timeout that never ends in a drill.
pub const LONG_MS: i32 = 60_000;
pub const LEAVE_EPOCH: i32 = -1;
pub const STATIC_LEAVE_EPOCH: i32 = -2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Classic,
    Consumer,
    Streams,
}

#[derive(Clone)]
pub struct Member {
    pub protocol: Protocol,
    pub id: Str,
    pub instance_id: Option<Str>,
    /// The member epoch or the generation.
    pub epoch: i32,
    pub topics: Vec<Input>,
    /// The partitions or active tasks. A classic member assigns all partitions of its topics to itself.
    pub owned: Partitions,
    pub rebalance_timeout_ms: i32,
    /// Only classic members send this and the next two fields.
    pub session_timeout_ms: i32,
    pub protocol_type: &'static str,
    pub assignment_data: Option<Bytes>,
    /// Only members of a consumer group send this and the next field.
    pub pattern: Option<Str>,
    pub assignor: Option<&'static str>,
    /// Changes the topology of a streams member, which otherwise has one subtopology for each topic.
    pub change_topology: fn(&mut Topology),
}

impl Member {
    pub fn in_epoch(&self, epoch: i32) -> Member {
        Member { epoch, ..self.clone() }
    }

    pub fn with_instance_id(self) -> Member {
        Member { instance_id: Some("instance".into()), ..self }
    }

    pub fn require_owned(&self, expected: &Partitions, role: &str) -> Outcome {
        require(self.owned == *expected, || format!("{role} has {:?} instead of {expected:?}", self.owned))
    }

    fn assignment(&self) -> Bytes {
        let topics = self.topics.iter().map(|input| TopicPartition {
            topic: input.name.clone(),
            partitions: (0..input.partition_count).collect(),
        });
        let user_data = self.assignment_data.clone();
        encode(&ConsumerProtocolAssignment { assigned_partitions: topics.collect(), user_data })
    }

    fn topology(&self) -> Topology {
        let subtopologies = self.topics.iter().map(|input| Subtopology {
            subtopology_id: input.name.clone(),
            source_topics: vec![input.name.clone()],
            ..Default::default()
        });
        let mut topology = Topology { epoch: 0, subtopologies: subtopologies.collect() };
        (self.change_topology)(&mut topology);
        topology
    }

    fn owned_by_topic(&self) -> impl Iterator<Item = (&Input, Vec<i32>)> {
        let lists = self.topics.iter().map(|input| (input, indexes(&self.owned, input.id)));
        lists.filter(|(_, partitions)| !partitions.is_empty())
    }

    fn consumer_heartbeat(&self, group_id: Str) -> ConsumerGroupHeartbeatRequest {
        let owned = self
            .owned_by_topic()
            .map(|(input, partitions)| TopicPartitions { topic_id: input.id, partitions });
        ConsumerGroupHeartbeatRequest {
            group_id,
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            instance_id: self.instance_id.clone(),
            rack_id: None,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            subscribed_topic_names: Some(self.topics.iter().map(|input| input.name.clone()).collect()),
            subscribed_topic_regex: self.pattern.clone(),
            server_assignor: self.assignor.map(Str::from),
            topic_partitions: Some(owned.collect()),
        }
    }

    fn streams_heartbeat(&self, group_id: Str) -> StreamsGroupHeartbeatRequest {
        let owned = self
            .owned_by_topic()
            .map(|(input, partitions)| TaskIds { subtopology_id: input.name.clone(), partitions });
        StreamsGroupHeartbeatRequest {
            group_id,
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            topology: (self.epoch == 0).then(|| self.topology()),
            active_tasks: Some(owned.collect()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            process_id: Some(self.id.clone()),
            ..Default::default()
        }
    }

    /// The version and the request. A heartbeat always has all fields.
    pub fn heartbeat(&self, group_id: Str) -> (i16, Request) {
        match self.protocol {
            Protocol::Consumer => (1, self.consumer_heartbeat(group_id).into()),
            Protocol::Streams => (0, self.streams_heartbeat(group_id).into()),
            Protocol::Classic => {
                let request = HeartbeatRequest {
                    group_id,
                    generation_id: self.epoch,
                    member_id: self.id.clone(),
                    group_instance_id: self.instance_id.clone(),
                };
                (4, request.into())
            }
        }
    }

    /// A SyncGroup without assignments.
    pub fn sync_group(&self, group_id: Str) -> SyncGroupRequest {
        SyncGroupRequest {
            group_id,
            generation_id: self.epoch,
            member_id: self.id.clone(),
            group_instance_id: self.instance_id.clone(),
            ..Default::default()
        }
    }

    pub fn join_group(&self, group_id: Str) -> JoinGroupRequest {
        let topics = self.topics.iter().map(|input| input.name.clone()).collect();
        let metadata = encode(&ConsumerProtocolSubscription { topics, ..Default::default() });
        JoinGroupRequest {
            group_id,
            member_id: self.id.clone(),
            group_instance_id: self.instance_id.clone(),
            session_timeout_ms: self.session_timeout_ms,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            protocol_type: self.protocol_type.into(),
            protocols: vec![JoinGroupRequestProtocol { name: "range".into(), metadata }],
            reason: None,
        }
    }
}

impl Drill {
    /// A dynamic member that has not joined yet, and reads both inputs.
    pub fn new_member(&mut self, protocol: Protocol) -> Member {
        Member {
            protocol,
            id: match protocol {
                Protocol::Classic => Str::default(),
                _ => self.random.uuid().to_string().into(),
            },
            instance_id: None,
            epoch: 0,
            topics: self.inputs.to_vec(),
            owned: Partitions::new(),
            rebalance_timeout_ms: LONG_MS,
            session_timeout_ms: LONG_MS,
            protocol_type: "consumer",
            assignment_data: None,
            pattern: None,
            assignor: None,
            change_topology: |_| {},
        }
    }

    pub async fn send_heartbeat(&self, member: &Member) -> Answer {
        let (version, request) = member.heartbeat(self.group.clone());
        self.ask(version, request).await
    }

    /// Sends a heartbeat that must be accepted. The member takes the epoch and the assignment of the answer.
    pub async fn heartbeat(&self, member: &mut Member) -> Outcome<Response> {
        let answer = self.send_heartbeat(member).await;
        answer.accepted("of a member")?;
        let interval_ms = match &answer.response {
            Response::ConsumerGroupHeartbeat(response) => {
                member.epoch = response.member_epoch;
                if let Some(assignment) = &response.assignment {
                    let topics = assignment.topic_partitions.iter();
                    member.owned =
                        topics.flat_map(|one| of_topic(one.topic_id, one.partitions.clone())).collect();
                }
                response.heartbeat_interval_ms
            }
            Response::StreamsGroupHeartbeat(response) => {
                member.epoch = response.member_epoch;
                if let Some(lists) = &response.active_tasks {
                    member.owned.clear();
                    for list in lists {
                        let input = self.inputs.iter().find(|input| input.name == list.subtopology_id);
                        let input = input.ok_or_else(|| format!("{list:?} is not in the topology"))?;
                        member.owned.extend(of_topic(input.id, list.partitions.clone()));
                    }
                }
                response.heartbeat_interval_ms
            }
            _ => return Ok(answer.response),
        };
        require(Some(interval_ms) == self.heartbeat_interval_ms, || {
            format!("a heartbeat interval of {interval_ms} ms is not the one in the group's configs")
        })?;
        Ok(answer.response)
    }

    /// Sends the first request of a member, or a JoinGroup again.
    pub async fn send_join(&mut self, member: &Member) -> Answer {
        if member.protocol != Protocol::Classic {
            return self.send_heartbeat(member).await;
        }
        let version = self.version(5, 9);
        self.ask(version, member.join_group(self.group.clone())).await
    }

    /// Gets a member id for a dynamic classic member (KIP-394).
    pub async fn get_member_id(&mut self, member: &mut Member) -> Outcome {
        let answer = self.send_join(member).await;
        answer.refused(ErrorCode::MemberIdRequired, "without a member id")?;
        let Response::JoinGroup(response) = answer.response else { unreachable!("it answers a JoinGroup") };
        member.id = response.member_id;
        Ok(())
    }

    /// Takes a classic member through the join phase.
    pub async fn join_generation(&mut self, member: &mut Member) -> Outcome<JoinGroupResponse> {
        let is_new = member.id.is_empty() && member.instance_id.is_none();
        if is_new {
            self.get_member_id(member).await?;
        }
        let answer = self.send_join(member).await;
        // A member id is given out before the new group is written. If that write fails, both are forgotten.
        if is_new && answer.code == ErrorCode::UnknownMemberId && self.mailbox.borrow().can_writes_fail {
            self.give_up().await;
        }
        answer.accepted("of a member")?;
        let Response::JoinGroup(response) = answer.response else { unreachable!("it answers a JoinGroup") };
        member.id = response.member_id.clone();
        member.epoch = response.generation_id;
        Ok(response)
    }

    pub async fn send_sync(&self, member: &Member, has_assignment: bool) -> Answer {
        let own =
            SyncGroupRequestAssignment { member_id: member.id.clone(), assignment: member.assignment() };
        let request = SyncGroupRequest {
            assignments: if has_assignment { vec![own] } else { Vec::new() },
            ..member.sync_group(self.group.clone())
        };
        self.ask(4, request).await
    }

    /// Joins the group. A classic member must become its leader, or replace the leader as a static member.
    pub async fn join(&mut self, member: &mut Member) -> Outcome {
        if member.protocol != Protocol::Classic {
            return self.heartbeat(member).await.map(drop);
        }
        let joined = self.join_generation(member).await?;
        let answer = self.send_sync(member, joined.leader == member.id && !joined.skip_assignment).await;
        answer.accepted("of a member")?;
        let Response::SyncGroup(synced) = answer.response else { unreachable!("it answers a SyncGroup") };
        member.owned = member.topics.iter().flat_map(Input::partitions).collect();
        require(synced.assignment == member.assignment(), || "a member did not get its assignment".to_owned())
    }

    /// Lets `second` join a consumer or streams group in which `first` has everything, until both have their share.
    pub async fn share(&mut self, first: &mut Member, second: &mut Member) -> Outcome {
        self.join(second).await?;
        second.require_owned(&Partitions::new(), "a member that waits for a handover")?;
        // The first heartbeat tells the member what to give up, and the second one confirms it.
        self.heartbeat(first).await?;
        self.require_state(first.protocol, "Reconciling").await?;
        self.heartbeat(first).await?;
        self.heartbeat(second).await?;
        self.require_state(first.protocol, "Stable").await?;
        second.require_owned(&(&self.all_partitions() - &first.owned), "the second member")?;
        require(first.owned.len().abs_diff(second.owned.len()) <= 1, || {
            format!("two members have {:?} and {:?}", first.owned, second.owned)
        })
    }

    pub async fn leave(&self, member: &Member) -> Answer {
        match member.protocol {
            Protocol::Classic => self.leave_group(member.id.clone(), member.instance_id.clone()).await,
            _ => self.send_heartbeat(&member.in_epoch(LEAVE_EPOCH)).await,
        }
    }

    /// Sends a LeaveGroup, as classic members and administrators do.
    pub async fn leave_group(&self, member_id: Str, group_instance_id: Option<Str>) -> Answer {
        let members = vec![MemberIdentity { member_id, group_instance_id, reason: None }];
        self.ask(5, LeaveGroupRequest { group_id: self.group.clone(), members, ..Default::default() }).await
    }
}

//! A consumer group of the classic or the consumer protocol, in the form that the tools print.

use client::{CoordinatorKind, Error};
use protocol::data::ConsumerProtocolAssignment;
use protocol::messages::consumer_group_describe_response::{Assignment, Member as ConsumerMember};
use protocol::messages::describe_groups_response::DescribedGroupMember;
use protocol::messages::{ConsumerGroupDescribeRequest, DescribeGroupsRequest};
use protocol::{ApiKey, ErrorCode, Message, Reader, Str};

use crate::admin::{Admin, TopicAndPartition};

#[derive(Debug, Default)]
pub struct Group {
    pub state: String,
    pub assignor: String,
    /// The epoch of the group and that of its target assignment. None in the classic protocol.
    pub epochs: Option<(i32, i32)>,
    pub members: Vec<Member>,
    /// Address and node id of the coordinator.
    pub coordinator: (String, i32),
}

#[derive(Debug, Default)]
pub struct Member {
    pub id: String,
    pub instance: Option<String>,
    pub client: String,
    pub host: String,
    /// The epoch of the member. None in the classic protocol.
    pub epoch: Option<i32>,
    pub assigned: Vec<TopicAndPartition>,
    /// The member's target assignment. None in the classic protocol.
    pub target: Option<Vec<TopicAndPartition>>,
    /// Whether the member uses the consumer protocol. None in a classic group, or if the broker does not report it.
    pub upgraded: Option<bool>,
}

/// Describes a group. The coordinator is first asked to describe it as a consumer-protocol group and, if that fails, as
/// a classic group.
pub async fn group(admin: &Admin, name: &str) -> Result<Group, Error> {
    let connection = admin.cluster.coordinator(CoordinatorKind::Group, name).await?;
    let brokers = admin.metadata(Some(&[])).await?.brokers;
    let own = brokers.iter().find(|broker| {
        let (host, port) = (&broker.host, broker.port);
        connection.address() == format!("{host}:{port}") || connection.address() == format!("[{host}]:{port}")
    });
    let coordinator = (connection.address().to_owned(), own.map_or(-1, |broker| broker.node_id));
    if connection.version(ApiKey::ConsumerGroupDescribe).is_ok() {
        let request = ConsumerGroupDescribeRequest {
            group_ids: vec![Str::from(name)],
            include_authorized_operations: false,
        };
        let response = connection.call(&request).await?;
        if let Some(found) = response.groups.into_iter().next() {
            match ErrorCode::from(found.error_code) {
                ErrorCode::None => {
                    return Ok(Group {
                        state: found.group_state.to_string(),
                        assignor: found.assignor_name.to_string(),
                        epochs: Some((found.group_epoch, found.assignment_epoch)),
                        members: found.members.iter().map(consumer).collect(),
                        coordinator,
                    });
                }
                // The group uses the classic protocol or does not exist. Fall back to DescribeGroups to find out which.
                ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion => {}
                _ => Error::check(found.error_code, found.error_message.as_ref())?,
            }
        }
    }
    let request =
        DescribeGroupsRequest { groups: vec![Str::from(name)], include_authorized_operations: false };
    let found = connection.call(&request).await?.groups.into_iter().next();
    let found = found.ok_or(Error::Broker(ErrorCode::GroupIdNotFound, None))?;
    Error::check(found.error_code, found.error_message.as_ref())?;
    Ok(Group {
        state: found.group_state.to_string(),
        assignor: found.protocol_data.to_string(),
        epochs: None,
        members: found.members.iter().map(classic).collect(),
        coordinator,
    })
}

fn consumer(member: &ConsumerMember) -> Member {
    Member {
        id: member.member_id.to_string(),
        instance: member.instance_id.as_ref().map(|id| id.to_string()),
        client: member.client_id.to_string(),
        host: member.client_host.to_string(),
        epoch: Some(member.member_epoch),
        assigned: topic_partitions(&member.assignment),
        target: Some(topic_partitions(&member.target_assignment)),
        upgraded: (member.member_type >= 0).then_some(member.member_type == 1),
    }
}

fn topic_partitions(assignment: &Assignment) -> Vec<TopicAndPartition> {
    let mut topic_partitions = Vec::new();
    for topic in &assignment.topic_partitions {
        topic_partitions.extend(topic.partitions.iter().map(|one| (topic.topic_name.to_string(), *one)));
    }
    topic_partitions.sort_unstable();
    topic_partitions
}

fn classic(member: &DescribedGroupMember) -> Member {
    Member {
        id: member.member_id.to_string(),
        instance: member.group_instance_id.as_ref().map(|id| id.to_string()),
        client: member.client_id.to_string(),
        host: member.client_host.to_string(),
        epoch: None,
        assigned: classic_partitions(member),
        target: None,
        upgraded: None,
    }
}

/// The assigned partitions of a classic member. Empty if it has no assignment yet, or if the bytes are not the
/// assignment of a consumer.
fn classic_partitions(member: &DescribedGroupMember) -> Vec<TopicAndPartition> {
    let mut reader = Reader::new(member.member_assignment.clone());
    let version = reader.i16();
    if reader.check().is_err() {
        return Vec::new();
    }
    let version = version.min(ConsumerProtocolAssignment::VERSIONS.max);
    let Ok(assignment) = ConsumerProtocolAssignment::decode(&mut reader, version) else { return Vec::new() };
    let mut topic_partitions = Vec::new();
    for topic in &assignment.assigned_partitions {
        topic_partitions.extend(topic.partitions.iter().map(|one| (topic.topic.to_string(), *one)));
    }
    topic_partitions.sort_unstable();
    topic_partitions
}

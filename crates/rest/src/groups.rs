//! Asks coordinators about consumer groups of both protocols, and gives their answers one form.

use std::collections::BTreeMap;

use bytes::Bytes;
use client::messages::offset_fetch_request::OffsetFetchRequestGroup;
use client::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ListGroupsRequest, OffsetFetchRequest,
    consumer_group_describe_response, describe_groups_response,
};
use client::protocol::Message;
use client::protocol::data::ConsumerProtocolAssignment;
use client::{ApiKey, Cluster, Connection, CoordinatorKind, Error, ErrorCode, NodeId, Str, TopicPartition};
use gateway::ApiError;

use crate::errors::NO_GROUP;
use crate::lookup;

/// The `member_type` of a classic member in a group of the consumer protocol.
const CLASSIC_MEMBER: i8 = 0;

pub struct Group {
    pub id: String,
    pub is_classic: bool,
    /// The group only stores offsets.
    pub is_simple: bool,
    /// The group has members of both protocols.
    pub is_mixed: bool,
    pub assignor: String,
    /// Such as `PreparingRebalance`.
    pub state: String,
    /// Sorted by id.
    pub members: Vec<Member>,
}

pub struct Member {
    pub id: String,
    pub instance_id: Option<String>,
    pub client_id: String,
    pub partitions: Vec<TopicPartition>,
}

/// All consumer groups that the caller may see, each with the id of its coordinator, sorted by name.
pub async fn all(cluster: &Cluster) -> Result<Vec<(Group, i32)>, ApiError> {
    let mut found = Vec::new();
    for broker in lookup::brokers(cluster).await? {
        let connection = cluster.node(NodeId(broker.node_id)).await?;
        let listed = connection.call(&ListGroupsRequest::default()).await?;
        Error::check(listed.error_code, None)?;
        let of_consumers = listed.groups.into_iter().filter(|group| is_of_consumers(&group.protocol_type));
        let ids: Vec<Str> = of_consumers.map(|group| group.group_id).collect();
        for ids in ids.chunks(500) {
            let groups = describe(&connection, ids.to_vec()).await?;
            found.extend(groups.into_iter().map(|group| (group, broker.node_id)));
        }
    }
    found.sort_by(|a, b| a.0.id.cmp(&b.0.id));
    Ok(found)
}

/// The group and the address of its coordinator.
pub async fn find(cluster: &Cluster, id: &str) -> Result<(Group, String), ApiError> {
    let found = at_coordinator(cluster, id, |connection| async move {
        let group = describe(&connection, vec![id.into()]).await?.pop();
        Ok(group.map(|group| (group, connection.address().to_owned())))
    });
    found.await?.ok_or_else(|| ApiError::new(NO_GROUP, format!("Consumer group {id} does not exist.")))
}

/// All committed offsets of the group.
pub async fn committed(cluster: &Cluster, id: &str) -> Result<BTreeMap<TopicPartition, i64>, Error> {
    let group = OffsetFetchRequestGroup { group_id: id.into(), topics: None, ..Default::default() };
    let request = &OffsetFetchRequest { groups: vec![group], ..Default::default() };
    let offsets = at_coordinator(cluster, id, |connection| async move {
        let mut offsets = BTreeMap::new();
        // Version 10 has topic ids instead of names.
        for group in connection.call_at_most(request, 9).await?.groups {
            Error::check(group.error_code, None)?;
            for topic in &group.topics {
                for one in topic.partitions.iter().filter(|one| one.committed_offset >= 0) {
                    let partition =
                        TopicPartition { topic: topic.name.as_str().into(), partition: one.partition_index };
                    offsets.insert(partition, one.committed_offset);
                }
            }
        }
        Ok(offsets)
    });
    offsets.await
}

/// Calls the group's coordinator, and again while the coordinator moves or loads.
async fn at_coordinator<T, F: Future<Output = Result<T, Error>>>(
    cluster: &Cluster,
    id: &str,
    call: impl Fn(Connection) -> F,
) -> Result<T, Error> {
    let mut tries = 0;
    loop {
        match call(cluster.coordinator(CoordinatorKind::Group, id).await?).await {
            Err(error) if error.is_retriable() && tries < lookup::RETRIES => tries += 1,
            outcome => return outcome,
        }
        tokio::time::sleep(cluster.config().retry_backoff * tries).await;
    }
}

/// Leaves out the groups that do not exist, or are no consumer groups.
async fn describe(connection: &Connection, mut ids: Vec<Str>) -> Result<Vec<Group>, Error> {
    let mut groups = Vec::new();
    if connection.version(ApiKey::ConsumerGroupDescribe).is_ok() {
        let request =
            ConsumerGroupDescribeRequest { group_ids: std::mem::take(&mut ids), ..Default::default() };
        for group in connection.call(&request).await?.groups {
            match group.error_code.into() {
                ErrorCode::None => groups.push(of_consumer_protocol(group)),
                ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion => ids.push(group.group_id),
                // The group reads a topic that the caller may not see. That must not hide the other groups.
                ErrorCode::TopicAuthorizationFailed if request.group_ids.len() > 1 => {}
                _ => Error::check(group.error_code, group.error_message.as_ref())?,
            }
        }
    }
    if ids.is_empty() {
        return Ok(groups);
    }
    for group in connection.call(&DescribeGroupsRequest { groups: ids, ..Default::default() }).await?.groups {
        if group.error_code != ErrorCode::GroupIdNotFound.code() {
            Error::check(group.error_code, group.error_message.as_ref())?;
            if group.group_state != "Dead" && is_of_consumers(&group.protocol_type) {
                groups.push(of_classic_protocol(group));
            }
        }
    }
    Ok(groups)
}

fn is_of_consumers(protocol_type: &str) -> bool {
    matches!(protocol_type, "" | "consumer")
}

fn of_consumer_protocol(group: consumer_group_describe_response::DescribedGroup) -> Group {
    let members = group.members.iter().map(|member| Member {
        id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(Str::to_string),
        client_id: member.client_id.to_string(),
        partitions: partitions(
            member.assignment.topic_partitions.iter().map(|topic| (&topic.topic_name, &topic.partitions)),
        ),
    });
    let classic_members = group.members.iter().filter(|member| member.member_type == CLASSIC_MEMBER).count();
    Group {
        id: group.group_id.to_string(),
        is_classic: false,
        is_simple: false,
        is_mixed: classic_members > 0 && classic_members < group.members.len(),
        assignor: group.assignor_name.to_string(),
        state: group.group_state.to_string(),
        members: sorted(members),
    }
}

fn of_classic_protocol(group: describe_groups_response::DescribedGroup) -> Group {
    let members = group.members.iter().map(|member| Member {
        id: member.member_id.to_string(),
        instance_id: member.group_instance_id.as_ref().map(Str::to_string),
        client_id: member.client_id.to_string(),
        partitions: assigned(&member.member_assignment),
    });
    Group {
        id: group.group_id.to_string(),
        is_classic: true,
        is_simple: group.protocol_type.is_empty(),
        is_mixed: false,
        assignor: group.protocol_data.to_string(),
        state: group.group_state.to_string(),
        members: sorted(members),
    }
}

/// The partitions in a classic assignment. After its two bytes of version, every version starts like the first.
fn assigned(bytes: &Bytes) -> Vec<TopicPartition> {
    let mut reader = client::protocol::Reader::new(bytes.slice(bytes.len().min(2)..));
    let assignment = ConsumerProtocolAssignment::decode(&mut reader, 0).unwrap_or_default();
    partitions(assignment.assigned_partitions.iter().map(|topic| (&topic.topic, &topic.partitions)))
}

fn partitions<'a>(topics: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>) -> Vec<TopicPartition> {
    let mut all = Vec::new();
    for (name, indexes) in topics {
        let topic: std::sync::Arc<str> = name.as_str().into();
        all.extend(indexes.iter().map(|&partition| TopicPartition { topic: topic.clone(), partition }));
    }
    all.sort();
    all
}

fn sorted(members: impl Iterator<Item = Member>) -> Vec<Member> {
    let mut members: Vec<Member> = members.collect();
    members.sort_by(|a, b| a.id.cmp(&b.id));
    members
}

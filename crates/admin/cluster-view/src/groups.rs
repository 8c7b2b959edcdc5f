//! Groups of every kind in one form. Each kind has its own request that describes it.

use client::messages::describe_groups_response::DescribedGroupMember;
use client::messages::list_groups_response::ListedGroup;
use client::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, ListGroupsRequest, ShareGroupDescribeRequest,
    StreamsGroupDescribeRequest, streams_group_describe_response as streams,
};
use client::raw::CoordinatorKind;
use client::{Cluster, Error, ErrorCode, Str};
use futures_util::future::join_all;
use protocol::data::ConsumerProtocolAssignment;
use protocol::{Message, Reader};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{ask, settled};

/// The assignor with which Kafka Streams joins a classic group.
pub const STREAMS_ASSIGNOR: &str = "stream";

/// The protocol of a group. `classic` and `consumer` are consumer groups of the old and of the new protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum GroupKind {
    Classic,
    Consumer,
    Streams,
    Share,
    Connect,
    Other,
}

impl GroupKind {
    pub fn name(self) -> &'static str {
        ["classic", "consumer", "streams", "share", "connect", "other"][self as usize]
    }

    /// Whether all records of a partition without an offset count as lag, if the group has offsets in its topic. A
    /// share partition has no start offset only until its first fetch, which by default begins at the end.
    pub fn counts_uncommitted(self) -> bool {
        self != GroupKind::Share
    }

    fn of_classic(protocol_type: &str) -> GroupKind {
        match protocol_type {
            "" | "consumer" => GroupKind::Classic,
            "connect" => GroupKind::Connect,
            _ => GroupKind::Other,
        }
    }

    fn of_listed(group: &ListedGroup) -> GroupKind {
        match group.group_type.to_lowercase().as_str() {
            "consumer" => GroupKind::Consumer,
            "streams" => GroupKind::Streams,
            "share" => GroupKind::Share,
            _ => GroupKind::of_classic(&group.protocol_type),
        }
    }
}

/// A group as its coordinator lists it.
#[derive(Clone, Debug)]
pub struct Listed {
    pub id: Str,
    pub kind: GroupKind,
    pub state: String,
    pub coordinator: i32,
}

#[derive(Clone, Debug)]
pub struct Described {
    pub listed: Listed,
    pub assignor: Option<String>,
    pub epoch: Option<i32>,
    pub members: Vec<Member>,
}

#[derive(Clone, Debug, Default)]
pub struct Member {
    pub id: String,
    pub instance_id: Option<String>,
    pub client_id: String,
    pub host: String,
    /// Topics with partitions.
    pub assignment: Vec<(Str, Vec<i32>)>,
}

#[derive(Default)]
pub struct Listing {
    /// Sorted by id.
    pub groups: Vec<Listed>,
    /// The brokers that did not answer.
    pub unreachable: Vec<i32>,
    /// The brokers that answered with an error, as they do while a coordinator loads.
    pub loading: Vec<i32>,
}

/// The groups that the user may describe.
pub async fn list(cluster: &Cluster, brokers: &[i32]) -> Listing {
    list_with(cluster, brokers, &ListGroupsRequest::default()).await
}

/// The groups that have been empty for the retention time of offsets, sorted by id. Kafka has deleted such groups.
pub async fn abandoned(cluster: &Cluster, brokers: &[i32]) -> Vec<Listed> {
    let states_filter = vec![client::protocol::extensions::status::ABANDONED_STATE.into()];
    list_with(cluster, brokers, &ListGroupsRequest { states_filter, ..Default::default() }).await.groups
}

async fn list_with(cluster: &Cluster, brokers: &[i32], request: &ListGroupsRequest) -> Listing {
    let responses = join_all(brokers.iter().map(|broker| ask(cluster, *broker, request))).await;
    let mut listing = Listing::default();
    for (broker, response) in brokers.iter().zip(responses) {
        let Ok(response) = response else {
            listing.unreachable.push(*broker);
            continue;
        };
        if ErrorCode::from(response.error_code).is_retriable() {
            listing.loading.push(*broker);
        }
        listing.groups.extend(response.groups.iter().map(|group| Listed {
            id: group.group_id.detached(),
            kind: GroupKind::of_listed(group),
            state: group.group_state.to_string(),
            coordinator: *broker,
        }));
    }
    listing.groups.sort_by(|a, b| a.id.cmp(&b.id));
    listing.groups.dedup_by(|a, b| a.id == b.id);
    listing
}

/// Describes one group, whose kind is not known yet. The error names the group.
pub async fn one(cluster: &Cluster, id: &str) -> Result<Described, Error> {
    settled(|| of_any_kind(cluster, id)).await
}

async fn of_any_kind(cluster: &Cluster, id: &str) -> Result<Described, Error> {
    let coordinator = coordinator(cluster, id).await?;
    for kind in [GroupKind::Consumer, GroupKind::Classic, GroupKind::Streams, GroupKind::Share] {
        let found = describe(cluster, coordinator, kind, vec![id.into()]).await;
        match found.and_then(|mut found| found.pop().transpose()) {
            // Before version 6, DescribeGroups calls a missing group dead.
            Ok(Some(group)) if group.listed.state != "Dead" => return Ok(group),
            Ok(_) | Err(Error::Unsupported(_)) => {}
            Err(Error::Broker(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion, _)) => {}
            Err(error) => return Err(error),
        }
    }
    Err(Error::Broker(ErrorCode::GroupIdNotFound, Some(format!("The group '{id}' does not exist."))))
}

async fn coordinator(cluster: &Cluster, id: &str) -> Result<i32, Error> {
    let connection = cluster.coordinator(CoordinatorKind::Group, id).await?;
    let find = || cluster.metadata().brokers.into_values().find(|one| one.address() == connection.address());
    if find().is_none() {
        cluster.refresh(Some(&[])).await?;
    }
    find().map(|broker| broker.id.0).ok_or(Error::Broker(ErrorCode::CoordinatorNotAvailable, None))
}

/// Builds a `Member` from the fields that all kinds of members have.
macro_rules! member {
    ($member:ident, $instance_id:expr, $assignment:expr) => {
        Member {
            id: $member.member_id.to_string(),
            instance_id: $instance_id.map(Str::to_string),
            client_id: $member.client_id.to_string(),
            host: $member.client_host.trim_start_matches('/').to_owned(),
            assignment: $assignment,
        }
    };
}

/// Builds the outcome for one group from the fields that all kinds of groups have.
macro_rules! described {
    ($group:ident, $kind:expr, $coordinator:expr, $assignor:expr, $epoch:expr, $members:expr) => {
        Error::check($group.error_code, $group.error_message.as_ref()).map(|()| Described {
            listed: Listed {
                id: $group.group_id.detached(),
                kind: $kind,
                state: $group.group_state.to_string(),
                coordinator: $coordinator,
            },
            assignor: $assignor.map(Str::to_string).filter(|name| !name.is_empty()),
            epoch: $epoch,
            members: $members.collect(),
        })
    };
}

/// The topics and partitions of a member of a consumer group or a share group.
macro_rules! assigned {
    ($member:ident) => {
        $member
            .assignment
            .topic_partitions
            .iter()
            .map(|of| (of.topic_name.clone(), of.partitions.clone()))
            .collect()
    };
}

/// Describes groups of one kind that have the same coordinator.
pub async fn describe(
    cluster: &Cluster,
    broker: i32,
    kind: GroupKind,
    group_ids: Vec<Str>,
) -> Result<Vec<Result<Described, Error>>, Error> {
    Ok(match kind {
        GroupKind::Consumer => {
            let request = ConsumerGroupDescribeRequest { group_ids, ..Default::default() };
            let groups = ask(cluster, broker, &request).await?.groups.into_iter();
            Vec::from_iter(groups.map(|group| {
                let members =
                    group.members.iter().map(|one| member!(one, one.instance_id.as_ref(), assigned!(one)));
                described!(group, kind, broker, Some(&group.assignor_name), Some(group.group_epoch), members)
            }))
        }
        GroupKind::Share => {
            let request = ShareGroupDescribeRequest { group_ids, ..Default::default() };
            let groups = ask(cluster, broker, &request).await?.groups.into_iter();
            Vec::from_iter(groups.map(|group| {
                let members = group.members.iter().map(|one| member!(one, None, assigned!(one)));
                described!(group, kind, broker, Some(&group.assignor_name), Some(group.group_epoch), members)
            }))
        }
        GroupKind::Streams => {
            let request = StreamsGroupDescribeRequest { group_ids, ..Default::default() };
            let groups = ask(cluster, broker, &request).await?.groups.into_iter();
            Vec::from_iter(groups.map(|group| {
                let members = group
                    .members
                    .iter()
                    .map(|one| member!(one, one.instance_id.as_ref(), inputs(&group, one)));
                described!(
                    group,
                    kind,
                    broker,
                    group.assignor_name.as_ref(),
                    Some(group.group_epoch),
                    members
                )
            }))
        }
        GroupKind::Classic | GroupKind::Connect | GroupKind::Other => {
            let request = DescribeGroupsRequest { groups: group_ids, ..Default::default() };
            let groups = ask(cluster, broker, &request).await?.groups.into_iter();
            Vec::from_iter(groups.map(|group| {
                let kind = GroupKind::of_classic(&group.protocol_type);
                let members = group.members.iter().map(|one| classic_member(kind, one));
                described!(group, kind, broker, Some(&group.protocol_data), None, members)
            }))
        }
    })
}

/// The partitions that the active tasks of a streams member read.
fn inputs(group: &streams::DescribedGroup, member: &streams::Member) -> Vec<(Str, Vec<i32>)> {
    let subtopologies = || group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
    let mut assignment = Vec::new();
    for tasks in &member.assignment.active_tasks {
        for one in subtopologies().filter(|one| one.subtopology_id == tasks.subtopology_id) {
            let repartitioned = one.repartition_source_topics.iter().map(|topic| &topic.name);
            let topics = one.source_topics.iter().chain(repartitioned);
            assignment.extend(topics.map(|topic| (topic.clone(), tasks.partitions.clone())));
        }
    }
    assignment
}

/// Only the assignment of a consumer holds partitions. It is empty during a rebalance.
fn classic_member(kind: GroupKind, member: &DescribedGroupMember) -> Member {
    let mut reader = Reader::new(member.member_assignment.clone());
    let version = reader.i16().clamp(0, ConsumerProtocolAssignment::VERSIONS.max);
    let decoded = ConsumerProtocolAssignment::decode(&mut reader, version).ok();
    let topics =
        decoded.filter(|_| kind == GroupKind::Classic).into_iter().flat_map(|all| all.assigned_partitions);
    member!(
        member,
        member.group_instance_id.as_ref(),
        topics.map(|one| (one.topic, one.partitions)).collect()
    )
}

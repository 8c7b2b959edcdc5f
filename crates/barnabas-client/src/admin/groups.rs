//! Lists and deletes groups of every type, and describes consumer groups. Each request is retried for
//! `request.timeout.ms` while a coordinator moves or loads.

use std::sync::Arc;

use protocol::messages::consumer_group_describe_response::{self, Assignment};
use protocol::messages::{
    ConsumerGroupDescribeRequest, DeleteGroupsRequest, DescribeGroupsRequest, ListGroupsRequest,
    describe_groups_response,
};
use protocol::{ApiKey, ApiRequest, ErrorCode, Str};
use types::{NodeId, TopicPartition};

use super::attempt::Outcomes;
use crate::boxed::BoxFuture;
use crate::consumer::assignor;
use crate::raw::{Connection, CoordinatorKind};
use crate::{Admin, Error, GroupProtocol, retry};

/// Which groups [`Admin::list_groups`] returns. The default selects all. Upper and lower case do not matter.
///
/// ```
/// let unused = barnabas_client::GroupFilter::default().states(["Empty"]).types(["classic", "consumer"]);
/// ```
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct GroupFilter {
    /// Values of [`GroupListing::group_state`]. Empty for all.
    pub states: Vec<String>,
    /// Values of [`GroupListing::group_type`]. Empty for all.
    pub types: Vec<String>,
}

impl GroupFilter {
    /// Selects only the groups in one of these states.
    pub fn states(self, states: impl IntoIterator<Item: Into<String>>) -> GroupFilter {
        GroupFilter { states: states.into_iter().map(Into::into).collect(), ..self }
    }

    /// Selects only the groups of one of these types.
    pub fn types(self, types: impl IntoIterator<Item: Into<String>>) -> GroupFilter {
        GroupFilter { types: types.into_iter().map(Into::into).collect(), ..self }
    }
}

/// A group, as [`Admin::list_groups`] returns it.
///
/// ```
/// # async fn example(admin: barnabas_client::Admin) -> Result<(), barnabas_client::Error> {
/// for group in admin.list_groups(&barnabas_client::GroupFilter::default()).await? {
///     println!("{} is {}", group.group_id, group.group_state);
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupListing {
    /// `group.id`.
    pub group_id: String,
    /// `classic`, `consumer`, `share` or `streams`. Empty before Kafka 3.8.
    pub group_type: String,
    /// What the members are, such as `consumer` or `connect`. Empty if the group only stores offsets.
    pub protocol_type: String,
    /// Such as `Empty`, `Stable` or `PreparingRebalance`. Empty before Kafka 2.6.
    pub group_state: String,
}

/// A consumer group of either protocol, as [`Admin::describe_consumer_group`] returns it.
///
/// ```
/// # async fn example(admin: barnabas_client::Admin) -> Result<(), barnabas_client::Error> {
/// let group = admin.describe_consumer_group("billing").await?;
/// println!("{}, with {} members", group.state, group.members.len());
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupDescription {
    /// A group of the consumer protocol can also have classic members.
    pub protocol: GroupProtocol,
    /// What the members are, such as `consumer` or `connect`. Empty if a classic group only stores offsets.
    pub protocol_type: String,
    /// Such as `Empty`, `Stable` or `PreparingRebalance`.
    pub state: String,
    /// Such as `range`. It can be empty while the group has no assignment.
    pub assignor: String,
    /// Rises when the members or their topics change. `None` in a classic group.
    pub epoch: Option<i32>,
    /// The epoch for which the target assignment was computed. `None` in a classic group.
    pub target_epoch: Option<i32>,
    /// In the coordinator's order.
    pub members: Vec<MemberDescription>,
    /// `None` if the coordinator has left the cluster since it answered.
    pub coordinator: Option<NodeId>,
    /// The coordinator's `host:port`.
    pub coordinator_address: String,
}

/// A member of a consumer group.
///
/// ```
/// # async fn example(admin: barnabas_client::Admin) -> Result<(), barnabas_client::Error> {
/// for member in admin.describe_consumer_group("billing").await?.members {
///     println!("{} at {} reads {:?}", member.client_id, member.host, member.assignment);
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberDescription {
    /// The id under which the group knows the member.
    pub member_id: String,
    /// `group.instance.id`.
    pub instance_id: Option<String>,
    /// `client.id`.
    pub client_id: String,
    /// The address from which the member has connected, such as `/10.0.0.7`.
    pub host: String,
    /// The member's own protocol. `None` in a classic group, and before Kafka 4.0.
    pub protocol: Option<GroupProtocol>,
    /// `None` in a classic group.
    pub epoch: Option<i32>,
    /// The member's partitions, sorted.
    pub assignment: Vec<TopicPartition>,
    /// The partitions that the member has once the group is stable, sorted. `None` in a classic group.
    pub target_assignment: Option<Vec<TopicPartition>>,
}

pub(super) fn no_result() -> Error {
    Error::Malformed("the response lacks the group".to_owned())
}

impl Admin {
    /// The groups that the caller may describe, sorted by id. Fails if any broker fails, because a part of the list
    /// would make groups seem deleted. A broker that is too old to report states or types ignores that filter.
    pub async fn list_groups(&self, filter: &GroupFilter) -> Result<Vec<GroupListing>, Error> {
        let attempt = || async {
            let mut groups = Vec::new();
            for broker in self.brokers().await? {
                groups.extend(list_groups(&self.cluster.node(NodeId(broker)).await?, filter).await?);
            }
            Ok(groups)
        };
        let config = self.cluster.config();
        let mut groups = retry::within(config, config.request_timeout, attempt).await?;
        groups.sort_by(|a, b| a.group_id.cmp(&b.group_id));
        // Two brokers can list a group while its coordinator moves.
        groups.dedup_by(|a, b| a.group_id == b.group_id);
        Ok(groups)
    }

    /// Describes a group of the classic or the consumer protocol. A missing group, a share group and a streams group
    /// give the code `GroupIdNotFound`. Before Kafka 4.0, a missing group has the state `Dead` instead.
    pub async fn describe_consumer_group(&self, group: &str) -> Result<GroupDescription, Error> {
        let describe = |coordinator| async move {
            describe_consumer_groups(&coordinator, vec![group.into()]).await?.pop().ok_or_else(no_result)?.1
        };
        let mut described = self.at_coordinator(group, describe).await?;
        self.brokers().await?;
        let mut brokers = self.cluster.metadata().brokers.into_values();
        let coordinator = brokers.find(|broker| broker.address() == described.coordinator_address);
        described.coordinator = coordinator.map(|broker| broker.id);
        Ok(described)
    }

    /// Deletes a group of any type, with its offsets. A group with members gives the code `NonEmptyGroup`, and a
    /// missing one `GroupIdNotFound`.
    pub async fn delete_group(&self, group: &str) -> Result<(), Error> {
        self.at_coordinator(group, |coordinator| async move { delete_group(&coordinator, group).await }).await
    }

    /// Returns the coordinator's address, and what `read` makes of its response.
    pub(super) async fn ask_coordinator<R: ApiRequest, T>(
        &self,
        group: &str,
        request: &R,
        read: fn(R::Response) -> Result<T, Error>,
    ) -> Result<(String, T), Error> {
        let call = |connection: Connection| async move {
            let answer = read(connection.call(request).await?)?;
            Ok((connection.address().to_owned(), answer))
        };
        self.at_coordinator(group, call).await
    }

    /// Runs `call` with a connection to the group's coordinator, and again after a retriable error.
    pub(super) async fn at_coordinator<T, F: Future<Output = Result<T, Error>>>(
        &self,
        group: &str,
        call: impl Fn(Connection) -> F,
    ) -> Result<T, Error> {
        let attempt = || async {
            match call(self.cluster.coordinator(CoordinatorKind::Group, group).await?).await {
                // Waiting does not bring the topic back.
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(Err(error)),
                outcome => outcome.map(Ok),
            }
        };
        let config = self.cluster.config();
        retry::within(config, config.request_timeout, attempt).await?
    }
}

/// The groups that this broker coordinates.
pub fn list_groups<'a>(
    broker: &'a Connection,
    filter: &'a GroupFilter,
) -> BoxFuture<'a, Result<Vec<GroupListing>, Error>> {
    Box::pin(async move {
        let version = broker.version(ApiKey::ListGroups)?;
        let mut request = ListGroupsRequest::default();
        if version >= 4 {
            request.states_filter = filter.states.iter().map(Str::from).collect();
        }
        if version >= 5 {
            request.types_filter = filter.types.iter().map(Str::from).collect();
        }
        let response = broker.call_version(&request, version).await?;
        Error::check(response.error_code, None)?;
        // Kafka drops a type that it does not know from the filter, and may then list all groups.
        let fits = |wanted: &[String], word: &str| {
            word.is_empty() || wanted.is_empty() || wanted.iter().any(|one| one.eq_ignore_ascii_case(word))
        };
        let groups = response.groups.iter().filter(|group| {
            fits(&filter.states, &group.group_state) && fits(&filter.types, &group.group_type)
        });
        let listings = groups.map(|group| GroupListing {
            group_id: group.group_id.to_string(),
            group_type: group.group_type.to_string(),
            protocol_type: group.protocol_type.to_string(),
            group_state: group.group_state.to_string(),
        });
        Ok(listings.collect())
    })
}

/// Deletes a group of any type.
pub async fn delete_group(coordinator: &Connection, group: &str) -> Result<(), Error> {
    let request = DeleteGroupsRequest { groups_names: vec![group.into()] };
    let result = coordinator.call(&request).await?.results.pop().ok_or_else(no_result)?;
    Error::check(result.error_code, result.error_message.as_ref())
}

/// Describes groups that have this coordinator. The descriptions have its address, but not its id.
pub fn describe_consumer_groups(
    coordinator: &Connection,
    mut ids: Vec<Str>,
) -> BoxFuture<'_, Result<Outcomes<String, GroupDescription>, Error>> {
    Box::pin(async move {
        let address = coordinator.address();
        let mut outcomes = Vec::new();
        // Each protocol has a request of its own, which does not find the groups of the other.
        if coordinator.version(ApiKey::ConsumerGroupDescribe).is_ok() {
            let request =
                ConsumerGroupDescribeRequest { group_ids: std::mem::take(&mut ids), ..Default::default() };
            for group in coordinator.call(&request).await?.groups {
                match group.error_code.into() {
                    ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion => ids.push(group.group_id),
                    _ => outcomes.push((group.group_id.to_string(), consumer_group(&group, address))),
                }
            }
        }
        if !ids.is_empty() {
            let request = DescribeGroupsRequest { groups: ids, ..Default::default() };
            for group in coordinator.call(&request).await?.groups {
                outcomes.push((group.group_id.to_string(), classic_group(&group, address)));
            }
        }
        Ok(outcomes)
    })
}

fn consumer_group(
    group: &consumer_group_describe_response::DescribedGroup,
    address: &str,
) -> Result<GroupDescription, Error> {
    Error::check(group.error_code, group.error_message.as_ref())?;
    Ok(GroupDescription {
        protocol: GroupProtocol::Consumer,
        protocol_type: "consumer".to_owned(),
        state: group.group_state.to_string(),
        assignor: group.assignor_name.to_string(),
        epoch: Some(group.group_epoch),
        target_epoch: Some(group.assignment_epoch),
        members: group.members.iter().map(consumer_member).collect(),
        coordinator: None,
        coordinator_address: address.to_owned(),
    })
}

fn classic_group(
    group: &describe_groups_response::DescribedGroup,
    address: &str,
) -> Result<GroupDescription, Error> {
    Error::check(group.error_code, group.error_message.as_ref())?;
    Ok(GroupDescription {
        protocol: GroupProtocol::Classic,
        protocol_type: group.protocol_type.to_string(),
        state: group.group_state.to_string(),
        assignor: group.protocol_data.to_string(),
        epoch: None,
        target_epoch: None,
        members: group.members.iter().map(classic_member).collect(),
        coordinator: None,
        coordinator_address: address.to_owned(),
    })
}

fn consumer_member(member: &consumer_group_describe_response::Member) -> MemberDescription {
    MemberDescription {
        member_id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(Str::to_string),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        protocol: match member.member_type {
            0 => Some(GroupProtocol::Classic),
            1 => Some(GroupProtocol::Consumer),
            _ => None,
        },
        epoch: Some(member.member_epoch),
        assignment: partitions(&member.assignment),
        target_assignment: Some(partitions(&member.target_assignment)),
    }
}

fn partitions(assignment: &Assignment) -> Vec<TopicPartition> {
    let mut all = Vec::new();
    for topic in &assignment.topic_partitions {
        let name: Arc<str> = topic.topic_name.as_str().into();
        for &partition in &topic.partitions {
            all.push(TopicPartition { topic: Arc::clone(&name), partition });
        }
    }
    all.sort();
    all
}

fn classic_member(member: &describe_groups_response::DescribedGroupMember) -> MemberDescription {
    // Members that are not consumers, such as Connect's workers, have bytes of another format.
    let mut assignment = assignor::assigned(member.member_assignment.clone()).unwrap_or_default();
    assignment.sort();
    MemberDescription {
        member_id: member.member_id.to_string(),
        instance_id: member.group_instance_id.as_ref().map(Str::to_string),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        protocol: None,
        epoch: None,
        assignment,
        target_assignment: None,
    }
}

//! The code of a shard that is specific to group coordinators. It translates requests and replies, adds the authorized
//! operations to DescribeGroups, and hides offsets from clients without authorization.

use actor::authorizer::{Access, Operation, Resource};
use actor::config::Settings;
use actor::message::RequestContext;
use coordinator::group::{Command, GroupConfig, GroupCoordinator, Message, Response as GroupResponse};
use coordinator::runtime::Coordinator;
use protocol::messages::OffsetFetchResponse;
use protocol::messages::offset_fetch_response::{
    OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use records::{Codec, Compression};
use storage::Marker;
use types::LeaderEpoch;

use super::group_changes::GroupChange;
use super::partition::CoordinatorSet;
use super::{Coordinators, HostedCoordinator, Outgoing};
use crate::cluster::Cluster;
use crate::partitions::{Appended, Slot};
use crate::runtime::Turn;
use crate::subsystems::controller::ControllerCalls;

pub(super) fn config(settings: &Settings) -> GroupConfig {
    GroupConfig {
        min_session_timeout_ms: settings.group_min_session_timeout_ms,
        max_session_timeout_ms: settings.group_max_session_timeout_ms,
        initial_rebalance_delay_ms: settings.group_initial_rebalance_delay_ms,
        max_size: usize::try_from(settings.group_max_size).unwrap_or(0),
        write_timeout_ms: settings.offsets_commit_timeout_ms,
        offset_metadata_max: usize::try_from(settings.offset_metadata_max_bytes).unwrap_or(0),
        offsets_retention_ms: i64::from(settings.offsets_retention_minutes) * 60_000,
        offsets_retention_check_interval_ms: settings.offsets_retention_check_interval_ms,
        ..GroupConfig::default()
    }
}

/// `offsets.topic.compression.codec`, with the codec's default level.
pub(super) fn compression(settings: &Settings) -> Compression {
    let codec = u8::try_from(settings.offsets_topic_compression_codec).ok().and_then(Codec::from_id);
    codec.map_or(Compression::NONE, Compression::new)
}

/// Describes how a reply must be adjusted for the permissions of the client.
pub(crate) enum GroupReplyOptions {
    Unchanged,
    /// Leaves the reply unchanged too, and reports what it confirms.
    Reported(Box<GroupChange>),
    /// For requests that describe groups: adds the client's authorized operations to each group in the response.
    AuthorizedOperations(Box<RequestContext>, ApiKey),
    /// StreamsGroupHeartbeat: creates missing internal topics on behalf of this client.
    CreatesTopics(Box<RequestContext>),
    /// OffsetFetch and DescribeShareGroupOffsets: hides the offsets of topics that the client may not describe.
    DescribedTopics {
        context: Box<RequestContext>,
        fetches_all: bool,
    },
}

impl GroupReplyOptions {
    pub fn new(request: &Request, context: &RequestContext, has_authorizer: bool) -> GroupReplyOptions {
        let context = || Box::new(context.clone());
        let operations = || GroupReplyOptions::AuthorizedOperations(context(), request.api_key());
        match request {
            Request::DescribeGroups(request) if request.include_authorized_operations => operations(),
            Request::ConsumerGroupDescribe(request) if request.include_authorized_operations => operations(),
            Request::StreamsGroupDescribe(request) if request.include_authorized_operations => operations(),
            Request::ShareGroupDescribe(request) if request.include_authorized_operations => operations(),
            Request::DescribeShareGroupOffsets(_) if has_authorizer => {
                GroupReplyOptions::DescribedTopics { context: context(), fetches_all: true }
            }
            Request::StreamsGroupHeartbeat(_) => GroupReplyOptions::CreatesTopics(context()),
            Request::OffsetFetch(request) if has_authorizer => GroupReplyOptions::DescribedTopics {
                context: context(),
                fetches_all: match request.groups.first() {
                    Some(group) => group.topics.is_none(),
                    None => request.topics.is_none(),
                },
            },
            _ => GroupReplyOptions::Unchanged,
        }
    }
}

impl HostedCoordinator for GroupCoordinator {
    type ReplyOptions = GroupReplyOptions;

    const SUBJECT: &'static str = "consumer groups";
    // A group coordinator starts even if too few replicas are in sync to commit the loaded records. No other replica
    // has a better copy of them, and starting lets consumers continue from their offsets.
    const MAY_LOAD_UNCOMMITTED: bool = true;

    fn set(coordinators: &mut Coordinators) -> &mut CoordinatorSet<GroupCoordinator> {
        &mut coordinators.groups
    }

    fn outgoing(message: Message) -> Outgoing {
        Outgoing::Group(message)
    }

    fn on_reply(
        coordinators: &mut Coordinators,
        turn: &mut Turn,
        cluster: &Cluster,
        controller: &mut ControllerCalls,
        reply: &mut GroupResponse,
        options: &GroupReplyOptions,
    ) {
        match (reply, options) {
            (GroupResponse::StreamsGroupHeartbeat(reply), GroupReplyOptions::CreatesTopics(context)) => {
                coordinators.create_streams_topics(turn, cluster, controller, context, reply);
            }
            (
                GroupResponse::OffsetFetch(reply),
                GroupReplyOptions::DescribedTopics { context, fetches_all },
            ) => {
                hide_offsets(reply, cluster.access_of(context.client(), ApiKey::OffsetFetch), *fetches_all);
            }
            (
                GroupResponse::DescribeShareGroupOffsets(reply),
                GroupReplyOptions::DescribedTopics { context, .. },
            ) => {
                let access = cluster.access_of(context.client(), ApiKey::DescribeShareGroupOffsets);
                for group in &mut reply.groups {
                    group.topics.retain(|topic| {
                        access.allows(Operation::Describe, Resource::Topic(&topic.topic_name))
                    });
                }
            }
            (reply, GroupReplyOptions::AuthorizedOperations(context, api_key)) => {
                add_authorized_operations(reply, cluster.access_of(context.client(), *api_key));
            }
            (reply, GroupReplyOptions::Reported(change)) => change.report(turn, reply),
            _ => {}
        }
    }

    fn response(reply: GroupResponse) -> Response {
        response(reply)
    }
}

fn add_authorized_operations(response: &mut GroupResponse, access: Access<'_>) {
    // This is a macro because the responses that describe groups have the same fields but different types.
    macro_rules! add_to {
        ($response:expr) => {
            for group in $response.groups.iter_mut().filter(|group| group.error_code == 0) {
                group.authorized_operations = access.authorized_operations(Resource::Group(&group.group_id));
            }
        };
    }
    match response {
        GroupResponse::DescribeGroups(response) => add_to!(response),
        GroupResponse::ConsumerGroupDescribe(response) => add_to!(response),
        GroupResponse::StreamsGroupDescribe(response) => add_to!(response),
        GroupResponse::ShareGroupDescribe(response) => add_to!(response),
        _ => {}
    }
}

/// Hides the offsets of topics that the client may not describe. If the request asks for all offsets of a group,
/// these topics are left out of the response. If the request names them, they get an error.
fn hide_offsets(response: &mut OffsetFetchResponse, access: Access<'_>, fetches_all: bool) {
    // Skip topics with an empty name. They were requested by an unknown topic id, so the response already has an error
    // for them.
    let is_hidden = |name: &str| match fetches_all {
        true => !access.allows(Operation::Describe, Resource::Topic(name)),
        false => !name.is_empty() && access.check(Operation::Describe, Resource::Topic(name)).is_err(),
    };
    let error_code = ErrorCode::TopicAuthorizationFailed.code();
    if fetches_all {
        response.topics.retain(|topic| !is_hidden(&topic.name));
        response.groups.iter_mut().for_each(|group| group.topics.retain(|topic| !is_hidden(&topic.name)));
        return;
    }
    let topics = response.topics.iter_mut().filter(|topic| is_hidden(&topic.name));
    for partition in topics.flat_map(|topic| &mut topic.partitions) {
        *partition = OffsetFetchResponsePartition {
            partition_index: partition.partition_index,
            committed_offset: -1,
            metadata: Some(Str::default()),
            error_code,
            ..Default::default()
        };
    }
    let topics = response.groups.iter_mut().flat_map(|group| &mut group.topics);
    for partition in topics.filter(|topic| is_hidden(&topic.name)).flat_map(|topic| &mut topic.partitions) {
        *partition = OffsetFetchResponsePartitions {
            partition_index: partition.partition_index,
            committed_offset: -1,
            metadata: Some(Str::default()),
            error_code,
            ..Default::default()
        };
    }
}

/// Builds the response that rejects a group request with this error. Returns `None` if the request is not a group
/// request.
pub(crate) fn refuse_group_request(request: Request, api_version: i16, error: ErrorCode) -> Option<Response> {
    group_command(request).map(|command| response(GroupCoordinator::refuse(&command, api_version, error)))
}

pub(crate) fn group_command(request: Request) -> Option<Command> {
    Some(match request {
        Request::JoinGroup(request) => Command::JoinGroup(request),
        Request::SyncGroup(request) => Command::SyncGroup(request),
        Request::Heartbeat(request) => Command::Heartbeat(request),
        Request::LeaveGroup(request) => Command::LeaveGroup(request),
        Request::OffsetCommit(request) => Command::OffsetCommit(request),
        Request::TxnOffsetCommit(request) => Command::TxnOffsetCommit(request),
        Request::OffsetFetch(request) => Command::OffsetFetch(request),
        Request::OffsetDelete(request) => Command::OffsetDelete(request),
        Request::ListGroups(request) => Command::ListGroups(request),
        Request::DescribeGroups(request) => Command::DescribeGroups(request),
        Request::DeleteGroups(request) => Command::DeleteGroups(request),
        Request::StreamsGroupHeartbeat(request) => Command::StreamsGroupHeartbeat(Box::new(request)),
        Request::StreamsGroupDescribe(request) => Command::StreamsGroupDescribe(request),
        Request::ConsumerGroupHeartbeat(request) => Command::ConsumerGroupHeartbeat(request),
        Request::ConsumerGroupDescribe(request) => Command::ConsumerGroupDescribe(request),
        Request::ShareGroupHeartbeat(request) => Command::ShareGroupHeartbeat(request),
        Request::ShareGroupDescribe(request) => Command::ShareGroupDescribe(request),
        Request::DescribeShareGroupOffsets(request) => Command::DescribeShareGroupOffsets(request),
        Request::AlterShareGroupOffsets(request) => Command::AlterShareGroupOffsets(request),
        Request::DeleteShareGroupOffsets(request) => Command::DeleteShareGroupOffsets(request),
        _ => return None,
    })
}

fn response(reply: GroupResponse) -> Response {
    match reply {
        GroupResponse::JoinGroup(reply) => Response::JoinGroup(reply),
        GroupResponse::SyncGroup(reply) => Response::SyncGroup(reply),
        GroupResponse::Heartbeat(reply) => Response::Heartbeat(reply),
        GroupResponse::LeaveGroup(reply) => Response::LeaveGroup(reply),
        GroupResponse::OffsetCommit(reply) => Response::OffsetCommit(reply),
        GroupResponse::TxnOffsetCommit(reply) => Response::TxnOffsetCommit(reply),
        GroupResponse::OffsetFetch(reply) => Response::OffsetFetch(reply),
        GroupResponse::OffsetDelete(reply) => Response::OffsetDelete(reply),
        GroupResponse::ListGroups(reply) => Response::ListGroups(reply),
        GroupResponse::DescribeGroups(reply) => Response::DescribeGroups(reply),
        GroupResponse::DeleteGroups(reply) => Response::DeleteGroups(reply),
        GroupResponse::StreamsGroupHeartbeat(reply) => Response::StreamsGroupHeartbeat(reply.response),
        GroupResponse::StreamsGroupDescribe(reply) => Response::StreamsGroupDescribe(reply),
        GroupResponse::ConsumerGroupHeartbeat(reply) => Response::ConsumerGroupHeartbeat(reply),
        GroupResponse::ConsumerGroupDescribe(reply) => Response::ConsumerGroupDescribe(reply),
        GroupResponse::ShareGroupHeartbeat(reply) => Response::ShareGroupHeartbeat(reply),
        GroupResponse::ShareGroupDescribe(reply) => Response::ShareGroupDescribe(reply),
        GroupResponse::DescribeShareGroupOffsets(reply) => Response::DescribeShareGroupOffsets(reply),
        GroupResponse::AlterShareGroupOffsets(reply) => Response::AlterShareGroupOffsets(reply),
        GroupResponse::DeleteShareGroupOffsets(reply) => Response::DeleteShareGroupOffsets(reply),
    }
}

impl Coordinators {
    pub fn group_config(&self) -> &GroupConfig {
        &self.groups.config
    }

    pub fn group_slots(&self) -> Vec<Slot> {
        self.groups.partitions.keys().copied().collect()
    }

    /// The leader epoch in which the group coordinator in `slot` was created.
    pub fn group_leader_epoch(&self, slot: Slot) -> Option<LeaderEpoch> {
        Some(self.groups.partitions.get(&slot)?.leader_epoch)
    }

    pub fn is_loading_groups(&self, slot: Slot) -> bool {
        self.groups.is_loading(slot)
    }

    pub fn on_marker_appended(&mut self, slot: Slot, marker: Marker, appended: &Appended) {
        self.groups.on_marker_appended(slot, marker, appended);
    }
}

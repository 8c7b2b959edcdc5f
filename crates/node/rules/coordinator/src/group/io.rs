//! The commands of the group coordinator and their replies.

use protocol::Str;
use protocol::messages::*;
use types::TopicIdPartition;

use super::{GroupConfig, ShareTask, StreamsHeartbeatReply};
use crate::runtime;

pub(crate) type Context<'a> = runtime::Context<'a, GroupConfig>;
pub(crate) type Effects = runtime::Effects<Response, Message>;

/// What the broker must ask of others.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    ShareTask(ShareTask),
    Lookup(BoundsLookup),
}

/// Asks where logs start and end. The broker reports that to `GroupCoordinator::on_bounds`.
#[derive(Clone, Debug, PartialEq)]
pub struct BoundsLookup {
    /// The group that may get start offsets. `None` is for the expiry of offsets.
    pub group: Option<Str>,
    /// Each with the name of its topic. Never empty.
    pub partitions: Vec<(Str, TopicIdPartition)>,
}

/// A request about groups that belong to one partition of `__consumer_offsets`. The caller has already authorized it.
/// Requests that can name several groups (`OffsetFetch` from version 8, `DescribeGroups`, `DeleteGroups`) must name
/// only groups of that partition.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    JoinGroup(JoinGroupRequest),
    SyncGroup(SyncGroupRequest),
    Heartbeat(HeartbeatRequest),
    LeaveGroup(LeaveGroupRequest),
    OffsetCommit(OffsetCommitRequest),
    TxnOffsetCommit(TxnOffsetCommitRequest),
    OffsetFetch(OffsetFetchRequest),
    OffsetDelete(OffsetDeleteRequest),
    ListGroups(ListGroupsRequest),
    DescribeGroups(DescribeGroupsRequest),
    DeleteGroups(DeleteGroupsRequest),
    ConsumerGroupHeartbeat(ConsumerGroupHeartbeatRequest),
    ConsumerGroupDescribe(ConsumerGroupDescribeRequest),
    StreamsGroupHeartbeat(Box<StreamsGroupHeartbeatRequest>),
    StreamsGroupDescribe(StreamsGroupDescribeRequest),
    ShareGroupHeartbeat(ShareGroupHeartbeatRequest),
    ShareGroupDescribe(ShareGroupDescribeRequest),
    DescribeShareGroupOffsets(DescribeShareGroupOffsetsRequest),
    AlterShareGroupOffsets(AlterShareGroupOffsetsRequest),
    DeleteShareGroupOffsets(DeleteShareGroupOffsetsRequest),
}

/// The reply to the command of the same name.
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    JoinGroup(JoinGroupResponse),
    SyncGroup(SyncGroupResponse),
    Heartbeat(HeartbeatResponse),
    LeaveGroup(LeaveGroupResponse),
    OffsetCommit(OffsetCommitResponse),
    TxnOffsetCommit(TxnOffsetCommitResponse),
    OffsetFetch(OffsetFetchResponse),
    OffsetDelete(OffsetDeleteResponse),
    ListGroups(ListGroupsResponse),
    DescribeGroups(DescribeGroupsResponse),
    DeleteGroups(DeleteGroupsResponse),
    ConsumerGroupHeartbeat(ConsumerGroupHeartbeatResponse),
    ConsumerGroupDescribe(ConsumerGroupDescribeResponse),
    StreamsGroupHeartbeat(Box<StreamsHeartbeatReply>),
    StreamsGroupDescribe(StreamsGroupDescribeResponse),
    ShareGroupHeartbeat(ShareGroupHeartbeatResponse),
    ShareGroupDescribe(ShareGroupDescribeResponse),
    DescribeShareGroupOffsets(DescribeShareGroupOffsetsResponse),
    AlterShareGroupOffsets(AlterShareGroupOffsetsResponse),
    DeleteShareGroupOffsets(DeleteShareGroupOffsetsResponse),
}

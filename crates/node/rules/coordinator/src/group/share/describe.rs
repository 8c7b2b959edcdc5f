//! ShareGroupDescribe, and the part of DescribeShareGroupOffsets that lists the partitions of a group.

use protocol::messages::describe_share_group_offsets_response::*;
use protocol::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use protocol::messages::{DescribeShareGroupOffsetsRequest, ShareGroupDescribeResponse};
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::state::ShareGroup;
use crate::group::consumer::by_topic;
use crate::group::groups::Groups;
use crate::group::io::Response;
use crate::group::java_order::timeline_position;
use crate::group::modern::{ModernGroup, Refusal};
use crate::group::turn::GroupTurn;
use crate::runtime::{Token, Topics};

fn refused(id: &Str, error: ErrorCode) -> DescribedGroup {
    DescribedGroup { group_id: id.clone(), error_code: error.code(), ..Default::default() }
}

pub(crate) fn refuse_describe<'a>(ids: impl Iterator<Item = &'a Str>, error: ErrorCode) -> Response {
    let groups = ids.map(|id| refused(id, error)).collect();
    Response::ShareGroupDescribe(ShareGroupDescribeResponse { groups, ..Default::default() })
}

pub(crate) fn describe(groups: &mut Groups, token: Token, ids: &[Str], turn: &mut GroupTurn) {
    let described = ids.iter().map(|id| match groups.find_share(id, None) {
        _ if id.is_empty() => refused(id, ErrorCode::InvalidGroupId),
        Ok(group) => group.describe(turn.topics),
        Err(Refusal { error, message }) => {
            DescribedGroup { error_message: Some(message.into()), ..refused(id, error) }
        }
    });
    let response = ShareGroupDescribeResponse { groups: described.collect(), ..Default::default() };
    groups.journal.reply_when_committed(ids, token, Response::ShareGroupDescribe(response), turn);
}

impl ShareGroup {
    fn describe(&self, topics: &dyn Topics) -> DescribedGroup {
        let members = self.members.iter().map(|(id, member)| {
            let current = self.currents.get(id);
            let assigned = by_topic(current.into_iter().flat_map(|current| &current.assigned));
            let existing = assigned.filter_map(|(topic_id, partitions)| {
                Some(TopicPartitions { topic_id, topic_name: topics.name(topic_id)?, partitions })
            });
            Member {
                member_id: id.clone(),
                rack_id: member.rack_id.clone(),
                member_epoch: current.map_or(0, |current| current.epoch),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                subscribed_topic_names: member.subscribed_topic_names.clone(),
                assignment: Assignment { topic_partitions: existing.collect() },
            }
        });
        let mut members: Vec<Member> = members.collect();
        members.sort_by_cached_key(|member| timeline_position(&member.member_id));
        DescribedGroup {
            group_id: self.id.clone(),
            group_state: Str::from_static(self.state_name()),
            group_epoch: self.metadata.epoch,
            assignment_epoch: self.target_metadata.assignment_epoch,
            assignor_name: Str::from_static("simple"),
            members,
            ..Default::default()
        }
    }
}

/// The entry of a DescribeShareGroupOffsets response for partitions whose offsets are not known.
pub fn described_share_topic(
    topic_name: Str,
    topic_id: Uuid,
    indexes: impl Iterator<Item = i32>,
) -> DescribeShareGroupOffsetsResponseTopic {
    let unknown = |partition_index| DescribeShareGroupOffsetsResponsePartition {
        partition_index,
        start_offset: -1,
        ..Default::default()
    };
    DescribeShareGroupOffsetsResponseTopic {
        topic_name,
        topic_id,
        partitions: indexes.map(unknown).collect(),
    }
}

pub(crate) fn refuse_describe_offsets<'a>(ids: impl Iterator<Item = &'a Str>, error: ErrorCode) -> Response {
    let groups = ids.map(|id| DescribeShareGroupOffsetsResponseGroup {
        group_id: id.clone(),
        error_code: error.code(),
        error_message: Some(Str::from_static(error.message())),
        topics: Vec::new(),
    });
    Response::DescribeShareGroupOffsets(DescribeShareGroupOffsetsResponse {
        groups: groups.collect(),
        ..Default::default()
    })
}

/// Lists the partitions that have a state. The broker fills in their offsets. An unknown group has none.
pub(crate) fn describe_offsets(
    groups: &mut Groups,
    token: Token,
    request: &DescribeShareGroupOffsetsRequest,
    turn: &mut GroupTurn,
) {
    let ids: Vec<Str> = request.groups.iter().map(|group| group.group_id.clone()).collect();
    let described = ids.iter().map(|id| {
        let states = groups.share(id).into_iter().flat_map(|group| &group.states);
        let topics =
            states.filter(|(_, topic)| !topic.initialized.is_empty()).filter_map(|(topic_id, topic)| {
                Some(described_share_topic(
                    turn.topics.name(*topic_id)?,
                    *topic_id,
                    topic.initialized.iter().copied(),
                ))
            });
        DescribeShareGroupOffsetsResponseGroup {
            group_id: id.clone(),
            topics: topics.collect(),
            ..Default::default()
        }
    });
    let response = DescribeShareGroupOffsetsResponse { groups: described.collect(), ..Default::default() };
    groups.journal.reply_when_committed(&ids, token, Response::DescribeShareGroupOffsets(response), turn);
}

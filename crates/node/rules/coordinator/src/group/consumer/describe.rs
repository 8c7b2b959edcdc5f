//! ConsumerGroupDescribe: lists the members of consumer groups with their current and target assignments.

use protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use protocol::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse};
use protocol::{ErrorCode, Str};

use super::state::{ConsumerGroup, Partitions, by_topic, is_classic};
use crate::group::entry::Membership;
use crate::group::groups::Groups;
use crate::group::io::Response;
use crate::group::java_order::timeline_position;
use crate::group::modern::ModernGroup;
use crate::group::turn::GroupTurn;
use crate::runtime::{Token, Topics};

pub(crate) fn refused_description(id: &Str, error: ErrorCode) -> DescribedGroup {
    DescribedGroup { group_id: id.clone(), error_code: error.code(), ..Default::default() }
}

pub(crate) fn describe(
    groups: &mut Groups,
    token: Token,
    request: &ConsumerGroupDescribeRequest,
    turn: &mut GroupTurn,
) {
    let described = request.group_ids.iter().map(|id| {
        let message = match groups.by_id.get(id).map(|entry| &entry.membership) {
            _ if id.is_empty() => return refused_description(id, ErrorCode::InvalidGroupId),
            Some(Membership::Consumer(group)) => return group.describe(turn),
            Some(_) => format!("Group {id} is not a consumer group."),
            None => format!("Group {id} not found."),
        };
        DescribedGroup {
            error_message: Some(Str::from(message)),
            ..refused_description(id, ErrorCode::GroupIdNotFound)
        }
    });
    let response = ConsumerGroupDescribeResponse { groups: described.collect(), ..Default::default() };
    groups.journal.reply_when_committed(
        &request.group_ids,
        token,
        Response::ConsumerGroupDescribe(response),
        turn,
    );
}

impl ConsumerGroup {
    fn describe(&self, turn: &GroupTurn) -> DescribedGroup {
        let members = self.members.iter().map(|(id, member)| Member {
            member_id: id.clone(),
            instance_id: member.instance_id.clone(),
            rack_id: member.rack_id.clone(),
            member_epoch: self.current(id).epoch,
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            subscribed_topic_names: member.subscribed_topic_names.clone(),
            subscribed_topic_regex: member.subscribed_topic_regex.clone(),
            assignment: named(&self.current(id).held().copied().collect(), turn.topics),
            target_assignment: named(self.target(id), turn.topics),
            member_type: i8::from(!is_classic(member)),
        });
        let mut members: Vec<Member> = members.collect();
        members.sort_by_cached_key(|member| timeline_position(&member.member_id));
        DescribedGroup {
            group_id: self.id.clone(),
            group_state: Str::from_static(self.state_name()),
            group_epoch: self.metadata.epoch,
            assignment_epoch: self.target_epoch(),
            assignor_name: Str::from_static(self.assignor(turn).name()),
            members,
            ..Default::default()
        }
    }
}

/// Converts partitions into an `Assignment` that includes topic names. Deleted topics are left out.
fn named(partitions: &Partitions, topics: &dyn Topics) -> Assignment {
    let existing = by_topic(partitions).filter_map(|(topic_id, partitions)| {
        Some(TopicPartitions { topic_id, topic_name: topics.name(topic_id)?, partitions })
    });
    Assignment { topic_partitions: existing.collect() }
}

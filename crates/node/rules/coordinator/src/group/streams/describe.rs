//! StreamsGroupDescribe: a group with its topology, its members and their tasks.

use protocol::messages::StreamsGroupDescribeRequest;
use protocol::messages::streams_group_describe_response::*;
use protocol::records::group::streams_group_topology_value as stored;
use protocol::{ErrorCode, Str};

use super::group::{self, StreamsGroup};
use super::tasks::{self, Role, Task};
use crate::group::entry::{Group, Membership};
use crate::group::groups::Groups;
use crate::group::io::Response;
use crate::group::modern::ModernGroup;
use crate::group::turn::GroupTurn;
use crate::runtime::{Token, Topics};

/// The status of a topology's description (KIP-1331). Kafka stores descriptions only with a Java plugin.
const DESCRIPTION_NOT_STORED: i8 = 1;

pub(crate) fn describe(
    groups: &mut Groups,
    token: Token,
    request: &StreamsGroupDescribeRequest,
    turn: &mut GroupTurn,
) {
    let ids = &request.group_ids;
    let mut described: Vec<_> =
        ids.iter().map(|id| describe_entry(id, groups.by_id.get(id), turn.topics)).collect();
    for group in
        described.iter_mut().filter(|group| request.include_topology_description && group.error_code == 0)
    {
        group.topology_description_status = DESCRIPTION_NOT_STORED;
    }
    groups.journal.reply_when_committed(ids, token, response(described), turn);
}

pub(crate) fn refuse_describe<'a>(ids: impl Iterator<Item = &'a Str>, error: ErrorCode) -> Response {
    response(ids.map(|id| refused(id, error)).collect())
}

fn response(groups: Vec<DescribedGroup>) -> Response {
    Response::StreamsGroupDescribe(StreamsGroupDescribeResponse { groups, ..Default::default() })
}

fn refused(id: &Str, error: ErrorCode) -> DescribedGroup {
    DescribedGroup { group_id: id.clone(), error_code: error.code(), ..Default::default() }
}

fn describe_entry(id: &Str, group: Option<&Group>, topics: &dyn Topics) -> DescribedGroup {
    let (error, message) = match group.map(|group| &group.membership) {
        _ if id.is_empty() => (ErrorCode::InvalidGroupId, None),
        Some(Membership::Streams(group)) => return group.describe(topics),
        Some(_) => (ErrorCode::GroupIdNotFound, Some(format!("Group {id} is not a streams group."))),
        None => (ErrorCode::GroupIdNotFound, Some(format!("Group {id} not found."))),
    };
    DescribedGroup { error_message: message.map(Str::from), ..refused(id, error) }
}

impl StreamsGroup {
    fn describe(&self, topics: &dyn Topics) -> DescribedGroup {
        let topology = self.topology.as_ref().map(|topology| {
            let mut all: Vec<_> =
                topology.subtopologies.iter().map(|one| self.describe_subtopology(one, topics)).collect();
            all.sort_by_key(|one| one.subtopology_id.clone());
            Topology { epoch: topology.epoch, subtopologies: Some(all) }
        });
        DescribedGroup {
            group_id: self.id.clone(),
            group_state: Str::from_static(self.state_name()),
            group_epoch: self.metadata.epoch,
            assignment_epoch: self.target_metadata.assignment_epoch,
            topology,
            assignor_name: Some(Str::from_static("sticky")),
            members: self.members.iter().map(|(id, member)| self.describe_member(id, member)).collect(),
            ..Default::default()
        }
    }

    /// Describes a subtopology. Internal topics show their actual partition counts once the group is ready, and the
    /// requested counts until then.
    fn describe_subtopology(&self, subtopology: &stored::Subtopology, topics: &dyn Topics) -> Subtopology {
        let topic = |topic: &stored::TopicInfo| TopicInfo {
            name: topic.name.clone(),
            partitions: topics
                .partition_count(&topic.name)
                .filter(|_| self.is_ready())
                .unwrap_or(topic.partitions),
            replication_factor: topic.replication_factor,
            topic_configs: topic
                .topic_configs
                .iter()
                .map(|config| pair(&config.key, &config.value))
                .collect(),
        };
        let mut described = Subtopology {
            subtopology_id: subtopology.subtopology_id.clone(),
            source_topics: subtopology.source_topics.clone(),
            repartition_sink_topics: subtopology.repartition_sink_topics.clone(),
            state_changelog_topics: subtopology.state_changelog_topics.iter().map(topic).collect(),
            repartition_source_topics: subtopology.repartition_source_topics.iter().map(topic).collect(),
        };
        described.source_topics.sort();
        described.repartition_sink_topics.sort();
        described.state_changelog_topics.sort_by_key(|topic| topic.name.clone());
        described.repartition_source_topics.sort_by_key(|topic| topic.name.clone());
        described
    }

    fn describe_member(&self, id: &Str, member: &group::Member) -> Member {
        let (current, member) = (self.assignments.get(id), member.clone());
        Member {
            member_id: id.clone(),
            member_epoch: current.map_or(0, |current| current.epoch),
            instance_id: member.instance_id,
            rack_id: member.rack_id,
            client_id: member.client_id,
            client_host: member.client_host,
            topology_epoch: member.topology_epoch,
            process_id: member.process_id,
            user_endpoint: member
                .user_endpoint
                .map(|endpoint| Endpoint { host: endpoint.host, port: endpoint.port }),
            client_tags: member.client_tags.iter().map(|tag| pair(&tag.key, &tag.value)).collect(),
            assignment: assignment(current.into_iter().flat_map(|current| current.assigned.keys())),
            target_assignment: assignment(self.targets.get(id).into_iter().flatten()),
            ..Default::default()
        }
    }
}

fn assignment<'a>(tasks: impl Iterator<Item = &'a (Role, Task)>) -> Assignment {
    let [active_tasks, standby_tasks, warmup_tasks] =
        tasks::to_lists(tasks, |subtopology_id, partitions| TaskIds { subtopology_id, partitions });
    Assignment { active_tasks, standby_tasks, warmup_tasks }
}

fn pair(key: &Str, value: &Str) -> KeyValue {
    KeyValue { key: key.clone(), value: value.clone() }
}

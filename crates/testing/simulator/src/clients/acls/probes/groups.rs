//! The tenant's requests about groups of all kinds, and their offsets.

use actor::authorizer::Operation::*;
use actor::authorizer::Resource::{Group, Topic};
use protocol::messages::*;
use protocol::{Request, Str};

use super::{NO_PARTITION, OF_GROUP, OWN, Probe, Subject, describe_configs};
use crate::commands::ClientContext;
use crate::invariants::queues;

const NO_MEMBER: &str = "stranger";
/// The group of `clients::application`, whose description names topics.
const APPLICATION: &str = "application";

/// Asks for the offset in one topic, or for all offsets.
pub fn offset_fetch(group: &str, topic: Option<&str>) -> Request {
    use offset_fetch_request::*;
    let named = |name: &str| {
        vec![OffsetFetchRequestTopics { name: name.into(), partition_indexes: vec![0], ..Default::default() }]
    };
    let group =
        OffsetFetchRequestGroup { group_id: group.into(), topics: topic.map(named), ..Default::default() };
    OffsetFetchRequest { groups: vec![group], ..Default::default() }.into()
}

pub(super) fn use_group(api: &mut ClientContext<'_>, subject: Subject) -> Probe {
    let group = Group(subject.group);
    let group_id = Str::from(subject.group);
    let member_id = Str::from(NO_MEMBER);
    let reads = [(Read, group)];
    match api.random.below(12) {
        0 => Probe::new(JoinGroupRequest { group_id, member_id, ..Default::default() }, 5..=9, &reads),
        1 => Probe::new(SyncGroupRequest { group_id, member_id, ..Default::default() }, 0..=4, &reads),
        2 => Probe::new(HeartbeatRequest { group_id, member_id, ..Default::default() }, 0..=4, &reads),
        3 => Probe::new(LeaveGroupRequest { group_id, member_id, ..Default::default() }, 0..=2, &reads),
        4 => {
            let request = ConsumerGroupHeartbeatRequest {
                group_id,
                member_id,
                member_epoch: 5,
                subscribed_topic_names: Some(vec![subject.topic.into()]),
                ..Default::default()
            };
            Probe::new(request, 0..=1, &[(Read, group), (Describe, Topic(subject.topic))])
        }
        5 => {
            let request =
                StreamsGroupHeartbeatRequest { group_id, member_id, member_epoch: 5, ..Default::default() };
            Probe::new(request, 0..=0, &reads)
        }
        6 => {
            let request =
                DescribeGroupsRequest { groups: vec![group_id], include_authorized_operations: true };
            Probe::new(request, 3..=5, &[(Describe, group)])
        }
        7 => {
            let request =
                ConsumerGroupDescribeRequest { group_ids: vec![APPLICATION.into()], ..Default::default() };
            Probe::new(request, 0..=1, &[(Describe, Group(APPLICATION))])
        }
        8 => {
            let request =
                StreamsGroupDescribeRequest { group_ids: vec![APPLICATION.into()], ..Default::default() };
            Probe::new(request, 0..=0, &[(Describe, Group(APPLICATION))])
        }
        9 => Probe::new(ListGroupsRequest::default(), 0..=5, &[]),
        10 => Probe::new(describe_configs(OF_GROUP, subject.group), 4..=4, &[(DescribeConfigs, group)]),
        _ => Probe::new(DeleteGroupsRequest { groups_names: vec![group_id] }, 0..=2, &[(Delete, group)]),
    }
}

pub(super) fn use_offsets(api: &mut ClientContext<'_>, subject: Subject) -> Probe {
    let group = Group(subject.group);
    let topic = Topic(subject.topic);
    let group_id = Str::from(subject.group);
    let name = Str::from(subject.topic);
    match api.random.below(8) {
        0..4 => {
            use offset_commit_request::*;
            let offset =
                OffsetCommitRequestPartition { committed_offset: subject.number, ..Default::default() };
            let topics =
                vec![OffsetCommitRequestTopic { name, partitions: vec![offset], ..Default::default() }];
            let request = OffsetCommitRequest { group_id, topics, ..Default::default() };
            Probe::new(request, 2..=9, &[(Read, group), (Read, topic)])
        }
        4 => {
            let request = offset_fetch(subject.group, Some(subject.topic));
            Probe::new(request, 8..=9, &[(Describe, group), (Describe, topic)])
        }
        5 => Probe::new(offset_fetch(subject.group, None), 8..=9, &[(Describe, group)]),
        6 if api.model.offsets_topic.is_some() => {
            let request = FindCoordinatorRequest { coordinator_keys: vec![group_id], ..Default::default() };
            Probe::new(request, 4..=6, &[(Describe, group)])
        }
        _ => {
            use offset_delete_request::*;
            let topics = vec![OffsetDeleteRequestTopic { name, partitions: vec![Default::default()] }];
            Probe::new(OffsetDeleteRequest { group_id, topics }, 0..=0, &[(Delete, group), (Read, topic)])
        }
    }
}

pub(super) fn use_queue(api: &mut ClientContext<'_>, subject: Subject) -> Probe {
    let group = Group(subject.group);
    let topic = Topic(subject.topic);
    let group_id = Str::from(subject.group);
    let topic_name = Str::from(subject.topic);
    match api.random.below(6) {
        0 => {
            let request = ShareGroupHeartbeatRequest {
                group_id,
                member_id: NO_MEMBER.into(),
                member_epoch: 5,
                subscribed_topic_names: Some(vec![topic_name]),
                rack_id: None,
            };
            Probe::new(request, 1..=1, &[(Read, group), (Describe, topic)])
        }
        1 => Probe::new(share_fetch(api, group_id), 1..=1, &[(Read, group), (Read, Topic(OWN))]),
        2 => {
            let request =
                ShareGroupDescribeRequest { group_ids: vec![queues::GROUP.into()], ..Default::default() };
            Probe::new(request, 1..=1, &[(Describe, Group(queues::GROUP))])
        }
        3 => {
            use describe_share_group_offsets_request::*;
            let named = DescribeShareGroupOffsetsRequestTopic { topic_name, partitions: vec![NO_PARTITION] };
            let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id, topics: Some(vec![named]) }];
            Probe::new(
                DescribeShareGroupOffsetsRequest { groups },
                0..=0,
                &[(Describe, group), (Describe, topic)],
            )
        }
        4 => {
            use alter_share_group_offsets_request::*;
            let start =
                AlterShareGroupOffsetsRequestPartition { partition_index: NO_PARTITION, start_offset: 0 };
            let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name, partitions: vec![start] }];
            Probe::new(
                AlterShareGroupOffsetsRequest { group_id, topics },
                0..=0,
                &[(Read, group), (Read, topic)],
            )
        }
        _ => {
            let topics =
                vec![delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic { topic_name }];
            Probe::new(
                DeleteShareGroupOffsetsRequest { group_id, topics },
                0..=0,
                &[(Delete, group), (Read, topic)],
            )
        }
    }
}

fn share_fetch(api: &ClientContext<'_>, group_id: Str) -> ShareFetchRequest {
    use share_fetch_request::*;
    let topic_id = api.model.permissions.rules.topic_id.expect("the tenant waits for its topic");
    let partitions = vec![FetchPartition { partition_index: NO_PARTITION, ..Default::default() }];
    ShareFetchRequest {
        group_id: Some(group_id),
        member_id: Some(NO_MEMBER.into()),
        max_records: 1,
        topics: vec![FetchTopic { topic_id, partitions }],
        ..Default::default()
    }
}

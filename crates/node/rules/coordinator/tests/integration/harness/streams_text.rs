//! Parses the heartbeats of streams groups, and prints their replies and records. `1_0` is task 0 of subtopology 1.

use coordinator::group::StreamsHeartbeatReply;
use protocol::messages::streams_group_describe_response::{self as described, DescribedGroup};
use protocol::messages::streams_group_heartbeat_request::*;
use protocol::messages::streams_group_heartbeat_response as response;
use protocol::records::group::GroupKey;
use protocol::{ErrorCode, Str};

use crate::scenario::Words;

/// Builds a heartbeat from a scenario command. It includes task lists only if it is a join or the command has
/// `active=`.
pub fn heartbeat(words: &Words) -> StreamsGroupHeartbeatRequest {
    let (member, member_epoch) = (words.get("member").unwrap_or(""), words.number("epoch", 0));
    let is_join = member_epoch == 0;
    let tasks = |role| {
        (is_join || words.get("active").is_some()).then(|| words.list(role).into_iter().map(task).collect())
    };
    let subtopologies = words.list("topology").into_iter().enumerate().map(subtopology).collect();
    StreamsGroupHeartbeatRequest {
        group_id: words.get("group").unwrap_or("g").into(),
        member_id: member.into(),
        member_epoch,
        instance_id: words.get("instance").map(Str::from),
        rebalance_timeout_ms: if is_join { words.number("rebalance", 30_000) } else { -1 },
        topology: words
            .get("topology")
            .map(|_| Topology { epoch: words.number("topology_epoch", 0), subtopologies }),
        active_tasks: tasks("active"),
        standby_tasks: tasks("standby"),
        warmup_tasks: tasks("warmup"),
        task_offsets: words
            .get("stored")
            .map(|_| words.list("stored").into_iter().map(task_offset).collect()),
        process_id: is_join.then(|| words.get("process").unwrap_or(member).into()),
        user_endpoint: words.get("host").map(|host| Endpoint { host: host.into(), port: 80 }),
        endpoint_information_epoch: words.number("endpoints", 0),
        shutdown_application: words.has("shutdown"),
        ..Default::default()
    }
}

fn task(text: &str) -> TaskIds {
    let (id, partition) = text.split_once('_').expect("subtopology_partition");
    TaskIds { subtopology_id: id.into(), partitions: vec![partition.parse().expect("a partition")] }
}

fn task_offset(text: &str) -> TaskOffset {
    let (name, offset) = text.split_once('@').expect("task@offset");
    let TaskIds { subtopology_id, partitions } = task(name);
    TaskOffset { subtopology_id, partition: partitions[0], offset: offset.parse().expect("an offset") }
}

/// Parses a subtopology whose parts are separated by `+`. `source:t` reads a topic, `to:t` and `from:t` write and read
/// a repartition topic, and `store:t` adds a changelog. `from:t:4` fixes the partition count at 4. `join` copartitions
/// all inputs.
fn subtopology((index, text): (usize, &str)) -> Subtopology {
    let mut one = Subtopology { subtopology_id: index.to_string().into(), ..Default::default() };
    for part in text.split('+') {
        let mut fields = part.split(':');
        let (kind, name) = (fields.next().unwrap(), Str::from(fields.next().unwrap_or("")));
        let partitions = fields.next().map_or(0, |count| count.parse().expect("a count"));
        let topic = TopicInfo { name: name.clone(), partitions, ..Default::default() };
        match kind {
            "source" => one.source_topics.push(name),
            "pattern" => one.source_topic_regex.push(name),
            "to" => one.repartition_sink_topics.push(name),
            "from" => one.repartition_source_topics.push(topic),
            "store" => one.state_changelog_topics.push(topic),
            "join" => one.copartition_groups.push(CopartitionGroup {
                source_topics: (0..).take(one.source_topics.len()).collect(),
                repartition_source_topics: (0..).take(one.repartition_source_topics.len()).collect(),
                ..Default::default()
            }),
            other => panic!("no part {other}"),
        }
    }
    one
}

pub fn task_names(list: &[response::TaskIds]) -> Vec<String> {
    list.iter()
        .flat_map(|one| one.partitions.iter().map(|task| format!("{}_{task}", one.subtopology_id)))
        .collect()
}

fn refusal(code: i16, message: &Option<Str>) -> String {
    format!("{} ({})", ErrorCode::from(code).name(), message.as_deref().unwrap_or(""))
}

pub fn reply(StreamsHeartbeatReply { response, topics_to_create }: &StreamsHeartbeatReply) -> String {
    if response.error_code != 0 {
        return refusal(response.error_code, &response.error_message);
    }
    let mut text = format!("epoch={}", response.member_epoch);
    if let (Some(active), Some(standby)) = (&response.active_tasks, &response.standby_tasks) {
        text +=
            &format!(" active={} standby={}", task_names(active).join(","), task_names(standby).join(","));
    }
    text.extend(
        topics_to_create.iter().map(|topic| format!(" create={}:{}", topic.name, topic.num_partitions)),
    );
    text.extend(
        response
            .status
            .iter()
            .flatten()
            .map(|one| format!(" status {} ({})", one.status_code, one.status_detail)),
    );
    if let Some(endpoints) = &response.partitions_by_user_endpoint {
        text += &format!(" endpoints={}", response.endpoint_information_epoch);
        for endpoint in endpoints {
            text += &format!(" {}:", endpoint.user_endpoint.host);
            text.extend(
                endpoint.active_partitions.iter().map(|one| format!("{}{:?}", one.topic, one.partitions)),
            );
        }
    }
    text
}

pub fn description(group: &DescribedGroup) -> String {
    if group.error_code != 0 {
        return refusal(group.error_code, &group.error_message);
    }
    let active = |assignment: &described::Assignment| -> String {
        assignment
            .active_tasks
            .iter()
            .map(|one| format!("{}{:?}", one.subtopology_id, one.partitions))
            .collect()
    };
    let mut text =
        format!("{} epoch={} target={}", group.group_state, group.group_epoch, group.assignment_epoch);
    for member in &group.members {
        let (now, target) = (active(&member.assignment), active(&member.target_assignment));
        text +=
            &format!(" | {} epoch={} active={now} target={target}", member.member_id, member.member_epoch);
    }
    text
}

/// Formats a short label for a streams group record. Returns `None` for any other record.
pub fn record(key: &GroupKey, has_value: bool) -> Option<String> {
    let subject = match key {
        GroupKey::StreamsGroupMetadata(_) => "group epoch".to_owned(),
        GroupKey::StreamsGroupTopology(_) => "topology".to_owned(),
        GroupKey::StreamsGroupTargetAssignmentMetadata(_) => "target epoch".to_owned(),
        GroupKey::StreamsGroupMemberMetadata(key) => format!("member {}", key.member_id),
        GroupKey::StreamsGroupTargetAssignmentMember(key) => format!("target of {}", key.member_id),
        GroupKey::StreamsGroupCurrentMemberAssignment(key) => format!("tasks of {}", key.member_id),
        _ => return None,
    };
    Some(if has_value { subject } else { format!("tombstone {subject}") })
}

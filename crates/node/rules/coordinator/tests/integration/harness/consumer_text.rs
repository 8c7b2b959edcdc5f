//! Parses the commands of consumer groups, and prints their replies and records. `foo/0+foo/1` is a set of partitions.

use bytes::Bytes;
use coordinator::runtime::Topics;
use protocol::data::*;
use protocol::messages::*;
use protocol::records::group::{GroupKey, GroupValue};
use protocol::{ErrorCode, Str};
use types::Uuid;

use crate::harness::{embed, extract, topics};
use crate::scenario::Words;

fn partitions(text: &str) -> impl Iterator<Item = (Str, Vec<i32>)> {
    let pairs = text.split('+').filter_map(|word| word.split_once('/'));
    pairs.map(|(topic, index)| (Str::from(topic), vec![index.parse().expect("a partition")]))
}

/// Builds a heartbeat from a scenario command. For epoch 0, fills in the fields that a join requires.
pub fn heartbeat(words: &Words, group_id: Str, member_id: Str) -> ConsumerGroupHeartbeatRequest {
    let member_epoch = words.number("epoch", 0);
    let owned = |text| {
        let topic = |(name, partitions): (Str, _)| consumer_group_heartbeat_request::TopicPartitions {
            topic_id: topics().id(&name).expect("a topic"),
            partitions,
        };
        partitions(text).map(topic).collect()
    };
    ConsumerGroupHeartbeatRequest {
        group_id,
        member_id,
        member_epoch,
        instance_id: words.get("instance").map(Str::from),
        rack_id: None,
        rebalance_timeout_ms: words.number("rebalance", if member_epoch == 0 { 30_000 } else { -1 }),
        subscribed_topic_names: words
            .get("topics")
            .map(|_| words.list("topics").into_iter().map(Str::from).collect()),
        subscribed_topic_regex: words.get("regex").map(Str::from),
        server_assignor: words.get("assignor").map(Str::from),
        topic_partitions: words.get("owned").or((member_epoch == 0).then_some("")).map(owned),
    }
}

/// The subscription of a classic member. `foo+bar+foo/0` names two topics and one partition that the member owns.
pub fn subscription(text: &str) -> Bytes {
    let owned = partitions(text)
        .map(|(topic, partitions)| consumer_protocol_subscription::TopicPartition { topic, partitions });
    let topics = text.split('+').filter(|word| !word.contains('/')).map(Str::from).collect();
    embed(&ConsumerProtocolSubscription { topics, owned_partitions: owned.collect(), ..Default::default() })
}

/// The assignment of a classic member. Text that names no partitions is used as it is.
pub fn assignment(text: &str) -> Bytes {
    if !text.contains('/') {
        return Bytes::copy_from_slice(text.as_bytes());
    }
    let assigned = partitions(text)
        .map(|(topic, partitions)| consumer_protocol_assignment::TopicPartition { topic, partitions });
    embed(&ConsumerProtocolAssignment { assigned_partitions: assigned.collect(), user_data: None })
}

pub fn assignment_text(bytes: &[u8]) -> Option<String> {
    let assignment: ConsumerProtocolAssignment = extract(bytes)?;
    Some(listed(
        assignment
            .assigned_partitions
            .iter()
            .map(|t| (topics().id(&t.topic).unwrap_or_default(), &t.partitions)),
    ))
}

fn listed<'a>(by_topic: impl Iterator<Item = (Uuid, &'a Vec<i32>)>) -> String {
    let words = by_topic.flat_map(|(id, indexes)| {
        let name = topics().name(id).unwrap_or(Str::from("recreated"));
        indexes.iter().map(move |index| format!("{name}/{index}"))
    });
    format!("[{}]", words.collect::<Vec<_>>().join("+"))
}

fn refusal(code: i16, message: &Option<Str>) -> String {
    format!("{} {}", ErrorCode::from(code).name(), message.as_deref().unwrap_or_default())
        .trim_end()
        .to_owned()
}

pub fn heartbeat_text(r: &ConsumerGroupHeartbeatResponse) -> String {
    match &r.assignment {
        _ if r.error_code != 0 => format!("beat {}", refusal(r.error_code, &r.error_message)),
        None => format!("beat epoch={}", r.member_epoch),
        Some(given) => {
            let given = listed(given.topic_partitions.iter().map(|t| (t.topic_id, &t.partitions)));
            format!("beat epoch={} {given}", r.member_epoch)
        }
    }
}

pub fn describe_text(g: &consumer_group_describe_response::DescribedGroup) -> String {
    if g.error_code != 0 {
        return refusal(g.error_code, &g.error_message);
    }
    let members = g.members.iter().map(|m| {
        let [held, target] = [&m.assignment, &m.target_assignment]
            .map(|one| listed(one.topic_partitions.iter().map(|t| (t.topic_id, &t.partitions))));
        format!(" {}@{}:{held}->{target}", m.member_id, m.member_epoch)
    });
    let members: String = members.collect();
    format!(
        "{} epoch={} target={} {}{members}",
        g.group_state, g.group_epoch, g.assignment_epoch, g.assignor_name
    )
}

/// Formats a consumer group record as text. Returns `None` for any other record.
pub fn record(key: &GroupKey, value: Option<&GroupValue>) -> Option<String> {
    let key = match key {
        GroupKey::ConsumerGroupMetadata(_) => "epoch".to_owned(),
        GroupKey::ConsumerGroupPartitionMetadata(_) => "topics".to_owned(),
        GroupKey::ConsumerGroupTargetAssignmentMetadata(_) => "target-epoch".to_owned(),
        GroupKey::ConsumerGroupMemberMetadata(k) => format!("member {}", k.member_id),
        GroupKey::ConsumerGroupTargetAssignmentMember(k) => format!("target {}", k.member_id),
        GroupKey::ConsumerGroupCurrentMemberAssignment(k) => format!("current {}", k.member_id),
        GroupKey::ConsumerGroupRegularExpression(k) => format!("matches {}", k.regular_expression),
        _ => return None,
    };
    let value = match value {
        Some(GroupValue::ConsumerGroupMetadata(v)) => v.epoch.to_string(),
        Some(GroupValue::ConsumerGroupTargetAssignmentMetadata(v)) => v.assignment_epoch.to_string(),
        Some(GroupValue::ConsumerGroupMemberMetadata(v)) => format!("{:?}", v.subscribed_topic_names),
        Some(GroupValue::ConsumerGroupRegularExpression(v)) => format!("{:?}", v.topics),
        Some(GroupValue::ConsumerGroupTargetAssignmentMember(v)) => {
            listed(v.topic_partitions.iter().map(|t| (t.topic_id, &t.partitions)))
        }
        Some(GroupValue::ConsumerGroupCurrentMemberAssignment(v)) => {
            let [assigned, revoking] = [&v.assigned_partitions, &v.partitions_pending_revocation]
                .map(|one| listed(one.iter().map(|t| (t.topic_id, &t.partitions))));
            format!("epoch={} state={} {assigned} revoking={revoking}", v.member_epoch, v.state)
        }
        _ => return Some(format!("tombstone {key}")),
    };
    Some(format!("{key} {value}"))
}

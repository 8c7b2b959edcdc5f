//! Assigns partitions to the members of a group, and encodes the subscriptions and assignments that members exchange
//! (KIP-429). The same members and topics get the same assignment as from Kafka's Java client.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use protocol::data::consumer_protocol_assignment::TopicPartition as AssignedTopic;
use protocol::data::consumer_protocol_subscription::TopicPartition as OwnedTopic;
use protocol::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::{Message, Reader, Str};
use types::TopicPartition;

use super::sticky;
use crate::Error;

/// How the leader of a group assigns partitions.
///
/// ```
/// # use barnabas_client::*;
/// let config = ConsumerConfig { assignors: vec![Assignor::CooperativeSticky], ..Default::default() };
/// assert!(config.is_cooperative());
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Each member gets consecutive partitions of each topic.
    Range,
    /// The partitions of all topics are given to the members in turn, one at a time.
    RoundRobin,
    /// Members keep their partitions as long as the assignment stays balanced. A partition is revoked from its old
    /// owner before it is assigned to a new one.
    CooperativeSticky,
}

/// A member as the leader of its group sees it.
///
/// ```
/// # use barnabas_client::{raw::*, *};
/// let topics = vec!["orders".to_owned()];
/// let member = Member { id: "a".into(), instance_id: None, topics, owned: Vec::new(), generation: -1 };
/// let assignments = Assignor::Range.assign(vec![member], &[("orders".to_owned(), 3)].into());
/// assert_eq!(assignments[&Str::from("a")].len(), 3);
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The id that the coordinator gave to the member.
    pub id: Str,
    /// The `group.instance.id` of a static member.
    pub instance_id: Option<Str>,
    /// The topics that the member subscribes to.
    pub topics: Vec<String>,
    /// The partitions that the member still had when it joined.
    pub owned: Vec<TopicPartition>,
    /// The generation in which the member got the partitions in `owned`, or -1.
    pub generation: i32,
}

/// Partitions of members, by member id.
///
/// ```
/// # use barnabas_client::{raw::*, *};
/// fn largest_share(assignments: &Assignments) -> Option<usize> {
///     assignments.values().map(Vec::len).max()
/// }
/// ```
pub type Assignments = BTreeMap<Str, Vec<TopicPartition>>;

const ALL: [Assignor; 3] = [Assignor::Range, Assignor::RoundRobin, Assignor::CooperativeSticky];

impl Assignor {
    /// The name under which members offer this assignor to their group, such as `range`.
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Range => "range",
            Assignor::RoundRobin => "roundrobin",
            Assignor::CooperativeSticky => "cooperative-sticky",
        }
    }

    /// The assignor with this `name`, if this client has it.
    pub fn named(name: &str) -> Option<Assignor> {
        ALL.into_iter().find(|assignor| assignor.name() == name)
    }

    /// Whether members keep their partitions while rejoining during a rebalance.
    pub fn is_cooperative(self) -> bool {
        self == Assignor::CooperativeSticky
    }

    /// Assigns the partitions of the topics to the members. `counts` holds the number of partitions of each existing
    /// topic.
    pub fn assign(self, mut members: Vec<Member>, counts: &BTreeMap<String, i32>) -> Assignments {
        members.sort_by(|a, b| order(a).cmp(&order(b)));
        let mut assignments: Assignments =
            members.iter().map(|member| (member.id.clone(), Vec::new())).collect();
        match self {
            Assignor::Range => range(&members, counts, &mut assignments),
            Assignor::RoundRobin => round_robin(&members, counts, &mut assignments),
            Assignor::CooperativeSticky => return sticky::assign(&members, counts),
        }
        assignments
    }
}

/// Sort key: static members first, by instance id; then the others, by member id.
fn order(member: &Member) -> (bool, &str) {
    match &member.instance_id {
        Some(instance) => (false, instance.as_str()),
        None => (true, member.id.as_str()),
    }
}

fn range(members: &[Member], counts: &BTreeMap<String, i32>, assignments: &mut Assignments) {
    for (topic, count) in counts {
        let readers: Vec<&Member> = members.iter().filter(|member| member.topics.contains(topic)).collect();
        let Some(each) = count.checked_div(readers.len() as i32) else { continue };
        let more = count % readers.len() as i32;
        let name: Arc<str> = topic.as_str().into();
        let mut next = 0;
        for (index, member) in readers.iter().enumerate() {
            let end = next + each + i32::from((index as i32) < more);
            if let Some(partitions) = assignments.get_mut(&member.id) {
                let parts = next..end;
                partitions
                    .extend(parts.map(|partition| TopicPartition { topic: Arc::clone(&name), partition }));
            }
            next = end;
        }
    }
}

fn round_robin(members: &[Member], counts: &BTreeMap<String, i32>, assignments: &mut Assignments) {
    let mut turn = 0;
    for (topic, count) in counts {
        if !members.iter().any(|member| member.topics.contains(topic)) {
            continue;
        }
        let name: Arc<str> = topic.as_str().into();
        for partition in 0..*count {
            let mut ring = (turn..turn + members.len()).map(|at| at % members.len());
            let reads = |at: &usize| members.get(*at).is_some_and(|member| member.topics.contains(topic));
            let Some(at) = ring.find(reads) else { continue };
            turn = at + 1;
            if let Some(partitions) = members.get(at).and_then(|member| assignments.get_mut(&member.id)) {
                partitions.push(TopicPartition { topic: Arc::clone(&name), partition });
            }
        }
    }
}

/// The version used to encode subscriptions and assignments. In this version, a subscription includes the member's
/// rack. It also includes the owned partitions and their generation, which cooperative rebalancing needs.
const SUBSCRIPTION_VERSION: i16 = 3;

/// The subscription that a member sends in JoinGroup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claim {
    pub topics: Vec<String>,
    /// The partitions that the member still has, sorted.
    pub owned: Vec<TopicPartition>,
    /// The generation in which the member got these partitions; -1 for none.
    pub generation: i32,
}

/// Encodes a member's subscription for the JoinGroup request.
pub fn subscription(claim: &Claim, rack: &str, is_cooperative: bool) -> Result<Bytes, Error> {
    let mut topics: Vec<Str> = claim.topics.iter().map(Str::from).collect();
    topics.sort();
    let rack_id = Some(rack).filter(|rack| !rack.is_empty()).map(Str::from);
    let mut message =
        ConsumerProtocolSubscription { topics, generation_id: -1, rack_id, ..Default::default() };
    if is_cooperative {
        message.generation_id = claim.generation;
        // Also store the generation in `user_data`, which is where an older client looks for it when it leads the
        // group.
        message.user_data = Some(Bytes::copy_from_slice(&claim.generation.to_be_bytes()));
        let owned = by_topic(&claim.owned).into_iter();
        message.owned_partitions =
            owned.map(|(topic, partitions)| OwnedTopic { topic: Str::from(topic), partitions }).collect();
    }
    versioned(&message, SUBSCRIPTION_VERSION)
}

pub fn claim(bytes: Bytes) -> Result<Claim, Error> {
    let message: ConsumerProtocolSubscription = parse(bytes)?;
    let user_data =
        message.user_data.as_deref().and_then(|data| data.try_into().ok()).map(i32::from_be_bytes);
    let generation = match message.generation_id {
        ..0 => user_data.unwrap_or(-1),
        generation => generation,
    };
    let owned = message.owned_partitions.into_iter().map(|one| (one.topic, one.partitions));
    let topics = message.topics.iter().map(|topic| topic.to_string()).collect();
    Ok(Claim { topics, owned: topic_partitions(owned), generation })
}

fn by_topic(partitions: &[TopicPartition]) -> BTreeMap<&str, Vec<i32>> {
    let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        by_topic.entry(&partition.topic).or_default().push(partition.partition);
    }
    by_topic
}

/// Flattens per-topic lists of partitions into one sorted list.
fn topic_partitions(topics: impl Iterator<Item = (Str, Vec<i32>)>) -> Vec<TopicPartition> {
    let mut found = Vec::new();
    for (topic, partitions) in topics {
        let name: Arc<str> = topic.as_str().into();
        let partition_of = |partition| TopicPartition { topic: Arc::clone(&name), partition };
        found.extend(partitions.into_iter().map(partition_of));
    }
    found.sort();
    found
}

/// Encodes the partitions of a member for the SyncGroup request.
pub fn assignment(partitions: &[TopicPartition]) -> Result<Bytes, Error> {
    let assigned_partitions = by_topic(partitions)
        .into_iter()
        .map(|(topic, partitions)| AssignedTopic { topic: Str::from(topic), partitions })
        .collect();
    versioned(&ConsumerProtocolAssignment { assigned_partitions, ..Default::default() }, SUBSCRIPTION_VERSION)
}

pub fn assigned(bytes: Bytes) -> Result<Vec<TopicPartition>, Error> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let message: ConsumerProtocolAssignment = parse(bytes)?;
    Ok(topic_partitions(message.assigned_partitions.into_iter().map(|one| (one.topic, one.partitions))))
}

fn versioned<M: Message>(message: &M, version: i16) -> Result<Bytes, Error> {
    let body = message.to_bytes(version)?;
    let mut out = BytesMut::with_capacity(2 + body.len());
    out.put_i16(version);
    out.extend_from_slice(&body);
    Ok(out.freeze())
}

/// Decodes a message that is prefixed with its version. An unknown, newer version is decoded as the latest known
/// version, which works because newer versions only add fields.
fn parse<M: Message>(mut bytes: Bytes) -> Result<M, Error> {
    if bytes.len() < 2 {
        return Err(Error::Malformed("a consumer protocol message without version".to_owned()));
    }
    let version = bytes.split_to(2);
    let version = version.as_ref().try_into().map_or(-1, i16::from_be_bytes);
    Ok(M::decode(&mut Reader::new(bytes), version.min(M::VERSIONS.max))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assigned_to(assignor: Assignor, members: &[(&str, &[&str])], counts: &[(&str, i32)]) -> Vec<String> {
        let members = members.iter().map(|(id, topics)| Member {
            id: Str::from(*id),
            instance_id: None,
            topics: topics.iter().map(|topic| (*topic).to_owned()).collect(),
            owned: Vec::new(),
            generation: -1,
        });
        let counts = counts.iter().map(|(topic, count)| ((*topic).to_owned(), *count)).collect();
        let shown = |(id, partitions): (Str, Vec<TopicPartition>)| {
            let partitions: Vec<String> = partitions.iter().map(|p| p.to_string()).collect();
            format!("{id}: {}", partitions.join(" "))
        };
        assignor.assign(members.collect(), &counts).into_iter().map(shown).collect()
    }

    #[test]
    fn range_assigns_consecutive_partitions() {
        let both: &[(&str, &[&str])] = &[("b", &["t", "u"]), ("a", &["t", "u"])];
        let found = assigned_to(Assignor::Range, both, &[("t", 3), ("u", 1)]);
        assert_eq!(found, ["a: t-0 t-1 u-0", "b: t-2"]);
        let found = assigned_to(Assignor::Range, &[("a", &["t"]), ("b", &["u"])], &[("t", 2), ("u", 2)]);
        assert_eq!(found, ["a: t-0 t-1", "b: u-0 u-1"]);
    }

    #[test]
    fn round_robin_takes_turns() {
        let both: &[(&str, &[&str])] = &[("b", &["t", "u"]), ("a", &["t"])];
        let found = assigned_to(Assignor::RoundRobin, both, &[("t", 3), ("u", 2)]);
        assert_eq!(found, ["a: t-0 t-2", "b: t-1 u-0 u-1"]);
    }

    #[test]
    fn static_members_come_first() {
        let member = |id, instance: Option<&'static str>| Member {
            id: Str::from(id),
            instance_id: instance.map(Str::from),
            topics: vec!["t".to_owned()],
            owned: Vec::new(),
            generation: -1,
        };
        let members = vec![member("a", None), member("z", Some("i"))];
        let assignments = Assignor::Range.assign(members, &BTreeMap::from([("t".to_owned(), 1)]));
        assert_eq!(assignments.get("z").unwrap().len(), 1);
    }

    #[test]
    fn messages_have_the_bytes_of_java() {
        let topics = vec!["t".to_owned()];
        let partitions = vec![TopicPartition { topic: "t".into(), partition: 4 }];
        let eager = Claim { topics: topics.clone(), owned: partitions.clone(), generation: 7 };
        let bytes = subscription(&eager, "", false).unwrap();
        // The expected fields, in order: version, one topic, null user data, no owned partitions, generation, null
        // rack.
        let expected = b"\0\x03\0\0\0\x01\0\x01t\xff\xff\xff\xff\0\0\0\0\xff\xff\xff\xff\xff\xff";
        assert_eq!(&bytes[..], expected);
        assert_eq!(claim(bytes).unwrap(), Claim { topics, owned: Vec::new(), generation: -1 });
        let bytes = subscription(&eager, "", true).unwrap();
        let expected = b"\0\x03\0\0\0\x01\0\x01t\0\0\0\x04\0\0\0\x07\
                         \0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x04\0\0\0\x07\xff\xff";
        assert_eq!(&bytes[..], expected);
        assert_eq!(claim(bytes).unwrap(), eager);
        let bytes = assignment(&partitions).unwrap();
        assert_eq!(&bytes[..], b"\0\x03\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x04\xff\xff\xff\xff");
        assert_eq!(assigned(bytes).unwrap(), partitions);
        assert!(assigned(Bytes::new()).unwrap().is_empty());
    }
}

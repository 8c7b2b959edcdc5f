//! The bytes that the members of a classic group exchange: the consumer protocol's subscription and assignment, with
//! the user data of Kafka Streams in version 11, which Kafka has used since 3.2.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, BufMut, Bytes};
use protocol::Str;
use protocol::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::data::{consumer_protocol_assignment, consumer_protocol_subscription};
use protocol::{Message, Reader};
use types::TopicPartition;

use super::handover::{Host, Hosts};
use crate::{Error, TaskId};

/// The version of the user data.
pub const VERSION: i32 = 11;
const CONSUMER_PROTOCOL_VERSION: i16 = 3;
/// The offset sum of a task that is active and running.
pub const RUNNING: i64 = -2;

/// The codes with which members and the leader report that the application cannot go on.
pub mod code {
    /// No error.
    pub const NONE: i32 = 0;
    /// A source topic does not exist.
    pub const MISSING_SOURCE_TOPICS: i32 = 1;
    /// The leader could not assign the tasks.
    pub const ASSIGNMENT_ERROR: i32 = 3;
    /// An instance asks all instances to stop.
    pub const SHUTDOWN_REQUESTED: i32 = 4;
}

/// What a member sends in JoinGroup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    /// The topics that the member reads.
    pub topics: Vec<String>,
    /// The partitions that the member still has.
    pub owned: BTreeSet<TopicPartition>,
    /// The generation in which it got them, or -1.
    pub generation: i32,
    /// `client.rack`.
    pub rack: Option<String>,
    /// Whether the user data has a later version. All fields below are then empty.
    pub is_from_the_future: bool,
    /// The id of the member's instance.
    pub process_id: (i64, i64),
    /// `application.server`.
    pub host: Option<Host>,
    /// For each task of which the instance has state, the sum of its changelog offsets, or `RUNNING`.
    pub offset_sums: BTreeMap<TaskId, i64>,
    /// Differs from the last join, so that the broker begins a rebalance.
    pub unique: u8,
    /// One of `code`.
    pub error_code: i32,
    /// The values of `client.tag.*`.
    pub tags: BTreeMap<String, String>,
}

/// What a member gets from SyncGroup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberAssignment {
    /// Each active task with its input partitions, sorted.
    pub active: BTreeMap<TaskId, Vec<TopicPartition>>,
    /// Each standby task with its input partitions.
    pub standby: BTreeMap<TaskId, Vec<TopicPartition>>,
    /// The partitions of all instances.
    pub hosts: Hosts,
    /// One of `code`.
    pub error_code: i32,
    /// When this member must begin the next rebalance, in milliseconds since 1970.
    pub next_rebalance_ms: Option<i64>,
}

impl Subscription {
    /// The metadata of the protocol `stream` in JoinGroup.
    pub fn encode(&self) -> Result<Bytes, Error> {
        let mut out = Out::default();
        out.ints(&[VERSION, VERSION]);
        out.0.put_i64(self.process_id.0);
        out.0.put_i64(self.process_id.1);
        out.bytes(&self.host.as_ref().map(Host::to_string).unwrap_or_default());
        out.list(&self.offset_sums, |out, (task, sum)| {
            out.ints(&[task.subtopology, task.partition]);
            out.0.put_i64(*sum);
            out.0.put_i16(-1);
        });
        out.0.put_u8(self.unique);
        out.ints(&[self.error_code]);
        out.list(&self.tags, |out, (key, value)| [key, value].into_iter().for_each(|text| out.bytes(text)));
        let owned =
            |(topic, partitions)| consumer_protocol_subscription::TopicPartition { topic, partitions };
        versioned(&ConsumerProtocolSubscription {
            topics: self.topics.iter().map(Str::from).collect(),
            user_data: Some(out.0.into()),
            owned_partitions: by_topic(&self.owned).map(owned).collect(),
            generation_id: self.generation,
            rack_id: self.rack.as_ref().map(Str::from),
        })
    }

    /// `None` if the bytes are malformed or of a version before 11.
    pub fn decode(bytes: Bytes) -> Option<Subscription> {
        let message: ConsumerProtocolSubscription = unversioned(bytes)?;
        let mut subscription = Subscription {
            topics: message.topics.iter().map(ToString::to_string).collect(),
            owned: flatten(message.owned_partitions.iter().map(|one| (&one.topic, &one.partitions)))
                .collect(),
            generation: message.generation_id,
            rack: message.rack_id.map(|rack| rack.to_string()),
            ..Default::default()
        };
        let mut data = In(message.user_data.as_deref()?);
        let (version, _latest) = (data.int().filter(|version| *version >= VERSION)?, data.int()?);
        if version > VERSION {
            return Some(Subscription { is_from_the_future: true, ..subscription });
        }
        subscription.process_id = (data.long()?, data.long()?);
        subscription.host = Host::parse(&data.bytes()?);
        subscription.offset_sums = data.list(|data| {
            let row = (TaskId { subtopology: data.int()?, partition: data.int()? }, data.long()?);
            let name_size = data.0.try_get_i16().ok()?;
            data.text(name_size.max(0).unsigned_abs().into()).map(|_| row)
        })?;
        subscription.unique = data.0.try_get_u8().ok()?;
        subscription.error_code = data.int()?;
        subscription.tags = data.list(|data| Some((data.bytes()?, data.bytes()?)))?;
        Some(subscription)
    }
}

impl MemberAssignment {
    /// The member's assignment in SyncGroup.
    pub fn encode(&self) -> Result<Bytes, Error> {
        // A member pairs its partitions, sorted by topic and number, with the list of active tasks.
        let tasks: BTreeMap<&TopicPartition, TaskId> = self
            .active
            .iter()
            .flat_map(|(task, all)| all.iter().map(|partition| (partition, *task)))
            .collect();
        let mut out = Out::default();
        out.ints(&[VERSION, VERSION]);
        out.list(tasks.values(), |out, task| out.ints(&[task.subtopology, task.partition, 0]));
        out.list(&self.standby, |out, (task, partitions)| {
            out.ints(&[task.subtopology, task.partition, 0]);
            out.list(partitions, |out, one| {
                out.utf(&one.topic);
                out.ints(&[one.partition]);
            });
        });
        encode_hosts(&self.hosts, &mut out);
        out.ints(&[self.error_code]);
        out.0.put_i64(self.next_rebalance_ms.unwrap_or(i64::MAX));
        let assigned =
            |(topic, partitions)| consumer_protocol_assignment::TopicPartition { topic, partitions };
        let assigned_partitions = by_topic(tasks.into_keys()).map(assigned).collect();
        versioned(&ConsumerProtocolAssignment { assigned_partitions, user_data: Some(out.0.into()) })
    }

    /// `None` if the bytes are malformed or of another version than 11.
    pub fn decode(bytes: Bytes) -> Option<MemberAssignment> {
        let message: ConsumerProtocolAssignment = unversioned(bytes)?;
        let partitions: BTreeSet<TopicPartition> =
            flatten(message.assigned_partitions.iter().map(|one| (&one.topic, &one.partitions))).collect();
        let mut data = In(message.user_data.as_deref()?);
        let (_version, _common) = (data.int().filter(|version| *version == VERSION)?, data.int()?);
        let tasks = data.list(In::task).filter(|tasks: &Vec<TaskId>| tasks.len() == partitions.len())?;
        let mut active: BTreeMap<TaskId, Vec<TopicPartition>> = BTreeMap::new();
        tasks
            .into_iter()
            .zip(partitions)
            .for_each(|(task, partition)| active.entry(task).or_default().push(partition));
        let partition =
            |data: &mut In| Some(TopicPartition { topic: data.utf()?.into(), partition: data.int()? });
        let standby = data.list(|data| Some((data.task()?, data.list(partition)?)))?;
        let (hosts, error_code) = (decode_hosts(&mut data)?, data.int()?);
        let next_rebalance_ms = Some(data.long()?).filter(|time| *time != i64::MAX);
        Some(MemberAssignment { active, standby, hosts, error_code, next_rebalance_ms })
    }
}

fn encode_hosts(hosts: &Hosts, out: &mut Out) {
    let all = hosts.active.values().chain(hosts.standby.values()).flatten();
    let topics: BTreeSet<&str> = all.map(|partition| &*partition.topic).collect();
    let numbers: BTreeMap<&str, i32> = topics.into_iter().zip(0..).collect();
    out.list(&numbers, |out, (topic, number)| {
        out.ints(&[*number]);
        out.utf(topic);
    });
    for of_role in [&hosts.active, &hosts.standby] {
        out.list(of_role, |out, (host, partitions)| {
            out.utf(&host.host);
            out.ints(&[host.port.into()]);
            out.list(partitions, |out, one| out.ints(&[numbers[&*one.topic], one.partition]));
        });
    }
}

fn decode_hosts(data: &mut In) -> Option<Hosts> {
    let topics: BTreeMap<i32, std::sync::Arc<str>> =
        data.list(|data| Some((data.int()?, data.utf()?.into())))?;
    let partition = |data: &mut In| {
        Some(TopicPartition { topic: topics.get(&data.int()?)?.clone(), partition: data.int()? })
    };
    let host = |data: &mut In| {
        let host = Host { host: data.utf()?, port: data.int()?.try_into().ok()? };
        Some((host, data.list(partition)?))
    };
    Some(Hosts { active: data.list(host)?, standby: data.list(host)? })
}

fn by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
) -> impl Iterator<Item = (Str, Vec<i32>)> {
    let mut topics: BTreeMap<Str, Vec<i32>> = BTreeMap::new();
    partitions
        .into_iter()
        .for_each(|one| topics.entry(Str::from(&*one.topic)).or_default().push(one.partition));
    topics.into_iter()
}

fn flatten<'a>(
    topics: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>,
) -> impl Iterator<Item = TopicPartition> {
    topics.flat_map(|(topic, partitions)| {
        let topic: std::sync::Arc<str> = topic.as_str().into();
        partitions.iter().map(move |&partition| TopicPartition { topic: topic.clone(), partition })
    })
}

fn versioned(message: &impl Message) -> Result<Bytes, Error> {
    let body = message.to_bytes(CONSUMER_PROTOCOL_VERSION)?;
    Ok([&CONSUMER_PROTOCOL_VERSION.to_be_bytes()[..], &body].concat().into())
}

/// Later versions of the consumer protocol only add fields.
fn unversioned<M: Message>(mut bytes: Bytes) -> Option<M> {
    let version = bytes.try_get_i16().ok()?;
    M::decode(&mut Reader::new(bytes), version.min(M::VERSIONS.max)).ok()
}

#[derive(Default)]
struct Out(Vec<u8>);

impl Out {
    fn ints(&mut self, numbers: &[i32]) {
        numbers.iter().for_each(|number| self.0.put_i32(*number));
    }

    fn bytes(&mut self, text: &str) {
        self.0.put_u32(text.len() as u32);
        self.0.put_slice(text.as_bytes());
    }

    /// Topic and host names are ASCII, for which Java's modified UTF-8 is the same as UTF-8.
    fn utf(&mut self, text: &str) {
        self.0.put_u16(text.len() as u16);
        self.0.put_slice(text.as_bytes());
    }

    fn list<I: IntoIterator<IntoIter: ExactSizeIterator>>(
        &mut self,
        items: I,
        put: impl Fn(&mut Out, I::Item),
    ) {
        let items = items.into_iter();
        self.0.put_u32(items.len() as u32);
        items.for_each(|item| put(self, item));
    }
}

struct In<'a>(&'a [u8]);

impl In<'_> {
    fn int(&mut self) -> Option<i32> {
        self.0.try_get_i32().ok()
    }

    fn long(&mut self) -> Option<i64> {
        self.0.try_get_i64().ok()
    }

    fn text(&mut self, size: usize) -> Option<String> {
        self.0.split_off(..size).map(|bytes| String::from_utf8_lossy(bytes).into_owned())
    }

    fn bytes(&mut self) -> Option<String> {
        let size = self.int()?.try_into().ok()?;
        self.text(size)
    }

    fn utf(&mut self) -> Option<String> {
        let size = self.0.try_get_u16().ok()?;
        self.text(size.into())
    }

    /// Named topologies are an internal feature of Kafka's library, so a task with a name is refused.
    fn task(&mut self) -> Option<TaskId> {
        let task = TaskId { subtopology: self.int()?, partition: self.int()? };
        (self.int()? == 0).then_some(task)
    }

    /// Every item takes at least one byte, so a false count ends with the data.
    fn list<T, C: FromIterator<T>>(&mut self, item: impl Fn(&mut Self) -> Option<T>) -> Option<C> {
        (0..self.int()?).map(|_| item(self)).collect()
    }
}

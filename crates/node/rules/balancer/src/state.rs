//! The balancer's state: what operators have asked for, and which moves are the balancer's own. It is stored as the
//! dynamic configs of a pseudo-broker. Values that cannot be parsed are ignored.
//! Only this module knows the encoding: others read with `State` and write with `Change`.

mod change;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Bound;
use std::str::FromStr;

use protocol::extensions::pseudo_brokers::{self, RESOURCE_TYPE};
use protocol::messages::DescribeConfigsRequest;
use protocol::records::metadata::ConfigRecord;
use types::{TopicIdPartition, Uuid};

pub use change::{Change, ClientChange, alter_request};
pub use protocol::extensions::pseudo_brokers::BALANCER as RESOURCE;

use crate::{Mobility, Reason, Role};

/// The key of one value of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Key {
    /// An `Intent`. Deleting it cancels the job.
    Broker(i32),
    /// A `Trigger`, until the cluster is balanced. Deleting it cancels the job.
    Balance,
    /// The number of replicas that a topic is to get. Deleting it cancels the job.
    ReplicationFactor(Uuid),
    /// Present, as `true`, for a topic whose replicas were placed by hand.
    Pinned(Uuid),

    // Only the controller writes the following keys.
    /// Present if Barnabas has created the cluster, in a release with a balancer.
    NewCluster,
    /// The ids of the brokers that the balancer knows. Any other broker has just joined.
    Members,
    /// Present while the safe defaults for replicas are in force.
    SafeDefaults,
    /// Present while the cluster's stored `min.insync.replicas` is only there because KIP-966 requires a value.
    MinimumUnset,
    /// Present for a topic that has fewer replicas than the default, only because there were too few brokers.
    Growing(Uuid),
    /// An `OwnMove`.
    Move(TopicIdPartition),
    /// The id of the log directory to which this broker is to move its replica.
    DirectoryMove(TopicIdPartition, i32),
    /// A number, while the controller wants the brokers to report their sizes.
    Survey,
    /// The bytes per second at which a broker may now copy for the balancer, in addition to the partitions' inflow.
    Rate,
    /// A `Progress`.
    Progress,
    /// Why the balancer starts no move although it has work.
    Waiting,
    /// A `Handover`.
    Handover(TopicIdPartition),
    /// The evidence, while most other brokers cannot reach this one.
    Unreachable(i32),

    // DescribeConfigs adds the following keys, which are not stored.
    /// The `Mode` in force.
    Mode,
    /// `barnabas.balancer.disk.max.percent`
    DiskPercentMax,
    /// `barnabas.balancer.bytes.per.second`
    RateMax,
}

/// What has started a job to balance. The balancer withdraws an automatic job when it is turned off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trigger {
    Requested,
    Automatic,
}

impl Trigger {
    fn name(self) -> &'static str {
        match self {
            Trigger::Requested => "requested",
            Trigger::Automatic => "automatic",
        }
    }
}

const PLAIN_KEYS: [(Key, &str); 12] = [
    (Key::Balance, "balance"),
    (Key::NewCluster, "new.cluster"),
    (Key::Members, "members"),
    (Key::SafeDefaults, "safe.defaults"),
    (Key::MinimumUnset, "minimum.unset"),
    (Key::Survey, "survey"),
    (Key::Rate, "rate"),
    (Key::Progress, "progress"),
    (Key::Waiting, "waiting"),
    (Key::Mode, "mode"),
    (Key::DiskPercentMax, "disk.max.percent"),
    (Key::RateMax, "bytes.per.second"),
];

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::Broker(id) => write!(f, "broker.{id}"),
            Key::ReplicationFactor(topic) => write!(f, "replicas.{topic}"),
            Key::Pinned(topic) => write!(f, "pinned.{topic}"),
            Key::Growing(topic) => write!(f, "growing.{topic}"),
            Key::Move(id) => write!(f, "move.{}.{}", id.topic_id, id.partition),
            Key::Handover(id) => write!(f, "handover.{}.{}", id.topic_id, id.partition),
            Key::Unreachable(id) => write!(f, "unreachable.{id}"),
            Key::DirectoryMove(id, broker) => {
                write!(f, "directory.{}.{}.{broker}", id.topic_id, id.partition)
            }
            plain => {
                f.write_str(PLAIN_KEYS.iter().find(|(key, _)| key == plain).map_or("", |(_, name)| name))
            }
        }
    }
}

impl Key {
    /// The key that a record changes, if the record belongs to the state.
    pub fn of_record(record: &ConfigRecord) -> Option<Key> {
        if record.resource_type != RESOURCE_TYPE || record.resource_name != RESOURCE {
            return None;
        }
        Key::parse(&record.name)
    }

    /// Accepts only the spelling that `Display` writes, so that each key has one name.
    pub fn parse(name: &str) -> Option<Key> {
        let partition = |topic: &str, index: &str| {
            Some(TopicIdPartition { topic_id: topic.parse().ok()?, partition: index.parse().ok()? })
        };
        let key = match name.splitn(5, '.').collect::<Vec<_>>()[..] {
            ["broker", id] => Key::Broker(id.parse().ok()?),
            ["replicas", topic] => Key::ReplicationFactor(topic.parse().ok()?),
            ["pinned", topic] => Key::Pinned(topic.parse().ok()?),
            ["growing", topic] => Key::Growing(topic.parse().ok()?),
            ["handover", topic, index] => Key::Handover(partition(topic, index)?),
            ["unreachable", id] => Key::Unreachable(id.parse().ok()?),
            ["move", topic, index] => Key::Move(partition(topic, index)?),
            ["directory", topic, index, broker] => {
                Key::DirectoryMove(partition(topic, index)?, broker.parse().ok()?)
            }
            _ => PLAIN_KEYS.iter().find(|(_, plain)| *plain == name)?.0,
        };
        (key.to_string() == name).then_some(key)
    }
}

/// `barnabas.balancer.mode`: when replicas move without a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Off,
    /// When a broker joins.
    Scaling,
    /// Also whenever the cluster is uneven.
    Continuous,
}

impl Mode {
    pub fn name(self) -> &'static str {
        match self {
            Mode::Off => "off",
            Mode::Scaling => "scaling",
            Mode::Continuous => "continuous",
        }
    }

    pub fn parse(name: &str) -> Option<Mode> {
        [Mode::Off, Mode::Scaling, Mode::Continuous].into_iter().find(|mode| mode.name() == name)
    }
}

/// The ids of log directories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Directories<'a>(&'a str);

impl Directories<'_> {
    pub fn ids(self) -> Vec<Uuid> {
        parse_list(self.0).unwrap_or_default()
    }
}

/// What an operator wants of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent<'a> {
    /// Balance the cluster once this broker runs, in any mode. The broker need not be registered yet.
    Joining,
    /// Move all its replicas away.
    Draining,
    /// Written by the controller when the broker is drained and no longer votes in a dynamic quorum. It is unregistered
    /// when it stops, and gets no replicas if it returns with one of these log directories.
    Removed(Directories<'a>),
    /// Lead nothing that another replica can lead.
    Maintenance,
    /// Maintenance that ends when the broker registers with another epoch. Clients write `restart`, without an epoch.
    Restart(Option<i64>),
}

impl Intent<'_> {
    pub fn is_maintenance(self) -> bool {
        matches!(self, Intent::Maintenance | Intent::Restart(_))
    }

    pub fn is_leaving(self) -> bool {
        matches!(self, Intent::Draining | Intent::Removed(_))
    }

    pub fn parse(text: &str) -> Option<Intent<'_>> {
        Some(match text.split_once(' ') {
            Some(("removed", directories)) => {
                parse_list::<Uuid>(directories)?;
                Intent::Removed(Directories(directories))
            }
            Some(("restart", epoch)) => Intent::Restart(Some(epoch.parse().ok()?)),
            None if text == "joining" => Intent::Joining,
            None if text == "draining" => Intent::Draining,
            None if text == "maintenance" => Intent::Maintenance,
            None if text == "restart" => Intent::Restart(None),
            _ => return None,
        })
    }
}

impl fmt::Display for Intent<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Intent::Joining => f.write_str("joining"),
            Intent::Draining => f.write_str("draining"),
            Intent::Removed(Directories(directories)) => write!(f, "removed {directories}"),
            Intent::Maintenance => f.write_str("maintenance"),
            Intent::Restart(None) => f.write_str("restart"),
            Intent::Restart(Some(epoch)) => write!(f, "restart {epoch}"),
        }
    }
}

/// A reassignment that the balancer has started. It is no longer the balancer's if its target has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnMove {
    pub reason: Reason,
    /// The size of the partition when the move was planned.
    pub bytes: u64,
    pub to: Vec<i32>,
}

impl OwnMove {
    pub fn parse(text: &str) -> Option<OwnMove> {
        let [reason, bytes, to] = text.splitn(3, ' ').collect::<Vec<_>>()[..] else { return None };
        let reason = Reason::ALL.into_iter().find(|one| one.name() == reason)?;
        Some(OwnMove { reason, bytes: bytes.parse().ok()?, to: parse_list(to)? })
    }
}

impl fmt::Display for OwnMove {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.reason.name(), self.bytes, join_ids(&self.to))
    }
}

/// Asks the leader of this epoch to resign as soon as the successor has its acknowledged records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handover {
    pub leader_epoch: i32,
    pub successor: i32,
}

impl Handover {
    /// How long a leader waits for its followers, also at a shutdown.
    pub const TIMEOUT_MS: i64 = 5000;

    fn parse(text: &str) -> Option<Handover> {
        let [leader_epoch, successor] = parse_list(text)?[..] else { return None };
        Some(Handover { leader_epoch, successor })
    }
}

impl fmt::Display for Handover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{},{}", self.leader_epoch, self.successor)
    }
}

/// How far the balancer is, since it was last idle. The moves that run are among the started ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub started_moves: u64,
    pub started_bytes: u64,
    pub queued_moves: u64,
    pub queued_bytes: u64,
}

impl Progress {
    pub fn parse(text: &str) -> Option<Progress> {
        let [started_moves, started_bytes, queued_moves, queued_bytes] = parse_list(text)?[..] else {
            return None;
        };
        Some(Progress { started_moves, started_bytes, queued_moves, queued_bytes })
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{},{},{},{}", self.started_moves, self.started_bytes, self.queued_moves, self.queued_bytes)
    }
}

fn parse_list<T: FromStr>(text: &str) -> Option<Vec<T>> {
    text.split(',').map(|item| item.parse().ok()).collect()
}

/// The ids of brokers or directories, with commas between them.
pub fn join_ids(ids: impl IntoIterator<Item = impl ToString>) -> String {
    ids.into_iter().map(|id| id.to_string()).collect::<Vec<_>>().join(",")
}

/// The request whose response has the configs for `State::new`.
pub fn describe_request() -> DescribeConfigsRequest {
    pseudo_brokers::describe_request(RESOURCE)
}

/// Reads the state from the configs of `RESOURCE`. Each method costs only what its own keys cost.
#[derive(Clone, Copy, Debug)]
pub struct State<'a>(&'a BTreeMap<String, String>);

impl<'a> State<'a> {
    pub fn new(configs: &'a BTreeMap<String, String>) -> State<'a> {
        State(configs)
    }

    fn get(self, key: Key) -> Option<&'a str> {
        if self.0.is_empty() {
            return None;
        }
        self.0.get(&key.to_string()).map(String::as_str)
    }

    pub fn has(self, key: Key) -> bool {
        self.get(key).is_some()
    }

    fn number<T: FromStr>(self, key: Key) -> Option<T> {
        self.get(key)?.parse().ok()
    }

    /// The configs that DescribeConfigs returns: the state, and the settings that a dry run needs.
    pub fn describe(self, mode: Mode, disk_percent_max: u8, rate_max: u64) -> BTreeMap<String, String> {
        let mut configs = self.0.clone();
        Change::new(Key::Mode, Some(mode.name())).apply(&mut configs);
        Change::disk_percent_max(disk_percent_max).apply(&mut configs);
        Change::new(Key::RateMax, Some(rate_max)).apply(&mut configs);
        configs
    }

    /// A newer release may report a name that `Mode` lacks.
    pub fn mode_name(self) -> Option<&'a str> {
        self.get(Key::Mode)
    }

    pub fn disk_percent_max(self) -> Option<u8> {
        self.number(Key::DiskPercentMax)
    }

    pub fn rate_max(self) -> Option<u64> {
        self.number(Key::RateMax)
    }

    pub fn has_balance_job(self, trigger: Trigger) -> bool {
        self.get(Key::Balance) == Some(trigger.name())
    }

    pub fn waiting(self) -> Option<&'a str> {
        self.get(Key::Waiting)
    }

    pub fn survey(self) -> Option<i64> {
        self.number(Key::Survey)
    }

    pub fn rate(self) -> Option<u64> {
        self.number(Key::Rate)
    }

    pub fn intent(self, broker: i32) -> Option<Intent<'a>> {
        Intent::parse(self.get(Key::Broker(broker))?)
    }

    pub fn intents(self) -> impl Iterator<Item = (i32, Intent<'a>)> + use<'a> {
        self.with_prefix("broker.").filter_map(|(key, value)| match key {
            Key::Broker(id) => Some((id, Intent::parse(value)?)),
            _ => None,
        })
    }

    pub fn replication_factor(self, topic: Uuid) -> Option<usize> {
        self.number(Key::ReplicationFactor(topic))
    }

    pub fn replication_factors(self) -> impl Iterator<Item = (Uuid, usize)> + use<'a> {
        self.with_prefix("replicas.").filter_map(|(key, value)| match key {
            Key::ReplicationFactor(topic) => Some((topic, value.parse().ok()?)),
            _ => None,
        })
    }

    pub fn pinned_topics(self) -> impl Iterator<Item = Uuid> + use<'a> {
        self.with_prefix("pinned.").filter_map(|(key, _)| match key {
            Key::Pinned(topic) => Some(topic),
            _ => None,
        })
    }

    pub fn growing_topics(self) -> impl Iterator<Item = Uuid> + use<'a> {
        self.with_prefix("growing.").filter_map(|(key, _)| match key {
            Key::Growing(topic) => Some(topic),
            _ => None,
        })
    }

    pub fn own_move(self, id: TopicIdPartition) -> Option<OwnMove> {
        OwnMove::parse(self.get(Key::Move(id))?)
    }

    pub fn moves(self) -> impl Iterator<Item = (TopicIdPartition, OwnMove)> + use<'a> {
        self.with_prefix("move.").filter_map(|(key, value)| match key {
            Key::Move(id) => Some((id, OwnMove::parse(value)?)),
            _ => None,
        })
    }

    /// Each partition with the broker and the id of the directory.
    pub fn directory_moves(self) -> impl Iterator<Item = (TopicIdPartition, i32, Uuid)> + use<'a> {
        self.with_prefix("directory.").filter_map(|(key, value)| match key {
            Key::DirectoryMove(id, broker) => Some((id, broker, value.parse().ok()?)),
            _ => None,
        })
    }

    pub fn handovers(self) -> impl Iterator<Item = TopicIdPartition> + use<'a> {
        self.with_prefix("handover.").filter_map(|(key, _)| match key {
            Key::Handover(id) => Some(id),
            _ => None,
        })
    }

    /// The replica to which the leader of this epoch is handing over the partition.
    pub fn successor(self, id: TopicIdPartition, leader_epoch: i32) -> Option<i32> {
        let handover = Handover::parse(self.get(Key::Handover(id))?)?;
        (handover.leader_epoch == leader_epoch).then_some(handover.successor)
    }

    /// The evidence that most other brokers cannot reach this one.
    pub fn unreachable(self, broker: i32) -> Option<&'a str> {
        self.get(Key::Unreachable(broker))
    }

    /// Each broker that most others cannot reach, with the evidence.
    pub fn unreachable_brokers(self) -> impl Iterator<Item = (i32, &'a str)> + use<'a> {
        self.with_prefix("unreachable.").filter_map(|(key, evidence)| match key {
            Key::Unreachable(id) => Some((id, evidence)),
            _ => None,
        })
    }

    pub fn members(self) -> BTreeSet<i32> {
        BTreeSet::from_iter(self.get(Key::Members).and_then(parse_list).unwrap_or_default())
    }

    pub fn progress(self) -> Progress {
        self.get(Key::Progress).and_then(Progress::parse).unwrap_or_default()
    }

    /// A broker's role in a plan. `takes_replicas` is false if it is down or all its directories are cordoned.
    pub fn role(self, broker: i32, takes_replicas: bool) -> Role {
        match self.intent(broker) {
            Some(intent) if intent.is_leaving() => Role::Drains,
            Some(intent) if intent.is_maintenance() => Role::Keeps,
            _ if takes_replicas && !self.has(Key::Unreachable(broker)) => Role::Balances,
            _ => Role::Keeps,
        }
    }

    /// The mobility of a topic's partitions that are not being reassigned.
    pub fn mobility(self, topic: Uuid) -> Mobility {
        if self.has(Key::Pinned(topic)) { Mobility::Pinned } else { Mobility::Free }
    }

    fn with_prefix(self, prefix: &'static str) -> impl Iterator<Item = (Key, &'a str)> + use<'a> {
        let from_prefix = self.0.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        let matching = from_prefix.take_while(move |(name, _)| name.starts_with(prefix));
        matching.filter_map(|(name, value)| Some((Key::parse(name)?, value.as_str())))
    }
}

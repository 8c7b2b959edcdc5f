//! The mirrors and their topics, as the dynamic configs of a broker that does not exist. Only this module knows the
//! encoding: others read with `State` and write with `Change`.
//!
//! ```text
//! a new topic ──> mirroring <──> promoting ──> stopping ──> stopped
//!                   ^  │                          ^  ^         │
//!                   │  └────────── failover ──────┘  │         │
//!                   v                                │         │
//! an old topic ──> paused ──────── failover ─────────┘         │
//!                   ^──────────────────────────────────────────┘
//! ```

mod change;
mod missed;

use std::collections::BTreeMap;
use std::fmt;

use protocol::extensions::pseudo_brokers::{self, RESOURCE_TYPE};
use protocol::messages::DescribeConfigsRequest;
use types::Uuid;

pub use change::{Change, ClientChange, alter_request};
pub use missed::Missed;
pub use protocol::extensions::pseudo_brokers::{MIRROR_CREATION_KEY as CREATION_KEY, MIRRORS as RESOURCE};
pub use protocol::extensions::status::MIRRORS as STATUS_KEY;

const NAME_BYTES_MAX: usize = 64;

pub fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Key<'a> {
    Setting {
        mirror: &'a str,
        key: &'a str,
    },
    /// Its value is a `TopicEntry`. Clients change it with a `Transition`.
    Topic(Uuid),
    /// An ACL that the mirror has created, and deletes when the source does.
    Acl {
        mirror: &'a str,
        acl: &'a str,
    },
    /// The partition has records that its source has lost. Later changes of the source could hide that, so it is stored.
    Diverged {
        topic: Uuid,
        partition: i32,
    },
    /// Its value is a `Missed`. It stays when the mirror ends, because the topic may follow the source again.
    Missed {
        topic: Uuid,
        partition: i32,
    },
    /// Never stored: asks the controller to raise a partition's leader epoch to the value.
    Epoch {
        topic: Uuid,
        partition: i32,
    },
}

impl<'a> Key<'a> {
    pub fn parse(text: &'a str) -> Option<Key<'a>> {
        let (kind, rest) = text.split_once('.')?;
        if kind == "topic" {
            return rest.parse().ok().map(Key::Topic);
        }
        let (first, second) = rest.split_once('.')?;
        match kind {
            "mirror" if is_valid_name(first) => Some(Key::Setting { mirror: first, key: second }),
            "acl" if is_valid_name(first) => Some(Key::Acl { mirror: first, acl: second }),
            "diverged" => Some(Key::Diverged { topic: first.parse().ok()?, partition: second.parse().ok()? }),
            "missed" => Some(Key::Missed { topic: first.parse().ok()?, partition: second.parse().ok()? }),
            "epoch" => Some(Key::Epoch { topic: first.parse().ok()?, partition: second.parse().ok()? }),
            _ => None,
        }
    }
}

impl fmt::Display for Key<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::Setting { mirror, key } => write!(f, "mirror.{mirror}.{key}"),
            Key::Topic(id) => write!(f, "topic.{id}"),
            Key::Acl { mirror, acl } => write!(f, "acl.{mirror}.{acl}"),
            Key::Diverged { topic, partition } => write!(f, "diverged.{topic}.{partition}"),
            Key::Missed { topic, partition } => write!(f, "missed.{topic}.{partition}"),
            Key::Epoch { topic, partition } => write!(f, "epoch.{topic}.{partition}"),
        }
    }
}

/// Only a topic that is `Stopped` accepts producers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    Mirroring,
    Paused,
    /// Still copies, and stops when the source is quiet and nothing lags.
    Promoting,
    /// Copies nothing more. Its open transactions are being aborted.
    Stopping,
    Stopped,
}

impl Phase {
    pub const ALL: [Phase; 5] =
        [Phase::Mirroring, Phase::Paused, Phase::Promoting, Phase::Stopping, Phase::Stopped];

    pub fn name(self) -> &'static str {
        match self {
            Phase::Mirroring => "mirroring",
            Phase::Paused => "paused",
            Phase::Promoting => "promoting",
            Phase::Stopping => "stopping",
            Phase::Stopped => "stopped",
        }
    }

    fn parse(name: &str) -> Option<Phase> {
        Phase::ALL.into_iter().find(|phase| phase.name() == name)
    }

    pub fn is_copying(self) -> bool {
        matches!(self, Phase::Mirroring | Phase::Promoting)
    }

    /// `from` is `None` for a topic that was never mirrored.
    pub fn may_follow(self, from: Option<Phase>) -> bool {
        use Phase::*;
        match from {
            None | Some(Stopped) => self == Paused,
            Some(Mirroring | Promoting) => self != Stopped,
            Some(Paused) => matches!(self, Mirroring | Paused | Stopping),
            Some(Stopping) => self == Stopped,
        }
    }
}

/// What the metadata says of a topic that is or was mirrored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicEntry {
    pub phase: Phase,
    pub mirror: String,
    /// The topic's id in the source. Zero if the source has no ids.
    pub source_id: Uuid,
    /// For a topic that is stopped: how many more offsets the source had then. `None` if it did not respond.
    pub uncopied: Option<i64>,
}

impl TopicEntry {
    pub fn parse(text: &str) -> Option<TopicEntry> {
        let mut words = text.split(' ');
        let entry = TopicEntry {
            phase: Phase::parse(words.next()?)?,
            mirror: words.next().filter(|name| is_valid_name(name))?.to_owned(),
            source_id: words.next()?.parse().ok()?,
            uncopied: words.next().map(str::parse).transpose().ok()?,
        };
        words.next().is_none().then_some(entry)
    }

    /// The change to another phase.
    pub fn to(&self, phase: Phase) -> Transition {
        Transition { from: Some(self.phase), to: TopicEntry { phase, uncopied: None, ..self.clone() } }
    }
}

impl fmt::Display for TopicEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.phase.name(), self.mirror, self.source_id)?;
        self.uncopied.map_or(Ok(()), |count| write!(f, " {count}"))
    }
}

/// A change that takes effect only if the topic is still in the phase that the client has seen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    pub from: Option<Phase>,
    pub to: TopicEntry,
}

impl Transition {
    pub(crate) fn parse(text: &str) -> Option<Transition> {
        let (from, to) = text.split_once('>')?;
        let from = if from.is_empty() { None } else { Some(Phase::parse(from)?) };
        Some(Transition { from, to: TopicEntry::parse(to)? })
    }
}

impl fmt::Display for Transition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}>{}", self.from.map_or("", Phase::name), self.to)
    }
}

/// The request whose response has the configs for `State::new`.
pub fn describe_request() -> DescribeConfigsRequest {
    pseudo_brokers::describe_request(RESOURCE)
}

/// The configs of `RESOURCE`.
#[derive(Clone, Copy, Debug)]
pub struct State<'a>(&'a BTreeMap<String, String>);

impl<'a> State<'a> {
    pub fn new(configs: &'a BTreeMap<String, String>) -> State<'a> {
        State(configs)
    }

    pub fn entries(self) -> impl Iterator<Item = (Key<'a>, &'a str)> {
        self.0.iter().filter_map(|(key, value)| Some((Key::parse(key)?, value.as_str())))
    }

    /// The names and values that DescribeConfigs returns. A secret has no value.
    pub fn describe(self) -> impl Iterator<Item = (String, Option<&'a str>)> {
        self.entries().filter_map(|(key, value)| {
            let is_public = match key {
                Key::Setting { key, .. } => crate::keys::is_public(key),
                Key::Topic(_) | Key::Missed { .. } | Key::Diverged { .. } => true,
                Key::Acl { .. } | Key::Epoch { .. } => return None,
            };
            Some((key.to_string(), is_public.then_some(value)))
        })
    }

    /// The settings of each mirror.
    pub fn mirrors(self) -> BTreeMap<&'a str, BTreeMap<String, String>> {
        let mut mirrors: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for (key, value) in self.entries() {
            if let Key::Setting { mirror, key } = key {
                mirrors.entry(mirror).or_default().insert(key.to_owned(), value.to_owned());
            }
        }
        mirrors
    }

    pub fn setting(self, mirror: &str, key: &str) -> Option<&'a str> {
        self.0.get(&Key::Setting { mirror, key }.to_string()).map(String::as_str)
    }

    pub fn has_mirror(self, mirror: &str) -> bool {
        self.setting(mirror, crate::keys::BOOTSTRAP_SERVERS).is_some()
    }

    pub fn topic(self, id: Uuid) -> Option<TopicEntry> {
        if self.0.is_empty() {
            return None;
        }
        TopicEntry::parse(self.0.get(&Key::Topic(id).to_string())?)
    }

    /// The entry of a deleted topic stays until the next change.
    pub fn topics(self) -> impl Iterator<Item = (Uuid, TopicEntry)> {
        self.entries().filter_map(|(key, value)| match key {
            Key::Topic(id) => Some((id, TopicEntry::parse(value)?)),
            _ => None,
        })
    }

    pub fn has_diverged(self, topic: Uuid, partition: i32) -> bool {
        self.0.contains_key(&Key::Diverged { topic, partition }.to_string())
    }

    pub fn missed(self, topic: Uuid, partition: i32) -> Missed {
        let text = self.0.get(&Key::Missed { topic, partition }.to_string());
        text.and_then(|text| Missed::parse(text)).unwrap_or_default()
    }

    /// The phase of a topic that refuses producers.
    pub fn read_only_phase(self, id: Uuid) -> Option<Phase> {
        self.topic(id).map(|entry| entry.phase).filter(|phase| *phase != Phase::Stopped)
    }
}

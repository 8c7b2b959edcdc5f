//! Events that an operator must hear of, such as a fenced broker or a deleted topic. The server logs each one, counts it
//! by its kind, and keeps the latest for the console and the command line.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use protocol::Str;

use crate::authorizer::{Operation, Resource};
use crate::event::Level;

/// An event's text must fit into a string of the protocol, and into one atomic write to a pipe.
const TEXT_BYTES_MAX: usize = 3000;
const QUOTED_CHARS_MAX: usize = 200;
const EXAMPLES_MAX: usize = 3;

/// Declares the kinds with their names, so that `EventKind::ALL` cannot miss one.
macro_rules! event_kinds {
    ($($(#[$doc:meta])* $kind:ident => $name:literal,)*) => {
        /// What has happened. `docs/reference/events.md` lists the kinds.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum EventKind {
            $($(#[$doc])* $kind,)*
        }

        impl EventKind {
            pub const ALL: &[EventKind] = &[$(EventKind::$kind,)*];

            /// The label of the event's metric.
            pub fn name(self) -> &'static str {
                match self {
                    $(EventKind::$kind => $name,)*
                }
            }
        }
    };
}

event_kinds! {
    TopicCreated => "topic_created",
    TopicDeleted => "topic_deleted",
    PartitionsAdded => "partitions_added",
    ConfigChanged => "config_changed",
    AclChanged => "acl_changed",
    UserChanged => "user_changed",
    /// A client has asked for a reassignment, an election, a feature level, or a change of the nodes.
    ClusterChanged => "cluster_changed",
    MemberJoined => "member_joined",
    MemberLeft => "member_left",
    MemberExpelled => "member_expelled",
    /// A group rebalances with the same members.
    GroupRebalanced => "group_rebalanced",
    GroupDeleted => "group_deleted",
    OffsetsChanged => "offsets_changed",
    OffsetsExpired => "offsets_expired",
    RecordsDeleted => "records_deleted",
    RetentionDeleted => "retention_deleted",

    // The kinds above are activity. Those below are faults, and their ends.
    BrokerFenced => "broker_fenced",
    /// A broker is fenced at the end of an orderly shutdown.
    BrokerStopped => "broker_stopped",
    BrokerUnfenced => "broker_unfenced",
    /// A broker has lost leaderships or ISR memberships because it is silent, stalled, slow, lossy or full.
    BrokerDemoted => "broker_demoted",
    BrokerRecovered => "broker_recovered",
    /// This broker cannot reach the inter-broker listener of another one.
    PeerUnreachable => "peer_unreachable",
    PeerReachable => "peer_reachable",
    ControllerChanged => "controller_changed",
    LeadersMoved => "leaders_moved",
    IsrShrunk => "isr_shrunk",
    IsrExpanded => "isr_expanded",
    PartitionsOffline => "partitions_offline",
    UncleanElection => "unclean_election",
    LogDirectoryFailed => "log_directory_failed",
    /// A replica has damaged batches, or no other replica has a copy of them.
    LogDamaged => "log_damaged",
    LogRepaired => "log_repaired",
    /// This broker hears from neither a controller nor its followers, and refuses writes.
    LeaderIsolated => "leader_isolated",
    IsolationEnded => "isolation_ended",
    NodeStalled => "node_stalled",
    NodeResumed => "node_resumed",
    DiskFull => "disk_full",
    DiskFreed => "disk_freed",
    /// A partition has no replica that is known to be complete, and waits for replicas or has got a leader.
    PartitionRecovery => "partition_recovery",
    /// A replica has removed records that it knew to be committed.
    CommittedRecordsTruncated => "committed_records_truncated",
    /// The process of the console, the schema registry or Connect has ended, and is restarted.
    ServiceFailed => "service_failed",
    /// The balancer has made a plan, waits, or has finished a job.
    Balancer => "balancer",
}

impl EventKind {
    /// Whether this is something that clients or retention do, also in a healthy cluster.
    pub fn is_activity(self) -> bool {
        self <= EventKind::RetentionDeleted
    }

    /// The level of the event's log line. The end of a fault is a warning too, so that a log of warnings shows it.
    pub fn level(self) -> Level {
        match self {
            EventKind::LogDirectoryFailed => Level::Error,
            kind if kind.is_activity() => Level::Info,
            _ => Level::Warning,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterEvent {
    pub kind: EventKind,
    /// One line with the evidence.
    pub text: String,
    /// What the text tells about, the main subject first. A user must be allowed to see all of them.
    pub subjects: Vec<Subject>,
}

impl ClusterEvent {
    pub fn new(kind: EventKind, mut text: String, subjects: Vec<Subject>) -> ClusterEvent {
        if text.len() > TEXT_BYTES_MAX {
            text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
            text.push_str("...");
        }
        ClusterEvent { kind, text, subjects }
    }
}

/// A resource that an event tells about. It owns its name, so that a kept event holds no frame of a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Topic(String),
    TopicConfigs(String),
    Group(String),
    GroupConfigs(String),
}

impl Subject {
    pub fn topic(name: &Str) -> Subject {
        Subject::Topic(name.to_string())
    }

    pub fn group(name: &Str) -> Subject {
        Subject::Group(name.to_string())
    }

    /// The permission that shows the same facts through Kafka's requests.
    pub fn permission(&self) -> (Operation, Resource<'_>) {
        match self {
            Subject::Topic(name) => (Operation::Describe, Resource::Topic(name)),
            Subject::TopicConfigs(name) => (Operation::DescribeConfigs, Resource::Topic(name)),
            Subject::Group(name) => (Operation::Describe, Resource::Group(name)),
            Subject::GroupConfigs(name) => (Operation::DescribeConfigs, Resource::Group(name)),
        }
    }
}

#[derive(Debug)]
pub struct RecentEvent {
    /// Counts the node's events from 0. It orders them also when the wall clock is set back.
    pub sequence: u64,
    /// Milliseconds since 1970.
    pub time_ms: i64,
    pub event: ClusterEvent,
}

/// The events that the server keeps. Actors only pass them on to clients, and decide nothing by them.
pub trait RecentEvents: fmt::Debug + Send + Sync {
    /// The newest first.
    fn recent(&self) -> Vec<Arc<RecentEvent>>;
}

/// Shows a client's text in quotes, escaped and shortened, so that it can forge neither a line nor a part of one.
pub struct Quoted<'a>(pub &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.char_indices().nth(QUOTED_CHARS_MAX) {
            Some((end, _)) => write!(f, "{:?}...", &self.0[..end]),
            None => write!(f, "{:?}", self.0),
        }
    }
}

/// Names the sender of a request, such as `"User:ann" at 10.0.0.7 (client "deploy")`.
pub fn sender(principal: &str, address: IpAddr, client_id: Option<&str>) -> String {
    let client_id = Quoted(client_id.unwrap_or_default());
    format!("{} at {} (client {client_id})", Quoted(principal), address.to_canonical())
}

/// The first few of `items`, which `list_examples` shows.
pub fn examples<T>(items: &[T]) -> &[T] {
    &items[..items.len().min(EXAMPLES_MAX)]
}

/// Such as `a, b, c and 7 more`, where `count` is 10.
pub fn list_examples(examples: impl IntoIterator<Item = String>, count: usize) -> String {
    let examples: Vec<String> = examples.into_iter().collect();
    match count.saturating_sub(examples.len()) {
        0 => examples.join(", "),
        more => format!("{} and {more} more", examples.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::*;

    #[test]
    fn quoted_text_is_short_and_stays_between_its_quotes() {
        assert_eq!(Quoted("a\n\"b\" \u{1b}[0m 订单").to_string(), r#""a\n\"b\" \u{1b}[0m 订单""#);
        let alphabet = ['a', '"', '\\', '\n', '\r', '\0', '\u{1b}', '\u{85}', '\u{2028}', '\u{202e}', '订'];
        let mut random = Random::new(1);
        for length in 0..400 {
            let mut pick = || alphabet[usize::from(random.bytes16()[0]) % alphabet.len()];
            let text: String = (0..length).map(|_| pick()).collect();
            let shown = Quoted(&text).to_string();
            assert!(shown.chars().all(|c| c.is_ascii_graphic() || c == '订'), "{shown}");
            let unescaped = shown.replace("\\\\", "").replace("\\\"", "");
            assert_eq!(unescaped.matches('"').count(), 2, "{shown}");
            assert_eq!(shown.ends_with("..."), length > QUOTED_CHARS_MAX);
        }
    }

    #[test]
    fn a_long_text_is_cut_between_characters() {
        let event = ClusterEvent::new(EventKind::Balancer, format!("a{}", "订".repeat(2000)), Vec::new());
        assert!(event.text.len() <= TEXT_BYTES_MAX + 3 && event.text.ends_with("订..."));
    }
}

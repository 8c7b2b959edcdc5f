//! What a stream thread and its group member tell each other. The member offers assignments, and the thread applies
//! them one at a time:
//!
//! offered -> applying (the thread commits and closes what it gives up) -> running.
//!
//! A member that has lost its membership joins again only after the thread has dropped all tasks. So `identity` never
//! lets a thread commit the work of a task that another member has had in between.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use types::TopicPartition;

use crate::{Error, TaskId};

/// The tasks of one stream thread.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assignment {
    /// Each active task with its input partitions, sorted.
    pub active: BTreeMap<TaskId, Vec<TopicPartition>>,
    /// Standby and warm-up tasks. A thread runs both in the same way.
    pub standby: BTreeSet<TaskId>,
}

/// What the thread must do with its tasks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Commit and close the tasks that are not in this assignment, and open the new ones.
    Assign(Assignment),
    /// Drop all tasks without a commit: other members may have them by now.
    Lose,
}

/// The member id and the generation or member epoch with which a thread commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The id of the member.
    pub member_id: String,
    /// The generation of a classic group, or the member epoch in a streams group.
    pub generation: i32,
}

/// How a member ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It leaves the group.
    Leave,
    /// It leaves, and tells all other instances to stop.
    ShutDownApplication,
}

/// The address at which an instance answers queries: its `application.server`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Host {
    /// A host name or an IP address.
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl Host {
    /// Reads `host:port`. An IPv6 address has brackets.
    pub fn parse(text: &str) -> Option<Host> {
        let text = text.trim();
        let (host, port) = text.split_once("://").map_or(text, |(_, rest)| rest).rsplit_once(':')?;
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let is_valid =
            !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-%._:".contains(c));
        is_valid.then_some(Host { host: host.to_owned(), port: port.parse().ok()? })
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// The input partitions of the tasks of each instance that has an `application.server`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hosts {
    /// The partitions of active tasks.
    pub active: BTreeMap<Host, BTreeSet<TopicPartition>>,
    /// The partitions of standby tasks.
    pub standby: BTreeMap<Host, BTreeSet<TopicPartition>>,
}

/// The state that a thread and its member share.
#[derive(Debug, Default)]
pub struct Handover {
    offered: Option<Change>,
    applying: Option<Change>,
    running: Assignment,
    /// `None` while the member is not in the group.
    pub identity: Option<Identity>,
    /// Whether the member has the group's latest assignment, as far as it knows.
    pub is_stable: bool,
    /// The latest list of instances, until the thread takes it.
    pub hosts: Option<Hosts>,
    /// The error that has ended the member, until the thread takes it.
    pub failure: Option<Error>,
    /// When the thread last showed that it is not stuck.
    pub alive_at_ms: i64,
    /// The thread asks for a heartbeat now, because the coordinator has refused a commit.
    pub wants_heartbeat: bool,
    /// The thread has closed its tasks and asks the member to end.
    pub ending: Option<Ending>,
}

impl Handover {
    /// For the thread: the next change. The thread calls `on_applied` when it has made the change.
    pub fn take_change(&mut self) -> Option<Change> {
        self.applying = Some(self.offered.take()?);
        self.applying.clone()
    }

    /// For the thread: it no longer runs the tasks that the last change has taken away.
    pub fn on_applied(&mut self) {
        match self.applying.take() {
            Some(Change::Assign(assignment)) => self.running = assignment,
            Some(Change::Lose) => self.running = Assignment::default(),
            None => {}
        }
    }

    /// For the member: replaces an offer that the thread has not taken yet.
    pub fn offer(&mut self, assignment: Assignment) {
        let has_dropped_tasks = self.offered != Some(Change::Lose) || self.ending.is_some();
        assert!(has_dropped_tasks, "a member joined before its thread had dropped its tasks");
        self.offered = Some(Change::Assign(assignment));
    }

    /// For the member: the group no longer counts it as the owner of its tasks.
    pub fn lose(&mut self) {
        (self.offered, self.identity, self.is_stable) = (Some(Change::Lose), None, false);
    }

    /// For the member: it ends with this error.
    pub fn fail(&mut self, error: Error) {
        self.failure.get_or_insert(error);
    }

    /// Whether the thread has applied every change.
    pub fn is_settled(&self) -> bool {
        self.offered.is_none() && self.applying.is_none()
    }

    /// The assignment that the thread has applied last.
    pub fn running(&self) -> &Assignment {
        &self.running
    }

    /// The assignments whose tasks the thread runs or may begin to run at any moment.
    pub fn held(&self) -> impl Iterator<Item = &Assignment> {
        let coming = [&self.offered, &self.applying].into_iter().filter_map(|change| match change {
            Some(Change::Assign(assignment)) => Some(assignment),
            _ => None,
        });
        coming.chain([&self.running])
    }
}

/// What all members of one instance say about themselves when they join.
#[derive(Clone, Debug, Default)]
pub struct Profile {
    /// `application.id`.
    pub group_id: String,
    /// The id of the instance. It stays the same as long as the state folder does.
    pub process_id: (i64, i64),
    /// `application.server`.
    pub host: Option<Host>,
    /// `client.rack`.
    pub rack: Option<String>,
    /// The values of `client.tag.*`.
    pub tags: BTreeMap<String, String>,
    /// `group.instance.id` with the number of the thread.
    pub instance_id: Option<String>,
    /// `max.poll.interval.ms`: a member whose thread is stuck for longer leaves the group.
    pub rebalance_timeout_ms: i32,
    /// `session.timeout.ms` of the classic protocol.
    pub session_timeout_ms: i32,
    /// `heartbeat.interval.ms` of the classic protocol.
    pub heartbeat_interval_ms: i64,
    /// `retry.backoff.ms`.
    pub retry_backoff_ms: i64,
}

impl Profile {
    /// The process id as Java prints a UUID.
    pub fn process_name(&self) -> String {
        let hex = format!("{:016x}{:016x}", self.process_id.0, self.process_id.1);
        [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
    }

    /// Whether the thread has been stuck for so long that its member must leave.
    pub fn is_stuck(&self, now_ms: i64, handover: &Handover) -> bool {
        now_ms - handover.alive_at_ms > self.rebalance_timeout_ms.into()
    }
}

/// The next step of a member.
#[derive(Debug, PartialEq)]
pub enum Step<R> {
    /// Do this, and give the outcome to the member before asking for the next step.
    Do(R),
    /// Ask again at this time, or when the thread has changed the `Handover`.
    WaitUntil(i64),
    /// The member has ended.
    End,
}

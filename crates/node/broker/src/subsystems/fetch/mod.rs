//! Fetch. The shard of the connection keeps the fetch and its session, and each shard reads its own partitions. All
//! fetches share the read (`read`) and the rule for responding (`completion`). They differ in how a change reaches them:
//!
//! - `watch` wakes one fetch in `waiting`, and keeps nothing after it. It serves all fetches but the two kinds below.
//! - `session_watch` serves a consumer's incremental fetches that may wait (`session_fetch`). It outlives the fetch and
//!   sends the new records by itself, so that shards with only idle partitions are not asked.
//! - `replica_sessions` serves followers with a session and topic ids (`replica_fetch`). Their fetches must reach every
//!   shard, to keep idle replicas in sync. So each shard keeps the offsets, and a queue of the changed partitions.

mod completion;
mod copy_limit;
mod legacy;
mod limit;
mod read;
mod replica_fetch;
mod replica_sessions;
mod request;
mod response;
mod session_fetch;
mod session_watch;
mod sessions;
mod waiting;
mod watch;

use std::collections::{BTreeMap, BTreeSet};

use actor::call::Call;
use actor::config::NodeConfig;
use actor::fetch_part::TopicKey;
use actor::message::WorkId;
use actor::metrics::Metrics;
use protocol::messages::FetchResponse;

use crate::runtime::{Purgatory, Turn, earlier};

pub(crate) use legacy::adapt_request;
pub(crate) use read::Reader;
pub(crate) use session_watch::on_session_served;
pub(crate) use sessions::{FetchKind, SessionRequest};
pub(crate) use waiting::{FetchWait, Started, may_skip_idle};

/// The fetches and fetch sessions of a shard's connections, and what fetches of any shard watch on this one.
pub(crate) struct Fetches {
    waiting: Purgatory<FetchWait>,
    sessions: sessions::FetchSessions,
    /// The fetches that collect the changes of other shards until the turn ends.
    collecting: BTreeSet<WorkId>,
    replica_fetches: Purgatory<replica_fetch::ReplicaWait>,
    replica_fetch_sessions: BTreeMap<i32, replica_fetch::ReplicaFetchSession>,
    watches: watch::Watches,
    session_watches: session_watch::SessionWatches,
    replica_sessions: replica_sessions::ReplicaSessions,
}

/// A fetch that waits no longer. The caller must respond to it before it calls `Fetches` for anything else.
#[must_use]
pub(crate) enum Completed {
    /// `Fetches::finish` makes the response.
    Fetch(WorkId, FetchWait),
    Replica(Call, FetchResponse),
}

impl Fetches {
    pub fn new(node: &NodeConfig) -> Fetches {
        let slots = usize::try_from(node.settings.max_incremental_fetch_session_cache_slots).unwrap_or(0);
        Fetches {
            waiting: Purgatory::default(),
            sessions: sessions::FetchSessions::new(slots),
            collecting: BTreeSet::new(),
            replica_fetches: Purgatory::default(),
            replica_fetch_sessions: BTreeMap::new(),
            watches: Default::default(),
            session_watches: Default::default(),
            replica_sessions: Default::default(),
        }
    }

    /// Lets the fetches read what has changed in this turn. Call each `poll_` method until it returns `None`.
    pub fn poll_changes(&mut self, turn: &mut Turn, reader: &mut Reader) -> Option<Completed> {
        self.poll_woken(turn, reader)
            .or_else(|| self.poll_session_changes(turn, reader))
            .or_else(|| self.poll_collecting())
            .or_else(|| self.poll_replica_sessions(turn, reader))
    }

    pub fn poll_expired(&mut self, turn: &mut Turn, reader: &mut Reader) -> Option<Completed> {
        loop {
            let completed = if let Some((id, wait)) = self.waiting.take_expired(turn.now.monotonic_us) {
                self.on_expired(turn, reader, id, wait)
            } else {
                let (id, wait) = self.replica_fetches.take_expired(turn.now.monotonic_us)?;
                self.on_replica_expired(turn, reader, id, wait)
            };
            if completed.is_some() {
                return completed;
            }
        }
    }

    pub fn next_deadline(&self) -> Option<u64> {
        earlier(self.waiting.next_deadline(), self.replica_fetches.next_deadline())
    }

    /// The partitions of a consumer's session, which its incremental fetches do not repeat.
    pub fn session_partitions(&self, session: i32) -> impl Iterator<Item = &(TopicKey, i32)> {
        self.sessions.partitions(session)
    }

    /// The sessions that count against the node's limit.
    pub fn session_count(&self) -> usize {
        self.sessions.len()
    }

    pub fn add_gauges(&self, metrics: &mut Metrics) {
        let of_replicas = self.replica_fetch_sessions.values().map(|session| session.partition_count());
        metrics.purgatory_fetch = (self.waiting.len() + self.replica_fetches.len()) as u64;
        metrics.fetch_sessions = (self.sessions.len() + self.replica_fetch_sessions.len()) as u64;
        metrics.fetch_session_partitions =
            (self.sessions.partition_count() + of_replicas.sum::<usize>()) as u64;
        metrics.fetch_session_evictions = self.sessions.evictions;
    }
}

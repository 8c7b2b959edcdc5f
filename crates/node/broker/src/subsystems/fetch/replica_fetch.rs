//! Follower fetches that use a fetch session and topic ids; all other follower fetches are in `waiting`.
//! The shard that owns the connection forwards session changes to the shards that own the partitions (see
//! `replica_sessions`). Those shards reply with the partitions that have something new to report. A session ends when
//! its connection closes.

use std::collections::{BTreeMap, BTreeSet};

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::{ConnectionId, ShardId};
use actor::fetch_part::{FetchConditions, PartitionFetch, PartitionFetchResult, ReplicaFetchPart};
use actor::message::{Message, Part, WorkId};
use protocol::ErrorCode;
use protocol::messages::fetch_request::FetchRequest;
use protocol::messages::fetch_response::{FetchResponse, FetchableTopicResponse};
use types::TopicIdPartition;

use super::completion::Completion;
use super::limit::keep_within_limit;
use super::request::{first_outcome, items_of};
use super::sessions::{next_epoch, unused_id};
use super::{Completed, Fetches, Reader};
use crate::cluster::shard_of;
use crate::partitions::SessionKey;
use crate::runtime::{NEVER, Origin, Permissions, Turn};
use crate::subsystems::logs::OpenLogs;

/// Each shard returns at least one batch, however large. A response is cut to this size, unless the follower has asked
/// for more, because a node refuses one of over 256 MiB.
const RESPONSE_BYTES_MAX: i32 = 64 << 20;

/// The session state that is kept on the shard that owns the follower's connection.
#[derive(Debug)]
pub(super) struct ReplicaFetchSession {
    connection: ConnectionId,
    /// The session epoch expected in the follower's next fetch.
    epoch: i32,
    partitions: BTreeSet<TopicIdPartition>,
    /// The shards that have been asked about partitions of this session.
    owners: BTreeSet<ShardId>,
    /// Partitions that this node does not know or has no replica of. Each request looks them up again.
    unresolved: BTreeMap<TopicIdPartition, PartitionFetch>,
    waiting: Option<WorkId>,
}

impl ReplicaFetchSession {
    pub fn partition_count(&self) -> usize {
        self.partitions.len()
    }
}

/// A fetch that has no response yet.
#[derive(Debug)]
pub(super) struct ReplicaWait {
    call: Call,
    session: i32,
    conditions: FetchConditions,
    /// The limit of the whole response. That of `conditions` is for one shard.
    response_bytes_max: i32,
    /// The per-partition results received from the shards so far, and the index of each. They are too large to be moved
    /// around in a map.
    outcomes: Vec<PartitionFetchResult>,
    indexes: BTreeMap<TopicIdPartition, usize>,
    pub completion: Completion,
}

impl Fetches {
    /// Returns the follower's session for the request. `None` means that the request must be started like any other.
    pub fn replica_session(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        connection: ConnectionId,
        request: &FetchRequest,
    ) -> Result<Option<i32>, ErrorCode> {
        // A connection may only use or close sessions that it created. After the follower or this node restarts, a stale
        // session id could otherwise match another connection's session.
        let own = self
            .replica_fetch_sessions
            .get(&request.session_id)
            .filter(|known| known.connection == connection);
        match own {
            Some(_) if request.session_epoch <= 0 => self.end_replica_fetches(turn, logs, request.session_id),
            Some(known) if request.session_epoch != known.epoch => {
                return Err(ErrorCode::InvalidFetchSessionEpoch);
            }
            Some(_) => return Ok(Some(request.session_id)),
            None => {}
        }
        // Each shard of each follower has a session, so a large cluster would otherwise leave consumers none.
        let is_full = self.replica_fetch_sessions.len() >= self.sessions.slots();
        if request.session_epoch != 0 || request.topics.is_empty() || is_full {
            return Ok(None);
        }
        let id = unused_id(turn.random, |id| {
            self.replica_fetch_sessions.contains_key(&id) || self.sessions.contains(id)
        });
        let session = ReplicaFetchSession {
            connection,
            epoch: 0,
            partitions: BTreeSet::new(),
            owners: BTreeSet::new(),
            unresolved: BTreeMap::new(),
            waiting: None,
        };
        self.replica_fetch_sessions.insert(id, session);
        Ok(Some(id))
    }

    pub fn start_replica_fetch(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        call: Call,
        request: &FetchRequest,
        conditions: FetchConditions,
        session: i32,
    ) -> Option<Completed> {
        let Some(known) = self.replica_fetch_sessions.get_mut(&session) else {
            debug_assert!(false, "`replica_session` has found or created the session");
            return None;
        };
        debug_assert!(known.waiting.is_none(), "a connection has at most one waiting fetch");
        known.epoch = next_epoch(known.epoch);
        let mut wait = ReplicaWait {
            call,
            session,
            response_bytes_max: conditions.max_bytes.max(RESPONSE_BYTES_MAX),
            outcomes: Vec::new(),
            indexes: BTreeMap::new(),
            completion: Completion::new(request, &conditions),
            conditions,
        };
        let parts = parts_of(reader, known, &mut wait, request);
        let id = turn.new_work();
        let deadline =
            if wait.completion.expired { NEVER } else { turn.after_ms(i64::from(request.max_wait_ms)) };
        // The fetch does not wait if its session has no partitions.
        wait.completion.expired |= known.partitions.is_empty();
        wait.conditions.is_first_read = false;
        known.waiting = Some(id);
        self.ask_owners(turn, reader, id, deadline, wait, parts)
    }

    /// Called when the fetch has reached its maximum wait time. The fetch is not woken when a high watermark advances, so
    /// all shards are asked once more to get the current high watermarks into the response.
    pub(super) fn on_replica_expired(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        id: WorkId,
        mut wait: ReplicaWait,
    ) -> Option<Completed> {
        let owners =
            self.replica_fetch_sessions.get(&wait.session).into_iter().flat_map(|known| &known.owners);
        let parts = owners.map(|&owner| (owner, wait.next_part(false))).collect();
        wait.completion.expired = true;
        self.ask_owners(turn, reader, id, NEVER, wait, parts)
    }

    /// Runs this shard's part and sends the others. Then completes the fetch, or lets it wait.
    fn ask_owners(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        id: WorkId,
        deadline: u64,
        mut wait: ReplicaWait,
        parts: Vec<(ShardId, ReplicaFetchPart)>,
    ) -> Option<Completed> {
        for (owner, part) in parts {
            if owner == reader.logs.cluster.shard {
                wait.store_all(self.run_replica_part(turn, reader, Origin::Gather(id), part));
            } else {
                wait.completion.missing += 1;
                turn.send_part(reader.logs.cluster, owner, id, Part::ReplicaFetch(part));
            }
        }
        if wait.is_complete() {
            return Some(self.finish_replica_fetch(turn, &mut reader.logs, wait));
        }
        debug_assert!(wait.completion.can_end(deadline), "no fetch waits for ever");
        self.replica_fetches.insert(id, deadline, wait);
        None
    }

    /// Stores another shard's read results in the waiting fetch.
    pub fn on_replica_reply(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        id: WorkId,
        outcomes: Vec<(TopicIdPartition, PartitionFetchResult)>,
    ) -> Option<Completed> {
        let wait = self.replica_fetches.get_mut(id)?;
        wait.store_all(outcomes);
        wait.completion.on_reply();
        if !wait.is_complete() {
            return None;
        }
        self.complete_replica_fetch(turn, logs, id)
    }

    pub(super) fn complete_replica_fetch(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        id: WorkId,
    ) -> Option<Completed> {
        let wait = self.replica_fetches.take(id);
        debug_assert!(wait.is_some(), "the caller has just found the fetch");
        Some(self.finish_replica_fetch(turn, logs, wait?))
    }

    /// Drops the waiting fetches of followers that have lost their permission. The caller must close their connections.
    pub fn take_refused_replica_fetches(&mut self, permissions: &Permissions) -> Vec<Call> {
        let is_refused =
            |call| permissions.authorize(&call, Operation::ClusterAction, Resource::Cluster).is_err();
        let refused = self.replica_fetches.find(|wait| is_refused(wait.call));
        refused.into_iter().filter_map(|id| self.replica_fetches.take(id)).map(|wait| wait.call).collect()
    }

    /// Ends the followers' sessions of a closed connection.
    pub fn on_connection_closed(&mut self, turn: &mut Turn, logs: &mut OpenLogs, connection: ConnectionId) {
        let sessions = self.replica_fetch_sessions.iter();
        let own: Vec<i32> =
            sessions.filter(|(_, session)| session.connection == connection).map(|(id, _)| *id).collect();
        for session in own {
            self.end_replica_fetches(turn, logs, session);
        }
    }

    /// Ends the session on all its shards, and drops its waiting fetch.
    fn end_replica_fetches(&mut self, turn: &mut Turn, logs: &mut OpenLogs, session: i32) {
        let Some(ended) = self.replica_fetch_sessions.remove(&session) else {
            debug_assert!(false, "a session ends once");
            return;
        };
        if let Some(id) = ended.waiting {
            self.replica_fetches.take(id);
        }
        for owner in ended.owners {
            if owner == logs.cluster.shard {
                self.end_replica_session(logs.partitions, SessionKey { shard: owner, session });
            } else {
                turn.send(owner, Message::SessionEnded { session });
            }
        }
    }

    fn finish_replica_fetch(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        mut wait: ReplicaWait,
    ) -> Completed {
        wait.limit_size(turn);
        let ReplicaWait { call, session, mut outcomes, indexes, .. } = wait;
        let mut session_id = session;
        match self.replica_fetch_sessions.get_mut(&session) {
            // Close the session if it has no partitions left.
            Some(known) if known.partitions.is_empty() => {
                known.waiting = None;
                self.end_replica_fetches(turn, logs, session);
                session_id = 0;
            }
            Some(known) => known.waiting = None,
            None => {
                debug_assert!(false, "the end of a session drops its waiting fetch");
                session_id = 0;
            }
        }
        let mut response = FetchResponse { session_id, ..Default::default() };
        let indexes = Vec::from_iter(indexes);
        for of_topic in indexes.chunk_by(|(first, _), (second, _)| first.topic_id == second.topic_id) {
            let mut partitions = Vec::with_capacity(of_topic.len());
            for (id, index) in of_topic {
                let outcome =
                    std::mem::replace(&mut outcomes[*index], PartitionFetchResult::failed(ErrorCode::None));
                turn.metrics.replication_bytes_out += outcome.size;
                partitions.push(outcome.into_data(id.partition, false));
            }
            let topic_id = of_topic[0].0.topic_id;
            response.responses.push(FetchableTopicResponse { topic_id, partitions, ..Default::default() });
        }
        Completed::Replica(call, response)
    }
}

/// Applies the request to its fetch session, and splits the work into one `ReplicaFetchPart` per shard.
fn parts_of(
    reader: &Reader,
    session: &mut ReplicaFetchSession,
    wait: &mut ReplicaWait,
    request: &FetchRequest,
) -> Vec<(ShardId, ReplicaFetchPart)> {
    // The shards that have not seen this session yet. Even an existing session can reach new shards when partitions are
    // added to it.
    let mut new_owners = BTreeSet::new();
    let mut items: BTreeMap<ShardId, Vec<(TopicIdPartition, PartitionFetch)>> = BTreeMap::new();
    let mut gone: BTreeMap<ShardId, Vec<TopicIdPartition>> = BTreeMap::new();
    for topic in &request.forgotten_topics_data {
        for &partition in &topic.partitions {
            let id = TopicIdPartition { topic_id: topic.topic_id, partition };
            session.partitions.remove(&id);
            if session.unresolved.remove(&id).is_none() {
                gone.entry(shard_of(&id, reader.logs.cluster.node.shards)).or_default().push(id);
            }
        }
    }
    let named = items_of(request)
        .map(|item| (TopicIdPartition { topic_id: item.topic.id, partition: item.partition }, item));
    let count: usize = request.topics.iter().map(|topic| topic.partitions.len()).sum();
    for (id, item) in std::mem::take(&mut session.unresolved).into_iter().chain(named) {
        session.partitions.insert(id);
        match reader.resolve(&item) {
            Ok((_, owner)) => {
                if session.owners.insert(owner) {
                    new_owners.insert(owner);
                }
                let capacity = count / session.owners.len();
                items.entry(owner).or_insert_with(|| Vec::with_capacity(capacity)).push((id, item));
            }
            failed => {
                wait.store(id, first_outcome(reader.logs.cluster, &item, &failed));
                session.unresolved.insert(id, item);
            }
        }
    }
    // A follower lists the partitions whose records it has just got. Their shards share the limit, so that one busy
    // partition is not held to a 64th of it. The other shards keep a small share for what arrives meanwhile.
    let of_busy = wait.conditions.split_between(items.len());
    wait.conditions = wait.conditions.split_between(session.owners.len());
    let part = |&owner: &ShardId| {
        let conditions = if items.contains_key(&owner) { &of_busy } else { &wait.conditions };
        let part = ReplicaFetchPart {
            session: wait.session,
            is_new: new_owners.contains(&owner),
            items: items.remove(&owner).unwrap_or_default(),
            forgotten: gone.remove(&owner).unwrap_or_default(),
            conditions: conditions.clone(),
            watch: !wait.completion.expired,
        };
        (owner, part)
    };
    session.owners.iter().map(part).collect()
}

impl ReplicaWait {
    pub fn store_all(&mut self, outcomes: Vec<(TopicIdPartition, PartitionFetchResult)>) {
        self.outcomes.reserve(outcomes.len());
        for (id, outcome) in outcomes {
            self.store(id, outcome);
        }
    }

    /// Replaces an earlier result of the same partition.
    fn store(&mut self, id: TopicIdPartition, outcome: PartitionFetchResult) {
        let index = *self.indexes.entry(id).or_insert(self.outcomes.len());
        match self.outcomes.get_mut(index) {
            Some(earlier) => *earlier = outcome,
            None => self.outcomes.push(outcome),
        }
    }

    /// The partitions that are left out are still ready in their sessions, and are read again for the next fetch.
    fn limit_size(&mut self, turn: &mut Turn) {
        if self.outcomes.iter().map(|outcome| outcome.size).sum::<u64>() <= self.response_bytes_max as u64 {
            return;
        }
        // Each fetch begins with another partition, so that none starves.
        let first = turn.random.below(self.outcomes.len() as u64) as usize;
        let (before, after) = self.outcomes.split_at_mut(first);
        self.conditions.max_bytes = self.response_bytes_max;
        keep_within_limit(after.iter_mut().chain(before), &self.conditions);
    }

    pub fn is_complete(&self) -> bool {
        self.completion.missing == 0 && self.completion.is_satisfied(self.outcomes.iter())
    }

    /// Builds a `ReplicaFetchPart` that makes a shard reread its partitions of the session, without changing the
    /// session.
    pub fn next_part(&self, watch: bool) -> ReplicaFetchPart {
        ReplicaFetchPart {
            session: self.session,
            is_new: false,
            items: Vec::new(),
            forgotten: Vec::new(),
            conditions: self.conditions.clone(),
            watch,
        }
    }
}

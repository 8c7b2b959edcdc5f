//! Share sessions. A session lists the partitions that a member fetches from this broker, and numbers its requests. It
//! belongs to its connection. When either ends, the records of the member are released.

use std::collections::{BTreeMap, BTreeSet};

use actor::call::Call;
use actor::event::{ConnectionId, ShardId};
use actor::message::{Message, NodeResource};
use actor::share_part::ShareSessionKey;
use protocol::{ErrorCode, Str};
use types::TopicIdPartition;

use super::{Completed, Shares};
use crate::cluster::Cluster;
use crate::runtime::{Answer, Purgatory, Turn};

/// The epoch of the request that opens a session.
pub(crate) const FIRST_EPOCH: i32 = 0;
/// The epoch of the request that closes a session.
pub(crate) const FINAL_EPOCH: i32 = -1;
/// The most partitions in one session.
const PARTITIONS_MAX: usize = 20_000;

struct Session {
    /// The key again. This copy does not keep the buffer of a request alive.
    key: ShareSessionKey,
    next_epoch: i32,
    partitions: BTreeSet<TopicIdPartition>,
}

#[derive(Default)]
pub(crate) struct Sessions {
    by_key: BTreeMap<ShareSessionKey, Session>,
    /// The fetches that found the session cache full. Their error waits, so that clients do not retry in a loop.
    pub refused: Purgatory<Call>,
}

impl Sessions {
    /// The number of sessions, and of their partitions.
    pub fn sizes(&self) -> (u64, u64) {
        (self.by_key.len() as u64, self.by_key.values().map(|session| session.partitions.len() as u64).sum())
    }
}

impl Shares {
    pub fn session_count(&self) -> usize {
        self.sessions.by_key.len()
    }

    /// Checks the epoch of a request in an open session. Returns the session's own key.
    pub fn advance_session(
        &mut self,
        key: &ShareSessionKey,
        epoch: i32,
    ) -> Result<ShareSessionKey, ErrorCode> {
        let session = self.sessions.by_key.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch != FINAL_EPOCH && epoch != session.next_epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        session.next_epoch = session.next_epoch.checked_add(1).unwrap_or(1);
        Ok(session.key.clone())
    }

    /// Adds and removes partitions, and returns all partitions of the session.
    pub fn update_session(
        &mut self,
        key: &ShareSessionKey,
        added: impl Iterator<Item = TopicIdPartition>,
        forgotten: impl Iterator<Item = TopicIdPartition>,
    ) -> Result<Vec<TopicIdPartition>, ErrorCode> {
        let partitions =
            &mut self.sessions.by_key.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?.partitions;
        partitions.extend(added);
        forgotten.for_each(|id| _ = partitions.remove(&id));
        if partitions.len() > PARTITIONS_MAX {
            partitions.clear();
            return Err(ErrorCode::InvalidRequest);
        }
        Ok(partitions.iter().copied().collect())
    }

    /// Opens a session without partitions. If it exists, its member keeps its records.
    pub fn open_session(
        &mut self,
        cluster: &Cluster,
        key: &ShareSessionKey,
    ) -> Result<ShareSessionKey, ErrorCode> {
        let sessions = &mut self.sessions;
        let count = sessions.by_key.len() + cluster.other_shards.usage(NodeResource::ShareSessions);
        let is_full = count >= self.config.sessions_max;
        if is_full && !sessions.by_key.contains_key(key) {
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        let key = ShareSessionKey { group: key.group.detached(), member: key.member.detached(), ..*key };
        let session = Session { key: key.clone(), next_epoch: 1, partitions: BTreeSet::new() };
        sessions.by_key.insert(key.clone(), session);
        Ok(key)
    }

    pub(super) fn end_session(&mut self, turn: &mut Turn, cluster: &Cluster, key: &ShareSessionKey) {
        if self.sessions.by_key.remove(key).is_some() {
            for other in (0..cluster.node.shards).map(ShardId).filter(|other| *other != cluster.shard) {
                turn.send(other, Message::ShareSessionEnded(Box::new(key.clone())));
            }
            self.release_session(turn, cluster.shard, key);
        }
    }

    /// Ends the sessions of a connection that is closed.
    pub fn end_sessions_of(&mut self, turn: &mut Turn, cluster: &Cluster, connection: ConnectionId) {
        let first = ShareSessionKey { connection, group: Str::default(), member: Str::default() };
        let keys = self.sessions.by_key.range(first..).map(|(key, _)| key);
        let ended: Vec<ShareSessionKey> =
            keys.take_while(|key| key.connection == connection).cloned().collect();
        if !ended.is_empty() {
            self.calls.retain(|_, call| call.session.connection != connection);
        }
        ended.iter().for_each(|key| self.end_session(turn, cluster, key));
    }

    /// Drops all sessions, because share groups are switched off. Their queues end by themselves.
    pub(super) fn forget_sessions(&mut self) {
        self.sessions.by_key.clear();
    }

    /// Answers a fetch with SHARE_SESSION_LIMIT_REACHED when it has waited.
    pub fn refuse_session(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        call: Call,
        max_wait_ms: i32,
    ) -> Answer {
        let (id, wait_ms) = (turn.new_work(), max_wait_ms.min(cluster.node.settings.request_timeout_ms));
        self.sessions.refused.insert(id, turn.after_ms(wait_ms.into()), call);
        Answer::Later
    }

    pub(super) fn expire_refused_sessions(&mut self, turn: &Turn) {
        while let Some((_, call)) = self.sessions.refused.take_expired(turn.now.monotonic_us) {
            self.completed.push_back(Completed::Refused(call));
        }
    }
}

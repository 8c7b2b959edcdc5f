//! The state of follower fetch sessions (KIP-227) on the shards that own the partitions. A follower's session may
//! contain thousands of partitions across several shards. Each shard remembers what it last reported to the follower,
//! and reads only the partitions that may have changed since, so idle partitions cost nothing. For the sessions
//! of consumers, see `sessions`.
//!
//! Invariant: `ready` contains every partition that has something to report. It also contains those for which the last
//! response had more than a high watermark. If the follower's next fetch does not mention such a partition, its fetch
//! offset is unchanged, and the partition is read again at that offset.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use actor::fetch_part::{FetchConditions, PartitionFetch, PartitionFetchResult, ReplicaFetchPart};
use actor::message::{Message, WorkId};
use protocol::ErrorCode;
use types::{NodeId, TopicIdPartition};

use super::copy_limit::{CopyLimit, Lag};
use super::{Completed, Fetches, Reader};
use crate::partitions::{Partition, Partitions, ReadBudget, SessionKey, Watcher};
use crate::runtime::{Origin, Turn};

#[derive(Debug)]
struct Entry {
    item: PartitionFetch,
    /// The high watermark in the last response; -1 if that response was an error.
    high_watermark: i64,
    log_start_offset: i64,
    is_ready: bool,
}

/// One shard's partitions in a follower's fetch session.
#[derive(Debug)]
struct ReplicaSession {
    broker_epoch: i64,
    entries: BTreeMap<TopicIdPartition, Entry>,
    /// Partitions to read, in this order. Partitions that returned records move to the end, so that each gets
    /// its turn.
    ready: VecDeque<TopicIdPartition>,
    /// The waiting fetch and its conditions.
    waiting: Option<(WorkId, FetchConditions)>,
    copy_limit: CopyLimit,
}

#[derive(Default)]
pub(super) struct ReplicaSessions {
    by_key: BTreeMap<SessionKey, ReplicaSession>,
    /// Sessions with changed partitions. Their waiting fetches read at the end of the turn.
    to_wake: BTreeSet<SessionKey>,
}

impl ReplicaSession {
    fn make_ready(&mut self, id: TopicIdPartition) {
        if let Some(entry) = self.entries.get_mut(&id)
            && !entry.is_ready
        {
            entry.is_ready = true;
            self.ready.push_back(id);
        }
    }

    fn update_broker_epoch(&mut self, broker_epoch: i64) {
        if std::mem::replace(&mut self.broker_epoch, broker_epoch) != broker_epoch {
            let all: Vec<_> = self.entries.keys().copied().collect();
            all.into_iter().for_each(|id| self.make_ready(id));
        }
    }

    /// Reads all partitions in `ready`, and removes from that queue the partitions that have nothing to report.
    fn read_ready(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        key: SessionKey,
        conditions: &FetchConditions,
        is_full: bool,
    ) -> Vec<(TopicIdPartition, PartitionFetchResult)> {
        let mut answered = Vec::new();
        let mut outcomes = Vec::with_capacity(self.ready.len());
        let now_us = turn.now.monotonic_us;
        let mut budget = self.copy_limit.begin_read(now_us, conditions.max_bytes, self.ready.len());
        for _ in 0..self.ready.len() {
            let Some(id) = self.ready.pop_front() else {
                debug_assert!(false, "each round takes one partition");
                break;
            };
            let Some(entry) = self.entries.get_mut(&id) else {
                debug_assert!(false, "a forgotten partition leaves `ready`");
                continue;
            };
            debug_assert!(entry.is_ready, "a partition is in `ready` once, and is marked");
            let lag = entry.lag_of_copy(turn, reader.logs.partitions, &id, conditions);
            let mut read = |conditions: &FetchConditions, budget: &mut ReadBudget| {
                reader.read(turn, &id, &entry.item, conditions, budget)
            };
            let mut outcome = match lag {
                None => self.copy_limit.read_new_records(&id, &mut budget, |budget| read(conditions, budget)),
                Some(lag) => self.copy_limit.read_copy(id, lag, &mut budget, |budget| {
                    // A batch that is cut off would waste much of a small response, and count against the throttles.
                    let needs_whole_batches = budget.bytes_left < entry.item.max_bytes.max(0) as u64;
                    read(&FetchConditions { needs_whole_batches, ..conditions.clone() }, budget)
                }),
            };
            let has_more = subscribe(reader.logs.partitions, key, &id, entry.item.fetch_offset);
            let is_answered = entry.must_answer(&mut outcome, is_full);
            // A new high watermark alone is never repeated, so it needs no further read.
            let may_repeat = is_answered && (is_full || outcome.size > 0 || outcome.is_urgent());
            match (has_more && outcome.size == 0 && !outcome.error.is_error(), may_repeat) {
                (true, _) => self.ready.push_back(id),
                (false, true) => answered.push(id),
                // Only the first read of a fetch records the follower's progress.
                (false, false)
                    if !conditions.is_first_read
                        && has_stale_progress(turn, reader.logs.partitions, &id, &entry.item, conditions) =>
                {
                    self.ready.push_back(id);
                }
                (false, false) => entry.is_ready = false,
            }
            if is_answered {
                outcomes.push((id, outcome));
            }
        }
        self.ready.extend(answered);
        self.copy_limit.end_read(now_us, &budget);
        outcomes
    }
}

impl Entry {
    /// `None` if the high watermark waits for the follower.
    fn lag_of_copy(
        &self,
        turn: &Turn,
        partitions: &Partitions,
        id: &TopicIdPartition,
        conditions: &FetchConditions,
    ) -> Option<Lag> {
        let offset = self.item.fetch_offset;
        // This saves in-sync followers the lookup.
        if (0..=offset).contains(&self.high_watermark) {
            return None;
        }
        let partition = partitions.get(id)?;
        let end = partition.log.log_end_offset();
        // Below the start, a follower gets the producers of deleted records, whole or not at all.
        let is_copy = offset >= partition.log.log_start_offset().0
            && partition.replica.is_catching_up(NodeId(conditions.replica_id), end, turn.now.monotonic_us);
        is_copy.then(|| Lag { fetch_offset: offset, offsets: end.0.saturating_sub(offset) })
    }

    /// Whether the response must include this partition. Also stores its high watermark and log start offset, to
    /// compare with at the next fetch.
    fn must_answer(&mut self, outcome: &mut PartitionFetchResult, is_full: bool) -> bool {
        let failed = outcome.error != ErrorCode::None;
        let high_watermark = if failed { -1 } else { outcome.high_watermark };
        let log_start_moved = self.log_start_offset != outcome.log_start_offset;
        // Tell the follower about a new log start offset immediately, because a DeleteRecords request may be waiting
        // for the follower to delete the same records.
        outcome.concerns_follower = log_start_moved && !failed && !is_full;
        let is_answered = is_full
            || failed
            || outcome.size > 0
            || outcome.redirects_fetcher()
            || log_start_moved
            || self.high_watermark != high_watermark;
        self.high_watermark = high_watermark;
        self.log_start_offset = outcome.log_start_offset;
        is_answered
    }
}

impl Fetches {
    /// Updates the session from the fetch, then reads the partitions that may have changed.
    pub fn run_replica_part(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        origin: Origin,
        part: ReplicaFetchPart,
    ) -> Vec<(TopicIdPartition, PartitionFetchResult)> {
        let from = Watcher::of(origin, reader.logs.cluster.shard);
        let key = SessionKey { shard: from.shard, session: part.session };
        let ReplicaFetchPart { is_new, items, forgotten, conditions, watch, .. } = part;
        if is_new {
            self.end_replica_session(reader.logs.partitions, key);
            let session = ReplicaSession {
                broker_epoch: conditions.broker_epoch,
                entries: BTreeMap::new(),
                ready: VecDeque::new(),
                waiting: None,
                copy_limit: CopyLimit::new(
                    reader.logs.cluster.node.limits.copy_bytes_per_response,
                    turn.now.monotonic_us,
                ),
            };
            self.replica_sessions.by_key.insert(key, session);
        }
        let Some(session) = self.replica_sessions.by_key.get_mut(&key) else {
            debug_assert!(false, "a session's first part creates it, and none follows its end");
            return Vec::new();
        };
        for id in &forgotten {
            if session.entries.remove(id).is_some_and(|entry| entry.is_ready) {
                session.ready.retain(|ready| ready != id);
            }
            unsubscribe(reader.logs.partitions, key, id);
        }
        session.update_broker_epoch(conditions.broker_epoch);
        if conditions.is_first_read {
            let follower = NodeId(conditions.replica_id);
            reader.replication.on_session_fetch(reader.logs.cluster, follower, turn.now.monotonic_us);
            session.copy_limit.on_fetch(turn.now.monotonic_us);
        }
        for (id, item) in items {
            let was_ready = match session.entries.get_mut(&id) {
                Some(entry) => {
                    entry.item = item;
                    std::mem::replace(&mut entry.is_ready, true)
                }
                None => {
                    let entry = Entry { item, high_watermark: -1, log_start_offset: -1, is_ready: true };
                    session.entries.insert(id, entry);
                    false
                }
            };
            if !was_ready {
                session.ready.push_back(id);
            }
        }
        let outcomes = session.read_ready(turn, reader, key, &conditions, is_new);
        session.waiting = watch.then_some((from.id, FetchConditions { is_first_read: false, ..conditions }));
        outcomes
    }

    /// Makes followers' waiting fetches read the partitions that have changed.
    pub(super) fn poll_replica_sessions(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
    ) -> Option<Completed> {
        loop {
            let key = self.replica_sessions.to_wake.pop_first()?;
            let Some(session) = self.replica_sessions.by_key.get_mut(&key) else { continue };
            let Some((id, conditions)) = session.waiting.take() else { continue };
            if key.shard != reader.logs.cluster.shard {
                turn.send(key.shard, Message::FetchWake { id });
                continue;
            }
            // The fetch may have been answered in its first read. A read now would count as reported, but reach no one.
            let Some(wait) = self.replica_fetches.get_mut(id) else { continue };
            wait.store_all(session.read_ready(turn, reader, key, &conditions, false));
            if wait.is_complete() {
                return self.complete_replica_fetch(turn, &mut reader.logs, id);
            }
            session.waiting = Some((id, conditions));
        }
    }

    pub fn end_replica_session(&mut self, partitions: &mut Partitions, key: SessionKey) {
        let Some(session) = self.replica_sessions.by_key.remove(&key) else { return };
        for id in session.entries.keys() {
            unsubscribe(partitions, key, id);
        }
    }
}

impl ReplicaSessions {
    /// Marks a changed partition as ready to read in every follower session that contains it. `wakes` is true if the
    /// change should also complete those sessions' waiting fetches.
    pub fn mark_ready(&mut self, partition: &Partition, wakes: bool) {
        for key in &partition.sessions {
            let Some(session) = self.by_key.get_mut(key) else {
                debug_assert!(false, "a session that ends leaves its partitions");
                continue;
            };
            session.make_ready(partition.id);
            if wakes && session.waiting.is_some() {
                self.to_wake.insert(*key);
            }
        }
    }
}

/// Whether a delayed fetch has replaced the follower's offsets in `item` with lower ones, or the follower needs a
/// new fetch to join the ISR.
fn has_stale_progress(
    turn: &Turn,
    partitions: &Partitions,
    id: &TopicIdPartition,
    item: &PartitionFetch,
    conditions: &FetchConditions,
) -> bool {
    let Some(partition) = partitions.get(id) else { return false };
    partition.replica.follower(NodeId(conditions.replica_id)).is_some_and(|known| {
        known.log_end_offset.0 < item.fetch_offset
            || known.log_start_offset.0 < item.log_start_offset
            || partition.replica.awaits_fetch(known, turn.now.monotonic_us)
    })
}

/// Subscribes the session to the partition, so that every change to the partition marks it as ready in the session.
/// Returns true if the log has records at or after `fetch_offset`.
fn subscribe(partitions: &mut Partitions, key: SessionKey, id: &TopicIdPartition, fetch_offset: i64) -> bool {
    let Some(partition) = partitions.get_mut(id) else { return false };
    if !partition.sessions.contains(&key) {
        partition.sessions.push(key);
    }
    partition.replica.is_leader() && partition.log.log_end_offset().0 > fetch_offset
}

fn unsubscribe(partitions: &mut Partitions, key: SessionKey, id: &TopicIdPartition) {
    if let Some(partition) = partitions.get_mut(id) {
        partition.sessions.retain(|session| *session != key);
    }
}

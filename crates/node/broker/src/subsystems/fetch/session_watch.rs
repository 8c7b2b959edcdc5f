//! Watches this shard's partitions for the fetch sessions of consumers, so that a fetch need not read idle partitions,
//! nor ask their shards. `session_fetch` is the other side.
//!
//! Invariant: after a read for a session has ended at `PartitionFetchResult::end_offset`, the session gets a
//! `SessionChange` for the next change of that partition.

use std::collections::{BTreeMap, BTreeSet};

use actor::fetch_part::{FetchConditions, PartitionFetch, PartitionFetchResult, SessionChange};
use actor::message::Message;
use actor::metrics::TopicCounts;
use types::TopicIdPartition;

use super::response::count_served;
use super::{Completed, Fetches, Reader};
use crate::partitions::{OnChange, PartitionWatch, Partitions, ReadBudget, SessionKey};
use crate::runtime::Turn;
use crate::subsystems::logs::OpenLogs;

#[derive(Debug)]
struct WatchedSession {
    conditions: FetchConditions,
    /// The partitions that have a watch for the session.
    partitions: BTreeSet<TopicIdPartition>,
}

#[derive(Debug, Default)]
pub(super) struct SessionWatches {
    sessions: BTreeMap<SessionKey, WatchedSession>,
    /// The watches that have fired in this turn.
    fired: BTreeMap<SessionKey, Vec<(TopicIdPartition, PartitionWatch)>>,
}

impl SessionWatches {
    /// Must be called before the reads of each fetch, because a consumer can change its conditions.
    pub fn set_conditions(&mut self, key: SessionKey, conditions: &FetchConditions) {
        let conditions = conditions.clone();
        match self.sessions.get_mut(&key) {
            Some(session) => session.conditions = conditions,
            None => {
                drop(self.sessions.insert(key, WatchedSession { conditions, partitions: BTreeSet::new() }))
            }
        }
    }

    /// Fires the watches of a partition that has changed. They are reported in `poll_session_changes`.
    pub fn fire(&mut self, id: TopicIdPartition, watches: &mut BTreeMap<SessionKey, PartitionWatch>) {
        watches.retain(|key, watch| {
            // A watch that was not renewed since the last change may belong to a consumer that is gone.
            if watch.on_change == OnChange::Nothing {
                if let Some(session) = self.sessions.get_mut(key) {
                    session.partitions.remove(&id);
                }
                return false;
            }
            self.fired.entry(*key).or_default().push((id, watch.clone()));
            watch.on_change = OnChange::Nothing;
            true
        });
    }

    /// Watches a partition from the offset at which `outcome` ends.
    pub fn watch(
        &mut self,
        logs: &mut OpenLogs,
        key: SessionKey,
        id: &TopicIdPartition,
        item: &PartitionFetch,
        outcome: &PartitionFetchResult,
    ) {
        let Some(session) = self.sessions.get_mut(&key) else {
            debug_assert!(false, "`set_conditions` comes before the reads");
            return;
        };
        let Some(fetch_offset) = outcome.end_offset(item, &session.conditions) else { return };
        let Some(partition) = logs.partitions.get_mut(id) else {
            debug_assert!(false, "the read of a missing partition fails");
            return;
        };
        let reads_ahead = key.shard != logs.cluster.shard && outcome.size == 0;
        let watch = PartitionWatch {
            item: PartitionFetch { fetch_offset, ..item.clone() },
            on_change: if reads_ahead { OnChange::Records } else { OnChange::Notice },
        };
        if partition.session_watches.insert(key, watch).is_none() {
            session.partitions.insert(*id);
        }
    }
}

impl Fetches {
    pub fn unwatch_session(&mut self, partitions: &mut Partitions, key: SessionKey) {
        let Some(session) = self.session_watches.sessions.remove(&key) else { return };
        for id in &session.partitions {
            if let Some(partition) = partitions.get_mut(id) {
                partition.session_watches.remove(&key);
            }
        }
    }

    /// Called with the watches of a partition that is deleted. A session can outlive any number of topics.
    pub fn on_partition_deleted(
        &mut self,
        id: &TopicIdPartition,
        watches: &BTreeMap<SessionKey, PartitionWatch>,
    ) {
        for key in watches.keys() {
            if let Some(session) = self.session_watches.sessions.get_mut(key) {
                session.partitions.remove(id);
            }
        }
    }

    /// The number of partitions that are watched, summed over all sessions.
    pub fn session_watch_count(&self) -> usize {
        self.session_watches.sessions.values().map(|session| session.partitions.len()).sum()
    }

    /// Each session gets one message, however many of its partitions have changed in this turn.
    pub(super) fn poll_session_changes(&mut self, turn: &mut Turn, reader: &mut Reader) -> Option<Completed> {
        while let Some((key, fired)) = self.session_watches.fired.pop_first() {
            let Some(session) = self.session_watches.sessions.get(&key) else { continue };
            let conditions = session.conditions.clone();
            let mut budget = ReadBudget::new(conditions.max_bytes);
            let mut changes = Vec::with_capacity(fired.len());
            for (id, PartitionWatch { item, on_change }) in fired {
                let mut outcome = None;
                if on_change == OnChange::Records {
                    let read = reader.read(turn, &id, &item, &conditions, &mut budget);
                    self.session_watches.watch(&mut reader.logs, key, &id, &item, &read);
                    // The budget may have gone to a partition that the session has forgotten. The fetch then reads again.
                    let end = read.end_offset(&item, &conditions);
                    let lacks_records = read.size == 0 && end.is_some_and(|end| end > item.fetch_offset);
                    outcome = (!lacks_records).then_some(read);
                }
                changes.push(SessionChange { id, item, outcome, read_at_us: turn.now.monotonic_us });
            }
            if key.shard != reader.logs.cluster.shard {
                turn.send(key.shard, Message::SessionChanged { session: key.session, changes });
            } else if let Some(completed) = self.on_changes(turn, reader, key.shard, key.session, changes) {
                return Some(completed);
            }
        }
        None
    }
}

/// The consumer has got the last results of these partitions, so it is likely to want their next records too.
pub(crate) fn on_session_served(
    partitions: &mut Partitions,
    key: SessionKey,
    served: &[(TopicIdPartition, TopicCounts)],
) {
    count_served(partitions, served);
    for (id, _) in served {
        let Some(partition) = partitions.get_mut(id) else { continue };
        if let Some(watch) = partition.session_watches.get_mut(&key)
            && watch.on_change == OnChange::Notice
        {
            watch.on_change = OnChange::Records;
        }
    }
}

//! Tracks which waiting fetches are watching this shard's partitions. The fetch itself may be waiting on another shard.
//! The watch of another shard's fetch fires only once, and that fetch registers a new one when it reads again. A fetch
//! of this shard keeps its watch until it ends. A consumer's incremental fetch uses `session_watch` instead.

use std::collections::BTreeMap;

use actor::event::ShardId;
use actor::fetch_part::FetchConditions;
use actor::message::{Message, WorkId};
use types::TopicIdPartition;

use super::{Completed, Fetches, Reader};
use crate::partitions::{Partitions, ReplicaFetchState, Slot, Watcher};
use crate::runtime::Turn;

#[derive(Default)]
pub(super) struct Watches {
    /// The partitions that each waiting fetch watches.
    slots: BTreeMap<Watcher, Vec<Slot>>,
    /// This shard's fetches that must read again in this turn, with their partitions that have changed.
    woken: BTreeMap<WorkId, Vec<TopicIdPartition>>,
}

impl Watches {
    pub fn watch(
        &mut self,
        partitions: &mut Partitions,
        watcher: Watcher,
        ids: &[TopicIdPartition],
        conditions: &FetchConditions,
    ) {
        let mut slots = Vec::with_capacity(ids.len());
        for id in ids {
            if let Some(slot) = partitions.slot(id)
                && let Some(partition) = partitions.at_mut(slot)
            {
                let watchers = match conditions.is_from_replica() {
                    true => &mut partition.waiting_replica_fetches,
                    false => &mut partition.waiting_fetches,
                };
                watchers.insert(watcher);
                slots.push(slot);
            }
        }
        if !slots.is_empty() {
            let replaced = self.slots.insert(watcher, slots);
            debug_assert!(replaced.is_none(), "a fetch watches again only after its watch has fired");
        }
    }

    pub fn unwatch(&mut self, partitions: &mut Partitions, watcher: Watcher) {
        for slot in self.slots.remove(&watcher).unwrap_or_default() {
            if let Some(partition) = partitions.at_mut_unless_removed(slot) {
                partition.waiting_fetches.remove(&watcher);
                partition.waiting_replica_fetches.remove(&watcher);
            }
        }
    }
}

impl Fetches {
    /// Tells all that watch a partition that it has changed. The fetches of this shard read in `poll_changes`.
    pub fn on_partition_changed(
        &mut self,
        turn: &mut Turn,
        shard: ShardId,
        partitions: &mut Partitions,
        slot: Slot,
    ) {
        let Some(partition) = partitions.at_mut(slot) else { return };
        let id = partition.id;
        let mut watchers: Vec<Watcher> = Vec::new();
        if std::mem::take(&mut partition.concerns_consumers) {
            watchers.extend(&partition.waiting_fetches);
            self.session_watches.fire(id, &mut partition.session_watches);
        }
        // A follower reads to the end of the log, so a new high watermark alone does not wake it.
        let state = ReplicaFetchState {
            log_start_offset: partition.log.log_start_offset(),
            log_end_offset: partition.log.log_end_offset(),
            leader_epoch: partition.replica.leader_epoch,
            offline: partition.offline,
        };
        let wakes_replicas =
            partition.replicas_woken_for.replace(state) != Some(state) || !partition.replica.is_leader();
        if wakes_replicas {
            watchers.extend(&partition.waiting_replica_fetches);
        }
        self.replica_sessions.mark_ready(partition, wakes_replicas);
        for watcher in watchers {
            if watcher.shard == shard {
                self.watches.woken.entry(watcher.id).or_default().push(id);
                continue;
            }
            self.watches.unwatch(partitions, watcher);
            turn.send(watcher.shard, Message::FetchWake { id: watcher.id });
        }
    }

    /// Each fetch reads once, however many of its partitions have changed.
    pub fn poll_woken(&mut self, turn: &mut Turn, reader: &mut Reader) -> Option<Completed> {
        loop {
            let (id, mut changed) = self.watches.woken.pop_first()?;
            changed.sort_unstable();
            let Some((deadline, mut wait)) = self.waiting.take_with_deadline(id) else { continue };
            // A follower is not woken for a new high watermark, so any of its results may be out of date.
            let is_replica = wait.conditions.is_from_replica();
            let mut due = Vec::new();
            for (index, partition) in wait.partitions.iter().enumerate() {
                // Partitions with records are read again, so that they count against the limit of the response.
                let has_changed = partition.location.is_ok_and(|(id, _)| changed.binary_search(&id).is_ok());
                if is_replica || partition.item.fetch_offset < partition.outcome.high_watermark || has_changed
                {
                    due.push(index);
                }
            }
            self.read_here(turn, reader, due, &mut wait);
            if let Some(completed) = self.complete_or_wait(id, deadline, wait) {
                return Some(completed);
            }
        }
    }
}

//! Tracks which waiting fetches are watching this shard's partitions. The fetch itself may be waiting on another shard.
//! A watch fires only once: when one of its partitions changes, the fetch reads again, and registers a new watch if it
//! still has to wait.

use actor::event::ShardId;
use actor::message::{Message, WorkId};
use platform::{Planted, is_planted};
use types::TopicIdPartition;

use crate::partition::ReplicaFetchState;
use crate::partitions::Slot;
use crate::shard::{Shard, Turn};

/// A waiting fetch, and the shard that keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Watcher {
    pub shard: ShardId,
    pub id: WorkId,
}

impl Shard {
    pub(crate) fn watch(&mut self, watcher: Watcher, partitions: &[TopicIdPartition], is_replica: bool) {
        let mut slots = Vec::with_capacity(partitions.len());
        for id in partitions {
            if let Some(slot) = self.partitions.slot(id)
                && let Some(partition) = self.partitions.at_mut(slot)
            {
                let watchers = match is_replica {
                    true => &mut partition.waiting_replica_fetches,
                    false => &mut partition.waiting_fetches,
                };
                watchers.insert(watcher);
                slots.push(slot);
            }
        }
        if !slots.is_empty() {
            self.requests.watches.insert(watcher, slots);
        }
    }

    pub(crate) fn unwatch(&mut self, watcher: Watcher) {
        for slot in self.requests.watches.remove(&watcher).unwrap_or_default() {
            if let Some(partition) = self.partitions.at_mut(slot) {
                partition.waiting_fetches.remove(&watcher);
                partition.waiting_replica_fetches.remove(&watcher);
            }
        }
    }

    /// Wakes the fetches that are waiting on a partition, and unregisters them from it.
    pub(crate) fn wake_watchers(&mut self, turn: &mut Turn, slot: Slot) {
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        self.shares.queues.on_partition_changed(&partition.id);
        let mut watchers = std::mem::take(&mut partition.waiting_fetches);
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
            watchers.append(&mut partition.waiting_replica_fetches);
        }
        self.mark_replica_sessions_ready(slot, wakes_replicas);
        for watcher in watchers {
            self.unwatch(watcher);
            if watcher.shard == self.id {
                crate::handlers::fetch::on_wake_here(self, turn, watcher.id);
            } else if !is_planted(Planted::WakeLost) {
                turn.send(watcher.shard, Message::FetchWake { id: watcher.id });
            }
        }
    }
}

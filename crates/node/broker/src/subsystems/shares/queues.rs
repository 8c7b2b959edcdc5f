//! The queues of a shard: finds them by partition and group, and knows which of them have changed or are due.

use std::collections::{BTreeMap, BTreeSet};

use protocol::Str;
use types::TopicIdPartition;

use super::config::ShareGroups;
use super::queue::Queue;

/// Identifies a queue. A share partition that is loaded again gets a new id, so late results miss it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueueId(u64);

#[derive(Default)]
pub(crate) struct Queues {
    by_id: BTreeMap<QueueId, Box<Queue>>,
    by_partition: BTreeMap<TopicIdPartition, BTreeMap<Str, QueueId>>,
    last_id: u64,
    /// The queues that are served at the end of the turn.
    changed: BTreeSet<QueueId>,
    /// When each queue with a timer is due, in monotonic microseconds.
    timers: BTreeSet<(u64, QueueId)>,
}

impl Queues {
    pub(super) fn find(&self, partition: &TopicIdPartition, group: &str) -> Option<QueueId> {
        self.by_partition.get(partition)?.get(group).copied()
    }

    pub(super) fn get(&mut self, id: QueueId) -> Option<&mut Queue> {
        self.by_id.get_mut(&id).map(Box::as_mut)
    }

    /// Like `get`. The queue is served at the end of the turn.
    pub(super) fn change(&mut self, id: QueueId) -> Option<&mut Queue> {
        let queue = self.by_id.get_mut(&id)?;
        self.changed.insert(id);
        Some(queue)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Queue> {
        self.by_id.values().map(Box::as_ref)
    }

    pub(super) fn of_group(&self, group: &str) -> Vec<QueueId> {
        self.by_partition.values().filter_map(|groups| groups.get(group).copied()).collect()
    }

    pub(super) fn insert(&mut self, queue: Queue) -> QueueId {
        debug_assert!(self.find(&queue.id, &queue.group).is_none(), "a share partition has one queue");
        self.last_id += 1;
        let id = QueueId(self.last_id);
        self.by_partition.entry(queue.id).or_default().insert(queue.group.clone(), id);
        self.by_id.insert(id, Box::new(queue));
        id
    }

    pub(super) fn remove(&mut self, id: QueueId) -> Option<Box<Queue>> {
        self.schedule(id, None);
        let queue = self.by_id.remove(&id)?;
        let groups = self.by_partition.get_mut(&queue.id)?;
        groups.remove(&queue.group);
        if groups.is_empty() {
            self.by_partition.remove(&queue.id);
        }
        Some(queue)
    }

    /// Called when a partition has new records, another leader, or is about to be deleted.
    #[inline]
    pub fn on_partition_changed(&mut self, partition: &TopicIdPartition) {
        if let Some(groups) = self.by_partition.get(partition) {
            self.changed.extend(groups.values());
        }
    }

    pub(super) fn reconfigure(&mut self, config: &ShareGroups) {
        for (id, queue) in &mut self.by_id {
            queue.reconfigure(config.of(&queue.group));
            self.changed.insert(*id);
        }
    }

    pub(super) fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    pub(super) fn take_changed(&mut self) -> BTreeSet<QueueId> {
        std::mem::take(&mut self.changed)
    }

    /// Sets the time at which the queue is served even if nothing changes it.
    pub(super) fn schedule(&mut self, id: QueueId, at_us: Option<u64>) {
        let Some(queue) = self.by_id.get_mut(&id).filter(|queue| queue.timer_us != at_us) else { return };
        if let Some(old_us) = std::mem::replace(&mut queue.timer_us, at_us) {
            self.timers.remove(&(old_us, id));
        }
        self.timers.extend(at_us.map(|at_us| (at_us, id)));
    }

    pub(super) fn next_deadline(&self) -> Option<u64> {
        if self.has_changed() { Some(0) } else { self.timers.first().map(|(at_us, _)| *at_us) }
    }

    pub(super) fn on_tick(&mut self, now_us: u64) {
        while let Some(&(_, id)) = self.timers.first().filter(|(at_us, _)| *at_us <= now_us) {
            self.schedule(id, None);
            self.changed.insert(id);
        }
    }
}

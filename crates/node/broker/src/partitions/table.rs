//! The partitions of a shard, by id and by slot. A partition keeps its slot until it is removed.

use std::collections::BTreeMap;

use actor::event::DirectoryIndex;
use storage::TailBudget;
use types::{TopicIdPartition, Uuid};

use super::open_files::OpenFiles;
use super::partition::Partition;

/// The memory of a node for the recent batches of its logs. It serves 8,000 partitions with batches of 1 KiB. A partition
/// takes at most 32 KiB, so an equal share for each shard holds none back.
const TAIL_BYTES_MAX: usize = 16 << 20;

/// The index of a partition in its shard's partition table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slot(u32);

impl Slot {
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

#[derive(Debug, Default)]
pub(crate) struct Partitions {
    slots: Vec<Option<Box<Partition>>>,
    free: Vec<u32>,
    /// For each topic, the slots by partition index. A fetch looks up all its partitions, so this must be cheap.
    by_topic: BTreeMap<u128, Vec<Option<Slot>>>,
    /// Partitions that changed in this turn, without duplicates.
    changed: Vec<Slot>,
    pub files: OpenFiles,
    pub tails: TailBudget,
    /// The partition most recently returned by `at_mut`. It may have opened files since then, so its files have to be
    /// counted again.
    in_use: Option<Slot>,
    /// Log directories in which a file could not be synced before it was closed.
    failed: Vec<(DirectoryIndex, storage::Error)>,
    /// The partitions whose logs need a verification or a repair.
    needing_attention: Vec<TopicIdPartition>,
}

impl Partitions {
    pub fn new(shards: u16) -> Partitions {
        Partitions {
            tails: TailBudget::new(TAIL_BYTES_MAX / usize::from(shards.max(1))),
            ..Partitions::default()
        }
    }

    pub fn slot(&self, id: &TopicIdPartition) -> Option<Slot> {
        *self.by_topic.get(&key_of(id.topic_id))?.get(usize::try_from(id.partition).ok()?)?
    }

    /// The partition must exist. So the callers' returns on `None` cannot happen, and need no assertion of their own.
    pub fn at(&self, slot: Slot) -> Option<&Partition> {
        let Some(Some(partition)) = self.slots.get(slot.0 as usize) else {
            debug_assert!(false, "a slot is used only while its partition exists");
            return None;
        };
        Some(partition)
    }

    /// The partition must exist, as for `at`.
    pub fn at_mut(&mut self, slot: Slot) -> Option<&mut Partition> {
        let Some(partition) = self.at_mut_unless_removed(slot) else {
            debug_assert!(false, "a slot is used only while its partition exists");
            return None;
        };
        Some(partition)
    }

    /// For a slot that was kept from an earlier step. It may be free by now, or belong to another partition.
    pub fn at_mut_unless_removed(&mut self, slot: Slot) -> Option<&mut Partition> {
        if self.in_use != Some(slot) {
            self.count_files();
            self.in_use = Some(slot);
        }
        self.slots.get_mut(slot.0 as usize)?.as_deref_mut()
    }

    pub fn get(&self, id: &TopicIdPartition) -> Option<&Partition> {
        self.at(self.slot(id)?)
    }

    pub fn get_mut(&mut self, id: &TopicIdPartition) -> Option<&mut Partition> {
        self.at_mut(self.slot(id)?)
    }

    pub fn insert(&mut self, partition: Partition) -> Slot {
        let id = partition.id;
        debug_assert!(self.slot(&id).is_none(), "a partition has one slot");
        let index = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() as u32 - 1
        });
        if let Some(place) = self.slots.get_mut(index as usize) {
            *place = Some(Box::new(partition));
        }
        let of_topic = self.by_topic.entry(key_of(id.topic_id)).or_default();
        let at = usize::try_from(id.partition).expect("the metadata has no negative partition");
        if of_topic.len() <= at {
            of_topic.resize(at + 1, None);
        }
        of_topic[at] = Some(Slot(index));
        // Count the files of the partition that was in use so far, then mark the new partition as in use. The next call
        // to `count_files` then counts the files that the new partition has opened.
        self.count_files();
        self.in_use = Some(Slot(index));
        Slot(index)
    }

    pub fn remove(&mut self, id: &TopicIdPartition) -> Option<Box<Partition>> {
        let key = key_of(id.topic_id);
        let of_topic = self.by_topic.get_mut(&key)?;
        let slot = of_topic.get_mut(usize::try_from(id.partition).ok()?)?.take()?;
        while of_topic.pop_if(|last| last.is_none()).is_some() {}
        if of_topic.is_empty() {
            self.by_topic.remove(&key);
        }
        self.changed.retain(|&changed| changed != slot);
        self.free.push(slot.0);
        self.files.set(slot, 0);
        self.slots.get_mut(slot.0 as usize)?.take()
    }

    pub fn of_topic(&self, topic_id: Uuid) -> impl Iterator<Item = (&TopicIdPartition, Slot)> {
        let slots = self.by_topic.get(&key_of(topic_id)).into_iter().flatten().flatten();
        slots.filter_map(|&slot| Some((&self.at(slot)?.id, slot)))
    }

    /// In the order of their ids.
    pub fn all_slots(&self) -> Vec<Slot> {
        self.by_topic.values().flatten().flatten().copied().collect()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Partition> {
        self.by_topic.values().flatten().flatten().filter_map(|&slot| self.at(slot))
    }

    /// Marks a partition as changed, so that requests that wait for it are checked at the end of the turn.
    pub fn mark_changed(&mut self, slot: Slot) {
        self.mark(slot, true);
    }

    /// Like `mark_changed`, for an append that consumers cannot see yet.
    pub fn mark_uncommitted_append(&mut self, slot: Slot) {
        self.mark(slot, false);
    }

    fn mark(&mut self, slot: Slot, concerns_consumers: bool) {
        let Some(partition) = self.slots.get_mut(slot.index()).and_then(Option::as_deref_mut) else {
            debug_assert!(false, "a slot is used only while its partition exists");
            return;
        };
        partition.concerns_consumers |= concerns_consumers;
        if !partition.changed {
            partition.changed = true;
            self.changed.push(slot);
        }
    }

    pub fn take_changed(&mut self) -> Vec<Slot> {
        // A copy keeps the capacity for the next turn.
        let changed = Vec::from_iter(self.changed.drain(..));
        for slot in &changed {
            if let Some(partition) = self.at_mut(*slot) {
                partition.changed = false;
            }
        }
        changed
    }

    pub fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Updates the open file count of the most recently accessed partition (`in_use`), and closes files if the shard
    /// has too many open.
    fn count_files(&mut self) {
        let Some(slot) = self.in_use.take() else { return };
        let Some(partition) = self.slots.get_mut(slot.index()).and_then(Option::as_deref_mut) else { return };
        if partition.log.stored.take_needs_attention() {
            self.needing_attention.push(partition.id);
        }
        if !partition.take_opened_files() {
            return;
        }
        self.files.set(slot, partition.open_files());
        if self.files.is_exceeded() {
            self.free_files(self.files.max());
        }
    }

    /// Closes files until only `left` remain open, skipping files that are being read or synced. A file with unsynced
    /// data is synced before it is closed, which blocks the thread. `free_files_ahead` keeps the number of such files
    /// small.
    fn free_files(&mut self, left: usize) {
        let before = self.files.total();
        // Go through the queue up to twice, because the first visit to a partition only marks its recently used files
        // as idle.
        for _ in 0..self.files.queued().saturating_mul(2) {
            if self.files.total() <= left {
                break;
            }
            let Some(slot) = self.files.next() else { break };
            let Some(partition) = self.slots.get_mut(slot.index()).and_then(Option::as_deref_mut) else {
                continue;
            };
            self.failed.extend(partition.free_files().err());
            self.files.set(slot, partition.open_files());
        }
        self.files.closed_for_others += before.saturating_sub(self.files.total()) as u64;
        if self.files.total() > left {
            self.files.raise_bound();
        }
    }

    /// Closes half of the shard's open files. Called when the operating system refuses to open more. Returns false if
    /// none could be closed.
    pub fn close_half(&mut self) -> bool {
        self.count_files();
        let before = self.files.total();
        self.free_files(before / 2);
        self.files.total() < before
    }

    /// Closes the partition's files that have not been used since the last call. Returns true if the shard is near its
    /// open file limit and flushing this partition would allow more files to be closed.
    pub fn close_idle_files(&mut self, slot: Slot) -> bool {
        let Some(partition) = self.slots.get_mut(slot.index()).and_then(Option::as_deref_mut) else {
            return false;
        };
        let left_unsynced = partition.close_idle_files();
        self.files.set(slot, partition.open_files());
        left_unsynced && self.files.is_nearly_full()
    }

    /// Called at the end of a turn. If the shard is near its open file limit, closes about as many idle files as were
    /// opened during this turn, to leave capacity for the next turn. Returns the partitions that must be flushed before
    /// their idle files can be closed.
    pub fn free_files_ahead(&mut self, max: usize) -> Vec<Slot> {
        self.count_files();
        self.files.set_max(max);
        let opened = self.files.take_opened();
        let mut unsynced = Vec::new();
        // New connections lower the limit, also while no file is opened.
        if opened == 0 && !self.files.is_exceeded() {
            return unsynced;
        }
        for _ in 0..opened.saturating_mul(2).saturating_add(16).min(self.files.queued()) {
            if !self.files.is_nearly_full() {
                break;
            }
            let Some(slot) = self.files.next() else { break };
            if self.close_idle_files(slot) {
                unsynced.push(slot);
            }
        }
        unsynced
    }

    pub fn needs_attention(&mut self) -> bool {
        self.count_files();
        !self.needing_attention.is_empty()
    }

    pub fn take_needing_attention(&mut self) -> Vec<TopicIdPartition> {
        std::mem::take(&mut self.needing_attention)
    }

    /// Log directories in which a file could not be synced before it was closed. The caller must take them offline.
    pub fn take_unsynced_directories(&mut self) -> Vec<(DirectoryIndex, storage::Error)> {
        std::mem::take(&mut self.failed)
    }
}

/// Numbers compare faster than arrays, and in the same order.
fn key_of(topic_id: Uuid) -> u128 {
    u128::from_be_bytes(topic_id.0)
}

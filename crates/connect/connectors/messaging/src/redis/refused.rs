//! The bad records whose dead letters may not be in Kafka yet.
//!
//! The offset in Redis passes a bad record before the worker has written its dead letter. So the stored value also lists
//! such records, and the next task reads them again and reports them.
//!
//! ```text
//! (listed in Redis) -> Owed -> Reported -> Flushed -> (no longer listed)
//!      (a new bad record) -------^     pre_commit  the next write
//! ```

use std::collections::BTreeMap;
use std::ops::Range;

use connect_api::{Origin, TopicPartition};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Owed,
    Reported,
    /// After `pre_commit` the worker waits for its dead letters. If that fails, it gives the task no more work.
    Flushed,
}

#[derive(Default)]
struct Partition {
    records: BTreeMap<i64, Stage>,
    /// The offsets that Redis has, and that are read again only for their dead letters.
    replayed: Range<i64>,
    /// What Redis lists.
    stored: Vec<i64>,
}

impl Partition {
    fn listed(&self) -> Vec<i64> {
        let open = self.records.iter().filter(|(_, stage)| **stage != Stage::Flushed);
        open.map(|(offset, _)| *offset).collect()
    }
}

#[derive(Default)]
pub struct Refused(BTreeMap<TopicPartition, Partition>);

impl Refused {
    /// Takes over what Redis lists beside the offset `next`. Returns the offset at which to read.
    pub fn open(&mut self, partition: &TopicPartition, next: i64, stored: Vec<i64>) -> i64 {
        let owed = stored.iter().filter(|offset| (0..next).contains(*offset));
        let records: BTreeMap<_, _> = owed.map(|offset| (*offset, Stage::Owed)).collect();
        let first = records.keys().next().copied().unwrap_or(next);
        self.0.insert(partition.clone(), Partition { records, replayed: first..next, stored });
        first
    }

    pub fn close(&mut self, partitions: &[TopicPartition]) {
        self.0.retain(|partition, _| !partitions.contains(partition));
    }

    /// Whether Redis has the record, or has passed it.
    pub fn is_replayed(&mut self, origin: &Origin) -> bool {
        let Some(partition) = self.0.get_mut(&origin.partition) else { return false };
        if !partition.replayed.is_empty() && origin.offset < partition.replayed.start {
            // The topic was created again.
            partition.replayed = 0..0;
        }
        partition.replayed.contains(&origin.offset)
    }

    /// A `put` has succeeded with this record. Until then the worker may repeat the `put`.
    pub fn on_put(&mut self, origin: &Origin) {
        let Some(partition) = self.0.get_mut(&origin.partition) else { return };
        partition.replayed.start = partition.replayed.start.max(origin.offset + 1);
        if partition.replayed.is_empty() {
            // Retention or compaction has removed those that have not come.
            partition.records.retain(|_, stage| *stage != Stage::Owed);
        }
    }

    /// Redis has another offset than the task has read.
    pub fn on_moved(&mut self, partition: &TopicPartition, next: i64) {
        if let Some(partition) = self.0.get_mut(partition) {
            partition.replayed.end = partition.replayed.end.min(next);
        }
    }

    pub fn is_owed(&self, origin: &Origin) -> bool {
        let stage = self.0.get(&origin.partition).and_then(|partition| partition.records.get(&origin.offset));
        stage == Some(&Stage::Owed)
    }

    pub fn on_reported(&mut self, origin: &Origin) {
        self.0.entry(origin.partition.clone()).or_default().records.insert(origin.offset, Stage::Reported);
    }

    pub fn on_pre_commit(&mut self) {
        let stages = self.0.values_mut().flat_map(|partition| partition.records.values_mut());
        for stage in stages.filter(|stage| **stage == Stage::Reported) {
            *stage = Stage::Flushed;
        }
    }

    /// What Redis must list.
    pub fn listed(&self, partition: &TopicPartition) -> Vec<i64> {
        self.0.get(partition).map(Partition::listed).unwrap_or_default()
    }

    pub fn on_stored(&mut self, partition: &TopicPartition) {
        if let Some(partition) = self.0.get_mut(partition) {
            partition.records.retain(|_, stage| *stage != Stage::Flushed);
            partition.stored = partition.listed();
        }
    }

    /// The partitions for which Redis has another list.
    pub fn outdated(&self) -> impl Iterator<Item = &TopicPartition> {
        self.0.iter().filter(|(_, partition)| partition.stored != partition.listed()).map(|(id, _)| id)
    }
}

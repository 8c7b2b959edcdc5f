//! Committed offsets, by topic and partition.

use protocol::Str;
use types::{LeaderEpoch, Offset, Uuid};

/// One committed offset, with the fields of its record.
#[derive(Clone, Debug, PartialEq)]
pub struct CommittedOffset {
    pub offset: Offset,
    /// -1 if the client did not send it.
    pub leader_epoch: LeaderEpoch,
    pub metadata: Str,
    pub commit_timestamp_ms: i64,
    /// Only set if the commit had its own retention time (OffsetCommit versions 2 to 4).
    pub expire_timestamp_ms: Option<i64>,
    /// Zero if the record was written before records had topic ids.
    pub topic_id: Uuid,
    /// The offset of the record in `__consumer_offsets`. If a partition has a transactional and a plain commit, the
    /// one with the later record wins.
    pub record_offset: Offset,
}

impl CommittedOffset {
    /// Whether this offset was committed for the current incarnation of its topic, whose id is `topic_id`. A topic gets
    /// a new id when it is deleted and recreated. An offset stored without a topic id matches any topic with the same
    /// name.
    pub(crate) fn belongs_to(&self, topic_id: Option<Uuid>) -> bool {
        self.topic_id.is_zero() || topic_id == Some(self.topic_id)
    }
}

/// A group's offsets, kept in sorted vectors to save memory: most groups have only a few, and even the smallest
/// `BTreeMap` allocates space for eleven entries.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Offsets {
    topics: Vec<(Str, Vec<(i32, CommittedOffset)>)>,
}

impl Offsets {
    fn find_topic(&self, topic: &str) -> Result<usize, usize> {
        self.topics.binary_search_by(|(name, _)| name.as_str().cmp(topic))
    }

    pub fn get(&self, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        let (_, partitions) = &self.topics[self.find_topic(topic).ok()?];
        Some(&partitions[find_partition(partitions, partition).ok()?].1)
    }

    pub fn put(&mut self, topic: &Str, partition: i32, offset: CommittedOffset) {
        let partitions = match self.find_topic(topic) {
            Ok(at) => &mut self.topics[at].1,
            Err(at) => return insert(&mut self.topics, at, (topic.detached(), vec![(partition, offset)])),
        };
        match find_partition(partitions, partition) {
            Ok(at) => partitions[at].1 = offset,
            Err(at) => insert(partitions, at, (partition, offset)),
        }
    }

    pub fn remove(&mut self, topic: &str, partition: i32) {
        let Ok(topic_at) = self.find_topic(topic) else { return };
        let (_, partitions) = &mut self.topics[topic_at];
        if let Ok(at) = find_partition(partitions, partition) {
            partitions.remove(at);
        }
        if partitions.is_empty() {
            self.topics.remove(topic_at);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    pub fn topics(&self) -> impl Iterator<Item = &(Str, Vec<(i32, CommittedOffset)>)> {
        self.topics.iter()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Str, i32, &CommittedOffset)> {
        self.topics.iter().flat_map(|(topic, partitions)| {
            partitions.iter().map(move |(partition, offset)| (topic, *partition, offset))
        })
    }
}

fn find_partition(partitions: &[(i32, CommittedOffset)], partition: i32) -> Result<usize, usize> {
    partitions.binary_search_by_key(&partition, |(index, _)| *index)
}

/// Inserts an item. A full vector grows by a quarter, because doubling would leave much of its memory unused.
fn insert<T>(items: &mut Vec<T>, at: usize, item: T) {
    if items.len() == items.capacity() {
        items.reserve_exact(items.len() / 4 + 1);
    }
    items.insert(at, item);
}

//! The manifest of a backup: the cluster's metadata, and where the batches of each partition are.
//!
//! Invariant: manifest N names only objects that manifest N - 1 names, and objects with the number N.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use metadata::configs::Properties;
use metadata::image::MetadataImage;
use serde::{Deserialize, Serialize};
use types::{TopicIdPartition, Uuid};

use crate::snapshot::{IDENTITY_TOPIC, Snapshot, SpecialTopics, is_backed_up};

/// The topic configs that decide which records a topic keeps.
pub const RETENTION_CONFIGS: [&str; 3] = ["cleanup.policy", "retention.bytes", "retention.ms"];

/// The number of the backup that wrote a data object, and a random number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObjectId(pub u64, pub u64);

/// Consecutive batches of one partition, in a range of a data object. With the size 0, it has no object, and stands for
/// batches that were damaged on all replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    pub object: ObjectId,
    pub position: u64,
    pub size: u64,
    /// The offset after the last batch, and the leader epoch of that batch.
    pub end_offset: i64,
    pub last_epoch: i32,
}

impl Extent {
    pub fn lost(end_offset: i64, last_epoch: i32) -> Extent {
        Extent { object: ObjectId(0, 0), position: 0, size: 0, end_offset, last_epoch }
    }

    pub fn is_lost(&self) -> bool {
        self.size == 0
    }
}

/// The batches of a partition from its log start offset on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogCopy {
    pub start_offset: i64,
    pub extents: Vec<Extent>,
    /// Compaction has removed records from this copy. The records that replace them lie below this offset, so the copy
    /// is consistent only if it ends there or later.
    pub consistent_from: i64,
    /// When the copy was begun from the log start, and its size when it first reached the log end.
    pub begun_ms: i64,
    pub first_bytes: Option<u64>,
    /// Only in the plan of a restore: the batches that replace skipped extents, by their end offsets.
    #[serde(skip)]
    pub fillers: BTreeMap<i64, Bytes>,
}

impl LogCopy {
    pub fn end_offset(&self) -> i64 {
        self.extents.last().map_or(self.start_offset, |extent| extent.end_offset)
    }

    pub fn bytes(&self) -> u64 {
        self.extents.iter().fold(0, |sum, extent| sum.saturating_add(extent.size))
    }

    /// The offsets of each lost extent.
    pub fn lost(&self) -> impl Iterator<Item = Range<i64>> {
        let starts = std::iter::once(0).chain(self.extents.iter().map(|extent| extent.end_offset));
        let lost = self.extents.iter().zip(starts).filter(|(extent, _)| extent.is_lost());
        lost.map(|(extent, start)| start.max(self.start_offset)..extent.end_offset)
    }

    pub fn is_consistent(&self) -> bool {
        self.end_offset() >= self.consistent_from
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionBackup {
    /// What a restore gives.
    pub copy: LogCopy,
    /// `copy` has all records that were acknowledged before this time. `None` if it has never reached the log end.
    pub as_of_ms: Option<i64>,
    /// `Location::delete_retention_ms` at that time.
    #[serde(default)]
    pub delete_retention_ms: i64,
    /// A new copy that needs more than one backup interval. It replaces `copy` once it is at least as good.
    pub draft: Option<LogCopy>,
    /// Why `as_of_ms` is before the time of the backup.
    pub problem: Option<String>,
}

impl PartitionBackup {
    /// What is left before the first of the damaged objects. The next copy continues from there.
    pub fn without(mut self, damaged: &BTreeSet<ObjectId>) -> PartitionBackup {
        let is_damaged = |extent: &Extent| damaged.contains(&extent.object);
        self.draft.take_if(|draft| draft.extents.iter().any(is_damaged));
        let Some(first) = self.copy.extents.iter().position(is_damaged) else { return self };
        self.copy.extents.truncate(first);
        let copy = if self.copy.is_consistent() { self.copy } else { LogCopy::default() };
        PartitionBackup { copy, ..PartitionBackup::default() }
    }

    pub fn objects(&self) -> impl Iterator<Item = ObjectId> {
        let copies = std::iter::once(&self.copy).chain(&self.draft);
        copies.flat_map(|copy| &copy.extents).filter(|extent| !extent.is_lost()).map(|extent| extent.object)
    }
}

/// A topic id and a partition index, as the key of a JSON object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct PartitionId(pub TopicIdPartition);

impl PartitionId {
    pub fn new(topic_id: Uuid, partition: i32) -> PartitionId {
        PartitionId(TopicIdPartition { topic_id, partition })
    }
}

impl From<PartitionId> for String {
    fn from(PartitionId(id): PartitionId) -> String {
        format!("{}:{}", id.topic_id, id.partition)
    }
}

impl TryFrom<String> for PartitionId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<PartitionId, &'static str> {
        let parse =
            |(topic, index): (&str, &str)| Some(PartitionId::new(topic.parse().ok()?, index.parse().ok()?));
        text.split_once(':').and_then(parse).ok_or("expected a topic id and a partition")
    }
}

pub type Partitions = BTreeMap<PartitionId, PartitionBackup>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub number: u64,
    /// Random. A stalled writer can create a manifest under the number of an expired one, but not with its id.
    pub id: u64,
    /// A complete backup has everything that was acknowledged before this time.
    pub time_ms: i64,
    pub topics: usize,
    pub bytes: u64,
    /// The partitions whose copy is older than `time_ms`.
    pub partitions_behind: usize,
    /// All partitions end at one cut between transactions. Older releases made no cut.
    #[serde(default)]
    pub is_consistent: bool,
}

impl Summary {
    pub fn is_complete(&self) -> bool {
        self.partitions_behind == 0
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Manifest {
    /// `Owner::id`.
    pub(crate) owner: String,
    pub summary: Summary,
    /// The earlier backups that are kept, oldest first, with consecutive numbers.
    pub(crate) earlier: Vec<Summary>,
    pub(crate) metadata: Snapshot,
    /// A partition that was created after the time of the backup has no entry, nor has one that is excluded.
    pub(crate) partitions: Partitions,
    #[serde(default)]
    pub(crate) special: SpecialTopics,
    /// A broker's defaults of `RETENTION_CONFIGS`. Older releases did not save them.
    #[serde(default)]
    pub(crate) topic_defaults: Properties,
    /// Why the backup is not consistent.
    pub(crate) inconsistency: Option<String>,
}

impl Manifest {
    /// The backups that were kept when this one was made, oldest first. The last one is this one.
    pub fn kept(&self) -> impl DoubleEndedIterator<Item = &Summary> {
        self.earlier.iter().chain([&self.summary])
    }

    /// The topics whose records were left out.
    pub fn excluded_topics(&self) -> Vec<&str> {
        let names = self.metadata.image.topics.iter().map(|topic| topic.name.as_str());
        names.filter(|name| is_backed_up(name) && self.special.is_excluded(name)).collect()
    }

    /// Whether the cluster with this metadata has made the backup. Each start of a broker has a random incarnation id.
    pub(crate) fn is_made_by(&self, cluster: &MetadataImage) -> bool {
        let saved = &self.metadata.image;
        let shares_broker = saved.cluster.brokers.values().any(|broker| {
            let current = cluster.cluster.brokers.get(&broker.id).map(|current| current.incarnation_id);
            !broker.incarnation_id.is_zero() && current == Some(broker.incarnation_id)
        });
        shares_broker || saved.topics.id(IDENTITY_TOPIC).is_some_and(|id| cluster.topics.by_id(id).is_some())
    }

    pub fn has_topic(&self, name: &str) -> bool {
        self.metadata.image.topics.id(name).is_some()
    }

    /// A sentence about each partition whose copy is older than the backup.
    pub fn problems(&self) -> impl Iterator<Item = String> {
        self.partitions.iter().filter_map(|(id, backup)| {
            let problem = backup.problem.as_ref()?;
            Some(format!("{} ends at offset {}: {problem}", self.name_of(*id), backup.copy.end_offset()))
        })
    }

    /// What to tell the operator about a backup that is not consistent.
    pub fn consistency_warning(&self) -> Option<String> {
        if self.summary.is_consistent {
            return None;
        }
        let number = self.summary.number;
        let reason = self.inconsistency.as_deref().unwrap_or("an older release has made it");
        let warning = format!("backup {number} has no consistent cut, so transactions may be torn: {reason}");
        Some(match self.kept().rfind(|summary| summary.is_consistent) {
            Some(last) => format!("{warning}. The last consistent one before it is --backup {}", last.number),
            None => warning,
        })
    }

    pub(crate) fn name_of(&self, PartitionId(id): PartitionId) -> String {
        match self.metadata.image.topics.by_id(id.topic_id) {
            Some(topic) => format!("{}-{}", topic.name, id.partition),
            None => id.to_string(),
        }
    }
}

//! The state of one round as a writer has read it, and the manifest that results from it. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::configs::TopicConfig;
use metadata::image::{ConfigResource, MetadataImage};
use serde::{Deserialize, Serialize};

use super::{Settings, retention};
use crate::keys;
use crate::manifest::{Manifest, ObjectId, PartitionBackup, PartitionId, Partitions, Summary};
use crate::snapshot::{GROUPS_TOPIC, SCHEMAS_TOPIC, SHARES_TOPIC, Snapshot, is_backed_up};
use crate::source::Location;

/// When in a round a partition is copied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    Groups,
    /// After the groups, which say whose state exists.
    Shares,
    /// After both, because a topic that only has such a name may be the output of a group.
    SourceOffsets,
    Records,
    Schemas,
}

impl Stage {
    /// The stages that come before the opening, in their order.
    pub const OFFSETS: [Stage; 3] = [Stage::Groups, Stage::Shares, Stage::SourceOffsets];

    pub fn of(location: &Location) -> Stage {
        match location.topic.as_str() {
            GROUPS_TOPIC => Stage::Groups,
            SHARES_TOPIC => Stage::Shares,
            SCHEMAS_TOPIC => Stage::Schemas,
            // The offsets of Connect's sources. The name of their topic is a setting of workers that may run anywhere.
            name if location.is_compacted && name.contains("offsets") => Stage::SourceOffsets,
            _ => Stage::Records,
        }
    }
}

/// The partitions that a backup has, by topic.
pub fn locations(image: &MetadataImage, settings: &Settings) -> Vec<Location> {
    let layers = image.layers(settings.node_id, &settings.node_properties);
    let mut all = Vec::new();
    for topic in image.topics.iter().filter(|topic| is_backed_up(&topic.name)) {
        let config = TopicConfig::effective(image.properties(&ConfigResource::topic(&topic.name)), layers);
        all.extend(topic.partitions.iter().map(|(index, partition)| Location {
            id: PartitionId::new(topic.id, *index),
            topic: topic.name.clone(),
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            is_compacted: config.cleanup_policy.compact,
        }));
    }
    all
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    pub copied: Partitions,
    pub failed: BTreeMap<PartitionId, String>,
}

impl Report {
    /// After a change of leader, two nodes may have copied a partition. Either copy is valid.
    pub fn add(&mut self, other: Report) {
        self.failed.extend(other.failed);
        for (id, backup) in other.copied {
            if self.copied.get(&id).is_none_or(|present| present.problem.is_some()) {
                self.copied.insert(id, backup);
            }
        }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Opening {
    /// The time of the backup. Everything in the round is read after it.
    pub time_ms: i64,
    /// The partitions that `Stage::Records` has to copy. Later ones wait for the next round, so that this one ends.
    pub due: BTreeSet<PartitionId>,
    /// Objects of the last backup that have vanished. Their partitions are copied again.
    pub missing: BTreeSet<ObjectId>,
    /// Of `Stage::OFFSETS`.
    pub report: Report,
}

pub struct Round {
    /// The newest backup, which this round extends.
    pub base: Option<Arc<Manifest>>,
    pub opening: Option<Arc<Opening>>,
    /// The monotonic time when this writer found the round to be due, and then the time when it read the opening.
    pub waiting_since_ms: Option<i64>,
    pub reports_read: BTreeSet<String>,
    pub reported: Report,
}

impl Round {
    pub fn after(base: Option<Arc<Manifest>>) -> Round {
        Round {
            base,
            opening: None,
            waiting_since_ms: None,
            reports_read: BTreeSet::new(),
            reported: Report::default(),
        }
    }

    pub fn base_summary(&self) -> Option<Summary> {
        self.base.as_ref().map(|base| base.summary)
    }

    pub fn number(&self) -> u64 {
        self.base_summary().map_or(1, |base| base.number + 1)
    }

    pub fn key(&self, name: &str) -> String {
        keys::round(self.number(), self.base_summary().map_or(0, |base| base.id)) + name
    }

    /// What the last backup has of a partition.
    pub fn base_of(&self, id: PartitionId, opening: &Opening) -> PartitionBackup {
        let found = self.base.as_ref().and_then(|base| base.partitions.get(&id));
        let intact = found.filter(|backup| backup.objects().all(|object| !opening.missing.contains(&object)));
        intact.cloned().unwrap_or_default()
    }

    /// `image` is the metadata after all copies. `last` is the report of `Stage::Schemas`.
    pub fn manifest(
        &self,
        (owner, id): (String, u64),
        opening: &Opening,
        image: MetadataImage,
        last: Report,
        settings: &Settings,
    ) -> Manifest {
        let mut all = opening.report.clone();
        all.add(self.reported.clone());
        all.add(last);
        let mut partitions = Partitions::new();
        let mut topics = BTreeSet::new();
        for location in locations(&image, settings) {
            topics.insert(location.id.0.topic_id);
            let failure = all.failed.remove(&location.id);
            if let Some(backup) = all.copied.remove(&location.id) {
                partitions.insert(location.id, backup);
            } else if failure.is_some() || opening.due.contains(&location.id) {
                let problem = failure.unwrap_or_else(|| match location.leader {
                    ..0 => "the partition has no leader".to_owned(),
                    node => format!("its leader has not copied it. See the log of node {node}"),
                });
                let base = self.base_of(location.id, opening);
                partitions.insert(location.id, PartitionBackup { problem: Some(problem), ..base });
            }
        }
        let summary = Summary {
            number: self.number(),
            id,
            time_ms: opening.time_ms,
            topics: topics.len(),
            bytes: partitions.values().map(|backup| backup.copy.bytes()).sum(),
            partitions_behind: partitions.values().filter(|backup| backup.problem.is_some()).count(),
        };
        let earlier = self.base.iter().flat_map(|base| base.kept()).copied().collect();
        let earlier = retention::kept(earlier, opening.time_ms, settings.retention_ms, settings.gap_ms_max());
        Manifest { owner, summary, earlier, metadata: Snapshot { image }, partitions }
    }
}

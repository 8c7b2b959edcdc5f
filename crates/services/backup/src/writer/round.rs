//! The state of one round as a writer has read it, and the manifest that results from it. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::configs::{Properties, Scope, TopicConfig, lookup};
use metadata::image::{ConfigResource, MetadataImage};
use serde::{Deserialize, Serialize};

use super::cut::Cut;
use super::{Settings, retention};
use crate::keys;
use crate::manifest::{
    Manifest, ObjectId, PartitionBackup, PartitionId, Partitions, RETENTION_CONFIGS, Summary,
};
use crate::snapshot::{
    GROUPS_TOPIC, SHARES_TOPIC, Snapshot, SpecialTopics, is_backed_up, with_deleted_topics,
};
use crate::source::Location;

/// When in a round a partition is copied.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    Groups,
    /// After the groups, which say whose state exists.
    Shares,
    SourceOffsets,
    /// Topics that may have the offsets of a Connect that no setting names. They may also be the output of the above.
    LikelyOffsets,
    Records,
    Schemas,
}

impl Stage {
    /// The stages that come before the opening, in their order.
    pub const OFFSETS: [Stage; 4] =
        [Stage::Groups, Stage::Shares, Stage::SourceOffsets, Stage::LikelyOffsets];

    pub fn of(location: &Location, special: &SpecialTopics) -> Stage {
        match location.topic.as_str() {
            GROUPS_TOPIC => Stage::Groups,
            SHARES_TOPIC => Stage::Shares,
            name if special.has_schemas(name) => Stage::Schemas,
            name if special.source_offsets.contains(name) => Stage::SourceOffsets,
            name if location.is_compacted && name.contains("offsets") => Stage::LikelyOffsets,
            _ => Stage::Records,
        }
    }
}

/// The partitions that a backup has, by topic.
pub fn locations(image: &MetadataImage, settings: &Settings, special: &SpecialTopics) -> Vec<Location> {
    locations_of(image, settings, |topic| is_backed_up(topic) && !special.is_excluded(topic))
}

pub fn locations_of(
    image: &MetadataImage,
    settings: &Settings,
    is_wanted: impl Fn(&str) -> bool,
) -> Vec<Location> {
    let layers = image.layers(settings.node_id, &settings.node_properties);
    let mut all = Vec::new();
    for topic in image.topics.iter().filter(|topic| is_wanted(&topic.name)) {
        let config = TopicConfig::effective(image.properties(&ConfigResource::topic(&topic.name)), layers);
        // The tombstones of a mirror can arrive with a delete horizon that has almost passed.
        let is_mirrored = image.mirrors().read_only_phase(topic.id).is_some();
        all.extend(topic.partitions.iter().map(|(index, partition)| Location {
            id: PartitionId::new(topic.id, *index),
            topic: topic.name.clone(),
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            is_compacted: config.cleanup_policy.compact,
            is_tiered: config.remote_storage_enable,
            is_mirrored,
            is_pinned: false,
            delete_retention_ms: if is_mirrored { 0 } else { config.delete_retention_ms },
        }));
    }
    all
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    pub copied: Partitions,
    pub failed: BTreeMap<PartitionId, String>,
    #[serde(default)]
    pub special: SpecialTopics,
}

impl Report {
    /// After a change of leader, two nodes may have copied a partition. Either copy is valid.
    pub fn add(&mut self, other: Report) {
        self.failed.extend(other.failed);
        self.special.add_services(&other.special);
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
    /// The time up to which the ages of earlier backups count. Older releases did not save it.
    pub expiry_ms: Option<i64>,
    /// The partitions that `Stage::Records` has to copy. Later ones wait for the next round, so that this one ends.
    pub due: BTreeSet<PartitionId>,
    /// Objects of the last backup that have vanished or are damaged. Their records are copied again.
    pub missing: BTreeSet<ObjectId>,
    /// Of `Stage::OFFSETS`.
    pub report: Report,
    /// All writers of the round follow it, whatever their own settings say.
    #[serde(default)]
    pub special: SpecialTopics,
    /// Has every topic that existed at `time_ms`. Older releases did not save it.
    pub metadata: Option<Snapshot>,
    /// Where the copies end. Without it, each goes to the end of its log.
    pub cut: Option<Cut>,
    /// Why the backup cannot become consistent.
    pub inconsistency: Option<String>,
}

impl Opening {
    /// Whether the partition was created after the cut, and so waits for the next round.
    pub fn is_after_cut(&self, location: &Location) -> bool {
        Stage::of(location, &self.special) != Stage::Schemas
            && self.cut.as_ref().is_some_and(|cut| !cut.contains_key(&location.id))
    }
}

pub struct Round {
    /// The newest backup, which this round extends.
    pub base: Option<Arc<Manifest>>,
    pub opening: Option<Arc<Opening>>,
    /// The monotonic time when this writer found the round to be due, and then the time when it read the opening.
    pub waiting_since_ms: Option<i64>,
    pub reports_read: BTreeSet<String>,
    pub reported: Report,
    /// This writer's report, until the store has taken it.
    pub unsent: Option<Report>,
}

impl Round {
    pub fn after(base: Option<Arc<Manifest>>) -> Round {
        Round {
            base,
            opening: None,
            waiting_since_ms: None,
            reports_read: BTreeSet::new(),
            reported: Report::default(),
            unsent: None,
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
        found.cloned().unwrap_or_default().without(&opening.missing)
    }

    /// Describes the first of these partitions whose copy does not match the cut.
    pub fn missed_cut(&self, cut: &Cut, copies: &Partitions, locations: &[Location]) -> Option<String> {
        locations.iter().find_map(|location| {
            let cut = cut.get(&location.id)?;
            let base = self.base.as_ref().and_then(|base| base.partitions.get(&location.id));
            let difference = match copies.get(&location.id) {
                Some(backup) if backup.problem.is_none() => {
                    cut.difference(&backup.copy, base.map(|base| &base.copy), location)?
                }
                _ => "is behind",
            };
            Some(format!("{location} {difference}"))
        })
    }

    fn inconsistency(
        &self,
        opening: &Opening,
        copies: &Partitions,
        locations: &[Location],
    ) -> Option<String> {
        if opening.inconsistency.is_some() {
            return opening.inconsistency.clone();
        }
        let reason = match &opening.cut {
            None => "an older release has begun it",
            Some(_) if copies.values().any(|backup| backup.problem.is_some()) => "it is incomplete",
            Some(cut) if cut.keys().any(|id| !copies.contains_key(id)) => {
                "a topic was deleted before it was copied"
            }
            Some(cut) => return self.missed_cut(cut, copies, locations),
        };
        Some(reason.to_owned())
    }

    /// `current` is the metadata after all copies. `last` is the report of `Stage::Schemas`.
    pub fn manifest(
        &self,
        (owner, id): (String, u64),
        opening: &Opening,
        current: MetadataImage,
        last: Report,
        settings: &Settings,
    ) -> Manifest {
        let mut all = opening.report.clone();
        all.add(self.reported.clone());
        all.add(last);
        let image = with_deleted_topics(&current, opening.metadata.as_ref().map_or(&current, |at| &at.image));
        let mut special = opening.special.clone();
        // A topic that this round has left out must not count as one that it has.
        all.special.schemas.retain(|topic| !special.is_excluded(topic));
        special.add_services(&all.special);
        let mut partitions = Partitions::new();
        let mut topics = BTreeSet::new();
        let locations = locations(&image, settings, &special);
        for location in &locations {
            topics.insert(location.id.0.topic_id);
            let failure = match current.topics.by_id(location.id.0.topic_id) {
                Some(_) => all.failed.remove(&location.id),
                None => Some("the topic was deleted before it was copied".to_owned()),
            };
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
        let inconsistency = self.inconsistency(opening, &partitions, &locations);
        let summary = Summary {
            number: self.number(),
            id,
            time_ms: opening.time_ms,
            topics: topics.len(),
            bytes: partitions.values().map(|backup| backup.copy.bytes()).sum(),
            partitions_behind: partitions.values().filter(|backup| backup.problem.is_some()).count(),
            is_consistent: inconsistency.is_none(),
        };
        let earlier = self.base.iter().flat_map(|base| base.kept()).copied().collect();
        let expiry_ms = opening.expiry_ms.unwrap_or(opening.time_ms);
        let earlier = retention::kept(earlier, expiry_ms, settings.retention_ms, settings.gap_ms_max());
        let topic_defaults = topic_defaults(&image, settings);
        Manifest {
            owner,
            summary,
            earlier,
            metadata: Snapshot { image },
            partitions,
            special,
            topic_defaults,
            inconsistency,
        }
    }
}

fn topic_defaults(image: &MetadataImage, settings: &Settings) -> Properties {
    let layers = image.layers(settings.node_id, &settings.node_properties);
    let default = |name: &str| Some((name.to_owned(), layers.topic_default(lookup(Scope::Topic, name)?).0?));
    RETENTION_CONFIGS.into_iter().filter_map(default).collect()
}

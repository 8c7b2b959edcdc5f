//! What the new cluster has: its id, the first records of its metadata log, and the replicas of each partition. No I/O.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aws_lc_rs::digest::{SHA256, digest};
use metadata::configs::{Properties, TopicConfig};
use metadata::features::MetadataVersion;
use metadata::image::{ConfigResource, MetadataImage, NO_LEADER, Topic, UNASSIGNED};
use mirror_rules::state::Key;
use protocol::Str;
use protocol::records::metadata::{ConfigRecord, MetadataRecord, PartitionRecord, ProducerIdsRecord};
use storage::LogConfig;
use text::plural;
use types::{TopicPartition, Uuid};

use super::placement::{Broker, Placement};
use crate::error::{Error, Result};
use crate::manifest::{LogCopy, Manifest, PartitionId};
use crate::snapshot::{GROUPS_TOPIC, is_backed_up};

/// The original has run on after its backup. Clients ignore leader epochs below those that they have seen, and a
/// producer id that is used twice would make new records look like duplicates.
const LEADER_EPOCH_STEP: i32 = 100_000;
const PRODUCER_ID_STEP: i64 = 1_000_000_000;
/// A reader that stores its own offset would skip new records that got the offsets of lost ones. No partition gets this
/// many records after its backup, and JavaScript can still represent the offsets after thousands of restores.
const OFFSET_STEP: i64 = 1_000_000_000_000;
const TOPICS_NAMED_MAX: usize = 5;
const MIN_IN_SYNC: &str = "min.insync.replicas";

/// Must be the same on all nodes. Nodes with other options get another cluster id, and refuse each other.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub brokers: Vec<Broker>,
    /// Empty means all. Groups and schemas are always restored.
    pub topics: BTreeSet<String>,
    pub without_tiering: bool,
    /// Turns retention off, or the new cluster would at once delete the records that have expired since the backup.
    pub without_retention: bool,
    /// New records get offsets that the original cannot have used.
    pub leaves_gap: bool,
}

#[derive(Clone, Debug)]
pub struct PlannedPartition {
    pub name: TopicPartition,
    pub replicas: Vec<i32>,
    pub(crate) id: PartitionId,
    pub(crate) leader_epoch: i32,
    pub(crate) copy: LogCopy,
    /// The offsets that `Plan::skip_damage` has left out.
    pub missing: Vec<std::ops::Range<i64>>,
    /// How many offsets are left unused after the restored records.
    gap: i64,
}

impl PlannedPartition {
    pub fn bytes(&self) -> u64 {
        self.copy.bytes()
    }

    /// Without the markers that abort open transactions.
    pub fn offsets(&self) -> std::ops::Range<i64> {
        self.copy.start_offset..self.copy.end_offset()
    }

    /// The offset of the first new record, unless there is no gap and markers abort open transactions.
    pub fn next_offset(&self) -> i64 {
        self.offsets().end.saturating_add(self.gap)
    }

    /// Where a group goes on that has committed this offset. It must neither skip new records nor seem to lag by the gap.
    pub(crate) fn restored_offset(&self, offset: i64) -> i64 {
        if offset < self.offsets().end { offset } else { self.next_offset() }
    }
}

pub struct Plan {
    pub cluster_id: String,
    pub manifest: Arc<Manifest>,
    pub partitions: BTreeMap<TopicPartition, PlannedPartition>,
    /// The first active controller writes them.
    pub records: Vec<MetadataRecord>,
    /// The topics that go on using tiered storage.
    pub tiered_topics: Vec<String>,
    /// Where the new cluster differs from the backup.
    pub warnings: Vec<String>,
}

impl Plan {
    pub fn new(manifest: Arc<Manifest>, mut options: Options) -> Result<Plan> {
        options.brokers.sort();
        check(&manifest, &options)?;
        let mut plan = Plan {
            cluster_id: cluster_id(&manifest, &options),
            partitions: partitions(&manifest, &options),
            manifest,
            records: Vec::new(),
            tiered_topics: Vec::new(),
            warnings: Vec::new(),
        };
        plan.add_records(&options);
        let excluded = plan.manifest.excluded_topics().join(", ");
        if !excluded.is_empty() && options.topics.is_empty() {
            plan.warnings.push(format!(
                "these topics are restored empty, because of barnabas.backup.exclude.topics: {excluded}"
            ));
        }
        plan.warnings.extend(plan.unfinished_restores());
        plan.warnings.extend(plan.manifest.consistency_warning());
        plan.warnings.extend(incomplete_warning(&plan.manifest));
        Ok(plan)
    }

    /// Why this backup must not be restored unless the operator has chosen it.
    pub fn flaw(&self) -> Option<String> {
        incomplete_warning(&self.manifest).or_else(|| self.manifest.consistency_warning())
    }

    /// The same for a plan of one topic, which the other partitions do not concern.
    pub fn flaw_of_topic(&self) -> Option<String> {
        let mut backups =
            self.partitions.values().filter_map(|planned| self.manifest.partitions.get(&planned.id));
        let is_incomplete = backups.any(|backup| backup.problem.is_some());
        if is_incomplete { incomplete_warning(&self.manifest) } else { None }
    }

    /// The plan for `TopicRestore`. It has only the partitions that are read, so faults of others do not concern it.
    pub fn of_topic(
        manifest: Arc<Manifest>,
        topic: &str,
        with_groups: bool,
        leaves_gap: bool,
    ) -> Result<Plan> {
        // The cluster places the replicas itself, so any broker will do.
        let brokers = vec![Broker { id: 0, rack: None }];
        let options =
            Options { brokers, topics: [topic.to_owned()].into(), leaves_gap, ..Options::default() };
        let mut plan = Plan::new(manifest, options)?;
        plan.partitions
            .retain(|name, _| &*name.topic == topic || with_groups && &*name.topic == GROUPS_TOPIC);
        plan.warnings = plan.unfinished_restores();
        plan.warnings.extend(plan.manifest.consistency_warning());
        for planned in plan.partitions.values() {
            let backup = plan.manifest.partitions.get(&planned.id);
            if let Some(problem) = backup.and_then(|backup| backup.problem.as_ref()) {
                let end = planned.offsets().end;
                plan.warnings.push(format!(
                    "the backup of {} is incomplete, and ends at offset {end}: {problem}",
                    planned.name
                ));
            }
        }
        Ok(plan)
    }

    fn unfinished_restores(&self) -> Vec<String> {
        let topics = self.topics().into_iter().filter(|topic| self.manifest.is_being_restored(topic));
        topics
            .map(|topic| {
                format!("{topic} may lack records, because it was being restored during this backup")
            })
            .collect()
    }

    pub fn metadata_version(&self) -> MetadataVersion {
        self.image().metadata_version()
    }

    /// The topics of the new cluster by name. Those with a leading underscore are mostly internal, and come last.
    pub fn topics(&self) -> Vec<&str> {
        let mut topics: Vec<&str> = self.partitions.keys().map(|name| &*name.topic).collect();
        topics.sort_by_key(|topic| (topic.starts_with('_'), *topic));
        topics.dedup();
        topics
    }

    /// Such as `7 topics: a, b, c, d, e and 2 more`.
    pub fn topics_text(&self) -> String {
        let topics = self.topics();
        let count = plural(topics.len(), "topic");
        let (named, others) = topics.split_at(topics.len().min(TOPICS_NAMED_MAX));
        match (named.len(), others.len()) {
            (0, _) => count,
            (_, 0) => format!("{count}: {}", named.join(", ")),
            (_, more) => format!("{count}: {} and {more} more", named.join(", ")),
        }
    }

    pub(crate) fn partition(&self, topic: &str, partition: i32) -> Option<&PlannedPartition> {
        self.partitions.get(&TopicPartition { topic: topic.into(), partition })
    }

    pub(crate) fn image(&self) -> &MetadataImage {
        &self.manifest.metadata.image
    }

    pub(super) fn topic_config(&self, topic: &str, node: &Properties) -> TopicConfig {
        let own = self.image().properties(&ConfigResource::topic(topic));
        TopicConfig::effective(own, self.image().layers(-1, node))
    }

    /// Only what decides the files of a log. `node` has the defaults of the node's properties.
    pub(crate) fn log_config(&self, topic: &str, node: &Properties) -> LogConfig {
        let config = self.topic_config(topic, node);
        LogConfig {
            segment_bytes: config.segment_bytes.unsigned_abs(),
            segment_ms: config.segment_ms,
            segment_index_bytes: config.segment_index_bytes.unsigned_abs(),
            index_interval_bytes: config.index_interval_bytes.unsigned_abs(),
            compact: config.cleanup_policy.compact,
            // No producer expires while its transaction waits for the abort marker.
            producer_id_expiration_ms: i64::MAX,
            ..LogConfig::default()
        }
    }

    fn add_records(&mut self, options: &Options) {
        let manifest = Arc::clone(&self.manifest);
        let image = &manifest.metadata.image;
        let mut reduced = BTreeSet::new();
        for record in image.snapshot_records() {
            let restored = match record {
                MetadataRecord::RegisterBroker(_) | MetadataRecord::RegisterController(_) => None,
                MetadataRecord::ProducerIds(_) => None,
                MetadataRecord::Topic(topic) => {
                    is_wanted(&topic.name, options, &manifest).then(|| topic.into())
                }
                MetadataRecord::Partition(old) => {
                    let topic = image.topics.by_id(old.topic_id).map(|topic| topic.name.as_str());
                    let Some(planned) = topic.and_then(|topic| self.partition(topic, old.partition_id))
                    else {
                        continue;
                    };
                    if planned.replicas.len() < old.replicas.len() - old.removing_replicas.len() {
                        reduced.insert(old.topic_id);
                    }
                    Some(partition_record(planned, image).into())
                }
                MetadataRecord::Config(config) => self.config(config, options).map(Into::into),
                other => Some(other),
            };
            self.records.extend(restored);
        }
        if options.without_retention {
            for topic in image.topics.iter().filter(|topic| is_wanted(&topic.name, options, &manifest)) {
                for name in ["retention.ms", "retention.bytes"] {
                    let config = ConfigRecord {
                        resource_type: ConfigResource::TOPIC,
                        resource_name: topic.name.clone(),
                        name: Str::from_static(name),
                        value: Some(Str::from_static("-1")),
                    };
                    self.records.push(config.into());
                }
            }
        }
        let next_producer_id = image.next_producer_id.saturating_add(PRODUCER_ID_STEP);
        self.records.push(ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id }.into());
        if !reduced.is_empty() {
            let count = options.brokers.len();
            let topics = plural(reduced.len(), "topic");
            self.warnings.push(format!("the replication factor of {topics} is lowered to {count}"));
        }
    }

    /// Whether this key of the balancer's state says that a value is still nobody's choice.
    fn keeps_default(key: &str) -> bool {
        use balancer::state::Key::{Growing, MinimumUnset};
        matches!(balancer::state::Key::parse(key), Some(MinimumUnset | Growing(_)))
    }

    /// The config as the new cluster has it, if at all.
    fn config(&mut self, mut config: ConfigRecord, options: &Options) -> Option<ConfigRecord> {
        let resource = ConfigResource::new(config.resource_type, config.resource_name.clone());
        let is_topic = resource.resource_type == ConfigResource::TOPIC;
        let name = config.name.as_str();
        // Reassignments end with the old cluster, and so do their throttles.
        let is_throttle = name.ends_with(".replication.throttled.replicas");
        if is_topic && !is_wanted(&resource.name, options, &self.manifest)
            || resource.is_balancer_state() && !Plan::keeps_default(name)
            || is_throttle
        {
            return None;
        }
        if resource.is_mirrors() {
            let warning = "mirrors are not restored, so their topics accept producers".to_owned();
            // A former copy, such as a restored topic, keeps its entry after its mirror is deleted.
            let is_of_mirror = matches!(Key::parse(name), Some(Key::Setting { .. }));
            if is_of_mirror && !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
            return None;
        }
        if resource.resource_type == ConfigResource::BROKER
            && !resource.name.is_empty()
            && !resource.is_balancer_state()
        {
            // The new broker of this id is another machine, with other listeners and key stores.
            self.warnings
                .push(format!("the dynamic config {name} of broker {} is not restored", resource.name));
            return None;
        }
        if is_topic
            && options.without_tiering
            && (name.starts_with("remote.") || name.starts_with("local.retention."))
        {
            return None;
        }
        let value = config.value.as_deref().unwrap_or_default().trim();
        if is_topic && name == "remote.storage.enable" && value.eq_ignore_ascii_case("true") {
            self.tiered_topics.push(resource.name.to_string());
        }
        let brokers = options.brokers.len();
        if name == MIN_IN_SYNC && value.parse().is_ok_and(|minimum: usize| minimum > brokers) {
            let whose = if is_topic { format!("topic {}", resource.name) } else { "the cluster".to_owned() };
            self.warnings.push(format!("{MIN_IN_SYNC} of {whose} is lowered to {brokers}"));
            config.value = Some(Str::from(brokers.to_string()));
        }
        Some(config)
    }
}

fn check(manifest: &Manifest, options: &Options) -> Result<()> {
    let image = &manifest.metadata.image;
    if let Some(name) = manifest.excluded_topics().into_iter().find(|name| options.topics.contains(*name)) {
        return Err(Error::Refused(format!(
            "barnabas.backup.exclude.topics has left the records of '{name}' out of this backup"
        )));
    }
    if let Some(pair) = options.brokers.windows(2).find(|pair| pair[0].id == pair[1].id) {
        return Err(Error::Refused(format!("broker {} is listed twice", pair[0].id)));
    }
    if options.brokers.is_empty() {
        return Err(Error::Refused("the new cluster needs a broker".to_owned()));
    }
    match options.topics.iter().find(|name| image.topics.id(name).is_none() || !is_backed_up(name)) {
        Some(name) => Err(Error::Refused(format!(
            "this backup has no topic '{name}'. If it was deleted, choose an earlier backup with --backup"
        ))),
        None => Ok(()),
    }
}

fn incomplete_warning(manifest: &Manifest) -> Option<String> {
    if manifest.summary.is_complete() {
        return None;
    }
    let number = manifest.summary.number;
    Some(match manifest.kept().rfind(|summary| summary.is_complete()) {
        Some(complete) => {
            format!(
                "backup {number} is incomplete. The last complete one before it is --backup {}",
                complete.number
            )
        }
        None => format!("backup {number} is incomplete, and so are all before it"),
    })
}

fn is_wanted(topic: &str, options: &Options, manifest: &Manifest) -> bool {
    let is_chosen = options.topics.is_empty() || options.topics.contains(topic);
    is_backed_up(topic) && (is_chosen || manifest.special.is_essential(topic))
}

fn cluster_id(manifest: &Manifest, options: &Options) -> String {
    let brokers: Vec<_> = options.brokers.iter().map(|broker| (broker.id, &broker.rack)).collect();
    let inputs = (
        &manifest.owner,
        manifest.summary.id,
        brokers,
        &options.topics,
        options.without_tiering,
        options.without_retention,
        options.leaves_gap,
    );
    id_of(&inputs)
}

pub(super) fn id_of(inputs: &impl serde::Serialize) -> String {
    let hash = digest(&SHA256, &serde_json::to_vec(inputs).expect("the options are strings and numbers"));
    let mut id = *hash.as_ref().first_chunk::<16>().expect("SHA-256 has 32 bytes");
    // The text then begins with a letter. Command lines would take a dash for an option.
    id[0] &= 0x7f;
    Uuid(id).to_string()
}

fn partitions(manifest: &Manifest, options: &Options) -> BTreeMap<TopicPartition, PlannedPartition> {
    let wanted = |topic: &&Arc<Topic>| is_wanted(&topic.name, options, manifest);
    let mut all = Vec::new();
    for topic in manifest.metadata.image.topics.iter().filter(wanted) {
        for (index, old) in &topic.partitions {
            let id = PartitionId::new(topic.id, *index);
            all.push(PlannedPartition {
                name: TopicPartition { topic: topic.name.as_str().into(), partition: *index },
                replicas: old.target_replicas(),
                id,
                leader_epoch: old.leader_epoch.saturating_add(LEADER_EPOCH_STEP),
                copy: manifest.partitions.get(&id).map(|backup| backup.copy.clone()).unwrap_or_default(),
                missing: Vec::new(),
                // Only the cluster's own services read these topics.
                gap: if options.leaves_gap && !manifest.special.is_essential(&topic.name) {
                    OFFSET_STEP
                } else {
                    0
                },
            });
        }
    }
    // The small partitions come last, and even out what the large ones leave.
    all.sort_by_cached_key(|planned| Reverse(planned.bytes()));
    let mut placement = Placement::new(&options.brokers);
    for planned in &mut all {
        planned.replicas = placement.place(planned.replicas.len(), planned.bytes());
    }
    all.into_iter().map(|planned| (planned.name.clone(), planned)).collect()
}

/// All replicas are equal, so whichever broker starts first may lead.
fn partition_record(planned: &PlannedPartition, image: &MetadataImage) -> PartitionRecord {
    let directories =
        if image.metadata_version().supports_directories() { planned.replicas.len() } else { 0 };
    PartitionRecord {
        topic_id: planned.id.0.topic_id,
        partition_id: planned.name.partition,
        replicas: planned.replicas.clone(),
        isr: planned.replicas.clone(),
        leader: NO_LEADER,
        leader_epoch: planned.leader_epoch,
        partition_epoch: 0,
        directories: vec![UNASSIGNED; directories],
        ..PartitionRecord::default()
    }
}

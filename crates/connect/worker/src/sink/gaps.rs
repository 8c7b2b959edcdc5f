//! Reports the records that a sink has missed: because of retention, a recreated topic, lost offsets, or compaction.
//! The sink goes on with what is left, as `auto.offset.reset` says. Only a new sink refuses change events whose start is
//! gone, because it would make a copy without the rows that have not changed since.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::raw::{LogEvents, PositionReset};
use client::{
    Admin, Cluster, Committed, EARLIEST, Error, IsolationLevel, LATEST, OffsetReset, TopicPartition,
    list_offsets,
};
use connect_api::{Health, Record, Schema, SinkOffsets, refusal};
use tokio::time::{Instant, timeout};

use crate::metrics::now_ms;
use crate::task::TaskRun;
use crate::{KnownTopic, change_events};

/// The task reads nothing during a check.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// Kafka's default, for a sink that may not describe its topic's configs.
const DELETE_RETENTION_MS: i64 = 86_400_000;
/// A sink that reads a compacted topic passes removed records all the time.
const COMPACTION_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// The metadata of the commits of a sink that has begun without offsets. It keeps [`Health::is_new_sink`] true.
const NEW_SINK: &str = "barnabas.new";

/// Partitions, each with the offset that the sink has chosen, if it keeps its own.
pub type Positions = BTreeMap<TopicPartition, Option<i64>>;

pub struct Gaps<'a> {
    run: &'a TaskRun<'a>,
    health: Health,
    cluster: Cluster,
    /// `None` if the user has not set it.
    offset_reset: Option<OffsetReset>,
    /// The partitions that the sink has never read, and whose first records are deleted.
    incomplete: BTreeSet<TopicPartition>,
    /// The number of deleted offsets that this run has skipped in each topic.
    skipped: BTreeMap<Arc<str>, i64>,
    /// The group's offsets at the last check.
    committed: BTreeMap<TopicPartition, Committed>,
    /// Where the sink has first passed compacted records since `compaction_checked`.
    compacted: SinkOffsets,
    compaction_checked: Option<Instant>,
    /// The topics that have got more partitions. That matters only if their records have keys.
    grown: BTreeSet<String>,
    /// The schema of each topic's latest key.
    key_schemas: BTreeMap<Arc<str>, Schema>,
}

impl<'a> Gaps<'a> {
    pub fn new(run: &'a TaskRun<'a>, cluster: Cluster, offset_reset: Option<OffsetReset>) -> Gaps<'a> {
        let health = run.instance.health.of_run();
        Gaps {
            run,
            health,
            cluster,
            offset_reset,
            incomplete: BTreeSet::new(),
            skipped: BTreeMap::new(),
            committed: BTreeMap::new(),
            compacted: SinkOffsets::new(),
            compaction_checked: None,
            grown: BTreeSet::new(),
            key_schemas: BTreeMap::new(),
        }
    }

    pub fn on_reset(&mut self, partition: &TopicPartition, reset: &PositionReset) {
        let topic = &partition.topic;
        let PositionReset { from, to, .. } = *reset;
        // A sink's own offset can be behind the group's, because of transaction markers and filtered records.
        let is_read = self.committed.remove(partition).is_some_and(|committed| committed.offset >= to);
        if reset.is_topic_recreated {
            self.report_recreated(topic);
        } else if to > from && !is_read {
            let total = self.skipped.entry(Arc::clone(topic)).or_default();
            *total += to - from;
            let last = to - 1;
            self.health.report_gap(
                &format!("worker.deleted.{topic}"),
                format_args!(
                    "The sink has skipped up to {total} records of the topic {topic}, because records were deleted before \
                     it read them. The latest were the offsets {from} to {last} of {partition}. Send them again from \
                     their source, apply any missed deletes in the target, and raise the topic's retention."
                ),
            );
        } else if to < from {
            self.health.report_gap(
                &format!("worker.truncated.{topic}"),
                format_args!(
                    "The partition {partition} no longer reaches the sink's offset {from}, so reading continues at {to}. \
                     The topic was recreated, restored or truncated. Compare the sink's target with its source."
                ),
            );
        }
    }

    /// The leader epoch of the group's last commit, if that commit has reached `offset`.
    pub fn committed_epoch(&self, partition: &TopicPartition, offset: i64) -> Option<i32> {
        self.committed.get(partition).filter(|committed| offset <= committed.offset)?.leader_epoch
    }

    fn report_recreated(&self, topic: &str) {
        self.health.report_gap(
            &format!("worker.recreated.{topic}"),
            format_args!(
                "The topic {topic} was deleted and recreated, so the sink has missed any records of the old topic that \
                 it had not read yet. Send them again from their source."
            ),
        );
    }

    /// Such a partition must not be committed, or a restart would pass over its missing start.
    pub fn is_incomplete(&self, partition: &TopicPartition) -> bool {
        self.incomplete.contains(partition)
    }

    /// Takes a record before its transforms, and refuses it if it is a change event whose predecessors are deleted.
    #[inline]
    pub fn check_start(&self, partition: &TopicPartition, record: &Record) -> connect_api::Result<()> {
        if !self.is_incomplete(partition) || !change_events::is_change_event(record) {
            return Ok(());
        }
        let what = format_args!(
            "The sink is new, and the first change events of {partition} are already deleted, so its copy would lack \
             the rows that have not changed since"
        );
        let keep = "give the topic cleanup.policy=compact, have the source take a new snapshot, and only then accept the gap";
        Err(refusal(what, keep, "consumer.override.auto.offset.reset=earliest").permanent())
    }

    /// These partitions have had records that `check_start` has not refused.
    pub fn on_started(&mut self, has_started: impl Fn(&TopicPartition) -> bool) {
        self.incomplete.retain(|partition| !has_started(partition));
    }

    /// Takes a record before its transforms. Producers choose the partition by the key's bytes, which include its schema.
    #[inline]
    pub fn on_decoded(&mut self, record: &Record) {
        if record.key.value.is_null() {
            return;
        }
        if self.grown.remove(&*record.topic) {
            self.run.report_moved_keys(&record.topic, "more partitions");
        }
        let Some(schema) = &record.key.schema else { return };
        if self.key_schemas.get(&record.topic) == Some(schema) {
            return;
        }
        // A key that needs 64 bits had no bytes before its column was widened, and our CDC sources keep all others.
        let mut values = record.key.value.as_struct().into_iter().flat_map(|key| key.values());
        if values.any(|value| value.as_i64().is_some_and(|number| i32::try_from(number).is_err())) {
            return;
        }
        let earlier = self.key_schemas.insert(Arc::clone(&record.topic), schema.clone());
        // A schema with another name belongs to another table that shares the topic.
        if earlier.is_some_and(|earlier| earlier.name() == schema.name())
            && self.run.known_topic(&record.topic).is_some_and(|topic| topic.partitions > 1)
        {
            self.run.report_moved_keys(&record.topic, "a new key schema");
        }
    }

    pub fn on_log_events(&mut self, partition: TopicPartition, events: LogEvents) {
        // At offset 0, the sink has read nothing that a tombstone could delete.
        if let Some(offset @ 1..) = events.compacted_from {
            self.compacted.entry(partition).or_insert(offset);
        }
    }

    pub fn commit_metadata(&self) -> String {
        if self.health.is_new_sink() == Some(true) { NEW_SINK.to_owned() } else { String::new() }
    }

    pub fn on_commit(&self, offsets: &SinkOffsets) {
        for partition in offsets.keys() {
            if let Some(known) = self.run.known_topic(&partition.topic) {
                self.run.remember(&partition.topic, KnownTopic { has_offsets: true, ..known });
            }
        }
    }

    /// Finds what has happened to these partitions while the task did not read them. Reading must wait until this succeeds,
    /// because a commit would hide that offsets were lost.
    /// Returns a partition of a recreated topic in which the sink has chosen an offset of the old topic.
    pub async fn check(&mut self, positions: Positions) -> Result<Option<TopicPartition>, Error> {
        let names: BTreeSet<&str> = positions.keys().map(|partition| &*partition.topic).collect();
        let metadata = self.cluster.refresh(Some(&Vec::from_iter(names))).await?;
        let committed =
            Admin::new(self.cluster.clone()).group_offsets(&self.run.connector.group_id()).await?;
        let with_offsets: BTreeSet<&str> = committed.keys().map(|partition| &*partition.topic).collect();
        let mut outdated = None;
        // A sink whose offsets or topic are lost is not new. Its records are gone, and a stop would only lose more.
        let mut unread = positions.clone();
        unread.retain(|partition, position| position.is_none() && !committed.contains_key(partition));
        for topic in metadata.topics.iter().filter(|topic| topic.error_code == 0) {
            let Some(name) = topic.name.as_deref() else { continue };
            let mut current =
                KnownTopic { has_offsets: with_offsets.contains(name), ..KnownTopic::new(&metadata, topic) };
            match self.run.earlier_topic(name, &current) {
                None => {}
                Some(earlier) if current.replaces(&earlier) => {
                    self.report_recreated(name);
                    unread.retain(|partition, _| &*partition.topic != name);
                    for (partition, position) in &positions {
                        // The coordinator may have given the group the start of the new topic.
                        let is_unread = committed.get(partition).is_none_or(|group| group.offset == 0);
                        if &*partition.topic == name && *position > Some(0) && is_unread {
                            outdated = Some(partition.clone());
                        }
                    }
                }
                Some(earlier) if earlier.has_offsets && !current.has_offsets => {
                    unread.retain(|partition, _| &*partition.topic != name);
                    self.check_lost_offsets(name, &positions).await
                }
                Some(earlier) => {
                    if current.partitions > earlier.partitions {
                        self.grown.insert(name.to_owned());
                    }
                    // A sink without offsets reads from the start, like a new one.
                    if current.has_offsets {
                        current.since_ms = earlier.since_ms;
                    }
                }
            }
            self.run.remember(name, current);
        }
        if self.health.is_new_sink().is_none() {
            let is_marked = committed.values().any(|offset| offset.metadata == NEW_SINK);
            self.health.set_new_sink(is_marked || committed.is_empty());
        }
        self.committed = committed;
        self.incomplete.retain(|partition| !positions.contains_key(partition));
        if self.offset_reset.is_none() {
            let wanted = Vec::from_iter(unread.into_keys().map(|partition| (partition, EARLIEST)));
            let starts = self.offsets(&wanted).await.into_iter();
            self.incomplete
                .extend(starts.filter(|(_, start)| *start > Some(0)).map(|(partition, _)| partition));
        }
        Ok(outdated)
    }

    async fn check_lost_offsets(&self, topic: &str, positions: &Positions) {
        let time = if self.offset_reset.is_none_or(|reset| reset == OffsetReset::Earliest) {
            EARLIEST
        } else {
            LATEST
        };
        // A sink that stores its own offsets has set its positions.
        let unknown =
            positions.iter().filter(|(partition, position)| &*partition.topic == topic && position.is_none());
        let wanted: Vec<_> = unknown.map(|(partition, _)| (partition.clone(), time)).collect();
        if self.offsets(&wanted).await.values().any(|start| *start != Some(0)) {
            self.health.report_gap(
                &format!("worker.expired.{topic}"),
                format_args!(
                    "The sink's offsets in the topic {topic} have expired or were deleted, and the topic's first records \
                     are not available. It may have missed records. Compare the sink's target with its source."
                ),
            );
        }
    }

    pub fn is_compaction_check_due(&self) -> bool {
        !self.compacted.is_empty()
            && self.compaction_checked.is_none_or(|time| time.elapsed() > COMPACTION_CHECK_INTERVAL)
    }

    /// Reports the removed records that were old enough to have been tombstones. A failed check is repeated later.
    pub async fn check_compaction(&mut self) {
        self.compaction_checked = Some(Instant::now());
        let topics: BTreeSet<&str> = self.compacted.keys().map(|partition| &*partition.topic).collect();
        let admin = Admin::new(self.cluster.clone());
        let Ok(Ok(configs)) = timeout(CHECK_TIMEOUT, admin.topic_configs(topics)).await else { return };
        let compacted = std::mem::take(&mut self.compacted);
        let horizon = |topic: &str| {
            let entries = configs.get(topic).and_then(|entries| entries.as_ref().ok());
            let entry =
                entries.into_iter().flatten().find(|entry| entry.name.as_str() == "delete.retention.ms");
            let retention_ms = entry.and_then(|entry| entry.value.as_deref()?.parse().ok());
            let horizon_ms = now_ms().saturating_sub(retention_ms.unwrap_or(DELETE_RETENTION_MS));
            // A sink that began later has not read the values that the removed tombstones deleted.
            (self.run.known_topic(topic)?.since_ms < horizon_ms).then_some(horizon_ms)
        };
        let wanted: Vec<_> = compacted
            .keys()
            .filter_map(|partition| Some((partition.clone(), horizon(&partition.topic)?)))
            .collect();
        for (partition, first_recent) in self.offsets(&wanted).await {
            let offset = compacted[&partition];
            let topic = &partition.topic;
            match first_recent {
                None => _ = self.compacted.insert(partition, offset),
                Some(recent) if (0..=offset).contains(&recent) => {}
                Some(_) => self.health.report_gap(
                    &format!("worker.compacted.{topic}"),
                    format_args!(
                        "Compaction has removed records of {partition} from offset {offset} on, while the sink was more than \
                         delete.retention.ms behind. It may have missed tombstones, and so kept deleted keys. Compare the \
                         sink's target with its source, and raise delete.retention.ms."
                    ),
                ),
            }
        }
    }

    /// A partition without a leader has no offset. It must not keep the task from reading the others.
    async fn offsets(&self, wanted: &[(TopicPartition, i64)]) -> BTreeMap<TopicPartition, Option<i64>> {
        let listing = list_offsets(&self.cluster, IsolationLevel::ReadUncommitted, wanted);
        let listed = timeout(CHECK_TIMEOUT, listing).await.unwrap_or_default();
        let offset = |partition| Some(listed.get(partition)?.as_ref().ok()?.offset);
        wanted.iter().map(|(partition, _)| (partition.clone(), offset(partition))).collect()
    }
}

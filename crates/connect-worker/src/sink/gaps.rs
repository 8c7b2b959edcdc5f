//! Reports the records that a sink has missed: because of retention, a recreated topic, lost offsets, or compaction.
//! The sink goes on with what is left, as `auto.offset.reset` says.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use client::{
    Admin, Cluster, ConsumerRecord, EARLIEST, Error, IsolationLevel, LATEST, OffsetReset, PositionReset,
    TopicPartition, list_offsets,
};
use connect_api::{Health, Record, Schema, SinkOffsets};
use tokio::time::timeout;

use crate::ReadTopic;
use crate::metrics::now_ms;
use crate::task::TaskRun;

/// The task reads nothing during a check.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// Partitions, each with its next offset. Without one, reading begins at the group's offset.
type Positions = BTreeMap<TopicPartition, Option<i64>>;

pub struct Gaps<'a> {
    run: &'a TaskRun<'a>,
    health: Health,
    cluster: Cluster,
    offset_reset: OffsetReset,
    /// The number of deleted offsets that this run has skipped in each topic.
    skipped: BTreeMap<Arc<str>, i64>,
    /// Unread offsets that are old enough for compaction to remove their tombstones.
    overdue: BTreeMap<TopicPartition, Range<i64>>,
    /// The topics that have got more partitions. That matters only if their records have keys.
    grown: BTreeSet<String>,
    /// The schema of each topic's latest key.
    key_schemas: BTreeMap<Arc<str>, Schema>,
    /// The recreated topics in which the group has no offsets yet.
    recreated: BTreeSet<String>,
}

impl<'a> Gaps<'a> {
    pub fn new(run: &'a TaskRun<'a>, cluster: Cluster, offset_reset: OffsetReset) -> Gaps<'a> {
        let health = run.instance.health.of_run();
        Gaps {
            run,
            health,
            cluster,
            offset_reset,
            skipped: BTreeMap::new(),
            overdue: BTreeMap::new(),
            grown: BTreeSet::new(),
            key_schemas: BTreeMap::new(),
            recreated: BTreeSet::new(),
        }
    }

    pub fn on_reset(&mut self, partition: &TopicPartition, reset: &PositionReset) {
        let topic = &partition.topic;
        let PositionReset { from, to, .. } = *reset;
        self.overdue.remove(partition);
        if reset.is_topic_recreated {
            self.report_recreated(topic);
        } else if to > from {
            let total = self.skipped.entry(Arc::clone(topic)).or_default();
            *total += to - from;
            let last = to - 1;
            self.health.report_gap(
                &format!("worker.deleted.{topic}"),
                format_args!(
                    "The sink has skipped up to {total} records of the topic {topic}, because records were deleted before \
                     it read them. The latest were the offsets {from} to {last} of {partition}. Send them again from \
                     their source, and raise the topic's retention."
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

    fn report_recreated(&self, topic: &str) {
        self.health.report_gap(
            &format!("worker.recreated.{topic}"),
            format_args!(
                "The topic {topic} was deleted and recreated, so the sink has missed any records of the old topic that \
                 it had not read yet. Send them again from their source."
            ),
        );
    }

    fn report_moved_keys(&self, topic: &str, cause: &str) {
        self.health.report_gap(
            &format!("worker.order.{topic}"),
            format_args!(
                "The topic {topic} has got {cause}, which moves keys to other partitions. If the sink was behind at that \
                 time, an older record of a key may have overwritten a newer one. Compare the sink's target with its source."
            ),
        );
    }

    /// Takes a record before its transforms. Producers choose the partition by the key's bytes, which include its schema.
    #[inline]
    pub fn on_decoded(&mut self, record: &Record) {
        let Some(schema) = &record.key.schema else { return };
        if record.key.value.is_null() || self.key_schemas.get(&record.topic) == Some(schema) {
            return;
        }
        let earlier = self.key_schemas.insert(Arc::clone(&record.topic), schema.clone());
        // A schema with another name belongs to another table that shares the topic.
        if earlier.is_some_and(|earlier| earlier.name() == schema.name())
            && self.run.read_topic(&record.topic).is_some_and(|topic| topic.partitions > 1)
        {
            self.report_moved_keys(&record.topic, "a new key schema");
        }
    }

    /// Takes consecutive records of one partition.
    pub fn on_records(&mut self, partition: &TopicPartition, records: &[ConsumerRecord]) {
        let topic = &partition.topic;
        if self.grown.contains(&**topic) && records.iter().any(|record| record.key.is_some()) {
            self.grown.remove(&**topic);
            self.report_moved_keys(topic, "more partitions");
        }
        let Some(mut overdue) = self.overdue.remove(partition) else { return };
        for record in records {
            match overdue.next() {
                None => return,
                Some(expected) if record.offset > expected => {
                    return self.health.report_gap(
                        &format!("worker.compacted.{topic}"),
                        format_args!(
                            "The sink is more than delete.retention.ms behind in the compacted topic {topic}, and the \
                             offset {expected} of {partition} is gone. It may have missed tombstones, and so kept deleted \
                             keys. Empty the sink's target and reset its offsets, and raise delete.retention.ms."
                        ),
                    );
                }
                Some(_) => overdue.start = record.offset + 1,
            }
        }
        self.overdue.insert(partition.clone(), overdue);
    }

    /// The topics that a check has found recreated. Offsets that the sink has stored itself belong to the old topics.
    pub fn take_recreated(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.recreated)
    }

    pub fn on_commit(&self, offsets: &SinkOffsets) {
        for partition in offsets.keys() {
            if let Some(known) = self.run.read_topic(&partition.topic) {
                self.run.remember(&partition.topic, ReadTopic { has_offsets: true, ..known });
            }
        }
    }

    /// Finds what has happened to these partitions while the task did not read them. Reading must wait until this succeeds,
    /// because a commit would hide that offsets were lost.
    pub async fn check(&mut self, positions: Positions) -> Result<(), Error> {
        let late = |_| Error::TimedOut("the brokers have not described the sink's topics in time".to_owned());
        timeout(CHECK_TIMEOUT, self.compare(positions)).await.map_err(late)?
    }

    async fn compare(&mut self, positions: Positions) -> Result<(), Error> {
        let names: BTreeSet<&str> = positions.keys().map(|partition| &*partition.topic).collect();
        let metadata = self.cluster.refresh(Some(&Vec::from_iter(names))).await?;
        let committed =
            Admin::new(self.cluster.clone()).group_offsets(&self.run.connector.group_id()).await?;
        let with_offsets: BTreeSet<&str> = committed.keys().map(|partition| &*partition.topic).collect();
        let mut resumed = BTreeMap::new();
        for topic in metadata.topics.iter().filter(|topic| topic.error_code == 0) {
            let Some(name) = topic.name.as_deref() else { continue };
            let mut current = ReadTopic {
                cluster_id: metadata.cluster_id.as_deref().unwrap_or_default().to_owned(),
                topic_id: (!topic.topic_id.is_zero()).then(|| topic.topic_id.to_string()),
                partitions: topic.partitions.len(),
                has_offsets: with_offsets.contains(name),
                since_ms: now_ms(),
            };
            // After a migration with a mirror or a backup, the same records are in a topic with another id.
            match self.run.read_topic(name).filter(|earlier| earlier.cluster_id == current.cluster_id) {
                None => {}
                Some(ReadTopic { topic_id: Some(earlier), .. })
                    if current.topic_id.as_ref() != Some(&earlier) =>
                {
                    self.report_recreated(name);
                    if !current.has_offsets {
                        self.recreated.insert(name.to_owned());
                    }
                }
                Some(earlier) if earlier.has_offsets && !current.has_offsets => {
                    self.check_lost_offsets(name, &positions).await
                }
                Some(earlier) => {
                    if current.partitions > earlier.partitions {
                        self.grown.insert(name.to_owned());
                    }
                    current.since_ms = earlier.since_ms;
                    resumed.insert(name, earlier.since_ms);
                }
            }
            self.run.remember(name, current);
        }
        let mut starts = SinkOffsets::new();
        for (partition, position) in positions {
            self.overdue.remove(&partition);
            if let Some(start) = position.or_else(|| Some(committed.get(&partition)?.offset)) {
                starts.insert(partition, start);
            }
        }
        self.find_overdue(&resumed, &starts).await
    }

    async fn check_lost_offsets(&self, topic: &str, positions: &Positions) {
        let time = if self.offset_reset == OffsetReset::Earliest { EARLIEST } else { LATEST };
        // A sink that stores its own offsets has set its positions.
        let unknown =
            positions.iter().filter(|(partition, position)| &*partition.topic == topic && position.is_none());
        let wanted: Vec<_> = unknown.map(|(partition, _)| (partition.clone(), time)).collect();
        if self.offsets(&wanted).await.values().any(|start| *start != Some(0)) {
            self.health.report_gap(
                &format!("worker.expired.{topic}"),
                format_args!(
                    "The sink's offsets in the topic {topic} have expired or were deleted, and it does not read the topic \
                     from offset 0. It may have missed records. Compare the sink's target with its source."
                ),
            );
        }
    }

    /// `resumed` has the time at which the sink began to read each topic.
    async fn find_overdue(
        &mut self,
        resumed: &BTreeMap<&str, i64>,
        starts: &SinkOffsets,
    ) -> Result<(), Error> {
        if resumed.is_empty() {
            return Ok(());
        }
        let configs = Admin::new(self.cluster.clone()).topic_configs(resumed.keys()).await?;
        let horizon = |topic: &str| {
            // A sink does not need the permission to describe configs.
            let entries = configs.get(topic)?.as_ref().ok()?;
            let value =
                |name: &str| entries.iter().find(|entry| entry.name.as_str() == name)?.value.as_deref();
            let horizon_ms = now_ms().checked_sub(value("delete.retention.ms")?.parse().ok()?)?;
            // A sink that began later has not read the values that the removed tombstones deleted.
            (value("cleanup.policy")?.contains("compact") && *resumed.get(topic)? < horizon_ms)
                .then_some(horizon_ms)
        };
        let begun = starts.iter().filter(|(_, start)| **start > 0);
        let wanted: Vec<_> = begun
            .filter_map(|(partition, _)| Some((partition.clone(), horizon(&partition.topic)?)))
            .collect();
        let mut ends = self.offsets(&wanted).await;
        let all_old = ends.iter().filter(|(_, end)| end.is_some_and(|end| end < 0));
        let wanted: Vec<_> = all_old.map(|(partition, _)| (partition.clone(), LATEST)).collect();
        ends.extend(self.offsets(&wanted).await);
        for (partition, end) in ends {
            if let (Some(start), Some(end)) = (starts.get(&partition), end) {
                self.overdue.insert(partition, *start..end);
            }
        }
        Ok(())
    }

    /// A partition without a leader has no offset. It must not keep the task from reading the others.
    async fn offsets(&self, wanted: &[(TopicPartition, i64)]) -> Positions {
        let listing = list_offsets(&self.cluster, IsolationLevel::ReadUncommitted, wanted);
        let listed = timeout(CHECK_TIMEOUT / 3, listing).await.unwrap_or_default();
        let offset = |partition| Some(listed.get(partition)?.as_ref().ok()?.offset);
        wanted.iter().map(|(partition, _)| (partition.clone(), offset(partition))).collect()
    }
}

//! The remote segments of all partitions, replayed from `__remote_log_metadata` by the rules that brokers use.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use client::{Admin, EARLIEST, ErrorCode, LATEST, Properties};
use tiering::{Change, METADATA_TOPIC, MetadataRecord, RemoteLog, SegmentState, metadata_partition};
use types::{TopicIdPartition, Uuid};

use crate::ToolExit;
use crate::consume::reader::{Ranges, Reader};
use crate::consume::topics::Topics;
use crate::jobs::progress_line::ProgressLine;

/// Fewer records are read too quickly for a progress line.
const PROGRESS_RECORDS_MIN: i64 = 100_000;

#[derive(Default)]
pub struct Catalog {
    pub partitions: BTreeMap<TopicIdPartition, RemotePartition>,
    /// When each unfinished upload or deletion began.
    pub began_ms: HashMap<Uuid, i64>,
    /// The segments that have had a record since this was set, deleted ones too.
    pub changed: Option<HashSet<Uuid>>,
    /// The records that brokers cannot use either: their number and the first reason, by partition of the topic.
    pub unusable: BTreeMap<i32, (u64, String)>,
    /// The log start offsets of the topic's partitions that have lost records.
    pub trimmed: BTreeMap<i32, i64>,
    /// The segments whose upload has begun since this was set, deleted ones too.
    pub added: Option<HashSet<(TopicIdPartition, Uuid)>>,
    /// The ids of the topics whose deletion a broker has recorded.
    pub deleted_topics: HashSet<Uuid>,
    /// The result of `find_absent_topics`.
    pub absent_topics: HashSet<Uuid>,
}

pub struct RemotePartition {
    pub topic: String,
    pub log: RemoteLog,
}

impl Catalog {
    /// The names of the topics that have remote segments.
    pub fn topics(&self) -> BTreeSet<&str> {
        let partitions = self.partitions.values().filter(|partition| !partition.log.segments().is_empty());
        partitions.map(|partition| partition.topic.as_str()).collect()
    }

    /// The ids that the catalog has for these names, and the cluster does not.
    pub async fn find_absent_topics(
        &self,
        admin: &Admin,
        names: BTreeSet<&str>,
    ) -> Result<HashSet<Uuid>, ToolExit> {
        let described = admin.metadata(Some(&Vec::from_iter(names))).await?.topics;
        let mut current_ids = HashMap::new();
        for topic in &described {
            let name = topic.name.as_deref().unwrap_or_default();
            let id = match ErrorCode::from(topic.error_code) {
                ErrorCode::None if topic.topic_id != Uuid::ZERO => Some(topic.topic_id),
                ErrorCode::UnknownTopicOrPartition => None,
                // Such a topic would look deleted.
                ErrorCode::TopicAuthorizationFailed => {
                    return Err(ToolExit::error(format!(
                        "You may not describe the topic {name}. Ask for Describe on it, or name another topic."
                    )));
                }
                _ => continue,
            };
            current_ids.insert(name, id);
        }
        let absent = self.partitions.iter().filter(|(id, partition)| {
            current_ids.get(partition.topic.as_str()).is_some_and(|current| *current != Some(id.topic_id))
        });
        Ok(absent.map(|(id, _)| id.topic_id).collect())
    }

    pub fn apply(&mut self, record: MetadataRecord) {
        let (id, state) = match &record.change {
            Change::Add(segment) => {
                if let Some(added) = &mut self.added {
                    added.insert((record.partition, segment.id));
                }
                (segment.id, segment.state)
            }
            Change::Update { id, state, .. } => (*id, *state),
            Change::PartitionDeletion { .. } => {
                self.deleted_topics.insert(record.partition.topic_id);
                return;
            }
        };
        if let Some(changed) = &mut self.changed {
            changed.insert(id);
        }
        let new = || RemotePartition { topic: record.topic, log: RemoteLog::default() };
        let log = &mut self.partitions.entry(record.partition).or_insert_with(new).log;
        let before = log.get(id).map(|segment| segment.state);
        log.apply(record.change);
        match log.get(id).map(|segment| segment.state) {
            None | Some(SegmentState::CopyFinished) => drop(self.began_ms.remove(&id)),
            // A deletion that is repeated has still begun with its first record.
            Some(_) if before != Some(state) => drop(self.began_ms.insert(id, record.event_ms)),
            Some(_) => {}
        }
    }
}

pub struct CatalogReader {
    pub catalog: Catalog,
    admin: Admin,
    reader: Reader,
    /// If it is set, the records of other topics are skipped.
    topic: Option<String>,
    /// The next offset to read in each partition.
    positions: BTreeMap<i32, i64>,
}

impl CatalogReader {
    pub fn new(admin: &Admin, properties: Properties, topic: Option<&str>) -> CatalogReader {
        CatalogReader {
            catalog: Catalog::default(),
            admin: admin.clone(),
            reader: Reader::new(
                admin.clone(),
                properties,
                Topics::Named(vec![METADATA_TOPIC.to_owned()]),
                Default::default(),
                None,
            ),
            topic: topic.map(String::from),
            positions: BTreeMap::new(),
        }
    }

    /// Reads all records that were committed before this call. A cluster without the topic has none.
    pub async fn catch_up(&mut self, progress: &mut ProgressLine) -> Result<(), ToolExit> {
        let partitions = match crate::consumer_groups::partitions_of(&self.admin, METADATA_TOPIC).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => return Ok(()),
            outcome => outcome.map_err(|error| unreadable(error.into()))?,
        };
        let ranges = self.unread(&partitions).await.map_err(unreadable)?;
        let total: i64 = ranges.values().map(|range| range.end - range.start).sum();
        let mut done = 0;
        let take = |records: Vec<client::ConsumerRecord>| {
            done += records.len();
            for record in records {
                match decode(&record, partitions.len() as i32) {
                    Ok(decoded) if self.topic.as_ref().is_some_and(|topic| *topic != decoded.topic) => {}
                    Ok(decoded) => self.catalog.apply(decoded),
                    Err(why) => self.catalog.unusable.entry(record.partition).or_insert((0, why)).0 += 1,
                }
            }
            if total > PROGRESS_RECORDS_MIN {
                progress.show(&format!("Reading {METADATA_TOPIC}: {done} of {total} records"), None);
            }
            Ok(true)
        };
        self.reader.read(ranges.clone(), false, take).await.map_err(unreadable)?;
        self.positions.extend(ranges.into_iter().map(|(partition, range)| (partition.partition, range.end)));
        Ok(())
    }

    async fn unread(&mut self, partitions: &[i32]) -> Result<Ranges, ToolExit> {
        let named = |&partition| client::TopicPartition { topic: METADATA_TOPIC.into(), partition };
        let partitions: Vec<_> = partitions.iter().map(named).collect();
        let starts = self.reader.offsets(&partitions, EARLIEST).await?;
        let ends = self.reader.offsets(&partitions, LATEST).await?;
        let mut ranges = Ranges::new();
        for ((partition, start), end) in partitions.into_iter().zip(starts).zip(ends) {
            if start > 0 {
                self.catalog.trimmed.insert(partition.partition, start);
            }
            let position =
                self.positions.get(&partition.partition).map_or(start, |position| start.max(*position));
            ranges.insert(partition, position..end.max(position));
        }
        Ok(ranges)
    }
}

fn decode(record: &client::ConsumerRecord, partition_count: i32) -> Result<MetadataRecord, String> {
    let value = record.value.as_deref().unwrap_or_default();
    let decoded =
        MetadataRecord::decode(value).map_err(|error| format!("offset {}: {error}", record.offset))?;
    let expected = metadata_partition(&decoded.partition, partition_count);
    if expected != record.partition {
        let offset = record.offset;
        return Err(format!(
            "offset {offset} belongs into partition {expected}, so partitions were added to the topic"
        ));
    }
    Ok(decoded)
}

fn unreadable(error: ToolExit) -> ToolExit {
    let mut reason = error.into_message();
    if crate::own_command::take_denial().is_some() {
        let needs = cluster_jobs::permissions::Resource::Topic.needs(&["Read"], Some(METADATA_TOPIC));
        reason = format!("{}. {}", reason.trim_end_matches('.'), crate::own_command::for_caller(&needs));
    }
    ToolExit::error(format!("{METADATA_TOPIC} cannot be read: {reason}"))
}

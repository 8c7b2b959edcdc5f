//! Reads ranges of offsets from the partitions of topics.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{Consumer, ConsumerConfig, ConsumerRecord, IsolationLevel, LATEST, Properties, TopicPartition};
use record_view::{MAX_TIMESTAMP, Peak, TimeRange, Timeline, Turns};

use super::topics::Topics;
use crate::admin::Admin;
use crate::output::note;
use crate::{ToolExit, connecting, read_failures};

pub const POLL_TIMEOUT: Duration = Duration::from_millis(100);
/// A read that has an end fails if it makes no progress for this long.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// It warns after this long.
const STALL_WARNING: Duration = Duration::from_secs(5);
/// The newest records can do without the largest timestamps, which may be in a slow object store.
const PEAK_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a follower of all partitions looks for new ones.
pub const METADATA_INTERVAL: Duration = Duration::from_secs(2);

/// The offsets to read, by partition. A range that ends at `i64::MAX` is followed.
pub type Ranges = BTreeMap<TopicPartition, Range<i64>>;
/// The last records of each partition.
type Tails = BTreeMap<TopicPartition, VecDeque<ConsumerRecord>>;

pub struct Reader {
    admin: Admin,
    pub properties: Properties,
    pub topics: Topics,
    times: TimeRange,
    /// A follower skips the records before this offset, which may be beyond the end.
    first_offset: i64,
}

impl Reader {
    pub fn new(
        admin: Admin,
        mut properties: Properties,
        topics: Topics,
        times: TimeRange,
        offset: Option<i64>,
    ) -> Reader {
        // A profile's group belongs to an application, whose offsets must not move.
        properties.retain(|key, _| !key.starts_with("group.") && key != "enable.auto.commit");
        properties.insert("auto.offset.reset".to_owned(), "earliest".to_owned());
        // A follower would bring a deleted topic back.
        properties.insert("allow.auto.create.topics".to_owned(), "false".to_owned());
        properties.entry("isolation.level".to_owned()).or_insert_with(|| "read_committed".to_owned());
        Reader { admin, properties, topics, times, first_offset: offset.unwrap_or(0) }
    }

    /// The first offset of each partition from this time on, or else its end.
    pub async fn offsets(&self, partitions: &[TopicPartition], timestamp: i64) -> Result<Vec<i64>, ToolExit> {
        // The ends come first. A record that arrives between the two requests is then found by its time.
        let ends = self.list_offsets(partitions, LATEST).await?;
        if timestamp == LATEST {
            return Ok(ends);
        }
        let found = self.list_offsets(partitions, timestamp).await?;
        Ok(found.into_iter().zip(ends).map(|(offset, end)| if offset < 0 { end } else { offset }).collect())
    }

    async fn list_offsets(
        &self,
        partitions: &[TopicPartition],
        timestamp: i64,
    ) -> Result<Vec<i64>, ToolExit> {
        let wanted: Vec<_> = partitions.iter().map(|partition| (partition.clone(), timestamp)).collect();
        let found = read_failures::offsets(&self.admin, &wanted).await?;
        let offset = |(partition, _): &(TopicPartition, i64)| match found.get(partition) {
            Some(Ok(offset)) => Ok(*offset),
            Some(Err(error)) => {
                Err(ToolExit::error(format!("Partition {}: {error}", self.topics.label(partition))))
            }
            None => {
                Err(ToolExit::error(format!("Partition {} has no offsets.", self.topics.label(partition))))
            }
        };
        wanted.iter().map(offset).collect()
    }

    /// Moves each end back to where an open transaction begins. The records from there on are still to come. Returns
    /// the partitions that have lost records by this, with their new ends.
    pub async fn end_before_open_transactions(
        &self,
        ranges: &mut Ranges,
    ) -> Result<Vec<(TopicPartition, i64)>, ToolExit> {
        let mut shortened = Vec::new();
        let isolation = ConsumerConfig::from_properties(&self.properties)?.isolation_level;
        let wanted: Vec<_> = ranges.keys().map(|partition| (partition.clone(), LATEST)).collect();
        for (partition, listed) in client::list_offsets(&self.admin.cluster, isolation, &wanted).await {
            if let Some(range) = ranges.get_mut(&partition) {
                let stable = listed?.offset;
                if stable < range.end && !range.is_empty() {
                    shortened.push((partition, stable));
                }
                range.end = range.end.min(stable);
            }
        }
        shortened.sort_unstable();
        Ok(shortened)
    }

    /// Adds new partitions and topics from their starts, and removes deleted topics. Fails if a named one is deleted.
    pub async fn update_followed(&self, ranges: &mut Ranges) -> Result<(), ToolExit> {
        let lookup = tokio::time::timeout(METADATA_INTERVAL, self.topics.current_partitions(&self.admin));
        // The consumer reports a cluster that is down.
        let Ok(Ok(partitions)) = lookup.await else { return Ok(()) };
        let existing: BTreeSet<_> = partitions.iter().map(|partition| &partition.topic).collect();
        let followed: BTreeSet<_> = ranges.keys().map(|partition| &partition.topic).collect();
        for topic in followed.difference(&existing) {
            let text = format!("The topic {topic} was deleted.");
            match self.topics {
                Topics::Named(_) => return Err(ToolExit::error(text)),
                Topics::Matching(_) => note!("WARN {text}"),
            }
        }
        ranges.retain(|partition, _| existing.contains(&partition.topic));
        for partition in partitions {
            ranges.entry(partition).or_insert(0..i64::MAX);
        }
        Ok(())
    }

    /// Passes the records of the ranges to `take`, until it returns false.
    pub async fn read(
        &mut self,
        mut ranges: Ranges,
        adds_partitions: bool,
        mut take: impl FnMut(Vec<ConsumerRecord>) -> Result<bool, ToolExit>,
    ) -> Result<(), ToolExit> {
        ranges.retain(|_, range| !range.is_empty());
        let options = connecting::consumer_options(&self.properties)?;
        let reads_leaders = options.client_rack.is_empty();
        let mut consumer = Consumer::new(connecting::logging_cluster(&self.properties)?, options);
        consumer.assign(ranges.keys().cloned());
        for (partition, range) in &ranges {
            consumer.seek(partition, range.start);
        }
        let mut progress_at = Instant::now();
        let mut has_warned = false;
        let mut metadata_at = Instant::now();
        while adds_partitions || !ranges.is_empty() {
            if adds_partitions && metadata_at.elapsed() > METADATA_INTERVAL {
                self.update_followed(&mut ranges).await?;
                consumer.reassign(ranges.keys().cloned());
                metadata_at = Instant::now();
            }
            // A pattern may match no topic yet.
            if ranges.is_empty() {
                tokio::time::sleep(POLL_TIMEOUT).await;
                continue;
            }
            let mut records = consumer.poll(POLL_TIMEOUT).await?;
            let has_progress = !records.is_empty();
            records.retain(|record| {
                ranges.get(&partition_of(record)).is_some_and(|range| range.contains(&record.offset))
                    && record.offset >= self.first_offset
                    && self.times.contains(record.timestamp)
            });
            if !take(records)? {
                break;
            }
            if has_progress {
                progress_at = Instant::now();
            }
            ranges.retain(|partition, range| {
                // A truncated log ends before the range does. Only a leader can tell, because a follower learns the
                // high watermark late.
                let is_done = consumer.position(partition).is_some_and(|position| position >= range.end)
                    || reads_leaders
                        && range.end != i64::MAX
                        && consumer.lag(partition).is_some_and(|lag| lag <= 0);
                if is_done {
                    consumer.pause(partition, true);
                }
                !is_done
            });
            if progress_at.elapsed() < STALL_WARNING {
                continue;
            }
            let Some((partition, _)) = ranges.iter().find(|(_, range)| range.end != i64::MAX) else {
                continue;
            };
            let number = self.topics.label(partition);
            if !std::mem::replace(&mut has_warned, true) {
                note!("WARN Still waiting for partition {number}. To see why, use: barnabas cluster status");
            }
            if progress_at.elapsed() > STALL_TIMEOUT {
                return Err(ToolExit::error(format!(
                    "Partition {number} cannot be read to its end. To see why, use: barnabas cluster status"
                )));
            }
        }
        Ok(())
    }

    /// The newest selected records of all ranges together, the oldest first.
    pub async fn newest(
        &mut self,
        ranges: &Ranges,
        count: usize,
        selects: &mut dyn FnMut(&ConsumerRecord) -> Result<bool, ToolExit>,
    ) -> Result<Vec<ConsumerRecord>, ToolExit> {
        let mut tails: Tails = BTreeMap::new();
        let mut unread = ranges.clone();
        // Filters, compaction and transactions leave offsets without records, so the window grows until it has enough.
        let mut window = i64::try_from(count).unwrap_or(i64::MAX);
        while count > 0 && !unread.is_empty() {
            let mut windows = Ranges::new();
            for (partition, range) in &mut unread {
                let start = range.end.saturating_sub(window).max(range.start);
                windows.insert(partition.clone(), start..range.end);
                range.end = start;
            }
            let mut earlier: Tails = BTreeMap::new();
            let keep = |records: Vec<ConsumerRecord>| {
                for mut record in records {
                    if !selects(&record)? {
                        continue;
                    }
                    detach(&mut record);
                    let kept = earlier.entry(partition_of(&record)).or_default();
                    kept.push_back(record);
                    kept.drain(..kept.len().saturating_sub(count));
                }
                Ok(true)
            };
            self.read(windows, false, keep).await?;
            for (partition, mut records) in earlier {
                records.extend(tails.remove(&partition).unwrap_or_default());
                tails.insert(partition, records);
            }
            unread.retain(|partition, range| {
                !range.is_empty() && tails.get(partition).map_or(0, VecDeque::len) < count
            });
            window = window.saturating_mul(8);
        }
        let peaks = self.peaks(&tails).await;
        Ok(merge(tails, &peaks, count))
    }

    async fn peaks(&self, tails: &Tails) -> BTreeMap<TopicPartition, Peak> {
        if tails.len() < 2 {
            return BTreeMap::new();
        }
        let wanted: Vec<_> = tails.keys().map(|partition| (partition.clone(), MAX_TIMESTAMP)).collect();
        let listing = client::list_offsets(&self.admin.cluster, IsolationLevel::ReadUncommitted, &wanted);
        Peak::all_of(tokio::time::timeout(PEAK_TIMEOUT, listing).await.unwrap_or_default())
    }
}

pub fn partition_of(record: &ConsumerRecord) -> TopicPartition {
    TopicPartition { topic: Arc::clone(&record.topic), partition: record.partition }
}

/// Copies the bytes of a record. Each rare match would otherwise keep its whole fetch in memory.
fn detach(record: &mut ConsumerRecord) {
    let headers = record.headers.iter_mut().map(|header| &mut header.value);
    for bytes in [&mut record.key, &mut record.value].into_iter().chain(headers).flatten() {
        *bytes = bytes::Bytes::copy_from_slice(bytes);
    }
}

/// Takes records from the ends. Each partition keeps its order, whatever its timestamps are.
fn merge(tails: Tails, peaks: &BTreeMap<TopicPartition, Peak>, count: usize) -> Vec<ConsumerRecord> {
    let mut turns = Turns::default();
    let mut lanes = Vec::new();
    // The result is reversed, and records with equal times should begin with the lowest partition.
    for (partition, tail) in tails.into_iter().rev() {
        let mut timeline = Timeline::new(peaks.get(&partition).copied());
        let timed = |record: ConsumerRecord| (timeline.times(record.offset, record.timestamp), record);
        let lane: Vec<_> = tail.into_iter().map(timed).collect();
        if let Some((times, _)) = lane.last() {
            turns.push(lanes.len(), *times);
        }
        lanes.push(lane);
    }
    let mut merged = Vec::new();
    while merged.len() < count
        && let Some(index) = turns.pop()
    {
        merged.extend(lanes[index].pop().map(|(_, record)| record));
        turns.on_taken();
        if let Some((times, _)) = lanes[index].last() {
            turns.push(index, *times);
        }
    }
    merged.reverse();
    merged
}

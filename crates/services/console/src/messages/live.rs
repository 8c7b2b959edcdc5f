//! Follows the ends of partitions within a budget.
//!
//! The reader asks for the ends a few times a second. It leaves no fetch waiting at the broker, which every produce
//! request would have to wake. When more has arrived than the budget allows, the reader jumps to the newest records
//! and counts the offsets that it has skipped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::LATEST;
use gateway::ApiError;
use tokio::time::{Instant, sleep};

use super::events::{Cursor, Progress, Sink};
use super::scan::{Keep, Scan, Selection};
use super::source::{Offsets, Source};

const INTERVAL: Duration = Duration::from_millis(200);
/// A wide topic gets a longer interval, because each round asks about all of its partitions.
const INTERVAL_FOR_EACH_PARTITION: Duration = Duration::from_micros(250);
const FETCHES_IN_A_ROUND: usize = 12;
const FETCH_BYTES_MAX: f64 = (1 << 20) as f64;
/// How often the reader looks for partitions that were added, or have lost or found a leader.
const METADATA_AGE_MAX: Duration = Duration::from_secs(5);
/// A quiet reader still reports, because only a write shows that the caller has gone.
const SILENCE_MAX: Duration = Duration::from_secs(2);

/// A token bucket. It may go into debt, because a broker sends whole batches.
struct Budget {
    left: f64,
    rate: f64,
    most: f64,
}

impl Budget {
    fn new(rate: f64, most: f64) -> Budget {
        Budget { left: most, rate, most }
    }

    fn refill(&mut self, time: Duration) {
        self.left = (self.left + self.rate * time.as_secs_f64()).min(self.most);
    }
}

pub struct Live {
    source: Source,
    selection: Arc<Selection>,
    positions: Offsets,
    /// Whether partitions that the topic gets later are followed too.
    follows_all: bool,
    /// The last partition that was served. The next round begins after it.
    served: i32,
    /// The unpacked bytes of a record, as last seen in each partition.
    record_bytes: BTreeMap<i32, f64>,
    messages: Budget,
    bytes: Budget,
    progress: Progress,
}

impl Live {
    pub fn new(source: Source, selection: Selection, positions: Offsets, follows_all: bool) -> Live {
        Live {
            source,
            selection: Arc::new(selection),
            positions,
            follows_all,
            served: -1,
            record_bytes: BTreeMap::new(),
            messages: Budget::new(100.0, 1000.0),
            bytes: Budget::new((1 << 20) as f64, (4 << 20) as f64),
            progress: Progress::default(),
        }
    }

    pub fn progress(&self) -> Progress {
        Progress { cursor: Cursor(self.positions.clone()), ..self.progress.clone() }
    }

    /// Runs until it fails, or until the caller drops it.
    pub async fn run(&mut self, sink: &mut Sink) -> Result<(), ApiError> {
        let mut partitions: Vec<i32> = self.positions.keys().copied().collect();
        let mut known = self.source.describe().await?.partitions.len();
        let [mut refilled, mut described, mut reported] = [Instant::now(); 3];
        loop {
            if described.elapsed() >= METADATA_AGE_MAX {
                partitions = self.led_partitions(&mut known).await?;
                described = Instant::now();
            }
            let passed = std::mem::replace(&mut refilled, Instant::now()).elapsed();
            self.messages.refill(passed);
            self.bytes.refill(passed);
            if self.round(&partitions, sink).await? || reported.elapsed() >= SILENCE_MAX {
                sink.progress(self.progress()).await;
                reported = Instant::now();
            }
            sleep(INTERVAL + INTERVAL_FOR_EACH_PARTITION * partitions.len() as u32).await;
        }
    }

    /// The followed partitions that have a leader. Partitions above the `known` ones are new, and start at offset 0.
    async fn led_partitions(&mut self, known: &mut usize) -> Result<Vec<i32>, ApiError> {
        let topic = self.source.describe().await?;
        if self.follows_all {
            self.positions.extend(topic.partitions.iter().skip(*known).map(|new| (new.partition, 0)));
        }
        *known = topic.partitions.len();
        let led = topic.partitions.iter().filter(|one| one.leader.is_some()).map(|one| one.partition);
        Ok(led.filter(|partition| self.positions.contains_key(partition)).collect())
    }

    /// Serves some partitions that have new records. Returns whether there were any.
    async fn round(&mut self, partitions: &[i32], sink: &mut Sink) -> Result<bool, ApiError> {
        if self.messages.left < 1.0 || self.bytes.left <= 0.0 {
            return Ok(false);
        }
        let ends = self.source.offsets(partitions, LATEST).await?;
        let is_new =
            |(partition, end): &(i32, i64)| self.positions.get(partition).is_some_and(|at| at != end);
        let mut busy: Vec<(i32, i64)> = ends.into_iter().filter(is_new).collect();
        let first = busy.partition_point(|(partition, _)| *partition <= self.served);
        busy.rotate_left(first);
        busy.truncate(FETCHES_IN_A_ROUND);
        let mut found = Vec::new();
        for (index, &(partition, end)) in busy.iter().enumerate() {
            if self.messages.left < 1.0 || self.bytes.left <= 0.0 {
                break;
            }
            self.served = partition;
            found.push(self.serve(partition, end, (busy.len() - index) as f64).await?.lines);
        }
        // Merges by time, and keeps the order of each partition.
        while let Some(lines) =
            found.iter_mut().filter(|lines| !lines.is_empty()).min_by_key(|lines| lines[0].times.timestamp)
            && let Some(line) = lines.pop_front()
        {
            sink.message(&line.bytes).await;
        }
        Ok(!busy.is_empty())
    }

    /// Reads the newest records of a partition, with an equal share of the budget among `waiting` partitions.
    async fn serve(&mut self, partition: i32, end: i64, waiting: f64) -> Result<Scan, ApiError> {
        let (messages, bytes) = ((self.messages.left / waiting).max(1.0), self.bytes.left / waiting);
        let record_bytes = self.record_bytes.get(&partition).copied().unwrap_or(100.0);
        let mut affordable = (bytes / record_bytes).max(1.0);
        if self.selection.filter.selects_all() {
            affordable = affordable.min(messages);
        }
        // A position behind the end belongs to a log that was cut, or to an earlier topic of this name.
        let position = self.positions.get(&partition).map_or(end, |position| end.min(*position));
        let mut start = position.max(end - affordable as i64);
        let mut scan = Scan::new(partition, start..end, Keep::First(messages as usize));
        if start < end {
            let size = ((end - start) as f64 * record_bytes * 2.0).clamp(4096.0, FETCH_BYTES_MAX);
            if let Some(fetched) = self.source.fetch(partition, start, size as usize).await? {
                let fetched_bytes = fetched.bytes.len();
                scan = scan.step(fetched, &self.selection).await?;
                self.bytes.left -= scan.bytes.max(fetched_bytes) as f64;
            } else {
                (start, scan.offsets.start) = (end, end);
            }
        }
        if scan.records > 0 {
            self.record_bytes.insert(partition, scan.record_bytes as f64 / scan.records as f64);
        }
        self.messages.left -= scan.lines.len() as f64;
        self.positions.insert(partition, scan.offsets.start);
        self.progress.skipped += start - position;
        let undecoded = &mut self.progress.undecoded;
        undecoded.count += scan.undecoded.len() as u64;
        undecoded.first = undecoded.first.take().or(scan.first_undecoded.take());
        self.progress.records += scan.records;
        self.progress.bytes += scan.bytes as u64;
        Ok(scan)
    }
}

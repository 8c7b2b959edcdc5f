//! Reads fixed ranges of partitions, forwards or backwards, and merges them by time.
//!
//! Each partition is a lane with the messages that it has found, and the time that its scan has reached. The lane with
//! the next time sends a message or scans further. So a search moves through all partitions evenly, and the messages
//! of one partition keep the order of their offsets. Backwards, `Turns` has the rule for timestamps that are out of order.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use client::EARLIEST;
use gateway::ApiError;
use record_view::{Peak, Timeline, Times, Turns};
use tokio::time::Instant;

use super::events::{Count, Event, Output, Progress, Sink, UndecodedRecord};
use super::scan::{Keep, Line, Scan, Selection};
use super::source::Source;

/// The first fetch of a lane is small, because a page needs few records of each partition. Each further one doubles.
const FETCH_BYTES: Range<usize> = 16 << 10..1 << 20;
/// The found messages of all lanes. Above this, lanes forget theirs and find them again later.
const HELD_BYTES_MAX: usize = 2 << 20;
/// A log can only be read forwards, so reading backwards goes in windows of about this size.
const WINDOW_BYTES: usize = 8 << 20;
/// A window that takes more fetches was too large, and starts again as a smaller one.
const WINDOW_FETCHES_MAX: usize = 64;
/// The records before a window show whether it begins with replayed ones. This many are looked at, if they fit into the
/// lane's share of `LOOKBACK_BYTES`.
const LOOKBACK_RECORDS: usize = 100;
const LOOKBACK_BYTES: usize = 4 << 20;
/// The time between two partial counts. It grows with their size.
const PARTIAL_COUNT_INTERVAL: Duration = Duration::from_millis(500);
const INTERVAL_FOR_EACH_GROUP: Duration = Duration::from_micros(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Forwards,
    Backwards,
    /// Forwards, one partition after the other. Unlike a merge within `HELD_BYTES_MAX`, it visits each record once.
    ByPartition,
}

struct Lane {
    partition: i32,
    unread: Range<i64>,
    /// In the order of sending.
    found: VecDeque<Line>,
    /// The times that the scan has reached. `None` before the first record.
    reached: Option<Times>,
    peak: Option<Peak>,
    fetch_bytes: usize,
    /// The offsets of the next window.
    window: i64,
    /// The offsets of the undecoded records of the last scan. Those in `remaining` are scanned again, perhaps by the next
    /// reader, so they do not count yet.
    undecoded: Vec<i64>,
}

impl Lane {
    /// The offsets that are neither sent nor ruled out.
    fn remaining(&self, direction: Direction) -> Range<i64> {
        match (self.found.front(), direction) {
            (None, _) => self.unread.clone(),
            (Some(line), Direction::Forwards | Direction::ByPartition) => line.offset..self.unread.end,
            (Some(line), Direction::Backwards) => self.unread.start..line.offset + 1,
        }
    }

    fn passed_undecoded(&self, direction: Direction) -> u64 {
        let remaining = self.remaining(direction);
        self.undecoded.iter().filter(|offset| !remaining.contains(offset)).count() as u64
    }

    /// Lets the lane wait for its next turn, unless it has finished. The newest times go first.
    fn enqueue(&self, index: usize, direction: Direction, queue: &mut Turns) {
        let times = self.found.front().map(|line| line.times).or(self.reached);
        let rank = match direction {
            Direction::Forwards => times.map(|times| Times::both(times.timestamp.saturating_neg())),
            Direction::Backwards => times,
            Direction::ByPartition => None,
        };
        if !self.remaining(direction).is_empty() {
            queue.push(index, rank.unwrap_or(Times::both(i64::MAX)));
        }
    }

    fn next_fetch_bytes(&mut self) -> usize {
        let doubled = (self.fetch_bytes * 2).min(FETCH_BYTES.end);
        std::mem::replace(&mut self.fetch_bytes, doubled)
    }
}

pub struct Browse {
    source: Source,
    selection: Arc<Selection>,
    direction: Direction,
    lanes: Vec<Lane>,
    /// The messages that the caller still wants.
    wanted: usize,
    held_bytes: usize,
    sent: u64,
    progress: Progress,
}

impl Browse {
    pub fn new(
        source: Source,
        selection: Selection,
        direction: Direction,
        ranges: Vec<(i32, Range<i64>)>,
        limit: usize,
    ) -> Browse {
        let window = (limit / ranges.len().max(1)).saturating_add(2).min(1000) as i64;
        let lane = |(partition, unread)| Lane {
            partition,
            unread,
            found: VecDeque::new(),
            reached: None,
            peak: None,
            fetch_bytes: FETCH_BYTES.start,
            window,
            undecoded: Vec::new(),
        };
        let lanes = ranges.into_iter().map(lane).collect();
        let (selection, progress) = (Arc::new(selection), Progress::default());
        Browse { source, selection, direction, lanes, wanted: limit, held_bytes: 0, sent: 0, progress }
    }

    /// Sends messages until the limit or the end of the ranges.
    pub async fn run(&mut self, sink: &mut Sink) -> Result<(), ApiError> {
        let direction = self.direction;
        if direction == Direction::Backwards && self.lanes.len() > 1 {
            self.find_peaks().await;
        }
        let mut queue = Turns::default();
        for (index, lane) in self.lanes.iter().enumerate() {
            lane.enqueue(index, direction, &mut queue);
        }
        let is_counting = self.selection.is_check || self.selection.output == Output::Count;
        let mut partial_count_at = Instant::now() + PARTIAL_COUNT_INTERVAL;
        while self.wanted > 0
            && let Some(index) = queue.pop()
        {
            if let Some(line) = self.lanes[index].found.pop_front() {
                self.held_bytes -= line.bytes.capacity();
                self.wanted -= 1;
                queue.on_taken();
                self.sent += 1;
                if !is_counting {
                    sink.message(&line.bytes).await;
                }
            } else {
                self.free_memory(&queue);
                self.progress.undecoded.count += self.lanes[index].passed_undecoded(direction);
                self.lanes[index].undecoded.clear();
                match direction {
                    Direction::Forwards | Direction::ByPartition => self.scan_forwards(index).await?,
                    Direction::Backwards => self.scan_backwards(index, sink).await?,
                }
                self.held_bytes +=
                    self.lanes[index].found.iter().map(|line| line.bytes.capacity()).sum::<usize>();
            }
            self.lanes[index].enqueue(index, direction, &mut queue);
            if sink.is_due() {
                sink.progress(self.progress()).await;
                if is_counting && Instant::now() >= partial_count_at {
                    let count = self.count();
                    let interval =
                        PARTIAL_COUNT_INTERVAL + INTERVAL_FOR_EACH_GROUP * count.groups.len() as u32;
                    sink.event(&Event::PartialCount(count)).await;
                    partial_count_at = Instant::now() + interval;
                }
            }
        }
        self.conclude(is_counting, sink).await
    }

    async fn conclude(&mut self, is_counting: bool, sink: &mut Sink) -> Result<(), ApiError> {
        let undecoded = self.progress().undecoded;
        // A record that is not decoded has no fields, which says nothing about their spelling.
        if undecoded.count < self.progress.records {
            self.progress.missing_fields = self.selection.filter.missing_fields();
        }
        if is_counting {
            sink.event(&Event::Count(self.count())).await;
        } else if self.selection.output.is_file()
            && !self.selection.allows_undecoded
            && let Some(UndecodedRecord { partition, offset, reason }) = undecoded.first
        {
            let text = format!(
                "Messages that could not be decoded with certainty may be missing or misread ({} in all). Choose the \
                 formats of the key and the value, or add allow_undecoded=true. Partition {partition}, offset {offset}: \
                 {reason}",
                undecoded.count
            );
            return Err(ApiError::new(422, text));
        }
        Ok(())
    }

    fn count(&self) -> Count {
        let (count, groups) = self.selection.export.counted().unwrap_or((self.sent, Vec::new()));
        let Progress { undecoded, missing_fields, .. } = self.progress();
        Count { count, groups, undecoded, missing_fields }
    }

    /// Where the reader stands. A reader that starts at its cursor sends exactly the messages that this one has not.
    pub fn progress(&self) -> Progress {
        let mut progress = self.progress.clone();
        for lane in &self.lanes {
            let remaining = lane.remaining(self.direction);
            progress.remaining += (remaining.end - remaining.start).max(0);
            let position =
                if self.direction == Direction::Backwards { remaining.end } else { remaining.start };
            progress.cursor.0.insert(lane.partition, position);
            progress.undecoded.count += lane.passed_undecoded(self.direction);
        }
        if progress.undecoded.count == 0 {
            progress.undecoded.first = None;
        }
        progress
    }

    async fn find_peaks(&mut self) {
        let partitions: Vec<i32> = self.lanes.iter().map(|lane| lane.partition).collect();
        let peaks = self.source.peaks(&partitions).await;
        for lane in &mut self.lanes {
            lane.peak = peaks.get(&lane.partition).copied();
            // No record is newer, so the lane needs no fetch until the list has reached this time.
            lane.reached = lane.peak.map(|peak| Times::both(peak.timestamp));
        }
    }

    /// The lanes whose turn is farthest forget their messages. They keep their rank.
    fn free_memory(&mut self, queue: &Turns) {
        for index in queue.farthest_first() {
            if self.held_bytes <= HELD_BYTES_MAX {
                return;
            }
            let lane = &mut self.lanes[index];
            lane.unread = lane.remaining(self.direction);
            lane.reached = lane.found.front().map(|line| line.times).or(lane.reached);
            lane.window = if lane.found.is_empty() { lane.window } else { 1 };
            self.held_bytes -=
                std::mem::take(&mut lane.found).iter().map(|line| line.bytes.capacity()).sum::<usize>();
        }
    }

    async fn scan_forwards(&mut self, index: usize) -> Result<(), ApiError> {
        // A lane takes its share of the page at first, and more each time that it comes back.
        let lane = &mut self.lanes[index];
        let count = self.wanted.min(lane.window as usize);
        lane.window = (lane.window * 2).min(1 << 20);
        let scan = Scan::new(lane.partition, lane.unread.clone(), Keep::First(count));
        let Some(mut scan) = self.step(index, scan).await? else { return Ok(()) };
        self.progress.records += scan.records;
        self.take_undecoded(index, &mut scan);
        let lane = &mut self.lanes[index];
        lane.unread = scan.offsets;
        lane.reached = scan.times.map(|(_, last)| last).or(lane.reached);
        lane.found = scan.lines;
        Ok(())
    }

    async fn scan_backwards(&mut self, index: usize, sink: &mut Sink) -> Result<(), ApiError> {
        let lane = &self.lanes[index];
        let start = lane.unread.end.saturating_sub(lane.window).max(lane.unread.start);
        let size = lane.unread.end - start;
        let mut scan = Scan::new(lane.partition, start..lane.unread.end, Keep::Last(self.wanted));
        for fetches in 0.. {
            if scan.offsets.is_empty() {
                break;
            }
            if fetches == WINDOW_FETCHES_MAX {
                self.lanes[index].window = (size / 8).max(1);
                return Ok(());
            }
            let Some(stepped) = self.step(index, scan).await? else { return Ok(()) };
            scan = stepped;
            if sink.is_due() {
                sink.progress(self.progress()).await;
            }
        }
        self.progress.records += scan.records;
        let Some(earlier) = self.look_back(index, start, &scan).await? else { return Ok(()) };
        self.take_undecoded(index, &mut scan);
        for line in &mut scan.lines {
            line.times = earlier.raised(line.offset, line.times);
        }
        let first = scan.times.map(|(first, _)| earlier.raised(start, first));
        let lane = &mut self.lanes[index];
        let oldest_kept = scan.lines.front().filter(|_| scan.has_dropped);
        lane.unread.end = oldest_kept.map_or(start, |line| line.offset);
        lane.reached = oldest_kept.map(|line| line.times).or(first).or(lane.reached);
        let is_too_large = scan.has_dropped || scan.bytes > WINDOW_BYTES;
        lane.window = if is_too_large { (size / 2).max(1) } else { size.saturating_mul(2) };
        lane.found = scan.lines.into_iter().rev().collect();
        Ok(())
    }

    fn take_undecoded(&mut self, index: usize, scan: &mut Scan) {
        self.lanes[index].undecoded = std::mem::take(&mut scan.undecoded);
        let first = &mut self.progress.undecoded.first;
        *first = first.take().or(scan.first_undecoded.take());
    }

    /// The timeline of the records before a window. `None` if the lane has a new range.
    async fn look_back(
        &mut self,
        index: usize,
        start: i64,
        window: &Scan,
    ) -> Result<Option<Timeline>, ApiError> {
        let lane = &self.lanes[index];
        let record_bytes = window.record_bytes / (window.records as usize).max(1);
        let affordable = LOOKBACK_BYTES / self.lanes.len() / record_bytes.max(1);
        // A single lane needs no order.
        let count = if self.lanes.len() > 1 { affordable.clamp(1, LOOKBACK_RECORDS) } else { 0 };
        let offsets = (start - count as i64).max(lane.unread.start)..start;
        let mut scan = Scan::new(lane.partition, offsets, Keep::Nothing);
        scan.timeline = Timeline::new(lane.peak);
        let lane = &mut self.lanes[index];
        lane.fetch_bytes = lane.fetch_bytes.max(count * record_bytes).min(FETCH_BYTES.end);
        while !scan.offsets.is_empty() {
            let Some(stepped) = self.step(index, scan).await? else { return Ok(None) };
            scan = stepped;
        }
        Ok(Some(scan.timeline))
    }

    /// Fetches and scans once. Returns `None` if the log no longer has the offset; the lane then has a new range.
    async fn step(&mut self, index: usize, scan: Scan) -> Result<Option<Scan>, ApiError> {
        let lane = &mut self.lanes[index];
        let (partition, offset) = (lane.partition, scan.offsets.start);
        if let Some(fetched) = self.source.fetch(partition, offset, lane.next_fetch_bytes()).await? {
            let before = scan.bytes;
            let scan = scan.step(fetched, &self.selection).await?;
            self.progress.bytes += (scan.bytes - before) as u64;
            return Ok(Some(scan));
        }
        match self.source.offsets(&[partition], EARLIEST).await?.get(&partition) {
            // Retention has deleted the offset.
            Some(&first) if first > offset => lane.unread.start = first.min(lane.unread.end),
            // A new leader has a shorter log.
            _ => lane.unread.end = offset,
        }
        Ok(None)
    }
}

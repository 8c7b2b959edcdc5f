//! What the copier knows of one partition.
//!
//! ```text
//! no leader ──metadata──> unaligned ──the copy is a prefix──> copying
//!     ^                       │                                  │
//!     └─────────────── any error, after a backoff ───────────────┘
//! ```

use std::rc::Rc;
use std::time::Duration;

use client::NodeId;
use mirror_rules::copying::{Append, Cursor};
use mirror_rules::state::Missed;
use tokio::time::Instant;

use crate::{Error, MirroredTopic, ReportLine};

const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Errors that end by themselves, as in a change of leader, are no problem for this long.
const GRACE: Duration = Duration::from_secs(5);
/// Several times the wait of a fetch.
const CONTACT_AGE_MAX: Duration = Duration::from_secs(2);
const SILENCE_MAX: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceLeader {
    pub node: NodeId,
    pub epoch: i32,
}

/// A broker of the source, and one of its fetchers.
pub type FetcherId = (NodeId, u8);

pub struct Track {
    pub topic: Rc<MirroredTopic>,
    pub leader_epoch: i32,
    lane: u8,
    /// The highest epoch that the source is known to have.
    pub source_epoch: i32,
    pub leader: Option<SourceLeader>,
    pub cursor: Option<Cursor>,
    /// Changes when the cursor is given up, so that the responses to earlier requests are ignored.
    pub generation: u64,
    pub not_before: Instant,
    /// The log start offset that the copy is known to have reached.
    pub log_start_offset: i64,
    /// Nothing is appended while these two differ.
    pub missed: Missed,
    pub stored_missed: Missed,
    pub delete_retention: Duration,
    /// When the copy was last empty or had all that the source had. The source has written all later tombstones since.
    pub complete_at: Option<Instant>,
    /// `missed` already counts the compaction below this offset.
    noted_compaction_end: i64,
    /// The copy has records that the source has lost. It stays so until the operator decides.
    pub has_diverged: bool,
    pub is_divergence_stored: bool,
    failures: u32,
    /// The last error, and since when there are errors.
    error: Option<(Error, Instant)>,
    committed: Option<i64>,
    source_end: Option<i64>,
    contact_at: Instant,
    /// The source's end at a time. When the copy reaches it, it is current as of that time.
    goal: Option<(i64, Instant)>,
    current_at: Instant,
}

impl Track {
    pub fn new(topic: Rc<MirroredTopic>, leader_epoch: i32, lane: u8, generation: u64) -> Track {
        let now = Instant::now();
        Track {
            topic,
            leader_epoch,
            lane,
            source_epoch: -1,
            leader: None,
            cursor: None,
            generation,
            not_before: now,
            log_start_offset: 0,
            missed: Missed::default(),
            stored_missed: Missed::default(),
            delete_retention: Duration::ZERO,
            complete_at: None,
            noted_compaction_end: 0,
            has_diverged: false,
            is_divergence_stored: false,
            failures: 0,
            error: None,
            committed: None,
            source_end: None,
            contact_at: now,
            goal: None,
            current_at: now,
        }
    }

    pub fn fetcher(&self) -> Option<FetcherId> {
        Some((self.leader?.node, self.lane))
    }

    /// Whether the partition may take the source's batches.
    pub fn has_epoch(&self) -> bool {
        self.leader_epoch >= self.source_epoch
    }

    /// Whether the controller has done all that must precede the next append.
    pub fn is_ready(&self) -> bool {
        self.has_epoch() && self.missed == self.stored_missed
    }

    /// Notes what the copy misses with this append.
    pub fn note_missed(&mut self, append: &Append, source_end: i64) {
        self.missed.add_skipped(&append.skipped);
        let may_lack_tombstones = || self.complete_at.is_none_or(|at| at.elapsed() >= self.delete_retention);
        if append.is_compacted
            && append.expected.end_offset > self.noted_compaction_end
            && may_lack_tombstones()
        {
            self.missed.add_compaction(source_end);
            self.noted_compaction_end = source_end;
        }
    }

    pub fn restart(&mut self) {
        self.cursor = None;
        self.generation += 1;
    }

    /// Returns true if the error is news for the operator.
    pub fn fail(&mut self, error: Error) -> bool {
        self.restart();
        self.leader = None;
        let now = Instant::now();
        let backoff =
            if error.is_retriable() { BACKOFF_MIN * (1 << self.failures.min(6)) } else { BACKOFF_MAX };
        self.not_before = now + backoff.min(BACKOFF_MAX);
        self.failures = self.failures.saturating_add(1);
        let is_news = !error.is_retriable()
            && self.error.as_ref().is_none_or(|(last, _)| last.to_string() != error.to_string());
        let since = self.error.as_ref().map_or(now, |(_, since)| *since);
        self.error = Some((error, since));
        is_news
    }

    pub fn on_source_end(&mut self, end: i64) {
        let now = Instant::now();
        self.source_end = Some(end);
        self.contact_at = now;
        self.goal.get_or_insert((end, now));
        self.check_goal();
    }

    pub fn on_committed(&mut self, end: i64) {
        self.committed = Some(end);
        self.check_goal();
    }

    pub fn on_success(&mut self) {
        self.failures = 0;
        self.error = None;
    }

    fn check_goal(&mut self) {
        if let Some((_, at)) = self.goal.take_if(|(end, _)| self.committed >= Some(*end)) {
            self.current_at = at;
            self.complete_at = Some(at);
        }
    }

    pub fn report(&self, index: i32, line: &mut ReportLine) {
        let lag = self.source_end.zip(self.committed).map(|(end, committed)| (end - committed).max(0));
        let is_current =
            lag == Some(0) && self.error.is_none() && self.contact_at.elapsed() < CONTACT_AGE_MAX;
        line.partitions += usize::from(lag.is_some());
        line.lag_records += lag.unwrap_or(0);
        line.skipped_records += self.stored_missed.skipped;
        if !is_current {
            line.lag_ms = line.lag_ms.max(self.current_at.elapsed().as_millis() as i64);
        }
        let name = &self.topic.name;
        match &self.error {
            Some((error, since)) if !error.is_retriable() || since.elapsed() > GRACE => {
                line.add_problem(&format!("{name}-{index}: {error}"));
            }
            _ if self.contact_at.elapsed() > SILENCE_MAX => {
                line.add_problem(&format!("{name}-{index}: the source does not respond"));
            }
            _ => {}
        }
    }
}

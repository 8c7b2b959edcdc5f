//! One step of a reader: walks through a fetch on a worker thread, and keeps the selected messages as lines of the
//! response.

use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway::ApiError;
use protocol::ErrorCode;
use record_view::{Decoder, Filter, Notice, Record, TimeRange, Timeline, Times};

use super::events::{Output, UndecodedRecord};
use super::export::Export;
use super::walk::{Entry, Fetched, Found, Walk};
use super::workers::{Caller, on_worker};

/// A list does not unpack a larger record.
const RECORD_BYTES_MAX: usize = 4 << 20;
/// The same for a file or a single message.
pub const WHOLE_RECORD_BYTES_MAX: usize = 32 << 20;
/// The lines that one step keeps. One line is always kept.
const KEPT_BYTES_MAX: usize = 1 << 20;
/// The unpacked bytes of one step, so that a reader reports its progress and notices when the caller has gone.
const STEP_BYTES_MAX: usize = 32 << 20;
/// The time of one step, so that a slow search does not keep a worker from other readers.
const STEP_TIME: Duration = Duration::from_millis(200);

/// What a reader selects, and how it writes it.
pub struct Selection {
    pub times: TimeRange,
    pub filter: Filter,
    pub decoder: Decoder,
    pub output: Output,
    pub export: Export,
    pub has_outlines: bool,
    /// Whether the caller wants to know what a file would have, and not the file.
    pub is_check: bool,
    /// Whether a file is complete although records are undecoded.
    pub allows_undecoded: bool,
}

impl Selection {
    /// Why the record that was just decoded may be missed or misread. `is_shown` says that the result has the record as
    /// it is, so that no condition or field depends on its schema.
    fn undecoded_reason(&self, is_shown: bool) -> Result<Option<String>, ApiError> {
        let mut reason = None;
        for notice in self.decoder.take_notices() {
            let is_harmless = match notice {
                // A dump would lack the schemas that a replay needs.
                Notice::RegistryFailure(error) if !is_shown || self.output == Output::Dump => {
                    let mut error = ApiError::from(error);
                    error.message.insert_str(0, "Messages cannot be decoded without the schema registry: ");
                    return Err(error);
                }
                Notice::PossibleSchema(_) if self.output == Output::Dump => false,
                // The other fields are usually right, and a failed file would be of no use.
                Notice::UnknownFields(_) if self.output.is_file() => !self.is_check,
                // A whole message names its own problem. A dump keeps the bytes, and is the way to repair such records.
                _ => is_shown && !self.is_check,
            };
            if !is_harmless {
                reason.get_or_insert_with(|| notice.reason());
            }
        }
        Ok(reason)
    }
}

/// A selected message.
#[derive(Debug)]
pub struct Line {
    pub offset: i64,
    pub times: Times,
    pub bytes: Vec<u8>,
}

/// Which of the selected messages a scan keeps.
#[derive(Clone, Copy, Debug)]
pub enum Keep {
    /// The scan stops when it has this many.
    First(usize),
    /// The scan drops the oldest when it has more than this many.
    Last(usize),
    /// The scan only learns the timestamps.
    Nothing,
}

/// The scan of some offsets of one partition. It may take several steps.
#[derive(Debug)]
pub struct Scan {
    partition: i32,
    keep: Keep,
    /// The offsets that remain.
    pub offsets: Range<i64>,
    /// Oldest first.
    pub lines: VecDeque<Line>,
    line_bytes: usize,
    pub has_dropped: bool,
    /// The unpacked bytes of all batches, also of their records outside of the offsets.
    pub bytes: usize,
    /// The records that the scan has looked at, and about their size.
    pub records: u64,
    pub record_bytes: usize,
    /// The times of the first and the last of those records.
    pub times: Option<(Times, Times)>,
    pub timeline: Timeline,
    /// The offsets of the records that their schemas could not decode, or not with certainty.
    pub undecoded: Vec<i64>,
    pub first_undecoded: Option<UndecodedRecord>,
    failure: Option<ApiError>,
}

impl Scan {
    pub fn new(partition: i32, offsets: Range<i64>, keep: Keep) -> Scan {
        let lines = VecDeque::new();
        Scan {
            partition,
            keep,
            offsets,
            lines,
            line_bytes: 0,
            has_dropped: false,
            bytes: 0,
            records: 0,
            record_bytes: 0,
            times: None,
            timeline: Timeline::new(None),
            undecoded: Vec::new(),
            first_undecoded: None,
            failure: None,
        }
    }

    /// Goes on with batches that start at `offsets.start`.
    pub async fn step(mut self, fetched: Fetched, selection: &Arc<Selection>) -> Result<Scan, ApiError> {
        let (selection, start) = (Arc::clone(selection), self.offsets.start);
        let scan = on_worker(move |caller| {
            self.walk(&fetched, &selection, caller, STEP_TIME);
            selection.filter.check().map_err(ApiError::bad_request)?;
            match self.failure.take() {
                Some(error) => Err(error),
                None => Ok(self),
            }
        });
        let scan = scan.await??;
        if scan.offsets.start == start {
            let text = format!("Partition {} has no readable batch at offset {start}.", scan.partition);
            return Err(ApiError::of_code(ErrorCode::CorruptMessage, text));
        }
        Ok(scan)
    }

    /// Looks at one record at least, and stops soon after `time`.
    pub fn walk(&mut self, fetched: &Fetched, selection: &Selection, caller: &Caller, time: Duration) {
        let record_bytes_max =
            if selection.output == Output::Events { RECORD_BYTES_MAX } else { WHOLE_RECORD_BYTES_MAX };
        let mut walk = Walk {
            offsets: self.offsets.clone(),
            times: selection.times,
            record_bytes_max,
            bytes_max: STEP_BYTES_MAX,
            bytes: 0,
            caller: caller.clone(),
        };
        let started = Instant::now();
        let mut deadline = None;
        walk.run(fetched, &mut |found| {
            // A step that resumes inside a batch unpacks the batch's start again. It works at least as long as that has
            // taken, so that the repetition at most doubles the work.
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + time.max(started.elapsed()));
            self.visit(&found, selection)?;
            if Instant::now() < deadline { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        self.offsets = walk.offsets;
        self.bytes += walk.bytes;
    }

    fn line(&mut self, found: &Found<'_>, selection: &Selection) -> Result<Option<Vec<u8>>, ApiError> {
        let Selection { times, filter, decoder, export, .. } = selection;
        let is_selected = match &found.entry {
            Entry::Record(_) if !times.contains(found.timestamp) => return Ok(None),
            Entry::Record(record) => {
                let record = Record::of_batch(self.partition, record);
                export.takes(&record, filter.selects(&record, decoder), selection)?
            }
            _ => true,
        };
        let is_dump = matches!(export, Export::Dump(..));
        let mut reason = selection.undecoded_reason(is_dump && is_selected)?;
        let mut line = None;
        if is_selected {
            line = export.line(self.partition, found, selection)?;
            reason = reason.or(selection.undecoded_reason(is_dump || matches!(export, Export::Messages))?);
        }
        if let Some(reason) = reason {
            let offset = found.offset;
            self.undecoded.push(offset);
            self.first_undecoded.get_or_insert(UndecodedRecord { partition: self.partition, offset, reason });
        }
        Ok(line)
    }

    fn visit(&mut self, found: &Found<'_>, selection: &Selection) -> ControlFlow<()> {
        self.records += 1;
        self.record_bytes += found.entry.size();
        let times = self.timeline.times(found.offset, found.timestamp);
        self.times = Some((self.times.map_or(times, |(first, _)| first), times));
        if matches!(self.keep, Keep::Nothing) {
            return ControlFlow::Continue(());
        }
        let bytes = match self.line(found, selection) {
            Ok(Some(bytes)) => bytes,
            Ok(None) => return ControlFlow::Continue(()),
            Err(error) => {
                self.failure = Some(error);
                return ControlFlow::Break(());
            }
        };
        self.line_bytes += bytes.capacity();
        self.lines.push_back(Line { offset: found.offset, times, bytes });
        match self.keep {
            Keep::First(count) if self.lines.len() >= count || self.line_bytes >= KEPT_BYTES_MAX => {
                return ControlFlow::Break(());
            }
            Keep::First(_) | Keep::Nothing => {}
            Keep::Last(count) => {
                while self.lines.len() > count || (self.line_bytes > KEPT_BYTES_MAX && self.lines.len() > 1) {
                    self.line_bytes -= self.lines.pop_front().map_or(0, |line| line.bytes.capacity());
                    self.has_dropped = true;
                }
            }
        }
        ControlFlow::Continue(())
    }
}

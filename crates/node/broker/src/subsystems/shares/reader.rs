//! Lends a log to a share partition. It reads only the headers of batches, and the response has ranges of the log's
//! files. Records are read only for a group that needs their delivery times or keys. Remote batches come from memory.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use platform::{File, FileSlice, Time};
use protocol::extensions::record_headers;
use protocol::{ErrorCode, Records, RecordsPart};
use records::{Batches, HEADER_SIZE, Header, Record};
use share_partition::{Batch, Log};
use storage::{AbortedTransaction, ReadError};
use types::Offset;

use crate::partitions::ReplicaLog;
use crate::subsystems::remote::RemoteRecords;

const DELIVER_AT: &[u8] = record_headers::DELIVER_AT.as_bytes();
const DELIVER_AFTER: &[u8] = record_headers::DELIVER_AFTER.as_bytes();

/// The bytes of one read. They hold the headers of many small batches.
const WINDOW_BYTES: u64 = 8 << 10;
/// How many windows look ahead for headers, when the group reads on and when it has jumped. After a large batch only
/// a header is read, which counts as an eighth of a window.
const WINDOWS_IN_ORDER: u64 = 8;
const WINDOWS_AFTER_JUMP: u64 = 2;
/// One acquisition looks at no more batches, and at no more bytes of records, so that it cannot block the shard.
const BATCHES_MAX: usize = 10_000;
const INSPECTED_BYTES_MAX: usize = 4 << 20;
/// The largest size of one decompressed batch.
pub(super) const BATCH_BYTES_MAX: usize = 100 << 20;

/// How much of a remote segment a queue keeps.
const REMOTE_BYTES: u64 = 256 << 10;

/// The headers of batches, with their positions.
type Scanned = Vec<([u8; HEADER_SIZE], u64)>;

enum Source {
    /// A queue must not keep the file open.
    File(Weak<dyn File>),
    Remote(Bytes),
}

/// What a queue remembers of its log from one acquisition to the next.
#[derive(Default)]
pub(super) struct Headers {
    source: Option<Source>,
    /// Consecutive batches with their positions in the source.
    batches: VecDeque<(Batch, u64)>,
    /// The offsets of the batch whose records were read last.
    inspected: Range<i64>,
    /// The records of that batch that have a time, by offset. The times are in milliseconds since 1970.
    times: Vec<(i64, i64)>,
}

pub(super) struct Reader<'a> {
    log: &'a mut ReplicaLog,
    remote: RemoteRecords<'a>,
    headers: &'a mut Headers,
    upper_bound: Offset,
    hides_aborted: bool,
    now: Time,
    /// The last batch of `batch_at`.
    current: Option<(Range<i64>, RecordsPart)>,
    included: Vec<RecordsPart>,
    batch_count: usize,
    inspected_bytes: usize,
    error: Option<ErrorCode>,
}

impl<'a> Reader<'a> {
    pub fn new(
        log: &'a mut ReplicaLog,
        remote: RemoteRecords<'a>,
        headers: &'a mut Headers,
        upper_bound: Offset,
        hides_aborted: bool,
        now: Time,
    ) -> Reader<'a> {
        let (current, included, error) = (None, Vec::new(), None);
        Reader {
            log,
            remote,
            headers,
            upper_bound,
            hides_aborted,
            now,
            current,
            included,
            batch_count: 0,
            inspected_bytes: 0,
            error,
        }
    }

    /// The included batches, and the error that has ended the acquisition.
    pub fn finish(self) -> (Records, Option<ErrorCode>) {
        let records = match self.included.as_slice() {
            [] => Records::Empty,
            [RecordsPart::File(slice)] => Records::File(slice.clone()),
            _ => Records::Many(self.included),
        };
        (records, self.error)
    }

    fn remembered(&mut self, offset: i64) -> Option<Batch> {
        let batches = &mut self.headers.batches;
        batches.front().filter(|(first, _)| first.offsets.start <= offset)?;
        let (batch, position) =
            batches.get(batches.partition_point(|(batch, _)| batch.offsets.end <= offset))?;
        let part = match self.headers.source.as_ref()? {
            Source::File(file) => {
                RecordsPart::File(FileSlice { file: file.upgrade()?, position: *position, size: batch.size })
            }
            Source::Remote(bytes) => {
                RecordsPart::Bytes(bytes.slice(*position as usize..(*position + batch.size) as usize))
            }
        };
        self.current = Some((batch.offsets.clone(), part));
        Some(batch.clone())
    }

    /// Reads the headers of the batches from `offset` on, and returns the first batch.
    fn read_headers(&mut self, offset: i64) -> Result<Option<Batch>, ErrorCode> {
        if Offset(offset) < self.log.local_start_offset() {
            return self.read_remote_headers(offset);
        }
        let read = self.log.reader().read(Offset(offset), u64::MAX, self.upper_bound, true)?;
        let Some(slice) = read.slice else {
            return Ok(Some(gap(offset..self.upper_bound.0)));
        };
        let previous =
            self.headers.batches.back().map(|(last, _)| last).filter(|last| last.offsets.end == offset);
        let found = scan(self.log, &slice, previous.map(|last| last.size))?;
        let end = found.last().map_or(Offset(offset), |(header, _)| parsed(header).next_offset());
        let aborted = match self.hides_aborted {
            true => self.log.reader().aborted_transactions(Offset(offset), end)?,
            false => Vec::new(),
        };
        Ok(self.remember(offset, Source::File(Arc::downgrade(&slice.file)), &found, &aborted))
    }

    /// Returns no batch while a download runs. The queue is served again when that is done.
    fn read_remote_headers(&mut self, offset: i64) -> Result<Option<Batch>, ErrorCode> {
        let offsets = Offset(offset)..self.upper_bound;
        let read = self.remote.read(self.log.reader(), offsets, REMOTE_BYTES, true, self.hides_aborted)?;
        let Some(read) = read else { return Ok(None) };
        let mut found = Scanned::new();
        let mut position = 0;
        for batch in Batches::new(&read.bytes).flatten() {
            found.push((*batch.header().bytes(), position));
            position += batch.bytes().len() as u64;
        }
        // The copy keeps an idle queue from holding a whole block of the cache.
        Ok(self.remember(offset, Source::Remote(Bytes::copy_from_slice(&read.bytes)), &found, &read.aborted))
    }

    /// Replaces the remembered batches, and returns the one at `offset`.
    fn remember(
        &mut self,
        offset: i64,
        source: Source,
        found: &Scanned,
        aborted: &[AbortedTransaction],
    ) -> Option<Batch> {
        let batches = &mut self.headers.batches;
        batches.clear();
        for (header, position) in found {
            let (header, next) =
                (parsed(header), batches.back().map_or(offset, |(last, _)| last.offsets.end));
            if next < header.base_offset().0 {
                batches.push_back((gap(next..header.base_offset().0), *position));
            }
            let offsets = header.base_offset().0..header.next_offset().0;
            let is_hidden = header.is_control() || is_aborted(&header, aborted);
            let is_abort_marker =
                header.is_control() && aborted.iter().any(|one| one.last_offset == header.base_offset());
            batches.push_back((
                Batch { offsets, size: header.size() as u64, is_hidden, is_abort_marker },
                *position,
            ));
        }
        self.headers.source = Some(source);
        self.remembered(offset)
    }

    /// Visits the records of the current batch, and notes their times. A batch that cannot be decoded has none.
    fn inspect(&mut self, mut visit: impl FnMut(&Record<'_>)) -> Option<()> {
        if self.inspected_bytes > INSPECTED_BYTES_MAX {
            return None;
        }
        let (offsets, part) = self.current.clone()?;
        let bytes = match part {
            RecordsPart::File(slice) => {
                self.log.reader().read_slice(&slice).map_err(|error| self.error = Some(error)).ok()?
            }
            RecordsPart::Bytes(bytes) => bytes,
        };
        self.headers.inspected = offsets;
        self.headers.times = Vec::new();
        self.inspected_bytes += bytes.len();
        if let Ok(batch) = records::Batch::exact(&bytes)
            && let Ok(data) = batch.data(BATCH_BYTES_MAX)
        {
            self.inspected_bytes += data.len();
            for record in batch.records(&data).map_while(Result::ok) {
                self.headers.times.extend(delivery_time(&record).map(|at_ms| (record.offset.0, at_ms)));
                visit(&record);
            }
        }
        Some(())
    }
}

impl Log for Reader<'_> {
    fn batch_at(&mut self, offset: i64) -> Option<Batch> {
        self.batch_count += 1;
        if offset >= self.upper_bound.0 || self.batch_count > BATCHES_MAX {
            return None;
        }
        self.remembered(offset)
            .or_else(|| self.read_headers(offset).map_err(|error| self.error = Some(error)).ok()?)
    }

    fn delays(&mut self, wanted: Range<i64>) -> Option<Vec<(i64, u64)>> {
        if self.headers.inspected != self.current.as_ref()?.0 {
            self.inspect(|_| {})?;
        }
        let times = &self.headers.times;
        let from = &times[times.partition_point(|(offset, _)| *offset < wanted.start)..];
        let waits =
            from.iter().take_while(|(offset, _)| *offset < wanted.end).filter_map(|(offset, at_ms)| {
                let wait_ms =
                    u64::try_from(at_ms.saturating_sub(self.now.wall_ms)).ok().filter(|ms| *ms > 0)?;
                // `u64::MAX` is not a time: it stands for the absence of a timer.
                Some((
                    *offset,
                    self.now.monotonic_us.saturating_add(wait_ms.saturating_mul(1000)).min(u64::MAX / 2),
                ))
            });
        Some(waits.collect())
    }

    fn keys(&mut self, wanted: Range<i64>, count_max: usize) -> Option<Vec<(i64, u64)>> {
        let mut keys = Vec::new();
        self.inspect(|record| {
            if let Some(key) = record.key
                && wanted.contains(&record.offset.0)
                && keys.len() < count_max
            {
                keys.push((record.offset.0, xxhash_rust::xxh3::xxh3_64(key)));
            }
        })?;
        Some(keys)
    }

    fn include(&mut self) {
        let Some((_, part)) = self.current.clone() else { return };
        match (self.included.last_mut(), &part) {
            (Some(RecordsPart::File(last)), RecordsPart::File(slice))
                if Arc::ptr_eq(&last.file, &slice.file) && last.position + last.size == slice.position =>
            {
                last.size += slice.size;
            }
            _ => self.included.push(part),
        }
    }
}

fn gap(offsets: Range<i64>) -> Batch {
    Batch { offsets, size: 0, is_hidden: true, is_abort_marker: false }
}

/// The headers of the first batches in a slice, with their positions. `previous_size` is that of the batch before
/// the slice, if the group has just read it.
fn scan(log: &mut ReplicaLog, slice: &FileSlice, previous_size: Option<u64>) -> Result<Scanned, ErrorCode> {
    let (mut found, mut position, end) = (Vec::new(), slice.position, slice.position + slice.size);
    let (mut buffer, mut last_size) = ([0; WINDOW_BYTES as usize], previous_size.unwrap_or(0));
    let mut budget = WINDOW_BYTES * previous_size.map_or(WINDOWS_AFTER_JUMP, |_| WINDOWS_IN_ORDER);
    let damaged = |log: &mut ReplicaLog, position: u64| {
        log.on_read_error(ReadError::Corrupt(format!(
            "the batch at position {position} of a segment is damaged"
        )))
    };
    while position < end && budget > 0 {
        let wanted = if last_size > WINDOW_BYTES / 2 { HEADER_SIZE as u64 } else { WINDOW_BYTES };
        budget = budget.saturating_sub(wanted.max(WINDOW_BYTES / 8));
        let window = &mut buffer[..wanted.min(end - position) as usize];
        let filled = slice.file.read_at(window, position).map_err(|error| log.on_slice_error(&error))?;
        let start = position;
        while let Some(rest) = window[..filled].get((position - start) as usize..)
            && let Some(header) = Header::parse(rest).map_err(|_| damaged(log, position))?
        {
            last_size = header.size() as u64;
            if position + last_size > end {
                return Err(damaged(log, position));
            }
            found.push((*header.bytes(), position));
            position += last_size;
        }
    }
    Ok(found)
}

fn parsed(header: &[u8; HEADER_SIZE]) -> Header<'_> {
    Header::parse(header).ok().flatten().expect("`scan` has parsed it")
}

fn is_aborted(header: &Header<'_>, aborted: &[AbortedTransaction]) -> bool {
    let has_batch = |one: &AbortedTransaction| {
        one.producer_id == header.producer_id()
            && (one.first_offset..one.last_offset).contains(&header.base_offset())
    };
    header.is_transactional() && aborted.iter().any(has_batch)
}

/// The latest time that the headers of a record name. A value that is no decimal number is ignored.
fn delivery_time(record: &Record<'_>) -> Option<i64> {
    let times = record.headers.iter().filter_map(|header| {
        let base_ms = match header.key {
            DELIVER_AT => 0,
            DELIVER_AFTER => record.timestamp,
            _ => return None,
        };
        Some(std::str::from_utf8(header.value?).ok()?.trim().parse::<i64>().ok()?.saturating_add(base_ms))
    });
    times.max()
}

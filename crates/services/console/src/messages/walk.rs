//! Walks through the records of one fetch. A compressed batch is unpacked piece by piece, so the walk holds one record
//! and one piece, however large the batch is. The walk takes CPU time: it runs on a worker thread.

use std::collections::{BTreeSet, VecDeque};
use std::ops::{ControlFlow, Range};

use bytes::Bytes;
use protocol::messages::fetch_response::AbortedTransaction;
use record_view::TimeRange;
use records::compression::Decompressor;
use records::control::ControlType;
use records::{Batch, Batches, Record, TimestampType};
use serde::Serialize;
use utoipa::ToSchema;

use super::workers::Caller;

/// The size of an unpacked batch, as in the consumer.
const BATCH_BYTES_MAX: usize = 1 << 30;
/// The size, attributes, timestamp and offset of a record take at most this many bytes.
const RECORD_HEAD_BYTES: usize = 21;

/// The batches of one partition, as a broker has sent them.
#[derive(Debug, Default)]
pub struct Fetched {
    pub bytes: Bytes,
    pub aborted: Vec<AbortedTransaction>,
    /// Whether aborted records are marked instead of left out.
    pub shows_aborted: bool,
    /// Whether the batches lie beyond the last stable offset, where brokers do not tell how transactions have ended.
    pub is_unstable: bool,
}

/// Why a consumer of committed records does not get a record.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MessageTransaction)]
pub enum Transaction {
    Aborted,
    /// The record's transaction or an earlier one is open, so it is unknown whether the record counts.
    Pending,
}

/// What the walk has found at an offset.
pub enum Entry<'a> {
    Record(Record<'a>),
    /// A compressed record above `Walk::record_bytes_max`, with its size.
    TooLarge(usize),
    /// The rest of the batch cannot be read, for this reason.
    Damaged(String),
}

impl Entry<'_> {
    /// About the unpacked size. Headers count as a few bytes each.
    pub fn size(&self) -> usize {
        match self {
            Entry::Record(record) => {
                let parts = [record.key, record.value].into_iter().flatten();
                parts.map(<[u8]>::len).sum::<usize>() + RECORD_HEAD_BYTES * (1 + record.headers.len())
            }
            Entry::TooLarge(size) => *size,
            Entry::Damaged(_) => RECORD_HEAD_BYTES,
        }
    }
}

/// An entry with its place.
pub struct Found<'a> {
    pub batch: records::Header<'a>,
    pub offset: i64,
    pub timestamp: i64,
    pub entry: Entry<'a>,
    pub transaction: Option<Transaction>,
}

impl<'a> Found<'a> {
    fn new(batch: &Batch<'a>, offset: i64, timestamp: i64, entry: Entry<'a>) -> Found<'a> {
        Found { batch: batch.header(), offset, timestamp, entry, transaction: None }
    }
}

/// One walk, and how far it has come.
#[derive(Debug)]
pub struct Walk {
    /// The offsets that remain. The walk raises the start.
    pub offsets: Range<i64>,
    /// A batch without a record of these times is skipped if its header proves that. The visitor checks the others.
    pub times: TimeRange,
    pub record_bytes_max: usize,
    /// The walk ends after the batch with which `bytes` reaches this number.
    pub bytes_max: usize,
    /// The unpacked bytes so far.
    pub bytes: usize,
    /// The walk ends when the caller has gone.
    pub caller: Caller,
}

/// Gets each entry. `Break` ends the walk after that entry.
pub type Visit<'a> = dyn FnMut(Found<'_>) -> ControlFlow<()> + 'a;

impl Walk {
    /// Visits the entries in `offsets`. The markers of transactions are left out.
    pub fn run(&mut self, fetched: &Fetched, visit: &mut Visit<'_>) {
        let mut aborts = Aborts::new(&fetched.aborted);
        for batch in Batches::new(&fetched.bytes).map_while(Result::ok) {
            if batch.base_offset().0 >= self.offsets.end {
                self.offsets.start = self.offsets.end;
            }
            if self.offsets.is_empty() || self.bytes >= self.bytes_max {
                return;
            }
            let next = batch.next_offset().0.min(self.offsets.end);
            let is_aborted = aborts.is_aborted(&batch);
            let is_hidden = batch.is_control() || (is_aborted && !fetched.shows_aborted);
            // Compaction can leave a batch without records, which has nothing to unpack.
            if is_hidden || batch.record_count() == 0 || next <= self.offsets.start {
                self.offsets.start = self.offsets.start.max(next);
                continue;
            }
            let transaction = match is_aborted {
                true => Some(Transaction::Aborted),
                false => (fetched.is_unstable && batch.is_transactional()).then_some(Transaction::Pending),
            };
            let visit: &mut Visit<'_> = &mut |found| visit(Found { transaction, ..found });
            let flow = self.batch(&batch, visit).unwrap_or_else(|reason| {
                let offset = self.offsets.start.max(batch.base_offset().0);
                self.offsets.start = self.offsets.start.max(next);
                match offset < next {
                    true => visit(Found::new(&batch, offset, batch.max_timestamp(), Entry::Damaged(reason))),
                    false => ControlFlow::Continue(()),
                }
            });
            if flow.is_break() {
                return;
            }
            self.offsets.start = self.offsets.start.max(next);
        }
    }

    fn batch(&mut self, batch: &Batch<'_>, visit: &mut Visit<'_>) -> Result<ControlFlow<()>, String> {
        batch.verify_crc().map_err(|error| error.to_string())?;
        // A header tells the largest timestamp, and the smallest only if the broker has given one to all records.
        let largest = batch.max_timestamp();
        let has_one_time = batch.header().timestamp_type() == TimestampType::LogAppendTime;
        if largest >= 0
            && (self.times.begins_after(largest) || (has_one_time && !self.times.contains(largest)))
        {
            return Ok(ControlFlow::Continue(()));
        }
        if !batch.is_compressed() {
            self.bytes += batch.bytes().len();
            return self.records(batch, batch.payload(), usize::MAX, visit);
        }
        let codec = batch.codec().ok_or("the compression is unknown")?;
        let mut pieces =
            Decompressor::new(codec, batch.payload(), BATCH_BYTES_MAX).map_err(|error| error.to_string())?;
        let (mut buffer, mut to_skip) = (Vec::new(), 0);
        loop {
            pieces.advance().map_err(|error| error.to_string())?;
            let piece = pieces.piece();
            if piece.is_empty() {
                let is_whole = buffer.is_empty() && to_skip == 0;
                return is_whole
                    .then_some(ControlFlow::Continue(()))
                    .ok_or_else(|| "the batch ends in a record".into());
            }
            if self.caller.has_gone() {
                return Ok(ControlFlow::Break(()));
            }
            self.bytes += piece.len();
            for part in piece.chunks(64 << 10) {
                let skipped = part.len().min(to_skip);
                to_skip -= skipped;
                buffer.extend_from_slice(part.get(skipped..).unwrap_or_default());
                if self.drain(batch, &mut buffer, &mut to_skip, visit)?.is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
        }
    }

    /// Visits and removes the whole records at the start of the buffer, and the start of one that is too large.
    fn drain(
        &mut self,
        batch: &Batch<'_>,
        buffer: &mut Vec<u8>,
        to_skip: &mut usize,
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>, String> {
        let mut used = 0;
        while let Some(rest) = buffer.get(used..)
            && let Some(size) = record_size(rest)?
        {
            let flow = match rest.get(..size) {
                Some(record) => self.records(batch, record, 1, visit)?,
                None if size > self.record_bytes_max && rest.len() >= RECORD_HEAD_BYTES => {
                    *to_skip = size - rest.len();
                    let offset =
                        batch.base_offset().0.wrapping_add(offset_delta(rest).ok_or("a record is damaged")?);
                    self.visit(Found::new(batch, offset, batch.max_timestamp(), Entry::TooLarge(size)), visit)
                }
                None => {
                    // Doubling the capacity could take twice the size of a large record.
                    let missing = size.min(self.record_bytes_max).saturating_sub(rest.len());
                    buffer.drain(..used);
                    buffer.reserve_exact(missing + (64 << 10));
                    return Ok(ControlFlow::Continue(()));
                }
            };
            if flow.is_break() {
                return Ok(flow);
            }
            used += size;
        }
        buffer.drain(..used.min(buffer.len()));
        Ok(ControlFlow::Continue(()))
    }

    fn records(
        &mut self,
        batch: &Batch<'_>,
        data: &[u8],
        count: usize,
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>, String> {
        for record in batch.records(data).take(count) {
            let record = record.map_err(|error| error.to_string())?;
            let found = Found::new(batch, record.offset.0, record.timestamp, Entry::Record(record));
            if self.visit(found, visit).is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn visit(&mut self, found: Found<'_>, visit: &mut Visit<'_>) -> ControlFlow<()> {
        if self.caller.has_gone() {
            return ControlFlow::Break(());
        }
        if found.offset < self.offsets.start {
            return ControlFlow::Continue(());
        }
        if found.offset >= self.offsets.end {
            self.offsets.start = self.offsets.end;
            return ControlFlow::Break(());
        }
        self.offsets.start = found.offset + 1;
        visit(found)
    }
}

/// The size of the record that starts here, with its size field. `None` if that field is not whole yet.
fn record_size(bytes: &[u8]) -> Result<Option<usize>, String> {
    let mut rest = bytes;
    match varint(&mut rest) {
        Some(size @ 0..=0x7fff_ffff) => Ok(Some(size as usize + bytes.len() - rest.len())),
        None if bytes.len() < RECORD_HEAD_BYTES => Ok(None),
        _ => Err("the size of a record is damaged".to_owned()),
    }
}

fn offset_delta(mut record: &[u8]) -> Option<i64> {
    let (_size, _attributes, _timestamp) =
        (varint(&mut record)?, record.split_off_first()?, varint(&mut record)?);
    varint(&mut record)
}

fn varint(bytes: &mut &[u8]) -> Option<i64> {
    let mut value = 0u64;
    for shift in (0..64).step_by(7) {
        let byte = bytes.split_off_first()?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some((value >> 1) as i64 ^ -((value & 1) as i64));
        }
    }
    None
}

/// The producers whose current transaction is aborted.
struct Aborts {
    /// First offsets and producers, in the order of the offsets.
    coming: VecDeque<(i64, i64)>,
    producers: BTreeSet<i64>,
}

impl Aborts {
    fn new(aborted: &[AbortedTransaction]) -> Aborts {
        let mut coming: Vec<_> = aborted.iter().map(|one| (one.first_offset, one.producer_id)).collect();
        coming.sort_unstable();
        Aborts { coming: coming.into(), producers: BTreeSet::new() }
    }

    /// Must get each batch, in their order.
    fn is_aborted(&mut self, batch: &Batch<'_>) -> bool {
        while let Some((_, producer)) = self.coming.pop_front_if(|(first, _)| *first <= batch.last_offset().0)
        {
            self.producers.insert(producer);
        }
        if !batch.is_control() {
            return batch.is_transactional() && self.producers.contains(&batch.producer_id().0);
        }
        let key = batch.records(batch.payload()).next().and_then(|record| record.ok()?.key);
        if key.and_then(|key| ControlType::from_key(key).ok()) == Some(ControlType::Abort) {
            self.producers.remove(&batch.producer_id().0);
        }
        false
    }
}

//! Verifies the batches of a segment in order: their checksums, and the lengths, offsets and leader epochs, which no
//! checksum covers. Whatever Kafka or an earlier release can have written must pass, such as gaps and old messages.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use platform::File;
use records::{Batch, HEADER_SIZE};
use types::{LeaderEpoch, Offset};

use super::scan::{Scan, Scanned, Window};
use super::{Digests, IndexCheck, IndexEntry};
use crate::leader_epochs::LeaderEpochs;

/// Fits into the processor's cache.
const WINDOW_BYTES: usize = 128 << 10;
/// A larger batch is read only if another one follows it, because a damaged length can claim the rest of the file.
const PLAUSIBLE_BYTES_MAX: u64 = 16 << 20;
/// How many damaged batches in a row are passed by their lengths, before the index is asked for an intact one.
const SKIPS_MAX: usize = 64;
pub(crate) const CUT_OFF: &str = "the file is gone or cut off";

/// A place between two batches. All batches before it end below `offset`, and none after it begins below.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cursor {
    pub(crate) offset: Offset,
    pub(crate) position: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    pub(crate) reason: String,
    /// The disk has returned an error, which may not happen again.
    pub(crate) is_read_error: bool,
    /// The batch contradicts the next one, and either may be the damaged one.
    pub(crate) involves_next: bool,
    /// The batch's epoch, if it contradicts the list. The list is the damaged one if another replica has the same.
    pub(crate) doubted_epoch: Option<LeaderEpoch>,
}

/// The fields of a header that no checksum covers, and what follows from them.
#[derive(Clone, Copy)]
struct Place {
    base_offset: Offset,
    next_offset: Offset,
    leader_epoch: LeaderEpoch,
    size: u32,
    timestamp: i64,
}

enum Entry {
    Batch(Place),
    OldMessage { next_offset: Offset, size: u32 },
    End,
}

pub(crate) struct Verifier {
    file: Arc<dyn File>,
    window: Window,
    /// Everything before it is verified.
    pub(crate) cursor: Cursor,
    /// That of the last batch with a right checksum, or -1.
    pub(crate) timestamp: i64,
    /// The end of the segment.
    pub(crate) end: Cursor,
    epochs: LeaderEpochs,
    /// The log has had no later epoch, in any segment.
    pub(crate) latest_epoch: Option<LeaderEpoch>,
    /// The epoch and the base offset of the batch before `cursor`, if the list has a later epoch for it.
    previous_epoch: Option<(LeaderEpoch, Offset)>,
    /// The epochs that two batches in a row have, although the list has a later one for them, and their offsets.
    pub(crate) longer_epochs: BTreeMap<LeaderEpoch, Range<Offset>>,
    /// An offset that the segment has, according to its indexes. Without it, a file that was cut off looks like a gap.
    pub(crate) indexed_offset: Option<Offset>,
    /// It is dropped when a batch is left out.
    pub(crate) indexes: Option<Box<IndexCheck>>,
    /// They get the batches that `indexes` gets, and are dropped with it.
    pub(crate) digests: Option<Box<Digests>>,
}

impl Verifier {
    /// Without `epochs`, the leader epochs are not checked.
    pub(crate) fn new(file: Arc<dyn File>, cursor: Cursor, end: Cursor, epochs: LeaderEpochs) -> Verifier {
        Verifier {
            file,
            window: Window::of_size(WINDOW_BYTES),
            cursor,
            end,
            epochs,
            latest_epoch: None,
            previous_epoch: None,
            timestamp: -1,
            longer_epochs: BTreeMap::new(),
            indexed_offset: None,
            indexes: None,
            digests: None,
        }
    }

    pub(crate) fn set_window(&mut self, bytes: usize) {
        self.window = Window::of_size(bytes);
    }

    /// Bytes after the last offset are left from a failed write, and are no damage.
    pub(crate) fn is_at_end(&self) -> bool {
        self.cursor.offset >= self.end.offset
    }

    /// Verifies at least `bytes` and all records below `offset`, as far as the segment has them. Stops before damage.
    pub(crate) fn advance(&mut self, bytes: u64, offset: Offset) -> Result<(), Fault> {
        let until = u64::from(self.cursor.position).saturating_add(bytes);
        while !self.is_at_end() && (u64::from(self.cursor.position) < until || self.cursor.offset < offset) {
            let after = self.check(self.cursor)?.1;
            if self.indexes.is_some() && self.check_indexes(after.position).is_none() {
                self.indexes = None;
                self.digests = None;
            }
            self.cursor = after;
        }
        Ok(())
    }

    /// `None` for a message of an old format, and after a read error.
    fn check_indexes(&mut self, end: u32) -> Option<()> {
        let position = self.cursor.position;
        let size = (end - position) as usize;
        if size > 0 {
            let bytes =
                self.window.bytes_from(&self.file, position.into(), size, self.end.position.into()).ok()?;
            let batch = Batch::exact(bytes.get(..size)?).ok()?;
            self.indexes.as_mut()?.on_batch(position, &batch);
            if let Some(digests) = &mut self.digests {
                digests.add(&batch, position == 0);
            }
        }
        Some(())
    }

    /// Moves from a fault to the next intact batch. It trusts only lengths and the index, because a search in the bytes
    /// could find a batch inside a record's value.
    pub(crate) fn skip(&mut self, involves_next: bool, index: &[IndexEntry]) {
        self.indexes = None;
        self.previous_epoch = None;
        let Cursor { offset, position: damaged } = self.cursor;
        let mut position = damaged;
        let mut candidates = Vec::new();
        while candidates.len() < SKIPS_MAX
            && let Ok(Entry::Batch(place)) = self.entry_at(position, false)
        {
            position += place.size;
            candidates.push(position);
        }
        let skipped = usize::from(involves_next).min(candidates.len());
        let suspect = candidates.drain(..skipped).next_back().unwrap_or(damaged);
        let indexed = index.iter().map(|entry| entry.position).filter(|position| *position > suspect);
        for position in candidates.into_iter().chain(indexed) {
            if position < self.end.position
                && let Ok((base_offset, _)) = self.check(Cursor { offset, position })
            {
                self.cursor = Cursor { offset: base_offset, position };
                self.previous_epoch = None;
                return;
            }
        }
        self.cursor = self.end;
    }

    /// Returns the base offset of the batch at `at`, and the place after it.
    fn check(&mut self, at: Cursor) -> Result<(Offset, Cursor), Fault> {
        let previous_epoch = self.previous_epoch.take();
        let batch = match self.whole_entry_at(at.position)? {
            Entry::Batch(batch) => batch,
            Entry::OldMessage { next_offset, size } => {
                let offset = next_offset.max(at.offset).min(self.end.offset);
                return Ok((at.offset, Cursor { offset, position: at.position + size }));
            }
            Entry::End
                if self
                    .indexed_offset
                    .is_some_and(|offset| (at.offset..self.end.offset).contains(&offset)) =>
            {
                return Err(Fault::new(CUT_OFF.to_owned()));
            }
            Entry::End => return Ok((self.end.offset, Cursor { offset: self.end.offset, ..at })),
        };
        let Place { base_offset, next_offset, leader_epoch, size, timestamp } = batch;
        if base_offset < at.offset || next_offset <= base_offset || next_offset > self.end.offset {
            return Err(Fault::new(format!("a batch with the offset {base_offset} is out of order")));
        }
        let after = Cursor { offset: next_offset, position: at.position + size };
        self.timestamp = timestamp;
        let expected = self.epochs.epoch_of(base_offset);
        let mut has_other_epoch =
            leader_epoch != LeaderEpoch::NONE && expected.is_some_and(|it| it != leader_epoch);
        if has_other_epoch && expected > Some(leader_epoch) {
            self.previous_epoch = Some((leader_epoch, base_offset));
            if let Some((_, start)) = previous_epoch.filter(|(epoch, _)| *epoch == leader_epoch) {
                // Two batches outvote the list, which has no checksum either.
                self.longer_epochs.entry(leader_epoch).or_insert(start..next_offset).end = next_offset;
                has_other_epoch = false;
            }
        }
        let follows_gap = base_offset > at.offset;
        if !follows_gap && !has_other_epoch {
            return Ok((base_offset, after));
        }
        // Gaps are legal, and the list of epochs can be incomplete. So the next batch has to confirm the suspicion.
        match self.entry_at(after.position, false) {
            Ok(Entry::Batch(next)) if follows_gap && next.base_offset < next_offset => {
                let reason =
                    format!("the batches with the offsets {base_offset} and {} overlap", next.base_offset);
                Err(Fault { involves_next: true, ..Fault::new(reason) })
            }
            Ok(Entry::Batch(next))
                if has_other_epoch
                    && (Some(next.leader_epoch) == expected || next.leader_epoch < leader_epoch) =>
            {
                let reason =
                    format!("a batch has the leader epoch {leader_epoch}, not {}", next.leader_epoch);
                Err(Fault { doubted_epoch: Some(leader_epoch), ..Fault::new(reason) })
            }
            Ok(Entry::End)
                if has_other_epoch && self.latest_epoch.is_some_and(|latest| latest < leader_epoch) =>
            {
                let reason =
                    format!("a batch has the leader epoch {leader_epoch}, which the log has not reached");
                Err(Fault { doubted_epoch: Some(leader_epoch), ..Fault::new(reason) })
            }
            Err(fault) if follows_gap && next_offset < self.end.offset => Err(fault),
            _ => Ok((base_offset, after)),
        }
    }

    fn whole_entry_at(&mut self, position: u32) -> Result<Entry, Fault> {
        if let Entry::Batch(batch) = self.entry_at(position, false)?
            && u64::from(batch.size) > PLAUSIBLE_BYTES_MAX
        {
            self.entry_at(position + batch.size, false)?;
        }
        self.entry_at(position, true)
    }

    /// A read of a whole window also fails for a bad block in a later batch, so a second read takes only what it needs.
    fn entry_at(&mut self, position: u32, verify: bool) -> Result<Entry, Fault> {
        let end = self.end.position;
        read(&self.file, &mut self.window, position, end, verify).or_else(|fault| {
            if !fault.is_read_error {
                return Err(fault);
            }
            self.window.reset();
            read(&self.file, &mut Window::of_size(HEADER_SIZE), position, end, verify)
        })
    }
}

fn read(
    file: &Arc<dyn File>,
    window: &mut Window,
    position: u32,
    end: u32,
    verify: bool,
) -> Result<Entry, Fault> {
    let mut scan = Scan { file, window, end: end.into(), verify };
    match scan.batch_at(position.into()) {
        Ok(Scanned::Batch(header)) => Ok(Entry::Batch(Place {
            base_offset: header.base_offset(),
            next_offset: header.next_offset(),
            leader_epoch: header.leader_epoch(),
            size: header.size() as u32,
            timestamp: header.max_timestamp(),
        })),
        Ok(Scanned::OldFormat(message)) => {
            Ok(Entry::OldMessage { next_offset: message.record.offset.plus(1), size: message.size as u32 })
        }
        Ok(Scanned::End) => Ok(Entry::End),
        Ok(Scanned::Damaged(reason)) => Err(Fault::new(reason)),
        Err(error) => Err(Fault { is_read_error: true, ..Fault::new(format!("a read has failed: {error}")) }),
    }
}

impl Fault {
    fn new(reason: String) -> Fault {
        Fault { reason, is_read_error: false, involves_next: false, doubted_epoch: None }
    }
}

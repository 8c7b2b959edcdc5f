//! A segment that the cleaner reads. Every batch is verified first. Otherwise a damaged record could supersede a good
//! one, or be rewritten with a valid checksum.

use std::fmt::Display;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use platform::File;
use records::{Batch, Header};
use types::Offset;

use crate::error::{Error, Result};
use crate::segment::{AbortCheck, AbortedTransaction, CUT_OFF, OLD_FORMAT, Scan, Scanned, Window};

const WRONG_ABORT: &str = "the transaction index does not match the markers";

pub(crate) struct Source {
    pub(crate) file: Arc<dyn File>,
    pub(crate) path: PathBuf,
    /// The byte range and the offset range of the segment that have not been read yet.
    pub(crate) positions: Range<u64>,
    pub(crate) offsets: Range<Offset>,
    /// The aborted transactions that overlap the segment, sorted by producer and last offset.
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// A wrong entry of the transaction index would make the cleaner drop committed records, or keep aborted ones.
    pub(crate) abort_check: Option<Box<AbortCheck>>,
    /// `Segment::indexed_offset`.
    pub(crate) indexed_offset: Option<Offset>,
}

impl Source {
    /// The next batch, or `None` at the end of the segment. A read error counts as damage.
    pub(crate) fn next_batch<'w>(&mut self, window: &'w mut Window) -> Result<Option<Batch<'w>>> {
        let Range { start, end } = self.positions;
        let mut scan = Scan { file: &self.file, window, end, verify: true };
        let size = match scan.batch_at(start).map_err(|error| self.damaged(error))? {
            Scanned::Batch(header) => header.size(),
            Scanned::End if self.indexed_offset.is_some_and(|offset| self.offsets.contains(&offset)) => {
                return Err(self.damaged(CUT_OFF));
            }
            Scanned::End if self.abort_check.as_deref().is_none_or(AbortCheck::is_complete) => {
                return Ok(None);
            }
            Scanned::End => return Err(self.damaged(WRONG_ABORT)),
            Scanned::Damaged(reason) => return Err(self.damaged(reason)),
            Scanned::OldFormat(_) => return Err(self.damaged(OLD_FORMAT)),
        };
        let bytes = window.bytes_from(&self.file, start, size, end).map_err(|error| self.damaged(error))?;
        let batch =
            Batch::exact(bytes.get(..size).unwrap_or_default()).map_err(|error| self.damaged(error))?;
        // Check the offsets separately, because the checksum does not cover the base offset.
        let (first, last) = (batch.base_offset(), batch.last_offset());
        if first < self.offsets.start || last < first || last >= self.offsets.end {
            return Err(self.damaged(format!("the offsets {first} to {last} are out of order")));
        }
        if let Some(check) = &mut self.abort_check {
            check.on_batch(&batch);
            if check.has_wrong_entry() {
                return Err(self.damaged(WRONG_ABORT));
            }
        }
        self.positions.start += size as u64;
        self.offsets.start = batch.next_offset();
        Ok(Some(batch))
    }

    /// The aborted transaction to which a batch or a marker belongs.
    pub(crate) fn aborted_transaction(&self, batch: &Header<'_>) -> Option<AbortedTransaction> {
        let (producer, offset) = (batch.producer_id(), batch.last_offset());
        let at = self.aborted.partition_point(|one| (one.producer_id, one.last_offset) < (producer, offset));
        let next = self.aborted.get(at).copied().filter(|_| batch.is_transactional());
        next.filter(|one| one.producer_id == producer && one.first_offset <= offset)
    }

    pub(crate) fn damaged(&self, reason: impl Display) -> Error {
        Error::unreadable(&self.path, format!("near offset {}: {reason}", self.offsets.start))
    }
}

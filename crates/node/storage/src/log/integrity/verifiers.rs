//! Gives a verifier what the log knows about a segment: its indexes, its leader epochs and its open transactions.

use std::sync::Arc;

use platform::{File, OpenMode};

use crate::checkpoint::LEADER_EPOCH;
use crate::error::Result;
use crate::log::{Damage, Log};
use crate::names::LOG;
use crate::producer::decode_snapshot;
use crate::segment::{AbortCheck, Cursor, IndexCheck, IndexContent, Verifier};

/// Nothing reads ahead for an uncached file, so each read waits for the disk.
const UNCACHED_WINDOW_BYTES: usize = 1 << 20;
/// Each verification for a reader reads the transaction index again, so a larger one is left to the scan.
const READER_ABORT_BYTES_MAX: u64 = 256 << 10;

impl Log {
    /// It also checks the abort markers that it passes.
    pub(super) fn verifier_for_reader(&mut self, index: usize, start: Cursor) -> Result<Verifier> {
        let check = AbortCheck::new(start.offset, self.start_offset, None);
        let (segment, folder) = self.segment(index)?;
        let base = segment.base;
        let aborts = segment.transaction_index.content(folder, base, OpenMode::Read)?;
        let file = Arc::clone(segment.file(folder)?);
        let mut verifier = self.verifier(index, file, start)?;
        if aborts.size() <= READER_ABORT_BYTES_MAX {
            let indexes = [IndexContent::default(), IndexContent::default(), aborts];
            verifier.indexes = Some(Box::new(IndexCheck::new(base, indexes, check, false)));
        }
        Ok(verifier)
    }

    /// It also checks all indexes.
    pub(super) fn verifier_of_segment(&mut self, index: usize, mode: OpenMode) -> Result<Verifier> {
        let base = self.segments[index].base;
        if !self.folder.file_system.exists(&self.folder.file_path(base, LOG)) {
            // An empty file in its place counts as damage, and can be repaired.
            self.folder.open(base, LOG, OpenMode::CreateOrOpen)?;
        }
        let file = self.folder.open(base, LOG, mode)?;
        let mut verifier = self.verifier(index, file, Cursor { offset: base, position: 0 })?;
        if mode == OpenMode::Uncached {
            verifier.set_window(UNCACHED_WINDOW_BYTES);
        }
        verifier.indexes = Some(self.index_check(index, mode)?);
        Ok(verifier)
    }

    fn verifier(&mut self, index: usize, file: Arc<dyn File>, start: Cursor) -> Result<Verifier> {
        let end = self.end_of(index);
        let epochs = self.epochs.within(self.segments[index].base..end.offset);
        let mut verifier = Verifier::new(file, start, end, epochs);
        verifier.latest_epoch = self.epochs.latest();
        let (segment, folder) = self.segment(index)?;
        verifier.indexed_offset = segment.indexed_offset(folder);
        Ok(verifier)
    }

    fn index_check(&mut self, index: usize, mode: OpenMode) -> Result<Box<IndexCheck>> {
        let aborts = self.abort_check(index);
        // The flush after a recovery may yet have to add the last entry of the time index.
        let is_closed = index + 1 < self.segments.len() && !self.segments[index].is_unsynced();
        let (segment, folder) = self.segment(index)?;
        let indexes = [
            segment.offset_index.0.content(folder, mode)?,
            segment.time_index.entries.content(folder, mode)?,
            segment.transaction_index.content(folder, segment.base, mode)?,
        ];
        Ok(Box::new(IndexCheck::new(segment.base, indexes, aborts, is_closed)))
    }

    /// The caller passes it the entries.
    pub(in crate::log) fn abort_check(&self, index: usize) -> AbortCheck {
        let segment = &self.segments[index];
        let mut open = None;
        // A snapshot knows less than the index does if it was rebuilt after records were removed.
        if index > 0 && !self.config.compact && !segment.transaction_index.is_empty() {
            let producers =
                self.read_snapshot(segment.base).ok().flatten().and_then(|bytes| decode_snapshot(&bytes));
            open = producers.map(|producers| {
                let all = producers.into_iter();
                all.filter_map(|(id, entry)| Some((id, entry.current_transaction_first_offset?))).collect()
            });
        }
        AbortCheck::new(segment.base, self.start_offset, open)
    }

    /// Asks for a survey if the batches from `start` on contradict the leader epochs or the transaction index. Returns
    /// false in the second case, in which readers must not get them.
    pub(super) fn agrees_with_indexes(&mut self, index: usize, start: Cursor, verifier: &Verifier) -> bool {
        if !verifier.longer_epochs.is_empty() {
            self.suspect_segment(self.segments[index].base);
        }
        let has_wrong_abort = verifier.indexes.as_ref().is_some_and(|indexes| indexes.has_wrong_abort());
        if has_wrong_abort {
            self.suspect(index, start);
        }
        !has_wrong_abort
    }

    /// Takes the epochs that a survey has found. A follower would otherwise truncate and fetch the same batches forever.
    pub(super) fn extend_epochs(&mut self, index: usize, verifier: &Verifier) {
        for (epoch, offsets) in &verifier.longer_epochs {
            self.epochs.extend(*epoch, offsets);
            self.integrity.on_file_restored(Damage {
                offsets: self.segments[index].base..self.segment_end(index),
                file: self.folder.path.join(LEADER_EPOCH),
                position: None,
                reason: "the leader epochs do not match the batches".to_owned(),
            });
        }
    }

    /// The small files that a start or a survey has found damaged since the last call. A flush writes them again.
    pub fn take_restored_files(&mut self) -> Vec<Damage> {
        std::mem::take(&mut self.integrity.restored_files)
    }
}

//! Finds the batch with an offset. An index entry counts only if the batch that it points to confirms it.

use std::sync::Arc;

use types::Offset;

use super::state::BatchPosition;
use super::{Cursor, Folder, Scan, Scanned, Segment, Verifier, Window};
use crate::error::{AtPath, ReadError, Result};
use crate::leader_epochs::LeaderEpochs;
use crate::names::LOG;

impl Segment {
    /// The first batch whose last offset is at or above `offset`.
    pub(crate) fn find_batch(
        &mut self,
        folder: &Folder,
        offset: Offset,
    ) -> std::result::Result<Option<BatchPosition>, ReadError> {
        // The headers of older batches were read from the disk, and not verified.
        if let Some(found) = self.find_recent(offset)
            && found.position >= self.trust.written.position
        {
            return Ok(Some(found));
        }
        let mut window = Window::for_headers();
        let from = self.indexed_place(folder, &mut window, offset)?;
        self.scan_for_offset(folder, &mut window, from.position, offset)
    }

    /// Like `find_batch`, for a truncation, which can also begin where damage does.
    pub(crate) fn find_cut(
        &mut self,
        folder: &Folder,
        offset: Offset,
    ) -> std::result::Result<Option<BatchPosition>, ReadError> {
        match self.trust.holes().iter().find(|hole| hole.start.offset == offset) {
            Some(hole) => {
                Ok(Some(BatchPosition { base_offset: offset, position: hole.start.position, size: 0 }))
            }
            None => self.find_batch(folder, offset),
        }
    }

    /// The highest offset that the segment is known to have had: from the manifest, or from its indexes as far as they can
    /// be read.
    pub(crate) fn indexed_offset(&mut self, folder: &Folder) -> Option<Offset> {
        if let Some(before) = self.cut_off {
            return Some(before.last_offset);
        }
        let last = self.offset_index.last(folder).ok().flatten();
        // Kafka has indexed a batch by the offset of a later one, which a truncation may have removed.
        let beyond_end = last.filter(|entry| entry.position >= self.size.max(1));
        let largest = self.max_timestamp(folder).ok().filter(|largest| largest.timestamp >= 0);
        beyond_end
            .map(|entry| self.base.plus(entry.relative_offset.into()))
            .max(largest.map(|largest| largest.offset))
    }

    /// A place between two batches, shortly before the batch with this offset or at it.
    pub(crate) fn place_before(&mut self, folder: &Folder, offset: Offset) -> Result<Cursor> {
        self.indexed_place(folder, &mut Window::for_headers(), offset)
    }

    fn indexed_place(&mut self, folder: &Folder, window: &mut Window, offset: Offset) -> Result<Cursor> {
        if let Some(place) = self.confirmed_place(folder, window, offset)? {
            return Ok(place);
        }
        let mut distance: i64 = 1;
        let earlier = loop {
            match self.confirmed_place(folder, window, Offset(offset.0.saturating_sub(distance)))? {
                Some(place) => break place,
                None => distance = distance.saturating_mul(2),
            }
        };
        // Either the index or the log is wrong.
        let end = Cursor { offset: Offset(i64::MAX), position: self.size };
        let mut verifier =
            Verifier::new(Arc::clone(self.file(folder)?), earlier, end, LeaderEpochs::default());
        verifier.indexed_offset = self.indexed_offset(folder);
        if self.trust.damage.is_none()
            && !self.trust.has_unreadable_header
            && verifier.advance(0, offset.plus(1)).is_ok()
        {
            // The index was damaged by a crash, by the disk or by another program.
            self.trust.has_unreadable_header = !self.replace_indexes(folder)?;
        }
        Ok(self.confirmed_place(folder, window, offset)?.unwrap_or(earlier))
    }

    /// `None` if the index entry for the offset does not fit the log.
    fn confirmed_place(
        &mut self,
        folder: &Folder,
        window: &mut Window,
        offset: Offset,
    ) -> Result<Option<Cursor>> {
        let known = self.trust.known_before(offset).unwrap_or(Cursor { offset: self.base, position: 0 });
        if offset <= known.offset {
            return Ok(Some(known));
        }
        let relative = self.relative_offset(offset).unwrap_or(i32::MAX as u32);
        let entry = self.offset_index.floor(folder, relative)?;
        let Some(entry) = entry.filter(|entry| entry.position > known.position) else {
            return Ok(Some(known));
        };
        let expected = self.base.plus(entry.relative_offset.into());
        let end = self.size.into();
        let mut scan = Scan { file: self.file(folder)?, window, end, verify: false };
        match scan.batch_at(entry.position.into()) {
            Ok(Scanned::Batch(header)) if header.last_offset() == expected && expected <= offset => {
                Ok(Some(Cursor { offset: header.base_offset(), position: entry.position }))
            }
            Ok(_) => Ok(None),
            Err(_) => {
                window.reset();
                Ok(None)
            }
        }
    }

    fn scan_for_offset(
        &mut self,
        folder: &Folder,
        window: &mut Window,
        from: u32,
        offset: Offset,
    ) -> std::result::Result<Option<BatchPosition>, ReadError> {
        let base = self.base;
        let end = self.size.into();
        let path = || folder.file_path(base, LOG);
        let mut position = u64::from(from);
        let mut scan = Scan { file: self.file(folder)?, window, end, verify: false };
        loop {
            match scan.batch_at(position).at_path(path)? {
                Scanned::Batch(header) if header.last_offset() >= offset => {
                    let size = u32::try_from(header.size()).unwrap_or(u32::MAX);
                    let position = u32::try_from(position).unwrap_or(u32::MAX);
                    return Ok(Some(BatchPosition { base_offset: header.base_offset(), position, size }));
                }
                Scanned::Batch(header) => position += header.size() as u64,
                Scanned::End => return Ok(None),
                Scanned::Damaged(reason) => {
                    return Err(ReadError::Corrupt(format!(
                        "{} at position {position}: {reason}",
                        path().display()
                    )));
                }
                Scanned::OldFormat(_) => {
                    let reason = folder.request_conversion();
                    return Err(ReadError::Corrupt(format!("{}: {reason}", path().display())));
                }
            }
        }
    }
}

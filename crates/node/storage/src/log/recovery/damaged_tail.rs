//! Tells damage from a torn write, among the batches that recovery reads. A bad batch that was synced is damage, and the
//! batches after it must stay in the log. No checksum covers a batch's offset and epoch, so its neighbours must confirm
//! them: a wrong one could make this log look more complete than those of the other replicas.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use platform::File;
use records::{HEADER_SIZE, Header};
use types::{LeaderEpoch, Offset};

use super::recover::continues_segment;
use crate::error::{AtPath, Result};
use crate::leader_epochs::LeaderEpochs;
use crate::names::LOG;
use crate::segment::{Cursor, Folder, OffsetIndex, Scan, Scanned, Verifier, Window};

/// The batches of a segment from `start` on.
pub(super) struct Tail<'a> {
    pub(super) folder: &'a Folder,
    pub(super) file: Arc<dyn File>,
    pub(super) base: Offset,
    pub(super) start: Cursor,
    pub(super) size: u32,
    /// The records below it were synced.
    pub(super) synced_offset: Offset,
    /// The base offset of the next segment.
    pub(super) next_base: Option<Offset>,
}

pub(super) struct TailDamage {
    /// Damaged batches that an intact one or the next segment follows.
    pub(super) holes: Vec<Range<Cursor>>,
    /// Where the segment has to end. Damage without a later batch cannot be told from a file that was cut off.
    pub(super) size: u32,
    /// The position of the log's last batch, if it follows a gap that nothing confirms.
    pub(super) unconfirmed: Option<u32>,
}

/// The fields of a batch that no checksum covers.
#[derive(Clone, Copy)]
struct Place {
    base_offset: Offset,
    epoch: LeaderEpoch,
    end: Cursor,
}

impl Tail<'_> {
    /// Like `damage`, but reads only headers if the segment ends where it was synced, as after a clean shutdown.
    pub(super) fn damage_of_closed_log(&self) -> Result<TailDamage> {
        let expected = Cursor { offset: self.synced_offset, position: self.size };
        if self.end_of_headers(self.start, self.size)? == Some(expected) {
            return Ok(TailDamage { holes: Vec::new(), size: self.size, unconfirmed: None });
        }
        self.find_damage(true)
    }

    pub(super) fn damage(&self) -> Result<TailDamage> {
        self.find_damage(false)
    }

    /// A read error is returned, because the disk may deliver the bytes later.
    fn find_damage(&self, is_closed: bool) -> Result<TailDamage> {
        let synced_end = self.next_base.map_or(self.synced_offset, |base| base.min(self.synced_offset));
        let window =
            &mut if self.start.offset < synced_end { Window::for_batches() } else { Window::for_headers() };
        let mut cursor = self.start;
        let mut epoch = LeaderEpoch::NONE;
        let mut unconfirmed = None;
        let mut holes = Vec::new();
        while cursor.position < self.size {
            let is_synced = cursor.offset < synced_end;
            let mut scan = Scan { file: &self.file, window, end: self.size.into(), verify: is_synced };
            let batch = match self.at_path(scan.batch_at(cursor.position.into()))? {
                Scanned::OldFormat(_) => break,
                scanned => self.place(&scanned, cursor),
            };
            if !is_synced && (is_closed || batch.is_none()) {
                // The scan that follows ends the segment at the first bad batch.
                break;
            }
            if let Some(batch) = batch {
                scan.verify = false;
                let scanned = self.at_path(scan.batch_at(batch.end.position.into()))?;
                let next = self.place(&scanned, Cursor { offset: cursor.offset, ..batch.end });
                let has_gap = batch.base_offset > cursor.offset;
                if (!has_gap || self.confirms_gap(batch, next, is_synced)) && fits_epochs(epoch, batch, next)
                {
                    if has_gap && !is_synced && next.is_none() && self.next_base.is_none() {
                        unconfirmed = Some(cursor.position);
                    }
                    epoch = epoch.max(batch.epoch);
                    cursor = batch.end;
                    continue;
                }
            }
            let next = if is_synced { self.next_intact(cursor, synced_end)? } else { None };
            let Some(next) = next else {
                return Ok(TailDamage { holes, size: cursor.position, unconfirmed });
            };
            holes.push(cursor..next);
            cursor = next;
        }
        Ok(TailDamage { holes, size: self.size, unconfirmed })
    }

    /// `None` unless there is a batch whose offsets can follow `at`.
    fn place(&self, scanned: &Scanned<'_>, at: Cursor) -> Option<Place> {
        let Scanned::Batch(header) = scanned else { return None };
        let end = Cursor { offset: header.next_offset(), position: at.position + header.size() as u32 };
        let place = Place { base_offset: header.base_offset(), epoch: header.leader_epoch(), end };
        continues_segment(header, self.base, at.offset).then_some(place)
    }

    fn confirms_gap(&self, batch: Place, next: Option<Place>, is_synced: bool) -> bool {
        match (next, self.next_base) {
            (Some(next), _) => batch.end.offset <= next.base_offset,
            (None, Some(next_base)) => batch.end.offset <= next_base,
            (None, None) => !is_synced || batch.end.offset <= self.synced_offset,
        }
    }

    /// Where the log goes on after a damaged batch. `None` if it does not, or only after records that were not synced.
    fn next_intact(&self, damaged: Cursor, synced_end: Offset) -> Result<Option<Cursor>> {
        let end = Cursor { offset: Offset(i64::MAX), position: self.size };
        let mut verifier = Verifier::new(Arc::clone(&self.file), damaged, end, LeaderEpochs::default());
        verifier.skip(false, &OffsetIndex::unread(self.base).all(self.folder)?);
        if verifier.cursor.offset <= synced_end {
            return Ok(Some(verifier.cursor));
        }
        let next_segment =
            (self.next_base == Some(synced_end)).then_some(Cursor { offset: synced_end, ..end });
        Ok(self.search(damaged, synced_end)?.or(next_segment))
    }

    /// The last resort if a length is destroyed, since a crash loses the newest entries of the index. A record's value can
    /// contain batches, so one counts only if an unbroken run of batches leads from it to the end of the synced records.
    fn search(&self, damaged: Cursor, synced_end: Offset) -> Result<Option<Cursor>> {
        let window = &mut Window::for_batches();
        let mut position = damaged.position + 1;
        while position < self.size {
            let bytes =
                self.at_path(window.bytes_from(&self.file, position.into(), HEADER_SIZE, self.size.into()))?;
            let base_offset = Header::parse(bytes).ok().flatten().map(|header| header.base_offset());
            let Some(offset) = base_offset.filter(|base| damaged.offset < *base && *base <= synced_end)
            else {
                position += 1;
                continue;
            };
            let start = Cursor { offset, position };
            let end = self.end_of_headers(start, self.size)?.unwrap_or(start);
            if end != start && end.offset >= synced_end {
                return Ok(Some(start));
            }
            position = end.position.max(position + 1);
        }
        Ok(None)
    }

    /// Where the valid headers end. `None` at a message of an old format.
    pub(super) fn end_of_headers(&self, mut cursor: Cursor, size: u32) -> Result<Option<Cursor>> {
        let window = &mut Window::for_headers();
        let mut scan = Scan { file: &self.file, window, end: size.into(), verify: false };
        loop {
            match self.at_path(scan.batch_at(cursor.position.into()))? {
                Scanned::Batch(header) if continues_segment(&header, self.base, cursor.offset) => {
                    cursor = Cursor {
                        offset: header.next_offset(),
                        position: cursor.position + header.size() as u32,
                    };
                }
                Scanned::OldFormat(_) => return Ok(None),
                _ => return Ok(Some(cursor)),
            }
        }
    }

    fn at_path<T>(&self, read: io::Result<T>) -> Result<T> {
        read.at_path(|| self.folder.file_path(self.base, LOG))
    }
}

/// Epochs never fall. If the next one is also below the previous one, that batch is the damaged one.
fn fits_epochs(previous: LeaderEpoch, batch: Place, next: Option<Place>) -> bool {
    let is_too_high =
        next.is_some_and(|next| (previous.max(LeaderEpoch(0))..batch.epoch).contains(&next.epoch));
    batch.epoch == LeaderEpoch::NONE || batch.epoch >= previous && !is_too_high
}

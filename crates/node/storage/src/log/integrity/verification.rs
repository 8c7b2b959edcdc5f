//! Verifications that run on a worker: ahead of a reader, of a whole segment, and the survey of a damaged one. The log
//! creates a `Verification`, the worker runs its steps, and the log takes the result.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use platform::{FileSlice, OpenMode};
use types::Offset;

use crate::error::Result;
use crate::log::Log;
use crate::log::durability::LogId;
use crate::names::LOG;
use crate::segment::{Cursor, Digests, Hole, IndexEntry, SegmentDamage, Trust, Verifier};

const AHEAD_BYTES_MAX: u64 = 8 << 20;

/// Changes when positions in the log's files may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Version(LogId, u32, u32);

#[derive(Debug)]
enum Purpose {
    Ahead {
        bytes: u64,
    },
    Upload,
    Scan,
    /// Continues after damage, with the help of the index.
    Survey {
        index: Vec<IndexEntry>,
        holes: Vec<Hole>,
    },
}

pub struct Verification {
    purpose: Purpose,
    version: Version,
    base: Offset,
    start: Cursor,
    verifier: Verifier,
    has_failed: bool,
    damaged_index: Option<&'static str>,
    is_done: bool,
}

/// The damaged batches between two intact ones, or a damaged index and the offsets of its segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    pub offsets: Range<Offset>,
    pub file: PathBuf,
    /// `None` for an index.
    pub position: Option<u32>,
    pub reason: String,
}

impl fmt::Debug for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Verification({}, {:?})", self.base, self.verifier.cursor)
    }
}

impl Verification {
    /// Does one step of about `bytes`. This blocks, so it must run on a worker.
    pub fn run(&mut self, bytes: u64) {
        let Verification { purpose, verifier, .. } = self;
        let bytes = if let Purpose::Ahead { bytes } = purpose { *bytes } else { bytes };
        let verified = verifier.advance(bytes, Offset(i64::MIN));
        match (verified, &mut *purpose) {
            (Ok(()), _) => {}
            (Err(fault), Purpose::Survey { index, holes }) => {
                let start = verifier.cursor;
                let timestamp_before = verifier.timestamp;
                verifier.skip(fault.involves_next, index);
                holes.push(Hole { start, end: verifier.cursor, fault, timestamp_before });
            }
            (Err(_), _) => self.has_failed = true,
        }
        if verifier.is_at_end() && !matches!(purpose, Purpose::Ahead { .. }) {
            self.damaged_index = verifier.indexes.take().and_then(|mut indexes| indexes.finish());
        }
        self.is_done = self.has_failed || verifier.is_at_end() || matches!(purpose, Purpose::Ahead { .. });
    }

    pub fn is_done(&self) -> bool {
        self.is_done
    }

    pub fn is_awaited_by_reader(&self) -> bool {
        matches!(self.purpose, Purpose::Ahead { .. })
    }

    pub fn verified_bytes(&self) -> u64 {
        u64::from(self.verifier.cursor.position - self.start.position)
    }

    /// The end of the segment when the verification began.
    pub fn end_offset(&self) -> Offset {
        self.verifier.end.offset
    }

    /// Has a scan add its batches to the digests of the earlier segments.
    pub fn set_digests(&mut self, digests: Option<Box<Digests>>) {
        self.verifier.digests = digests;
    }

    /// `None` if the scan has not passed all batches.
    pub fn take_digests(&mut self) -> Option<Box<Digests>> {
        let digests = self.verifier.digests.take();
        if self.has_failed { None } else { digests }
    }
}

impl Log {
    /// True once after the log has come to need `next_verification` or a repair.
    #[inline]
    pub fn take_needs_attention(&mut self) -> bool {
        self.integrity.needs_attention && std::mem::take(&mut self.integrity.needs_attention)
    }

    pub(super) fn version(&self) -> Version {
        Version(self.durability.id(), self.truncation_count(), self.integrity.swap_count)
    }

    pub(super) fn suspect(&mut self, index: usize, at: Cursor) {
        if self.segments[index].trust.suspect(at) {
            self.integrity.may_have_damage = true;
            self.integrity.needs_attention = true;
        }
    }

    /// Has the segment with this offset surveyed, while its readers go on.
    pub(in crate::log) fn suspect_segment(&mut self, offset: Offset) {
        self.suspect(self.segment_of(offset), Cursor { offset: Offset(i64::MAX), position: u32::MAX });
    }

    /// Called after a read has ended at `position`. Asks for enough verified bytes for the next two reads.
    pub(in crate::log) fn verify_ahead(&mut self, index: usize, end: Cursor, position: u64, max_bytes: u64) {
        let bytes = max_bytes.saturating_mul(2).clamp(4 * self.first_bytes(), AHEAD_BYTES_MAX);
        let is_last = end.offset >= self.segment_end(index);
        let segment = &mut self.segments[index];
        if is_last || u64::from(end.position) > position + bytes || segment.trust.is_damaged_at(end.offset) {
            return;
        }
        let spans = &mut segment.trust.spans;
        if !spans.iter().any(|span| span.end == end && span.is_growing)
            && let Some(span) = spans.iter_mut().find(|span| span.end == end)
        {
            span.is_growing = true;
            self.integrity.ahead.push((segment.base, end, bytes));
            self.integrity.needs_attention = true;
        }
    }

    /// Whether the closed segment that ends at `end` is verified. If not, `next_verification` sees to that.
    pub fn may_upload(&mut self, end: Offset) -> bool {
        let segment = &self.segments[self.segment_of(end.plus(-1))];
        let is_verified = segment.trust.allows_upload();
        if !is_verified && segment.trust.damage.is_none() && !self.integrity.is_verifying_upload {
            self.integrity.upload = Some(segment.base);
            self.integrity.needs_attention = true;
        }
        is_verified
    }

    /// A verification that a reader or an upload has asked for.
    pub fn next_verification(&mut self) -> Option<Verification> {
        while let Some((base, start, bytes)) = self.integrity.ahead.pop() {
            let Some(index) = self.index_of(base) else { continue };
            // The span is gone if the segment was truncated or replaced.
            if !self.segments[index].trust.spans.iter().any(|span| span.is_growing && span.end == start) {
                continue;
            }
            match self.begin_verification(index, Some(start), Purpose::Ahead { bytes }) {
                Ok(verification) => return Some(verification),
                // The next read meets the same error.
                Err(_) => self.stop_growing(index, start),
            }
        }
        let index = self.integrity.upload.take().and_then(|base| self.index_of(base))?;
        let verification = self.begin_verification(index, None, Purpose::Upload).ok()?;
        self.integrity.is_verifying_upload = true;
        Some(verification)
    }

    /// Verifies the segment with this offset, without the page cache. `None` at the end of the log.
    pub fn begin_scan(&mut self, offset: Offset) -> Result<Option<Verification>> {
        if offset.max(self.first_segment_base()) >= self.end_offset {
            return Ok(None);
        }
        self.begin_verification(self.segment_of(offset), None, Purpose::Scan).map(Some)
    }

    /// Finds all damage in a segment in which a verification has failed. `None` if there is no such segment.
    pub fn begin_survey(&mut self) -> Result<Option<Verification>> {
        let Some(at) = self.segments.iter().position(|segment| segment.trust.is_suspect()) else {
            return Ok(None);
        };
        let (segment, folder) = self.segment(at)?;
        // Without the index, the damage only looks larger.
        let index = segment.offset_index.all(folder).unwrap_or_default();
        self.begin_verification(at, None, Purpose::Survey { index, holes: Vec::new() }).map(Some)
    }

    /// Has the segments surveyed again whose reads have failed, because such an error can pass.
    pub fn doubt_read_errors(&mut self) {
        for damage in self.segments.iter_mut().filter_map(|segment| segment.trust.damage.as_mut()) {
            if damage.holes.iter().any(|hole| hole.fault.is_read_error) {
                damage.suspected_from.get_or_insert(Offset(i64::MAX));
            }
        }
    }

    fn begin_verification(
        &mut self,
        index: usize,
        start: Option<Cursor>,
        purpose: Purpose,
    ) -> Result<Verification> {
        let version = self.version();
        let base = self.segments[index].base;
        // A reader and an upload take their bytes from the page cache, so that is what they need verified.
        let is_cached = matches!(purpose, Purpose::Ahead { .. } | Purpose::Upload);
        let mode = if is_cached { OpenMode::Read } else { OpenMode::Uncached };
        let verifier = match start {
            Some(start) => self.verifier_for_reader(index, start)?,
            None => self.verifier_of_segment(index, mode)?,
        };
        let start = verifier.cursor;
        let damaged_index = None;
        Ok(Verification {
            purpose,
            version,
            base,
            start,
            verifier,
            has_failed: false,
            damaged_index,
            is_done: false,
        })
    }

    /// Takes the result of a verification that is done. After a survey, returns the part of the page cache to drop,
    /// because the damage may have been only there.
    pub fn end_verification(&mut self, verification: Verification) -> Vec<FileSlice> {
        let Verification { purpose, version, base, start, verifier, has_failed, damaged_index, .. } =
            verification;
        self.integrity.is_verifying_upload &= !matches!(purpose, Purpose::Upload);
        let Some(index) = self.index_of(base) else { return Vec::new() };
        if matches!(purpose, Purpose::Ahead { .. }) {
            self.stop_growing(index, start);
        }
        if has_failed {
            // If the segment has changed meanwhile, the survey finds nothing.
            self.suspect(index, verifier.cursor);
        }
        if version != self.version() {
            return Vec::new();
        }
        if matches!(purpose, Purpose::Survey { .. }) {
            self.extend_epochs(index, &verifier);
        } else if damaged_index.is_some() {
            self.suspect_segment(base);
            return Vec::new();
        } else if !self.agrees_with_indexes(index, start, &verifier) {
            return Vec::new();
        }
        let end = self.end_of(index);
        let was_closed = verifier.end == end && index + 1 < self.segments.len();
        let segment = &mut self.segments[index];
        match purpose {
            Purpose::Ahead { .. } if verifier.cursor != start => segment.trust.add(start, verifier.cursor),
            Purpose::Upload if !has_failed => segment.trust.note_whole_verification(),
            Purpose::Ahead { .. } | Purpose::Upload | Purpose::Scan => {}
            Purpose::Survey { holes, .. } => {
                let valid_size = if was_closed { verifier.cursor.position } else { u32::MAX };
                segment.trust = Trust::written_from(end);
                if !holes.is_empty() || damaged_index.is_some() {
                    let damage =
                        SegmentDamage { holes, index: damaged_index, valid_size, suspected_from: None };
                    segment.trust.damage = Some(Box::new(damage));
                }
                return self.cached_files(index).unwrap_or_default();
            }
        }
        Vec::new()
    }

    fn cached_files(&mut self, index: usize) -> Result<Vec<FileSlice>> {
        let (segment, folder) = self.segment(index)?;
        let log =
            FileSlice { file: Arc::clone(segment.file(folder)?), position: 0, size: segment.size.into() };
        let aborts = segment.transaction_index.content(folder, segment.base, OpenMode::Read)?.written;
        Ok(aborts.into_iter().chain([log]).collect())
    }

    fn stop_growing(&mut self, index: usize, end: Cursor) {
        for span in self.segments[index].trust.spans.iter_mut().filter(|span| span.end == end) {
            span.is_growing = false;
        }
    }

    pub(super) fn index_of(&self, base: Offset) -> Option<usize> {
        Some(self.segment_of(base)).filter(|index| self.segments[*index].base == base)
    }

    /// Whether a segment is damaged or suspected of it.
    pub fn has_damage(&self) -> bool {
        self.integrity.may_have_damage && self.segments.iter().any(|segment| segment.trust.damage.is_some())
    }

    /// Whether a closed segment was gone or cut off at the start, and is not repaired yet.
    pub fn lacks_segments(&self) -> bool {
        let mut cut_off = self.segments.iter().filter_map(|segment| segment.cut_off);
        self.integrity.may_have_damage && cut_off.any(|before| before.last_offset >= self.start_offset)
    }

    /// Whether a segment waits for `begin_survey`.
    pub fn is_suspect(&self) -> bool {
        self.integrity.may_have_damage && self.segments.iter().any(|segment| segment.trust.is_suspect())
    }

    /// What the surveys have found, in order, without the batches that are deleted anyway.
    pub fn damage(&self) -> Vec<Damage> {
        let mut all = Vec::new();
        if !self.integrity.may_have_damage {
            return all;
        }
        for (index, segment) in self.segments.iter().enumerate() {
            let mut add = |offsets: Range<Offset>, suffix, position, reason: &str| {
                let offsets = offsets.start.max(self.pinned_start_offset())..offsets.end;
                if !offsets.is_empty() {
                    let file = self.folder.file_path(segment.base, suffix);
                    all.push(Damage { offsets, file, position, reason: reason.to_owned() });
                }
            };
            for Hole { start, end, fault, .. } in segment.trust.holes() {
                add(start.offset..end.offset, LOG, Some(start.position), &fault.reason);
            }
            if let Some(suffix) = segment.trust.damaged_index() {
                add(
                    segment.base..self.segment_end(index),
                    suffix,
                    None,
                    "the index does not match the batches",
                );
            }
        }
        all
    }

    /// Like `damage`, but without the indexes.
    pub fn damaged_batches(&self) -> Vec<Damage> {
        let mut all = self.damage();
        all.retain(|damage| damage.position.is_some());
        all
    }

    /// The size of the segments from the one with this offset on.
    pub fn size_from(&self, offset: Offset) -> u64 {
        self.segments.range(self.segment_of(offset)..).map(|segment| u64::from(segment.size)).sum()
    }
}

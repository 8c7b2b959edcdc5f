//! The parts of a segment that readers get without another verification, and those that are damaged. Trust ends after
//! two calls of `age`, because the kernel may then have dropped the pages and read them from the disk again.

use types::Offset;

use super::verifier::{Cursor, Fault};

/// One for each consumer that reads old records of the segment.
const SPANS_MAX: usize = 16;
/// An upload may wait for its turn, or for the object store.
const UPLOAD_AGES: u8 = 30;
const NOWHERE: Cursor = Cursor { offset: Offset(i64::MAX), position: u32::MAX };

/// Whole batches that were verified lately.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub(crate) start: Cursor,
    /// The start after the next `age`.
    aging: Cursor,
    pub(crate) end: Cursor,
    /// A worker verifies the batches after `end`.
    pub(crate) is_growing: bool,
}

/// The damaged batches between two intact ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hole {
    pub(crate) start: Cursor,
    pub(crate) end: Cursor,
    pub(crate) fault: Fault,
    /// That of the batch before the hole, or -1.
    pub(crate) timestamp_before: i64,
}

#[derive(Debug, Default)]
pub(crate) struct SegmentDamage {
    /// The result of the last survey, in order.
    pub(crate) holes: Vec<Hole>,
    /// The suffix of an index that contradicts the batches. It is known only if there are no holes.
    pub(crate) index: Option<&'static str>,
    /// Where the batches end, if the segment was closed before that survey.
    pub(crate) valid_size: u32,
    /// A verification has failed at this offset, and no survey has found out yet how far the damage reaches.
    pub(crate) suspected_from: Option<Offset>,
}

#[derive(Debug)]
pub(crate) struct Trust {
    /// This process has lately written everything from here on. An append therefore needs no bookkeeping.
    pub(crate) written: Cursor,
    /// `written` after the next `age`.
    aging: Cursor,
    pub(crate) spans: Vec<Span>,
    /// For how many more ages the last verification of the whole segment is good for an upload.
    upload_ages: u8,
    /// A rebuild of the indexes has failed, and would fail again.
    pub(crate) has_unreadable_header: bool,
    pub(crate) damage: Option<Box<SegmentDamage>>,
}

impl Default for Trust {
    fn default() -> Trust {
        Trust::written_from(NOWHERE)
    }
}

impl Trust {
    pub(crate) fn written_from(written: Cursor) -> Trust {
        Trust {
            written,
            aging: written,
            spans: Vec::new(),
            upload_ages: 0,
            has_unreadable_header: false,
            damage: None,
        }
    }

    pub(crate) fn age(&mut self, end: Cursor) {
        self.written = std::mem::replace(&mut self.aging, end);
        self.upload_ages = self.upload_ages.saturating_sub(1);
        for span in &mut self.spans {
            span.start = std::mem::replace(&mut span.aging, span.end);
        }
        self.spans.retain(|span| span.start != span.end || span.is_growing);
        self.spans.shrink_to_fit();
    }

    /// The span with this offset that reaches furthest.
    pub(crate) fn span_of(&self, offset: Offset) -> Option<Span> {
        let spans = self.spans.iter().filter(|span| (span.start.offset..span.end.offset).contains(&offset));
        spans.max_by_key(|span| span.end.position).copied()
    }

    /// Extends the span that ends at `start`, or adds one.
    pub(crate) fn add(&mut self, start: Cursor, end: Cursor) {
        if let Some(span) = self.spans.iter_mut().find(|span| span.end == start && !span.is_growing) {
            span.end = end;
            return;
        }
        // A reader may wait for a growing span.
        if self.spans.len() >= SPANS_MAX
            && let Some(oldest) = self.spans.iter().position(|span| !span.is_growing)
        {
            self.spans.remove(oldest);
        }
        self.spans.push(Span { start, aging: start, end, is_growing: false });
    }

    /// The last place at or before the offset that is known to be between two batches.
    pub(crate) fn known_before(&self, offset: Offset) -> Option<Cursor> {
        let of_spans = self.spans.iter().flat_map(|span| [span.start, span.end]);
        let known = of_spans.chain(self.holes().iter().map(|hole| hole.end)).chain([self.written]);
        known.filter(|cursor| cursor.offset <= offset).max_by_key(|cursor| cursor.position)
    }

    pub(crate) fn holes(&self) -> &[Hole] {
        self.damage.as_ref().map_or(&[], |damage| &damage.holes)
    }

    pub(crate) fn damaged_index(&self) -> Option<&'static str> {
        self.damage.as_ref()?.index
    }

    pub(crate) fn is_suspect(&self) -> bool {
        self.damage.as_ref().is_some_and(|damage| damage.suspected_from.is_some())
    }

    pub(crate) fn is_damaged_at(&self, offset: Offset) -> bool {
        let Some(damage) = &self.damage else { return false };
        damage.suspected_from.is_some_and(|from| from <= offset)
            || damage.holes.iter().any(|hole| (hole.start.offset..hole.end.offset).contains(&offset))
    }

    /// Notes a failed verification at `at`. Returns false if that damage is known.
    pub(crate) fn suspect(&mut self, at: Cursor) -> bool {
        let is_in =
            |hole: &Hole| hole.start == at || (hole.start.position..hole.end.position).contains(&at.position);
        if self.holes().iter().any(is_in) {
            return false;
        }
        let from = &mut self.damage.get_or_insert_default().suspected_from;
        *from = Some(from.map_or(at.offset, |from| from.min(at.offset)));
        true
    }

    pub(crate) fn note_whole_verification(&mut self) {
        self.upload_ages = UPLOAD_AGES;
    }

    pub(crate) fn allows_upload(&self) -> bool {
        self.damage.is_none() && (self.written.position == 0 || self.upload_ages > 0)
    }
}

//! Reads ranges of rows in pages. A scan holds no lock between pages, so its reader may write to the store.

use std::collections::VecDeque;
use std::ops::{Bound, RangeInclusive};

use super::layout::{self, INDEX, PLAIN, TIMED, escape, prefix, sortable};
use super::{Key, Row, Store};
use crate::disk::Span;
use crate::{Blob, Result};

const FIRST_PAGE_ROWS: usize = 16;
const PAGE_ROWS_MAX: usize = 1024;

/// A range of rows, and how far it has been read.
///
/// Key-value rows come in the order of their keys' bytes. Windows and sessions of one key come in the order of time.
/// Those of several keys come by segment of time, then by key; a scan over all keys of an indexed store comes by time.
#[derive(Clone, Debug)]
pub struct Scan {
    keys: Keys,
    times: RangeInclusive<i64>,
    extra_max: i64,
    is_backward: bool,
    reads_history: bool,
    /// None before the first page.
    spans: Option<VecDeque<Span>>,
    page_rows: usize,
}

#[derive(Clone, Debug)]
enum Keys {
    One(Vec<u8>),
    /// From the first key up to, but without, the second.
    Between(Vec<u8>, Option<Vec<u8>>),
}

/// A row that a scan has found.
#[derive(Clone, Debug)]
pub struct Found {
    key: (Vec<u8>, i64, i64),
    /// The value and its timestamp.
    pub row: Row,
}

impl Found {
    /// The address of the row.
    pub fn key(&self) -> Key<'_> {
        Key { bytes: &self.key.0, time: self.key.1, extra: self.key.2 }
    }
}

impl Scan {
    fn new(keys: Keys) -> Scan {
        Scan {
            keys,
            times: i64::MIN..=i64::MAX,
            extra_max: i64::MAX,
            is_backward: false,
            reads_history: false,
            spans: None,
            page_rows: FIRST_PAGE_ROWS,
        }
    }

    /// All rows.
    pub fn all() -> Scan {
        Scan::new(Keys::Between(Vec::new(), None))
    }

    /// The rows of one key.
    pub fn key(key: Vec<u8>) -> Scan {
        Scan::new(Keys::One(key))
    }

    /// The rows whose keys are within the bounds.
    pub fn keys(from: Bound<Vec<u8>>, to: Bound<Vec<u8>>) -> Scan {
        let start = match from {
            Bound::Included(key) => key,
            Bound::Excluded(key) => successor(key),
            Bound::Unbounded => Vec::new(),
        };
        let end = match to {
            Bound::Included(key) => Some(successor(key)),
            Bound::Excluded(key) => Some(key),
            Bound::Unbounded => None,
        };
        Scan::new(Keys::Between(start, end))
    }

    /// The rows whose keys begin with these bytes.
    pub fn prefix(prefix: &[u8]) -> Scan {
        let last = prefix.iter().rposition(|byte| *byte < 255);
        let end = last.map(|last| [&prefix[..last], &[prefix[last] + 1]].concat());
        Scan::new(Keys::Between(prefix.to_vec(), end))
    }

    /// Keeps the windows that start, or the sessions that end, in this range.
    pub fn times(self, times: RangeInclusive<i64>) -> Scan {
        Scan { times, ..self }
    }

    /// Keeps the sessions that start at this time or before it.
    pub fn starting_until(self, latest_start: i64) -> Scan {
        Scan { extra_max: latest_start, ..self }
    }

    /// Reverses the order. It has no effect after the first page.
    pub fn backward(self) -> Scan {
        Scan { is_backward: true, ..self }
    }

    pub(super) fn history(key: &[u8], from: i64) -> Scan {
        Scan { reads_history: true, ..Scan::key(key.to_vec()).times(from..=i64::MAX) }
    }

    fn plain_span(&self) -> Span {
        let plain = |key: &[u8]| [&[PLAIN], key].concat();
        match &self.keys {
            Keys::One(key) => Span::new(plain(key), successor(plain(key))),
            Keys::Between(start, end) => {
                Span::new(plain(start), end.as_deref().map_or(vec![PLAIN + 1], plain))
            }
        }
    }

    fn segment_span(&self, segment: i64, from: i64, to: i64) -> Span {
        let at = |key: &[u8], rest: &[&[u8]]| {
            let mut bytes = prefix(TIMED, segment);
            escape(key, &mut bytes);
            rest.iter().for_each(|part| bytes.extend_from_slice(part));
            bytes
        };
        match &self.keys {
            Keys::One(key) => Span::new(at(key, &[&sortable(from)]), at(key, &[&sortable(to), &[255; 9]])),
            Keys::Between(start, Some(end)) => Span::new(at(start, &[]), at(end, &[])),
            Keys::Between(start, None) => Span::new(at(start, &[]), prefix(TIMED, segment + 1)),
        }
    }
}

/// The first key after this one.
fn successor(mut key: Vec<u8>) -> Vec<u8> {
    key.push(0);
    key
}

impl Store {
    /// The next rows of the scan. No rows means that it has ended.
    pub fn next_page(&mut self, scan: &mut Scan) -> Result<Vec<Found>> {
        self.check_open()?;
        let mut spans = match scan.spans.take() {
            Some(spans) => spans,
            None => self.spans(scan)?,
        };
        let mut found = Vec::new();
        while found.is_empty()
            && let Some(span) = spans.front_mut()
        {
            for (table_key, value) in self.table.page(span, scan.page_rows)? {
                found.extend(self.select(scan, &table_key, value)?);
            }
            if span.is_empty() {
                spans.pop_front();
            } else {
                scan.page_rows = PAGE_ROWS_MAX.min(scan.page_rows * 4);
            }
        }
        scan.spans = Some(spans);
        Ok(found)
    }

    fn spans(&self, scan: &Scan) -> Result<VecDeque<Span>> {
        let from = self.first_live_time().max(*scan.times.start());
        let to = self.checkpoint.stream_time.min(*scan.times.end());
        let mut spans = if !self.layout.is_timed && !scan.reads_history {
            vec![scan.plain_span()]
        } else if from > to {
            Vec::new()
        } else if self.layout.is_indexed
            && matches!(&scan.keys, Keys::Between(start, None) if start.is_empty())
        {
            let end = to.checked_add(1).map_or(vec![INDEX + 1], |end| prefix(INDEX, end));
            vec![Span::new(prefix(INDEX, from), end)]
        } else {
            let segments = self.layout.segment(from)..=self.layout.segment(to);
            segments.map(|segment| scan.segment_span(segment, from, to)).collect()
        };
        for span in &mut spans {
            // A bound is at most two bytes longer than the longest key that it must find.
            self.check_length(span.start.len().max(span.end.len()).saturating_sub(2))?;
            span.is_backward = scan.is_backward;
        }
        if scan.is_backward {
            spans.reverse();
        }
        Ok(spans.into())
    }

    fn select(&mut self, scan: &Scan, table_key: &[u8], value: Blob) -> Result<Option<Found>> {
        let key = layout::read(table_key).ok_or_else(|| self.spec.refuse("a key on disk is damaged"))?;
        let found = Found { key, row: Row(value) };
        let key = found.key();
        if !scan.times.contains(&key.time) || key.extra > scan.extra_max || self.is_expired(key) {
            return Ok(None);
        }
        if table_key.first() == Some(&INDEX) {
            return Ok(self.get(key)?.map(|row| Found { row, ..found }));
        }
        Ok(Some(found))
    }
}

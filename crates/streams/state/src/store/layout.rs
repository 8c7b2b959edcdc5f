//! How the keys of each kind of store are written, in its table and in its changelog.
//!
//! | Table key | Holds |
//! |---|---|
//! | `0` | the checkpoint |
//! | `1` segment, escaped key, time, extra | a window, a session or an older version |
//! | `2` time, escaped key, extra | the index by time |
//! | `3` key | a key-value row or the latest version |
//!
//! A segment is a range of times that expires together. Numbers are written so that their bytes sort as they do.

use crate::StoreKind;
use crate::disk::Span;

pub(super) const CHECKPOINT: &[u8] = &[0];
pub(super) const TIMED: u8 = 1;
pub(super) const INDEX: u8 = 2;
pub(super) const PLAIN: u8 = 3;

/// The address of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key<'a> {
    pub(super) bytes: &'a [u8],
    /// The time by which the row expires: a window's start, a session's end, or the end of a version.
    pub(super) time: i64,
    /// A window's sequence number, a session's start, or the start of a version.
    pub(super) extra: i64,
}

impl<'a> Key<'a> {
    /// A row of a key-value store.
    pub fn plain(bytes: &'a [u8]) -> Key<'a> {
        Key { bytes, time: 0, extra: 0 }
    }

    /// A row of a window store.
    pub fn window(bytes: &'a [u8], start: i64) -> Key<'a> {
        Key { bytes, time: start, extra: 0 }
    }

    /// A row of a session store.
    pub fn session(bytes: &'a [u8], start: i64, end: i64) -> Key<'a> {
        Key { bytes, time: end, extra: start }
    }

    /// The serialized key of the record.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// The start and the end of the row's window or session.
    pub fn times(&self, kind: StoreKind) -> (i64, i64) {
        match kind {
            StoreKind::Window { size_ms, .. } => (self.time, self.time.saturating_add(size_ms)),
            _ => (self.extra, self.time),
        }
    }

    /// Appends the key of the row's changelog records, as the JVM writes it.
    pub(super) fn write_for_changelog(&self, kind: StoreKind, out: &mut Vec<u8>) {
        out.extend_from_slice(self.bytes);
        match kind {
            StoreKind::KeyValue | StoreKind::Versioned { .. } => {}
            StoreKind::Window { .. } => {
                out.extend_from_slice(&self.time.to_be_bytes());
                out.extend_from_slice(&(self.extra as i32).to_be_bytes());
            }
            StoreKind::Session { .. } => {
                out.extend_from_slice(&self.time.to_be_bytes());
                out.extend_from_slice(&self.extra.to_be_bytes());
            }
        }
    }

    /// None if the key is too short for the kind of store.
    pub(super) fn from_changelog(kind: StoreKind, bytes: &'a [u8]) -> Option<Key<'a>> {
        let (rest, extra) = match kind {
            StoreKind::KeyValue | StoreKind::Versioned { .. } => return Some(Key::plain(bytes)),
            StoreKind::Window { .. } => {
                bytes.split_last_chunk().map(|(rest, last)| (rest, i32::from_be_bytes(*last).into()))?
            }
            StoreKind::Session { .. } => {
                bytes.split_last_chunk().map(|(rest, last)| (rest, i64::from_be_bytes(*last)))?
            }
        };
        let (bytes, time) = rest.split_last_chunk()?;
        Some(Key { bytes, time: i64::from_be_bytes(*time), extra })
    }
}

/// The parts of a store's definition that decide its table keys and their expiry.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    /// Whether the rows that callers address have a time.
    pub is_timed: bool,
    pub is_indexed: bool,
    pub retention_ms: i64,
    pub segment_ms: i64,
}

impl Layout {
    pub fn of(kind: StoreKind) -> Layout {
        let (is_timed, is_indexed, retention_ms) = match kind {
            StoreKind::KeyValue => (false, false, i64::MAX),
            StoreKind::Versioned { history_ms } => (false, false, history_ms.saturating_add(1)),
            StoreKind::Window { retention_ms, is_indexed_by_time, .. }
            | StoreKind::Session { retention_ms, is_indexed_by_time } => {
                (true, is_indexed_by_time, retention_ms)
            }
        };
        Layout { is_timed, is_indexed, retention_ms, segment_ms: (retention_ms / 2).max(60_000) }
    }

    pub fn segment(&self, time: i64) -> i64 {
        time.div_euclid(self.segment_ms)
    }

    /// Replaces `out` with the row's key in the table.
    #[inline]
    pub fn write(&self, key: Key, out: &mut Vec<u8>) {
        if self.is_timed {
            return self.write_timed(key, out);
        }
        out.clear();
        out.push(PLAIN);
        out.extend_from_slice(key.bytes);
    }

    pub fn write_timed(&self, key: Key, out: &mut Vec<u8>) {
        out.clear();
        out.push(TIMED);
        out.extend_from_slice(&sortable(self.segment(key.time)));
        escape(key.bytes, out);
        out.extend_from_slice(&sortable(key.time));
        out.extend_from_slice(&sortable(key.extra));
    }

    /// The rows, and the rows of the index, of the segments from `first` up to, but without, `end`.
    pub fn segments(&self, first: i64, end: i64) -> [Span; 2] {
        let start_of = |segment: i64| segment.saturating_mul(self.segment_ms);
        [
            Span::new(prefix(TIMED, first), prefix(TIMED, end)),
            Span::new(prefix(INDEX, start_of(first)), prefix(INDEX, start_of(end))),
        ]
    }
}

pub(super) fn write_index(key: Key, out: &mut Vec<u8>) {
    out.clear();
    out.push(INDEX);
    out.extend_from_slice(&sortable(key.time));
    escape(key.bytes, out);
    out.extend_from_slice(&sortable(key.extra));
}

/// Reads a key of the table into the record's key, the time and the extra number.
pub(super) fn read(table_key: &[u8]) -> Option<(Vec<u8>, i64, i64)> {
    let (&space, rest) = table_key.split_first()?;
    if space == PLAIN {
        return Some((rest.to_vec(), 0, 0));
    }
    let (first, rest) = rest.split_first_chunk()?;
    let (rest, extra) = rest.split_last_chunk()?;
    let (escaped, time) = if space == INDEX { (rest, first) } else { rest.split_last_chunk()? };
    Some((unescape(escaped), number(*time), number(*extra)))
}

/// The time of a row that has one.
pub(super) fn time_of(table_key: &[u8]) -> Option<i64> {
    let time = match table_key.split_first()? {
        (&TIMED, rest) => rest.split_last_chunk::<8>()?.0.last_chunk()?,
        (&INDEX, rest) => rest.first_chunk()?,
        _ => return None,
    };
    Some(number(*time))
}

pub(super) fn prefix(space: u8, number: i64) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(64);
    bytes.push(space);
    bytes.extend_from_slice(&sortable(number));
    bytes
}

pub(super) fn sortable(number: i64) -> [u8; 8] {
    (number ^ i64::MIN).to_be_bytes()
}

fn number(sortable: [u8; 8]) -> i64 {
    i64::from_be_bytes(sortable) ^ i64::MIN
}

/// Writes 0 as `0 255` and ends with `0 0`, so that the rows of a key stay together and keys keep their order.
pub(super) fn escape(key: &[u8], out: &mut Vec<u8>) {
    for part in key.split_inclusive(|byte| *byte == 0) {
        out.extend_from_slice(part);
        if part.last() == Some(&0) {
            out.push(255);
        }
    }
    out.extend_from_slice(&[0, 0]);
}

fn unescape(escaped: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(escaped.len());
    let mut bytes = escaped[..escaped.len().saturating_sub(2)].iter();
    while let Some(&byte) = bytes.next() {
        key.push(byte);
        if byte == 0 {
            bytes.next();
        }
    }
    key
}

//! A query and its answer as bytes. Instances send both to each other as JSON.

use std::ops::Bound;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub const ROWS_DEFAULT: usize = 1000;
pub const ROWS_MAX: usize = 10_000;
/// A page takes no more rows once its keys and values have this size.
const BYTES_MAX: usize = 8 << 20;

/// Bytes that JSON holds in base64.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Blob(pub Vec<u8>);

impl Serialize for Blob {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Blob {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Blob, D::Error> {
        STANDARD.decode(String::deserialize(deserializer)?).map(Blob).map_err(serde::de::Error::custom)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Keys {
    /// One key, and how many of its first bytes choose its partition.
    One(Blob, usize),
    Between(Bound<Blob>, Bound<Blob>),
}

/// What to read in each partition.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Read {
    pub application_id: String,
    pub store: String,
    pub keys: Keys,
    /// The first and the last start of a window, or the earliest end and the latest start of a session.
    pub times: (i64, i64),
    pub limit: usize,
    pub allows_stale: bool,
}

pub const ALL_TIMES: (i64, i64) = (i64::MIN, i64::MAX);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Row {
    pub key: Blob,
    pub start: i64,
    pub end: i64,
    pub value: Blob,
    pub timestamp: i64,
}

impl Row {
    fn order(&self) -> (&Blob, i64, i64) {
        (&self.key, self.end, self.start)
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Page {
    pub rows: Vec<Row>,
    pub is_stale: bool,
    pub is_truncated: bool,
    #[serde(skip)]
    bytes: usize,
}

impl Page {
    /// Adds the row, or marks the page as truncated if it is full.
    pub fn push(&mut self, row: Row, limit: usize) {
        self.is_truncated |= self.rows.len() >= limit || self.bytes >= BYTES_MAX;
        if !self.is_truncated {
            self.bytes += row.key.0.len() + row.value.0.len();
            self.rows.push(row);
        }
    }

    /// The first rows of both pages, in order. The result ends where a truncated page ends, because that page lacks rows
    /// which come before the later rows of the other.
    pub fn merge(mut self, mut other: Page, limit: usize) -> Page {
        let by_order = |one: &Row, other: &Row| one.order().cmp(&other.order());
        let truncated = [&self, &other].into_iter().filter(|page| page.is_truncated);
        let ends = truncated.filter_map(|page| page.rows.iter().max_by(|one, other| by_order(one, other)));
        let end = ends.min_by(|one, other| by_order(one, other)).cloned();
        self.rows.append(&mut other.rows);
        self.rows.retain(|row| end.as_ref().is_none_or(|end| by_order(row, end).is_le()));
        self.rows.sort_by(by_order);
        let mut merged = Page { is_stale: self.is_stale || other.is_stale, ..Page::default() };
        self.rows.into_iter().for_each(|row| merged.push(row, limit));
        merged.is_truncated |= end.is_some();
        merged
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row has a quarter of the bytes of a page if its key is a capital.
    fn page(keys: &str, limit: usize) -> Page {
        let mut page = Page::default();
        for key in keys.bytes() {
            let value = Blob(vec![0; if key.is_ascii_uppercase() { BYTES_MAX / 4 } else { 0 }]);
            let key = Blob(vec![key.to_ascii_lowercase()]);
            page.push(Row { key, start: 0, end: 0, value, timestamp: 0 }, limit);
        }
        page
    }

    #[test]
    fn a_merged_page_has_no_gaps() {
        for (one, other, limit, expected, is_truncated) in [
            ("ac", "bd", 4, "abcd", false),
            ("ac", "bd", 3, "abc", true),
            ("abc", "", 2, "ab", true),
            ("ACDEF", "bg", 9, "abcde", true),
            ("ACE", "BDF", 9, "abcd", true),
        ] {
            let merged = page(one, limit).merge(page(other, limit), limit);
            let keys = String::from_iter(merged.rows.iter().map(|row| char::from(row.key.0[0])));
            assert_eq!((keys.as_str(), merged.is_truncated), (expected, is_truncated), "{one} {other}");
        }
    }
}

//! What stores need from a storage engine.

mod lsm;

pub(crate) use lsm::Lsm;

use crate::{Blob, Result};

/// The longest key that an engine must take, with space for the bounds of a scan.
pub(crate) const KEY_BYTES_MAX: usize = 65_000;

/// A key and its new value. None deletes the row.
pub(crate) type Change<'a> = (&'a Blob, Option<&'a Blob>);

/// A set of named, ordered maps on disk.
pub(crate) trait Engine: Send + Sync {
    /// Opens a map. A new one costs nothing before its first write.
    fn open(&self, name: &str) -> Result<Box<dyn Disk>>;
    fn names(&self) -> Vec<String>;
    fn remove(&self, name: &str) -> Result<()>;
}

/// An ordered map on disk. Keys are not empty.
pub(crate) trait Disk: Send {
    fn get(&self, key: &[u8]) -> Result<Option<Blob>>;
    /// The first rows of the span, in its direction.
    fn scan(&self, span: &Span, rows_max: usize) -> Result<Vec<(Blob, Blob)>>;
    /// Writes all rows or none, also if the process is killed. No key appears twice.
    fn write(&mut self, rows: &[Change]) -> Result<()>;
    fn bytes(&self) -> u64;
}

/// The keys from `start` up to, but without, `end`.
#[derive(Clone, Debug)]
pub(crate) struct Span {
    pub start: Vec<u8>,
    pub end: Vec<u8>,
    pub is_backward: bool,
}

impl Span {
    pub fn new(start: Vec<u8>, end: Vec<u8>) -> Span {
        Span { start, end, is_backward: false }
    }

    pub fn is_empty(&self) -> bool {
        self.start >= self.end
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        self.start.as_slice() <= key && key < self.end.as_slice()
    }

    /// Leaves only the keys that come after `key` in the span's direction.
    pub fn advance_past(&mut self, key: &[u8]) {
        if self.is_backward {
            self.end = key.to_vec();
        } else {
            self.start = [key, &[0]].concat();
        }
    }

    pub fn finish(&mut self) {
        self.end.clear();
    }
}

//! The empty file in a log's directory that says which entries of the journal still belong to the log.
//!
//! Its name ends with `.deleted`, so Kafka and every release of Barnabas remove it when they open the log. A program
//! that does not know the journal thereby cancels the entries before it can write other records in their place.

use types::Offset;

use crate::names::{DELETED, parse_segment_file, segment_file};

const INFIX: &str = ".journal-";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LinkFile {
    /// The base offset of the segment that the entries are written to.
    pub(crate) base: Offset,
    /// Random, so that no other log has it, and no other segment of this log.
    pub(crate) id: u64,
    /// The bytes from this position on were truncated or replaced, and are not replayed.
    pub(crate) limit: u32,
}

impl LinkFile {
    pub(crate) const NO_LIMIT: u32 = u32::MAX;

    pub(crate) fn name(&self) -> String {
        segment_file(self.base, &format!("{INFIX}{:x}-{}{DELETED}", self.id, self.limit))
    }

    pub(super) fn parse(name: &str) -> Option<LinkFile> {
        let (base, rest) = name.strip_suffix(DELETED)?.split_once(INFIX)?;
        let (id, limit) = rest.split_once('-')?;
        Some(LinkFile {
            base: parse_segment_file(base, "")?,
            id: u64::from_str_radix(id, 16).ok()?,
            limit: limit.parse().ok()?,
        })
    }
}

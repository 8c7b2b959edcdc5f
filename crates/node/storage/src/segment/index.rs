//! The `.index` file. Each entry has the last offset of a batch and the position where that batch begins. The index is
//! sparse, with about one entry for every 4 KiB of log.

use types::Offset;

use super::entry_file::EntryFile;
use super::folder::Folder;
use crate::error::Result;
use crate::names;

/// An offset, relative to the segment's base offset, and a position in the `.log` file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IndexEntry {
    pub(crate) relative_offset: u32,
    pub(crate) position: u32,
}

impl IndexEntry {
    pub(super) fn decode(bytes: &[u8; 8]) -> IndexEntry {
        let [a, b, c, d, e, f, g, h] = *bytes;
        IndexEntry {
            relative_offset: u32::from_be_bytes([a, b, c, d]),
            position: u32::from_be_bytes([e, f, g, h]),
        }
    }

    fn encode(self) -> [u8; 8] {
        let [a, b, c, d] = self.relative_offset.to_be_bytes();
        let [e, f, g, h] = self.position.to_be_bytes();
        [a, b, c, d, e, f, g, h]
    }
}

#[derive(Debug)]
pub(crate) struct OffsetIndex(pub(crate) EntryFile<8>);

impl OffsetIndex {
    pub(crate) fn empty(base: Offset) -> OffsetIndex {
        OffsetIndex(EntryFile::empty(base, names::OFFSET_INDEX))
    }

    pub(crate) fn unread(base: Offset) -> OffsetIndex {
        OffsetIndex(EntryFile::unread(base, names::OFFSET_INDEX))
    }

    pub(crate) fn append(&mut self, relative_offset: u32, position: u32) {
        self.0.append(IndexEntry { relative_offset, position }.encode());
    }

    /// The last entry whose offset is at or below `relative_offset`.
    pub(crate) fn floor(&mut self, folder: &Folder, relative_offset: u32) -> Result<Option<IndexEntry>> {
        let after =
            self.0.partition_point(folder, |e| IndexEntry::decode(e).relative_offset <= relative_offset)?;
        self.entry_before(folder, after)
    }

    /// The last entry whose position is at or below `position`.
    pub(crate) fn floor_by_position(&mut self, folder: &Folder, position: u64) -> Result<Option<IndexEntry>> {
        let after =
            self.0.partition_point(folder, |e| u64::from(IndexEntry::decode(e).position) <= position)?;
        self.entry_before(folder, after)
    }

    /// The first entry whose position is above `position`.
    pub(crate) fn after_position(&mut self, folder: &Folder, position: u64) -> Result<Option<IndexEntry>> {
        let is_before = |entry: &[u8; 8]| u64::from(IndexEntry::decode(entry).position) <= position;
        let at = self.0.partition_point(folder, is_before)?;
        Ok(self.0.get(folder, at)?.filter(|entry| !is_before(entry)).as_ref().map(IndexEntry::decode))
    }

    pub(crate) fn all(&mut self, folder: &Folder) -> Result<Vec<IndexEntry>> {
        Ok(self.0.read_all(folder)?.as_chunks().0.iter().map(IndexEntry::decode).collect())
    }

    pub(crate) fn last(&mut self, folder: &Folder) -> Result<Option<IndexEntry>> {
        Ok(self.0.last(folder)?.as_ref().map(IndexEntry::decode))
    }

    fn entry_before(&mut self, folder: &Folder, after: u32) -> Result<Option<IndexEntry>> {
        match after.checked_sub(1) {
            Some(at) => Ok(self.0.get(folder, at)?.as_ref().map(IndexEntry::decode)),
            None => Ok(None),
        }
    }

    /// Removes the entries of batches at or after `position`. The entries must be sorted.
    pub(crate) fn truncate_to_position(&mut self, folder: &Folder, position: u32) -> Result<()> {
        let count = self.0.partition_point(folder, |entry| IndexEntry::decode(entry).position < position)?;
        self.0.truncate(folder, count)
    }

    /// Truncates the index at the first entry that is out of order or not below both limits. After a crash, the rest of
    /// the file may contain garbage.
    pub(crate) fn truncate_to_valid(
        &mut self,
        folder: &Folder,
        below_offset: u32,
        below_position: u32,
    ) -> Result<()> {
        let mut last = IndexEntry { relative_offset: 0, position: 0 };
        self.0.truncate_to_valid(folder, |entry| {
            let entry = IndexEntry::decode(entry);
            let rises = entry.relative_offset > last.relative_offset && entry.position > last.position;
            last = entry;
            rises && entry.relative_offset < below_offset && entry.position < below_position
        })
    }
}

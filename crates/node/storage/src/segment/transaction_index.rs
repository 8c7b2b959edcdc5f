//! The `.txnindex` file, which lists the aborted transactions whose markers are in a segment. The file exists only if
//! there is at least one such transaction.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::sync::Arc;

use platform::{File, FileSlice, OpenMode};
use types::{Offset, ProducerId};

use super::{Folder, IndexContent};
use crate::error::{AtPath, Error, Result};
use crate::names::TRANSACTION_INDEX;

const ENTRY: usize = 34;
const VERSION: i16 = 0;
/// The number of entries that are read from the file at a time.
const BLOCK_ENTRIES: usize = 120;
const ALL_OFFSETS: Range<Offset> = Offset(i64::MIN)..Offset(i64::MAX);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub producer_id: ProducerId,
    pub first_offset: Offset,
    /// The offset of the abort marker.
    pub last_offset: Offset,
    pub last_stable_offset: Offset,
}

impl AbortedTransaction {
    pub fn encode(&self) -> [u8; ENTRY] {
        let mut out = [0; ENTRY];
        let (version, numbers) = out.split_at_mut(2);
        version.copy_from_slice(&VERSION.to_be_bytes());
        let values = [self.producer_id.0, self.first_offset.0, self.last_offset.0, self.last_stable_offset.0];
        for (field, value) in numbers.as_chunks_mut().0.iter_mut().zip(values) {
            *field = value.to_be_bytes();
        }
        out
    }

    /// Whether the entry is all zeros, as a power loss can leave it. A real marker at offset 0 has no open transaction
    /// before it, so its last stable offset is not 0.
    fn is_blank(&self) -> bool {
        self.encode() == [0; ENTRY]
    }

    /// Decodes a whole `.txnindex` file. `None` if it is damaged.
    pub fn decode_all(bytes: &[u8]) -> Option<Vec<AbortedTransaction>> {
        let (entries, rest) = bytes.as_chunks::<ENTRY>();
        if !rest.is_empty() {
            return None;
        }
        entries.iter().map(|entry| AbortedTransaction::decode(entry)).collect()
    }

    /// Gives `None` for each malformed entry. Leaves out a blank first one, and an incomplete last one.
    pub(crate) fn decode_each(bytes: &[u8]) -> impl Iterator<Item = Option<AbortedTransaction>> {
        let mut previous = None;
        let entries = bytes.as_chunks::<ENTRY>().0.iter().map(move |bytes| {
            let entry = AbortedTransaction::decode_after(previous.as_ref(), bytes);
            previous = entry.or(previous);
            entry
        });
        entries.filter(|entry| !entry.is_some_and(|entry| entry.is_blank()))
    }

    /// Readers and the verification must agree on what is malformed, or a reader would wait for a repair in vain.
    fn decode_after(previous: Option<&AbortedTransaction>, bytes: &[u8]) -> Option<AbortedTransaction> {
        let entry = AbortedTransaction::decode(bytes)?;
        let is_in_order = previous.is_none_or(|previous| previous.last_offset < entry.last_offset);
        (is_in_order && (Offset::ZERO..=entry.last_offset).contains(&entry.first_offset)).then_some(entry)
    }

    fn decode(bytes: &[u8]) -> Option<AbortedTransaction> {
        let (version, numbers) = bytes.split_first_chunk()?;
        let mut numbers = numbers.as_chunks().0.iter().map(|n| i64::from_be_bytes(*n));
        let mut next = || numbers.next();
        (i16::from_be_bytes(*version) == VERSION).then_some(())?;
        let producer_id = ProducerId(next()?);
        let first_offset = Offset(next()?);
        let last_offset = Offset(next()?);
        // A follower of Kafka counts the later transactions of the same fetch. A lower value is always safe.
        let last_stable_offset = Offset(next()?.min(last_offset.0.saturating_add(1)));
        Some(AbortedTransaction { producer_id, first_offset, last_offset, last_stable_offset })
    }
}

/// The aborted transactions of one segment. Adding an entry must not fail, because the abort marker is already in the
/// log by then, and without the entry read_committed consumers would receive the aborted records. If the file cannot be
/// written for lack of resources, the entry stays in memory until the indexes are next written.
#[derive(Debug, Default)]
pub(crate) struct TransactionIndex {
    has_file: bool,
    unwritten: Vec<AbortedTransaction>,
    /// True if an attempt to write `unwritten` has failed. Some of these entries may already have reached the file.
    is_torn: bool,
    unsynced: bool,
    /// The file, which stays open from a write until the next sync.
    file: Option<Arc<dyn File>>,
}

impl TransactionIndex {
    pub(crate) fn found(has_file: bool) -> TransactionIndex {
        TransactionIndex { has_file, ..TransactionIndex::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.has_file && self.unwritten.is_empty()
    }

    pub(crate) fn add(&mut self, aborted: AbortedTransaction) {
        self.unwritten.push(aborted);
    }

    pub(crate) fn has_unwritten(&self) -> bool {
        !self.unwritten.is_empty()
    }

    /// Writes the entries that are only in memory.
    pub(crate) fn write(&mut self, folder: &Folder, base: Offset) -> Result<()> {
        let Some(first) = self.unwritten.first().map(|entry| entry.last_offset) else { return Ok(()) };
        let mut kept = None;
        if self.is_torn {
            let mut entries = Vec::new();
            read_into(folder, base, ALL_OFFSETS, &mut entries)?;
            kept = Some(bytes_below(&entries, first));
        }
        let file = folder.open(base, TRANSACTION_INDEX, OpenMode::CreateOrOpen)?;
        if !self.has_file {
            folder.names_unsynced.set(true);
        }
        let bytes: Vec<u8> = self.unwritten.iter().flat_map(AbortedTransaction::encode).collect();
        (self.has_file, self.is_torn, self.unsynced) = (true, true, true);
        let written = file.size().and_then(|size| {
            // An incomplete entry at the end of the file is overwritten.
            let end = kept.unwrap_or(size - size % ENTRY as u64);
            file.write_at(&mut [IoSlice::new(&bytes)], end)
        });
        self.file = Some(file);
        written.at_path(|| folder.file_path(base, TRANSACTION_INDEX))?;
        self.unwritten.clear();
        self.is_torn = false;
        Ok(())
    }

    /// Returns the aborted transactions that may overlap `offsets`. Only part of the file is read. Reading starts at
    /// the first transaction that ends within or after the range, and stops as soon as all remaining transactions are
    /// known to begin after the range. Fails with `Error::Unreadable` at a malformed entry.
    pub(crate) fn entries_for(
        &self,
        folder: &Folder,
        base: Offset,
        offsets: Range<Offset>,
    ) -> Result<Vec<AbortedTransaction>> {
        let mut entries = Vec::new();
        if self.has_file && !read_into(folder, base, offsets, &mut entries)? && !self.is_torn {
            return Err(Error::unreadable(
                &folder.file_path(base, TRANSACTION_INDEX),
                "an entry is malformed",
            ));
        }
        // Recovery in release 0.2.0 kept a blank first entry, and wrote valid ones after it.
        entries.retain(|entry| !entry.is_blank());
        if let Some(first) = self.unwritten.first() {
            entries.retain(|entry| entry.last_offset < first.last_offset);
            entries.extend(&self.unwritten);
        }
        Ok(entries)
    }

    /// All entries, for the caller to read.
    pub(crate) fn content(&self, folder: &Folder, base: Offset, mode: OpenMode) -> Result<IndexContent> {
        let mut content = IndexContent::default();
        let path = folder.file_path(base, TRANSACTION_INDEX);
        if !self.unwritten.is_empty() {
            // The file may have some of them too.
            let entries = self.entries_for(folder, base, ALL_OFFSETS)?;
            content.unwritten = entries.iter().flat_map(AbortedTransaction::encode).collect();
        } else if self.has_file && folder.file_system.exists(&path) {
            let file = folder.open(base, TRANSACTION_INDEX, mode)?;
            let size = file.size().at_path(|| path)?;
            content.written = Some(FileSlice { file, position: 0, size });
        }
        Ok(content)
    }

    /// Removes the transactions whose marker is at or above `end`.
    pub(crate) fn truncate(&mut self, folder: &Folder, base: Offset, end: Offset) -> Result<()> {
        self.unwritten.retain(|entry| entry.last_offset < end);
        if !self.has_file {
            return Ok(());
        }
        let mut entries = Vec::new();
        let is_whole = read_into(folder, base, ALL_OFFSETS, &mut entries)?;
        let mut kept = bytes_below(&entries, end);
        if !is_whole {
            kept = kept.max(Self::size_with_damage(folder, base, entries.last(), end)?);
        }
        if kept == 0 {
            // The removal must be synced. Otherwise a power failure could bring the removed entries back, and consumers
            // would skip committed records as if they were aborted.
            folder.names_unsynced.set(true);
            folder.remove(base, TRANSACTION_INDEX)?;
            (self.has_file, self.unsynced, self.file) = (false, false, None);
            return Ok(());
        }
        let file = folder.open(base, TRANSACTION_INDEX, OpenMode::ReadWrite)?;
        let cut = file.set_size(kept);
        (self.unsynced, self.file) = (true, Some(file));
        cut.map_err(|error| Error::DirectoryFailed { path: folder.file_path(base, TRANSACTION_INDEX), error })
    }

    /// The size up to the last entry below `end` that follows a malformed one. That one is then no torn write, and has
    /// to stay, so that readers notice it.
    fn size_with_damage(
        folder: &Folder,
        base: Offset,
        valid: Option<&AbortedTransaction>,
        end: Offset,
    ) -> Result<u64> {
        let path = folder.file_path(base, TRANSACTION_INDEX);
        let bytes = folder.file_system.read(&path).at_path(|| path)?;
        let after = valid.map_or(base, |entry| entry.last_offset);
        let is_kept = |entry: AbortedTransaction| {
            after < entry.last_offset && entry.last_offset < end && entry.last_stable_offset > Offset::ZERO
        };
        let last = bytes
            .as_chunks::<ENTRY>()
            .0
            .iter()
            .rposition(|entry| AbortedTransaction::decode(entry).is_some_and(is_kept));
        Ok(last.map_or(0, |last| (last + 1) * ENTRY) as u64)
    }

    /// Marks the file as unsynced, so that the next flush syncs it. Used when it is unknown what has reached the disk.
    pub(crate) fn set_unsynced(&mut self) {
        self.unsynced = self.has_file;
    }

    /// Returns the file for the caller to sync, if it has been written to since its last sync.
    pub(crate) fn take_unsynced(&mut self, folder: &Folder, base: Offset) -> Result<Option<Arc<dyn File>>> {
        if !self.unsynced {
            return Ok(None);
        }
        let file = match self.file.take() {
            Some(file) => file,
            None => folder.open(base, TRANSACTION_INDEX, OpenMode::ReadWrite)?,
        };
        self.unsynced = false;
        Ok(Some(file))
    }

    pub(crate) fn is_open(&self) -> bool {
        self.file.is_some()
    }
}

/// Size of the entries whose transactions ended below `end`. An entry whose end a power loss has replaced with zeros may
/// only seem to be one of them, so it does not count.
fn bytes_below(entries: &[AbortedTransaction], end: Offset) -> u64 {
    let mut below = entries.iter().take_while(|entry| entry.last_offset < end).count();
    let is_torn = match entries.get(..below) {
        Some([only]) => only.is_blank(),
        // The last stable offset never goes back.
        Some([.., before, last]) => {
            last.last_stable_offset == Offset(0) && before.last_stable_offset > Offset(0)
        }
        _ => false,
    };
    if is_torn {
        below -= 1;
    }
    u64::try_from(below.saturating_mul(ENTRY)).unwrap_or(u64::MAX)
}

fn read_into(
    folder: &Folder,
    base: Offset,
    offsets: Range<Offset>,
    entries: &mut Vec<AbortedTransaction>,
) -> Result<bool> {
    let path = folder.file_path(base, TRANSACTION_INDEX);
    if !folder.file_system.exists(&path) {
        return Ok(true);
    }
    let file = folder.check_out_of_files(folder.file_system.open(&path, OpenMode::Read));
    file.and_then(|file| read_entries(&*file, offsets, entries)).at_path(|| path)
}

/// Reads the index entries for `offsets`. Returns false if it has stopped at a malformed entry.
fn read_entries(
    file: &dyn File,
    offsets: Range<Offset>,
    entries: &mut Vec<AbortedTransaction>,
) -> io::Result<bool> {
    let mut block = [0; ENTRY * BLOCK_ENTRIES];
    let first = search(file, offsets.start)?;
    loop {
        let size = file.read_at(&mut block, (first + entries.len() as u64) * ENTRY as u64)?;
        for chunk in block.as_chunks::<ENTRY>().0.iter().take(size / ENTRY) {
            let Some(entry) = AbortedTransaction::decode_after(entries.last(), chunk) else {
                return Ok(false);
            };
            entries.push(entry);
        }
        if size < ENTRY || entries.last().is_some_and(|last| last.last_stable_offset >= offsets.end) {
            return Ok(true);
        }
    }
}

/// Does a binary search for the first transaction that ends at or after `offset`. The search stops once it is within
/// one block of that entry, and returns the index of the entry at which to start reading.
fn search(file: &dyn File, offset: Offset) -> io::Result<u64> {
    let (mut low, mut high) = (0, file.size()? / ENTRY as u64);
    while high - low > BLOCK_ENTRIES as u64 {
        let (middle, mut bytes) = (low.midpoint(high), [0; ENTRY]);
        file.read_at(&mut bytes, middle * ENTRY as u64)?;
        let ends_before =
            |entry: AbortedTransaction| entry.first_offset < entry.last_offset && entry.last_offset < offset;
        if AbortedTransaction::decode(&bytes).is_some_and(ends_before) { low = middle } else { high = middle }
    }
    Ok(low)
}

#[cfg(test)]
mod tests {
    use platform::FileSystem;
    use platform::memory::MemoryFileSystem;

    use super::*;

    #[test]
    fn an_entry_that_a_power_loss_has_zeroed_is_not_kept() {
        let entry = |&(producer, first, last, stable): &(i64, i64, i64, i64)| AbortedTransaction {
            producer_id: ProducerId(producer),
            first_offset: Offset(first),
            last_offset: Offset(last),
            last_stable_offset: Offset(stable),
        };
        for (entries, kept) in [
            (&[(0, 0, 0, 0)][..], 0),
            (&[(7, 1, 5, 6), (7, 6, 256, 0)], 1),
            // Another transaction has been open since offset 0.
            (&[(7, 1, 5, 0), (7, 6, 9, 0)], 2),
            (&[(0, 0, 1, 2)], 1),
            // The entries after an old blank one are valid.
            (&[(0, 0, 0, 0), (7, 1, 5, 6)], 2),
        ] {
            let decoded: Vec<_> = entries.iter().map(entry).collect();
            assert_eq!(bytes_below(&decoded, Offset(300)), kept * ENTRY as u64, "{entries:?}");
        }
    }

    #[test]
    fn a_large_index_is_read_only_around_the_offsets() {
        let entry = |n: i64| AbortedTransaction {
            producer_id: ProducerId(1),
            first_offset: Offset(2 * n),
            last_offset: Offset(2 * n + 1),
            last_stable_offset: Offset(2 * n + 2),
        };
        let bytes: Vec<u8> = (0..5000).flat_map(|n| entry(n).encode()).collect();
        let file = MemoryFileSystem::new(1).open("/index".as_ref(), OpenMode::CreateOrOpen).unwrap();
        file.write_at(&mut [IoSlice::new(&bytes)], 0).unwrap();
        let read = |offsets| {
            let mut entries = Vec::new();
            assert!(read_entries(&*file, offsets, &mut entries).unwrap());
            entries
        };
        assert_eq!(read(ALL_OFFSETS).len(), 5000);
        for first in (0..4800).step_by(13) {
            let found = read(Offset(2 * first + 1)..Offset(2 * first + 401));
            assert!(found.contains(&entry(first)) && found.contains(&entry(first + 200)), "{first}");
            assert!(found.len() <= 3 * BLOCK_ENTRIES);
        }
    }
}

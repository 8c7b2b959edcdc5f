//! A file of fixed-size entries that is only appended to. New entries stay in memory until they fill a block. A crash
//! loses the entries in memory, and recovery creates them again.

use std::io::IoSlice;
use std::sync::Arc;

use platform::{File, FileSlice, OpenMode};
use types::Offset;

use super::{Folder, IndexContent};
use crate::error::{AtPath, Result};

/// How many bytes of entries are buffered in memory before they are written.
const BLOCK: usize = 4096;

#[derive(Debug)]
pub(crate) struct EntryFile<const N: usize> {
    base: Offset,
    suffix: &'static str,
    file: Option<Arc<dyn File>>,
    /// Number of entries in the file; `None` until the file's size has been read.
    written: Option<u32>,
    unwritten: Vec<[u8; N]>,
    /// The file has bytes after its last valid entry that must be cut off.
    surplus: bool,
    /// The file was written to since its last sync.
    unsynced: bool,
}

impl<const N: usize> EntryFile<N> {
    /// An empty entry file, for a new segment.
    pub(crate) fn empty(base: Offset, suffix: &'static str) -> EntryFile<N> {
        EntryFile {
            base,
            suffix,
            file: None,
            written: Some(0),
            unwritten: Vec::new(),
            surplus: true,
            unsynced: false,
        }
    }

    /// The entry file of an existing segment. It is opened on first use.
    pub(crate) fn unread(base: Offset, suffix: &'static str) -> EntryFile<N> {
        EntryFile { written: None, surplus: false, ..EntryFile::empty(base, suffix) }
    }

    fn open_file(&mut self, folder: &Folder) -> Result<&Arc<dyn File>> {
        let file = match self.file.take() {
            Some(file) => file,
            None => folder.open(self.base, self.suffix, OpenMode::CreateOrOpen)?,
        };
        Ok(self.file.insert(file))
    }

    fn written_len(&mut self, folder: &Folder) -> Result<u32> {
        if let Some(written) = self.written {
            return Ok(written);
        }
        let size = match folder.open_existing(self.base, self.suffix)? {
            Some(file) => {
                let size = file.size().at_path(|| folder.file_path(self.base, self.suffix))?;
                self.file = Some(file);
                size
            }
            None => 0,
        };
        let count = u32::try_from(size / N as u64).unwrap_or(u32::MAX);
        self.surplus = size % N as u64 != 0;
        self.written = Some(count);
        Ok(count)
    }

    pub(crate) fn len(&mut self, folder: &Folder) -> Result<u32> {
        Ok(self.written_len(folder)?.saturating_add(self.unwritten.len() as u32))
    }

    pub(crate) fn get(&mut self, folder: &Folder, at: u32) -> Result<Option<[u8; N]>> {
        let written = self.written_len(folder)?;
        if let Some(index) = at.checked_sub(written) {
            return Ok(self.unwritten.get(index as usize).copied());
        }
        let mut entry = [0; N];
        let read = self.open_file(folder)?.read_at(&mut entry, u64::from(at) * N as u64);
        let read = read.at_path(|| folder.file_path(self.base, self.suffix))?;
        Ok((read == N).then_some(entry))
    }

    /// All entries, as the file has them once it is written.
    pub(crate) fn read_all(&mut self, folder: &Folder) -> Result<Vec<u8>> {
        let size = u64::from(self.written_len(folder)?) * N as u64;
        let mut bytes = Vec::new();
        if size > 0 {
            let written = FileSlice { file: Arc::clone(self.open_file(folder)?), position: 0, size };
            bytes = written.read().at_path(|| folder.file_path(self.base, self.suffix))?;
        }
        bytes.extend_from_slice(self.unwritten_bytes());
        Ok(bytes)
    }

    /// Like `read_all`, but the caller reads, from a file of its own.
    pub(crate) fn content(&mut self, folder: &Folder, mode: OpenMode) -> Result<IndexContent> {
        let size = u64::from(self.written_len(folder)?) * N as u64;
        let mut content = IndexContent { written: None, unwritten: self.unwritten_bytes().to_vec() };
        if size > 0 {
            content.written =
                Some(FileSlice { file: folder.open(self.base, self.suffix, mode)?, position: 0, size });
        }
        Ok(content)
    }

    pub(crate) fn last(&mut self, folder: &Folder) -> Result<Option<[u8; N]>> {
        match self.unwritten.last() {
            Some(last) => Ok(Some(*last)),
            None => match self.written_len(folder)?.checked_sub(1) {
                Some(at) => self.get(folder, at),
                None => Ok(None),
            },
        }
    }

    /// Returns the number of entries for which `before` is true. As with `slice::partition_point`, these entries must
    /// all come before the others.
    pub(crate) fn partition_point(
        &mut self,
        folder: &Folder,
        before: impl Fn(&[u8; N]) -> bool,
    ) -> Result<u32> {
        let written = self.written_len(folder)?;
        // Search the entries in memory first, because most lookups are for the newest entries.
        if self.unwritten.first().is_some_and(&before) {
            return Ok(written.saturating_add(self.unwritten.partition_point(&before) as u32));
        }
        let (mut low, mut high) = (0, written);
        while low < high {
            let middle = low + (high - low) / 2;
            match self.get(folder, middle)? {
                Some(entry) if before(&entry) => low = middle + 1,
                _ => high = middle,
            }
        }
        Ok(low)
    }

    /// Adds the entry in memory only. The caller writes it later with `write_full_blocks`, at a point where disk writes
    /// are allowed.
    pub(crate) fn append(&mut self, entry: [u8; N]) {
        self.unwritten.push(entry);
    }

    pub(crate) fn has_full_block(&self) -> bool {
        self.unwritten.len() * N >= BLOCK
    }

    pub(crate) fn write_full_blocks(&mut self, folder: &Folder) -> Result<()> {
        if self.has_full_block() { self.write_all(folder) } else { Ok(()) }
    }

    /// Writes all entries that are only in memory. The file is created even if there are no entries.
    pub(crate) fn write_all(&mut self, folder: &Folder) -> Result<()> {
        let written = self.written_len(folder)?;
        if self.unwritten.is_empty() && !self.surplus {
            return Ok(());
        }
        let position = u64::from(written) * N as u64;
        let (bytes, count) = (self.unwritten.concat(), self.unwritten.len() as u32);
        let surplus = self.surplus;
        let file = self.open_file(folder)?;
        // Write the entries first and truncate the surplus bytes afterwards. After a restart from a clean shutdown, the
        // surplus often consists of the very entries that are being written here. If the file were truncated first, a
        // power failure could lose them for good, because recovery only rebuilds the indexes of later segments.
        let result = file.write_at(&mut [IoSlice::new(&bytes)], position).and_then(|()| match surplus {
            true => file.set_size(position + bytes.len() as u64),
            false => Ok(()),
        });
        result.at_path(|| folder.file_path(self.base, self.suffix))?;
        if written == 0 {
            folder.names_unsynced.set(true);
        }
        self.surplus = false;
        self.unsynced = true;
        self.written = Some(written.saturating_add(count));
        self.unwritten.clear();
        Ok(())
    }

    pub(crate) fn set_unsynced(&mut self) {
        self.unsynced = true;
    }

    /// The entries that are only in memory.
    pub(crate) fn unwritten_bytes(&self) -> &[u8] {
        self.unwritten.as_flattened()
    }

    pub(crate) fn has_unwritten(&self) -> bool {
        !self.unwritten.is_empty() || self.surplus
    }

    /// Keeps only the first `count` entries.
    pub(crate) fn truncate(&mut self, folder: &Folder, count: u32) -> Result<()> {
        let written = self.written_len(folder)?;
        if count >= written {
            self.unwritten.truncate((count - written) as usize);
            return Ok(());
        }
        self.unwritten.clear();
        self.written = Some(count);
        self.surplus = true;
        Ok(())
    }

    /// Truncates the file after its last valid entry. `follows` is called with each entry in order, and must return
    /// false for the first invalid entry.
    pub(crate) fn truncate_to_valid(
        &mut self,
        folder: &Folder,
        mut follows: impl FnMut(&[u8; N]) -> bool,
    ) -> Result<()> {
        let written = self.written_len(folder)?;
        if written == 0 {
            return Ok(());
        }
        let mut block = [0; BLOCK];
        let mut valid = 0;
        let per_block = (BLOCK / N) as u32;
        'file: while valid < written {
            let wanted = (written - valid).min(per_block) as usize * N;
            let buffer = block.get_mut(..wanted).unwrap_or_default();
            let read = self.open_file(folder)?.read_at(buffer, u64::from(valid) * N as u64);
            let read = read.at_path(|| folder.file_path(self.base, self.suffix))?;
            if read < N {
                break;
            }
            for entry in buffer.get(..read).unwrap_or_default().as_chunks().0 {
                if !follows(entry) {
                    break 'file;
                }
                valid += 1;
            }
        }
        self.truncate(folder, valid)
    }

    /// Returns the file if it has been written to since its last sync. This does not write out the entries that are
    /// still buffered in memory.
    pub(crate) fn take_unsynced(&mut self, folder: &Folder) -> Result<Option<Arc<dyn File>>> {
        if !std::mem::take(&mut self.unsynced) {
            return Ok(None);
        }
        self.open_file(folder).cloned().map(Some)
    }

    pub(crate) fn is_open(&self) -> bool {
        self.file.is_some()
    }

    pub(crate) fn is_unsynced(&self) -> bool {
        self.unsynced
    }

    pub(crate) fn is_unsynced_open(&self) -> bool {
        self.unsynced && self.is_open()
    }

    pub(crate) fn close(&mut self) {
        self.file = None;
        self.unwritten.shrink_to_fit();
    }
}

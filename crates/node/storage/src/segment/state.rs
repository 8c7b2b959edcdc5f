//! The files of a segment and what is known about their content. Files are opened when needed and closed when idle.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::sync::Arc;

use platform::{File, OpenMode};
use records::Header;
use types::Offset;

use super::folder::Folder;
use super::scan::{Scan, Scanned, Window};
use super::tail::Tail;
use super::{Cursor, OffsetIndex, TimeIndex, TimestampOffset, TransactionIndex, Trust};
use crate::error::{AtPath, Error, Result, had_resources};
use crate::names::LOG;

/// How many of the newest batches have their positions cached in memory. The cache lets readers at the end of the log
/// find their batch without reading the file.
const RECENT_MAX: usize = 16;

/// The position of a batch in its segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BatchPosition {
    pub(crate) base_offset: Offset,
    pub(crate) position: u32,
    pub(crate) size: u32,
}

#[derive(Clone, Copy, Debug)]
struct RecentBatch {
    base_offset: Offset,
    last_offset_delta: u32,
    position: u32,
}

/// What a segment had before its file was cut off or removed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CutOff {
    /// `u32::MAX` if it is unknown.
    pub(crate) size: u32,
    pub(crate) last_offset: Offset,
}

/// The result of `Segment::close_if_idle`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CloseResult {
    Closed,
    /// The files are in use, or have been used since the last call of `close_if_idle`.
    InUse,
    /// The files have unsynced bytes. They can be closed after a flush.
    Unsynced,
}

#[derive(Debug)]
pub(crate) struct Segment {
    pub(crate) base: Offset,
    /// Size of the valid batches. The file may be larger after a failed write.
    pub(crate) size: u32,
    pub(crate) created_ms: i64,
    pub(crate) jitter_ms: i64,
    pub(crate) offset_index: OffsetIndex,
    pub(crate) time_index: TimeIndex,
    pub(crate) transaction_index: TransactionIndex,
    /// Whether a batch has no records. `None` if the segment was found on the disk, and no such batch was seen since.
    pub(crate) has_empty_batches: Option<bool>,
    pub(crate) tail: Tail,
    pub(crate) trust: Trust,
    /// Set for a closed segment whose file a start has found shorter than it was, until its repair.
    pub(crate) cut_off: Option<CutOff>,
    log: Option<Arc<dyn File>>,
    /// The segment's largest timestamp; `None` until it has been read from the time index.
    pub(super) max_timestamp: Option<TimestampOffset>,
    /// `max_timestamp` is from the time index, and no batch has confirmed it yet.
    pub(super) is_max_unconfirmed: bool,
    pub(super) first_timestamp: Option<i64>,
    bytes_since_index: u32,
    recent: VecDeque<RecentBatch>,
    /// The `.log` file has bytes after `size` that must be cut off.
    surplus: bool,
    /// The `.log` file was written to or truncated since its last sync.
    unsynced: bool,
    /// The byte range of the batches that recovery could not rewrite because the disk was full. These batches do not
    /// count as synced until they have been rewritten.
    unwritten: Range<u32>,
    /// The `.log` file was used since the last attempt to close it.
    recently_used: bool,
}

impl Segment {
    /// Creates the `.log` file. Each index file is created later, when its first entries are written.
    pub(crate) fn create(folder: &Folder, base: Offset, now_ms: i64, jitter_ms: i64) -> Result<Segment> {
        let log = Segment::create_file(folder, base, LOG)?;
        Ok(Segment::empty(log, base, now_ms, jitter_ms))
    }

    pub(crate) fn create_file(folder: &Folder, base: Offset, suffix: &str) -> Result<Arc<dyn File>> {
        let file = folder.open(base, suffix, OpenMode::CreateOrOpen)?;
        if file.size().at_path(|| folder.file_path(base, suffix))? != 0 {
            file.set_size(0).at_path(|| folder.file_path(base, suffix))?;
        }
        Ok(file)
    }

    pub(crate) fn empty(log: Arc<dyn File>, base: Offset, now_ms: i64, jitter_ms: i64) -> Segment {
        Segment {
            offset_index: OffsetIndex::empty(base),
            time_index: TimeIndex::empty(base),
            has_empty_batches: Some(false),
            trust: Trust::written_from(Cursor { offset: base, position: 0 }),
            log: Some(log),
            max_timestamp: Some(TimestampOffset { timestamp: -1, offset: base }),
            created_ms: now_ms,
            jitter_ms,
            ..Segment::existing(base, 0)
        }
    }

    pub(crate) fn existing(base: Offset, size: u32) -> Segment {
        Segment {
            base,
            size,
            created_ms: 0,
            jitter_ms: 0,
            offset_index: OffsetIndex::unread(base),
            time_index: TimeIndex::unread(base),
            transaction_index: TransactionIndex::default(),
            has_empty_batches: None,
            tail: Tail::default(),
            trust: Trust::default(),
            cut_off: None,
            log: None,
            max_timestamp: None,
            is_max_unconfirmed: false,
            first_timestamp: None,
            bytes_since_index: 0,
            recent: VecDeque::new(),
            surplus: false,
            unsynced: false,
            unwritten: 0..0,
            recently_used: true,
        }
    }

    pub(crate) fn file(&mut self, folder: &Folder) -> Result<&Arc<dyn File>> {
        self.recently_used = true;
        let log = match self.log.take() {
            Some(log) => log,
            None => folder.open(self.base, LOG, OpenMode::ReadWrite)?,
        };
        Ok(self.log.insert(log))
    }

    /// Takes a new `.log` file. The caller then truncates the segment to 0.
    pub(crate) fn set_file(&mut self, log: Arc<dyn File>) {
        self.log = Some(log);
    }

    pub(crate) fn expected_size(&self) -> u32 {
        self.cut_off.map_or(self.size, |before| before.size)
    }

    pub(crate) fn relative_offset(&self, offset: Offset) -> Option<u32> {
        let relative = offset.0.checked_sub(self.base.0)?;
        u32::try_from(relative).ok().filter(|relative| *relative <= i32::MAX as u32)
    }

    /// Performs all steps of an append that can fail for lack of resources. Must be called before the batch is written,
    /// so that nothing can fail after the write.
    pub(crate) fn prepare_append(&mut self, folder: &Folder) -> Result<()> {
        self.max_timestamp(folder)?;
        self.time_index.prepare(folder)?;
        self.offset_index.0.len(folder)?;
        self.offset_index.0.write_full_blocks(folder)?;
        self.time_index.entries.write_full_blocks(folder)?;
        if self.surplus {
            let size = self.size.into();
            self.file(folder)?.set_size(size).at_path(|| folder.file_path(self.base, LOG))?;
            self.surplus = false;
        }
        Ok(())
    }

    /// Writes at the end of the segment. The caller then calls `add_batch` for each batch.
    pub(crate) fn write(&mut self, folder: &Folder, buffers: &mut [IoSlice<'_>]) -> Result<()> {
        debug_assert!(!self.surplus, "`prepare_append` has cut off a failed write");
        let position = self.size.into();
        // The write consumes `buffers`.
        self.tail.on_write(position, buffers);
        let written = self.file(folder)?.write_at(buffers, position);
        if written.is_err() {
            self.surplus = true;
            self.tail.release();
        }
        self.unsynced = true;
        written.at_path(|| folder.file_path(self.base, LOG))
    }

    /// Adds a batch that is already in the file: updates the size, the timestamps and the indexes.
    pub(crate) fn add_batch(&mut self, header: &Header<'_>, index_interval: u32) {
        let (base_offset, last_offset) = (header.base_offset(), header.last_offset());
        let (position, size) = (self.size, u32::try_from(header.size()).unwrap_or(u32::MAX));
        let mut largest = self.max_timestamp.unwrap_or(TimestampOffset { timestamp: -1, offset: self.base });
        // Ignore the timestamp of a batch that the cleaner has emptied, because a lookup by that timestamp would find
        // no record.
        if header.record_count() == 0 {
            self.has_empty_batches = Some(true);
        } else if header.max_timestamp() > largest.timestamp {
            largest = TimestampOffset { timestamp: header.max_timestamp(), offset: last_offset };
        }
        self.max_timestamp = Some(largest);
        if position == 0 {
            self.first_timestamp = Some(header.max_timestamp());
        }
        if self.is_index_entry_due(index_interval) {
            if let Some(relative) = self.relative_offset(last_offset) {
                self.offset_index.append(relative, position);
            }
            self.index_max_timestamp();
            self.bytes_since_index = 0;
        }
        self.bytes_since_index = self.bytes_since_index.saturating_add(size);
        self.size = self.size.saturating_add(size);
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        let last_offset_delta = header.last_offset_delta().max(0) as u32;
        self.recent.push_back(RecentBatch { base_offset, last_offset_delta, position });
    }

    /// Adds bytes that are no batch. Only the index leads past them, so the next batch gets an entry.
    pub(crate) fn add_damaged(&mut self, size: u32) {
        self.size = self.size.saturating_add(size);
        self.bytes_since_index = u32::MAX;
    }

    /// Whether the next batch gets an index entry.
    pub(crate) fn is_index_entry_due(&self, index_interval: u32) -> bool {
        self.bytes_since_index > index_interval
    }

    /// Makes the entries of the time index durable, and the name of its file. Blocks.
    pub(crate) fn sync_time_index(&mut self, folder: &Folder) -> Result<()> {
        self.time_index.entries.write_all(folder)?;
        let Some(file) = self.time_index.entries.take_unsynced(folder)? else { return Ok(()) };
        let synced = file.sync().and_then(|()| folder.file_system.sync_directory(&folder.path));
        synced.map_err(|error| Error::DirectoryFailed { path: folder.path.clone(), error })
    }

    /// Adds the largest timestamp so far to the time index, unless it is already there.
    pub(crate) fn index_max_timestamp(&mut self) {
        if let Some(largest) = self.max_timestamp
            && let Some(relative) = self.relative_offset(largest.offset)
        {
            self.time_index.maybe_append(largest.timestamp, relative);
        }
    }

    pub(super) fn find_recent(&self, offset: Offset) -> Option<BatchPosition> {
        self.recent.front().filter(|first| offset >= first.base_offset)?;
        let last_offset = |recent: &RecentBatch| recent.base_offset.plus(recent.last_offset_delta.into());
        let at = self.recent.partition_point(|recent| last_offset(recent) < offset);
        let found = self.recent.get(at)?;
        let end = self.recent.get(at + 1).map_or(self.size, |next| next.position);
        let RecentBatch { base_offset, position, .. } = *found;
        Some(BatchPosition { base_offset, position, size: end.saturating_sub(position) })
    }

    /// Rebuilds the offset index and the time index from the batch headers, stopping at the first unreadable header.
    pub(crate) fn rebuild_indexes(&mut self, folder: &Folder) -> Result<()> {
        self.index_headers(folder)?;
        self.write_rebuilt_indexes(folder)
    }

    /// Like `rebuild_indexes`, but keeps the old ones if a header is unreadable, because they lead past it. Returns
    /// whether it has replaced them.
    pub(super) fn replace_indexes(&mut self, folder: &Folder) -> Result<bool> {
        let offset_index = std::mem::replace(&mut self.offset_index, OffsetIndex::empty(self.base));
        let time_index = std::mem::replace(&mut self.time_index, TimeIndex::empty(self.base));
        let max_timestamp = self.max_timestamp;
        if matches!(self.index_headers(folder), Ok(true)) {
            return self.write_rebuilt_indexes(folder).map(|()| true);
        }
        self.offset_index = offset_index;
        self.time_index = time_index;
        self.max_timestamp = max_timestamp;
        Ok(false)
    }

    /// Fills the indexes in memory. Returns whether it has reached the end of the segment.
    fn index_headers(&mut self, folder: &Folder) -> Result<bool> {
        let file = Arc::clone(self.file(folder)?);
        self.clear_indexes();
        let size = std::mem::take(&mut self.size);
        let mut window = Window::for_headers();
        let mut scan = Scan { file: &file, window: &mut window, end: size.into(), verify: false };
        let scanned = loop {
            match scan.batch_at(self.size.into()) {
                // 4096 is Kafka's default for `index.interval.bytes`. An index that is denser than configured does no harm.
                Ok(Scanned::Batch(header)) => self.add_batch(&header, 4096),
                other => break other.map(|scanned| matches!(scanned, Scanned::End)),
            }
        };
        self.size = size;
        self.recent.clear();
        scanned.at_path(|| folder.file_path(self.base, LOG))
    }

    fn write_rebuilt_indexes(&mut self, folder: &Folder) -> Result<()> {
        self.index_max_timestamp();
        // A segment with an offset index is not rebuilt again, so that index comes last.
        had_resources(self.sync_time_index(folder))?;
        had_resources(self.offset_index.0.write_all(folder))?;
        Ok(())
    }

    /// Clears the indexes in memory. The files are truncated when something is written to them.
    pub(crate) fn clear_indexes(&mut self) {
        self.time_index = TimeIndex::empty(self.base);
        self.offset_index = OffsetIndex::empty(self.base);
        self.clear_max_timestamp();
        self.bytes_since_index = 0;
        self.recent.clear();
    }

    /// Rewinds the segment's state to `position`, so that `add_batch` can add the batches from there on again.
    /// `position` must be 0 or the position of an index entry.
    pub(crate) fn reset_to_position(
        &mut self,
        folder: &Folder,
        position: u32,
        base_offset: Offset,
    ) -> Result<()> {
        if position == 0 {
            self.clear_indexes();
        } else {
            let relative = self.relative_offset(base_offset).unwrap_or(0);
            self.offset_index.truncate_to_position(folder, position)?;
            self.time_index.truncate_to(folder, relative)?;
            self.max_timestamp = None;
            self.max_timestamp(folder)?;
            // The index entry of the batch at `position` has just been removed. `u32::MAX` makes `add_batch` add it
            // again.
            self.bytes_since_index = u32::MAX;
            self.recent.clear();
        }
        self.size = position;
        Ok(())
    }

    /// Truncates the `.log` file to `size`.
    pub(crate) fn truncate(&mut self, folder: &Folder, size: u32) -> Result<()> {
        self.size = size;
        self.cut_off = None;
        self.trust = Trust::default();
        self.tail.release();
        self.unwritten.end = self.unwritten.end.min(size);
        self.unsynced = true;
        self.surplus = false;
        self.file(folder)?.set_size(size.into()).at_path(|| folder.file_path(self.base, LOG))
    }

    /// Records that recovery could not write back the batches from `position` on, because the disk was full.
    /// `write_back` retries them.
    pub(crate) fn set_unwritten_from(&mut self, position: u64) {
        self.unwritten = u32::try_from(position).unwrap_or(u32::MAX)..self.size;
    }

    /// True if there are batches that `write_back` still has to rewrite.
    pub(crate) fn has_unwritten_batches(&self) -> bool {
        !self.unwritten.is_empty()
    }

    /// Writes back the bytes that recovery could not write back. Stops when the disk refuses a write or the budget
    /// `bytes_left` is used up, and deducts the bytes written from that budget. Returns false if bytes remain for the
    /// next call.
    ///
    /// The checksums are verified again, because the kernel may have evicted the pages since recovery read them. A bad
    /// batch means that its bytes never reached the disk, and fails the log directory.
    pub(crate) fn write_back(&mut self, folder: &Folder, bytes_left: &mut u64) -> Result<bool> {
        if self.unwritten.is_empty() {
            return Ok(true);
        }
        let (base, start, end) = (self.base, u64::from(self.unwritten.start), u64::from(self.unwritten.end));
        let path = || folder.file_path(base, LOG);
        let mut window = Window::for_recovery();
        let mut scan = Scan { file: self.file(folder)?, window: &mut window, end, verify: true };
        let mut position = start;
        while position < end && position - start < *bytes_left && scan.window.unwritten_from.is_none() {
            let Scanned::Batch(header) = scan.batch_at(position).at_path(path)? else {
                return Err(io::Error::other("records of an earlier process never reached the disk"))
                    .at_path(path);
            };
            position += header.size() as u64;
        }
        let written_to = window.unwritten_from.unwrap_or(position);
        *bytes_left = bytes_left.saturating_sub(written_to - start);
        self.unsynced = true;
        self.unwritten.start = u32::try_from(written_to).unwrap_or(u32::MAX);
        Ok(self.unwritten.is_empty())
    }

    /// Writes all index entries that are only in memory. The index files are complete afterwards.
    pub(crate) fn write_indexes(&mut self, folder: &Folder) -> Result<()> {
        self.transaction_index.write(folder, self.base)?;
        self.time_index.prepare(folder)?;
        self.max_timestamp(folder)?;
        self.index_max_timestamp();
        self.offset_index.0.write_all(folder)?;
        self.time_index.entries.write_all(folder)
    }

    /// True if records or index entries were written or cut off since the last flush.
    pub(crate) fn is_unsynced(&self) -> bool {
        self.unsynced || self.offset_index.0.is_unsynced() || self.time_index.entries.is_unsynced()
    }

    /// Marks all files as unsynced, so that the next flush syncs them. Used when it is unknown what has reached the
    /// disk.
    pub(crate) fn set_unsynced(&mut self) {
        self.unsynced = true;
        self.offset_index.0.set_unsynced();
        self.time_index.entries.set_unsynced();
        self.transaction_index.set_unsynced();
    }

    pub(crate) fn has_unwritten_entries(&self) -> bool {
        self.offset_index.0.has_unwritten()
            || self.time_index.entries.has_unwritten()
            || self.transaction_index.has_unwritten()
    }

    pub(crate) fn has_surplus(&self) -> bool {
        self.surplus
    }

    /// Adds the files that need a sync to `files`. If `indexes` is false, index files that recovery can rebuild are
    /// included only if they are currently open.
    pub(crate) fn take_unsynced(
        &mut self,
        folder: &Folder,
        indexes: bool,
        files: &mut Vec<Arc<dyn File>>,
    ) -> Result<()> {
        if self.unsynced {
            // Preserve `recently_used`. If a flush counted as a use, it would keep an otherwise idle file open.
            let recently_used = self.recently_used;
            files.push(Arc::clone(self.file(folder)?));
            (self.recently_used, self.unsynced) = (recently_used, false);
        }
        files.extend(self.transaction_index.take_unsynced(folder, self.base)?);
        // Always sync index files that are open. They may have to be closed later to free their descriptors, and a file
        // can be closed only after it has been synced.
        if indexes || self.offset_index.0.is_open() {
            files.extend(self.offset_index.0.take_unsynced(folder)?);
        }
        if indexes || self.time_index.entries.is_open() {
            files.extend(self.time_index.entries.take_unsynced(folder)?);
        }
        Ok(())
    }

    pub(crate) fn open_files(&self) -> usize {
        let opened = [
            self.log.is_some(),
            self.offset_index.0.is_open(),
            self.time_index.entries.is_open(),
            self.transaction_index.is_open(),
        ];
        opened.into_iter().filter(|open| *open).count()
    }

    /// Closes the files, unless they were used since the last call. Index entries in memory stay there.
    pub(crate) fn close_if_idle(&mut self) -> CloseResult {
        self.tail.release_if_idle();
        // Keep the file open while a slice of it is being sent or a sync is running, because dropping this handle would
        // not free the descriptor.
        let is_shared = self.log.as_ref().is_some_and(|log| Arc::strong_count(log) > 1);
        if std::mem::take(&mut self.recently_used) || is_shared {
            return CloseResult::InUse;
        }
        if self.has_unsynced_open_files() {
            return CloseResult::Unsynced;
        }
        self.close();
        CloseResult::Closed
    }

    /// As `close_if_idle`, but syncs unsynced files first. Blocks.
    ///
    /// A file is never closed while it has unsynced bytes. The kernel keeps a write error together with the file's
    /// cached pages, and may discard both once no process has the file open. A sync after reopening the file would then
    /// wrongly report success.
    pub(crate) fn sync_and_close_if_idle(&mut self, folder: &Folder) -> Result<()> {
        if self.close_if_idle() != CloseResult::Unsynced {
            return Ok(());
        }
        let mut files = Vec::new();
        self.take_unsynced(folder, false, &mut files)?;
        let synced = files.iter().try_for_each(|file| file.sync());
        self.close();
        synced.map_err(|error| Error::DirectoryFailed { path: folder.file_path(self.base, LOG), error })
    }

    fn has_unsynced_open_files(&self) -> bool {
        self.log.is_some() && self.unsynced
            || self.transaction_index.is_open()
            || self.offset_index.0.is_unsynced_open()
            || self.time_index.entries.is_unsynced_open()
    }

    pub(crate) fn close(&mut self) {
        self.log = None;
        self.tail.release();
        self.offset_index.0.close();
        self.time_index.entries.close();
        self.recent.shrink_to_fit();
    }
}

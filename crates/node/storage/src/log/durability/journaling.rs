//! The log's part in the journal. A link ties the active segment to the journal, from the flush that has synced the link
//! file. Appends are then also copied, and `add_to_journal` makes them durable in place of a flush.
//!
//! The segment is flushed later, which releases the entries. Before any of its bytes are truncated or replaced, the link
//! file gets a limit, so that no replay brings them back.

use std::io::{self, IoSlice};
use std::sync::Arc;

use platform::{OpenMode, Random};
use types::{Offset, TopicIdPartition};

use super::{Durability, LogId};
use crate::error::{AtPath, Result, had_resources};
use crate::journal::{Entry, Hold, Journal, LinkFile, Outcome};
use crate::log::Log;
use crate::segment::{Folder, Segment};

/// Writing more than this twice costs a disk as much as a sync of the segment.
const COPY_BYTES_MAX: usize = 128 << 10;
/// A log keeps a buffer of this size between commits.
const IDLE_BUFFER_BYTES: usize = 4 << 10;

#[derive(Debug)]
pub(super) struct JournalLink {
    file: LinkFile,
    /// Whether a replay could write to the log.
    has_entries: bool,
    /// The bytes that were appended from `position` on. They end before the segment if they were too many.
    copy: Vec<u8>,
    position: u32,
    /// The log end offset at `position`. The copy is of use only when all records before it are durable.
    offset: Offset,
    /// The number of the flush plan that syncs the link file.
    first_plan: u64,
    /// For the entries that no flush plan covers yet.
    hold: Option<Hold>,
    /// For the entries that the flush plan with this number covers.
    planned_hold: Option<(u64, Hold)>,
}

/// What a log has added to the journal. It is passed to `Log::on_committed` after the next `Commit`.
#[derive(Debug)]
pub struct JournaledTo {
    offset: Offset,
    truncation_count: u32,
    log: LogId,
    outcome: Outcome,
}

impl JournalLink {
    fn new(file: LinkFile, first_plan: u64) -> JournalLink {
        JournalLink {
            file,
            has_entries: false,
            copy: Vec::new(),
            position: 0,
            offset: file.base,
            first_plan,
            hold: None,
            planned_hold: None,
        }
    }

    fn is_open_for(&self, base: Offset) -> bool {
        self.file.base == base && self.file.limit == LinkFile::NO_LIMIT
    }

    fn has_copy_up_to(&self, position: u32) -> bool {
        self.position as usize + self.copy.len() == position as usize
    }

    fn restart_copy(&mut self, position: u32, offset: Offset) {
        self.copy.clear();
        self.copy.shrink_to(IDLE_BUFFER_BYTES);
        self.position = position;
        self.offset = offset;
    }

    /// Called before the bytes are written to the active segment at `position`.
    fn before_write(&mut self, position: u32, buffers: &[IoSlice<'_>]) {
        if self.file.limit != LinkFile::NO_LIMIT || !self.has_copy_up_to(position) {
            return;
        }
        let size: usize = buffers.iter().map(|buffer| buffer.len()).sum();
        if self.copy.len() + size <= COPY_BYTES_MAX {
            for buffer in buffers {
                self.copy.extend_from_slice(buffer);
            }
        }
    }

    fn on_write_failed(&mut self, position: u32) {
        self.copy.truncate(position.saturating_sub(self.position) as usize);
    }

    pub(super) fn on_flush_planned(&mut self, plan_number: u64) {
        let newer = self.hold.take();
        self.planned_hold = match self.planned_hold.take() {
            Some((_, older)) => {
                if let Some(newer) = newer {
                    newer.release();
                }
                Some((plan_number, older))
            }
            None => newer.map(|hold| (plan_number, hold)),
        };
    }

    pub(super) fn on_flushed(&mut self, plan_number: u64) {
        if let Some((_, hold)) = self.planned_hold.take_if(|(planned, _)| *planned <= plan_number) {
            hold.release();
        }
    }

    fn has_holds(&self) -> bool {
        self.hold.is_some() || self.planned_hold.is_some()
    }

    /// Called when the log's directory has been renamed for deletion.
    fn release(self) {
        for hold in self.hold.into_iter().chain(self.planned_hold.map(|(_, hold)| hold)) {
            hold.release();
        }
    }
}

impl Durability {
    /// Appends to the active segment, and keeps a copy of the bytes for the journal if they may go there.
    #[inline]
    pub(in crate::log) fn write(
        &mut self,
        folder: &Folder,
        active: &mut Segment,
        buffers: &mut [IoSlice<'_>],
        may_use_journal: bool,
    ) -> Result<()> {
        if let Some(link) = &mut self.journal_link
            && may_use_journal
        {
            link.before_write(active.size, buffers);
            return active.write(folder, buffers).inspect_err(|_| link.on_write_failed(active.size));
        }
        active.write(folder, buffers)
    }

    fn begin_link(&mut self, folder: &Folder, file: LinkFile) -> Result<()> {
        self.write_link_file(folder, file)?;
        let mut link = JournalLink::new(file, self.plan_count + 1);
        // A power loss can bring the previous link file back.
        link.has_entries = self.journal_link.as_ref().is_some_and(|previous| previous.has_entries);
        self.journal_link = Some(Box::new(link));
        Ok(())
    }

    fn write_link_file(&self, folder: &Folder, file: LinkFile) -> Result<()> {
        let path = folder.path.join(file.name());
        folder.names_unsynced.set(true);
        if let Some(link) = &self.journal_link {
            match folder.file_system.rename(&folder.path.join(link.file.name()), &path) {
                // An operator may have freed space by removing `*.deleted`.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                renamed => return renamed.at_path(|| path),
            }
        }
        let created = folder.file_system.open(&path, OpenMode::CreateOrOpen);
        folder.check_out_of_files(created).map(drop).at_path(|| path)
    }

    /// Cancels the entries from this position of the segment `base` on, before those bytes are changed. Blocks for a
    /// sync if the journal may have such entries.
    pub(in crate::log) fn limit_journal(
        &mut self,
        folder: &Folder,
        base: Offset,
        position: u32,
    ) -> Result<()> {
        let Some(link) = self.journal_link.as_ref().filter(|link| link.file.base >= base) else {
            return Ok(());
        };
        let limit = if link.file.base == base { position.min(link.file.limit) } else { 0 };
        let file = LinkFile { limit, ..link.file };
        if file != link.file {
            self.write_link_file(folder, file)?;
        }
        let Some(link) = &mut self.journal_link else { return Ok(()) };
        link.file = file;
        if link.has_entries {
            let synced = folder.file_system.sync_directory(&folder.path);
            folder.check_out_of_files(synced).at_path(|| folder.path.clone())?;
            link.has_entries = limit > 0;
        }
        Ok(())
    }

    /// Cancels all entries.
    pub(in crate::log) fn cancel_journal(&mut self, folder: &Folder) -> Result<()> {
        let Some(link) = &self.journal_link else { return Ok(()) };
        self.limit_journal(folder, link.file.base, 0)
    }

    /// Cancels the entries of a segment below `end`, before the cleaner or a repair replaces it. If the link has moved
    /// on, its rename reaches the disk before those of the swap.
    pub(in crate::log) fn cancel_journal_below(&mut self, folder: &Folder, end: Offset) -> Result<()> {
        let Some(link) = self.journal_link.as_ref().filter(|link| link.file.base < end) else {
            return Ok(());
        };
        debug_assert!(!link.has_holds(), "only synced segments are replaced");
        self.cancel_journal(folder)
    }
}

impl Log {
    /// Lets the log use the journal once the next flush plan is done. Must be called right before that plan is made.
    pub fn link_to_journal(&mut self, random: &mut Random) -> Result<()> {
        // Only a flush moves the recovery point past an uncertain offset.
        if self.durability.first_uncertain_offset.is_some() {
            return Ok(());
        }
        let base = self.active_segment_base();
        let link = self.durability.journal_link.as_deref();
        if !link.is_some_and(|link| link.is_open_for(base)) {
            // A log has one link file, and the entries of the previous one may still be needed.
            if link.is_some_and(JournalLink::has_holds) {
                return Ok(());
            }
            let file = LinkFile { base, id: random.next_u64(), limit: LinkFile::NO_LIMIT };
            if !had_resources(self.durability.begin_link(&self.folder, file))? {
                return Ok(());
            }
        }
        if let Some(link) = self.durability.journal_link.as_ref().filter(|link| link.has_entries)
            && !self.folder.file_system.exists(&self.folder.path.join(link.file.name()))
        {
            had_resources(self.durability.write_link_file(&self.folder, link.file))?;
        }
        let size = self.active().size;
        if let Some(link) = self.durability.journal_link.as_mut().filter(|link| !link.has_copy_up_to(size)) {
            link.restart_copy(size, self.end_offset);
        }
        Ok(())
    }

    /// Gives a new log a link file that matches no entry. The journal may have entries of an earlier log of the
    /// partition, and without any link file the replay would conclude that another program has opened this one.
    pub(crate) fn begin_empty_link(&mut self) -> Result<()> {
        self.durability
            .begin_link(&self.folder, LinkFile { base: self.active_segment_base(), id: 0, limit: 0 })
    }

    /// Adds the records that are not durable yet to the journal. `None` if they need a flush plan instead. The log must
    /// have no other entry in a commit that has not ended.
    pub fn add_to_journal(&mut self, journal: &Arc<Journal>) -> Option<JournaledTo> {
        let flushed_offset = self.flushed_offset();
        let active = self.segments.back()?;
        let link = self.durability.journal_link.as_mut()?;
        let continues_durable_records = link.is_open_for(active.base)
            && link.first_plan <= self.durability.flushed_plan
            && link.offset <= flushed_offset
            && link.has_copy_up_to(active.size);
        if !continues_durable_records || self.durability.is_flush_incomplete {
            return None;
        }
        let partition = TopicIdPartition { topic_id: self.topic_id?, partition: self.partition.partition };
        let entry = Entry { link_id: link.file.id, partition, position: link.position, bytes: &link.copy };
        let outcome = journal.add(entry, &mut link.hold)?;
        link.has_entries = true;
        link.restart_copy(active.size, self.end_offset);
        Some(JournaledTo {
            offset: self.end_offset,
            truncation_count: self.durability.truncation_count,
            log: self.durability.id,
            outcome,
        })
    }

    /// True if all records are durable, but some of them only in the journal.
    pub fn is_only_journaled(&self) -> bool {
        self.durability.synced_offset < self.end_offset && self.durability.journaled_offset == self.end_offset
    }

    /// Returns false if the commit has found no space, so that the records need a flush plan.
    pub fn on_committed(&mut self, to: &JournaledTo) -> bool {
        let is_durable = to.outcome.get() == Some(&true);
        if is_durable
            && to.log == self.durability.id
            && to.truncation_count == self.durability.truncation_count
        {
            self.durability.journaled_offset = self.durability.journaled_offset.max(to.offset);
        }
        is_durable
    }

    /// Closes the log, whose directory is then renamed for deletion by `rename`.
    pub(crate) fn close_and_rename<T>(mut self, rename: impl FnOnce() -> Result<T>) -> Result<T> {
        let link = self.durability.journal_link.take();
        drop(self);
        let renamed = rename()?;
        if let Some(link) = link {
            link.release();
        }
        Ok(renamed)
    }
}

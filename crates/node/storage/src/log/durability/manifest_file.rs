//! Keeps the log's manifest true (decision 0045). It learns of additions with the next flush. Before anything is removed,
//! its name gives up the offsets concerned, and the file system persists the changes of one directory in order.

use std::io::ErrorKind;
use std::sync::Arc;

use platform::File;
use types::Offset;

use super::Durability;
use crate::checkpoint::replace_file;
use crate::error::{AtPath, Error, Result, had_resources};
use crate::log::Log;
use crate::manifest::{self, Manifest, Name, Roll, TEMPORARY};
use crate::removal;
use crate::segment::Folder;

const ROLLS_MIN: usize = 64;

#[derive(Debug, Default)]
pub(super) struct ManifestFile {
    /// `None` if there is no file.
    name: Option<Name>,
    /// `None` if the content may not describe the log, or may not be on the disk.
    written: Option<Summary>,
    /// The records below it are known to be synced. After a crash it can be above `Durability::synced_offset`.
    synced_offset: Offset,
    lost_end: Option<Offset>,
    /// The log end offset after the last truncation, and the limit in the name. The limit stays until the next append,
    /// because only then is the checkpointed recovery point known to be lowered too.
    truncation: Option<(Offset, Offset)>,
    /// The base offset of the last segment in the file.
    last_base: Offset,
    /// How many more rolls are appended before the file is written anew. That also drops the deleted segments.
    rolls_left: usize,
}

/// What makes a flush write the manifest when it changes, apart from the name and the epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Summary {
    /// The log start offset, if DeleteRecords has moved it into a segment.
    inner_start: Option<Offset>,
    lost_end: Option<Offset>,
}

impl ManifestFile {
    pub(super) fn exists(&self) -> bool {
        self.name.is_some()
    }

    pub(super) fn set_outdated(&mut self) {
        self.written = None;
    }

    /// A failure only leaves an older offset in the file.
    pub(super) fn note_synced(&mut self, folder: &Folder, offset: Offset) {
        if offset <= self.synced_offset {
            return;
        }
        self.synced_offset = offset;
        if let Some(name) = self.name
            && manifest::write_synced_offset(&*folder.file_system, &folder.path, name, offset).is_err()
        {
            self.set_outdated();
        }
    }

    fn rename(&mut self, folder: &Folder, change: impl FnOnce(Name) -> Name) -> Result<()> {
        let Some(old) = self.name else { return Ok(()) };
        let new = change(old);
        if new == old {
            return Ok(());
        }
        folder.names_unsynced.set(true);
        let path = folder.path.join(old.file_name());
        match folder.file_system.rename(&path, &folder.path.join(new.file_name())) {
            // An operator may have freed space by removing `*.deleted`.
            Err(error) if error.kind() == ErrorKind::NotFound => self.name = None,
            renamed => match had_resources(renamed.at_path(|| path))? {
                true => self.name = Some(new),
                false => self.remove(folder)?,
            },
        }
        Ok(())
    }

    fn remove(&mut self, folder: &Folder) -> Result<()> {
        let Some(name) = self.name else { return Ok(()) };
        folder.names_unsynced.set(true);
        let path = folder.path.join(name.file_name());
        removal::unless_missing(folder.file_system.remove_file(&path), &path)?;
        self.name = None;
        Ok(())
    }

    /// Returns the files to sync. The new content first takes the old name, so that there are never two manifests.
    fn replace(
        &mut self,
        folder: &Folder,
        manifest: &Manifest,
        syncs_first: bool,
    ) -> Result<Vec<Arc<dyn File>>> {
        let name = self.name.unwrap_or(manifest.name);
        let path = folder.path.join(name.file_name());
        let temporary = folder.path.join(TEMPORARY);
        folder.names_unsynced.set(true);
        let files = replace_file(&*folder.file_system, &temporary, &path, &manifest.encode(), syncs_first)?;
        self.name = Some(name);
        self.rename(folder, |_| manifest.name)?;
        Ok(files)
    }
}

impl Durability {
    /// Called when the log is opened, before anything is changed.
    pub(in crate::log) fn on_manifest_found(
        &mut self,
        name: Option<Name>,
        synced_offset: Offset,
        lost_end: Option<Offset>,
    ) {
        self.manifest = ManifestFile { name, synced_offset, lost_end, ..ManifestFile::default() };
    }

    /// The offset below which a bad batch is damage, and no torn write.
    pub(in crate::log) fn known_synced_offset(&self) -> Offset {
        self.manifest.synced_offset.max(self.recovery_point)
    }

    /// Must be called before a segment below `end` is deleted or replaced.
    pub(in crate::log) fn release_segments_below(&mut self, folder: &Folder, end: Offset) -> Result<()> {
        self.manifest.rename(folder, |name| Name { from: name.from.max(end), ..name })
    }

    /// Must be called before the records from `offset` on are truncated. Returns true if they count as synced, so that
    /// the directory must be synced before their file is changed.
    pub(in crate::log) fn release_records_from(&mut self, folder: &Folder, offset: Offset) -> Result<bool> {
        self.manifest.rename(folder, |name| Name { limit: name.limit.min(offset), ..name })?;
        Ok(offset < self.known_synced_offset())
    }

    /// Must be called before all segments are removed.
    pub(in crate::log) fn release_all_records(&mut self, folder: &Folder) -> Result<()> {
        self.manifest.rename(folder, |_| Name { from: Offset(i64::MAX), limit: Offset::ZERO })
    }

    /// Must be called before the epoch checkpoint is written by anything but a flush.
    pub(in crate::log) fn remove_manifest(&mut self, folder: &Folder) -> Result<()> {
        self.manifest.remove(folder)
    }

    /// The last batch ends at `batches_end`, which is below `end` if the log was truncated in a gap.
    pub(super) fn limit_manifest(&mut self, batches_end: Offset, end: Offset) {
        self.manifest.truncation = Some((end, batches_end));
        self.manifest.synced_offset = self.manifest.synced_offset.min(batches_end);
        self.manifest.set_outdated();
    }
}

impl Log {
    /// The offset up to which this log had synced its records, if a start has found it shorter. Such a replica must not
    /// lead while another one may have those records.
    pub fn lost_end(&self) -> Option<Offset> {
        self.durability.manifest.lost_end
    }

    /// Called when the replica is in sync again, or has to lead as it is.
    pub fn take_lost_end(&mut self) -> Option<Offset> {
        self.durability.manifest.lost_end.take()
    }

    /// True if the manifest leaves out segments that are synced: after compaction, or after another program has had the
    /// log. A flush mends that.
    pub fn needs_manifest(&self) -> bool {
        let first_base = self.first_segment_base();
        let is_complete = self.durability.manifest.name.is_some_and(|name| name.from <= first_base);
        !is_complete && self.synced_offset() > first_base
    }

    /// Called at the end of `Log::open`. The log was checkpointed up to `recovery_point`, and must reach `expected_end`.
    pub(in crate::log) fn settle_manifest(
        &mut self,
        recovery_point: Offset,
        expected_end: Offset,
        is_current: bool,
    ) -> Result<()> {
        let end = self.end_offset;
        if end < recovery_point.max(expected_end) {
            self.durability.limit_manifest(end, end);
        } else if is_current {
            self.durability.manifest.written = Some(self.manifest_summary());
            self.durability.manifest.last_base = self.active_segment_base();
        }
        if end >= expected_end {
            return Ok(());
        }
        // The checkpoints are about to be lowered, and after another restart only the manifest knows of the loss.
        let lost_end = &mut self.durability.manifest.lost_end;
        *lost_end = (*lost_end).max(Some(expected_end));
        self.write_manifest(true)?;
        let folder = &self.folder;
        folder.file_system.sync_directory(&folder.path).at_path(|| folder.path.clone())
    }

    pub(super) fn update_manifest(&mut self, have_epochs_changed: bool) -> Result<()> {
        let file = &self.durability.manifest;
        let is_current = !have_epochs_changed
            && file.name == Some(self.manifest_name())
            && file.written == Some(self.manifest_summary());
        if is_current && file.last_base == self.active_segment_base() {
            return Ok(());
        }
        let appended = if is_current { self.append_rolls()? } else { None };
        let files = match appended {
            Some(file) => vec![file],
            None => self.write_manifest(false)?,
        };
        self.durability.unsynced_files.extend(files);
        Ok(())
    }

    fn append_rolls(&mut self) -> Result<Option<Arc<dyn File>>> {
        let ManifestFile { name, last_base, rolls_left, .. } = self.durability.manifest;
        // Retention or the cleaner may have taken the last segment that the file has.
        let found = self.segments.binary_search_by_key(&last_base, |segment| segment.base);
        let (Some(name), Ok(last)) = (name, found) else { return Ok(None) };
        let roll = |index: usize| Roll {
            closed_size: self.segments[index - 1].expected_size(),
            next_base: self.segments[index].base,
        };
        let rolls = Vec::from_iter((last + 1..self.segments.len()).map(roll));
        let Some(rolls_left) = rolls_left.checked_sub(rolls.len()) else { return Ok(None) };
        let file = match manifest::append(&*self.folder.file_system, &self.folder.path, name, &rolls) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            appended => match appended.at_path(|| self.folder.path.join(name.file_name())) {
                Err(Error::OutOfResources { .. }) => return Ok(None),
                appended => appended?,
            },
        };
        self.durability.manifest.last_base = self.active_segment_base();
        self.durability.manifest.rolls_left = rolls_left;
        Ok(Some(file))
    }

    fn write_manifest(&mut self, syncs_first: bool) -> Result<Vec<Arc<dyn File>>> {
        let manifest = Manifest {
            name: self.manifest_name(),
            synced_offset: self.durability.manifest.synced_offset,
            topic_id: self.topic_id,
            start_offset: self.durable_start_offset().unwrap_or(Offset::ZERO),
            lost_end: self.lost_end(),
            epochs: (!self.tiering.lacks_remote_epochs()).then(|| self.epochs.entries().to_vec()),
            segments: self.segments.iter().map(|segment| (segment.base, segment.expected_size())).collect(),
        };
        let summary = self.manifest_summary();
        let last_base = self.active_segment_base();
        let file = &mut self.durability.manifest;
        file.last_base = last_base;

        file.rolls_left = self.segments.len().max(ROLLS_MIN);
        match file.replace(&self.folder, &manifest, syncs_first) {
            // The flush goes on, and would make the old content look true of the records that it syncs.
            Err(Error::OutOfResources { .. }) => file.remove(&self.folder).map(|()| Vec::new()),
            replaced => replaced.inspect(|_| file.written = Some(summary)),
        }
    }

    fn manifest_name(&self) -> Name {
        let truncation = self.durability.manifest.truncation.filter(|(end, _)| *end == self.end_offset);
        Name { from: self.first_segment_base(), limit: truncation.map_or(Name::NO_LIMIT, |(_, limit)| limit) }
    }

    fn manifest_summary(&self) -> Summary {
        let inner_start = self.durable_start_offset().filter(|start| *start > self.first_segment_base());
        Summary { inner_start, lost_end: self.lost_end() }
    }

    /// The log start offset that a checkpoint may state. `None` if it needs none, because the first segment tells it.
    pub fn durable_start_offset(&self) -> Option<Offset> {
        let is_needed = self.is_tiered() || self.start_offset > self.first_segment_base();
        // If a power loss left the log shorter than this offset, recovery would empty the log and forget its producers.
        (is_needed && !self.is_start_unrecorded()).then(|| self.start_offset.min(self.flushed_offset()))
    }
}

//! The offset from which a crash may have lost records in the middle of a log, and the file that keeps it.

use std::io::IoSlice;
use std::ops::Range;
use std::path::Path;

use platform::{FileSystem, OpenMode};
use types::Offset;

use super::Durability;
use crate::error::{AtPath, Result, had_resources};
use crate::log::Log;
use crate::segment::Folder;

/// The file in the partition directory that stores the first uncertain offset, from which a crash may have lost
/// records. Kafka ignores a file of this name.
pub const UNCERTAIN_OFFSET_FILE: &str = "barnabas-unsure-from";

/// Marks a whole log as uncertain. This is needed when its recovery point has been lost, because without the recovery
/// point there is no way to rule out that a gap was caused by a crash. The caller must sync the file.
pub(crate) fn mark_uncertain(file_system: &dyn FileSystem, directory: &Path) -> Result<()> {
    let path = directory.join(UNCERTAIN_OFFSET_FILE);
    let written = file_system.open(&path, OpenMode::CreateOrOpen).and_then(|file| {
        file.set_size(0)?;
        file.write_at(&mut [IoSlice::new(b"0\n")], 0)
    });
    written.at_path(|| path)
}

/// Reads the first uncertain offset that an earlier start of the node has stored. `None` if the recovery point has
/// passed that offset since.
pub(in crate::log) fn read_uncertain_offset(
    folder: &Folder,
    recovery_point: Option<Offset>,
) -> Result<Option<Offset>> {
    let path = folder.path.join(UNCERTAIN_OFFSET_FILE);
    let bytes = folder.file_system.read(&path).at_path(|| path)?;
    let from = std::str::from_utf8(&bytes).ok().and_then(|text| text.trim().parse().ok()).map(Offset);
    Ok(from.filter(|from| recovery_point.is_none_or(|point| point <= *from)))
}

fn write_uncertain_offset(folder: &Folder, from: Offset) -> Result<()> {
    let path = folder.path.join(UNCERTAIN_OFFSET_FILE);
    folder.file_system.write_atomically(&path, format!("{from}\n").as_bytes()).at_path(|| path)
}

impl Durability {
    /// Called by recovery, in the order of the offsets.
    pub(in crate::log) fn on_uncertain_gap(&mut self, from: Offset) {
        self.first_uncertain_offset.get_or_insert(from);
    }

    /// Writes the first uncertain offset to its file, or removes the file if there is no such offset. Must be called
    /// before the first flush. A flush can move the recovery point, and after that the next startup may need the file
    /// to recognize the uncertain records.
    pub(in crate::log) fn update_uncertain_offset_file(&self, folder: &Folder, has_file: bool) -> Result<()> {
        let done = match self.first_uncertain_offset {
            Some(from) => write_uncertain_offset(folder, from),
            // Sync the removal of the file. If a power failure brought it back, the next start would treat the records
            // written from now on as uncertain.
            None if has_file => {
                let path = folder.path.join(UNCERTAIN_OFFSET_FILE);
                let removed = folder.file_system.remove_file(&path);
                removed.and_then(|()| folder.file_system.sync_directory(&folder.path)).at_path(|| path)
            }
            None => return Ok(()),
        };
        had_resources(done).map(drop)
    }

    /// Called when deletion or truncation has left the log with these local offsets.
    pub(in crate::log) fn drop_uncertain_offset_outside(&mut self, offsets: Range<Offset>) {
        self.first_uncertain_offset = self.first_uncertain_offset.filter(|from| offsets.contains(from));
    }
}

impl Log {
    /// The offset from which a crash may have lost records, if there is one. No record is missing below it. The
    /// remaining records above it are kept, because they may be the only copy. A follower truncates its log to this
    /// offset and fetches the later records from its leader again. A leader stops treating the records as uncertain
    /// with its next append, because no other replica has a more complete log.
    ///
    /// The offset is stored in the file `UNCERTAIN_OFFSET_FILE` until the recovery point has passed it.
    pub fn first_uncertain_offset(&self) -> Option<Offset> {
        self.durability.first_uncertain_offset
    }

    /// Copies the first uncertain offset from `original` to this log, which is a copy that is about to replace it. Must
    /// be called before the original is removed. If it fails, this log is unchanged.
    pub fn copy_uncertain_offset(&mut self, original: &Log) -> Result<()> {
        let unsure = original.durability.first_uncertain_offset.filter(|from| *from < self.end_offset);
        if let Some(from) = unsure {
            self.durability.release_records_from(&self.folder, from)?;
            write_uncertain_offset(&self.folder, from)?;
            self.durability.limit_manifest(from, self.end_offset);
            self.durability.recovery_point = self.durability.recovery_point.min(from);
        }
        self.durability.first_uncertain_offset = unsure;
        Ok(())
    }

    /// Called when a leader has appended mirrored batches. Its log is the truth from then on, as after any other append.
    pub fn clear_uncertain_offset(&mut self) {
        self.durability.first_uncertain_offset = None;
    }
}

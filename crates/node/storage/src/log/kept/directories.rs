//! The records that truncations have kept aside: one subdirectory `truncated-TIME` of the log for each truncation, with
//! `.log` files. Apache Kafka refuses unknown directories beside the partitions, but ignores them inside one. There
//! they also go with a deleted topic. This module lists them, and removes them by age, size and free space.

use std::io::ErrorKind;
use std::path::PathBuf;

use types::Offset;

use super::KeptRecords;
use crate::error::{AtPath, Result};
use crate::log::Log;
use crate::names::{LOG, parse_segment_file, segment_file};
use crate::removal::{self, Removal};
use crate::segment::Folder;

/// The rest of the name is the time of the truncation, in milliseconds since the Unix epoch.
pub const KEPT_DIRECTORY_PREFIX: &str = "truncated-";

/// Kept records give way when less than a twentieth of the volume is free, and less than this.
const RESERVE_BYTES_MAX: u64 = 2 << 30;

/// How long a log keeps truncated records, and how many.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeepLimits {
    pub retention_ms: i64,
    pub bytes_max: u64,
}

/// The files that one truncation has kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptFiles {
    /// The file with the lowest offsets. The others are beside it.
    pub first_path: PathBuf,
    pub first_offset: Offset,
    pub count: usize,
    pub bytes: u64,
}

/// What `Log::remove_kept_records` has removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RemovedKept {
    pub bytes: u64,
    /// True if records within the limits had to go, because the disk is nearly full.
    pub for_space: bool,
}

#[derive(Debug)]
pub(super) struct KeptDirectory {
    time_ms: i64,
    /// `None` if the files have not been measured since they last changed.
    bytes: Option<u64>,
    is_unsynced: bool,
}

impl Log {
    /// Removes the kept records that are too old. Then removes files, oldest first, while they exceed the limit or the
    /// disk is nearly full.
    pub fn remove_kept_records(&mut self, limits: KeepLimits, now_ms: i64) -> Result<RemovedKept> {
        self.kept.apply_limits(&self.folder, limits, now_ms)
    }
}

impl KeptRecords {
    /// Finds the directories among the entries of a log's directory.
    pub(in crate::log) fn among(names: &[String]) -> KeptRecords {
        let times = names.iter().filter_map(|name| name.strip_prefix(KEPT_DIRECTORY_PREFIX)?.parse().ok());
        let mut found: Vec<_> =
            times.map(|time_ms| KeptDirectory { time_ms, bytes: None, is_unsynced: false }).collect();
        found.sort_by_key(|directory| directory.time_ms);
        KeptRecords { directories: found, pending_truncation: None }
    }

    pub(in crate::log) fn mark_unsynced(&mut self, time_ms: i64) {
        if let Some(directory) = self.directories.iter_mut().find(|directory| directory.time_ms == time_ms) {
            directory.bytes = None;
            directory.is_unsynced = true;
        }
    }

    fn apply_limits(&mut self, folder: &Folder, limits: KeepLimits, now_ms: i64) -> Result<RemovedKept> {
        self.abandon_idle_truncation(folder, now_ms);
        let mut removed = RemovedKept::default();
        let pending_ms = self.pending_truncation.as_ref().map(|pending| pending.began_ms);
        while let Some(oldest_ms) = self.directories.first().map(|oldest| oldest.time_ms)
            && Some(oldest_ms) != pending_ms
        {
            let total = self.measure(folder)?;
            let oldest_bytes = self.directories.first().and_then(|oldest| oldest.bytes).unwrap_or(0);
            if oldest_bytes == 0 || now_ms.saturating_sub(oldest_ms) >= limits.retention_ms {
                let removal = self.remove(folder, oldest_ms)?;
                removed.bytes += oldest_bytes;
                if removal == Removal::InUse {
                    break;
                }
                continue;
            }
            if total <= limits.bytes_max {
                if has_space_for(folder, 0)? {
                    break;
                }
                removed.for_space = true;
            }
            self.mark_unsynced(oldest_ms);
            if let Some(files) = kept_files(folder, oldest_ms)? {
                let system = &folder.file_system;
                let path = files.first_path;
                removed.bytes += system.file_size(&path).at_path(|| path.clone())?;
                system.remove_file(&path).at_path(|| path)?;
            }
        }
        Ok(removed)
    }

    /// The size of all kept records.
    fn measure(&mut self, folder: &Folder) -> Result<u64> {
        for index in 0..self.directories.len() {
            if self.directories[index].bytes.is_none() {
                let files = kept_files(folder, self.directories[index].time_ms)?;
                self.directories[index].bytes = Some(files.map_or(0, |files| files.bytes));
            }
        }
        Ok(self.directories.iter().filter_map(|directory| directory.bytes).sum())
    }

    /// Returns the time in the name of the new directory. It is later than all others, whatever the clock says.
    pub(in crate::log) fn create(&mut self, folder: &Folder, now_ms: i64) -> Result<i64> {
        let time_ms =
            self.directories.last().map_or(now_ms, |last| now_ms.max(last.time_ms.saturating_add(1)));
        let path = kept_directory(folder, time_ms);
        folder.file_system.create_directory_all(&path).at_path(|| path)?;
        folder.names_unsynced.set(true);
        self.directories.push(KeptDirectory { time_ms, bytes: None, is_unsynced: false });
        Ok(time_ms)
    }

    pub(super) fn remove(&mut self, folder: &Folder, time_ms: i64) -> Result<Removal> {
        let path = kept_directory(folder, time_ms);
        let removal = removal::remove_directory_at_once(&*folder.file_system, &path)?;
        if removal == Removal::InUse {
            self.mark_unsynced(time_ms);
        } else {
            self.directories.retain(|directory| directory.time_ms != time_ms);
        }
        Ok(removal)
    }

    /// The directories that the next flush must sync.
    pub(in crate::log) fn take_unsynced(&mut self, folder: &Folder) -> Vec<PathBuf> {
        let mut times = Vec::new();
        for directory in &mut self.directories {
            if std::mem::take(&mut directory.is_unsynced) {
                times.push(directory.time_ms);
            }
        }
        times.into_iter().map(|time_ms| kept_directory(folder, time_ms)).collect()
    }
}

/// `None` if the directory has no files, or if an operator has taken it away.
pub(super) fn kept_files(folder: &Folder, time_ms: i64) -> Result<Option<KeptFiles>> {
    let directory = kept_directory(folder, time_ms);
    let entries = match folder.file_system.read_directory(&directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        listed => listed.at_path(|| directory.clone())?,
    };
    let mut files: Option<KeptFiles> = None;
    for base in entries.iter().filter_map(|entry| parse_segment_file(&entry.name, LOG)) {
        let path = directory.join(segment_file(base, LOG));
        let size = folder.file_system.file_size(&path).at_path(|| path.clone())?;
        let files =
            files.get_or_insert(KeptFiles { first_path: path, first_offset: base, count: 0, bytes: 0 });
        files.count += 1;
        files.bytes += size;
    }
    Ok(files)
}

/// Whether the volume keeps its reserve if `bytes` are added.
pub(in crate::log) fn has_space_for(folder: &Folder, bytes: u64) -> Result<bool> {
    let path = &folder.path;
    let (total, usable) = folder.file_system.space(path).at_path(|| path.clone())?;
    Ok(usable.saturating_sub(bytes) > (total / 20).min(RESERVE_BYTES_MAX))
}

pub(in crate::log) fn kept_directory(folder: &Folder, time_ms: i64) -> PathBuf {
    folder.path.join(format!("{KEPT_DIRECTORY_PREFIX}{time_ms}"))
}

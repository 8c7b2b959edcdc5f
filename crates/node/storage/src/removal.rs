//! Removes the files of deleted segments and partitions. Another thread frees their space. While that thread is behind,
//! the removal is postponed, because a caller that freed the space itself would serve no requests meanwhile.

use std::io::{self, ErrorKind};
use std::path::Path;

use platform::FileSystem;

use crate::error::{AtPath, Result};

/// After this long, the caller frees the space itself. Otherwise a thread that cannot keep up would let the disk fill.
const POSTPONED_MS_MAX: i64 = 60_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Removal {
    Done,
    /// The caller must try again.
    Postponed,
    /// Done, but the caller had to wait until the space was free.
    Blocked,
    /// The directory stays, because NFS and FUSE keep a deleted file in it until that is closed. The caller must try
    /// again later.
    InUse,
}

/// `overdue_ms` is the time since the removal became due.
pub(crate) fn remove_file(file_system: &dyn FileSystem, path: &Path, overdue_ms: i64) -> Result<Removal> {
    finish(path, file_system.discard_file(path), overdue_ms, || file_system.remove_file(path))
}

pub(crate) fn remove_directory(
    file_system: &dyn FileSystem,
    path: &Path,
    overdue_ms: i64,
) -> Result<Removal> {
    finish(path, file_system.discard_directory(path), overdue_ms, || remove_each(file_system, path))
}

/// Frees only the files that the thread refuses. It keeps room for large files, which would block the caller longest.
fn remove_each(file_system: &dyn FileSystem, directory: &Path) -> io::Result<()> {
    for entry in file_system.read_directory(directory)?.iter().filter(|entry| !entry.is_directory) {
        remove_at_once(file_system, &directory.join(&entry.name))?;
    }
    file_system.remove_directory_all(directory)
}

/// For a removal that cannot be postponed.
pub(crate) fn remove_at_once(file_system: &dyn FileSystem, path: &Path) -> io::Result<()> {
    match file_system.discard_file(path) {
        Err(error) if error.kind() == ErrorKind::WouldBlock => file_system.remove_file(path),
        discarded => discarded,
    }
}

fn finish(
    path: &Path,
    discarded: io::Result<()>,
    overdue_ms: i64,
    remove: impl FnOnce() -> io::Result<()>,
) -> Result<Removal> {
    if !discarded.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
        return outcome(discarded, path, Removal::Done);
    }
    if overdue_ms < POSTPONED_MS_MAX {
        return Ok(Removal::Postponed);
    }
    outcome(remove(), path, Removal::Blocked)
}

/// As `remove_directory`, but waits until the space is free.
pub(crate) fn remove_directory_at_once(file_system: &dyn FileSystem, path: &Path) -> Result<Removal> {
    outcome(file_system.remove_directory_all(path), path, Removal::Done)
}

fn outcome(removed: io::Result<()>, path: &Path, success: Removal) -> Result<Removal> {
    match removed {
        Err(error) if matches!(error.kind(), ErrorKind::DirectoryNotEmpty | ErrorKind::ResourceBusy) => {
            Ok(Removal::InUse)
        }
        removed => unless_missing(removed, path).map(|()| success),
    }
}

pub(crate) fn unless_missing(removed: io::Result<()>, path: &Path) -> Result<()> {
    match removed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.at_path(|| path.to_owned()),
    }
}

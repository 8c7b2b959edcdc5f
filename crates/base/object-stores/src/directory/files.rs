//! Objects as files. A new file is written and synced under a hidden name in the root, and then gets its name.
//!
//! The root is never created: if it is missing, a volume is probably not mounted, and data would go to the wrong disk.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use http_client::streaming::Progress;
use platform::{belongs_to_file_system, sync_directory};

use super::pieces::{PIECE_BYTES, PieceWriter};
use super::unique_name;
use crate::error::refuse;
use crate::{Content, Error, Object, Result};

const PARTIAL_PREFIX: &str = ".barnabas-partial-";
/// A partial file that was not written for this long belongs to a process that has died.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);
const NAMING_ATTEMPTS_MAX: u32 = 100;

pub enum Condition {
    None,
    Absent,
    Equal(Bytes),
}

pub struct Files<'a> {
    pub root: &'a Path,
    pub progress: Progress,
    pub is_cancelled: &'a dyn Fn() -> bool,
}

/// Removes its hidden name when it is dropped.
struct Partial {
    path: PathBuf,
    file: File,
}

impl Drop for Partial {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

impl Files<'_> {
    pub fn put(&self, key: &str, content: &Content, condition: Condition) -> Result<()> {
        let partial = self.create_partial()?;
        let mut writer = PieceWriter::new(&partial.file, content.size());
        for position in (0..content.size()).step_by(PIECE_BYTES) {
            self.stop_if_cancelled()?;
            content.read(writer.piece(position), position)?;
            writer.write(position).map_err(|error| self.explain("write", key, error))?;
            self.progress.advance();
        }
        self.publish(&partial, key, condition)
    }

    pub fn copy(&self, from: &str, to: &str) -> Result<()> {
        let mut source = self.open(from)?;
        let mut partial = self.create_partial()?;
        io::copy(&mut source, &mut partial.file).map_err(|error| self.explain("write", to, error))?;
        self.publish(&partial, to, Condition::None)
    }

    pub fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Bytes> {
        let mut file = self.open(key)?;
        let range = range.unwrap_or(0..u64::MAX);
        let read = || {
            let size = file.metadata()?.len().min(range.end).saturating_sub(range.start);
            let mut bytes = Vec::with_capacity(size as usize);
            file.seek(SeekFrom::Start(range.start))?;
            file.take(size).read_to_end(&mut bytes)?;
            Ok(Bytes::from(bytes))
        };
        read().map_err(|error| self.explain("read", key, error))
    }

    pub fn delete(&self, keys: &[String]) -> Result<()> {
        self.require_root()?;
        let mut parents = std::collections::BTreeSet::new();
        for key in keys {
            self.stop_if_cancelled()?;
            unless_missing(fs::remove_file(self.root.join(key)))
                .map_err(|error| self.explain("delete", key, error))?;
            parents.extend(Path::new(key).ancestors().skip(1));
        }
        // Children come first. Only an empty directory can be removed.
        for parent in parents.into_iter().rev() {
            let path = self.root.join(parent);
            if parent.as_os_str().is_empty() || fs::remove_dir(&path).is_err() {
                unless_missing(sync_directory(&path)).map_err(|error| self.explain("sync", parent, error))?;
            }
        }
        Ok(())
    }

    /// The objects and the directories in `parent`.
    pub fn list(&self, parent: &str) -> Result<(Vec<Object>, Vec<String>)> {
        self.require_root()?;
        let mut objects = Vec::new();
        let mut children = Vec::new();
        let mut read = || {
            for entry in fs::read_dir(self.root.join(parent))? {
                let entry = entry?;
                let name = entry.file_name().to_string_lossy().into_owned();
                if name.starts_with(PARTIAL_PREFIX) || belongs_to_file_system(&name) {
                    continue;
                }
                let Some(metadata) = unless_missing(entry.metadata())? else { continue };
                let key = if parent.is_empty() { name } else { format!("{parent}/{name}") };
                if metadata.is_dir() {
                    children.push(key);
                } else {
                    objects.push(Object { key, size: metadata.len(), modified: metadata.modified()? });
                }
            }
            Ok(())
        };
        unless_missing(read()).map_err(|error| self.explain("list", parent, error))?;
        Ok((objects, children))
    }

    pub fn remove_abandoned(&self) -> Result<()> {
        for entry in fs::read_dir(self.root).map_err(|error| self.explain("list", "", error))?.flatten() {
            let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
            if entry.file_name().to_string_lossy().starts_with(PARTIAL_PREFIX)
                && age() > Some(ABANDONED_AFTER)
            {
                // Another node may remove it first.
                let _ = fs::remove_file(entry.path());
            }
        }
        Ok(())
    }

    fn open(&self, key: &str) -> Result<File> {
        match unless_missing(File::open(self.root.join(key))) {
            Ok(Some(file)) => Ok(file),
            Ok(None) => self.require_root().and(Err(Error::NotFound)),
            Err(error) => Err(self.explain("read", key, error)),
        }
    }

    fn create_partial(&self) -> Result<Partial> {
        self.require_root()?;
        let path = self.root.join(format!("{PARTIAL_PREFIX}{}", unique_name()));
        let file = File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .mode(platform::FILE_MODE)
            .open(&path)
            .map_err(|error| self.explain("write to", "", error))?;
        Ok(Partial { path, file })
    }

    fn publish(&self, partial: &Partial, key: &str, condition: Condition) -> Result<()> {
        let failed = |error| self.explain("write", key, error);
        partial.file.sync_all().map_err(failed)?;
        let _lock = match &condition {
            Condition::Equal(old) => {
                Some(lock_if_equal(&self.root.join(key), old).map_err(failed)?.ok_or(Error::Conflict)?)
            }
            _ => None,
        };
        self.stop_if_cancelled()?;
        let may_replace = !matches!(condition, Condition::Absent);
        let mut attempts = 0;
        while let Err(error) = self.name(partial, key, may_replace) {
            attempts += 1;
            match error.kind() {
                // A deletion has removed the empty parent in between.
                ErrorKind::NotFound if attempts < NAMING_ATTEMPTS_MAX => {}
                ErrorKind::AlreadyExists if !may_replace => return Err(Error::Conflict),
                _ => return Err(failed(error)),
            }
        }
        // All of them, because another call may have created one and not yet synced it.
        for parent in Path::new(key).ancestors().skip(1) {
            unless_missing(sync_directory(&self.root.join(parent))).map_err(failed)?;
        }
        Ok(())
    }

    fn name(&self, partial: &Partial, key: &str, may_replace: bool) -> io::Result<()> {
        for (end, _) in key.match_indices('/') {
            match fs::DirBuilder::new().mode(platform::DIRECTORY_MODE).create(self.root.join(&key[..end])) {
                Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
        }
        let target = self.root.join(key);
        if may_replace { fs::rename(&partial.path, target) } else { fs::hard_link(&partial.path, target) }
    }

    fn require_root(&self) -> Result<()> {
        let metadata =
            unless_missing(fs::metadata(self.root)).map_err(|error| self.explain("read", "", error))?;
        if !metadata.is_some_and(|metadata| metadata.is_dir()) {
            refuse!("the directory {} does not exist. Create it, or mount its volume.", self.root.display());
        }
        Ok(())
    }

    fn stop_if_cancelled(&self) -> Result<()> {
        if (self.is_cancelled)() { Err(Error::Failed("the call was cancelled".to_owned())) } else { Ok(()) }
    }

    fn explain(&self, verb: &str, key: impl AsRef<Path>, error: io::Error) -> Error {
        let text = format!("cannot {verb} {}: {error}", self.root.join(key).display());
        match error.kind() {
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => {
                Error::Refused(format!("{text}. Let this process's user read and write the directory."))
            }
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
                Error::Failed(format!("{text}. Enlarge the volume, or shorten the retention."))
            }
            _ => Error::Failed(text),
        }
    }
}

/// Locks the file if it has this content. Conditional writers replace a file only while they hold its lock.
fn lock_if_equal(path: &Path, expected: &[u8]) -> io::Result<Option<File>> {
    // NFS grants an exclusive lock only on a file that is open for writing.
    let Some(mut file) = unless_missing(File::options().read(true).write(true).open(path))? else {
        return Ok(None);
    };
    file.lock()?;
    // The previous holder may have replaced the file.
    let current = unless_missing(File::open(path).and_then(|current| current.metadata()))?;
    if current.map(|metadata| metadata.ino()) != Some(file.metadata()?.ino()) {
        return Ok(None);
    }
    let mut content = Vec::new();
    file.read_to_end(&mut content)?;
    Ok((content == expected).then_some(file))
}

fn unless_missing<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        other => other.map(Some),
    }
}

//! A folder as the store. A file is written beside its partition's marker, synced, and renamed into place. A lock on a
//! file makes the comparison and the replacement of a marker one step.

use std::fs::{self, File, Metadata, TryLockError};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Component, Path, PathBuf};
use std::time::UNIX_EPOCH;

use connect_api::{Error, Result};
use url::Url;

use super::{Finished, Staged, Store, Stored};

pub struct Folder {
    root: PathBuf,
}

impl Folder {
    /// `key` is the setting that has the URL.
    pub fn new(key: &str, url: &str) -> Result<Folder> {
        let url = Url::parse(url).ok().filter(|url| url.scheme() == "file");
        let url = url.filter(|url| url.query().is_none() && url.fragment().is_none());
        let root = url.and_then(|url| url.to_file_path().ok());
        root.map(|root| Folder { root }).ok_or_else(|| {
            Error::config(format_args!("{key} must name a directory, as file:///var/lib/archive does"))
        })
    }

    /// Names also come from markers, which other programs can change.
    fn path(&self, name: &str) -> io::Result<PathBuf> {
        if !Path::new(name).components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(io::Error::new(ErrorKind::InvalidInput, "the name leads out of the directory"));
        }
        Ok(self.root.join(name))
    }

    fn explain<T>(&self, name: &str, work: impl FnOnce() -> io::Result<T>) -> Result<T> {
        work().map_err(|error| {
            let message = format!("Cannot write {name} in the directory {}: {error}", self.root.display());
            match error.kind() {
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::WouldBlock => {
                    Error::retriable(message)
                }
                _ => Error::failed(message),
            }
        })
    }
}

fn staging(marker: &str) -> String {
    format!("{marker}.staged")
}

fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

/// Makes a folder and its parents, so that they survive a loss of power.
fn make(folder: &Path) -> io::Result<()> {
    if folder.is_dir() || folder.parent().is_none() {
        return Ok(());
    }
    make(parent(folder))?;
    match fs::create_dir(folder) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
        _ => platform::sync_directory(parent(folder)),
    }
}

fn unless_missing<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// The time of the last write, which a rename keeps.
fn token(file: &Metadata) -> Option<String> {
    Some(file.modified().ok()?.duration_since(UNIX_EPOCH).ok()?.as_nanos().to_string())
}

fn write_synced(path: &Path, fill: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<u64> {
    let file = File::create(path)?;
    let mut out = BufWriter::new(&file);
    let written = fill(&mut out).and_then(|()| out.flush()).and_then(|()| file.sync_all());
    written.inspect_err(|_| drop(fs::remove_file(path)))?;
    Ok(file.metadata()?.len())
}

fn replace_if_equal(
    path: &Path,
    temporary: &Path,
    expected: Option<&Stored>,
    bytes: &[u8],
) -> io::Result<bool> {
    if unless_missing(fs::read(path))?.as_ref() != expected.map(|stored| &stored.bytes) {
        return Ok(false);
    }
    write_synced(temporary, |out| out.write_all(bytes))?;
    fs::rename(temporary, path)?;
    platform::sync_directory(parent(path)).map(|()| true)
}

impl Store for Folder {
    fn read(&self, marker: &str) -> Result<Option<Stored>> {
        let bytes = self.explain(marker, || unless_missing(fs::read(self.path(marker)?)))?;
        Ok(bytes.map(|bytes| Stored { bytes, etag: String::new() }))
    }

    fn replace(&self, marker: &str, expected: Option<&Stored>, bytes: &[u8]) -> Result<bool> {
        self.explain(marker, || {
            let (path, new) = (self.path(marker)?, self.path(&format!("{marker}.new"))?);
            make(parent(&path))?;
            let lock = File::create(self.path(&format!("{marker}.lock"))?)?;
            lock.try_lock().map_err(|error| match error {
                TryLockError::WouldBlock => {
                    io::Error::new(ErrorKind::WouldBlock, "another task has locked it")
                }
                TryLockError::Error(error) => error,
            })?;
            let replaced = replace_if_equal(&path, &new, expected, bytes);
            // Closing is not enough: a child process that is just starting has a copy of the descriptor.
            let _ = lock.unlock();
            replaced
        })
    }

    fn stage(&self, marker: &str, file: &Finished) -> Result<Staged> {
        self.explain(&file.name, || {
            let id = format!("{}/{:032x}", staging(marker), u128::from_le_bytes(crate::format::random()?));
            let path = self.path(&id)?;
            make(parent(&path))?;
            let bytes = write_synced(&path, |out| file.body.write_to(out))?;
            platform::sync_directory(parent(&path))?;
            Ok(Staged {
                name: file.name.clone(),
                id,
                parts: Vec::new(),
                bytes,
                token: token(&path.metadata()?),
            })
        })
    }

    fn publish(&self, file: &Staged) -> Result<bool> {
        self.explain(&file.name, || {
            let path = self.path(&file.name)?;
            make(parent(&path))?;
            let is_same = |found: Metadata| {
                found.len() == file.bytes && (file.token.is_none() || token(&found) == file.token)
            };
            let is_there = unless_missing(fs::rename(self.path(&file.id)?, &path))?.is_some()
                || unless_missing(path.metadata())?.is_some_and(is_same);
            platform::sync_directory(parent(&path)).map(|()| is_there)
        })
    }

    fn has(&self, name: &str) -> Result<bool> {
        self.explain(name, || self.path(name)?.try_exists())
    }

    fn discard(&self, file: &Staged) {
        drop(self.path(&file.id).and_then(fs::remove_file));
    }

    fn leftovers(&self, marker: &str) -> Vec<Staged> {
        let folder = staging(marker);
        let entries = self.path(&folder).and_then(fs::read_dir).into_iter().flatten().flatten();
        entries
            .map(|entry| Staged {
                id: format!("{folder}/{}", entry.file_name().display()),
                ..Staged::default()
            })
            .collect()
    }

    fn segment_bytes_max(&self) -> usize {
        255
    }
}

//! The file system interface used by the core: positioned reads and writes, and the few metadata operations that a log
//! needs. A crash may lose anything that has not been synced. Creating or renaming a file is only durable after
//! `sync_directory`.

use std::fmt::Debug;
use std::io::{self, ErrorKind, IoSlice};
use std::path::Path;
use std::sync::Arc;

/// How `FileSystem::open` treats existing and missing files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// The file must exist. It can only be read.
    Read,
    /// Like `Read`, but reads come from the disk and leave the page cache alone, where the file system allows that.
    Uncached,
    /// The file must exist.
    ReadWrite,
    /// The file is created if it does not exist.
    CreateOrOpen,
    /// The file must not exist.
    CreateNew,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirEntry {
    pub name: String,
    pub is_directory: bool,
}

/// An exclusive lock on a file. It is released when the value is dropped.
pub trait Lock: Send + Sync + Debug {}

/// Syncs every file and directory under `path`, one at a time. Files that match `is_excluded` are not opened.
pub(crate) fn sync_below<F: FileSystem + ?Sized>(
    system: &F,
    path: &Path,
    is_excluded: &dyn Fn(&Path) -> bool,
) -> io::Result<()> {
    for entry in system.read_directory(path)? {
        let inner = path.join(&entry.name);
        if is_excluded(&inner) {
            continue;
        }
        let synced = match entry.is_directory {
            true => sync_below(system, &inner, is_excluded),
            false => system.open(&inner, OpenMode::Read).and_then(|file| file.sync()),
        };
        skip_foreign(synced)?;
    }
    system.sync_directory(path)
}

/// Ignores the failed sync of an entry that was removed after its directory was listed, or belongs to another user.
pub(crate) fn skip_foreign(synced: io::Result<()>) -> io::Result<()> {
    match synced {
        Err(error) if [ErrorKind::NotFound, ErrorKind::PermissionDenied].contains(&error.kind()) => Ok(()),
        synced => synced,
    }
}

pub trait FileSystem: Send + Sync + Debug {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>>;
    /// The entries, sorted by name, without those that [belong to the file system](crate::belongs_to_file_system).
    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirEntry>>;
    fn create_directory_all(&self, path: &Path) -> io::Result<()>;
    /// False only if the path is known to be missing. After any other error, the next call on the path reports it.
    fn exists(&self, path: &Path) -> bool;
    /// The size in bytes.
    fn file_size(&self, path: &Path) -> io::Result<u64>;
    /// The file's modification time, in milliseconds since the Unix epoch.
    fn modified_ms(&self, path: &Path) -> io::Result<i64>;
    /// Does nothing if the file system does not let this user set the time.
    fn set_modified_ms(&self, path: &Path, wall_ms: i64) -> io::Result<()>;
    /// Renames `from` atomically, replacing any existing file at `to`.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// On NFS and FUSE, fails with `DirectoryNotEmpty` or `ResourceBusy` while one of the files is open.
    fn remove_directory_all(&self, path: &Path) -> io::Result<()>;
    /// As `remove_file`, but may return before the space is free, which takes long for a large file. Fails with
    /// `WouldBlock`, and removes nothing, while too many earlier files have not been freed.
    fn discard_file(&self, path: &Path) -> io::Result<()>;
    /// As `remove_directory_all`, but uses `discard_file`. After `WouldBlock`, some of the files may be gone.
    fn discard_directory(&self, path: &Path) -> io::Result<()>;
    /// Makes the creation, renaming and removal of entries in this directory durable.
    fn sync_directory(&self, path: &Path) -> io::Result<()>;
    /// As `sync_directory`, but succeeds if `path` no longer exists, because the directory was renamed or removed.
    fn sync_directory_if_exists(&self, path: &Path) -> io::Result<()> {
        match self.sync_directory(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }
    /// Whether one call syncs the volume that holds the path, and reports the writes that have failed.
    fn can_sync_volume(&self, _path: &Path) -> bool {
        false
    }
    /// Makes all files and directory entries under this directory durable. Falls back to syncing them one at a time
    /// unless `can_sync_volume`. The call may also have to wait for unrelated data on the same volume.
    fn sync_everything(&self, path: &Path) -> io::Result<()> {
        sync_below(self, path, &|_| false)
    }
    /// Locks the file at `path` exclusively for this process. Fails with `WouldBlock` if it is already locked.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Lock>>;
    /// Total and usable bytes of the volume that holds the path. Both are `u64::MAX` if it does not tell its size.
    fn space(&self, path: &Path) -> io::Result<(u64, u64)>;

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.open(path, OpenMode::Read)?;
        let mut bytes = vec![0; file.size()? as usize];
        let mut filled = 0;
        while filled < bytes.len() {
            match file.read_at(&mut bytes[filled..], filled as u64)? {
                0 => break,
                n => filled += n,
            }
        }
        bytes.truncate(filled);
        Ok(bytes)
    }

    /// Replaces a file atomically, so that after a crash it has either the complete old content or the complete new
    /// content. It writes and syncs a temporary file, renames it, and then syncs the directory.
    fn write_atomically(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let mut temporary = path.as_os_str().to_owned();
        temporary.push(".tmp");
        let temporary = Path::new(&temporary);
        let file = self.open(temporary, OpenMode::CreateOrOpen)?;
        file.set_size(0)?;
        file.write_at(&mut [IoSlice::new(bytes)], 0)?;
        file.sync()?;
        self.rename(temporary, path)?;
        match path.parent() {
            Some(parent) => self.sync_directory(parent),
            None => Ok(()),
        }
    }
}

/// A shared handle to an open file. A reader can keep using it after the file has been unlinked.
pub trait File: Send + Sync + Debug {
    /// Returns the number of bytes read, which is smaller than the buffer only at the end of the file.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;
    /// Writes all buffers in order (`pwritev`). If the call fails, any part of the data may have been written. The call
    /// may modify the slices in `buffers`.
    fn write_at(&self, buffers: &mut [IoSlice<'_>], position: u64) -> io::Result<()>;
    fn size(&self) -> io::Result<u64>;
    fn set_size(&self, size: u64) -> io::Result<()>;
    /// Extends the file to at least this size and reserves its disk blocks.
    fn allocate(&self, size: u64) -> io::Result<()> {
        write_zeros(self, size)
    }
    /// Makes the file's content and size durable. An error means that the log directory has failed, so a failed sync is
    /// never retried. Later syncs of this handle fail too, because the kernel tells only one of the threads that sync.
    fn sync(&self) -> io::Result<()>;
    /// The descriptor for `sendfile`; `None` for files in memory.
    fn raw_fd(&self) -> Option<std::os::fd::RawFd>;
}

/// Implements `File::allocate` for file systems that cannot reserve blocks: writes zeros up to `size`.
pub(crate) fn write_zeros(file: &(impl File + ?Sized), size: u64) -> io::Result<()> {
    let zeros = [0; 16 << 10];
    let mut end = file.size()?;
    while end < size {
        let part = zeros.get(..usize::try_from(size - end).unwrap_or(usize::MAX)).unwrap_or(&zeros);
        file.write_at(&mut [IoSlice::new(part)], end)?;
        end += part.len() as u64;
    }
    Ok(())
}

/// A range of a file that is sent in a response without first being read into memory. It keeps the file open.
#[derive(Clone, Debug)]
pub struct FileSlice {
    pub file: Arc<dyn File>,
    pub position: u64,
    pub size: u64,
}

impl FileSlice {
    /// Reads the whole range. Fails with `UnexpectedEof` if the file is shorter.
    pub fn read(&self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; self.size as usize];
        let read = self.file.read_at(&mut bytes, self.position)?;
        if read < bytes.len() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(bytes)
    }
}

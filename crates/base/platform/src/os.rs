//! The real file system, accessed through rustix: positioned reads, vectored writes, fdatasync, statvfs and locks. It
//! falls back to other system calls where an old kernel or an unusual file system lacks support.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind, IoSlice};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::fs::FlockOperation;
use rustix::io::Errno;

use crate::file_system::{skip_foreign, sync_below, write_zeros};
use crate::{DirEntry, File, FileSystem, KernelVersion, Lock, OpenMode, belongs_to_file_system, discard};

/// Other users of the machine get no access to data. The group keeps what the umask gives it, as sidecars need.
pub const DIRECTORY_MODE: u32 = 0o770;
pub const FILE_MODE: u32 = 0o660;

/// Largest number of slices that the kernel accepts in one vectored call.
const SLICES_MAX: usize = 1024;

/// The magic numbers of ext4, XFS, Btrfs and F2FS, on which `syncfs` is known to work. It does nothing on FUSE and 9p,
/// and overlayfs does not pass on the write errors of the file system below it.
const SYNCFS_FILE_SYSTEMS: [u32; 4] = [0xef53, 0x5846_5342, 0x9123_683e, 0xf2f5_2010];

#[derive(Clone, Copy, Debug, Default)]
pub struct OsFileSystem;

#[derive(Debug)]
pub(crate) struct OsFile {
    file: fs::File,
    /// Locked during a sync.
    failed_sync: Mutex<Option<Errno>>,
}

impl OsFile {
    pub(crate) fn new(file: fs::File) -> OsFile {
        OsFile { file, failed_sync: Mutex::new(None) }
    }
}

/// A POSIX record lock. Java uses the same kind of lock, so Kafka and this program exclude each other. The file gets
/// no `flock` in addition, because the two kinds of lock conflict on NFS. A record lock belongs to the whole process, and is
/// released as soon as the process closes any descriptor for the file. `locked_files` therefore rejects a second lock
/// attempt from this process before the file is even opened.
#[derive(Debug)]
struct OsLock {
    file: Option<fs::File>,
    /// systemd's cleaner of temporary files spares a directory that has a `flock`.
    _directory: Option<fs::File>,
    id: FileId,
}

/// Device and inode.
type FileId = (u64, u64);

impl Lock for OsLock {}

impl Drop for OsLock {
    fn drop(&mut self) {
        let mut locked = locked_files();
        self.file = None;
        locked.remove(&self.id);
    }
}

fn locked_files() -> MutexGuard<'static, BTreeSet<FileId>> {
    static LOCKED: Mutex<BTreeSet<FileId>> = Mutex::new(BTreeSet::new());
    LOCKED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// True if this process has locked the file. Such a file must not be opened, because closing it would release the lock.
fn is_locked(path: &Path) -> bool {
    contains_file(&locked_files(), path)
}

fn contains_file(locked: &BTreeSet<FileId>, path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|metadata| locked.contains(&id_of(&metadata)))
}

fn id_of(metadata: &fs::Metadata) -> FileId {
    (metadata.dev(), metadata.ino())
}

/// False if the type of the file system is unknown.
pub(crate) fn is_on_one_of(magic_numbers: &[u32], path: &Path) -> bool {
    rustix::fs::statfs(path).is_ok_and(|volume| magic_numbers.contains(&(volume.f_type as u32)))
}

fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

impl FileSystem for OsFileSystem {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut options = fs::OpenOptions::new();
        options.read(true).mode(FILE_MODE);
        match mode {
            OpenMode::Read => &mut options,
            OpenMode::Uncached => return crate::uncached::open(path),
            OpenMode::ReadWrite => options.write(true),
            OpenMode::CreateOrOpen => options.write(true).create(true),
            OpenMode::CreateNew => options.write(true).create_new(true),
        };
        Ok(Arc::new(OsFile::new(options.open(path)?)))
    }

    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            // Skip entries whose names are not valid UTF-8, because this program never uses such names.
            let Ok(name) = entry.file_name().into_string() else { continue };
            if belongs_to_file_system(&name) {
                continue;
            }
            // Most file systems return an entry's type along with its name. Only read the metadata if the type is
            // unknown or is a symbolic link, because doing so for 100,000 entries would be slow.
            let is_directory = match entry.file_type() {
                Ok(kind) if !kind.is_symlink() => kind.is_dir(),
                _ => match fs::metadata(entry.path()) {
                    Ok(metadata) => metadata.is_dir(),
                    // It may be a partition's directory. The caller gets the error when it reads that.
                    Err(error) => !is_missing(&error),
                },
            };
            entries.push(DirEntry { name, is_directory });
        }
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }

    fn create_directory_all(&self, path: &Path) -> io::Result<()> {
        fs::DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(path)
    }

    fn exists(&self, path: &Path) -> bool {
        !fs::metadata(path).is_err_and(|error| is_missing(&error))
    }

    fn file_size(&self, path: &Path) -> io::Result<u64> {
        Ok(fs::metadata(path)?.len())
    }

    fn modified_ms(&self, path: &Path) -> io::Result<i64> {
        let modified = fs::metadata(path)?.modified()?;
        Ok(match modified.duration_since(UNIX_EPOCH) {
            Ok(after) => i64::try_from(after.as_millis()).unwrap_or(i64::MAX),
            Err(before) => -i64::try_from(before.duration().as_millis()).unwrap_or(i64::MAX),
        })
    }

    fn set_modified_ms(&self, path: &Path, wall_ms: i64) -> io::Result<()> {
        let distance = Duration::from_millis(wall_ms.unsigned_abs());
        let time: Option<SystemTime> =
            if wall_ms >= 0 { UNIX_EPOCH.checked_add(distance) } else { UNIX_EPOCH.checked_sub(distance) };
        let time = time.ok_or(ErrorKind::InvalidInput)?;
        ignore_refused_time(fs::OpenOptions::new().write(true).open(path)?.set_modified(time))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_directory_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn discard_file(&self, path: &Path) -> io::Result<()> {
        discard::file(path)
    }

    fn discard_directory(&self, path: &Path) -> io::Result<()> {
        discard::directory(path)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        crate::sync_directory(path)
    }

    fn can_sync_volume(&self, path: &Path) -> bool {
        KernelVersion::running().syncfs_reports_errors() && is_on_one_of(&SYNCFS_FILE_SYSTEMS, path)
    }

    fn sync_everything(&self, path: &Path) -> io::Result<()> {
        let directory = fs::File::open(path)?;
        let synced = sync_volume(self.can_sync_volume(path), || rustix::fs::syncfs(&directory));
        let Some(synced) = synced else { return sync_below(self, path, &is_locked) };
        synced?;
        // A partition's directory can be a link to another volume, or a mount point.
        let own_device = directory.metadata()?.dev();
        for entry in self.read_directory(path)?.iter().filter(|entry| entry.is_directory) {
            let inner = path.join(&entry.name);
            let synced = match fs::metadata(&inner) {
                Ok(metadata) if metadata.dev() != own_device => sync_below(self, &inner, &is_locked),
                other => other.map(drop),
            };
            skip_foreign(synced)?;
        }
        Ok(())
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Lock>> {
        let mut locked = locked_files();
        if contains_file(&locked, path) {
            return Err(ErrorKind::WouldBlock.into());
        }
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(FILE_MODE)
            .open(path)?;
        rustix::fs::fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).map_err(lock_error)?;
        let id = id_of(&file.metadata()?);
        locked.insert(id);
        let directory = path.parent().and_then(|parent| fs::File::open(parent).ok());
        let directory =
            directory.filter(|open| rustix::fs::flock(open, FlockOperation::NonBlockingLockShared).is_ok());
        Ok(Box::new(OsLock { file: Some(file), _directory: directory, id }))
    }

    fn space(&self, path: &Path) -> io::Result<(u64, u64)> {
        let volume = match rustix::fs::statvfs(path) {
            Ok(volume) if volume.f_blocks > 0 => volume,
            // ramfs and many FUSE file systems report zeros, which must not look like a full disk.
            Ok(_) | Err(Errno::NOSYS | Errno::OPNOTSUPP) => return Ok((u64::MAX, u64::MAX)),
            Err(error) => return Err(error.into()),
        };
        Ok((volume.f_blocks.saturating_mul(volume.f_frsize), volume.f_bavail.saturating_mul(volume.f_frsize)))
    }
}

/// Syncs a whole volume with `syncfs`. Returns `None` if that call is unavailable or not trusted. The caller must then
/// sync the files one by one.
fn sync_volume(is_trusted: bool, syncfs: impl FnOnce() -> Result<(), Errno>) -> Option<io::Result<()>> {
    if !is_trusted {
        return None;
    }
    match syncfs() {
        Err(Errno::NOSYS | Errno::INVAL | Errno::PERM) => None,
        synced => Some(synced.map_err(io::Error::from)),
    }
}

/// Only a file's owner may set its time, and SMB and many FUSE mounts show one fixed owner for all files. The file then
/// keeps a later time, which only delays its retention.
fn ignore_refused_time(set: io::Result<()>) -> io::Result<()> {
    match set {
        Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::Unsupported) => Ok(()),
        set => set,
    }
}

fn lock_error(error: Errno) -> io::Error {
    match error {
        Errno::AGAIN | Errno::ACCESS => ErrorKind::WouldBlock.into(),
        other => other.into(),
    }
}

impl File for OsFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let mut filled = 0;
        while let Some(rest) = buffer.get_mut(filled..).filter(|rest| !rest.is_empty()) {
            match rustix::io::pread(&self.file, rest, position.saturating_add(filled as u64)) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(filled)
    }

    fn write_at(&self, mut buffers: &mut [IoSlice<'_>], mut position: u64) -> io::Result<()> {
        // Skip leading empty slices. Otherwise a successful call could return 0, which would look like a failed write.
        IoSlice::advance_slices(&mut buffers, 0);
        while !buffers.is_empty() {
            let now = buffers.len().min(SLICES_MAX);
            match rustix::io::pwritev(&self.file, &buffers[..now], position) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(written) => {
                    IoSlice::advance_slices(&mut buffers, written);
                    position = position.saturating_add(written as u64);
                }
                Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        self.file.set_len(size)
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        loop {
            match rustix::fs::fallocate(&self.file, rustix::fs::FallocateFlags::empty(), 0, size) {
                Err(Errno::INTR) => {}
                Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL) => return write_zeros(self, size),
                done => return Ok(done?),
            }
        }
    }

    fn sync(&self) -> io::Result<()> {
        // Never retry a failed sync, even after EINTR, because there is no way to know which data the failure has lost.
        let mut failure = self.failed_sync.lock().unwrap_or_else(PoisonError::into_inner);
        if failure.is_none() {
            *failure = rustix::fs::fdatasync(&self.file).err();
        }
        failure.map_or(Ok(()), |errno| Err(errno.into()))
    }

    fn raw_fd(&self) -> Option<RawFd> {
        Some(self.file.as_raw_fd())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_is_synced_in_one_call_only_if_errors_are_reported() {
        assert!(sync_volume(false, || panic!("it does not report errors")).is_none());
        assert!(matches!(sync_volume(true, || Ok(())), Some(Ok(()))));
        for refusal in [Errno::NOSYS, Errno::INVAL, Errno::PERM] {
            assert!(sync_volume(true, || Err(refusal)).is_none(), "{refusal}");
        }
        for failure in [Errno::IO, Errno::NOSPC, Errno::DQUOT] {
            assert!(matches!(sync_volume(true, || Err(failure)), Some(Err(_))), "{failure}");
        }
    }

    /// tmpfs stands in for FUSE, which a test cannot mount.
    #[test]
    fn syncfs_is_not_trusted_on_other_file_systems() {
        assert!(!OsFileSystem.can_sync_volume(Path::new("/dev/shm")));
    }

    #[test]
    fn a_refused_modification_time_is_no_error() {
        for errno in [Errno::PERM, Errno::ACCESS, Errno::OPNOTSUPP, Errno::NOSYS] {
            assert!(ignore_refused_time(Err(errno.into())).is_ok(), "{errno}");
        }
        assert!(ignore_refused_time(Err(Errno::IO.into())).is_err());
    }
}

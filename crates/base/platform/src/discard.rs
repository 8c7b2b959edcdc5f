//! Deletes files without making the caller wait. Freeing the blocks and cached pages of a segment can take a second, and
//! with the mount option `discard`, even a small file takes milliseconds. The kernel does this when the last name or
//! descriptor of the file goes. So the caller removes the name, and a thread closes the last descriptor.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Sender, channel};
use std::thread;

use rustix::process::{Resource, getrlimit};

const LARGE_FILE_BYTES: u64 = 1 << 20;
const WAITING_FILES_MAX: u64 = 4096;
/// The magic numbers of ext4, XFS, Btrfs, ZFS, F2FS and overlayfs. Others, such as NFS and FUSE, may keep a deleted file in
/// its directory until it is closed.
const LOCAL_FILE_SYSTEMS: [u32; 6] =
    [0xef53, 0x5846_5342, 0x9123_683e, 0x2fc1_2fc1, 0xf2f5_2010, 0x794c_7630];

/// The number of files that the thread has not closed yet.
static WAITING: AtomicU64 = AtomicU64::new(0);

pub(crate) fn file(path: &Path) -> io::Result<()> {
    let open = open_for_closer(path, WAITING.load(Relaxed))?;
    fs::remove_file(path)?;
    if let Some(open) = open
        && let Some(closer) = closer()
    {
        WAITING.fetch_add(1, Relaxed);
        closer.send(open).expect("the thread never ends");
    }
    Ok(())
}

pub(crate) fn directory(path: &Path) -> io::Result<()> {
    // Of a symbolic link, only the link is removed.
    if fs::symlink_metadata(path)?.is_dir() {
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            // A deleted file that the file system has kept can vanish at any moment.
            let is_deleted = entry.file_name().to_str().is_some_and(crate::belongs_to_file_system);
            if !is_deleted && entry.file_type()?.is_file() {
                file(&entry.path())?;
            }
        }
    }
    fs::remove_dir_all(path)
}

/// `None` if the caller has to free the file itself. Fails with `WouldBlock` if too many files are `waiting`.
fn open_for_closer(path: &Path, waiting: u64) -> io::Result<Option<File>> {
    let size = fs::symlink_metadata(path).ok().filter(fs::Metadata::is_file).map_or(0, |file| file.len());
    let descriptors = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let waiting_max = waiting_max(size, descriptors);
    if waiting_max == 0 || !is_on_local_file_system(path) {
        return Ok(None);
    }
    if waiting >= waiting_max {
        return Err(io::ErrorKind::WouldBlock.into());
    }
    Ok(File::open(path).ok())
}

fn is_on_local_file_system(path: &Path) -> bool {
    crate::os::is_on_one_of(&LOCAL_FILE_SYSTEMS, path)
}

/// A file of this size is given to the thread while fewer files are waiting.
fn waiting_max(size: u64, descriptors: u64) -> u64 {
    // Most descriptors belong to the logs and the connections.
    let all = (descriptors / 64).min(WAITING_FILES_MAX);
    match size {
        0 => 0,
        // Small files must leave room for those that take longest.
        1..LARGE_FILE_BYTES => all / 2,
        _ => all,
    }
}

/// Starts the thread on first use. `None` if it cannot start.
fn closer() -> Option<&'static Sender<File>> {
    static CLOSER: OnceLock<Option<Sender<File>>> = OnceLock::new();
    let start = || {
        let (sender, files) = channel();
        let close_all = move || {
            for file in files {
                drop(file);
                WAITING.fetch_sub(1, Relaxed);
            }
        };
        thread::Builder::new().name("discard".to_owned()).stack_size(64 << 10).spawn(close_all).ok()?;
        Some(sender)
    };
    CLOSER.get_or_init(start).as_ref()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    fn is_open_below(root: &Path) -> bool {
        let descriptors = fs::read_dir("/proc/self/fd").unwrap().flatten();
        descriptors.filter_map(|one| fs::read_link(one.path()).ok()).any(|path| path.starts_with(root))
    }

    #[test]
    fn names_go_at_once_and_descriptors_soon_after() {
        let root = tempfile::tempdir().unwrap();
        let partition = root.path().join("a-0");
        fs::create_dir_all(partition.join("inner")).unwrap();
        for (name, size) in [("large", 2 << 20), ("small", 1), ("inner/large", 2 << 20)] {
            fs::write(partition.join(name), vec![1; size]).unwrap();
        }
        directory(&partition).unwrap();
        assert!(!partition.exists());
        let deadline = Instant::now() + Duration::from_secs(60);
        while is_open_below(root.path()) {
            assert!(Instant::now() < deadline, "the space was never freed");
            thread::sleep(Duration::from_millis(1));
        }
        for result in [directory(&partition), file(&partition)] {
            assert_eq!(result.unwrap_err().kind(), io::ErrorKind::NotFound);
        }
    }

    #[test]
    fn small_files_get_half_of_the_descriptors_and_empty_ones_none() {
        let sizes = [0, 1, LARGE_FILE_BYTES - 1, LARGE_FILE_BYTES];
        assert_eq!(sizes.map(|size| waiting_max(size, 1024)), [0, 8, 8, 16]);
        assert_eq!(sizes.map(|size| waiting_max(size, u64::MAX)), [0, 2048, 2048, 4096]);
    }

    /// tmpfs stands in for NFS, which a test cannot mount.
    #[test]
    fn a_file_of_another_file_system_is_not_kept_open() {
        let file = tempfile::NamedTempFile::new_in("/dev/shm").unwrap();
        file.as_file().set_len(LARGE_FILE_BYTES).unwrap();
        assert!(open_for_closer(file.path(), WAITING_FILES_MAX).unwrap().is_none());
    }

    #[test]
    fn a_full_queue_refuses_all_but_empty_files() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(open_for_closer(file.path(), WAITING_FILES_MAX).unwrap().is_none());
        file.as_file().set_len(1).unwrap();
        let is_refused = |waiting| {
            open_for_closer(file.path(), waiting)
                .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
        };
        assert!(!is_refused(0));
        // The temporary directory may be in memory.
        assert_eq!(is_refused(WAITING_FILES_MAX), is_on_local_file_system(file.path()));
    }

    #[test]
    fn the_target_of_a_link_stays() {
        let root = tempfile::tempdir().unwrap();
        let target = root.path().join("target");
        fs::create_dir(&target).unwrap();
        fs::write(target.join("records"), "1").unwrap();
        let link = root.path().join("link");
        std::os::unix::fs::symlink(&target, &link).unwrap();
        directory(&link).unwrap();
        assert!(!link.exists());
        assert!(target.join("records").exists());
    }
}

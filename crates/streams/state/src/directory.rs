//! The directory of an application's state, and its locks.
//!
//! The JVM's library keeps its task directories in `<state.dir>/<application id>`. This library keeps everything in the
//! subdirectory `barnabas` and never reads or changes the JVM's files, so an application can go back and forth.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::hash::{BuildHasher, RandomState};
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;

use crate::{Error, Result, is_legal_name};

/// A locked directory.
pub(crate) struct Directory {
    path: PathBuf,
    /// The JVM's lock comes first, so that it is released while the other one still keeps this process out.
    _locks: (File, Flock),
}

/// A file with a `flock`. Closing it does not release the lock while another thread starts a child process, because
/// the child has a copy of the descriptor until its `exec`.
struct Flock(File);

impl Drop for Flock {
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}

impl Directory {
    pub fn lock(state_dir: &Path, application_id: &str) -> Result<Directory> {
        if !is_legal_name(application_id) {
            return Err(Error::ApplicationId(application_id.into()));
        }
        let application = state_dir.join(application_id);
        let path = application.join("barnabas");
        fs::create_dir_all(&application).map_err(|error| Error::disk(&application, error))?;
        DirBuilder::new()
            .recursive(true)
            .mode(0o750)
            .create(&path)
            .map_err(|error| Error::disk(&path, error))?;

        let own = open_lock(&path.join("lock"))?;
        let own = match own.try_lock() {
            Ok(()) => Flock(own),
            Err(TryLockError::WouldBlock) => return Err(Error::Locked(application)),
            Err(TryLockError::Error(error)) => return Err(Error::disk(&path, error)),
        };
        // The JVM takes a POSIX lock. Such a lock does not exclude a second instance in this process, but the first does.
        let of_jvm = open_lock(&application.join(".lock"))?;
        match fcntl_lock(&of_jvm, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Directory { path, _locks: (of_jvm, own) }),
            Err(Errno::AGAIN | Errno::ACCESS) => Err(Error::Locked(application)),
            Err(error) => Err(Error::disk(&application, error)),
        }
    }

    pub fn stores(&self) -> PathBuf {
        self.path.join("stores")
    }

    /// The id of the instance that runs here. It stays the same over restarts, so the instance gets its tasks back.
    pub fn process_id(&self) -> Result<[u8; 16]> {
        let path = self.path.join("process-id");
        match fs::read(&path).map(<[u8; 16]>::try_from) {
            Ok(Ok(id)) => Ok(id),
            Err(error) if error.kind() != ErrorKind::NotFound => Err(Error::disk(path, error)),
            _ => {
                let id = random_id();
                fs::write(&path, id).map_err(|error| Error::disk(path, error))?;
                Ok(id)
            }
        }
    }
}

fn open_lock(path: &Path) -> Result<File> {
    File::options().create(true).append(true).open(path).map_err(|error| Error::disk(path, error))
}

/// A random UUID of version 4.
pub(crate) fn random_id() -> [u8; 16] {
    let random = RandomState::new();
    let mut id = (u128::from(random.hash_one(0)) << 64 | u128::from(random.hash_one(1))).to_be_bytes();
    id[6] = id[6] & 0x0f | 0x40;
    id[8] = id[8] & 0x3f | 0x80;
    id
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_the_descriptor_does_not_keep_the_directory_locked() {
        let state_dir = tempfile::tempdir().unwrap();
        let directory = Directory::lock(state_dir.path(), "app").unwrap();
        let (_, Flock(file)) = &directory._locks;
        let _in_child = file.try_clone().unwrap();
        drop(directory);
        assert!(Directory::lock(state_dir.path(), "app").is_ok());
    }
}

//! Reserves disk space for the metadata log by keeping a zero-filled file next to it. When the disk is full, the file
//! is shrunk in steps. This frees space for the small writes that are needed to start the node, or to record a change
//! that frees up space. The file is refilled once the disk has plenty of space again.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use platform::{File, FileSystem, OpenMode};
use storage::AppendError;

const FILE_NAME: &str = "reserve";
const RESERVE_BYTES: u64 = 1 << 20;
const PIECE_BYTES: u64 = 64 << 10;
/// The reserve file is refilled only if the disk has at least this many usable bytes.
const REFILL_USABLE_BYTES_MIN: u64 = 8 << 20;

#[derive(Debug)]
pub(crate) struct DiskReserve {
    file_system: Arc<dyn FileSystem>,
    directory: PathBuf,
    bytes: u64,
    /// The reserve file, if it has been refilled since it was last synced.
    unsynced: Option<Arc<dyn File>>,
}

impl DiskReserve {
    /// Opens the disk space reserve in `directory`. Its file keeps the size that it had when the node last ran.
    pub fn open(file_system: &Arc<dyn FileSystem>, directory: &Path) -> io::Result<DiskReserve> {
        let path = directory.join(FILE_NAME);
        let bytes = if file_system.exists(&path) { file_system.file_size(&path)? } else { 0 };
        let (file_system, directory) = (Arc::clone(file_system), directory.to_owned());
        Ok(DiskReserve { file_system, directory, bytes, unsynced: None })
    }

    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Runs a write. Each time it fails because the disk is full, releases part of the reserve and retries.
    pub fn run<T>(&mut self, mut write: impl FnMut() -> Result<T, WriteError>) -> Result<T, WriteError> {
        loop {
            match write() {
                Err(error) if error.is_disk_full() && self.release_piece()? => {}
                result => return result,
            }
        }
    }

    /// Frees up to `PIECE_BYTES` of disk space by shrinking the reserve file. Returns false if the file is already
    /// empty.
    fn release_piece(&mut self) -> io::Result<bool> {
        let Some(left) = self.bytes.checked_sub(1).map(|bytes| bytes / PIECE_BYTES * PIECE_BYTES) else {
            return Ok(false);
        };
        self.file_system.open(&self.directory.join(FILE_NAME), OpenMode::ReadWrite)?.set_size(left)?;
        self.bytes = left;
        Ok(true)
    }

    /// Grows the reserve file to its full size if the disk has plenty of space. Errors are ignored: the reserve stays
    /// as it was, and a later call tries again.
    pub fn fill(&mut self) {
        let has_plenty = || {
            self.file_system.space(&self.directory).is_ok_and(|(_, usable)| usable >= REFILL_USABLE_BYTES_MIN)
        };
        if self.bytes >= RESERVE_BYTES || !has_plenty() {
            return;
        }
        let path = self.directory.join(FILE_NAME);
        let filled = self.file_system.open(&path, OpenMode::CreateOrOpen).and_then(|file| {
            file.allocate(RESERVE_BYTES)?;
            Ok(file)
        });
        if let Ok(file) = filled {
            (self.bytes, self.unsynced) = (RESERVE_BYTES, Some(file));
        }
    }

    /// Takes the reserve file if it has been refilled but not yet synced. The caller must sync both the file and its
    /// directory.
    pub fn take_unsynced(&mut self) -> Option<Arc<dyn File>> {
        self.unsynced.take()
    }
}

/// The error of a write to the metadata log or to a file next to it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error(transparent)]
    File(#[from] io::Error),
    #[error(transparent)]
    Log(#[from] AppendError),
}

impl WriteError {
    pub fn is_disk_full(&self) -> bool {
        match self {
            WriteError::File(error) => storage::is_disk_full(error),
            WriteError::Log(error) => matches!(error, AppendError::Storage(error) if error.is_disk_full()),
        }
    }

    /// Whether the log is intact, so that the append may be tried again.
    pub fn is_retriable(&self) -> bool {
        match self {
            WriteError::File(error) => storage::is_disk_full(error) || storage::is_out_of_files(error),
            WriteError::Log(AppendError::Storage(error)) => {
                matches!(error, storage::Error::OutOfResources { .. })
            }
            // The records are invalid, and the next response may have valid ones.
            WriteError::Log(_) => true,
        }
    }
}

impl From<storage::Error> for WriteError {
    fn from(error: storage::Error) -> WriteError {
        WriteError::Log(error.into())
    }
}

impl From<WriteError> for io::Error {
    fn from(error: WriteError) -> io::Error {
        match error {
            WriteError::File(error) => error,
            WriteError::Log(error) => io::Error::other(error),
        }
    }
}

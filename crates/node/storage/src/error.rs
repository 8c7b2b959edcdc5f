//! The errors of this crate. Each variant of `Error` requires a different reaction from the caller: take the log
//! directory offline, refuse the client's request, or leave the partition closed.

use std::io;
use std::path::{Path, PathBuf};

use platform::FileSystem;
use protocol::ErrorCode;
use records::{LimitedRefusal, Refusal};
use rustix::io::Errno;
use types::Offset;

use crate::producer::ProducerRefusal;

/// A failed operation on the files of a log directory.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An I/O error. The caller takes the whole log directory offline; the operation is never tried again.
    #[error("log directory failed at {}: {error}", path.display())]
    DirectoryFailed { path: PathBuf, error: io::Error },
    /// Disk space, quota, memory or file descriptors are used up. Nothing was changed. The client gets an error and
    /// may try again.
    #[error("{} at {}: {error}", shortage(error), path.display())]
    OutOfResources { path: PathBuf, error: io::Error },
    /// The content is damaged, or its format or version is not supported. The partition is not opened, and its files
    /// stay as they are.
    #[error("{}: {reason}", path.display())]
    Unreadable { path: PathBuf, reason: String },
}

pub type Result<T> = std::result::Result<T, Error>;

impl Error {
    pub fn is_directory_failed(&self) -> bool {
        matches!(self, Error::DirectoryFailed { .. })
    }

    /// True if the process or the machine has reached its limit of open files. Closing files helps.
    pub fn is_out_of_files(&self) -> bool {
        matches!(self, Error::OutOfResources { error, .. } if is_out_of_files(error))
    }

    pub fn is_disk_full(&self) -> bool {
        matches!(self, Error::OutOfResources { error, .. } if is_disk_full(error))
    }

    /// For a step that cannot be repeated, because the steps before it have changed the log.
    pub(crate) fn into_fatal(self) -> Error {
        match self {
            Error::OutOfResources { path, error } => Error::DirectoryFailed { path, error },
            other => other,
        }
    }

    pub(crate) fn unreadable(path: &Path, reason: impl Into<String>) -> Error {
        Error::Unreadable { path: path.to_owned(), reason: reason.into() }
    }
}

fn shortage(error: &io::Error) -> &'static str {
    match Errno::from_io_error(error) {
        _ if is_disk_full(error) => "out of disk space",
        _ if is_out_of_files(error) => "out of file descriptors",
        Some(Errno::NOMEM) => "out of memory",
        Some(Errno::FBIG) => "over the limit of file sizes",
        _ => "out of resources",
    }
}

/// Adds the path to an I/O error and turns it into the matching variant of `Error`.
pub(crate) trait AtPath<T> {
    fn at_path(self, path: impl FnOnce() -> PathBuf) -> Result<T>;
}

impl<T> AtPath<T> for io::Result<T> {
    fn at_path(self, path: impl FnOnce() -> PathBuf) -> Result<T> {
        self.map_err(|error| classify(path(), error))
    }
}

fn classify(path: PathBuf, error: std::io::Error) -> Error {
    let exhausted = [Errno::NOSPC, Errno::DQUOT, Errno::FBIG, Errno::MFILE, Errno::NFILE, Errno::NOMEM];
    match Errno::from_io_error(&error) {
        Some(errno) if exhausted.contains(&errno) => Error::OutOfResources { path, error },
        _ => Error::DirectoryFailed { path, error },
    }
}

/// The content of a file, or `None` if it does not exist.
pub(crate) fn read_existing(file_system: &dyn FileSystem, path: &Path) -> Result<Option<Vec<u8>>> {
    match file_system.read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).at_path(|| path.to_owned()),
    }
}

/// The names of the entries of a directory.
pub(crate) fn list_names(file_system: &dyn FileSystem, directory: &Path) -> Result<Vec<String>> {
    let entries = file_system.read_directory(directory).at_path(|| directory.to_owned())?;
    Ok(entries.into_iter().map(|entry| entry.name).collect())
}

/// Interprets the result of a write that can be retried later. Returns true if the write succeeded, and false if it ran
/// out of disk space, memory or file descriptors. Any other error is passed on.
pub(crate) fn had_resources(written: Result<()>) -> Result<bool> {
    match written {
        Err(Error::OutOfResources { .. }) => Ok(false),
        other => other.map(|()| true),
    }
}

pub fn is_out_of_files(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

/// True if a call failed because the volume is full or a disk quota is reached.
pub fn is_disk_full(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::NOSPC | Errno::DQUOT))
}

/// Why an append was refused or failed.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The client's batch is invalid.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// A record of the client's compressed batch is too large (INVALID_RECORD).
    #[error("a decompressed record of {size} bytes is larger than max.decompressed.message.bytes ({max})")]
    RecordTooLarge { size: u64, max: u64 },
    /// The producer's epoch, sequence number or transaction does not allow the batch.
    #[error(transparent)]
    Producer(#[from] ProducerRefusal),
    /// The records do not fit into one segment (RECORD_LIST_TOO_LARGE).
    #[error("a batch of {size} bytes is larger than segment.bytes ({max})")]
    LargerThanSegment { size: usize, max: usize },
    /// The offsets of a fetched or copied batch do not follow the log end offset. Nothing was appended.
    #[error("a batch at offset {offset} does not follow the log end offset {end}")]
    OutOfOrder { offset: Offset, end: Offset },
    /// A fetched or locally built batch is damaged. Nothing was appended.
    #[error("{0}")]
    Corrupt(String),
    #[error(transparent)]
    Storage(#[from] Error),
}

impl From<LimitedRefusal> for AppendError {
    fn from(refusal: LimitedRefusal) -> AppendError {
        match refusal {
            LimitedRefusal::Batch(refusal) => AppendError::Refused(refusal),
            LimitedRefusal::RecordTooLarge { size, max } => AppendError::RecordTooLarge { size, max },
        }
    }
}

impl AppendError {
    /// Kafka's error code.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            AppendError::Refused(refusal) => ErrorCode::from(refusal.error_code()),
            AppendError::RecordTooLarge { .. } => ErrorCode::InvalidRecord,
            AppendError::Producer(refusal) => refusal.error_code(),
            AppendError::LargerThanSegment { .. } => ErrorCode::RecordListTooLarge,
            AppendError::OutOfOrder { .. } => ErrorCode::UnknownServerError,
            AppendError::Corrupt(_) => ErrorCode::CorruptMessage,
            AppendError::Storage(_) => ErrorCode::KafkaStorageError,
        }
    }
}

/// Why a read failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The offset is outside the log's range (OFFSET_OUT_OF_RANGE).
    #[error("offset {offset} is out of range: the log starts at {start} and ends at {end}")]
    OutOfRange { offset: Offset, start: Offset, end: Offset },
    /// CORRUPT_MESSAGE: the stored bytes are damaged.
    #[error("{0}")]
    Corrupt(String),
    /// A verification has failed at or shortly before the offset. The log asks its owner for a repair.
    #[error("the records at offset {offset} are damaged")]
    Damaged { offset: Offset },
    #[error(transparent)]
    Storage(#[from] Error),
}

impl ReadError {
    /// Kafka's error code.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            ReadError::Corrupt(_) => ErrorCode::CorruptMessage,
            ReadError::Damaged { .. } | ReadError::Storage(_) => ErrorCode::KafkaStorageError,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_only_the_resource_that_is_used_up() {
        for (errno, expected) in [
            (Errno::NOSPC, "out of disk space at /d: "),
            (Errno::DQUOT, "out of disk space at /d: "),
            (Errno::MFILE, "out of file descriptors at /d: "),
            (Errno::NOMEM, "out of memory at /d: "),
            (Errno::FBIG, "over the limit of file sizes at /d: "),
        ] {
            let failed: io::Result<()> = Err(errno.into());
            let text = failed.at_path(|| "/d".into()).unwrap_err().to_string();
            assert!(text.starts_with(expected), "{text}");
        }
    }
}

//! The errors of stores.

use std::path::PathBuf;

use crate::TaskId;

/// What can go wrong with a store or its directory.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The disk failed. The task cannot go on.
    #[error("cannot use the state in {}: {reason}", path.display())]
    Disk {
        /// The file or directory.
        path: PathBuf,
        /// The error of the system or of the storage engine.
        reason: String,
    },
    /// Another instance of the application runs in the directory.
    #[error("another instance uses {}: stop it, or give this instance its own state.dir", .0.display())]
    Locked(PathBuf),
    /// The application id cannot be the name of a directory or a part of a topic's name.
    #[error("the application id {0:?} is not legal: use 1 to 249 letters, digits, '.', '_' and '-'")]
    ApplicationId(String),
    /// The store's definition does not allow the call, or does not fit its data.
    #[error("store {store}: {reason}")]
    Refused {
        /// The name of the store.
        store: String,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// The task was closed, for example because it moved to another instance.
    #[error("store {0} is closed on this instance: look up the instance that has it now")]
    Closed(String),
    /// The task must be closed first.
    #[error("task {0} is open: close it first")]
    TaskIsOpen(TaskId),
}

impl Error {
    pub(crate) fn disk(path: impl Into<PathBuf>, reason: impl ToString) -> Error {
        Error::Disk { path: path.into(), reason: reason.to_string() }
    }
}

//! Why a backup or a restore has failed. Each text is complete, for the operator.

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The object store has failed. Another attempt may succeed.
    #[error("{0}")]
    Store(String),
    /// The cluster has failed a request. Another attempt may succeed.
    #[error("{0}")]
    Cluster(String),
    /// An object is missing, or has other content than was written.
    #[error("the object {key} of the backup {problem}")]
    Damaged { key: String, problem: String },
    /// The operator has to change something.
    #[error("{0}")]
    Refused(String),
    /// A restore cannot write to a log directory.
    #[error("{0}")]
    Disk(String),
}

pub type Result<T> = std::result::Result<T, Error>;

impl Error {
    pub(crate) fn damaged(key: &str, problem: impl ToString) -> Error {
        Error::Damaged { key: key.to_owned(), problem: problem.to_string() }
    }
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Error {
        Error::Cluster(error.to_string())
    }
}

impl From<storage::Error> for Error {
    fn from(error: storage::Error) -> Error {
        Error::Disk(error.to_string())
    }
}

impl From<mirror::Error> for Error {
    fn from(error: mirror::Error) -> Error {
        Error::Cluster(error.to_string())
    }
}

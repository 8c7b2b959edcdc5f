//! Why a call has failed. A text has the cause and, if one is known, the remedy. It never has a secret.

pub type Result<T> = std::result::Result<T, Error>;

/// After any error of a write, the object may exist or still appear, but never in part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The bucket or the directory exists, but the object does not.
    #[error("the object does not exist")]
    NotFound,
    /// The condition of a write does not hold. The call's own earlier attempt, whose response was lost, can be the
    /// cause: read the object to find out.
    #[error("another writer has created or changed the object")]
    Conflict,
    /// The call has made no progress within its timeout.
    #[error("{0}")]
    Timeout(String),
    /// A setting, a credential or a permission is wrong. Only the operator can help.
    #[error("{0}")]
    Refused(String),
    /// The same call may succeed later.
    #[error("{0}")]
    Failed(String),
}

impl Error {
    /// The same kind of error with another text.
    pub(crate) fn reworded(self, reword: impl FnOnce(&str) -> String) -> Error {
        match self {
            Error::Timeout(text) => Error::Timeout(reword(&text)),
            Error::Refused(text) => Error::Refused(reword(&text)),
            Error::Failed(text) => Error::Failed(reword(&text)),
            other => other,
        }
    }
}

/// Returns `Error::Refused` with a formatted text.
macro_rules! refuse {
    ($($text:tt)*) => {
        return Err($crate::Error::Refused(format!($($text)*)))
    };
}

pub(crate) use refuse;

//! What can go wrong, in words for the operator.

#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    #[error("the source: {0}")]
    Source(client::Error),
    #[error(transparent)]
    Destination(#[from] client::Error),
    /// The text says what to do.
    #[error("{0}")]
    Refused(String),
}

pub type Result<T> = std::result::Result<T, Error>;

impl Error {
    pub fn is_retriable(&self) -> bool {
        match self {
            Error::Source(error) | Error::Destination(error) => error.is_retriable(),
            Error::Refused(_) => false,
        }
    }
}

macro_rules! refuse {
    ($($text:tt)*) => { return Err($crate::Error::Refused(format!($($text)*))) };
}
pub(crate) use refuse;

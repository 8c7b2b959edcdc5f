//! Why a query has no answer.

/// An error of a query over all instances.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum QueryError {
    /// The partition moves or is being restored, or its instance does not answer. Try again.
    #[error("{0}")]
    Unavailable(String),
    /// The server has no store of this name.
    #[error("{0}")]
    UnknownStore(String),
    /// The query does not fit the store.
    #[error("{0}")]
    Invalid(String),
    /// A store or a serde has failed, or another instance has refused this instance's login.
    #[error("{0}")]
    Failed(String),
}

impl QueryError {
    /// Whether the same query can succeed later.
    pub fn is_retriable(&self) -> bool {
        matches!(self, QueryError::Unavailable(_))
    }
}

impl From<streams_state::Error> for QueryError {
    fn from(error: streams_state::Error) -> QueryError {
        match error {
            streams_state::Error::Closed(_) => QueryError::Unavailable(error.to_string()),
            _ => QueryError::Failed(error.to_string()),
        }
    }
}

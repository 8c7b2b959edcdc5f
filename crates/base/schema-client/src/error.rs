//! The errors of this crate. No message contains a password or a token.

/// Why a call has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A setting is wrong.
    #[error("{0}")]
    Config(String),
    /// No URL of the registry has given a usable answer in time. A later call may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// The registry has answered with an error.
    #[error("the schema registry responds with {code}: {message}")]
    Refused {
        /// The HTTP status.
        status: u16,
        /// The registry's `error_code`, such as 40403, or else the status.
        code: i32,
        /// The registry's text.
        message: String,
    },
    /// A schema or one of its references is invalid.
    #[error("{0}")]
    Schema(String),
    /// A value or its bytes do not fit the schema.
    #[error("{0}")]
    Value(String),
}

impl Error {
    /// Whether the registry says that it does not have the subject, the version or the schema. A 404 without one of
    /// Confluent's codes comes from a wrong URL, and does not count.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Error::Refused { code: 40401..=40403, .. })
    }

    /// Whether the same call may succeed later.
    pub fn is_retriable(&self) -> bool {
        matches!(self, Error::Unavailable(_))
    }
}

impl From<schemas::Error> for Error {
    fn from(error: schemas::Error) -> Error {
        match error {
            schemas::Error::Schema(text) => Error::Schema(text),
            schemas::Error::Value(text) => Error::Value(text),
        }
    }
}

impl From<sasl::Error> for Error {
    fn from(error: sasl::Error) -> Error {
        let text = format!("authentication to the schema registry: {error}");
        if error.is_retriable() { Error::Unavailable(text) } else { Error::Config(text) }
    }
}

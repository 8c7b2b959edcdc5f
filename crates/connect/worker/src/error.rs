//! The errors of the worker, grouped by what the caller answers.

/// Why a call has failed. The text holds no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A setting or a request is wrong, so another attempt fails too.
    #[error("{0}")]
    Invalid(String),
    /// The work has not finished in time. It may have taken effect.
    #[error("{0}")]
    TimedOut(String),
    /// Kafka, a file or a connector has failed.
    #[error("{0}")]
    Failed(String),
}

impl Error {
    /// The same kind of error with another text.
    pub(crate) fn map_text(self, change: impl FnOnce(&str) -> String) -> Error {
        match self {
            Error::Invalid(text) => Error::Invalid(change(&text)),
            Error::TimedOut(text) => Error::TimedOut(change(&text)),
            Error::Failed(text) => Error::Failed(change(&text)),
        }
    }

    /// Puts what the worker was doing in front of the text.
    pub(crate) fn during(self, action: impl std::fmt::Display) -> Error {
        self.map_text(|text| format!("{action}: {text}"))
    }
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Error {
        match error {
            client::Error::Config(text) => Error::Invalid(text),
            client::Error::Tls(_) | client::Error::NoOffset(_) => Error::Invalid(error.to_string()),
            client::Error::TimedOut(text) => Error::TimedOut(text),
            other => Error::Failed(other.to_string()),
        }
    }
}

impl From<settings::ConfigError> for Error {
    fn from(error: settings::ConfigError) -> Error {
        Error::Invalid(error.message)
    }
}

impl From<connect_api::Error> for Error {
    fn from(error: connect_api::Error) -> Error {
        match error.kind() {
            connect_api::ErrorKind::Config => Error::Invalid(error.to_string()),
            _ => Error::Failed(error.to_string()),
        }
    }
}

impl From<Error> for connect_api::Error {
    fn from(error: Error) -> connect_api::Error {
        match error {
            Error::Invalid(text) => connect_api::Error::config(text),
            Error::TimedOut(text) | Error::Failed(text) => connect_api::Error::failed(text),
        }
    }
}

/// The first error of two steps, unless only the second one is permanent: a restart must not follow that.
pub(crate) fn worse(
    first: connect_api::Result<()>,
    second: connect_api::Result<()>,
) -> connect_api::Result<()> {
    let is_permanent =
        |outcome: &connect_api::Result<()>| outcome.as_ref().is_err_and(|error| error.is_permanent());
    if is_permanent(&second) && !is_permanent(&first) { second } else { first.and(second) }
}

//! The error of every plugin. Its kind tells the worker whether to try again.

use std::fmt::Display;

use settings::ConfigError;

/// The result of a plugin's call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// What the worker does about an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The same call may succeed later, for example when a server is back.
    Retriable,
    /// One record is bad. `errors.tolerance=all` skips it.
    Data,
    /// The configuration is wrong. A restart does not help.
    Config,
    /// The task or the connector cannot go on.
    Failed,
}

/// A kind and a message. Users see the message in the status and the log, so it must hold no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    kind: ErrorKind,
    message: Box<str>,
    is_permanent: bool,
}

impl Error {
    /// An error of the given kind.
    pub fn new(kind: ErrorKind, message: impl Display) -> Error {
        Error { kind, message: message.to_string().into(), is_permanent: false }
    }

    /// The same call may succeed later.
    pub fn retriable(message: impl Display) -> Error {
        Error::new(ErrorKind::Retriable, message)
    }

    /// One record is bad.
    pub fn data(message: impl Display) -> Error {
        Error::new(ErrorKind::Data, message)
    }

    /// The configuration is wrong.
    pub fn config(message: impl Display) -> Error {
        Error::new(ErrorKind::Config, message)
    }

    /// The task or the connector cannot go on.
    pub fn failed(message: impl Display) -> Error {
        Error::new(ErrorKind::Failed, message)
    }

    /// The same error, with `what: ` before its message.
    pub fn context(self, what: impl Display) -> Error {
        Error { message: format!("{what}: {}", self.message).into(), ..self }
    }

    /// The same error, marked so that the worker does not restart the task until the operator asks for it. Use it where a
    /// restart cannot help, and would lose data or harm the other system. A retriable error stops being retriable.
    pub fn permanent(self) -> Error {
        let kind = if self.is_retriable() { ErrorKind::Failed } else { self.kind };
        Error { kind, is_permanent: true, ..self }
    }

    /// Whether only the operator may restart the task.
    pub fn is_permanent(&self) -> bool {
        self.is_permanent
    }

    /// What the worker does about the error.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Whether the same call may succeed later.
    pub fn is_retriable(&self) -> bool {
        self.kind == ErrorKind::Retriable
    }

    /// The text for users.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The exception that Kafka throws for this kind. Traces and the headers of dead letters name it.
    pub fn java_class(&self) -> &'static str {
        match self.kind {
            ErrorKind::Retriable => "org.apache.kafka.connect.errors.RetriableException",
            ErrorKind::Data => "org.apache.kafka.connect.errors.DataException",
            ErrorKind::Config => "org.apache.kafka.common.config.ConfigException",
            ErrorKind::Failed => "org.apache.kafka.connect.errors.ConnectException",
        }
    }
}

impl From<ConfigError> for Error {
    fn from(error: ConfigError) -> Error {
        Error::config(error)
    }
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Error {
        if error.is_retriable() { Error::retriable(error) } else { Error::failed(error) }
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Error {
        Error::failed(error)
    }
}

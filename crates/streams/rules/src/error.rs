//! Why a request has failed, or why a member cannot go on.

use protocol::{ApiKey, ErrorCode, Str};

/// What the rules are told about a failed request, and what they tell the runtime when they give up.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The broker has answered with an error.
    #[error("{}", .1.as_deref().unwrap_or(.0.message()))]
    Broker(ErrorCode, Option<String>),
    /// No response has come. The request may have been executed.
    #[error("{0}")]
    Unanswered(String),
    /// The broker does not have this API.
    #[error("the broker does not support {}", .0.name())]
    Unsupported(ApiKey),
    /// The request cannot be made with these settings, or its bytes are invalid.
    #[error("{0}")]
    Unusable(String),
    /// The TLS handshake was refused.
    #[error("{0}")]
    Tls(String),
    /// The names of the source topics that do not exist.
    #[error("missing source topics: {0}")]
    MissingSourceTopics(String),
    /// The partition counts of topics do not fit the topology.
    #[error("{0}")]
    Partitions(String),
    /// This instance cannot be a member of the group.
    #[error("{0}")]
    Group(String),
    /// Another instance has asked all instances to stop.
    #[error("another instance has asked all instances to stop")]
    ShutdownRequested,
}

impl Error {
    /// Turns the error code of a response into an error.
    pub fn check(code: i16, text: Option<&Str>) -> Result<(), Error> {
        match ErrorCode::from(code) {
            ErrorCode::None => Ok(()),
            code => Err(Error::Broker(code, text.map(Str::to_string))),
        }
    }

    /// The broker's error code, if there is one.
    pub fn code(&self) -> Option<ErrorCode> {
        if let Error::Broker(code, _) = self { Some(*code) } else { None }
    }

    /// Whether the same request may succeed later.
    pub fn is_retriable(&self) -> bool {
        matches!(self, Error::Unanswered(_)) || self.code().is_some_and(|code| code.is_retriable())
    }
}

impl From<protocol::EncodeError> for Error {
    fn from(error: protocol::EncodeError) -> Error {
        Error::Unusable(error.to_string())
    }
}

//! Errors, grouped by what the caller can do about them.

use protocol::{ApiKey, DecodeError, EncodeError, ErrorCode};

/// Why a call has failed. `is_retriable` says whether another attempt may succeed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The configuration is invalid.
    #[error("{0}")]
    Config(String),
    /// No broker could be reached, or a connection was closed. The request may have been executed.
    #[error("{0}")]
    Disconnected(String),
    /// No response in time. The request may have been executed.
    #[error("{0}")]
    TimedOut(String),
    /// The broker does not support the API, or shares no version of it with this client.
    #[error("the broker does not support {}", .0.name())]
    Unsupported(ApiKey),
    /// The broker answered with an error.
    #[error("{}", message(.0, .1))]
    Broker(ErrorCode, Option<String>),
    /// Bytes that violate the protocol.
    #[error("malformed message: {0}")]
    Malformed(String),
    /// The request cannot be encoded in the version that both sides support.
    #[error("{0}")]
    Unwritable(String),
}

fn message(code: &ErrorCode, text: &Option<String>) -> String {
    text.clone().unwrap_or_else(|| code.message().to_owned())
}

impl Error {
    /// The broker's error code, if the broker returned one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Error::Broker(code, _) => Some(*code),
            _ => None,
        }
    }

    /// Whether the same request may succeed later, or at another broker.
    pub fn is_retriable(&self) -> bool {
        match self {
            Error::Disconnected(_) | Error::TimedOut(_) => true,
            Error::Broker(code, _) => code.is_retriable(),
            _ => false,
        }
    }

    /// Turns the error code of a response into an error, with the broker's text if there is one.
    pub fn check(code: i16, text: Option<&protocol::Str>) -> Result<(), Error> {
        match ErrorCode::from(code) {
            ErrorCode::None => Ok(()),
            code => Err(Error::Broker(code, text.map(|text| text.to_string()))),
        }
    }
}

impl From<DecodeError> for Error {
    fn from(error: DecodeError) -> Error {
        Error::Malformed(error.to_string())
    }
}

impl From<EncodeError> for Error {
    fn from(error: EncodeError) -> Error {
        Error::Unwritable(error.to_string())
    }
}

//! Errors, grouped by what the caller can do about them.

use std::fmt;
use std::sync::Arc;

use protocol::{ApiKey, DecodeError, EncodeError, ErrorCode};
use types::TopicPartition;

/// Why a call has failed. `is_retriable` says whether another attempt may succeed.
///
/// ```
/// # async fn example(admin: barnabas_client::Admin) -> Result<(), barnabas_client::Error> {
/// match admin.delete_group("billing").await {
///     Err(error) if error.code() == Some(barnabas_client::ErrorCode::GroupIdNotFound) => println!("already deleted"),
///     Err(error) if error.is_retriable() => println!("try again later: {error}"),
///     outcome => outcome?,
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The configuration is invalid, or the listener requires TLS or authentication that it lacks.
    #[error("{0}")]
    Config(String),
    /// The TLS handshake was refused: one side does not trust the other's certificate, or the listener has no TLS.
    #[error(transparent)]
    Tls(Reason),
    /// No broker could be reached, or a connection was closed. The request may have been executed.
    #[error(transparent)]
    Disconnected(Reason),
    /// No response in time. The request may have been executed.
    #[error("{0}")]
    TimedOut(String),
    /// The broker does not support the API, or shares no version of it with this client.
    #[error("the broker does not support {}", .0.name())]
    Unsupported(ApiKey),
    /// The broker answered with an error. A failed login has the code `SaslAuthenticationFailed`.
    #[error("{}", message(.0, .1))]
    Broker(ErrorCode, Option<String>),
    /// These partitions have no committed offset, and `auto.offset.reset` is `none`.
    #[error("Undefined offset with no reset policy for partitions: [{}]", list(.0))]
    NoOffset(Vec<TopicPartition>),
    /// Bytes that violate the protocol.
    #[error("malformed message: {0}")]
    Malformed(String),
    /// The request cannot be encoded in the version that both sides support.
    #[error("{0}")]
    Unwritable(String),
}

/// A complete message, and the error of the network, TLS or SASL behind it, which `std::error::Error::source` returns.
///
/// ```
/// fn io_kind(error: &barnabas_client::Error) -> Option<std::io::ErrorKind> {
///     Some(std::error::Error::source(error)?.downcast_ref::<std::io::Error>()?.kind())
/// }
/// ```
#[derive(Clone, Debug)]
pub struct Reason {
    text: String,
    source: Option<Arc<dyn std::error::Error + Send + Sync>>,
}

impl Reason {
    pub(crate) fn new(text: String, source: impl std::error::Error + Send + Sync + 'static) -> Reason {
        Reason { text, source: Some(Arc::new(source)) }
    }

    /// The same source under another message.
    pub(crate) fn with_text(self, text: String) -> Reason {
        Reason { text, ..self }
    }
}

impl<T: Into<String>> From<T> for Reason {
    fn from(text: T) -> Reason {
        Reason { text: text.into(), source: None }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for Reason {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(self.source.as_deref()?)
    }
}

fn list(partitions: &[TopicPartition]) -> String {
    partitions.iter().map(TopicPartition::to_string).collect::<Vec<_>>().join(", ")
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

    /// Whether the client cannot get a usable connection until its configuration or the broker's changes.
    pub(crate) fn prevents_connecting(&self) -> bool {
        use ErrorCode::{IllegalSaslState, SaslAuthenticationFailed, UnsupportedSaslMechanism};
        matches!(
            self,
            Error::Config(_)
                | Error::Tls(_)
                | Error::Broker(SaslAuthenticationFailed | UnsupportedSaslMechanism | IllegalSaslState, _)
        )
    }

    /// Gives an error that refuses a topic the text of Kafka's client, which names the topic.
    pub(crate) fn naming_topic(self, topic: &str) -> Error {
        let (code, text) = match self.code() {
            Some(code @ ErrorCode::InvalidTopicException) => (code, "Invalid topics"),
            Some(code @ ErrorCode::TopicAuthorizationFailed) => (code, "Not authorized to access topics"),
            _ => return self,
        };
        Error::Broker(code, Some(format!("{text}: [{topic}]")))
    }

    /// Gives an error that refuses a group the text of Kafka's client, which names the group.
    pub(crate) fn naming_group(self, group: &str) -> Error {
        match self.code() {
            Some(code @ ErrorCode::GroupAuthorizationFailed) => {
                Error::Broker(code, Some(format!("Not authorized to access group: {group}")))
            }
            _ => self,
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

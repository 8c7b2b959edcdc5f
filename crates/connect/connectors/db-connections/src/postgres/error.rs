//! The error of a connection: the server's message with its SQLSTATE, and whether a retry helps.

use std::fmt::{self, Display};

use bytes::Bytes;
use connect_api::ErrorKind;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A row's values can stand in the server's message, and one value can have a gigabyte.
const CHARACTERS_MAX: usize = 1000;

/// The message never holds the password or the URL.
#[derive(Clone, Debug)]
pub struct Error {
    kind: ErrorKind,
    code: Option<Box<str>>,
    message: Box<str>,
    /// The server closes the connection after this error.
    pub(super) is_fatal: bool,
}

impl Error {
    fn new(kind: ErrorKind, message: impl Display) -> Error {
        Error { kind, code: None, message: message.to_string().into(), is_fatal: false }
    }

    pub(super) fn lost(message: impl Display) -> Error {
        Error::new(ErrorKind::Retriable, message)
    }

    pub(super) fn config(message: impl Display) -> Error {
        Error::new(ErrorKind::Config, message)
    }

    pub(super) fn data(message: impl Display) -> Error {
        Error::new(ErrorKind::Data, message)
    }

    pub(super) fn failed(message: impl Display) -> Error {
        Error::new(ErrorKind::Failed, message)
    }

    /// The peer has sent bytes that PostgreSQL does not send.
    pub fn protocol(what: impl Display) -> Error {
        Error::failed(format_args!(
            "the server has sent {what}. Check that the host and the port belong to PostgreSQL"
        ))
    }

    /// A request cannot be encoded.
    pub(super) fn unsendable(error: impl Display) -> Error {
        Error::data(format_args!("cannot send the request to PostgreSQL: {error}"))
    }

    /// Reads an ErrorResponse or a NoticeResponse.
    pub(super) fn from_server(body: &Bytes) -> Error {
        let field = |tag: u8| {
            let mut fields = body.split(|&byte| byte == 0).filter_map(<[u8]>::split_first);
            let (_, text) = fields.find(|(first, _)| **first == tag)?;
            Some(String::from_utf8_lossy(text).chars().take(CHARACTERS_MAX).collect::<String>())
        };
        let code = field(b'C').unwrap_or_default();
        let parts: Vec<String> = b"MDH".iter().copied().filter_map(field).collect();
        let parts: Vec<&str> = parts.iter().map(|part| part.trim_end_matches('.')).collect();
        let mut error = Error::new(kind_of(&code), format_args!("{} (SQLSTATE {code})", parts.join(". ")));
        error.is_fatal = matches!(field(b'V').or_else(|| field(b'S')).as_deref(), Some("FATAL" | "PANIC"));
        error.code = Some(code.into());
        error
    }

    pub(super) fn context(mut self, what: impl Display) -> Error {
        self.message = format!("{what}: {}", self.message).into();
        self
    }

    /// The SQLSTATE, if the server has sent the error.
    pub fn code(&self) -> Option<&str> {
        self.code.as_deref()
    }

    /// Whether the same request may succeed later, on a new connection if this one is broken.
    pub fn is_retriable(&self) -> bool {
        self.kind == ErrorKind::Retriable
    }
}

fn kind_of(code: &str) -> ErrorKind {
    match (code.get(..2).unwrap_or_default(), code) {
        // A malformed message, and a dropped database.
        (_, "08P01" | "57P04") => ErrorKind::Failed,
        // Connections, rollbacks, resources and shutdowns.
        ("08" | "40" | "53" | "57", _) => ErrorKind::Retriable,
        // A standby after a failover, an idle transaction's end, an object in use, and a lock's time limit.
        (_, "25006" | "25P03" | "25P04" | "55006" | "55P03") => ErrorKind::Retriable,
        ("22" | "23", _) => ErrorKind::Data,
        _ => ErrorKind::Failed,
    }
}

impl Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

impl From<Error> for connect_api::Error {
    fn from(error: Error) -> connect_api::Error {
        connect_api::Error::new(error.kind, error.message)
    }
}

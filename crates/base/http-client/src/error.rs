//! Why a request has no response. A text gives only the reason: the caller names the server, and the setting to check.

use std::io;

/// The failure of one request.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The method, the URL or a header has a character that HTTP forbids.
    #[error("http: {0}")]
    InvalidRequest(crate::http::Error),
    /// The URL lacks a part, or has an unknown scheme.
    #[error("{0}")]
    InvalidUrl(String),
    /// No connection was opened.
    #[error("{0}")]
    Connect(String),
    /// TLS has failed. The text is from `tls::explain`.
    #[error("{0}")]
    Tls(String),
    /// The URL or a redirect is https, and the client has no TLS settings.
    #[error("TLS required, but transport is unsecured")]
    TlsRequired,
    /// The URL or a redirect is http, and the client allows only https.
    #[error("configured for https only")]
    HttpsOnly,
    /// The server redirects more often than the client allows.
    #[error("too many redirects")]
    TooManyRedirects,
    /// One of the timeouts has passed.
    #[error("timeout")]
    Timeout {
        /// False if it has passed during the lookup of the host or while connecting.
        was_connected: bool,
    },
    /// The response body is larger than the caller's limit, which is this many bytes.
    #[error("the response body is larger than request limit: {0}")]
    BodyTooLarge(u64),
    /// The socket has failed.
    #[error("{0}")]
    Io(io::Error),
    /// The exchange with the server or the proxy has failed in another way.
    #[error("{0}")]
    Protocol(String),
}

impl Error {
    /// False only if the server has surely not got the request, so that even one that is not idempotent can be repeated.
    pub fn may_have_arrived(&self) -> bool {
        match self {
            Error::Connect(_) => false,
            Error::Timeout { was_connected } => *was_connected,
            Error::Io(error) => error.kind() != io::ErrorKind::ConnectionRefused,
            _ => true,
        }
    }
}

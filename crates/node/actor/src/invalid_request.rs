//! Why a request closes its connection. Kafka's protocol has no response for a request that the server cannot decode, so
//! the client sees only the end of the connection, and the server's log has to name the reason.

use protocol::{ApiKey, DecodeError, ErrorCode, Versions};

/// A client chooses its id, so the log shows only this many characters of it.
const CLIENT_ID_CHARS_MAX: usize = 100;

#[derive(Clone, Copy, Debug)]
pub(crate) enum InvalidRequest {
    Header(DecodeError),
    NotServed { api_key: ApiKey, version: i16 },
    UnsupportedVersion { api_key: ApiKey, version: i16, supported: Versions },
    Body { api_key: ApiKey, version: i16, error: DecodeError },
}

impl InvalidRequest {
    /// The error under which the list of clients counts the request.
    pub fn error_code(self) -> ErrorCode {
        match self {
            InvalidRequest::NotServed { .. } | InvalidRequest::UnsupportedVersion { .. } => {
                ErrorCode::UnsupportedVersion
            }
            InvalidRequest::Header(_) | InvalidRequest::Body { .. } => ErrorCode::InvalidRequest,
        }
    }

    /// What the client has sent, for the log.
    pub fn describe(self, client_id: Option<&str>) -> String {
        let client = match client_id {
            // The debug format escapes line breaks, with which a client could forge log lines.
            Some(id) => format!("client {:?}", id.chars().take(CLIENT_ID_CHARS_MAX).collect::<String>()),
            None => "a client without an id".to_owned(),
        };
        let sent = match self {
            InvalidRequest::Header(error) => format!("an invalid request header: {error}"),
            InvalidRequest::NotServed { api_key, version } => {
                format!("{api_key:?} v{version}, which this listener does not serve")
            }
            InvalidRequest::UnsupportedVersion { api_key, version, supported } => {
                let advice = if version < supported.min { ". Upgrade the client" } else { "" };
                format!("{api_key:?} v{version}, but the supported versions are {supported}{advice}")
            }
            InvalidRequest::Body { api_key, version, error } => {
                format!("a malformed {api_key:?} v{version}: {error}")
            }
        };
        format!("{client} has sent {sent}")
    }
}

//! Sorts the errors of the library and the server by whether a retry helps.

use std::time::Duration;

use connect_api::{Error, ErrorKind, Result};
use mysql_async::{DriverError, IoError, ServerError};

/// Awaits a call with a time limit. After a retriable error the connection is in an unknown state: drop it.
pub async fn within<T>(limit: Duration, call: impl Future<Output = mysql_async::Result<T>>) -> Result<T> {
    match tokio::time::timeout(limit, call).await {
        Ok(answer) => answer.map_err(error),
        Err(_) => Err(Error::retriable(format!("the server did not respond in {} ms", limit.as_millis()))),
    }
}

/// The server's number for an error.
pub fn server_code(error: &mysql_async::Error) -> Option<u16> {
    match error {
        mysql_async::Error::Server(error) => Some(error.code),
        _ => None,
    }
}

/// The worker's error for an error of the library.
pub fn error(error: mysql_async::Error) -> Error {
    if let Some(fault) = tls_fault(&error) {
        if has_no_common_tls(&error) {
            return Error::config(format!(
                "TLS failed: {fault}. The server needs TLS 1.2 with an ECDHE cipher, or TLS 1.3. Most builds of MySQL \
                 5.7 have neither: upgrade the server, or connect through a tunnel with the SSL mode disabled"
            ));
        }
        return Error::config(format!("TLS failed: {fault}. Check the SSL mode and the trust store"));
    }
    match error {
        mysql_async::Error::Server(error) => {
            Error::new(kind(&error), format!("{} (error {})", error.message, error.code))
        }
        mysql_async::Error::Io(IoError::Io(error)) => {
            Error::retriable(format!("the connection failed: {error}"))
        }
        mysql_async::Error::Io(error) => Error::config(error),
        mysql_async::Error::Driver(error) => of_driver(error),
        mysql_async::Error::Other(error) => Error::failed(error),
        error => Error::failed(error),
    }
}

/// The reason why a handshake failed, if TLS and not the network was at fault.
pub(super) fn tls_fault(error: &mysql_async::Error) -> Option<&rustls::Error> {
    match error {
        mysql_async::Error::Io(IoError::Io(error)) => error.get_ref()?.downcast_ref(),
        _ => None,
    }
}

/// Whether a handshake failed because the server has only old versions or ciphers. MySQL 5.7 then answers in plain text.
pub(super) fn has_no_common_tls(error: &mysql_async::Error) -> bool {
    use rustls::AlertDescription::{HandshakeFailure, InsufficientSecurity, ProtocolVersion};
    matches!(
        tls_fault(error),
        Some(
            rustls::Error::InvalidMessage(_)
                | rustls::Error::PeerIncompatible(_)
                | rustls::Error::AlertReceived(HandshakeFailure | InsufficientSecurity | ProtocolVersion)
        )
    )
}

fn of_driver(error: DriverError) -> Error {
    match error {
        DriverError::ConnectionClosed | DriverError::PacketOutOfOrder => Error::retriable(error),
        DriverError::PacketTooLarge => {
            Error::data("a statement is larger than the server's max_allowed_packet. Raise that variable")
        }
        DriverError::NoClientSslFlagFromServer => {
            Error::config("the SSL mode requires TLS, but the server has none. Give the server a certificate")
        }
        DriverError::UnknownAuthPlugin { name } => Error::config(format!(
            "the user authenticates with the plugin {name}. Use caching_sha2_password or mysql_native_password"
        )),
        error => Error::failed(error),
    }
}

fn kind(error: &ServerError) -> ErrorKind {
    match error.code {
        // Too many connections, shutdown, lock wait, deadlock.
        1040 | 1053 | 1203 | 1205 | 1213 | 1226 => ErrorKind::Retriable,
        // The server is read-only, as during a failover.
        1290 | 1792 | 1836 if error.message.to_ascii_lowercase().contains("read") => ErrorKind::Retriable,
        // The statement or the session was killed or timed out, or the table changed under it.
        1317 | 1412 | 1615 | 1927 | 1969 | 3024 | 3032 | 4031 => ErrorKind::Retriable,
        1044 | 1045 | 1049 | 1130 | 1698 | 3159 => ErrorKind::Config,
        // A packet that is too large, a cut value, no default, a wrong value, a CHECK constraint.
        1153 | 1265 | 1364 | 1366 | 3819 | 4025 => ErrorKind::Data,
        _ => match error.state.get(..2) {
            Some("08" | "40") => ErrorKind::Retriable,
            Some("22" | "23") => ErrorKind::Data,
            _ => ErrorKind::Failed,
        },
    }
}

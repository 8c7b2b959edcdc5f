//! The steps that open a connection: TCP, TLS and HTTP/1.1.

use std::fmt::Display;
use std::sync::Arc;

use hyper::body::Body;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::Error;

pub(super) type BoxError = Box<dyn std::error::Error + Send + Sync>;

pub(super) async fn connect(host: &str, port: u16) -> Result<TcpStream, Error> {
    let socket = TcpStream::connect((host, port)).await.map_err(connect_error)?;
    socket.set_nodelay(true).map_err(connect_error)?;
    Ok(socket)
}

pub(super) async fn start_tls(
    socket: TcpStream,
    host: &str,
    config: Arc<ClientConfig>,
) -> Result<TlsStream<TcpStream>, Error> {
    let name = tls::server_name(host).map_err(connect_error)?;
    TlsConnector::from(config).connect(name, socket).await.map_err(connect_error)
}

/// A task of the current runtime drives the connection, until the sender and the last response body are dropped.
pub(super) async fn start_http<B>(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<SendRequest<B>, Error>
where
    B: Body<Data: Send, Error: Into<BoxError>> + Send + 'static,
{
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(protocol_error)?;
    tokio::spawn(connection);
    Ok(sender)
}

pub(super) fn connect_error(reason: impl Display) -> Error {
    Error::Connect(reason.to_string())
}

pub(super) fn protocol_error(reason: impl Display) -> Error {
    Error::Protocol(reason.to_string())
}

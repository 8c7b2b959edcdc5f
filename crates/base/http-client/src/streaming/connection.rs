//! The steps that open a connection: TCP, a proxy's tunnel, TLS and HTTP/1.1.

use std::fmt::Display;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::body::Body;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::AbortHandle;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::{Error, Proxy};

const PROXY_RESPONSE_BYTES_MAX: usize = 16 << 10;

pub(super) type BoxError = Box<dyn std::error::Error + Send + Sync>;

pub(super) async fn connect(host: &str, port: u16) -> Result<TcpStream, Error> {
    let socket = TcpStream::connect((host, port)).await.map_err(connect_error)?;
    socket.set_nodelay(true).map_err(connect_error)?;
    Ok(socket)
}

/// Asks a proxy, without TLS, for a tunnel to the server.
pub(super) async fn tunnel(proxy: &Proxy, host: &str, port: u16) -> Result<TcpStream, Error> {
    let failed = |reason: &dyn Display| connect_error(format_args!("the proxy fails: {reason}"));
    let proxy = &proxy.0;
    let target = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    let mut request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n");
    if let Some(user) = proxy.username() {
        let login = BASE64_STANDARD.encode(format!("{user}:{}", proxy.password().unwrap_or_default()));
        request.push_str(&format!("Proxy-Authorization: Basic {login}\r\n"));
    }
    request.push_str("\r\n");
    let proxy_host = proxy.host().trim_matches(['[', ']']);
    let mut socket = connect(proxy_host, proxy.port()).await.map_err(|error| failed(&error))?;
    socket.write_all(request.as_bytes()).await.map_err(|error| failed(&error))?;
    // Byte by byte, because what follows the head belongs to the tunnel.
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() == PROXY_RESPONSE_BYTES_MAX {
            return Err(failed(&"its response is not HTTP"));
        }
        head.push(socket.read_u8().await.map_err(|error| failed(&error))?);
    }
    match String::from_utf8_lossy(&head).split_whitespace().nth(1).map(str::parse::<u16>) {
        Some(Ok(200..300)) => Ok(socket),
        Some(Ok(status)) => Err(failed(&format_args!("it refuses the tunnel with status {status}"))),
        _ => Err(failed(&"its response is not HTTP")),
    }
}

pub(super) async fn start_tls(
    socket: TcpStream,
    host: &str,
    config: Arc<ClientConfig>,
) -> Result<TlsStream<TcpStream>, Error> {
    let name = tls::server_name(host).map_err(connect_error)?;
    TlsConnector::from(config).connect(name, socket).await.map_err(connect_error)
}

/// A task of the current runtime drives the connection, until the sender and the last response body are dropped,
/// or the task is aborted.
pub(super) async fn start_http<B>(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<(SendRequest<B>, AbortHandle), Error>
where
    B: Body<Data: Send, Error: Into<BoxError>> + Send + 'static,
{
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(protocol_error)?;
    Ok((sender, tokio::spawn(connection).abort_handle()))
}

pub(super) fn connect_error(reason: impl Display) -> Error {
    Error::Connect(reason.to_string())
}

pub(super) fn protocol_error(reason: impl Display) -> Error {
    Error::Protocol(reason.to_string())
}

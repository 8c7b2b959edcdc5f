//! Sends one HTTP request to another server, on a connection of its own.

use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::header::HOST;
use axum::http::{HeaderValue, Uri};
use axum::response::Response;
use client::Properties;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;

const CONNECT_TIME: Duration = Duration::from_secs(5);

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Sends the request to `url`, and returns the answer while it arrives. `trust` has the `ssl.*` settings for HTTPS.
/// Redirects are not followed, and the caller limits the time for the answer. No error quotes the URL.
pub async fn send(url: &str, trust: &Properties, mut request: Request) -> Result<Response, Failure> {
    let url: Uri = url.parse()?;
    let (authority, has_tls) =
        (url.authority().ok_or("the URL has no host")?, url.scheme_str() == Some("https"));
    let host = authority.host().trim_matches(['[', ']']);
    let port = authority.port_u16().unwrap_or(if has_tls { 443 } else { 80 });
    *request.uri_mut() =
        format!("{}{}", url.path(), url.query().map(|it| format!("?{it}")).unwrap_or_default()).parse()?;
    request.headers_mut().insert(HOST, HeaderValue::from_str(authority.as_str())?);
    let socket = timeout(CONNECT_TIME, TcpStream::connect((host, port))).await??;
    socket.set_nodelay(true)?;
    if !has_tls {
        return exchange(socket, request).await;
    }
    let connector = tokio_rustls::TlsConnector::from(tls::ClientTls::load(trust)?.config);
    exchange(timeout(CONNECT_TIME, connector.connect(tls::server_name(host)?, socket)).await??, request).await
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request,
) -> Result<Response, Failure> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    Ok(sender.send_request(request).await?.map(Body::new))
}

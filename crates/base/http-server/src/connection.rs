//! One connection: its TLS handshake, and HTTP/1.1 through hyper.

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tls::ServerTls;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::hangup::WatchedSocket;
use crate::login::{Attempt, CERTIFICATE, Client};
use crate::write_timeout::WriteTimeout;
use crate::{Hangup, Server, request};

/// The first byte of every TLS connection.
const HANDSHAKE_RECORD: u8 = 22;
const USE_HTTPS: &str = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 28\r\n\
                         Connection: close\r\n\r\nthis port needs https://...\n";

pub async fn serve(server: Arc<Server>, mut socket: TcpStream, address: IpAddr) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let mut client = Client { address, certificate: None, reported: Mutex::default() };
    let security = server.security();
    let Some((security, certificates)) =
        security.as_ref().and_then(|it| Some((it, it.certificates.as_ref()?)))
    else {
        let (socket, hangup) = WatchedSocket::new(socket);
        return speak_http(server, socket, client, hangup).await;
    };
    let deadline = Instant::now() + server.service.limits.handshake_time;
    let mut first = [0];
    // A check of the port sends nothing, and is not a failed login.
    if timeout_at(deadline, socket.peek(&mut first)).await?? == 0 {
        return Ok(());
    }
    if first != [HANDSHAKE_RECORD] {
        return timeout_at(deadline, ask_for_https(&mut socket)).await?;
    }
    let tls = certificates.current().await;
    let (socket, hangup) = WatchedSocket::new(socket);
    let outcome = timeout_at(deadline, handshake(&tls, socket)).await;
    match outcome.unwrap_or_else(|_| Err("the TLS handshake took too long".to_owned())) {
        Ok((stream, principal)) => {
            client.certificate = principal;
            speak_http(server, stream, client, hangup).await
        }
        Err(reason) => {
            let attempt = Attempt { address, mechanism: CERTIFICATE, principal: "", failure: Some(&reason) };
            security.accounts.report(attempt);
            Ok(())
        }
    }
}

async fn ask_for_https(socket: &mut TcpStream) -> io::Result<()> {
    socket.write_all(USE_HTTPS.as_bytes()).await?;
    socket.shutdown().await?;
    // Closing a socket with unread bytes resets it, and the client could miss the answer.
    tokio::io::copy(socket, &mut tokio::io::sink()).await.map(drop)
}

/// Returns the stream, and the principal of the client's certificate if it has presented one.
async fn handshake(
    tls: &ServerTls,
    socket: WatchedSocket,
) -> Result<(TlsStream<WatchedSocket>, Option<String>), String> {
    let stream = TlsAcceptor::from(Arc::clone(&tls.config)).accept(socket).await.map_err(|error| {
        let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
        cause.map_or_else(|| error.to_string(), tls::explain)
    })?;
    let leaf = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let principal = leaf.map(|leaf| tls.principal(leaf)).transpose().map_err(|error| error.to_string())?;
    Ok((stream, principal))
}

async fn speak_http(
    server: Arc<Server>,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    client: Client,
    hangup: Hangup,
) -> io::Result<()> {
    let limits = server.service.limits;
    let has_asked = AtomicBool::new(false);
    let service = service_fn(|request| {
        has_asked.store(true, Ordering::Relaxed);
        async { Ok::<_, Infallible>(request::answer(&server, &client, request).await) }
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(limits.idle_time).max_buf_size(limits.head_bytes);
    // `nc` closes its side as soon as it has sent the request. Scripts may look for `Content-Type` in this spelling.
    builder.half_close(true).title_case_headers(true);
    let stream = TokioIo::new(WriteTimeout::new(stream, limits.write_time));
    let mut connection = std::pin::pin!(hangup.scope(builder.serve_connection(stream, service)));
    let outcome = match timeout(limits.head_time, &mut connection).await {
        Ok(outcome) => outcome,
        Err(_) if has_asked.load(Ordering::Relaxed) => connection.await,
        Err(elapsed) => return Err(elapsed.into()),
    };
    outcome.map_err(io::Error::other)
}

//! Asks other instances for a partition. The connections live on the instance's background thread, and stay open for
//! further queries.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use barnabas_http::axum::body::{Body, Bytes, to_bytes};
use barnabas_http::axum::http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use barnabas_http::axum::http::{HeaderValue, Request, StatusCode};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio_rustls::TlsConnector;

use super::QueryError;
use super::page::{Page, Read};
use crate::signal::lock;
use crate::{BoxError, Host};

/// The path of a request between instances, without the number of the partition.
pub const PATH: &str = "/internal/v1/partitions/";
const IDLE_CONNECTIONS_MAX: usize = 8;
const ANSWER_BYTES_MAX: usize = 64 << 20;

#[derive(Clone)]
pub struct Peers {
    pub background: Handle,
    pub tls: Option<TlsConnector>,
    pub authorization: Option<HeaderValue>,
    pub timeout: Duration,
    pub idle: Arc<Mutex<BTreeMap<Host, Vec<SendRequest<Body>>>>>,
}

impl Peers {
    /// Blocks until the instance has answered. The outer error says why it has not.
    pub fn ask(
        &self,
        host: &Host,
        read: &Read,
        partition: i32,
    ) -> Result<Result<Page, QueryError>, BoxError> {
        let (sender, receiver) = std::sync::mpsc::channel();
        let (peers, to, body) = (self.clone(), host.clone(), Bytes::from(serde_json::to_vec(read)?));
        let exchange = self
            .background
            .spawn(async move { drop(sender.send(peers.exchange(&to, partition, body).await)) });
        let outcome = receiver.recv_timeout(self.timeout);
        exchange.abort();
        let (status, body) =
            outcome.map_err(|_| format!("no answer within {} ms", self.timeout.as_millis()))??;
        if status == StatusCode::OK {
            return Ok(Ok(serde_json::from_slice(&body).map_err(|_| "its answer is not a page of rows")?));
        }
        let refusal: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
        Ok(Err(match (status.as_u16(), refusal["message"].as_str()) {
            (401 | 403, _) => QueryError::Failed(format!(
                "{host} refuses this instance's login. Give all instances the same logins."
            )),
            (500, Some(message)) => QueryError::Failed(format!("{host}: {message}")),
            (503, Some(message)) => QueryError::Unavailable(message.to_owned()),
            // It may be an instance of an older version, or of the Java program.
            _ => QueryError::Unavailable(format!("the instance does not serve this query (HTTP {status})")),
        }))
    }

    async fn exchange(
        &self,
        host: &Host,
        partition: i32,
        body: Bytes,
    ) -> Result<(StatusCode, Bytes), BoxError> {
        let idle = lock(&self.idle).get_mut(host).and_then(Vec::pop);
        // The other instance may have closed an idle connection.
        if let Some(connection) = idle
            && let Ok(answer) = self.send(connection, host, partition, body.clone()).await
        {
            return Ok(answer);
        }
        self.send(self.connect(host).await?, host, partition, body).await
    }

    async fn connect(&self, host: &Host) -> Result<SendRequest<Body>, BoxError> {
        let socket = TcpStream::connect((host.host.as_str(), host.port)).await?;
        socket.set_nodelay(true)?;
        match &self.tls {
            Some(tls) => speak_http(tls.connect(tls::server_name(&host.host)?, socket).await?).await,
            None => speak_http(socket).await,
        }
    }

    async fn send(
        &self,
        mut connection: SendRequest<Body>,
        host: &Host,
        partition: i32,
        body: Bytes,
    ) -> Result<(StatusCode, Bytes), BoxError> {
        let request = Request::post(format!("{PATH}{partition}")).header(HOST, host.to_string());
        let mut request = request.header(CONTENT_TYPE, "application/json").body(Body::from(body))?;
        request.headers_mut().extend(self.authorization.clone().map(|login| (AUTHORIZATION, login)));
        connection.ready().await?;
        let (head, body) = connection.send_request(request).await?.into_parts();
        let body = to_bytes(Body::new(body), ANSWER_BYTES_MAX).await?;
        self.keep(host, connection);
        Ok((head.status, body))
    }

    fn keep(&self, host: &Host, connection: SendRequest<Body>) {
        let mut idle = lock(&self.idle);
        idle.retain(|_, connections| {
            connections.retain(|connection| !connection.is_closed());
            !connections.is_empty()
        });
        let connections = idle.entry(host.clone()).or_default();
        if connections.len() < IDLE_CONNECTIONS_MAX {
            connections.push(connection);
        }
    }
}

async fn speak_http(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<SendRequest<Body>, BoxError> {
    let (sender, connection) = handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    Ok(sender)
}

//! Connections that stay open for further requests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use http_body_util::{BodyExt, Limited};
use hyper::body::{Body, Bytes, Incoming};
use hyper::client::conn::http1::SendRequest;
use rustls::ClientConfig;
use tokio::task::AbortHandle;
use tokio::time::timeout;

use super::connection::{connect, protocol_error, start_http, start_tls, tunnel};
use super::progress::{Progress, STEP_BYTES, SteppedBody};
use crate::http::{Request, Response};
use crate::{Error, Proxy};

/// A request may stall one second longer for each of these in its body, because socket buffers hide its last progress.
const BYTES_A_SECOND_MIN: usize = 256 << 10;
/// A server's `Content-Length` reserves at most this much before the bytes arrive.
const RESERVED_BYTES_MAX: u64 = 64 << 20;

type Address = (String, u16);

/// By default a pool has no proxy and no timeouts.
#[derive(Clone)]
pub struct PoolOptions {
    /// The connection to the proxy itself has no TLS.
    pub proxy: Option<Proxy>,
    /// For each server.
    pub idle_connections_max: usize,
    /// A connection that has been idle for longer is not used again, since a firewall may have forgotten it.
    pub idle_timeout: Duration,
    /// The limit for opening a connection, with its tunnel and TLS.
    pub connect_timeout: Duration,
    /// The longest wait for progress of a request, for the start of its response, and for each further piece of that.
    pub stall_timeout: Duration,
}

impl Default for PoolOptions {
    fn default() -> PoolOptions {
        PoolOptions {
            proxy: None,
            idle_connections_max: 8,
            idle_timeout: Duration::MAX,
            connect_timeout: Duration::MAX,
            stall_timeout: Duration::MAX,
        }
    }
}

struct Connection {
    sender: SendRequest<SteppedBody>,
    task: AbortHandle,
    used_at: Instant,
}

impl Drop for Connection {
    /// Otherwise the task would keep the request's body for as long as a hung server does not read it.
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Keeps a few idle connections to each server. They live on the runtime that has opened them.
pub struct Pool {
    tls: Option<Arc<ClientConfig>>,
    response_bytes_max: usize,
    options: PoolOptions,
    idle: Mutex<BTreeMap<Address, Vec<Connection>>>,
}

impl Pool {
    /// With `tls` all connections are https, and without it http.
    pub fn new(tls: Option<Arc<ClientConfig>>, response_bytes_max: usize) -> Pool {
        Pool::with_options(tls, response_bytes_max, PoolOptions::default())
    }

    /// Like `new`, with a proxy or timeouts.
    pub fn with_options(
        tls: Option<Arc<ClientConfig>>,
        response_bytes_max: usize,
        options: PoolOptions,
    ) -> Pool {
        Pool { tls, response_bytes_max, options, idle: Mutex::default() }
    }

    /// Sends a request that has a path and the header `Host`, and reads the whole response. The caller limits the time.
    ///
    /// The request must be idempotent: if it fails on an idle connection, it is sent again on a new one.
    pub async fn send(
        &self,
        host: &str,
        port: u16,
        request: Request<Bytes>,
    ) -> Result<Response<Bytes>, Error> {
        let address = (host.to_owned(), port);
        let idle = self.lock().get_mut(&address).and_then(Vec::pop);
        // The server may have closed an idle connection.
        if let Some(connection) = idle
            && self.is_usable(&connection)
            && let Ok(response) = self.exchange(connection, &address, request.clone()).await
        {
            return Ok(response);
        }
        let opened = timeout(self.options.connect_timeout, self.open(host, port)).await;
        let connection = opened.map_err(|_| Error::Timeout { was_connected: false })??;
        self.exchange(connection, &address, request).await
    }

    async fn open(&self, host: &str, port: u16) -> Result<Connection, Error> {
        let socket = match &self.options.proxy {
            Some(proxy) => tunnel(proxy, host, port).await?,
            None => connect(host, port).await?,
        };
        let (sender, task) = match &self.tls {
            Some(config) => start_http(start_tls(socket, host, Arc::clone(config)).await?).await?,
            None => start_http(socket).await?,
        };
        Ok(Connection { sender, task, used_at: Instant::now() })
    }

    async fn exchange(
        &self,
        mut connection: Connection,
        address: &Address,
        request: Request<Bytes>,
    ) -> Result<Response<Bytes>, Error> {
        let upload_time = Duration::from_secs((request.body().len() / BYTES_A_SECOND_MIN) as u64);
        let progress = request.extensions().get::<Progress>().cloned().unwrap_or_default();
        let request = request.map(|rest| SteppedBody { rest, progress: progress.clone() });
        let sending = async {
            connection.sender.ready().await?;
            connection.sender.send_request(request).await
        };
        let sent = progress.timeout(self.options.stall_timeout.saturating_add(upload_time), sending).await;
        let response = sent.ok_or(Error::Timeout { was_connected: true })?.map_err(protocol_error)?;
        let (head, body) = response.into_parts();
        let body = self.read(body, &progress).await?;
        self.keep(address, connection);
        Ok(Response::from_parts(head, body))
    }

    /// Copies each piece at once, so that hyper reads into the same buffer again.
    async fn read(&self, body: Incoming, progress: &Progress) -> Result<Bytes, Error> {
        let mut body = Limited::new(body, self.response_bytes_max);
        let mut bytes = Vec::with_capacity(body.size_hint().lower().min(RESERVED_BYTES_MAX) as usize);
        loop {
            let frame = timeout(self.options.stall_timeout, body.frame()).await;
            let Some(frame) = frame.map_err(|_| Error::Timeout { was_connected: true })? else {
                return Ok(bytes.into());
            };
            if let Some(data) = frame.map_err(protocol_error)?.data_ref() {
                if bytes.len() % STEP_BYTES + data.len() >= STEP_BYTES {
                    progress.advance();
                }
                bytes.extend_from_slice(data);
            }
        }
    }

    fn is_usable(&self, connection: &Connection) -> bool {
        !connection.sender.is_closed() && connection.used_at.elapsed() < self.options.idle_timeout
    }

    fn keep(&self, address: &Address, mut connection: Connection) {
        connection.used_at = Instant::now();
        let mut idle = self.lock();
        idle.retain(|_, connections| {
            connections.retain(|connection| self.is_usable(connection));
            !connections.is_empty()
        });
        let connections = idle.entry(address.clone()).or_default();
        if connections.len() < self.options.idle_connections_max {
            connections.push(connection);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Address, Vec<Connection>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

//! Connections that stay open for further requests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1::SendRequest;
use rustls::ClientConfig;

use super::connection::{connect, protocol_error, start_http, start_tls};
use crate::Error;
use crate::http::{Request, Response};

const IDLE_CONNECTIONS_MAX: usize = 8;

type Address = (String, u16);
type Connection = SendRequest<Full<Bytes>>;

/// Keeps a few idle connections to each server. They live on the runtime that has opened them.
pub struct Pool {
    tls: Option<Arc<ClientConfig>>,
    response_bytes_max: usize,
    idle: Mutex<BTreeMap<Address, Vec<Connection>>>,
}

impl Pool {
    /// With `tls` all connections are https, and without it http.
    pub fn new(tls: Option<Arc<ClientConfig>>, response_bytes_max: usize) -> Pool {
        Pool { tls, response_bytes_max, idle: Mutex::default() }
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
            && let Ok(response) = self.exchange(connection, &address, request.clone()).await
        {
            return Ok(response);
        }
        let socket = connect(host, port).await?;
        let connection = match &self.tls {
            Some(config) => start_http(start_tls(socket, host, Arc::clone(config)).await?).await?,
            None => start_http(socket).await?,
        };
        self.exchange(connection, &address, request).await
    }

    async fn exchange(
        &self,
        mut connection: Connection,
        address: &Address,
        request: Request<Bytes>,
    ) -> Result<Response<Bytes>, Error> {
        connection.ready().await.map_err(protocol_error)?;
        let response = connection.send_request(request.map(Full::new)).await.map_err(protocol_error)?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, self.response_bytes_max).collect().await.map_err(protocol_error)?;
        self.keep(address, connection);
        Ok(Response::from_parts(head, body.to_bytes()))
    }

    fn keep(&self, address: &Address, connection: Connection) {
        let mut idle = self.lock();
        idle.retain(|_, connections| {
            connections.retain(|connection| !connection.is_closed());
            !connections.is_empty()
        });
        let connections = idle.entry(address.clone()).or_default();
        if connections.len() < IDLE_CONNECTIONS_MAX {
            connections.push(connection);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Address, Vec<Connection>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

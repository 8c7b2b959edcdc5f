//! Asks other instances for a partition. The connections live on the instance's background thread, and stay open for
//! further queries.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::boxed;
use http_client::http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http_client::http::{HeaderValue, Request, StatusCode};
use http_client::streaming::Pool;
use tokio::runtime::Handle;

use super::QueryError;
use super::page::{Page, Read};
use crate::{BoxError, Host};

/// The path of a request between instances, without the number of the partition.
pub const PATH: &str = "/internal/v1/partitions/";
pub const ANSWER_BYTES_MAX: usize = 64 << 20;

#[derive(Clone)]
pub struct Peers {
    pub background: Handle,
    pub connections: Arc<Pool>,
    pub authorization: Option<HeaderValue>,
    pub timeout: Duration,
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
            .spawn(boxed(async move { drop(sender.send(peers.exchange(&to, partition, body).await)) }));
        let outcome = receiver.recv_timeout(self.timeout);
        exchange.abort();
        let (status, body) =
            outcome.map_err(|_| format!("no response within {} ms", self.timeout.as_millis()))??;
        if status == StatusCode::OK {
            return Ok(Ok(serde_json::from_slice(&body).map_err(|_| "its response is not a page of rows")?));
        }
        let refusal: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
        Ok(Err(match (status.as_u16(), refusal["message"].as_str()) {
            (401 | 403, _) => QueryError::Failed(format!(
                "{host} refuses this instance's credentials. Give all instances the same credentials."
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
        let request = Request::post(format!("{PATH}{partition}")).header(HOST, host.to_string());
        let mut request = request.header(CONTENT_TYPE, "application/json").body(body)?;
        request.headers_mut().extend(self.authorization.clone().map(|login| (AUTHORIZATION, login)));
        let (head, body) = self.connections.send(&host.host, host.port, request).await?.into_parts();
        Ok((head.status, body))
    }
}

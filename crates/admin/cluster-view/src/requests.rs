//! Requests to one broker, each with a timeout.

use std::time::Duration;

use client::raw::Connection;
use client::{ApiRequest, Cluster, Error, ErrorCode, NodeId};
use tokio::time::{Instant, sleep, timeout};

/// The most partitions in one request. A broker answers such a request in about a millisecond.
pub const BATCH_PARTITIONS: usize = 2000;
/// A broker that takes longer counts as unreachable.
pub const TIMEOUT: Duration = Duration::from_secs(10);
pub(crate) const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// Asks one broker.
pub async fn ask<R: ApiRequest>(cluster: &Cluster, broker: i32, request: &R) -> Result<R::Response, Error> {
    ask_at_most(cluster, broker, request, i16::MAX).await
}

/// Like `ask`, with a version of at most `version`.
pub async fn ask_at_most<R: ApiRequest>(
    cluster: &Cluster,
    broker: i32,
    request: &R,
    version: i16,
) -> Result<R::Response, Error> {
    call(&cluster.node(NodeId(broker)).await?, request, version, TIMEOUT).await
}

/// Asks any broker, and another one if the first has just gone.
pub async fn ask_any<R: ApiRequest>(cluster: &Cluster, request: &R) -> Result<R::Response, Error> {
    match call(&cluster.any().await?, request, i16::MAX, TIMEOUT).await {
        Err(error) if error.is_retriable() => call(&cluster.any().await?, request, i16::MAX, TIMEOUT).await,
        outcome => outcome,
    }
}

/// Tries again while a leader or a coordinator moves or loads. A broker that is down fails at once.
pub async fn settled<T, F: Future<Output = Result<T, Error>>>(attempt: impl Fn() -> F) -> Result<T, Error> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match attempt().await {
            Err(Error::Broker(code, _))
                if code.is_retriable()
                    && code != ErrorCode::UnknownTopicOrPartition
                    && Instant::now() < deadline => {}
            outcome => return outcome,
        }
        sleep(RETRY_BACKOFF).await;
    }
}

pub(crate) async fn call<R: ApiRequest>(
    connection: &Connection,
    request: &R,
    version: i16,
    request_timeout: Duration,
) -> Result<R::Response, Error> {
    within(request_timeout, connection, connection.call_at_most(request, version)).await
}

/// Waits for a response on the connection. A silent one is retired, because later requests would wait behind this one.
pub async fn within<T>(
    request_timeout: Duration,
    connection: &Connection,
    response: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    timeout(request_timeout, response).await.unwrap_or_else(|_| {
        connection.retire();
        let (address, seconds) = (connection.address(), request_timeout.as_secs());
        Err(Error::TimedOut(format!("The broker at {address} did not respond within {seconds} s.")))
    })
}

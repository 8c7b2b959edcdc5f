//! Reads the state of a cluster with Kafka's requests. The node that runs the console may also serve these requests, so
//! large questions go out in batches, and only sums and small numbers are kept of each response.
//!
//! Nothing here uses the topic cache of `Cluster`, which would keep every partition for as long as the login lives.

pub mod ages;
pub mod balancer;
pub mod brokers;
pub mod committed;
pub mod configs;
pub mod controller;
pub mod copies;
pub mod disks;
pub mod groups;
pub mod offsets;
pub mod processes;
pub mod tiered;
pub mod topics;
pub mod transactions;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use client::{AclOperation, ApiRequest, Cluster, Connection, Error, ErrorCode, NodeId};
use tokio::time::{Instant, sleep, timeout};

/// The most partitions in one request. A broker answers such a request in about a millisecond.
pub const BATCH_PARTITIONS: usize = 2000;
/// A broker that takes longer counts as unreachable.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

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

async fn call<R: ApiRequest>(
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

/// Whether Kafka's set of authorized operations has this one. A broker that does not tell gets the benefit of the doubt.
pub fn allows(operations: i32, operation: AclOperation) -> bool {
    operations == i32::MIN || operations & (1 << operation as i8) != 0
}

/// Kafka sends a negative number for an unknown value.
pub fn known<T: Default + PartialOrd>(value: T) -> Option<T> {
    (value >= T::default()).then_some(value)
}

/// The sum of the known values, or None if no value is known.
pub fn sum(values: impl IntoIterator<Item = Option<i64>>) -> Option<i64> {
    let mut sum = None;
    for value in values {
        let Some(value) = value else { continue };
        sum = Some(value.saturating_add(sum.unwrap_or(0)));
    }
    sum
}

/// Collects the values of each key.
pub fn grouped<K: Ord, V>(pairs: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, Vec<V>> {
    let mut groups: BTreeMap<K, Vec<V>> = BTreeMap::new();
    pairs.into_iter().for_each(|(key, value)| groups.entry(key).or_default().push(value));
    groups
}

/// Milliseconds since 1970.
pub fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |elapsed| elapsed.as_millis() as i64)
}

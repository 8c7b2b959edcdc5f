//! One connection to one broker. Requests are sent in the order in which they are submitted, and responses arrive in
//! the same order.

#[cfg(feature = "tls")]
pub(crate) mod encryption;
mod frames;
mod login;
mod opening;
mod output;
#[cfg(test)]
mod security_tests;
mod tasks;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use protocol::messages::ApiVersionsResponse;
use protocol::{ApiKey, ApiRequest, Versions};
use tokio::sync::{OnceCell, mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::Instant;

use frames::AnyRequest;
use opening::{Endpoint, Opened};
use tasks::{Outgoing, PendingResponses, Reply, Shared, Tasks};

#[cfg(not(feature = "tls"))]
pub(crate) use crate::absent::encryption;
use crate::boxed::{BoxFuture, SyncFuture};
use crate::cluster::CoordinatorRole;
use crate::throttle::Throttle;
use crate::{ClientConfig, Error};

/// When a response that the broker need not hold back counts as late.
pub(crate) const LATE_AFTER: Duration = Duration::from_secs(1);

/// A connection to a broker. Clones share the same socket, and several requests can be in flight. After a response with
/// a throttle time, new requests are held back for that long.
#[derive(Clone, Debug)]
pub struct Connection {
    inner: Arc<Inner>,
    /// With this, a late request fails as soon as another broker has become the coordinator.
    coordinator: Option<Arc<CoordinatorRole>>,
}

#[derive(Debug)]
struct Inner {
    shared: Arc<Shared>,
    outgoing: mpsc::UnboundedSender<Outgoing>,
    /// The socket's writer task and reader task. They own the queue of pending responses; `waiting` is only a weak
    /// reference to it.
    tasks: [AbortHandle; 2],
    waiting: Weak<PendingResponses>,
    /// The result of `Endpoint::missing_login`, which is called once at most.
    missing_login: OnceCell<Option<Error>>,
}

impl Connection {
    /// Connects, with the TLS handshake and the login that `config` asks for, and asks the broker for its API versions. The
    /// connection logs in again before its session expires (KIP-368). Must be called inside a tokio runtime, which runs
    /// the connection's tasks.
    pub async fn open(address: &str, config: &ClientConfig) -> Result<Connection, Error> {
        let endpoint = Endpoint::new(address, config);
        // The states of a TLS handshake are large. The box keeps them out of every future that may open a connection.
        let opened = Box::pin(endpoint.open()).await;
        let Opened { socket, versions, next_login } = opened
            .inspect_err(|error| tracing::debug!(target: "client", address, %error, "connection failed"))?;
        tracing::debug!(target: "client", address, protocol = config.security.protocol().name(), "connection opened");
        let shared = Arc::new(Shared {
            endpoint,
            versions,
            throttle: Throttle::default(),
            is_closed: AtomicBool::new(false),
            has_answered: AtomicBool::new(false),
            failed_login: OnceLock::new(),
        });
        let (outgoing, queue) = mpsc::unbounded_channel();
        let waiting = Arc::new(Mutex::new(Some(VecDeque::new())));
        let (pending, frame_bytes_max) = (Arc::downgrade(&waiting), config.frame_bytes_max);
        let tasks =
            Tasks { shared: Arc::clone(&shared), waiting, queue, next_login, frame_bytes_max }.spawn(socket);
        let inner = Inner { shared, outgoing, tasks, waiting: pending, missing_login: OnceCell::new() };
        Ok(Connection { inner: Arc::new(inner), coordinator: None })
    }

    pub(crate) fn of_coordinator(self, role: CoordinatorRole) -> Connection {
        Connection { coordinator: Some(Arc::new(role)), ..self }
    }

    /// Whether the oldest request has waited for `LATE_AFTER`.
    pub(crate) fn is_late(&self) -> bool {
        let is_late = || {
            let waiting = self.inner.waiting.upgrade()?;
            let waiting = waiting.lock().ok()?;
            let next = waiting.as_ref()?.front()?;
            Some(next.until + LATE_AFTER <= Instant::now() + next.time_limit)
        };
        is_late().unwrap_or(false)
    }

    pub(crate) async fn wait_while_throttled(&self) {
        self.inner.shared.throttle.wait().await;
    }

    /// Closes the connection at once. All pending requests get an error.
    pub(crate) fn close(&self) {
        self.inner.close();
    }

    /// The broker's `host:port`.
    pub fn address(&self) -> &str {
        &self.inner.shared.endpoint.address
    }

    /// Whether the connection is closed. If the next response is overdue, this call closes the connection first. That
    /// is necessary because the caller that was waiting for the response may have given up, leaving nothing else to
    /// detect the timeout.
    pub fn is_closed(&self) -> bool {
        if self.inner.next_deadline().is_some_and(|until| until <= Instant::now()) {
            self.inner.close();
        }
        // The channel is closed if the runtime of the connection's tasks has ended.
        self.inner.shared.is_closed.load(Ordering::Acquire) || self.inner.outgoing.is_closed()
    }

    /// Prevents `Cluster` from handing this connection out to new callers. Requests in flight are not affected.
    pub fn retire(&self) {
        self.inner.shared.is_closed.store(true, Ordering::Release);
    }

    /// The APIs and features of the broker.
    pub fn versions(&self) -> &ApiVersionsResponse {
        &self.inner.shared.versions
    }

    /// The version in which requests of this API are sent.
    pub fn version(&self, api_key: ApiKey) -> Result<i16, Error> {
        common_version(self.versions(), api_key)
    }

    /// Sends a request in the highest version that both sides support, and waits for the response.
    pub async fn call<R: ApiRequest>(&self, request: &R) -> Result<R::Response, Error> {
        self.call_within(request, self.version(R::KEY)?, self.request_timeout()).await
    }

    /// Like `call`, with a version of at most `max`.
    pub async fn call_at_most<R: ApiRequest>(&self, request: &R, max: i16) -> Result<R::Response, Error> {
        let version = self.version(R::KEY)?.min(max);
        self.call_within(request, version, self.request_timeout()).await
    }

    /// Like `call`, in exactly this version.
    pub async fn call_version<R: ApiRequest>(&self, request: &R, version: i16) -> Result<R::Response, Error> {
        self.call_within(request, version, self.request_timeout()).await
    }

    /// Like `call_version`, with its own time limit for requests that the broker holds back, such as long
    /// fetches and joins.
    pub async fn call_within<R: ApiRequest>(
        &self,
        request: &R,
        version: i16,
        time_limit: Duration,
    ) -> Result<R::Response, Error> {
        let frame = self.round_trip(request, version, time_limit).await?;
        self.inner.decode::<R>(frame, version)
    }

    /// The part of a call that is the same for all APIs.
    fn round_trip(
        &self,
        request: &dyn AnyRequest,
        version: i16,
        time_limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, Error>> {
        let time_limit = time_limit.min(crate::cluster::TIMEOUT_MAX);
        let answer = self.inner.queue(request, version, time_limit);
        Box::pin(async move { self.unless_moved(answer?, time_limit).await })
    }

    /// Waits for a response, but gives up if it is late and the coordinator has moved.
    async fn unless_moved(
        &self,
        answer: oneshot::Receiver<Bytes>,
        time_limit: Duration,
    ) -> Result<Bytes, Error> {
        let response = self.inner.response(answer, time_limit);
        let Some(coordinator) = &self.coordinator else { return response.await };
        let moved = async {
            tokio::time::sleep(LATE_AFTER).await;
            coordinator.moved(self.address()).await;
        };
        tokio::select! {
            biased;
            response = response => response,
            () = moved => {
                self.close();
                Err(Error::Disconnected(format!("{}: no response, and the coordinator has moved", self.address()).into()))
            }
        }
    }

    /// Queues the request immediately, so that requests are sent in the order in which `start` is called. The returned
    /// future waits for the response.
    pub fn start<R: ApiRequest>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<impl Future<Output = Result<R::Response, Error>> + Send + use<R>, Error> {
        let time_limit = self.request_timeout();
        let answer = self.inner.queue(request, version, time_limit)?;
        let inner = Arc::clone(&self.inner);
        Ok(async move { inner.decode::<R>(inner.response(answer, time_limit).await?, version) })
    }

    /// Sends a request that has no response (Produce with acks=0).
    pub fn send_unanswered<R: ApiRequest>(&self, request: &R, version: i16) -> Result<(), Error> {
        self.start_unanswered(request, version).map(drop)
    }

    /// Like `send_unanswered`, but returns a future that resolves once the whole request has been written to the
    /// socket. If the broker reads nothing for `request.timeout.ms`, the connection is closed, so that queued requests
    /// do not wait indefinitely for it to read again.
    pub(crate) fn start_unanswered<R: ApiRequest>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<impl Future<Output = Result<(), Error>> + Send + use<R>, Error> {
        let frame = frames::encode_pieces(&self.inner.shared.endpoint.client_id, request, version)?;
        let (sender, written) = oneshot::channel();
        self.inner.send(Outgoing { frame, reply: Reply::None(sender) })?;
        let (inner, time_limit) = (Arc::clone(&self.inner), self.request_timeout());
        Ok(async move {
            match inner.shared.throttle.timeout(time_limit, written).await {
                Some(written) => written.map_err(|_| inner.shared.ending()),
                None => {
                    inner.close();
                    let (address, ms) = (&inner.shared.endpoint.address, time_limit.as_millis());
                    Err(Error::TimedOut(format!("{address}: a request could not be written within {ms} ms")))
                }
            }
        })
    }

    fn request_timeout(&self) -> Duration {
        self.inner.shared.endpoint.request_timeout
    }
}

impl Inner {
    /// Closes the connection at once. All pending requests get an error.
    fn close(&self) {
        if !self.shared.is_closed.swap(true, Ordering::AcqRel) {
            tracing::debug!(target: "client", address = self.shared.endpoint.address, "connection closed");
        }
        self.tasks.iter().for_each(AbortHandle::abort);
    }

    /// Queues the request and returns the channel on which its response will arrive.
    fn queue(
        &self,
        request: &dyn AnyRequest,
        version: i16,
        time_limit: Duration,
    ) -> Result<oneshot::Receiver<Bytes>, Error> {
        let frame = frames::encode_pieces(&self.shared.endpoint.client_id, request, version)?;
        let (outgoing, answer) = Outgoing::answered(frame, time_limit);
        self.send(outgoing).map(|()| answer)
    }

    fn send(&self, outgoing: Outgoing) -> Result<(), Error> {
        self.outgoing.send(outgoing).map_err(|_| self.shared.ending())
    }

    /// Waits for a response. On a timeout, the connection is closed, as in Kafka's clients, and the next request opens
    /// a new one. The reason is that the broker's host may be gone, which the operating system would take about 15
    /// minutes to notice.
    async fn response(&self, answer: oneshot::Receiver<Bytes>, time_limit: Duration) -> Result<Bytes, Error> {
        match self.shared.throttle.timeout(time_limit, answer).await {
            Some(Ok(frame)) => Ok(frame),
            Some(Err(_)) => Err(self.reason_for_closing().await),
            None => {
                // Close the connection only if the oldest pending response is overdue too. The broker may legitimately
                // be holding an earlier request, such as a JoinGroup, which delays all responses behind it.
                if self.next_deadline().is_none_or(|until| until <= Instant::now()) {
                    self.close();
                }
                tracing::debug!(target: "client", address = self.shared.endpoint.address, ?time_limit, "request timed out");
                Err(timed_out(&self.shared.endpoint.address, time_limit))
            }
        }
    }

    fn decode<R: ApiRequest>(&self, frame: Bytes, version: i16) -> Result<R::Response, Error> {
        let response = frames::decode::<R>(frame, version)?;
        self.shared.throttle.on_response(R::throttle_time_ms(&response));
        Ok(response)
    }

    /// If the broker closed the connection at the first request of a client without credentials, finds out whether it
    /// wants a login.
    fn reason_for_closing(&self) -> SyncFuture<'_, Error> {
        Box::pin(async move {
            let Shared { endpoint, versions, has_answered, .. } = &*self.shared;
            let may_lack_login = endpoint.security.login.is_none()
                && !has_answered.load(Ordering::Acquire)
                && common_version(versions, ApiKey::SaslHandshake).is_ok();
            if may_lack_login
                && let Some(error) = self.missing_login.get_or_init(|| endpoint.missing_login()).await
            {
                return error.clone();
            }
            self.shared.ending()
        })
    }

    /// The time at which the next response is overdue.
    fn next_deadline(&self) -> Option<Instant> {
        let waiting = self.waiting.upgrade()?;
        let waiting = waiting.lock().ok()?;
        let next = waiting.as_ref()?.front()?;
        Some(self.shared.throttle.postpone(next.until, next.time_limit))
    }
}

/// The highest version of an API that both this client and the broker support.
fn common_version(versions: &ApiVersionsResponse, api_key: ApiKey) -> Result<i16, Error> {
    let row = versions.api_keys.iter().find(|row| row.api_key == api_key.code());
    let supported = row.map(|row| Versions::new(row.min_version, row.max_version));
    supported
        .and_then(|supported| api_key.versions().highest_common(supported))
        .ok_or(Error::Unsupported(api_key))
}

fn disconnected(address: &str) -> Error {
    Error::Disconnected(format!("{address}: the connection is closed").into())
}

fn timed_out(address: &str, time_limit: Duration) -> Error {
    Error::TimedOut(format!("{address}: no response within {} ms", time_limit.as_millis()))
}

#[cfg(test)]
mod tests {
    use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    use protocol::messages::{ApiVersionsRequest, OffsetCommitRequest};
    use tokio::time::timeout;

    use super::*;
    use crate::test_broker::TestBroker;
    use crate::{Cluster, Producer, ProducerConfig, ProducerRecord};

    fn cluster(broker: &TestBroker) -> Cluster {
        let request_timeout = Duration::from_millis(300);
        Cluster::new(ClientConfig { request_timeout, ..broker.cluster().config().clone() })
    }

    #[tokio::test]
    async fn requests_on_a_closed_connection_fail_at_once() {
        let broker = TestBroker::start();
        let connection = cluster(&broker).any().await.unwrap();
        broker.state().disconnects = true;
        for _ in 0..2 {
            let answer = connection.call(&ApiVersionsRequest::default()).await;
            assert!(matches!(answer, Err(Error::Disconnected(_))), "{answer:?}");
        }
    }

    #[tokio::test]
    async fn throttled_requests_wait_and_do_not_time_out() {
        let broker = TestBroker::start();
        let connection = broker.cluster().any().await.unwrap();
        broker.state().throttle_time_ms = 2500;
        let (request, start) = (protocol::messages::MetadataRequest::default(), Instant::now());
        connection.call(&request).await.unwrap();
        connection.call_within(&request, 9, Duration::from_secs(2)).await.unwrap();
        assert!(start.elapsed() >= Duration::from_millis(2500));
    }

    /// Each caller gives up before `request.timeout.ms` is over, as `send` does with a shorter
    /// `max.block.ms`.
    #[tokio::test]
    async fn hanging_connection_is_replaced_after_callers_gave_up() {
        let broker = TestBroker::start();
        let cluster = cluster(&broker);
        cluster.refresh(None).await.unwrap();
        broker.state().hangs = true;
        let tries =
            async { while timeout(Duration::from_millis(100), cluster.refresh(None)).await.is_err() {} };
        timeout(Duration::from_secs(10), tries).await.unwrap();
    }

    /// Simulates a power failure on the broker's host, where the client gets no indication that the connection is dead.
    #[tokio::test]
    async fn hanging_connection_is_replaced() {
        let broker = TestBroker::start();
        let config = ProducerConfig { delivery_timeout: Duration::from_secs(10), ..Default::default() };
        let producer = Producer::new(cluster(&broker), config);
        for value in ["a", "b"] {
            let record =
                ProducerRecord { topic: "t".into(), value: Some(value.into()), ..Default::default() };
            producer.send(record).await.unwrap().wait().await.unwrap();
            broker.state().hangs = true;
        }
        assert_eq!(broker.state().values(), ["a", "b"]);
    }

    #[tokio::test]
    async fn timeout_behind_a_slow_request_keeps_the_connection() {
        let broker = TestBroker::start();
        broker.state().slow_commits = Some((1, Duration::from_secs(1)));
        let connection = cluster(&broker).any().await.unwrap();
        let topic = OffsetCommitRequestTopic {
            partitions: vec![OffsetCommitRequestPartition::default()],
            ..Default::default()
        };
        let slow = OffsetCommitRequest {
            generation_id_or_member_epoch: 1,
            topics: vec![topic],
            ..Default::default()
        };
        let version = connection.version(ApiKey::OffsetCommit).unwrap();
        let slow = connection.call_within(&slow, version, Duration::from_secs(60));
        let next = ApiVersionsRequest::default();
        let (slow, next) = tokio::join!(slow, connection.call(&next));
        assert!(slow.is_ok() && matches!(next, Err(Error::TimedOut(_))));
        assert!(!connection.is_closed());
    }
}

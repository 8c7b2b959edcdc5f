//! One connection to one broker. Requests are sent in the order in which they are submitted, and responses arrive in
//! the same order.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use protocol::{
    ApiKey, ApiRequest, ErrorCode, Message, Reader, RequestHeader, ResponseHeader, Str, Versions, Writer,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout};

use crate::throttle::Throttle;
use crate::{ClientConfig, Error};

/// A connection to a broker. Clones share the same socket, and several requests can be in flight. After a response with
/// a throttle time, new requests are held back for that long.
#[derive(Clone, Debug)]
pub struct Connection {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    address: String,
    client_id: Option<Str>,
    request_timeout: Duration,
    outgoing: mpsc::UnboundedSender<Outgoing>,
    closed: Arc<AtomicBool>,
    /// The socket's writer task and reader task. They own the queue of pending responses; `waiting` is only a weak
    /// reference to it.
    tasks: [AbortHandle; 2],
    waiting: Weak<PendingResponses>,
    versions: ApiVersionsResponse,
    throttle: Throttle,
}

#[derive(Debug)]
struct Outgoing {
    frame: Bytes,
    reply: Reply,
}

#[derive(Debug)]
enum Reply {
    PendingResponse(PendingResponse),
    /// The request has no response (acks=0). This channel is signalled once the request has been written.
    None(oneshot::Sender<()>),
}

#[derive(Debug)]
struct PendingResponse {
    reply: oneshot::Sender<Result<Bytes, Error>>,
    /// The deadline for the response.
    until: Instant,
    time_limit: Duration,
}

/// The pending responses to all written requests, in the order of the requests. None once the connection has ended.
type PendingResponses = Mutex<Option<VecDeque<PendingResponse>>>;
type Waiting = Arc<PendingResponses>;

/// State shared by a connection's writer task and reader task.
#[derive(Clone)]
struct Shared {
    waiting: Waiting,
    closed: Arc<AtomicBool>,
    throttle: Throttle,
    address: String,
}

/// After a response arrives, the next response gets at least this long before it times out. A broker responds in order,
/// so the next response may have been held up by the previous one.
const RESPONSE_TIME_MIN: Duration = Duration::from_secs(1);

impl Connection {
    /// Connects and asks the broker for its API versions. Must be called inside a tokio runtime, which runs
    /// the connection's tasks.
    pub async fn open(address: &str, config: &ClientConfig) -> Result<Connection, Error> {
        let connecting = TcpStream::connect(address);
        let socket = match timeout(config.connect_timeout, connecting).await {
            Ok(Ok(socket)) => socket,
            Ok(Err(error)) => return Err(Error::Disconnected(format!("{address}: {error}"))),
            Err(_) => return Err(Error::TimedOut(format!("{address}: the connection timed out"))),
        };
        let _ = socket.set_nodelay(true);
        let (reading, writing) = socket.into_split();
        let (outgoing, queue) = mpsc::unbounded_channel();
        let waiting = Waiting::new(Mutex::new(Some(VecDeque::new())));
        let replies = Arc::downgrade(&waiting);
        let closed = Arc::new(AtomicBool::new(false));
        let throttle = Throttle::default();
        let shared = Shared {
            waiting,
            closed: Arc::clone(&closed),
            throttle: throttle.clone(),
            address: address.to_owned(),
        };
        let write = write(writing, queue, shared.clone());
        let read = read(reading, shared, config.frame_bytes_max);
        let tasks = [tokio::spawn(write).abort_handle(), tokio::spawn(read).abort_handle()];
        let client_id = Some(Str::from(config.client_id.clone()));
        let mut inner = Inner {
            address: address.to_owned(),
            client_id,
            request_timeout: config.request_timeout,
            outgoing,
            closed,
            tasks,
            waiting: replies,
            versions: ApiVersionsResponse::default(),
            throttle,
        };
        inner.versions = inner.fetch_versions().await?;
        Ok(Connection { inner: Arc::new(inner) })
    }

    /// The broker's `host:port`.
    pub fn address(&self) -> &str {
        &self.inner.address
    }

    /// Whether the connection is closed. If the next response is overdue, this call closes the connection first. That
    /// is necessary because the caller that was waiting for the response may have given up, leaving nothing else to
    /// detect the timeout.
    pub fn is_closed(&self) -> bool {
        if self.inner.next_deadline().is_some_and(|until| until <= Instant::now()) {
            self.inner.close();
        }
        self.inner.closed.load(Ordering::Acquire)
    }

    /// Prevents `Cluster` from handing this connection out to new callers. Requests in flight are not affected.
    pub fn retire(&self) {
        self.inner.closed.store(true, Ordering::Release);
    }

    /// The APIs and features of the broker.
    pub fn versions(&self) -> &ApiVersionsResponse {
        &self.inner.versions
    }

    /// The version in which requests of this API are sent.
    pub fn version(&self, api_key: ApiKey) -> Result<i16, Error> {
        let row = self.inner.versions.api_keys.iter().find(|row| row.api_key == api_key.code());
        let row = row.ok_or(Error::Unsupported(api_key))?;
        let supported = Versions::new(row.min_version, row.max_version);
        api_key.versions().highest_common(supported).ok_or(Error::Unsupported(api_key))
    }

    /// Sends a request in the highest version that both sides support, and waits for the response.
    pub async fn call<R: ApiRequest>(&self, request: &R) -> Result<R::Response, Error> {
        let version = self.version(R::KEY)?;
        self.call_version(request, version).await
    }

    /// Like `call`, with a version of at most `max`.
    pub async fn call_at_most<R: ApiRequest>(&self, request: &R, max: i16) -> Result<R::Response, Error> {
        let version = self.version(R::KEY)?.min(max);
        self.call_version(request, version).await
    }

    /// Like `call`, in exactly this version.
    pub async fn call_version<R: ApiRequest>(&self, request: &R, version: i16) -> Result<R::Response, Error> {
        self.call_within(request, version, self.inner.request_timeout).await
    }

    /// Like `call_version`, with its own time limit for requests that the broker holds back, such as long
    /// fetches and joins.
    pub async fn call_within<R: ApiRequest>(
        &self,
        request: &R,
        version: i16,
        time_limit: Duration,
    ) -> Result<R::Response, Error> {
        self.inner.call(request, version, time_limit).await
    }

    /// Queues the request immediately, so that requests are sent in the order in which `start` is called. The returned
    /// future waits for the response.
    pub fn start<R: ApiRequest>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<impl Future<Output = Result<R::Response, Error>> + Send + use<R>, Error> {
        let answer = self.inner.queue(request, version, self.inner.request_timeout)?;
        let inner = Arc::clone(&self.inner);
        Ok(async move { inner.response::<R>(answer, version, inner.request_timeout).await })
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
        let frame = self.inner.frame(request, version)?;
        let (sender, written) = oneshot::channel();
        self.inner.send(Outgoing { frame, reply: Reply::None(sender) })?;
        let inner = Arc::clone(&self.inner);
        Ok(async move {
            match inner.throttle.timeout(inner.request_timeout, written).await {
                Some(written) => written.map_err(|_| disconnected(&inner.address)),
                None => {
                    inner.close();
                    let (address, ms) = (&inner.address, inner.request_timeout.as_millis());
                    Err(Error::TimedOut(format!("{address}: a request could not be written within {ms} ms")))
                }
            }
        })
    }
}

impl Inner {
    /// Closes the connection at once. All pending requests get an error.
    fn close(&self) {
        self.closed.store(true, Ordering::Release);
        self.tasks.iter().for_each(AbortHandle::abort);
    }

    async fn fetch_versions(&self) -> Result<ApiVersionsResponse, Error> {
        let request = ApiVersionsRequest {
            client_software_name: Str::from("barnabas"),
            client_software_version: Str::from(env!("CARGO_PKG_VERSION")),
            ..Default::default()
        };
        for version in [4, 0] {
            let answer = self.queue(&request, version, self.request_timeout)?;
            let frame = self.wait(answer, self.request_timeout).await?;
            // A broker that does not support ApiVersions v4 answers with UNSUPPORTED_VERSION in the v0 format. Retry
            // with v0 in that case.
            let code = frame.get(4..6).map(|code| i16::from_be_bytes([code[0], code[1]]));
            let unknown = code == Some(ErrorCode::UnsupportedVersion.code());
            if unknown && version > 0 {
                continue;
            }
            let response = decode::<ApiVersionsRequest>(frame, version)?;
            Error::check(response.error_code, None)?;
            return Ok(response);
        }
        Err(Error::Unsupported(ApiKey::ApiVersions))
    }

    async fn call<R: ApiRequest>(
        &self,
        request: &R,
        version: i16,
        time_limit: Duration,
    ) -> Result<R::Response, Error> {
        let answer = self.queue(request, version, time_limit)?;
        self.response::<R>(answer, version, time_limit).await
    }

    /// Queues the request and returns the channel on which its response will arrive.
    fn queue<R: ApiRequest>(
        &self,
        request: &R,
        version: i16,
        time_limit: Duration,
    ) -> Result<oneshot::Receiver<Result<Bytes, Error>>, Error> {
        let frame = self.frame(request, version)?;
        let (reply, answer) = oneshot::channel();
        let until = Instant::now() + time_limit;
        self.send(Outgoing {
            frame,
            reply: Reply::PendingResponse(PendingResponse { reply, until, time_limit }),
        })?;
        Ok(answer)
    }

    fn frame<R: ApiRequest>(&self, request: &R, version: i16) -> Result<Bytes, Error> {
        let mut writer = Writer::new();
        let header = RequestHeader {
            api_key: R::KEY.code(),
            api_version: version,
            // Responses are matched to requests by their order, so the correlation id is only an aid for reading
            // network traces.
            correlation_id: i32::from(R::KEY.code()),
            client_id: self.client_id.clone(),
        };
        header.encode(&mut writer)?;
        request.encode(&mut writer, version)?;
        Ok(writer.into_bytes()?)
    }

    fn send(&self, outgoing: Outgoing) -> Result<(), Error> {
        self.outgoing.send(outgoing).map_err(|_| disconnected(&self.address))
    }

    async fn response<R: ApiRequest>(
        &self,
        answer: oneshot::Receiver<Result<Bytes, Error>>,
        version: i16,
        time_limit: Duration,
    ) -> Result<R::Response, Error> {
        let frame = self.wait(answer, time_limit).await?;
        decode::<R>(frame, version)
            .inspect(|response| self.throttle.on_response(R::throttle_time_ms(response)))
    }

    /// Waits for a response. On a timeout, the connection is closed, as in Kafka's clients, and the next request opens
    /// a new one. The reason is that the broker's host may be gone, which the operating system would take about 15
    /// minutes to notice.
    async fn wait(
        &self,
        answer: oneshot::Receiver<Result<Bytes, Error>>,
        time_limit: Duration,
    ) -> Result<Bytes, Error> {
        match self.throttle.timeout(time_limit, answer).await {
            Some(Ok(frame)) => frame,
            Some(Err(_)) => Err(disconnected(&self.address)),
            None => {
                // Close the connection only if the oldest pending response is overdue too. The broker may legitimately
                // be holding an earlier request, such as a JoinGroup, which delays all responses behind it.
                if self.next_deadline().is_none_or(|until| until <= Instant::now()) {
                    self.close();
                }
                let (address, ms) = (&self.address, time_limit.as_millis());
                Err(Error::TimedOut(format!("{address}: no answer within {ms} ms")))
            }
        }
    }

    /// The time at which the next response is overdue.
    fn next_deadline(&self) -> Option<Instant> {
        let waiting = self.waiting.upgrade()?;
        let waiting = waiting.lock().ok()?;
        let next = waiting.as_ref()?.front()?;
        Some(self.throttle.postpone(next.until, next.time_limit))
    }
}

fn decode<R: ApiRequest>(frame: Bytes, version: i16) -> Result<R::Response, Error> {
    let mut reader = Reader::new(frame);
    ResponseHeader::decode(&mut reader, R::KEY, version)?;
    Ok(R::Response::decode(&mut reader, version)?)
}

fn disconnected(address: &str) -> Error {
    Error::Disconnected(format!("{address}: the connection is closed"))
}

async fn write(mut socket: OwnedWriteHalf, mut queue: mpsc::UnboundedReceiver<Outgoing>, shared: Shared) {
    let mut buffer = BytesMut::new();
    let mut unanswered = Vec::new();
    while let Some(first) = queue.recv().await {
        shared.throttle.wait().await;
        let mut next = Some(first);
        // Everything that is queued is sent in one write.
        while let Some(Outgoing { frame, reply }) = next {
            buffer.extend_from_slice(&(frame.len() as u32).to_be_bytes());
            buffer.extend_from_slice(&frame);
            match (reply, shared.waiting.lock().as_deref_mut()) {
                (Reply::PendingResponse(awaited), Ok(Some(waiting))) => waiting.push_back(awaited),
                (Reply::None(written), Ok(Some(_))) => unanswered.push(written),
                // The broker has closed the connection, so stop writing. The socket might still accept bytes, but they
                // would be lost silently.
                _ => return,
            }
            next = if buffer.len() < 1 << 20 { queue.try_recv().ok() } else { None };
        }
        if socket.write_all(&buffer).await.is_err() {
            break;
        }
        buffer.clear();
        for written in unanswered.drain(..) {
            let _ = written.send(());
        }
    }
    fail_pending(&shared);
}

async fn read(mut socket: OwnedReadHalf, shared: Shared, frame_max: usize) {
    while let Ok(size) = socket.read_i32().await {
        let Ok(size) = usize::try_from(size) else { break };
        if size > frame_max {
            break;
        }
        // Do not trust the size that the response claims to have. Allocate only a little more than has actually
        // arrived.
        let mut frame = BytesMut::with_capacity(size.min(1 << 20));
        while frame.len() < size {
            frame.reserve((size - frame.len()).min(1 << 20));
            let missing = (size - frame.len()) as u64;
            match (&mut socket).take(missing).read_buf(&mut frame).await {
                Ok(0) | Err(_) => return fail_pending(&shared),
                Ok(_) => {}
            }
        }
        let answered = shared.waiting.lock().ok().and_then(|mut waiting| {
            let waiting = waiting.as_mut()?;
            let answered = waiting.pop_front();
            if let Some(next) = waiting.front_mut() {
                next.until = next.until.max(Instant::now() + RESPONSE_TIME_MIN);
            }
            answered
        });
        match answered {
            Some(answered) => drop(answered.reply.send(Ok(frame.freeze()))),
            None => break,
        }
    }
    fail_pending(&shared);
}

/// Fails all pending requests of a connection that has ended.
fn fail_pending(Shared { waiting, closed, throttle, address }: &Shared) {
    closed.store(true, Ordering::Release);
    let waiting = waiting.lock().ok().and_then(|mut waiting| waiting.take());
    throttle.lift();
    for next in waiting.into_iter().flatten() {
        let _ = next.reply.send(Err(disconnected(address)));
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::OffsetCommitRequest;
    use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};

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

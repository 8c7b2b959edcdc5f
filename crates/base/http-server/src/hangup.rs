//! Lets a handler notice that its client has gone. hyper does not drop a handler then, because a client such as `nc` closes
//! its side of the connection after the request and still waits for the response. The two cases look alike on the wire.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

/// Work that is done within this time is never given up, so a client that has closed only its side gets its response.
const GRACE_TIME: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A client that closes only its side does so right after its request.
const HALF_CLOSE_TIME: Duration = Duration::from_millis(100);
/// A client that has gone resets the connection within one round trip of the response.
const RESET_TIME: Duration = Duration::from_millis(500);
const SHORT_INTERVAL: Duration = Duration::from_millis(10);

tokio::task_local! {
    static CURRENT: Hangup;
}

/// Watches the connection of a request.
#[derive(Clone, Debug)]
pub struct Hangup(Option<Weak<Socket>>);

impl Hangup {
    /// The connection of the request that this task handles. Outside of a handler there is none, and it never hangs up.
    pub fn current() -> Hangup {
        CURRENT.try_with(Hangup::clone).unwrap_or(Hangup(None))
    }

    /// Makes this the current connection of `work`, for a task that a handler spawns.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// Returns when the client has closed its side of the connection, but not in the first two seconds.
    pub async fn wait(self) {
        let Some(socket) = self.0 else { return std::future::pending().await };
        sleep(GRACE_TIME).await;
        while socket.upgrade().is_some_and(|socket| !socket.has_hung_up()) {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns as soon as the client closes its side, unless it has done so right after its request.
    pub async fn wait_for_late_close(self) {
        sleep(HALF_CLOSE_TIME).await;
        let is_open = || self.0.as_ref().and_then(Weak::upgrade).is_some_and(|socket| !socket.has_hung_up());
        if !is_open() {
            return std::future::pending().await;
        }
        while is_open() {
            sleep(SHORT_INTERVAL).await;
        }
    }

    /// Call it just before a response is returned. `None` if the client's side is open.
    pub fn doubtful_response(&self) -> Option<DoubtfulResponse> {
        let socket = self.0.as_ref()?.upgrade()?;
        socket.has_hung_up().then(|| DoubtfulResponse { socket, deadline: Instant::now() + RESET_TIME })
    }
}

/// A response to a client that has closed its side. Only the client's answer to it tells whether the client still reads.
pub struct DoubtfulResponse {
    socket: Arc<Socket>,
    deadline: Instant,
}

impl DoubtfulResponse {
    pub async fn is_lost(&self) -> bool {
        loop {
            if self.socket.has_failed.load(Ordering::Relaxed) || self.socket.has(PollFlags::ERR) {
                return true;
            }
            if Instant::now() >= self.deadline {
                return false;
            }
            sleep(SHORT_INTERVAL).await;
        }
    }
}

#[derive(Debug)]
struct Socket {
    stream: Mutex<TcpStream>,
    /// A call that fails clears the socket's own error.
    has_failed: AtomicBool,
}

impl Socket {
    /// Unlike a read, this also sees the end behind unread bytes, such as the last record of TLS.
    fn has_hung_up(&self) -> bool {
        self.has(PollFlags::RDHUP | PollFlags::HUP | PollFlags::ERR)
    }

    fn has(&self, flags: PollFlags) -> bool {
        let stream = self.lock();
        let mut polled = [PollFd::new(&*stream, flags)];
        poll(&mut polled, Some(&Timespec::default())).is_ok() && polled[0].revents().intersects(flags)
    }

    fn lock(&self) -> MutexGuard<'_, TcpStream> {
        self.stream.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn call<T>(&self, call: impl FnOnce(Pin<&mut TcpStream>) -> Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        let outcome = call(Pin::new(&mut *self.lock()));
        if matches!(outcome, Poll::Ready(Err(_))) {
            self.has_failed.store(true, Ordering::Relaxed);
        }
        outcome
    }
}

/// A socket that a [`Hangup`] can watch while hyper owns it.
pub(crate) struct WatchedSocket(Arc<Socket>);

impl WatchedSocket {
    pub fn new(stream: TcpStream) -> (WatchedSocket, Hangup) {
        let socket = Arc::new(Socket { stream: Mutex::new(stream), has_failed: AtomicBool::new(false) });
        let hangup = Hangup(Some(Arc::downgrade(&socket)));
        (WatchedSocket(socket), hangup)
    }
}

impl AsyncRead for WatchedSocket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.call(|stream| stream.poll_read(context, buffer))
    }
}

impl AsyncWrite for WatchedSocket {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.0.call(|stream| stream.poll_write(context, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.0.call(|stream| stream.poll_write_vectored(context, slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.call(|stream| stream.poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.call(|stream| stream.poll_shutdown(context))
    }
}

//! The thread that accepts connections. It sleeps in `accept` until the first client comes, and only then starts its
//! runtime.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::pin::pin;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::time::Duration;
use std::{io, thread};

use axum::Router;
use axum::http::request::Parts;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::{Security, catch_panic, connection, cross_site};

/// The backoff after `accept` has failed, which it does while the process has no free file descriptor.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Further connections wait in the listener's backlog.
    pub connections: usize,
    /// The request line and the headers. At least 8 KiB.
    pub head_bytes: usize,
    pub body_bytes: usize,
    pub handshake_time: Duration,
    /// The time for the head of a connection's first request.
    pub head_time: Duration,
    /// The time for the head of each further request. Only a client that has logged in keeps its connection.
    pub idle_time: Duration,
    pub body_time: Duration,
    /// How long a client may leave a response unread.
    pub write_time: Duration,
    /// Whether a handler gets the body while it arrives. The handler then limits its size, and each piece has
    /// `idle_time`.
    pub streams_bodies: bool,
    /// Whether clients without a login keep their connections too.
    pub keeps_all_connections: bool,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            connections: 128,
            head_bytes: 32 << 10,
            body_bytes: 1 << 20,
            handshake_time: Duration::from_secs(5),
            head_time: Duration::from_secs(5),
            idle_time: Duration::from_secs(150),
            body_time: Duration::from_secs(10),
            write_time: Duration::from_secs(5),
            streams_bodies: false,
            keeps_all_connections: false,
        }
    }
}

pub struct Service {
    pub router: Router,
    /// Whether everybody may ask for this path: without a login, and under any host name.
    pub is_public: fn(&str) -> bool,
    pub limits: Limits,
}

/// A running server. It runs until the process ends.
pub struct Server {
    pub(crate) service: Service,
    /// The names under which the server may be asked without TLS, beside `localhost` and addresses. `None` allows all.
    pub(crate) hosts: Option<Vec<String>>,
    security: RwLock<Option<Arc<Security>>>,
    pub(crate) cross_site: OnceLock<Box<CrossSiteRule>>,
}

type CrossSiteRule = dyn Fn(&Parts) -> bool + Send + Sync;

impl Server {
    /// Lets a page of another site change something if `is_allowed` accepts its request. Only the first call counts.
    pub fn allow_cross_site(&self, is_allowed: impl Fn(&Parts) -> bool + Send + Sync + 'static) {
        let _ = self.cross_site.set(Box::new(is_allowed));
    }

    /// Replaces the certificates and the logins. Open connections keep their TLS session, and their next request needs
    /// one of the new logins.
    pub fn replace_security(&self, security: Security) {
        *self.security.write().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(security));
    }

    pub(crate) fn security(&self) -> Option<Arc<Security>> {
        self.security.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// Serves the listener on a new thread. Without `security`, the server speaks plain HTTP and asks for no login.
pub fn start(listener: TcpListener, service: Service, security: Option<Security>) -> io::Result<Arc<Server>> {
    let is_on_loopback = listener.local_addr()?.ip().to_canonical().is_loopback();
    start_with_hosts(listener, service, security, is_on_loopback.then(Vec::new))
}

/// Like `start`. With `hosts`, a request without TLS must name one of them, `localhost` or an address.
pub fn start_with_hosts(
    listener: TcpListener,
    service: Service,
    security: Option<Security>,
    hosts: Option<Vec<String>>,
) -> io::Result<Arc<Server>> {
    let hosts = hosts.or_else(|| cross_site::CONTAINER_HOSTS.get().map(|_| Vec::new()));
    let security = RwLock::new(security.map(Arc::new));
    let server = Arc::new(Server { service, hosts, security, cross_site: OnceLock::new() });
    let serving = Arc::clone(&server);
    thread::Builder::new().name("http".to_owned()).spawn(move || {
        loop {
            if let Err(error) = listener.accept().and_then(|first| run(&serving, &listener, first)) {
                tracing::debug!("http: {error}");
                thread::sleep(ACCEPT_BACKOFF);
            }
        }
    })?;
    Ok(server)
}

/// Starts the runtime, and serves the first connection and all later ones. Returns only if it cannot start.
fn run(
    server: &Arc<Server>,
    listener: &TcpListener,
    (socket, peer): (TcpStream, SocketAddr),
) -> io::Result<()> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().thread_name("http-worker").build()?.block_on(async {
        socket.set_nonblocking(true)?;
        let first = (tokio::net::TcpStream::from_std(socket)?, peer);
        let listener = tokio::net::TcpListener::from_std(nonblocking(listener)?)?;
        serve_connections(server, &listener, Some(first)).await;
        Ok(())
    })
}

/// Serves the listener on the caller's runtime, under every host name. Dropping the future closes the port and all
/// connections.
pub async fn serve(listener: tokio::net::TcpListener, service: Service, security: Option<Security>) {
    let security = RwLock::new(security.map(Arc::new));
    let server = Arc::new(Server { service, hosts: None, security, cross_site: OnceLock::new() });
    serve_connections(&server, &listener, None).await;
}

async fn serve_connections(
    server: &Arc<Server>,
    listener: &tokio::net::TcpListener,
    mut first: Option<(tokio::net::TcpStream, SocketAddr)>,
) {
    let places = Arc::new(Semaphore::new(server.service.limits.connections));
    let mut connections = JoinSet::new();
    while let Ok(place) = Arc::clone(&places).acquire_owned().await {
        let (socket, peer) = match first.take() {
            Some(first) => first,
            None => accept(listener).await,
        };
        while connections.try_join_next().is_some() {}
        let server = Arc::clone(server);
        connections.spawn(async move {
            match catch_panic(pin!(connection::serve(server, socket, peer.ip()))).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::debug!("http: connection of {peer}: {error}"),
                // A response that has begun can only be cut off.
                Err(panic) => {
                    tracing::error!("http: the connection of {peer} has ended with a panic: {panic}")
                }
            }
            drop(place);
        });
    }
}

fn nonblocking(listener: &TcpListener) -> io::Result<TcpListener> {
    let listener = listener.try_clone()?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

async fn accept(listener: &tokio::net::TcpListener) -> (tokio::net::TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) => tracing::debug!("http: {error}"),
        }
        tokio::time::sleep(ACCEPT_BACKOFF).await;
    }
}

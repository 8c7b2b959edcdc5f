//! Runs TLS handshakes, and whatever may block before a login, on threads of their own, so that neither a slow peer nor
//! a signature delays an actor. The threads start when they are first needed.

use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use client::boxed;
use tls::{ClientTls, ServerTls};
use tokio::runtime::Handle;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::TlsSession;

/// The node has one thread for the handshakes of clients for each this many processors.
const PROCESSORS_PER_THREAD: usize = 4;
/// On a shared processor, an actor that wakes up then runs first, and handshakes still get a quarter of a busy one.
const CLIENT_NICENESS: i32 = 5;
/// The most threads that wait for a token endpoint or a KDC at the same time.
const BLOCKING_THREADS_MAX: usize = 4;

/// A connection whose handshake has succeeded.
pub struct Established {
    pub socket: TcpStream,
    pub session: Box<TlsSession>,
    /// The principal of the client's certificate, if it was asked for and the client has presented one.
    pub principal: Option<Arc<str>>,
}

#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The peer has closed the connection without an error of TLS, as health checks do.
    #[error("the peer closed the connection during the TLS handshake")]
    Closed,
    #[error("the TLS handshake failed: {0}")]
    Failed(String),
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> HandshakeError {
        match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(error) => HandshakeError::Failed(tls::explain(error)),
            None => match error.kind() {
                ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => {
                    HandshakeError::Closed
                }
                _ => HandshakeError::Failed(error.to_string()),
            },
        }
    }
}

impl From<tls::Error> for HandshakeError {
    fn from(error: tls::Error) -> HandshakeError {
        HandshakeError::Failed(error.to_string())
    }
}

pub type Handshake = Result<Established, HandshakeError>;

/// How to treat the handshake of an accepted connection.
#[derive(Clone, Copy)]
pub struct HandshakeOptions {
    pub wants_principal: bool,
    pub may_be_node: bool,
}

pub struct Handshakes {
    for_clients: Vec<Worker>,
    next: AtomicUsize,
    /// Connections to and from other nodes have their own thread, so that they do not wait behind a crowd of clients.
    for_nodes: Worker,
}

impl Default for Handshakes {
    fn default() -> Handshakes {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let for_clients = (0..processors.div_ceil(PROCESSORS_PER_THREAD))
            .map(|_| Worker { niceness: CLIENT_NICENESS, ..Worker::default() });
        Handshakes {
            for_clients: for_clients.collect(),
            next: AtomicUsize::new(0),
            for_nodes: Worker::default(),
        }
    }
}

impl Handshakes {
    /// Runs the server's side of a handshake, and calls `done` with its result.
    pub fn accept(
        &self,
        socket: TcpStream,
        keys: Arc<ServerTls>,
        HandshakeOptions { wants_principal, may_be_node }: HandshakeOptions,
        timeout: Duration,
        done: impl FnOnce(Handshake) + Send + 'static,
    ) {
        let handshake = async move {
            let socket = tokio::net::TcpStream::from_std(socket)?;
            let stream = TlsAcceptor::from(Arc::clone(&keys.config)).accept(socket).await?;
            let (socket, connection) = stream.into_inner();
            let leaf = connection.peer_certificates().and_then(<[_]>::first).filter(|_| wants_principal);
            let principal = leaf.map(|leaf| keys.principal(leaf)).transpose()?.map(Arc::from);
            Ok(Established { socket: socket.into_std()?, session: TlsSession::new(connection), principal })
        };
        let index = self.next.fetch_add(1, Ordering::Relaxed) % self.for_clients.len();
        let worker = if may_be_node { &self.for_nodes } else { &self.for_clients[index] };
        worker.run(handshake, timeout, done);
    }

    /// Runs the client's side of a handshake with the node at `host`, and calls `done` with its result.
    pub fn connect(
        &self,
        socket: TcpStream,
        keys: Arc<ClientTls>,
        host: Arc<str>,
        timeout: Duration,
        done: impl FnOnce(Handshake) + Send + 'static,
    ) {
        let handshake = async move {
            let socket = tokio::net::TcpStream::from_std(socket)?;
            let connector = TlsConnector::from(Arc::clone(&keys.config));
            let (socket, connection) =
                connector.connect(tls::server_name(&host)?, socket).await?.into_inner();
            Ok(Established {
                socket: socket.into_std()?,
                session: TlsSession::new(connection),
                principal: None,
            })
        };
        self.for_nodes.run(handshake, timeout, done);
    }

    /// Prepares this node's login at `host`, which may need a token or a ticket, and calls `done` with the result.
    pub fn prepare_login(
        &self,
        login: Arc<sasl::Login>,
        host: Arc<str>,
        done: impl FnOnce(Result<sasl::Exchange, String>) + Send + 'static,
    ) {
        match self.for_nodes.handle() {
            Ok(handle) => {
                handle.spawn_blocking(move || done(login.begin(&host).map_err(|error| error.to_string())));
            }
            Err(error) => done(Err(error.to_string())),
        }
    }
}

/// A thread that runs many handshakes at once.
#[derive(Default)]
struct Worker {
    running: Mutex<Option<Handle>>,
    /// How much lower than an actor's the thread's priority is.
    niceness: i32,
}

impl Worker {
    fn run(
        &self,
        handshake: impl Future<Output = Handshake> + Send + 'static,
        timeout: Duration,
        done: impl FnOnce(Handshake) + Send + 'static,
    ) {
        let handle = match self.handle() {
            Ok(handle) => handle,
            Err(error) => return done(Err(error.into())),
        };
        handle.spawn(boxed(async move {
            let late = || {
                let ms = timeout.as_millis();
                HandshakeError::Failed(format!("it took more than {ms} ms (barnabas.login.timeout.ms)"))
            };
            done(tokio::time::timeout(timeout, handshake).await.unwrap_or_else(|_| Err(late())));
        }));
    }

    /// Returns the handle of the thread's runtime. Starts the thread if it is not running.
    fn handle(&self) -> io::Result<Handle> {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(handle) = &*running {
            return Ok(handle.clone());
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .max_blocking_threads(BLOCKING_THREADS_MAX)
            .thread_name("node-login")
            .build()?;
        let handle = runtime.handle().clone();
        let thread = std::thread::Builder::new().name("handshakes".to_owned());
        let niceness = self.niceness;
        thread.spawn(move || {
            // After an error, the thread keeps its priority.
            let _ = crate::system::priority::lower(niceness);
            runtime.block_on(std::future::pending::<()>());
        })?;
        Ok(running.insert(handle).clone())
    }
}

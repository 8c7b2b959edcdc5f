//! A running registry. One thread follows the topic and takes part in the election; each listener has a thread of its own.

mod election;
mod logins;
mod look_up;
mod reader;
mod serving;
mod shared_state;
mod topic;
mod workers;
mod writer;

use std::net::TcpListener;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use client::{Cluster, TopicPartition};
use tokio::sync::{oneshot, watch};

pub use look_up::LookUp;

use crate::Settings;
use crate::settings::Listener;
use crate::state::State;
use election::{Identity, Leader};
use shared_state::SharedState;
use workers::Workers;

const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// A registry that runs until this is dropped. It then leaves its group, and its listeners answer with the status 503.
pub struct Registry {
    urls: Vec<String>,
    node: Arc<Node>,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

/// What the threads of a registry share.
struct Node {
    settings: Settings,
    cluster: Cluster,
    partition: TopicPartition,
    own: Identity,
    state: SharedState,
    /// The offset after the last record in `state`.
    applied: watch::Sender<i64>,
    leader: watch::Sender<Leader>,
    /// The right to write. Its lock lets one change be decided at a time.
    epoch: tokio::sync::Mutex<Option<writer::Epoch>>,
    /// Whether the writer is looking for the coordinator that hands out its epochs, or has found none.
    lacks_coordinator: AtomicBool,
    /// Lets the log name a missing ACL for the transactional id only once.
    acl_warning: std::sync::Once,
    workers: Workers,
    /// Held while a `LookUp` parses a schema.
    look_up_turn: std::sync::Mutex<()>,
    logins: Option<logins::Logins>,
    cluster_id: std::sync::OnceLock<String>,
}

impl Registry {
    /// Creates the topic if it is missing, reads it to its end, and then serves the listeners. Blocks until then.
    pub fn start(settings: Settings) -> Result<Registry, String> {
        let sockets = settings.listeners.iter().map(bind).collect::<Result<Vec<_>, _>>()?;
        Registry::start_on(settings, sockets)
    }

    /// Like `start`, with a bound socket for each listener.
    pub fn start_on(settings: Settings, sockets: Vec<TcpListener>) -> Result<Registry, String> {
        let bound = sockets.iter().zip(&settings.listeners).map(|(socket, listener)| {
            let port = socket.local_addr().map_err(|error| error.to_string())?.port();
            Ok(Listener { port, ..listener.clone() })
        });
        let bound = bound.collect::<Result<Vec<_>, String>>()?;
        let mut options =
            client::ClientConfig::from_properties(&settings.client).map_err(|error| error.to_string())?;
        options.warn = |text| tracing::warn!("schema registry: {text}");
        let node = Arc::new(Node {
            cluster: Cluster::new(options),
            partition: TopicPartition { topic: settings.topic.as_str().into(), partition: 0 },
            own: Identity::of(&settings, &bound)?,
            state: SharedState::new(State::new(settings.level)),
            applied: watch::Sender::new(0),
            leader: watch::Sender::new(Leader::Unknown),
            epoch: tokio::sync::Mutex::default(),
            lacks_coordinator: AtomicBool::new(false),
            acl_warning: std::sync::Once::new(),
            workers: Workers::new(),
            look_up_turn: std::sync::Mutex::default(),
            logins: settings.needs_login.then(|| logins::Logins::new(&settings)).transpose()?,
            cluster_id: std::sync::OnceLock::new(),
            settings,
        });
        let securities = bound
            .iter()
            .map(|listener| serving::security(&node.settings, listener))
            .collect::<Result<Vec<_>, _>>()?;
        let ((stop, stopped), (report, loaded)) = (oneshot::channel(), mpsc::channel());
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| error.to_string())?;
        let running = Arc::clone(&node);
        let thread = std::thread::Builder::new().name("schema-registry".to_owned());
        let thread = thread
            .spawn(move || runtime.block_on(running.run(report, stopped)))
            .map_err(|error| error.to_string())?;
        let registry = Registry {
            urls: bound.iter().map(|each| url(each.has_tls, &each.host, each.port)).collect(),
            node: Arc::clone(&node),
            stop: Some(stop),
            thread: Some(thread),
        };
        loaded.recv().map_err(|error| error.to_string())??;
        for (socket, security) in sockets.into_iter().zip(securities) {
            serving::start(&node, socket, security).map_err(|error| error.to_string())?;
        }
        Ok(registry)
    }

    /// The URL of each listener, with the port that is bound.
    pub fn urls(&self) -> &[String] {
        &self.urls
    }

    /// Lets this process read the schemas.
    pub fn look_up(&self) -> LookUp {
        LookUp(Arc::clone(&self.node))
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        self.stop.take();
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Node {
    async fn run(self: Arc<Node>, report: mpsc::Sender<Result<(), String>>, stopped: oneshot::Receiver<()>) {
        let mut member = election::Member::new(&self);
        let load = async {
            self.prepare_topic().await?;
            let follower = Arc::clone(&self);
            let reader = tokio::spawn(async move {
                // Without its reader, a registry would seem alive and serve an old state.
                let outcome = barnabas_http::catch_panic(std::pin::pin!(follower.follow())).await;
                outcome.unwrap_or_else(|_| std::process::abort())
            });
            tokio::select! {
                caught_up = self.catch_up() => caught_up.map_err(|error| error.to_string()),
                refusal = reader => Err(refusal.map_or_else(|error| error.to_string(), |error| error.to_string())),
            }
        };
        let late = |_| Err("no response within kafkastore.init.timeout.ms".to_owned());
        let loaded = tokio::time::timeout(self.settings.start_time, load).await.unwrap_or_else(late);
        let (servers, is_loaded) = (self.cluster.config().bootstrap_servers.join(","), loaded.is_ok());
        let _ = report.send(loaded.map_err(|reason| {
            format!("cannot read the topic {} at {servers}: {reason}", self.settings.topic)
        }));
        if is_loaded {
            tokio::select! {
                _ = stopped => {}
                _ = async { tokio::join!(self.check_transactional_id(), self.keep_electing(&mut member)) } => {}
            }
        }
        self.leader.send_replace(Leader::Stopped);
        member.leave().await;
    }

    /// Never returns. After a panic the node joins the group again.
    async fn keep_electing(&self, member: &mut election::Member) {
        while let Err(panic) = barnabas_http::catch_panic(std::pin::pin!(member.take_part())).await {
            tracing::error!("schema registry: the election has failed with a panic: {panic}");
            self.leader.send_replace(Leader::Unknown);
            tokio::time::sleep(10 * RETRY_BACKOFF).await;
        }
    }
}

fn bind(listener: &Listener) -> Result<TcpListener, String> {
    let failed =
        |error| format!("cannot listen on {}: {error}", url(listener.has_tls, &listener.host, listener.port));
    TcpListener::bind((listener.host.as_str(), listener.port)).map_err(failed)
}

fn url(has_tls: bool, host: &str, port: u16) -> String {
    let scheme = if has_tls { "https" } else { "http" };
    if host.contains(':') {
        format!("{scheme}://[{host}]:{port}")
    } else {
        format!("{scheme}://{host}:{port}")
    }
}

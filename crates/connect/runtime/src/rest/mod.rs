//! Kafka Connect's REST API. A request passes the login, is routed by its path, and goes on to another worker if the
//! herder names one. Handlers never block: they wait for the herder and for the worker's threads.

pub mod bodies;
mod call;
mod connectors;
mod loggers;
mod metrics;
mod peers;
mod plugins;
mod routes;
mod serving;

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use axum::http::request::Parts;
pub use call::escape;
use connect_cluster::{Error, Herder, InternalAnswer, InternalRequest, Surroundings};
use gateway::ConnectUse;
pub use loggers::Loggers;
pub use peers::Peers;
pub use serving::{security, serve};
use tokio::sync::watch;
#[cfg(test)]
pub use {call::segments, plugins::is_in_range, routes::Action, routes::Route};

use crate::settings::{Headers, Logins, Passwords};

/// The timeout for one request, as in Kafka.
const REQUEST_TIME: Duration = Duration::from_secs(90);
/// The task configs of a connector with many partitions take megabytes.
const BODY_BYTES_MAX: usize = 16 << 20;

/// What all listeners of a process share.
pub struct Api {
    /// The herders by the start of their paths. A worker has one, under the empty text. MirrorMaker has one for each
    /// flow, under `SOURCE/TARGET/`, and serves only the requests of other workers.
    pub herders: RwLock<BTreeMap<String, Herder>>,
    /// `None` until a broker has answered.
    pub cluster_id: watch::Sender<Option<String>>,
    pub logins: Logins,
    /// A further login, which may only read.
    pub reader: Option<Passwords>,
    /// `rest.show.secrets`.
    pub shows_secrets: bool,
    pub headers: Headers,
    pub loggers: Loggers,
    pub peers: Peers,
}

impl Api {
    /// The URL for the other workers. MirrorMaker without a port has a name that is no URL.
    pub fn advertised_url(&self) -> String {
        self.peers
            .advertised
            .as_ref()
            .map_or_else(|| format!("mirror-maker-{}", std::process::id()), |it| format!("{it}/"))
    }

    /// `host:port` of the advertised URL.
    fn worker_id(&self) -> String {
        self.advertised_url().trim_end_matches('/').rsplit('/').next().unwrap_or_default().to_owned()
    }

    fn is_reader(&self, head: &Parts) -> bool {
        self.reader.as_ref().is_some_and(|reader| reader.accepts_header(&head.headers))
    }

    /// Fails with 401 or 403 unless the caller has the right.
    async fn check(&self, head: &Parts, wanted: ConnectUse) -> Result<(), Error> {
        if wanted != ConnectUse::Control && self.is_reader(head) {
            return Ok(());
        }
        self.logins.check(&head.headers, wanted).await
    }

    /// Whether the caller has the right. A wrong login and a cluster that does not answer are errors.
    async fn allows(&self, head: &Parts, wanted: ConnectUse) -> Result<bool, Error> {
        if self.is_reader(head) {
            return Ok(wanted != ConnectUse::Control);
        }
        match self.logins.check(&head.headers, wanted).await {
            Err(error) if error.status() == 403 => Ok(false),
            outcome => outcome.map(|()| true),
        }
    }

    fn herder(&self, prefix: &str) -> Option<Herder> {
        self.herders.read().unwrap_or_else(PoisonError::into_inner).get(prefix).cloned()
    }

    pub fn set_herder(&self, prefix: &str, herder: Herder) {
        self.herders.write().unwrap_or_else(PoisonError::into_inner).insert(prefix.to_owned(), herder);
    }
}

/// The process, as the herder with this prefix sees it.
pub struct Process {
    pub api: Arc<Api>,
    pub prefix: String,
}

impl Surroundings for Process {
    fn send(&self, request: InternalRequest) -> InternalAnswer {
        let (api, prefix) = (Arc::clone(&self.api), self.prefix.clone());
        Box::pin(async move { api.peers.send_internal(request, &prefix).await })
    }

    fn set_log_level(&self, logger: &str, level: &str) {
        if let Err(error) = self.api.loggers.set(logger, level) {
            tracing::warn!("a log level of the cluster is not applied: {error}");
        }
    }
}

fn not_found() -> Error {
    Error::new(404, "HTTP 404 Not Found")
}

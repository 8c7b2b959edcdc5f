//! Asks the leaders of partitions for their high watermarks, as a client with the login that this node uses at other
//! brokers. The requests run on the thread of a scrape, so a node that is never scraped opens no connection.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use client::{ClientConfig, Cluster, Error};
use metadata::configs::Properties;
use metadata::image::MetadataImage;
use protocol::Str;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::observability::audit::OwnLogin;

/// How long a scrape waits for the leaders. Prometheus gives up after 10 s by default.
const TIMEOUT: Duration = Duration::from_secs(2);
const CLIENT_ID: &str = "barnabas-metrics";

/// By topic and partition.
pub type HighWatermarks = BTreeMap<(Str, i32), i64>;
/// The partitions that each leader is asked for, by topic.
pub type Wanted = BTreeMap<i32, BTreeMap<Str, BTreeSet<i32>>>;

pub struct LeaderClient {
    /// The name of the listener between brokers.
    listener: String,
    own_login: OwnLogin,
    runtime: OnceLock<Option<Runtime>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The connections of earlier scrapes, and the login with which they were opened.
    cluster: Option<(Properties, Cluster)>,
    has_warned: bool,
}

impl LeaderClient {
    pub fn new(listener: String, own_login: OwnLogin) -> LeaderClient {
        LeaderClient { listener, own_login, runtime: OnceLock::new(), state: Mutex::default() }
    }

    /// Blocks for at most `TIMEOUT`. The result lacks the partitions whose leaders have failed to respond.
    pub fn high_watermarks(&self, image: &MetadataImage, wanted: Wanted) -> HighWatermarks {
        let mut found = HighWatermarks::new();
        if wanted.is_empty() {
            return found;
        }
        let mut errors = Vec::new();
        for outcome in self.ask_all(image, wanted).unwrap_or_else(|error| vec![Err(error)]) {
            match outcome {
                Ok(response) => errors.extend(read_response(response, &mut found)),
                Err(error) => errors.push(error),
            }
        }
        self.on_errors(&errors);
        found
    }

    fn ask_all(
        &self,
        image: &MetadataImage,
        wanted: Wanted,
    ) -> Result<Vec<Result<ListOffsetsResponse, Error>>, Error> {
        let runtime = self.runtime.get_or_init(|| Builder::new_current_thread().enable_all().build().ok());
        let runtime = runtime.as_ref().ok_or(Error::Config("the client cannot be started".to_owned()))?;
        let cluster = self.cluster()?;
        let deadline = Instant::now() + TIMEOUT;
        let mut calls = JoinSet::new();
        for (leader, topics) in wanted {
            let address = self.address(image, leader);
            let cluster = cluster.clone();
            let call = async move {
                let response = timeout_at(deadline, ask(&cluster, &address?, &request(topics))).await;
                response.map_err(|_| Error::TimedOut(format!("broker {leader} did not respond in time")))?
            };
            calls.spawn_on(client::boxed(call), runtime.handle());
        }
        Ok(runtime.block_on(calls.join_all()))
    }

    fn cluster(&self) -> Result<Cluster, Error> {
        let mut login = (self.own_login)().map_err(|error| Error::Config(error.to_string()))?;
        login.insert("client.id".to_owned(), CLIENT_ID.to_owned());
        let mut state = self.state();
        if let Some((_, cluster)) = state.cluster.as_ref().filter(|(used, _)| *used == login) {
            return Ok(cluster.clone());
        }
        let mut options = ClientConfig::from_properties(&login)?;
        options.warn = |text| tracing::debug!("{text}");
        let cluster = Cluster::new(options);
        state.cluster = Some((login, cluster.clone()));
        Ok(cluster)
    }

    fn address(&self, image: &MetadataImage, id: i32) -> Result<String, Error> {
        let mut endpoints = image.cluster.broker(id).into_iter().flat_map(|broker| &broker.endpoints);
        let endpoint = endpoints.find(|endpoint| endpoint.name == self.listener.as_str());
        let missing = || Error::Config(format!("broker {id} has no listener {}", self.listener));
        endpoint.map(super::exporter::address).ok_or_else(missing)
    }

    fn on_errors(&self, errors: &[Error]) {
        let mut state = self.state();
        // A new client reads the key stores again, and does not wait behind a request that hangs.
        if errors.iter().any(|error| matches!(error, Error::Config(_) | Error::Tls(_) | Error::TimedOut(_))) {
            state.cluster = None;
        }
        // Leaders that move or fail are no news: the events and the health check report them.
        match errors.iter().find(|error| !error.is_retriable()) {
            Some(error) if !state.has_warned => {
                state.has_warned = true;
                tracing::warn!(
                    "the metrics lack the lag of some partitions. To ask their leaders, the user of the nodes must be \
                     able to log in at listener {}, and needs Describe on the topics. The error is: {error}",
                    self.listener
                );
            }
            None if errors.is_empty() => state.has_warned = false,
            _ => tracing::debug!("the metrics lack the lag of some partitions: {errors:?}"),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for LeaderClient {
    /// The last scrape may end in a task of the HTTP service, where dropping a runtime panics.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take().flatten() {
            runtime.shutdown_background();
        }
    }
}

impl fmt::Debug for LeaderClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LeaderClient").finish_non_exhaustive()
    }
}

fn request(topics: BTreeMap<Str, BTreeSet<i32>>) -> ListOffsetsRequest {
    let latest = |partition_index| ListOffsetsPartition {
        partition_index,
        timestamp: client::LATEST,
        ..Default::default()
    };
    let topics = topics.into_iter().map(|(name, partitions)| ListOffsetsTopic {
        name,
        partitions: partitions.into_iter().map(latest).collect(),
    });
    ListOffsetsRequest { replica_id: -1, topics: topics.collect(), ..Default::default() }
}

async fn ask(
    cluster: &Cluster,
    address: &str,
    request: &ListOffsetsRequest,
) -> Result<ListOffsetsResponse, Error> {
    match cluster.connect(address).await?.call(request).await {
        // Nothing reads a connection between two scrapes, so only a request finds out that it was closed.
        Err(Error::Disconnected(_)) => cluster.connect(address).await?.call(request).await,
        outcome => outcome,
    }
}

/// Returns the error of a partition, and prefers one that a retry does not cure.
fn read_response(response: ListOffsetsResponse, found: &mut HighWatermarks) -> Option<Error> {
    let mut worst: Option<Error> = None;
    for topic in response.topics {
        for partition in topic.partitions {
            match Error::check(partition.error_code, None) {
                Ok(()) => {
                    found.insert((topic.name.clone(), partition.partition_index), partition.offset);
                }
                Err(error) if worst.as_ref().is_none_or(Error::is_retriable) => worst = Some(error),
                Err(_) => {}
            }
        }
    }
    worst
}

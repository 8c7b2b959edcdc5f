//! The brokers of a cluster, and connections to them. Connections are opened when they are needed, and
//! replaced when they break.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use protocol::ErrorCode;
use protocol::Str;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{
    ApiVersionsResponse, DescribeClusterRequest, FindCoordinatorRequest, MetadataRequest, MetadataResponse,
};
use tokio::time::{Instant, sleep, timeout};
use types::NodeId;

use crate::keys::SecurityProtocol;
use crate::random::SHARED;
use crate::{
    Broker, ClientConfig, ClusterOptions, Connection, Error, Metadata, PartitionMetadata, Properties,
    TopicMetadata,
};

/// A handle to a cluster, shared by producers, consumers and admin clients. Clones refer to the same cluster.
#[derive(Clone, Debug)]
pub struct Cluster {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    options: ClusterOptions,
    state: Mutex<State>,
    /// Held while a connection is being opened, so that concurrent callers do not open duplicates.
    opening: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    /// Whether the bootstrap servers' host names have been checked. This is done only once, so a later DNS failure is
    /// treated as retriable.
    has_checked_names: bool,
    metadata: Metadata,
    connections: BTreeMap<String, Connection>,
    /// Brokers that could not be reached at the last attempt.
    failures: BTreeMap<String, Failure>,
}

#[derive(Clone, Debug)]
struct Failure {
    at: Instant,
    /// For this long after `at`, callers get the cached `error`. After that, the client tries to connect to the broker
    /// again.
    backoff: Duration,
    error: Error,
}

/// `reconnect.backoff.ms`.
const RECONNECT_BACKOFF: Duration = Duration::from_millis(50);
/// `reconnect.backoff.max.ms`.
const RECONNECT_BACKOFF_MAX: Duration = Duration::from_secs(1);

/// The `endpoint_type` of a DescribeCluster request that asks for controllers.
const CONTROLLERS: i8 = 2;

/// Appended to an address to form the cache key of a connection that is reserved for coordinator requests.
const COORDINATOR_SUFFIX: &str = " coordinator";

/// The kind of coordinator that `Cluster::coordinator` looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum CoordinatorKind {
    /// The coordinator of a group. The key is the group id.
    Group = 0,
    /// The coordinator of a transactional producer. The key is the transactional id.
    Transaction = 1,
}

/// Fails if none of the bootstrap servers' names can be resolved, which is probably a typing error. As in Kafka's
/// client, the caller gets the error without a retry.
async fn check_names(config: &ClientConfig) -> Result<(), Error> {
    let mut unresolved = Vec::new();
    for server in &config.bootstrap_servers {
        match timeout(config.connect_timeout, tokio::net::lookup_host(server)).await {
            Ok(Err(error)) => unresolved.push(format!("{server}: {error}")),
            // A DNS timeout does not prove that the name is wrong, so it passes the check too.
            Ok(Ok(_)) | Err(_) => return Ok(()),
        }
    }
    if unresolved.is_empty() {
        return Ok(());
    }
    let reasons = unresolved.join(", ");
    Err(Error::Config(format!("No resolvable bootstrap urls given in bootstrap.servers ({reasons})")))
}

impl Cluster {
    /// Creates a handle to a cluster without TLS and SASL. No connection is opened yet.
    pub fn new(config: ClientConfig) -> Cluster {
        Cluster::with_options(config.into())
    }

    /// Like `new`, from Kafka's client properties, which may ask for TLS and SASL.
    pub fn from_properties(properties: &Properties) -> Result<Cluster, Error> {
        ClusterOptions::from_properties(properties).map(Cluster::with_options)
    }

    /// Like `new`, with all settings. Warnings about certificates go to `ClientConfig::warn`.
    pub fn with_options(mut options: ClusterOptions) -> Cluster {
        options.security.warnings.drain(..).for_each(|warning| (options.config.warn)(&warning));
        Cluster {
            inner: Arc::new(Inner { options, state: Mutex::default(), opening: tokio::sync::Mutex::new(()) }),
        }
    }

    /// A handle with the same settings and connections of its own, whose requests do not wait behind those of `self`.
    pub fn with_own_connections(&self) -> Cluster {
        Cluster::with_options(self.options().clone())
    }

    /// The configuration with which the cluster was created.
    pub fn config(&self) -> &ClientConfig {
        &self.inner.options.config
    }

    /// All settings with which the cluster was created.
    pub fn options(&self) -> &ClusterOptions {
        &self.inner.options
    }

    /// Returns the cached metadata without sending a request.
    pub fn metadata(&self) -> Metadata {
        self.state().metadata.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.inner.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a connection to any broker, reusing an open one if possible. If the client was bootstrapped from
    /// controllers, returns a connection to the active controller instead.
    pub async fn any(&self) -> Result<Connection, Error> {
        if self.config().of_controllers {
            return self.active_controller().await;
        }
        self.nearest().await
    }

    /// Returns an open connection, or else connects to a known node. The bootstrap servers may have left the cluster,
    /// so they are only tried if no node is known yet or none of the known nodes responds (KIP-899).
    async fn nearest(&self) -> Result<Connection, Error> {
        let known = {
            let state = self.state();
            let shared = state.connections.iter().filter(|(key, _)| !key.ends_with(COORDINATOR_SUFFIX));
            if let Some((_, open)) = shared.into_iter().find(|(_, c)| !c.is_closed()) {
                return Ok(open.clone());
            }
            let mut known: Vec<_> = state.metadata.brokers.values().map(|b| b.address()).collect();
            // Start at a random broker, so that clients do not all connect to the same one.
            let first = SHARED.below(known.len());
            known.rotate_left(first);
            known
        };
        let config = self.config();
        if known.is_empty() && !std::mem::replace(&mut self.state().has_checked_names, true) {
            check_names(config).await?;
        }
        let uses_bootstrap = known.is_empty() || self.options().rebootstraps;
        let bootstrap =
            config.bootstrap_servers.iter().filter(|server| uses_bootstrap && !known.contains(server));
        let mut last = None;
        for address in known.iter().chain(bootstrap) {
            match self.connect(address).await {
                Ok(connection) => return Ok(connection),
                // The other brokers would refuse the same credentials, and each attempt counts as a failed login.
                Err(error) if error.code() == Some(ErrorCode::SaslAuthenticationFailed) => return Err(error),
                // Keep the error that says what to change, if the next broker is merely down.
                Err(_) if matches!(&last, Some(earlier) if Error::prevents_connecting(earlier)) => {}
                Err(error) => last = Some(error),
            }
        }
        Err(last.unwrap_or_else(|| Error::Config("no bootstrap server is given".to_owned())))
    }

    /// A connection to the active controller. Each call asks a controller which one is active (KIP-919), because that
    /// may have changed. If none is active, asks again until the request timeout.
    async fn active_controller(&self) -> Result<Connection, Error> {
        let deadline = Instant::now() + self.config().request_timeout;
        for tries in 0.. {
            let request = DescribeClusterRequest { endpoint_type: CONTROLLERS, ..Default::default() };
            let response = self.nearest().await?.call(&request).await?;
            Error::check(response.error_code, response.error_message.as_ref())?;
            self.state().metadata.merge_controllers(&response);
            let active = NodeId(response.controller_id);
            let address = self.state().metadata.brokers.get(&active).map(|node| node.address());
            if let Some(address) = address {
                return self.connect(&address).await;
            }
            if Instant::now() >= deadline {
                break;
            }
            sleep(self.config().backoff(tries)).await;
        }
        Err(Error::TimedOut("no controller is active".to_owned()))
    }

    /// A connection to the node with this id. Refreshes the metadata first if the node's address is unknown.
    pub async fn node(&self, id: NodeId) -> Result<Connection, Error> {
        let address = self.state().metadata.brokers.get(&id).map(|b| b.address());
        let address = match address {
            Some(address) => address,
            None => {
                match self.config().of_controllers {
                    true => drop(self.active_controller().await?),
                    false => drop(self.refresh(Some(&[])).await?),
                }
                let state = self.state();
                let known = state.metadata.brokers.get(&id).map(|b| b.address());
                known
                    .ok_or_else(|| Error::Disconnected(format!("broker {id} is not known to the cluster")))?
            }
        };
        self.connect(&address).await
    }

    /// The metadata of a topic, if it is known and has no error.
    pub fn known_topic(&self, name: &str) -> Option<Arc<TopicMetadata>> {
        self.state().metadata.topics.get(name).filter(|topic| topic.error == ErrorCode::None).cloned()
    }

    /// An open connection to this broker, if there is one.
    pub fn open_node(&self, id: NodeId) -> Option<Connection> {
        let state = self.state();
        let address = state.metadata.brokers.get(&id)?.address();
        state.connections.get(&address).filter(|c| !c.is_closed()).cloned()
    }

    /// The shared connection to `host:port`, which is opened if necessary.
    pub async fn connect(&self, address: &str) -> Result<Connection, Error> {
        self.connect_as(address.to_owned(), address).await
    }

    /// Returns the connection cached under `key`, or opens one to `address` if necessary.
    async fn connect_as(&self, key: String, address: &str) -> Result<Connection, Error> {
        if let Some(open) = self.open_connection(&key) {
            return Ok(open);
        }
        let _opening = self.inner.opening.lock().await;
        if let Some(open) = self.open_connection(&key) {
            return Ok(open);
        }
        let last_failure = self.state().failures.get(&key).cloned();
        if let Some(failure) = last_failure.as_ref().filter(|tried| tried.at.elapsed() < tried.backoff) {
            return Err(failure.error.clone());
        }
        let opened = Connection::open_with(address, self.config(), &self.options().security).await;
        match &opened {
            Ok(_) => drop(self.state().failures.remove(&key)),
            Err(error) => {
                let backoff = last_failure.map_or(RECONNECT_BACKOFF, |tried| {
                    backoff::exponential(tried.backoff, RECONNECT_BACKOFF_MAX, 1)
                });
                let failure = Failure { at: Instant::now(), backoff, error: error.clone() };
                self.state().failures.insert(key.clone(), failure);
            }
        }
        let connection = opened.inspect_err(|error| {
            if matches!(error, Error::Disconnected(_) | Error::TimedOut(_)) {
                let text = "could not be established. Node may not be available.";
                (self.config().warn)(&format!("Connection to node at {address} {text}"));
                // With TLS or a login, the reason may be something else than a node that is down.
                if self.options().security.protocol() != SecurityProtocol::PLAINTEXT {
                    (self.config().warn)(&error.to_string());
                }
            }
        })?;
        self.state().connections.insert(key, connection.clone());
        Ok(connection)
    }

    fn open_connection(&self, address: &str) -> Option<Connection> {
        self.state().connections.get(address).filter(|c| !c.is_closed()).cloned()
    }

    /// Returns the APIs and features supported by any one reachable broker.
    pub async fn versions(&self) -> Result<ApiVersionsResponse, Error> {
        Ok(self.any().await?.versions().clone())
    }

    /// Refreshes the metadata of these topics without creating any. None stands for all topics, an empty list
    /// for the brokers only.
    pub async fn refresh(&self, topics: Option<&[&str]>) -> Result<MetadataResponse, Error> {
        self.fetch_metadata(topics, false).await
    }

    /// Refreshes the metadata of these topics. The broker may create those that do not exist.
    pub async fn refresh_or_create(&self, topics: &[&str]) -> Result<MetadataResponse, Error> {
        self.fetch_metadata(Some(topics), true).await
    }

    async fn fetch_metadata(
        &self,
        topics: Option<&[&str]>,
        allow_auto_topic_creation: bool,
    ) -> Result<MetadataResponse, Error> {
        let topics = topics.map(|names| {
            let topic =
                |name: &&str| MetadataRequestTopic { name: Some(Str::from(*name)), ..Default::default() };
            names.iter().map(topic).collect()
        });
        let request = MetadataRequest { topics, allow_auto_topic_creation, ..Default::default() };
        let response = self.any().await?.call(&request).await?;
        Error::check(response.error_code, None)?;
        self.state().metadata.merge(&response);
        for topic in response.topics.iter().filter(|topic| topic.error_code != 0) {
            let name = topic.name.as_deref().unwrap_or_default();
            let code = ErrorCode::from(topic.error_code);
            (self.config().warn)(&format!("Error while fetching metadata of topic {name}: {code}"));
        }
        Ok(response)
    }

    /// The topic with all its partitions. Fetched from the cluster if it is not known. If the cluster reports an error
    /// for the topic, returns that error.
    pub async fn topic(&self, name: &str) -> Result<Arc<TopicMetadata>, Error> {
        let known = self.state().metadata.topics.get(name).cloned();
        if let Some(topic) = known
            && topic.error == ErrorCode::None
        {
            return Ok(topic);
        }
        let response = self.refresh(Some(&[name])).await?;
        let of_topic = response.topics.iter().find(|t| t.name.as_deref() == Some(name));
        Error::check(of_topic.map_or(ErrorCode::UnknownTopicOrPartition.code(), |t| t.error_code), None)?;
        let known = self.state().metadata.topics.get(name).cloned();
        known.ok_or(Error::Broker(ErrorCode::UnknownTopicOrPartition, None))
    }

    /// The leader of a partition. While the partition has none, retries with backoff until the request timeout.
    pub async fn leader(&self, topic: &str, partition: i32) -> Result<NodeId, Error> {
        let deadline = Instant::now() + self.config().request_timeout;
        for tries in 0.. {
            let error = match self.topic(topic).await {
                Ok(found) => match found.partition(partition) {
                    Some(PartitionMetadata { leader: Some(leader), .. }) => return Ok(*leader),
                    Some(p) if p.error != ErrorCode::None => Error::Broker(p.error, None),
                    Some(_) => Error::Broker(ErrorCode::LeaderNotAvailable, None),
                    None => Error::Broker(ErrorCode::UnknownTopicOrPartition, None),
                },
                Err(error) => error,
            };
            if !error.is_retriable() || Instant::now() >= deadline {
                return Err(error);
            }
            sleep(self.config().backoff(tries)).await;
            self.forget(topic);
        }
        unreachable!("the loop ends by returning")
    }

    /// Drops the cached metadata of a topic because its leader information may be stale. The metadata is fetched again
    /// when it is next needed.
    pub fn forget(&self, topic: &str) {
        self.state().metadata.topics.remove(topic);
    }

    /// A connection to the coordinator of a group or a transactional id. While there is no coordinator, retries with
    /// backoff until the request timeout.
    pub async fn coordinator(&self, kind: CoordinatorKind, key: &str) -> Result<Connection, Error> {
        let deadline = Instant::now() + self.config().request_timeout;
        for tries in 0.. {
            match self.find_coordinator(kind, key).await {
                Ok(connection) => return Ok(connection),
                Err(error) if error.is_retriable() && Instant::now() < deadline => {}
                Err(error) => return Err(error.naming_group(key)),
            }
            sleep(self.config().backoff(tries)).await;
        }
        unreachable!("the loop ends by returning")
    }

    async fn find_coordinator(&self, kind: CoordinatorKind, key: &str) -> Result<Connection, Error> {
        let request = FindCoordinatorRequest {
            key: Str::from(key),
            key_type: kind as i8,
            coordinator_keys: vec![Str::from(key)],
        };
        let connection = self.any().await?;
        let version = connection.version(protocol::ApiKey::FindCoordinator)?;
        let request = match version {
            4.. => FindCoordinatorRequest { key: Str::default(), ..request },
            _ => FindCoordinatorRequest { coordinator_keys: Vec::new(), ..request },
        };
        let response = connection.call_version(&request, version).await?;
        let (host, port) = match response.coordinators.first() {
            Some(found) => {
                Error::check(found.error_code, found.error_message.as_ref())?;
                (found.host.to_string(), found.port)
            }
            None => {
                Error::check(response.error_code, response.error_message.as_ref())?;
                (response.host.to_string(), response.port)
            }
        };
        let id = NodeId::NONE;
        let address = Broker { id, host, port, rack: None }.address();
        // A broker answers the requests of a connection in order, and heartbeats must not wait for a long fetch. So the
        // coordinator gets a connection of its own.
        self.connect_as(format!("{address}{COORDINATOR_SUFFIX}"), &address).await
    }
}

#[cfg(test)]
mod tests {
    use protocol::ApiKey;
    use tokio::net::TcpSocket;

    use super::*;
    use crate::test_broker::TestBroker;

    /// Drops the connection to the bootstrap server and reconnects. `known` is the port of the only known node. Returns
    /// the result and the number of connections that the bootstrap server has accepted.
    async fn reconnect(known: i32, rebootstraps: bool) -> (Result<Connection, Error>, usize) {
        let bootstrap = TestBroker::start();
        let cluster =
            Cluster::with_options(ClusterOptions { rebootstraps, ..bootstrap.cluster().options().clone() });
        bootstrap.state().port = known;
        cluster.refresh(None).await.unwrap();
        bootstrap.state().disconnects = true;
        cluster.refresh(None).await.unwrap_err();
        let outcome = cluster.any().await;
        let connections = bootstrap.state().requests[&ApiKey::ApiVersions];
        (outcome, connections)
    }

    #[tokio::test]
    async fn known_nodes_are_tried_before_the_bootstrap_servers() {
        let node = TestBroker::start();
        let port = node.state().port;
        // The socket is bound but does not listen, so connections to its port are refused.
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let closed_port = i32::from(closed.local_addr().unwrap().port());
        for (known, rebootstraps, is_connected, connections) in [
            (port, true, true, 1),
            (port, false, true, 1),
            (closed_port, true, true, 2),
            (closed_port, false, false, 1),
        ] {
            let (outcome, found) = reconnect(known, rebootstraps).await;
            assert_eq!((outcome.is_ok(), found), (is_connected, connections), "{known} {rebootstraps}");
        }
    }
}

//! The brokers of a cluster, the leaders of its partitions and its coordinators.

#![deny(missing_debug_implementations)]

mod cache;
mod confirmation;
mod detached;
mod failover;
mod pool;
mod rack;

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

use cache::State;
pub(crate) use failover::{CoordinatorRole, Role};
use pool::{Pool, Purpose};

use crate::boxed::BoxFuture;
use crate::connection::LATE_AFTER;
use crate::random::SHARED;
use crate::raw::Connection;
use crate::{Broker, ClientConfig, Error, Metadata, PartitionMetadata, Properties, TopicMetadata};

/// A handle to a cluster, shared by producers, consumers and admin clients. Clones refer to the same cluster.
/// Each consumer opens connections of its own, so nothing waits behind its fetches or its joins.
#[derive(Clone, Debug)]
pub struct Cluster {
    inner: Arc<Inner>,
    pool: Arc<Pool>,
}

#[derive(Debug)]
struct Inner {
    config: ClientConfig,
    state: Arc<Mutex<State>>,
}

/// The longest timeout. A program may say `Duration::MAX` for none, which cannot be added to a time.
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_secs(30 * 365 * 24 * 3600);

/// The `endpoint_type` of a DescribeCluster request that asks for controllers.
const CONTROLLERS: i8 = 2;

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
    /// Creates a handle to a cluster. No connection is opened yet. Warnings about certificates go to `ClientConfig::warn`.
    pub fn new(mut config: ClientConfig) -> Cluster {
        for warning in config.security.warnings.drain(..) {
            (config.warn)(&warning);
        }
        let ClientConfig { request_timeout, metadata_max_age, retry_backoff, retry_backoff_max, .. } =
            &mut config;
        for time in [request_timeout, metadata_max_age, retry_backoff, retry_backoff_max] {
            *time = TIMEOUT_MAX.min(*time);
        }
        Cluster { inner: Arc::new(Inner { config, state: Arc::default() }), pool: Arc::default() }
    }

    /// Like `new`, from Kafka's client properties.
    pub fn from_properties(properties: &Properties) -> Result<Cluster, Error> {
        ClientConfig::from_properties(properties).map(Cluster::new)
    }

    /// A handle with the same settings and connections of its own, whose requests do not wait behind those of `self`.
    pub fn with_own_connections(&self) -> Cluster {
        Cluster::new(self.config().clone())
    }

    /// Like `with_own_connections`, but the two handles share their metadata.
    pub(crate) fn with_own_pool(&self) -> Cluster {
        Cluster { inner: Arc::clone(&self.inner), pool: Arc::default() }
    }

    /// The configuration with which the cluster was created.
    pub fn config(&self) -> &ClientConfig {
        &self.inner.config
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
    fn nearest(&self) -> BoxFuture<'_, Result<Connection, Error>> {
        Box::pin(async move {
            if let Some(open) = self.pool.any() {
                return Ok(open);
            }
            let mut known: Vec<_> = self.state().metadata.brokers.values().map(|b| b.address()).collect();
            // Start at a random broker, so that clients do not all connect to the same one.
            let first = SHARED.below(known.len());
            known.rotate_left(first);
            let config = self.config();
            if known.is_empty() && !std::mem::replace(&mut self.state().has_checked_names, true) {
                check_names(config).await?;
            }
            let uses_bootstrap = known.is_empty() || self.config().rebootstraps;
            let bootstrap =
                config.bootstrap_servers.iter().filter(|server| uses_bootstrap && !known.contains(server));
            let mut last = None;
            for address in known.iter().chain(bootstrap) {
                match self.connect(address).await {
                    Ok(connection) => return Ok(connection),
                    // The other brokers would refuse the same credentials, and each attempt counts as a failed login.
                    Err(error) if error.code() == Some(ErrorCode::SaslAuthenticationFailed) => {
                        return Err(error);
                    }
                    // Keep the error that says what to change, if the next broker is merely down.
                    Err(_) if matches!(&last, Some(earlier) if Error::prevents_connecting(earlier)) => {}
                    Err(error) => last = Some(error),
                }
            }
            Err(last.unwrap_or_else(|| Error::Config("no bootstrap server is given".to_owned())))
        })
    }

    /// A connection to the active controller. Each call asks a controller which one is active (KIP-919), because that
    /// may have changed. If none is active, asks again until the request timeout.
    fn active_controller(&self) -> BoxFuture<'_, Result<Connection, Error>> {
        Box::pin(async move {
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
        })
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
                known.ok_or_else(|| {
                    Error::Disconnected(format!("broker {id} is not known to the cluster").into())
                })?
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
        let address = self.state().metadata.brokers.get(&id)?.address();
        self.pool.get(&address, Purpose::General)
    }

    /// The shared connection to `host:port`, which is opened if necessary.
    pub async fn connect(&self, address: &str) -> Result<Connection, Error> {
        self.pool.connect(address, Purpose::General, self.config()).await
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

    fn fetch_metadata<'a>(
        &'a self,
        topics: Option<&'a [&'a str]>,
        allow_auto_topic_creation: bool,
    ) -> BoxFuture<'a, Result<MetadataResponse, Error>> {
        Box::pin(async move {
            let topics = topics.map(|names| {
                let topic =
                    |name: &&str| MetadataRequestTopic { name: Some(Str::from(*name)), ..Default::default() };
                names.iter().map(topic).collect()
            });
            let request = MetadataRequest { topics, allow_auto_topic_creation, ..Default::default() };
            let request = &request;
            let response = self.ask_any(|connection| async move { connection.call(request).await }).await?;
            Error::check(response.error_code, None)?;
            self.state().merge(&response, Instant::now());
            if request.topics.is_none() {
                self.state().remove_unlisted(&response);
            }
            for topic in response.topics.iter().filter(|topic| topic.error_code != 0) {
                let name = topic.name.as_deref().unwrap_or_default();
                let code = ErrorCode::from(topic.error_code);
                (self.config().warn)(&format!("Error while fetching metadata of topic {name}: {code}"));
            }
            Ok(response)
        })
    }

    /// The topic with all its partitions. Fetched from the cluster if it is not known, or older than
    /// `metadata.max.age.ms`. If the cluster reports an error for the topic, returns that error.
    pub async fn topic(&self, name: &str) -> Result<Arc<TopicMetadata>, Error> {
        let expiry = self.expiry_of(name, self.config().metadata_max_age);
        if let Some(topic) = self.known_topic(name)
            && expiry.is_none_or(|expiry| Instant::now() < expiry)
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
                    None => found.missing_partition(partition),
                },
                Err(error) => error,
            };
            if !error.is_retriable() || Instant::now() >= deadline {
                return Err(error);
            }
            tracing::debug!(target: "client", topic, partition, tries, %error, "retrying the lookup of a leader");
            sleep(self.config().backoff(tries)).await;
            self.forget_leaders(topic);
        }
        unreachable!("the loop ends by returning")
    }

    /// Drops the cached metadata of a topic because its leader information may be stale. The metadata is fetched again
    /// when it is next needed.
    pub fn forget(&self, topic: &str) {
        let mut state = self.state();
        state.metadata.topics.remove(topic);
        if let Some(newest) = state.newest.get_mut(topic) {
            newest.is_forgotten = true;
        }
    }

    /// A connection to the coordinator of a group or a transactional id. While there is no coordinator, retries with
    /// backoff until the request timeout.
    pub async fn coordinator(&self, kind: CoordinatorKind, key: &str) -> Result<Connection, Error> {
        let deadline = Instant::now() + self.config().request_timeout;
        for tries in 0.. {
            match self.connect_to_coordinator(kind, key).await {
                Ok(connection) => return Ok(connection),
                Err(error) if error.is_retriable() && Instant::now() < deadline => {
                    tracing::debug!(target: "client", ?kind, key, tries, %error, "retrying the lookup of a coordinator");
                }
                Err(error) => return Err(error.naming_group(key)),
            }
            sleep(self.config().backoff(tries)).await;
        }
        unreachable!("the loop ends by returning")
    }

    fn connect_to_coordinator<'a>(
        &'a self,
        kind: CoordinatorKind,
        key: &'a str,
    ) -> BoxFuture<'a, Result<Connection, Error>> {
        Box::pin(async move {
            let address = self.find_coordinator(kind, key).await?;
            let role = CoordinatorRole { cluster: self.clone(), kind, key: key.to_owned() };
            self.open_coordinator(&address, role, Purpose::Coordinator).await
        })
    }

    /// A second connection to a group's coordinator, for requests that must not wait behind a join on the first.
    pub(crate) async fn beside_join(&self, address: &str, group: &str) -> Result<Connection, Error> {
        let role =
            CoordinatorRole { cluster: self.clone(), kind: CoordinatorKind::Group, key: group.to_owned() };
        self.open_coordinator(address, role, Purpose::BesideJoin).await
    }

    async fn open_coordinator(
        &self,
        address: &str,
        role: CoordinatorRole,
        purpose: Purpose,
    ) -> Result<Connection, Error> {
        let moved = async {
            sleep(LATE_AFTER).await;
            role.moved(address).await;
        };
        let connection = tokio::select! {
            opened = self.pool.connect(address, purpose, self.config()) => opened?,
            () = moved => return Err(Error::Broker(ErrorCode::NotCoordinator, None)),
        };
        Ok(connection.of_coordinator(role))
    }

    /// Returns the coordinator's address.
    async fn find_coordinator(&self, kind: CoordinatorKind, key: &str) -> Result<String, Error> {
        let ask = |connection: Connection| async move {
            let version = connection.version(protocol::ApiKey::FindCoordinator)?;
            let mut request = FindCoordinatorRequest { key_type: kind as i8, ..Default::default() };
            match version {
                4.. => request.coordinator_keys.push(Str::from(key)),
                _ => request.key = Str::from(key),
            }
            connection.call_version(&request, version).await
        };
        let response = self.ask_any(ask).await?;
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
        Ok(Broker { id: NodeId::NONE, host, port, rack: None }.address())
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
        let cluster = Cluster::new(ClientConfig { rebootstraps, ..bootstrap.cluster().config().clone() });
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

//! What the client does about a broker that does not answer, such as a frozen host, whose connections stay open. When a
//! response is a second late, it asks other brokers, and gives the request up if the leader or the coordinator has moved.

use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use types::{NodeId, TopicPartition};

use super::pool::Purpose;
use super::{Cluster, CoordinatorKind};
use crate::Error;
use crate::boxed::BoxFuture;
use crate::connection::LATE_AFTER;
use crate::random::SHARED;
use crate::raw::Connection;

/// A slow cluster must not get each request at all of its brokers.
const OTHER_BROKERS_MAX: usize = 2;
/// The delays between two lookups of a late broker's role.
const LOOKUP_BACKOFF: Duration = Duration::from_millis(250);
const LOOKUP_BACKOFF_MAX: Duration = Duration::from_secs(4);

/// Why a broker gets the requests about a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Leader,
    /// It is an in-sync replica that is close to the consumer (KIP-392).
    Follower,
}

/// The group or transactional id for which a connection was handed out.
#[derive(Debug)]
pub struct CoordinatorRole {
    pub(super) cluster: Cluster,
    pub(super) kind: CoordinatorKind,
    pub(super) key: String,
}

impl CoordinatorRole {
    /// Resolves when the coordinator is no longer at this address. Call it once a response is late. The box breaks the
    /// cycle of futures, because the lookup is a request too.
    pub fn moved<'a>(&'a self, address: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if self.cluster.state().metadata.brokers.is_empty() {
                let _ = self.cluster.refresh(Some(&[])).await;
            }
            if self.cluster.state().metadata.brokers.len() == 1 {
                return std::future::pending().await;
            }
            for tries in 0.. {
                if self.cluster.find_coordinator(self.kind, &self.key).await.is_ok_and(|it| it != address) {
                    return;
                }
                sleep(lookup_backoff(tries)).await;
            }
        })
    }
}

fn lookup_backoff(tries: u32) -> Duration {
    backoff::exponential(LOOKUP_BACKOFF, LOOKUP_BACKOFF_MAX, (tries / 4).min(16))
}

impl Cluster {
    /// Sends a request that any broker can answer, and that may be executed twice. If the response is late, other
    /// brokers get the request too.
    pub(crate) async fn ask_any<T, F>(&self, ask: impl Fn(Connection) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let is_late = self.pool.any().is_some_and(|connection| connection.is_late());
        let mut first = pin!(async { ask(self.any().await?).await });
        if self.config().of_controllers {
            return first.await;
        }
        if let Ok(outcome) = timeout(if is_late { Duration::ZERO } else { LATE_AFTER }, &mut first).await {
            return outcome;
        }
        tokio::select! {
            outcome = first => outcome,
            Some(response) = Box::pin(self.ask_others(&ask)) => Ok(response),
        }
    }

    async fn ask_others<T, F>(&self, ask: &impl Fn(Connection) -> F) -> Option<T>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let mut addresses: Vec<_> = self.state().metadata.brokers.values().map(|it| it.address()).collect();
        if addresses.is_empty() {
            addresses.clone_from(&self.config().bootstrap_servers);
        }
        let start = SHARED.below(addresses.len());
        addresses.rotate_left(start);
        // The first request has blocked its own broker by now, unless it went behind a late one.
        addresses.retain(|address| !self.pool.is_blocked(address));
        addresses.sort_by_key(|address| self.pool.get(address, Purpose::General).is_none());
        addresses.truncate(OTHER_BROKERS_MAX);
        while !addresses.is_empty() {
            let address = addresses.remove(0);
            let time_limit = if addresses.is_empty() { self.config().request_timeout } else { LATE_AFTER };
            let asking = async { ask(self.connect(&address).await?).await };
            if let Ok(Ok(response)) = timeout(time_limit, asking).await {
                return Some(response);
            }
        }
        None
    }

    /// Sends a request about partitions that `node` leads or follows, and that it may hold for the time `held`. Gives
    /// the request up if it is late, and the node has lost its role for one of them.
    pub(crate) async fn ask_replica<T, F: Future<Output = Result<T, Error>>>(
        &self,
        node: NodeId,
        replicas: Vec<(TopicPartition, Role)>,
        held: Duration,
        ask: impl FnOnce(Connection) -> F,
    ) -> Result<T, Error> {
        let moved = async {
            sleep(held + LATE_AFTER).await;
            self.role_lost(node, &replicas).await;
        };
        tokio::select! {
            biased;
            outcome = async { ask(self.node(node).await?).await } => outcome,
            () = moved => Err(self.abandon(node, self.open_node(node).as_ref())),
        }
    }

    /// Resolves when `node` has lost its role for one of the partitions. Call it once a response is late.
    pub(crate) fn role_lost<'a>(
        &'a self,
        node: NodeId,
        partitions: &'a [(TopicPartition, Role)],
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let topics: BTreeSet<&str> = partitions.iter().map(|(partition, _)| &*partition.topic).collect();
            let topics: Vec<&str> = topics.into_iter().collect();
            let has_moved = |(partition, role): &(TopicPartition, Role)| {
                let topic = self.known_topic(&partition.topic);
                let Some(found) = topic.as_ref().and_then(|topic| topic.partition(partition.partition))
                else {
                    return false;
                };
                let has_other_leader = found.leader.is_some_and(|id| id != node);
                has_other_leader && (*role == Role::Leader || !found.in_sync_replicas.contains(&node))
            };
            if self.state().metadata.brokers.len() == 1 && self.state().metadata.brokers.contains_key(&node) {
                return std::future::pending().await;
            }
            for tries in 0.. {
                // A throttled broker is late on purpose.
                if let Some(connection) = self.open_node(node) {
                    connection.wait_while_throttled().await;
                }
                let _ = self.refresh(Some(&topics)).await;
                if partitions.iter().any(has_moved) {
                    return;
                }
                sleep(lookup_backoff(tries)).await;
            }
        })
    }

    /// Closes the connection to a broker that is late and has lost a leadership, which fails all its requests.
    pub(crate) fn abandon(&self, node: NodeId, connection: Option<&Connection>) -> Error {
        if let Some(connection) = connection {
            connection.close();
        }
        let text = format!("Broker {node} does not respond, so its requests go to the current leaders");
        (self.config().warn)(&text);
        Error::Disconnected(text.into())
    }
}

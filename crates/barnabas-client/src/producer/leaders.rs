//! How a producer finds the leaders of its partitions, and connects to them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::messages::MetadataResponse;
use tokio::time::{Instant, sleep};
use types::{NodeId, TopicPartition};

use super::{Acks, Inner};
use crate::Error;
use crate::boxed::boxed;
use crate::cluster::Role;
use crate::connection::LATE_AFTER;
use crate::raw::Connection;

/// With `acks=0`, only the metadata can tell that a frozen broker has lost its leaderships.
const UNANSWERED_METADATA_AGE_MAX: Duration = Duration::from_secs(10);

/// The state of the connection to one broker.
#[derive(Default)]
pub struct Node {
    pub in_flight: usize,
    pub connecting: bool,
    pub not_before: Option<Instant>,
    failures: u32,
    /// The connection of the last request with `acks=0`.
    pub unanswered_on: Option<Connection>,
}

impl Inner {
    /// With `acks=0`, a broker that is no longer the leader says so by closing the connection.
    pub(super) fn check_connections(&self) {
        let mut closed = Vec::new();
        for (id, node) in &mut *self.nodes() {
            if node.unanswered_on.take_if(|connection| connection.is_closed()).is_some() {
                closed.push(*id);
            }
        }
        for id in closed {
            self.forget_topics_of(id);
        }
    }

    pub(super) fn connect(self: &Arc<Self>, id: NodeId) {
        self.nodes().entry(id).or_default().connecting = true;
        let inner = Arc::clone(self);
        tokio::spawn(boxed(async move {
            let moved = async {
                sleep(LATE_AFTER).await;
                let partitions = inner.partitions_led_by(id);
                inner.cluster.role_lost(id, &partitions).await;
            };
            let outcome = tokio::select! {
                outcome = inner.cluster.node(id) => outcome,
                () = moved => Err(inner.cluster.abandon(id, None)),
            };
            {
                let mut nodes = inner.nodes();
                let node = nodes.entry(id).or_default();
                node.connecting = false;
                node.not_before = match outcome {
                    Ok(_) => None,
                    Err(_) => Some(Instant::now() + inner.cluster.config().backoff(node.failures)),
                };
                node.failures = if outcome.is_ok() { 0 } else { node.failures.saturating_add(1) };
            }
            if let Err(error) = outcome {
                if error.prevents_connecting() {
                    let leader = |topic: &str, partition| {
                        inner.cluster.known_topic(topic)?.partition(partition)?.leader
                    };
                    inner.fail_partitions(&error, |topic, partition| leader(topic, partition) == Some(id));
                }
                inner.forget_topics_of(id);
            }
            inner.wake.notify_one();
        }));
    }

    /// The partitions with queued batches that this broker leads.
    fn partitions_led_by(&self, id: NodeId) -> Vec<(TopicPartition, Role)> {
        let mut partitions = Vec::new();
        for (name, topic) in &self.state().topics {
            let known = self.cluster.known_topic(name);
            for (&partition, queue) in &topic.queues {
                let leader = known.as_ref().and_then(|known| known.partition(partition)?.leader);
                if !queue.batches.is_empty() && leader == Some(id) {
                    partitions.push((TopicPartition { topic: Arc::clone(name), partition }, Role::Leader));
                }
            }
        }
        partitions
    }

    /// Drops the cached metadata of every topic that has a partition led by this broker, because the broker's address
    /// or the leadership may have changed.
    fn forget_topics_of(&self, id: NodeId) {
        let names: Vec<Arc<str>> = self.state().topics.keys().cloned().collect();
        for name in names {
            let known = self.cluster.known_topic(&name);
            if known.is_some_and(|topic| topic.partitions.iter().any(|one| one.leader == Some(id))) {
                self.cluster.forget_leaders(&name);
            }
        }
    }

    /// Fails the batches of those topics whose metadata the client is not allowed to get.
    fn fail_refused(&self, topics: &[&str], outcome: &Result<MetadataResponse, Error>) {
        match outcome {
            Ok(response) => {
                let code = ErrorCode::TopicAuthorizationFailed;
                let refused = response.topics.iter().filter(|topic| topic.error_code == code.code());
                for name in refused.filter_map(|topic| topic.name.as_deref()) {
                    self.fail_partitions(&Error::Broker(code, None).naming_topic(name), |topic, _| {
                        topic == name
                    });
                }
            }
            Err(error) if error.prevents_connecting() => {
                self.fail_partitions(error, |topic, _| topics.contains(&topic))
            }
            Err(_) => {}
        }
    }

    /// Refreshes the metadata of the partitions without a leader, or else that of the topics whose metadata is too old.
    /// One request runs at a time. Returns when the next topic gets too old.
    pub(super) fn refresh(
        self: &Arc<Self>,
        leaderless: Vec<TopicPartition>,
        now: Instant,
    ) -> Option<Instant> {
        if self.refreshing.load(Ordering::Acquire) {
            return None;
        }
        self.cluster.check_rack();
        let mut age_max = self.cluster.config().metadata_max_age;
        if self.config.acks == Acks::None {
            age_max = age_max.min(UNANSWERED_METADATA_AGE_MAX);
        }
        let mut old = Vec::new();
        let mut next: Option<Instant> = None;
        for name in self.state().topics.keys() {
            match self.cluster.expiry_of(name, age_max) {
                Some(expiry) if expiry <= now => old.push(Arc::clone(name)),
                expiry => next = next.into_iter().chain(expiry).min(),
            }
        }
        if leaderless.is_empty() && old.is_empty() {
            return next;
        }
        self.refreshing.store(true, Ordering::Release);
        let inner = Arc::clone(self);
        tokio::spawn(boxed(async move {
            let has_leaders = leaderless.is_empty() || inner.find_leaders(&leaderless).await;
            // Some of the partitions may have a leader now.
            inner.wake.notify_one();
            // No record waits for these topics, so one that was deleted must not be created again.
            let old: Vec<&str> = old.iter().map(|topic| &**topic).collect();
            let is_fresh = old.is_empty() || inner.cluster.refresh(Some(&old)).await.is_ok();
            if !has_leaders || !is_fresh {
                sleep(inner.cluster.config().retry_backoff).await;
            }
            inner.refreshing.store(false, Ordering::Release);
            inner.wake.notify_one();
        }));
        None
    }

    /// Returns whether all these partitions have a leader afterwards.
    async fn find_leaders(&self, partitions: &[TopicPartition]) -> bool {
        let names: BTreeSet<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        let names: Vec<&str> = names.into_iter().collect();
        let outcome = self.cluster.refresh_or_create(&names).await;
        self.fail_refused(&names, &outcome);
        partitions.iter().all(|partition| self.cluster.known_leader(partition).is_some())
    }
}

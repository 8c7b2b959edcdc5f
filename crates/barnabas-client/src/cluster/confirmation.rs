//! Finds out whether a leader was replaced. A leader that is cut off from the controller does not know that, and still
//! names itself. It lacks the records of its successor, so its end offset is too low. The successor is another replica,
//! so all replicas are asked.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::messages::{MetadataRequest, MetadataResponse};
use protocol::{ErrorCode, Str};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use types::{NodeId, TopicPartition};

use super::Cluster;
use super::pool::Purpose;
use crate::Error;
use crate::boxed::boxed;

const TIMEOUT: Duration = Duration::from_secs(5);
/// Connect's workers must read their topics within 3 s, also while a follower is frozen.
const SHORT_GRACE: Duration = Duration::from_secs(1);

/// A broker to ask, and the topics of which it has a replica.
struct Replica<'a> {
    address: String,
    topics: BTreeSet<&'a str>,
}

impl Cluster {
    /// Asks the replicas of these partitions who leads them, and keeps the newest metadata. Call it before you rely on
    /// an end offset. A partition with one replica needs no request.
    ///
    /// Fails if a replica does not respond within 5 s, unless another one reports that it has left the cluster.
    pub async fn confirm_leaders(&self, partitions: &[TopicPartition]) -> Result<(), Error> {
        self.confirm(partitions, TIMEOUT).await
    }

    /// Like `confirm_leaders`, for work that must go on although a replica cannot be reached. After a response, it waits
    /// only 1 s for the others. A failure is passed to `ClientConfig::warn`.
    pub async fn confirm_leaders_or_warn(&self, partitions: &[TopicPartition]) {
        if let Err(error) = self.confirm(partitions, SHORT_GRACE).await {
            (self.config().warn)(&error.to_string());
        }
    }

    /// `grace` is the time that the other replicas get after the first response.
    async fn confirm(&self, partitions: &[TopicPartition], grace: Duration) -> Result<(), Error> {
        let mut deadline = Instant::now() + TIMEOUT;
        let topics: BTreeSet<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        for topic in topics.iter().filter(|topic| self.last_known_topic(topic).is_none()) {
            let loaded = timeout_at(deadline, self.topic(topic)).await.unwrap_or_else(|_| Err(timed_out()));
            // The caller's next request reports a topic that is missing or forbidden.
            if let Err(error) = loaded
                && error.code().is_none()
            {
                return Err(unconfirmed(&format!("The metadata of {topic} is not available"), error));
            }
        }
        let mut pending = self.replicas_to_ask(partitions);
        let mut requests = self.request_metadata(&pending);
        let known: BTreeSet<_> = self.state().metadata.brokers.keys().copied().collect();
        let mut errors = BTreeMap::new();
        while let Some(&first) = pending.keys().next() {
            let Ok(Some(Ok((id, outcome)))) = timeout_at(deadline, requests.join_next()).await else {
                let cause = errors.remove(&first).unwrap_or_else(timed_out);
                return Err(unconfirmed(&format!("Broker {first} has a replica and did not respond"), cause));
            };
            match outcome {
                Ok(response) => {
                    // A broker that the controller has fenced is not listed, and leads nothing.
                    let listed: BTreeSet<_> = response.brokers.iter().map(|it| NodeId(it.node_id)).collect();
                    self.merge_newer(response);
                    if !known.is_subset(&listed) {
                        self.keep_brokers(&listed);
                    }
                    pending.retain(|other, _| *other != id && listed.contains(other));
                    deadline = deadline.min(Instant::now() + grace);
                }
                Err(error) => drop(errors.insert(id, error)),
            }
        }
        Ok(())
    }

    /// The leader epoch of a partition in this client's metadata.
    pub fn known_leader_epoch(&self, partition: &TopicPartition) -> Option<i32> {
        Some(self.last_known_topic(&partition.topic)?.partition(partition.partition)?.leader_epoch)
    }

    /// Leaves out the brokers that are fenced, because they have no address.
    fn replicas_to_ask<'a>(&self, partitions: &'a [TopicPartition]) -> BTreeMap<NodeId, Replica<'a>> {
        let mut topics: BTreeMap<NodeId, BTreeSet<&str>> = BTreeMap::new();
        for partition in partitions {
            let Some(topic) = self.last_known_topic(&partition.topic) else { continue };
            let replicated = topic.partition(partition.partition).filter(|it| it.replicas.len() > 1);
            for id in replicated.iter().flat_map(|it| &it.replicas) {
                topics.entry(*id).or_default().insert(&partition.topic);
            }
        }
        let state = self.state();
        let replica = |(id, topics)| {
            Some((id, Replica { address: state.metadata.brokers.get(&id)?.address(), topics }))
        };
        topics.into_iter().filter_map(replica).collect()
    }

    fn request_metadata(
        &self,
        replicas: &BTreeMap<NodeId, Replica>,
    ) -> JoinSet<(NodeId, Result<MetadataResponse, Error>)> {
        let topic = |name: &&str| MetadataRequestTopic { name: Some(Str::from(*name)), ..Default::default() };
        let mut requests = JoinSet::new();
        for (&id, replica) in replicas {
            let topics = Some(replica.topics.iter().map(topic).collect());
            let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
            let cluster = self.clone();
            let address = replica.address.clone();
            requests.spawn(boxed(async move { (id, cluster.ask_for_metadata(&address, &request).await) }));
        }
        requests
    }

    async fn ask_for_metadata(
        &self,
        address: &str,
        request: &MetadataRequest,
    ) -> Result<MetadataResponse, Error> {
        let connection = self.pool.connect(address, Purpose::Confirmation, self.config()).await?;
        let response = connection.call(request).await?;
        Error::check(response.error_code, None).map(|()| response)
    }

    /// Otherwise later metadata could come from the former leader again, for as long as its connection is open.
    fn keep_brokers(&self, ids: &BTreeSet<NodeId>) {
        self.state().metadata.brokers.retain(|id, _| ids.contains(id));
        let addresses: Vec<_> = self.state().metadata.brokers.values().map(|it| it.address()).collect();
        self.pool.avoid_all_but(&addresses);
    }

    /// The broker that has responded may be the one that is cut off, so only news is kept.
    fn merge_newer(&self, mut response: MetadataResponse) {
        response.topics.retain(|topic| self.is_newer(topic));
        if !response.topics.is_empty() {
            self.state().merge(&response, Instant::now());
        }
    }

    fn is_newer(&self, topic: &MetadataResponseTopic) -> bool {
        if topic.error_code != ErrorCode::None.code() {
            return false;
        }
        let Some(known) = topic.name.as_deref().and_then(|name| self.last_known_topic(name)) else {
            return true;
        };
        known.id == topic.topic_id
            && topic.partitions.iter().any(|partition| {
                known
                    .partition(partition.partition_index)
                    .is_some_and(|it| it.leader_epoch < partition.leader_epoch)
            })
    }
}

fn timed_out() -> Error {
    Error::TimedOut("the request timed out".to_owned())
}

/// The result is retriable only if `cause` is, so that nobody repeats a failed authentication.
fn unconfirmed(reason: &str, cause: Error) -> Error {
    let text = format!(
        "Could not confirm a partition's leader, so its end offset may be too low. {reason}: {cause}"
    );
    match cause {
        Error::Broker(code, _) => Error::Broker(code, Some(text)),
        Error::Tls(reason) => Error::Tls(reason.with_text(text)),
        _ if cause.is_retriable() => Error::TimedOut(text),
        _ => Error::Config(text),
    }
}

//! Finds out whether a leader was replaced. A leader that is cut off from the controller does not know that, and still
//! names itself. It lacks the records of its successor, so its end offset is too low.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::messages::{MetadataRequest, MetadataResponse};
use protocol::{ErrorCode, Str};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use types::TopicPartition;

use super::Cluster;
use super::pool::Purpose;
use crate::Error;
use crate::boxed::boxed;
use crate::random::SHARED;

/// One of two brokers is not the former leader.
const RESPONSES_NEEDED: usize = 2;
/// With one more request, a broker that is down or frozen causes no delay.
const BROKERS_ASKED: usize = RESPONSES_NEEDED + 1;
const TIMEOUT: Duration = Duration::from_secs(5);

impl Cluster {
    /// Asks two brokers who leads these partitions, and keeps the newest metadata. Returns the leader epoch of each
    /// partition that is known. Call it before you rely on an end offset. It waits for at most 5 s. A cluster with
    /// one broker is not asked.
    pub async fn confirm_leaders(&self, partitions: &[TopicPartition]) -> BTreeMap<TopicPartition, i32> {
        let topics: BTreeSet<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
        let _ = timeout(TIMEOUT, self.ask_several_brokers(&topics)).await;
        let epoch = |partition: &TopicPartition| {
            let topic = self.last_known_topic(&partition.topic)?;
            Some((partition.clone(), topic.partition(partition.partition)?.leader_epoch))
        };
        partitions.iter().filter_map(epoch).collect()
    }

    async fn ask_several_brokers(&self, topics: &BTreeSet<&str>) {
        if topics.is_empty() {
            return;
        }
        if self.state().metadata.brokers.is_empty() {
            let _ = self.refresh(Some(&[])).await;
        }
        let mut addresses: Vec<_> = self.state().metadata.brokers.values().map(|it| it.address()).collect();
        if addresses.len() < RESPONSES_NEEDED {
            return;
        }
        let start = SHARED.below(addresses.len());
        addresses.rotate_left(start);
        addresses.sort_by_key(|address| self.pool.get(address, Purpose::Confirmation).is_none());
        let topic = |name: &&str| MetadataRequestTopic { name: Some(Str::from(*name)), ..Default::default() };
        let topics = Some(topics.iter().map(topic).collect());
        let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
        let mut requests = JoinSet::new();
        for address in addresses.into_iter().take(BROKERS_ASKED) {
            let cluster = self.clone();
            let request = request.clone();
            requests.spawn(boxed(async move {
                let connection =
                    cluster.pool.connect(&address, Purpose::Confirmation, cluster.options()).await?;
                let response = connection.call(&request).await?;
                Error::check(response.error_code, None).map(|()| response)
            }));
        }
        let mut responses = 0;
        while responses < RESPONSES_NEEDED
            && let Some(outcome) = requests.join_next().await
        {
            if let Ok(Ok(response)) = outcome {
                self.merge_newer(response);
                responses += 1;
            }
        }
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

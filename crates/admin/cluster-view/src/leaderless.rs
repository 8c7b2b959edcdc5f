//! The replicas that could lead the partitions that have no leader.

use std::collections::BTreeMap;

use client::messages::DescribeTopicPartitionsRequest;
use client::messages::describe_topic_partitions_request::TopicRequest;
use client::{Cluster, Error, Str};

use crate::ask_any;
use crate::topics::Topic;

/// The replicas outside the ISR that have all committed records (KIP-966), and those that had them before they crashed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EligibleLeaders {
    pub eligible: Vec<i32>,
    pub last_known: Vec<i32>,
}

/// By topic and partition, as far as one page has them. Fails if the broker is too old to know any.
pub async fn eligible_leaders(
    cluster: &Cluster,
    topics: &[Topic],
) -> Result<BTreeMap<(Str, i32), EligibleLeaders>, Error> {
    let mut request = DescribeTopicPartitionsRequest::default();
    for topic in topics.iter().filter(|topic| topic.offline_partitions() > 0) {
        request.topics.push(TopicRequest { name: topic.name.clone() });
    }
    let mut found = BTreeMap::new();
    // A request without topics would describe all.
    if request.topics.is_empty() {
        return Ok(found);
    }
    for topic in ask_any(cluster, &request).await?.topics {
        let name = topic.name.unwrap_or_default().detached();
        for partition in topic.partitions.into_iter().filter(|partition| partition.leader_id < 0) {
            let eligible = partition.eligible_leader_replicas.unwrap_or_default();
            let last_known = partition.last_known_elr.unwrap_or_default();
            found.insert((name.clone(), partition.partition_index), EligibleLeaders { eligible, last_known });
        }
    }
    Ok(found)
}

//! How far the replicas of each broker are behind. DescribeLogDirs cannot tell: its lag compares a replica with its own
//! high watermark, which never passes the end of its log. So leaders and followers are asked for their offsets.

use std::collections::BTreeMap;

use client::messages::ListOffsetsRequest;
use client::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use client::{LATEST, Str};
use cluster_view::ask_brokers;
use cluster_view::topics::Topic;

use crate::Observation;
use crate::observation::NODE_TIMEOUT;

/// The replica id that gets the log end offset from any replica. Barnabas 0.2 refuses it on followers.
const DEBUGGING_REPLICA: i32 = -2;

/// A replica by its broker, topic and partition.
type Replica = (i32, Str, i32);

impl Observation {
    /// For each broker that has answered, how many records its out-of-sync replicas lack. A broker is left out if that is
    /// unknown for one of its replicas. A healthy cluster gets no request.
    pub async fn lags(&self) -> BTreeMap<i32, i64> {
        let behind = out_of_sync(&self.layout.topics);
        let mut leaders = Vec::new();
        let mut followers = Vec::new();
        for (leader, follower) in behind.iter().cloned() {
            if [leader.0, follower.0].iter().all(|id| self.disks.of_brokers.contains_key(id)) {
                leaders.push(leader);
                followers.push(follower);
            }
        }
        // A leader has several such followers, and a request must name a partition only once.
        leaders.dedup();
        let (leader_ends, log_ends) = tokio::join!(self.offsets(leaders), self.offsets(followers));
        let mut lags: BTreeMap<i32, i64> = self.disks.of_brokers.keys().map(|id| (*id, 0)).collect();
        for (leader, follower) in behind {
            match (leader_ends.get(&leader), log_ends.get(&follower), lags.get_mut(&follower.0)) {
                (Some(leader_end), Some(end), Some(lag)) => {
                    *lag = lag.saturating_add(leader_end.saturating_sub(*end).max(0));
                }
                _ => drop(lags.remove(&follower.0)),
            }
        }
        lags
    }

    /// The replicas of one topic must be adjacent.
    async fn offsets(&self, replicas: Vec<Replica>) -> BTreeMap<Replica, i64> {
        let mut questions = BTreeMap::new();
        for (broker, name, partition_index) in replicas {
            let new_request = || ListOffsetsRequest { replica_id: DEBUGGING_REPLICA, ..Default::default() };
            let topics = &mut questions.entry(broker).or_insert_with(new_request).topics;
            let partition = ListOffsetsPartition { partition_index, timestamp: LATEST, ..Default::default() };
            match topics.last_mut() {
                Some(topic) if topic.name == name => topic.partitions.push(partition),
                _ => topics.push(ListOffsetsTopic { name, partitions: vec![partition] }),
            }
        }
        let mut offsets = BTreeMap::new();
        for (broker, response) in ask_brokers(&self.cluster, questions, NODE_TIMEOUT).await {
            for topic in &response.topics {
                for partition in topic.partitions.iter().filter(|partition| partition.error_code == 0) {
                    offsets.insert((broker, topic.name.clone(), partition.partition_index), partition.offset);
                }
            }
        }
        offsets
    }
}

/// Each replica that is not in sync, after the leader of its partition. That leader's broker is -1 if there is none.
fn out_of_sync(topics: &[Topic]) -> Vec<(Replica, Replica)> {
    let mut pairs = Vec::new();
    for topic in topics {
        for partition in topic.partitions() {
            let replica = |broker: i32| (broker, topic.name.clone(), partition.index);
            for follower in partition.brokers(|replica| !replica.is_in_sync) {
                pairs.push((replica(partition.leader.unwrap_or(-1)), replica(follower)));
            }
        }
    }
    pairs
}

//! Replication quotas (KIP-73). They apply to the partitions listed in a topic's `*.replication.throttled.replicas`
//! while the follower is out of sync.

use std::collections::BTreeSet;

use actor::config::NodeConfig;
use types::TopicIdPartition;

use super::Replication;
use crate::cluster::Cluster;
use crate::runtime::NodeThrottle;

pub(crate) struct Throttles {
    pub leader: NodeThrottle,
    pub follower: NodeThrottle,
    /// Partitions whose fetching is paused by the follower throttle.
    pub held: BTreeSet<TopicIdPartition>,
}

impl Throttles {
    pub fn new(node: &NodeConfig) -> Throttles {
        let settings = &node.settings;
        let throttle = || {
            NodeThrottle::new(
                node.shards,
                settings.replication_quota_window_num,
                settings.replication_quota_window_size_seconds,
            )
        };
        Throttles { leader: throttle(), follower: throttle(), held: BTreeSet::new() }
    }
}

impl Replication {
    pub fn update_throttles(&mut self, cluster: &Cluster) {
        self.throttles.leader.set_rate(cluster.throttle_rate("leader.replication.throttled.rate"));
        self.throttles.follower.set_rate(cluster.throttle_rate("follower.replication.throttled.rate"));
    }

    pub fn leader_throttle(&mut self) -> &mut NodeThrottle {
        &mut self.throttles.leader
    }

    pub fn follower_throttle(&mut self) -> &mut NodeThrottle {
        &mut self.throttles.follower
    }
}

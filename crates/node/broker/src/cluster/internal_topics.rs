//! The internal topics whose partitions have coordinators: how they are created, and which partition holds the state
//! of a key, for example of a group id.

use actor::config::{Settings, UNSET_FACTOR};
use metadata::configs::safe_defaults::{MIN_IN_SYNC_REPLICAS, REPLICAS};
use protocol::Str;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use types::TopicIdPartition;

use super::view::Cluster;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InternalTopic {
    /// Groups and their committed offsets, by group id.
    ConsumerOffsets,
    /// Transactions, by transactional id.
    TransactionState,
    /// The state of share partitions, by `coordinator::share::key_of`.
    ShareGroupState,
}

impl InternalTopic {
    const ALL: [InternalTopic; 3] =
        [InternalTopic::ConsumerOffsets, InternalTopic::TransactionState, InternalTopic::ShareGroupState];

    pub fn name(self) -> &'static str {
        match self {
            InternalTopic::ConsumerOffsets => "__consumer_offsets",
            InternalTopic::TransactionState => "__transaction_state",
            InternalTopic::ShareGroupState => "__share_group_state",
        }
    }

    pub fn from_name(name: &str) -> Option<InternalTopic> {
        InternalTopic::ALL.into_iter().find(|topic| topic.name() == name)
    }

    /// The broker config that sets the topic's replication factor.
    pub fn replication_factor_config(self) -> &'static str {
        match self {
            InternalTopic::ConsumerOffsets => "offsets.topic.replication.factor",
            InternalTopic::TransactionState => "transaction.state.log.replication.factor",
            InternalTopic::ShareGroupState => "share.coordinator.state.topic.replication.factor",
        }
    }

    /// Returns the CreateTopics entry that this broker sends to the controller to create the topic.
    pub fn creatable(self, settings: &Settings, cluster: &Cluster) -> CreatableTopic {
        let (num_partitions, given_factor, mut configs) = match self {
            InternalTopic::ConsumerOffsets => (
                settings.offsets_topic_num_partitions,
                settings.offsets_topic_replication_factor,
                vec![
                    config("cleanup.policy", "compact"),
                    config("compression.type", "producer"),
                    config("segment.bytes", settings.offsets_topic_segment_bytes.to_string()),
                ],
            ),
            InternalTopic::TransactionState => (
                settings.transaction_state_log_num_partitions,
                settings.transaction_state_log_replication_factor,
                vec![
                    config("cleanup.policy", "compact"),
                    config("compression.type", "uncompressed"),
                    config("min.insync.replicas", settings.transaction_state_log_min_isr.to_string()),
                    config("segment.bytes", settings.transaction_state_log_segment_bytes.to_string()),
                    config("unclean.leader.election.enable", "false"),
                ],
            ),
            InternalTopic::ShareGroupState => (
                cluster.number("share.coordinator.state.topic.num.partitions"),
                // A small cluster that lowers only the factor of its offsets gets share groups all the same.
                match cluster.layers().file.contains_key(self.replication_factor_config()) {
                    true => cluster.number(self.replication_factor_config()) as i16,
                    false => settings.offsets_topic_replication_factor.min(3),
                },
                vec![
                    config("cleanup.policy", "delete"),
                    config("compression.type", "producer"),
                    config(
                        "min.insync.replicas",
                        cluster.value("share.coordinator.state.topic.min.isr").text(),
                    ),
                    config("retention.ms", "-1"),
                    config(
                        "segment.bytes",
                        cluster.value("share.coordinator.state.topic.segment.bytes").text(),
                    ),
                ],
            ),
        };
        let minimum_config = match self {
            InternalTopic::ShareGroupState => "share.coordinator.state.topic.min.isr",
            _ => "transaction.state.log.min.isr",
        };
        let replication_factor = cluster.internal_replication_factor(given_factor);
        // A topic that begins small takes the default, or it would need all replicas once it has two.
        let grows = replication_factor == UNSET_FACTOR && cluster.image.default_replicas() < REPLICAS;
        if grows && !cluster.layers().file.contains_key(minimum_config) {
            configs.retain(|config| config.name != MIN_IN_SYNC_REPLICAS);
        }
        CreatableTopic {
            name: Str::from_static(self.name()),
            num_partitions,
            replication_factor,
            configs,
            ..Default::default()
        }
    }

    /// The partition that holds the state of a key. `None` while the topic does not exist.
    pub fn partition_of(self, cluster: &Cluster, key: &str) -> Option<TopicIdPartition> {
        let topic = cluster.topic_by_name(self.name())?;
        let count = topic.partition_count();
        (count > 0).then(|| topic.partition(partition_of_key(key, count)))
    }
}

impl Cluster {
    /// The factor to ask for, where the setting of an internal topic has the value `given`.
    pub fn internal_replication_factor(&self, given: i16) -> i16 {
        if given != UNSET_FACTOR || self.image.has_safe_replica_defaults() {
            return given;
        }
        if !self.node.is_controller || self.layers().has_safe_defaults() {
            return REPLICAS as i16;
        }
        // The files for one and two nodes do not lower Kafka's default, which needs three brokers.
        let listed = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"]
            .map(|key| self.node.properties.get(key).map_or(0, |list| list.split(',').count()));
        let members = &self.image.cluster;
        members.brokers.len().max(listed[0]).max(listed[1]).clamp(1, REPLICAS) as i16
    }
}

fn config(name: &'static str, value: impl Into<Str>) -> CreatableTopicConfig {
    CreatableTopicConfig { name: Str::from_static(name), value: Some(value.into()) }
}

/// Maps a key to a partition as Kafka does: the absolute value of Java's `String.hashCode`, modulo the partition count.
/// The hash is computed over UTF-16 code units. A hash of `i32::MIN` is treated as 0, because its absolute value
/// overflows.
fn partition_of_key(key: &str, partitions: i32) -> i32 {
    coordinator::group::string_hash(key).checked_abs().unwrap_or(0) % partitions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_the_same_partitions_as_in_kafka() {
        // Java's `String.hashCode` is 0 for "", 97 for "a", `i32::MIN` for "polygenelubricants", and 0x6d88 for "消".
        for (key, partition) in
            [("", 0), ("a", 47), ("polygenelubricants", 0), ("消", 0x6d88 % 50), ("test", 3556498 % 50)]
        {
            assert_eq!(partition_of_key(key, 50), partition, "{key}");
        }
    }
}

//! What a task learns from its earlier runs, also from those on other workers. The herder keeps it in the status topic.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The knowledge with which a task starts.
#[derive(Clone, Debug, Default)]
pub struct TaskMemory {
    /// The key and the message of each reported gap that no operator has dismissed.
    pub gaps: Vec<(String, String)>,
    /// The topics that the connector has read.
    pub topics: BTreeMap<String, ReadTopic>,
}

/// A topic as a sink last saw it. Brokers forget a group's offsets when they expire or their topic is deleted, so
/// without this the sink would look like a new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadTopic {
    /// The id of the cluster.
    pub cluster_id: String,
    /// The id of the topic, unless the brokers are too old to have one.
    pub topic_id: Option<String>,
    /// The number of partitions.
    pub partitions: usize,
    /// Whether the sink's group has had an offset in the topic.
    pub has_offsets: bool,
    /// When the sink began to read the topic.
    pub since_ms: i64,
}

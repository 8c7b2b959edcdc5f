//! What a task learns from its earlier runs, also from those on other workers. The herder keeps it in the status topic.

use std::collections::{BTreeMap, BTreeSet};

use client::messages::MetadataResponse;
use client::messages::metadata_response::MetadataResponseTopic;
use serde::{Deserialize, Serialize};

/// The knowledge with which a task starts. A connector takes only the warnings.
#[derive(Clone, Debug, Default)]
pub struct TaskMemory {
    /// The warnings of the last run.
    pub warnings: Vec<connect_api::Warning>,
    /// The topics that the connector has read or written.
    pub topics: BTreeMap<String, KnownTopic>,
    /// Those of them that are in the connector's list of active topics.
    pub active_topics: BTreeSet<String>,
    /// Whether a task of the source has ever asked to write in transactions.
    pub has_used_transactions: bool,
}

/// A topic as a connector last saw it. Brokers forget a group's offsets when they expire or their topic is deleted, so
/// without this a sink would look like a new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownTopic {
    /// The id of the cluster.
    pub cluster_id: String,
    /// The id of the topic, unless the brokers are too old to have one.
    pub topic_id: Option<String>,
    /// The number of partitions.
    pub partitions: usize,
    /// Whether the sink's group has had an offset in the topic.
    pub has_offsets: bool,
    /// When the connector began to use the topic.
    pub since_ms: i64,
}

impl KnownTopic {
    pub(crate) fn new(metadata: &MetadataResponse, topic: &MetadataResponseTopic) -> KnownTopic {
        KnownTopic {
            cluster_id: metadata.cluster_id.as_deref().unwrap_or_default().to_owned(),
            topic_id: (!topic.topic_id.is_zero()).then(|| topic.topic_id.to_string()),
            partitions: topic.partitions.len(),
            has_offsets: false,
            since_ms: crate::metrics::now_ms(),
        }
    }

    pub(crate) fn replaces(&self, earlier: &KnownTopic) -> bool {
        self.topic_id.as_ref().zip(earlier.topic_id.as_ref()).is_some_and(|(new, old)| new != old)
    }
}

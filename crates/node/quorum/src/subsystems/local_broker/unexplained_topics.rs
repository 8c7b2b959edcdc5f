//! Stops a broker that has lost only its metadata log, if its partition logs belong to another history of the cluster.

use std::collections::BTreeSet;
use std::io;

use actor::config::NodeConfig;
use platform::FileSystem;
use types::Uuid;

use super::LocalBroker;
use super::lifecycle::State;
use crate::log::identifiers::Identifiers;
use crate::log::metadata_log::MetadataLog;
use crate::log::recovery::RECOVERY;
use crate::subsystems::images::Images;
use crate::subsystems::replica::Replica;

/// The topics of this broker's partition logs, if its metadata log knows neither them nor this broker. The broker does
/// not register before the cluster's metadata has explained them.
#[derive(Debug)]
pub(crate) struct UnexplainedTopics(BTreeSet<Uuid>);

impl UnexplainedTopics {
    /// `is_registered` says whether the newest snapshot has this node's broker.
    pub fn open(
        node: &NodeConfig,
        file_system: &dyn FileSystem,
        log: &mut MetadataLog,
        is_registered: bool,
    ) -> io::Result<UnexplainedTopics> {
        let mut topics = BTreeSet::new();
        if !node.is_broker || is_registered {
            return Ok(UnexplainedTopics(topics));
        }
        let known = Identifiers::of_log(log)?;
        if known.has_broker(node.node_id) {
            return Ok(UnexplainedTopics(topics));
        }
        for directory in &node.log_directories {
            // The shards report a directory that cannot be read, and do not touch its logs.
            let partitions = storage::partition_directories(file_system, &directory.path).unwrap_or_default();
            topics.extend(partitions.iter().filter_map(|partition| partition.topic_id));
        }

        if known.knows_any(&topics) {
            topics.clear();
        }
        Ok(UnexplainedTopics(topics))
    }
}

impl LocalBroker {
    /// Whether this node may tell the active controller about itself. Its registration would make another history look
    /// like its own.
    pub(super) fn may_register(&self, replica: &Replica) -> bool {
        self.unexplained_topics.0.is_empty() && replica.raft().shares_history(replica.log())
    }

    /// Whether the broker has yet to register, and may do so with the active controller on this node.
    pub fn may_register_locally(&self) -> bool {
        self.state == State::Starting && self.unexplained_topics.0.is_empty()
    }

    /// Decides about unexplained partition logs as soon as this node has the cluster's metadata.
    pub fn check_unexplained_topics(&mut self, replica: &Replica, images: &Images) -> Result<(), String> {
        let topics = &self.unexplained_topics.0;
        let image = images.head();
        let is_current = replica.is_loaded(images.applied());
        // The topics of a restored cluster are among its bootstrap records.
        let is_bootstrapped =
            image.finalized_metadata_version().is_some() && !images.loader().in_transaction();
        if topics.is_empty() || !is_current || !is_bootstrapped {
            return Ok(());
        }
        // As in Kafka, a node that is a cluster by itself starts, and keeps its logs as strays.
        if replica.raft().voters().is_only(replica.raft().key())
            || image.cluster.broker(self.node.node_id.0).is_some()
            || topics.iter().any(|id| image.topics.by_id(*id).is_some())
        {
            self.unexplained_topics.0.clear();
            return Ok(());
        }
        Err(format!(
            "this node has partition logs of {}, but the cluster's metadata knows neither them nor this broker. \
             The node stops and leaves the logs as they are. If controllers were formatted again, {RECOVERY}. If the \
             logs are obsolete, empty the log directories and format them",
            text::plural(topics.len(), "topic")
        ))
    }
}

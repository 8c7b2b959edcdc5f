//! Deletes the logs of replicas that the metadata no longer assigns to this node. Logs that are found at startup but
//! are unknown to the metadata are renamed instead of deleted.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use actor::event::{DirectoryIndex, Level};
use metadata::image::{Delta, MetadataImage};
use storage::DirectoryKind;
use types::{TopicIdPartition, TopicPartition, Uuid};

use super::LogDirectories;
use crate::partitions::Partition;
use crate::runtime::Turn;

impl LogDirectories<'_> {
    /// Deletes the log of a partition that the shard has removed.
    pub fn delete_log(&mut self, turn: &mut Turn, partition: Partition) {
        self.logs.checkpoints.on_log_removed(partition.log.stored.partition().clone());
        self.logs.erase_from_journal(partition.directory);
        let directories = self.logs.directories.clone();
        let started = directories.at(partition.directory);
        let delay_ms = partition.config.file_delete_delay_ms;
        let unique = turn.unique_name();
        let renamed = started.directory.rename_partition(partition.log.stored, DirectoryKind::Delete, unique);
        self.remove_later(turn, partition.directory, renamed, delay_ms);
    }

    /// Deletes a partition's log even though it could not be opened. Its directory name has to be free in case a topic
    /// with the same name is created.
    pub fn delete_unopened(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        self.logs.missing.remove(id);
        self.logs.reports.deferred.remove(id);
        let Some(log) = self.logs.found.remove(id) else { return };
        self.logs.checkpoints.on_log_removed(log.found.partition.clone());
        let directories = self.logs.directories.clone();
        let started = directories.at(log.directory);
        let delay_ms = self.cluster.topic_config(&log.found.partition.topic).file_delete_delay_ms;
        let unique = turn.unique_name();
        let renamed = started.directory.rename_directory(&log.found, DirectoryKind::Delete, unique);
        self.remove_later(turn, log.directory, renamed, delay_ms);
    }

    /// Schedules the removal of a deleted log. `renamed` is its new path.
    fn remove_later(
        &mut self,
        turn: &mut Turn,
        directory: DirectoryIndex,
        renamed: storage::Result<PathBuf>,
        delay_ms: i64,
    ) {
        match renamed {
            Ok(path) => {
                self.logs.deleted_directories.push((
                    turn.now.wall_ms.saturating_add(delay_ms),
                    directory,
                    path,
                ));
                self.logs.image_ack.renamed_in.insert(directory);
            }
            Err(error) => {
                self.open_logs().fail_directory(turn, directory, error.to_string());
            }
        }
    }

    /// Renames stray logs, whose partitions have no replica on this node. As in Kafka, they are kept on disk. This must
    /// run before any log is created. Otherwise, a topic that was deleted and recreated before a crash would find the
    /// old topic's records under its name.
    pub fn rename_strays(&mut self, turn: &mut Turn) {
        self.choose_originals(turn);
        let node = self.cluster.node.node_id.0;
        let is_known = |id: &TopicIdPartition| {
            let state = self.cluster.topic_by_id(id.topic_id).and_then(|topic| topic.state(id.partition));
            state.is_some_and(|state| state.replicas.contains(&node))
        };
        let (known, strays): (BTreeMap<_, _>, BTreeMap<_, _>) =
            std::mem::take(&mut self.logs.found).into_iter().partition(|(id, _)| is_known(id));
        self.logs.found = known;
        self.sort_out_futures(turn);
        for stray in strays.into_values().chain(std::mem::take(&mut self.logs.without_topic_id)) {
            let unique = turn.unique_name();
            let started = self.logs.directories.at(stray.directory);
            let text = match started.directory.rename_directory(&stray.found, DirectoryKind::Stray, unique) {
                Ok(path) => format!(
                    "{}: this node has no replica of this partition any more, because the topic was deleted or \
                     the replica was reassigned; its directory is renamed to {}",
                    stray.found.partition,
                    path.display()
                ),
                Err(error) => error.to_string(),
            };
            turn.log(Level::Warning, text);
        }
    }

    /// Forgets the moves of a deleted topic. Returns its replicas, whether their logs are open or not.
    pub fn begin_topic_deletion(&mut self, topic_id: Uuid) -> Vec<TopicIdPartition> {
        self.logs.moves.forget_topic(topic_id);
        let opened = self.partitions.of_topic(topic_id).map(|(id, _)| *id);
        let unopened = self.logs.found.keys().copied().filter(|id| id.topic_id == topic_id);
        let deferred = self.logs.reports.deferred.iter().copied().filter(|id| id.topic_id == topic_id);
        opened.chain(unopened).chain(deferred).collect()
    }

    /// Removes deleted topics from the checkpoint files.
    pub fn on_topics_deleted(&mut self, turn: &mut Turn, old: &MetadataImage, changes: &Delta) {
        let topics = changes.topics_deleted.iter().filter_map(|id| old.topics.by_id(*id));
        for topic in topics {
            let name: Arc<str> = Arc::from(&*topic.name);
            for &partition in topic.partitions.keys() {
                self.logs.checkpoints.on_log_removed(TopicPartition { topic: Arc::clone(&name), partition });
            }
        }
        if !changes.topics_deleted.is_empty() {
            self.logs.image_ack.deletes_topics = true;
            self.logs.checkpoints.deletions_offset = self.cluster.offset();
            self.rewrite_checkpoints(turn);
        }
    }
}

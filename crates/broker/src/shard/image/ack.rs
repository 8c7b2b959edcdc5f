//! Acknowledges metadata images to the quorum. If an image deletes topics, the acknowledgement waits until the renames
//! of their directories and the checkpoint files without them are on the disk. A topic of the same name may be created
//! right after the acknowledgement, and must not inherit records or offsets, even after a power failure.

use std::collections::BTreeSet;

use actor::event::{DirectoryIndex, DiskToken, Level, ShardId};
use actor::message::Message;

use crate::shard::{Shard, Turn};

/// The images that this shard has not acknowledged yet, and the work that delays the acknowledgement.
#[derive(Default)]
pub(crate) struct PendingAck {
    /// The newest image that is applied and not acknowledged yet.
    offset: Option<i64>,
    /// The newest image that has deleted topics and is not acknowledged yet.
    deletions: Option<i64>,
    /// Pending syncs of log directories after renames.
    pub directory_syncs: BTreeSet<DiskToken>,
    /// Log directories in which the current image renamed partitions.
    pub renamed_in: BTreeSet<DirectoryIndex>,
    /// True if the current image deletes topics.
    pub deletes_topics: bool,
}

impl Shard {
    /// Called when the logs of this shard match the image of this offset.
    pub(crate) fn on_image_applied(&mut self, turn: &mut Turn, offset: i64) {
        for directory in std::mem::take(&mut self.image.ack.renamed_in) {
            let token = self.sync_names(turn, directory);
            self.image.ack.directory_syncs.insert(token);
        }
        self.image.ack.offset = Some(offset);
        if std::mem::take(&mut self.image.ack.deletes_topics) {
            self.image.ack.deletions = Some(offset);
        }
        self.acknowledge_image_if_durable(turn);
    }

    /// Sends the acknowledgement if nothing delays it any more. A checkpoint file that cannot be written for
    /// lack of disk space does not delay it, because deleting topics is what frees space.
    pub(crate) fn acknowledge_image_if_durable(&mut self, turn: &mut Turn) {
        let writes_checkpoints = self.id == ShardId(0);
        let is_durable = || {
            let are_deleted =
                self.image.ack.deletions.is_none_or(|offset| self.are_deletions_checkpointed(offset));
            self.image.ack.directory_syncs.is_empty() && (!writes_checkpoints || are_deleted)
        };
        if self.image.ack.offset.is_none() || !(self.stopping || is_durable()) {
            return;
        }
        self.image.ack.deletions = None;
        if let Some(offset) = self.image.ack.offset.take() {
            turn.send_quorum(Message::ImageApplied { offset });
        }
    }

    /// Syncs the renames in all log directories directly, because the disk workers may stop before they reach the
    /// pending syncs. Returns the directories that could not be synced.
    pub(crate) fn sync_names_before_stop(&mut self, turn: &mut Turn) -> Vec<DirectoryIndex> {
        let mut failed = Vec::new();
        if !std::mem::take(&mut self.image.ack.directory_syncs).is_empty() {
            for index in
                self.logs.directories.indexes().filter(|index| !self.logs.disk.failed.contains(index))
            {
                if let Err(error) = self.logs.directories.at(index).directory.sync_names() {
                    turn.log(Level::Error, error.to_string());
                    failed.push(index);
                }
            }
        }
        self.acknowledge_image_if_durable(turn);
        failed
    }
}

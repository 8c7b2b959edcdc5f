//! Acknowledges metadata images to the quorum. If an image deletes topics, the acknowledgement is delayed until two
//! things are durable: the renames of the topics' directories, and checkpoint files that no longer list the topics.
//! This is necessary because a topic with the same name may be created right after the acknowledgement, and it must not
//! inherit the old records or offsets, even after a power failure.

use std::collections::BTreeSet;

use actor::event::{DirectoryIndex, DiskToken, Level, ShardId};
use actor::message::Message;

use super::LogDirectories;
use crate::runtime::Turn;

/// Tracks metadata images that this shard has not yet acknowledged to the quorum actor, and the work that must finish
/// first.
#[derive(Default)]
pub(crate) struct PendingAck {
    /// The offset of the latest metadata image that has been applied but not yet acknowledged.
    offset: Option<i64>,
    /// The offset of the newest unacknowledged image in which topics were deleted.
    deletions: Option<i64>,
    /// Pending syncs of log directories after renames.
    pub directory_syncs: BTreeSet<DiskToken>,
    /// Log directories in which partition directories were renamed while applying the current metadata image.
    pub renamed_in: BTreeSet<DirectoryIndex>,
    /// True if the current image deletes topics.
    pub deletes_topics: bool,
}

impl LogDirectories<'_> {
    /// Called once this shard's logs match the metadata image at `offset`.
    pub(super) fn on_image_applied(&mut self, turn: &mut Turn, offset: i64) {
        for directory in std::mem::take(&mut self.logs.image_ack.renamed_in) {
            self.sync_names(turn, directory, None);
        }
        self.logs.image_ack.offset = Some(offset);
        if std::mem::take(&mut self.logs.image_ack.deletes_topics) {
            self.logs.image_ack.deletions = Some(offset);
        }
        self.acknowledge_image_if_durable(turn);
    }

    /// Sends the acknowledgement once nothing is delaying it. It does not wait for a checkpoint file that cannot be
    /// written because the disk is full, since deleting topics is the way to free up space.
    pub(super) fn acknowledge_image_if_durable(&mut self, turn: &mut Turn) {
        let writes_checkpoints = self.cluster.shard == ShardId(0);
        let is_durable = || {
            let are_deleted =
                self.logs.image_ack.deletions.is_none_or(|offset| self.are_deletions_checkpointed(offset));
            self.logs.image_ack.directory_syncs.is_empty() && (!writes_checkpoints || are_deleted)
        };
        if self.logs.image_ack.offset.is_none() || !(self.cluster.is_stopping || is_durable()) {
            return;
        }
        self.logs.image_ack.deletions = None;
        if let Some(offset) = self.logs.image_ack.offset.take() {
            turn.send_quorum(Message::ImageApplied { offset });
        }
    }

    /// Syncs all log directories on the calling thread to make renames durable, because the disk workers may stop
    /// before they get to the pending syncs. Returns the directories that could not be synced.
    pub(super) fn sync_names_before_stop(&mut self, turn: &mut Turn) -> Vec<DirectoryIndex> {
        let mut failed = Vec::new();
        if !std::mem::take(&mut self.logs.image_ack.directory_syncs).is_empty() {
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

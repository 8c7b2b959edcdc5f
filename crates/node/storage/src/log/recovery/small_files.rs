//! Restores `partition.metadata` and the leader epoch checkpoint from the manifest, when a log is opened.

use types::{LeaderEpoch, Offset};

use super::open::LogOptions;
use crate::checkpoint::LEADER_EPOCH;
use crate::error::{Error, Result, had_resources};
use crate::leader_epochs::LeaderEpochs;
use crate::log::{Damage, Log};
use crate::manifest::Manifest;
use crate::partition_metadata;

impl Log {
    /// `stored_epochs` are those of the checkpoint. A crash can leave both files behind the manifest, which is no damage.
    pub(super) fn restore_small_files(
        &mut self,
        manifest: &Manifest,
        stored_epochs: Option<Vec<(LeaderEpoch, Offset)>>,
        options: &LogOptions,
    ) -> Result<()> {
        let checkpointed = options.recovery_point.unwrap_or_default().min(manifest.name.limit);
        let stored_id = match partition_metadata::read(&*self.folder.file_system, &self.folder.path) {
            Err(Error::Unreadable { .. }) => None,
            read => read?,
        };
        if let Some(topic_id) = manifest.topic_id.filter(|id| Some(*id) != stored_id) {
            had_resources(self.set_topic_id(topic_id))?;
            if options.clean || stored_id.is_some() || checkpointed > Offset::ZERO {
                self.note_restored_file(partition_metadata::FILE, "it lacked the id of the log's topic");
            }
        }
        let Some(listed) = manifest.epochs.as_ref().filter(|listed| Some(*listed) != stored_epochs.as_ref())
        else {
            return Ok(());
        };
        self.epochs.set_dirty();
        let stored = stored_epochs.unwrap_or_default();
        let from = stored
            .first()
            .zip(listed.first())
            .map_or(checkpointed, |(stored, listed)| stored.1.max(listed.1));
        let difference = LeaderEpochs::new(stored).first_difference(
            &LeaderEpochs::new(listed.clone()),
            from,
            checkpointed,
        );
        if difference.is_some() || options.clean && !listed.is_empty() {
            self.note_restored_file(LEADER_EPOCH, "it had other leader epochs than the log");
        }
        Ok(())
    }

    pub(super) fn note_restored_file(&mut self, name: &str, reason: &str) {
        self.integrity.on_file_restored(Damage {
            offsets: self.start_offset..self.end_offset,
            file: self.folder.path.join(name),
            position: None,
            reason: reason.to_owned(),
        });
    }
}

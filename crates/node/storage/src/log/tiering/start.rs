//! Where a tiered log starts, and how it continues after records that are only in the object store.

use types::{LeaderEpoch, Offset};

use crate::checkpoint::{self, LEADER_EPOCH};
use crate::error::{AtPath, Result};
use crate::leader_epochs::LeaderEpochs;
use crate::log::Log;
use crate::producer::{ProducerState, decode_snapshot};

/// The state of a log at the end of a remote segment, from which a replica can continue.
#[derive(Clone, Debug)]
pub struct TieredStart {
    pub log_start_offset: Offset,
    pub local_start_offset: Offset,
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    pub producers: ProducerState,
}

impl Log {
    #[inline]
    pub fn is_tiered(&self) -> bool {
        self.config.local_retention.is_some()
    }

    /// The first offset that `read` accepts. Only in a tiered log can it be above the log start offset.
    #[inline]
    pub fn local_start_offset(&self) -> Offset {
        self.start_offset.max(self.first_segment_base())
    }

    /// Called when a tiered log is opened. An intact epoch checkpoint begins at a past log start offset, which may be
    /// newer than the checkpoint of that offset. Epochs that were rebuilt begin with the local records.
    pub(in crate::log) fn find_tiered_start(&mut self, were_epochs_rebuilt: bool) {
        match self.epochs.entries().first() {
            Some(&(_, first)) if !were_epochs_rebuilt => self.set_start_offset(first),
            // Recovery has dropped the entries because they began at the log end or later: all records were deleted.
            None if !were_epochs_rebuilt => self.set_start_offset(self.end_offset),
            _ => self.tiering.lacks_remote_epochs = self.has_unknown_epochs(),
        }
    }

    pub(in crate::log) fn has_unknown_epochs(&self) -> bool {
        let known_from = self.epochs.entries().first().map_or(self.end_offset, |entry| entry.1);
        self.start_offset < known_from.min(self.local_start_offset())
    }

    /// True if the log was opened as tiered without a checkpoint of its start offset. It may have been tiered only while
    /// the node was down, so the records between that offset and the first segment may be long deleted. The next
    /// `delete_records` or reset settles it.
    pub fn is_start_unrecorded(&self) -> bool {
        self.tiering.is_start_unrecorded
    }

    pub(crate) fn set_start_unrecorded(&mut self) {
        self.tiering.is_start_unrecorded = self.is_tiered();
    }

    /// The state at the first local segment, for a copy of this log in another log directory.
    pub(in crate::log) fn tiered_start(&self) -> Result<TieredStart> {
        let base = self.first_segment_base();
        let producers = match self.read_snapshot(base)?.as_deref().and_then(decode_snapshot) {
            Some(entries) => ProducerState::new(entries, 0, i64::MAX),
            None => self.producers.as_of(base),
        };
        Ok(TieredStart {
            log_start_offset: self.start_offset,
            local_start_offset: base,
            epochs: self.epochs_below(base),
            producers,
        })
    }

    /// Removes all local records, and continues after the remote ones.
    pub fn reset_to_tiered_start(&mut self, mut start: TieredStart, now_ms: i64) -> Result<()> {
        let mut epochs = LeaderEpochs::new(start.epochs);
        // A snapshot has only the last batch of each producer, but a producer may still retry earlier ones.
        for (id, earlier) in self.producers.entries() {
            let epoch = self.epochs.epoch_of(earlier.last_offset());
            let is_same_log = epoch.is_some() && epoch == epochs.epoch_of(earlier.last_offset());
            // The leader accepts any sequence number from a producer that has expired.
            let age_ms = now_ms.saturating_sub(earlier.last_timestamp);
            if is_same_log && age_ms < self.config.producer_id_expiration_ms {
                start.producers.continue_count(id, earlier);
            }
        }
        epochs.truncate_from_start(start.log_start_offset);
        epochs.truncate_from_end(start.local_start_offset);
        // The epochs are synced first. With those of the old log, the new one would take the remote segments for the
        // records of other leaders. Recovery removes the epochs beyond the end of the old log.
        let path = self.folder.path.join(LEADER_EPOCH);
        let is_complete = epochs.entries().first().is_some_and(|first| first.1 <= start.log_start_offset);
        let text = checkpoint::format_epochs(if is_complete { epochs.entries() } else { &[] });
        self.epochs.set_dirty();
        self.durability.remove_manifest(&self.folder)?;
        self.folder.file_system.write_atomically(&path, text.as_bytes()).at_path(|| path)?;
        self.reset_with_producers(start.local_start_offset, start.producers, now_ms)?;
        self.start_offset = start.log_start_offset.min(start.local_start_offset);
        self.epochs = epochs;
        self.epochs.set_dirty();
        self.tiering.lacks_remote_epochs = !is_complete;
        Ok(())
    }

    /// Adds the epochs of remote records that a damaged epoch checkpoint has lost. They begin below the known ones.
    pub fn prepend_epochs(&mut self, earlier: &[(LeaderEpoch, Offset)]) {
        let all = earlier.iter().chain(self.epochs.entries()).copied().collect();
        self.epochs = LeaderEpochs::new(all);
        self.set_start_offset(self.start_offset);
        self.epochs.set_dirty();
    }
}

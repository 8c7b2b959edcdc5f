//! Recovers moves between log directories that were interrupted by a crash or a directory failure. At startup, a
//! replica may have several logs of two kinds. An *original* has the normal directory name. A *future log* is a copy
//! that was started by a move.
//!
//! The directory recorded by the controller determines which log becomes the replica. If none is recorded (KIP-858
//! requires metadata.version 3.7-IV2), the logs are compared by epoch and end offset.

use actor::event::{DirectoryIndex, Level};
use metadata::image::{MIGRATING, UNASSIGNED, is_reserved_directory};
use storage::{DirectoryKind, PartitionDirectory, ReadError};
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::LogDirectories;
use super::directories::FoundLog;
use crate::partitions::storage_config;
use crate::runtime::Turn;

impl LogDirectories<'_> {
    /// Continues a move that a restart interrupted.
    pub fn resume_move(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        let Some(found) = self.logs.moves.found.remove(id) else { return };
        let Some(partition) = self.partitions.get(id) else { return };
        if partition.directory == found.directory || partition.future.is_some() {
            return self.delete_future(turn, &found);
        }
        let config = partition.log.stored.config().clone();
        let directories = self.logs.directories.clone();
        let started = directories.at(found.directory);
        let now_ms = turn.now.wall_ms;
        let start = partition.log.local_start_offset();
        let opened = started.directory.open_future_log(&found.found, config, now_ms).and_then(|mut log| {
            // A power loss can bring back the copy of a cancelled move without its first segments.
            if log.local_start_offset() > start {
                log.reset_as_copy(&partition.log.stored, start, now_ms)?;
            }
            Ok(log)
        });
        match opened {
            Ok(log) => {
                self.begin_move(turn, id, found.directory, log);
                // After a crash, the future log may have more records than the replica's log, so truncate it to match.
                self.truncate_future(turn, id);
                self.truncate_future_at_divergence(turn, id);
            }
            Err(error) => turn.log(Level::Error, error.to_string()),
        }
    }

    /// Truncates the future log at the first offset where it may differ from the replica, so that the rest is copied
    /// again. The logs can differ for two reasons. If the target directory was offline, the replica may meanwhile have
    /// been truncated and received different records from another leader. And a power failure may have left a gap in
    /// the future log, by losing the end of one segment while keeping the next segment.
    ///
    /// The copy of a compacted log begins again if it ends before the replica's active segment. While the target
    /// directory was offline, the cleaner may have removed tombstones and markers that the copy still needs.
    fn truncate_future_at_divergence(&mut self, turn: &mut Turn, id: &TopicIdPartition) {
        let Some(partition) = self.partitions.get_mut(id) else { return };
        let (log, Some(future)) = (&partition.log.stored, &mut partition.future) else { return };
        let from = log.start_offset().max(future.log.start_offset());
        let to = log.end_offset().min(future.log.end_offset());
        let difference = log.epochs().first_difference(future.log.epochs(), from, to);
        let mut at = difference.into_iter().chain(future.log.first_uncertain_offset()).min();
        if log.config().compact && at.unwrap_or(to) < log.active_segment_base() {
            at = Some(future.log.first_segment_base());
        }
        let Some(at) = at else { return };
        let directory = future.directory;
        match future.log.truncate_to(at, turn.now.wall_ms) {
            Ok(_) => {}
            Err(ReadError::Storage(error)) => {
                self.open_logs().fail_directory(turn, directory, error.to_string())
            }
            Err(error) => self.fail_move(turn, id, &format!("the copy cannot be truncated to {at}: {error}")),
        }
    }

    /// Chooses between two original logs of the same replica. Two can exist if the swap at the end of a move was
    /// interrupted, either by a crash or by a directory that failed and has since recovered. The log in the directory
    /// recorded by the controller wins. If neither directory is recorded, the log with the higher last epoch wins, or
    /// the longer log if the epochs are equal, and the other log is kept as a stray.
    pub(super) fn choose_originals(&mut self, turn: &mut Turn) {
        let directories = self.logs.directories.clone();
        for mut duplicate in std::mem::take(&mut self.logs.moves.duplicates) {
            let is_duplicate_preferred = self
                .logs
                .found
                .get(&duplicate.id)
                .is_some_and(|found| self.is_preferred(turn, &duplicate, found));
            let Some(found) = self.logs.found.get_mut(&duplicate.id) else { continue };
            if is_duplicate_preferred {
                std::mem::swap(found, &mut duplicate);
            }
            let served = found.directory;
            let kind = match self.is_recorded(&duplicate.id, served) {
                true => DirectoryKind::Delete,
                false => DirectoryKind::Stray,
            };
            let unique = turn.unique_name();
            let started = directories.at(duplicate.directory);
            match started.directory.rename_directory(&duplicate.found, kind, unique) {
                Ok(path) if kind == DirectoryKind::Delete => {
                    self.logs.deleted_directories.push((turn.now.wall_ms, duplicate.directory, path));
                }
                Ok(path) => {
                    let text = format!(
                        "{} was found in two log directories; the unused copy is renamed to {}",
                        duplicate.found.partition,
                        path.display()
                    );
                    turn.log(Level::Warning, text);
                }
                Err(error) => turn.log(Level::Error, error.to_string()),
            }
        }
    }

    /// Decides what to do with each future log found at startup. If the original log exists, the move resumes when the
    /// partition is opened. If the original is gone and the future log is certain to be the replica, it is renamed to
    /// the replica's name. A future log that cannot be the replica is deleted.
    pub(super) fn sort_out_futures(&mut self, turn: &mut Turn) {
        self.delete_duplicate_futures(turn);
        for (id, mut future) in std::mem::take(&mut self.logs.moves.found) {
            if self.logs.found.contains_key(&id) {
                self.logs.moves.found.insert(id, future);
            } else if self.is_surely_replica(&id, future.directory) {
                match self.promote_found(turn, &future) {
                    Ok(found) => {
                        future.found = found;
                        self.logs.found.insert(id, future);
                    }
                    Err(error) => turn.log(Level::Error, error.to_string()),
                }
            } else if self.has_all_directories() || !self.may_be_replica(&id, future.directory) {
                self.delete_future(turn, &future);
            } else {
                // Keep the future log: the replica's original log may be in an unavailable directory, or this may be
                // the only copy. If the original log is recreated, the move resumes.
                self.logs.moves.found.insert(id, future);
            }
        }
    }

    fn promote_found(&mut self, turn: &mut Turn, future: &FoundLog) -> storage::Result<PartitionDirectory> {
        let (unique, directories) = (turn.unique_name(), self.logs.directories.clone());
        let started = directories.at(future.directory);
        if let Some(path) = started.directory.move_empty_leftover_aside(&future.found.partition, unique)? {
            self.logs.deleted_directories.push((turn.now.wall_ms, future.directory, path));
        }
        started.directory.promote_future_directory(&future.found)
    }

    fn has_all_directories(&self) -> bool {
        self.cluster.node.unusable_log_directories.is_empty()
    }

    /// Whether a future log whose original was not found is certain to be the replica. The controller's record is not
    /// enough, because it may name the target directory before the copy is complete. All log directories must therefore
    /// be available, to prove that none of them holds the original.
    fn is_surely_replica(&self, id: &TopicIdPartition, at: DirectoryIndex) -> bool {
        self.has_all_directories() && self.may_be_replica(id, at)
    }

    /// Whether this future log could be the replica, given the directory recorded by the controller. If no directory is
    /// recorded, there are two possibilities. Either the node crashed between the two renames of the swap, and the
    /// future log is complete. Or a power failure lost the original's unsynced directory entry, and the future log is
    /// the only remaining copy, although it may be incomplete.
    fn may_be_replica(&self, id: &TopicIdPartition, at: DirectoryIndex) -> bool {
        self.is_unrecorded(id) || self.is_recorded(id, at)
    }

    fn is_unrecorded(&self, id: &TopicIdPartition) -> bool {
        let recorded = self.cluster.recorded_directory(id);
        recorded.is_some_and(|recorded| [MIGRATING, UNASSIGNED].contains(&recorded))
    }

    fn is_recorded(&self, id: &TopicIdPartition, at: DirectoryIndex) -> bool {
        let started = self.logs.directories.at(at);
        let recorded =
            self.cluster.recorded_directory(id).filter(|recorded| !is_reserved_directory(*recorded));
        recorded == Some(started.directory.id())
    }

    /// Given two logs of the same replica, returns true if `one` should be used rather than `other`.
    fn is_preferred(&self, turn: &mut Turn, one: &FoundLog, other: &FoundLog) -> bool {
        match (self.is_recorded(&one.id, one.directory), self.is_recorded(&one.id, other.directory)) {
            (false, false) if self.cluster.recorded_directory(&one.id).is_some() => {
                self.last_epoch_and_end(turn, one) > self.last_epoch_and_end(turn, other)
            }
            (one, other) => one && !other,
        }
    }

    /// Opens a log and returns its last epoch and end offset. They are used to choose between two logs of a replica
    /// when the controller has no directory recorded. Returns `None`, which sorts lowest, if the log cannot be opened.
    fn last_epoch_and_end(&self, turn: &mut Turn, one: &FoundLog) -> Option<(Option<LeaderEpoch>, Offset)> {
        let started = self.logs.directories.at(one.directory);
        let config = self.cluster.topic_config(&one.found.partition.topic);
        let config = storage_config(&config, self.cluster.producer_id_expiration_ms());
        let opened = match one.found.kind {
            DirectoryKind::Current => started
                .directory
                .open_log(&one.found, config.into(), &started.points, one.is_clean, turn.now.wall_ms)
                .map(|(log, _)| log),
            _ => started.directory.open_future_log(&one.found, config.into(), turn.now.wall_ms),
        };
        match opened {
            Ok(log) => Some((log.latest_epoch(), log.end_offset())),
            Err(error) => {
                turn.log(Level::Error, error.to_string());
                None
            }
        }
    }

    /// Deletes all but one future log of each replica. A replica can have several if moves were cancelled and a crash
    /// then undid the deletion of their future logs. One is kept because it may be the only copy of the replica.
    fn delete_duplicate_futures(&mut self, turn: &mut Turn) {
        for mut duplicate in std::mem::take(&mut self.logs.moves.duplicate_futures) {
            let is_preferred = self
                .logs
                .moves
                .found
                .get(&duplicate.id)
                .is_some_and(|found| self.is_preferred(turn, &duplicate, found));
            if let Some(found) = self.logs.moves.found.get_mut(&duplicate.id).filter(|_| is_preferred) {
                std::mem::swap(found, &mut duplicate);
            }
            self.delete_future(turn, &duplicate);
        }
    }

    fn delete_future(&mut self, turn: &mut Turn, copy: &FoundLog) {
        let unique = turn.unique_name();
        let directories = self.logs.directories.clone();
        let started = directories.at(copy.directory);
        match started.directory.rename_directory(&copy.found, DirectoryKind::Delete, unique) {
            Ok(path) => self.logs.deleted_directories.push((turn.now.wall_ms, copy.directory, path)),
            Err(error) => turn.log(Level::Error, error.to_string()),
        }
    }
}

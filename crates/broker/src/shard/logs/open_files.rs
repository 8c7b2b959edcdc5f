//! A shard's connections and its log files count against the same file descriptor limit.

use actor::event::DirectoryIndex;

use crate::partition::Partition;
use crate::partitions::Slot;
use crate::shard::{Shard, Turn};

impl Shard {
    /// Closes idle files, and requests a flush for idle files that must be synced before they can be closed. Runs
    /// before this turn's flushes are planned.
    pub(crate) fn limit_open_files(&mut self, turn: &mut Turn) {
        let all = self.node.limits.open_files;
        // Always leave at least an eighth of the file descriptors for logs, no matter how many connections are open.
        let share = all.saturating_sub(self.requests.connections.len()).max(all / 8).max(1);
        for slot in self.partitions.free_files_ahead(share) {
            self.flush_to_close(slot);
        }
        self.fail_unsynced_directories(turn);
    }

    /// A file is synced before it is closed to free a descriptor. This function takes offline, and returns, the log
    /// directories in which such a sync has failed. It must run before a later sync is treated as successful, because
    /// the operating system reports a write error only once.
    pub(crate) fn fail_unsynced_directories(&mut self, turn: &mut Turn) -> Vec<DirectoryIndex> {
        let failed = self.partitions.take_unsynced_directories();
        failed.iter().for_each(|(directory, error)| self.fail_directory(turn, *directory, error.to_string()));
        failed.into_iter().map(|(directory, _)| directory).collect()
    }

    pub(crate) fn close_idle_files(&mut self, slot: Slot) {
        if self.partitions.close_idle_files(slot) {
            self.flush_to_close(slot);
        }
    }

    fn flush_to_close(&mut self, slot: Slot) {
        if let Some(partition) = self.partitions.at(slot).filter(|partition| !partition.offline) {
            self.logs.disk.request_flush(partition.directory, slot);
        }
    }

    /// Called after a flush. If the shard is near its limit of open files, closes the partition's idle files, which had
    /// to stay open until they were synced.
    pub(crate) fn close_flushed_files(&mut self, slot: Slot) {
        if self.partitions.files.is_nearly_full() {
            self.partitions.close_idle_files(slot);
        }
    }

    /// Runs `work` on a partition's files. If it fails for lack of file descriptors, closes idle files and retries.
    /// This can happen even when the shard is within its own limit, because the process as a whole may have reached its
    /// limit. Returns `None` if the partition does not exist.
    pub(crate) fn with_files<T, E>(
        &mut self,
        turn: &mut Turn,
        slot: Slot,
        mut work: impl FnMut(&mut Partition) -> Result<T, E>,
    ) -> Option<Result<T, E>> {
        let partition = self.partitions.at_mut(slot)?;
        let result = work(partition);
        if result.is_ok() || !partition.take_out_of_files() || !self.free_file_descriptors(turn) {
            return Some(result);
        }
        Some(work(self.partitions.at_mut(slot)?))
    }

    pub(crate) fn free_file_descriptors(&mut self, turn: &mut Turn) -> bool {
        let text = "the limit of open files is reached, idle files are closed. Raise the limit with `ulimit -n` in \
                    the shell that starts the node, or with LimitNOFILE= in its systemd unit";
        self.log_resource_error(turn, text.to_owned());
        self.partitions.close_half()
    }
}

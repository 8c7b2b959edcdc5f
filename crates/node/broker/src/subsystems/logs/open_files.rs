//! A shard's connections and its log files count against the same file descriptor limit.

use actor::event::DirectoryIndex;

use super::{LogDirectories, Logs};
use crate::partitions::Slot;
use crate::runtime::Turn;

impl Logs {
    /// The node's count includes the sockets that no shard sees: those of the quorum, and those in a TLS handshake.
    pub fn set_node_sockets(&mut self, count: usize, shards: u16) {
        self.socket_share = count.div_ceil(usize::from(shards.max(1)));
    }
}

impl LogDirectories<'_> {
    /// Closes idle files, and requests a flush for idle files that must be synced before they can be closed. Runs
    /// before this turn's flushes are planned.
    pub fn limit_open_files(&mut self, turn: &mut Turn, connections: usize) {
        let all = self.cluster.node.limits.open_files;
        let connections = connections.max(self.logs.socket_share);
        // Always leave at least an eighth of the file descriptors for logs, no matter how many connections are open.
        let share = all.saturating_sub(connections).max(all / 8).max(1);
        for slot in self.partitions.free_files_ahead(share) {
            self.flush_to_close(slot);
        }
        self.fail_unsynced_directories(turn);
    }

    /// A file is synced before it is closed to free a descriptor. This function takes offline, and returns, the log
    /// directories in which such a sync has failed. It must run before a later sync is treated as successful, because
    /// the operating system reports a write error only once.
    pub(super) fn fail_unsynced_directories(&mut self, turn: &mut Turn) -> Vec<DirectoryIndex> {
        let failed = self.partitions.take_unsynced_directories();
        failed.iter().for_each(|(directory, error)| {
            self.open_logs().fail_directory(turn, *directory, error.to_string())
        });
        failed.into_iter().map(|(directory, _)| directory).collect()
    }

    pub(super) fn close_idle_files(&mut self, slot: Slot) {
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
    pub(super) fn close_flushed_files(&mut self, slot: Slot) {
        if self.partitions.files.is_nearly_full() {
            self.partitions.close_idle_files(slot);
        }
    }
}

//! Simulates a power loss that leaves a gap in a log: a new segment has reached the disk, but the end of the previous
//! segment has not. The recovery points are lost too, so the node keeps the gap (decision 0011). After the restart, the
//! node's fetches are delayed, which gives the log directory mover time to move the replica while it still has the gap.

use std::path::PathBuf;

use platform::{FileSystem, OpenMode};
use types::TopicIdPartition;

use crate::clients::CLIENTS;
use crate::invariants::durability::Death;
use crate::world::{MachineIndex, SECOND, World};

/// How long fetches are delayed: long enough for the broker's session to expire, for the broker to register again, and
/// for the replica to be moved.
const WITHOUT_FETCHES: u64 = 4 * SECOND;

impl World {
    /// Cuts the power of a machine whose log has just rolled a new segment. Returns false and leaves the node running
    /// if a power loss now could not leave a gap, or if the partition has only one in-sync replica.
    pub fn cut_power_leaving_gap(&mut self, machine: MachineIndex, id: TopicIdPartition) -> bool {
        let is_replicated =
            self.model.partitions.get(&id).is_some_and(|partition| partition.in_sync.len() > 1);
        if !is_replicated || self.undisturbed.contains(&self.now) {
            return false;
        }
        let Some((closed, durable_size)) = self.unsynced_closed_segment(machine, id) else { return false };
        let files = self.files(machine).clone();
        // Make the new segment's directory entry durable. A real operating system may do this at any time.
        if closed.parent().is_none_or(|log| files.sync_directory(log).is_err()) {
            return false;
        }
        self.coverage.count("fault", "power loss that leaves a gap");
        self.log_line(|| format!("{} of node {machine} keeps {durable_size} bytes", closed.display()));
        self.take_down(machine, Death::PowerLoss);
        // The file may no longer exist at this path, because the power loss may have undone a rename of the log's
        // directory.
        if let Ok(file) = files.open(&closed, OpenMode::ReadWrite) {
            file.set_size(durable_size)
                .and_then(|()| file.sync())
                .expect("a crash ends the faults of a disk");
        }
        self.start_soon(machine);
        self.delay_fetches(machine, CLIENTS, WITHOUT_FETCHES);
        self.postpone_other_faults(WITHOUT_FETCHES);
        true
    }

    /// The last closed segment of a log and its size on the disk, if its end is not synced.
    fn unsynced_closed_segment(&self, machine: MachineIndex, id: TopicIdPartition) -> Option<(PathBuf, u64)> {
        if !self.machines[machine].serves() || self.machines[machine].disk_failed() {
            return None;
        }
        let topic =
            self.model.topic(id.topic_id).filter(|topic| !topic.is_reused && self.model.is_live(topic.id))?;
        let segments = self.segments_of(machine, &id, &format!("{}-{}", topic.name, id.partition))?;
        let closed = segments.into_iter().nth_back(1)?.path;
        let durable_size = self.files(machine).durable_size(&closed)?;
        (durable_size < self.files(machine).file_size(&closed).ok()?).then_some((closed, durable_size))
    }
}

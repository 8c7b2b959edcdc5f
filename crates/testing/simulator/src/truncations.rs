//! Invariant: a replica that is out of sync keeps the records that it truncates, beside its log. What it has copied
//! there is on the disk before the original goes (decision 0023).

use std::ops::Range;
use std::path::Path;

use platform::FileSystem;
use platform::memory::MemoryFileSystem;
use records::Batches;
use storage::KEPT_DIRECTORY_PREFIX;
use types::{Offset, TopicIdPartition};

use crate::audit::segments;
use crate::replica_changes::Truncated;
use crate::world::{MachineIndex, SECOND, World};

impl World {
    /// Checks the logs that the last turn has truncated.
    pub fn check_truncations(&mut self, machine: MachineIndex) {
        // A failing or full disk may have refused the records during the flush before the truncation.
        if self.has_disk_fault_since(machine, self.now.saturating_sub(SECOND))
            || self.files(machine).is_halted()
        {
            return;
        }
        for Truncated { id, removed } in self.replica_changes.truncated().to_vec() {
            if self.model.topic(id.topic_id).is_some_and(|topic| !self.model.is_live(topic.id)) {
                continue;
            }
            let Some(log) = self.replica_log(machine, &id) else { continue };
            // A follower resets its log to offset 0 if the leader's log start offset is inside the first batch.
            if log.end_offset() == Offset::ZERO && self.has_leader_deleted(&id, removed.end) {
                continue;
            }
            // A copy lacks the offsets that its source has deleted before they were copied.
            let is_copy = self.mirror.as_ref().is_some_and(|observer| observer.is_copy(&id));
            let has_gaps = log.config().compact || self.model.may_have_gap.contains(&id) || is_copy;
            let found = check(self.files(machine), log.directory(), &removed, has_gaps);
            let path = log.directory().display();
            let found =
                found.map_err(|text| format!("node {machine} has truncated {removed:?} of {path}: {text}"));
            self.model.violations.extend(found.err());
            self.coverage.count("transition", "truncated records kept");
        }
    }

    /// Whether the partition's leader has deleted all records below `end`.
    fn has_leader_deleted(&self, id: &TopicIdPartition, end: i64) -> bool {
        let leader = self.model.partitions.get(id).and_then(|partition| partition.leader);
        let log = leader.and_then(|leader| self.replica_log(leader, id));
        log.is_some_and(|log| log.start_offset().0 >= end)
    }
}

fn check(files: &MemoryFileSystem, log: &Path, removed: &Range<i64>, has_gaps: bool) -> Result<(), String> {
    let mut kept = Vec::new();
    let names = files.names(log);
    let newest_first = names.iter().rev().filter(|name| name.starts_with(KEPT_DIRECTORY_PREFIX));
    for name in newest_first {
        for segment in segments(files, &log.join(name)).unwrap_or_default() {
            let bytes = files.read(&segment.path).map_err(|error| error.to_string())?;
            if files.durable_size(&segment.path) != Some(bytes.len() as u64) {
                return Err(format!("{} is not synced", segment.path.display()));
            }
            let valid = Batches::new(&bytes).flatten().filter(|batch| batch.verify_crc().is_ok());
            kept.extend(valid.map(|batch| batch.base_offset().0..batch.next_offset().0));
        }
        // One turn can truncate a log more than once. Older directories may have the same offsets from other times.
        if kept.iter().any(|batch| batch.end >= removed.end) {
            break;
        }
    }
    let is_kept = |offset: &i64| kept.iter().any(|batch| batch.contains(offset));
    match removed.clone().find(|offset| !is_kept(offset)) {
        Some(offset) if !has_gaps => Err(format!("offset {offset} is not kept")),
        _ => Ok(()),
    }
}

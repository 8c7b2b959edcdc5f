//! Checks the checkpoint files of log directories against the log data that survives a power loss.

use std::path::Path;

use platform::FileSystem;
use platform::memory::MemoryFileSystem;
use records::Batches;

use crate::invariants::disk_promises::{self, Unsynced};
use crate::invariants::log_starts;
use crate::invariants::retention::{self, FirstSegment};
use crate::model::Model;
use crate::world::{MachineIndex, SECOND, World};

const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
const JOURNAL: &str = "barnabas-journal";
const METADATA_LOG: &str = "__cluster_metadata-0";

/// The offset of the first record that a power loss could remove from a log. `None` if the whole log is synced.
fn first_unsynced_offset(files: &MemoryFileSystem, log: &Path) -> Option<i64> {
    let mut names: Vec<String> = files.names(log);
    names.retain(|name| name.ends_with(".log"));
    names.iter().find_map(|name| {
        let (from, content) = files.unsynced_content(&log.join(name))?;
        let (mut end, mut synced_offset) = (0, 0);
        for batch in Batches::new(&content).flatten() {
            end += batch.bytes().len() as u64;
            if end > from {
                // Never return less than `synced_offset`: a misdirected write may have put a batch with an earlier
                // offset here.
                return Some(batch.base_offset().0.max(synced_offset));
            }
            synced_offset = synced_offset.max(batch.next_offset().0);
        }
        None
    })
}

impl World {
    /// For each of the machine's log directories, the offset from which each log could lose records in a power failure
    /// now.
    pub fn unsynced_logs(&self, machine: MachineIndex) -> Vec<Unsynced> {
        let files = self.files(machine);
        let of_directory = |directory: &std::path::PathBuf| {
            let names = files.names(directory).into_iter();
            let logs = names.filter(|name| {
                let number = name.rsplit_once('-').map(|(_, number)| number.parse::<i32>());
                matches!(number, Some(Ok(_))) && name != METADATA_LOG && !self.may_undo_damage(machine, name)
            });
            logs.filter_map(|name| {
                Some((name.clone(), first_unsynced_offset(files, &directory.join(&name))?))
            })
            .collect()
        };
        self.machines[machine].directories.iter().map(of_directory).collect()
    }

    /// Whether the node is starting, and the simulator has damaged this log. A replay of the journal then writes the
    /// original bytes over the damage. They look like unsynced records, but a power loss only brings the damage back.
    fn may_undo_damage(&self, machine: MachineIndex, log: &str) -> bool {
        self.machines[machine].node.is_none() && self.model.repairs.is_altered(machine, log)
    }

    /// Checks the logs that have changed in a turn.
    pub fn check_logs(&mut self, machine: MachineIndex) {
        let is_cluster = self.model.is_cluster;
        let (now, Model { log_starts, flush_times, committed_ends, replica_with_gap, violations, .. }) =
            (self.now, &mut self.model);
        let Some(node) = &self.machines[machine].node else { return };
        for status in self.replica_changes.changed() {
            log_starts.note(&status);
            violations.extend(log_starts.check(machine, &status).err());
            if !is_cluster {
                violations.extend(log_starts.check_deleted(machine, &status).err());
            }
            if !self.machines[machine].files.is_halted() {
                violations.extend(log_starts::check_high_watermark(machine, &status).err());
            }
            violations.extend(disk_promises::check_log(&status).err());
            flush_times.update(machine, now, &status);
            committed_ends.update(machine, status.id, now, status.high_watermark.0);
            if status.has_uncertain_offset {
                let when = if status.is_moving { "while the log moves" } else { "otherwise" };
                self.coverage.count("turn with an uncertain offset", when);
                if node.is_ready && !status.is_moving {
                    *replica_with_gap = Some((status.id, machine));
                }
            }
        }
    }

    /// Reads the log start offsets from a machine's checkpoint files before its node starts.
    pub fn read_log_starts(&mut self, machine: MachineIndex) {
        let mut found = Vec::new();
        for (place, directory) in self.machines[machine].directories.iter().enumerate() {
            let path = directory.join(storage::LOG_START_OFFSET);
            let entries = storage::read_offsets(self.files(machine), &path).unwrap_or_default();
            if entries.is_empty() {
                continue;
            }
            for (id, name) in self.live_partitions() {
                let is_its = |entry: &&storage::PartitionOffset| {
                    format!("{}-{}", entry.partition.topic, entry.partition.partition) == name
                };
                let start = entries.iter().find(is_its).map(|entry| entry.offset.0);
                // Ignore partitions that were reassigned away from this machine, because the replica starts with a new
                // log if it is assigned back.
                let is_replica =
                    || self.model.partitions.get(&id).is_none_or(|one| one.replicas.contains(&machine));
                let is_here = || is_replica() && self.directories_with(machine, &id, &name) == [place];
                found.extend(start.filter(|_| is_here()).map(|start| (id, start)));
            }
        }
        for _ in found.iter().filter(|(_, start)| *start > 0) {
            self.coverage.count("transition", "log start offset read from its checkpoint");
        }
        self.model.log_starts.restart(machine, found);
    }

    /// Checks that all records that `flush.ms` requires to be synced by now really are. `unsynced` describes the data
    /// that a power loss would remove at this moment.
    pub fn check_flush_times(&mut self, machine: MachineIndex, unsynced: &[Unsynced]) {
        if self.machines[machine].disk_failed() {
            return;
        }
        for (id, name) in self.live_partitions() {
            let since = self.now.saturating_sub(self.model.flush_times.longest_us(machine, &id));
            let Some(from) = unsynced.iter().find_map(|logs| logs.get(&name)) else { continue };
            // The checks of acknowledged records find those that the journal loses.
            let log = self.replica_log(machine, &id).filter(|log| log.flushed_offset() > log.synced_offset());
            let from = log.map_or(*from, |log| log.flushed_offset().0);
            if self.model.fault_periods.is_healthy(machine, since) {
                let found = self.model.flush_times.check(machine, &id, self.now, from);
                self.model.violations.extend(found.err().map(|text| format!("{name}: {text}")));
            }
        }
    }

    /// Checks that no log still begins with committed records that time-based retention should have deleted.
    pub fn check_retention(&mut self, machine: MachineIndex) {
        let (wall_ms, checked_ms) = (self.expiry_ms(machine), self.machines[machine].retention_check_ms());
        let since = self.now.saturating_sub(checked_ms as u64 * 1000);
        if !self.model.fault_periods.is_healthy(machine, since) {
            return;
        }
        for (id, name) in self.live_partitions() {
            let retention_ms = self.model.topic(id.topic_id).and_then(|topic| topic.settings.retention_ms);
            let (Some(retention_ms), Some(segments)) = (retention_ms, self.segments_of(machine, &id, &name))
            else {
                continue;
            };
            let is_tiered = self.replica_log(machine, &id).is_some_and(|log| log.is_tiered());
            let leader = self.acting_leader(id).map(|(leader, _)| leader);
            let Some(first) = segments.first() else { continue };
            // Remote records expire first, and `tiered/backlog` checks those.
            if is_tiered
                && leader == Some(machine)
                && self.replica_log(machine, &id).is_some_and(|log| log.start_offset().0 < first.base)
            {
                continue;
            }
            // Retention that has just closed the active segment deletes it after a flush.
            if segments.len() == 2 && self.files(machine).durable_size(&segments[1].path).is_none() {
                continue;
            }
            let content = self.files(machine).read(&first.path).unwrap_or_default();
            let timestamps = Batches::new(&content).flatten().map(|batch| batch.max_timestamp());
            let Some(newest_ms) = timestamps.max() else { continue };
            let last = Batches::new(&content).flatten().last().map_or(0, |batch| batch.next_offset().0);
            let end = segments.get(1).map_or(last, |next| next.base);
            // The leader of a tiered log decides what expires, and a follower learns that with its next fetch.
            let expired_end = leader.map_or(0, |leader| {
                self.model.tiered.recent_starts.since(leader, id, since.saturating_sub(SECOND))
            });
            if is_tiered && leader != Some(machine) && end > expired_end {
                continue;
            }
            if end > self.model.committed_ends.since(machine, id, since) {
                self.coverage.count("retention", "log not committed for long enough");
                continue;
            }
            self.coverage.count("retention", "log checked");
            let found = retention::check(&FirstSegment { newest_ms, retention_ms }, wall_ms, checked_ms);
            let found = found.map_err(|text| format!("{name} on node {machine}: {text}"));
            self.model.violations.extend(found.err());
        }
    }

    /// Whether the node was started after a clean shutdown and has already removed its clean-shutdown files. From then
    /// on it may append records, so the removal must be durable.
    pub fn is_marked_as_running(&self, machine: MachineIndex) -> bool {
        let one = &self.machines[machine];
        one.node.is_some() && one.started_after_stop && !self.has_clean_shutdown_file(machine)
    }

    /// Checks that a start has removed the clean-shutdown files for good, before any record is appended.
    pub fn check_clean_shutdown_removed(&mut self, machine: MachineIndex) {
        let started = &self.machines[machine];
        let mut usable =
            started.directories.iter().filter(|path| started.lost_directory.as_ref() != Some(path));
        if usable.any(|directory| started.files.has_unsynced_removal(&directory.join(CLEAN_SHUTDOWN))) {
            self.model
                .violation(format!("a power loss could bring back a clean-shutdown file of node {machine}"));
        }
    }

    /// Checks that the metadata records that a node counts as flushed would survive a power loss. It reads the whole
    /// log, so only some flushes are checked.
    pub fn check_metadata_flush(&mut self, machine: MachineIndex, flushed: i64) {
        if flushed % 16 != 0 {
            return;
        }
        let log = self.machines[machine].directories[0].join(METADATA_LOG);
        if let Some(from) = first_unsynced_offset(self.files(machine), &log).filter(|from| *from < flushed) {
            self.model.violation(format!(
                "node {machine} counts its metadata log as flushed up to {flushed}, but it is on the disk only up to {from}"
            ));
        }
    }

    pub fn has_clean_shutdown_file(&self, machine: MachineIndex) -> bool {
        let directories = self.machines[machine].directories.iter();
        directories
            .flat_map(|directory| self.files(machine).names(directory))
            .any(|name| name == CLEAN_SHUTDOWN)
    }

    /// Checks the checkpoint files after a power loss. `unsynced` describes the data that was not yet synced just
    /// before the power loss.
    pub fn check_disk_promises(&mut self, machine: MachineIndex, unsynced: &[Unsynced]) {
        for (directory, unsynced) in self.machines[machine].directories.clone().iter().zip(unsynced) {
            let files = self.files(machine);
            let points = files.read(&directory.join(storage::RECOVERY_POINT)).unwrap_or_default();
            let mut found = disk_promises::check_recovery_points(&points, unsynced);
            if files.exists(&directory.join(CLEAN_SHUTDOWN)) {
                found = found.and(disk_promises::check_clean_shutdown(unsynced));
                if files.names(directory).iter().any(|name| name.starts_with(JOURNAL)) {
                    found = Err("there is a clean-shutdown file beside a journal".to_owned());
                }
            }
            let place = directory.display();
            self.model
                .violations
                .extend(found.err().map(|text| format!("{place} of node {machine}: {text}")));
        }
    }
}

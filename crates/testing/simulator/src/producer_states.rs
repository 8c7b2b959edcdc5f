//! Compares the producer state and the recent batches of replicas with their files: after a start, a truncation,
//! a move to another log directory and a pass of the cleaner, and at the end of the run.

use platform::FileSystem;
use storage::Log;
use types::TopicIdPartition;

use crate::audit::segments;
use crate::invariants::{producer_state, tails};
use crate::model::Stage;
use crate::world::{MachineIndex, World};

/// The base offset and the bytes of each segment of a log.
type SegmentFiles = Vec<(i64, Vec<u8>)>;

impl World {
    /// The log of a replica that is open and online.
    pub fn replica_log(&self, machine: MachineIndex, id: &TopicIdPartition) -> Option<&Log> {
        self.machines[machine].node.as_ref()?.shards.iter().find_map(|shard| shard.replica_log(id))
    }

    /// A replica's log and its segment files. `None` if the files may differ from the log
    /// because of a disk fault, or if the replica still has to fetch records that it has lost.
    pub fn log_with_files(
        &self,
        machine: MachineIndex,
        id: &TopicIdPartition,
    ) -> Option<(&Log, SegmentFiles)> {
        let files = self.files(machine);
        let log = self.replica_log(machine, id)?;
        if self.machines[machine].disk_failed() || files.is_halted() || log.first_uncertain_offset().is_some()
        {
            return None;
        }
        let read = segments(files, log.directory())?.into_iter();
        let read = read.map(|segment| Some((segment.base, files.read(&segment.path).ok()?)));
        Some((log, read.collect::<Option<_>>()?))
    }

    pub fn check_producer_states(&mut self, machine: MachineIndex) {
        for id in self.replica_ids(machine) {
            self.check_producer_state(machine, &id, "at a start or at the end");
        }
    }

    /// Checks the logs that the last turn has truncated or moved.
    pub fn check_replaced_logs(&mut self, machine: MachineIndex) {
        for id in self.replica_changes.replaced().to_vec() {
            self.check_producer_state(machine, &id, "after a truncation or a move");
        }
    }

    pub fn check_producer_state(&mut self, machine: MachineIndex, id: &TopicIdPartition, when: &'static str) {
        // A topic that is being deleted may have been damaged before.
        let may_be_damaged = self.model.topic(id.topic_id).is_some_and(|topic| topic.stage != Stage::Live);
        if may_be_damaged || self.model.may_have_gap.contains(id) {
            return;
        }
        // A node that waits for the other clocks keeps the expired producers of its snapshots.
        let clock = self.machines[machine].node.as_ref().map(|node| node.quorum.inspect().clock);
        if clock == Some(platform::ClusterClock::Awaited) {
            return;
        }
        let Some((log, mut files)) = self.log_with_files(machine, id) else { return };

        files.splice(..0, self.remote_prefix(machine, id));
        let wall_ms = self.time(machine).wall_ms;
        let has_restarted = self.is_cluster() && self.machines[machine].lives > 1;
        let found = producer_state::check(log, &files, wall_ms, has_restarted)
            .and_then(|()| tails::check(log, &files));

        let found =
            found.map_err(|text| format!("{} of node {machine} {when}: {text}", log.directory().display()));
        self.model.violations.extend(found.err());
        self.coverage.count("producer state checked", when);
    }

    /// At the end, all replicas of a partition that cannot have lost records remember the same last batch of each
    /// idempotent producer, also if it is deleted (decision 0023).
    pub fn compare_producers(&mut self, id: TopicIdPartition, name: &str, replicas: &[MachineIndex]) {
        if self.model.survival.was_at_risk(&id) && !self.model.is_lossless {
            return;
        }
        let last_batches = |machine: &MachineIndex| {
            // The compacted topic has a producer that expires, on each replica at another time.
            let log = self.replica_log(*machine, &id).filter(|log| !log.config().compact)?;
            // A timeout can still end a transaction, and its marker reaches one replica first.
            let idempotent = log.producers().entries().filter(|(_, entry)| entry.coordinator_epoch < 0);
            let last = idempotent
                .map(|(producer, entry)| (producer, entry.epoch, entry.last_sequence(), entry.last_offset()));
            Some((*machine, last.collect::<Vec<_>>()))
        };
        let all: Vec<_> = replicas.iter().filter_map(last_batches).collect();
        if let Some(pair) = all.windows(2).find(|pair| pair[0].1 != pair[1].1) {
            self.model.violation(format!("{name}: the replicas remember different producers: {pair:?}"));
        }
    }

    fn replica_ids(&self, machine: MachineIndex) -> Vec<TopicIdPartition> {
        let shards = self.machines[machine].node.iter().flat_map(|node| &node.shards);
        shards.flat_map(|shard| shard.replica_statuses()).map(|status| status.id).collect()
    }
}

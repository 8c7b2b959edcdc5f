//! Simulates the log cleaner's workers. Also checks each replica's files of the simulation's compacted topic.

use actor::event::Event;
use platform::{FileSystem, Random};
use records::Batches;
use storage::Cleaning;

use crate::clients::{KeyedConsumer, KeyedProducer, Program};
use crate::faults::Fault;
use crate::invariants::compaction::{Scan, TOPIC};
use crate::world::{MachineIndex, NodeEvent, World};

/// Creates a producer and a consumer for the simulation's compacted topic, in half of the runs.
pub fn clients(random: &Random) -> Vec<Box<dyn Program>> {
    match random.clone().one_in(2) {
        true => vec![Box::<KeyedProducer>::default(), Box::<KeyedConsumer>::default()],
        false => Vec::new(),
    }
}

impl World {
    pub fn schedule_cleaning(
        &mut self,
        machine: MachineIndex,
        actor: usize,
        cleaning: Box<Cleaning>,
        bytes: u64,
    ) {
        // Make some cleaner steps slow, so that logs get truncated, moved and deleted in the middle of a cleaning pass.
        let is_slow = self.machines[machine].slow_flush || self.draws.disk.one_in(30);
        let takes = 30 + self.draws.disk.below(if is_slow { 200_000 } else { 2000 });
        self.schedule_in_node(takes, machine, actor, NodeEvent::Clean(cleaning, bytes));
    }

    pub fn run_cleaning(
        &mut self,
        machine: MachineIndex,
        actor: usize,
        mut cleaning: Box<Cleaning>,
        bytes: u64,
    ) {
        let before = cleaning.statistics();
        if before.read_bytes == 0 {
            self.coverage.count("cleaner", "pass");
            self.check_compacted_log(machine);
        }
        cleaning.run(bytes);
        if self.files(machine).is_halted() {
            return self.on_halt(machine);
        }
        // After the step that finishes a cleaned segment, the segment is swapped into the log. Sometimes inject a crash
        // here, because a crash at a random time would rarely hit the swap.
        if cleaning.statistics().bytes_after > before.bytes_after && self.draws.disk.one_in(60) {
            let loses_power = !self.model.is_lossless && self.draws.disk.one_in(2);
            self.begin_fault(machine, if loses_power { Fault::PowerLossInCall } else { Fault::KillInCall });
        }
        self.step(machine, actor, Event::Cleaned(cleaning));
    }

    /// Checks the files of this machine's replica of the compacted topic, if it has one.
    pub fn check_compacted_log(&mut self, machine: MachineIndex) {
        let Some(id) = self.model.compaction.partition else { return };
        let Some(node) = self.machines[machine].node.as_ref().filter(|node| !node.disk_failed) else {
            return;
        };
        // Skip a log that is not open, because it may be in the middle of a segment swap. Also skip a log with an
        // uncertain offset, because it still has to fetch the records that it lost.
        let mut statuses = node.shards.iter().flat_map(|shard| shard.replica_statuses());
        if !statuses.any(|status| status.id == id && !status.has_uncertain_offset) {
            return;
        }
        let segments = self.segments_of(machine, &id, &format!("{TOPIC}-0")).unwrap_or_default();
        let read = segments.iter().map(|segment| self.files(machine).read(&segment.path));
        let Ok(contents) = read.collect::<Result<Vec<_>, _>>() else { return };
        let (history, mut scan) = (&self.model.compaction, Scan::default());
        let mut batches = contents.iter().flat_map(|bytes| Batches::new(bytes).flatten());
        let found = batches
            .try_for_each(|batch| history.check_batch(&mut scan, &batch))
            .and_then(|()| history.check_deleted_keys(&scan));
        self.model.violations.extend(found.err().map(|text| format!("{TOPIC} on node {machine}: {text}")));
        self.coverage
            .count("cleaner", if scan.removed > 0 { "cleaned log checked" } else { "whole log checked" });
    }
}

//! Simulates the log cleaner's workers. Also checks each replica's files of the simulation's compacted topic.

use actor::event::Event;
use broker::PassStatus;
use platform::{FileSystem, Random};
use records::Batches;
use storage::Cleaning;
use types::TopicIdPartition;

use crate::audit::segments;
use crate::clients::{KeyedConsumer, KeyedOperator, KeyedProducer, KeyedRetries, KeyedTransactions, Program};
use crate::faults::Fault;
use crate::invariants::cleaner_passes::Pass;
use crate::invariants::cleaner_rate;
use crate::invariants::compaction::{Config, RETENTION_MS, Scan, TOPIC};
use crate::invariants::compaction_delay::{self, QUIET_MS};
use crate::invariants::retention::{self, FirstSegment};
use crate::log_contents::LogContents;
use crate::model::Model;
use crate::world::{MachineIndex, NodeEvent, World};

/// Creates the clients of the simulation's compacted topic, in half of the runs.
pub fn clients(model: &mut Model, random: &Random) -> Vec<Box<dyn Program>> {
    if !random.clone().one_in(2) {
        return Vec::new();
    }
    let mut random = Random::new(random.clone().next_u64() ^ 0xc1ea_5eed_0000_0000);
    model.compaction.config = Config::draw(&mut random);
    let mut programs: Vec<Box<dyn Program>> = vec![
        Box::<KeyedProducer>::default(),
        Box::<KeyedRetries>::default(),
        Box::<KeyedTransactions>::default(),
    ];
    if !model.compaction.config.deletes {
        programs.push(Box::<KeyedConsumer>::default());
    }
    if model.is_cluster {
        programs.push(Box::new(KeyedOperator::new(random.one_in(3))));
    }
    programs
}

impl World {
    pub fn schedule_cleaning(
        &mut self,
        machine: MachineIndex,
        actor: usize,
        cleaning: Box<Cleaning>,
        bytes: u64,
    ) {
        self.check_cleaner_rate(machine, actor, &cleaning);
        // Make some cleaner steps slow, so that logs get truncated, moved and deleted in the middle of a cleaning pass.
        // Retention has to meet a running pass too.
        let meets_retention = self.model.compaction.config.deletes && !self.model.faults_ended;
        let slow_one_in = if meets_retention { 3 } else { 30 };
        let is_slow = self.machines[machine].slow_flush || self.draws.disk.one_in(slow_one_in);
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
        let pass = self.running_pass(machine, actor);
        if let Some(status) = pass
            && before.read_bytes == 0
        {
            self.coverage.count("cleaner", "pass");
            self.on_pass_begun(machine, status);
        }
        if let Some(status) = pass {
            self.check_retention_waits(machine, &status.id);
        }
        cleaning.run(bytes);
        if self.files(machine).is_halted() {
            return self.on_halt(machine);
        }
        if let Some((status, end)) = pass.zip(cleaning.cleaned_below()) {
            self.on_pass_ended(machine, &status.id, end.0);
        }
        // After the step that finishes a cleaned segment, the segment is swapped into the log. Sometimes inject a crash
        // here, because a crash at a random time would rarely hit the swap.
        if cleaning.statistics().bytes_after > before.bytes_after && self.draws.disk.one_in(60) {
            let loses_power = !self.model.is_lossless && self.draws.disk.one_in(2);
            self.begin_fault(machine, if loses_power { Fault::PowerLossInCall } else { Fault::KillInCall });
        }
        self.step(machine, actor, Event::Cleaned(cleaning));
    }

    fn check_cleaner_rate(&mut self, machine: MachineIndex, actor: usize, cleaning: &Cleaning) {
        let Some(node) = &self.machines[machine].node else { return };
        let statistics = cleaning.statistics();
        let bytes = statistics.read_bytes + statistics.written_bytes;
        let image = node.shards[actor - 1].image();
        let step = cleaner_rate::Step::new(
            self.now,
            self.time(machine).monotonic_us,
            bytes,
            image,
            machine as i32 + 1,
        );
        // A slow write delays the effects of a step, so the pause after it would seem shorter than it was.
        if let Some(previous) = self.model.compaction.steps.get(&(machine, actor))
            && self.model.fault_periods.is_healthy(machine, previous.at)
            && let Err(text) = step.check_after(previous)
        {
            self.model.violation(format!("node {machine}: {text}"));
        }
        self.model.compaction.steps.insert((machine, actor), step);
    }

    fn check_retention_waits(&mut self, machine: MachineIndex, id: &TopicIdPartition) {
        if self.model.compaction.partition == Some(*id)
            && let Some(pass) = self.model.compaction.passes.get(&machine)
            && let Some(log) = self.replica_log(machine, id)
        {
            let found = pass.check_retention_waits(log);
            self.report_compacted(machine, found);
        }
    }

    /// The pass of a shard, unless its log has abandoned it.
    fn running_pass(&self, machine: MachineIndex, actor: usize) -> Option<PassStatus> {
        let shard = self.machines[machine].node.as_ref()?.shards.get(actor.checked_sub(1)?)?;
        shard
            .running_pass()
            .filter(|pass| shard.replica_log(&pass.id).is_some_and(|log| log.is_being_cleaned()))
    }

    fn on_pass_begun(&mut self, machine: MachineIndex, status: PassStatus) {
        if self.model.compaction.partition != Some(status.id) {
            return;
        }
        let before = self.check_compacted_log(machine, &status.id);
        self.model.compaction.on_pass(&status, before.as_ref(), self.model.partitions.get(&status.id));
        self.model.compaction.passes.remove(&machine);
        let Some(before) = before else { return };
        let Some(log) = self.replica_log(machine, &status.id) else { return };
        let pass = Pass {
            status,
            config: self.model.compaction.config,
            first_dirty_offset: log.first_dirty_offset().0,
            first_segment_base: log.first_segment_base().0,
            start_offset: log.start_offset().0,
            truncation_count: log.truncation_count(),
            before,
        };
        self.model.compaction.passes.insert(machine, pass);
    }

    /// Checks a pass that has cleaned a log below the offset `end`.
    fn on_pass_ended(&mut self, machine: MachineIndex, id: &TopicIdPartition, end: i64) {
        if self.model.compaction.partition == Some(*id)
            && let Some(pass) = self.model.compaction.passes.remove(&machine)
            && let Some((log, files)) = self.log_with_files(machine, id)
            && log.truncation_count() == pass.truncation_count
        {
            let found = LogContents::decode(&files).and_then(|after| {
                let markers =
                    |log: &LogContents| log.batches.iter().filter(|batch| batch.is_marker()).count();
                pass.check(log, &after, end).map(|()| markers(&after) < markers(&pass.before))
            });
            if found == Ok(true) {
                self.coverage.count("cleaner", "marker expired");
            }
            let replicas = if pass.status.are_replicas_in_sync { "in sync" } else { "out of sync" };
            self.coverage.count("cleaner", format!("pass checked with replicas {replicas}"));
            self.report_compacted(machine, found.map(drop));
        }
        self.check_producer_state(machine, id, "after a pass of the cleaner");
    }

    /// Checks the files of this machine's replica of the compacted topic against what was produced, and returns them.
    fn check_compacted_log(&mut self, machine: MachineIndex, id: &TopicIdPartition) -> Option<LogContents> {
        let (_, files) = self.log_with_files(machine, id)?;
        let history = &self.model.compaction;
        let mut scan = Scan::default();
        let mut batches = files.iter().flat_map(|(_, bytes)| Batches::new(bytes).flatten());
        let checked = batches
            .try_for_each(|batch| history.check_batch(&mut scan, &batch))
            .and_then(|()| history.check_deleted_keys(&scan))
            .and_then(|()| LogContents::decode(&files))
            .and_then(|log| {
                history.transactions.check_log(&log, history.expiry.unprotected.offset).map(|()| log)
            });
        self.coverage
            .count("cleaner", if scan.removed > 0 { "cleaned log checked" } else { "whole log checked" });
        checked.map_err(|text| self.report_compacted(machine, Err(text))).ok()
    }

    /// Checks this machine's replica of the compacted topic, if it has one, at the end of the run.
    pub fn check_compaction_at_end(&mut self, machine: MachineIndex) {
        let Some(id) = self.model.compaction.partition else { return };
        let Some(contents) = self.check_compacted_log(machine, &id) else { return };
        let is_in_sync = self.model.partitions.get(&id).is_none_or(|state| state.in_sync.contains(&machine));
        let Some(log) = self.replica_log(machine, &id).filter(|_| is_in_sync) else { return };
        let history = &self.model.compaction;
        let log_start = log.start_offset().0;
        let mut found =
            history.transactions.check_end(&contents, log_start, history.expiry.unprotected.offset);
        if log_start > 0 && !history.config.deletes {
            found = Err(format!("it starts at offset {log_start}, although its policy is only compact"));
        }
        if !log.is_being_cleaned() && self.is_quiet(machine, &id, log.end_offset().0) {
            let wall_ms = self.expiry_ms(machine);
            let delay =
                compaction_delay::check(&contents, &history.config, log.first_dirty_offset().0, wall_ms);
            if delay == Ok(true) {
                self.coverage.count("cleaner", "idle log checked");
            }
            found = found.and(delay.map(drop)).and(self.check_compacted_retention(machine, &id, &contents));
        }
        self.report_compacted(machine, found);
    }

    /// Whether nothing has kept the cleaner from this replica, which ends at the offset `end`, for `QUIET_MS`.
    fn is_quiet(&self, machine: MachineIndex, id: &TopicIdPartition, end: i64) -> bool {
        let since = self.now - QUIET_MS as u64 * 1000;
        self.model.compaction.unthrottled_since.is_some_and(|at| at <= since)
            && self.model.compaction.written_at <= since
            && self.model.partitions_changed_at.get(id).is_none_or(|at| *at <= since)
            && self.model.fault_periods.is_healthy(machine, since)
            && self.model.committed_ends.since(machine, *id, since) >= end
    }

    /// With `compact,delete`, checks that retention has deleted the first segment of a quiet log if that is too old.
    fn check_compacted_retention(
        &self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        log: &LogContents,
    ) -> Result<(), String> {
        let checked_ms = self.machines[machine].retention_check_ms();
        let since = self.now - checked_ms as u64 * 1000;
        let next_base = log.segments.get(1).map_or(i64::MAX, |segment| segment.base_offset);
        let first = log.batches.iter().filter(|batch| batch.base_offset < next_base);
        let end = first.clone().map(|batch| batch.next_offset).max().unwrap_or(0);
        let is_due = self.model.compaction.config.deletes
            && self.model.fault_periods.is_healthy(machine, since)
            && self.model.committed_ends.since(machine, *id, since) >= end;
        let is_emptied = log
            .segments
            .first()
            .is_some_and(|segment| segment.bytes == first.clone().count() * records::HEADER_SIZE);
        let mut newest_ms = first.map(|batch| batch.max_timestamp).max();
        if is_emptied {
            // Such a segment expires by the time of its file, which the clock's faults may have put ahead.
            newest_ms = newest_ms.and(self.first_segment_modified_ms(machine, id));
        }
        match newest_ms {
            Some(newest_ms) if is_due => {
                let segment = FirstSegment { newest_ms, retention_ms: RETENTION_MS };
                retention::check(&segment, self.expiry_ms(machine), checked_ms)
            }
            _ => Ok(()),
        }
    }

    fn first_segment_modified_ms(&self, machine: MachineIndex, id: &TopicIdPartition) -> Option<i64> {
        let files = self.files(machine);
        let segments = segments(files, self.replica_log(machine, id)?.directory())?;
        files.modified_ms(&segments.first()?.path).ok()
    }

    fn report_compacted(&mut self, machine: MachineIndex, found: Result<(), String>) {
        self.model.violations.extend(found.err().map(|text| format!("{TOPIC} on node {machine}: {text}")));
    }
}

//! Drives one cleaning pass. It hands the pass to the worker one step at a time, pauses between steps to stay within
//! the I/O rate limit, and reports when the pass has finished.

use actor::event::{Effect, Level};
use actor::message::PermitMessage;
use storage::{Cleaning, CleaningOptions, CleaningStatistics, CleaningStep};
use types::{Offset, TopicIdPartition};

use super::{Cleaner, State};
use crate::partitions::{Partition, Partitions};
use crate::runtime::{Timer, Turn};
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

/// The polling interval of a pass that is waiting for a flush doubles from 1 ms up to this limit.
const FLUSH_POLL_MS_MAX: i64 = 500;
/// A pass is abandoned once it has waited this long for a flush, so that one full disk does not block cleaning in the
/// other log directories.
const FLUSH_WAIT_MS_MAX: i64 = 60_000;
/// The delay between the end of a pass and the checkpoint write. All passes that finish during the delay share that one
/// write.
const CHECKPOINT_DELAY_MS: i64 = 1000;

pub(super) struct Pass {
    id: TopicIdPartition,
    status: PassStatus,
    /// The state of the pass, or `None` while it has been handed to the worker.
    cleaning: Option<Box<Cleaning>>,
    /// The offset up to which this pass cleans, provided that all keys fit into its key map.
    end: Offset,
    /// True if the pass has been abandoned. The worker's last step then only releases the resources of the pass.
    is_abandoned: bool,
    /// The statistics of this pass as of its most recent step.
    statistics: CleaningStatistics,
    /// How long the pass has waited for the current flush.
    flush_wait_ms: i64,
    /// When the pass began, and when its current step began or its next step is due, in monotonic microseconds.
    began_us: u64,
    step_us: u64,
}

/// The state of a replica at the moment when the cleaner began a pass over its log.
#[derive(Clone, Copy, Debug)]
pub struct PassStatus {
    pub id: TopicIdPartition,
    /// The time up to which ages count.
    pub expiry_ms: i64,
    pub high_watermark: Offset,
    pub partition_epoch: i32,
    /// True if all replicas of the partition were in sync, as far as this node knew.
    pub are_replicas_in_sync: bool,
    pub is_moving: bool,
}

impl Pass {
    pub fn next_deadline(&self) -> Option<u64> {
        self.cleaning.is_some().then_some(self.step_us)
    }
}

impl Cleaner {
    pub fn running_pass(&self) -> Option<PassStatus> {
        let State::Cleaning(pass) = &self.state else { return None };
        Some(pass.status)
    }

    pub(super) fn end_step_delay(&mut self) {
        if let State::Cleaning(pass) = &mut self.state {
            pass.step_us = 0;
        }
    }

    /// Called when the cleaner's worker has finished one step of the current pass.
    pub fn on_step_done(&mut self, cleaning: Box<Cleaning>) {
        let State::Cleaning(pass) = &mut self.state else { return };
        debug_assert!(pass.cleaning.is_none(), "the worker has one step at a time");
        let before = std::mem::replace(&mut pass.statistics, cleaning.statistics());
        let read = pass.statistics.read_bytes - before.read_bytes;
        let written = pass.statistics.written_bytes - before.written_bytes;
        self.metrics.read_bytes += read;
        self.metrics.written_bytes += written;
        pass.step_us = pass.step_us.saturating_add(self.settings.duration_us(read + written));
        pass.cleaning = Some(cleaning);
    }

    /// Called once the shard has been granted a cleaner permit. Starts a pass on the most urgent log that can still be
    /// cleaned.
    pub(super) fn begin_pass(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &Remote) {
        debug_assert!(matches!(self.state, State::AwaitsPermit), "a permit is granted on request");
        while let Some(id) = self.due.pop() {
            if let Some(pass) = self.new_pass(turn, logs, remote, id) {
                self.state = State::Cleaning(Box::new(pass));
                return;
            }
        }
        self.state = State::Idle;
        self.send_to_permits(turn, logs, remote, PermitMessage::Release);
    }

    fn new_pass(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &Remote,
        id: TopicIdPartition,
    ) -> Option<Pass> {
        let cleanable = self.cleanable(turn, logs, remote, &id)?;
        let (partition, settings) = (logs.partitions.get_mut(&id)?, &self.settings);
        let expiry_ms = logs.cluster.clock.expiry_ms(turn.now);
        // A new delete horizon counts from the later time, or it would pass as soon as a slow clock is corrected.
        let lead_ms = logs.cluster.clock.stamp(turn.now).wall_ms.saturating_sub(expiry_ms);
        let status = partition.pass_status(expiry_ms);
        let options = CleaningOptions {
            now_ms: expiry_ms,
            delete_retention_ms: partition.config.delete_retention_ms.saturating_add(lead_ms),
            removes_expired: status.are_replicas_in_sync,
            map_bytes: settings.map_bytes,
            map_load_factor: settings.map_load_factor,
            buffer_bytes: settings.buffer_bytes,
            hash_key: turn.random.bytes16(),
        };
        let begun = partition.log.stored.begin_cleaning(&cleanable, &options);
        Some(Pass {
            id,
            status,
            cleaning: Some(begun.inspect_err(|error| self.on_cleaning_failed(turn, logs, &id, error)).ok()?),
            end: cleanable.offsets.end,
            is_abandoned: false,
            statistics: CleaningStatistics::default(),
            flush_wait_ms: 0,
            began_us: turn.now.monotonic_us,
            step_us: turn.now.monotonic_us,
        })
    }

    pub(super) fn continue_pass(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &Remote) {
        let State::Cleaning(mut pass) = std::mem::take(&mut self.state) else {
            debug_assert!(false, "only a running pass has a next step");
            return;
        };
        let Some(mut cleaning) = pass.cleaning.take().filter(|_| !pass.is_abandoned) else {
            return self.end_pass(turn, logs, remote, &pass);
        };
        let step = self.prepare_step(logs, &pass, &mut cleaning).unwrap_or_else(|error| {
            self.on_cleaning_failed(turn, logs, &pass.id, &error);
            CleaningStep::Abandoned
        });
        match step {
            CleaningStep::Done => {
                self.on_log_cleaned(turn, logs.partitions, &pass);
                return self.end_pass(turn, logs, remote, &pass);
            }
            CleaningStep::Flush => {
                let interval_ms = (pass.flush_wait_ms + 1).min(FLUSH_POLL_MS_MAX);
                (pass.cleaning, pass.step_us) = (Some(cleaning), turn.after_ms(interval_ms));
                pass.flush_wait_ms += interval_ms;
            }
            CleaningStep::Run | CleaningStep::Abandoned => {
                if step == CleaningStep::Abandoned {
                    pass.is_abandoned = true;
                    cleaning.abandon();
                }
                pass.step_us = turn.now.monotonic_us;
                turn.effects.push(Effect::Clean { cleaning, bytes: self.settings.step_bytes() });
            }
        }
        self.state = State::Cleaning(pass);
    }

    fn prepare_step(
        &mut self,
        logs: &mut OpenLogs,
        pass: &Pass,
        cleaning: &mut Cleaning,
    ) -> storage::Result<CleaningStep> {
        let Some(slot) = logs.partitions.slot(&pass.id) else { return Ok(CleaningStep::Abandoned) };
        let Some(partition) = logs.partitions.at_mut(slot).filter(|partition| !partition.offline) else {
            return Ok(CleaningStep::Abandoned);
        };
        if !partition.may_be_cleaned() || self.settings.threads == 0 || pass.flush_wait_ms > FLUSH_WAIT_MS_MAX
        {
            partition.log.stored.abandon_cleaning()?;
        }
        let step = partition.log.stored.continue_cleaning(cleaning)?;
        if step == CleaningStep::Flush || partition.log.stored.needs_manifest() {
            logs.request_flush(slot);
        }
        Ok(step)
    }

    fn end_pass(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &Remote, pass: &Pass) {
        // Apply retention now, because it was skipped for this log while the pass was running.
        if let Some(slot) = logs.partitions.slot(&pass.id) {
            logs.apply_retention_to(turn, slot);
        }
        self.send_to_permits(turn, logs, remote, PermitMessage::Release);
    }

    fn on_log_cleaned(&mut self, turn: &mut Turn, partitions: &Partitions, pass: &Pass) {
        let Some(partition) = partitions.get(&pass.id) else { return };
        let reached = partition.log.stored.first_dirty_offset();
        if reached < pass.end {
            self.unfinished.insert(pass.id);
            self.next_search_us = 0;
        } else {
            self.unfinished.remove(&pass.id);
        }
        let CleaningStatistics { bytes_before, bytes_after, map_used_percent, .. } = pass.statistics;
        let ms = turn.now.monotonic_us.saturating_sub(pass.began_us) / 1000;
        let metrics = &mut self.metrics;
        metrics.passes += 1;
        (metrics.last_bytes_before, metrics.last_bytes_after) = (bytes_before, bytes_after);
        (metrics.last_duration_ms, metrics.last_map_used_percent) = (ms, map_used_percent);
        let name = partition.name();
        let text = format!(
            "{name}: cleaned up to offset {reached} in {ms} ms, from {bytes_before} to {bytes_after} bytes"
        );
        turn.log(Level::Info, text);
        turn.timers.set_if_unset(Timer::CleanerOffsets, turn.after_ms(CHECKPOINT_DELAY_MS));
    }

    pub(super) fn on_cleaning_failed(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        id: &TopicIdPartition,
        error: &storage::Error,
    ) {
        let Some(partition) = logs.partitions.get(id) else { return };
        let (name, directory) = (partition.name(), partition.directory);
        match error {
            storage::Error::DirectoryFailed { .. } => logs.fail_directory(turn, directory, error.to_string()),
            _ if error.is_out_of_files() => drop(logs.free_file_descriptors(turn)),
            storage::Error::OutOfResources { .. } => {
                logs.log_resource_error(turn, format!("{name} cannot be cleaned now, trying again: {error}"));
            }
            storage::Error::Unreadable { .. } => {
                self.uncleanable.insert(*id, 0);
                let text = format!(
                    "{name} is not cleaned until a repair or the next start, and its log grows: {error}. Check the segment with \
                     kafka-dump-log.sh"
                );
                turn.log(Level::Error, text);
            }
        }
    }
}

impl Partition {
    pub(crate) fn pass_status(&self, expiry_ms: i64) -> PassStatus {
        PassStatus {
            id: self.id,
            expiry_ms,
            high_watermark: self.replica.high_watermark(),
            partition_epoch: self.replica.partition_epoch,
            are_replicas_in_sync: self.replica.replicas.iter().all(|node| self.is_in_sync(*node)),
            is_moving: self.future.is_some(),
        }
    }
}

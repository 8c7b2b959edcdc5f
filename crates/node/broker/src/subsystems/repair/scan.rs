//! Verifies the logs that nobody reads: slowly in the background, and at full speed for an operator's command.

use std::collections::{BTreeMap, VecDeque};

use actor::event::Effect;
use actor::integrity::{IntegrityJob, IntegrityWork};
use storage::{Digests, ScanCheckpoint};
use types::{Offset, TopicIdPartition};

use super::{Repairs, STEP_BYTES, end_verification, submit};
use crate::cluster::Cluster;
use crate::partitions::{Partition, Partitions};
use crate::runtime::{Timer, Turn};
use crate::subsystems::logs::OpenLogs;

/// The pause after the start, when the disks are busy with catching up, and after each round.
const PAUSE_MS: i64 = 600_000;
/// Each look at a log reads its checkpoint, so a round through many logs is spread over time.
const LOOKS_PER_STEP: usize = 16;
const LOOK_INTERVAL_MS: i64 = 100;
/// A command asks for the digests when all its replicas are verified, which can take hours.
const DIGESTS_KEPT_US: u64 = 86_400_000_000;
const BACKGROUND_STEP_BYTES: u64 = 1 << 20;

#[derive(Default)]
pub(super) struct Scan {
    requested: VecDeque<TopicIdPartition>,
    /// The partitions that a command has had verified to their ends, since it last asked for that.
    verified: BTreeMap<TopicIdPartition, Verified>,
    /// The partitions that the current round has yet to look at.
    round: Vec<TopicIdPartition>,
    running: Option<Running>,
}

struct Verified {
    at_us: u64,
    /// `None` if the scan has met damage.
    digests: Option<Box<Digests>>,
}

struct Running {
    id: TopicIdPartition,
    is_requested: bool,
    checkpoint: ScanCheckpoint,
    /// The log end offset when the scan began.
    end_offset: Offset,
    /// The bytes of the current segment that are verified.
    verified_bytes: u64,
    /// The job while it waits for the rate limit, or `None` while a worker has it.
    paused: Option<Box<IntegrityJob>>,
    /// Of a requested scan, between two segments.
    digests: Option<Box<Digests>>,
}

impl Scan {
    pub fn request(&mut self, turn: &mut Turn, id: TopicIdPartition) {
        self.verified.remove(&id);
        let is_running =
            self.running.as_ref().is_some_and(|running| running.is_requested && running.id == id);
        if !is_running && !self.requested.contains(&id) {
            self.requested.push_back(id);
            turn.timers.set(Timer::Scan, turn.now.monotonic_us);
        }
    }

    pub fn is_verified(&self, id: &TopicIdPartition) -> bool {
        self.verified.contains_key(id)
    }

    pub fn digests(&self, id: &TopicIdPartition) -> Option<&Digests> {
        self.verified.get(id)?.digests.as_deref()
    }

    pub fn expire(&mut self, now_us: u64, partitions: &Partitions) {
        self.verified.retain(|id, _| partitions.slot(id).is_some());
        for verified in
            self.verified.values_mut().filter(|verified| verified.at_us + DIGESTS_KEPT_US < now_us)
        {
            verified.digests = None;
        }
    }

    /// What a requested verification has left to do.
    pub fn bytes_left(&self, partition: &Partition) -> u64 {
        let log = &partition.log.stored;
        match self.running.as_ref().filter(|running| running.is_requested && running.id == partition.id) {
            Some(running) => {
                log.size_from(running.checkpoint.next_offset).saturating_sub(running.verified_bytes).max(1)
            }
            None if self.requested.contains(&partition.id) => log.size().max(1),
            None => 0,
        }
    }
}

pub(crate) fn pause_scan(turn: &mut Turn, cluster: &Cluster) {
    let settings = &cluster.node.settings;
    if settings.log_scan_bytes_per_second > 0 {
        turn.timers.set(Timer::Scan, turn.after_ms(PAUSE_MS.min(settings.log_scan_interval_ms)));
    }
}

impl Repairs {
    /// Called for `Timer::Scan`.
    pub fn continue_scan(&mut self, turn: &mut Turn, logs: &mut OpenLogs) {
        let scan = &mut self.scan;
        if let Some(running) = &mut scan.running {
            let Some(job) = running.paused.take() else { return };
            if running.is_requested || scan.requested.is_empty() {
                return turn.effects.push(Effect::Integrity(job));
            }
            scan.round.push(running.id);
            scan.running = None;
        }
        if logs.cluster.is_stopping {
            return;
        }
        if let Some(id) = scan.requested.pop_front() {
            return self.begin_scan(turn, logs, id, true, ScanCheckpoint::default());
        }
        if logs.cluster.node.settings.log_scan_bytes_per_second == 0 {
            return;
        }
        if scan.round.is_empty() {
            scan.round = logs.partitions.iter().map(|partition| partition.id).collect();
        }
        for _ in 0..LOOKS_PER_STEP {
            let Some(id) = self.scan.round.pop() else { break };
            if let Some(checkpoint) = due_checkpoint(turn, logs.cluster, logs.partitions, &id) {
                return self.begin_scan(turn, logs, id, false, checkpoint);
            }
        }
        self.schedule_next_log(turn, logs.cluster, LOOK_INTERVAL_MS);
    }

    fn schedule_next_log(&mut self, turn: &mut Turn, cluster: &Cluster, after_ms: i64) {
        self.scan.running = None;
        if !self.scan.requested.is_empty() {
            turn.timers.set(Timer::Scan, turn.now.monotonic_us);
        } else if self.scan.round.is_empty() {
            pause_scan(turn, cluster);
        } else {
            turn.timers.set(Timer::Scan, turn.after_ms(after_ms));
        }
    }

    fn begin_scan(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        id: TopicIdPartition,
        is_requested: bool,
        checkpoint: ScanCheckpoint,
    ) {
        let partition = logs.partitions.get(&id);
        let end_offset = partition.map_or(Offset::ZERO, |partition| partition.log.log_end_offset());
        let digests = match partition {
            Some(partition) if is_requested => Some(Box::new(Digests::new(
                partition.log.local_start_offset()..partition.replica.high_watermark(),
            ))),
            _ => None,
        };
        self.scan.running = Some(Running {
            id,
            is_requested,
            checkpoint,
            end_offset,
            verified_bytes: 0,
            paused: None,
            digests,
        });
        self.scan_next_segment(turn, logs, 0);
    }

    fn scan_next_segment(&mut self, turn: &mut Turn, logs: &mut OpenLogs, pause_ms: i64) {
        let Some(running) = &mut self.scan.running else { return };
        let Some(partition) = logs.partitions.get_mut(&running.id).filter(|partition| !partition.offline)
        else {
            return self.schedule_next_log(turn, logs.cluster, pause_ms);
        };
        let log = &mut partition.log.stored;
        let next_offset = running.checkpoint.next_offset;
        let begun = if next_offset < running.end_offset { log.begin_scan(next_offset) } else { Ok(None) };
        match begun {
            Ok(Some(mut verification)) if running.is_requested => {
                verification.set_digests(running.digests.take());
                submit(turn, running.id, IntegrityWork::Scan(verification), STEP_BYTES)
            }
            Ok(Some(verification)) => {
                log.write_scan_checkpoint(running.checkpoint);
                let work = IntegrityWork::Scan(verification);
                running.paused = Some(Box::new(IntegrityJob {
                    partition: running.id,
                    work,
                    bytes: BACKGROUND_STEP_BYTES,
                }));
                turn.timers.set(Timer::Scan, turn.after_ms(pause_ms));
            }
            Ok(None) => {
                if running.is_requested {
                    let mut digests = running.digests.take();
                    if let Some(digests) = &mut digests {
                        digests.skip_to(running.end_offset);
                    }
                    self.scan.verified.insert(running.id, Verified { at_us: turn.now.monotonic_us, digests });
                }
                log.write_scan_checkpoint(ScanCheckpoint {
                    finished_ms: turn.now.wall_ms,
                    next_offset: Offset::ZERO,
                });
                self.schedule_next_log(turn, logs.cluster, pause_ms);
            }
            Err(error) => {
                // Nothing may count as verified, so the command goes on waiting.
                self.scan.requested.extend(running.is_requested.then_some(running.id));
                self.scan.running = None;
                logs.log_resource_error(turn, format!("a log cannot be verified now, trying again: {error}"));
                turn.timers.set(Timer::Scan, turn.after_ms(1000));
            }
        }
    }

    pub(super) fn on_scan_step(&mut self, turn: &mut Turn, logs: &mut OpenLogs, job: Box<IntegrityJob>) {
        let (Some(running), IntegrityWork::Scan(verification)) = (&mut self.scan.running, &job.work) else {
            return;
        };
        let bytes = verification.verified_bytes().saturating_sub(running.verified_bytes);
        running.verified_bytes += bytes;
        let pause_ms = if running.is_requested { 0 } else { pause_for(logs.cluster, bytes) };
        if !job.is_done() {
            running.paused = Some(job);
            return turn.timers.set(Timer::Scan, turn.after_ms(pause_ms));
        }
        running.checkpoint.next_offset = verification.end_offset();
        running.verified_bytes = 0;
        if let IntegrityWork::Scan(mut verification) = job.work {
            running.digests = verification.take_digests();
            end_verification(turn, logs.partitions, &job.partition, verification);
        }
        self.scan_next_segment(turn, logs, pause_ms);
    }
}

/// `None` unless the log is due for a scan.
fn due_checkpoint(
    turn: &Turn,
    cluster: &Cluster,
    partitions: &Partitions,
    id: &TopicIdPartition,
) -> Option<ScanCheckpoint> {
    let log = &partitions.get(id).filter(|partition| !partition.offline)?.log.stored;
    let checkpoint = (log.size() > 0).then(|| log.scan_checkpoint())?;
    // A time in the future comes from a wrong clock, and must not postpone the scan.
    let age_ms = turn.now.wall_ms.abs_diff(checkpoint.finished_ms);
    (age_ms >= cluster.node.settings.log_scan_interval_ms.unsigned_abs()).then_some(checkpoint)
}

/// Each shard has an equal part of the node's rate.
fn pause_for(cluster: &Cluster, bytes: u64) -> i64 {
    let rate = cluster.node.settings.log_scan_bytes_per_second.unsigned_abs().max(1);
    let ms = bytes.saturating_mul(1000).saturating_mul(cluster.node.shards.into()).div_ceil(rate);
    i64::try_from(ms).unwrap_or(i64::MAX)
}

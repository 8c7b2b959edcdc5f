//! Finds damaged batches and replaces them with those of other replicas (decision 0043). The logs say what they need
//! verified or repaired. A shard repairs one partition at a time, and a failed attempt is repeated with a backoff.

mod attempt;
mod copies;
mod report;
mod scan;
mod shrinking;

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use actor::event::{Effect, Event};
use actor::integrity::{IntegrityJob, IntegrityWork};
use storage::{Damage, Verification};
use types::{NodeId, Offset, TopicIdPartition};

pub(crate) use self::scan::pause_scan;
use crate::cluster::PartitionState;
use crate::partitions::{Partitions, Slot};
use crate::runtime::{Channel, Timer, Turn};
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

const STEP_BYTES: u64 = 4 << 20;

#[derive(Default)]
pub(crate) struct Repairs {
    damaged: BTreeMap<TopicIdPartition, Damaged>,
    attempt: Option<attempt::Attempt>,
    /// Created for the first repair.
    channel: Option<Channel<copies::CopyRequest>>,
    scan: scan::Scan,
    /// The replicas that stay in a shrinking partition, and whether each was reported since its partition last changed.
    shrinking: BTreeMap<TopicIdPartition, bool>,
    /// The latest repairs, the oldest first.
    history: VecDeque<report::Repaired>,
    /// The partitions whose logs have been repaired since `take_repaired`.
    repaired: Vec<TopicIdPartition>,
}

/// A partition whose log has damage, or is suspected of it.
#[derive(Default)]
struct Damaged {
    /// The monotonic time of the next attempt.
    retry_us: u64,
    backoff_ms: i64,
    /// Why the last attempt has left damage.
    obstacle: Option<Obstacle>,
    /// The damage that events have told of.
    reported: Vec<Damage>,
    given_up: Option<Range<Offset>>,
    /// Whether the active segment was closed for a copy of all closed segments.
    has_rolled: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Obstacle {
    /// Every other replica has answered, and none has a usable copy.
    NoCopy,
    /// The copies differ from the damaged batches, and no replica is intact enough to replace the whole log.
    OtherCompaction,
    Waiting(String),
}

impl Obstacle {
    /// Whether it takes an operator to get past it.
    fn is_lasting(&self) -> bool {
        !matches!(self, Obstacle::Waiting(_))
    }
}

impl Repairs {
    /// Called at the end of each turn.
    #[inline]
    pub fn run(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &mut Remote) {
        if logs.partitions.needs_attention() {
            self.attend(turn, logs);
        }
        if self.attempt.is_some() {
            self.poll_download(turn, logs, remote);
            self.poll_copies(turn, logs);
        }
    }

    #[cold]
    fn attend(&mut self, turn: &mut Turn, logs: &mut OpenLogs) {
        let ids = logs.partitions.take_needing_attention();
        if logs.cluster.is_stopping {
            return;
        }
        for id in ids {
            let Some(partition) = logs.partitions.get_mut(&id) else { continue };
            while let Some(verification) = partition.log.stored.next_verification() {
                submit(turn, id, IntegrityWork::Verify(verification), STEP_BYTES);
            }
            if partition.log.stored.is_suspect() {
                let damaged = self.damaged.entry(id).or_default();
                damaged.retry_us = damaged.retry_us.min(turn.after_ms(damaged.backoff_ms / 10));
                turn.timers.set(Timer::Repair, turn.now.monotonic_us);
            }
            let restored = partition.log.stored.take_restored_files();
            for damage in &restored {
                self.report_restored_file(turn, partition, damage);
            }
            if let Some(slot) = logs.partitions.slot(&id)
                && !restored.is_empty()
            {
                logs.request_flush(slot);
            }
        }
    }

    /// Called when the metadata has changed a partition.
    pub fn on_assigned(&mut self, turn: &mut Turn, logs: &mut OpenLogs, slot: Slot, state: &PartitionState) {
        let Some(partition) = logs.partitions.at_mut(slot) else { return };
        self.watch_shrinking(turn, partition, state);
        if partition.replica.leader != NodeId::NONE
            && partition.is_in_sync(partition.replica.node)
            && let Some(lost_end) = partition.log.stored.take_lost_end()
        {
            self.report_lost_end(turn, partition, lost_end);
            logs.request_flush(slot);
        }
    }

    /// Called when a worker has done a step.
    pub fn on_job_done(&mut self, turn: &mut Turn, logs: &mut OpenLogs, job: Box<IntegrityJob>) {
        if logs.cluster.is_stopping {
            return;
        }
        if matches!(job.work, IntegrityWork::Scan(_)) {
            return self.on_scan_step(turn, logs, job);
        }
        let id = job.partition;
        if !job.is_done() && logs.partitions.slot(&id).is_some() {
            return turn.effects.push(Effect::Integrity(job));
        }
        match job.work {
            IntegrityWork::Verify(verification) | IntegrityWork::Scan(verification) => {
                end_verification(turn, logs.partitions, &id, verification)
            }
            IntegrityWork::Survey(verification) => {
                end_verification(turn, logs.partitions, &id, verification);
                self.on_worker_done(turn, logs, None);
            }
            IntegrityWork::Rewrite(rewrite) => self.on_worker_done(turn, logs, Some(rewrite)),
        }
    }

    /// Handles the event if it concerns a connection for copies. Otherwise returns it to the caller.
    #[inline]
    pub fn on_event(&mut self, turn: &mut Turn, event: Event) -> Option<Event> {
        match &mut self.channel {
            Some(channel) => channel.on_event(turn, event),
            None => Some(event),
        }
    }

    pub fn take_repaired(&mut self) -> Vec<TopicIdPartition> {
        std::mem::take(&mut self.repaired)
    }

    pub fn on_shutdown(&mut self, turn: &mut Turn) {
        if let Some(channel) = &mut self.channel {
            channel.close(turn);
        }
        self.attempt = None;
        self.damaged.clear();
        self.shrinking.clear();
        self.scan = Default::default();
    }
}

pub(crate) fn age_trust(partitions: &mut Partitions) {
    for slot in partitions.all_slots() {
        if let Some(partition) = partitions.at_mut(slot) {
            partition.log.stored.age_trust();
        }
    }
}

fn submit(turn: &mut Turn, partition: TopicIdPartition, work: IntegrityWork, bytes: u64) {
    turn.effects.push(Effect::Integrity(Box::new(IntegrityJob { partition, work, bytes })));
}

fn end_verification(turn: &mut Turn, partitions: &mut Partitions, id: &TopicIdPartition, done: Verification) {
    let Some(partition) = partitions.get_mut(id) else { return };
    turn.effects.extend(partition.log.stored.end_verification(done).into_iter().map(Effect::Uncache));
    wake_readers(partitions, id);
}

fn wake_readers(partitions: &mut Partitions, id: &TopicIdPartition) {
    let Some(slot) = partitions.slot(id) else { return };
    if let Some(partition) = partitions.at_mut(slot) {
        partition.replicas_woken_for = None;
    }
    partitions.mark_changed(slot);
}

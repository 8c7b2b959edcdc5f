//! What uploads and deletions have in common: one step at a time, and a backoff after a failure.

use protocol::ErrorCode;
use tiering::store::StoreRequest;
use tiering::{Change, MetadataRecord};
use types::TopicIdPartition;

use super::Remote;
use super::rpcs::{Ask, Purpose, describe_error};
use super::status::Activity;
use super::tracked::Leadership;
use crate::cluster::Cluster;
use crate::runtime::Turn;

/// Writes of metadata fail for a moment whenever its leader changes, which is not worth an alert.
const QUIET_WRITE_FAILURES: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JobKind {
    Copy,
    Expire,
}

impl JobKind {
    pub fn activity(self) -> Activity {
        match self {
            JobKind::Copy => Activity::Copy,
            JobKind::Expire => Activity::Expire,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct JobId {
    pub partition: TopicIdPartition,
    pub term: u64,
    pub kind: JobKind,
}

/// The progress of a job. After a write of metadata, successful or not, the job reads the topic to its end, and what it
/// finds there decides the next step.
#[derive(Debug, Default)]
pub(super) struct Job {
    /// True while a write or a store call has no result.
    is_busy: bool,
    /// The round that the feed must complete first.
    round: u64,
    not_before_us: u64,
    failures: u32,
}

impl Job {
    pub fn can_continue(&self, completed_round: u64, now_us: u64) -> bool {
        !self.is_busy && self.round <= completed_round && self.not_before_us <= now_us
    }

    pub fn is_busy(&self) -> bool {
        self.is_busy
    }

    pub fn on_call_done(&mut self) {
        debug_assert!(self.is_busy, "a call has one result");
        self.is_busy = false;
    }

    pub fn on_success(&mut self) {
        self.failures = 0;
    }
}

impl Leadership {
    fn job(&mut self, kind: JobKind) -> &mut Job {
        match kind {
            JobKind::Copy => &mut self.copy.job,
            JobKind::Expire => &mut self.expiry.job,
        }
    }
}

impl Remote {
    pub(super) fn leadership(&mut self, job: JobId) -> Option<&mut Leadership> {
        self.partitions.get_mut(&job.partition)?.leadership.as_deref_mut().filter(|one| one.term == job.term)
    }

    /// The last round of the partition's feed, if this shard leads the partition and has read all that earlier leaders
    /// have committed.
    pub(super) fn leader_round(&self, id: &TopicIdPartition) -> Option<u64> {
        let tracked = self.partitions.get(id).filter(|tracked| tracked.is_loaded)?;
        let completed = self.feeds.get(&tracked.feed?)?.completed_round();
        (completed >= tracked.leadership.as_ref()?.first_round).then_some(completed)
    }

    pub(super) fn release_slot(&mut self, id: TopicIdPartition, kind: JobKind) {
        match kind {
            JobKind::Copy => {
                let leadership = self.partitions.get_mut(&id).and_then(|tracked| tracked.leadership.as_mut());
                if let Some(leadership) = leadership {
                    leadership.copy.drop_files();
                }
                self.copy_slots.release(id);
            }
            JobKind::Expire => self.expire_slots.release(id),
        }
    }

    pub(super) fn call_for_job(&mut self, turn: &mut Turn, job: JobId, request: StoreRequest, bytes: u64) {
        let Some(leadership) = self.leadership(job) else {
            debug_assert!(false, "only the current leadership starts a step");
            return;
        };
        debug_assert!(!leadership.job(job.kind).is_busy, "a job has one step at a time");
        leadership.job(job.kind).is_busy = true;
        let id = self.new_id();
        self.calls.insert(id, job);
        self.call_store(turn, id, request, bytes);
    }

    /// Makes a job wait until this time.
    pub(super) fn pause_job(&mut self, job: JobId, until_us: u64) {
        let Some(leadership) = self.leadership(job) else { return };
        leadership.job(job.kind).not_before_us = until_us;
        self.timers.insert((until_us, job.partition));
        self.release_slot(job.partition, job.kind);
    }

    /// Appends the changes to `__remote_log_metadata` as one batch.
    pub(super) fn write_for_job(&mut self, turn: &Turn, cluster: &Cluster, job: JobId, changes: Vec<Change>) {
        let Some(tracked) = self.partitions.get(&job.partition) else {
            debug_assert!(false, "a job belongs to a tracked partition");
            return;
        };
        let Some(feed) = tracked.feed else {
            debug_assert!(false, "a job starts after its feed is read");
            return;
        };
        let record = |change| MetadataRecord {
            topic: tracked.topic.to_string(),
            partition: job.partition,
            broker: cluster.node.node_id,
            event_ms: turn.now.wall_ms,
            change,
        };
        let ask = Ask::append(changes.into_iter().map(record));
        let Some(leadership) = self.leadership(job) else {
            debug_assert!(false, "only the current leadership starts a step");
            return;
        };
        debug_assert!(!leadership.job(job.kind).is_busy, "a job has one step at a time");
        leadership.job(job.kind).is_busy = true;
        self.send_rpc(feed, ask, Purpose::Job(job));
    }

    pub(super) fn on_job_written(&mut self, turn: &mut Turn, job: JobId, error: ErrorCode) {
        let round = self.read_to_end(&job.partition);
        let Some(leadership) = self.leadership(job) else { return };
        let state = leadership.job(job.kind);
        state.is_busy = false;
        state.round = round;
        if error.is_error() {
            let is_lasting = state.failures >= QUIET_WRITE_FAILURES;
            self.fail_job(turn, job, is_lasting.then(|| describe_error("write to", error)));
        }
    }

    /// Starts the job's backoff, during which other partitions get its permit.
    pub(super) fn fail_job(&mut self, turn: &mut Turn, job: JobId, problem: Option<String>) {
        let Some(leadership) = self.leadership(job) else { return };
        let state = leadership.job(job.kind);
        let failures = state.failures;
        state.failures = failures.saturating_add(1);
        let backoff_ms = self.settings().backoff_ms(failures, turn.random);
        self.pause_job(job, turn.after_ms(backoff_ms));
        if let Some(problem) = problem {
            self.report_problem(turn, &job.partition, job.kind.activity(), problem);
        }
    }
}

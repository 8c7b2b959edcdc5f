//! The leader uploads its closed segments, oldest first:
//!
//! COPY_SEGMENT_STARTED -> the log -> the indexes -> the manifest -> COPY_SEGMENT_FINISHED
//!
//! So no object exists without a record, and no record promises an object that is incomplete. A failed call is
//! repeated under the same segment id, or an outage of the store would fill the metadata with attempts.

use std::sync::Arc;

use bytes::Bytes;
use protocol::RecordsPart;
use tiering::layout::ObjectKeys;
use tiering::store::{StoreError, StoreRequest};
use tiering::{Change, RemoteSegment, SegmentState, Upload};
use types::{TopicIdPartition, Uuid};
use xxhash_rust::xxh3::xxh3_64;

use super::Remote;
use super::job::{Job, JobId, JobKind};
use super::status::Activity;
use crate::cluster::Cluster;
use crate::runtime::Turn;
use crate::subsystems::logs::TieredLogs;

/// How often an upload looks whether its segment is verified.
const VERIFICATION_POLL_MS: i64 = 50;

const OBJECT_COUNT: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Copying {
    pub job: Job,
    attempt: Option<Attempt>,
    /// The files of the attempt. They are held only together with a permit.
    upload: Option<Upload>,
    /// It is dropped with the leadership, which cancels a running upload.
    owner: Arc<()>,
}

#[derive(Debug)]
struct Attempt {
    segment: RemoteSegment,
    /// A call that has timed out can still write its object, so each repetition must have the same bytes.
    indexes_hash: u64,
    objects_done: usize,
}

impl Copying {
    pub fn drop_files(&mut self) {
        self.upload = None;
    }

    pub fn segment_id(&self) -> Option<Uuid> {
        self.attempt.as_ref().map(|attempt| attempt.segment.id)
    }
}

impl Remote {
    pub fn advance_copy(&mut self, turn: &mut Turn, logs: &mut TieredLogs, id: TopicIdPartition) {
        if !self.continue_copy(turn, logs, id) {
            self.release_slot(id, JobKind::Copy);
        }
    }

    /// Takes the next step if there is one. Returns true if the partition holds or awaits a permit.
    fn continue_copy(&mut self, turn: &mut Turn, logs: &mut TieredLogs, id: TopicIdPartition) -> bool {
        let now_us = turn.now.monotonic_us;
        let Some(round) = self.leader_round(&id) else { return false };
        let Some(tracked) = self.partitions.get_mut(&id) else { return false };
        let Some(leadership) = &mut tracked.leadership else { return false };
        let job = JobId { partition: id, term: leadership.term, kind: JobKind::Copy };
        let copy = &mut leadership.copy;
        if !copy.job.can_continue(round, now_us) {
            let is_stuck =
                tracked.feed.and_then(|feed| self.feeds.get(&feed)).is_none_or(|feed| feed.is_failing());
            return copy.upload.is_some() && (copy.job.is_busy() || !is_stuck);
        }
        if let Some(attempt) = &copy.attempt {
            match tracked.remote.get(attempt.segment.id).map(|segment| segment.state) {
                Some(SegmentState::CopyStarted) if attempt.objects_done == OBJECT_COUNT => {
                    let state = SegmentState::CopyFinished;
                    let change = Change::Update { id: attempt.segment.id, state, custom_metadata: None };
                    self.write_for_job(turn, logs.cluster(), job, vec![change]);
                    return false;
                }
                Some(SegmentState::CopyStarted) => {}
                Some(SegmentState::CopyFinished) => {
                    copy.attempt = None;
                    copy.job.on_success();
                    tracked.problems.clear(Activity::Copy);
                }
                // The first record may still arrive, so it is not written again.
                _ => {
                    copy.attempt = None;
                    copy.upload = None;
                    leadership.last_abandoned_us = now_us;
                }
            }
        }
        if self.leadership(job).is_some_and(|leadership| leadership.copy.upload.is_some()) {
            self.upload_next_object(turn, logs.cluster(), job);
            return true;
        }
        self.begin_upload(turn, logs, job)
    }

    /// Collects the files of the next segment, and announces it unless it is the current attempt.
    fn begin_upload(&mut self, turn: &mut Turn, logs: &mut TieredLogs, job: JobId) -> bool {
        let id = job.partition;
        let now = turn.now;
        let Some(slot) = logs.partitions().slot(&id) else { return false };
        let Some(mut partition) = logs.at_mut(slot).filter(|partition| !partition.offline) else {
            return false;
        };
        let Some(tracked) = self.partitions.get_mut(&id) else { return false };
        tracked.update_log(&mut partition);
        let log = &partition.log.stored;
        let copies = log.is_tiered() && !partition.config.remote_log_copy_disable;
        let Some(end) = log.next_upload_end(partition.last_stable_offset()).filter(|_| copies) else {
            tracked.problems.clear(Activity::Copy);
            self.replace_attempt(job, None, now.monotonic_us);
            return false;
        };
        let Some(settings) = &mut self.settings else { return false };
        if let Some(until_us) = settings.copy_throttle.node_exceeded_until(now.monotonic_us) {
            // The limit may be raised meanwhile.
            self.pause_job(job, until_us.min(turn.after_ms(1_000)));
            return false;
        }
        if !partition.may_upload(end) {
            if partition.log.stored.damage().iter().any(|damage| damage.offsets.start < end) {
                self.fail_job(
                    turn,
                    job,
                    Some("the segment to upload is damaged, and waits for its repair".to_owned()),
                );
            } else {
                self.pause_job(job, turn.after_ms(VERIFICATION_POLL_MS));
            }
            return false;
        }
        if !self.copy_slots.acquire(id) {
            return true;
        }
        let files = match logs.segment_files(turn, slot, end) {
            Some(Ok(files)) => files,
            Some(Err(error)) => {
                logs.fail_directory_or_log(turn, slot, &error);
                self.fail_job(turn, job, Some(format!("cannot read the segment to upload: {error}")));
                return false;
            }
            None => return false,
        };
        let Some(mut upload) = Upload::new(turn.unique_name(), files) else {
            self.fail_job(
                turn,
                job,
                Some(format!("the log has no leader epoch for the offsets below {end}")),
            );
            return false;
        };
        if let Some(settings) = &mut self.settings {
            settings.copy_throttle.record(turn, upload.log.size);
        }
        let indexes_hash = xxh3_64(&upload.indexes);
        let Some(leadership) = self.leadership(job) else { return false };
        let repeated = leadership.copy.attempt.as_ref().filter(|attempt| {
            attempt.indexes_hash == indexes_hash
                && attempt.segment == RemoteSegment { id: attempt.segment.id, ..upload.segment.clone() }
        });
        if let Some(attempt) = repeated {
            upload.segment.id = attempt.segment.id;
            leadership.copy.upload = Some(upload);
            self.upload_next_object(turn, logs.cluster(), job);
            return true;
        }
        let segment = upload.segment.clone();
        leadership.copy.upload = Some(upload);
        let attempt = Attempt { segment: segment.clone(), indexes_hash, objects_done: 0 };
        self.replace_attempt(job, Some(attempt), now.monotonic_us);
        self.write_for_job(turn, logs.cluster(), job, vec![Change::Add(segment)]);
        true
    }

    fn replace_attempt(&mut self, job: JobId, attempt: Option<Attempt>, now_us: u64) {
        if let Some(leadership) = self.leadership(job)
            && std::mem::replace(&mut leadership.copy.attempt, attempt).is_some()
        {
            leadership.last_abandoned_us = now_us;
        }
    }

    fn upload_next_object(&mut self, turn: &mut Turn, cluster: &Cluster, job: JobId) {
        let Some(tracked) = self.partitions.get(&job.partition) else { return };
        let Some(copy) = tracked.leadership.as_ref().map(|leadership| &leadership.copy) else { return };
        let (Some(attempt), Some(upload)) = (&copy.attempt, &copy.upload) else { return };
        let keys =
            ObjectKeys::new(&self.settings().key_prefix, &tracked.topic, &job.partition, &upload.segment);
        let (key, part) = match attempt.objects_done {
            0 => (keys.log, RecordsPart::File(upload.log.clone())),
            1 => (keys.indexes, RecordsPart::Bytes(upload.indexes.clone())),
            _ => {
                let node = cluster.node.node_id;
                let json = upload.manifest.encode(
                    &tracked.topic,
                    &job.partition,
                    &upload.segment,
                    node,
                    turn.now.wall_ms,
                );
                (keys.manifest, RecordsPart::Bytes(Bytes::from(json)))
            }
        };
        let bytes = match &part {
            RecordsPart::File(slice) => slice.size,
            RecordsPart::Bytes(bytes) => bytes.len() as u64,
        };
        let owner = Arc::downgrade(&copy.owner);
        self.call_for_job(turn, job, StoreRequest::Put { key, parts: vec![part], owner }, bytes);
    }

    pub(super) fn on_object_uploaded(&mut self, turn: &mut Turn, job: JobId, result: Result<(), StoreError>) {
        let Some(leadership) = self.leadership(job) else { return };
        leadership.copy.job.on_call_done();
        let Some(attempt) = &mut leadership.copy.attempt else { return };
        let base = attempt.segment.start_offset;
        let size = u64::from(attempt.segment.size);
        debug_assert!(attempt.objects_done < OBJECT_COUNT, "no object follows the manifest");
        attempt.objects_done += usize::from(result.is_ok());
        let is_complete = attempt.objects_done == OBJECT_COUNT;
        self.count(&job.partition, |counters| {
            counters.copy_requests += u64::from(is_complete || result.is_err());
            counters.copy_errors += u64::from(result.is_err());
            counters.copy_bytes += if is_complete { size } else { 0 };
        });
        match result {
            Ok(()) => drop(self.due.insert(job.partition)),
            Err(error) => {
                let text =
                    format!("cannot upload the segment at offset {base}, so it stays on the disk: {error}");
                self.fail_job(turn, job, Some(text));
            }
        }
    }
}

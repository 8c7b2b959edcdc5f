//! Deletes remote segments that no log needs:
//!
//! DELETE_SEGMENT_STARTED -> the objects -> DELETE_SEGMENT_FINISHED
//!
//! Objects are deleted only for segments whose first record has been read back. A later leader continues from there.

use tiering::layout::ObjectKeys;
use tiering::store::{StoreError, StoreRequest};
use tiering::{Change, RemoteSegment, SegmentState};
use types::{TopicIdPartition, Uuid};

use super::Remote;
use super::check::leader_view;
use super::job::{Job, JobId, JobKind};
use super::status::Activity;
use super::tracked::Tracked;
use crate::cluster::Cluster;
use crate::partitions::Partitions;
use crate::runtime::Turn;

/// The segments of one write, and of one call. S3 deletes up to 1,000 objects with one request.
const SEGMENTS_MAX: usize = 300;

#[derive(Debug, Default)]
pub(super) struct Expiry {
    pub job: Job,
    /// False if nothing has changed since the last search found nothing.
    pub may_have_work: bool,
    /// The segments of the running call.
    deleting: Vec<Uuid>,
}

fn updates(ids: impl IntoIterator<Item = Uuid>, state: SegmentState) -> Vec<Change> {
    ids.into_iter().map(|id| Change::Update { id, state, custom_metadata: None }).collect()
}

impl Remote {
    /// Whether the store may still have records of a partition that is no longer tiered. Its log must not be compacted
    /// then: if it were tiered again, those copies would bring back what the cleaner has removed.
    pub fn may_have_copies(&self, id: &TopicIdPartition) -> bool {
        let Some(tracked) = self.partitions.get(id).filter(|tracked| tracked.feed.is_some()) else {
            return false;
        };
        let is_kept = |segment: &RemoteSegment| segment.state < SegmentState::DeleteStarted;
        !tracked.is_loaded || tracked.remote.segments().iter().any(is_kept)
    }

    pub fn advance_expiry(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        id: TopicIdPartition,
    ) {
        if !self.continue_expiry(turn, cluster, partitions, id) {
            self.release_slot(id, JobKind::Expire);
        }
    }

    /// Takes the next step if there is one. Returns true if the partition holds or awaits a permit.
    fn continue_expiry(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        id: TopicIdPartition,
    ) -> bool {
        let Some(round) = self.leader_round(&id) else { return false };
        let Some(tracked) = self.partitions.get(&id) else { return false };
        let Some(leadership) = &tracked.leadership else { return false };
        let expiry = &leadership.expiry;
        if !expiry.may_have_work || !expiry.job.can_continue(round, turn.now.monotonic_us) {
            return !expiry.deleting.is_empty();
        }
        let job = JobId { partition: id, term: leadership.term, kind: JobKind::Expire };
        let started =
            tracked.remote.segments().iter().filter(|segment| segment.state == SegmentState::DeleteStarted);
        let mut ids = Vec::new();
        let mut keys = Vec::new();
        for segment in started.take(SEGMENTS_MAX) {
            let ObjectKeys { log, indexes, manifest } =
                ObjectKeys::new(&self.settings().key_prefix, &tracked.topic, &id, segment);
            ids.push(segment.id);
            keys.extend([manifest, indexes, log]);
        }
        if ids.is_empty() {
            self.begin_deletions(turn, cluster, partitions, job);
            return false;
        }
        if self.expire_slots.acquire(id)
            && let Some(leadership) = self.leadership(job)
        {
            leadership.expiry.deleting = ids;
            self.call_for_job(turn, job, StoreRequest::Delete { keys }, 0);
        }
        true
    }

    fn begin_deletions(&mut self, turn: &mut Turn, cluster: &Cluster, partitions: &Partitions, job: JobId) {
        let ids = self.unneeded_segments(turn, cluster, partitions, job.partition).unwrap_or_default();
        if !ids.is_empty() {
            return self.write_for_job(turn, cluster, job, updates(ids, SegmentState::DeleteStarted));
        }
        let Some(tracked) = self.partitions.get_mut(&job.partition) else { return };
        tracked.problems.clear(Activity::Expire);
        if let Some(leadership) = &mut tracked.leadership {
            leadership.expiry.may_have_work = false;
            leadership.expiry.job.on_success();
        }
        self.finish_deleted_partition(turn, cluster, job);
    }

    fn unneeded_segments(
        &mut self,
        turn: &Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        id: TopicIdPartition,
    ) -> Option<Vec<Uuid>> {
        let settings = self.settings.as_ref()?;
        let tracked = self.partitions.get_mut(&id)?;
        let leadership = tracked.leadership.as_ref()?;
        let current = leadership.copy.segment_id();
        let waited_ms = (turn.now.monotonic_us.saturating_sub(leadership.last_abandoned_us) / 1000) as i64;
        // An object whose upload ended after its deletion would stay forever. A former leader cancels its upload when
        // it learns of the change, and the timeout covers the requests that it has sent by then.
        let is_abandoned = |segment: &RemoteSegment| {
            Some(segment.id) != current && waited_ms > settings.timeout_ms(segment.size.into())
        };
        let all = |tracked: &Tracked| {
            let all = tracked.remote.segments().iter();
            let unneeded =
                all.filter(|segment| segment.state == SegmentState::CopyFinished || is_abandoned(segment));
            unneeded.take(SEGMENTS_MAX).map(|segment| segment.id).collect()
        };
        if tracked.is_topic_deleted {
            return Some(all(tracked));
        }
        let partition = partitions.get(&id).filter(|partition| !partition.offline)?;
        tracked.update_chain(&partition.log.stored);
        let view = leader_view(tracked, partition);
        if view.is_outdated() {
            return None;
        }
        // The cleaner waits for this: see `Remote::may_have_copies`.
        if partition.config.cleanup_policy.compact && !partition.log.stored.is_tiered() {
            return Some(all(tracked));
        }
        let expiry_ms = cluster.clock.expiry_ms(turn.now);
        Some(view.unneeded(expiry_ms, is_abandoned).take(SEGMENTS_MAX).map(|segment| segment.id).collect())
    }

    pub(super) fn on_objects_deleted(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        job: JobId,
        result: Result<(), StoreError>,
    ) {
        let Some(leadership) = self.leadership(job) else { return };
        leadership.expiry.job.on_call_done();
        let ids = std::mem::take(&mut leadership.expiry.deleting);
        self.release_slot(job.partition, JobKind::Expire);
        self.count(&job.partition, |counters| {
            counters.delete_requests += ids.len() as u64;
            counters.delete_errors += u64::from(result.is_err());
        });
        match result {
            Ok(()) => self.write_for_job(turn, cluster, job, updates(ids, SegmentState::DeleteFinished)),
            Err(error) => self.fail_job(turn, job, Some(format!("cannot delete remote segments: {error}"))),
        }
    }
}

//! A follower that is behind the leader's local records skips what is uploaded. It takes the leader epochs
//! and the producers from the last remote segment, and fetches only the records after it.

use super::tracked::lineage;
use replication::fetcher::Uploaded;
use storage::TieredStart;
use tiering::epoch_at;
use tiering::read::Miss;
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::Remote;
use super::reads::describe_damage;
use super::status::Activity;
use crate::cluster::Cluster;
use crate::partitions::{Partitions, Slot};
use crate::runtime::Turn;

#[derive(Clone, Copy, Debug)]
pub(super) struct RemoteStart {
    uploaded: Uploaded,
    leader_epoch: LeaderEpoch,
    /// The round of the feed that must have the segment.
    round: u64,
}

/// What replication must do with a follower that waits to skip uploaded records.
#[must_use]
pub(crate) enum ReplicaStart {
    /// Reset the log to this state, and fetch from there.
    ResetLog(Slot, TieredStart),
    /// Ask the leader again after a backoff.
    Retry(Slot),
}

impl Remote {
    /// Begins to look for the remote segment after which a follower can continue.
    pub fn begin_replica_start(
        &mut self,
        id: TopicIdPartition,
        uploaded: Uploaded,
        leader_epoch: LeaderEpoch,
    ) {
        let round = self.read_to_end(&id);
        if let Some(tracked) = self.partitions.get_mut(&id) {
            tracked.start = Some(Box::new(RemoteStart { uploaded, leader_epoch, round }));
        }
        self.due.insert(id);
    }

    /// Reports a follower that ends at `end` and needs a segment which is not uploaded.
    pub fn report_waiting_replica(&mut self, turn: &mut Turn, id: TopicIdPartition, end: Offset) {
        self.report_problem(turn, &id, Activity::Start, describe_wait(end));
    }

    pub fn on_replica_started(&mut self, id: TopicIdPartition) {
        if let Some(tracked) = self.partitions.get_mut(&id) {
            tracked.problems.clear(Activity::Start);
        }
    }

    pub fn start_from_remote_segment(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        id: TopicIdPartition,
    ) -> Option<ReplicaStart> {
        let tracked = self.partitions.get_mut(&id)?;
        let Some(start) = tracked.start.take() else {
            // A replica that has become the leader or has caught up in another way needs no remote segment.
            if partitions.get(&id).is_some_and(|partition| partition.is_in_sync(cluster.node.node_id)) {
                tracked.problems.clear(Activity::Start);
            }
            return None;
        };
        let slot = partitions.slot(&id)?;
        let partition = partitions.at(slot)?;
        let log = &partition.log.stored;
        let is_current =
            partition.following.is_some() && partition.replica.leader_epoch == start.leader_epoch;
        if !is_current || !log.is_tiered() || log.end_offset() > start.uploaded.last_offset {
            return None;
        }
        let result = self.state_after(id, log, &start, turn.now.monotonic_us);
        if !matches!(result, Err(Miss::Pending)) {
            self.count(&id, |counters| {
                counters.build_aux_state_requests += 1;
                counters.build_aux_state_errors += u64::from(result.is_err());
            });
        }
        match result {
            Ok(state) => Some(ReplicaStart::ResetLog(slot, state)),
            Err(Miss::Pending) => {
                if let Some(tracked) = self.partitions.get_mut(&id) {
                    tracked.start = Some(start);
                }
                None
            }
            Err(miss) => {
                let problem = match miss {
                    Miss::NoSegment(offset) if start.uploaded.is_required => Some(describe_wait(offset)),
                    Miss::Damaged(offset) => Some(describe_damage(offset)),
                    _ => None,
                };
                if let Some(problem) = problem {
                    self.report_problem(turn, &id, Activity::Start, problem);
                }
                Some(ReplicaStart::Retry(slot))
            }
        }
    }

    /// The state after the log's last remote segment below `offset`, for a copy that gives up the later records.
    /// `None` if there is no such segment.
    pub fn state_before(
        &mut self,
        id: TopicIdPartition,
        log: &storage::Log,
        offset: Offset,
        now_us: u64,
    ) -> Result<Option<TieredStart>, Miss> {
        self.leader_round(&id).ok_or(Miss::Pending)?;
        let mut reader = self.reader(id, log, now_us)?;
        let fitting = reader.remote.finished().filter(|segment| {
            (log.start_offset()..offset).contains(&segment.end_offset)
                && lineage(log).common_end(segment) > Some(segment.end_offset)
        });
        let last = fitting.max_by_key(|segment| segment.end_offset);
        last.map(|segment| reader.state_after(segment, log.start_offset())).transpose()
    }

    /// A segment is certain to have the leader's records if it ends in the epoch that the leader has named, and not after
    /// its offset. After an unclean election, Kafka can name an offset in the middle of a segment.
    fn state_after(
        &mut self,
        id: TopicIdPartition,
        log: &storage::Log,
        start: &RemoteStart,
        now_us: u64,
    ) -> Result<TieredStart, Miss> {
        let Uploaded { log_start_offset, last_offset, last_epoch, .. } = start.uploaded;
        let feed = self.partitions.get(&id).and_then(|tracked| self.feeds.get(&tracked.feed?));
        let has_read = feed.is_some_and(|feed| feed.completed_round() >= start.round);
        let mut reader = self.reader(id, log, now_us)?;
        let usable = log.end_offset().max(log_start_offset)..=last_offset;
        let fitting = reader.remote.finished().filter(|segment| {
            usable.contains(&segment.end_offset) && epoch_at(segment, segment.end_offset) == Some(last_epoch)
        });
        match fitting.max_by_key(|segment| segment.end_offset) {
            Some(segment) if has_read || segment.end_offset == last_offset => {
                reader.state_after(segment, log_start_offset)
            }
            None if has_read => Err(Miss::NoSegment(last_offset)),
            _ => Err(Miss::Pending),
        }
    }
}

fn describe_wait(offset: Offset) -> String {
    format!("this replica waits for a remote segment of its leader that ends at offset {offset} or later")
}

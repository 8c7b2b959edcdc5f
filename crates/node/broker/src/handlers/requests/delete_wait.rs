//! DeleteRecords requests that wait until the log start offset of every live replica has reached the requested offset.

use actor::message::{PartReply, PartitionOutcome, PartitionPlace, WorkId};
use protocol::ErrorCode;
use protocol::messages::delete_records_response::DeleteRecordsPartitionResult;
use types::{Offset, TopicIdPartition};

use super::Requests;
use crate::cluster::Cluster;
use crate::handlers::Broker;
use crate::partitions::{Partitions, Slot, Waiter};
use crate::runtime::{NEVER, Origin, Turn};

/// A waiting DeleteRecords request. Its results are complete except for the partitions in `open`.
pub(crate) struct DeleteWait {
    origin: Origin,
    results: Vec<(PartitionPlace, DeleteRecordsPartitionResult)>,
    open: Vec<(PartitionPlace, TopicIdPartition)>,
}

impl DeleteWait {
    fn close(&mut self, place: PartitionPlace, error: ErrorCode, low_watermark: Option<Offset>) {
        self.open.retain(|(open, _)| *open != place);
        if let Some((_, result)) = self.results.iter_mut().find(|(at, _)| *at == place) {
            result.error_code = error.code();
            result.low_watermark = low_watermark.map_or(result.low_watermark, |offset| offset.0);
        }
    }
}

impl Requests {
    pub(crate) fn wait_for_deletion(
        &mut self,
        turn: &mut Turn,
        partitions: &mut Partitions,
        origin: Origin,
        results: Vec<(PartitionPlace, DeleteRecordsPartitionResult)>,
        pending: Vec<(PartitionPlace, TopicIdPartition, Offset)>,
        timeout_ms: i32,
    ) {
        let id = turn.new_work();
        let mut open = Vec::with_capacity(pending.len());
        for (place, partition_id, required) in pending {
            let partition = partitions.get_mut(&partition_id).expect("its records were deleted in this step");
            open.push((place, partition_id));
            partition.deletions.push(Waiter { required, id, place });
        }
        let deadline = turn.after_ms(i64::from(timeout_ms.max(0)));
        self.deletions.insert(id, deadline, DeleteWait { origin, results, open });
    }

    /// Called when the set of live brokers has changed: waiting DeleteRecords requests no longer wait for dead brokers.
    pub(crate) fn recheck_deletions(&mut self, partitions: &mut Partitions) {
        if self.deletions.len() == 0 {
            return;
        }
        for slot in partitions.all_slots() {
            if partitions.at(slot).is_some_and(|partition| !partition.deletions.is_empty()) {
                partitions.mark_changed(slot);
            }
        }
    }
}

impl Broker {
    /// Completes waiting DeleteRecords requests once all live replicas of this partition have deleted the requested
    /// records.
    pub(crate) fn complete_deletions(&mut self, turn: &mut Turn, slot: Slot) {
        let low_watermark = match self.partitions.at(slot) {
            Some(partition) if !partition.deletions.is_empty() => {
                low_watermark_of(&self.cluster, &self.partitions, slot)
            }
            _ => return,
        };
        let Some(partition) = self.partitions.at_mut(slot) else { return };
        let error = match (partition.offline, partition.replica.is_leader()) {
            (true, _) => ErrorCode::KafkaStorageError,
            (false, false) => ErrorCode::NotLeaderOrFollower,
            (false, true) => ErrorCode::None,
        };
        let is_complete = |waiter: &Waiter| error.is_error() || waiter.required <= low_watermark;
        let (done, waiting) = std::mem::take(&mut partition.deletions).into_iter().partition(is_complete);
        partition.deletions = waiting;
        let done: Vec<Waiter> = done;
        let low_watermark = if error.is_error() { Offset(-1) } else { low_watermark };
        for waiter in done {
            let Some(wait) = self.requests.deletions.get_mut(waiter.id) else { continue };
            wait.close(waiter.place, error, Some(low_watermark));
            if wait.open.is_empty() {
                self.finish_deletion(turn, waiter.id);
            }
        }
    }

    pub(crate) fn on_deletion_expired(&mut self, turn: &mut Turn, id: WorkId, mut wait: DeleteWait) {
        while let Some(&(place, partition)) = wait.open.last() {
            wait.close(place, ErrorCode::RequestTimedOut, None);
            if let Some(partition) = self.partitions.get_mut(&partition) {
                partition.deletions.retain(|waiter| waiter.id != id);
            }
        }
        self.requests.deletions.insert(id, NEVER, wait);
        self.finish_deletion(turn, id);
    }

    fn finish_deletion(&mut self, turn: &mut Turn, id: WorkId) {
        let Some(wait) = self.requests.deletions.take(id) else {
            debug_assert!(false, "a request is finished once");
            return;
        };
        let outcome = |(place, result)| (place, PartitionOutcome::DeleteRecords(result));
        let outcomes = wait.results.into_iter().map(outcome).collect();
        self.reply_part(turn, wait.origin, PartReply::Partitions(outcomes));
    }
}

/// The smallest log start offset of the live replicas. A follower that has not fetched yet counts as -1. With the safe
/// defaults, a dead replica counts too if it is eligible to lead (KIP-966), because it would bring the records back.
pub(crate) fn low_watermark_of(cluster: &Cluster, partitions: &Partitions, slot: Slot) -> Offset {
    let Some(partition) = partitions.at(slot) else { return Offset(-1) };
    let state = cluster.image.topics.partition(partition.id.topic_id, partition.id.partition);
    let is_eligible = |node| state.is_some_and(|state| state.eligible_leader_replicas.contains(&node));
    let counts = |node| cluster.is_alive(node) || is_eligible(node) && cluster.layers().has_safe_defaults();
    let followers = partition.replica.followers().iter().filter(|follower| counts(follower.node.0));
    let smallest = followers.map(|follower| follower.log_start_offset).min();
    let own = partition.durable_start_offset();
    smallest.map_or(own, |offset| offset.min(own))
}

//! The controller's part in a planned change of leaders (decision 0033).
//!
//! ```text
//! announced   --the leader resigns with AlterPartition-->                 the successor leads
//! announced   --a timeout, or the successor can no longer take over-->    cancelled
//! ```
//! The announcement and the cancellation raise the partition epoch, so a resignation counts only for its own handover.

use std::collections::{BTreeMap, BTreeSet};

use balancer::state::{Change, Handover, Key};
use protocol::records::metadata::MetadataRecord;
use types::TopicIdPartition;

use super::CHANGES_MAX;
use super::changes::Changes;
use crate::controller::partition_change::{PartitionChange, partition_epoch_bump};
use crate::controller::{Controller, Election, Link};
use crate::image::{Partition, Topic};

/// Writes with `acks=1` are refused during a handover, so one that has timed out is not repeated at once.
const BACKOFF_MS: i64 = 10_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Handovers {
    deadlines_ms: BTreeMap<TopicIdPartition, i64>,
    timeouts: BTreeMap<TopicIdPartition, Timeout>,
    /// The partitions with a reassignment that removes their leader.
    leaving_leaders: BTreeSet<TopicIdPartition>,
}

#[derive(Clone, Debug)]
struct Timeout {
    /// Another change of the partition ends the backoff.
    partition_epoch: i32,
    retry_ms: i64,
}

impl Handovers {
    /// Returns whether a reassignment may be waiting for a handover.
    pub fn on_partition(&mut self, id: TopicIdPartition, partition: &Partition) -> bool {
        let is_leaving = partition.removing_replicas.contains(&partition.leader);
        if is_leaving {
            self.leaving_leaders.insert(id);
        } else {
            self.leaving_leaders.remove(&id);
        }
        is_leaving
    }

    pub fn on_announced_or_ended(&mut self, id: TopicIdPartition) {
        self.deadlines_ms.remove(&id);
    }
}

fn new_leader(record: &MetadataRecord) -> Option<(TopicIdPartition, i32)> {
    let MetadataRecord::PartitionChange(change) = record else { return None };
    let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
    (change.leader >= 0).then_some((id, change.leader))
}

fn cancellation(id: TopicIdPartition) -> Vec<MetadataRecord> {
    vec![Change::delete(Key::Handover(id)).into_record(), partition_epoch_bump(id.topic_id, id.partition)]
}

impl Controller {
    /// The records for a planned `change`. If it replaces a leader that can hand over, they announce that instead.
    pub(in crate::controller) fn plan_leader_change(
        &self,
        partition: &Partition,
        change: MetadataRecord,
    ) -> Vec<MetadataRecord> {
        let leader = self.image().cluster.broker(partition.leader);
        let hands_over = leader.is_some_and(|leader| leader.is_active() && leader.supports_handovers());
        let (id, successor) = match new_leader(&change) {
            Some((id, successor)) if hands_over && successor != partition.leader => (id, successor),
            _ => return vec![change],
        };
        if self.successor(id, partition).is_some() {
            return Vec::new();
        }
        let handover = Handover { leader_epoch: partition.leader_epoch, successor };
        vec![Change::handover(id, handover).into_record(), partition_epoch_bump(id.topic_id, id.partition)]
    }

    pub(in crate::controller) fn successor(
        &self,
        id: TopicIdPartition,
        partition: &Partition,
    ) -> Option<i32> {
        self.balancer_state().successor(id, partition.leader_epoch)
    }

    pub(in crate::controller) fn has_handover_timed_out(&self, id: TopicIdPartition) -> bool {
        self.balancing.handovers.timeouts.contains_key(&id)
    }

    /// Whether the controller may begin a handover to this replica on its own.
    pub fn may_hand_over(&self, id: TopicIdPartition, partition: &Partition, successor: i32) -> bool {
        *self.link_to(successor, partition) == Link::Up
            && self.successor(id, partition).is_none()
            && !self.has_handover_timed_out(id)
// A new controller has no reports yet.
&& (!self.balancer_state().has(Key::Unreachable(successor)) || self.links.has_all_reports(&self.image().cluster))
    }

    /// The worst link from the in-sync replicas to a broker. Those that are about to stop or leave have no say, or a broker
    /// that can open no connections could never be relieved.
    pub(in crate::controller) fn link_to(&self, broker: i32, partition: &Partition) -> &Link {
        let mut staying = partition.in_sync_replicas.clone();
        staying.retain(|id| {
            !partition.removing_replicas.contains(id)
                && !self.balancing.maintenance.contains(id)
                && !self.is_leaving(*id)
        });
        self.links.worst(&self.image().cluster, &staying, broker)
    }

    /// The change that replaces the leader, if possible with `successor`.
    pub(super) fn replace_leader(
        &self,
        topic: &Topic,
        index: i32,
        partition: &Partition,
        successor: Option<i32>,
    ) -> Option<MetadataRecord> {
        let mut context = self.partition_context(topic);
        context.leaving = Some(partition.leader);
        let mut change = PartitionChange::new(topic.id, index, partition, &context, Election::Online);
        change.successor = successor;
        change.build()
    }

    /// Ends a handover whose leader has resigned. Returns whether the successor is elected.
    pub(in crate::controller) fn on_resignation(
        &self,
        id: TopicIdPartition,
        successor: i32,
        records: &mut Vec<MetadataRecord>,
    ) -> bool {
        let Some((topic, partition)) = self.find_partition(id) else { return false };
        let is_fit =
            self.health.demotion(successor).is_none() && !self.balancing.maintenance.contains(&successor);
        // A reassignment may leave no other choice.
        let is_wanted = is_fit || partition.removing_replicas.contains(&partition.leader);
        match self.replace_leader(topic, id.partition, partition, Some(successor)) {
            Some(change) if is_wanted && new_leader(&change) == Some((id, successor)) => {
                records.extend([change, Change::delete(Key::Handover(id)).into_record()]);
                true
            }
            _ => {
                records.extend(cancellation(id));
                false
            }
        }
    }

    pub(super) fn run_handovers(&mut self, now_ms: i64, changes: &mut Changes) {
        let mut handovers = std::mem::take(&mut self.balancing.handovers);
        handovers.leaving_leaders.retain(|id| self.find_partition(*id).is_some());
        handovers.timeouts.retain(|id, timeout| {
            let epoch = self.find_partition(*id).map(|(_, partition)| partition.partition_epoch);
            now_ms < timeout.retry_ms && epoch == Some(timeout.partition_epoch)
        });
        self.cancel_handovers(&mut handovers, now_ms, changes);
        self.balancing.handovers = handovers;
        for id in &self.balancing.handovers.leaving_leaders {
            if changes.records.len() >= CHANGES_MAX {
                break;
            }
            changes.records.extend(self.end_reassignment(*id).unwrap_or_default());
        }
    }

    fn cancel_handovers(&self, handovers: &mut Handovers, now_ms: i64, changes: &mut Changes) {
        for id in self.balancer_state().handovers() {
            if changes.records.len() >= CHANGES_MAX {
                return;
            }
            let partition = self.find_partition(id).map(|(_, partition)| partition);
            let Some((partition, successor)) =
                partition.and_then(|partition| Some((partition, self.successor(id, partition)?)))
            else {
                changes.delete(Key::Handover(id));
                continue;
            };
            let deadline_ms = *handovers.deadlines_ms.entry(id).or_insert(now_ms + Handover::TIMEOUT_MS);
            if !partition.in_sync_replicas.contains(&successor) {
                changes.records.extend(cancellation(id));
            } else if now_ms >= deadline_ms {
                changes.records.extend(cancellation(id));
                let partition_epoch = partition.partition_epoch + 1;
                handovers.timeouts.insert(id, Timeout { partition_epoch, retry_ms: now_ms + BACKOFF_MS });
            }
        }
    }

    /// Begins the handover that is all that a reassignment still waits for.
    fn end_reassignment(&self, id: TopicIdPartition) -> Option<Vec<MetadataRecord>> {
        let (topic, partition) = self.find_partition(id)?;
        let is_in_sync = |replica: &i32| partition.in_sync_replicas.contains(replica);
        if !partition.adding_replicas.iter().all(is_in_sync) {
            return None;
        }
        let mut candidates = partition.target_replicas();
        candidates.retain(|replica| is_in_sync(replica) && self.may_hand_over(id, partition, *replica));
        let successor = candidates.into_iter().min_by_key(|replica| !self.is_fit_to_lead(*replica))?;
        let record = self.replace_leader(topic, id.partition, partition, Some(successor))?;
        let MetadataRecord::PartitionChange(change) = &record else { return None };
        let completes = change.replicas.is_some() && change.leader == successor;
        completes.then(|| self.plan_leader_change(partition, record))
    }

    /// Why leaders or replicas cannot move as planned.
    pub(super) fn handover_obstacle(&self, has_job: bool) -> Option<String> {
        let handovers = &self.balancing.handovers;
        let cluster = &self.image().cluster;
        if (has_job || !self.balancing.maintenance.is_empty() || !handovers.leaving_leaders.is_empty())
            && let Some(failure) =
                cluster.brokers.values().find_map(|broker| self.links.failure(cluster, broker))
        {
            return Some(failure.evidence);
        }
        let (id, _) = handovers.timeouts.first_key_value()?;
        let (topic, partition) = self.find_partition(*id)?;
        Some(format!(
            "broker {} keeps leading {}-{}, because its followers have not caught up in time",
            partition.leader, topic.name, id.partition
        ))
    }

    /// Stores which brokers are unreachable, for the planners of this controller and of clients.
    pub(super) fn record_unreachable_brokers(&self, changes: &mut Changes) {
        let cluster = &self.image().cluster;
        let state = self.balancer_state();
        for (id, _) in state.unreachable_brokers().filter(|(id, _)| !cluster.is_active(*id)) {
            changes.delete(Key::Unreachable(id));
        }
        if !self.links.has_all_reports(cluster) {
            return;
        }
        for broker in cluster.brokers.values().filter(|broker| broker.is_active()) {
            let failure = self.links.failure(cluster, broker).filter(|failure| failure.is_for_most_peers);
            changes.update(state, Change::unreachable(broker.id, failure.map(|failure| failure.evidence)));
        }
    }
}

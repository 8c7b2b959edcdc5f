//! Takes leaderships and ISR memberships away from sick brokers (`health`), one partition at a time: only where a
//! healthy in-sync replica can take over, and never below `min.insync.replicas`. A silent or stalled broker that is left
//! in no ISR is fenced. So a topic with one replica stays with its broker, and does not protect the other topics' copies.
//! A lossy broker still works, so it hands its leaderships over, and leaves only ISRs that keep two replicas.

use std::collections::BTreeMap;

use protocol::records::metadata::MetadataRecord;
use types::{TopicIdPartition, Uuid};

use super::broker_events::registration_change;
use super::health::{ProbeState, Sickness};
use super::partition_change::{PartitionChange, partition_epoch_bump};
use super::{Controller, Election, Outcome};
use crate::image::{Broker, MetadataImage, Partition, Topic, is_reserved_directory};

/// By topic id and index, the partition epoch in which a demoted broker was last refused as a member of the ISR.
pub(super) type KeptOut = BTreeMap<(Uuid, i32), i32>;

/// A new controller cannot know whom its predecessors have refused, so it assumes every replica that can be demoted and
/// is out of sync. The first proposal for such a partition only raises its epoch.
pub(super) fn inherit_kept_out(image: &MetadataImage) -> KeptOut {
    let mut kept_out = KeptOut::new();
    for (topic, index, partition) in image.topics.partitions() {
        let mut missing = partition.replicas.iter().filter(|id| !partition.in_sync_replicas.contains(id));
        if missing.any(|id| image.cluster.broker(*id).is_some_and(Broker::sends_log_reports)) {
            kept_out.insert((topic.id, index), partition.partition_epoch);
        }
    }
    kept_out
}

/// What a sick broker has lost in one step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Demoted {
    pub leaderships: usize,
    pub memberships: usize,
    /// The ISRs in which it stays, although it should leave them.
    pub kept: usize,
    pub is_fenced: bool,
}

impl Controller {
    /// Decides which brokers are sick, and returns those for which `demote` is to be called.
    pub fn judge_health(&mut self, now_ms: i64, probe: impl Fn(i32) -> ProbeState) -> Vec<i32> {
        let cluster = &self.state.head().cluster;
        self.health.follow_registrations(|id, epoch| {
            cluster.broker(id).filter(|broker| broker.epoch == epoch).map(Broker::is_active)
        });
        let active = cluster.brokers.values().filter(|broker| broker.is_active());
        let active: Vec<(i32, i64)> = active.map(|broker| (broker.id, broker.epoch)).collect();
        self.health.judge_links(&active, now_ms);
        self.health.judge(self.config.node_id, now_ms, probe);
        let held_back = self.health.held_back.iter().copied();
        held_back.filter(|id| self.health.demotion(*id).is_some() && cluster.is_active(*id)).collect()
    }

    /// Returns the changes that a demoted broker still calls for. It is called for as long as the demotion lasts, because
    /// the broker gets new partitions, and other replicas catch up.
    pub fn demote(&mut self, id: i32, now_ms: i64) -> Outcome<Demoted> {
        let mut demoted = Demoted::default();
        let (Some(sickness), Some(broker)) = (self.health.demotion(id), self.image().cluster.broker(id))
        else {
            return Outcome::without_records(demoted);
        };
        let epoch = broker.epoch;
        let mut records = Vec::new();
        for (topic, index, partition) in self.image().topics.partitions() {
            if !partition.in_sync_replicas.contains(&id) {
                continue;
            }
            let Some(sickness) = self.sickness_for(id, partition) else { continue };
            let record = self.hand_over(id, sickness, (topic, index, partition), now_ms);
            let partition_id = TopicIdPartition { topic_id: topic.id, partition: index };
            // Its followers are often behind, and would lack records with `acks=1`. But they may never catch up.
            if sickness == Sickness::Lossy
                && partition.leader == id
                && !self.has_handover_timed_out(partition_id)
            {
                let announcement = record.map(|change| self.plan_leader_change(partition, change));
                let announcement = announcement.unwrap_or_default();
                demoted.leaderships += usize::from(!announcement.is_empty());
                records.extend(announcement);
                continue;
            }
            let (has_left, has_moved) = match &record {
                Some(MetadataRecord::PartitionChange(change)) => {
                    (change.isr.as_ref().is_some_and(|isr| !isr.contains(&id)), partition.leader == id)
                }
                _ => (false, false),
            };
            demoted.leaderships += usize::from(has_moved);
            demoted.memberships += usize::from(has_left);
            demoted.kept += usize::from(!has_left && sickness != Sickness::Slow);
            records.extend(record);
        }
        if matches!(sickness, Sickness::Silent | Sickness::Stalled) && demoted.kept == 0 {
            demoted.is_fenced = true;
            records.push(registration_change(id, epoch, |change| change.fenced = 1));
            if sickness == Sickness::Silent {
                // A supervisor may kill the frozen process, and its successor should register at once.
                self.sessions.remove((id, epoch));
            }
        }
        Outcome::splittable(records, demoted)
    }

    /// Whether a leader may not add this broker to an ISR, in which it would hold up writes. `others` is the size of the
    /// ISR without it.
    pub(super) fn is_kept_out(&self, id: i32, topic: &Topic, partition: &Partition, others: usize) -> bool {
        let suspicion = self.health.is_loss_suspect(id).then_some(Sickness::Lossy);
        !partition.in_sync_replicas.contains(&id)
            && self
                .sickness_for(id, partition)
                .or(suspicion)
                .is_some_and(|sickness| self.can_spare(sickness, topic, partition, others))
    }

    /// Whether an ISR with so many `others` is better off without a sick broker.
    fn can_spare(&self, sickness: Sickness, topic: &Topic, partition: &Partition, others: usize) -> bool {
        // A context's minimum is capped at the replicas of partition 0, but a leader counts those of its own partition.
        let has_minimum = others >= self.min_in_sync_replicas(&topic.name, partition);
        match sickness {
            Sickness::Silent | Sickness::Stalled | Sickness::Full => has_minimum,
            // Slow writes are better than a single copy.
            Sickness::Lossy => has_minimum && others >= 2,
            Sickness::Slow => false,
        }
    }

    /// Raises the epoch of each partition that has refused a broker which has since recovered. The leader then proposes
    /// the broker again, also if the partition is idle, and copies of its refused requests are stale.
    pub fn readmit(&mut self) -> Outcome<()> {
        let mut records = Vec::new();
        for ((topic_id, partition_id), epoch) in std::mem::take(&mut self.kept_out) {
            let partition = self.image().topics.partition(topic_id, partition_id);
            if partition.is_some_and(|partition| partition.partition_epoch == epoch) {
                records.push(partition_epoch_bump(topic_id, partition_id));
            }
        }
        Outcome::splittable(records, ())
    }

    /// Why a broker is demoted for this partition. A full disk affects only the replicas on it.
    fn sickness_for(&self, id: i32, partition: &Partition) -> Option<Sickness> {
        let sickness = self.health.demotion(id)?;
        let directory = partition.directory(id).filter(|directory| !is_reserved_directory(*directory));
        let has_space =
            directory.is_some_and(|directory| !self.health.full_directories(id).contains(&directory));
        if sickness == Sickness::Full && has_space {
            return self.health.packet_loss(id).map(|_| Sickness::Lossy);
        }
        Some(sickness)
    }

    /// Whether `other` is fit to lead the partition in place of `id`.
    pub(super) fn can_take_over(&self, id: i32, other: i32, partition: &Partition, now_ms: i64) -> bool {
        let broker = self.image().cluster.broker(other).filter(|broker| broker.is_active());
        let has_log = |broker: &Broker| broker.has_online_replica(partition);
        other != id && broker.is_some_and(has_log) && self.health.is_well(other, now_ms)
    }

    fn hand_over(
        &self,
        id: i32,
        sickness: Sickness,
        (topic, index, partition): (&Topic, i32, &Partition),
        now_ms: i64,
    ) -> Option<MetadataRecord> {
        let can_take_over = |other: &i32| self.can_take_over(id, *other, partition, now_ms);
        let leads = partition.leader == id;
        if !partition.in_sync_replicas.iter().any(can_take_over) || (sickness == Sickness::Slow && !leads) {
            return None;
        }
        let mut context = self.partition_context(topic);
        context.leaving = Some(id);
        let leaves = self.can_spare(sickness, topic, partition, partition.in_sync_replicas.len() - 1);
        if !(leads || leaves) {
            return None;
        }
        let mut change = PartitionChange::new(topic.id, index, partition, &context, Election::Online);
        if leaves {
            change.isr.retain(|member| *member != id);
        }
        change.build()
    }
}

//! Computes the partition changes that are needed when a broker joins, leaves or fails.

use protocol::records::metadata::{BrokerRegistrationChangeRecord, MetadataRecord};
use types::Uuid;

use super::Controller;
use super::partition_change::PartitionChange;
use crate::image::{NO_LEADER, Partition, Topic};

/// The reason why a broker is removed from in-sync replicas.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RemovalReason {
    /// The broker was fenced. It can stay an eligible leader replica.
    Fenced,
    /// The broker was not shut down cleanly, so it may have lost acknowledged records. It cannot be an eligible
    /// leader replica.
    Unclean,
}

impl Controller {
    /// Returns the records that remove `broker` from every ISR, sorted by topic id. With `including_eligible`,
    /// partitions in which the broker is only an eligible leader replica are updated too. `reason` determines whether
    /// the broker may remain eligible.
    pub(super) fn remove_from_isrs(
        &self,
        broker: i32,
        reason: RemovalReason,
        including_eligible: bool,
    ) -> Vec<MetadataRecord> {
        let is_affected = |partition: &Partition| {
            partition.in_sync_replicas.contains(&broker)
                || (including_eligible && partition.eligible_leader_replicas.contains(&broker))
        };
        self.partition_changes(|topic, index, partition| {
            if !is_affected(partition) {
                return None;
            }
            self.remove_from_isr(topic, index, partition, broker, reason)
        })
    }

    /// Removes `broker` from the ISR of every partition that has a leader. The broker stays in the ISR of leaderless
    /// partitions, because it still has all of their committed records.
    fn remove_from_isrs_with_leader(&self, broker: i32) -> Vec<MetadataRecord> {
        self.partition_changes(|topic, index, partition| {
            let is_unchanged = partition.leader == NO_LEADER || !partition.in_sync_replicas.contains(&broker);
            if is_unchanged {
                return None;
            }
            self.remove_from_isr(topic, index, partition, broker, RemovalReason::Fenced)
        })
    }

    fn remove_from_isr(
        &self,
        topic: &Topic,
        index: i32,
        partition: &Partition,
        broker: i32,
        reason: RemovalReason,
    ) -> Option<MetadataRecord> {
        let mut partition_context = self.partition_context(topic);
        partition_context.leaving = Some(broker);
        let election = self.automatic_election(&topic.name);
        let mut change = PartitionChange::new(topic.id, index, partition, &partition_context, election);
        change.isr.retain(|id| *id != broker);
        if reason == RemovalReason::Unclean {
            change.unclean_shutdown = vec![broker];
        }
        change.build()
    }

    /// Called when `broker` becomes active again, to elect it as the leader of leaderless partitions. As the new
    /// leader, it then decides which other replicas are in sync.
    pub(super) fn elect_returning_broker(&self, broker: i32) -> Vec<MetadataRecord> {
        self.partition_changes(|topic, index, partition| {
            if partition.leader != NO_LEADER || !partition.replicas.contains(&broker) {
                return None;
            }
            let mut partition_context = self.partition_context(topic);
            partition_context.returning = Some(broker);
            let election = self.automatic_election(&topic.name);
            let mut change = PartitionChange::new(topic.id, index, partition, &partition_context, election);
            change.keep_available_in_sync_replicas();
            change.build()
        })
    }

    /// Removes `broker` from the in-sync replicas of partitions in a log directory that has failed.
    pub(super) fn directory_offline_changes(&self, broker: i32, directory: Uuid) -> Vec<MetadataRecord> {
        self.partition_changes(|topic, index, partition| {
            if partition.directory(broker) != Some(directory) {
                return None;
            }
            self.remove_from_isr(topic, index, partition, broker, RemovalReason::Fenced)
        })
    }

    pub(super) fn partition_changes(
        &self,
        mut change: impl FnMut(&Topic, i32, &Partition) -> Option<MetadataRecord>,
    ) -> Vec<MetadataRecord> {
        let partitions = self.image().topics.partitions();
        partitions.filter_map(|(topic, index, partition)| change(topic, index, partition)).collect()
    }

    /// Called when a broker registers after a restart. Returns the records that remove it from the in-sync sets.
    /// `is_clean` means that its previous process shut down cleanly.
    pub(super) fn end_incarnation(&self, broker: i32, is_clean: bool) -> Vec<MetadataRecord> {
        match (is_clean, self.image().eligible_leader_replicas_enabled()) {
            (true, _) => self.remove_from_isrs_with_leader(broker),
            (false, true) => self.remove_from_isrs(broker, RemovalReason::Unclean, true),
            (false, false) => self.remove_from_isrs(broker, RemovalReason::Unclean, false),
        }
    }

    /// Returns the records that remove a broker from the in-sync replicas of its partitions and then fence it.
    pub(super) fn fence_records(&self, broker: i32, epoch: i64) -> Vec<MetadataRecord> {
        let mut records = self.remove_from_isrs(broker, RemovalReason::Fenced, false);
        records.push(registration_change(broker, epoch, |change| change.fenced = 1));
        records
    }

    pub(super) fn is_leader(&self, broker: i32) -> bool {
        self.image().topics.partitions().any(|(_, _, partition)| partition.leader == broker)
    }
}

pub(super) fn registration_change(
    broker_id: i32,
    broker_epoch: i64,
    fill: impl FnOnce(&mut BrokerRegistrationChangeRecord),
) -> MetadataRecord {
    let mut change = BrokerRegistrationChangeRecord {
        broker_id,
        broker_epoch,
        ..BrokerRegistrationChangeRecord::default()
    };
    fill(&mut change);
    MetadataRecord::BrokerRegistrationChange(change)
}

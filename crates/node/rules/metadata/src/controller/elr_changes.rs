//! Keeps partitions with an empty ISR electable when `eligible.leader.replicas.version` or `min.insync.replicas`
//! changes (KIP-966). Kafka 4.3.1 leaves such partitions leaderless until an unclean election. That is because at
//! feature level 0 it only elects ISR members, and after a change of `min.insync.replicas` it forgets which replicas
//! were eligible.

use protocol::Str;
use protocol::records::metadata::{ClearElrRecord, MetadataRecord, PartitionChangeRecord};

use super::Controller;
use super::partition_change::PartitionChange;
use crate::image::{LeaderRecoveryState, NO_LEADER_CHANGE, Partition, Topic};

fn has_eligible_replicas(partition: &Partition) -> bool {
    !partition.eligible_leader_replicas.is_empty() || !partition.last_known_elr.is_empty()
}

impl Controller {
    /// Returns the records to write before eligible leader replicas are disabled (level 0). At level 0 the ISR must
    /// never be empty, so empty ISRs are repopulated. All other partitions have their eligible replicas cleared,
    /// because if the feature were enabled again, there would be no way to tell whether those replicas were still
    /// eligible.
    pub(super) fn records_before_disabling_elr(&self) -> Vec<MetadataRecord> {
        let mut records = self.restore_in_sync_replicas("");
        if self.image().topics.partitions().any(|(_, _, partition)| has_eligible_replicas(partition)) {
            records.push(MetadataRecord::ClearElr(ClearElrRecord { topic_name: Str::default() }));
        }
        records
    }

    /// Repopulates empty ISRs before the eligible leader replicas are cleared. The eligible replicas have all committed
    /// records, so they become the ISR. If there are none, the last known leader becomes the only ISR member, as it
    /// would be at level 0. An empty `topic_name` means all topics.
    pub(super) fn restore_in_sync_replicas(&self, topic_name: &str) -> Vec<MetadataRecord> {
        self.partition_changes(|topic, index, partition| {
            let is_affected = topic_name.is_empty() || *topic.name == *topic_name;
            if is_affected { self.restore_partition(topic, index, partition) } else { None }
        })
    }

    fn restore_partition(&self, topic: &Topic, index: i32, partition: &Partition) -> Option<MetadataRecord> {
        if !partition.in_sync_replicas.is_empty() {
            return None;
        }
        let replicas = |ids: &[i32]| -> Vec<i32> {
            ids.iter().copied().filter(|id| partition.replicas.contains(id)).collect()
        };
        let mut partition_context = self.partition_context(topic);
        partition_context.elr_enabled = false;
        let election = self.automatic_election(&topic.name);
        let mut change = PartitionChange::new(topic.id, index, partition, &partition_context, election);
        change.isr = replicas(&partition.eligible_leader_replicas);
        if change.isr.is_empty() {
            change.isr = replicas(&partition.last_known_elr);
            change.recovery = LeaderRecoveryState::Recovering;
        }
        if change.isr.is_empty() {
            return None;
        }
        change.keep_available_in_sync_replicas();
        change.build()
    }

    /// Returns the records to write before eligible leader replicas are enabled (level 0 to 1). A Kafka controller may
    /// have left old eligible replicas in the metadata. They are kept if the partition has had no leader since then.
    /// Otherwise they are cleared, because they may be missing records.
    pub(super) fn records_before_enabling_elr(&self) -> Vec<MetadataRecord> {
        self.partition_changes(|topic, index, partition| {
            if !has_eligible_replicas(partition) {
                return None;
            }
            if partition.in_sync_replicas.is_empty() {
                let mut partition_context = self.partition_context(topic);
                partition_context.elr_enabled = true;
                let election = self.automatic_election(&topic.name);
                return PartitionChange::new(topic.id, index, partition, &partition_context, election)
                    .build();
            }
            Some(MetadataRecord::PartitionChange(PartitionChangeRecord {
                partition_id: index,
                topic_id: topic.id,
                leader: NO_LEADER_CHANGE,
                leader_recovery_state: -1,
                eligible_leader_replicas: Some(Vec::new()),
                last_known_elr: Some(Vec::new()),
                ..PartitionChangeRecord::default()
            }))
        })
    }
}

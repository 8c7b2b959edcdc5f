//! New partitions: chooses their replicas or validates a manual assignment, and builds the first record of each
//! partition.

use balancer::state::Key;
use protocol::ErrorCode;
use protocol::records::metadata::{MetadataRecord, PartitionRecord};
use types::Uuid;

use super::placement::{UsableBroker, place};
use super::{ApiError, Context, Controller};
use crate::image::{Broker, LeaderRecoveryState, UNASSIGNED};

fn refuse(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidReplicaAssignment, message)
}

impl Controller {
    /// Validates a manual list of replicas. Brokers that are down are allowed. `current` has the partition's present
    /// replicas.
    pub(super) fn validate_assignment(
        &self,
        replicas: &[i32],
        current: &[i32],
        replication_factor: Option<usize>,
    ) -> Result<(), ApiError> {
        if replicas.is_empty() {
            return Err(refuse("The manual partition assignment includes an empty replica list."));
        }
        let mut sorted = replicas.to_vec();
        sorted.sort_unstable();
        let mut previous = None;
        for id in sorted {
            let Some(broker) = self.image().cluster.broker(id) else {
                return Err(refuse(format!(
                    "The manual partition assignment includes broker {id}, but no such broker is registered."
                )));
            };
            // Kafka also refuses a replica that the broker has already. The partition's other replicas could then not
            // move, and no broker that shares a partition with a cordoned one could be drained.
            if broker.is_wholly_cordoned() && !current.contains(&id) {
                return Err(refuse(format!(
                    "The manual partition assignment includes broker {id}, but all its log directories are cordoned."
                )));
            }
            if previous == Some(id) {
                return Err(refuse(format!(
                    "The manual partition assignment includes the broker {id} more than once."
                )));
            }
            previous = Some(id);
        }
        match replication_factor {
            Some(expected) if expected != replicas.len() => Err(refuse(format!(
                "The manual partition assignment includes a partition with {} replica(s), but this is not \
                 consistent with previous partitions, which have {expected} replica(s).",
                replicas.len()
            ))),
            _ => Ok(()),
        }
    }

    /// Returns the replicas that are on active brokers. Only these replicas can be in the ISR.
    pub(super) fn active_of(&self, replicas: &[i32]) -> Vec<i32> {
        replicas.iter().copied().filter(|id| self.image().cluster.is_active(*id)).collect()
    }

    /// Returns the brokers that are candidates for automatic replica placement. Fenced brokers are included, but
    /// `place` picks them last.
    pub(super) fn usable_brokers(&self) -> Vec<UsableBroker> {
        // An unreachable broker is the last choice, like a fenced one, unless there is no better.
        let is_reachable = |id: i32| !self.image().balancer_state().has(Key::Unreachable(id));
        let has_choice = self.image().cluster.brokers.values().any(|broker| {
            broker.is_active()
                && broker.takes_new_replicas()
                && !self.is_leaving(broker.id)
                && is_reachable(broker.id)
        });
        let brokers = self.image().cluster.brokers.values();
        brokers
            .filter(|broker| broker.takes_new_replicas() && !self.is_leaving(broker.id))
            .map(|broker| UsableBroker {
                id: broker.id,
                rack: broker.rack.clone(),
                fenced: broker.fenced || (has_choice && !is_reachable(broker.id)),
            })
            .collect()
    }

    /// Chooses replicas for `count` partitions. It is an error if no replica of a partition is on an active broker.
    pub(super) fn place_partitions(
        &self,
        count: usize,
        replication_factor: i16,
        context: &mut Context<'_>,
    ) -> Result<Vec<Vec<i32>>, ApiError> {
        let invalid = |message: String| ApiError::new(ErrorCode::InvalidReplicationFactor, message);
        let placed =
            place(&self.usable_brokers(), count, replication_factor, context.random).map_err(invalid)?;
        for replicas in &placed {
            if self.active_of(replicas).is_empty() {
                return Err(invalid(format!(
                    "Unable to replicate the partition {replication_factor} time(s): All brokers are currently \
                     fenced or in controlled shutdown."
                )));
            }
        }
        Ok(placed)
    }

    /// The first record of a partition. Its first active replica is the leader, and all active replicas are in sync.
    pub(super) fn new_partition(&self, topic_id: Uuid, index: i32, replicas: &[i32]) -> MetadataRecord {
        let in_sync = self.active_of(replicas);
        // Older versions of the record have no field for directories, so the list must be empty.
        let replicas_with_directory =
            if self.metadata_version().supports_directories() { replicas } else { &[] };
        let directory =
            |id: &i32| self.image().cluster.broker(*id).map_or(UNASSIGNED, Broker::default_directory);
        MetadataRecord::Partition(PartitionRecord {
            partition_id: index,
            topic_id,
            replicas: replicas.to_vec(),
            leader: in_sync.first().copied().unwrap_or(-1),
            isr: in_sync,
            removing_replicas: Vec::new(),
            adding_replicas: Vec::new(),
            leader_recovery_state: LeaderRecoveryState::Recovered as i8,
            leader_epoch: 0,
            partition_epoch: 0,
            directories: replicas_with_directory.iter().map(directory).collect(),
            eligible_leader_replicas: None,
            last_known_elr: None,
        })
    }
}

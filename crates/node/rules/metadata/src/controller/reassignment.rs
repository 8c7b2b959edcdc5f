//! AlterPartitionReassignments (KIP-455): new replicas are added first, and the old ones are removed when the new
//! ones are in sync.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ErrorCode;
use protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use protocol::messages::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse};
use protocol::records::metadata::MetadataRecord;

use super::partition_change::PartitionChange;
use super::{ApiError, Controller, Election, Outcome};
use crate::image::{Cluster, Partition, Topic};

/// The brokers from which this controller has had no heartbeat. After an outage the metadata still shows them as in
/// sync, although one may have lost its disk. So a reassignment does not end while it would leave only such replicas.
#[derive(Clone, Debug)]
pub(super) struct Unheard {
    pub brokers: BTreeSet<i32>,
    /// A reassignment may be able to end now.
    pub may_end_reassignment: bool,
}

impl Unheard {
    pub fn new(cluster: &Cluster) -> Unheard {
        Unheard { brokers: cluster.brokers.keys().copied().collect(), may_end_reassignment: false }
    }

    pub fn on_heartbeat(&mut self, broker: i32) {
        self.may_end_reassignment |= self.brokers.remove(&broker);
    }
}

impl Controller {
    /// Ends the reassignments that have only waited for the first heartbeat of a broker, or for a verification.
    pub(super) fn complete_delayed_reassignments(&mut self) -> Outcome<bool> {
        let mut records = Vec::new();
        if std::mem::take(&mut self.unheard.may_end_reassignment) {
            let partitions = self.image().topics.partitions();
            for (topic, index, partition) in partitions.filter(|(.., one)| !one.removing_replicas.is_empty())
            {
                let context = self.partition_context(topic);
                records.extend(
                    PartitionChange::new(topic.id, index, partition, &context, Election::Online).build(),
                );
            }
        }
        Outcome::splittable(records, false)
    }

    pub fn alter_partition_reassignments(
        &self,
        request: &AlterPartitionReassignmentsRequest,
    ) -> Outcome<AlterPartitionReassignmentsResponse> {
        let allow_change = request.allow_replication_factor_change;
        let mut reply = AlterPartitionReassignmentsResponse {
            error_message: None,
            allow_replication_factor_change: allow_change,
            ..AlterPartitionReassignmentsResponse::default()
        };
        let mut records = Vec::new();
        let mut accepted = BTreeMap::new();
        for topic_request in &request.topics {
            let mut partitions = Vec::with_capacity(topic_request.partitions.len());
            for one in &topic_request.partitions {
                let index = one.partition_index;
                let key = (&topic_request.name, index);
                let outcome = match accepted.get(&key) {
                    Some(target) if *target == &one.replicas => Ok(None),
                    Some(_) => {
                        let message =
                            format!("The request has two targets for {}:{index}.", topic_request.name);
                        Err(ApiError::new(ErrorCode::InvalidRequest, message))
                    }
                    None => self.find(&topic_request.name, index).and_then(|(topic, partition)| {
                        match &one.replicas {
                            Some(target) => self.reassign(topic, index, partition, target, allow_change),
                            None => self.cancel_reassignment(topic, index, partition),
                        }
                    }),
                };
                let error = match outcome {
                    Ok(record) => {
                        accepted.insert(key, &one.replicas);
                        records.extend(record);
                        None
                    }
                    Err(error) => Some(error),
                };
                partitions.push(ReassignablePartitionResponse {
                    partition_index: index,
                    error_code: error.as_ref().map_or(0, |error| error.code.code()),
                    error_message: error.as_ref().and_then(ApiError::text),
                });
            }
            reply.responses.push(ReassignableTopicResponse { name: topic_request.name.clone(), partitions });
        }
        Outcome::atomic(records, reply)
    }

    fn find(&self, name: &str, index: i32) -> Result<(&Topic, &Partition), ApiError> {
        let unknown = |message: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
        let topic = self.image().topics.by_name(name);
        let topic = topic.ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
        let partition = topic.partitions.get(&index);
        let partition =
            partition.ok_or_else(|| unknown(format!("Unable to find partition {name}:{index}.")))?;
        Ok((topic, partition))
    }

    pub(super) fn reassign(
        &self,
        topic: &Topic,
        index: i32,
        partition: &Partition,
        target: &[i32],
        allow_change: bool,
    ) -> Result<Option<MetadataRecord>, ApiError> {
        let current = &partition.replicas;
        self.validate_assignment(target, current, None)?;
        let remaining = current.iter().filter(|id| !partition.removing_replicas.contains(id)).count();
        if !allow_change && remaining != target.len() {
            let message = format!("The replication factor is changed from {remaining} to {}", target.len());
            return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
        }
        let sorted = |list: &[i32], is_wanted: &dyn Fn(&i32) -> bool| {
            let mut selected: Vec<i32> = list.iter().filter(|id| is_wanted(id)).copied().collect();
            selected.sort_unstable();
            selected
        };
        let removing = sorted(current, &|id| !target.contains(id));
        // A target replica that the previous reassignment was still adding stays in the `adding` list.
        let adding = sorted(target, &|id| !current.contains(id) || partition.adding_replicas.contains(id));
        let partition_context = self.partition_context(topic);
        let election = self.automatic_election(&topic.name);
        let mut change = PartitionChange::new(topic.id, index, partition, &partition_context, election);
        change.replicas = target.iter().chain(&removing).copied().collect();
        // Always replace both `adding` and `removing`, even with empty lists. Kafka instead keeps the previous
        // reassignment's list if the new list is empty. As a result, a broker can end up in both lists and never leave,
        // or a replica can be removed although it is in the target.
        change.removing = removing;
        change.adding = adding;
        Ok(change.build())
    }

    pub(super) fn cancel_reassignment(
        &self,
        topic: &Topic,
        index: i32,
        partition: &Partition,
    ) -> Result<Option<MetadataRecord>, ApiError> {
        if !partition.is_reassigning() {
            return Err(ApiError::plain(ErrorCode::NoReassignmentInProgress));
        }
        let without_adding = |list: &[i32]| -> Vec<i32> {
            list.iter().filter(|id| !partition.adding_replicas.contains(id)).copied().collect()
        };
        let replicas = without_adding(&partition.replicas);
        let mut isr = without_adding(&partition.in_sync_replicas);
        let election = self.automatic_election(&topic.name);
        let refuse = |message: String| Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
        let Some(first) = replicas.first() else {
            return refuse(format!("Unable to revert partition assignment for {}:{index}.", topic.name));
        };
        if isr.is_empty() {
            if election != Election::Unclean {
                return refuse(format!(
                    "Unable to revert partition assignment for {}:{index} because it would require an unclean leader \
                     election.",
                    topic.name
                ));
            }
            isr.push(*first);
        }
        let partition_context = self.partition_context(topic);
        let mut change = PartitionChange::new(topic.id, index, partition, &partition_context, election);
        change.replicas = replicas;
        change.isr = isr;
        change.adding.clear();
        change.removing.clear();
        Ok(change.build())
    }
}

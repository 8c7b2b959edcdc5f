//! How the requests of clients change the balancer's state: jobs are started and cancelled, and a topic whose replicas
//! a client has chosen is pinned.

use std::collections::{BTreeMap, BTreeSet};

use balancer::state::{Change, ClientChange, Intent, Key, Trigger};
use protocol::messages::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse};
use protocol::records::metadata::MetadataRecord;
use protocol::{ErrorCode, Str};
use types::{TopicIdPartition, Uuid};

use super::changes::Changes;
use super::settings::PREFIX;
use crate::configs::safe_defaults::DEFAULTS;
use crate::controller::{ApiError, Controller, Outcome};
use crate::image::ConfigResource;

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, message)
}

fn conflict(message: String) -> ApiError {
    ApiError::new(ErrorCode::PolicyViolation, message)
}

/// The active controller changes, so the configs of one broker cannot hold a setting that it reads.
pub(in crate::controller) fn check_scope(resource: &ConfigResource, name: &str) -> Result<(), ApiError> {
    if resource.name.is_empty() || !name.starts_with(PREFIX) && name != DEFAULTS {
        return Ok(());
    }
    Err(invalid(format!("{name} applies to the whole cluster. Set it with --entity-default.")))
}

impl Controller {
    /// The records for a client's changes of the state. A value of `None` deletes its key.
    pub(in crate::controller) fn alter_balancer_state(
        &self,
        wanted: Vec<(Str, Option<Str>)>,
    ) -> Result<Vec<MetadataRecord>, ApiError> {
        let mut changes = Changes::default();
        let mut maintenance = self.balancing.maintenance.clone();
        for (name, value) in wanted {
            let refusal = || invalid(format!("Clients cannot set the balancer's key {name} to this value."));
            let change = match ClientChange::parse(&name, value.as_deref()).ok_or_else(refusal)? {
                ClientChange::Delete(key) => Change::delete(key),
                ClientChange::Intent(id, intent) => {
                    Change::intent(id, self.checked_intent(id, intent, &mut maintenance)?)
                }
                ClientChange::Balance => Change::balance(Trigger::Requested),
                ClientChange::ReplicationFactor(topic, factor) => {
                    self.check_topic(topic)?;
                    Change::replication_factor(topic, self.checked_factor(factor.ok_or_else(refusal)?)?)
                }
                ClientChange::Pin(topic) => {
                    self.check_topic(topic)?;
                    Change::pin(topic)
                }
            };
            // The operator has chosen a factor, or has cancelled the topic's growth.
            if let Key::ReplicationFactor(topic) = change.key() {
                changes.update(self.balancer_state(), Change::delete(Key::Growing(topic)));
            }
            changes.update(self.balancer_state(), change);
        }
        Ok(changes.records)
    }

    fn checked_intent<'a>(
        &'a self,
        id: i32,
        intent: Intent<'a>,
        maintenance: &mut BTreeSet<i32>,
    ) -> Result<Intent<'a>, ApiError> {
        if intent == Intent::Joining && id >= 0 {
            return Ok(intent);
        }
        let Some(broker) = self.image().cluster.broker(id) else {
            // Unregistering a broker leaves its replicas assigned to it.
            if intent == Intent::Draining && self.has_replicas(id) {
                return Ok(intent);
            }
            return Err(invalid(format!("Broker {id} is not registered.")));
        };
        let leaving = self.balancer_state().intent(id).filter(|known| known.is_leaving());
        match intent {
            Intent::Draining => return Ok(leaving.unwrap_or(intent)),
            Intent::Maintenance | Intent::Restart(None) => {}
            _ => return Err(invalid(format!("Only the controller sets a broker to '{intent}'."))),
        }
        if leaving.is_some() {
            return Err(conflict(format!("Broker {id} is being removed.")));
        }
        maintenance.insert(id);
        if let Some(other) = maintenance.iter().find(|other| **other != id) {
            return Err(conflict(format!("Broker {other} is in maintenance, and only one broker may be.")));
        }
        Ok(if intent == Intent::Maintenance { intent } else { Intent::Restart(Some(broker.epoch)) })
    }

    fn check_topic(&self, id: Uuid) -> Result<(), ApiError> {
        let topic = self.image().topics.by_id(id);
        topic.map(drop).ok_or_else(|| invalid(format!("No topic has the id {id}.")))
    }

    fn checked_factor(&self, factor: usize) -> Result<usize, ApiError> {
        let brokers = self.image().cluster.brokers.keys().filter(|id| !self.is_leaving(**id)).count();
        if (1..=brokers).contains(&factor) {
            return Ok(factor);
        }
        Err(invalid(format!("The replication factor must be from 1 to {brokers}, the number of brokers.")))
    }

    /// Whether an operator is removing the broker.
    pub(in crate::controller) fn is_leaving(&self, id: i32) -> bool {
        self.balancer_state().intent(id).is_some_and(Intent::is_leaving)
    }

    /// A client's AlterPartitionReassignments. It pins the topics, and takes the partitions' moves from the balancer, even
    /// where it asks for the replicas that a partition has or is about to get.
    pub fn reassign_and_pin(
        &self,
        request: &AlterPartitionReassignmentsRequest,
    ) -> Outcome<AlterPartitionReassignmentsResponse> {
        let mut outcome = self.alter_partition_reassignments(request);
        let state = self.balancer_state();
        let mut changes = Changes::default();
        let mut topics = BTreeSet::new();
        for topic in &outcome.reply.responses {
            let Some(topic_id) = self.image().topics.id(&topic.name) else { continue };
            for accepted in topic.partitions.iter().filter(|partition| partition.error_code == 0) {
                let id = TopicIdPartition { topic_id, partition: accepted.partition_index };
                changes.update(state, Change::delete(Key::Move(id)));
                topics.insert(topic_id);
            }
        }
        for id in topics {
            changes.update(state, Change::pin(id));
            if changes.update(state, Change::delete(Key::Growing(id))) {
                changes.update(state, Change::delete(Key::ReplicationFactor(id)));
            }
        }
        outcome.records.append(&mut changes.records);
        outcome
    }

    /// Adds the records that pin those of the `placed` topics for which the outcome creates partitions.
    pub fn with_pins<'a, R>(
        &self,
        mut outcome: Outcome<R>,
        placed: impl IntoIterator<Item = &'a Str>,
    ) -> Outcome<R> {
        let placed: BTreeSet<&str> = placed.into_iter().map(|name| name.as_str()).collect();
        if placed.is_empty() {
            return outcome;
        }
        let state = self.balancer_state();
        let mut created = BTreeMap::new();
        let mut topics = BTreeSet::new();
        let mut changes = Changes::default();
        for record in &outcome.records {
            match record {
                MetadataRecord::Topic(topic) => drop(created.insert(topic.topic_id, &topic.name)),
                MetadataRecord::Partition(partition) => drop(topics.insert(partition.topic_id)),
                _ => {}
            }
        }
        for id in topics {
            let name = self.image().topics.by_id(id).map(|topic| &topic.name).or(created.get(&id).copied());
            if name.is_some_and(|name| placed.contains(name.as_str())) && !state.has(Key::Pinned(id)) {
                changes.push(Change::pin(id));
            }
        }
        outcome.records.append(&mut changes.records);
        outcome
    }
}

//! Puts the safe defaults for replicas in force, and gives more replicas to the topics that got fewer than the default
//! only for lack of brokers (decision 0046).

use balancer::state::{Change, Key};

use super::changes::Changes;
use super::{BalancerSettings, CHANGES_MAX};
use crate::configs::safe_defaults::{self, DEFAULTS, MIN_IN_SYNC_REPLICAS, REPLICAS};
use crate::controller::Controller;
use crate::features::SAFE_DEFAULTS;
use crate::image::{ConfigResource, Topic};

impl Controller {
    pub(super) fn update_safe_defaults(&self, changes: &mut Changes) {
        let image = self.image();
        let value = image.properties(&ConfigResource::cluster()).get(DEFAULTS);
        let value = value.or(self.config.file.given.get(DEFAULTS));
        // A controller that has left the quorum keeps its registration.
        let mut voters = self.config.voters.iter().filter_map(|id| image.cluster.controllers.get(id));
        let are_in_force = safe_defaults::are_on(value.map(String::as_str))
            && image.cluster.brokers.values().all(|broker| broker.features.contains_key(SAFE_DEFAULTS))
            && voters.all(|voter| voter.features.iter().any(|feature| feature.name == *SAFE_DEFAULTS));
        let has_changed = changes.update(self.balancer_state(), Change::safe_defaults(are_in_force));
        let is_minimum_chosen =
            self.config.file.given.get(MIN_IN_SYNC_REPLICAS).is_some_and(|value| value.trim() == "1")
                && changes.update(self.balancer_state(), Change::delete(Key::MinimumUnset));
        // With a lower minimum, leaders commit records that the eligible replicas lack.
        if (has_changed && !are_in_force || is_minimum_chosen) && image.eligible_leader_replicas_enabled() {
            changes.records.extend(self.records_before_disabling_elr());
        }
    }

    /// Starts the same jobs as `topics alter --replication-factor`, once the brokers have run for the join delay.
    pub(super) fn grow_topics(&mut self, settings: BalancerSettings, now_ms: i64, changes: &mut Changes) {
        let image = self.image();
        let state = self.balancer_state();
        let grows = settings.grows_topics && image.has_safe_replica_defaults();
        let factor = if grows { image.default_replicas() } else { 1 };
        if self.balancing.grown_to == Some(factor) {
            return;
        }
        let mut waiting = Vec::new();
        let mut ended = Vec::new();
        for id in state.growing_topics() {
            match image.topics.by_id(id) {
                Some(topic) if replicas_of(topic) < factor => waiting.push(topic),
                // The job would wait for a broker that has left.
                Some(topic) if replicas_of(topic) < REPLICAS => {
                    if state.replication_factor(id).is_some_and(|wanted| wanted > replicas_of(topic)) {
                        ended.push(Key::ReplicationFactor(id));
                    }
                }
                _ => ended.push(Key::Growing(id)),
            }
        }
        ended.iter().take(CHANGES_MAX).for_each(|key| changes.delete(*key));
        let is_done = waiting.is_empty() && ended.len() <= CHANGES_MAX;
        if waiting.iter().any(|topic| is_internal(topic)) {
            waiting.retain(|topic| is_internal(topic));
        }
        let has_settled =
            |id: &&i32| self.presence_ms(**id, true, now_ms).is_some_and(|ms| ms >= settings.join_delay_ms);
        if image.cluster.brokers.keys().filter(|id| !self.is_leaving(**id)).filter(has_settled).count()
            >= factor
        {
            let unplanned = waiting.iter().filter(|topic| state.replication_factor(topic.id) != Some(factor));
            for topic in unplanned.take(CHANGES_MAX) {
                changes.push(Change::replication_factor(topic.id, factor));
            }
        }
        self.balancing.grown_to = is_done.then_some(factor);
    }
}

/// The fewest replicas of any partition, without those that are being added.
fn replicas_of(topic: &Topic) -> usize {
    let partitions = topic.partitions.values();
    partitions
        .map(|partition| partition.replicas.len() - partition.adding_replicas.len())
        .min()
        .unwrap_or(REPLICAS)
}

/// The topics of coordinators and of the schema registry, without which clients fail everywhere.
fn is_internal(topic: &Topic) -> bool {
    topic.name.starts_with('_')
}

//! Starts the automatic jobs, and ends those that are done.
//!
//! ```text
//! joining    --the broker has run for the join delay-->        (deleted; the cluster is balanced)
//! draining   --it has no replicas, and has left the quorum-->  removed
//! draining   --the same, and it is not registered-->           (deleted)
//! removed    --someone assigns it a replica-->                 draining
//! removed    --it has stopped-->                               removed, and unregistered
//! removed    --its id registers with other disks-->            (deleted)
//! restart    --it is active again, with a new epoch-->         (deleted)
//! ```

use std::collections::BTreeSet;

use balancer::state::{Change, Intent, Key, Mode, Trigger};
use protocol::messages::{UnregisterBrokerRequest, UnregisterControllerRequest};
use types::{TopicIdPartition, Uuid};

use super::changes::Changes;
use super::{BalancerRequest, BalancerSettings, CHANGES_MAX};
use crate::controller::Controller;
use crate::image::{Broker, Partition};

impl Controller {
    pub(super) fn update_jobs(&mut self, voters: &[i32], now_ms: i64, changes: &mut Changes) {
        let settings = self.balancer_settings();
        if settings.mode == Mode::Off && self.balancer_state().has_balance_job(Trigger::Automatic) {
            changes.delete(Key::Balance);
        }
        self.start_continuous_job(settings, now_ms, changes);
        self.welcome_brokers(settings, now_ms, changes);
        self.end_replication_factor_jobs(changes);
        self.grow_topics(settings, now_ms, changes);
        self.delete_stale_pins(changes);
        if std::mem::take(&mut self.balancing.has_new_replicas) && self.resume_drains(changes) {
            return;
        }
        for (id, intent) in self.balancer_state().intents() {
            match (intent, self.image().cluster.broker(id)) {
                (Intent::Joining, _) | (Intent::Removed(_), None) => {}
                (Intent::Draining, _) => self.end_drain(id, voters, changes),
                (_, None) => changes.delete(Key::Broker(id)),
                (Intent::Restart(epoch), Some(broker))
                    if broker.is_active() && Some(broker.epoch) != epoch =>
                {
                    changes.delete(Key::Broker(id));
                    changes.report(format!("broker {id} has restarted, which ends its maintenance"));
                }
                (Intent::Removed(directories), Some(broker)) => {
                    // Unregistering changes partitions, and two such changes must not be decided at once.
                    if self.end_removal(broker, &directories.ids(), voters, now_ms, changes) {
                        return;
                    }
                }
                (Intent::Maintenance | Intent::Restart(_), Some(_)) => {}
            }
        }
    }

    fn start_continuous_job(&mut self, settings: BalancerSettings, now_ms: i64, changes: &mut Changes) {
        if settings.mode != Mode::Continuous {
            self.balancing.next_job_ms = None;
            return;
        }
        let later_ms = now_ms.saturating_add(settings.interval_ms);
        let due_ms = self.balancing.next_job_ms.map_or(later_ms, |due_ms| due_ms.min(later_ms));
        self.balancing.next_job_ms = Some(if now_ms < due_ms { due_ms } else { later_ms });
        if now_ms >= due_ms && !self.balancer_state().has(Key::Balance) {
            changes.push(Change::balance(Trigger::Automatic));
        }
    }

    /// Balances the cluster when brokers have joined. It waits for more of them, so that replicas move only once. The
    /// brokers that were there before the first topic have nothing to catch up on.
    fn welcome_brokers(&self, settings: BalancerSettings, now_ms: i64, changes: &mut Changes) {
        let state = self.balancer_state();
        let brokers = &self.image().cluster.brokers;
        let has_topics = !self.image().topics.is_empty();
        let mut members = state.members();
        let mut joined = Vec::new();
        let mut awaits_more = false;
        for id in brokers.keys().copied().filter(|id| !self.is_leaving(*id)) {
            let is_new = settings.mode != Mode::Off && brokers.len() > 1 && !members.contains(&id);
            if state.intent(id) == Some(Intent::Joining) {
                // Otherwise it would be filled as a new broker after its job has been cancelled.
                members.insert(id);
            } else if !is_new {
                continue;
            }
            match self.presence_ms(id, true, now_ms) {
                _ if !has_topics => joined.push(id),
                Some(active_ms) if active_ms < settings.join_delay_ms => awaits_more = true,
                Some(_) => joined.push(id),
                None => {}
            }
        }
        if awaits_more {
            joined.clear();
        }
        members.extend(&joined);
        // A broker that is gone loses its replicas, so it is filled like a new one if it returns.
        let gone = self.gone_brokers(settings, now_ms);
        // A draining broker stays a member, or cancelling the drain would start to move its replicas back.
        let is_removed = |id: i32| matches!(state.intent(id), Some(Intent::Removed(_)));
        members.retain(|id| brokers.contains_key(id) && !is_removed(*id) && !gone.contains(id));
        changes.update(state, Change::members(&members));
        let mut trigger = Trigger::Automatic;
        for id in joined.iter().filter(|id| state.intent(**id) == Some(Intent::Joining)) {
            changes.delete(Key::Broker(*id));
            trigger = Trigger::Requested;
        }
        if has_topics && !joined.is_empty() && !state.has_balance_job(Trigger::Requested) {
            changes.push(Change::balance(trigger));
        }
    }

    fn end_replication_factor_jobs(&self, changes: &mut Changes) {
        for (id, factor) in self.balancer_state().replication_factors() {
            let is_done = |one: &Partition| !one.is_reassigning() && one.replicas.len() == factor;
            match self.image().topics.by_id(id) {
                None => changes.delete(Key::ReplicationFactor(id)),
                Some(topic) if topic.partitions.values().all(|one| is_done(one)) => {
                    changes.delete(Key::ReplicationFactor(id));
                    changes.report(format!("topic {} has the replication factor {factor}", topic.name));
                }
                Some(_) => {}
            }
        }
    }

    fn delete_stale_pins(&mut self, changes: &mut Changes) {
        if !self.balancing.has_stale_pins {
            return;
        }
        let stale =
            self.balancer_state().pinned_topics().filter(|id| self.image().topics.by_id(*id).is_none());
        let stale: BTreeSet<Uuid> = stale.take(CHANGES_MAX).collect();
        self.balancing.has_stale_pins = stale.len() == CHANGES_MAX;
        for id in stale {
            changes.delete(Key::Pinned(id));
        }
    }

    pub(super) fn has_replicas(&self, id: i32) -> bool {
        self.image().topics.partitions().any(|(.., partition)| partition.replicas.contains(&id))
    }

    /// `Removed` tells the operator that the broker can be stopped, which is no longer true once someone has assigned it
    /// replicas by hand. Returns whether there is such a broker.
    fn resume_drains(&self, changes: &mut Changes) -> bool {
        let mut has_resumed = false;
        for (id, intent) in self.balancer_state().intents() {
            let is_registered = self.image().cluster.broker(id).is_some();
            if matches!(intent, Intent::Removed(_)) && is_registered && self.has_replicas(id) {
                changes.push(Change::intent(id, Intent::Draining));
                changes.report(format!("broker {id} has been assigned replicas, and is drained again"));
                has_resumed = true;
            }
        }
        has_resumed
    }

    fn end_drain(&self, id: i32, voters: &[i32], changes: &mut Changes) {
        // Looking at the moves first saves most searches through all partitions.
        let is_moving_away = |(partition, _): (TopicIdPartition, _)| {
            let partition = self.image().topics.partition(partition.topic_id, partition.partition);
            partition.is_some_and(|partition| partition.replicas.contains(&id))
        };
        if self.balancer_state().moves().any(is_moving_away) || self.has_replicas(id) {
            return;
        }
        if voters.contains(&id) {
            return changes.requests.push(BalancerRequest::RemoveVoter(id));
        }
        let Some(broker) = self.image().cluster.broker(id) else {
            return changes.delete(Key::Broker(id));
        };
        // An old `metadata.version` records no directories.
        let directories = if broker.log_dirs.is_empty() { &[Uuid::ZERO][..] } else { &broker.log_dirs };
        changes.push(Change::removed(id, directories));
        changes.report(format!("broker {id} has no replicas left, and is unregistered when it stops"));
    }

    /// Returns whether it has unregistered the broker.
    fn end_removal(
        &self,
        broker: &Broker,
        directories: &[Uuid],
        voters: &[i32],
        now_ms: i64,
        changes: &mut Changes,
    ) -> bool {
        let id = broker.id;
        let is_registered = |directory| broker.log_dirs.contains(directory);
        if !broker.log_dirs.is_empty() && !directories.iter().any(is_registered) {
            changes.delete(Key::Broker(id));
            return false;
        }
        // A broker that is starting is fenced too.
        let is_running = !broker.fenced
            || self.sessions.is_valid((id, broker.epoch), now_ms)
            || self.may_be_starting(broker, now_ms);
        let is_own = id == self.config.node_id
            && self.config.file.list("process.roles").iter().any(|role| role == "broker");
        if is_running || is_own {
            return false;
        }
        if voters.contains(&id) {
            // It has joined the quorum again by itself (`controller.quorum.auto.join.enable`).
            changes.requests.push(BalancerRequest::RemoveVoter(id));
            return false;
        }
        changes.records.extend(self.unregister_broker(&UnregisterBrokerRequest { broker_id: id }).records);
        if self.config.kraft_version > 0 {
            let request = UnregisterControllerRequest { controller_id: id };
            changes.records.extend(self.unregister_controller(&request).records);
        }
        changes.report(format!("broker {id} has stopped, and is removed from the cluster"));
        true
    }
}

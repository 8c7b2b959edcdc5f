//! Invariants of the controller's balancer. They compare the metadata before and after each step of the active
//! controller, where a move of the balancer has a mark (`Key::Move`).
//!
//! - No move reduces a partition's racks, replicas or in-sync replicas, except for a lower replication factor.
//! - A new controller does not start a move again that has ended.
//! - The balancer leaves an operator's reassignment alone, and moves a pinned topic only for a drain or a replication
//!   factor. An operator's reassignment pins its topic.
//! - A job that ends by itself has reached its goal.
//! - After the faults, all jobs and moves end, and leave no state behind (`unfinished`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use balancer::state::{self, Intent, Key, OwnMove};
use metadata::image::{ConfigResource, MetadataImage, Partition};
use types::{TopicIdPartition, Uuid};

use crate::model::Model;

#[derive(Default)]
pub struct Balancing {
    pub is_used: bool,
    /// The topics whose replication factor job the operator has asked to cancel.
    pub cancelled_factors: BTreeSet<Uuid>,
    /// The operator's changes that timed out or got no response. They may still reach the controller after later ones.
    pub delayed_changes: Vec<state::Change>,
    /// When the replicas of a partition last changed for the balancer.
    pub changed_at: u64,
    /// Since when the run has waited for the balancer.
    pub awaited_since: Option<u64>,
    /// The incarnations of brokers that were registered in a committed image.
    pub registered: BTreeSet<Uuid>,
    /// The epoch and the metadata of the active controller after its previous step.
    previous: Option<(i32, MetadataImage)>,
    /// What has happened since `take_events`, for the coverage.
    events: Vec<String>,
}

/// A partition before and after one step of the controller.
struct Change<'a> {
    id: TopicIdPartition,
    images: [&'a MetadataImage; 2],
    before: &'a Partition,
    after: &'a Partition,
}

/// The balancer's move of a partition, unless an operator has given it another target.
fn own_move(image: &MetadataImage, id: TopicIdPartition, partition: &Partition) -> Option<OwnMove> {
    let own = image.balancer_state().own_move(id)?;
    (own.to == partition.target_replicas()).then_some(own)
}

pub fn is_leaving(image: &MetadataImage, broker: i32) -> bool {
    image.balancer_state().intent(broker).is_some_and(Intent::is_leaving)
}

pub fn is_in_maintenance(image: &MetadataImage, broker: i32) -> bool {
    image.balancer_state().intent(broker).is_some_and(Intent::is_maintenance)
}

impl Model {
    /// Called after each step of the newest controller.
    pub fn check_balancer(&mut self, now: u64, epoch: i32, image: &MetadataImage) {
        if !self.balancing.is_used {
            return;
        }
        // A new controller starts from the committed metadata, and may run a round in its first step.
        let previous = match self.balancing.previous.take() {
            Some((known, previous)) if known == epoch => Some(previous),
            _ => None,
        };
        match &previous {
            Some(before) if before.topics == image.topics && Arc::ptr_eq(&before.configs, &image.configs) => {
            }
            Some(before) => {
                let found = self.check_step(now, [before, image]);
                self.violations.extend(found.err());
            }
            None => {
                let found = self.check_takeover(image);
                self.violations.extend(found.err());
            }
        }
        self.balancing.previous = Some((epoch, image.clone()));
    }

    /// Compares the first state of a new controller with the newest committed one, which it must include.
    fn check_takeover(&mut self, image: &MetadataImage) -> Result<(), String> {
        let Some((_, committed)) = &self.newest_image else { return Ok(()) };
        for (id, own) in committed.balancer_state().moves() {
            let partitions = [&**committed, image].map(|one| one.topics.partition(id.topic_id, id.partition));
            let [Some(before), Some(after)] = partitions else { continue };
            let has_ended = !before.is_reassigning() && before.replicas == own.to;
            let when = if has_ended { "after" } else { "during" };
            self.balancing.events.push(format!("controller changes {when} a move"));
            let runs_again =
                after.is_reassigning() && own_move(image, id, after).is_some_and(|one| one.to == own.to);
            if has_ended && runs_again {
                return Err(format!(
                    "{id}: a new controller repeats a finished move: {before:?} became {after:?}"
                ));
            }
        }
        Ok(())
    }

    fn check_step(&mut self, now: u64, images: [&MetadataImage; 2]) -> Result<(), String> {
        for (topic, partition, after) in images[1].topics.partitions() {
            let Some(before) = images[0].topics.partition(topic.id, partition) else { continue };
            if before.replicas != after.replicas || before.is_reassigning() != after.is_reassigning() {
                let id = TopicIdPartition { topic_id: topic.id, partition };
                let found = self.check_change(now, &Change { id, images, before, after });
                found.map_err(|text| {
                    format!("{}-{partition}: {text}: {before:?} became {after:?}", topic.name)
                })?;
            }
        }
        for (id, broker, _) in images[1].balancer_state().directory_moves() {
            self.moves.mark_unclear(broker as usize - 1, id);
            self.balancing.changed_at = now;
        }
        self.balancing.check_ended_jobs(images)
    }

    fn check_change(&mut self, now: u64, change: &Change<'_>) -> Result<(), String> {
        let Change { id, images, before, after } = *change;
        let old_move = own_move(images[0], id, before);
        let new_move = own_move(images[1], id, after);
        if old_move.is_some() || new_move.is_some() {
            self.balancing.changed_at = now;
            self.reassignments.moved_by_balancer(id);
        }
        // Otherwise the states between the changes are unknown.
        let is_one_change = after.partition_epoch == before.partition_epoch + 1;
        let keeps_target = before.target_replicas() == after.target_replicas();
        let is_operators = self.reassignments.may_be_requested(&id);
        let event = match (old_move, new_move) {
            (Some(_), Some(_)) if keeps_target && !before.is_reassigning() => {
                return Err("the balancer repeats a finished move".into());
            }
            _ if !is_one_change => return Ok(()),
            (Some(_), _) if keeps_target => {
                let old = before.in_sync_replicas.iter().filter(|one| !before.adding_replicas.contains(one));
                change.check_in_sync(old.count().min(after.replicas.len()))?;
                "move ends".into()
            }
            (_, Some(own)) => {
                change.check_start()?;
                format!("move for {}", own.reason.name())
            }
            (Some(_), None) if before.is_reassigning() && !is_operators => {
                let old = before.replicas.len() - before.adding_replicas.len();
                change.check_in_sync(before.in_sync_replicas.len().min(old))?;
                "move reverted".into()
            }
            _ if keeps_target => return Ok(()),
            (Some(_), None) => "move taken over or reverted".into(),
            (None, None) if before.is_reassigning() && !is_operators => {
                return Err("an operator's reassignment is changed unasked".into());
            }
            (None, None) if !images[1].balancer_state().has(Key::Pinned(id.topic_id)) => {
                return Err("the replicas change without a mark of the balancer or a pin".into());
            }
            (None, None) => return Ok(()),
        };
        self.balancing.events.push(event);
        Ok(())
    }
}

impl Change<'_> {
    fn check_start(&self) -> Result<(), String> {
        let image = self.images[1];
        let state = image.balancer_state();
        let from = &self.before.replicas;
        let to = self.after.target_replicas();
        if self.before.is_reassigning() {
            return Err("the balancer replaces a running reassignment".into());
        }
        let factor = state.replication_factor(self.id.topic_id);
        if to.len() < from.len().min(factor.unwrap_or(usize::MAX)) {
            return Err("the balancer reduces the number of replicas".into());
        }
        let mut dropped = from.iter().filter(|one| !to.contains(one));
        let drops_others = dropped.any(|one| !is_leaving(image, *one));
        let is_required = factor.is_some_and(|factor| factor != from.len())
            || (from.iter().any(|one| is_leaving(image, *one)) && !drops_others);
        if state.has(Key::Pinned(self.id.topic_id)) && !is_required {
            return Err("the balancer moves a pinned topic".into());
        }
        let racks = |replicas: &[i32]| {
            let racks = replicas.iter().filter_map(|one| image.cluster.broker(*one)?.rack.as_ref());
            racks.collect::<BTreeSet<_>>().len()
        };
        if to.len() >= from.len() && racks(&to) < racks(from) {
            return Err("the balancer reduces the number of racks".into());
        }
        self.check_in_sync(self.before.in_sync_replicas.len().min(to.len()))
    }

    /// At least `count` replicas stay in sync. A replica that the same record takes out of the
    /// in-sync set has failed, which is not the balancer's decision.
    fn check_in_sync(&self, count: usize) -> Result<(), String> {
        let is_kept = |one: &&i32| {
            self.before.in_sync_replicas.contains(one) || self.after.in_sync_replicas.contains(one)
        };
        if self.after.replicas.iter().filter(is_kept).count() < count {
            return Err("the balancer reduces the number of in-sync replicas".into());
        }
        Ok(())
    }
}

impl Balancing {
    pub fn take_events(&mut self) -> Vec<String> {
        std::mem::take(&mut self.events)
    }

    fn check_ended_jobs(&mut self, [before, after]: [&MetadataImage; 2]) -> Result<(), String> {
        let state = after.balancer_state();
        let factors: BTreeMap<Uuid, usize> = state.replication_factors().collect();
        for (id, factor) in before.balancer_state().replication_factors() {
            let has_ended = !factors.contains_key(&id) && !self.cancelled_factors.contains(&id);
            let Some(topic) = after.topics.by_id(id).filter(|_| has_ended) else { continue };
            // The batch that ends the job may already start a move of another one.
            let has_factor = |factor: usize| {
                topic.partitions.values().all(|one| {
                    one.replicas.len() - one.adding_replicas.len() == factor
                        && one.target_replicas().len() == factor
                })
            };
            // A delayed request can replace the job with one that ends in the same step.
            let actual = topic.partitions.values().next().map_or(0, |one| one.target_replicas().len());
            let may_be_replaced =
                self.delayed_changes.contains(&state::Change::replication_factor(id, actual));
            if !has_factor(if may_be_replaced { actual } else { factor }) {
                return Err(format!("the job for {factor} replicas ends too early: {topic:?}"));
            }
            self.events.push("replication factor reached".into());
        }
        for (broker, intent) in state.intents() {
            if matches!(intent, Intent::Removed(_)) && before.balancer_state().intent(broker) != Some(intent)
            {
                if after.topics.partitions().any(|(.., one)| one.replicas.contains(&broker)) {
                    return Err(format!("broker {broker} is reported as removed, and has replicas"));
                }
                self.events.push("broker drained".into());
            }
        }
        Ok(())
    }

    /// What the balancer has yet to finish or to clean up. A damaged log cannot be copied, so its move may never end.
    pub fn unfinished(&self, image: &MetadataImage, model: &Model) -> Option<String> {
        let state = image.balancer_state();
        let has_damaged_move = state.moves().any(|(id, _)| model.is_damaged(id.topic_id));
        let may_stay = |name: &str| match Key::parse(name) {
            Some(Key::NewCluster | Key::Members | Key::SafeDefaults | Key::MinimumUnset) => true,
            Some(Key::Pinned(topic) | Key::Growing(topic)) => image.topics.by_id(topic).is_some(),
            Some(Key::Broker(id)) => {
                matches!(state.intent(id), Some(Intent::Removed(_))) && image.cluster.broker(id).is_none()
            }
            Some(Key::Move(id)) => model.is_damaged(id.topic_id),
            Some(Key::Rate | Key::Progress | Key::Waiting) => has_damaged_move,
            _ => false,
        };
        let configs = image.properties(&ConfigResource::balancer_state());
        let left = configs.iter().filter(|(name, _)| !may_stay(name));
        let left = Vec::from_iter(left.map(|(name, value)| format!("{name}={value}")));
        if !left.is_empty() {
            return Some(left.join("; "));
        }
        let added = model.added_broker.as_ref().filter(|broker| !broker.is_at_rest())?;
        Some(format!("the added broker is {:?} with {} replicas", added.stage, added.held.len()))
    }
}

//! Starts planned moves as ordinary reassignments, a few for each broker, and forgets or reverts those that have ended
//! or lost their purpose. Only a reassignment that has a mark with its target is the balancer's.

use std::collections::{BTreeMap, VecDeque};

use balancer::Reason;
use balancer::state::{Change, Key, OwnMove, Progress, Trigger};
use protocol::records::metadata::MetadataRecord;
use types::{TopicIdPartition, Uuid};

use super::changes::Changes;
use super::planning::QueuedMove;
use super::{BalancerSettings, CHANGES_MAX};
use crate::controller::{Controller, Link};
use crate::image::{NO_LEADER, Partition, Topic};

/// Ten moves of small partitions count as one, or a cluster of many nearly empty partitions would take hours.
const SMALL_BYTES: u64 = 8 << 20;
const LARGE_WEIGHT: usize = 10;
/// A move to a broker that has been down for this long is reverted, so that the replica can go elsewhere.
const DOWN_MS_MAX: i64 = 60_000;
/// One round looks at this many moves of the queue.
const LOOKAHEAD: usize = 5000;

/// The weight of the moves that each broker sends or receives.
#[derive(Default)]
struct Slots(BTreeMap<i32, usize>);

impl Slots {
    fn take(&mut self, brokers: impl IntoIterator<Item = i32>, partition_bytes: u64) {
        for broker in brokers {
            *self.0.entry(broker).or_default() +=
                if partition_bytes < SMALL_BYTES { 1 } else { LARGE_WEIGHT };
        }
    }

    fn is_free(&self, broker: i32, settings: BalancerSettings) -> bool {
        self.0.get(&broker).is_none_or(|weight| *weight < settings.moves_per_broker * LARGE_WEIGHT)
    }
}

enum Attempt {
    Started,
    Later,
    /// The cluster has changed since the plan was made. The next plan decides again.
    Outdated,
}

impl Controller {
    pub(super) fn find_partition(&self, id: TopicIdPartition) -> Option<(&Topic, &Partition)> {
        let topic = self.image().topics.by_id(id.topic_id)?;
        Some((topic, topic.partitions.get(&id.partition)?))
    }

    /// Whether the balancer may change leaders. An operator's request overrides `auto.leader.rebalance.enable`.
    pub(super) fn balances_leaders(&self) -> bool {
        self.config.file.bool("auto.leader.rebalance.enable")
            || self.balancer_state().has_balance_job(Trigger::Requested)
    }

    pub(super) fn end_moves(&self, now_ms: i64, changes: &mut Changes) {
        let mut progress = self.balancer_state().progress();
        for (id, own) in self.balancer_state().moves() {
            if changes.records.len() >= CHANGES_MAX {
                break;
            }
            let found =
                self.find_partition(id).filter(|(_, partition)| partition.target_replicas() == own.to);
            match found {
                Some((topic, partition)) if partition.is_reassigning() => {
                    if self.is_wanted(id, &own, partition, now_ms)
                        || !self.may_revert(topic, partition, now_ms)
                    {
                        continue;
                    }
                    let Ok(record) = self.cancel_reassignment(topic, id.partition, partition) else {
                        continue;
                    };
                    if let Some(handover) = self.hand_back(id, partition) {
                        changes.records.extend(handover);
                        continue;
                    }
                    changes.records.extend(record);
                    // A started move that no longer runs would count as done.
                    let copied_bytes = own.bytes.saturating_mul(partition.adding_replicas.len() as u64);
                    progress.started_moves = progress.started_moves.saturating_sub(1);
                    progress.started_bytes = progress.started_bytes.saturating_sub(copied_bytes);
                }
                Some((topic, partition)) if self.balances_leaders() => {
                    let election = self.elect_preferred(topic, id.partition, partition);
                    // The move is not over before its handover.
                    let is_announced = matches!(election.first(), Some(MetadataRecord::Config(_)));
                    changes.records.extend(election);
                    if is_announced || self.successor(id, partition).is_some() {
                        continue;
                    }
                }
                _ => {}
            }
            changes.delete(Key::Move(id));
        }
        if progress != self.balancer_state().progress() {
            changes.push(Change::progress(Some(progress)));
        }
        for (id, broker, directory) in self.balancer_state().directory_moves() {
            if !self.is_changing_directory(id, broker, directory) {
                changes.delete(Key::DirectoryMove(id, broker));
            }
        }
    }

    /// The records that make a new replica give up the leadership before its move is reverted. `None` if none leads.
    fn hand_back(&self, id: TopicIdPartition, partition: &Partition) -> Option<Vec<MetadataRecord>> {
        let leader = self.image().cluster.broker(partition.leader)?;
        if !partition.adding_replicas.contains(&leader.id) || !leader.supports_handovers() {
            return None;
        }
        let (topic, _) = self.find_partition(id)?;
        let mut old = partition
            .in_sync_replicas
            .iter()
            .copied()
            .filter(|replica| !partition.adding_replicas.contains(replica));
        let successor =
            old.find(|replica| self.is_fit_to_lead(*replica) && self.may_hand_over(id, partition, *replica));
        let change = successor
            .and_then(|successor| self.replace_leader(topic, id.partition, partition, Some(successor)));
        Some(change.map(|change| self.plan_leader_change(partition, change)).unwrap_or_default())
    }

    fn is_wanted(&self, id: TopicIdPartition, own: &OwnMove, partition: &Partition, now_ms: i64) -> bool {
        let state = self.balancer_state();
        let cluster = &self.image().cluster;
        let has_job = match own.reason {
            // A plan adds the replicas that it has brokers for, which may be fewer than the job asks for.
            Reason::ReplicationFactor => state.replication_factor(id.topic_id).is_some_and(|factor| {
                let grows = partition.adding_replicas.len() > partition.removing_replicas.len();
                own.to.len() == factor || (grows && own.to.len() < factor)
            }),
            // A new controller does not know for how long a broker has been gone, and must not undo its replacement.
            Reason::Drain => {
                partition.removing_replicas.iter().any(|id| self.is_leaving(*id) || !cluster.is_active(*id))
            }
            _ => state.has(Key::Balance),
        };
        has_job && !partition.adding_replicas.iter().any(|broker| self.is_lost(*broker, partition, now_ms))
    }

    /// Whether a new replica on this broker will not catch up, or is not to stay.
    fn is_lost(&self, broker: i32, partition: &Partition, now_ms: i64) -> bool {
        let is_down = self.presence_ms(broker, false, now_ms).is_some_and(|ms| ms >= DOWN_MS_MAX);
        let cannot_copy = self.is_out_of_space(broker) && !partition.in_sync_replicas.contains(&broker);
        is_down
            || cannot_copy
            || !self.image().cluster.has_online_replica(broker, partition)
            || self.is_leaving(broker)
    }

    /// Whether all disks of the broker are full. With only some, the next plan would choose the same broker.
    fn is_out_of_space(&self, broker: i32) -> bool {
        let full = self.health.full_directories(broker);
        let registered = self.image().cluster.broker(broker);
        !full.is_empty() && registered.is_some_and(|one| one.log_dirs.iter().all(|id| full.contains(id)))
    }

    /// Why one of the running moves can neither end nor be reverted. No new plan is made until it has ended.
    pub(super) fn stalled_move(&self) -> Option<String> {
        self.balancer_state().moves().find_map(|(id, own)| {
            let (topic, partition) = self.find_partition(id).filter(|(_, one)| one.is_reassigning())?;
            let name = || format!("{}-{}", topic.name, id.partition);
            if partition.leader == NO_LEADER {
                return Some(format!("{} has no leader to copy from", name()));
            }
            let lacks_space = |broker: &&i32| {
                let full = self.health.full_directories(**broker);
                partition.directory(**broker).is_some_and(|directory| full.contains(&directory))
                    && !partition.in_sync_replicas.contains(broker)
            };
            if let Some(broker) = partition.adding_replicas.iter().find(lacks_space) {
                return Some(format!("the move of {} needs space on a full disk of broker {broker}", name()));
            }
            let is_awaited = |broker: &&i32| {
                partition.adding_replicas.contains(broker)
                    || partition.adding_replicas.len() < partition.removing_replicas.len()
            };
            let is_offline = |broker: &&i32| {
                !self.image().cluster.is_active(**broker) || !self.image().cluster.has_online_replica(**broker, partition)
            };
            let broker = own.to.iter().filter(is_awaited).find(is_offline)?;
            Some(format!(
                "the move of {} needs its replica on broker {broker}, which is offline. Start that broker, or reassign \
                 the partition",
                name()
            ))
        })
    }

    /// Reverting drops the new replicas. One that has caught up must stay while the old ones are not all in sync.
    fn may_revert(&self, topic: &Topic, partition: &Partition, now_ms: i64) -> bool {
        if partition.leader == NO_LEADER {
            return false;
        }
        let is_new = |id: &&i32| partition.adding_replicas.contains(id);
        let old_in_sync = partition.in_sync_replicas.iter().filter(|id| !is_new(id)).count();
        let old = partition.replicas.len() - partition.adding_replicas.len();
        let mut complete = partition.in_sync_replicas.iter().chain(&partition.eligible_leader_replicas);
        if complete.any(|id| is_new(&id)) {
            // After an outage, the metadata still shows a broker as in sync that may have lost its disk.
            let is_heard = |id: &i32| is_new(&id) || !self.unheard.brokers.contains(id);
            return old_in_sync == old && partition.replicas.iter().all(is_heard);
        }
        // A partition that is below its minimum needs every replica that can still catch up.
        old_in_sync >= self.min_in_sync_replicas(&topic.name, partition).clamp(1, old.max(1))
            || partition.adding_replicas.iter().any(|broker| self.is_lost(*broker, partition, now_ms))
            || partition.adding_replicas.is_empty()
    }

    fn is_changing_directory(&self, id: TopicIdPartition, broker: i32, directory: Uuid) -> bool {
        let current = self.find_partition(id).and_then(|(_, partition)| partition.directory(broker));
        let broker = self.image().cluster.broker(broker).filter(|broker| broker.is_active());
        let broker = broker.filter(|broker| broker.log_dirs.contains(&directory));
        let is_cordoned = |cordoned: &Vec<Uuid>| cordoned.contains(&directory);
        self.balancer_state().has(Key::Balance)
            && current.is_some_and(|current| current != directory)
            && broker.is_some_and(|broker| !broker.cordoned_log_dirs.as_ref().is_some_and(is_cordoned))
    }

    /// Starts the moves of the queue for which there is room, and counts them in `progress`.
    pub(super) fn start_moves(
        &self,
        queue: &mut VecDeque<QueuedMove>,
        allows_optional: bool,
        progress: &mut Progress,
        changes: &mut Changes,
    ) {
        let settings = self.balancer_settings();
        let mut slots = self.used_slots();
        let mut later = Vec::new();
        while later.len() < LOOKAHEAD
            && changes.records.len() < CHANGES_MAX
            && let Some(one) = queue.pop_front()
        {
            // A disk keeps filling while the cluster is unwell.
            let can_wait = one.reason.is_optional() && one.reason != Reason::DiskCapacity;
            let must_wait = !allows_optional && can_wait && one.copies();
            match if must_wait { Attempt::Later } else { self.try_move(&one, settings, &mut slots, changes) }
            {
                Attempt::Later => {
                    later.push(one);
                    continue;
                }
                Attempt::Started => {
                    progress.started_moves += 1;
                    progress.started_bytes = progress.started_bytes.saturating_add(one.copied_bytes);
                }
                Attempt::Outdated => {}
            }
            progress.queued_moves = progress.queued_moves.saturating_sub(1);
            progress.queued_bytes = progress.queued_bytes.saturating_sub(one.copied_bytes);
        }
        for one in later.into_iter().rev() {
            queue.push_front(one);
        }
    }

    fn used_slots(&self) -> Slots {
        let mut slots = Slots::default();
        for (id, own) in self.balancer_state().moves() {
            if let Some((_, partition)) = self.find_partition(id) {
                slots.take(partition.adding_replicas.iter().copied().chain([partition.leader]), own.bytes);
            }
        }
        for (_, broker, _) in self.balancer_state().directory_moves() {
            slots.take([broker], SMALL_BYTES);
        }
        slots
    }

    fn try_move(
        &self,
        one: &QueuedMove,
        settings: BalancerSettings,
        slots: &mut Slots,
        changes: &mut Changes,
    ) -> Attempt {
        if !one.added().chain(one.directory.map(|(broker, _)| broker)).all(|id| slots.is_free(id, settings)) {
            return Attempt::Later;
        }
        let found = self.find_partition(one.id).filter(|(_, partition)| self.is_as_planned(one, partition));
        let Some((topic, partition)) = found else { return Attempt::Outdated };
        if let Some((broker, directory)) = one.directory {
            changes.push(Change::directory_move(one.id, broker, directory));
            slots.take([broker], SMALL_BYTES);
            return Attempt::Started;
        }
        if one.copies() && !slots.is_free(partition.leader, settings) {
            return Attempt::Later;
        }
        match one.added().map(|id| self.link_to(id, partition)).max() {
            Some(Link::Down(_)) => return Attempt::Outdated,
            Some(Link::Unconfirmed) => return Attempt::Later,
            Some(Link::Up) | None => {}
        }
        let Ok(record) = self.reassign(topic, one.id.partition, partition, &one.to, true) else {
            return Attempt::Outdated;
        };
        changes.records.extend::<Option<MetadataRecord>>(record);
        // A move that copies nothing is complete at once. Its mark makes the next round elect the new first replica.
        let own = OwnMove { reason: one.reason, bytes: one.partition_bytes, to: one.to.clone() };
        changes.push(Change::own_move(one.id, &own));
        if one.copies() {
            slots.take(one.added().chain([partition.leader]), one.partition_bytes);
        }
        Attempt::Started
    }

    fn is_as_planned(&self, one: &QueuedMove, partition: &Partition) -> bool {
        // Also a required move may contain optional changes, or replace a broker that is gone.
        let is_newly_pinned = !one.was_pinned && self.balancer_state().has(Key::Pinned(one.id.topic_id));
        let is_untouched = partition.replicas == one.from && !partition.is_reassigning();
        is_untouched
            && partition.leader != NO_LEADER
            && !is_newly_pinned
            && one.added().all(|id| self.image().cluster.is_active(id) && !self.is_out_of_space(id))
    }
}

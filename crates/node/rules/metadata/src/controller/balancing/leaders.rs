//! Takes leaderships from a broker in maintenance, and returns them soon to one that is back. Kafka's periodic election
//! would leave a restarted broker idle for up to five minutes.

use std::collections::{BTreeMap, BTreeSet};

use protocol::records::metadata::MetadataRecord;
use types::TopicIdPartition;

use super::CHANGES_MAX;
use super::changes::Changes;
use crate::controller::{Controller, Election};
use crate::image::{Partition, Topic};

/// A restarted broker leads again after this time. By then clients have its new address, and a broker that crashes in a
/// loop does not get that far.
const SETTLE_MS: i64 = 30_000;
const CHECK_INTERVAL_MS: i64 = 1000;
const RETURN_INTERVAL_MS: i64 = 5000;

#[derive(Clone, Debug, Default)]
pub(super) struct Leaders {
    /// The brokers that may not lead all their partitions. If maintenance was the cause, with the broker epoch at its start.
    displaced: BTreeMap<i32, Option<i64>>,
    next_hand_over_ms: i64,
    next_return_ms: i64,
}

impl Controller {
    pub(super) fn move_leaders(&mut self, now_ms: i64, changes: &mut Changes) {
        self.note_displaced(now_ms);
        let leaders = &mut self.balancing.leaders;
        if !self.balancing.maintenance.is_empty() && now_ms >= leaders.next_hand_over_ms {
            leaders.next_hand_over_ms = now_ms + CHECK_INTERVAL_MS;
            changes.records = self.hand_over_for_maintenance(now_ms);
        }
        if changes.records.is_empty() && now_ms >= self.balancing.leaders.next_return_ms {
            changes.records = self.return_leaders(now_ms);
        }
        if changes.records.len() >= CHANGES_MAX {
            self.balancing.leaders.next_hand_over_ms = now_ms;
            self.balancing.leaders.next_return_ms = now_ms;
            self.balancing.has_news = true;
        }
    }

    fn note_displaced(&mut self, now_ms: i64) {
        let file = &self.config.file;
        if !file.bool("auto.leader.rebalance.enable") {
            return;
        }
        // An operator who has chosen an interval gets elections only then.
        let has_interval = file.is_given("leader.imbalance.check.interval.seconds");
        let balancing = &mut self.balancing;
        balancing.leaders.displaced.retain(|id, _| balancing.presence.contains_key(id));
        for (id, presence) in &balancing.presence {
            let has_changed = presence.since_ms == now_ms || self.health.held_back.contains(id);
            if balancing.maintenance.contains(id) {
                balancing.leaders.displaced.entry(*id).or_default().get_or_insert(presence.epoch);
            } else if has_changed && !has_interval {
                balancing.leaders.displaced.entry(*id).or_default();
            }
        }
    }

    /// Whether an automatic election may make this broker a leader.
    pub(in crate::controller) fn is_fit_to_lead(&self, id: i32) -> bool {
        !self.health.held_back.contains(&id) && !self.balancing.maintenance.contains(&id)
    }

    /// Elects the preferred leader of a partition, if it is in sync, fit and reachable.
    pub(in crate::controller) fn elect_preferred(
        &self,
        topic: &Topic,
        index: i32,
        partition: &Partition,
    ) -> Vec<MetadataRecord> {
        let id = TopicIdPartition { topic_id: topic.id, partition: index };
        let is_ready = |preferred: &i32| {
            self.is_fit_to_lead(*preferred) && self.may_hand_over(id, partition, *preferred)
        };
        if partition.has_preferred_leader() || !partition.replicas.first().is_some_and(is_ready) {
            return Vec::new();
        }
        self.elect(topic, index, partition, Election::Preferred).unwrap_or_default()
    }

    /// Gives each leadership to the replica whose broker has the fewest.
    fn hand_over_for_maintenance(&self, now_ms: i64) -> Vec<MetadataRecord> {
        let mut counts: BTreeMap<i32, usize> = BTreeMap::new();
        let mut led = Vec::new();
        for (topic, index, partition) in self.image().topics.partitions() {
            // In a rolling restart, the previous broker is about to get its own leaderships back.
            let is_fit = |id: &i32| self.is_fit_to_lead(*id) && self.image().cluster.is_active(*id);
            let preferred = partition.replicas.first().copied().filter(is_fit);
            *counts.entry(preferred.unwrap_or(partition.leader)).or_default() += 1;
            if !self.balancing.maintenance.contains(&partition.leader) {
                continue;
            }
            let mut successors = partition.in_sync_replicas.clone();
            successors.retain(|other| self.can_take_over(partition.leader, *other, partition, now_ms));
            let id = TopicIdPartition { topic_id: topic.id, partition: index };
            successors.retain(|other| self.may_hand_over(id, partition, *other));
            if !successors.is_empty() {
                led.push((topic, index, partition, preferred, successors));
            }
        }
        // The partitions with a choice come last, so that they make up for the others.
        led.sort_by_key(|(.., successors)| successors.len());
        let mut records = Vec::new();
        for (topic, index, partition, preferred, successors) in led.into_iter().take(CHANGES_MAX) {
            let is_settled = |id: i32| self.presence_ms(id, true, now_ms) >= Some(SETTLE_MS);
            let cost = |id: &i32| {
                (!self.is_fit_to_lead(*id), !is_settled(*id), Some(*id) != preferred, counts.get(id).copied())
            };
            let Some(successor) = successors.into_iter().min_by_key(cost) else { continue };
            if Some(successor) != preferred {
                *counts.entry(successor).or_default() += 1;
            }
            if let Some(change) = self.replace_leader(topic, index, partition, Some(successor)) {
                records.extend(self.plan_leader_change(partition, change));
            }
        }
        records
    }

    fn return_leaders(&mut self, now_ms: i64) -> Vec<MetadataRecord> {
        let is_ready = |(id, maintenance_epoch): &(&i32, &Option<i64>)| {
            let has_kept_running =
                self.image().cluster.broker(**id).map(|broker| broker.epoch) == **maintenance_epoch;
            let active_ms = self.presence_ms(**id, true, now_ms);
            self.is_fit_to_lead(**id) && active_ms.is_some_and(|ms| has_kept_running || ms >= SETTLE_MS)
        };
        let ready: BTreeSet<i32> =
            self.balancing.leaders.displaced.iter().filter(is_ready).map(|one| *one.0).collect();
        let mut records = Vec::new();
        if ready.is_empty() {
            return records;
        }
        let mut done = ready.clone();
        for (topic, index, partition) in self.image().topics.partitions() {
            let Some(preferred) = partition.replicas.first() else { continue };
            if partition.leader != *preferred && ready.contains(preferred) {
                done.remove(preferred);
                if records.len() < CHANGES_MAX && partition.in_sync_replicas.contains(preferred) {
                    records.extend(self.elect_preferred(topic, index, partition));
                }
            }
        }
        let leaders = &mut self.balancing.leaders;
        leaders.displaced.retain(|id, _| !done.contains(id));
        leaders.next_return_ms = now_ms + RETURN_INTERVAL_MS;
        records
    }
}

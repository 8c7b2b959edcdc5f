//! Computes every member's target assignment after the group epoch has increased.

use std::collections::BTreeMap;

use protocol::Str;
use protocol::records::group::ConsumerGroupTargetAssignmentMetadataValue;

use super::assignor::{Assignor, Input, Subscriber, Topic};
use super::state::*;
use crate::group::journal::Edit;
use crate::group::turn::GroupTurn;

impl ConsumerGroup {
    /// Runs the assignor, but at most once in `consumer.assignment.interval.ms` (KIP-1263). Members that join together
    /// then share one run. The first member of a group does not wait.
    pub(super) fn assign_if_due(&mut self, edit: &mut Edit, turn: &GroupTurn) {
        if self.metadata.epoch <= self.target_epoch() {
            return;
        }
        let interval_ms = i64::from(turn.config.consumer.of(&self.id).assignment_interval_ms);
        let age_ms = turn.now.wall_ms.saturating_sub(self.target_metadata.assignment_timestamp);
        if (0..interval_ms).contains(&age_ms) && !self.targets.is_empty() {
            return;
        }
        let targets = self.assignor(turn).assign(self.assignor_input(turn));
        let changed = targets.into_iter().filter(|(id, target)| self.targets.get(*id) != Some(target));
        let updates: Vec<Update> =
            changed.map(|(id, target)| Update::Target(id.clone(), Some(target))).collect();
        updates.into_iter().for_each(|update| self.change(update, edit));
        let metadata = ConsumerGroupTargetAssignmentMetadataValue {
            assignment_epoch: self.metadata.epoch,
            assignment_timestamp: turn.now.wall_ms,
        };
        self.change(Update::TargetEpoch(metadata), edit);
    }

    /// The assignor requested by the most members. On a tie, the one listed first in `group.consumer.assignors` wins.
    pub(super) fn assignor(&self, turn: &GroupTurn) -> Assignor {
        let votes = |assignor: &Assignor| {
            self.members
                .values()
                .filter(|member| member.server_assignor.as_deref() == Some(assignor.name()))
                .count()
        };
        turn.config.assignors.iter().copied().rev().max_by_key(votes).unwrap_or(Assignor::Uniform)
    }

    fn assignor_input(&self, turn: &GroupTurn) -> Input<'_> {
        let mut topics = Vec::new();
        let mut positions: BTreeMap<&Str, usize> = BTreeMap::new();
        for name in self.subscribed_topics.keys() {
            if let (Some(id), Some(partitions)) = (turn.topics.id(name), turn.topics.partition_count(name)) {
                positions.insert(name, topics.len());
                topics.push(Topic { id, partitions });
            }
        }
        let members = self.members.iter().map(|(id, member)| {
            let names = self.topics_of(member).into_iter().flatten();
            let mut topics: Vec<usize> = names.filter_map(|name| positions.get(name).copied()).collect();
            topics.sort_unstable();
            topics.dedup();
            Subscriber { id, instance_id: member.instance_id.as_ref(), topics, previous: self.target(id) }
        });
        Input { members: members.collect(), topics, is_homogeneous: self.is_homogeneous() }
    }

    /// Whether all members name the same topics, or all use the same regular expression and nothing else.
    fn is_homogeneous(&self) -> bool {
        let is_of_all = |count: &u32| *count as usize == self.members.len();
        match self.regexes.values().next() {
            None => self.subscribed_topics.values().all(is_of_all),
            Some(users) => {
                is_of_all(users)
                    && self.members.values().all(|member| member.subscribed_topic_names.is_empty())
            }
        }
    }
}

//! Finds the dead letters that an earlier leader has left unwritten. A leader does not know which groups read its
//! partition, so it reads the state of each group that has a topic for dead letters. That read also fences the earlier
//! leader. A state with letters gets a queue, which ends when they are written.

use std::collections::BTreeSet;

use coordinator::share::{Operation, key_of};
use protocol::ErrorCode;
use types::{Offset, TopicIdPartition};

use super::Shares;
use super::rpcs::{Ask, Purpose, Rpc};
use crate::cluster::{Cluster, InternalTopic, is_internal};
use crate::partitions::Partitions;
use crate::runtime::Turn;

/// No further partition is searched while this many reads are in flight.
const READS_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Search {
    partitions: BTreeSet<TopicIdPartition>,
    reads: usize,
}

impl Search {
    pub fn can_continue(&self) -> bool {
        !self.partitions.is_empty() && self.reads < READS_MAX
    }
}

impl Shares {
    /// Called when this shard begins to lead a partition, or has dropped a queue that may have had letters.
    pub fn search_dead_letters(&mut self, partition: TopicIdPartition) {
        if self.config.with_dead_letters().next().is_some() {
            self.search.partitions.insert(partition);
        }
    }

    /// Runs with the timers, so that a long search leaves time for requests.
    pub(super) fn continue_search(&mut self, turn: &Turn, cluster: &Cluster, partitions: &Partitions) {
        while self.search.can_continue()
            && let Some(id) = self.search.partitions.pop_first()
        {
            let led = self
                .shared_partition(cluster, partitions, &id)
                .ok()
                .filter(|led| led.log.log_end_offset() > Offset::ZERO && !is_internal(&led.topic));
            let Some(leader_epoch) = led.map(|led| led.replica.leader_epoch.0) else { continue };
            for group in self.config.with_dead_letters() {
                let coordinator = InternalTopic::ShareGroupState.partition_of(cluster, &key_of(group, &id));
                if coordinator.is_some() && self.queues.find(&id, group).is_none() {
                    let ask = Ask::State(Operation::Read { leader_epoch });
                    self.rpcs.push(Rpc::new(turn, group.clone(), id, ask, Purpose::Search));
                    self.search.reads += 1;
                }
            }
        }
    }

    pub(super) fn on_state_searched(
        &mut self,
        turn: &Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        rpc: &Rpc,
    ) {
        let (id, group) = (rpc.partition, &rpc.group);
        if rpc.outcome.error == ErrorCode::CoordinatorNotAvailable
            && self.queues.find(&id, group).is_none()
            && let Ok(leader_epoch) =
                self.shared_partition(cluster, partitions, &id).map(|led| led.replica.leader_epoch.0)
        {
            let ask = Ask::State(Operation::Read { leader_epoch });
            return self.rpcs.push(Rpc::new(turn, group.clone(), id, ask, Purpose::Search));
        }
        self.search.reads -= 1;
        // The queue reads the state again, because another queue may have changed it meanwhile.
        if share_partition::has_dead_letters(&rpc.outcome.batches) && self.queues.find(&id, group).is_none() {
            _ = self.create_queue(turn, cluster, partitions, group, &id, true);
        }
    }
}

//! The replicas that this shard copies for the balancer, from another broker or into another log directory. The
//! balancer's state in the metadata names them and their rate, so no topic has a config for it. The rate is the
//! broker's, and the shards that copy share it equally.

use std::collections::{BTreeMap, BTreeSet};

use actor::event::{DirectoryIndex, Level};
use replication::{CatchUp, Throttle};
use types::{Offset, TopicIdPartition, Uuid};

use super::LogDirectories;
use crate::cluster::shard_of;
use crate::partitions::Stage;
use crate::runtime::Turn;

/// Copies that are behind their rate run at most this many times as fast. New records share the fetch responses with
/// them, and would wait behind every megabyte of a burst.
const PEAK_RATE_FACTOR: u64 = 2;

#[derive(Default)]
struct Transfer {
    /// The target, if the replica stays on this broker.
    directory: Option<Uuid>,
    catch_up: CatchUp,
    paused_until_us: u64,
}

pub(crate) struct BalancerCopies {
    copies: BTreeMap<TopicIdPartition, Transfer>,
    throttle: Throttle,
    rate: u64,
    /// When the peak rate allows the next fetch or chunk.
    paced_until_us: u64,
}

impl BalancerCopies {
    pub fn new() -> BalancerCopies {
        // Two seconds make up for a fetch that the leader has held, and allow no long burst.
        let throttle = Throttle::new(2, 1);
        BalancerCopies { copies: BTreeMap::new(), throttle, rate: replication::UNLIMITED, paced_until_us: 0 }
    }

    /// Counts the offsets `copied` of a log that ends at `end`. Returns until when the copy has to pause.
    pub fn charge(
        &mut self,
        id: &TopicIdPartition,
        bytes: u64,
        copied: std::ops::Range<Offset>,
        end: Offset,
        now_us: u64,
    ) -> Option<u64> {
        let copy = self.copies.get_mut(id)?;
        let distance = |from: Offset, to: Offset| u64::try_from(to.0.saturating_sub(from.0)).unwrap_or(0);
        let bytes = copy.catch_up.chargeable_bytes(
            bytes,
            distance(copied.start, copied.end),
            distance(copied.end, end),
        );
        self.throttle.record(now_us, bytes);
        // A copy that only keeps up with new records never waits, and neither does one that is about to be in sync.
        if bytes == 0 || copied.end >= end {
            return None;
        }
        let duration_us = bytes.saturating_mul(1_000_000) / self.rate.max(1) / PEAK_RATE_FACTOR;
        self.paced_until_us = self.paced_until_us.saturating_add(duration_us).max(now_us);
        copy.paused_until_us = self.throttle.exceeded_until(now_us).unwrap_or(0).max(self.paced_until_us);
        self.paused_until(id, now_us)
    }

    pub fn paused_until(&self, id: &TopicIdPartition, now_us: u64) -> Option<u64> {
        self.copies.get(id).map(|copy| copy.paused_until_us).filter(|until_us| *until_us > now_us)
    }
}

impl LogDirectories<'_> {
    /// Follows the balancer's state in a new image.
    pub(super) fn update_balancer_copies(&mut self, turn: &mut Turn) {
        let mut wanted = self.wanted_copies();
        if wanted.is_empty() && self.logs.balancer.copies.is_empty() {
            return;
        }
        let shards: BTreeSet<_> = wanted.keys().map(|id| shard_of(id, self.cluster.node.shards)).collect();
        wanted.retain(|id, _| shard_of(id, self.cluster.node.shards) == self.cluster.shard);
        let rate = self.cluster.image.balancer_state().rate();
        let rate = rate.map_or(replication::UNLIMITED, |rate| rate.div_ceil(shards.len().max(1) as u64));
        let is_faster = rate > std::mem::replace(&mut self.logs.balancer.rate, rate);
        self.logs.balancer.throttle.set_rate(rate);
        if is_faster {
            self.logs.balancer.paced_until_us = 0;
        }
        for (id, mut copy) in std::mem::take(&mut self.logs.balancer.copies) {
            let continues = wanted.get(&id) == Some(&copy.directory);
            if (is_faster || !continues) && std::mem::take(&mut copy.paused_until_us) > turn.now.monotonic_us
            {
                self.resume_copy(turn, &id);
            }
            if continues {
                wanted.remove(&id);
                self.logs.balancer.copies.insert(id, copy);
            } else if let Some(directory) = copy.directory {
                self.cancel_directory_copy(turn, &id, directory);
            }
        }
        for (id, directory) in wanted {
            self.logs.balancer.copies.insert(id, Transfer { directory, ..Transfer::default() });
            self.start_directory_copy(turn, &id, directory);
        }
    }

    /// The copies of all shards of this broker.
    fn wanted_copies(&self) -> BTreeMap<TopicIdPartition, Option<Uuid>> {
        let image = &self.cluster.image;
        let node = self.cluster.node.node_id.0;
        let mut wanted = BTreeMap::new();
        for (id, _) in image.balancer_state().moves() {
            let Some(state) = image.topics.partition(id.topic_id, id.partition) else { continue };
            if state.adding_replicas.contains(&node) && !state.in_sync_replicas.contains(&node) {
                wanted.insert(id, None);
            }
        }
        for (id, _, directory) in image.balancer_state().directory_moves().filter(|one| one.1 == node) {
            wanted.insert(id, Some(directory));
        }
        wanted
    }

    fn resume_copy(&mut self, turn: &Turn, id: &TopicIdPartition) {
        self.logs.wake_move(turn, id);
        if let Some(slot) = self.partitions.slot(id) {
            self.request_resume(slot);
        }
    }

    fn directory_index(&self, id: Uuid) -> Option<DirectoryIndex> {
        let position = self.cluster.node.log_directories.iter().position(|directory| directory.id == id)?;
        u16::try_from(position).ok().map(DirectoryIndex)
    }

    /// Starts again the moves between directories that have failed. The controller waits for them.
    pub fn retry_directory_copies(&mut self, turn: &mut Turn) {
        let copies = self.logs.balancer.copies.iter().map(|(id, copy)| (*id, copy.directory));
        for (id, directory) in Vec::from_iter(copies) {
            self.start_directory_copy(turn, &id, directory);
        }
    }

    /// Leaves a move alone that an operator has started.
    fn start_directory_copy(&mut self, turn: &mut Turn, id: &TopicIdPartition, directory: Option<Uuid>) {
        let Some(to) = directory.and_then(|directory| self.directory_index(directory)) else { return };
        let Some(partition) = self.partitions.get(id).filter(|partition| partition.future.is_none()) else {
            return;
        };
        let name = partition.name();
        if let Err(error) = self.move_replica(turn, id, to) {
            let text = format!(
                "{name}: the balancer's move to another log directory cannot start: {}",
                error.message()
            );
            turn.log(Level::Warning, text);
        }
    }

    /// A copy that has caught up is completed. The controller may have recorded its directory already.
    fn cancel_directory_copy(&mut self, turn: &mut Turn, id: &TopicIdPartition, directory: Uuid) {
        let future = self.partitions.get(id).and_then(|partition| partition.future.as_ref());
        let to = self.directory_index(directory);
        if future.is_some_and(|future| future.stage == Stage::Copying && Some(future.directory) == to) {
            self.cancel_move(turn, id);
        }
    }

    /// Charges fetched bytes to the balancer's rate, if it copies the replica. Returns until when the copy must pause.
    pub fn charge_copy(
        &mut self,
        turn: &Turn,
        id: &TopicIdPartition,
        bytes: u64,
        copied: std::ops::Range<Offset>,
        end: Offset,
    ) -> Option<u64> {
        self.logs.balancer.charge(id, bytes, copied, end, turn.now.monotonic_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_that_share_a_response_continue_one_after_another() {
        let mut balancer = BalancerCopies { rate: 50_000_000, ..BalancerCopies::new() };
        balancer.throttle.set_rate(balancer.rate);
        let mut pauses = Vec::new();
        for partition in 0..3 {
            let id = TopicIdPartition { topic_id: Uuid::ZERO, partition };
            balancer.copies.insert(id, Transfer::default());
            pauses.push(balancer.charge(&id, 1_000_000, Offset(0)..Offset(10), Offset(1000), 1_000_000));
        }
        assert_eq!(pauses, [None, Some(1_010_000), Some(1_020_000)]);
    }
}

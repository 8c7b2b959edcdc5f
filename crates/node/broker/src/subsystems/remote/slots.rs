//! Limits how many partitions of the node upload, and how many delete, at the same time. A partition waits in its shard's
//! queue, and the shard requests one permit for each partition there.

use std::collections::{BTreeSet, VecDeque};

use actor::event::ShardId;
use actor::message::{Message, PermitKind, PermitMessage};
use types::TopicIdPartition;

use super::Remote;
use crate::cluster::Cluster;
use crate::runtime::{Permits, Turn};

#[derive(Debug, Default)]
pub(super) struct Slots {
    holders: BTreeSet<TopicIdPartition>,
    queue: VecDeque<TopicIdPartition>,
    queued: BTreeSet<TopicIdPartition>,
    /// The requests without a grant. A partition that leaves the queue leaves its request to the next one.
    requested: usize,
    /// The permits that have to go back to shard 0.
    unused: usize,
    permits: Permits,
}

impl Slots {
    /// Returns whether the partition has a permit. Otherwise it is queued, and becomes due when it gets one.
    pub fn acquire(&mut self, id: TopicIdPartition) -> bool {
        let holds = self.holders.contains(&id);
        if !holds && self.queued.insert(id) {
            self.queue.push_back(id);
        }
        holds
    }

    /// Gives up a permit or a place in the queue.
    pub fn release(&mut self, id: TopicIdPartition) {
        if self.queued.remove(&id) {
            self.queue.retain(|queued| *queued != id);
        }
        if self.holders.remove(&id) {
            self.unused += 1;
        }
    }

    /// Returns the partition that has the permit now. It must release the permit if it has nothing to do.
    fn on_grant(&mut self) -> Option<TopicIdPartition> {
        debug_assert!(self.requested > 0, "a permit is granted on request");
        self.requested -= 1;
        let Some(next) = self.queue.pop_front() else {
            self.unused += 1;
            return None;
        };
        self.queued.remove(&next);
        self.holders.insert(next);
        Some(next)
    }

    fn next_message(&mut self) -> Option<PermitMessage> {
        debug_assert!(self.queue.len() == self.queued.len(), "a partition is queued once");
        if self.unused > 0 {
            self.unused -= 1;
            Some(PermitMessage::Release)
        } else if self.requested < self.queue.len() {
            self.requested += 1;
            Some(PermitMessage::Request)
        } else {
            None
        }
    }
}

impl Remote {
    fn slots(&mut self, kind: PermitKind) -> &mut Slots {
        match kind {
            PermitKind::Upload => &mut self.copy_slots,
            PermitKind::RemoteDeletion => &mut self.expire_slots,
            PermitKind::Cleaning => unreachable!("the cleaner has its own permits"),
        }
    }

    /// Called at the end of a turn. Requests the permits that partitions wait for, and returns those that are free.
    pub fn exchange_permits(&mut self, turn: &mut Turn, cluster: &Cluster) {
        for kind in [PermitKind::Upload, PermitKind::RemoteDeletion] {
            while let Some(message) = self.slots(kind).next_message() {
                self.send_permit_message(turn, cluster, ShardId(0), kind, message);
            }
        }
    }

    fn send_permit_message(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        to: ShardId,
        kind: PermitKind,
        message: PermitMessage,
    ) {
        if to == cluster.shard {
            self.on_permit_message(turn, cluster, to, kind, message);
        } else {
            turn.send(to, Message::Permit(kind, message));
        }
    }

    pub fn on_permit_message(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        from: ShardId,
        kind: PermitKind,
        message: PermitMessage,
    ) {
        match message {
            PermitMessage::Request => self.slots(kind).permits.on_request(from),
            PermitMessage::Release => self.slots(kind).permits.on_release(),
            PermitMessage::Grant => {
                let holder = self.slots(kind).on_grant();
                self.due.extend(holder);
                return;
            }
        }
        self.grant_permits(turn, cluster, kind);
    }

    pub(super) fn grant_permits(&mut self, turn: &mut Turn, cluster: &Cluster, kind: PermitKind) {
        let max = cluster.number(match kind {
            PermitKind::Upload => "remote.log.manager.copier.thread.pool.size",
            _ => "remote.log.manager.expiration.thread.pool.size",
        });
        while let Some(shard) = self.slots(kind).permits.grant(max as usize) {
            self.send_permit_message(turn, cluster, shard, kind, PermitMessage::Grant);
        }
    }
}

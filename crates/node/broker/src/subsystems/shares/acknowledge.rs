//! Acknowledgements on the shard of their partitions. They take effect at once, and their reply waits until the share
//! coordinator has stored them.

use std::collections::BTreeMap;

use actor::message::{Message, PartReply, WorkId};
use actor::share_part::{ShareAcknowledgePart, ShareSessionKey};
use protocol::ErrorCode;
use share_partition::{Acknowledgement, Refusal};
use types::TopicIdPartition;

use super::Shares;
use super::queues::QueueId;
use crate::cluster::Cluster;
use crate::partitions::Partitions;
use crate::runtime::{Origin, Turn};

pub(super) type WaitingParts = BTreeMap<WorkId, WaitingPart>;

pub(super) struct WaitingPart {
    origin: Origin,
    results: Vec<(TopicIdPartition, Result<(), Refusal>)>,
    partition_count: usize,
}

impl Shares {
    pub fn run_acknowledge_part(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        origin: Origin,
        part: ShareAcknowledgePart,
    ) {
        let (id, partition_count) = (turn.new_work(), part.partitions.len());
        self.acknowledgements.insert(id, WaitingPart { origin, results: Vec::new(), partition_count });
        for (partition, all) in &part.partitions {
            if let Err(refusal) =
                self.acknowledge_records(turn, cluster, partitions, id, &part.session, (partition, all))
            {
                self.settle_acknowledgements(turn, id, *partition, Err(refusal));
            }
        }
    }

    fn acknowledge_records(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        part: WorkId,
        session: &ShareSessionKey,
        (partition, all): (&TopicIdPartition, &[Acknowledgement]),
    ) -> Result<(), Refusal> {
        self.shared_partition(cluster, partitions, partition).map_err(|error| (error, error.message()))?;
        let nothing = (ErrorCode::InvalidRecordState, "No record of this partition is acquired.");
        let queues = &mut self.queues;
        let queue = queues.find(partition, &session.group).and_then(|id| queues.change(id)).ok_or(nothing)?;
        let records = queue.records.as_mut().ok_or(nothing)?;
        records.acknowledge(&session.member, all, turn.now.monotonic_us)?;
        queue.acknowledgements.push_back((records.version(), part));
        for Acknowledgement { offsets, kind } in all {
            let count = &mut turn.metrics.shares.acknowledgements[*kind as usize];
            *count = count.wrapping_add(offsets.end.abs_diff(offsets.start));
        }
        Ok(())
    }

    pub(super) fn answer_stored_acknowledgements(&mut self, turn: &mut Turn, id: QueueId) {
        while let Some(queue) = self.queues.get(id)
            && let Some(records) = &queue.records
            && let Some((_, part)) =
                queue.acknowledgements.pop_front_if(|(version, _)| records.is_stored(*version))
        {
            let partition = queue.id;
            self.settle_acknowledgements(turn, part, partition, Ok(()));
        }
    }

    /// Called when a write has failed. The acknowledgements stay in effect, and the next write has them again.
    pub(super) fn fail_acknowledgements(&mut self, turn: &mut Turn, id: QueueId) {
        let Some(queue) = self.queues.get(id) else { return };
        let refusal =
            (ErrorCode::CoordinatorNotAvailable, "The acknowledgements could not be stored in time.");
        let partition = queue.id;
        for (_, part) in std::mem::take(&mut queue.acknowledgements) {
            self.settle_acknowledgements(turn, part, partition, Err(refusal));
        }
    }

    /// Sets the result of one partition of a part, and replies if it is the last one.
    pub(super) fn settle_acknowledgements(
        &mut self,
        turn: &mut Turn,
        id: WorkId,
        partition: TopicIdPartition,
        result: Result<(), Refusal>,
    ) {
        let Some(part) = self.acknowledgements.get_mut(&id) else {
            debug_assert!(false, "a partition gets one result");
            return;
        };
        part.results.push((partition, result));
        if part.results.len() == part.partition_count
            && let Some(part) = self.acknowledgements.remove(&id)
        {
            match part.origin {
                Origin::Gather(id) => self.on_acknowledge_reply(id, part.results),
                Origin::There(to, id) => {
                    turn.send(to, Message::PartReply { id, reply: PartReply::ShareAcknowledge(part.results) })
                }
            }
        }
    }
}

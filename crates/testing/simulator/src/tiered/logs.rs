//! Finds a replica's records in the bucket. It does not use the broker's rules of lineage: a remote batch belongs to
//! the log if it has the leader epoch that the replica knows for its offset.

use std::ops::Range;

use broker::shard::inspection::ReplicaStatus;
use records::Batches;
use storage::Log;
use tiering::SegmentState;
use types::{Offset, TopicIdPartition};

use crate::model::Stage;
use crate::world::{MachineIndex, World};

/// Which remote segments count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Uploads {
    Readable,
    /// Also those that were deleted since.
    EverFinished,
    /// Also their batches before the replica's first known epoch. A log that has lost its epoch file gets the older
    /// epochs back only after its node is ready, and the uploads of a single node are all of one lineage.
    OfSingleNode,
    /// Also their batches before a gap, which a mirror leaves where its source has deleted records.
    OfCopy,
}

#[derive(Default)]
pub struct RemoteRecords {
    /// The batches after the last missing offset.
    pub bytes: Vec<u8>,
    /// The first offset that no segment has.
    pub missing: Option<i64>,
}

impl RemoteRecords {
    fn restart_after_gap(&mut self, offset: i64) {
        self.missing.get_or_insert(offset);
        self.bytes.clear();
    }
}

impl World {
    pub fn remote_records(
        &self,
        id: &TopicIdPartition,
        log: &Log,
        offsets: Range<i64>,
        uploads: Uploads,
    ) -> RemoteRecords {
        let all = self.model.tiered.segments.of(id).iter().filter(|known| match uploads {
            Uploads::Readable => known.segment.state == SegmentState::CopyFinished,
            Uploads::EverFinished | Uploads::OfSingleNode | Uploads::OfCopy => known.was_finished,
        });
        let mut segments: Vec<_> = all.map(|known| &known.segment).collect();
        segments.sort_by_key(|segment| segment.start_offset);
        let mut found = RemoteRecords::default();
        let mut next = offsets.start;
        let may_have_gap = self.model.may_have_gap.contains(id)
            || uploads == Uploads::OfCopy
            || self.mirror.as_ref().is_some_and(|observer| observer.has_copied_gap(id));
        for segment in segments {
            let Some(bytes) = self.bucket.history.get(&segment.id) else { continue };
            if segment.end_offset.0 < next {
                continue;
            }
            for batch in Batches::new(bytes).flatten() {
                let last = batch.last_offset();
                let is_of_log = match log.epochs().epoch_of(last) {
                    Some(epoch) => epoch == batch.leader_epoch(),
                    None => uploads == Uploads::OfSingleNode,
                };
                if !(next..offsets.end).contains(&last.0) || !is_of_log {
                    continue;
                }
                if batch.base_offset().0 > next && !may_have_gap {
                    found.restart_after_gap(next);
                }
                found.bytes.extend_from_slice(batch.bytes());
                next = last.0 + 1;
            }
        }
        if next < offsets.end && !may_have_gap {
            found.restart_after_gap(next);
        }
        found
    }

    /// The batches between a replica's log start offset and its first local segment, with the first one's base offset.
    pub fn remote_prefix(&self, machine: MachineIndex, id: &TopicIdPartition) -> Option<(i64, Vec<u8>)> {
        self.model.tiered.topics.get(&id.topic_id)?;
        let log = self.replica_log(machine, id)?;
        let offsets = log.start_offset().0..log.first_segment_base().0;
        let uploads = if self.is_cluster() { Uploads::EverFinished } else { Uploads::OfSingleNode };
        let bytes = self.remote_records(id, log, offsets, uploads).bytes;
        let first = Batches::new(&bytes).next()?.ok()?.base_offset().0;
        Some((first, bytes))
    }

    /// The base offset and the bytes of each local segment.
    pub(super) fn local_segments(&self, machine: MachineIndex, log: &Log) -> Vec<(i64, Vec<u8>)> {
        let files = self.files(machine);
        let read = |name: String| {
            let base = name.strip_suffix(".log")?.parse().ok()?;
            Some((base, files.peek(&log.directory().join(&name))?))
        };
        files.names(log.directory()).into_iter().filter_map(read).collect()
    }

    /// The size of the records from `offset` on, wherever they are.
    pub(super) fn bytes_from(
        &self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        log: &Log,
        offset: i64,
    ) -> i64 {
        let remote = self.remote_records(id, log, offset..log.first_segment_base().0, Uploads::EverFinished);
        let local = self.local_segments(machine, log);
        let batches = local.iter().flat_map(|(_, bytes)| Batches::new(bytes).flatten());
        let earlier = batches.take_while(|batch| batch.next_offset() <= Offset(offset));
        let earlier_bytes: usize = earlier.map(|batch| batch.bytes().len()).sum();
        remote.bytes.len() as i64 + log.size() as i64 - earlier_bytes as i64
    }

    pub(super) fn statuses_of(&self, machine: MachineIndex) -> impl Iterator<Item = ReplicaStatus<'_>> {
        let shards = self.machines[machine].node.iter().flat_map(|node| &node.shards);
        shards.flat_map(|shard| shard.replica_statuses())
    }

    /// The open logs of a partition on all machines.
    pub(super) fn logs_of(&self, id: TopicIdPartition) -> impl Iterator<Item = (MachineIndex, &Log)> {
        (0..self.machines.len()).filter_map(move |machine| Some((machine, self.replica_log(machine, &id)?)))
    }

    /// The machine that leads the partition in the newest image, if it knows that.
    pub fn acting_leader(&self, id: TopicIdPartition) -> Option<(MachineIndex, ReplicaStatus<'_>)> {
        let machine = if self.is_cluster() { self.model.partitions.get(&id)?.leader? } else { 0 };
        let status = self.statuses_of(machine).find(|status| status.id == id && status.is_leader)?;
        Some((machine, status))
    }

    /// Whether the topic is tiered, and neither damaged nor being deleted.
    pub(super) fn is_tiered_and_intact(&self, id: &TopicIdPartition) -> bool {
        self.model.tiered.topics.get(&id.topic_id).is_some_and(|topic| topic.exists)
            && self.model.topic(id.topic_id).is_none_or(|topic| topic.stage == Stage::Live)
    }
}

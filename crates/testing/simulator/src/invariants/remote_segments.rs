//! Invariant: the bucket follows the committed records of `__remote_log_metadata`, and those are never lost.
//!
//! - An object is written only after COPY_SEGMENT_STARTED, and deleted only after DELETE_SEGMENT_STARTED.
//! - At COPY_SEGMENT_FINISHED all objects exist, and have the records that the metadata describes.
//! - At DELETE_SEGMENT_FINISHED none exists, except one whose write has landed after its deletion.

use std::collections::{BTreeMap, BTreeSet};

use records::Batches;
use tiering::layout::ParsedKey;
use tiering::{Change, MetadataRecord, RemoteSegment, SegmentState};
use types::{LeaderEpoch, Offset, TopicIdPartition, Uuid};

pub struct Known {
    pub segment: RemoteSegment,
    pub was_finished: bool,
}

/// All segments that were ever committed, also the deleted ones.
#[derive(Default)]
pub struct RemoteSegments {
    partitions: BTreeMap<TopicIdPartition, Vec<Known>>,
    pub deleted_partitions: BTreeSet<TopicIdPartition>,
    /// The leader epoch of each batch that was replayed, by partition of the metadata topic and base offset.
    batches: BTreeMap<(i32, Offset), LeaderEpoch>,
    /// For each partition of the metadata topic and leader epoch, the high watermark up to which it was replayed.
    pub replayed: BTreeMap<(i32, LeaderEpoch), Offset>,
}

impl RemoteSegments {
    pub fn of(&self, id: &TopicIdPartition) -> &[Known] {
        self.partitions.get(id).map_or(&[], Vec::as_slice)
    }

    pub fn all(&self) -> impl Iterator<Item = (&TopicIdPartition, &RemoteSegment)> {
        self.partitions.iter().flat_map(|(id, all)| all.iter().map(move |known| (id, &known.segment)))
    }

    pub fn state(&self, key: &ParsedKey) -> Option<SegmentState> {
        self.find(&key.partition, key.segment_id).map(|segment| segment.state)
    }

    fn find(&self, id: &TopicIdPartition, segment_id: Uuid) -> Option<&RemoteSegment> {
        self.of(id).iter().map(|known| &known.segment).find(|segment| segment.id == segment_id)
    }

    /// The records in these bytes of the metadata topic that are committed and were not seen before.
    pub fn new_records(
        &mut self,
        partition: i32,
        bytes: &[u8],
        offsets: std::ops::Range<Offset>,
    ) -> Result<Vec<MetadataRecord>, String> {
        let mut records = Vec::new();
        for batch in Batches::new(bytes).flatten().filter(|batch| offsets.contains(&batch.base_offset())) {
            let base = batch.base_offset();
            match self.batches.insert((partition, base), batch.leader_epoch()) {
                Some(epoch) if epoch == batch.leader_epoch() => continue,
                Some(_) => return Err(format!("the committed record at {base} was replaced")),
                None => {}
            }
            let data = batch.data(1 << 20).map_err(|error| error.to_string())?;
            for record in batch.records(&data).flatten() {
                let value = record.value.unwrap_or_default();
                records.push(MetadataRecord::decode(value).map_err(|error| error.to_string())?);
            }
        }
        Ok(records)
    }

    /// Returns the segment if the record has changed its state. Repeated and late records change nothing.
    pub fn replay(&mut self, record: MetadataRecord) -> Option<RemoteSegment> {
        let all = self.partitions.entry(record.partition).or_default();
        match record.change {
            Change::Add(segment) if all.iter().all(|known| known.segment.id != segment.id) => {
                all.push(Known { segment: segment.clone(), was_finished: false });
                Some(segment)
            }
            Change::Update { id, state, .. } => {
                let known = all.iter_mut().find(|known| known.segment.id == id)?;
                let before = known.segment.state;
                let skips_start =
                    state == SegmentState::DeleteFinished && before != SegmentState::DeleteStarted;
                if state <= before || skips_start {
                    return None;
                }
                known.segment.state = state;
                known.was_finished |= state == SegmentState::CopyFinished;
                Some(known.segment.clone())
            }
            Change::PartitionDeletion { .. } => {
                self.deleted_partitions.insert(record.partition);
                None
            }
            Change::Add(_) => None,
        }
    }
}

/// Checks the records of a finished upload against its metadata.
pub fn check_contents(segment: &RemoteSegment, bytes: &[u8]) -> Result<(), String> {
    if bytes.len() != segment.size as usize {
        return Err(format!("its object has {} bytes", bytes.len()));
    }
    for batch in Batches::new(bytes) {
        let batch = batch.map_err(|error| error.to_string())?;
        let last = batch.last_offset();
        let epoch = segment.epochs.iter().rev().find(|(_, start)| *start <= last).map(|(epoch, _)| *epoch);
        let is_described = (segment.start_offset..=segment.end_offset).contains(&last)
            && batch.max_timestamp() <= segment.max_timestamp_ms
            // The epochs of the records before the log start offset are forgotten.
            && epoch.is_none_or(|epoch| epoch == batch.leader_epoch());
        if !is_described || batch.verify_crc().is_err() {
            return Err(format!("its object has {:?}", batch.header()));
        }
    }
    Ok(())
}

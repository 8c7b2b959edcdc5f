//! Leaves the damaged extents out of a restore. The records around them keep their offsets.
//!
//! A lost extent may have had the marker that aborted a transaction, and the producer's next commit would then revive
//! its records. So a *filler* takes the offsets of the extent, and aborts all transactions that are open before it.

use std::collections::BTreeMap;
use std::pin::pin;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use records::control::{ControlRecord, EndTransactionMarker};
use records::{Batch, BatchBuilder, BatchOptions, Batches};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::plan::id_of;
use super::{Plan, PlannedPartition};
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::manifest::Extent;
use crate::repository::Repository;
use crate::verify::{PARALLEL_PARTITIONS, read};

type OpenTransactions = BTreeMap<ProducerId, ProducerEpoch>;

impl Plan {
    /// Reads all partitions, also those of other nodes. Nodes that find different damage get different cluster ids,
    /// because their replicas would differ.
    pub async fn skip_damage<B: Bucket>(
        &mut self,
        repository: &Repository<B>,
        progress: &dyn Fn(u64),
    ) -> Result<()> {
        let time_ms = self.manifest.summary.time_ms;
        let scans = stream::iter(self.partitions.values_mut())
            .map(|planned| skip(repository, planned, time_ms, progress));
        scans.buffer_unordered(PARALLEL_PARTITIONS).try_collect::<()>().await?;
        let damaged = self.partitions.values().filter(|planned| !planned.missing.is_empty());
        let missing: Vec<_> = damaged.map(|planned| (planned.id, &planned.missing)).collect();
        if !missing.is_empty() {
            self.cluster_id = id_of(&(&self.cluster_id, missing));
            self.warnings.push("transactions may be torn where damaged records are left out".to_owned());
        }
        Ok(())
    }

    /// A sentence about each range that `skip_damage` has left out.
    pub fn losses(&self) -> impl Iterator<Item = String> {
        self.partitions.values().flat_map(|planned| {
            let name = &planned.name;
            planned.missing.iter().map(move |range| {
                format!(
                    "{name} lacks the offsets {} to {}, because the backup is damaged",
                    range.start,
                    range.end - 1
                )
            })
        })
    }
}

async fn skip<B: Bucket>(
    repository: &Repository<B>,
    planned: &mut PlannedPartition,
    time_ms: i64,
    progress: &dyn Fn(u64),
) -> Result<()> {
    let copy = planned.copy.clone();
    let mut reads = pin!(read(repository, &copy).zip(stream::iter(&copy.extents)));
    let mut open = OpenTransactions::new();
    let mut start = copy.start_offset;
    // A filler with too few offsets for its markers also takes the first batches of the next extent.
    let mut owes_markers = false;
    while let Some((outcome, extent)) = reads.next().await {
        let (end, intact) = match outcome {
            Ok((_, bytes)) => without_first_offsets(bytes, start, if owes_markers { open.len() } else { 0 }),
            Err(Error::Damaged { .. }) => (extent.end_offset, Bytes::new()),
            Err(error) => return Err(error),
        };
        if end > start || intact.is_empty() {
            // The epoch must not be above that of the batches after it.
            let last_epoch =
                Batch::first(&intact).ok().flatten().map_or(extent.last_epoch, |next| next.leader_epoch().0);
            let markers =
                filler(start, &Extent { end_offset: end, last_epoch, ..*extent }, &mut open, time_ms);
            planned.copy.fillers.insert(extent.end_offset, [markers, intact.clone()].concat().into());
            owes_markers = !open.is_empty();
            match planned.missing.last_mut() {
                Some(last) if last.end == start => last.end = end,
                _ => planned.missing.push(start..end),
            }
        }
        track_transactions(&mut open, &intact);
        start = extent.end_offset;
        progress(extent.size);
    }
    Ok(())
}

/// Drops the batches that have the first `count` offsets from `start` on. Returns where these end, and the other ones.
fn without_first_offsets(mut bytes: Bytes, start: i64, count: usize) -> (i64, Bytes) {
    let mut end = start;
    while end < start + count as i64
        && let Ok(Some(batch)) = Batch::first(&bytes)
    {
        end = batch.next_offset().0;
        bytes = bytes.slice(batch.size()..);
    }
    (end, bytes)
}

fn track_transactions(open: &mut OpenTransactions, bytes: &[u8]) {
    for batch in Batches::new(bytes).flatten().filter(|batch| batch.is_transactional()) {
        if batch.is_control() {
            open.remove(&batch.producer_id());
        } else {
            open.insert(batch.producer_id(), batch.producer_epoch());
        }
    }
}

/// Takes as many transactions from `open` as it has offsets for their markers.
fn filler(mut offset: i64, extent: &Extent, open: &mut OpenTransactions, time_ms: i64) -> Bytes {
    let leader_epoch = LeaderEpoch(extent.last_epoch);
    let abort = ControlRecord::Abort(EndTransactionMarker { coordinator_epoch: 0 });
    let mut bytes = Vec::new();
    while offset < extent.end_offset
        && let Some((producer_id, producer_epoch)) = open.pop_first()
    {
        let mut marker = BatchBuilder::new(BatchOptions {
            base_offset: Offset(offset),
            leader_epoch,
            producer_id,
            producer_epoch,
            transactional: true,
            control: true,
            ..BatchOptions::default()
        });
        let appended =
            marker.append(time_ms, Some(&abort.control_type().key()), Some(&abort.encode_value()), &[]);
        bytes.extend(appended.and_then(|_| marker.build_vec()).expect("a marker is valid"));
        offset += 1;
    }
    if offset < extent.end_offset {
        bytes.extend(empty_batch_before(extent.end_offset, leader_epoch));
    }
    bytes.into()
}

/// A batch without records, which takes a log to this end offset.
pub fn empty_batch_before(end_offset: i64, leader_epoch: LeaderEpoch) -> Vec<u8> {
    let base_offset = Offset(end_offset - 1);
    let mut batch = BatchBuilder::new(BatchOptions { base_offset, leader_epoch, ..BatchOptions::default() });
    batch.set_last_offset(base_offset).and_then(|()| batch.build_vec()).expect("an empty batch is valid")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::ObjectId;

    #[test]
    fn markers_take_only_the_batches_that_they_need() {
        let bytes = Bytes::from([11, 12, 13].map(|end| empty_batch_before(end, LeaderEpoch(0))).concat());
        for (count, end, left) in [(0, 10, 3), (2, 12, 1), (5, 13, 0)] {
            let (found, rest) = without_first_offsets(bytes.clone(), 10, count);
            assert_eq!((found, Batches::new(&rest).count()), (end, left));
        }
    }

    #[test]
    fn a_filler_aborts_the_transactions_that_it_has_offsets_for() {
        for (end_offset, left_open) in [(11, 1), (12, 0), (20, 0)] {
            let mut open = OpenTransactions::from([1, 2].map(|id| (ProducerId(id), ProducerEpoch(0))));
            let mut in_log = open.clone();
            let extent = Extent { object: ObjectId(0, 0), position: 0, size: 0, end_offset, last_epoch: 0 };
            let bytes = filler(10, &extent, &mut open, 0);
            track_transactions(&mut in_log, &bytes);
            assert_eq!(in_log, open);
            assert_eq!(open.len(), left_open);
            assert_eq!(Batches::new(&bytes).flatten().last().unwrap().next_offset().0, end_offset);
        }
    }
}

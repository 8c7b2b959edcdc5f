//! Reads the batches of a backup back, for a restore or to verify them.

use std::collections::BTreeSet;
use std::pin::pin;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use records::{Batch, Batches};

use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::keys;
use crate::manifest::{Extent, LogCopy, Manifest, ObjectId};
use crate::repository::Repository;

/// Memory is the product of both and the size of an object.
pub(crate) const PARALLEL_PARTITIONS: usize = 4;
const PARALLEL_EXTENTS: usize = 3;

#[derive(Debug, Default)]
pub struct Verified {
    pub partitions: usize,
    /// Transaction markers do not count, nor do records below the log start offset.
    pub records: u64,
    /// The first error of each damaged partition.
    pub damages: Vec<String>,
    pub damaged_objects: BTreeSet<ObjectId>,
}

/// Reads every byte that a restore would read. `progress` gets the size of each piece.
pub async fn verify<B: Bucket>(
    repository: &Repository<B>,
    manifest: &Manifest,
    progress: &dyn Fn(u64),
) -> Result<Verified> {
    let counts = stream::iter(&manifest.partitions).map(|(id, backup)| async move {
        let mut found = Verified::default();
        let mut reads = pin!(read(repository, &backup.copy).zip(stream::iter(&backup.copy.extents)));
        while let Some((outcome, extent)) = reads.next().await {
            progress(extent.size);
            match outcome {
                Ok((_, bytes)) => {
                    let data = Batches::new(&bytes).flatten().filter(|batch| !batch.is_control());
                    found.records +=
                        data.map(|batch| records_from(&batch, backup.copy.start_offset)).sum::<u64>();
                }
                // `Manifest::problems` tells of it, and no repair of the backup helps.
                Err(_) if extent.is_lost() => {}
                Err(error @ Error::Damaged { .. }) => {
                    found.damages.push(format!("{}: {error}", manifest.name_of(*id)));
                    found.damaged_objects.insert(extent.object);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    });
    let mut counts = counts.buffered(PARALLEL_PARTITIONS);
    let mut verified = Verified { partitions: manifest.partitions.len(), ..Verified::default() };
    while let Some(found) = counts.next().await.transpose()? {
        match found.damages.into_iter().next() {
            Some(first) => verified.damages.push(first),
            None => verified.records += found.records,
        }
        verified.damaged_objects.extend(found.damaged_objects);
    }
    Ok(verified)
}

/// An upper bound if `start_offset` lies within a compacted batch.
fn records_from(batch: &Batch<'_>, start_offset: i64) -> u64 {
    let offsets = batch.next_offset().0.saturating_sub(start_offset);
    offsets.min(batch.record_count().into()).max(0).unsigned_abs()
}

/// The extents of a copy in order, each with its checked batches.
pub(crate) fn read<'a, B: Bucket>(
    repository: &'a Repository<B>,
    copy: &'a LogCopy,
) -> impl Stream<Item = Result<(&'a Extent, Bytes)>> {
    let starts = std::iter::once(0).chain(copy.extents.iter().map(|extent| extent.end_offset));
    let reads = stream::iter(copy.extents.iter().zip(starts)).map(move |(extent, start)| async move {
        if let Some(filler) = copy.fillers.get(&extent.end_offset) {
            return Ok((extent, filler.clone()));
        }
        if extent.is_lost() {
            let key =
                format!("for the offsets {} to {}", start.max(copy.start_offset), extent.end_offset - 1);
            return Err(Error::damaged(&key, "was not written, because they were damaged on all replicas"));
        }
        let bytes = repository.batches(extent).await?;
        check(&bytes, start, extent.end_offset)
            .map_err(|problem| Error::damaged(&keys::data(extent.object), problem))?;
        Ok((extent, bytes))
    });
    reads.buffered(PARALLEL_EXTENTS)
}

fn check(bytes: &[u8], mut next: i64, end: i64) -> std::result::Result<(), String> {
    let mut batches = Batches::new(bytes);
    for batch in &mut batches {
        let batch = batch.and_then(|batch| batch.verify_crc().map(|()| batch));
        let batch = batch.map_err(|error| format!("has an invalid batch after offset {next}: {error}"))?;
        if batch.base_offset().0 < next {
            return Err(format!("has offset {} out of order", batch.base_offset()));
        }
        next = batch.next_offset().0;
    }
    if next != end || !batches.rest().is_empty() {
        return Err(format!("ends at offset {next} instead of {end}"));
    }
    Ok(())
}

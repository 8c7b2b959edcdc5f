//! Reads a random sample of the newest backup back, because later backups would inherit its damage.
//! The sample covers all of a small backup, and bounds the cost for a large one.

use std::collections::BTreeMap;

use futures_util::{StreamExt, stream};
use platform::Random;

use crate::bucket::Bucket;
use crate::error::Error;
use crate::manifest::{Manifest, ObjectId};
use crate::repository::Repository;

const EXTENTS_MAX: usize = 256;
const BYTES_MAX: u64 = 64 << 20;
const PARALLEL_READS: usize = 8;

/// The damaged objects of the sample. It ends early if the store fails, which the round itself then reports.
pub async fn scrub<B: Bucket>(
    repository: &Repository<B>,
    newest: &Manifest,
    random: &mut Random,
) -> BTreeMap<ObjectId, Error> {
    let mut extents: Vec<_> = newest.partitions.values().flat_map(|backup| &backup.copy.extents).collect();
    extents.retain(|extent| !extent.is_lost());
    let mut sample = Vec::new();
    let mut bytes = 0;
    while !extents.is_empty() && sample.len() < EXTENTS_MAX && bytes < BYTES_MAX {
        let extent = extents.swap_remove(random.below(extents.len() as u64) as usize);
        bytes += extent.size;
        sample.push(extent);
    }
    let reads =
        stream::iter(sample).map(|extent| async move { (extent.object, repository.batches(extent).await) });
    let mut reads = reads.buffer_unordered(PARALLEL_READS);
    let mut damaged = BTreeMap::new();
    while let Some((object, outcome)) = reads.next().await {
        match outcome {
            Ok(_) => {}
            Err(error @ Error::Damaged { .. }) => drop(damaged.insert(object, error)),
            Err(_) => break,
        }
    }
    damaged
}

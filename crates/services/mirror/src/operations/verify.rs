//! Compares the offsets that a partition has in both clusters, batch by batch.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::ops::Range;

use client::{Cluster, TopicPartition};
use mirror_rules::compaction::KeyComparison;
use mirror_rules::state::{Phase, State};
use records::Batch;
use records::control::ControlType;

use super::RETRY_TIME;
use super::reader::Reader;
use crate::contents::DECOMPRESSED_BYTES_MAX;
use crate::coordinator::endings::copied_ends;
use crate::defects::{self, Defect, Policy};
use crate::destination::read_state;
use crate::requests::{self, Bound, all};
use crate::{Destination, Error, MirroredTopic, Result, Source};

pub struct Comparison {
    pub name: TopicPartition,
    /// The offsets that both clusters had when the comparison began.
    pub offsets: Range<i64>,
    /// The offsets of the source before and after those.
    pub missing_before: i64,
    pub missing_after: i64,
    pub equal_bytes: u64,
    /// Batches of which one side's cleaner has removed more than the other's.
    pub compacted_batches: u64,
    pub difference: Option<String>,
    pub(crate) wrong_keys: i64,
}

/// `progress` gets the bytes that have been compared since its last call.
pub async fn compare(
    destination: &Destination,
    source: &Source,
    topic: &MirroredTopic,
    mut progress: impl FnMut(u64),
) -> Result<Vec<Comparison>> {
    let mut comparisons =
        compare_partitions(destination, source, topic, topic.partitions().collect(), &mut progress).await?;
    // After an ending, the topic's records are its own to delete.
    if topic.entry.phase < Phase::Stopping {
        let (state, _) = read_state(&destination.admin.cluster.any().await?).await?;
        let found =
            defects::find(destination, source, State::new(&state), std::slice::from_ref(topic)).await?;
        for comparison in &mut comparisons {
            if let Some(defect) = found.get(&comparison.name).filter(|defect| defect.is_lasting()) {
                comparison.difference.get_or_insert(defect.explain(&comparison.name));
            }
        }
    }
    Ok(comparisons)
}

pub(crate) async fn compare_partitions(
    destination: &Destination,
    source: &Source,
    topic: &MirroredTopic,
    names: Vec<TopicPartition>,
    progress: &mut dyn FnMut(u64),
) -> Result<Vec<Comparison>> {
    let own = &destination.admin.cluster;
    source.topics(Some(&[&topic.name])).await?.original(topic)?;
    source.confirm_leaders(std::slice::from_ref(topic), RETRY_TIME).await?;
    let policies = Policy::of_copies(&destination.admin, source, [&*topic.name].into()).await?;
    let is_compacted = policies.iter().any(|(_, policy)| policy.is_compacted);
    let ends = match topic.entry.phase {
        Phase::Stopping | Phase::Stopped => copied_ends(own, std::slice::from_ref(topic), RETRY_TIME).await?,
        _ => list(own, topic, Bound::HighWatermark).await?,
    };
    // After the copy's, so that the source is never the one that lags.
    let source_ends = list(source.cluster(), topic, Bound::HighWatermark).await.map_err(Error::Source)?;
    let starts = list(own, topic, Bound::Start).await?;
    let source_starts = list(source.cluster(), topic, Bound::Start).await.map_err(Error::Source)?;
    let mut comparisons = Vec::new();
    for name in names {
        let end = ends[&name].min(source_ends[&name]);
        let extra = ends[&name] - end;
        let mut comparison = Comparison {
            offsets: starts[&name].max(source_starts[&name]).min(end)..end,
            missing_before: (starts[&name] - source_starts[&name]).max(0),
            missing_after: source_ends[&name] - end.max(source_starts[&name]),
            equal_bytes: 0,
            compacted_batches: 0,
            difference: None,
            wrong_keys: 0,
            name,
        };
        let mut keys = KeyComparison::default();
        compare_batches(own, source.cluster(), &mut comparison, is_compacted.then_some(&mut keys), progress)
            .await?;
        // After an ending, each cluster changes keys by itself.
        if comparison.difference.is_none() && topic.entry.phase < Phase::Stopping {
            finish_keys(source, &mut comparison, keys).await?;
        }
        if extra > 0 {
            comparison.difference.get_or_insert(format!("the source lacks the offsets from {end} on"));
        }
        comparisons.push(comparison);
    }
    Ok(comparisons)
}

async fn list(
    cluster: &Cluster,
    topic: &MirroredTopic,
    bound: Bound,
) -> std::result::Result<BTreeMap<TopicPartition, i64>, client::Error> {
    all(requests::offsets_at_leaders(cluster, topic.partitions(), bound, RETRY_TIME).await)
}

async fn compare_batches(
    own: &Cluster,
    source: &Cluster,
    comparison: &mut Comparison,
    mut keys: Option<&mut KeyComparison>,
    progress: &mut dyn FnMut(u64),
) -> Result<()> {
    let name = comparison.name.clone();
    let mut copies = Reader::new(own, &name, comparison.offsets.clone());
    let mut originals = Reader::new(source, &name, comparison.offsets.clone());
    let mut copy = copies.next().await?;
    let mut original = originals.next().await.map_err(Error::Source)?;
    while copy.is_some() || original.is_some() {
        let [left, right] =
            [&copy, &original].map(|bytes| bytes.as_deref().and_then(|bytes| Batch::exact(bytes).ok()));
        let [left_base, right_base] =
            [left, right].map(|batch| batch.map_or(i64::MAX, |batch| batch.base_offset().0));
        let order = left_base.cmp(&right_base);
        let size = copy.as_ref().map_or(0, |bytes| bytes.len() as u64);
        let is_equal = copy == original;
        let is_explained = match (&mut keys, order) {
            (None, _) => is_equal,
            (Some(keys), _) if is_equal => add_records(keys, &[left], false).is_some(),
            (Some(keys), Ordering::Less) => add_records(keys, &[left], true).is_some(),
            (Some(keys), Ordering::Greater) => add_records(keys, &[right], true).is_some(),
            (Some(keys), Ordering::Equal) => add_records(keys, &[left, right], true).is_some(),
        };
        if is_equal {
            comparison.equal_bytes += size;
        } else if is_explained {
            comparison.compacted_batches += 1;
        } else {
            let offset = left_base.min(right_base);
            comparison.difference = Some(match order {
                Ordering::Less => format!("the source lacks the batch at offset {offset}"),
                Ordering::Greater => format!("this cluster lacks the batch at offset {offset}"),
                Ordering::Equal => format!("the batches at offset {offset} differ"),
            });
            return Ok(());
        }
        if order != Ordering::Greater {
            progress(size);
            copy = copies.next().await?;
        }
        if order != Ordering::Less {
            original = originals.next().await.map_err(Error::Source)?;
        }
    }
    Ok(())
}

/// The source's records after the copy's end may be the reason why it has removed earlier ones.
async fn finish_keys(source: &Source, comparison: &mut Comparison, mut keys: KeyComparison) -> Result<()> {
    if keys.wrong_keys() == 0 {
        return Ok(());
    }
    let name = &comparison.name;
    let ends = defects::list(&source.admin, vec![name.clone()], Bound::HighWatermark)
        .await
        .map_err(Error::Source)?;
    let mut later = Reader::new(source.cluster(), name, comparison.offsets.end..ends[name]);
    while keys.wrong_keys() > 0
        && let Some(bytes) = later.next().await.map_err(Error::Source)?
    {
        add_records(&mut keys, &[Batch::exact(&bytes).ok()], false);
    }
    comparison.wrong_keys = keys.wrong_keys() as i64;
    if comparison.wrong_keys > 0 {
        comparison.difference = Some(Defect::WrongKeys(comparison.wrong_keys).explain(name));
    }
    Ok(())
}

/// Takes what one side or both have left of a batch. `None` if it cannot be read, or if a record differs between them.
fn add_records(keys: &mut KeyComparison, sides: &[Option<Batch<'_>>], has_extras: bool) -> Option<()> {
    let batches: Vec<Batch<'_>> = sides.iter().copied().collect::<Option<_>>()?;
    let first = batches.first()?;
    if !has_extras && !first.is_control() && keys.wrong_keys() == 0 {
        return Some(());
    }
    let data: Vec<_> =
        batches.iter().map(|batch| batch.data(DECOMPRESSED_BYTES_MAX).ok()).collect::<Option<_>>()?;
    let mut seen = BTreeMap::new();
    for record in batches.iter().zip(&data).flat_map(|(batch, data)| batch.records(data)) {
        let record = record.ok()?;
        let content = (record.key, record.value, record.timestamp, Vec::from_iter(record.headers.iter()));
        let (known, count) = seen.entry(record.offset.0).or_insert_with(|| (content.clone(), 0));
        *count += 1;
        if *known != content {
            return None;
        }
    }
    let producer = first.producer_id().0;
    for (offset, ((key, value, ..), count)) in seen {
        // The cleaner removes records without a key.
        let Some(key) = key else { continue };
        if first.is_control() {
            keys.on_marker(producer, matches!(ControlType::from_key(key), Ok(ControlType::Commit)));
            continue;
        }
        let key_hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(key);
        let is_extra = has_extras && count == 1 && value.is_some();
        keys.on_record(key_hash, offset, first.is_transactional().then_some(producer), is_extra);
    }
    Some(())
}

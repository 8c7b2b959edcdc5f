//! The conditions of a promotion: the source is quiet, and each copy is complete.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::{Alignment, Position, SourceLog, align};

/// For this long, the source must get no record and no commit.
pub const QUIET_TIME: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completeness {
    Complete,
    Lagging,
    Diverged,
}

pub fn completeness(copy: Position, copy_high_watermark: i64, source: &SourceLog) -> Completeness {
    if align(copy, source) == Alignment::Diverged {
        Completeness::Diverged
    } else if copy_high_watermark != source.offsets.end {
        Completeness::Lagging
    } else {
        Completeness::Complete
    }
}

/// A partition of the source whose last stable offset is below its high watermark.
pub fn with_open_transaction<'a, P: Ord>(
    ends: &BTreeMap<P, i64>,
    last_stable: &'a BTreeMap<P, i64>,
) -> Option<&'a P> {
    let (partition, _) = last_stable.iter().find(|(name, stable)| ends.get(name) > Some(stable))?;
    Some(partition)
}

/// A partition of the source whose high watermark has changed.
pub fn growing_partition<'a, P: Ord>(
    before: &BTreeMap<P, i64>,
    after: &'a BTreeMap<P, i64>,
) -> Option<&'a P> {
    first_change(before, after)
}

/// A group of the source that is new or has changed.
pub fn committing_group<'a, N: Ord, G: PartialEq>(
    before: &BTreeMap<N, G>,
    after: &'a BTreeMap<N, G>,
) -> Option<&'a N> {
    first_change(before, after)
}

fn first_change<'a, K: Ord, V: PartialEq>(
    before: &BTreeMap<K, V>,
    after: &'a BTreeMap<K, V>,
) -> Option<&'a K> {
    after.iter().find(|(key, value)| before.get(key) != Some(value)).map(|(key, _)| key)
}

//! Compares the store with a catalog. The cluster goes on meanwhile, so the results are only suspicions, which `findings`
//! confirms against a later state of the catalog.

use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

use object_stores::{Object, Store};
use tiering::layout::{ObjectKeys, ParsedKey, parse_key};
use tiering::{RemoteSegment, SegmentState};
use tokio::task::JoinSet;
use types::{TopicIdPartition, Uuid};

use super::catalog::Catalog;
use super::findings::Kind;
use super::objects::{self, Damage, Sizes, TIMEOUT};
use crate::ToolExit;
use crate::jobs::progress_line::ProgressLine;

/// How many segments are checked at once. A deep check holds a download in memory for each.
const SEGMENTS_AT_ONCE: usize = 32;
const DEEP_SEGMENTS_AT_ONCE: usize = 8;
/// After this many failed requests in a row, the store counts as down.
const FAILURES_MAX: usize = 32;
/// Shorter checks and listings need no progress line.
const QUIET_TIME: Duration = Duration::from_secs(1);
const PROGRESS_OBJECTS: u64 = 10_000;

#[derive(Default)]
pub struct Inspection {
    pub damaged: Vec<(TopicIdPartition, Uuid, Damage)>,
    /// The objects that are named like those of a segment, and that the catalog does not know.
    pub unknown: Vec<(ParsedKey, Object)>,
    /// The finished segments, and their sizes before compression.
    pub segments: u64,
    pub bytes: u64,
    /// The listed objects of segments.
    pub objects: u64,
    /// The listed objects with other names, such as backups.
    pub other_objects: u64,
    /// The partitions of deleted topics that have records but no objects, as `clean` can leave them.
    pub cleaned: HashSet<TopicIdPartition>,
}

pub struct Scope<'a> {
    pub topic: Option<&'a str>,
    pub is_deep: bool,
}

pub async fn inspect(
    store: &Store,
    catalog: &Catalog,
    scope: &Scope<'_>,
    progress: &mut ProgressLine,
) -> Result<Inspection, ToolExit> {
    let mut inspection = Inspection::default();
    let sizes = inspection.list(store, catalog, scope.topic, progress).await?;
    let prefix = store.location().key_prefix();
    for (id, partition) in &catalog.partitions {
        let has_objects = partition.log.segments().iter().any(|segment| sizes.contains_key(&segment.id));
        if !has_objects && catalog.absent_topics.contains(&id.topic_id) {
            inspection.cleaned.insert(*id);
        }
    }
    let finished: Vec<_> = segments(catalog)
        .filter(|(id, _, segment)| {
            segment.state == SegmentState::CopyFinished && !inspection.cleaned.contains(id)
        })
        .collect();
    let total = finished.len();
    let mut waiting = finished.into_iter();
    let at_once = if scope.is_deep { DEEP_SEGMENTS_AT_ONCE } else { SEGMENTS_AT_ONCE };
    let is_deep = scope.is_deep;
    let mut running = JoinSet::new();
    let mut failures = 0;
    let began = Instant::now();
    loop {
        for (partition, topic, segment) in waiting.by_ref().take(at_once - running.len()) {
            let keys = ObjectKeys::new(prefix, topic, &partition, segment);
            let listed = sizes.get(&segment.id).copied().unwrap_or_default();
            let store = store.clone();
            let segment = segment.clone();
            running.spawn(async move {
                let outcome = objects::check(&store, &segment, &keys, listed, is_deep).await;
                (partition, segment, outcome)
            });
        }
        let Some(joined) = running.join_next().await else { return Ok(inspection) };
        let (partition, segment, outcome) = joined.map_err(|error| ToolExit::error(error.to_string()))?;
        inspection.segments += 1;
        inspection.bytes += u64::from(segment.size);
        let is_failure = matches!(outcome, Err(Damage { kind: Kind::Unchecked, .. }));
        failures = if is_failure { failures + 1 } else { 0 };
        if let Err(damage) = outcome {
            if failures >= FAILURES_MAX {
                return Err(ToolExit::error(format!(
                    "The segments in {} cannot be checked: {}",
                    store.location(),
                    damage.detail
                )));
            }
            inspection.damaged.push((partition, segment.id, damage));
        }
        if began.elapsed() > QUIET_TIME {
            progress.show(&format!("Checked {} of {total} segments", inspection.segments), None);
        }
    }
}

fn segments(catalog: &Catalog) -> impl Iterator<Item = (TopicIdPartition, &str, &RemoteSegment)> {
    let partitions = catalog.partitions.iter();
    partitions
        .flat_map(|(id, one)| one.log.segments().iter().map(|segment| (*id, one.topic.as_str(), segment)))
}

impl Inspection {
    /// Returns the sizes of the catalog's objects by segment. Only the keys of other objects are kept.
    async fn list(
        &mut self,
        store: &Store,
        catalog: &Catalog,
        topic: Option<&str>,
        progress: &mut ProgressLine,
    ) -> Result<HashMap<Uuid, Sizes>, ToolExit> {
        let prefix = store.location().key_prefix();
        let known: HashMap<Uuid, _> = segments(catalog).map(|entry| (entry.2.id, entry)).collect();
        let mut sizes: HashMap<Uuid, Sizes> = HashMap::new();
        let wanted = topic.map_or_else(|| prefix.to_owned(), |topic| format!("{prefix}{topic}-"));
        let mut listing = store.list(&wanted, TIMEOUT);
        while let Some(object) = listing.next().await? {
            let Some(parsed) = parse_key(prefix, &object.key) else {
                self.other_objects += 1;
                continue;
            };
            // The name of one topic can begin with that of another.
            if topic.is_some_and(|topic| topic != parsed.topic) {
                continue;
            }
            self.objects += 1;
            let place = known.get(&parsed.segment_id).and_then(|(partition, topic, segment)| {
                let keys = ObjectKeys::new(prefix, topic, partition, segment);
                objects::in_order(&keys).iter().position(|key| **key == object.key)
            });
            match place {
                Some(place) => sizes.entry(parsed.segment_id).or_default()[place] = Some(object.size),
                None => self.unknown.push((parsed, object)),
            }
            if self.objects.is_multiple_of(PROGRESS_OBJECTS) {
                progress.show(&format!("Listed {} objects", self.objects), None);
            }
        }
        Ok(sizes)
    }
}

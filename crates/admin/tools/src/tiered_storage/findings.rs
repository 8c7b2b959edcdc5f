//! What `verify` reports. The catalog here was read again after the inspection, so it explains every object that an
//! upload has added or a deletion has removed meanwhile.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::Serialize;
use tiering::{METADATA_TOPIC, RemoteLog, SegmentState};
use types::{TopicIdPartition, TopicPartition};

use super::catalog::{Catalog, RemotePartition};
use super::inspection::Inspection;
use super::objects::Damage;

/// A younger upload or deletion counts as running.
const RUNNING_MS_MAX: i64 = 15 * 60_000;

/// The errors come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    Gap,
    MissingObject,
    WrongSize,
    Corrupt,
    UnusableMetadata,
    Unchecked,
    TrimmedMetadata,
    UnfinishedUpload,
    UnfinishedDeletion,
    Orphan,
}

impl Kind {
    /// Whether records may be unreadable. The other kinds only cost space, or explain an error.
    pub fn is_error(self) -> bool {
        self <= Kind::Unchecked
    }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    pub kind: Kind,
    pub topic: String,
    pub partition: i32,
    pub key: Option<String>,
    pub detail: String,
}

/// A partition of a tiered topic.
pub struct Tiered {
    pub name: TopicPartition,
    /// From the log start to the local start, or why that is unknown.
    pub remote_only: Result<Range<i64>, String>,
}

pub fn conclude(
    inspection: Inspection,
    catalog: &Catalog,
    tiered: &BTreeMap<TopicIdPartition, Tiered>,
    now_ms: i64,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut add = |kind, topic: &str, partition, key, detail| {
        findings.push(Finding { kind, topic: topic.to_owned(), partition, key, detail });
    };
    for (id, segment_id, Damage { kind, key, detail }) in inspection.damaged {
        let Some(RemotePartition { topic, log }) = catalog.partitions.get(&id) else { continue };
        let Some(segment) = log.get(segment_id).filter(|one| one.state == SegmentState::CopyFinished) else {
            continue;
        };
        let log_start = tiered.get(&id).and_then(|one| Some(one.remote_only.as_ref().ok()?.start));
        if log_start.is_none_or(|start| segment.end_offset.0 >= start) {
            let offsets = format!("offsets {} to {}", segment.start_offset.0, segment.end_offset.0);
            add(kind, topic, id.partition, Some(key), format!("{offsets}: {detail}"));
        }
    }
    for (parsed, object) in inspection.unknown {
        if !catalog.changed.as_ref().is_some_and(|changed| changed.contains(&parsed.segment_id)) {
            let detail = format!("no record names these {} bytes", object.size);
            add(Kind::Orphan, &parsed.topic, parsed.partition.partition, Some(object.key), detail);
        }
    }
    for (id, Tiered { name, remote_only }) in tiered {
        let log = catalog.partitions.get(id).map(|one| &one.log);
        match remote_only {
            Ok(offsets) => {
                for gap in gaps(log, offsets.clone()) {
                    let detail = format!(
                        "offsets {} to {} are neither local nor in a remote segment",
                        gap.start,
                        gap.end - 1
                    );
                    add(Kind::Gap, &name.topic, id.partition, None, detail);
                }
            }
            Err(why) => add(
                Kind::Unchecked,
                &name.topic,
                id.partition,
                None,
                format!("its offsets are unknown: {why}"),
            ),
        }
    }
    for (id, RemotePartition { topic, log }) in &catalog.partitions {
        if inspection.cleaned.contains(id) {
            continue;
        }
        for (kind, detail) in unfinished(log, catalog, tiered.contains_key(id), now_ms) {
            add(kind, topic, id.partition, None, detail);
        }
    }
    for (partition, (count, why)) in &catalog.unusable {
        add(
            Kind::UnusableMetadata,
            METADATA_TOPIC,
            *partition,
            None,
            format!("{count} records cannot be used; {why}"),
        );
    }
    for (partition, start) in &catalog.trimmed {
        add(
            Kind::TrimmedMetadata,
            METADATA_TOPIC,
            *partition,
            None,
            format!("the records before offset {start} are deleted"),
        );
    }
    findings.sort();
    findings
}

/// The parts of `offsets` that no finished segment has.
fn gaps(log: Option<&RemoteLog>, offsets: Range<i64>) -> Vec<Range<i64>> {
    let mut gaps = Vec::new();
    let mut next = offsets.start;
    for segment in log.into_iter().flat_map(RemoteLog::finished) {
        gaps.push(next..segment.start_offset.0.min(offsets.end));
        next = next.max(segment.end_offset.0.saturating_add(1));
    }
    gaps.push(next..offsets.end);
    gaps.retain(|gap| !gap.is_empty());
    gaps
}

fn unfinished(log: &RemoteLog, catalog: &Catalog, is_tiered: bool, now_ms: i64) -> Vec<(Kind, String)> {
    let mut found = Vec::new();
    for segment in log.segments() {
        let Some(began_ms) = catalog.began_ms.get(&segment.id) else { continue };
        let age_ms = now_ms.saturating_sub(*began_ms);
        if age_ms > RUNNING_MS_MAX {
            let is_upload = segment.state == SegmentState::CopyStarted;
            let detail = format!(
                "offsets {} to {}: segment {} has been in this state for {} minutes",
                segment.start_offset.0,
                segment.end_offset.0,
                segment.id,
                age_ms / 60_000
            );
            found.push((if is_upload { Kind::UnfinishedUpload } else { Kind::UnfinishedDeletion }, detail));
        }
    }
    // A partition whose segments have changed during the check is being deleted, or has just become tiered.
    let has_changed = |id| catalog.changed.as_ref().is_some_and(|changed| changed.contains(id));
    let is_idle = !log.segments().iter().any(|segment| has_changed(&segment.id));
    let count = log.finished().count();
    if !is_tiered && is_idle && count > 0 {
        let detail = format!("{count} segments remain of a topic that is deleted or no longer tiered");
        found.push((Kind::UnfinishedDeletion, detail));
    }
    found
}

//! `tiered-storage clean` deletes the objects that deleted topics have left behind. Each needs two proofs:
//!
//! - This cluster has recorded the upload of its segment id. The topic id is not enough, because a restored cluster has
//!   those of its original.
//! - The cluster lacks its topic id, and has recorded the deletion. The lack is not enough, because metadata can be lost.

use std::collections::{BTreeMap, HashSet};

use client::Admin;
use object_stores::Store;
use serde::Serialize;
use serde_json::json;
use tiering::layout::{ParsedKey, parse_key};
use types::Uuid;

use super::catalog::{Catalog, CatalogReader};
use super::objects::TIMEOUT;
use crate::ToolExit;
use crate::jobs::progress_line::ProgressLine;
use crate::options::Parsed;
use crate::output::say;

const DELETIONS_PER_CALL: usize = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Leftover,
    DeletionNotRecorded,
    UploadNotRecorded,
}

#[derive(Default)]
struct Survey {
    /// The number and the size of objects, by verdict, topic and topic id.
    groups: BTreeMap<(Verdict, String, Uuid), (u64, u64)>,
    leftover_keys: Vec<String>,
}

pub async fn run(
    admin: &Admin,
    mut reader: CatalogReader,
    store: &Store,
    parsed: &Parsed,
) -> Result<(), ToolExit> {
    let mut progress = ProgressLine::new();
    reader.catalog.added = Some(HashSet::new());
    reader.catch_up(&mut progress).await?;
    progress.clear();
    let catalog = &mut reader.catalog;
    let topic = parsed.value("topic")?;
    if let Some(topic) = topic
        && catalog.partitions.is_empty()
    {
        return Err(ToolExit::error(format!("This cluster has recorded no upload for a topic {topic}.")));
    }
    let names = catalog.partitions.values().map(|partition| partition.topic.as_str()).collect();
    catalog.absent_topics = catalog.find_absent_topics(admin, names).await?;
    for text in parsed.values("confirm-deleted") {
        let Some(id) = text.parse::<Uuid>().ok().filter(|id| catalog.absent_topics.contains(id)) else {
            return Err(ToolExit::error(format!(
                "{text} is not the id of a topic that this cluster has tiered and no longer has."
            )));
        };
        catalog.deleted_topics.insert(id);
    }
    let found = survey(store, catalog, topic).await?;
    if parsed.has("execute") && !found.leftover_keys.is_empty() {
        for keys in found.leftover_keys.chunks(DELETIONS_PER_CALL) {
            store
                .delete(keys, TIMEOUT)
                .await
                .map_err(|error| ToolExit::error(format!("Not all leftover objects are deleted: {error}")))?;
        }
        let remaining = survey(store, catalog, topic).await?.leftover_keys.len();
        if remaining > 0 {
            return Err(ToolExit::error(format!(
                "The store has accepted all deletions, but still lists {remaining} leftover objects."
            )));
        }
    }
    print(&found, store, parsed);
    Ok(())
}

/// `None` for an object of a topic that exists.
pub fn judge(catalog: &Catalog, key: &ParsedKey) -> Option<Verdict> {
    let topic_id = &key.partition.topic_id;
    let is_known =
        catalog.partitions.get(&key.partition).is_some_and(|partition| partition.topic == key.topic);
    if is_known && !catalog.absent_topics.contains(topic_id) {
        return None;
    }
    let is_added =
        catalog.added.as_ref().is_some_and(|added| added.contains(&(key.partition, key.segment_id)));
    if !is_known || !is_added {
        return Some(Verdict::UploadNotRecorded);
    }
    Some(if catalog.deleted_topics.contains(topic_id) {
        Verdict::Leftover
    } else {
        Verdict::DeletionNotRecorded
    })
}

async fn survey(store: &Store, catalog: &Catalog, topic: Option<&str>) -> Result<Survey, ToolExit> {
    let prefix = store.location().key_prefix();
    let mut found = Survey::default();
    let mut listing = store.list(prefix, TIMEOUT);
    while let Some(object) = listing.next().await? {
        let Some(key) = parse_key(prefix, &object.key) else { continue };
        if topic.is_some_and(|topic| topic != key.topic) {
            continue;
        }
        let Some(verdict) = judge(catalog, &key) else { continue };
        let (objects, bytes) = found.groups.entry((verdict, key.topic, key.partition.topic_id)).or_default();
        *objects += 1;
        *bytes = bytes.saturating_add(object.size);
        if verdict == Verdict::Leftover {
            found.leftover_keys.push(object.key);
        }
    }
    Ok(found)
}

fn print(found: &Survey, store: &Store, parsed: &Parsed) {
    let is_executed = parsed.has("execute");
    let store = store.location().to_string();
    if parsed.has("json") {
        let topics = found.groups.iter().map(|((verdict, topic, id), (objects, bytes))| {
            let id = id.to_string();
            json!({"topic": topic, "topic_id": id, "verdict": verdict, "objects": objects, "bytes": bytes})
        });
        let report = json!({
            "store": store,
            "executed": is_executed,
            "topics": Vec::from_iter(topics),
            "leftover_keys": found.leftover_keys,
        });
        say!("{report:#}");
        return;
    }
    for ((verdict, topic, id), (objects, bytes)) in &found.groups {
        let size = crate::live::size(*bytes as i64);
        let what = format!("{objects} objects ({size}) of {} with the id {id}", topic.escape_debug());
        match verdict {
            Verdict::Leftover if is_executed => say!("Deleted {what}."),
            Verdict::Leftover => say!("Would delete {what}."),
            Verdict::UploadNotRecorded => say!("Keeping {what}: this cluster has not recorded their upload."),
            Verdict::DeletionNotRecorded => say!(
                "Keeping {what}: the topic is gone, but its deletion is not recorded. If it was deleted on \
                 purpose, add --confirm-deleted={id}"
            ),
        }
    }
    if found.leftover_keys.is_empty() {
        say!("Nothing to delete in {store}.");
    } else if !is_executed {
        say!("This was a dry run. Add --execute to delete {} objects in {store}.", found.leftover_keys.len());
    }
}

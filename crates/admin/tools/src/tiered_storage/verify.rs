//! `tiered-storage verify`. The order of the steps keeps a running cluster from looking damaged:
//!
//! 1. The catalog. The objects of its finished segments exist, unless a later record begins their deletion.
//! 2. The store. An upload writes its record first, so each object is in the catalog of step 1 or of step 4.
//! 3. The local start offsets. A local segment goes only after the record of its upload, so step 4 sees that record.
//! 4. The catalog again.
//! 5. The log start offsets. They move before a deletion's record, so they are past all deletions of step 4.

use std::collections::{BTreeMap, HashSet};

use client::{Admin, EARLIEST};
use object_stores::Store;
use serde_json::json;

use super::catalog::CatalogReader;
use super::findings::{Finding, Tiered, conclude};
use super::inspection::{Scope, inspect};
use super::partitions::{self, EARLIEST_LOCAL};
use crate::ToolExit;
use crate::jobs::progress_line::ProgressLine;
use crate::options::Parsed;
use crate::output::say;

/// The most findings of one kind in the text. JSON has all.
const PRINTED_MAX: usize = 50;

pub async fn run(
    admin: &Admin,
    mut reader: CatalogReader,
    store: &Store,
    parsed: &Parsed,
) -> Result<(), ToolExit> {
    let scope = Scope { topic: parsed.value("topic")?, is_deep: parsed.has("deep") };
    let mut progress = ProgressLine::new();
    reader.catch_up(&mut progress).await?;
    reader.catalog.changed = Some(HashSet::new());
    reader.catalog.absent_topics = reader.catalog.find_absent_topics(admin, reader.catalog.topics()).await?;
    let inspection = inspect(store, &reader.catalog, &scope, &mut progress).await?;
    let partitions = partitions::tiered(admin, scope.topic, &reader.catalog.topics()).await?;
    let local_starts = partitions::offsets(admin, &partitions, EARLIEST_LOCAL).await?;
    reader.catch_up(&mut progress).await?;
    let log_starts = partitions::offsets(admin, &partitions, EARLIEST).await?;
    progress.clear();

    let mut tiered = BTreeMap::new();
    for ((partition, log_start), local_start) in partitions.into_iter().zip(log_starts).zip(local_starts) {
        let remote_only = log_start.and_then(|start| Ok(start..local_start?));
        tiered.insert(partition.id, Tiered { name: partition.name, remote_only });
    }
    if let Some(topic) = scope.topic
        && tiered.is_empty()
        && inspection.objects == 0
        && reader.catalog.partitions.is_empty()
    {
        return Err(ToolExit::error(format!(
            "No tiered topic has the name {topic}, and the store has nothing of one."
        )));
    }
    let mut report = json!({
        "store": store.location().to_string(),
        "deep": scope.is_deep,
        "partitions": tiered.len(),
        "segments": inspection.segments,
        "bytes": inspection.bytes,
        "objects": inspection.objects,
        "other_objects": inspection.other_objects,
    });
    let summary = format!(
        "{} {} segments ({}) of {} in {}",
        if scope.is_deep { "Downloaded and checked" } else { "Checked" },
        inspection.segments,
        crate::live::size(inspection.bytes as i64),
        text::plural(tiered.len(), "partition"),
        store.location()
    );
    if inspection.segments > 0 && inspection.objects == 0 {
        eprintln!("WARN {} has no object of any segment. Check its bucket and its path.", store.location());
    }
    let findings = conclude(inspection, &reader.catalog, &tiered, jiff::Timestamp::now().as_millisecond());
    let (errors, warnings) = findings.split_at(findings.partition_point(|finding| finding.kind.is_error()));
    if parsed.has("json") {
        report["errors"] = json!(errors);
        report["warnings"] = json!(warnings);
        say!("{report:#}");
    } else {
        print(&findings);
        say!("{summary}. Errors: {}. Warnings: {}.", errors.len(), warnings.len());
    }
    if errors.is_empty() { Ok(()) } else { Err(ToolExit::Code(1)) }
}

fn print(findings: &[Finding]) {
    for of_kind in findings.chunk_by(|left, right| left.kind == right.kind) {
        let level = if of_kind[0].kind.is_error() { "ERROR" } else { "WARN" };
        let kind = json!(of_kind[0].kind);
        let kind = kind.as_str().unwrap_or_default();
        for Finding { topic, partition, key, detail, .. } in of_kind.iter().take(PRINTED_MAX) {
            let key = key.as_ref().map(|key| format!(": {key}")).unwrap_or_default();
            say!(
                "{}",
                format!("{level} {kind} {topic}-{partition}: {detail}{key}").replace(char::is_control, "?")
            );
        }
        if of_kind.len() > PRINTED_MAX {
            say!("{level} {kind}: {} more, which --json lists", of_kind.len() - PRINTED_MAX);
        }
    }
}

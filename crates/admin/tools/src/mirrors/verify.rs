//! `mirror verify`: compares the records of both clusters, and changes nothing.

use mirror::operations::{self, Comparison};
use serde_json::{Value, json};
use text::plural;

use super::Call;
use crate::ToolExit;
use crate::jobs::progress_line::ProgressLine;
use crate::output::{say, table};

const COLUMNS: [&str; 6] = ["topic", "partition", "compared_from", "compared_to", "not_copied_yet", "result"];

pub async fn run(call: &Call<'_>) -> Result<(), ToolExit> {
    let (source, _) = call.source()?;
    let topics = call.topics()?;
    super::endings::check_has_topics(call, &topics)?;
    let mut line = ProgressLine::new();
    let mut bytes = 0;
    let mut rows = Vec::new();
    let mut failures = 0;
    for (position, topic) in topics.iter().enumerate() {
        let progress = |more| {
            bytes += more;
            line.show(
                &format!("Comparing topic {} of {}: {} MiB so far", position + 1, topics.len(), bytes >> 20),
                None,
            );
        };
        match operations::compare(&call.destination, &source, topic, progress).await {
            Ok(comparisons) => {
                failures += comparisons.iter().filter(|comparison| comparison.difference.is_some()).count();
                rows.extend(comparisons.iter().map(row));
            }
            Err(error) => {
                failures += topic.partition_count as usize;
                rows.push(json!({ "topic": &*topic.name, "is_equal": false, "result": format!("not compared: {error}") }));
            }
        }
    }
    line.clear();
    let as_json = call.parsed.has("json");
    let count = rows.len();
    table(&COLUMNS, rows, as_json);
    if failures > 0 {
        return Err(ToolExit::error(format!(
            "The copy is not known to be right in {}.",
            plural(failures, "partition")
        )));
    }
    if !as_json {
        say!("Compared {bytes} bytes in {}, and found no difference.", plural(count, "partition"));
    }
    Ok(())
}

fn row(comparison: &Comparison) -> Value {
    let mut result = comparison.difference.clone().unwrap_or_else(|| "equal".to_owned());
    if comparison.compacted_batches > 0 {
        result += &format!(", apart from compaction in {} of the batches", comparison.compacted_batches);
    }
    if comparison.missing_before > 0 && comparison.difference.is_none() {
        result += &format!(
            "; this cluster has deleted {} that the source still has",
            plural(comparison.missing_before, "offset")
        );
    }
    json!({
        "topic": &*comparison.name.topic,
        "partition": comparison.name.partition,
        "compared_from": comparison.offsets.start,
        "compared_to": comparison.offsets.end,
        "not_copied_yet": comparison.missing_after,
        "equal_bytes": comparison.equal_bytes,
        "is_equal": comparison.difference.is_none(),
        "result": result,
    })
}

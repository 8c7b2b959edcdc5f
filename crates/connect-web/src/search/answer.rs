//! The answer to a bulk request, which has an outcome for each action.

use serde_json::Value as Json;

use crate::transport::excerpt;

/// The errors that blame the document. All others blame the index or the cluster, and skipping would lose good records.
const OF_THE_DOCUMENT: [&str; 8] = [
    "mapper_parsing_exception",
    "document_parsing_exception",
    "mapper_exception",
    "strict_dynamic_mapping_exception",
    "illegal_argument_exception",
    "action_request_validation_exception",
    "x_content_parse_exception",
    "parse_exception",
];

#[derive(Debug, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// The version that the document has, if the reason names it.
    Conflict(Option<i64>),
    Busy(String),
    Malformed(String),
    NoIndex(String),
    Failed(String),
}

/// `None` unless the body has exactly `count` items.
pub fn outcomes(body: &[u8], count: usize) -> Option<Vec<Outcome>> {
    let answer: Json = serde_json::from_slice(body).ok()?;
    let items = answer["items"].as_array().filter(|items| items.len() == count)?;
    items.iter().map(|item| outcome(item.as_object()?.values().next()?)).collect()
}

fn outcome(item: &Json) -> Option<Outcome> {
    let error = &item["error"];
    let kind = error["type"].as_str().unwrap_or_default();
    Some(match item["status"].as_u64()? {
        // A delete that finds no document has 404 and no error.
        200..300 | 404 if error.is_null() => Outcome::Done,
        409 => Outcome::Conflict(current_version(error["reason"].as_str().unwrap_or_default())),
        408 | 429 | 500.. => Outcome::Busy(reason(error)),
        400 if OF_THE_DOCUMENT.contains(&kind) && !blames_index(error) => Outcome::Malformed(reason(error)),
        404 => Outcome::NoIndex(reason(error)),
        _ => Outcome::Failed(reason(error)),
    })
}

/// These share their type with errors of a document, and would hit every record.
fn blames_index(error: &Json) -> bool {
    let reason = error["reason"].as_str().unwrap_or_default();
    ["no write index is defined", "only write ops with an op_type of create", "pipeline with id"]
        .iter()
        .any(|start| reason.starts_with(start))
}

/// Whether the server has refused a whole request for one of its actions.
pub fn blames_an_action(body: &[u8]) -> bool {
    let answer: Json = serde_json::from_slice(body).unwrap_or_default();
    matches!(
        answer["error"]["type"].as_str(),
        Some("action_request_validation_exception" | "x_content_parse_exception")
    )
}

/// The reason begins with the id, which may hold the same words.
fn current_version(reason: &str) -> Option<i64> {
    reason.rsplit_once("current version [")?.1.split_once(']')?.0.parse().ok()
}

fn reason(error: &Json) -> String {
    let text = |error: &Json, name: &str| error[name].as_str().unwrap_or_default().to_owned();
    let cause = error["caused_by"]["reason"].as_str().map(|cause| format!(": {cause}")).unwrap_or_default();
    excerpt(&format!("{}: {}{cause}", text(error, "type"), text(error, "reason")))
}

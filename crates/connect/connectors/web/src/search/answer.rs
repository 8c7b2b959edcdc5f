//! The answer to a bulk request, which has an outcome for each action.

use serde_json::Value as Json;

use crate::transport::excerpt;

/// The types of errors from parsing a document. Skipping for an error of the index or the cluster would lose good records.
const OF_PARSING: [&str; 6] = [
    "mapper_parsing_exception",
    "document_parsing_exception",
    "mapper_exception",
    "strict_dynamic_mapping_exception",
    "x_content_parse_exception",
    "parse_exception",
];
/// The server has these types for faults of any kind, so only the reason can blame the document.
const GENERAL: [&str; 2] = ["illegal_argument_exception", "action_request_validation_exception"];
/// Parts of such reasons, in lower case.
const OF_THE_DOCUMENT: [&str; 17] = [
    "mapper [",
    "mapper for [",
    "can't merge a non object mapping",
    "object mapping [",
    "failed to parse field",
    "failed to parse date",
    "cannot parse",
    "immense term",
    "docvaluesfield",
    "field name cannot",
    "object field ",
    "cannot write to a field alias",
    "limit of mapping depth",
    "number of nested documents",
    "data stream timestamp field",
    "the document timestamp",
    "is too long, must be no longer than",
];
/// Parts of reasons that blame the index or the cluster whatever their type, each with its remedy.
const OF_THE_INDEX: [(&str, &str); 4] = [
    ("shards open", "Delete indices, add a node, or raise cluster.max_shards_per_node"),
    ("limit of total fields", "Raise index.mapping.total_fields.limit"),
    ("limit of nested fields", "Raise index.mapping.nested_fields.limit"),
    ("failed to parse mapping", "Correct the index template"),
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
    Some(match item["status"].as_u64()? {
        // A delete that finds no document has 404 and no error.
        200..300 | 404 if error.is_null() => Outcome::Done,
        409 => Outcome::Conflict(current_version(error["reason"].as_str().unwrap_or_default())),
        408 | 429 | 500.. => Outcome::Busy(reason(error)),
        400 if blames_document(error) => Outcome::Malformed(reason(error)),
        404 => Outcome::NoIndex(reason(error)),
        _ => Outcome::Failed(match remedy(error) {
            Some(remedy) => format!("{}. {remedy}.", reason(error).trim_end_matches([';', '.'])),
            None => reason(error),
        }),
    })
}

/// The reasons of an error and of its causes, in lower case.
fn reasons(error: &Json) -> impl Iterator<Item = String> {
    let chain = std::iter::successors(Some(error), |error| error.get("caused_by"));
    chain.filter_map(|error| Some(error["reason"].as_str()?.to_ascii_lowercase()))
}

/// The remedy, if the error blames the index or the cluster in a known way.
fn remedy(error: &Json) -> Option<&'static str> {
    // The reasons for a field that cannot be parsed quote its value, which may be any text.
    let mut own = reasons(error).take_while(|reason| !reason.contains("failed to parse field ["));
    own.find_map(|reason| OF_THE_INDEX.iter().find(|(part, _)| reason.contains(part))).map(|known| known.1)
}

fn blames_document(error: &Json) -> bool {
    let kind = error["type"].as_str().unwrap_or_default();
    if remedy(error).is_some() {
        return false;
    }
    if !GENERAL.contains(&kind) {
        return OF_PARSING.contains(&kind);
    }
    // A processor of an ingest pipeline has failed on this document.
    let is_of_processor = !error["header"]["processor_type"].is_null();
    is_of_processor || reasons(error).any(|reason| OF_THE_DOCUMENT.iter().any(|part| reason.contains(part)))
}

/// Whether the server has refused a whole request for one of its documents.
pub fn blames_an_action(body: &[u8]) -> bool {
    let answer: Json = serde_json::from_slice(body).unwrap_or_default();
    let kind = answer["error"]["type"].as_str();
    matches!(kind, Some("action_request_validation_exception" | "x_content_parse_exception"))
        && blames_document(&answer["error"])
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_error_about_the_document_makes_it_malformed() {
        const ILLEGAL: &str = "illegal_argument_exception";
        const PARSING: &str = "document_parsing_exception";
        let full =
            "this action would add [2] shards, but this cluster has [9]/[9] maximum normal shards open;";
        let fields = "Limit of total fields [1000] has been exceeded while adding new fields [1]";
        // The type, the reason, the cause's reason, and the end of the failure's text.
        for (kind, reason, cause, failure) in [
            (ILLEGAL, full, "", Some("cluster.max_shards_per_node.")),
            ("validation_exception", full, "", Some("cluster.max_shards_per_node.")),
            (PARSING, "failed to parse", fields, Some("total_fields.limit.")),
            ("mapper_parsing_exception", "Failed to parse mapping: no analyzer", "", Some("template.")),
            (ILLEGAL, "a reason of a later release", "", Some("")),
            (ILLEGAL, "pipeline with id [p] does not exist", "", Some("")),
            ("action_request_validation_exception", "Validation Failed: 1: type is missing;", "", Some("")),
            (ILLEGAL, "mapper [n] cannot be changed from type [long] to [float]", "", None),
            (ILLEGAL, "Document contains at least one immense term in field=\"a\"", "", None),
            (PARSING, "[1:6] failed to parse field [n] of type [long]", fields, None),
        ] {
            let error = json!({"type": kind, "reason": reason, "caused_by": {"reason": cause}});
            match (outcome(&json!({"status": 400, "error": error})), failure) {
                (Some(Outcome::Malformed(_)), None) => {}
                (Some(Outcome::Failed(text)), Some(end)) if text.ends_with(end) => {
                    assert!(!blames_an_action(json!({"error": error}).to_string().as_bytes()));
                }
                (other, _) => panic!("{reason}: {other:?}"),
            }
        }
    }
}

//! Sends the requests of `testdata/rest.txt`, and compares the answers with those of Apache Kafka's worker.
//! `cargo xtask interop connect` names a table that it has just recorded, and a broker of Apache Kafka.

use serde_json::{Value, json};
use testkit::{TestNode, wait_until};

use crate::support::{Answer, Worker, properties};

/// Fields whose values differ from run to run, or between the two programs.
const VARYING: [&str; 4] = ["commit", "kafka_cluster_id", "last_modified", "trace"];
/// Fields that Kafka does not have.
const ADDED: [&str; 6] =
    ["connector_health", "last_progress", "permanent", "retrying", "warning_ids", "warnings"];

#[test]
fn the_answers_are_those_of_kafka() {
    let table = std::env::var("CONNECT_TEST_TABLE").unwrap_or_else(|_| "testdata/rest.txt".to_owned());
    let table = std::fs::read_to_string(table).unwrap();
    let (folder, kafka) = (tempfile::tempdir().unwrap(), std::env::var("CONNECT_TEST_BOOTSTRAP").ok());
    std::fs::write(folder.path().join("in.txt"), "one\ntwo\n").unwrap();
    let in_folder = |name: &str| format!("\"{}/{name}\"", folder.path().display());
    let table =
        table.replace("\"in.txt\"", &in_folder("in.txt")).replace("\"out.txt\"", &in_folder("out.txt"));
    let node = kafka.is_none().then(|| TestNode::start_with(&[("group.initial.rebalance.delay.ms", "0")]));
    let servers = kafka.or(node.as_ref().map(TestNode::bootstrap)).unwrap();
    let lines = format!("bootstrap.servers={servers}\nexactly.once.source.support=enabled");
    let worker = Worker::distributed(properties(Default::default(), &lines));
    worker.wait_for("GET /health", "\"healthy\"", 1);

    let table = table.replace("WORKER", worker.id());
    let lines: Vec<&str> = table.lines().collect();
    let mut differences = Vec::new();
    for [before, request, expected] in lines.array_windows().filter(|[_, line, _]| line.starts_with('>')) {
        let (mark, request) = request.split_once(' ').unwrap();
        let check =
            || compare(&worker.ask(request), before, expected).map_err(|text| format!("{request}\n{text}"));
        if mark == ">>" { wait_until(check) } else { differences.extend(check().err()) }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}

fn compare(answer: &Answer, before: &str, expected: &str) -> Result<(), String> {
    let (found, expected) = match before.strip_prefix("~ ") {
        Some(ours) => (json!(answer.status.to_string()), json!(ours[..3])),
        None => {
            let (head, body) = expected.split_at(expected.find(['{', '[']).unwrap_or(expected.len()));
            let location =
                answer.headers.get("location").map(|url| format!(" Location:{}", url.to_str().unwrap()));
            let found = format!("< {}{}", answer.status, location.unwrap_or_default());
            (
                json!([found, reduced(&answer.json)]),
                json!([head.trim(), reduced(&serde_json::from_str(body).unwrap_or_default())]),
            )
        }
    };
    if found == expected { Ok(()) } else { Err(format!("   ours: {found}\n  Kafka: {expected}")) }
}

/// Whether this describes a key that Kafka's file connectors lack.
fn is_own_key(json: &Value) -> bool {
    matches!(json["name"].as_str(), Some("encoding" | "encoding.errors" | "barnabas.accept.losses"))
}

/// Leaves out what `compat/connect/capture.py` leaves out, and what varies.
fn reduced(json: &Value) -> Value {
    let entry = |(key, value): (&String, &Value)| match (key.as_str(), value) {
        (key, _) if VARYING.contains(&key) => (key.to_owned(), json!(value.is_null())),
        ("configs", Value::Array(configs)) => {
            let outcome = |it: &Value| {
                if it["errors"] == json!([]) { it["value"].clone() } else { it["errors"].clone() }
            };
            let values = configs
                .iter()
                .map(|config| &config["value"])
                .filter(|value| !value.is_null() && !is_own_key(value));
            (
                key.clone(),
                values.map(|it| (it["name"].as_str().unwrap().to_owned(), reduced(&outcome(it)))).collect(),
            )
        }
        _ => (key.clone(), reduced(value)),
    };
    match json {
        // Kafka lists names in the order of a hash table.
        Value::Array(names) if names.iter().all(Value::is_string) => {
            let mut names: Vec<Value> = names.iter().map(reduced).collect();
            names.sort_by_key(Value::to_string);
            names.into()
        }
        Value::Array(items) => items.iter().filter(|item| !is_own_key(item)).map(reduced).collect(),
        Value::String(text) => text.split("Invalid regex:").next().into(),
        Value::Object(object) => {
            let is_compared = |key: &str| key != "documentation" && !ADDED.contains(&key);
            object.iter().filter(|(key, _)| is_compared(key)).map(entry).collect()
        }
        other => other.clone(),
    }
}

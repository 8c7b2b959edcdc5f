//! The API and the state without a cluster. Each record passes through its bytes, as it would through the topic.

mod fuzz;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::api::{self, Request};
use crate::record::{Entry, Raw};
use crate::state::State;
use crate::{Settings, content};

#[derive(Default)]
struct Memory {
    state: State,
    topic: Vec<Raw>,
}

impl Memory {
    fn append(&mut self, (key, value): Raw) -> Result<(), String> {
        let entry = Entry::read(&key, value.as_deref(), 7);
        self.topic.push((key, value));
        self.state.apply(entry?)
    }

    fn send(&mut self, method: &str, path: &str, body: &[u8]) -> Value {
        let request = Request::new(method.parse().unwrap(), &path.parse().unwrap(), body.to_vec().into());
        let outcome = match api::answer(&self.state, &request) {
            Ok(outcome) => outcome,
            Err(error) => return json!(error),
        };
        assert!(outcome.records.is_empty() || request.may_change());
        self.state.encode(&outcome.records).into_iter().for_each(|raw| self.append(raw).unwrap());
        serde_json::from_slice(&outcome.body)
            .unwrap_or_else(|_| String::from_utf8(outcome.body).unwrap().into())
    }

    /// A node that reads the topic after its compaction.
    fn compacted(&self) -> Memory {
        let last: BTreeMap<_, _> =
            self.topic.iter().enumerate().map(|(offset, (key, _))| (key, offset)).collect();
        let kept = self
            .topic
            .iter()
            .enumerate()
            .filter(|(offset, (key, value))| last[key] == *offset && value.is_some());
        let mut memory = Memory::default();
        kept.for_each(|(_, raw)| memory.append(raw.clone()).unwrap());
        memory
    }
}

const SCENARIOS: &str = include_str!("../../testdata/scenarios.txt");

/// Replaces the short names of schemas by their text as a JSON string.
fn expand(line: &str) -> String {
    let record = |fields: &str| format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#);
    let schemas = [
        ("$ONE", record(r#"{"name":"a","type":"int"}"#)),
        ("$SPACED", record(r#"{"type": {"type": "int"}, "name": "a"}"#)),
        ("$TWO", record(r#"{"name":"a","type":"int"},{"name":"b","type":"int","default":0}"#)),
        ("$BREAKING", record(r#"{"name":"c","type":"int"}"#)),
        ("$USER", r#"["null","R"]"#.to_owned()),
        ("$INLINED", format!(r#"["null",{}]"#, record(r#"{"name":"a","type":"int"}"#))),
        ("$INT", r#""int""#.to_owned()),
        ("$STRING", r#""string""#.to_owned()),
    ];
    schemas.iter().fold(line.to_owned(), |line, (name, text)| line.replace(name, &json!(text).to_string()))
}

/// Objects may have more members than expected, and `null` expects a missing one. A string that begins with ~ is a part.
fn fits(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(_), Value::Object(members)) => {
            members.iter().all(|(name, member)| fits(&found[name], member))
        }
        (Value::Array(found), Value::Array(items)) => {
            found.len() == items.len() && found.iter().zip(items).all(|(found, item)| fits(found, item))
        }
        (_, Value::String(part)) if part.starts_with('~') => found.to_string().contains(&part[1..]),
        _ => found == expected,
    }
}

/// The method, the path and the body of a line.
fn request_of(line: &str) -> (&str, &str, &str) {
    let mut words = line.splitn(3, ' ');
    (words.next().unwrap(), words.next().unwrap(), words.next().unwrap_or_default())
}

#[test]
fn the_scenarios_give_their_answers() {
    let (mut memory, mut wrong) = (Memory::default(), Vec::new());
    for line in SCENARIOS.lines().filter(|line| !line.is_empty()).map(expand) {
        let raw = |text: &str| {
            let (key, value) = text.split_once(" = ").unwrap();
            let bytes = if value == "empty" { Vec::new() } else { value.as_bytes().to_vec() };
            (key.as_bytes().to_vec(), (value != "null").then_some(bytes))
        };
        match line.split_once(' ').unwrap() {
            ("#", _) => {}
            ("##", _) => memory = Memory::default(),
            ("compact", _) => memory = memory.compacted(),
            ("read", record) => memory.append(raw(record)).unwrap(),
            ("skip", record) => _ = memory.append(raw(record)).unwrap_err(),
            ("wrote", record) => wrong.extend((!memory.topic.contains(&raw(record))).then_some(line.clone())),
            _ => {
                let (request, expected) = line.split_once(" -> ").unwrap();
                let (method, path, body) = request_of(request);
                let found = memory.send(method, path, body.as_bytes());
                let expected = expected
                    .strip_prefix('!')
                    .map_or(expected.to_owned(), |code| format!(r#"{{"error_code":{code}}}"#));
                wrong.extend(
                    (!fits(&found, &serde_json::from_str(&expected).unwrap()))
                        .then(|| format!("{line}\n  found {found}")),
                );
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn an_answer_from_another_context_is_marked() {
    let mut memory = Memory::default();
    for (subject, schema) in [("a", "\"int\""), (":.x:b", "\"int\""), (":.x:c", "\"long\"")] {
        memory.send(
            "POST",
            &format!("/subjects/{subject}/versions"),
            json!({"schema": schema}).to_string().as_bytes(),
        );
    }
    let is_marked = |path: &str| {
        let request = Request::new("GET".parse().unwrap(), &path.parse().unwrap(), Vec::new().into());
        api::answer(&memory.state, &request).unwrap().is_from_other_context
    };
    assert_eq!(["/schemas/ids/2", "/subjects/b/versions"].map(is_marked), [true; 2]);
    assert_eq!(
        ["/schemas/ids/1", "/schemas/ids/2?subject=:.x:c", "/subjects/a/versions"].map(is_marked),
        [false; 3]
    );
}

/// The expected value is the MD5 of these bytes, from `md5sum`: `"int"ns\0\0\0\2\1ptkvx\1rCONDITIONWRITECEL1\1`.
#[test]
fn a_guid_is_the_md5_of_all_parts() {
    let rule = json!({"name": "r", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "1", "disabled": true});
    let content = content::Content {
        schema_type: "AVRO".to_owned(),
        references: vec![content::Reference { name: "n".to_owned(), subject: "s".to_owned(), version: 2 }],
        metadata: serde_json::from_value(
            json!({"sensitive": ["x"], "properties": {"k": "v"}, "tags": {"p": ["t"]}}),
        )
        .unwrap(),
        rule_set: serde_json::from_value(json!({"domainRules": [rule]})).unwrap(),
        schema: "\"int\"".to_owned(),
        ..Default::default()
    };
    assert_eq!(content.guid().to_string().replace('-', ""), "ddcbff5561567e9c7d93f3fdee45d2fd");
}

#[test]
fn each_property_takes_effect_or_is_named() {
    let read = |text: &str| Settings::from_properties(&client::parse_properties(text.as_bytes()).unwrap());
    let shipped = "listeners=http://0.0.0.0:8081\r\nkafkastore.bootstrap.servers=PLAINTEXT://a:1, b:2\r\ndebug=false\r\n\
        avro.compatibility.level=full \r\nkafkastore.topc=x";
    let settings = read(shipped).unwrap();
    assert_eq!(
        (settings.client["bootstrap.servers"].as_str(), settings.level),
        ("a:1,b:2", schemas::Level::Full)
    );
    assert_eq!(settings.warnings, ["kafkastore.topc has no effect in this registry"]);
    let leftover = "kafkastore.sasl.mechanism=PLAIN\nkafkastore.bootstrap.servers=PLAINTEXT://a:1";
    assert!(read(leftover).unwrap().warnings[0].contains("'sasl.mechanism' has no effect"));
    assert!(read(&format!("{leftover},b:2")).is_err());
    for (newer, expected) in [("", "required"), ("REQUESTED", "requested")] {
        let settings = read(&format!("ssl.client.auth=true\nssl.client.authentication={newer}")).unwrap();
        assert_eq!(settings.ssl["ssl.client.auth"], expected);
    }
    for wrong in [
        "listeners=8081",
        "mode.mutability=no",
        "kafkastore.timeout.ms=0",
        "authentication.method=BASIC",
        "schema.compatibility.level=x",
    ] {
        assert!(read(wrong).err().unwrap().contains(wrong.split('=').next().unwrap()));
    }
}

//! Compares names, bytes, keys and configs with what `compat/mirror/src/MirrorFacts.java` got from Java's classes.

use client::{Bytes, Properties, TopicPartition, parse_properties};
use serde_json::{Value as Json, json};

use crate::formats::{self, Checkpoint, OffsetPair, OffsetSync};
use crate::positions::source_partition;
use crate::source::Topics;
use crate::{flow, keys, plan_mirroring};

pub const FILE: &str = include_str!("../../testdata/mm2.properties");

fn facts(kind: &str) -> Vec<Json> {
    let lines = include_str!("../../testdata/java.jsonl")
        .lines()
        .map(|line| serde_json::from_str::<Json>(line).unwrap());
    let facts: Vec<Json> = lines.filter(|line| line[0] == kind).collect();
    assert!(!facts.is_empty());
    facts
}

fn properties(json: &Json) -> Properties {
    serde_json::from_value(json.clone()).unwrap()
}

#[test]
fn records_and_source_partitions_have_the_bytes_of_java() {
    let partition = TopicPartition { topic: "a.orders".into(), partition: 7 };
    let offsets = OffsetPair { upstream: 500, downstream: 300 };
    let checkpoint = Checkpoint {
        group: "billing".into(),
        partition: partition.clone(),
        offsets,
        metadata: "note".into(),
    };
    let sync = OffsetSync { partition: partition.clone(), offsets };
    let ours = [
        (formats::heartbeat("a", "bé", 1_700_000_000_000), crate::heartbeat::source_partition("a", "bé")),
        (checkpoint.encode(), source_partition("group", "billing", &partition)),
        (sync.encode(), source_partition("cluster", "a", &partition)),
    ];
    let hex = |bytes: &Bytes| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    for ((encoded, source), java) in ours.iter().zip(facts("record")) {
        let (key, value) = encoded.as_ref().unwrap();
        assert_eq!(json!(["record", java[1], hex(key), hex(value), source.text()]), java);
    }
    let [_, (Ok(of_checkpoint), _), (Ok(of_sync), _)] = ours else { unreachable!() };
    assert_eq!(Checkpoint::decode(Some(of_checkpoint.0), Some(of_checkpoint.1)), Some(checkpoint));
    assert_eq!(OffsetSync::decode(Some(of_sync.0), Some(of_sync.1)), Some(sync));
}

#[tokio::test]
async fn the_policies_select_and_name_topics_as_in_java() {
    for fact in facts("names") {
        let mut settings = properties(&fact[1]);
        settings.insert("admin.bootstrap.servers".into(), "unused.invalid:1".into());
        let config = keys::of_source().parse(&settings).unwrap();
        let (policy, topics) = (flow::policy(&config), Topics::new(&config, Default::default()).unwrap());
        assert_eq!(
            json!([
                policy.offset_syncs_topic(true),
                policy.offset_syncs_topic(false),
                policy.checkpoints_topic()
            ]),
            fact[2]
        );
        for row in fact[3].as_array().unwrap() {
            let topic = row[0].as_str().unwrap();
            let ours = json!([
                topic,
                topics.is_copied(topic),
                policy.remote_topic(topic),
                policy.checkpointed_topic(topic)
            ]);
            assert_eq!(&ours, row, "{policy:?}");
        }
    }
}

#[test]
fn every_key_of_java_works_with_its_default_or_is_refused() {
    for (ours, fact) in
        [keys::of_source(), keys::of_heartbeat(), keys::of_checkpoint()].iter().zip(facts("keys"))
    {
        for java in fact[1].as_array().unwrap() {
            let name = java[0].as_str().unwrap();
            assert_eq!(ours.unknown(&Properties::from([(name.into(), String::new())])), []);
            if let Some(key) = ours.get(name) {
                let default = key.default.as_ref().map(|default| default.replace(", ", ","));
                assert_eq!(&json!([name, format!("{:?}", key.kind).to_uppercase(), default]), java);
            }
        }
    }
}

#[test]
fn a_file_gives_the_configs_that_it_gives_in_java() {
    let plan = plan_mirroring(&parse_properties(FILE.as_bytes()).unwrap(), &[]).unwrap();
    assert_eq!(plan.flows.len(), facts("flow").len());
    for fact in facts("flow") {
        let flow = plan.flows.iter().find(|flow| fact[1] == *flow.source && fact[2] == *flow.target).unwrap();
        // Java also gives its workers these keys of connectors, which they ignore.
        let mut worker = properties(&fact[3]);
        worker.retain(|key, _| key != "tasks.max" && !key.starts_with("replication.policy"));
        assert_eq!(flow.worker, worker);
        assert_eq!(flow.connectors[0], ("MirrorSourceConnector".into(), properties(&fact[4])));
    }
}

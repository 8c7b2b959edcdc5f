//! Change events: the topics that a CDC source creates, and the records that a sink refuses.

use std::collections::BTreeMap;

use client::{Admin, ConfigResource, Producer, ProducerConfig, ProducerRecord, TopicPartition};
use connect_api::*;
use connect_worker::{State, TargetState};

use crate::harness::*;
use crate::plugins::probe;

const PLAIN_JSON: &str = "value.converter=JsonConverter\nvalue.converter.schemas.enable=false";
const INSERT: &str = r#"{"op": "c", "source": {}, "after": {"text": "long"}}"#;
const UNAVAILABLE: &str = r#"{"op": "u", "source": {}, "after": {"text": "__debezium_unavailable_value"}}"#;
const DELETE: &str = r#"{"op": "d", "source": {}, "after": null}"#;

/// Writes one event for each letter of `operations` to the topic of its own name.
#[derive(Default)]
pub struct Changes;

impl SourceConnector for Changes {
    const CLASS: &'static str = "io.debezium.connector.postgresql.PostgresConnector";
    type Task = ChangesTask;

    fn config_def() -> ConfigDef {
        ConfigDef::new().key(Key::list("operations").default(""))
    }
}

pub struct ChangesTask(Vec<SourceRecord>);

impl SourceTask for ChangesTask {
    async fn start(config: Config, context: SourceContext) -> Result<ChangesTask> {
        let mut records = Vec::new();
        for (operation, id) in config.list("operations").iter().zip(0..) {
            let event = Map::from_iter([("op", operation.as_str()), ("source", "")]);
            let mut record = Record::new(context.connector.clone(), Data::schemaless(Value::Map(event)));
            if operation != "t" {
                let schema = SchemaBuilder::structure().name("table.Key").field("id", Type::Int32).build();
                record.key = Struct::new(schema).with("id", id)?.into();
            }
            records.push(record.into());
        }
        Ok(ChangesTask(records))
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        Ok(std::mem::take(&mut self.0))
    }
}

async fn write_keyed(topic: &str, records: &[(&str, Option<&str>)]) {
    let producer = Producer::new(cluster(), ProducerConfig::default());
    for (key, value) in records {
        let key = Some((*key).to_owned().into());
        let value = value.map(|value| value.to_owned().into());
        producer
            .send(ProducerRecord { topic: topic.into(), key, value, ..Default::default() })
            .await
            .unwrap();
    }
    producer.try_close().await.unwrap();
}

async fn topic_configs(topic: &str) -> BTreeMap<String, String> {
    let entries = Admin::new(cluster()).describe_configs(&ConfigResource::Topic(topic.into())).await.unwrap();
    entries.into_iter().filter_map(|(name, entry)| Some((name, entry.value?))).collect()
}

#[tokio::test]
async fn a_cdc_source_compacts_its_topics_if_their_keys_are_unique() {
    let worker = TestWorker::start("compacting", "");
    for (name, more, policy, lag_ms) in [
        ("keyed", "", "compact", "604800000"),
        ("merging", "barnabas.accept.losses=name-collision", "delete", "0"),
        (
            "transformed",
            "transforms=a\ntransforms.a.type=Act\ntransforms.a.action=stumble\nerrors.retry.timeout=-1",
            "delete",
            "0",
        ),
    ] {
        worker.run(name, &format!("connector.class=Postgres\noperations=c\n{more}"));
        until(async || worker.metrics_of(name).records_out == 1).await;
        let configs = topic_configs(name).await;
        assert_eq!(
            [&configs["cleanup.policy"], &configs["min.compaction.lag.ms"]],
            [policy, lag_ms],
            "{name}"
        );
    }
}

#[tokio::test]
async fn a_truncate_stops_a_source_only_at_a_compacted_topic() {
    let worker = TestWorker::start("truncating", "");
    let source = "connector.class=Postgres\noperations=c,t,c\nerrors.tolerance=all";
    worker.run("truncated", source);
    let trace = worker.until_failed("truncated", 1).await;
    assert!(trace.contains("skipped.operations=t") && trace.contains("keeps WAL"), "{trace}");
    assert!(worker.statuses("truncated").pop().unwrap().is_permanent);
    assert_eq!(read("truncated").await.len(), 1);

    worker.run("chosen", &format!("{source}\nskipped.operations=none"));
    until(async || worker.metrics_of("chosen").records_out == 3).await;

    write("uncompacted", &texts(0..1)).await;
    worker.run("uncompacted", source);
    until(async || worker.metrics_of("uncompacted").records_out == 3).await;
}

#[tokio::test]
async fn a_resting_postgres_source_warns_of_its_slot() {
    let worker = TestWorker::start("resting", "");
    let config = properties("name=resting\nconnector.class=Postgres\nslot.name=shop");
    worker.start_connector("resting", &config, TargetState::Started, Default::default());
    for target in [TargetState::Stopped, TargetState::Started, TargetState::Paused] {
        worker.set_target_state("resting", target);
        let warns = || worker.connector_health("resting").unwrap().warnings.concat().contains("slot shop");
        until(async || warns() == (target != TargetState::Started)).await;
    }
}

#[tokio::test]
async fn a_placeholder_is_a_bad_record_unless_its_key_is_deleted_later() {
    let records = [
        ("a", Some(UNAVAILABLE)),
        ("b", Some(UNAVAILABLE)),
        ("c", Some(DELETE)),
        ("c", Some(UNAVAILABLE)),
        ("a", None),
        ("b", Some(DELETE)),
    ];
    write_keyed("toast", &records).await;
    let worker = TestWorker::start("toast", "consumer.max.poll.records=1");
    let sink = format!("connector.class=Collector\ntopics=toast\n{PLAIN_JSON}");
    let config = worker.run("toast", &sink);
    let trace = worker.until_failed("toast", 1).await;
    assert!(trace.contains("offset 3 of toast-0") && trace.contains("=unavailable-value"), "{trace}");
    worker.until_offset(&config, 3).await;
    worker.run("toast", &format!("{sink}\nbarnabas.accept.losses=unavailable-value"));
    worker.until_offset(&config, 6).await;
    assert_eq!(probe("toast").stored.lock().unwrap().len(), 6);
    assert_eq!(worker.task_health(&task("toast")).unwrap().warnings, [""; 0]);
}

#[tokio::test]
async fn a_new_sink_refuses_only_change_events_whose_start_is_deleted() {
    let worker = TestWorker::start("late", "");
    for (name, value) in [("late-changes", INSERT), ("late-clicks", r#"{"op": "c"}"#)] {
        write_keyed(name, &[("a", Some(value)), ("b", Some(value))]).await;
        let partition = TopicPartition { topic: name.into(), partition: 0 };
        Admin::new(cluster()).delete_records(&partition, 1).await.unwrap();
        let sink = format!("connector.class=Collector\ntopics={name}\n{PLAIN_JSON}");
        let config = worker.run(name, &sink);
        if value == INSERT {
            let trace = worker.until_failed(name, 1).await;
            assert!(trace.contains("set consumer.override.auto.offset.reset=earliest"), "{trace}");
            assert_eq!(worker.numbers(&config).await, [0; 0]);
            worker.run(name, &format!("{sink}\nconsumer.override.auto.offset.reset=earliest"));
        }
        worker.until_offset(&config, 2).await;
        worker.until_state(name, State::Running).await;
    }
}

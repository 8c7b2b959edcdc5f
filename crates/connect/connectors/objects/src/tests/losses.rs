//! A record reaches its file whole, or the sink refuses it and names the choice.

use connect_api::testing::{SinkTest, run};
use connect_api::{Data, Health, Record, Result, Schema, SchemaBuilder, SinkConnector, Struct, Type, Value};

use super::record;
use crate::evolution::{Compatibility, Evolution};
use crate::names::Clock;
use crate::{AivenS3Sink, FolderSink};

/// A change event whose row has one column.
fn event(version: i32, name: &str, schema: impl Into<Schema>, value: impl Into<Value>) -> Data {
    let row = SchemaBuilder::structure().field(name, schema).build();
    let envelope = SchemaBuilder::structure().version(version).field("after", row.clone()).build();
    Struct::from_values(envelope, vec![Struct::from_values(row, vec![value.into()]).into()]).into()
}

#[test]
fn a_value_that_projection_would_change_keeps_its_schema() {
    let int = || SchemaBuilder::new(Type::Int32);
    let decimal = |digits| SchemaBuilder::decimal(0).parameter("connect.decimal.precision", digits);
    for (current, next) in [
        (int().optional(), event(1, "added", int(), 1)),
        (int().default_value(5), event(1, "a", int().optional(), Value::Null)),
        (SchemaBuilder::new(Type::Float32), event(1, "a", int(), 16_777_217)),
        (SchemaBuilder::new(Type::Int64).name("MicroTime"), event(1, "a", int().name("Time"), 1)),
        (decimal("2"), event(1, "a", decimal("3"), Value::Decimal("100".parse().unwrap()))),
    ] {
        let mut evolution = Evolution::default();
        for data in [event(1, "a", current, Value::Null), next] {
            assert_eq!(*evolution.fit(Compatibility::Backward, &data).unwrap(), data);
        }
    }
}

/// The refusal of a record. It is empty if the sink takes all, which it must do without a warning.
fn refusal<C: SinkConnector>(keys: &str, records: &[Record]) -> String {
    let folder = tempfile::tempdir().unwrap();
    let keys = keys.replace("URL", &format!("file://{}", folder.path().display()));
    let pairs: Vec<_> = keys.split(' ').filter_map(|pair| pair.split_once('=')).collect();
    let outcome: Result<String> = run(async {
        let mut sink = SinkTest::start::<C>(&pairs).await?;
        sink.put(records.to_vec()).await?;
        assert!(sink.warnings().is_empty());
        Ok(sink.reported().iter().map(|(_, error)| error.message()).collect())
    });
    outcome.unwrap_or_else(|error| format!("{error} permanent={}", error.is_permanent()))
}

#[test]
fn chosen_losses_give_no_warning_and_a_separator_is_refused() {
    let said = |key: &str, values: [Data; 2]| {
        let keys = format!("store.url=URL flush.size=9 format.class=JsonFormat {key}");
        refusal::<FolderSink>(&keys, &values.map(|value| record(value, 0)))
    };
    let row = |version, name| event(version, name, Schema::optional(Type::Int32), 1);
    assert_eq!(said("schema.compatibility=FORWARD", [row(1, "a"), row(2, "b")]), "");
    assert_eq!(said("behavior.on.null.values=ignore", ["a".into(), Data::NULL]), "");
    let raw = "format.class=ByteArrayFormat";
    assert_eq!(said(raw, ["a\n".into(), "b".into()]), "");
    assert!(said(raw, ["a".into(), "a\nb".into()]).contains("losses=separator"));
    assert_eq!(said(&format!("{raw} barnabas.accept.losses=separator"), ["a".into(), "a\nb".into()]), "");
}

#[test]
fn records_that_replace_each_other_are_refused() {
    let said = |key: &str, records: &[Record]| {
        refusal::<AivenS3Sink>(&format!("aws.s3.endpoint=URL {key}"), records)
    };
    let by_key = "file.name.template={{key}}";
    let of = |topic: &str| Record::new(topic.into(), "v").with_key("k");
    assert_eq!(said(by_key, &[of("a"), of("a")]), "");
    let shared = said(by_key, &[of("a"), of("b")]);
    assert!(shared.contains("b and a have a key in common") && shared.ends_with("permanent=true"));
    assert!(said(by_key, &[record("v", 0)]).contains("no key"));
    assert_eq!(
        said(&format!("{by_key} barnabas.accept.losses=merged-keys"), &[of("a"), of("b"), record("v", 0)]),
        ""
    );
    let twins = [Record { partition: Some(10), ..of("a") }, of("a1")];
    assert!(
        said("file.name.template={{topic}}{{partition}}-{{start_offset}}", &twins)
            .ends_with("permanent=true")
    );
    for (second, is_refused) in [(1, false), (2, true)] {
        let headers = [of("a").with_header("h", 1).with_header("h", second)];
        let text = said("format.output.type=avro format.output.fields=headers", &headers);
        assert_eq!(text.contains("last header"), is_refused);
    }
}

#[test]
fn a_time_field_is_read_in_the_unit_of_its_schema() {
    for (name, value) in [
        ("Date", Value::Int32(2)),
        ("Timestamp", Value::Int64(172_800_000)),
        ("MicroTimestamp", Value::Int64(172_800_000_999)),
        ("NanoTimestamp", Value::Int64(172_800_000_000_000)),
        ("IsoDate", "1970-01-03Z".into()),
        ("ZonedTimestamp", "1970-01-03T01:00:00+01:00".into()),
    ] {
        let schema = SchemaBuilder::new(value.kind().unwrap()).name(format!("io.debezium.time.{name}"));
        let record = record(event(1, "at", schema, value), 0);
        let time = Clock::Field("after.at".into()).time_of(&record, 0, &Health::default());
        assert_eq!(time, Ok(172_800_000), "{name}");
    }
}

//! A record reaches its file whole, or the status says what is lost.

use connect_api::testing::{SinkTest, run};
use connect_api::{
    Data, Health, Map, Record, Result, Schema, SchemaBuilder, SinkConnector, Struct, Type, Value,
};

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
            assert_eq!(*evolution.fit(Compatibility::Backward, &data, &Health::default()).unwrap(), data);
        }
    }
}

fn warnings<C: SinkConnector>(keys: &str, records: &[Record]) -> Result<String> {
    let folder = tempfile::tempdir().unwrap();
    let keys = keys.replace("URL", &format!("file://{}", folder.path().display()));
    let pairs: Vec<_> = keys.split(' ').filter_map(|pair| pair.split_once('=')).collect();
    run(async {
        let mut sink = SinkTest::start::<C>(&pairs).await?;
        sink.put(records.to_vec()).await?;
        Ok(sink.warnings().concat())
    })
}

#[test]
fn configured_losses_are_counted() {
    let said = |key: &str, values: [Data; 2]| {
        let keys = format!("store.url=URL flush.size=9 format.class=JsonFormat {key}");
        warnings::<FolderSink>(&keys, &values.map(|value| record(value, 0))).unwrap()
    };
    let row = |version, name| event(version, name, Schema::optional(Type::Int32), 1);
    assert!(said("schema.compatibility=FORWARD", [row(1, "a"), row(2, "b")]).contains("the field b"));
    assert!(said("schema.compatibility=BACKWARD", [row(2, "b"), row(1, "a")]).contains("the field a"));
    let null = event(1, "a", SchemaBuilder::new(Type::Int32).optional().default_value(5), Value::Null);
    let by_field = "partitioner.class=FieldPartitioner partition.field.name=after.a";
    assert!(said(by_field, [row(1, "a"), null]).ends_with("another field. Count so far: 1."));
    let ignore = "behavior.on.null.values=ignore";
    assert!(said(ignore, ["a".into(), Data::NULL]).contains("ignored tombstones"));
    assert_eq!(said(ignore, [Data::schemaless(Map::from_iter([("op", "d")])), Data::NULL]), "");
    assert!(said("format.class=ByteArrayFormat", ["a\n".into(), "a\nb".into()]).ends_with(" 1."));
}

#[test]
fn records_that_replace_each_other_are_reported() {
    let said = |key: &str, records: &[Record]| {
        warnings::<AivenS3Sink>(&format!("aws.s3.endpoint=URL {key}"), records)
    };
    let by_key = "file.name.template={{key}}";
    let of = |topic: &str| Record::new(topic.into(), "v").with_key("k");
    assert_eq!(said(by_key, &[of("a"), of("a")]).unwrap(), "");
    assert!(said(by_key, &[of("a"), of("b")]).unwrap().contains("b and a have a key in common"));
    assert!(said(by_key, &[record("v", 0)]).unwrap().contains("no key"));
    let twins = [Record { partition: Some(10), ..of("a") }, of("a1")];
    assert!(
        said("file.name.template={{topic}}{{partition}}-{{start_offset}}", &twins)
            .unwrap_err()
            .is_permanent()
    );
    let headers = [of("a").with_header("h", 1).with_header("h", 2)];
    assert!(
        said("format.output.type=avro format.output.fields=headers", &headers)
            .unwrap()
            .contains("last header")
    );
}

#[test]
fn a_tombstone_after_a_restart_is_judged_by_the_next_record() {
    let change = Data::schemaless(Map::from_iter([("op", "c")]));
    for (next, count) in [(change, None), ("a".into(), Some("1.")), (Data::NULL, Some("2."))] {
        let folder = tempfile::tempdir().unwrap();
        let url = format!("file://{}", folder.path().display());
        let keys = [
            ("store.url", url.as_str()),
            ("flush.size", "1"),
            ("format.class", "JsonFormat"),
            ("behavior.on.null.values", "ignore"),
        ];
        run(async {
            let mut sink = SinkTest::start::<FolderSink>(&keys).await.unwrap();
            sink.put(vec![record(Data::schemaless(Map::from_iter([("op", "d")])), 0)]).await.unwrap();
            sink.restart().await.unwrap();
            sink.put(vec![record(Data::NULL, 0)]).await.unwrap();
            assert!(sink.warnings().is_empty());
            sink.put(vec![record(next, 0)]).await.unwrap();
            assert_eq!(sink.warnings().concat().split_whitespace().last(), count);
        });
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

//! The transforms whose Java classes Maven Central lacks, and the places where we differ from Debezium on purpose.

use connect_api::{Data, Header, Map, Outcome, Record, SchemaBuilder, Struct, Type, Value};

use super::java::Fixture;
use super::transform;

const CONFLUENT: &str = "io.confluent.connect.transforms";
const COMMON: &str = "com.github.jcustenborder.kafka.connect.transform.common";

/// The record after the transform, or the text of the error. A dropped record is the error `dropped`.
fn apply(class: &str, config: &[(&str, &str)], mut record: Record) -> Result<Record, String> {
    match transform(class, config).apply(&mut record, None) {
        Ok(Outcome::Keep) => Ok(record),
        Ok(Outcome::Drop) => Err("dropped".to_owned()),
        Err(error) => Err(error.message().to_owned()),
    }
}

fn with_field(name: &str, value: impl Into<Value>) -> Record {
    Record::new("t".into(), Data::schemaless(Map::from_iter([(name, value.into())])))
}

#[track_caller]
fn check_topic(class: &str, config: &[(&str, &str)], record: Record, expected: Result<&str, &str>) {
    match (apply(&format!("{CONFLUENT}.{class}"), config, record), expected) {
        (Ok(record), Ok(topic)) => assert_eq!(&*record.topic, topic),
        (Err(error), Err(part)) => assert!(error.contains(part), "{error}"),
        (result, _) => panic!("{config:?}: {result:?}"),
    }
}

#[test]
fn a_message_goes_to_the_topic_of_its_time_or_is_refused() {
    let mismatch = Err("does not match");
    for (format, time, expected) in [
        ("", Value::from("2019-08-06"), Ok("t-2019.08.06")),
        ("", "2019-08-06T23:30:00".into(), Ok("t-2019.08.06")),
        ("", "2019-08-06T23:30:00-02:00".into(), Ok("t-2019.08.07")),
        ("", "1969-12-31T23:59:59.9999Z".into(), Ok("t-1969.12.31")),
        ("", Value::Timestamp(86_400_000), Ok("t-1970.01.02")),
        ("", Value::Int64(1_565_049_600_000), mismatch),
        ("", Value::Null, Err("has no time")),
        ("EEE MMM dd HH:mm:ss zzz yyyy", "Thu Dec 10 17:06:59 GMT 2020".into(), Ok("t-2020.12.10")),
        ("uuuu-MM-dd HH:mm:ss.SSSSSS", "2020-12-31 23:59:59.999999".into(), Ok("t-2020.12.31")),
        ("yyMMdd", Value::Int32(991_231), Ok("t-2099.12.31")),
        ("dd/MM/yyyy", "12/31/2020".into(), mismatch),
        ("dd/MM/yyyy", "30/02/2020".into(), mismatch),
        ("yyyy-MM-dd", "2020-12-31T23:00-05:00".into(), mismatch),
    ] {
        let config = [("message.timestamp.keys", "missing,at"), ("message.timestamp.format", format)];
        check_topic("MessageTimestampRouter", &config, with_field("at", time), expected);
    }
}

#[test]
fn a_topic_comes_from_a_field_a_key_or_a_header() {
    let field = [("field", "to")];
    check_topic("ExtractTopic$Value", &field, with_field("to", "a"), Ok("a"));
    check_topic("ExtractTopic$Value", &field, with_field("to", 1), Err("must be a string"));
    check_topic("ExtractTopic$Value", &field, with_field("other", "a"), Err("missing or null"));
    check_topic(
        "ExtractTopic$Value",
        &[field[0], ("skip.missing.or.null", "true")],
        with_field("x", 1),
        Ok("t"),
    );
    check_topic("ExtractTopic$Key", &[], with_field("to", "a").with_key("b"), Ok("b"));
    let headers = vec![Header::new("to", "first"), Header::new("to", "last")];
    check_topic("ExtractTopic$Header", &field, Record { headers, ..with_field("to", "a") }, Ok("last"));
}

#[test]
fn a_tombstone_is_dropped_or_refused() {
    let tombstone = || Record::new("t".into(), Data::NULL);
    check_topic("TombstoneHandler", &[], tombstone(), Err("dropped"));
    check_topic("TombstoneHandler", &[("behavior", "fail")], tombstone(), Err("is a tombstone"));
    check_topic("TombstoneHandler", &[("behavior", "fail")], with_field("a", 1), Ok("t"));
}

#[test]
fn a_dropped_key_is_null() {
    for (behavior, is_optional) in [
        ("nullify", Ok(None)),
        ("retain", Ok(Some(false))),
        ("force_optional", Ok(Some(true))),
        ("validate", Err(())),
    ] {
        let record = with_field("a", 1).with_key("k");
        let result = apply(&format!("{CONFLUENT}.Drop$Key"), &[("schema.behavior", behavior)], record);
        assert!(result.iter().all(|record| record.key.value.is_null() && !record.value.value.is_null()));
        assert_eq!(
            result.map(|record| record.key.schema.map(|it| it.is_optional())).map_err(drop),
            is_optional
        );
    }
}

#[test]
fn fields_get_the_current_time_which_can_become_the_timestamp() {
    let schema = SchemaBuilder::structure()
        .field("text", Type::String)
        .field("time", SchemaBuilder::timestamp())
        .field("unit", SchemaBuilder::new(Type::String).optional().default_value("kg"));
    let row = Struct::from_values(schema.build(), vec!["a".into(), Value::Timestamp(0), Value::Null]);
    let class = format!("{COMMON}.TimestampNowField$Value");
    let fields = [("fields", "text,time,new")];
    let before = jiff::Timestamp::now().as_millisecond();
    let stamped = apply(&class, &fields, Record::new("t".into(), row)).unwrap();
    let row = stamped.value.value.as_struct().unwrap();
    assert_eq!(Vec::from_iter(row.iter().map(|(field, _)| &*field.name)), ["time", "unit", "text", "new"]);
    let now = row.values()[0].clone();
    assert_eq!(row.values(), [now.clone(), Value::Null, now.clone(), now]);
    let extract =
        |record| apply(&format!("{COMMON}.ExtractTimestamp$Value"), &[("field.name", "new")], record);
    for record in [stamped, apply(&class, &fields, with_field("a", 1)).unwrap()] {
        assert!(extract(record).unwrap().timestamp >= Some(before));
    }
    assert!(extract(with_field("new", "today")).is_err());
}

#[test]
fn a_null_does_not_become_the_default_of_its_column() {
    let created = &Fixture::read().sets["changes"][0].0;
    let routed = apply(
        "ByLogicalTableRouter",
        &[("topic.regex", ".*"), ("topic.replacement", "all")],
        created.clone(),
    );
    let row =
        apply("UnwrapFromEnvelope", &[("delete.handling.mode", "rewrite")], routed.unwrap()).unwrap().value;
    assert_eq!(row.value.as_struct().unwrap().get_without_default("city").unwrap(), &Value::Null);
}

#[test]
fn a_truncate_is_no_tombstone() {
    let truncate = Fixture::read().sets["changes"][4].0.clone();
    let error = apply("UnwrapFromEnvelope", &[("drop.deletes", "false")], truncate).unwrap_err();
    assert!(error.contains("would drop a truncate"), "{error}");
}

#[test]
fn replace_field_takes_its_old_names() {
    for (key, expected) in [("blacklist", "{}"), ("whitelist", "{a=1}")] {
        let class = "org.apache.kafka.connect.transforms.ReplaceField$Value";
        let mut record = with_field("a", 1);
        if let (Value::Map(map), "whitelist") = (&mut record.value.value, key) {
            map.put("b", 2);
        }
        assert_eq!(apply(class, &[(key, "a")], record).unwrap().value.value.to_string(), expected);
    }
}

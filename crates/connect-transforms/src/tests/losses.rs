//! A transform keeps a value, refuses the record, or counts the change.

use connect_api::testing::properties;
use connect_api::{Data, Health, Record, SchemaBuilder, Struct, Type, Value};
use connect_converters::JsonConverter;

use super::java::Fixture;
use super::{transform, with_payload};

pub fn plain_json() -> JsonConverter {
    let keys = properties(&[("schemas.enable", "false"), ("replace.null.with.default", "false")]);
    JsonConverter::new(&JsonConverter::config_def().parse(&keys).unwrap()).unwrap()
}

/// `setup` is a class and its keys. `expected` is a part of the value's JSON or of the error. An empty `warning` means none.
#[track_caller]
fn check(setup: &str, record: &Record, expected: &str, warning: &str) {
    let name = setup.split(' ').next().unwrap();
    let class = if name.contains('$') { format!("{}.{name}", crate::PACKAGE) } else { name.to_owned() };
    let mut transform =
        transform(&class, &Vec::from_iter(setup.split(' ').filter_map(|pair| pair.split_once('='))));
    let health = Health::default();
    transform.set_health(health.clone());
    let mut record = record.clone();
    let result = match transform.apply(&mut record, None) {
        Ok(_) if record.value.value.is_null() => "null".to_owned(),
        Ok(_) => String::from_utf8_lossy(plain_json().to_json(&record.value).unwrap().unwrap()).into_owned(),
        Err(error) => error.to_string(),
    };
    let warnings = health.warnings().concat();
    assert!(result.contains(expected), "{setup}: {result}");
    assert!(
        warnings.contains(warning) && warnings.is_empty() == warning.is_empty(),
        "{setup}, {result}: {warnings}"
    );
}

fn record(json: &'static str) -> Record {
    Record::new("t".into(), plain_json().parse(&json.into()).unwrap())
}

#[test]
fn a_cast_that_changes_a_value_is_counted() {
    for (kind, exact, changed) in [
        ("int8", "127", "300"),
        ("int32", "2.0", "2.5"),
        ("int64", "9007199254740993.0", "12345678901234567890123"),
        ("float32", "0.1", "0.123456789"),
        ("float64", "9007199254740992", "9007199254740993"),
        ("float64", r#""19.990""#, "0.12345678901234567890123"),
        ("float64", r#""0.10000000000000001""#, r#""0.10000000000000000555""#),
        ("boolean", "1", "2"),
        ("boolean", r#""FALSE""#, r#""1""#),
    ] {
        check(&format!("Cast$Value spec={kind}"), &record(exact), "", "");
        check(&format!("Cast$Value spec={kind}"), &record(changed), "", "Cast has changed");
    }
    let row = Struct::from_values(
        SchemaBuilder::structure().field("d", SchemaBuilder::date()).build(),
        vec![Value::Date(-165)],
    );
    check("Cast$Value spec=d:string", &Record::new("t".into(), row), "1969-07-20", "");
}

#[test]
fn fields_and_keys_do_not_replace_each_other_silently() {
    let insert = "InsertField$Value static.field=a static.value=x";
    for (setup, json, expected, warning) in [
        ("Flatten$Value", r#"{"a":{"b":1},"a.b":2}"#, "get the name a.b", ""),
        ("Flatten$Value", r#"{"a":{"b":1e999}}"#, r#"{"a.b":1E+999}"#, ""),
        ("ReplaceField$Value renames=a:b", r#"{"a":1,"b":2}"#, "get the name b", ""),
        ("ReplaceField$Value renames=a:b", r#"{"a":1,"b":null}"#, r#"{"b":1}"#, ""),
        (insert, r#"{"a":"x"}"#, "x", ""),
        (insert, r#"{"a":1}"#, "x", "overwritten the field a"),
        ("ValueToKey fields=id", "{}", "{}", "the same key"),
        ("ExtractField$Value field=id", "{}", "null", "without the field id"),
        ("ExtractField$Value field=id", r#"{"id":null}"#, "null", ""),
    ] {
        check(setup, &record(json), expected, warning);
    }

    let keys = [
        ("topic.regex", ".*"),
        ("topic.replacement", "all"),
        ("key.field.regex", "(.).*"),
        ("key.field.replacement", "$1"),
    ];
    let mut router = transform("ByLogicalTableRouter", &keys);
    let health = Health::default();
    router.set_health(health.clone());
    for (topic, warnings) in [("a1", 0), ("b1", 0), ("a2", 1)] {
        let _ = router.apply(&mut Record::new(topic.into(), Data::NULL), None).unwrap();
        assert_eq!(health.warnings().len(), warnings);
    }
}

#[test]
fn a_time_that_is_not_read_exactly_is_counted() {
    let micros = "unix.precision=microseconds";
    for (key, json, expected, warning) in [
        (micros, "5000", "5000", ""),
        (micros, "5001", "5000", "to the millisecond"),
        ("format=ss.SSS", r#""01.023Z""#, "1023", ""),
        ("format=ss.SSSSSS", r#""01.123000""#, "1123", ""),
        ("format=ss.SSSSSS", r#""01.123456""#, "1123", "inexactly"),
        ("format=ss.SSS", r#""01.5""#, "1005", "inexactly"),
        ("format=ss", r#""01+02:00""#, "1000", "inexactly"),
        ("format=MM-dd", r#""02-30""#, "", "inexactly"),
        ("format=yyyy unix.precision=nanoseconds", r#""9999""#, "64 bits", ""),
    ] {
        check(&format!("TimestampConverter$Value target.type=unix {key}"), &record(json), expected, warning);
    }
    let schema = SchemaBuilder::new(Type::Int64).name("io.debezium.time.MicroTimestamp").build();
    let time = Record::new("t".into(), Data::new(schema, 1i64));
    check(
        "TimestampConverter$Value target.type=Date unix.precision=milliseconds",
        &time,
        "0",
        "another unit",
    );
    check(&format!("TimestampConverter$Value target.type=Date {micros}"), &time, "0", "");
}

#[test]
fn a_null_stays_or_its_default_is_counted() {
    let unit = SchemaBuilder::new(Type::String).optional().default_value("kg");
    let row = Record::new("t".into(), Struct::new(SchemaBuilder::structure().field("unit", unit).build()));
    check("Flatten$Value", &row, "null", "");
    check("ReplaceField$Value exclude=unit", &row, "{}", "");
    for setup in ["ReplaceField$Value", "InsertField$Value topic.field=t", "ExtractField$Value field=unit"] {
        check(setup, &row, "kg", "null in the field unit");
        check(&format!("{setup} replace.null.with.default=false"), &row, "null", "");
    }
}

#[test]
fn dropped_change_events_are_counted() {
    let sets = Fixture::read().sets;
    for class in ["ExtractNewRecordState", "UnwrapFromEnvelope"] {
        let delete = &sets["changes"][3].0;
        check(class, &sets["changes"][4].0, "", "dropped a truncate");
        check(&format!("{class} delete.handling.mode=drop"), delete, "", "dropped a delete");
        check(&format!("{class} drop.tombstones=false"), delete, "", "");
    }
    check("EventRouter", &sets["outbox"][3].0, "", "dropped an update");
    check("EventRouter", &sets["outbox"][4].0, "", "");
}

#[test]
fn an_outbox_payload_is_expanded_exactly_or_counted() {
    let event = &Fixture::read().sets["payloads"][0].0;
    let long = r#"{"a":12345678901234567890123,"b":0.12345678901234567890123,"c":1}"#;
    for (payload, expected, warning) in [
        (long, long, ""),
        ("[0.10000000000000001]", "[0.1]", ""),
        ("[33.3333333333333333]", "[33.3333333333333333]", ""),
        (r#"[{"a":[1]},{"a":[0.5]}]"#, r#"[{"a":[1.0]},{"a":[0.5]}]"#, ""),
        ("[1,5000000000]", "[1,5000000000]", ""),
        ("[0.5,9007199254740993]", "[0.5,9007199254740993.0]", ""),
        ("[[],[1],[null]]", "[[],[1],[null]]", ""),
        ("[1,true]", r#""[1,true]""#, "not expanded"),
        ("{} {}", r#""{} {}""#, "not expanded"),
        ("[1e9999]", r#""[1e9999]""#, "not expanded"),
        (r#"{"a":[]}"#, "{}", "empty array"),
    ] {
        check("EventRouter table.expand.json.payload=true", &with_payload(event, payload), expected, warning);
    }
}

#[test]
fn a_literal_header_keeps_its_zeros() {
    let mut record = record("1");
    let _ = transform("InsertHeader", &[("header", "v"), ("value.literal", "007")])
        .apply(&mut record, None)
        .unwrap();
    assert_eq!(record.header("v"), Some(&"007".into()));
}

#[test]
fn a_fraction_that_only_java_reads_is_counted() {
    for (fraction, time, expected, warning) in [
        ("SSSSSS", "1123", "01.000123", "misleading"),
        ("SSSSSS", "1000", "01.000000", ""),
        ("S", "1005", "01.5", "misleading"),
        ("S", "1123", "01.123", ""),
        ("SSS000", "1005", "01.005000", ""),
    ] {
        let setup = format!("TimestampConverter$Value target.type=string format=ss.{fraction}");
        check(&setup, &record(time), expected, warning);
    }
    let format = crate::dates::DateFormat::new("ss.SSSSSS").unwrap();
    for time in 0..2000 {
        assert_eq!(format.parse(&format.format(time)), Some(time));
    }
}

#[test]
fn every_transform_reads_debeziums_times() {
    for (name, value, unix) in [
        ("Date", Value::Int32(2), 172_800_000),
        ("MicroTimestamp", Value::Int64(172_800_000_000), 172_800_000_000),
        ("ZonedTimestamp", "1970-01-03T01:00:00+01:00".into(), 172_800_000),
    ] {
        let time = SchemaBuilder::new(value.kind().unwrap()).name(format!("io.debezium.time.{name}"));
        let schema = SchemaBuilder::structure().field("at", time).field("id", Type::String).build();
        let row = Struct::from_values(schema.clone(), vec![value, "a".into()]);
        let apply = |class: &str, keys: &[(&str, &str)], value: &Struct| {
            let mut record = Record::new("t".into(), value.clone());
            let _ = transform(class, keys).apply(&mut record, None).unwrap();
            record
        };
        let record = Record::new("t".into(), row.clone());
        check("TimestampConverter$Value field=at target.type=Timestamp", &record, ":172800000,", "");
        let class = format!("{}.TimestampConverter$Value", crate::PACKAGE);
        let converted = apply(&class, &[("field", "at"), ("target.type", "unix")], &row);
        assert_eq!(converted.value.value.as_struct().unwrap().values()[0], Value::Int64(unix));
        let routed = apply("MessageTimestampRouter", &[("message.timestamp.keys", "at")], &row);
        assert_eq!(&*routed.topic, "t-1970.01.03");
        let class = "com.github.jcustenborder.kafka.connect.transform.common.ExtractTimestamp$Value";
        assert_eq!(apply(class, &[("field.name", "at")], &row).timestamp, Some(172_800_000));

        let envelope =
            SchemaBuilder::structure().name("t.Envelope").field("op", Type::String).field("after", schema);
        let event = Struct::from_values(envelope.build(), vec!["c".into(), row.into()]);
        let keys = [
            ("table.field.event.timestamp", "at"),
            ("table.field.event.key", "id"),
            ("table.field.event.payload", "id"),
            ("route.by.field", "id"),
        ];
        assert_eq!(apply("EventRouter", &keys, &event).timestamp, Some(172_800_000));
    }
}

//! A transform keeps a value, or refuses the record unless the change is accepted.

use connect_api::testing::properties;
use connect_api::{Data, Health, Loss, Record, SchemaBuilder, Struct, Type, Value};
use connect_converters::JsonConverter;

use super::java::Fixture;
use super::{transform, with_payload};

pub fn plain_json() -> JsonConverter {
    let keys = properties(&[("schemas.enable", "false"), ("replace.null.with.default", "false")]);
    JsonConverter::new(&JsonConverter::config_def().parse(&keys).unwrap()).unwrap()
}

/// The value's JSON or the error, and the warnings. `setup` is a class and its keys.
pub fn run(setup: &str, record: &Record, accepted: &str) -> (String, String) {
    let name = setup.split(' ').next().unwrap();
    let class = if name.contains('$') { format!("{}.{name}", crate::PACKAGE) } else { name.to_owned() };
    let mut transform =
        transform(&class, &Vec::from_iter(setup.split(' ').filter_map(|pair| pair.split_once('='))));
    let health = Health::default();
    let named = Loss::ALL.iter().filter(|(_, name, _)| accepted.contains(&format!("losses={name}")));
    health.accept_losses(named.map(|(loss, ..)| *loss).collect());
    transform.set_health(health.clone());
    let mut record = record.clone();
    let result = match transform.apply(&mut record, None) {
        Ok(_) if record.value.value.is_null() => "null".to_owned(),
        Ok(_) => String::from_utf8_lossy(plain_json().to_json(&record.value).unwrap().unwrap()).into_owned(),
        Err(error) => error.to_string(),
    };
    (result, health.warnings().concat())
}

/// `expected` is a part of the result. Unless `refusal` is empty, that needs the consent which an error with this part names.
#[track_caller]
pub fn check(setup: &str, record: &Record, expected: &str, refusal: &str) {
    let (mut result, mut warnings) = run(setup, record, "");
    if !refusal.is_empty() {
        assert!(result.contains(refusal), "{setup}: {result}");
        let key =
            result.split_once("To accept the loss, set the transform's key ").map_or("", |(_, key)| key);
        (result, warnings) = run(&format!("{setup} {}", key.trim_end_matches('.')), record, &result);
    }
    assert!(result.contains(expected) && !result.contains("To accept"), "{setup}: {result}");
    assert_eq!(warnings, "", "{setup}");
}

pub fn record(json: &'static str) -> Record {
    Record::new("t".into(), plain_json().parse(&json.into()).unwrap())
}

#[test]
fn a_cast_cuts_and_rounds_but_does_not_overflow() {
    for (kind, fitting, changed) in [
        ("int8", "127", "300"),
        ("int8", "-128.9", "128.0"),
        ("int32", "2.5", "3e9"),
        ("int64", "-0.12345678901234567890123", "12345678901234567890123"),
        ("int64", "1e18", "9.3e18"),
        ("float32", "0.123456789", "1e39"),
        ("float64", "9007199254740993", "1e999"),
        ("float64", r#""-Infinity""#, r#""1e999""#),
        ("boolean", "2", r#""yes""#),
        ("boolean", r#""FALSE""#, r#""1""#),
    ] {
        check(&format!("Cast$Value spec={kind}"), &record(fitting), "", "");
        check(&format!("Cast$Value spec={kind}"), &record(changed), "", "Cast would change");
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
    for (setup, json, expected, refusal) in [
        ("Flatten$Value", r#"{"a":{"b":1},"a.b":2}"#, "get the name a.b", ""),
        ("Flatten$Value", r#"{"a":{"b":1e999}}"#, r#"{"a.b":1E+999}"#, ""),
        ("ReplaceField$Value renames=a:b", r#"{"a":1,"b":2}"#, "get the name b", ""),
        ("ReplaceField$Value renames=a:b", r#"{"a":1,"b":null}"#, r#"{"b":1}"#, ""),
        (insert, r#"{"a":"x"}"#, "x", ""),
        (insert, r#"{"a":1}"#, "x", "overwrite the field a"),
        ("ValueToKey fields=id", "{}", "{}", "the same key"),
        ("ExtractField$Value field=id", r#"{"id":null}"#, "null", ""),
    ] {
        check(setup, &record(json), expected, refusal);
    }
    check(
        "ExtractField$Key field=id",
        &record("1").with_key(record("{}").value),
        "1",
        "without the field id",
    );
    let (result, warning) = run("ExtractField$Value field=id", &record("{}"), "");
    assert!(result == "null" && warning.contains("without the field id"), "{warning}");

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
fn a_time_that_would_be_misread_is_refused() {
    let micros = "unix.precision=microseconds";
    for (key, json, expected, refusal) in [
        (micros, "5000", "5000", ""),
        (micros, "5001", "5001", ""),
        ("format=ss.SSS", r#""01.023Z""#, "1023", ""),
        ("format=ss.SSSSSS", r#""01.123000""#, "1123", ""),
        ("format=ss.SSSSSS", r#""01.123456""#, "1123", "to milliseconds"),
        ("format=ss.SSSSSS unix.precision=microseconds", r#""01.123456""#, "1123456", ""),
        ("format=ss.SSS", r#""01.5""#, "1005", "as another time"),
        ("format=mm:ss", r#""00:01.5+02:00""#, "1000", "as another time"),
        ("format=mm:ss", r#""00:01.5+00:00""#, "1000", ""),
        ("format=yyyy-MM-dd", r#""1970-01-02T10:00:00-05:00""#, "86400000", ""),
        ("format=MM-dd", r#""02-30""#, "", "as another time"),
        ("format=yyyy unix.precision=nanoseconds", r#""9999""#, "64 bits", ""),
    ] {
        check(&format!("TimestampConverter$Value target.type=unix {key}"), &record(json), expected, refusal);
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
fn a_null_stays_unless_the_key_asks_for_the_default() {
    let unit = SchemaBuilder::new(Type::String).optional().default_value("kg");
    let row = Record::new("t".into(), Struct::new(SchemaBuilder::structure().field("unit", unit).build()));
    check("Flatten$Value", &row, "null", "");
    check("ReplaceField$Value exclude=unit", &row, "{}", "");
    for setup in ["ReplaceField$Value", "InsertField$Value topic.field=t", "ExtractField$Value field=unit"] {
        check(setup, &row, "null", "");
        check(&format!("{setup} replace.null.with.default=true"), &row, "kg", "");
    }
    check("ValueToKey fields=unit", &row, "null", "A key has a null in the field unit");
}

#[test]
fn a_change_event_is_dropped_only_by_choice() {
    let sets = Fixture::read().sets;
    let delete = &sets["changes"][3].0;
    let truncate = &sets["changes"][4].0;
    check("UnwrapFromEnvelope", delete, "null", "drop a delete");
    for class in ["ExtractNewRecordState", "UnwrapFromEnvelope"] {
        check(class, truncate, "null", "drop a truncate");
        check(&format!("{class} drop.tombstones=false"), truncate, "null", "drop a truncate");
        check(&format!("{class} drop.tombstones=false"), delete, "null", "");
        for event in [delete, truncate] {
            check(&format!("{class} delete.handling.mode=drop"), event, "null", "");
        }
    }
    check("EventRouter", &sets["outbox"][3].0, "null", "Unexpected update");
    for event in [&sets["outbox"][4].0, truncate] {
        check("EventRouter", event, "null", "");
    }
}

#[test]
fn an_outbox_payload_is_expanded_exactly_or_not_at_all() {
    let event = &Fixture::read().sets["payloads"][0].0;
    let long = r#"{"a":12345678901234567890123,"b":0.12345678901234567890123,"c":1}"#;
    for (payload, expected, refusal) in [
        (long, long, ""),
        ("[0.10000000000000001]", "[0.1]", ""),
        ("[33.3333333333333333]", "[33.3333333333333333]", ""),
        (r#"[{"a":[1]},{"a":[0.5]}]"#, r#"[{"a":[1.0]},{"a":[0.5]}]"#, ""),
        ("[1,5000000000]", "[1,5000000000]", ""),
        ("[0.5,9007199254740993]", "[0.5,9007199254740993.0]", ""),
        ("[[],[1],[null]]", "[[],[1],[null]]", ""),
        ("[1,true]", r#""[1,true]""#, ""),
        ("{} {}", r#""{} {}""#, ""),
        ("[1e9999]", r#""[1e9999]""#, ""),
        (r#"{"a":[],"b":{"c":[]}}"#, r#"{"b":{"c":[]},"a":[]}"#, ""),
        (r#"{"a":1,"a":2}"#, r#"{"a":2}"#, "repeated name"),
    ] {
        check("EventRouter table.expand.json.payload=true", &with_payload(event, payload), expected, refusal);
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
fn a_fraction_that_only_java_reads_is_refused() {
    for (fraction, time, expected, refusal) in [
        ("SSSSSS", "1123", "01.123000", ""),
        ("SSSSSS", "1000", "01.000000", ""),
        ("S", "1005", "01.5", "misleading"),
        ("S", "1123", "01.123", ""),
        ("SSS000", "1005", "01.005000", ""),
    ] {
        let setup = format!("TimestampConverter$Value target.type=string format=ss.{fraction}");
        check(&setup, &record(time), expected, refusal);
    }
    let format = crate::dates::DateFormat::new("ss.SSSSSS").unwrap();
    for time in 0..2000 {
        assert_eq!(format.parse(&format.format(time)), Some(time));
    }
}

#[test]
fn the_pattern_of_a_result_need_not_fit_a_typed_text() {
    let time = SchemaBuilder::new(Type::String).name("io.debezium.time.ZonedTimestamp");
    let schema = SchemaBuilder::structure().field("at", time).build();
    let row = Struct::from_values(schema, vec!["2026-01-31T09:30:00.123456Z".into()]);
    let setup = "TimestampConverter$Value field=at target.type=string format=dd.MM.yyyy";
    check(setup, &Record::new("t".into(), row), "31.01.2026", "");
}

#[test]
fn a_fine_time_keeps_its_digits_or_is_refused() {
    let typed = |name: &str, value: Value| {
        let schema = SchemaBuilder::new(value.kind().unwrap()).name(format!("io.debezium.time.{name}"));
        Record::new("t".into(), Data::new(schema.build(), value))
    };
    let text = typed("ZonedTimestamp", "1970-01-01T00:00:01.123456Z".into());
    for record in
        [&text, &typed("MicroTimestamp", 1_123_456i64.into()), &typed("IsoTime", "00:00:01.123456Z".into())]
    {
        for (keys, expected, refusal) in [
            ("Timestamp format=yyyy", "1123", "to milliseconds"),
            ("Time", "1123", "to milliseconds"),
            ("Timestamp unix.precision=microseconds", "1123", ""),
            ("Time unix.precision=microseconds", "1123", ""),
            ("Date", "0", ""),
            ("unix unix.precision=microseconds", "1123456", ""),
            ("string format=ss.SSSSSS", "01.123456", ""),
            ("string format=ss.SSS", "01.123\"", ""),
        ] {
            check(&format!("TimestampConverter$Value target.type={keys}"), record, expected, refusal);
        }
    }
    check("TimestampConverter$Value target.type=unix", &text, "1123", "to milliseconds");
    check("Cast$Value spec=int64", &text, "1123", "to milliseconds");
    check("Cast$Value spec=string", &text, "01.123456Z", "");
}

#[test]
fn a_text_of_the_jdbc_source_converts_as_connects_type_would() {
    use connect_api::java::{LEGACY_CALENDAR, ZONE_OFFSET_MS};
    for (name, (key, value), text, millis) in [
        ("ZonedTimestamp", (LEGACY_CALENDAR, "true"), "0001-01-01T00:00:00Z", "-62135769600000"),
        ("ZonedTimestamp", ("", ""), "0001-01-01T00:00:00Z", "-62135596800000"),
        ("ZonedTimestamp", (LEGACY_CALENDAR, "true"), "9999-12-31T23:59:59Z", "253402300799000"),
        ("ZonedTimestamp", ("", ""), "infinity", "9223372036825200000"),
        ("IsoTime", (ZONE_OFFSET_MS, "3600000"), "00:30:00Z", "84600000"),
        ("IsoTime", ("", ""), "24:00:00Z", "86400000"),
    ] {
        let schema = SchemaBuilder::new(Type::String).name(format!("io.debezium.time.{name}"));
        let record = Record::new("t".into(), Data::new(schema.parameter(key, value).build(), text));
        check("Cast$Value spec=int64", &record, millis, "");
        check("TimestampConverter$Value target.type=unix", &record, millis, "");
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

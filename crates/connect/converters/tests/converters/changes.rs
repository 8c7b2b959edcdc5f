//! A converter keeps a value, or refuses it unless its change is accepted.

use barnabas_schema_client::{Definition, Format};
use connect_api::{Bytes, Data, Health, Loss, Map, Result, Role, Schema, SchemaBuilder, Struct, Type, Value};

use crate::registry::{foreign, registry};
use crate::{Subject, kafka};

/// The conversion fails with `part`, and passes without a warning once the loss that the error names is accepted.
#[track_caller]
fn check_refused<T: std::fmt::Debug>(
    subject: &mut Subject,
    convert: impl Fn(&mut Subject) -> Result<T>,
    part: &str,
) -> T {
    let error = convert(subject).unwrap_err().to_string();
    assert!(error.contains(part), "{part}: {error}");
    let named = Loss::ALL.iter().filter(|(_, name, _)| error.contains(&format!("losses={name}")));
    let health = Health::default();
    health.accept_losses(named.map(|(loss, ..)| *loss).collect());
    subject.converter.set_health(health.clone());
    let converted = convert(subject).unwrap();
    assert!(health.warnings().is_empty());
    converted
}

#[test]
fn a_value_that_does_not_fit_is_refused_with_its_field_and_both_types() {
    for (kind, fitting, misfit, types) in [
        ("int8", "-128", "128", "NUMBER does not fit the type INT8"),
        ("int32", "2.0", "2.5", "NUMBER"),
        ("int64", "9223372036854775807", "9223372036854775808", "NUMBER"),
        ("int64", "null", r#""7""#, "STRING does not fit the type INT64"),
        ("double", r#""-Infinity""#, r#""1.5""#, "STRING"),
        ("double", "0.12345678901234567890123", "1e999", "NUMBER"),
        ("float", "16777217", "1e39", "NUMBER"),
        ("int64", "1e18", "9007199254740993.5", "NUMBER"),
        ("boolean", "false", "1", "NUMBER"),
        ("string", r#""""#, "1", "NUMBER"),
    ] {
        let mut subject = Subject::new("Json", "t", &[]);
        let schema =
            format!(r#"{{"type":"struct","fields":[{{"field":"a","type":"{kind}","optional":true}}]}}"#);
        let record = |value| format!(r#"{{"schema":{schema},"payload":{{"a":{value}}}}}"#);
        subject.decode(record(fitting)).unwrap();
        let part = format!("in the field a, because this JSON {types}");
        check_refused(&mut subject, |subject| subject.decode(record(misfit)), &part);
    }
}

#[test]
fn floats_that_are_not_finite_are_read_back() {
    for number in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
        let read = Subject::new("Json", "changes", &[]).round_trip(&Data::from(number));
        assert_eq!(read.value.to_string(), Value::from(number).to_string());
    }
}

fn null_with_default() -> Data {
    row_of(SchemaBuilder::new(Type::Int32).optional().default_value(5), Value::Null)
}

const REPLACING: [(&str, (&str, &str)); 3] = [
    ("Json", ("replace.null.with.default", "true")),
    ("JsonSchema", ("ignore.default.for.nullables", "false")),
    ("Avro", ("ignore.default.for.nullables", "false")),
];

#[test]
fn a_null_stays_null_unless_the_key_asks_for_the_default() {
    for (name, replacing) in REPLACING {
        let read = |config: &[(&str, &str)]| {
            Subject::new(name, &format!("null-{name}"), config)
                .round_trip(&null_with_default())
                .value
                .to_string()
        };
        assert_eq!(read(&[]), "Struct{}", "{name}");
        assert_eq!(read(&[replacing]), "Struct{n=5}", "{name}");
    }
}

#[test]
fn an_absent_member_and_a_forbidden_null_get_the_default() {
    let schema = r#"{"type":"struct","fields":[
        {"field":"a","type":"int8","optional":true,"default":1},{"field":"b","type":"int8","default":2}]}"#;
    let read = Subject::new("Json", "t", &[("schema.content", schema)]).decode(r#"{"b":null}"#).unwrap();
    assert_eq!(read.value.to_string(), "Struct{a=1,b=2}");
}

#[test]
fn a_null_in_a_key_with_a_default_needs_a_choice() {
    for (name, (key, _)) in REPLACING {
        let encode = |config: &[(&str, &str)]| {
            Subject::with_role(Role::Key, name, &format!("null-{name}"), config).encode(&null_with_default())
        };
        assert!(encode(&[]).unwrap_err().message().contains(key));
        assert_ne!(encode(&[(key, "true")]).unwrap(), encode(&[(key, "false")]).unwrap());
    }
}

#[test]
fn parts_of_a_record_are_not_dropped() {
    let plain = ("schemas.enable", "false");
    let typed = ("schema.content", r#"{"type":"struct","fields":[{"field":"a","type":"int8"}]}"#);
    let cases: [(_, _, &[u8], &[u8], _); 7] = [
        ("Json", plain, b"{}\n\0", b"{}\n{}", "after the first"),
        ("Json", plain, br#"{"a":1,"a":1}"#, br#"{"a":1,"a":2}"#, "repeated name"),
        ("Json", plain, br#""\ud83d\ude00\ufffd""#, br#""\ud83d""#, "U+FFFD"),
        ("Json", typed, br#"{"a":1,"a":1,"projected":2}"#, br#"{"a":1,"a":2}"#, "repeated name"),
        (
            "Json",
            ("schemas.enable", "true"),
            br#"{"schema":{"type":"struct","fields":[]},"payload":{"b":null}}"#,
            br#"{"schema":{"type":"struct","fields":[]},"payload":{"b":2}}"#,
            "schema lacks",
        ),
        ("String", ("converter.encoding", "UTF-8"), "\u{fffd}".as_bytes(), b"caf\xe9", "U+FFFD"),
        ("String", ("converter.encoding", "UTF-16"), b"\xff\xfe\xfd\xff", b"\0a\0", "U+FFFD"),
    ];
    for (name, setting, whole, lossy, part) in cases {
        let mut subject = Subject::new(name, "t", &[setting]);
        subject.decode(whole).unwrap();
        check_refused(&mut subject, |subject| subject.decode(lossy), part);
    }
}

#[test]
fn a_key_that_is_not_text_keeps_its_bytes() {
    let bytes = Bytes::from_static(b"\0\0\0\0\x01\xfe");
    let mut keys = Subject::with_role(Role::Key, "String", "t", &[]);
    assert_eq!(keys.decode(bytes.clone()).unwrap().value, bytes.clone().into());
    keys.converter.set_health(crate::accepting());
    assert_eq!(keys.decode(bytes).unwrap().value, "\0\0\0\0\x01\u{fffd}".into());
}

#[test]
fn text_keeps_its_characters_and_milliseconds() {
    let mut latin = Subject::new("String", "t", &[("converter.encoding", "ISO-8859-1")]);
    latin.encode(&"é".into()).unwrap();
    check_refused(&mut latin, |subject| subject.encode(&"€".into()), "question marks");

    let times = row_of(SchemaBuilder::array(None), vec![Value::Timestamp(1000), Value::Timestamp(-1)]);
    let text = Subject::new("String", "t", &[]).encode(&times).unwrap().unwrap();
    assert_eq!(text, "Struct{n=[Thu Jan 01 00:00:01 UTC 1970, Wed Dec 31 23:59:59.999 UTC 1969]}");
    let mut keys = Subject::with_role(Role::Key, "String", "t", &[]);
    let key = check_refused(&mut keys, |subject| subject.encode(&times), "milliseconds");
    assert_eq!(key.unwrap(), times.value.to_string());
}

#[test]
fn what_connects_types_lack_of_protobuf_is_refused() {
    let text =
        "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; import 'google/type/timeofday.proto';
        message M { repeated uint64 n = 1; google.protobuf.Timestamp t = 2; google.type.TimeOfDay d = 4; }";
    let record =
        |json: &str| foreign("lossy", &Definition::new(Format::Protobuf, text), &json.parse().unwrap());
    let whole = record(r#"{"n":["9223372036854775807"],"t":"2020-01-01T00:00:00.001Z"}"#);
    for (lossy, part) in [
        (record(r#"{"n":["9223372036854775808"]}"#), "negative one, in the field n"),
        ([&whole[..], &[3 << 3, 1]].concat().into(), "schema lacks"),
    ] {
        let mut subject = Subject::new("Protobuf", "lossy", &[]);
        subject.decode(whole.clone()).unwrap();
        check_refused(&mut subject, |subject| subject.decode(lossy.clone()), part);
    }

    let fine = record(r#"{"t":"1970-01-01T00:00:00.001000001Z","d":{"hours":1,"nanos":5000}}"#);
    let read = |config: &[(&str, &str)]| Subject::new("Protobuf", "lossy", config).decode(fine.clone());
    assert!(read(&[]).unwrap_err().message().contains("milliseconds, in the field t"));
    let times = |mode| {
        read(&[("time.precision.mode", mode)]).unwrap().value.as_struct().unwrap().values()[1..].to_vec()
    };
    assert_eq!(times("connect"), [Value::Timestamp(1), Value::Time(3_600_000)]);
    assert_eq!(times("isostring"), ["1970-01-01T00:00:00.001000001Z", "01:00:00.000005Z"].map(Value::from));
}

const UNLABELLED: (&str, &str) = ("optional.for.nullables", "false");

fn nullable(value: impl Into<Value>) -> Data {
    row_of(Schema::optional(Type::Int32), value)
}

#[test]
fn a_protobuf_subject_gets_labels_when_it_is_new_or_at_its_first_null() {
    let versions = |topic: &str| registry().version(&format!("{topic}-value"), None).unwrap().version;
    Subject::new("Protobuf", "labels-old", &[UNLABELLED]).encode(&nullable(1)).unwrap();
    for (topic, expected) in [("labels-new", 1), ("labels-old", 2)] {
        let mut subject = Subject::new("Protobuf", topic, &[]);
        assert_eq!(subject.round_trip(&nullable(0)).value.to_string(), "Struct{n=0}");
        assert_eq!(versions(topic), Some(1));
        assert_eq!(subject.round_trip(&nullable(Value::Null)).value.to_string(), "Struct{}");
        assert_eq!(versions(topic), Some(expected));
        // A restart does not go back to the old schema.
        assert_eq!(Subject::new("Protobuf", topic, &[]).encode(&nullable(0)), subject.encode(&nullable(0)));
    }
}

#[test]
fn a_null_that_protobuf_cannot_label_is_refused() {
    let fixed = [("auto.register.schemas", "false")];
    for (role, config) in
        [(Role::Key, &[][..]), (Role::Value, &fixed), (Role::Value, &LATEST[..2]), (Role::Value, &LATEST)]
    {
        let mut consenting = Subject::with_role(role, "Protobuf", "unlabelled", &[UNLABELLED]);
        consenting.encode(&nullable(Value::Null)).unwrap();
        let mut subject = Subject::with_role(role, "Protobuf", "unlabelled", config);
        for _ in 0..2 {
            let error = subject.encode(&nullable(Value::Null)).unwrap_err();
            assert!(error.message().contains("optional.for.nullables=false"), "{config:?}: {error}");
            assert_eq!(subject.encode(&nullable(0)), consenting.encode(&nullable(0)), "{config:?}");
        }
    }
    Subject::new("Protobuf", "labelled", &[]).encode(&nullable(1)).unwrap();
    let read = Subject::new("Protobuf", "labelled", &LATEST).round_trip(&nullable(Value::Null));
    assert_eq!(read.value.to_string(), "Struct{}");

    let list = SchemaBuilder::array(Schema::of(Type::Int32)).optional().build();
    let mut subject = Subject::new("Protobuf", "null-list", &[]);
    let metadata =
        SchemaBuilder::structure().name("io.debezium.connector.schema.Column").field("n", list.clone());
    subject.encode(&Struct::new(metadata.build()).into()).unwrap();
    subject.topic = "null-list-of-user".to_owned();
    check_refused(&mut subject, |subject| subject.encode(&row_of(list.clone(), Value::Null)), "null array");
}

#[test]
fn what_a_format_cannot_hold_is_refused() {
    let twins = SchemaBuilder::structure().field("a-b", Type::Int32).field("a b", Type::Int32).build();
    let twins = Data::from(Struct::from_values(twins, vec![1.into(), 2.into()]));
    let row = |names: &[&str]| {
        let schema =
            names.iter().fold(SchemaBuilder::structure(), |builder, name| builder.field(*name, Type::Int32));
        Data::from(Struct::from_values(schema.build(), vec![1.into(); names.len()]))
    };
    for name in ["Avro", "Protobuf"] {
        let topic = format!("refused-{name}");
        let mut subject = Subject::new(name, &topic, &[("scrub.invalid.names", "true")]);
        assert!(subject.encode(&twins).unwrap_err().message().contains("a_b"));
        subject.encode(&row(&["old"])).unwrap();
        let mut latest =
            Subject::new(name, &topic, &[("auto.register.schemas", "false"), ("use.latest.version", "true")]);
        assert!(latest.encode(&row(&["old", "added"])).unwrap_err().message().contains("added"));
    }
    let keys = SchemaBuilder::map(Schema::optional(Type::String), Schema::of(Type::Int32)).build();
    let map = Map::from_iter([(Value::Null, 1), ("null".into(), 2)]);
    assert!(Subject::new("Json", "t", &[]).encode(&Data::new(keys, map)).is_err());

    let mut avro = Subject::new("Avro", "refused-text", &[]);
    let bytes = avro.encode(&"e".into()).unwrap().unwrap();
    assert!(avro.decode([&bytes[..6], b"\xe9"].concat()).unwrap_err().message().contains("UTF-8"));
    let mut avro = Subject::new("Avro", "refused-number", &[]);
    let number = |text: &str| Data::schemaless(Value::Decimal(text.parse().unwrap()));
    assert_eq!(avro.round_trip(&number("0.10000000000000001")).value, 0.1.into());
    assert!(avro.encode(&number("0.10000000000000000001")).is_err());
}

#[test]
fn a_header_gets_a_type_only_if_that_keeps_its_value() {
    let mut converter = kafka::converter("storage.SimpleHeaderConverter");
    let mut read = |bytes: Bytes| converter.decode_header("t", "h", Some(&bytes)).unwrap().value;
    for text in
        ["00420", "12:30", "1,2", "+4930", r#"{"a":1,"a":2}"#, "0.1234567891", "2020-13-45", "null", "[01]"]
    {
        assert_eq!(read(text.into()), text.into());
    }
    for text in [
        "19.90",
        "1e3",
        "2.0",
        "0.0001",
        "2024-01-01T00:00:00.000Z",
        "[1, 2.50]",
        r#"{"b": ["2024-01-01"], "a": []}"#,
    ] {
        assert_ne!(read(text.into()), text.into());
        assert_eq!(read(text.into()), connect_api::values::parse(text).value);
    }
    assert_eq!(read("420".into()), Value::Int16(420));
    assert_eq!(read("1969-07-20".into()), Value::Date(-165));
    assert_eq!(read(r#"["a b", "c"]"#.into()), Value::Array(vec!["a b".into(), "c".into()]));
    assert_eq!(read(Bytes::from_static(b"\xff")), Bytes::from_static(b"\xff").into());
}

fn row_of(schema: impl Into<Schema>, value: impl Into<Value>) -> Data {
    Struct::from_values(SchemaBuilder::structure().field("n", schema).build(), vec![value.into()]).into()
}

#[test]
fn a_long_json_number_keeps_the_registered_schema() {
    let text = "33.3333333333333333";
    let list = |items: SchemaBuilder, item: Value| {
        row_of(SchemaBuilder::array(items.optional().build()).optional(), vec![item])
    };
    let short = list(SchemaBuilder::new(Type::Float64), Value::Float64(text.parse().unwrap()));
    let long = list(connect_converters::numeric_decimal(16), Value::Decimal(text.parse().unwrap()));
    for name in ["Avro", "Protobuf", "JsonSchema"] {
        let mut subject = Subject::new(name, &format!("long-number-{name}"), &[]);
        let first = subject.encode(&short).unwrap().unwrap();
        let encode = |subject: &mut Subject| subject.encode(&long).map(Option::unwrap);
        if name == "JsonSchema" {
            assert_eq!(
                encode(&mut subject).unwrap(),
                [&first[..5], format!(r#"{{"n":[{text}]}}"#).as_bytes()].concat()
            );
        } else {
            assert_eq!(check_refused(&mut subject, encode, "to a double, in the field n"), first);
        }
    }
}

#[test]
fn an_empty_json_array_declares_no_type() {
    let empty = row_of(connect_converters::empty_array(), Vec::new());
    let mut avro = Subject::new("Avro", "empty-Avro", &[]);
    check_refused(&mut avro, |subject| subject.encode(&empty), "empty array");
    let json = Subject::new("JsonSchema", "empty-JsonSchema", &[]).encode(&empty).unwrap().unwrap();
    assert!(json.ends_with(br#"{"n":[]}"#));
    let mut protobuf = Subject::new("Protobuf", "empty-Protobuf", &[]);
    protobuf.encode(&empty).unwrap();
    let filled = row_of(SchemaBuilder::array(Schema::optional(Type::Int32)).optional(), vec![1.into()]);
    for mut subject in [avro, protobuf] {
        subject.encode(&filled).unwrap();
    }
}

const LATEST: [(&str, &str); 3] = [
    ("auto.register.schemas", "false"),
    ("use.latest.version", "true"),
    ("latest.compatibility.strict", "false"),
];

#[test]
fn a_chosen_schema_with_another_unit_of_time_is_refused() {
    let micros =
        row_of(SchemaBuilder::new(Type::Int64).name("io.debezium.time.MicroTimestamp").optional(), 1i64);
    let avro = r#"{"type":"record","name":"R","fields":[
        {"name":"n","type":["null",{"type":"long","logicalType":"timestamp-micros"}]}]}"#;
    foreign("unit-Avro", &Definition::new(Format::Avro, avro), &serde_json::json!({"n": null}));
    Subject::new("JsonSchema", "unit-JsonSchema", &[]).encode(&micros).unwrap();
    for name in ["Avro", "JsonSchema"] {
        let mut subject = Subject::new(name, &format!("unit-{name}"), &LATEST);
        subject.encode(&micros).unwrap();
        subject.encode(&row_of(Type::Int64, 1i64)).unwrap();
        let error = subject.encode(&row_of(SchemaBuilder::timestamp(), Value::Timestamp(1))).unwrap_err();
        assert!(error.message().contains("another unit"), "{error}");
    }
}

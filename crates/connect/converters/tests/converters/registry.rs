//! Avro, Protobuf and JSON Schema with a real registry. The crate `schemas` has codecs of its own, which check the bytes.

use barnabas_schema_client::{Definition, Format, Reference, Registry};
use connect_api::testing::properties;
use connect_api::{
    Bytes, Data, Decimal, ErrorKind, Map, PluginKind, Role, SchemaBuilder, Struct, Type, Value,
};
use serde_json::{Value as Json, json};

use crate::{PLUGINS, Subject, notation, registry_url};

pub const CONVERTERS: [&str; 3] = ["Avro", "Protobuf", "JsonSchema"];

pub fn registry() -> Registry {
    Registry::new(&registry_url()).unwrap()
}

fn sale() -> Data {
    let schema = SchemaBuilder::structure()
        .name("shop.Sale")
        .field("id", Type::Int16)
        .field("note", SchemaBuilder::new(Type::String).optional())
        .field("unit", SchemaBuilder::new(Type::String).optional().default_value("kg"))
        .field("price", SchemaBuilder::decimal(2))
        .field("day", SchemaBuilder::date())
        .field("sizes", SchemaBuilder::map(Some(Type::Int32.into()), Some(Type::Boolean.into())));
    let price = Value::Decimal("123.45".parse().unwrap());
    let values = vec![
        7i16.into(),
        Value::Null,
        Value::Null,
        price,
        Value::Date(19_782),
        Map::from_iter([(1, true)]).into(),
    ];
    Struct::from_values(schema.build(), values).into()
}

/// The subject's latest schema, and the record as `schemas` reads it with that.
fn written(topic: &str, bytes: &[u8]) -> (String, Json) {
    let latest = registry().version(&format!("{topic}-value"), None).unwrap();
    let framed = barnabas_schema_client::wire::Framed::read(None, bytes).unwrap();
    assert_eq!(framed.id, barnabas_schema_client::SchemaId::Id(latest.id));
    let (message, payload) = framed.payload(latest.stored.schema.format()).unwrap();
    (latest.stored.definition.text.clone(), latest.stored.schema.decode_plain(payload, &message).unwrap())
}

/// A record as another program writes it.
pub fn foreign(topic: &str, definition: &Definition, value: &Json) -> Bytes {
    registry()
        .register(&format!("{topic}-value"), definition, false)
        .unwrap()
        .encode(value, &[])
        .unwrap()
        .into()
}

#[test]
fn avro_has_confluents_schema() {
    let bytes = Subject::new("Avro", "avro-sale", &[]).encode(&sale()).unwrap().unwrap();
    let (schema, value) = written("avro-sale", &bytes);
    let expected = r#"{"type":"record","name":"Sale","namespace":"shop","fields":[
        {"name":"id","type":{"type":"int","connect.type":"int16"}},
        {"name":"note","type":["null","string"],"default":null},
        {"name":"unit","type":[{"type":"string","connect.default":"kg"},"null"],"default":"kg"},
        {"name":"price","type":{"type":"bytes","scale":2,"precision":64,"connect.version":1,"connect.parameters":{"scale":"2"},
            "connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"}},
        {"name":"day","type":{"type":"int","connect.version":1,"connect.name":"org.apache.kafka.connect.data.Date","logicalType":"date"}},
        {"name":"sizes","type":{"type":"array","items":{"type":"record","name":"MapEntry","namespace":"io.confluent.connect.avro",
            "fields":[{"name":"key","type":"int"},{"name":"value","type":"boolean"}]}}}],"connect.name":"shop.Sale"}"#;
    assert_eq!(schema, expected.split_whitespace().collect::<String>());
    assert_eq!(
        value,
        json!({"id": 7, "note": null, "unit": null, "price": "09", "day": 19782, "sizes": [{"key": 1, "value": true}]})
    );
}

#[test]
fn protobuf_and_json_are_read_by_other_programs() {
    let bytes = Subject::new("Protobuf", "proto-sale", &[]).encode(&sale()).unwrap().unwrap();
    let (price, day) =
        (json!({"value": "MDk=", "precision": 5, "scale": 2}), json!({"year": 2024, "month": 2, "day": 29}));
    let sizes = json!([{"key": 1, "value": true}]);
    assert_eq!(written("proto-sale", &bytes).1, json!({"id": 7, "price": price, "day": day, "sizes": sizes}));
    let config = [
        ("decimal.format", "numeric"),
        ("json.fail.invalid.schema", "true"),
        ("ignore.default.for.nullables", "true"),
    ];
    let bytes = Subject::new("JsonSchema", "json-sale", &config).encode(&sale()).unwrap().unwrap();
    let expected =
        json!({"id": 7, "note": null, "unit": null, "price": 123.45, "day": 19782, "sizes": sizes});
    assert_eq!(written("json-sale", &bytes).1, expected);
}

pub fn foreign_cases() -> [(&'static str, Definition, Json); 3] {
    let avro = r#"{"type":"record","name":"a.Event","fields":[
        {"name":"kind","type":{"type":"enum","name":"Kind","symbols":["ON","OFF"]}},
        {"name":"again","type":["null","Kind"]},
        {"name":"any","type":["null","long",{"type":"record","name":"Point","fields":[{"name":"x","type":"float","default":1.5}]}]},
        {"name":"sum","type":{"type":"fixed","name":"Sum","size":2,"logicalType":"decimal","precision":4,"scale":1}},
        {"name":"times","type":{"type":"map","values":{"type":"long","logicalType":"timestamp-millis"}}}]}"#;
    let protobuf = "syntax = 'proto3'; package a; import 'google/protobuf/timestamp.proto'; import 'confluent/type/decimal.proto';
        message Event { enum Kind { ON = 0; OFF = 1; } message Point { float x = 1; }
            Kind kind = 9; oneof any { uint32 count = 2; Point point = 3; } optional sint32 again = 4;
            map<string, google.protobuf.Timestamp> open_times = 5; repeated bytes parts = 6;
            confluent.type.Decimal sum = 7 [(confluent.field_meta) = { params: [{ key: 'scale', value: '1' }] }]; }";
    let json = r##"{"title":"Event","allOf":[{"$ref":"#/definitions/base"}],"properties":{
        "again":{"type":["integer","null"]},"any":{"oneOf":[{"type":"string"},{"$ref":"#/definitions/point"}]},"free":{"type":"object"}},
        "definitions":{"base":{"properties":{"kind":{"enum":["ON","OFF"]}}},"point":{"properties":{"x":{"type":"number","default":1.5}}}}}"##;
    let times = json!({"t": "1970-01-01T00:00:01.5Z"});
    [
        (
            "Avro",
            Definition::new(Format::Avro, avro),
            json!({"kind": "OFF", "again": "ON", "any": {"x": 2}, "sum": "\u{ff}\u{fe}", "times": {"t": 1500}}),
        ),
        (
            "Protobuf",
            Definition::new(Format::Protobuf, protobuf),
            json!({"kind": "OFF", "point": {"x": 2}, "openTimes": times, "parts": ["YQ=="], "sum": {"value": "/g==", "scale": 1}}),
        ),
        (
            "JsonSchema",
            Definition::new(Format::Json, json),
            json!({"kind": "OFF", "any": {}, "free": {"a": [1]}, "other": 1}),
        ),
    ]
}

#[test]
fn records_of_other_programs_are_read_and_written_again() {
    let expected = [
        r#"Struct{kind=OFF,again=ON,any=Struct{Point=Struct{x=2.0}},sum=-0.2,times={t=Thu Jan 01 00:00:01 UTC 1970}}"#,
        r#"Struct{any_0=Struct{point=Struct{x=2.0}},kind=OFF,open_times={t=Thu Jan 01 00:00:01 UTC 1970},parts=[YQ==],sum=-0.2}"#,
        r#"Struct{any=Struct{io.confluent.connect.json.OneOf.field.1=Struct{x=1.5}},free={a=[1]},kind=OFF}"#,
    ];
    for ((name, definition, value), expected) in foreign_cases().into_iter().zip(expected) {
        let topic = format!("foreign-{name}");
        let data = Subject::new(name, &topic, &[]).decode(foreign(&topic, &definition, &value)).unwrap();
        assert_eq!(
            (data.value.to_string().as_str(), data.schema.as_ref().unwrap().version()),
            (expected, Some(1))
        );
        let again = Subject::new(name, &format!("again-{name}"), &[]).round_trip(&data);
        assert_eq!(notation::value(&again.value), notation::value(&data.value));
    }
}

#[test]
fn a_named_struct_can_be_used_twice() {
    let row = SchemaBuilder::structure().name("db.orders.Value").optional().field("id", Type::Int32).build();
    let envelope = SchemaBuilder::structure().name("db.orders.Envelope");
    let envelope = envelope.field("before", row.clone()).field("after", row.clone()).build();
    let after = Struct::from_values(row, vec![1.into()]);
    let data = Struct::from_values(envelope, vec![Value::Null, after.into()]).into();
    for name in CONVERTERS {
        let read = Subject::new(name, &format!("twice-{name}"), &[]).round_trip(&data);
        assert_eq!(read.value.to_string(), "Struct{after=Struct{id=1}}");
    }
}

#[test]
fn references_are_followed() {
    let cases = [
        (
            Format::Avro,
            "b.Part",
            r#"{"type":"record","name":"b.Part","fields":[{"name":"n","type":"long"}]}"#,
            r#"{"type":"record","name":"Whole","fields":[{"name":"part","type":"b.Part"}]}"#,
        ),
        (
            Format::Protobuf,
            "part.proto",
            "syntax = 'proto3'; message Part { int64 n = 1; }",
            "syntax = 'proto3'; import 'part.proto'; message Whole { Part part = 1; }",
        ),
        (
            Format::Json,
            "part.json",
            r#"{"properties":{"n":{"type":"integer"}}}"#,
            r#"{"properties":{"part":{"$ref":"part.json"}}}"#,
        ),
    ];
    for (converter, (format, name, part, whole)) in CONVERTERS.into_iter().zip(cases) {
        registry().register(name, &Definition::new(format, part), false).unwrap();
        let references = vec![Reference { name: name.into(), subject: name.into(), version: 1 }];
        let bytes = foreign(
            name,
            &Definition { references, ..Definition::new(format, whole) },
            &json!({"part": {"n": 5}}),
        );
        assert_eq!(
            Subject::new(converter, "another", &[]).decode(bytes).unwrap().value.to_string(),
            "Struct{part=Struct{n=5}}"
        );
    }
}

#[test]
fn primitives_tombstones_and_ids_in_headers() {
    for name in CONVERTERS {
        for (index, data) in
            [Data::from("a"), Data::from(-5i64), Data::from(Bytes::from("\x02b"))].iter().enumerate()
        {
            let config = [(
                "value.schema.id.serializer",
                "io.confluent.kafka.serializers.schema.id.HeaderSchemaIdSerializer",
            )];
            let mut subject = Subject::new(name, &format!("primitive-{name}-{index}"), &config[..index % 2]);
            // The second record takes the way that does not wait.
            assert_eq!(
                [subject.round_trip(data).value, subject.round_trip(data).value],
                [data.value.clone(), data.value.clone()]
            );
            assert_eq!(subject.headers.len(), index % 2);
            assert_eq!(subject.encode(&Data::NULL), Ok(None));
        }
    }
    let schemaless = Data::schemaless(Map::from_iter([(
        "a",
        Value::Array(vec![1i64.into(), Value::Null, "b".into(), 0.5.into()]),
    )]));
    for name in ["Avro", "JsonSchema"] {
        assert_eq!(
            Subject::new(name, &format!("schemaless-{name}"), &[]).round_trip(&schemaless),
            schemaless
        );
    }
}

#[test]
fn the_latest_version_takes_fields_by_name() {
    let schema = SchemaBuilder::structure().field("a", Type::Int32).field("b", Type::String).build();
    let data = Struct::from_values(schema, vec![1.into(), "x".into()]).into();
    let avro = r#"{"type":"record","name":"Own","fields":[{"name":"b","type":"string"},{"name":"a","type":"long"}]}"#;
    for (name, format, text) in [
        ("Avro", Format::Avro, avro),
        ("Protobuf", Format::Protobuf, "syntax = 'proto3'; message Own { string b = 1; int64 a = 2; }"),
    ] {
        let topic = format!("latest-{name}");
        foreign(&topic, &Definition::new(format, text), &json!({"a": 0, "b": ""}));
        let config = [
            ("auto.register.schemas", "false"),
            ("use.latest.version", "true"),
            ("latest.compatibility.strict", "false"),
        ];
        let encode = |keys: usize| Subject::new(name, &topic, &config[..keys]).encode(&data);
        assert_eq!(written(&topic, &encode(3).unwrap().unwrap()).1, json!({"a": 1, "b": "x"}));
        assert_eq!([encode(1).unwrap_err().kind(), encode(2).unwrap_err().kind()], [ErrorKind::Data; 2]);
    }
}

#[test]
fn invalid_names_are_refused_or_scrubbed() {
    let data: Data =
        Struct::from_values(SchemaBuilder::structure().field("1st-é", Type::Int32).build(), vec![1.into()])
            .into();
    for name in ["Avro", "Protobuf"] {
        let topic = format!("scrub-{name}");
        assert!(
            Subject::new(name, &topic, &[])
                .encode(&data)
                .unwrap_err()
                .message()
                .contains("scrub.invalid.names=true")
        );
        let read = Subject::new(name, &topic, &[("scrub.invalid.names", "true")]).round_trip(&data);
        assert_eq!(read.value.to_string(), "Struct{x1st__C3_A9=1}");
    }
}

#[test]
fn errors_tell_a_bad_record_from_a_registry_that_is_down() {
    let list = r#"{"type":"record","name":"Link","fields":[{"name":"next","type":["null","Link"]}]}"#;
    let recursive = foreign("recursive", &Definition::new(Format::Avro, list), &json!({"next": null}));
    let cases = [
        ("Avro", recursive.clone(), "contains itself"),
        ("Protobuf", [&recursive[..], &[0]].concat().into(), "schema is AVRO"),
        ("Avro", Bytes::from("{}"), "Failed to deserialize"),
        ("JsonSchema", Bytes::from("\0\x7f\0\0\0{}"), "40403"),
    ];
    for (name, bytes, expected) in cases {
        let error = Subject::new(name, "recursive", &[]).decode(bytes).unwrap_err();
        assert!(error.kind() == ErrorKind::Data && error.message().contains(expected), "{error:?}");
    }
    // This listener never answers.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", silent.local_addr().unwrap());
    let mut subject =
        Subject::new("Avro", "down", &[("schema.registry.url", &url), ("http.read.timeout.ms", "50")]);
    assert!(
        subject.decode(recursive).unwrap_err().is_retriable()
            && subject.encode(&sale()).unwrap_err().is_retriable()
    );
    let avro = PLUGINS.find(PluginKind::Converter, "AvroConverter").unwrap();
    for config in [&[][..], &[("schema.registry.url", &*url), ("rule.executors", "encrypt")]] {
        assert_eq!(
            avro.new_converter(&properties(config), Role::Key).err().unwrap().kind(),
            ErrorKind::Config
        );
    }
}

/// A struct with a decimal of PostgreSQL's `numeric(precision, scale)`, which is also its default.
fn numeric(precision: i32, scale: i32, text: &str) -> Data {
    let number = Value::Decimal(text.parse::<Decimal>().unwrap().with_scale(scale).unwrap());
    let field = SchemaBuilder::decimal(scale).parameter("connect.decimal.precision", precision.to_string());
    let schema = SchemaBuilder::structure().name("Row").field("n", field.default_value(number.clone()));
    Struct::from_values(schema.build(), vec![number]).into()
}

#[test]
fn a_decimal_with_any_scale_keeps_its_value() {
    let as_in_java: &[_] = &[("standard.decimals", "false")];
    let as_number: &[_] = &[("decimal.format", "NUMERIC")];
    let converters = [
        ("Json", &[][..]),
        ("Json", as_number),
        ("JsonSchema", &[]),
        ("JsonSchema", as_number),
        ("Protobuf", &[]),
        ("Avro", &[]),
        ("Avro", as_in_java),
    ];
    for (precision, scale, text, declared) in
        [(5, -2, "-9999900", r#""scale":0,"precision":7"#), (3, 5, "0.00999", r#""scale":5,"precision":5"#)]
    {
        for (index, (name, config)) in converters.into_iter().enumerate() {
            let topic = format!("numeric-{precision}-{index}");
            let mut subject = Subject::new(name, &topic, config);
            let bytes = subject.encode(&numeric(precision, scale, text)).unwrap().unwrap();
            let row = subject.decode(bytes.clone()).unwrap().value;
            let row = row.as_struct().unwrap();
            let default = row.schema().fields()[0].schema.default_value();
            for value in row.values().iter().chain(default) {
                let Value::Decimal(number) = value else { panic!("{name}: {value:?}") };
                assert_eq!(number.to_big(), text.parse::<Decimal>().unwrap().to_big(), "{name} {config:?}");
            }
            if name == "Avro" {
                assert_eq!(written(&topic, &bytes).0.contains(declared), config != as_in_java);
            }
        }
    }
}

#[test]
fn a_subject_keeps_a_decimal_type_that_avro_forbids() {
    let data = numeric(5, -2, "100");
    for role in [Role::Key, Role::Value] {
        let encode = |config: &[(&str, &str)]| {
            Subject::with_role(role, "Avro", "forbidden", config).encode(&data).unwrap()
        };
        assert_eq!(encode(&[("standard.decimals", "false")]), encode(&[]));
    }
}

#[test]
fn a_chosen_schema_does_not_move_the_point() {
    Subject::new("Avro", "point", &[]).encode(&numeric(9, 2, "1.5")).unwrap();
    let latest = [
        ("auto.register.schemas", "false"),
        ("use.latest.version", "true"),
        ("latest.compatibility.strict", "false"),
    ];
    let mut subject = Subject::new("Avro", "point", &latest);
    assert_eq!(subject.round_trip(&numeric(8, 2, "1.5")).value.to_string(), "Struct{n=1.50}");
    let error = subject.encode(&numeric(9, 3, "1.5")).unwrap_err();
    assert!(
        error.message().contains("The decimal n has the scale 3, and in the registry's schema 2"),
        "{error}"
    );
}

#[test]
fn a_json_schema_declares_a_decimal_as_it_is_written() {
    for (format, expected) in [("BASE64", json!("B88=")), ("NUMERIC", json!(19.99))] {
        let topic = format!("declared-{format}");
        let config = [("decimal.format", format), ("json.fail.invalid.schema", "true")];
        let bytes =
            Subject::new("JsonSchema", &topic, &config).encode(&numeric(9, 2, "19.99")).unwrap().unwrap();
        assert_eq!(written(&topic, &bytes).1["n"], expected);
    }
}

/// The schema of `numeric(9, 2, "19.99")`, as Barnabas 0.4.0 has registered it for Base64.
fn declared_as_number() -> Definition {
    let schema = json!({"type": "object", "properties": {"n": {
        "type": "number", "connect.type": "bytes", "title": "org.apache.kafka.connect.data.Decimal", "default": "B88=",
        "connect.version": 1, "connect.parameters": {"scale": "2", "connect.decimal.precision": "9"}, "connect.index": 0,
    }}, "title": "Row"});
    Definition::new(Format::Json, schema.to_string())
}

#[test]
fn a_key_keeps_its_bytes_after_an_upgrade() {
    let fixed = [("auto.register.schemas", "false")];
    for (index, config) in [&[][..], &fixed, &[("normalize.schemas", "true")]].into_iter().enumerate() {
        let topic = format!("old-keys-{index}");
        let subject = format!("{topic}-key");
        let id = registry().register(&subject, &declared_as_number(), index == 2).unwrap().id;
        let mut keys = Subject::with_role(Role::Key, "JsonSchema", &topic, config);
        for _ in 0..2 {
            let bytes = keys.encode(&numeric(9, 2, "19.99")).unwrap().unwrap();
            assert_eq!(bytes, [&[0][..], &id.to_be_bytes(), br#"{"n":"B88="}"#].concat(), "{config:?}");
        }
    }
    Subject::with_role(Role::Key, "JsonSchema", "new-keys", &[]).encode(&numeric(9, 2, "19.99")).unwrap();
    let latest = registry().version("new-keys-key", None).unwrap();
    assert!(latest.stored.definition.text.contains(r#""type":"string""#));
}

#[test]
fn a_subject_that_declares_numbers_gets_numbers() {
    let latest = ("use.latest.version", "true");
    let configs: [&[_]; 3] = [
        &[("auto.register.schemas", "false")],
        &[latest],
        &[latest, ("latest.compatibility.strict", "false")],
    ];
    for (index, config) in configs.into_iter().enumerate() {
        let topic = format!("upgraded-{index}");
        let id = registry().register(&format!("{topic}-value"), &declared_as_number(), false).unwrap().id;
        let prefix = [&[0][..], &id.to_be_bytes()].concat();
        let mut subject = Subject::new("JsonSchema", &topic, config);
        for _ in 0..2 {
            let bytes = subject.encode(&numeric(9, 2, "19.99")).unwrap().unwrap();
            assert_eq!(bytes, [&prefix[..], br#"{"n":19.99}"#].concat(), "{config:?}");
        }
        for payload in [&br#"{"n":19.99}"#[..], br#"{"n":"B88="}"#] {
            let read = subject.decode([&prefix[..], payload].concat()).unwrap();
            assert_eq!(read.value.to_string(), "Struct{n=19.99}");
        }
    }
}

#[test]
fn a_subject_that_declares_numbers_accepts_the_corrected_schema() {
    let old = registry().register("corrected-value", &declared_as_number(), false).unwrap().id;
    let bytes =
        Subject::new("JsonSchema", "corrected", &[]).encode(&numeric(9, 2, "19.99")).unwrap().unwrap();
    assert!(bytes.ends_with(br#"{"n":"B88="}"#));
    assert_ne!(bytes[1..5], old.to_be_bytes());
}

#[test]
fn a_subject_that_refuses_the_corrected_schema_gets_numbers() {
    // Without `connect.type`, this registry refuses the change as older ones do.
    let old = json!({"type": "object", "properties": {"n": {"type": "number"}}});
    registry().register("refusing-value", &Definition::new(Format::Json, old.to_string()), false).unwrap();
    let mut subject = Subject::new("JsonSchema", "refusing", &[]);
    assert!(subject.encode(&numeric(9, 2, "19.99")).unwrap().unwrap().ends_with(br#"{"n":19.99}"#));
    // The same converter's other topics are not affected.
    subject.topic = "not-refusing".to_owned();
    assert!(subject.encode(&numeric(9, 2, "19.99")).unwrap().unwrap().ends_with(br#""B88="}"#));
}

#[test]
fn a_schema_that_is_not_registered_names_the_remedy() {
    for name in CONVERTERS {
        let mut subject = Subject::new(name, &format!("fixed-{name}"), &[("auto.register.schemas", "false")]);
        let error = subject.encode(&sale()).unwrap_err();
        assert_ne!(error.kind(), ErrorKind::Data, "errors.tolerance would skip every record");
        assert!(error.message().contains("Register the schema"), "{error}");
    }
}

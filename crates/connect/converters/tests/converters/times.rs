//! Times keep the form that their readers know, and otherwise all their digits.

use barnabas_schema_client::{Definition, Format};
use connect_api::{Data, Health, SchemaBuilder, Struct, Type, Value};
use serde_json::json;

use crate::Subject;
use crate::registry::{CONVERTERS, foreign, registry};

fn row(time: SchemaBuilder, value: impl Into<Value>) -> Data {
    let schema = SchemaBuilder::structure().name("t").field("at", time).build();
    Struct::from_values(schema, vec![value.into()]).into()
}

fn text(time: &str) -> Data {
    row(SchemaBuilder::new(Type::String).name("io.debezium.time.ZonedTimestamp"), time)
}

fn field(data: &Data) -> &Value {
    &data.value.as_struct().unwrap().values()[0]
}

fn sink_health(is_new: bool) -> Health {
    let health = Health::default();
    health.set_new_sink(is_new);
    health
}

#[test]
fn a_subject_keeps_its_milliseconds_until_a_time_does_not_fit() {
    let exact = text("1970-01-01T00:00:01.5Z");
    let fine = text("1970-01-01T00:00:01.500001Z");
    for name in CONVERTERS {
        let topic = format!("coarse-{name}");
        let old = row(SchemaBuilder::timestamp(), Value::Timestamp(1500));
        let expected = Subject::new(name, &topic, &[]).encode(&old).unwrap();
        for config in [&[][..], &[("auto.register.schemas", "false"), ("use.latest.version", "true")]] {
            let mut subject = Subject::new(name, &topic, config);
            assert_eq!(subject.encode(&exact).unwrap(), expected, "{name}");
            let error = subject.encode(&fine).unwrap_err();
            assert!(error.message().contains("would cut the time at."), "{error}");
            subject.converter.set_health(crate::accepting());
            assert_eq!(subject.encode(&fine).unwrap(), expected, "{name}");
        }
        let level = json!({"compatibility": "NONE"});
        registry().call("PUT", &format!("/config/{topic}-value"), Some(&level)).unwrap();
        let mut subject = Subject::new(name, &topic, &[]);
        assert_eq!(subject.encode(&exact).unwrap(), expected, "{name}");
        for data in [&fine, &exact] {
            assert_eq!(field(&subject.round_trip(data)), field(data), "{name}");
        }
    }
}

#[test]
fn an_incompatible_schema_gets_a_remedy() {
    let mut subject = Subject::new("Avro", "retyped", &[]);
    subject.encode(&row(SchemaBuilder::new(Type::Int32), 1i32)).unwrap();
    let error = subject.encode(&row(SchemaBuilder::new(Type::String), "a")).unwrap_err();
    assert!(
        ["PUT /config/retyped-value", "40901"].iter().all(|part| error.message().contains(part)),
        "{error}"
    );
}

#[test]
fn only_a_new_sink_gets_finer_times_by_itself() {
    let proto = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; message M { google.protobuf.Timestamp at = 1; }";
    let time = "1970-01-01T00:00:01.000000001Z";
    let bytes = foreign("nanos", &Definition::new(Format::Protobuf, proto), &json!({"at": time}));
    for is_new in [true, false] {
        let health = sink_health(is_new);
        let mut subject = Subject::new("Protobuf", "nanos", &[]);
        subject.converter.set_health(health.clone());
        let read = subject.decode(bytes.clone()).ok();
        assert_eq!(read.as_ref().and_then(|data| field(data).as_str()), is_new.then_some(time));

        let written = connect_converters::times::text(&Value::Timestamp(1001), &health);
        assert_eq!(written.contains(".001"), is_new);
        assert_eq!(health.warnings().is_empty(), is_new);
    }
}

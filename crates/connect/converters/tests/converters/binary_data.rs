//! Debezium's converters for the payloads of an outbox.

use connect_api::testing::properties;
use connect_api::{Bytes, Data, PluginKind, Role, Schema, SchemaBuilder, Struct, Type, Value};

use crate::{PLUGINS, Subject, registry_url};

const DELEGATE: &str = "delegate.converter.type";

fn heartbeat() -> Data {
    let schema = SchemaBuilder::structure().name("Heartbeat").field("ts_ms", Type::Int64);
    Struct::from_values(schema.build(), vec![7i64.into()]).into()
}

#[test]
fn bytes_pass_and_other_records_go_to_the_delegate() {
    let bytes = Bytes::from_static(b"\0\xff");
    let payload = Data::new(Schema::of(Type::Bytes), bytes.clone());
    for class in ["io.debezium.converters.BinaryDataConverter", "io.debezium.converters.ByteBufferConverter"]
    {
        let json = [(DELEGATE, "JsonConverter"), ("delegate.converter.type.schemas.enable", "false")];
        let mut subject = Subject::new(class, "outbox", &json);
        assert_eq!(subject.encode(&payload).unwrap(), Some(bytes.clone()));
        assert_eq!(subject.encode(&Data::NULL).unwrap(), None);
        assert_eq!(subject.encode(&heartbeat()).unwrap().unwrap(), r#"{"ts_ms":7}"#);
        assert_eq!(subject.decode("{}").unwrap().value, Value::Bytes("{}".into()));

        let error = Subject::new(class, "outbox", &[]).encode(&heartbeat()).unwrap_err();
        assert!(error.message().contains(DELEGATE), "{error}");

        let plugin = PLUGINS.find(PluginKind::HeaderConverter, class).unwrap();
        let mut headers = plugin.new_header_converter(&properties(&[])).unwrap();
        assert_eq!(headers.encode_header("outbox", "h", &payload).unwrap(), Some(bytes.clone()));
    }
}

#[test]
fn the_delegate_can_use_a_registry() {
    let url = registry_url();
    let avro = [(DELEGATE, "AvroConverter"), ("delegate.converter.type.schema.registry.url", &url)];
    let bytes = Subject::new("BinaryDataConverter", "beats", &avro).encode(&heartbeat()).unwrap().unwrap();
    assert_eq!(
        Subject::new("Avro", "beats", &[]).decode(bytes).unwrap().value.to_string(),
        "Struct{ts_ms=7}"
    );
    let plugin = PLUGINS.find(PluginKind::Converter, "BinaryDataConverter").unwrap();
    for (class, expected) in [("AvroConverter", "schema.registry.url"), ("a.Missing", "a.Missing")] {
        let error = plugin.new_converter(&properties(&[(DELEGATE, class)]), Role::Value).err().unwrap();
        assert!(error.message().contains(expected), "{error}");
    }
}

//! Structs, inferred schemas, the calendar and the catalog.

use crate::java::{Civil, DAY_MS};
use crate::{ConfigDef, Error, Map, PluginKind, Plugins, Schema, SchemaBuilder, Struct, Type, Value, values};

#[test]
fn a_struct_takes_only_what_fits() {
    let unit = SchemaBuilder::new(Type::String).default_value("kg");
    let tags = SchemaBuilder::array(Schema::of(Type::Int8)).optional();
    let schema = SchemaBuilder::structure().field("id", Type::Int64).field("unit", unit).field("tags", tags);
    let mut order = Struct::new(schema.build());
    let message = |result: Result<(), Error>| result.unwrap_err().to_string();
    assert_eq!(
        message(order.validate()),
        "Invalid value: null used for required field: \"id\", schema type: INT64"
    );
    assert_eq!(message(order.put("other", 1)), "other is not a valid field name");
    assert_eq!(
        message(order.put("tags", vec![Value::Int32(1)])),
        "Invalid Java object for schema with type INT8: class java.lang.Integer for element of array field: \"tags\""
    );
    order.put("id", 1i64).and_then(|()| order.validate()).unwrap();
    assert_eq!((order.get("unit"), order.get_without_default("unit")), (Ok(&"kg".into()), Ok(&Value::Null)));
}

#[test]
fn a_schema_is_inferred_only_from_items_of_one_type() {
    let map = Value::Map(Map::from_iter([("a", Value::Int8(1)), ("b", Value::Null)]));
    let expected = SchemaBuilder::map(Schema::of(Type::String), Schema::optional(Type::Int8)).build();
    assert_eq!(
        (values::infer_schema(&map), map.as_map().unwrap().get("a")),
        (Some(expected), Some(&Value::Int8(1)))
    );
    assert_eq!(values::infer_schema(&Value::Array(vec![1.into(), "a".into()])), None);
}

#[test]
fn the_calendar_gives_back_every_instant() {
    let days = (-3_000_000..3_000_000).step_by(97).chain(-141_440..-141_420);
    for millis in days.map(|day| day * DAY_MS + 5).chain([i64::MIN, i64::MAX]) {
        assert_eq!(Civil::at(millis).epoch_ms(), Some(millis));
    }
}

#[test]
fn an_unknown_class_gets_advice() {
    let mut plugins = Plugins::default();
    for class in ["a.JsonConverter", "a.TextConverter", "b.TextConverter"] {
        plugins.add_converter(class, "1", ConfigDef::new, |_, _| Err(Error::failed("unused")));
    }
    for (name, expected) in [
        (
            "TextConverter",
            "Several classes have this name. Write it in full: a.TextConverter or b.TextConverter.",
        ),
        ("a.JsonConvertor", "Did you mean a.JsonConverter? Barnabas"),
        ("c.JsonConverter", "Did you mean a.JsonConverter? Barnabas"),
        ("a.YamlConverter", "b.TextConverter. Barnabas loads no Java plugins"),
    ] {
        let error = plugins.find(PluginKind::Converter, name).err().unwrap();
        assert!(error.message().contains(expected), "{error}");
    }
}

#[test]
fn a_class_of_another_project_is_not_suggested() {
    let mut plugins = Plugins::default();
    for class in ["org.apache.kafka.connect.transforms.Filter", "io.debezium.transforms.outbox.EventRouter"] {
        plugins.add_transform(class, "1", ConfigDef::new, |_| Err(Error::failed("unused")));
    }
    for (name, is_suggested) in [
        ("io.debezium.transforms.Filter", false),
        ("org.apache.camel.transforms.Filter", false),
        ("com.example.EventRouter", false),
        ("Filtr", true),
        ("org.apache.kafka.connect.Filter", true),
        ("org.apahce.kafka.connect.transforms.Filter", true),
        ("io.debezium.transforms.EventRouter", true),
    ] {
        let advice = plugins.advice(&[PluginKind::Transformation], name);
        assert_eq!(advice.contains("Did you mean"), is_suggested, "{name}: {advice}");
    }
}

#[test]
fn an_alias_names_exactly_one_class() {
    let mut plugins = Plugins::default();
    for class in ["a.JsonConverter", "a.TextConverter", "b.TextConverter"] {
        plugins.add_converter(class, "1", ConfigDef::new, |_, _| Err(Error::failed("unused")));
    }
    plugins.add_header_converter("a.JsonConverter", "1", ConfigDef::new, |_| Err(Error::failed("unused")));
    let found = ["Json", " JsonConverter", "Text", "b.TextConverter"].map(|name| plugins.resolve(name));
    assert_eq!(found, [Some("a.JsonConverter"), Some("a.JsonConverter"), None, Some("b.TextConverter")]);
    assert_eq!(
        plugins.find(PluginKind::HeaderConverter, "Json").unwrap().kind(),
        PluginKind::HeaderConverter
    );
    assert!(
        plugins
            .find(PluginKind::HeaderConverter, "b.TextConverter")
            .err()
            .unwrap()
            .message()
            .contains(": a.JsonConverter. ")
    );
}

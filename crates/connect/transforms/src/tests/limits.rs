//! A small record cannot make a transform take much memory or time.

use connect_api::{Data, Map, Record, SchemaBuilder, Type, Value};
use serde_json::{Value as Json, json};

use super::{java, transform, with_payload};
use crate::shape::Cache;

#[test]
fn flatten_limits_the_names_of_each_record() {
    let mut flatten = transform("org.apache.kafka.connect.transforms.Flatten$Value", &[]);
    let mut apply = |fields: i32| {
        let inner = Map::from_iter((0..fields).map(|number| (number.to_string(), number)));
        let value = Value::from(Map::from_iter([("n".repeat(1 << 20), inner)]));
        flatten.apply(&mut Record::new("t".into(), Data { schema: None, value }), None).map(drop)
    };
    assert!(apply(65).unwrap_err().message().contains("more than 64 MiB"));
    apply(2).unwrap();
}

#[test]
fn a_payload_that_would_grow_too_much_stays_text() {
    let event = &java::Fixture::read().sets["payloads"][0].0;
    let is_expanded = |payload: Json| {
        let mut record = with_payload(event, &payload.to_string());
        let _ = transform("EventRouter", &[("table.expand.json.payload", "true")])
            .apply(&mut record, None)
            .unwrap();
        record.value.value.as_struct().is_some()
    };
    let long = "n".repeat(100_000);
    let fields = |count| Json::from_iter((0..count).map(|number| (format!("f{number}"), number)));
    let merged = |count| json!({"a": [fields(count), {"other": 1}]});
    let paths = |count| json!({&long: fields(count)});
    let copies =
        |count| json!({"a": Vec::from_iter([json!({&long: 1})].into_iter().chain(vec![json!({}); count]))});
    assert_eq!([merged(1000), paths(10), copies(10)].map(is_expanded), [true; 3]);
    assert_eq!([merged(1001), paths(700), copies(700)].map(is_expanded), [false; 3]);
}

#[test]
fn a_transform_forgets_the_schema_that_it_has_not_seen_for_the_longest_time() {
    let mut cache = Cache::default();
    let mut is_known = |version: i32| {
        let mut is_known = true;
        let schema = SchemaBuilder::new(Type::Int8).version(version).build();
        let derive = || {
            is_known = false;
            Ok(())
        };
        cache.get(&schema, derive).unwrap();
        is_known
    };
    assert!(!(0..256).any(&mut is_known));
    assert_eq!([0, 256, 0, 1].map(is_known), [true, false, true, false]);
}

#[test]
fn a_chain_of_routers_cannot_double_a_name_without_end() {
    let config = [("regex", ".*"), ("replacement", &"$0".repeat(100))];
    let mut router = transform("org.apache.kafka.connect.transforms.RegexRouter", &config);
    let mut record = Record::new("tt".into(), Data::NULL);
    let error = (0..4).find_map(|_| router.apply(&mut record, None).err()).unwrap();
    assert!(error.message().contains("longer than 1 MiB"), "{error}");
    assert_eq!(record.topic.len(), 20_000);
}

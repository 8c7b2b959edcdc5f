//! The tests of all transforms. `compat/connect-transforms/capture.sh` writes the files in `testdata` with Java's classes.

mod documented;
mod fuzz;
mod java;
mod limits;
mod losses;
mod nested;
mod notation;
mod patterns;

use connect_api::testing::properties;
use connect_api::{Data, Outcome, PluginKind, Plugins, Record, Transform};

fn catalog() -> Plugins {
    let mut plugins = Plugins::default();
    crate::register(&mut plugins);
    plugins
}

fn transform(name: &str, config: &[(&str, &str)]) -> Box<dyn Transform> {
    catalog().find(PluginKind::Transformation, name).unwrap().new_transform(&properties(config)).unwrap()
}

#[test]
fn the_keys_of_older_debeziums_decide_about_deletes_and_tombstones() {
    let changes = &java::Fixture::read().sets["changes"];
    let (delete, tombstone) = (&changes[3].0, &changes[6].0);
    let check = |config: &[(&str, &str)], expected: [Option<&str>; 2]| {
        let mut unwrap = transform("ExtractNewRecordState", config);
        let results = [delete, tombstone].map(Record::clone).map(|mut record| {
            (unwrap.apply(&mut record, None).unwrap() == Outcome::Keep)
                .then(|| record.value.value.to_string())
        });
        assert_eq!(results.each_ref().map(Option::as_deref), expected, "{config:?}");
    };
    check(&[("drop.tombstones", "false")], [None, Some("null")]);
    check(&[("delete.handling.mode", "none")], [Some("null"), None]);
    check(&[("delete.handling.mode", "rewrite")], [Some("Struct{id=1,name=Bob,__deleted=true}"), None]);
    check(&[("delete.handling.mode", "rewrite"), ("delete.tombstone.handling.mode", "drop")], [None, None]);
}

/// Debezium gives these a schema that does not fit the value, or one that depends on the order of a hash set.
#[test]
fn payloads_that_debezium_cannot_expand_lose_nothing() {
    for (payload, expected) in [
        ("[1,2]", "[1, 2]"),
        (
            r#"{"a":[{"o":{"x":1}},{"o":{"y":2},"b":true},null]}"#,
            "Struct{a=[Struct{o=Struct{x=1}}, Struct{o=Struct{y=2},b=true}, null]}",
        ),
        (r#"{"a":[{"x":1},{"x":"text"}]}"#, r#"{"a":[{"x":1},{"x":"text"}]}"#),
        (r#"{"a":[[{"x":1}],[{"y":1}]]}"#, "Struct{a=[[Struct{x=1}], [Struct{y=1}]]}"),
    ] {
        let mut record = with_payload(&java::Fixture::read().sets["payloads"][0].0, payload);
        let _ = transform("EventRouter", &[("table.expand.json.payload", "true")])
            .apply(&mut record, None)
            .unwrap();
        assert_eq!(record.value.value.to_string(), expected);
        record.value.schema.unwrap().validate(&record.value.value).unwrap();
    }
}

fn with_payload(event: &Record, payload: &str) -> Record {
    let envelope = event.value.value.as_struct().unwrap().clone();
    let row = envelope.get("after").unwrap().as_struct().unwrap().clone().with("payload", payload).unwrap();
    Record { value: Data::from(envelope.with("after", row).unwrap()), ..event.clone() }
}

//! Each limit on sizes lets the largest allowed input pass, and refuses a larger one with its reason.

use connect_api::testing::{properties, run};
use connect_api::{Bytes, PluginKind, Plugins, Result, Role};
use serde_json::{Value as Json, json};

use crate::avro::{Avro, Settings};

#[track_caller]
fn check<T>(read: impl Fn(usize) -> Result<T>, allowed: usize, refused: usize, reason: &str) {
    assert_eq!(read(allowed).err().map(|error| error.to_string()), None);
    let error = read(refused).err().expect("the input is refused");
    assert!(error.message().contains(reason), "{error}");
}

fn parse(schema: &Json) -> Result<Avro> {
    Avro::parse(&schema.to_string(), Settings::default())
}

#[test]
fn json_has_limits_for_levels_and_numbers() {
    let mut plugins = Plugins::default();
    crate::register(&mut plugins);
    let plugin = plugins.find(PluginKind::Converter, "Json").unwrap();
    let read = |text: String| {
        let mut converter = plugin.new_converter(&properties(&[("schemas.enable", "false")]), Role::Value)?;
        run(converter.decode("t", &[], Some(&text.into())))
    };
    check(|levels| read("[".repeat(levels) + &"]".repeat(levels)), 200, 201, "more than 200 levels");
    check(|length| read(format!("0.{}", "1".repeat(length - 2))), 1000, 1001, "more than 1000 characters");
}

#[test]
fn avro_without_a_schema_has_a_limit_for_levels() {
    // `Anything` has nine optional fields. The eighth is an array, here of one item.
    let nested = |levels| {
        let bytes = [[0, 0, 0, 0, 0, 0, 0, 2, 2].repeat(levels), vec![0; 9], [0, 0].repeat(levels)].concat();
        Avro::from_connect(None, Settings::default())?.decode(&Bytes::from(bytes))
    };
    check(nested, 200, 201, "more than 200 levels");
}

#[test]
fn a_schema_has_limits_for_levels_and_parts() {
    let arrays =
        |levels| parse(&(0..levels).fold(json!("int"), |items, _| json!({"type": "array", "items": items})));
    check(arrays, 90, 101, "more than 100 levels");
    // Each record uses the one before it twice, so the Connect schema doubles with each.
    let doubling = |records| {
        parse(&(0..records).fold(json!({"type": "fixed", "name": "R0", "size": 1}), |inner, number| {
            let fields = json!([{"name": "a", "type": inner}, {"name": "b", "type": format!("R{number}")}]);
            json!({"type": "record", "name": format!("R{}", number + 1), "fields": fields})
        }))
    };
    check(doubling, 8, 30, "20000 parts");
}

#[test]
fn repeated_names_and_symbols_count_as_memory() {
    let long = "n".repeat(1024);
    for items in [
        json!({"type": "enum", "name": "E", "symbols": [long]}),
        json!({"type": "record", "name": "R", "fields": [{"name": long, "type": "int"}]}),
    ] {
        let avro = parse(&json!({"type": "array", "items": items})).unwrap();
        // Each block has 50 items of one byte.
        let read =
            |blocks| avro.decode(&[[&[100][..], &[0; 50]].concat().repeat(blocks), vec![0]].concat().into());
        check(read, 200, 400, "too large");
    }
}

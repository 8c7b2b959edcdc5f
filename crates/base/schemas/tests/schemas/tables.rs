//! The checker against the verdicts in `testdata`, which were written without it.

use schemas::{Format, Level, Policy};

use crate::{parse, parse_with};

pub const FORMATS: [Format; 3] = [Format::Avro, Format::Protobuf, Format::Json];

fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    table
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| line.split(" | ").collect())
}

/// The old schema, the new schema, and the verdicts of each change.
pub fn changes(format: Format) -> Vec<(String, String, Vec<&'static str>)> {
    let table = match format {
        Format::Avro => include_str!("../../testdata/avro.txt"),
        Format::Protobuf => include_str!("../../testdata/protobuf.txt"),
        Format::Json => include_str!("../../testdata/json.txt"),
    };
    rows(table).map(|row| (expand(format, row[0]), expand(format, row[1]), row[2..].to_vec())).collect()
}

fn expand(format: Format, short: &str) -> String {
    let text = match short.split_once(' ') {
        Some(("fields", rest)) => format!(r#"{{"type":"record","name":"R","fields":[{rest}]}}"#),
        Some(("open", rest)) => format!(r#"{{"type":"object",{rest}}}"#),
        Some(("closed", rest)) => format!(r#"{{"type":"object",{rest},"additionalProperties":false}}"#),
        Some(("2", rest)) => format!(r#"syntax = "proto2"; message M {{ {rest} }}"#),
        _ if format != Format::Protobuf => short.to_owned(),
        _ if short.contains("message") => format!(r#"syntax = "proto3"; {short}"#),
        _ => format!(r#"syntax = "proto3"; message M {{ {short} }}"#),
    };
    let types =
        [("S", "string"), ("I", "integer"), ("N", "number")].into_iter().filter(|_| format == Format::Json);
    let outside = |part: &str| {
        types.clone().fold(part.to_owned(), |part, (letter, name)| {
            part.replace(letter, &format!(r#"{{"type":"{name}"}}"#))
        })
    };
    let parts = text
        .split('"')
        .enumerate()
        .map(|(index, part)| if index % 2 == 0 { outside(part) } else { part.to_owned() });
    parts.collect::<Vec<_>>().join("\"")
}

#[test]
fn each_change_has_its_verdict_in_all_levels() {
    let mut wrong = Vec::new();
    for format in FORMATS {
        for (old_text, new_text, verdicts) in changes(format) {
            let (old, new) = (parse(format, &old_text), parse(format, &new_text));
            for (policy, verdict) in [Policy::Strict, Policy::Lenient].into_iter().zip(verdicts) {
                for level in Level::ALL {
                    let expected = level == Level::None
                        || verdict == "full"
                        || (verdict != "none" && level.name().starts_with(&verdict.to_uppercase()));
                    let result = level.check(policy, &new, &[&old]);
                    if result.is_ok() != expected {
                        wrong.push(format!("{level:?} {policy:?} {old_text} -> {new_text}: {result:?}"));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn avro_prints_and_resolves_as_the_java_library_does() {
    let rows: Vec<_> = rows(include_str!("../../testdata/avro-java.txt")).collect();
    let schemas: Vec<_> = rows.iter().map(|row| parse(Format::Avro, row[0])).collect();
    for (row, reader) in rows.iter().zip(&schemas) {
        assert_eq!(reader.canonical(), row[1]);
        let mark =
            |writer| if Level::Backward.check(Policy::Strict, reader, &[writer]).is_ok() { '+' } else { '-' };
        assert_eq!(schemas.iter().map(mark).collect::<String>(), row[2], "{}", row[0]);
    }
}

#[test]
fn a_logical_type_must_not_give_the_same_bytes_another_value() {
    let decimal = |precision: u8, scale: u8| {
        format!(r#"{{"type":"bytes","logicalType":"decimal","precision":{precision},"scale":{scale}}}"#)
    };
    let time = |base: &str, name: &str| format!(r#"{{"type":"{base}","logicalType":"{name}"}}"#);
    let debezium = |name: &str| format!(r#"{{"type":"long","connect.name":"io.debezium.time.{name}"}}"#);
    for (old, new, is_allowed) in [
        (decimal(9, 2), decimal(12, 2), true),
        (decimal(9, 2), decimal(9, 3), false),
        (decimal(9, 2), format!(r#"["null",{}]"#, decimal(9, 3)), false),
        (time("long", "timestamp-millis"), time("long", "timestamp-micros"), false),
        (time("int", "date"), time("long", "timestamp-millis"), false),
        (debezium("Timestamp"), time("long", "timestamp-millis"), true),
        (debezium("Timestamp"), debezium("MicroTimestamp"), false),
    ] {
        let result =
            Level::Backward.check(Policy::Strict, &parse(Format::Avro, &new), &[&parse(Format::Avro, &old)]);
        let kind = result.err().map(|refusal| refusal.differences[0].kind);
        assert_eq!(kind, (!is_allowed).then_some("LOGICAL_TYPE_CHANGED"), "{old} -> {new}");
    }
}

#[test]
fn only_transitive_levels_look_behind_the_latest_version() {
    let [first, second, third] =
        [r#"{"name":"a","type":"int","default":0}"#, "", r#"{"name":"a","type":"string","default":""}"#]
            .map(|field| parse(Format::Avro, &expand(Format::Avro, &format!("fields {field}"))));
    for level in Level::ALL {
        let refused =
            level.check(Policy::Strict, &third, &[&first, &second]).err().map(|refusal| refusal.earlier);
        assert_eq!(refused, level.name().ends_with("TRANSITIVE").then_some(0), "{level:?}");
    }
}

#[test]
fn a_refusal_says_which_path_changed_how() {
    let check = |format, level: Level, old, new, expected: &str| {
        let (old, new) = (parse(format, &expand(format, old)), parse(format, &expand(format, new)));
        let differences = level.check(Policy::Strict, &new, &[&old]).unwrap_err().differences;
        assert_eq!(format!("{}: {}", differences[0].kind, differences[0].description), expected);
    };
    let expected = "READER_FIELD_MISSING_DEFAULT_VALUE: The field 'a' at path '/fields/0' is in the new schema but not in the old schema, and has no default value";
    check(Format::Avro, Level::Backward, "fields ", r#"fields {"name":"a","type":"int"}"#, expected);
    let expected = "TYPE_MISMATCH: The type at path '/fields/0/type' is int in the old schema and long in the new schema";
    check(
        Format::Avro,
        Level::Full,
        r#"fields {"name":"a","type":"int"}"#,
        r#"fields {"name":"a","type":"long"}"#,
        expected,
    );
    let expected = "FIELD_SCALAR_KIND_CHANGED: The type of the field 'a' at path '#/M/1' is string in the new schema and int32 in the old schema";
    check(Format::Protobuf, Level::Backward, "int32 a = 1;", "string a = 1;", expected);
    let expected = "MAX_LENGTH_DECREASED: The keyword 'maxLength' at path '#/properties/a/maxLength' is 1 in the new schema and 2 in the old schema";
    check(
        Format::Json,
        Level::Backward,
        r#"open "properties":{"a":{"maxLength":2}}"#,
        r#"open "properties":{"a":{"maxLength":1}}"#,
        expected,
    );
}

#[test]
fn a_change_in_an_import_or_of_the_format_counts() {
    let cases = [
        (
            Format::Avro,
            r#"["null","x.I"]"#,
            "x.I",
            r#"{"type":"record","name":"x.I","fields":[{"name":"a","type":"TYPE"}]}"#,
            "int",
        ),
        (
            Format::Protobuf,
            "import 'i'; message M { optional I i = 1; }",
            "i",
            "message I { optional TYPE a = 1; }",
            "int32",
        ),
        (
            Format::Json,
            r#"{"$id":"http://a/b/c","items":{"$ref":"i.json#/$defs/a"}}"#,
            "i.json",
            r#"{"$defs":{"a":{"type":"TYPE"}}}"#,
            "integer",
        ),
    ];
    for (format, text, name, import, number) in cases {
        let [old, same, new] = [number, number, "string"]
            .map(|kind| parse_with(format, text, &[(name, &import.replace("TYPE", kind))]));
        assert!(Level::Full.check(Policy::Strict, &same, &[&old]).is_ok());
        assert!(Level::Backward.check(Policy::Strict, &new, &[&old]).is_err());
    }
    assert!(
        Level::Backward
            .check(Policy::Strict, &parse(Format::Json, "{}"), &[&parse(Format::Avro, "\"int\"")])
            .is_err()
    );
}

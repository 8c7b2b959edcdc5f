//! Schemas and values that are deep, endless or explosive end with an error, on a thread with the default stack.

use schemas::{Format, Level, Policy};
use serde_json::{Value, json};

use crate::{parse, refusal};

fn chain(links: usize, link: impl Fn(usize) -> String) -> String {
    (1..=links).map(link).collect::<Vec<_>>().join(",")
}

#[test]
fn deep_schemas_are_refused() {
    assert!(refusal(Format::Avro, &"[".repeat(100_000)).contains("recursion limit"));
    assert!(refusal(Format::Protobuf, &"message M {".repeat(10_000)).contains("recursion limit"));
    assert!(
        refusal(Format::Protobuf, &format!("message M {{{}", "optional group G = 1 {".repeat(10_000)))
            .contains("line 1")
    );
    let option = format!("option (a) = {}{};", "{ a ".repeat(10_000), "}".repeat(10_000));
    assert!(refusal(Format::Protobuf, &option).contains("nested deeper"));
    let deepest = format!("{}true{}", r#"{"items":"#.repeat(126), "}".repeat(126));
    let schema = parse(Format::Json, &deepest);
    assert!(Level::Full.check(Policy::Strict, &schema, &[&schema]).is_ok());
}

#[test]
fn a_long_chain_of_names_ends_the_comparison() {
    let links =
        chain(2000, |n| format!(r##""d{n}":{{"properties":{{"a":{{"$ref":"#/$defs/d{}"}}}}}}"##, n - 1));
    let json = parse(Format::Json, &format!(r##"{{"$ref":"#/$defs/d2000","$defs":{{"d0":{{}},{links}}}}}"##));
    assert_eq!(
        Level::Backward.check(Policy::Strict, &json, &[&json]).unwrap_err().differences[0].kind,
        "TOO_COMPLEX"
    );
}

#[test]
fn endless_and_explosive_json_schemas_end_the_check() {
    let twice = chain(60, |n| {
        format!(r##""d{n}":{{"allOf":[{{"$ref":"#/$defs/d{0}"}},{{"$ref":"#/$defs/d{0}"}}]}}"##, n - 1)
    });
    let explosive = format!(r##"{{"$ref":"#/$defs/d60","$defs":{{"d0":{{}},{twice}}}}}"##);
    for text in [r##"{"$ref":"#"}"##, r##"{"not":{"$ref":"#"}}"##, &explosive] {
        let error = parse(Format::Json, text).encode(&json!("x".repeat(10_000)), &[]).unwrap_err();
        assert!(error.to_string().contains("too many steps"), "{error}");
    }
}

#[test]
fn few_avro_bytes_cannot_become_a_huge_or_endless_value() {
    let nulls = parse(Format::Avro, r#"{"type":"array","items":"null"}"#);
    assert!(
        nulls.decode(b"\xfe\xff\xff\xff\xff\xff\x01", &[]).unwrap_err().to_string().contains("too large")
    );
    let endless = parse(Format::Avro, r#"{"type":"record","name":"R","fields":[{"name":"r","type":"R"}]}"#);
    assert!(endless.decode(b"", &[]).unwrap_err().to_string().contains("nested deeper"));
    let default = r#"{"type":"record","name":"R","fields":[{"name":"r","type":"R","default":{}}]}"#;
    assert!(refusal(Format::Avro, default).contains("too deeply nested"));
}

#[test]
fn deep_protobuf_values_are_refused() {
    let schema = parse(
        Format::Protobuf,
        "import 'google/protobuf/any.proto'; message M { optional M m = 1; optional google.protobuf.Any a = 2; }",
    );
    let nested = |levels| (0..levels).fold(json!({}), |inner: Value, _| json!({ "m": inner }));
    assert_eq!(schema.decode(&schema.encode(&nested(99), &[]).unwrap(), &[]).unwrap(), nested(99));
    assert!(schema.encode(&nested(101), &[]).is_err());
    let field =
        |tag: u8, bytes: &[u8]| [&[tag, bytes.len() as u8 | 0x80, (bytes.len() >> 7) as u8], bytes].concat();
    let packed = (0..400).fold(Vec::new(), |inner, _| {
        field(0x12, &[field(0x0a, b"type.googleapis.com/M"), field(0x12, &inner)].concat())
    });
    assert!(schema.decode(&packed, &[]).unwrap_err().to_string().contains("nested deeper"));
}

#[test]
fn a_schema_may_define_googles_types_in_another_shape() {
    let types = "message FieldOptions { optional string packed = 2; } message Any { optional int32 a = 1; }
        message Timestamp { repeated Timestamp seconds = 1; } message Value { optional string a = 6; }
        message M { repeated int32 a = 1 [packed = 'x']; optional Any b = 2; optional Timestamp c = 3; optional Value d = 4; }";
    for text in [
        format!("package google.protobuf; {types}"),
        format!("package google; message protobuf {{ {types} }}"),
    ] {
        let schema = parse(Format::Protobuf, &text);
        let message = schema.message_indexes("google.protobuf.M").unwrap();
        assert!(schema.decode(b"\x12\x02\x08\x01", &message).is_err());
        assert!(schema.decode(b"\x1a\x02\x0a\x00", &message).unwrap()["c"]["seconds"].is_array());
        assert!(schema.encode(&json!({"c": "2020-01-01T00:00:00Z"}), &message).is_err());
    }
}

#[test]
fn everyday_patterns_are_accepted_and_checked() {
    for (pattern, fitting, other) in [
        (r"^.{0,1024}$", "a", "\n"),
        (r"^[\p{L}\p{N} ]{1,255}$", "Größe 1", "-"),
        (r"^[\w-\.]+@([\w-]+\.)+[\w-]{2,4}$", "a.b@c.org", "a@b"),
    ] {
        let schema = parse(Format::Json, &json!({"pattern": pattern}).to_string());
        assert!(schema.encode(&json!(fitting), &[]).is_ok() && schema.encode(&json!(1), &[]).is_ok());
        assert!(schema.encode(&json!(other), &[]).unwrap_err().to_string().contains("does not match"));
    }
}

#[test]
fn the_patterns_of_a_schema_have_one_budget() {
    let class = r"\\pL".repeat(300);
    let patterns = chain(12, |n| format!(r#"{{"pattern":"{n}[{class}]"}}"#));
    assert!(refusal(Format::Json, &format!(r#"{{"anyOf":[{patterns}]}}"#)).contains("all patterns together"));
}

#[test]
fn a_pattern_without_a_result_does_not_let_a_value_pass() {
    let schema = parse(Format::Json, r#"{"not":{"pattern":"^(a|a?)+(?=c)\\1$"}}"#);
    assert!(schema.encode(&json!("a".repeat(40)), &[]).unwrap_err().to_string().contains("too many steps"));
}

#[test]
fn references_into_values_cannot_multiply_a_schema() {
    let nested = format!("{}[{}0]{}", r#"{"const":"#.repeat(100), "0,".repeat(20_000), "}".repeat(100));
    let references = chain(99, |n| format!(r##"{{"$ref":"#/x{}"}}"##, "/const".repeat(n)));
    assert!(
        refusal(Format::Json, &format!(r#"{{"x":{nested},"allOf":[{references}]}}"#)).contains("take more")
    );
}

#[test]
fn cancelled_work_ends_and_leaves_the_schema_usable() {
    let schema = parse(Format::Json, r#"{"pattern":"a"}"#);
    let outcomes = || {
        let is_compatible = Level::Full.check(Policy::Strict, &schema, &[&schema]).is_ok();
        [is_compatible, schema.validate().is_ok(), schema.encode(&json!("a"), &[]).is_ok()]
    };
    let (guard, cancelled) = schemas::cancellable(outcomes);
    drop(guard);
    assert_eq!(cancelled(), [false; 3]);
    let (_guard, wanted) = schemas::cancellable(outcomes);
    assert_eq!([wanted(), outcomes()], [[true; 3]; 2]);
}

#[test]
fn a_protobuf_file_with_too_many_declarations_is_refused_unparsed() {
    let many = "message M{}".repeat(100_001);
    // Each `IgAiACIA` is three empty messages of a descriptor.
    for text in [format!("/*'*/ option a = '\\'/*'; // \"\n{many}"), "IgAiACIA".repeat(34_000)] {
        let (reason, peak) = testkit::fuzzing::peak_of(|| refusal(Format::Protobuf, &text));
        assert!(reason.contains("100000 declarations") && peak < 4 * text.len(), "{peak}: {reason}");
    }
    parse(Format::Protobuf, &format!("/*{many}*/ message M {{}}"));
}

#[test]
fn a_huge_protobuf_struct_is_refused() {
    let text = "import 'google/protobuf/struct.proto'; message M { optional google.protobuf.Value v = 1; }";
    let error = parse(Format::Protobuf, text).encode(&json!({"v": vec![0; 400_000]}), &[]).unwrap_err();
    assert!(error.to_string().contains("400000 JSON values"), "{error}");
}

#[test]
fn a_protobuf_type_with_too_many_ranges_is_refused() {
    let reserved = |count: usize| (1..=count).map(|at| format!("reserved {at};")).collect::<String>();
    for (before, after) in [("message M { message N {", "}}"), ("enum E { A = 0;", "}")] {
        parse(Format::Protobuf, &format!("{before}{}{after}", reserved(500)));
        let reason = refusal(Format::Protobuf, &format!("{before}{}{after}", reserved(5000)));
        assert!(reason.contains("too many reserved and extension ranges"), "{reason}");
    }
}

//! Each text and each descriptor that is made from a schema says what the schema says.

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use protox::file::File;
use schemas::{Format, Level, Policy, Schema};
use serde_json::json;

use crate::{parse, parse_with};

/// Files that Confluent's registry holds and a compiler refuses, with a value for their first message if they have values.
pub const FLAWED: [(&str, Option<&str>); 10] = [
    ("message A { string id = 1; string ID = 2; }", None),
    ("message A { string a_b = 1; string aB = 2; }", None),
    ("message A { Y y = 1; } enum X { UNKNOWN = 0; } enum Y { UNKNOWN = 0; }", None),
    ("message A { X x = 1; } enum X { ONE = 1; }", None),
    ("message A { X x = 1; } enum X { BAD = -1; ZERO = 0; NIL = 0; }", Some(r#"{"x":"BAD"}"#)),
    ("import 'gogo.proto'; message A { string m = 1 [(gogo.nullable) = false]; }", Some(r#"{"m":"a"}"#)),
    ("message A { google.protobuf.Duration d = 1; }", Some(r#"{"d":"1s"}"#)),
    ("message A { reserved 1; int32 n = 1 [no_such_option = 1]; }", Some(r#"{"n":1}"#)),
    ("import 'confluent/meta.proto'; import 'confluent/meta.proto'; message A {}", Some("{}")),
    (
        "package io.confluent.a; import 'confluent/type/variant.proto'; message A { confluent.type.Variant v = 1; }",
        Some(r#"{"v":{"metadata":"","value":"YQ=="}}"#),
    ),
];

fn proto3(body: &str) -> Schema {
    parse(Format::Protobuf, &format!("syntax = 'proto3'; {body}"))
}

pub fn serialized(schema: &Schema) -> String {
    schema.formatted("serialized").unwrap().unwrap()
}

pub fn descriptor(schema: &Schema) -> Vec<u8> {
    BASE64_STANDARD.decode(serialized(schema)).unwrap()
}

#[test]
fn a_tag_stays_whatever_other_options_there_are() {
    let field = "string a = 1 [(confluent.field_meta) = { tags: 'PII' rules { expr: 'x' } MORE }];";
    let rows = [
        ("package io.confluent.a; import 'confluent/meta.proto';", "", ""),
        ("import 'confluent/meta.proto';", "", "string b = 2 [(house.rule) = 1];"),
        ("import 'confluent/meta.proto';", "", "string b = 2 [(confluent.field_meta) = 1];"),
        ("import 'confluent/meta.proto'; option (confluent.field_meta).doc = 'misplaced';", "", ""),
        ("import 'confluent/meta.proto';", "unknown: 1 doc: 5", ""),
        ("", "", ""),
    ];
    for (head, members, other) in rows {
        let schema = proto3(&format!("{head} message A {{ {} {other} }}", field.replace("MORE", members)));
        let text = parse(Format::Protobuf, &serialized(&schema)).canonical();
        assert!(text.contains("\"PII\"") && text.contains("expr: \"x\""), "{text}");
        let options = schema.message_descriptor(&[]).unwrap().get_field(1).unwrap().options();
        assert_eq!(options.extensions().count(), usize::from(!head.is_empty()), "{head}");
    }
}

#[test]
fn a_map_in_an_option_has_one_order() {
    let entries: String = (0..9).rev().map(|key| format!("params {{ key: '{key}' value: 'v' }}")).collect();
    let text = format!("import 'confluent/meta.proto'; option (confluent.file_meta) = {{ {entries} }};");
    let sent = serialized(&proto3(&text));
    assert_eq!(sent, serialized(&proto3(&text)));
    assert_eq!(parse(Format::Protobuf, &sent).canonical(), parse(Format::Protobuf, &sent).canonical());
    assert_eq!(parse(Format::Protobuf, &sent).normalized(), proto3(&text).normalized());
}

#[test]
fn a_descriptor_finds_the_text_that_spells_out_a_default_json_name() {
    let with = |name: &str| proto3(&format!("message A {{ string a_b = 1 [json_name = '{name}']; }}"));
    assert_eq!(parse(Format::Protobuf, &serialized(&with("aB"))).sorted(), with("aB").sorted());
    assert_ne!(with("other").sorted(), with("aB").sorted());
}

#[test]
fn a_new_descriptor_with_an_undefined_option_is_refused() {
    let rule = "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FileOptions { optional R r = 5000; }";
    let current = format!("{rule} message R {{ optional int32 a = 7; }}");
    let sent = serialized(&parse_with(Format::Protobuf, "import 'r'; option (r).a = 1;", &[("r", &current)]));
    for (outdated, number) in [(format!("{rule} message R {{}}"), 7), ("message R {}".to_owned(), 5000)] {
        let imports = [schemas::Import { name: "r".into(), text: outdated }];
        let error = Schema::parse(Format::Protobuf, &sent, &imports).unwrap().validate().unwrap_err();
        assert!(error.to_string().contains(&format!("field number {number},")), "{error}");
    }
}

#[test]
fn the_stored_texts_of_a_file_compile_to_the_same_descriptor() {
    let rows = [
        "import weak 'google/protobuf/any.proto';",
        "message M { extensions 3 to 3, 5 to max [verification = UNVERIFIED]; }",
        "message M { optional float f = 1 [default = 3.4028235e38]; optional double d = 2 [default = -1e300]; }",
        "message M { option message_set_wire_format = true; extensions 4 to max; }",
        "message M { option message_set_wire_format = true; extensions 4 to 536870911; }",
        "enum E { DEFAULT = 7; OTHER = 1; }",
        "enum E { option allow_alias = true; NONE = 0; RUNNING = 1; ACTIVE = 1; }",
        "syntax = 'proto3'; enum E { NONE = 0; INVALID = -1; }",
    ];
    for text in rows {
        let schema = parse(Format::Protobuf, text);
        for stored in [schema.canonical(), schema.normalized()] {
            assert_eq!(serialized(&parse(Format::Protobuf, &stored)), serialized(&schema), "{stored}");
        }
    }
}

#[test]
fn a_flawed_file_is_no_new_schema_but_is_given_out_and_compared() {
    for (body, value) in FLAWED {
        let text = format!("syntax = 'proto3'; {body}");
        let schema =
            Schema::parse(Format::Protobuf, &text, &[]).unwrap_or_else(|error| panic!("{error}: {body}"));
        schema.validate().expect_err(body);
        assert!(Level::Full.check(Policy::Strict, &schema, &[&schema]).is_ok());
        let written = File::from_source("m", &text).unwrap();
        let written = written.file_descriptor_proto();
        let given = FileDescriptorProto::decode(descriptor(&schema).as_slice()).unwrap();
        let names = |file: &FileDescriptorProto| -> Vec<_> {
            file.message_type[0].field.iter().map(|field| field.name.clone()).collect()
        };
        assert_eq!((names(&given), &given.enum_type), (names(written), &written.enum_type));
        assert!(given.dependency.starts_with(&written.dependency));
        match value.map(|value| serde_json::from_str(value).unwrap()) {
            Some(value) => {
                assert_eq!(schema.decode(&schema.encode(&value, &[]).unwrap(), &[]).unwrap(), value)
            }
            None => assert!(schema.decode(b"", &[]).unwrap_err().to_string().contains("cannot be converted")),
        }
    }
}

#[test]
fn a_type_may_move_to_another_package_if_it_still_fits() {
    let user = |package: &str, body: &str| {
        let import = format!("package {package}; message Money {{ {body} }}");
        let text = format!("import 'm'; message Order {{ optional {package}.Money total = 1; }}");
        parse_with(Format::Protobuf, &text, &[("m", &import)])
    };
    let old = user("v1", "optional int64 cents = 1; message Unit {}");
    let rows = [
        ("optional int64 cents = 1; message Unit {}", None),
        ("optional string cents = 1; message Unit {}", Some("FIELD_SCALAR_KIND_CHANGED")),
        ("optional int64 cents = 1;", Some("MESSAGE_REMOVED")),
    ];
    for (body, expected) in rows {
        let refusal = Level::Backward.check(Policy::Strict, &user("v2", body), &[&old]).err();
        assert_eq!(refusal.map(|refusal| refusal.differences[0].kind), expected);
    }
}

#[test]
fn numbers_keep_their_value() {
    let nines = "9".repeat(38);
    // The sent text, that of Java's `BigDecimal`, and that of release 0.3.
    let rows = [
        [nines.as_str(); 3],
        ["-9223372036854775809"; 3],
        ["0.10000000000000000001"; 3],
        ["1e-400", "1E-400", "1e-400"],
        ["1.50", "1.50", "1.5"],
        ["1e3", "1E+3", "1000.0"],
        ["1.5e1", "15", "15.0"],
        ["-0.00", "0.00", "-0.0"],
        ["-1.0e-6", "-0.0000010", "-0.000001"],
        ["0.00000010", "1.0E-7", "1E-7"],
        ["1000000000000000000000000", "1000000000000000000000000", "1E+24"],
    ];
    for [sent, stored, short] in rows {
        let text =
            |number| format!(r#"{{"const":18446744073709551614,"maximum":{number},"title":"\"{nines}"}}"#);
        let schema = parse(Format::Json, &format!("/* \" */ {} // {nines}", text(sent)));
        assert_eq!([schema.canonical(), schema.normalized()], [text(stored), text(stored)]);
        assert_eq!(schema.with_short_numbers(false), text(short));
        assert_eq!(schema.rounded().is_some(), sent == short);
    }
    let import = format!(r#"{{"type":"fixed","name":"F","size":16,"max":{nines}}}"#);
    let schema = parse_with(Format::Avro, r#"["F"]"#, &[("F", &import)]);
    assert_eq!(schema.formatted("resolved").unwrap().unwrap(), format!("[{import}]"));
}

#[test]
fn an_avro_type_without_a_namespace_is_not_taken_for_its_namesake() {
    let text = json!({"type": "record", "name": "a.R", "fields": [
        {"name": "inner", "type": {"type": "fixed", "name": "F", "size": 1}},
        {"name": "outer", "type": {"type": "fixed", "name": "F", "namespace": "", "size": 2}},
        {"name": "again", "type": ".F"},
    ]});
    let stored = parse(Format::Avro, &parse(Format::Avro, &text.to_string()).canonical());
    assert_eq!(stored.encode(&json!({"inner": "a", "outer": "bc", "again": "de"}), &[]).unwrap(), b"abcde");
}

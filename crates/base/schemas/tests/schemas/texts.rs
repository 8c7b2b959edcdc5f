//! The stored, normalized and formatted texts of schemas, and the refusals of invalid ones.

use base64::prelude::{BASE64_STANDARD, Engine};
use schemas::Format;

use crate::{parse, parse_with, refusal};

pub const PROTO3: &str = r#"// A comment
syntax = "proto3"; package shop; import "google/type/money.proto"; import "confluent/meta.proto";
option java_package = "com.shop";
enum State { NEW = 0; }
message Order {
  map<string, Line> lines = 3; reserved 9, 7 to 8; reserved "old";
  message Line { google.type.Money price = 1 [(confluent.field_meta) = { tags: ["PII"] doc: "é" }]; }
  oneof payment { string card = 5; bool cash = 4; }
  optional State state = 1 [json_name = "s", deprecated = true];
}
service Shop { rpc Place (stream Order) returns (Order); }"#;

pub const PROTO2: &str = r#"syntax = "proto2";
message A { required string s = 1 [default = "a\"b"]; optional bytes b = 2 [default = "\001"]; extensions 100 to max;
  repeated group G = 3 { optional double d = 4 [default = -inf]; } enum E { option allow_alias = true; X = -1; Y = -1; reserved 5; } }
extend A { optional A.E e = 100 [default = X]; }"#;

pub const OPTIONS: &str = r#"syntax = "proto2"; import "google/protobuf/descriptor.proto";
message O { enum E { A = 0; } optional E e = 1; map<string, O> m = 2; repeated sint32 r = 3; optional O o = 4; optional float f = 5; }
extend google.protobuf.MessageOptions { optional O o = 5000; repeated bytes b = 5001; }
message M { option (o) = { e: A m { key: "k" value { r: [1, -2] } } }; option (o).o.f = 1.5; option (b) = "b"; option deprecated = true; }"#;

#[test]
fn protobuf_is_stored_without_comments_in_a_fixed_order() {
    let expected = r#"syntax = "proto3";
package shop;

import "google/type/money.proto";
import "confluent/meta.proto";

option java_package = "com.shop";

message Order {
  reserved 9, 7 to 8;
  reserved "old";

  map<string, Line> lines = 3;
  optional State state = 1 [
    deprecated = true,
    json_name = "s"
  ];

  oneof payment {
    string card = 5;
    bool cash = 4;
  }

  message Line {
    google.type.Money price = 1 [(confluent.field_meta) = {
      tags: [
        "PII"
      ],
      doc: "é"
    }];
  }
}
enum State {
  NEW = 0;
}

service Shop {
  rpc Place (stream Order) returns (Order);
}
"#;
    assert_eq!(parse(Format::Protobuf, PROTO3).canonical(), expected);
}

#[test]
fn a_descriptor_in_base64_normalizes_like_its_text() {
    for text in [PROTO3, PROTO2] {
        let schema = parse(Format::Protobuf, text);
        let again = parse(Format::Protobuf, &schema.formatted("serialized").unwrap().unwrap());
        assert_eq!(again.normalized(), schema.normalized());
    }
    let normalized = parse(Format::Protobuf, PROTO3).normalized();
    assert!(
        normalized.contains("  reserved 7 to 8;\n  reserved 9;\n")
            && normalized.contains("map<string, .shop.Order.Line> lines")
    );
    assert!(
        !parse(Format::Protobuf, PROTO2).formatted("ignore_extensions").unwrap().unwrap().contains("exten")
    );
}

#[test]
fn a_custom_option_needs_no_definition() {
    assert!(
        parse(Format::Protobuf, "message M { optional int32 a = 1 [(my.rule).max = 5]; }")
            .canonical()
            .contains("[(my.rule).max = 5]")
    );
}

#[test]
fn normalizing_sorts_what_has_no_order() {
    let json =
        parse(Format::Json, "\u{feff}{ \"type\": \"number\", /* \" */ \"maximum\": 1.5, \"title\": \"//\" }");
    assert_eq!(json.canonical(), r#"{"type":"number","maximum":1.5,"title":"//"}"#);
    assert_eq!(json.normalized(), r#"{"maximum":1.5,"title":"//","type":"number"}"#);
    let avro = parse(
        Format::Avro,
        r#"{"type":"bytes","b":{"y":1,"x":2},"scale":1,"a":1,"logicalType":"decimal","precision":3}"#,
    );
    assert_eq!(
        avro.normalized(),
        r#"{"type":"bytes","logicalType":"decimal","precision":3,"scale":1,"a":1,"b":{"x":2,"y":1}}"#
    );
}

#[test]
fn an_imported_avro_type_is_stored_by_name_and_inlined_on_request() {
    let import = r#"{"type":"fixed","name":"F","namespace":"x","size":1}"#;
    let schema = parse_with(Format::Avro, r#"["null", "x.F"]"#, &[("x.F", import)]);
    assert_eq!(schema.canonical(), r#"["null","x.F"]"#);
    assert_eq!(schema.formatted("resolved").unwrap().unwrap(), format!(r#"["null",{import}]"#));
}

#[test]
fn an_avro_type_may_be_used_before_its_definition() {
    let record = |name: &str, types: &[String]| {
        let field = |(index, kind)| format!(r#"{{"name":"f{index}","type":{kind}}}"#);
        let fields: Vec<String> = types.iter().enumerate().map(field).collect();
        format!(r#"{{"type":"record","name":"{name}","fields":[{}]}}"#, fields.join(","))
    };
    let fixed = r#"{"type":"fixed","name":"F","size":1,"a":1}"#;
    let late = parse(Format::Avro, &record("x.R", &[r#"["null","F"]"#.into(), fixed.into()]));
    let early = parse(Format::Avro, &record("x.R", &[format!(r#"["null",{fixed}]"#), r#""F""#.into()]));
    assert_eq!(late.canonical(), early.canonical());
    assert_eq!(late.encode(&serde_json::json!({"f0": "a", "f1": "b"}), &[]).unwrap(), b"\x02ab");

    // Each record uses the next one, so the stored text would nest them all.
    let chain = |length: usize| {
        let mut types: Vec<String> = (0..length)
            .map(|index| record(&format!("R{index}"), &[format!(r#""R{}""#, index + 1)]))
            .collect();
        types.push(record(&format!("R{length}"), &[]));
        record("Chain", &types)
    };
    parse(Format::Avro, &parse(Format::Avro, &chain(30)).canonical());
    assert!(refusal(Format::Avro, &chain(100)).contains("nested too deeply"));
}

#[test]
fn an_invalid_schema_is_refused_with_its_place() {
    let record = |fields: &str| format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#);
    let rows = [
        (Format::Avro, record(r#"{"name":"a","type":"X"}"#), "in R: field a: the type \"X\" is undefined"),
        (Format::Avro, record(r#"{"name":"a","type":"int","default":"1"}"#), "default of the field a in R"),
        (Format::Avro, record(r#"{"name":"a-b","type":"int"}"#), "the name \"a-b\""),
        (Format::Avro, r#"["int","int"]"#.into(), "occurs twice"),
        (Format::Avro, "{".into(), "line 1 column 1"),
        (Format::Protobuf, "message M {\n int32 = 1; }".into(), "line 2"),
        (Format::Protobuf, "// New\nedition = '2023';".into(), "editions are not supported"),
        (Format::Protobuf, BASE64_STANDARD.encode(b"\x62\x08editions"), "editions are not supported"),
        (Format::Protobuf, "import 'Cargo.toml';".into(), "add a reference"),
        (Format::Protobuf, "message M { option map_entry = true; }".into(), "must have a key"),
        (Format::Json, r#"{"properties":{"a":5}}"#.into(), "in \"a\": 5 is not a schema"),
        (Format::Json, r#"{"type":"text"}"#.into(), "is invalid"),
        (Format::Json, r#"{"pattern":"("}"#.into(), "is invalid"),
        (Format::Json, r#"{"$ref":"testdata/json.txt"}"#.into(), "leads nowhere"),
    ];
    for (format, text, expected) in rows {
        let refusal = refusal(format, &text);
        assert!(refusal.contains(expected), "{refusal}");
    }
}

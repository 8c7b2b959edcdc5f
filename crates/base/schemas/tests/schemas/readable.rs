//! Logical types in readable form, against their plain form, and the examples of schemas.

use schemas::{Format, Schema};
use serde_json::{Value, json};
use testkit::fuzzing::{each_seed, mutate, pick, random_bytes};

use crate::parse;

/// An Avro record whose field `a` has this type.
fn record(field: &Value) -> Schema {
    parse(
        Format::Avro,
        &json!({"type": "record", "name": "R", "fields": [{"name": "a", "type": field}]}).to_string(),
    )
}

fn logical(base: &str, name: &str) -> Value {
    let attribute = if name.contains('.') { "connect.name" } else { "logicalType" };
    json!({"type": base, attribute: name})
}

fn decimal(precision: u32, scale: u32) -> Value {
    json!({"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale})
}

fn fixed(size: u32, name: &str) -> Value {
    json!({"type": "fixed", "name": "F", "size": size, "logicalType": name, "precision": 9, "scale": 2})
}

/// A type, a readable value, and the same value in Avro's JSON encoding.
fn avro_rows() -> Vec<(Value, Value, Value)> {
    let variable = json!({"type": "record", "name": "V", "connect.name": "io.debezium.data.VariableScaleDecimal",
        "fields": [{"name": "scale", "type": "int"}, {"name": "value", "type": "bytes"}]});
    let of_connect = json!({"type": "bytes", "connect.name": "org.apache.kafka.connect.data.Decimal",
        "connect.parameters": {"scale": "3"}});
    let event =
        |name, field| json!({"type": "record", "name": name, "fields": [{"name": field, "type": "int"}]});
    let events = json!(["null", event("Created", "id"), event("Deleted", "id"), event("Moved", "to")]);
    let uuid = "30313233-3435-3637-3839-616263646566";
    vec![
        (decimal(10, 2), json!("12.50"), json!("\u{4}\u{e2}")),
        (decimal(10, 2), json!("-0.01"), json!("\u{ff}")),
        (decimal(10, 0), json!("128"), json!("\0\u{80}")),
        (decimal(38, 10), json!("1844674407.3709551616"), json!("\u{1}\0\0\0\0\0\0\0\0")),
        (json!(["null", decimal(4, 2)]), json!("2.67"), json!({"bytes": "\u{1}\u{b}"})),
        (json!(["null", decimal(4, 2)]), json!(null), json!(null)),
        (fixed(4, "decimal"), json!("-1.00"), json!("\u{ff}\u{ff}\u{ff}\u{9c}")),
        (of_connect, json!("0.005"), json!("\u{5}")),
        (logical("bytes", "big-decimal"), json!("12.50"), json!("\u{4}\u{4}\u{e2}\u{4}")),
        (variable.clone(), json!("0.5"), json!({"scale": 1, "value": "\u{5}"})),
        (variable, json!("5E2000000000"), json!({"scale": -2_000_000_000, "value": "\u{5}"})),
        (logical("string", "uuid"), json!(uuid), json!(uuid)),
        (fixed(16, "uuid"), json!(uuid), json!("0123456789abcdef")),
        (
            fixed(12, "duration"),
            json!({"months": 1, "days": 2, "milliseconds": 3}),
            json!("\u{1}\0\0\0\u{2}\0\0\0\u{3}\0\0\0"),
        ),
        (logical("int", "date"), json!("2000-01-01"), json!(10957)),
        (logical("int", "date"), json!(i32::MAX), json!(i32::MAX)),
        (logical("int", "io.debezium.time.Date"), json!("1969-12-31"), json!(-1)),
        (logical("int", "time-millis"), json!("01:00:00.001"), json!(3_600_001)),
        (logical("long", "io.debezium.time.MicroTime"), json!("00:00:01.000000"), json!(1_000_000)),
        (logical("long", "time-micros"), json!(-5), json!(-5)),
        (logical("long", "timestamp-millis"), json!("1969-12-31T23:59:59.999Z"), json!(-1)),
        (
            logical("long", "timestamp-millis"),
            json!("9999-12-31T23:59:59.000Z"),
            json!(253_402_300_799_000_i64),
        ),
        (logical("long", "timestamp-nanos"), json!("1970-01-01T00:00:00.000000001Z"), json!(1)),
        (
            logical("long", "org.apache.kafka.connect.data.Timestamp"),
            json!("2000-01-01T00:00:00.000Z"),
            json!(946_684_800_000_i64),
        ),
        (logical("long", "io.debezium.time.MicroTimestamp"), json!("1970-01-01T00:00:00.000002"), json!(2)),
        (logical("long", "io.debezium.time.MicroDuration"), json!("PT1M30S"), json!(90_000_000)),
        (logical("string", "date"), json!("any text"), json!("any text")),
        (events.clone(), json!({"id": 1}), json!({"Created": {"id": 1}})),
        (events.clone(), json!({"Deleted": {"id": 1}}), json!({"Deleted": {"id": 1}})),
        (events, json!({"to": 1}), json!({"Moved": {"to": 1}})),
        (json!(["string", logical("int", "date")]), json!({"int": "1970-01-02"}), json!({"int": 1})),
        (json!([logical("int", "date"), "string"]), json!("soon"), json!({"string": "soon"})),
        (json!(["float", "double"]), json!({"double": 0.1}), json!({"double": 0.1})),
        (json!(["float", "double"]), json!(1e300), json!({"double": 1e300})),
        (json!(["int", "long"]), json!(1_i64 << 40), json!({"long": 1_i64 << 40})),
    ]
}

fn write(schema: &Schema, field: &str) -> Result<Vec<u8>, String> {
    schema.encode_readable(&format!("{{\"a\": {field}}}"), &[]).map_err(|error| error.to_string())
}

#[test]
fn avro_logical_types_are_shown_and_accepted_as_people_write_them() {
    for (field, readable, plain) in avro_rows() {
        let schema = record(&field);
        let bytes = schema.encode(&json!({"a": plain}), &[]).unwrap();
        assert_eq!(schema.decode_readable(&bytes, &[]).unwrap()["a"], readable, "{field}");
        assert_eq!(write(&schema, &readable.to_string()), Ok(bytes), "{field}");
        schema.encode_readable(&schema.example(&[]).unwrap().to_string(), &[]).unwrap();
    }
    let alone = parse(Format::Avro, &decimal(4, 2).to_string());
    assert_eq!(alone.encode_readable("12.5", &[]).unwrap(), [4, 0xe2]);
    assert_eq!(alone.decode_readable(&[4, 0xe2], &[]).unwrap(), "12.50");
}

#[test]
fn other_spellings_give_the_same_value() {
    for (field, written, shown) in [
        (decimal(10, 2), "12.5", "12.50"),
        (decimal(10, 2), "12", "12.00"),
        (decimal(10, 2), "\"1.2500e1\"", "12.50"),
        (logical("long", "timestamp-millis"), "\"2026-03-01 10:30+01:00\"", "2026-03-01T09:30:00.000Z"),
        (logical("long", "timestamp-millis"), "1000", "1970-01-01T00:00:01.000Z"),
        (logical("long", "local-timestamp-millis"), "\"2026-03-01\"", "2026-03-01T00:00:00.000"),
        (logical("int", "time-millis"), "\"09:30\"", "09:30:00.000"),
    ] {
        let schema = record(&field);
        assert_eq!(schema.decode_readable(&write(&schema, written).unwrap(), &[]).unwrap()["a"], shown);
    }
}

#[test]
fn nothing_is_rounded_or_guessed() {
    for (field, written, reason) in [
        (decimal(10, 2), "\"12.505\"", "at /a: 12.505 has more than the 2 decimal places"),
        (decimal(4, 2), "100", "too large for a decimal of 4 digits"),
        (decimal(38, 20), "0.10000000000000000001", "write it in quotes"),
        (decimal(38, 0), "123456789012345678901234", "write it in quotes"),
        (decimal(10, 2), "\"1e2000000000\"", "digits"),
        (decimal(10, 2), "\"1_0\"", "expected a decimal"),
        (decimal(10, 2), "\"\"", "expected a decimal"),
        (json!(["null", decimal(10, 2)]), "\"12,50\"", "expected a decimal like \"12.50\", found \"12,50\""),
        (fixed(1, "decimal"), "2", "does not fit into 1 bytes"),
        (logical("int", "date"), "\"2026-02-30\"", "expected a date"),
        (logical("int", "date"), "\"2026-02-03T10:00\"", "expected a date"),
        (logical("int", "time-millis"), "\"10:00+02:00\"", "expected a time"),
        (logical("int", "time-millis"), "\"23:59:60\"", "expected a time"),
        (logical("long", "timestamp-millis"), "\"2026-02-03T10:00:00\"", "with Z or an offset"),
        (logical("long", "timestamp-millis"), "\"2026-02-03T10:00:00.0001Z\"", "finer than the milliseconds"),
        (logical("long", "timestamp-nanos"), "\"2300-01-01T00:00Z\"", "beyond its type"),
        (logical("long", "local-timestamp-millis"), "\"2026-02-03T10:00+02:00\"", "without a zone"),
        (logical("string", "uuid"), "\"42\"", "expected a UUID"),
        (fixed(12, "duration"), "{\"hours\": 1}", "expected a duration"),
    ] {
        let error = write(&record(&field), written).unwrap_err();
        assert!(error.contains(reason), "{written}: {error}");
    }
}

#[test]
fn defaults_and_the_plain_form_keep_avros_encoding() {
    let field = json!({"name": "a", "type": decimal(10, 2), "default": "1"});
    let schema = parse(Format::Avro, &json!({"type": "record", "name": "R", "fields": [field]}).to_string());
    assert_eq!(schema.encode_readable("{}", &[]).unwrap(), b"\x021");
    assert_eq!(schema.encode(&json!({"a": "1"}), &[]).unwrap(), b"\x021");
    let error = schema.encode(&json!({"a": "12.50"}), &[]).unwrap_err().to_string();
    assert!(error.contains("would be stored as another number"), "{error}");
}

const PROTO: &str = r#"syntax = "proto3";
    import "confluent/meta.proto"; import "confluent/type/decimal.proto"; import "google/type/date.proto";
    import "google/type/timeofday.proto"; import "google/type/money.proto"; import "google/type/decimal.proto";
    import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/any.proto";
    message M {
        confluent.type.Decimal net_price = 1 [(confluent.field_meta) = { params: [{ key: "scale", value: "2" }] }];
        repeated google.type.Date days = 2; map<int32, google.type.TimeOfDay> times = 3; google.type.Money money = 4;
        google.type.Decimal text = 5; google.protobuf.Timestamp at = 6; google.protobuf.Int32Value count = 7;
        M next = 8; oneof choice { string one = 9; string other = 10; } google.protobuf.Any any = 11;
        VariableScaleDecimal variable = 12;
    }
    message VariableScaleDecimal { int32 scale = 1; bytes value = 2; }"#;

#[test]
fn protobuf_messages_of_logical_types_are_texts() {
    let schema = parse(Format::Protobuf, PROTO);
    for (name, readable, plain) in [
        ("net_price", json!("12.50"), json!({"value": "BOI=", "precision": 4, "scale": 2})),
        (
            "days",
            json!(["2026-03-01", {"year": 0, "month": 3, "day": 1}]),
            json!([{"year": 2026, "month": 3, "day": 1}, {"month": 3, "day": 1}]),
        ),
        (
            "times",
            json!({"1": "09:30:00.5"}),
            json!({"1": {"hours": 9, "minutes": 30, "nanos": 500_000_000}}),
        ),
        ("money", json!("-1.50 EUR"), json!({"currencyCode": "EUR", "units": -1, "nanos": -500_000_000})),
        ("text", json!("1.5"), json!({"value": "1.5"})),
        ("at", json!("2026-03-01T09:30:00Z"), json!("2026-03-01T09:30:00Z")),
        ("variable", json!("0.5"), json!({"scale": 1, "value": "BQ=="})),
    ] {
        let bytes = schema.encode(&json!({"next": {name: plain}}), &[]).unwrap();
        assert_eq!(schema.decode_readable(&bytes, &[]).unwrap()["next"][name], readable);
        assert_eq!(
            schema.encode_readable(&json!({"next": {name: readable}}).to_string(), &[]).unwrap(),
            bytes
        );
    }
    let bytes =
        schema.encode_readable(r#"{"any": {"@type": "type.googleapis.com/M", "netPrice": 3}}"#, &[]).unwrap();
    assert_eq!(schema.decode_readable(&bytes, &[]).unwrap()["any"]["net_price"], "3.00");
    let error = schema.encode_readable(r#"{"netPrice": "0.001"}"#, &[]).unwrap_err().to_string();
    assert!(error.starts_with("in M.net_price: 0.001 has more than"), "{error}");
}

#[test]
fn an_any_of_an_unknown_type_keeps_its_bytes() {
    let schema = parse(
        Format::Protobuf,
        "import 'google/protobuf/any.proto';
        message M { optional string id = 1; optional google.protobuf.Any one = 2; optional N n = 3; extensions 9; }
        message N { repeated google.protobuf.Any list = 1; map<string, google.protobuf.Any> by_name = 2; map<string, string> texts = 3; }
        extend M { optional google.protobuf.Any more = 9; }",
    );
    let bytes = b"\x0a\x02e1\x12\x0a\x0a\x03t/O\x12\x03\x0a\x01x";
    let value = json!({"id": "e1", "one": {"@type": "t/O", "@bytes": "CgF4"}});
    assert_eq!(schema.decode(bytes, &[]).unwrap(), value);
    assert_eq!(schema.encode(&value, &[]).unwrap(), bytes);
    assert!(schema.encode(&json!({"one": {"@type": "t/O", "value": "CgF4"}}), &[]).is_err());
    each_seed(200, |random| {
        let url = pick(&["t/O", "", "M", "t/BarnabasUnknownAny"], random);
        let mut any = json!({"@type": url, "@bytes": pick(&["", "/w==", "CgF4"], random)});
        for _ in 0..3 {
            let outer = [
                json!({"@type": "t/M", "one": any}),
                json!({"@type": "t/M", "[more]": any}),
                json!({"@type": "t/google.protobuf.Any", "value": any}),
                json!({"@type": "t/N", "list": [any], "by_name": {"a": any}, "texts": {"@type": "t/O", "@bytes": ""}}),
            ];
            any = pick(&outer, random).clone();
        }
        let value = json!({ "one": any });
        let bytes = schema.encode_readable(&value.to_string(), &[]).unwrap();
        assert_eq!(schema.decode_readable(&bytes, &[]).unwrap(), value);
        if let Ok(decoded) = schema.decode(&mutate(&bytes, random), &[]) {
            assert_eq!(schema.decode(&schema.encode(&decoded, &[]).unwrap(), &[]).unwrap(), decoded);
        }
    });
}

#[test]
fn json_keeps_the_digits_of_its_numbers() {
    let schema = parse(Format::Json, r#"{"type": "object"}"#);
    let bytes = schema.encode_readable("{ \"a \\\" b\\\\\": 0.10000000000000000001 }\n", &[]).unwrap();
    assert_eq!(bytes, br#"{"a \" b\\":0.10000000000000000001}"#);
    assert!(schema.encode_readable("1", &[]).is_err());
}

#[test]
fn examples_fit_their_schemas() {
    let avro = r#"{"type": "record", "name": "N", "fields": [{"name": "next", "type": ["null", "N"]},
        {"name": "note", "type": ["null", "string"]}, {"name": "all", "type": {"type": "array", "items": "N"}},
        {"name": "by", "type": {"type": "map", "values": {"type": "enum", "name": "E", "symbols": ["A"]}}}]}"#;
    let json = r##"{"properties": {"id": {"type": "integer", "minimum": 1}, "next": {"$ref": "#"},
        "day": {"oneOf": [{"type": "null"}, {"type": "string", "format": "date"}]}, "kind": {"enum": ["a"]}}}"##;
    let of_proto = json!({"net_price": "0.00", "days": ["2026-01-31"], "times": {"0": "09:30:00"}, "money": "0.00 EUR",
        "text": "0.00", "at": "2026-01-31T09:30:00Z", "count": 0, "one": "", "variable": "0.00"});
    for (format, text, expected) in [
        (Format::Avro, avro, json!({"next": null, "note": "", "all": [], "by": {"key": "A"}})),
        (Format::Json, json, json!({"id": 1, "day": "2026-01-31", "kind": "a"})),
        (Format::Protobuf, PROTO, of_proto),
    ] {
        let schema = parse(format, text);
        assert_eq!(schema.example(&[]), Some(expected.clone()));
        schema.encode_readable(&expected.to_string(), &[]).unwrap();
    }
}

#[test]
fn fuzz_readable_values_come_back_unchanged() {
    let rows: Vec<_> =
        avro_rows().into_iter().map(|(field, readable, _)| (record(&field), readable)).collect();
    each_seed(3000, |random| {
        let (schema, readable) = pick(&rows, random);
        _ = schema.decode_readable(&random_bytes(20, random), &[]);
        let changed = String::from_utf8_lossy(&mutate(readable.to_string().as_bytes(), random)).into_owned();
        let Ok(bytes) = write(schema, &changed) else { return };
        let shown = schema.decode_readable(&bytes, &[]).unwrap();
        assert_eq!(schema.encode_readable(&shown.to_string(), &[]).unwrap(), bytes, "{changed}");
    });
}

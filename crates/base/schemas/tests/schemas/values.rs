//! Values and schema ids against bytes from the specifications of Avro and Protobuf.

use schemas::wire::{self, Framed, Guid, SchemaId};
use schemas::{Format, Schema};
use serde_json::json;

use crate::parse;

#[test]
fn avro_values_have_the_bytes_of_the_specification() {
    let record = r#"{"type":"record","name":"test","fields":[{"name":"a","type":"long"},{"name":"b","type":"string"}]}"#;
    let rows: [(&str, _, &[u8]); 7] = [
        (record, json!({"a": 27, "b": "foo"}), b"\x36\x06foo"),
        (r#"{"type":"array","items":"long"}"#, json!([3, 27]), b"\x04\x06\x36\x00"),
        (r#"["null","string"]"#, json!({"string": "a"}), b"\x02\x02a"),
        (r#"["null","string"]"#, json!(null), b"\x00"),
        (r#""int""#, json!(-65), b"\x81\x01"),
        (r#""float""#, json!(0.1), b"\xcd\xcc\xcc\x3d"),
        (r#""bytes""#, json!("ÿa"), b"\xffa"),
    ];
    for (text, value, bytes) in rows {
        let schema = parse(Format::Avro, text);
        assert_eq!(schema.encode(&value, &[]).unwrap(), bytes);
        assert_eq!(schema.decode(bytes, &[]).unwrap(), value);
    }
    let union = parse(Format::Avro, &format!(r#"["null",{record}]"#));
    let bare = json!({"a": 1, "b": ""});
    assert_eq!(union.decode_plain(&union.encode(&bare, &[]).unwrap(), &[]).unwrap(), bare);
    let error = |value| union.encode(&value, &[]).unwrap_err().to_string();
    assert_eq!(error(json!({"a": "1"})), "at /a: expected long, found \"1\"");
    assert_eq!(error(json!({"a": 1, "b": "", "c": 1})), "at /c: the record has no such field");
}

#[test]
fn protobuf_indexes_choose_the_message() {
    let text =
        "package p; message A {} message B { map<string, int32> m = 1; message C { required int32 a = 1; } }";
    let schema = parse(Format::Protobuf, text);
    assert_eq!(schema.message_indexes("p.B.C").unwrap(), [1, 0]);
    assert_eq!(schema.record_name(&[]).unwrap(), "p.A");
    assert_eq!(schema.encode(&json!({"a": 150}), &[1, 0]).unwrap(), b"\x08\x96\x01");
    assert_eq!(schema.decode(b"\x08\x96\x01", &[1, 0]).unwrap(), json!({"a": 150}));
    assert!(schema.encode(&json!({}), &[1, 0]).unwrap_err().to_string().contains("required field p.B.C.a"));
    assert!(schema.decode(b"", &[2]).is_err());
}

#[test]
fn json_is_checked_when_it_is_encoded() {
    let schema =
        parse(Format::Json, r#"{"properties":{"a":{"items":{"minimum":1,"exclusiveMinimum":true}}}}"#);
    assert_eq!(schema.encode(&json!({"a": [2]}), &[]).unwrap(), br#"{"a":[2]}"#);
    assert!(
        schema
            .encode(&json!({"a": [2, 1]}), &[])
            .unwrap_err()
            .to_string()
            .starts_with("at /a/1: 1 is less than")
    );
}

#[test]
fn schema_ids_stand_before_the_payload_or_in_a_header() {
    let mut bytes = Vec::new();
    SchemaId::Id(258).write(&mut bytes);
    wire::write_message_indexes(&[1, 0], &mut bytes);
    bytes.push(7);
    assert_eq!(bytes, [0, 0, 0, 1, 2, 4, 2, 0, 7]);
    let framed = Framed::read(None, &bytes).unwrap();
    assert_eq!(
        (framed.id, framed.payload(Format::Protobuf).unwrap()),
        (SchemaId::Id(258), (vec![1, 0], &[7][..]))
    );
    assert_eq!(framed.payload(Format::Avro).unwrap().1, [4, 2, 0, 7]);

    let text = "00010203-0405-0607-0809-0a0b0c0d0e0f";
    let guid: Guid = text.parse().unwrap();
    assert_eq!((guid.0[15], guid.to_string().as_str()), (15, text));
    let mut header = Vec::new();
    SchemaId::Guid(guid).write(&mut header);
    wire::write_message_indexes(&[0], &mut header);
    assert_eq!((header.len(), header[0], header[17]), (18, 1, 0));
    let framed = Framed::read(Some(&header), &[9]).unwrap();
    assert_eq!(
        (framed.id, framed.payload(Format::Protobuf).unwrap()),
        (SchemaId::Guid(guid), (vec![0], &[9][..]))
    );
    assert!([&b""[..], b"\0\0", b"{}"].iter().all(|data| Framed::read(None, data).is_err()));
}

#[test]
fn a_protobuf_float_is_short_and_a_part_without_a_text_shows_its_fields() {
    let text = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; import 'google/protobuf/wrappers.proto';
        message M { float price = 1; google.protobuf.Timestamp at = 2; google.protobuf.FloatValue tax = 3; }";
    let schema = parse(Format::Protobuf, text);
    let rows: [(&[u8], _); 4] = [
        (b"\x0d\x85\xeb\x9f\x41\x1a\x05\x0d\x85\xeb\x9f\x41", json!({"price": 19.99, "tax": 19.99})),
        (b"\x0d\xff\xff\x7f\x7f", json!({"price": f64::from(f32::MAX)})),
        (b"\x12\x02\x08\x01", json!({"price": 0.0, "at": "1970-01-01T00:00:01Z"})),
        (
            b"\x12\x07\x08\x80\x80\x80\x80\x80\x20",
            json!({"price": 0.0, "at": {"seconds": 1_i64 << 40, "nanos": 0}}),
        ),
    ];
    for (bytes, value) in &rows {
        assert_eq!(&schema.decode_readable(bytes, &[]).unwrap(), value);
    }
    for (bytes, value) in &rows[..3] {
        assert_eq!(&schema.encode(value, &[]).unwrap(), bytes);
    }
}

pub const EDITION: &str = r#"// A shop
    edition = "2024"; package shop;
    import "google/protobuf/go_features.proto"; import option "lint.proto";
    option features.field_presence = IMPLICIT; option features.(pb.go).api_level = API_OPAQUE;
    export message Order { /* ; { */
      reserved old, older; reserved 20 to 30; extensions 100 to max;
      option (lint) = { a: "}"; b { c: 1 } };
      int32 id = 1;
      int32 count = 2 [features.field_presence = EXPLICIT, default = 5];
      .shop.Order.City to = 3 [features = { message_encoding: DELIMITED }];
      map<string, City> stops = 4;
      oneof payment { string card = 5; }
      Size size = 6 [features.field_presence = EXPLICIT];
      local message City { string name = 1 [features.field_presence = LEGACY_REQUIRED]; }
      enum Size { option features.enum_type = CLOSED; SMALL = 1; }
    }"#;

#[test]
fn an_edition_is_read_with_its_features_and_keeps_its_text() {
    let schema = Schema::parse(Format::Protobuf, EDITION, &[]).unwrap();
    let rows: [(&[u8], _); 3] = [
        (b"", json!({"id": 0, "stops": {}})),
        (b"\x30\x00", json!({"id": 0, "stops": {}, "size": 0})),
        (
            b"\x10\x00\x1b\x0a\x01K\x1c\x30\x01",
            json!({"id": 0, "count": 0, "to": {"name": "K"}, "stops": {}, "size": "SMALL"}),
        ),
    ];
    for (bytes, value) in rows {
        assert_eq!(schema.decode_plain(bytes, &[]).unwrap(), value);
        assert_eq!(schema.encode(&value, &[]).unwrap(), bytes);
    }
    assert!(schema.encode(&json!({"to": {}}), &[]).unwrap_err().to_string().contains("required"));
    let spelled_map = "edition = '2023'; option features.message_encoding = DELIMITED;
        message M { repeated .M.AEntry a = 1; message AEntry { option map_entry = true; int32 key = 1; M value = 2; } }";
    let with_map = Schema::parse(Format::Protobuf, spelled_map, &[]).unwrap();
    assert_eq!(
        with_map.decode_plain(b"\x0a\x04\x08\x01\x12\x00", &[]).unwrap(),
        json!({"a": {"1": {"a": {}}}})
    );
    assert_eq!(schema.canonical(), EDITION);
    assert!(Schema::parse(Format::Protobuf, "edition = '1999';", &[]).is_err());
}

#[test]
fn avro_fingerprints_are_those_of_the_apache_library() {
    let record = r#"{"type":"record","name":"Order","namespace":"shop","doc":"x","fields":[
        {"name":"next","type":["null","Order"],"default":null},
        {"name":"size","type":{"type":"enum","name":"Size","symbols":["S","M"]}},
        {"name":"sizes","type":{"type":"map","values":{"type":"array","items":"Size"}}},
        {"name":"hash","type":{"type":"fixed","name":"other.Hash","size":4}}]}"#;
    for text in [record, r#"{"type":"long"}"#] {
        let theirs = apache_avro::Schema::parse_str(text).unwrap().fingerprint::<apache_avro::rabin::Rabin>();
        assert_eq!(parse(Format::Avro, text).avro_fingerprint().unwrap().to_le_bytes(), theirs.bytes[..]);
    }
}

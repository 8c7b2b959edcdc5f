//! Values and schema ids against bytes from the specifications of Avro and Protobuf.

use schemas::Format;
use schemas::wire::{self, Framed, Guid, SchemaId};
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

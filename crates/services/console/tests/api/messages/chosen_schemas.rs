//! Avro and Protobuf without a schema id, on a console without a registry.

use client::{Codec, ProducerRecord};
use serde_json::{Value, json};

use super::{Site, record, refused, value};

const ORDER: &str = "syntax = 'proto3'; package shop; import 'shop/city.proto';
    message Order { int32 id = 1; City to = 2; } message Refund {}";
const CITY: &str = "syntax = 'proto3'; package shop; message City { string name = 1; }";

#[test]
fn files_from_the_request_decode_lists_counts_and_downloads() {
    let site = Site::start();
    site.create("t", 1);
    let keyed = |bytes: &[u8]| ProducerRecord { key: Some(vec![14].into()), ..record("t", 0, bytes) };
    site.produce(Codec::None, [&b"\x08\x01\x12\x06\x0a\x04Kiel"[..], b"\x08\x02\x18\x01", b"{}"].map(keyed));
    let order = json!({"name": "order.proto", "text": ORDER});
    let files = json!({
        "key_files": [{"name": "key.avsc", "text": "\"long\""}],
        "value_files": [order, {"name": "city.proto", "text": CITY}],
    });
    let post = |query: &str| site.send("POST", &format!("/topics/t/messages/preview?{query}"), files.clone());
    let events = |query: &str| -> Vec<Value> {
        let answer = post(&format!("from=beginning&value_message=Order&{query}"));
        answer.text.lines().map(|line| line.parse().unwrap()).collect()
    };
    let listed = events("");
    assert_eq!(value(&listed[1]), r#"{"id":1,"to":{"name":"Kiel"}}"#);
    assert_eq!([&listed[1]["key"]["text"], &listed[1]["value"]["schema"]["name"]], ["7", "shop.Order"]);
    assert!(listed[2]["value"]["doubt"].as_str().unwrap().contains("a field 3"));
    assert!(listed[3]["value"]["schema"]["problem"].is_string() && listed[3]["value"]["is_fallback"] == true);
    let counted = events("format=count&filter=id%3E0");
    let count = counted.iter().find(|event| event["type"] == "count").unwrap();
    assert_eq!([&count["count"], &count["undecoded"]], [2, 2]);
    assert_eq!(events("format=ndjson&columns=to.name&limit=1")[0]["to.name"], "Kiel");
    let one =
        site.send("POST", "/topics/t/partitions/0/messages/0/preview?value_message=Order", files.clone());
    assert_eq!(value(&one.json), value(&listed[1]));

    refused(&post(""), 400, "shop.Order, shop.Refund");
    refused(&post("value_message=Order&value_format=hex"), 400, "the format \"hex\"");
    refused(&post("value_subject=s"), 400, "either a subject or files");
    refused(&site.get("/topics/t/messages?value_subject=s"), 400, "no schema registry");
    refused(&site.get("/topics/t/messages?key_message=M"), 400, "needs a subject or a file");
}

#[test]
fn an_import_is_not_read_from_the_disk() {
    let site = Site::start();
    site.create("t", 1);
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("city.proto"), CITY).unwrap();
    let text = ORDER.replace("shop/city.proto", "city.proto");
    let files = json!({"value_files": [{"name": directory.path().join("order.proto"), "text": text}]});
    refused(&site.send("POST", "/topics/t/messages/preview?value_message=Order", files), 400, "city.proto");
}

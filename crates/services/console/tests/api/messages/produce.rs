//! Sending messages, lines and files, and sending a message again.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use client::{AclOperation, ResourcePattern, ResourceType};
use serde_json::{Value, json};
use testkit::wait_until;

use super::{Site, refused};

fn file(bytes: impl AsRef<[u8]>) -> Value {
    json!({ "value": BASE64_STANDARD.encode(bytes), "value_encoding": "base64", "each_line": true })
}

#[test]
fn a_message_is_sent_and_sent_again_with_its_exact_bytes() {
    let site = Site::start();
    site.create("t", 3);
    site.create("other", 1);
    let headers =
        json!([{ "name": "h", "value": "/w==", "encoding": "base64" }, { "name": "h", "value": null }]);
    let draft = json!({ "key": "", "value": "00 ff 41", "value_encoding": "hex", "headers": headers, "partition": 2 });
    assert_eq!(
        site.send("POST", "/topics/t/messages", draft).json,
        json!({ "count": 1, "partition": 2, "offset": 0 })
    );
    let resend = |to| site.send("POST", "/topics/t/partitions/2/messages/0/resend", to).json;
    assert_eq!(resend(json!({})), json!({ "count": 1, "partition": 2, "offset": 1 }));
    assert_eq!(resend(json!({ "topic": "other" })), json!({ "count": 1, "partition": 0, "offset": 0 }));
    for path in ["/topics/t/partitions/2/messages/1", "/topics/other/partitions/0/messages/0"] {
        let message = site.get(path).json;
        assert_eq!((&message["key"]["text"], &message["value"]["base64"]), (&json!(""), &json!("AP9B")));
        let headers = &message["headers"];
        assert_eq!(
            (&headers[0]["value"]["base64"], &headers[1]),
            (&json!("/w=="), &json!({ "name": "h", "value": null }))
        );
    }
    let bytes = site.get("/topics/t/partitions/2/messages/0?bytes=value");
    assert_eq!(
        (bytes.text.as_str(), &bytes.headers["content-type"]),
        ("\0\u{fffd}A", &"application/octet-stream".parse().unwrap())
    );
    site.send("POST", "/topics/other/messages", json!({ "key": "k", "value": null }));
    assert_eq!(site.read("other", "key=k").0[0]["value"], Value::Null);
}

#[test]
fn files_are_read_as_people_save_them_and_a_bad_one_sends_nothing() {
    let site = Site::start();
    site.create("t", 1);
    let utf_16: Vec<u8> = "\u{feff}你好\r\n\r\n b \r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [utf_16, "\u{feff}你好\n  \n b ".into(), "你好\r b \r".into()] {
        assert_eq!(site.send("POST", "/topics/t/messages", file(bytes)).json["count"], 2);
        assert_eq!(site.values("t", "limit=2"), [" b ", "你好"]);
    }
    site.send(
        "POST",
        "/topics/t/messages",
        json!({ "value": "k:a:b", "each_line": true, "key_separator": ":" }),
    );
    assert_eq!(site.values("t", "key=k&match=equals"), ["a:b"]);
    for (draft, status, text) in [
        (file(b"a\n\xe9t\xe9"), 400, "line 2"),
        (file("\n \r\n"), 400, "empty"),
        (file("a\n".repeat(100_001)), 413, "100000 lines"),
        (json!({ "key": "k".repeat(1_000_000), "value": "a\n".repeat(40), "each_line": true }), 413, "MiB"),
        (json!({ "value": "k:a\n\nb", "each_line": true, "key_separator": ":" }), 400, "line 3"),
        (json!({ "value": "a", "key_separator": ":" }), 400, "each_line"),
        (json!({ "key": "k" }), 400, "value"),
        (json!({ "value": "a", "vaule": "b" }), 400, "vaule"),
        (json!({ "value": "abc", "value_encoding": "hex" }), 400, "not hex"),
        (json!({ "value": "a", "partition": 1 }), 404, "no partition 1"),
        (json!({ "value": "a".repeat(2 << 20) }), 413, "max.message.bytes"),
    ] {
        refused(&site.send("POST", "/topics/t/messages", draft), status, text);
    }
    assert_eq!(site.values("t", "").len(), 7);
    refused(&site.send("POST", "/topics/none/messages", json!({ "value": "a" })), 404, "does not exist");
    let partly = json!({ "value": format!("a\n{}", "b".repeat(2 << 20)), "each_line": true });
    refused(&site.send("POST", "/topics/t/messages", partly), 413, "Nothing was sent: line 2");

    let upload = |name: &str, text: &str, options: Value| {
        site.send(
            "POST",
            "/topics/t/messages",
            json!({ "value": text, "file": { "name": name, "options": options } }),
        )
    };
    let sent = upload("a.csv", ",Id,item\n0,7,tea\n", json!({ "key_field": "id" })).json;
    assert!(sent["warnings"][0].as_str().unwrap().contains("pandas"), "{sent}");
    assert_eq!(site.values("t", "key=7&match=equals"), [r#"{"Id":"7","item":"tea"}"#]);
    let dump = r#"{"barnabas_dump":1,"partition":1,"timestamp":5,"key":"8","value":"milk"}"#;
    refused(&upload("a.jsonl", dump, json!({})), 400, "retention.ms");
    refused(&upload("a.jsonl", dump, json!({ "keep_partitions": true })), 400, "no partition 1");
    assert_eq!(upload("a.jsonl", dump, json!({ "timestamps": "now" })).json["offset"], 8);
    assert_eq!(site.values("t", "key=8&match=equals"), ["milk"]);
}

#[test]
fn a_tombstone_goes_to_each_partition_with_its_key_or_is_refused() {
    let site = Site::secured(&[]);
    site.create("t", 4);
    let send = |draft: Value| site.send("POST", "/topics/t/messages", draft);
    // Java's producer chooses partition 0 for this key.
    for partition in [1, 3] {
        send(json!({ "key": "a", "value": "private", "partition": partition }));
    }
    let tombstone = json!({ "key": "a", "value": null });
    assert_eq!(send(tombstone.clone()).status, 200);
    let (messages, _) = site.read("t", "from=beginning");
    let deleted = messages.iter().filter(|message| message["value"].is_null());
    let mut partitions = Vec::from_iter(deleted.map(|message| message["partition"].as_i64().unwrap()));
    partitions.sort_unstable();
    assert_eq!(partitions, [1, 3]);
    assert!(send(json!({ "key": "typo", "value": null })).text.contains("deletes nothing"));

    let post = |user, path, draft: &Value| site.web.user(user).post(&site.url(path), draft);
    let topic = || ResourcePattern::literal(ResourceType::Topic, "t");
    site.allow("ann", AclOperation::Write, topic());
    site.allow("bob", AclOperation::Read, topic());
    wait_until(|| post("ann", "/topics/t/messages", &tombstone).status == 422);
    refused(
        &post("ann", "/topics/t/messages", &tombstone),
        422,
        "Java's producer chooses 0, librdkafka (Python, .NET) 3",
    );
    wait_until(|| post("bob", "/topics/t/drafts/preview", &json!({ "value": "v" })).text.contains("Write"));
}

#[test]
fn an_edit_keeps_the_fields_that_its_schema_lacks() {
    let site = Site::start();
    site.create("t", 1);
    // The text BAD, the double -0.0, and an unknown field.
    let bytes = b"\x0a\x03BAD\x11\0\0\0\0\0\0\0\x80\x1a\x06COUPON";
    site.send(
        "POST",
        "/topics/t/messages",
        json!({ "value": BASE64_STANDARD.encode(bytes), "value_encoding": "base64" }),
    );
    let file = json!({ "name": "o.proto", "text": "syntax = 'proto3'; message O { string status = 1; double d = 2; }" });
    let original = json!({ "partition": 0, "offset": 0, "files": { "value_files": [file] } });
    let mut edit =
        json!({ "value": r#"{"status":"FIX","d":0}"#, "value_encoding": "original", "original": original });
    let preview = site.send("POST", "/topics/t/drafts/preview", edit.clone());
    assert!(preview.text.contains("FIX") && preview.text.contains("keeps 8 bytes"), "{}", preview.text);
    site.send("POST", "/topics/t/messages", edit.clone());
    let sent = site.get("/topics/t/partitions/0/messages/1").json;
    assert_eq!(sent["value"]["base64"], BASE64_STANDARD.encode([b"\x0a\x03FIX", &bytes[5..]].concat()));
    edit["original"] = Value::Null;
    refused(&site.send("POST", "/topics/t/messages", edit), 400, "needs an `original`");
}

#[test]
fn without_a_registry_text_is_not_put_among_values_with_a_schema() {
    let site = Site::start();
    site.create("t", 1);
    let send = |value, encoding| {
        site.send("POST", "/topics/t/messages", json!({ "value": value, "value_encoding": encoding }))
    };
    send("000000000102", "hex");
    refused(&send("tea", "auto"), 400, "seem to have a schema");
    assert_eq!(send("tea", "text").status, 200);
}

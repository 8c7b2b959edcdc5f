//! Messages with a schema, and a real registry.

use std::net::TcpListener;

use barnabas_schema_client::{Definition, Format, Registry, SchemaId};
use client::{Codec, Header};
use gateway::{Options, TargetRegistry};
use serde_json::{Value, json};
use testkit::{TestNode, Web};

use super::{Site, record, refused};

fn with_registry(site: Site, url: &str, timeout_ms: &str) -> Site {
    let keys = [("schema.registry.url", url), ("http.read.timeout.ms", timeout_ms)];
    let mut target = site._node.target();
    target.registry =
        TargetRegistry::take(&mut keys.map(|(key, it)| (key.to_owned(), it.to_owned())).into()).unwrap();
    Site { web: Web::serve_with(console::routes(), vec![target], Options::default()), ..site }
}

#[test]
fn messages_are_encoded_decoded_and_searched_and_stay_visible_without_the_registry() {
    let node = TestNode::start_with(&[("group.initial.rebalance.delay.ms", "0")]);
    let server = schema_registry::Registry::start(
        schema_registry::Settings::from_properties(&node.registry_properties(&[])).unwrap(),
    )
    .unwrap();
    let (site, registry) = (
        with_registry(Site::on(node), &server.urls()[0], "60000"),
        Registry::new(&server.urls()[0]).unwrap(),
    );
    site.create("t", 1);
    let avro = r#"{"type":"record","name":"Sale","fields":[{"name":"cents","type":["null","long"]}]}"#;
    let registered = [
        ("t-value", Format::Avro, avro),
        ("p", Format::Protobuf, "syntax = 'proto3'; message A {} message B { int64 cents = 1; }"),
        ("j", Format::Json, r#"{"required":["cents"]}"#),
    ]
    .map(|(subject, format, text)| {
        registry.register(subject, &Definition::new(format, text), false).unwrap()
    });
    let send = |value: &str, schema: Value| {
        site.send(
            "POST",
            "/topics/t/messages",
            json!({"value": value, "value_schema": schema, "each_line": true}),
        )
    };
    assert_eq!(send("{\"cents\":1000}\r\n{\"cents\":2000}", json!({})).json["count"], 2);
    assert_eq!(send(r#"{"cents":3000}"#, json!({"subject": "p", "message": "B"})).status, 200);
    assert_eq!(send(r#"{"cents":4000}"#, json!({"subject": "j", "version": 1})).status, 200);
    assert!(
        send("{\"cents\":1}\n{\"cents\":\"x\"}", json!({})).text.contains("line 2: does not fit t-value")
    );
    assert_eq!(send("{}", json!({"subject": "missing"})).json["error_code"], 40401);
    let (mut in_header, mut id) = (record("t", 0, [2, 10]), Vec::new());
    SchemaId::Guid(registered[0].guid.unwrap()).write(&mut id);
    in_header.headers.push(Header { key: "__value_schema_id".to_owned(), value: Some(id.into()) });
    site.produce(
        Codec::None,
        [in_header, record("t", 0, [0, 0, 0, 0, 99, 1]), record("t", 0, 7i64.to_be_bytes())],
    );

    let (messages, _) = site.read("t", "from=beginning");
    let shown: Vec<Value> = messages
        .iter()
        .map(|it| &it["value"])
        .map(|it| json!([it["format"], it["text"], it["schema"]["subject"]]))
        .collect();
    let expected = json!([
        ["avro", r#"{"cents":1000}"#, "t-value"],
        ["avro", r#"{"cents":2000}"#, "t-value"],
        ["protobuf", r#"{"cents":3000}"#, "p"],
        ["json_schema", r#"{"cents":4000}"#, "j"],
        ["avro", r#"{"cents":5}"#, "t-value"],
        ["hex", "000000006301", null],
        ["int64", "7", null]
    ]);
    assert_eq!(json!(shown), expected);
    assert!(messages[5]["value"]["schema"]["problem"].as_str().unwrap().contains("40403"));
    assert_eq!(site.values("t", "search=2000"), [r#"{"cents":2000}"#]);
    assert_eq!(site.values("t", "field=cents&value=5&match=equals"), [r#"{"cents":5}"#]);
    assert_eq!(site.values("t", "offset=4&limit=1&value_format=hex"), ["020a"]);
    let mut live = super::live::follow(&site, "cursor=0:0&search=3000");
    assert_eq!(live.find(|event| event["type"] == "message").unwrap()["value"]["format"], "protobuf");
    let whole = site.get("/topics/t/partitions/0/messages/4").json;
    let guid = registered[0].guid.unwrap().to_string();
    let schema = json!({"id": 1, "guid": guid, "subject": "t-value", "version": 1, "name": "Sale", "is_in_header": true});
    assert_eq!((&whole["value"]["schema"], &whole["value"]["base64"]), (&schema, &json!("Ago=")));

    site.create("paid", 1);
    let amount = json!({"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2});
    let payment = json!({"type": "record", "name": "P", "fields": [{"name": "amount", "type": amount}]});
    registry
        .register("paid-value", &Definition::new(Format::Avro, payment.to_string().as_str()), false)
        .unwrap();
    let pay = |value: &str, readable: bool| {
        site.send(
            "POST",
            "/topics/paid/messages",
            json!({"value": value, "value_schema": {"readable": readable}}),
        )
    };
    assert_eq!(pay(r#"{"amount": "12.50"}"#, false).status, 422);
    assert_eq!(pay(r#"{"amount": "12.50"}"#, true).status, 200);
    assert_eq!(
        pay(site.get("/subjects/paid-value/versions/1/example").json["text"].as_str().unwrap(), true).status,
        200
    );
    assert_eq!(site.values("paid", "from=beginning&limit=1"), [r#"{"amount":"\u0004â"}"#]);
    assert_eq!(site.values("paid", "readable=true&filter=amount%3E9"), [r#"{"amount":"12.50"}"#]);
    assert_eq!(
        site.get("/topics/paid/partitions/0/messages/1?readable=true").json["value"]["text"],
        r#"{"amount":"0.00"}"#
    );
    assert_eq!(site.get("/topics/paid/messages?filter=amount%3E").status, 400);

    drop(server);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let site = with_registry(site, &format!("http://{}", silent.local_addr().unwrap()), "20");
    let (messages, _) = site.read("t", "from=beginning");
    assert!(
        messages.len() == 7
            && messages[2]["value"]["schema"]["problem"].as_str().unwrap().contains("in time")
    );
    let count = site.get("/topics/t/messages?format=count&filter=cents").text;
    assert!(count.contains("in time") && !count.contains(r#""count""#), "{count}");
    let search = site.get("/topics/t/messages?filter=cents").text;
    assert!(search.contains("without the schema registry") && !search.contains(r#""end""#), "{search}");
}

#[test]
fn the_server_decides_whether_the_topics_schema_applies() {
    let node = TestNode::start_with(&[("group.initial.rebalance.delay.ms", "0")]);
    let settings = schema_registry::Settings::from_properties(&node.registry_properties(&[])).unwrap();
    let server = schema_registry::Registry::start(settings).unwrap();
    let site = with_registry(Site::on(node), &server.urls()[0], "60000");
    let avro = Definition::new(
        Format::Avro,
        r#"{"type":"record","name":"O","fields":[{"name":"id","type":"long"}]}"#,
    );
    Registry::new(&server.urls()[0]).unwrap().register("t-value", &avro, false).unwrap();
    site.create("t", 1);
    site.create("plain", 1);
    let auto =
        |value: &str| json!({"key": "k", "key_encoding": "auto", "value": value, "value_encoding": "auto"});
    assert_eq!(
        site.send("POST", "/topics/t/messages", auto(r#"{"id":1}"#)).json["schema"],
        "version 1 of t-value"
    );
    refused(&site.send("POST", "/topics/t/messages", auto("tea")), 422, "does not fit t-value");
    site.send("POST", "/topics/plain/messages", auto("\u{e}"));
    // Requests without `auto` and without `check_schemas` write the bytes as they are.
    site.send("POST", "/topics/t/messages", json!({"value": r#"{"id":2}"#}));
    let resend = |body| site.send("POST", "/topics/plain/partitions/0/messages/0/resend", body);
    refused(&resend(json!({"topic": "t", "check_schemas": true})), 409, "has a schema for its values");
    assert_eq!(resend(json!({"topic": "t"})).json["offset"], 2);

    let file = json!({"value": "id\n1\n2\n3\n4\n5\n6\n", "file": {"name": "a.csv"}});
    let preview = site.send("POST", "/topics/t/drafts/preview", file).json;
    assert_eq!((&preview["count"], preview["messages"].as_array().unwrap().len()), (&6.into(), 5));
    assert_eq!(preview["messages"][4]["value"]["format"], "avro");
    let listed = site.read("t", "from=beginning").0;
    assert_eq!(
        Vec::from_iter(listed.iter().map(|message| &message["value"]["format"])),
        ["avro", "json", "text"]
    );
    assert_eq!(site.values("plain", "value_subject=t-value:1"), [r#"{"id":7}"#]);
}

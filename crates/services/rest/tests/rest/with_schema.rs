//! Avro, Protobuf and JSON Schema in v2, v3 and streams, with a real registry.

use gateway::{Options, TargetRegistry};
use schema_registry::{Registry, Settings};
use serde_json::{Value, json};
use testkit::{TestNode, Wait, Web};

use super::{NODE, create_topic, lines, root};

const AVRO: &str =
    r#"{"type":"record","name":"shop.Sale","fields":[{"name":"note","type":["null","string"]}]}"#;
const PROTOBUF: &str =
    "syntax = 'proto3'; message First { string note = 1; } message Second { int32 n = 1; }";
const JSON: &str = r#"{"title":"Sale","properties":{"note":{"type":"string"}}}"#;

pub fn serve(node: &TestNode, registry: &str, more: &[(&str, &str)]) -> Web {
    let keys = [&[("schema.registry.url", registry)], more].concat();
    let mut keys = keys.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let mut target = node.target();
    target.registry = TargetRegistry::take(&mut keys).unwrap();
    Web::serve_with(rest::routes(), vec![target], Options::default())
}

pub fn start_registry(node: &TestNode, more: &[(&str, &str)]) -> Registry {
    Registry::start(Settings::from_properties(&node.registry_properties(more)).unwrap()).unwrap()
}

fn send(web: &Web, topic: &str, values: &[Value]) -> Vec<Value> {
    let body: String = values.iter().map(|value| json!({"value": value}).to_string()).collect();
    lines(&web.send("POST", &format!("{}/topics/{topic}/records", root(web)), body.as_bytes()).text)
}

fn stream(web: &Web, topic: &str, query: &str) -> Vec<Value> {
    let path = root(web).replace("/v3", "/api")
        + &format!("/topics/{topic}/records?from=earliest&follow=false{query}");
    lines(&web.get(&path).text)
}

/// The first answer of a new instance that is not an empty list.
fn consume(web: &Web, topic: &str, format: &str) -> Value {
    let created = web.post(
        "/consumers/with-schema",
        &json!({"format": format, "auto.offset.reset": "earliest", "auto.commit.enable": false}),
    );
    let base = created.json["base_uri"].as_str().unwrap().strip_prefix(&web.url).unwrap().to_owned();
    web.post(&format!("{base}/assignments"), &json!({"partitions": [{"topic": topic, "partition": 0}]}));
    let (web, mut read) =
        (web.header("accept", &format!("application/vnd.kafka.{format}.v2+json")), Value::Null);
    Wait::MINUTE.until(|| {
        read = web.get(&format!("{base}/records")).json;
        read != json!([])
    });
    read
}

fn v2_takes_and_gives_each_format(web: &Web) {
    for (format, schema, value) in [
        ("avro", AVRO, json!({"note": {"string": "tea"}})),
        ("protobuf", PROTOBUF, json!({"note": "tea"})),
        ("jsonschema", JSON, json!({"note": "tea"})),
    ] {
        create_topic(web, format, 1);
        let typed = web.header("content-type", &format!("application/vnd.kafka.{format}.v2+json"));
        let post = |body: Value| typed.post(&format!("/topics/{format}"), &body).json;
        let id = post(json!({"value_schema": schema, "records": [{"value": value}, {}]}))["value_schema_id"]
            .clone();
        let again = post(json!({"key_schema_id": id, "records": [{"key": value}]}));
        assert_eq!((&again["key_schema_id"], &again["offsets"][0]["offset"]), (&id, &json!(2)), "{again}");
        for (body, code) in [
            (json!({"records": [{"key": value}]}), 42201),
            (json!({"records": [{"value": value}]}), 42202),
            (json!({"value_schema_id": id, "records": [{"value": value}, {"value": {"note": 1}}]}), 42203),
            (json!({"value_schema": "{", "records": [{"value": value}]}), 42205),
            (json!({"value_schema_id": 999, "records": [{"value": value}]}), 42207),
        ] {
            assert_eq!(post(body.clone())["error_code"], code, "{body}");
        }
        let read = consume(web, format, format);
        let pairs: Vec<Value> =
            read.as_array().unwrap().iter().map(|it| json!([it["key"], it["value"]])).collect();
        assert_eq!(json!(pairs), json!([[null, value], [null, null], [value, null]]));
        let streamed = &stream(web, format, "")[0]["value"];
        assert_eq!((&streamed["data"], &streamed["schema_id"]), (&value, &id));
        assert_eq!(
            send(web, format, std::slice::from_ref(streamed))[0]["value"]["type"],
            format.to_uppercase()
        );
    }
    assert_eq!(consume(web, "avro", "protobuf")["error_code"], 40801);
}

fn v3_finds_the_schema(web: &Web) {
    create_topic(web, "sales", 1);
    let data = json!({"note": null});
    let first = &send(web, "sales", &[json!({"type": "AVRO", "schema": AVRO, "data": data})])[0]["value"];
    let id = &first["schema_id"];
    assert_eq!(
        *first,
        json!({"type": "AVRO", "size": 6, "subject": "sales-value", "schema_id": id, "schema_version": 1})
    );
    let (values, expected): (Vec<Value>, Vec<Value>) = [
        (json!({"schema_id": id}), json!("sales-value")),
        (json!({"schema_version": 1}), json!("sales-value")),
        (json!({"subject": "avro-value"}), json!("avro-value")),
        (json!({"subject_name_strategy": "TOPIC_NAME"}), json!("sales-value")),
        (json!({"type": "AVRO", "schema": AVRO, "subject_name_strategy": "RECORD_NAME"}), json!("shop.Sale")),
        (json!({"schema_id": id, "subject_name_strategy": "RECORD_NAME"}), json!("shop.Sale")),
        (
            json!({"type": "AVRO", "schema": AVRO, "subject_name_strategy": "TOPIC_RECORD_NAME"}),
            json!("sales-shop.Sale"),
        ),
        (
            json!({"subject": "protobuf-value", "message": "Second", "data": {"n": 1}}),
            json!("protobuf-value"),
        ),
        (json!({"schema_id": id, "data": 1}), json!(400)),
        (json!({"schema_id": id, "type": "PROTOBUF"}), json!(42205)),
        (json!({"schema_id": id, "subject": "protobuf-value"}), json!(42207)),
        (json!({"schema_version": 2}), json!(42207)),
        (json!({"type": "AVRO", "schema": "\"int\"", "data": 1}), json!(42207)),
        (json!({"type": "STRING", "data": "plain"}), json!(200)),
    ]
    .into_iter()
    .map(|(mut value, expected)| {
        value.as_object_mut().unwrap().entry("data").or_insert(data.clone());
        (value, expected)
    })
    .unzip();
    let answers = send(web, "sales", &values);
    let found = answers.iter().map(|it| it["value"].get("subject").unwrap_or(&it["error_code"]).clone());
    assert_eq!(found.collect::<Vec<_>>(), expected, "{answers:?}");
    let read = stream(web, "sales", "&format=protobuf,string");
    assert_eq!(
        (&read[8]["value"]["message"], &read[8]["value"]["data"]),
        (&json!("Second"), &json!({"n": 1}))
    );
    assert_eq!((read.len(), &read[9]["value"]["data"]), (10, &json!("plain")));
    let entries = json!({"entries": [{"id": "a", "value": values[0]}]});
    assert_eq!(
        web.post(&format!("{}/topics/sales/records:batch", root(web)), &entries).json["successes"][0]["value"],
        *first
    );
}

fn v3_gives_data_without_a_type_the_latest_schema(web: &Web) {
    create_topic(web, "states", 1);
    let stored = |offset: usize| stream(web, "states", "&format=binary")[offset]["value"]["data"].clone();
    let write = |data: Value| send(web, "states", &[json!({"data": data})]).remove(0);
    assert_eq!(write(json!("paid"))["value"]["type"], "BINARY");
    let elsewhere =
        json!({"type": "AVRO", "subject": ":.other:states-value", "schema": "\"string\"", "data": ""});
    assert_eq!(send(web, "elsewhere", &[elsewhere])[0]["error_code"], 200);
    assert_eq!(write(json!("no base64"))["error_code"], 400);

    let typed = send(web, "states", &[json!({"type": "AVRO", "schema": "\"string\"", "data": "paid"})]);
    assert_eq!(write(json!("paid"))["value"], typed[0]["value"]);
    assert_eq!(write(stored(1))["value"]["type"], "BINARY");
    assert_eq!([stored(2), stored(3)], [stored(1), stored(1)]);
    // The second text is base64 for a 0 and an id that no schema has.
    for text in ["no base64", "AA123456"] {
        assert_eq!(write(json!(text))["value"]["type"], "AVRO");
    }
    assert_eq!(write(json!(1))["error_code"], 400);

    let path = format!("{}/topics/states/records", root(web));
    let both = web.post(&path, &json!({"key": {"data": "paid"}, "value": {"data": "paid"}})).json;
    assert_eq!([&both["key"]["type"], &both["value"]["type"]], ["BINARY", "AVRO"]);
    let header = json!({"name": "__value_schema_id", "value": stored(1)});
    let bare = web.post(&path, &json!({"headers": [header], "value": {"data": "CHBhaWQ="}})).json;
    assert_eq!(bare["value"], json!({"type": "BINARY", "size": 5}));
}

fn a_long_is_not_taken_for_another_topics_schema_id(web: &Web) {
    create_topic(web, "ids", 1);
    create_topic(web, "longs", 1);
    // With its schema id, this value has the eight bytes of a Long.
    send(web, "ids", &[json!({"type": "AVRO", "schema": "\"long\"", "data": 100_000})]);
    let bytes = stream(web, "ids", "&format=binary")[0]["value"].clone();
    web.post(&format!("{}/topics/longs/records", root(web)), &json!({"key": bytes, "value": bytes}));
    for (side, expected) in [("key", "BINARY"), ("value", "AVRO")] {
        assert_eq!(stream(web, "longs", "")[0][side]["type"], expected, "{side}");
    }
}

#[test]
fn records_with_schemas_go_in_and_out() {
    let registry = start_registry(&NODE, &[]);
    let web = serve(&NODE, &registry.urls()[0], &[]);
    v2_takes_and_gives_each_format(&web);
    v3_finds_the_schema(&web);
    v3_gives_data_without_a_type_the_latest_schema(&web);
    a_long_is_not_taken_for_another_topics_schema_id(&web);
    // A socket that is never served stands for a registry that hangs.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let web =
        serve(&NODE, &format!("http://{}", silent.local_addr().unwrap()), &[("http.read.timeout.ms", "20")]);
    assert_eq!(stream(&web, "avro", "")[0]["value"]["type"], "STRING");
    assert_eq!(stream(&web, "avro", "&format=avro")[0]["error_code"], 50303);
    assert_eq!(consume(&web, "avro", "avro")["error_code"], 50303);
    let values =
        [json!({"schema_version": 1, "data": 1}), json!({"data": ""}), json!({"type": "BINARY", "data": ""})];
    let codes: Vec<Value> = send(&web, "avro", &values).iter().map(|it| it["error_code"].clone()).collect();
    assert_eq!(codes, [50303, 50303, 200]);
}

#[test]
fn a_callers_login_goes_only_to_a_registry_that_is_named_for_it() {
    let node = TestNode::secured(&[("group.initial.rebalance.delay.ms", "0")]);
    let registry = start_registry(&node, &[("authentication.method", "BASIC")]);
    let value = [json!({"type": "AVRO", "schema": "\"int\"", "data": 1})];
    let answer = |user, keys: &[(&str, &str)]| {
        send(&serve(&node, &registry.urls()[0], keys).user(user), "t", &value).remove(0)
    };
    let named = [("schema.registry.caller.login", "true")];
    assert!(answer("admin", &[])["message"].as_str().unwrap().contains("does not accept the credentials"));
    assert!(answer("bob", &named)["message"].as_str().unwrap().contains("User:bob needs the right"));
    assert_eq!(answer("admin", &named)["error_code"], 200);

    let shared =
        [("basic.auth.credentials.source", "USER_INFO"), ("basic.auth.user.info", "admin:admin-secret")];
    let refusal = answer("bob", &shared);
    assert!(refusal["message"].as_str().unwrap().contains("for this change of schemas"), "{refusal}");
    assert_eq!(answer("admin", &shared)["error_code"], 200);
}

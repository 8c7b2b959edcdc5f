//! Subjects and versions. The browser's scenario has the ordinary way through them.

use client::Properties;
use gateway::{Options, Target, TargetRegistry};
use schema_registry::{Registry, Settings};
use serde_json::{Value, json};
use testkit::{TestNode, Web};

use super::{SETTINGS, Site, check};

#[test]
fn subjects_are_changed_and_the_search_outlasts_the_registry() {
    let node = TestNode::start_with(&SETTINGS);
    let registry =
        Registry::start(Settings::from_properties(&node.registry_properties(&[])).unwrap()).unwrap();
    let mut target = Target::new("test", node.properties()).unwrap();
    let mut url = Properties::from([("schema.registry.url".to_owned(), registry.urls()[0].clone())]);
    target.registry = TargetRegistry::take(&mut url).unwrap();
    let mut site = Site::of(node);
    check(&site.get("/schema-registry"), json!({"is_configured": false}));
    site.refuses("GET", "/subjects", Value::Null, 404, "no schema registry");
    site.web = Web::serve_with(console::routes(), vec![target], Options::default());

    let (versions, level) = ("/subjects/%3Da%2Fb/versions", "/subjects/%3Da%2Fb/compatibility");
    let schema = |text: &str| json!({"schema": text});
    for (text, version) in [("\u{feff}\"int\"", 1), ("\"long\"", 2), (" \"int\" ", 1)] {
        check(&site.ok("POST", versions, schema(text)), json!({"version": version}));
    }
    let preview = |text| site.ok("POST", &format!("{versions}/preview"), schema(text));
    check(
        &preview("\"string\""),
        json!({"is_compatible": false, "version": 2, "reasons": [{"kind": "TYPE_MISMATCH"}]}),
    );
    check(&preview("{"), json!({"is_compatible": false, "version": null, "reasons": [{"kind": null}]}));
    site.refuses("POST", versions, schema("\"string\""), 409, "incompatible");
    site.refuses("PUT", level, json!({"level": "SIDEWAYS"}), 422, "BACKWARD");
    site.refuses("PUT", level, json!({}), 400, "level");
    site.ok("PUT", level, json!({"level": "NONE"}));
    check(&preview("\"string\""), json!({"is_compatible": true}));
    site.ok("PUT", "/schema-registry/compatibility", json!({"level": "FULL"}));
    site.ok("PUT", level, json!({"level": null}));
    check(&site.get("/subjects/%3Da%2Fb"), json!({"compatibility": "FULL", "has_own_compatibility": false}));
    let csv = site.send("GET", "/subjects?format=csv", &Value::Null).text;
    assert!(csv.contains("\r\n'=a/b,AVRO,2,2,FULL"), "{csv}");
    site.refuses("GET", "/subjects?sort=id", Value::Null, 400, "subject or -subject");
    check(&site.get("/schema-ids/2")["items"], json!([{"subject": "=a/b", "version": 2}]));

    let second = format!("{versions}/2");
    site.ok("DELETE", &second, Value::Null);
    check(&site.get(versions)["items"], json!([{"version": 1, "id": 1}]));
    check(&site.get(&second), json!({"schema": "\"long\""}));
    site.ok("DELETE", &format!("{second}?permanent=true"), Value::Null);
    site.refuses("GET", &second, Value::Null, 404, "not found");

    site.until("/search?q=a/b", json!({"items": [{"kind": "subject", "name": "=a/b"}]}));
    drop(registry);
    site.refuses("GET", "/subjects", Value::Null, 503, "registry");
    check(&site.get("/search?q=_schemas")["items"][0], json!({"kind": "topic"}));
}

#[test]
fn a_user_without_rights_changes_nothing_through_a_shared_login() {
    let node = TestNode::secured(&[("group.initial.rebalance.delay.ms", "0")]);
    let registry =
        Registry::start(Settings::from_properties(&node.registry_properties(&[])).unwrap()).unwrap();
    let mut target = node.target();
    let mut url = Properties::from([("schema.registry.url".to_owned(), registry.urls()[0].clone())]);
    target.registry = TargetRegistry::take(&mut url).unwrap();
    let web = Web::serve_with(console::routes(), vec![target], Options::default());
    for (method, path, body) in [
        ("POST", "subjects/t-value/versions", r#"{"schema": "\"int\""}"#),
        ("POST", "subjects/t-value/versions", r#"{"schema": "\"long\""}"#),
        ("PUT", "subjects/t-value/compatibility", r#"{"level": "NONE"}"#),
        ("PUT", "schema-registry/compatibility", r#"{"level": "NONE"}"#),
        ("DELETE", "subjects/t-value/versions/1", ""),
        ("DELETE", "subjects/t-value", ""),
    ] {
        let status =
            |user| web.user(user).send(method, &format!("/api/clusters/test/{path}"), body.as_bytes()).status;
        assert_eq!((status("bob"), status("admin") / 100), (403, 2), "{method} {path}");
    }
}

//! What callers of the REST API cannot reach: files outside the allowed paths, and the salts in the names of keys.

use serde_json::json;
use testkit::TestNode;

use crate::support::{Worker, properties};

fn start(node: &TestNode, lines: &str) -> Worker {
    let worker = Worker::distributed(properties(node.properties(), lines));
    worker.wait_for("GET /health", "\"healthy\"", 1);
    worker
}

#[test]
fn only_a_stored_connector_keeps_a_path_that_is_not_allowed() {
    let node = TestNode::start_with(&[("group.initial.rebalance.delay.ms", "0")]);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("in");
    std::fs::write(&file, "word=tea\n").unwrap();
    let source = json!({"name": "a", "connector.class": "FileStreamSource", "file": file, "topic": "t"});
    start(&node, "").expect(201, &format!("PUT /connectors/a/config {source}"));

    let provider = "config.providers=f\nconfig.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider";
    let worker = start(&node, &format!("rest.allowed.paths=\n{provider}"));
    worker.expect(200, &format!("PUT /connectors/a/config {source}"));
    worker.expect(200, r#"PATCH /connectors/a/config {"topic": "u"}"#);
    let other = source.to_string().replace("\"a\"", "\"b\"");
    let variable = format!("${{f:{}:word}}", file.display());
    for (status, request) in [
        (400, format!("PUT /connectors/b/config {other}")),
        (400, format!(r#"POST /connectors {{"name": "b", "config": {other}}}"#)),
        (200, format!("PUT /connector-plugins/FileStreamSource/config/validate {other}")),
        (400, format!("PATCH /connectors/a/config {}", json!({"topic": variable}))),
        (
            400,
            format!(
                "PATCH /connectors/a/config {}",
                json!({"connector.class": "FileStreamSink", "topics": "t"})
            ),
        ),
    ] {
        assert!(worker.expect(status, &request).text.contains("rest.allowed.paths"), "{request}");
    }
}

#[test]
fn a_salt_is_not_shown_and_survives_changes() {
    let node = TestNode::start_with(&[("group.initial.rebalance.delay.ms", "0")]);
    let worker = start(&node, "");
    let masked = "hash.with.salt.[hidden]";
    let config = json!({"connector.class": "FileStreamSource", "file": "absent", "topic": "t", "hash.with.salt.canary": "a"});
    let created = worker.expect(201, &format!("PUT /connectors/a/config {config}"));
    let shown = &created.json["config"];
    assert!(!created.text.contains("canary") && shown[masked] == "a", "{}", created.text);
    for request in [
        format!("PUT /connectors/a/config {shown}"),
        format!("PUT /connector-plugins/FileStreamSource/config/validate {shown}"),
        format!("PATCH /connectors/a/config {}", json!({masked: "b"})),
        "GET /connectors/a/tasks".to_owned(),
    ] {
        assert!(!worker.expect(200, &request).text.contains("canary"), "{request}");
    }
    assert_eq!(worker.expect(200, "GET /connectors/a/config").json[masked], "b");
    let patched = worker.expect(200, &format!("PATCH /connectors/a/config {}", json!({masked: null})));
    assert!(!patched.text.contains("salt"), "{}", patched.text);
    assert!(worker.expect(400, &format!("PUT /connectors/a/config {shown}")).text.contains("Send the salt"));
}

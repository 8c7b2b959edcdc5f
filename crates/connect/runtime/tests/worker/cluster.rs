//! Two workers that speak HTTPS with client certificates: forwarding, secrets and the numbers of all tasks.

use serde_json::json;
use testkit::TestNode;
use tls::{Authority, Validity};

use crate::support::{Worker, properties};

#[test]
fn a_follower_passes_requests_on_and_no_answer_has_a_secret() {
    let (node, folder) =
        (TestNode::start_with(&[("group.initial.rebalance.delay.ms", "0")]), tempfile::tempdir().unwrap());
    let authority = Authority::new("test").unwrap();
    let mut tls = authority.issue("worker", &["127.0.0.1"], Validity::days(1)).unwrap().properties();
    tls.extend(authority.properties());
    let start = || {
        let mut all =
            properties(node.properties(), "listeners=https://127.0.0.1:0\nssl.client.auth=required");
        all.extend(tls.iter().map(|(key, value)| (format!("listeners.https.{key}"), value.clone())));
        let worker = Worker { tls: tls.clone(), ..Worker::distributed(all) };
        worker.wait_for("GET /health", "\"healthy\"", 1);
        worker
    };
    let (leader, mut follower) = (start(), start());
    follower.wait_for("GET /metrics", "\nbarnabas_connect_worker_leader 0\n", 1);

    let secret = "consumer.override.ssl.key.password";
    let config = json!({"connector.class": "FileStreamSink", "file": folder.path().join("out"), "topics": "t", "tasks.max": 2,
        "consumer.override.security.protocol": "PLAINTEXT", secret: "canary"});
    let created =
        follower.expect(201, &format!("POST /connectors {}", json!({"name": "a/b", "config": config})));
    assert_eq!(created.json["config"][secret], "[hidden]");
    let path = "/connectors/a%2Fb";
    follower.wait_for(&format!("GET {path}/status"), "RUNNING", 3);
    for worker in [&leader, &follower] {
        follower.wait_for("GET /barnabas/metrics?connector=a%2Fb", worker.id(), 1);
    }
    let masked = &created.json["config"];
    for (status, request) in [
        (204, format!("POST {path}/tasks/0/restart")),
        (204, format!("POST {path}/tasks/1/restart")),
        (200, format!("PUT {path}/config {}", masked.to_string().replace("\"t\"", "\"u\""))),
        (200, format!("PATCH {path}/config {masked}")),
        (200, format!("PUT /connector-plugins/FileStreamSink/config/validate {masked}")),
        (400, format!("PATCH {path}/config {}", json!({"connector.class": null}))),
        (400, format!("PUT /connectors/other/config {}", masked.to_string().replace("a/b", "other"))),
        (200, format!("GET {path}")),
        (200, format!("GET {path}/config")),
        (200, format!("GET {path}/tasks")),
        (200, "GET /connectors?expand=info&expand=status".to_owned()),
    ] {
        assert!(!follower.expect(status, &request).text.contains("canary"), "{request}");
    }
    assert_eq!(stored_configs(&node).iter().map(|it| it.contains("canary")).collect::<Vec<_>>(), [true; 3]);

    follower.expect(204, r#"PUT /admin/loggers/a.b?scope=cluster {"level":"DEBUG"}"#);
    leader.wait_for("GET /admin/loggers/a.b", "DEBUG", 1);
    follower.expect(204, &format!("DELETE {path}"));
    follower.tls = authority.properties();
    follower.expect(403, "GET /connectors");
}

/// The values of the connectors' records in the config topic.
fn stored_configs(node: &TestNode) -> Vec<String> {
    let settings = connect_worker::WorkerSettings::read(
        &properties(node.properties(), ""),
        connect::Mode::Distributed,
        &|_| true,
    )
    .unwrap();
    let (sender, records) = std::sync::mpsc::channel();
    let topic = settings.internal_topic("config.storage", 1).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime
        .block_on(async {
            connect_worker::TopicLog::open(&settings, &topic, move |record| drop(sender.send(record)))
                .await
                .map(drop)
        })
        .unwrap();
    let of_connectors =
        records.try_iter().filter(|it| it.key.as_ref().is_some_and(|key| key.starts_with(b"connector-")));
    of_connectors.map(|record| String::from_utf8_lossy(&record.value.unwrap()).into_owned()).collect()
}

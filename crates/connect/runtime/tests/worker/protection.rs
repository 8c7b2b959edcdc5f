//! Logins, the pages of other sites, and the paths of each listener.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use client::{Acl, AclOperation, Admin, Cluster, ResourcePattern, ResourceType};
use connect::{Mode, Options, Plan};
use testkit::{TestNode, free_port};

use crate::support::{Worker, properties};

fn login(user_and_password: &str) -> String {
    format!("Authorization:Basic~{}", BASE64_STANDARD.encode(user_and_password))
}

fn allow(node: &TestNode, rights: &[(&str, AclOperation)]) {
    let acl =
        |&(user, operation): &(&str, AclOperation)| Acl::allow(user, operation, ResourcePattern::cluster());
    create_acls(node, &Vec::from_iter(rights.iter().map(acl)));
}

fn create_acls(node: &TestNode, acls: &[Acl]) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let admin = Admin::new(Cluster::from_properties(&node.properties()).unwrap());
        admin.create_acls(acls).await.unwrap();
    });
}

#[test]
fn the_cluster_checks_callers_and_their_rights() {
    let node = TestNode::secured(&[("group.initial.rebalance.delay.ms", "0")]);
    let mut callers = node.properties();
    callers.retain(|key, _| !key.starts_with("sasl."));
    let lines = "authentication.method=BASIC\nrest.show.secrets=true";
    let options = Options::new(Mode::Distributed, properties(node.properties(), lines));
    let worker = Worker::start(Options { node_callers: Some(callers), ..options });
    let (admin, ann) = (login("admin:admin-secret"), login("ann:ann-secret"));
    let reader = login(&worker.connect.reader_login().unwrap());
    assert!(worker.expect(401, "GET /connectors").headers.contains_key("www-authenticate"));
    for (status, request) in [
        (401, format!("GET /connectors {}", login("admin:wrong"))),
        (401, "GET /metrics".to_owned()),
        (401, "GET /barnabas/metrics X-Connect-Authorization:AAAA X-Connect-Request-Signature-Algorithm:HmacSHA256".to_owned()),
        (403, format!("GET /connectors {ann}")),
        (200, format!("GET /connectors {admin}")),
        (200, format!("GET /connectors {reader}")),
        (401, format!("DELETE /connectors/a {reader}")),
        (403, format!("DELETE /connectors/a {ann}")),
        (404, format!("DELETE /connectors/a {admin}")),
        (400, "POST /connectors/a/tasks []".to_owned()),
        (403, "POST /connectors/a/tasks X-Connect-Authorization:AAAA X-Connect-Request-Signature-Algorithm:HmacSHA256 []".to_owned()),
    ] {
        worker.expect(status, &request);
    }

    // A worker gathers the numbers of another with a signature. It would get 401 with the login of the reader.
    let other = Worker::distributed(properties(node.properties(), "authentication.method=BASIC"));
    other.wait_for(&format!("GET /health {admin}"), "\"healthy\"", 1);
    let failing = r#"{"connector.class":"FileStreamSink","topics":"t","tasks.max":2,"file":"no/canary","a.password":"canary"}"#;
    other.expect(201, &format!("PUT /connectors/a/config {admin} {failing}"));
    // The config shows the name of the file, so a mask in it would give the password away.
    worker.wait_for(&format!("GET /barnabas/metrics {reader}"), r#""task":"#, 2);
    worker.wait_for(
        &format!("GET /connectors/a/status {reader}"),
        "Exception: Couldn't find or create file 'no/canary",
        2,
    );

    for (worker, caller, shown) in
        [(&worker, &admin, "canary"), (&worker, &reader, "[hidden]"), (&other, &admin, "[hidden]")]
    {
        assert_eq!(
            worker.expect(200, &format!("GET /connectors/a/config {caller}")).json["a.password"],
            shown
        );
    }

    // Ann may see states, and Bob configs too.
    let rights = [
        ("User:ann", AclOperation::Describe),
        ("User:bob", AclOperation::Describe),
        ("User:bob", AclOperation::DescribeConfigs),
    ];
    allow(&node, &rights);
    let bob = login("bob:bob-secret");
    worker.wait_for(&format!("GET /connectors/a/config {bob}"), "no/canary", 1);
    worker.wait_for(&format!("GET /connectors/a/status {ann}"), "FAILED", 2);
    for path in ["/a/config", "/a/tasks", "/a/offsets"] {
        assert!(
            worker.expect(403, &format!("GET /connectors{path} {ann}")).text.contains("DESCRIBE_CONFIGS")
        );
        worker.expect(200, &format!("GET /connectors{path} {bob}"));
    }
    worker.expect(403, &format!("POST /connectors/a/warnings/acknowledge {bob}"));
    worker.expect(200, &format!("POST /connectors/a/warnings/acknowledge {admin}"));
    // A task names the file in its trace, and in the cause of its retries.
    for (path, count) in
        [("/a", 1), ("/a/status", 4), ("/a/tasks/0/status", 2), ("?expand=info&expand=status", 5)]
    {
        worker.wait_for(&format!("GET /connectors{path} {bob}"), "no/", count);
        let text = worker.expect(200, &format!("GET /connectors{path} {ann}")).text;
        assert!(["no/", "trace", "a.password"].iter().all(|part| !text.contains(part)), "{path}: {text}");
    }
    let shown = worker.expect(200, &format!("GET /connectors/a {ann}")).json["config"].take();
    assert_eq!(shown, serde_json::json!({"connector.class": "FileStreamSink", "name": "a"}));

    // Ann may read a topic, but it is missing.
    let resources = [
        ResourcePattern::literal(ResourceType::Topic, "absent"),
        ResourcePattern::literal(ResourceType::Group, "connect-b"),
    ];
    create_acls(&node, &resources.map(|resource| Acl::allow("User:ann", AclOperation::Read, resource)));
    let jaas = node.properties()["sasl.jaas.config"].replace("admin", "ann");
    let sink = serde_json::json!({"connector.class": "FileStreamSink", "topics": "absent", "consumer.override.security.protocol": "SASL_PLAINTEXT",
        "consumer.override.sasl.mechanism": "PLAIN", "consumer.override.sasl.jaas.config": jaas});
    worker.expect(201, &format!("PUT /connectors/b/config {admin} {sink}"));
    worker.wait_for(
        &format!("GET /connectors/b/status {admin}"),
        "Exception: Not authorized to access topics: [absent]. These topics do not exist",
        1,
    );
}

#[test]
fn a_worker_without_a_broker_answers_and_admits_only_the_named_sites() {
    let lines = format!(
        "bootstrap.servers=127.0.0.1:{}\nadmin.listeners=\naccess.control.allow.origin=https://ui\n\
         access.control.allow.methods=GET,PUT\nresponse.http.headers.config=set X-Frame-Options: SAMEORIGIN",
        free_port()
    );
    let worker = Worker::distributed(properties(Default::default(), &lines));
    assert_eq!(worker.expect(503, "GET /health").headers["x-frame-options"], "SAMEORIGIN");
    worker.expect(404, "GET /admin/loggers");
    worker.expect(421, "GET /connector-plugins Host:rebound.invalid");
    let validate = r#"/connector-plugins/FileStreamSink/config/validate Origin:SITE {"connector.class":"FileStreamSink"}"#;
    let allowed = worker.expect(200, &format!("PUT {}", validate.replace("SITE", "https://ui")));
    assert_eq!(allowed.headers["access-control-allow-origin"], "https://ui");
    worker.expect(403, &format!("PUT {}", validate.replace("SITE", "https://other")));
    worker.expect(403, "DELETE /connectors/a Origin:https://ui");
    let long_key = format!(r#"PUT /connectors/a/config {{"transforms{}":"x"}}"#, ".".repeat(1 << 20));
    assert!(worker.expect(400, &long_key).text.contains("a key of more than 1000 bytes"));
    let preflight = worker.expect(200, "OPTIONS /connectors Origin:https://ui");
    assert_eq!(preflight.headers["access-control-allow-methods"], "GET,PUT");
}

#[test]
fn an_open_listener_without_a_login_gets_one_warning() {
    let warnings = |lines: &str| {
        let all = properties(Default::default(), &format!("bootstrap.servers=localhost:1\n{lines}"));
        Plan::worker(Options::new(Mode::Distributed, all)).unwrap().warnings
    };
    assert_eq!(warnings(""), [""; 0]);
    let open = warnings("listeners=http://:1,http://0.0.0.0:2");
    assert!(open.len() == 1 && open[0].contains("without authentication"), "{open:?}");
}

#[test]
fn a_validation_connects_only_if_it_is_asked_to() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let worker = Worker::distributed(properties(
        Default::default(),
        &format!("bootstrap.servers={}", silent.local_addr().unwrap()),
    ));
    let redis = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let config = serde_json::json!({
        "connector.class": "RedisStreamSource",
        "redis.uri": format!("redis://{}", redis.local_addr().unwrap()),
        "redis.password": "canary-1",
        "redis.stream.name": "s",
    });
    let validate = |query: &str| {
        worker
            .expect(200, &format!("PUT /connector-plugins/RedisStreamSource/config/validate{query} {config}"))
            .json
    };
    let plain = validate("");
    redis.set_nonblocking(true).unwrap();
    assert!(redis.accept().is_err() && plain.get("connection").is_none());

    redis.set_nonblocking(false).unwrap();
    let server = std::thread::spawn(move || {
        use std::io::{Read, Write};
        let mut socket = redis.accept().unwrap().0;
        socket.read_exact(&mut [0]).unwrap();
        socket.write_all(b"-WRONGPASS not canary-1\r\n-NOAUTH\r\n").unwrap();
        socket
    });
    let mut tested = validate("?test_connection=true");
    let connection = tested.as_object_mut().unwrap().remove("connection").unwrap();
    assert_eq!((&connection["is_working"], tested), (&false.into(), plain));
    assert!(connection["message"].as_str().unwrap().contains("WRONGPASS not [hidden]"), "{connection}");
    server.join().unwrap();
}

//! Registries on a real broker.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use client::{Acl, AclOperation, Admin, Properties, ResourcePattern, ResourceType};
use schema_registry::{Registry, Settings};
use serde_json::{Value, json};
use testkit::TestNode;

const QUICK_GROUPS: [(&str, &str); 1] = [("group.initial.rebalance.delay.ms", "0")];

fn try_start(node: &TestNode, more: &[(&str, &str)]) -> Result<Registry, String> {
    let mut properties: Properties =
        node.properties().into_iter().map(|(name, value)| (format!("kafkastore.{name}"), value)).collect();
    let own = [
        ("listeners", "http://127.0.0.1:0"),
        ("kafkagroup.heartbeat.interval.ms", "100"),
        ("kafkastore.timeout.ms", "100000"),
    ];
    properties.extend(own.iter().chain(more).map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    Registry::start(Settings::from_properties(&properties)?)
}

fn start(node: &TestNode, more: &[(&str, &str)]) -> Registry {
    try_start(node, more).unwrap()
}

/// Sends a POST if there is a body, and otherwise a GET.
fn send_as(user: Option<&str>, registry: &Registry, path: &str, body: Option<Value>) -> Value {
    send(if body.is_some() { "POST" } else { "GET" }, user, registry, path, body)
}

fn send(method: &str, user: Option<&str>, registry: &Registry, path: &str, body: Option<Value>) -> Value {
    let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
    let agent = config.timeout_global(Some(Duration::from_secs(120))).build().new_agent();
    let mut request =
        ureq::http::Request::builder().method(method).uri(format!("{}{path}", registry.urls()[0]));
    if let Some(user) = user {
        request = request.header(
            "authorization",
            format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{user}-secret"))),
        );
    }
    let response = match body {
        Some(body) => agent.run(request.body(body.to_string()).unwrap()),
        None => agent.run(request.body(()).unwrap()),
    };
    let mut response = response.unwrap();
    assert_eq!(response.headers()["content-type"], "application/vnd.schemaregistry.v1+json");
    serde_json::from_str(&response.body_mut().read_to_string().unwrap()).unwrap()
}

fn get(registry: &Registry, path: &str) -> Value {
    send_as(None, registry, path, None)
}

fn schema(size: usize) -> String {
    format!(r#"{{"type":"fixed","name":"F","size":{size}}}"#)
}

fn register(registry: &Registry, subject: &str, size: usize) -> i64 {
    let answer = send_as(
        None,
        registry,
        &format!("/subjects/{subject}/versions"),
        Some(json!({"schema": schema(size)})),
    );
    answer["id"].as_i64().unwrap_or_else(|| panic!("{answer}"))
}

#[test]
fn any_node_answers_and_another_one_takes_over() {
    let node = TestNode::start_with(&QUICK_GROUPS);
    let leader = start(&node, &[]);
    let follower = start(&node, &[("leader.eligibility", "false")]);
    for size in 1..=10 {
        let (writer, reader) = if size % 2 == 0 { (&leader, &follower) } else { (&follower, &leader) };
        assert_eq!(register(writer, &format!("s{size}"), size), size as i64);
        assert_eq!(get(reader, &format!("/schemas/ids/{size}"))["schema"], schema(size));
    }
    let huge = json!({"schemaType": "JSON", "schema": json!({"title": "x".repeat(2 << 20)}).to_string()});
    assert_eq!(send_as(None, &follower, "/subjects/huge/versions", Some(huge))["error_code"], 42209);
    drop(leader);
    assert_eq!(register(&follower, "s1", 1), 1);
    let successor = start(&node, &[]);
    assert_eq!(get(&successor, "/subjects").as_array().unwrap().len(), 10);
    assert_eq!(register(&successor, "s11", 11), 11);
    assert_eq!(register(&follower, "s12", 12), 12);
    assert!(get(&follower, "/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"].is_string());
}

/// Each node leads a group of its own, as a leader that was paused believes to do.
#[test]
fn two_leaders_never_give_a_schema_two_ids_or_an_id_two_schemas() {
    let node = TestNode::start_with(&QUICK_GROUPS);
    let leaders = ["one", "two"]
        .map(|group| start(&node, &[("schema.registry.group.id", group), ("kafkastore.client.id", group)]));
    let ids: Vec<Vec<(usize, i64)>> = std::thread::scope(|scope| {
        let threads = [0, 1, 2, 3].map(|thread| {
            let leader = &leaders[thread % 2];
            let sizes = (0..20).map(move |step| (step * (2 * thread + 1) + thread) % 23);
            scope.spawn(move || {
                sizes.map(|size| (size, register(leader, &format!("s{thread}-{size}"), size))).collect()
            })
        });
        threads.map(|thread| thread.join().unwrap()).into()
    });
    let mut by_size = BTreeMap::new();
    for (size, id) in ids.into_iter().flatten() {
        assert_eq!(*by_size.entry(size).or_insert(id), id);
        assert!(
            leaders.iter().all(|leader| get(leader, &format!("/schemas/ids/{id}"))["schema"] == schema(size))
        );
    }
}

/// The deletion is acknowledged by one node while the other may not have read it yet.
#[test]
fn a_schema_that_another_node_has_just_deleted_is_registered_again() {
    let node = TestNode::start_with(&QUICK_GROUPS);
    let nodes = [start(&node, &[]), start(&node, &[("leader.eligibility", "false")])];
    register(&nodes[0], "s", 1);
    for version in 1..=30 {
        assert_eq!(send("DELETE", None, &nodes[0], "/subjects/s", None), json!([version]));
        register(&nodes[1], "s", 1);
    }
}

#[test]
fn a_topic_that_would_lose_schemas_is_refused() {
    let node = TestNode::start();
    let topic = client::messages::create_topics_request::CreatableTopic {
        name: "_schemas".into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async { Admin::new(node.cluster().await).create_topics(vec![topic]).await.unwrap() });
    assert!(try_start(&node, &[]).err().unwrap().contains("cleanup.policy is delete"));
    start(&node, &[("kafkastore.topic.skip.validation", "true")]);
}

#[test]
fn the_cluster_checks_logins_and_rights() {
    let node = TestNode::secured(&QUICK_GROUPS);
    let registry = start(&node, &[("authentication.method", "BASIC")]);
    let acl =
        Acl::allow("User:ann", AclOperation::Write, ResourcePattern::literal(ResourceType::Topic, "orders"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async { Admin::new(node.cluster().await).create_acls(&[acl]).await.unwrap() });
    let register = |user, subject: &str| {
        send_as(
            Some(user),
            &registry,
            &format!("/subjects/{subject}/versions"),
            Some(json!({"schema": schema(1)})),
        )
    };
    assert_eq!(get(&registry, "/subjects")["error_code"], 40101);
    assert_eq!(register("eve", "orders-value")["error_code"], 40101);
    assert_eq!(register("bob", "orders-value")["error_code"], 40301);
    assert_eq!(register("admin", "other-value")["id"], 1);
    assert_eq!(register("ann", "orders-value")["id"], 1);
    let force = |user| {
        let body = json!({"schema": schema(2)});
        send_as(Some(user), &registry, "/subjects/orders-value/versions?force=true", Some(body))
    };
    assert_eq!(force("ann")["error_code"], 40301);
    assert_eq!(force("admin")["version"], 2);
    assert_eq!(register("ann", "other-key")["error_code"], 40301);
    assert_eq!(send_as(Some("bob"), &registry, "/subjects", None), json!(["orders-value", "other-value"]));

    let level = json!({"compatibility": "FULL"});
    let changes = [
        ("PUT", "/config/orders-value", Some(level.clone())),
        ("DELETE", "/config/orders-value", None),
        ("DELETE", "/subjects/orders-value", None),
    ];
    let is_denied = |user, (method, path, body): (&str, &str, Option<Value>)| {
        send(method, Some(user), &registry, path, body)["error_code"] == 40301
    };
    let owner =
        Acl::allow("User:bob", AclOperation::All, ResourcePattern::prefixed(ResourceType::Topic, "ord"));
    runtime.block_on(async { Admin::new(node.cluster().await).create_acls(&[owner]).await.unwrap() });
    for change in changes {
        assert!(is_denied("ann", change.clone()) && !is_denied("bob", change.clone()), "{change:?}");
    }
    assert_eq!(send_as(Some("bob"), &registry, "/subjects", None), json!(["other-value"]));
    for change in [
        ("DELETE", "/subjects/orders-value?permanent=true", None),
        ("DELETE", "/subjects/other-value", None),
        ("PUT", "/config/orders-value", Some(json!({"alias": "other-value"}))),
        ("PUT", "/config", Some(level)),
    ] {
        assert!(is_denied("bob", change.clone()), "{change:?}");
    }
}

#[test]
fn a_new_topic_waits_for_the_brokers_of_a_starting_cluster() {
    let node = TestNode::start_with(&[QUICK_GROUPS[0], ("transaction.state.log.replication.factor", "3")]);
    let started = std::time::Instant::now();
    // Half of this time goes to the wait. On a busy machine, the other half may not be enough to start.
    let _ = try_start(&node, &[("kafkastore.init.timeout.ms", "6000")]);
    assert!(started.elapsed() >= Duration::from_secs(3));
}

#[test]
fn a_cluster_that_is_too_small_for_transactions_is_named_as_the_cause() {
    let node = TestNode::start_with(&[QUICK_GROUPS[0], ("transaction.state.log.replication.factor", "3")]);
    let registry =
        start(&node, &[("kafkastore.timeout.ms", "500"), ("kafkastore.topic.replication.factor", "1")]);
    // The first requests may end before the election does.
    let mut answers = (0..200)
        .map(|_| send_as(None, &registry, "/subjects/a/versions", Some(json!({"schema": schema(1)}))));
    assert!(answers.any(|answer| {
        answer["message"].as_str().unwrap().contains("transaction.state.log.replication.factor")
    }));
}

//! A user sees and changes only what the ACLs allow.

use client::{Acl, AclOperation, ResourcePattern, ResourceType};
use serde_json::{Value, json};
use testkit::TestNode;

use super::{Site, check, now_ms};

#[test]
fn a_user_sees_only_what_she_may_describe() {
    let mut site = Site::of(TestNode::secured(&[]));
    site.web = site.web.user("admin");
    for name in ["ann-topic", "secret-topic"] {
        site.create(name, 1, &[]);
        site.produce(name, 0, [now_ms()]);
        site.commit("ann-group", name, &[0]);
        site.commit("secret-group", name, &[0]);
    }
    let allow =
        |kind| Acl::allow("User:ann", AclOperation::Describe, ResourcePattern::prefixed(kind, "ann-"));
    site.run(site.admin().create_acls(&[allow(ResourceType::Topic), allow(ResourceType::Group)])).unwrap();
    site.until("/overview", json!({"topics": 2, "groups": 2, "lag": 4}));
    let rule = json!({"principal": "User:ann", "operation": "describe", "pattern_type": "prefixed", "pattern": "ann-"});
    check(&site.get("/topics/ann-topic/access"), json!({"authorizer": true, "items": [rule]}));
    site.web = site.web.user("ann");
    site.until(
        "/overview",
        json!({"health": "healthy", "loading": false, "topics": 1, "groups": 1, "lag": 1, "size": null}),
    );
    check(
        &site.get("/topics?internal=true")["items"],
        json!([{"name": "ann-topic", "records": 1, "size": null, "groups": 1}]),
    );
    check(&site.get("/topics/ann-topic"), json!({"operations": ["describe"], "cleanup_policy": null}));
    check(
        &site.get("/groups/ann-group"),
        json!({"lag": 1, "lag_seconds": null, "topic_lags": [{"topic": "ann-topic"}]}),
    );
    check(&site.get("/search?q=secret"), json!({"total": 0}));
    check(&site.get("/transactions/hanging"), json!({"total": 0}));
    let moves = json!({"moves": [{"topic": "ann-topic", "partition": 0, "to": [1]}]});
    for (method, path, body) in [
        ("GET", "/topics/secret-topic", Value::Null),
        ("GET", "/topics/secret-topic/groups", Value::Null),
        ("GET", "/topics/ann-topic/configs", Value::Null),
        ("GET", "/topics/ann-topic/access", Value::Null),
        ("GET", "/groups/secret-group", Value::Null),
        ("GET", "/brokers/1/configs", Value::Null),
        ("GET", "/quorum", Value::Null),
        ("GET", "/health", Value::Null),
        ("GET", "/backups", Value::Null),
        ("GET", "/clients", Value::Null),
        ("GET", "/events", Value::Null),
        ("GET", "/reassignments", Value::Null),
        ("POST", "/topics/ann-topic/empty", json!({})),
        ("POST", "/topics/ann-topic/clone", json!({"name": "ann-copy"})),
        ("POST", "/groups/ann-group/reset", json!({"to": "latest", "preview": false})),
        ("DELETE", "/groups/ann-group", Value::Null),
        ("POST", "/transactions/abort", json!({"transactional_id": "any"})),
        ("POST", "/reassignments", moves),
        ("GET", "/balancer", Value::Null),
        ("POST", "/balancer/plan", json!({"kind": "balance"})),
        ("POST", "/balancer/jobs", json!({"kind": "balance"})),
        ("POST", "/balancer/jobs/cancel", json!({"kind": "balance"})),
        ("PUT", "/balancer/mode", json!({"mode": "off"})),
        ("DELETE", "/balancer/pinned/ann-topic", Value::Null),
    ] {
        site.refuses(method, path, body, 403, "barnabas acls allow USER --operation");
    }
    site.refuses(
        "POST",
        "/topics/ann-topic/clone",
        json!({"name": "b"}),
        403,
        "DescribeConfigs --topic ann-topic",
    );
    site.refuses("GET", "/topics/ann-topic/messages", Value::Null, 403, "Read --topic ann-topic");
    site.refuses("DELETE", "/groups/ann-group", Value::Null, 403, "Delete --group ann-group");
}

#[test]
fn access_has_only_rules_that_can_apply() {
    let mut site = Site::of(TestNode::secured(&[]));
    site.web = site.web.user("admin");
    let quota =
        |user: &str, limit: Value| json!({"entity": {"user": user}, "values": {"producer_byte_rate": limit}});
    site.refuses("PATCH", "/quotas", quota("User:alice", json!(1024)), 400, "belongs here: alice");
    site.ok("PATCH", "/quotas", quota("User:alice", Value::Null));
    site.refuses(
        "POST",
        "/users",
        json!({"name": "User:alice", "password": "x"}),
        400,
        "belongs here: alice",
    );
    let allow = |principal| Acl::allow(principal, AclOperation::Describe, ResourcePattern::cluster());
    site.run(site.admin().create_acls(&["User:al", "User:alice"].map(allow))).unwrap();
    site.until("/acls?principal=User:al", json!({"items": [{"principal": "User:al"}]}));
}

#[test]
fn a_user_learns_her_permissions() {
    let mut site = Site::of(TestNode::secured(&[]));
    site.web = site.web.user("admin");
    site.create("ann-topic", 1, &[]);
    site.create_queue("ann-queue");
    let allow = |kind| Acl::allow("User:ann", AclOperation::Read, ResourcePattern::prefixed(kind, "ann-"));
    site.run(site.admin().create_acls(&[allow(ResourceType::Topic), allow(ResourceType::Group)])).unwrap();
    assert!(site.get("/permissions")["operations"].as_array().unwrap().contains(&json!("alter_configs")));
    check(&site.get("/topics"), json!({"may_create": true}));

    site.web = site.web.user("ann");
    let reading = json!({"operations": ["read", "describe"]});
    check(&site.get("/permissions"), json!({"operations": []}));
    check(&site.get("/permissions?group=ann-queue"), reading.clone());
    check(&site.get("/topics"), json!({"may_create": false, "items": [reading]}));
    site.until("/overview", json!({"loading": false, "groups": 1, "dead_letters": null}));
    site.until("/queues", json!({"items": [{"consumers": 1, "in_flight": null}]}));
    check(&site.get("/queues/ann-queue"), json!({"dead_letter_topic": null}));
}

//! The console in front of a Connect that answers as Java's does: with secrets, and without figures. The browser's
//! scenario has the ordinary way through a real worker.

use std::net::TcpListener;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use axum::extract::Request;
use axum::http::StatusCode;
use client::{Acl, AclOperation, Properties, ResourcePattern};
use gateway::{Options, TargetConnect};
use serde_json::{Value, json};
use testkit::{TestNode, Web};

use super::{Site, check};

/// Each change that the worker has got: its method, its path, its login and its body.
type Changes = Arc<Mutex<Vec<Value>>>;

fn answer(method: &str, path: &str) -> (u16, Value) {
    let config = json!({"connector.class": "x.Db", "pin": "hunter2", "topics": "t", "unset": null});
    let info = json!({"type": "sink", "config": config});
    let task = json!({"id": 0, "state": "FAILED", "trace": "x.Denied: hunter2 is wrong\n\tat x.Db"});
    let status = json!({"connector": {"state": "RUNNING"}, "tasks": [task]});
    let pin = json!({"name": "pin", "type": "PASSWORD"});
    match (method, path) {
        ("GET", "/connectors") => {
            (200, json!({"a/b": {"info": info, "status": status}, "new": {"info": {}}}))
        }
        ("GET", "/connectors/a%2Fb") => (200, info),
        ("GET", "/connectors/a%2Fb/status") => (200, status),
        ("GET", "/connectors/a%2Fb/config") => (200, config),
        ("GET", "/connectors/a%2Fb/offsets") => (200, json!("hunter2")),
        ("GET", "/connector-plugins/x%2EDb/config") => (200, json!([pin])),
        ("GET", _) => (404, json!({"error_code": 404, "message": "HTTP 404 Not Found"})),
        (_, "/connectors") => (400, json!({"error_code": 400, "message": "hunter2 is too short"})),
        (_, "/connector-plugins/x%2EDb/config/validate") => {
            let value = json!({"name": "pin", "value": "hunter2", "errors": ["hunter2 is old"]});
            (200, json!({"configs": [{"definition": pin, "value": value}]}))
        }
        _ => (200, info),
    }
}

/// A worker of Barnabas with a source that retries, one without tasks, and one whose task is starting.
fn own_answer(method: &str, path: &str) -> (u16, Value) {
    let info = json!({"type": "source", "config": {"connector.class": "Own"}});
    let retrying = json!({"since": "2026-01-31T12:00:00.000Z", "cause": "db is down"});
    let task = json!({"state": "RUNNING", "retrying": retrying, "warnings": ["db is old"], "warning_ids": ["0a"], "acknowledged_warnings": ["db is far"]});
    let status = json!({"connector": {"state": "RUNNING"}, "tasks": [task]});
    let idle = json!({"connector": {"state": "RUNNING"}});
    match (method, path) {
        ("GET", "/connectors") => (
            200,
            json!({"own": {"info": info, "status": status}, "idle": {"status": idle}, "slow": {"status": idle, "info": {"tasks": [{}]}}}),
        ),
        ("GET", "/connectors/own") | ("POST", "/connectors") => (200, info),
        ("GET", "/connectors/own/status") => (200, status),
        ("GET", "/connector-plugins/Own/config") => (200, json!([])),
        _ => (404, json!({"error_code": 404, "message": "HTTP 404 Not Found"})),
    }
}

fn start_worker(changes: Changes, answer: fn(&str, &str) -> (u16, Value)) -> String {
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", socket.local_addr().unwrap());
    let handle = async move |request: Request| {
        let (head, body) = request.into_parts();
        let body: Value =
            serde_json::from_slice(&gateway::read_body(body, 1000).await.unwrap()).unwrap_or_default();
        let (method, login) = (head.method.as_str(), head.headers["authorization"].to_str().unwrap());
        changes
            .lock()
            .unwrap()
            .extend((method != "GET").then(|| json!([method, head.uri.to_string(), login, body])));
        let (status, body) = answer(method, head.uri.path());
        (StatusCode::from_u16(status).unwrap(), body.to_string())
    };
    let router = axum::Router::new().fallback(handle);
    let service = barnabas_http::Service { router, is_public: |_| false, limits: Default::default() };
    std::mem::forget(barnabas_http::start(socket, service, None).unwrap());
    url
}

/// The first URL is that of a worker that is down.
fn start(changes: &Changes) -> Site {
    let urls = format!("{}, {}/", start_dead_worker(), start_worker(Arc::clone(changes), answer));
    start_with(&[("connect.url", urls.as_str()), ("connect.basic.auth.user.info", "console:x")])
}

fn start_with(settings: &[(&str, &str)]) -> Site {
    let node = TestNode::secured(&[]);
    let mut target = node.target();
    let mut settings: Properties =
        settings.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    target.connect = TargetConnect::take(&mut settings).unwrap();
    let mut site = Site::of(node);
    site.web = Web::serve_with(console::routes(), vec![target], Options::default()).user("admin");
    site
}

/// It closes each connection.
fn start_dead_worker() -> String {
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", socket.local_addr().unwrap());
    std::thread::spawn(move || socket.incoming().for_each(drop));
    url
}

#[test]
fn secrets_stay_hidden_and_keep_their_values() {
    let changes = Changes::default();
    let site = start(&changes);
    site.refuses("DELETE", "/connectors/a%2Fb", Value::Null, 503, "may still carry out");
    assert!(changes.lock().unwrap().is_empty());
    let failed =
        json!({"name": "a/b", "state": "FAILED", "error": "x.Denied: [hidden] is wrong", "errors": null});
    check(&site.get("/connectors")["items"], json!([failed, {"name": "new", "state": "UNASSIGNED"}]));
    let trace = json!([{"trace": "x.Denied: [hidden] is wrong\n\tat x.Db"}]);
    check(
        &site.get("/connectors/a%2Fb"),
        json!({"group": "connect-a/b", "failed": trace, "failed_records": []}),
    );
    let config = site.get("/connectors/a%2Fb/config");
    assert_eq!(config, json!({"connector.class": "x.Db", "pin": "[hidden]", "topics": "t"}));
    let checked = site.ok("POST", "/connector-plugins/check", json!({"config": config, "connector": "a/b"}));
    assert!(checked.to_string().contains("[hidden] is old") && !checked.to_string().contains("hunter2"));
    assert!(site.ok("PUT", "/connectors/a%2Fb/config", config.clone()).is_null());
    let sent = json!(["PUT", "/connectors/a%2Fb/config", "Basic Y29uc29sZTp4", {"pin": "hunter2"}]);
    check(changes.lock().unwrap().last().unwrap(), sent);

    let moved =
        json!({"config": {"connector.class": "x.Db", "pin": "[hidden]", "db.url": "y"}, "connector": "a/b"});
    site.refuses("POST", "/connector-plugins/check", moved, 400, "db.url has changed, so enter pin again");
    site.refuses("POST", "/connectors", json!({"name": "copy", "config": config}), 400, "pin is [hidden]");
    let new = json!({"name": "c", "config": {"connector.class": "x.Db", "pin": "hunter2"}});
    site.refuses("POST", "/connectors", new, 400, "[hidden] is too short");
    site.refuses("GET", "/connectors/a%2Fb/offsets", Value::Null, 503, "is not that of Kafka Connect's");
}

#[test]
fn the_connectors_of_two_groups_are_one_list_with_their_troubles() {
    let changes = Changes::default();
    let own = start_worker(Arc::clone(&changes), own_answer);
    let beside = |java: &str| {
        start_with(&[
            ("connect.url", &own),
            ("connect.basic.auth.user.info", "own:x"),
            ("connect.java.url", java),
            ("connect.java.basic.auth.user.info", "java:x"),
        ])
    };
    let site = beside(&start_worker(Arc::clone(&changes), answer));
    let retrying = json!({"name": "own", "state": "RUNNING", "condition": "RETRYING", "error": "db is down", "warnings": 1});
    let failed = json!({"name": "a/b", "error": "x.Denied: [hidden] is wrong", "condition": null});
    let idle = json!({"name": "idle", "condition": "NO_TASKS"});
    check(
        &site.get("/connectors")["items"],
        json!([failed, idle, {"name": "new"}, retrying, {"condition": "UNASSIGNED"}]),
    );
    check(&site.get("/connectors?state=retrying")["items"], json!([retrying]));
    let trouble = json!({"task": 0, "retrying": {"cause": "db is down"}, "warnings": ["db is old"], "warning_ids": ["0a"], "acknowledged_warnings": ["db is far"]});
    check(&site.get("/connectors/own"), json!({"troubled": [trouble]}));

    let findings = json!([
        {"kind": "connectors_failed", "count": 1, "connectors": ["a/b"]},
        {"kind": "connectors_retrying", "connectors": ["own"]},
    ]);
    site.until("/overview", json!({"health": "warning", "findings": findings}));
    site.create("t", 1, &[]);
    site.commit("connect-a/b", "t", &[0]);
    site.until("/groups/connect-a%2Fb", json!({"connector": "a/b"}));

    let new = |name: &str, class: &str| json!({"name": name, "config": {"connector.class": class}});
    site.ok("POST", "/connectors", new("c", "Own"));
    site.refuses("POST", "/connectors", new("c", "x.Db"), 400, "too short");
    site.refuses("POST", "/connectors", new("a/b", "Own"), 409, "already exists");
    site.ok("POST", "/connectors/a%2Fb/actions", json!({"action": "pause"}));
    let logins = Vec::from_iter(changes.lock().unwrap().iter().map(|change| change[2].clone()));
    assert_eq!(logins, ["Basic b3duOng=", "Basic amF2YTp4", "Basic amF2YTp4"]);

    let site = beside(&start_dead_worker());
    site.until(
        "/overview",
        json!({"findings": [{"kind": "connectors_retrying"}, {"kind": "connectors_unchecked"}]}),
    );
    let partial = site.get("/connectors");
    assert!(
        partial["total"] == 3 && partial["omission"].as_str().unwrap().contains("does not respond"),
        "{partial}"
    );
}

#[test]
fn a_request_that_meets_a_rebalance_is_repeated() {
    /// Refuses each request in three ways before it answers.
    fn rebalancing(method: &str, path: &str) -> (u16, Value) {
        static REQUESTS: AtomicUsize = AtomicUsize::new(0);
        let (status, message) = match REQUESTS.fetch_add(1, Ordering::Relaxed) % 4 {
            0 => (500, "Request cannot be completed because a rebalance is expected"),
            1 => (409, "Cannot complete request because of a conflicting operation (e.g. worker rebalance)"),
            2 => (409, "Cannot complete request momentarily due to stale configuration"),
            _ if method == "DELETE" => (409, "Connector rebalance is in use"),
            _ => return answer(method, path),
        };
        (status, json!({"error_code": status, "message": message}))
    }
    let changes = Changes::default();
    let url = start_worker(Arc::clone(&changes), rebalancing);
    let site = start_with(&[("connect.url", &url), ("connect.basic.auth.user.info", "console:x")]);
    check(&site.get("/connectors/a%2Fb/config"), json!({"topics": "t"}));
    site.ok("POST", "/connectors/a%2Fb/actions", json!({"action": "pause"}));
    site.refuses("DELETE", "/connectors/a%2Fb", Value::Null, 409, "is in use");
    assert_eq!(changes.lock().unwrap().len(), 8);
}

#[test]
fn only_a_user_who_may_alter_the_cluster_controls_connectors() {
    let changes = Changes::default();
    let mut site = start(&changes);
    site.web = site.web.user("bob");
    site.refuses("GET", "/connectors", Value::Null, 403, "on the cluster");
    let describe = Acl::allow("User:bob", AclOperation::Describe, ResourcePattern::cluster());
    site.run(site.admin().create_acls(&[describe])).unwrap();
    site.until("/connectors?state=failed", json!({"items": [{"name": "a/b", "error": null}]}));
    check(&site.get("/connectors/a%2Fb/tasks")["items"], json!([{"state": "FAILED", "trace": null}]));
    let config = json!({"connector.class": "x.Db"});
    for (method, path, body) in [
        ("GET", "/connectors/a%2Fb/config", Value::Null),
        ("GET", "/connectors/a%2Fb/offsets", Value::Null),
        ("POST", "/connectors", json!({"name": "c", "config": config})),
        ("POST", "/connector-plugins/check", json!({"config": config})),
        ("POST", "/connectors/a%2Fb/actions", json!({"action": "restart"})),
        ("PUT", "/connectors/a%2Fb/config", config),
        ("PATCH", "/connectors/a%2Fb/offsets", json!({"partition": "{}", "offset": "null"})),
        ("DELETE", "/connectors/a%2Fb/offsets", Value::Null),
        ("DELETE", "/connectors/a%2Fb", Value::Null),
    ] {
        site.refuses(method, path, body, 403, "User:bob needs the right");
    }
    assert!(changes.lock().unwrap().is_empty());
}

//! The console in front of a Connect that answers as Java's does: with secrets, and without figures. The browser's
//! scenario has the ordinary way through a real worker.

use std::net::TcpListener;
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

fn start_worker(changes: Changes) -> String {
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
    let node = TestNode::secured(&[]);
    let urls = format!("{}, {}/", start_dead_worker(), start_worker(Arc::clone(changes)));
    let settings = [("connect.url", urls.as_str()), ("connect.basic.auth.user.info", "console:x")];
    let mut target = node.target();
    let mut settings: Properties = settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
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

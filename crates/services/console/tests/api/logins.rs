//! Who gets in: passwords, tokens, sessions, several clusters, and requests that a page of another site could send.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use client::Admin;
use client::messages::MetadataRequest;
use client::messages::metadata_request::MetadataRequestTopic;
use gateway::Options;
use serde_json::{Value, json};
use testkit::{Answer, TestNode, Wait, Web};

const TOPICS: &str = "/api/clusters/test/topics";
const TIMEOUT: Duration = Duration::from_secs(60);

fn log_in(web: &Web, body: Value) -> Web {
    let answer = web.post("/api/login", &body);
    assert_eq!(answer.status, 204, "{}", answer.text);
    let (cookie, attributes) = answer.headers["set-cookie"].to_str().unwrap().split_once(';').unwrap();
    assert!(attributes.contains("HttpOnly") && attributes.contains("SameSite=Strict"), "{attributes}");
    web.header("cookie", &format!("other=1; {cookie}"))
}

fn outcome(answer: Answer) -> (u16, Value) {
    (answer.status, answer.json["error_code"].clone())
}

#[test]
fn the_cluster_decides_on_passwords_tokens_and_sessions() {
    let jaas = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=x;";
    let node = TestNode::secured(&[
        ("sasl.enabled.mechanisms", "PLAIN,OAUTHBEARER"),
        ("listener.name.plaintext.oauthbearer.sasl.jaas.config", jaas),
    ]);
    let web = Web::serve(console::routes(), &node);
    let refused = web.get(TOPICS);
    assert_eq!(refused.headers.get_all("www-authenticate").iter().count(), 2);
    assert_eq!(
        (outcome(refused), &web.get("/api/me").json["needs_login"]),
        ((401, json!(40101)), &json!(true))
    );
    assert!(!web.header("x-requested-with", "console").get(TOPICS).headers.contains_key("www-authenticate"));

    assert_eq!(web.user("admin").get(TOPICS).status, 200);
    let token = |end: i64| {
        let part = |value: Value| BASE64_URL_SAFE_NO_PAD.encode(value.to_string());
        format!(
            "Bearer {}.{}.",
            part(json!({"alg": "none"})),
            part(json!({"sub": "carl", "iat": 1, "exp": end}))
        )
    };
    assert_eq!(web.header("authorization", &token(1 << 33)).get("/api/me").json["principal"], "User:carl");
    let wrong = format!("Basic {}", BASE64_STANDARD.encode("admin:admin-secret "));
    for header in [&wrong, &token(2), "Basic !", "Negotiate YQ=="] {
        assert_eq!(outcome(web.header("authorization", header).get(TOPICS)), (401, json!(40101)), "{header}");
    }

    assert_eq!(web.post("/api/login", &json!({"username": "ann", "password": "wrong"})).status, 401);
    let malformed = web.post("/api/login", &json!({"username": "ann", "password": 12345}));
    assert!(malformed.status == 400 && !malformed.text.contains("12345"), "{}", malformed.text);
    let ann = log_in(&web, json!({"username": "ann", "password": "ann-secret"}));
    assert_eq!(ann.get("/api/me").json["principal"], "User:ann");
    assert_eq!(outcome(ann.get("/api/clusters/test/history")), (403, json!(40301)));
    assert_eq!(ann.send("POST", "/api/logout", b"").status, 204);
    assert_eq!(ann.get(TOPICS).status, 401);
}

#[test]
fn an_old_password_opens_nothing() {
    let jaas = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
    let node = TestNode::secured(&[
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512"),
        ("listener.name.plaintext.scram-sha-512.sasl.jaas.config", jaas),
    ]);
    let web = Web::serve(console::routes(), &node);
    // The second console does not learn of the change, and its cache would trust the password for 45 s.
    let other = Web::serve(console::routes(), &node);
    let set_password = |method, password: &str| {
        let body = json!({"name": "carl", "password": password}).to_string();
        assert!(web.user("admin").send(method, "/api/clusters/test/users", body.as_bytes()).status < 300);
        let login = json!({"username": "carl", "password": password});
        Wait::LONG.until(|| match other.post("/api/login", &login).status {
            204 => Ok(()),
            status => Err(status),
        });
        login
    };
    let old = set_password("POST", "first");
    let session = log_in(&web, old.clone());
    set_password("PUT", "second");
    assert_eq!(other.post("/api/login", &old).status, 401);
    assert_eq!(session.get(TOPICS).status, 401);
}

#[test]
fn each_cluster_has_its_own_login() {
    let (open, secured) = (TestNode::start(), TestNode::secured(&[]));
    let mut targets = vec![open.target(), secured.target()];
    targets[1].name = "live".to_owned();
    let web = Web::serve_with(console::routes(), targets, Options::default());
    let me = web.get("/api/me").json;
    let needs = [&me, &me["clusters"][0], &me["clusters"][1]].map(|it| it["needs_login"].as_bool().unwrap());
    assert_eq!(needs, [false, false, true]);
    assert_eq!((web.get(TOPICS).status, web.get("/api/clusters/live/topics").status), (200, 401));
    let admin = log_in(&web, json!({"username": "admin", "password": "admin-secret", "cluster": "live"}));
    let id = admin.get("/api/me").json["clusters"][1]["cluster_id"].as_str().unwrap().to_owned();
    let by_id = format!("/api/clusters/{id}/topics");
    assert_eq!((admin.get(&by_id).status, web.get(&by_id).status), (200, 401));
    assert_eq!(admin.get("/api/clusters/other/topics").status, 404);
}

#[test]
fn other_sites_foreign_hosts_and_large_bodies_are_refused() {
    let node = TestNode::start();
    let web = Web::serve(console::routes(), &node);
    let (test, body) = ("/api/clusters/test/alerts/test", json!({"receiver": "ops"}));
    assert_eq!(web.header("origin", &web.url).post(test, &body).status, 404);
    assert_eq!(web.header("origin", "http://other.example").post(test, &body).status, 403);
    assert_eq!(web.header("sec-fetch-site", "cross-site").post(test, &body).status, 403);
    assert_eq!(web.header("host", "other.example").get(TOPICS).status, 421);
    assert_eq!(web.get("/ui/").headers["x-frame-options"], "DENY");

    let mut socket = TcpStream::connect(web.url.trim_start_matches("http://")).unwrap();
    write!(socket, "POST {test} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000000\r\n\r\n").unwrap();
    let mut start = [0; 12];
    socket.read_exact(&mut start).unwrap();
    assert_eq!(&start, b"HTTP/1.1 413");
}

#[test]
fn every_documented_path_is_routed_and_keeps_to_logins_and_read_only() {
    let node = TestNode::secured(&[]);
    let web = Web::serve(console::routes(), &node);
    let options = Options { is_read_only: true, ..Options::default() };
    let read_only = Web::serve_with(console::routes(), vec![node.target()], options).user("admin");
    let document = web.get("/openapi.json").json;
    let paths = document["paths"].as_object().unwrap();
    assert!(paths.len() > 20);
    for (pattern, operations) in
        paths.iter().filter(|(_, it)| !it.to_string().contains(r#""tags":["session"]"#))
    {
        let value = |part| if part == "{cluster_id}" { "test" } else { "0" };
        let path: Vec<&str> =
            pattern.split('/').map(|part| if part.starts_with('{') { value(part) } else { part }).collect();
        let path = path.join("/");
        for method in ["GET", "POST", "PUT", "PATCH", "DELETE"] {
            let is_documented = operations.get(method.to_lowercase()).is_some();
            let answer = web.send(method, &path, b"");
            assert_eq!(
                answer.status,
                if is_documented { 401 } else { 405 },
                "{method} {path}: {}",
                answer.text
            );
            if is_documented && method != "GET" && !path.ends_with("/plan") && !path.ends_with("/preview") {
                assert!(read_only.send(method, &path, b"").text.contains("read-only"), "{method} {path}");
            }
        }
    }
    let text = document.to_string();
    for reference in text.split("#/components/schemas/").skip(1) {
        let name = reference.split('"').next().unwrap();
        assert!(
            document["components"]["schemas"].get(name).is_some(),
            "the document lacks the schema {name}"
        );
    }
}

/// Opens a live view, and returns its connection and the start of its status line.
fn watch(web: &Web, user: &str) -> (TcpStream, String) {
    let host = web.url.trim_start_matches("http://");
    let login = BASE64_STANDARD.encode(format!("{user}:{user}-secret"));
    let mut stream = TcpStream::connect(host).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let head = format!("Host: {host}\r\nAuthorization: Basic {login}\r\nConnection: close");
    write!(stream, "GET {TOPICS}/watched/messages?from=live HTTP/1.1\r\n{head}\r\n\r\n").unwrap();
    let mut status = [0; 12];
    stream.read_exact(&mut status).unwrap();
    (stream, String::from_utf8_lossy(&status[9..]).into_owned())
}

#[test]
fn one_login_gets_half_of_the_live_views_and_loses_them_when_its_user_is_deleted() {
    let jaas = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
    let node = TestNode::secured(&[
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512"),
        ("listener.name.plaintext.scram-sha-512.sasl.jaas.config", jaas),
        ("allow.everyone.if.no.acl.found", "true"),
    ]);
    let mut target = node.target();
    target.trust_time = Duration::from_millis(500);
    let web = Web::serve_with(console::routes(), vec![target], Options::default());
    let (admin, users) = (web.user("admin"), "/api/clusters/test/users");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic { name: Some("watched".into()), ..Default::default() }]),
        allow_auto_topic_creation: true,
        ..Default::default()
    };
    runtime.block_on(async { Admin::new(node.cluster().await).call(&request).await }).unwrap();
    assert_eq!(admin.post(users, &json!({"name": "eve", "password": "eve-secret"})).status, 201);
    Wait::new(TIMEOUT).until(|| web.user("eve").get(&format!("{TOPICS}/watched/messages")).status == 200);

    let views = (0..).map(|_| watch(&web, "eve"));
    let views: Vec<_> = views.take_while(|(_, status)| status == "200").take(64).collect();
    // The request that waited for the topic may not have freed its seat yet.
    assert!(matches!(views.len(), 31 | 32), "{} views", views.len());
    assert_eq!(watch(&web, "ann").1, "200");

    assert_eq!(admin.send("DELETE", &format!("{users}?name=eve"), b"").status, 204);
    let deadline = Instant::now() + TIMEOUT;
    for (mut view, _) in views {
        while view.read(&mut [0; 4096]).unwrap() > 0 {
            assert!(Instant::now() < deadline, "the view of a deleted user goes on");
        }
    }
    assert_eq!(watch(&web, "eve").1, "401");
}

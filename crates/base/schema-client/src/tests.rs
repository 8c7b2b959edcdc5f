//! The client against scripted servers on loopback.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use super::*;
use crate::cache::Cache;

/// The URL of a server, and each request that it has got as `METHOD PATH AUTHORIZATION`.
struct Mock(String, Arc<Mutex<Vec<String>>>);

/// `answer` gets the path and the number of earlier requests.
fn serve(answer: impl Fn(&str, usize) -> (u16, Value) + Send + 'static) -> Mock {
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    let mock = Mock(format!("http://{}", socket.local_addr().unwrap()), Arc::default());
    let seen = Arc::clone(&mock.1);
    std::thread::spawn(move || {
        for stream in socket.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let head: Vec<String> =
                reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name)).unwrap_or("");
            let mut body = vec![0; header("content-length: ").parse().unwrap_or(0)];
            reader.read_exact(&mut body).unwrap();
            let words: Vec<&str> = head[0].split(' ').collect();
            let (status, body) = answer(words[1], lock(&seen).len());
            lock(&seen)
                .push(format!("{} {} {}", words[0], words[1], header("authorization: ")).trim().into());
            let body = body.to_string();
            let head = format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}", body.len());
            let _ = (&stream).write_all(format!("{head}\r\n\r\n{body}").as_bytes());
        }
    });
    mock
}

impl Mock {
    fn seen(&self) -> Vec<String> {
        lock(&self.1).clone()
    }
}

fn client(url: &str, more: &[(&str, &str)]) -> Result<Registry, Error> {
    let own = [(URL_KEY, url), ("retries.wait.ms", "0")];
    Registry::from_properties(
        &own.iter().chain(more).map(|(key, it)| ((*key).into(), (*it).into())).collect(),
    )
}

fn int() -> (u16, Value) {
    (200, json!({"schema": "\"int\"", "id": 7, "version": 2}))
}

#[test]
fn the_next_url_answers_and_is_asked_first_from_then_on() {
    let (failing, working) = (serve(|_, _| (503, Value::Null)), serve(|_, _| int()));
    let registry = client(&format!("{}/, {}", failing.0, working.0), &[]).unwrap();
    for id in [1, 2, 1] {
        assert_eq!(registry.schema(SchemaId::Id(id), "").unwrap().definition.text, "\"int\"");
    }
    assert_eq!(failing.seen(), ["GET /schemas/ids/1"]);
    assert_eq!(working.seen(), ["GET /schemas/ids/1", "GET /schemas/ids/2"]);
}

#[test]
fn failures_are_retried_but_not_refusals_and_deletions() {
    let server = serve(|path, _| match path {
        "/schemas/ids/1" => (404, json!({"error_code": 40403, "message": "not\nfound"})),
        _ => (500, Value::Null),
    });
    let registry = client(&server.0, &[("max.retries", "1")]).unwrap();
    let error = registry.schema(SchemaId::Id(1), "").unwrap_err();
    assert!(error.is_not_found() && error.to_string().ends_with("40403: not found"), "{error}");
    assert!(registry.call("DELETE", "/a", None).unwrap_err().is_retriable());
    assert!(registry.call("GET", "/a", None).unwrap_err().is_retriable());
    assert_eq!(server.seen(), ["GET /schemas/ids/1", "DELETE /a", "GET /a", "GET /a"]);
}

#[tokio::test]
async fn a_silent_server_ends_at_the_deadline() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://ann:canary@{}", silent.local_addr().unwrap());
    let registry = client(&url, &[("http.read.timeout.ms", "50")]).unwrap();
    let error = registry.run(|registry| registry.version("a", None)).await.unwrap_err();
    assert!(error.is_retriable() && !format!("{error} {registry:?}").contains("canary"), "{error}");
}

#[test]
fn an_old_answer_serves_while_the_registry_is_down() {
    let server = serve(|_, earlier| if earlier == 0 { int() } else { (503, Value::Null) });
    let registry = client(&server.0, &[("latest.cache.ttl.sec", "0"), ("max.retries", "0")]).unwrap();
    assert_eq!([(); 2].map(|()| registry.version("a/b", None).unwrap().id), [7, 7]);
    assert_eq!(server.seen(), ["GET /subjects/a%2Fb/versions/latest"; 2]);
}

#[test]
fn a_reader_does_not_repeat_failures() {
    let server = serve(|path, _| match path {
        "/schemas/ids/1" => int(),
        "/schemas/ids/2" => (404, json!({"error_code": 40403})),
        _ => (503, Value::Null),
    });
    let lookups = Lookups::new(client(&server.0, &[("max.retries", "0")]).unwrap());
    let found = [2, 2, 1, 3, 4, 1].map(|id| lookups.schema(SchemaId::Id(id)).is_ok());
    assert_eq!(found, [false, false, true, false, false, true]);
    assert_eq!(server.seen(), ["GET /schemas/ids/2", "GET /schemas/ids/1", "GET /schemas/ids/3"]);
}

#[test]
fn references_are_read_in_their_context_and_have_a_limit() {
    let refers = |name: &str, text: &str| {
        (200, json!({"schema": text, "references": [{"name": name, "subject": name, "version": 1}]}))
    };
    let server = serve(move |path, earlier| match path {
        "/schemas/ids/1?subject=%3A%2Ex%3At" => refers("F", r#"{"type":"array","items":"F"}"#),
        "/subjects/%3A%2Ex%3AF/versions/1?deleted=true" => {
            refers("F", r#"{"type":"fixed","name":"F","size":1}"#)
        }
        _ => refers(&format!("N{earlier}"), "\"int\""),
    });
    let registry = client(&server.0, &[]).unwrap();
    let stored = registry.schema(SchemaId::Id(1), ":.x:t").unwrap();
    assert_eq!(stored.schema.encode(&json!(["a"]), &[]).unwrap(), [2, b'a', 0]);
    assert!(registry.schema(SchemaId::Id(1), "t").unwrap_err().to_string().contains("more than 250"));
}

#[test]
fn each_source_gives_its_login() {
    let server = serve(|_, _| (200, json!({"access_token": "given", "expires_in": 3600})));
    let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required username=a password=b;";
    let provider = [
        ("bearer.auth.credentials.source", "OAUTHBEARER"),
        ("bearer.auth.issuer.endpoint.url", &server.0),
        ("bearer.auth.client.id", "c"),
        ("bearer.auth.client.secret", "d"),
    ];
    for (url, keys, expected) in [
        (server.0.replace("//", "//%61:b@"), &[][..], "Basic YTpi"),
        (server.0.clone(), &[("schema.registry.basic.auth.user.info", "a:b")], "Basic YTpi"),
        (
            server.0.clone(),
            &[("basic.auth.credentials.source", "sasl_inherit"), ("sasl.jaas.config", jaas)],
            "Basic YTpi",
        ),
        (server.0.clone(), &[("bearer.auth.token", "t")], "Bearer t"),
        (server.0.clone(), &provider, "Bearer given"),
    ] {
        let registry = client(&url, keys).unwrap();
        registry.call("GET", "/", None).unwrap();
        assert_eq!(server.seen().pop().unwrap(), format!("GET / {expected}"));
        assert!(registry.has_login() && registry.warnings().is_empty());
    }
}

#[test]
fn wrong_settings_are_named() {
    for (url, keys, expected) in [
        ("registry:8081", &[][..], "must be URLs"),
        ("http://registry:port", &[], "must be URLs"),
        (" , ", &[], "must be URLs"),
        ("http://a", &[("max.retries", "many")], "max.retries must be a number"),
        ("http://a", &[("basic.auth.user.info", "ann")], "USER:PASSWORD"),
        ("http://a", &[("basic.auth.credentials.source", "USER_INFO")], "needs basic.auth.user.info"),
        ("http://a", &[("basic.auth.user.info", "a:b"), ("bearer.auth.token", "t")], "not both"),
        ("https://a", &[("schema.registry.ssl.truststore.location", "missing")], "schema.registry.ssl.*"),
    ] {
        let error = client(url, keys).unwrap_err().to_string();
        assert!(error.contains(expected), "{url} {keys:?}: {error}");
    }
    assert!(
        client("http://a", &[("basic.auth.userinfo", "a:b")]).unwrap().warnings()[0].contains("userinfo")
    );
}

#[test]
fn the_cache_drops_what_is_not_used() {
    let mut cache = Cache::new(10);
    for key in 0..100 {
        cache.insert(key, key, 1);
        assert_eq!(cache.get(&0), Some(0));
    }
    assert_eq!((cache.get(&99), cache.get(&89)), (Some(99), None));
    (100..103).for_each(|key| cache.insert(key, key, 6 << 20));
    assert_eq!(cache.get(&100), None);
}

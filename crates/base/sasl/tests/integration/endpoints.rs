//! Key sets and tokens from web servers, also from servers that are slow or broken.

use std::sync::Arc;

use sasl::*;
use serde_json::json;
use testkit::identity_provider::{Key, part};
use tls::Authority;

use crate::support::web::{SILENCE, Web, answer, redirect};
use crate::support::*;

const SECRET: &str = "sasl.oauthbearer.client.credentials.client.id=app
    sasl.oauthbearer.client.credentials.client.secret=hunter2";
const NO_RETRY: &str =
    "sasl.login.retry.backoff.max.ms=0\nsasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=0";

fn settings(url: &str, more: &str) -> Properties {
    properties(&format!(
        "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url={url}\nsasl.oauthbearer.token.endpoint.url={url}
         sasl.login.connect.timeout.ms=120000\n{more}"
    ))
}

fn fetch(url: &str, more: &str) -> Result<KeySet, Error> {
    Verifier::new(&settings(url, more))?.key_source().unwrap().fetch()
}

/// The client's message, with `^` for the byte 1.
fn message(login: &Login) -> Result<String, Error> {
    Ok(String::from_utf8(login.begin("")?.step(b"")?.unwrap()).unwrap().replace('\u{1}', "^"))
}

fn granted(token: &str) -> String {
    answer(200, json!({"access_token": token, "expires_in": 3600}))
}

fn trusting(authority: &Authority) -> String {
    let pem = authority.certificate_pem().replace('\n', " ");
    format!("sasl.jaas.config={OAUTH} ssl.truststore.type=PEM ssl.truststore.certificates=\"{pem}\";")
}

#[test]
fn a_client_gets_one_token_for_its_connections() {
    let web = Web::start(None, &[answer(503, ""), answer(429, ""), granted("first"), granted("second")]);
    let more = format!(
        "sasl.login.retry.backoff.ms=1\nsasl.login.retry.backoff.max.ms=120000
         sasl.jaas.config={OAUTH} clientId=app clientSecret=\"a b&\" scope=\"read write\" extension_cluster=c1;"
    );
    let login = Login::new(&settings(&web.url, &more)).unwrap();
    assert!(web.requests().is_empty());
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert_eq!(message(&login).unwrap(), "n,,^auth=Bearer first^cluster=c1^^"));
        }
    });
    let requests = web.requests();
    assert_eq!(requests.len(), 3);
    assert_has(&requests[2], "authorization: Basic YXBwOmEgYiY=\r\n");
    assert!(requests[2].ends_with("\r\ngrant_type=client_credentials&scope=read+write"));
    message(
        &Login::new(&settings(&web.url, &format!("{more}\nsasl.oauthbearer.header.urlencode=true"))).unwrap(),
    )
    .unwrap();
    assert_has(&web.requests()[3], "Basic YXBwOmErYiUyNg==\r\n");
}

#[test]
fn a_token_file_is_read_for_each_login() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let login = Login::new(&settings(&format!("file:{}", file.path().display()), "")).unwrap();
    for (content, expected) in
        [("\u{feff}one\r\n", "Bearer one^"), ("two", "Bearer two^"), ("", "must contain a token")]
    {
        std::fs::write(file.path(), content).unwrap();
        assert_has(message(&login).unwrap_or_else(|error| error.to_string()), expected);
    }
}

#[test]
fn assertions_are_signed_and_sent_as_kafka_sends_them() {
    let folder = tempfile::tempdir().unwrap();
    let (pem, template) = (folder.path().join("key.pem"), folder.path().join("template.json"));
    std::fs::write(
        &template,
        r#"{"header": {"kid": "k", "alg": "none"}, "payload": {"sub": "app", "exp": 1}}"#,
    )
    .unwrap();
    let bearer = "sasl.oauthbearer.jwt.retriever.class=org.apache.kafka.common.security.oauthbearer.JwtBearerJwtRetriever";
    for (kind, algorithm, more, form) in [
        (
            "RSA",
            "RS256",
            bearer,
            "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=",
        ),
        ("P-256", "es256", SECRET, "client-assertion-type%3Ajwt-bearer&client_id=app&client_assertion="),
    ] {
        let (key, web) = (Key::new(kind), Web::start(None, &[granted("token")]));
        std::fs::write(&pem, key.pem()).unwrap();
        let own = format!(
            "@private.key.file={}\n@template.file={}\n@claim.iss=me\n@claim.sub=other\n@claim.jti.include=true\n{more}",
            pem.display(),
            template.display()
        );
        let with =
            |algorithm| format!("{own}\n@algorithm={algorithm}").replace('@', "sasl.oauthbearer.assertion.");
        message(&Login::new(&settings(&web.url, &with(algorithm))).unwrap()).unwrap();
        let request = web.requests().remove(0);
        assert!(!request.contains("authorization:"));
        let assertion = request.split_once(form).unwrap().1;
        let claims = part(assertion, 1);
        assert!(claims["iss"] == "me" && claims["jti"].is_string() && part(assertion, 0)["kid"] == "k");
        assert_eq!(claims["exp"].as_i64().unwrap() - claims["nbf"].as_i64().unwrap(), 360);
        let keys = KeySet::parse(json!({"keys": [key.jwk("k")]}).to_string().as_bytes()).unwrap();
        let now_ms = claims["iat"].as_i64().unwrap() * 1000;
        let mut node = Node { now_ms, keys: Some(Arc::new(keys)), ..Node::default() };
        let mut session = Verifier::new(&settings(&web.url, "")).unwrap().begin();
        let step = session.step(format!("n,,\u{1}auth=Bearer {assertion}\u{1}\u{1}").as_bytes(), &mut node);
        assert!(matches!(step, Step::Done { identity, .. } if identity.principal == "User:app"));
        let other = if kind == "RSA" { "ES256" } else { "RS256" };
        assert_has(Login::new(&settings(&web.url, &with(other))).unwrap_err(), "does not fit");
    }
}

#[test]
fn broken_endpoints_give_clear_errors() {
    let refusal =
        json!({"error": "invalid_client", "error_description": "no\nsuch client", "echo": "hunter2"});
    let short_timeouts = "sasl.login.connect.timeout.ms=50\nsasl.login.read.timeout.ms=50";
    for (reply, more, part, is_retriable) in [
        (answer(401, refusal), "", "responds with 401 Unauthorized: invalid_client: no such client", false),
        (answer(404, "hunter2"), "", "responds with 404", false),
        (answer(500, ""), "", "responds with 500", true),
        (answer(200, " "), "", "empty response", true),
        (answer(200, "x".repeat(2 << 20)), "", "more than 1 MiB", false),
        (answer(200, "<html>hunter2"), "", "JSON", false),
        ("SSH-2.0\r\n\r\n".to_owned(), "", "cannot be read", true),
        (SILENCE.to_owned(), short_timeouts, "has not responded in time", true),
    ] {
        let web = Web::start(None, &[reply]);
        let (url, more) = (format!("{}?key=hunter2", web.url), format!("{SECRET}\n{NO_RETRY}\n{more}"));
        let of_token = message(&Login::new(&settings(&url, &more)).unwrap()).unwrap_err();
        for error in [fetch(&url, &more).unwrap_err(), of_token] {
            assert_has(&error, part);
            assert_has(&error, &format!(".endpoint.url: {} ", web.url));
            assert!(
                error.is_retriable() == is_retriable && !error.to_string().contains("hunter2"),
                "{error}"
            );
        }
    }
    let web = Web::start(None, &[answer(200, json!({"jwks_uri": "x"}))]);
    assert_has(fetch(&web.url, "").unwrap_err(), "discovery document");
    assert_has(fetch("127.0.0.1/keys", "").unwrap_err(), "must begin with https://");
    let list = "org.apache.kafka.sasl.oauthbearer.allowed.urls=file:/a,file:/b";
    assert_has(fetch(&web.url, list).unwrap_err(), "is not allowed");
    assert_eq!(web.requests().len(), 1);
}

#[test]
fn https_needs_trust_and_never_turns_into_http() {
    let (authority, stranger) = (Authority::new("ca").unwrap(), Authority::new("other").unwrap());
    let keys = [answer(200, json!({"keys": [Key::new("P-256").jwk("k")]}))];
    let (secure, clear) = (Web::start(Some(&authority), &keys), Web::start(None, &keys));
    let trust = format!("{}\n{NO_RETRY}\n{SECRET}", trusting(&authority));
    assert!(!fetch(&secure.url, &trust).unwrap().is_empty());
    assert_has(fetch(&secure.url, &trusting(&stranger)).unwrap_err(), "fails the TLS handshake");
    assert_has(fetch(&secure.url.replace("127.0.0.1", "localhost"), &trust).unwrap_err(), "TLS handshake");

    let moved = Web::start(Some(&authority), &[redirect(307, &secure.url)]);
    assert!(fetch(&moved.url, &trust).is_ok());
    assert_has(
        message(&Login::new(&settings(&moved.url, &trust)).unwrap()).unwrap_err(),
        "responds with 307",
    );
    assert!(secure.requests().iter().all(|request| request.starts_with("GET")));
    let down = Web::start(Some(&authority), &[redirect(302, &clear.url)]);
    assert_has(fetch(&down.url, &trust).unwrap_err(), "from https to http");
    assert!(clear.requests().is_empty());
    assert_has(fetch(&Web::start(None, &[redirect(302, "/path")]).url, "").unwrap_err(), "more than 5 times");

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), authority.certificate_pem()).unwrap();
    assert!(fetch(&secure.url, &format!("javax.net.ssl.trustStore={}", file.path().display())).is_ok());
}

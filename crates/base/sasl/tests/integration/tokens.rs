//! Which OAUTHBEARER tokens a server accepts.

use std::sync::Arc;

use aws_lc_rs::hmac;
use sasl::*;
use serde_json::{Value, json};
use testkit::identity_provider::{Key, encode};

use crate::support::*;

const PROVIDER: &str = "sasl.mechanism=OAUTHBEARER
    sasl.oauthbearer.jwks.endpoint.url=file:/keys.json
    sasl.oauthbearer.expected.audience=kafka, events
    sasl.oauthbearer.expected.issuer=provider";
const HANDLER: &str = "sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.";

fn claims() -> Value {
    json!({"sub": "alice", "aud": "kafka", "iss": "provider", "iat": 900, "exp": 2000})
}

fn node_with(keys: Value) -> Node {
    let keys = KeySet::parse(json!({"keys": keys}).to_string().as_bytes()).unwrap();
    Node { now_ms: 1_000_000, keys: Some(Arc::new(keys)), ..Node::default() }
}

fn present(settings: &str, token: &str, node: &mut Node) -> Result<Identity, Failure> {
    let mut session = Verifier::new(&properties(settings)).unwrap().begin();
    let message = format!("n,,\u{1}host=h\u{1}auth=Bearer {token}\u{1}\u{1}");
    match session.step(message.as_bytes(), node) {
        Step::Done { identity, .. } => Ok(identity),
        challenge => {
            assert_eq!(challenge, Step::Challenge(br#"{"status":"invalid_token"}"#.to_vec()));
            let pending = session.pending_failure().cloned().unwrap();
            assert_eq!(failure(session.step(b"\x01", node)), pending);
            Err(pending)
        }
    }
}

#[test]
fn each_algorithm_accepts_only_its_own_signature() {
    for (kind, algorithms) in [
        ("RSA", "RS256 RS384 RS512 PS256 PS384 PS512"),
        ("P-256", "ES256"),
        ("P-384", "ES384"),
        ("P-521", "ES512"),
        ("Ed25519", "EdDSA"),
    ] {
        let key = Key::new(kind);
        let mut node = node_with(json!([Key::new("P-256").jwk("other"), key.jwk("k")]));
        for algorithm in algorithms.split(' ') {
            for header in [json!({"alg": algorithm, "kid": "k"}), json!({"alg": algorithm})] {
                let token = key.token(header, &claims());
                let identity = present(PROVIDER, &token, &mut node).unwrap();
                assert_eq!(
                    (identity.principal.as_str(), identity.expires_ms),
                    ("User:alice", Some(2_000_000))
                );
                let changed =
                    token.replace(&encode(claims().to_string()), &encode(claims().to_string() + " "));
                assert_has(present(PROVIDER, &changed, &mut node).unwrap_err().for_log, "signature is wrong");
            }
        }
    }
}

#[test]
fn a_token_cannot_choose_how_it_is_checked() {
    let (key, stranger) = (Key::new("P-256"), Key::new("P-256"));
    let mut node = node_with(json!([key.jwk("k"), {"kty": "oct", "kid": "h", "k": encode("secret")}]));
    let unsigned = |header: Value| format!("{}.{}", encode(header.to_string()), encode(claims().to_string()));
    let keyed = unsigned(json!({"alg": "HS256", "kid": "h"}));
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"secret"), keyed.as_bytes());
    for (token, reason) in [
        (unsigned(json!({"alg": "none"})) + ".", "not `none`"),
        (unsigned(json!({"alg": "ES256", "kid": "k"})) + ".", "signature is wrong"),
        (format!("{keyed}.{}", encode(tag)), "not `HS256`"),
        (
            stranger.token(json!({"alg": "ES256", "kid": "k", "jwk": stranger.jwk("k")}), &claims()),
            "is wrong",
        ),
        (key.token(json!({"alg": "ES384", "kid": "k"}), &claims()), "no ES384 key"),
        (key.token(json!({"alg": "ES256", "crit": ["b64"]}), &claims()), "crit"),
        ("opaque".to_owned(), "not a JWT"),
        ("a".repeat(200_000), "larger than"),
    ] {
        assert_has(present(PROVIDER, &token, &mut node).unwrap_err().for_log, reason);
    }
    let token = key.token(json!({"alg": "ES256", "kid": "k"}), &claims());
    for (name, value) in [("use", json!("enc")), ("alg", json!("ECDH-ES")), ("key_ops", json!(["wrapKey"]))] {
        let mut jwk = key.jwk("k");
        jwk[name] = value;
        assert!(present(PROVIDER, &token, &mut node_with(json!([jwk]))).is_err(), "{name}");
    }
    assert!(present(PROVIDER, &token, &mut Node::default()).unwrap_err().is_key_unknown);
}

#[test]
fn claims_are_checked() {
    let key = Key::new("P-256");
    let mut node = node_with(json!([key.jwk("k")]));
    for (setting, name, value, expected) in [
        ("", "aud", json!(["web", "events"]), "User:alice"),
        ("", "aud", json!("web"), "none of the token's audiences [web]"),
        ("", "aud", Value::Null, "audiences []"),
        ("expected.audience=", "aud", json!("kafka"), "audiences [kafka]"),
        ("expected.audience=", "aud", Value::Null, "User:alice"),
        ("", "iss", json!("provider/"), "issuer `provider/`"),
        ("", "iss", Value::Null, "issuer ``"),
        ("", "exp", json!(970.5), "User:alice until 1000500"),
        ("", "exp", json!(970), "expired 30 s ago"),
        ("clock.skew.seconds=0", "exp", json!(1000), "expired"),
        ("", "exp", json!("2000"), "not a number"),
        ("", "exp", Value::Null, "no claim exp"),
        ("", "iat", Value::Null, "no claim iat"),
        ("", "nbf", json!(1030), "User:alice"),
        ("", "nbf", json!(1031), "valid only in 31 s"),
        ("", "sub", json!(" "), "no claim sub"),
        ("sub.claim.name=email", "email", json!("a@b"), "User:a@b"),
    ] {
        let mut claims = claims();
        claims[name] = value;
        claims.as_object_mut().unwrap().retain(|_, value| !value.is_null());
        let token = key.token(json!({"alg": "ES256"}), &claims);
        let outcome = match present(&format!("{PROVIDER}\nsasl.oauthbearer.{setting}"), &token, &mut node) {
            Ok(identity) => format!("{} until {}", identity.principal, identity.expires_ms.unwrap()),
            Err(failure) => failure.for_log,
        };
        assert_has(outcome, expected);
    }
}

#[test]
fn the_keys_follow_their_file() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("the keys.json");
    let url = format!("file://{}", path.display()).replace(' ', "%20");
    let settings = format!("{PROVIDER}\nsasl.oauthbearer.jwks.endpoint.url={url}");
    let source = Verifier::new(&properties(&settings)).unwrap().key_source().unwrap();
    assert_has(source.fetch().unwrap_err(), "the keys.json");
    let (old, new) = (Key::new("P-256"), Key::new("P-256"));
    let tokens = [(&old, "old"), (&new, "new")]
        .map(|(key, id)| key.token(json!({"alg": "ES256", "kid": id}), &claims()));
    for (keys, expected) in [
        (json!([old.jwk("old")]), [true, false]),
        (json!([old.jwk("old"), new.jwk("new")]), [true, true]),
        (json!([new.jwk("new")]), [false, true]),
        (json!([]), [false, false]),
    ] {
        std::fs::write(&path, format!("\u{feff}{}\r\n", json!({"keys": keys}))).unwrap();
        let mut node = Node { keys: Some(Arc::new(source.fetch().unwrap())), ..node_with(json!([])) };
        for (token, is_accepted) in tokens.iter().zip(expected) {
            let outcome =
                present(&settings, token, &mut node).map(drop).map_err(|failure| failure.is_key_unknown);
            assert_eq!(outcome, if is_accepted { Ok(()) } else { Err(true) });
        }
    }
}

#[test]
fn unsecured_tokens_need_a_request() {
    let jaas =
        format!("{OAUTH} unsecuredLoginStringClaim_sub=\"admin\" unsecuredLoginLifetimeSeconds=2000000000;");
    let asking = format!("sasl.jaas.config={jaas}");
    let client = login("OAUTHBEARER", &jaas);
    for (lines, expected) in [
        (asking.clone(), "User:admin"),
        (format!("{HANDLER}internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"), "User:admin"),
        (format!("{asking}\n{PROVIDER}"), "not `none`"),
        (format!("sasl.jaas.config={OAUTH};"), "needs sasl.oauthbearer.jwks.endpoint.url"),
        (format!("{asking}\n{HANDLER}OAuthBearerValidatorCallbackHandler"), "needs sasl.oauthbearer.jwks"),
        (format!("{asking}\nsasl.oauthbearer.expected.issuer=provider"), "needs sasl.oauthbearer.jwks"),
        (format!("{asking}\n{HANDLER}Other"), "Java classes are not supported"),
    ] {
        let outcome =
            Verifier::new(&properties(&format!("sasl.mechanism=OAUTHBEARER\n{lines}"))).map(|verifier| {
                assert_has(&verifier.warnings()[0], "unsecured tokens");
                let mut node = Node { now_ms: now_ms() + 3_600_000, ..node_with(json!([])) };
                log_in(&client, &verifier, &mut node)
                    .map_or_else(|failure| failure.for_log, |it| it.principal)
            });
        assert_has(outcome.unwrap_or_else(|error| error.to_string()), expected);
    }
}

#[test]
fn unsecured_tokens_have_scopes_and_a_lifetime() {
    let server = verifier("OAUTHBEARER", &format!("{OAUTH} unsecuredValidatorRequiredScope=\"a b\";"));
    let run = |scopes: &str, after_ms: i64| {
        let options = format!("unsecuredLoginStringClaim_sub=x unsecuredLoginListClaim_scope=\"{scopes}\"");
        let mut node = Node { now_ms: now_ms() + after_ms, ..Node::default() };
        log_in(&login("OAUTHBEARER", &format!("{OAUTH} {options};")), &server, &mut node)
    };
    assert!(run("|b|c|a", 1_800_000).is_ok());
    assert_eq!(
        run("|a", 1_800_000).unwrap_err().for_client,
        r#"{"status":"insufficient_scope", "scope":"[a, b]"}"#
    );
    assert_has(run("|a|b", 7_200_000).unwrap_err().for_log, "expired");
    assert_has(run("|a|b", -1_800_000).unwrap_err().for_log, "valid only in");
}

#[test]
fn the_message_follows_rfc_7628() {
    let key = Key::new("P-256");
    let (token, mut node) = (key.token(json!({"alg": "ES256"}), &claims()), node_with(json!([key.jwk("k")])));
    let verifier = Verifier::new(&properties(PROVIDER)).unwrap();
    let mut step = |message: &str| {
        verifier.begin().step(message.replace('^', "\u{1}").replace("TOKEN", &token).as_bytes(), &mut node)
    };
    assert!(matches!(
        step("n,a=alice,^host=server.example.com^port=143^auth=bEARER  TOKEN^^"),
        Step::Done { .. }
    ));
    assert_has(failure(step("n,a=bob,^auth=Bearer TOKEN^^")).for_client, "authorization id (bob)");
    for message in
        ["", "^", "n,,^^", "n,,^auth=Basic TOKEN^^", "n,,^auth=Bearer TOKEN^", "n,,^a1=b^auth=Bearer TOKEN^^"]
    {
        assert_has(failure(step(message)).for_client, "invalid credentials with SASL mechanism OAUTHBEARER");
    }
}

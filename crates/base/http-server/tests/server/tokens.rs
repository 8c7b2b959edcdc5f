//! Tests logins with bearer tokens.

use std::sync::Arc;

use barnabas_http::{Mechanisms, Security};
use sasl::Verifier;
use serde_json::json;
use testkit::identity_provider::Key;
use testkit::wait_until;

use crate::support::{LONG_TIMEOUTS, Users, ask, logins, properties, start};

#[test]
fn a_token_needs_a_key_that_the_provider_has_now() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("keys.json");
    let publish = |key: &Key, id| std::fs::write(&path, json!({"keys": [key.jwk(id)]}).to_string()).unwrap();
    let (old, new) = (Key::new("P-256"), Key::new("P-256"));
    publish(&old, "old");
    let url = format!("file:{}", path.display());
    let settings =
        properties(&[("sasl.mechanism", "OAUTHBEARER"), ("sasl.oauthbearer.jwks.endpoint.url", &url)]);
    let (mechanisms, users) =
        (Mechanisms::new(&[Verifier::new(&settings).unwrap()]), Arc::new(Users::default()));
    let (address, _) = start(LONG_TIMEOUTS, Some(Security { mechanisms, ..logins(&[], &users) }));
    let present = |key: &Key, id: &str, expires: i64| {
        let token =
            key.token(json!({"alg": "ES256", "kid": id}), &json!({"sub": "ann", "iat": 1, "exp": expires}));
        ask(address, "GET /who", &[&format!("Authorization: Bearer {token}")])
    };
    const FAR: i64 = 1 << 33;

    assert_eq!(present(&old, "old", FAR).body, r#"User:ann Some(("OAUTHBEARER", Token))"#);
    let expired = present(&old, "old", 2);
    assert!(expired.status == 401 && expired.head.contains("Authenticate: Bearer "), "{expired:?}");
    assert_eq!(present(&new, "old", FAR).status, 401);
    assert_eq!(
        users.take_reports(),
        ["OAUTHBEARER User:ann ok", "OAUTHBEARER  failed", "OAUTHBEARER  failed"]
    );
    publish(&new, "new");
    wait_until(|| present(&new, "new", FAR).status == 200);
    assert_eq!(present(&old, "old", FAR).status, 401);
}

//! Changed and random bytes in each message of both sides, in tokens, key sets, JAAS text and Kerberos rules. Nothing may
//! panic, and no change may log in another user or pass for a proof.

use std::sync::Arc;

use platform::Random;
use sasl::*;
use serde_json::json;
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text, peak_of, pick, random_bytes};
use testkit::identity_provider::{Key, encode};

use crate::support::*;

fn damage(bytes: &[u8], random: &mut Random) -> Vec<u8> {
    match random.below(8) {
        0 => random_bytes(64, random),
        1..=3 => mutate_text(&String::from_utf8_lossy(bytes), STRANGE, random).trim_ascii_end().to_vec(),
        _ => mutate(bytes, random),
    }
}

fn damaged_text(text: &str, random: &mut Random) -> String {
    String::from_utf8_lossy(&damage(text.as_bytes(), random)).into_owned()
}

/// Runs a login in which message number `target` is damaged. Returns the server's result, and whether the client accepted.
fn disturbed(
    login: &Login,
    verifier: &Verifier,
    node: &mut Node,
    random: &mut Random,
) -> (Option<Identity>, bool) {
    let (mut exchange, mut session) = (login.begin("").unwrap(), verifier.begin());
    let (target, mut count) = (random.below(4), 0..);
    let mut carry =
        |bytes: Vec<u8>| if count.next() == Some(target) { damage(&bytes, random) } else { bytes };
    let mut from_server = Vec::new();
    while let Ok(Some(message)) = exchange.step(&from_server) {
        match session.step(&carry(message), node) {
            Step::Challenge(challenge) => from_server = carry(challenge),
            Step::Done { reply, identity } => {
                return (Some(identity), exchange.step(&carry(reply)) == Ok(None));
            }
            Step::Failed(failure) => {
                assert!(failure.for_log.len() < 1100 && !failure.for_log.contains(char::is_control));
                break;
            }
        }
    }
    (None, false)
}

#[test]
fn damaged_password_logins_never_give_another_user() {
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let hash = ScramHash::of_mechanism(mechanism).unwrap_or(ScramHash::Sha256);
        let users = [("alice", "hunter2"), ("alicd", "other")];
        let users = users
            .map(|(user, password)| (user.to_owned(), hash.credential(password.as_bytes(), b"salt", 4096)));
        let mut node = Node { users: users.into(), ..Node::default() };
        let verifier = verifier(mechanism, &format!("{PLAIN} user_alice=hunter2 user_alicd=other;"));
        let with = |password| login(mechanism, &format!("{PLAIN} username=alice password={password};"));
        let (right, wrong) = (with("hunter2"), with("pencil"));
        each_seed(10, |random| {
            for _ in 0..10 {
                let (identity, _) = disturbed(&right, &verifier, &mut node, random);
                assert!(identity.is_none_or(|identity| identity.principal == "User:alice"));
                assert_eq!(disturbed(&wrong, &verifier, &mut node, random), (None, false));
            }
        });
    }
}

#[test]
fn damaged_tokens_and_key_sets_never_give_another_user() {
    let key = Key::new("P-256");
    let rsa = json!({"kty": "RSA", "kid": "k", "n": encode([0xc7; 256]), "e": "AQAB"});
    let keys = json!({"keys": [rsa, key.jwk("k"), Key::new("Ed25519").jwk("k")]}).to_string();
    let claims = json!({"sub": "alice", "aud": ["kafka"], "iat": 0, "nbf": 0, "exp": 2000, "scope": ["a"]});
    let header = json!({"alg": "ES256", "kid": "k"});
    let token = key.token(header.clone(), &claims);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), &token).unwrap();
    let settings = properties(&format!(
        "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=file:/k\nsasl.oauthbearer.expected.audience=kafka
         sasl.oauthbearer.token.endpoint.url=file:{}\nsasl.jaas.config={OAUTH} extension_a=b;",
        file.path().display()
    ));
    let (login, signed) = (Login::new(&settings).unwrap(), Verifier::new(&settings).unwrap());
    let unsecured = verifier("OAUTHBEARER", &format!("{OAUTH} unsecuredValidatorRequiredScope=a;"));
    let mut node = Node { keys: KeySet::parse(keys.as_bytes()).ok().map(Arc::new), ..Node::default() };
    assert!(log_in(&login, &signed, &mut node).is_ok());
    let is_accepted = |verifier: &Verifier, token: &str, node: &mut Node| {
        let message = format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}");
        let (step, peak) = peak_of(|| verifier.begin().step(message.as_bytes(), node));
        assert!(peak < 64 << 10, "{peak}");
        matches!(step, Step::Done { .. })
    };
    each_seed(10, |random| {
        for _ in 0..20 {
            let (identity, _) = disturbed(&login, &signed, &mut node, random);
            assert!(identity.is_none_or(|identity| identity.principal == "User:alice"));
            let mut parts: Vec<String> = token.split('.').map(str::to_owned).collect();
            let at = random.below(2) as usize;
            parts[at] = encode(damage([&header, &claims][at].to_string().as_bytes(), random));
            assert_eq!(is_accepted(&signed, &parts.join("."), &mut node), parts.join(".") == token);
            is_accepted(&unsecured, &format!("{}.{}.", encode(r#"{"alg":"none"}"#), parts[1]), &mut node);
            let keys = KeySet::parse(&damage(keys.as_bytes(), random)).ok().map(Arc::new);
            let algorithm = pick(&["RS256", "PS512", "ES256", "EdDSA"], random);
            let forged =
                format!("{}.{}.{}", encode(json!({"alg": algorithm}).to_string()), parts[1], parts[2]);
            assert!(!is_accepted(&signed, &forged, &mut Node { keys, ..Node::default() }));
        }
    });
}

#[test]
fn damaged_jaas_text_never_shows_its_password() {
    let line = format!(
        "{PLAIN} /* a */ username='a\\101' password=\"hunter2\" user_a=hunter2; // b\n{OAUTH} \
         unsecuredLoginStringClaim_sub=a unsecuredLoginListClaim_b=\"|c\" unsecuredLoginNumberClaim_d=\"1.5\";"
    );
    let file = tempfile::NamedTempFile::new().unwrap();
    let options = format!("-Djava.security.auth.login.config={} -Dv=w", file.path().display());
    each_seed(10, |random| {
        for _ in 0..30 {
            let text = format!("KafkaClient {{\n{line}\n}};\na.KafkaServer {{ {SCRAM} x=\"${{v}}\"; }};");
            std::fs::write(file.path(), damage(text.as_bytes(), random)).unwrap();
            let inline = Properties::from([("sasl.jaas.config".to_owned(), damaged_text(&line, random))]);
            for given in [Ok(inline), java_options(&options)] {
                let outcome = given.and_then(|mut given| {
                    given.insert("sasl.mechanism".to_owned(), (*pick(&MECHANISMS[..4], random)).to_owned());
                    Login::new(&given)?.begin("")?.step(b"")?;
                    Verifier::new(&given)
                });
                assert!(!format!("{outcome:?}").contains("hunter2"), "{outcome:?}");
            }
        }
    });
}

#[test]
fn damaged_rules_give_only_simple_names() {
    let rows = include_str!("../../testdata/kerberos_rules.txt").lines().skip(1);
    let rows: Vec<Vec<&str>> = rows.map(|row| row.split('\t').collect()).collect();
    each_seed(10, |random| {
        for _ in 0..40 {
            let row = pick(&rows, random);
            let given = [("sasl.kerberos.principal.to.local.rules".to_owned(), damaged_text(row[0], random))];
            let Ok(rules) = KerberosRules::new(&given.into(), "EXAMPLE.COM") else { continue };
            for user in
                [row[1], &damaged_text(row[1], random)].map(|name| rules.user(name)).into_iter().flatten()
            {
                assert!(!user.is_empty() && !user.contains(['@', '/']));
            }
        }
    });
}

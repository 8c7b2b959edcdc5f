//! PLAIN and SCRAM between a `Login` and a `Verifier`, and the configurations that they come from.

use sasl::*;

use crate::support::*;

const SHA_256: &str = "SCRAM-SHA-256";

fn node_with(hash: ScramHash, user: &str, password: &str) -> Node {
    let credential = hash.credential(password.as_bytes(), b"a1b2c3d4e5f6g7h8i9j0k1l2m", 4100);
    Node { users: [(user.to_owned(), credential)].into(), ..Node::default() }
}

fn challenge(session: &mut Session, user: &str, node: &mut Node) -> String {
    match session.step(format!("n,,n={user},r=abc").as_bytes(), node) {
        Step::Challenge(reply) => String::from_utf8(reply).unwrap(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn plain_answers_with_the_texts_of_kafka() {
    let verifier =
        verifier("PLAIN", &format!(r#"{PLAIN} username=tim password=x user_tim="tanstaaf" user_e="";"#));
    let step = |message: &str| verifier.begin().step(message.as_bytes(), &mut Node::default());
    for message in ["\0tim\0tanstaaf", "tim\0tim\0tanstaaf"] {
        assert!(matches!(step(message), Step::Done { identity, .. } if identity.principal == "User:tim"));
    }
    for (message, text) in [
        ("\0tim\0x", "Authentication failed: Invalid username or password"),
        ("\0tom\0tanstaaf", "Authentication failed: Invalid username or password"),
        ("\0\0x", "Authentication failed: username not specified"),
        ("\0e\0", "Authentication failed: password not specified"),
        ("root\0tim\0tanstaaf", "authorization id that is different from username"),
        ("", "expected 3 tokens, got 1"),
        ("\0tim\0tanstaaf\0\0\0", "expected 3 tokens, got 4"),
    ] {
        assert_has(failure(step(message)).for_client, text);
    }
}

#[test]
fn scram_accepts_only_the_password() {
    for hash in [ScramHash::Sha256, ScramHash::Sha512] {
        let (mechanism, user) = (hash.mechanism(), "a=2C,ü");
        let (verifier, mut node) = (verifier(mechanism, ""), node_with(hash, user, "pä ss"));
        let with =
            |user, password| login(mechanism, &format!("{SCRAM} username='{user}' password='{password}';"));
        let right = with(user, "pä ss");
        assert_eq!(log_in(&right, &verifier, &mut node).unwrap().principal, "User:a=2C,ü");
        let wrong = log_in(&with(user, "other"), &verifier, &mut node).unwrap_err();
        let unknown = log_in(&with("bob", "pä ss"), &verifier, &mut node).unwrap_err();
        assert_eq!(wrong.for_client, unknown.for_client);
        assert_has(
            &wrong.for_client,
            "during authentication due to invalid credentials with SASL mechanism SCRAM",
        );
        assert_has(wrong.for_log, "password is wrong");
        assert_has(unknown.for_log, "no credential");
        // The client must not keep the salted password of the old salt.
        node.users.insert(user.to_owned(), hash.credential("pä ss".as_bytes(), b"new", 4100));
        assert!(log_in(&right, &verifier, &mut node).is_ok());
        assert!(
            hash.is_password(&node.users[user], "pä ss".as_bytes())
                && !hash.is_password(&node.users[user], b"x")
        );
    }
}

#[test]
fn an_unknown_user_gets_a_steady_salt_like_a_real_one() {
    let mut node = node_with(ScramHash::Sha256, "alice", "x");
    let salt = |user: &str, node: &mut Node| {
        challenge(&mut verifier(SHA_256, "").begin(), user, node).split_once(',').unwrap().1.to_owned()
    };
    let (real, bob) = (salt("alice", &mut node), salt("bob", &mut node));
    assert!(bob.len() == real.len() && bob.ends_with(",i=4100") && bob != real, "{bob}");
    assert_eq!(bob, salt("bob", &mut node));
    assert_ne!(bob, salt("eve", &mut node));
    let mut other_password = node_with(ScramHash::Sha256, "alice", "y");
    assert_eq!(real, salt("alice", &mut other_password));
    assert_ne!(bob, salt("bob", &mut other_password), "it follows from more than a client can see");
    node.cluster_id = "other".into();
    assert_ne!(bob, salt("bob", &mut node));
}

#[test]
fn a_token_logs_its_owner_in_until_it_expires() {
    let credential = ScramHash::Sha256.credential(b"hmac", b"salt", 4096);
    let token = TokenCredential { credential, owner: "User:alice".into(), expires_ms: 50 };
    let mut node = Node { tokens: [("id".to_owned(), token)].into(), ..Node::default() };
    let verifier = verifier(SHA_256, "");
    let with = |more| login(SHA_256, &format!("{SCRAM} username=id password=hmac {more};"));
    let expected =
        Identity { principal: "User:alice".into(), token_id: Some("id".into()), expires_ms: Some(50) };
    assert_eq!(log_in(&with("tokenauth=true"), &verifier, &mut node), Ok(expected));
    assert!(log_in(&with(""), &verifier, &mut node).is_err());
    node.now_ms = 50;
    assert_has(log_in(&with("tokenauth=true"), &verifier, &mut node).unwrap_err().for_log, "expired");
}

#[test]
fn scram_refuses_messages_that_break_its_rules() {
    let (verifier, mut node) = (verifier(SHA_256, ""), node_with(ScramHash::Sha256, "a", "x"));
    for first in
        ["", "y,,n=a,r=b", "p=tls-unique,,n=a,r=b", "n,,n=a=b,r=b", "n,,n=,r=b", "n,,n=a,r=", "n,a=b,n=a,r=b"]
    {
        failure(verifier.begin().step(first.as_bytes(), &mut node));
    }
    let mut session = verifier.begin_again();
    let reply = challenge(&mut session, "a", &mut node);
    let nonce = &reply[2..reply.find(',').unwrap()];
    let prefixed = failure(session.step(format!("c=biws,r=ab{nonce},p=AAAA").as_bytes(), &mut node));
    assert_has(prefixed.for_log, "nonce");
    assert_has(prefixed.for_client, "during re-authentication");
    assert_has(failure(session.step(b"n,,n=a,r=b", &mut node)).for_log, "after the end");
}

#[test]
fn a_recorded_proof_does_not_work_again() {
    let (verifier, mut node) = (verifier(SHA_256, ""), node_with(ScramHash::Sha256, "a", "x"));
    let mut exchange = login(SHA_256, &format!("{SCRAM} username=a password=x;")).begin("").unwrap();
    let first = exchange.step(b"").unwrap().unwrap();
    let (mut session, mut later) = (verifier.begin(), verifier.begin());
    let Step::Challenge(reply) = session.step(&first, &mut node) else { panic!() };
    let proof = exchange.step(&reply).unwrap().unwrap();
    assert!(matches!(session.step(&proof, &mut node), Step::Done { .. }));
    later.step(&first, &mut node);
    assert_has(failure(later.step(&proof, &mut node)).for_log, "nonce");
}

#[test]
fn a_jaas_file_serves_listeners_and_clients() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("jaas.conf");
    let file = format!(
        "\u{feff}// users\r\nKafkaServer {{\r\n {SCRAM};\r\n {PLAIN}\r\n username=all password=\"a\\\"${{end}}\"\r\n \
         user_all=\"a\\\"z\";\r\n}};\r\ninner.KafkaServer {{ {PLAIN} username=inner password=i user_inner=i; }};\r\n\
         Client {{ other.Module required x=\"${{unset}}\"; }};\r\nKafkaClient {{ {PLAIN} username=inner password=i; }};"
    );
    std::fs::write(&path, file).unwrap();
    let options = format!("-Xmx1g -Djava.security.auth.login.config={}", path.display());
    assert_has(java_options(&options).unwrap_err(), "section KafkaServer has a ${variable}");
    let mut all = java_options(&format!("{options} -Dend=z")).unwrap();
    all.extend(properties(&format!(
        "listener.name.own.plain.sasl.jaas.config={PLAIN} username=own password=o user_own=o;\nsasl.mechanism=PLAIN"
    )));
    let verifier = |listener| Verifier::new(&listener_properties(&all, listener, "PLAIN")).unwrap();
    for (listener, principal) in [("OUTER", "User:all"), ("INNER", "User:inner"), ("OWN", "User:own")] {
        let login = Login::new(&listener_properties(&all, listener, "PLAIN")).unwrap();
        assert_eq!(log_in(&login, &verifier(listener), &mut Node::default()).unwrap().principal, principal);
    }
    let client = Login::new(&all).unwrap();
    assert!(log_in(&client, &verifier("INNER"), &mut Node::default()).is_ok());
    assert!(log_in(&client, &verifier("OUTER"), &mut Node::default()).is_err());
    assert_has(java_options(&format!("{options}.gone")).unwrap_err(), "jaas.conf.gone");
}

#[test]
fn a_wrong_configuration_says_what_to_do() {
    for (lines, part) in [
        ("sasl.mechanism=CRAM-MD5".to_owned(), "Use one of PLAIN"),
        (String::new(), "PlainLoginModule required user"),
        (
            "sasl.jaas.config=com.example.LdapLoginModule required;".to_owned(),
            "LdapLoginModule is not supported",
        ),
        (format!("sasl.jaas.config={PLAIN} password=\"hunter2\""), "sasl.jaas.config, line 1, column"),
        (
            "sasl.server.callback.handler.class=a.B\nsasl.login.class=a.B".to_owned(),
            "is a.B, but Java classes",
        ),
    ] {
        let properties = properties(&format!("sasl.mechanism=PLAIN\n{lines}"));
        for error in [Login::new(&properties).unwrap_err(), Verifier::new(&properties).unwrap_err()] {
            assert_has(&error, part);
            assert!(!error.to_string().contains("hunter2"));
        }
    }
}

#[test]
fn a_server_warns_of_a_login_class_that_it_does_not_need() {
    let given = properties("sasl.mechanism=SCRAM-SHA-256\nsasl.login.callback.handler.class=a.B");
    assert_has(&Verifier::new(&given).unwrap().warnings()[0], "sasl.login.callback.handler.class is a.B");
}

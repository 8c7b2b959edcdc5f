//! The `ssl.*` settings other than the formats of stores.

use rustls::{CipherSuite, ClientConnection, Connection, HandshakeKind, ServerConnection};
use tls::{Authority, ClientTls, Properties, ServerTls, Validity, explain};

use crate::support::{assert_refused, connect, joined, properties, with};

/// An authority, and the settings of a server for `localhost` that trusts it.
fn server() -> (Authority, Properties) {
    let authority = Authority::new("root").unwrap();
    let settings = issued(&authority, "CN=node,O=Example", &["localhost", "127.0.0.1"], Validity::days(100));
    (authority, settings)
}

fn issued(authority: &Authority, subject: &str, hosts: &[&str], validity: Validity) -> Properties {
    joined(&authority.issue(subject, hosts, validity).unwrap().properties(), &authority.properties())
}

/// Returns the client's end after a handshake.
fn handshake(client: &ClientTls, server: &ServerTls) -> Connection {
    let name = tls::server_name("localhost").unwrap();
    let client = ClientConnection::new(client.config.clone(), name).unwrap();
    let mut ends = [Connection::from(client), ServerConnection::new(server.config.clone()).unwrap().into()];
    for turn in 0..8 {
        let mut bytes = Vec::new();
        ends[turn % 2].write_tls(&mut bytes).unwrap();
        if !bytes.is_empty() {
            ends[1 - turn % 2].read_tls(&mut bytes.as_slice()).unwrap();
            ends[1 - turn % 2].process_new_packets().unwrap();
        }
    }
    let [client, server] = ends;
    assert!(!server.is_handshaking());
    client
}

#[test]
fn client_certificates_are_ignored_requested_or_required() {
    let (authority, server) = server();
    let alice = issued(&authority, "CN=alice,OU=Ops", &[], Validity::days(1));
    let expired = issued(&authority, "alice", &[], Validity::expired());
    let stranger = Authority::new("other").unwrap().issue("alice", &[], Validity::days(1)).unwrap();
    let stranger = joined(&stranger.properties(), &authority.properties());
    let ask = |need: &str, client: &Properties| {
        connect(client, &with(&server, &[("ssl.client.auth", need)]), "localhost")
    };
    assert_eq!(ask("none", &alice).unwrap(), "User:ANONYMOUS");
    for need in ["requested", " Required "] {
        assert_eq!(ask(need, &alice).unwrap(), "User:CN=alice,OU=Ops");
        assert_refused(ask(need, &expired), "expired on");
    }
    for client in [&authority.properties(), &stranger] {
        assert_eq!(ask("requested", client).unwrap(), "User:ANONYMOUS");
        assert_refused(ask("required", client), "sent no certificate");
    }
    let rules =
        [("ssl.client.auth", "required"), ("ssl.principal.mapping.rules", "RULE:CN=(.*),OU=Ops/$1/U")];
    assert_eq!(connect(&alice, &with(&server, &rules), "127.0.0.1").unwrap(), "User:ALICE");
    assert_refused(
        connect(&server, &with(&server, &rules), "localhost"),
        "matches the subject 'CN=node,O=Example'",
    );
}

#[test]
fn versions_and_suites_follow_the_settings() {
    const OLD: &str = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384";
    let (_, base) = server();
    let suite = |client: &[(&str, &str)], server: &[(&str, &str)]| {
        let (client, server) = (ClientTls::load(&with(&base, client)), ServerTls::load(&with(&base, server)));
        handshake(&client.unwrap(), &server.unwrap()).negotiated_cipher_suite().unwrap().suite()
    };
    let larger_first = [("ssl.cipher.suites", "TLS_AES_256_GCM_SHA384, TLS_AES_128_GCM_SHA256")];
    let (only_12, only_13) = ([("ssl.enabled.protocols", "TLSv1.2")], [("ssl.enabled.protocols", "TLSv1.3")]);
    assert_eq!(suite(&larger_first, &[]), CipherSuite::TLS13_AES_128_GCM_SHA256);
    assert_eq!(suite(&[], &larger_first), CipherSuite::TLS13_AES_256_GCM_SHA384);
    assert_eq!(suite(&[], &[("ssl.protocol", "TLSv1.2")]), CipherSuite::TLS13_AES_128_GCM_SHA256);
    assert_eq!(
        suite(&[("ssl.protocol", "TLSv1.2")], &[]),
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
    );
    assert_eq!(suite(&[], &only_12), CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256);
    assert_eq!(
        suite(&[], &[("ssl.cipher.suites", OLD)]),
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
    );
    assert_refused(
        connect(&with(&base, &only_12), &with(&base, &only_13), "localhost"),
        "ssl.enabled.protocols",
    );
    let chacha = with(&base, &[("ssl.cipher.suites", "TLS_CHACHA20_POLY1305_SHA256")]);
    assert_refused(connect(&chacha, &with(&base, &larger_first), "localhost"), "ssl.cipher.suites");
    assert_refused(ServerTls::load(&with(&chacha, &only_12)), "no suite for the versions");
}

#[test]
fn only_listeners_without_client_certificates_resume_sessions() {
    let (_, base) = server();
    for version in ["TLSv1.2", "TLSv1.3"] {
        let own_client = ClientTls::load(&with(&base, &[("ssl.protocol", version)])).unwrap();
        for (need, expected) in [("none", HandshakeKind::Resumed), ("requested", HandshakeKind::Full)] {
            let mut eager = own_client.clone();
            std::sync::Arc::make_mut(&mut eager.config).resumption = rustls::client::Resumption::default();
            let load = || ServerTls::load(&with(&base, &[("ssl.client.auth", need)])).unwrap();
            let server = load();
            let kinds = [&eager, &eager, &own_client, &own_client]
                .map(|client| handshake(client, &server).handshake_kind());
            assert_eq!(
                kinds.map(Option::unwrap),
                [HandshakeKind::Full, expected, HandshakeKind::Full, HandshakeKind::Full]
            );
            assert_eq!(handshake(&eager, &load()).handshake_kind(), Some(HandshakeKind::Full));
        }
    }
}

#[test]
fn wrong_settings_are_refused() {
    let (_, base) = server();
    for (key, value, expected) in [
        ("ssl.client.auth", "true", "required, requested or none"),
        ("ssl.cipher.suites", "TLS_RSA_WITH_AES_128_CBC_SHA", "no suite that Barnabas supports"),
        ("ssl.enabled.protocols", "TLSv1,TLSv1.1", "only versions that are not safe"),
        ("ssl.enabled.protocols", "1.3", "not a version of TLS"),
        ("ssl.protocol", "SASL_SSL", "not a version of TLS"),
        ("ssl.engine.factory.class", "com.example.Factory", "cannot run"),
        ("ssl.trustmanager.algorithm", "Spiffe", "cannot run"),
        ("ssl.keystore.type", "PKCS11", "PKCS12, JKS, JCEKS and PEM"),
        ("ssl.keystore.location", "/a.p12", "Use the file or the text"),
        ("ssl.keystore.key", "", "Set ssl.keystore.key"),
        ("ssl.keystore.key", "/a.key", "belongs in ssl.keystore.location"),
        ("ssl.keystore.key", "-----BEGIN PRIVATE KEY-----", "backslash"),
        ("ssl.keystore.key", &server().1["ssl.keystore.key"], "does not match any certificate"),
        ("ssl.principal.mapping.rules", "RULE:a", "is not a rule"),
    ] {
        assert_refused(ServerTls::load(&with(&base, &[(key, value)])), expected);
    }
    if std::env::var_os("SSL_CERT_FILE").is_none() {
        let mut untrusting = with(&base, &[("ssl.client.auth", "required")]);
        untrusting.retain(|key, _| !key.starts_with("ssl.truststore."));
        assert_refused(ServerTls::load(&untrusting), "without a trust store");
    }
    assert_refused(ServerTls::load(&Properties::new()), "needs a certificate");
    assert_refused(
        ClientTls::load(&with(&base, &[("ssl.endpoint.identification.algorithm", "none")])),
        "https",
    );
    assert_refused(ClientTls::load(&properties(&[("ssl.truststore.password", "a")])), "no trust store");
    let pasted =
        ServerTls::load(&properties(&[("ssl.keystore.location", &base["ssl.keystore.key"])])).unwrap_err();
    assert!(!pasted.to_string().contains("PRIVATE"), "{pasted}");
}

#[test]
fn doubtful_settings_get_one_warning() {
    let (authority, base) = server();
    let standard =
        [("ssl.keymanager.algorithm", "SunX509"), ("ssl.provider", ""), ("ssl.client.auth", "required")];
    let quiet = ServerTls::load(&with(&base, &standard)).unwrap();
    assert_eq!(quiet.warnings, [""; 0]);
    let facts: Vec<_> =
        quiet.certificates.iter().map(|facts| (facts.subject.as_str(), facts.is_trust_anchor)).collect();
    assert_eq!(facts, [("CN=node,O=Example", false), ("CN=root", true)]);
    assert_eq!(quiet.host_warning("LOCALHOST"), None);
    assert!(
        quiet
            .host_warning("::1")
            .unwrap()
            .contains("is for localhost, 127.0.0.1, but the listener advertises ::1")
    );
    for (settings, expected) in [
        (with(&base, &[("ssl.provider", "Conscrypt")]), "ssl.provider has no effect"),
        (with(&base, &[("ssl.ca.location", "ca.pem")]), "ssl.ca.location has no effect"),
        (with(&base, &[("ssl.enabled.protocols", "TLSv1.2,TLSv1.1")]), "TLSv1.1 is not safe"),
        (with(&base, &[("ssl.cipher.suites", "TLS_AES_128_GCM_SHA256,A_CBC")]), "does not use A_CBC"),
        (issued(&authority, "node", &[], Validity::days(29)), "'CN=node' expires on"),
        (issued(&authority, "node", &[], Validity::expired()), "'CN=node' expired on"),
    ] {
        let warnings = ServerTls::load(&settings).unwrap().warnings;
        assert!(matches!(&warnings[..], [only] if only.contains(expected)), "{warnings:?}");
    }
}

#[test]
fn a_replacement_keeps_the_subject_and_the_names() {
    let (authority, base) = server();
    let old = ServerTls::load(&base).unwrap();
    let check = |subject: &str, hosts: &[&str], allowed: &str| {
        let new = ServerTls::load(&issued(&authority, subject, hosts, Validity::days(100))).unwrap();
        old.check_replacement(&new, &properties(&[(allowed, "true")]))
    };
    let hosts = ["localhost", "127.0.0.1", "more"];
    check("CN=NODE,O=Example", &hosts, "").unwrap();
    check("other", &hosts, "ssl.allow.dn.changes").unwrap();
    check("CN=node,O=Example", &[], "ssl.allow.san.changes").unwrap();
    assert_refused(check("other", &hosts, "ssl.allow.san.changes"), "from 'CN=node,O=Example' to 'CN=other'");
    assert_refused(check("other", &hosts[..1], "ssl.allow.dn.changes"), "alternative name 127.0.0.1");
}

#[test]
fn a_plain_request_is_explained() {
    let mut listener = ServerConnection::new(ServerTls::load(&server().1).unwrap().config).unwrap();
    listener.read_tls(&mut [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0].as_slice()).unwrap();
    assert!(explain(&listener.process_new_packets().unwrap_err()).contains("security.protocol"));
}

//! Which certificates a handshake accepts, and who the client then is.

use std::sync::Arc;

use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use tls::{ClientTls, PrincipalRules, ServerTls, trial_handshake};

use crate::support::certificates::named;
use crate::support::{assert_refused, cases, connect, joined, with};

const VERSIONS: [&str; 2] = ["TLSv1.3", "TLSv1.2"];

#[test]
fn each_chain_gets_its_verdict() {
    let mut wrong = Vec::new();
    for case in cases::all() {
        for version in VERSIONS {
            let outcome = connect(&with(&case.client, &[("ssl.protocol", version)]), &case.server, case.host);
            match (&outcome, case.refusal) {
                (Ok(_), None) => {}
                (Err(error), Some(expected)) if error.contains(expected) => {}
                _ => wrong.push(format!("{}, {version}: {outcome:?}", case.name)),
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_certificate_is_useless_without_its_key() {
    let root = named("root").authority().self_signed();
    let other_key = PrivateKeyDer::from_pem_slice(root.key_store()["ssl.keystore.key"].as_bytes()).unwrap();
    for leaf in [named("host").signed_by(&root), named("host").version_1().signed_by(&root)] {
        let stolen =
            CertifiedKey::new(vec![leaf.chain[0].clone().into()], any_supported_type(&other_key).unwrap());
        let stolen = Arc::new(SingleCertAndKey::from(stolen));
        for version in VERSIONS {
            let settings = joined(&leaf.key_store(), &root.trust_store());
            let settings = with(&settings, &[("ssl.client.auth", "required"), ("ssl.protocol", version)]);
            let (client, server) = (ClientTls::load(&settings).unwrap(), ServerTls::load(&settings).unwrap());
            trial_handshake(&client, &server, "host").unwrap();
            let (mut false_client, mut false_server) = (client.clone(), server.clone());
            Arc::make_mut(&mut false_client.config).client_auth_cert_resolver = stolen.clone();
            Arc::make_mut(&mut false_server.config).cert_resolver = stolen.clone();
            assert_refused(trial_handshake(&false_client, &server, "host"), "wrong signature");
            assert_refused(trial_handshake(&client, &false_server, "host"), "wrong signature");
        }
    }
}

#[test]
fn rules_map_subjects_as_in_kafka() {
    for row in include_str!("../../testdata/rules.txt").lines().filter(|row| !row.starts_with('#')) {
        let [rules, subject, expected] = row.split('\t').collect::<Vec<_>>()[..] else { panic!("{row}") };
        let outcome = match PrincipalRules::parse(rules).map(|rules| rules.apply(subject)) {
            Ok(Ok(name)) => format!("[{name}]"),
            Ok(Err(_)) => "no match".into(),
            Err(_) => "invalid".into(),
        };
        assert_eq!(outcome, expected, "{row}");
    }
    assert_refused(PrincipalRules::parse("RULE:CN=(?!admin)(.*)/$1/"), "look-around");
    assert_refused(PrincipalRules::parse("RULE:CN=(.*)/$x/"), "names no group");
}

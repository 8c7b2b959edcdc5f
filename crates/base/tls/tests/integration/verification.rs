//! Which certificates a handshake accepts, and who the client then is.

use std::sync::Arc;

use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use tls::{ClientTls, PrincipalRules, ServerTls, trial_handshake};

use crate::support::cases::{HOST, root};
use crate::support::certificates::{Signed, named};
use crate::support::extensions::{
    alternative_names, name_constraints, policies, policy_mappings, qualified_policy, require_policy, uri,
};
use crate::support::paths::{authorities, leaf};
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

/// A server presents the chain as it is. A key store would sort it and cut it.
fn present(leaf: &Signed, trusted: &Signed) -> Result<(), tls::Error> {
    let key = PrivateKeyDer::from_pem_slice(leaf.key_store()["ssl.keystore.key"].as_bytes()).unwrap();
    let chain = leaf.chain.iter().map(|der| der.clone().into()).collect();
    let presented = CertifiedKey::new(chain, any_supported_type(&key).unwrap());
    let mut server = ServerTls::load(&leaf.key_store()).unwrap();
    Arc::make_mut(&mut server.config).cert_resolver = Arc::new(SingleCertAndKey::from(presented));
    trial_handshake(&ClientTls::load(&trusted.trust_store()).unwrap(), &server, HOST).map(drop)
}

#[test]
fn only_the_first_ten_certificates_count() {
    let root = root();
    let mut issued = leaf().signed_by(&authorities(&root, &vec![vec![]; 9]));
    issued.chain[1..10].reverse();
    present(&issued, &root).unwrap();
    let issued = leaf().signed_by(&authorities(&root, &vec![vec![]; 10]));
    assert_refused(present(&issued, &root), "more than 10 certificates");
}

#[test]
fn the_search_among_authorities_of_one_name_is_bounded() {
    let mut issuer = named("middle").authority().self_signed();
    for _ in 0..8 {
        issuer = named("middle").authority().signed_by(&issuer);
    }
    assert_refused(present(&leaf().signed_by(&issuer), &root()), "too many signature checks");
}

#[test]
fn the_comparison_of_names_is_bounded_and_needs_a_trusted_chain() {
    let root = root();
    let with_names = |count: usize| {
        let bases: Vec<Vec<u8>> = (0..count).map(|number| uri(&format!("h{number}"))).collect();
        let names: Vec<Vec<u8>> = (0..count).map(|number| uri(&format!("a://h{number}"))).collect();
        let middle = authorities(&root, &[vec![name_constraints(&bases, &[])]]);
        named(HOST).extended(&[alternative_names(&names)]).signed_by(&middle)
    };
    present(&with_names(400), &root).unwrap();
    assert_refused(present(&with_names(600), &root), "too many names");
    let other = named("other").authority().self_signed();
    assert_refused(present(&with_names(600), &other), "not from a trusted certificate authority");
}

/// The policy tree of RFC 5280 would have 12 to the power of 10 leaves here.
#[test]
fn mappings_do_not_multiply_policies() {
    let root = root();
    let all: Vec<u8> = (1..=12).collect();
    let pairs: Vec<(u8, u8)> = all.iter().flat_map(|from| all.iter().map(|to| (*from, *to))).collect();
    let last = authorities(&root, &vec![vec![policies(&all), policy_mappings(&pairs), require_policy(0)]; 9]);
    present(&leaf().extended(&[policies(&all)]).signed_by(&last), &root).unwrap();
    assert_refused(
        present(&leaf().extended(&[policies(&[13])]).signed_by(&last), &root),
        "no certificate policy",
    );
}

/// This is not among the shared cases, because Java refuses every qualifier in a critical extension.
#[test]
fn a_critical_policy_may_have_a_standard_qualifier() {
    let root = root();
    present(&leaf().extended(&[qualified_policy(1)]).signed_by(&root), &root).unwrap();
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

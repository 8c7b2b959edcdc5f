//! Fuzz tests of the readers of stores, certificates and rules. Damaged input must give a result or an error, in memory
//! that is bounded by its size, and a changed certificate must never be accepted.

use std::fs;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use aws_lc_rs::signature::RSA_PSS_SHA256;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use testkit::fuzzing::{each_seed, mutate, mutate_text, peak_of, pick};
use tls::{Authority, CertificateFacts, ClientTls, PrincipalRules, ServerTls, Validity, trial_handshake};
use yasna::models::ObjectIdentifier;

use crate::support::certificates::{named, pem};
use crate::support::extensions::{
    alternative_names, critical, dns, email, inhibit_any_policy, name_constraints, organization, policies,
    policy_mappings, pss, require_policy, uri,
};
use crate::support::{assert_refused, joined, openssl_files, store, with};

const PASSWORD: &str = "hunter2";

fn encrypted_key(oid: &[u64], parameters: &[u8], data: &[u8]) -> Vec<u8> {
    yasna::construct_der(|info| {
        info.write_sequence(|info| {
            info.next().write_sequence(|algorithm| {
                algorithm.next().write_oid(&ObjectIdentifier::from_slice(oid));
                algorithm.next().write_der(parameters);
            });
            info.next().write_bytes(data);
        });
    })
}

/// A JKS file with a key and a trusted certificate. Its digest is wrong, so it is read without a store password.
fn jks(key: &[u8], certificate: &[u8]) -> Vec<u8> {
    let password: Vec<u8> = PASSWORD.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let sha1 =
        |bytes: &[u8]| digest(&SHA1_FOR_LEGACY_USE_ONLY, &[&password, bytes].concat()).as_ref().to_vec();
    let stream = std::iter::successors(Some(sha1(&[7; 20])), |last| Some(sha1(last))).flatten();
    let hidden: Vec<u8> = key.iter().zip(stream).map(|(byte, mask)| byte ^ mask).collect();
    let key = encrypted_key(
        &[1, 3, 6, 1, 4, 1, 42, 2, 17, 1, 1],
        &[5, 0],
        &[vec![7; 20], hidden, sha1(key)].concat(),
    );
    let sized = |bytes: &[u8]| [&(bytes.len() as u32).to_be_bytes(), bytes].concat();
    let entry = |kind: u8| [[0, 0, 0, kind, 0, 1, b'a'].as_slice(), &[0; 8]].concat();
    let certificate = [b"\0\x05X.509".to_vec(), sized(certificate)].concat();
    let header = vec![0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2, 0, 0, 0, 2];
    [header, entry(1), sized(&key), vec![0, 0, 0, 1], certificate.clone(), entry(2), certificate, vec![0; 20]]
        .concat()
}

#[test]
fn damaged_stores_give_a_result_or_an_error() {
    let folder = openssl_files();
    let path = |name: &str| folder.path().join(name);
    let issued = Authority::new("root").unwrap().issue("node", &["localhost"], Validity::days(99)).unwrap();
    let key = PrivateKeyDer::from_pem_slice(issued.key_pem.as_bytes()).unwrap();
    let certificate = CertificateDer::from_pem_slice(issued.chain_pem.as_bytes()).unwrap();
    fs::write(path("keys.jks"), jks(key.secret_der(), &certificate)).unwrap();
    let names = [
        "keys.jks",
        "fuzz-mac.p12",
        "fuzz-aes.p12",
        "fuzz-legacy.p12",
        "fuzz-plain.p12",
        "fuzz-plain.pem",
        "fuzz-pkcs8.pem",
        "fuzz-traditional.pem",
    ];
    let samples = names.map(|name| {
        let password = if name.ends_with("jks") { "" } else { PASSWORD };
        let settings = format!(
            "keystore.location=store keystore.password={password} key.password={PASSWORD} client.auth=required \
             truststore.location=store truststore.password={password}"
        );
        (fs::read(path(name)).unwrap(), store(folder.path(), &settings))
    });
    for (bytes, settings) in &samples {
        fs::write(path("store"), bytes).unwrap();
        ServerTls::load(settings).unwrap();
    }
    each_seed(50, |random| {
        for (bytes, settings) in &samples {
            let bytes = mutate(bytes, random);
            fs::write(path("store"), &bytes).unwrap();
            let (outcome, peak) = peak_of(|| ServerTls::load(settings));
            assert!(peak <= 100 * bytes.len() + 65536, "{peak} bytes");
            if let Err(error) = outcome.map_err(|error| error.to_string()) {
                assert!(error.contains("store.location (") && !error.contains(PASSWORD), "{error}");
            }
        }
    });
}

#[test]
fn a_store_cannot_ask_for_endless_iterations() {
    let keys = named("node").self_signed().key_store();
    for iterations in [10_000_001, u64::MAX] {
        let parameters = yasna::encode_der(&(vec![7u8; 8], iterations));
        let key = pem(
            "ENCRYPTED PRIVATE KEY",
            &encrypted_key(&[1, 2, 840, 113549, 1, 12, 1, 3], &parameters, &[0; 8]),
        );
        assert_refused(ServerTls::load(&with(&keys, &[("ssl.keystore.key", &key)])), "iterations");
    }
}

#[test]
fn a_changed_chain_is_never_accepted() {
    let root = named("root").authority().self_signed();
    let middle = named("middle").authority().signed_by(&root);
    let leaves = [named("a").hosts(&["a"]), named("a").version_1(), named("a").authority()]
        .map(|leaf| leaf.signed_by(&middle));
    let client = ClientTls::load(&root.trust_store()).unwrap();
    each_seed(200, |random| {
        let mut leaf = pick(&leaves, random).clone();
        let at = random.below(2) as usize;
        let changed = mutate(&leaf.chain[at], random);
        let is_intact = changed.starts_with(&leaf.chain[at]);
        let _ = CertificateFacts::of(&changed.as_slice().into());
        leaf.chain[at] = changed;
        if let Ok(server) = ServerTls::load(&joined(&leaf.key_store(), &root.trust_store())) {
            assert_eq!(trial_handshake(&client, &server, "a").is_ok(), is_intact);
        }
    });
}

/// The damage is signed, as by a careless authority, so it gets past the check of signatures.
#[test]
fn damaged_constraints_and_parameters_give_a_verdict() {
    let root = named("root").authority().self_signed_with_rsa();
    let client = ClientTls::load(&root.trust_store()).unwrap();
    let bases = [uri(".example.org"), email("app@example.org"), dns("a")];
    let extensions = [
        name_constraints(&bases, &[organization("Other")]),
        policies(&[1]),
        policy_mappings(&[(1, 2)]),
        require_policy(0),
        inhibit_any_policy(0),
        alternative_names(&[
            uri("a://me@a.example.org:1/"),
            email("app@example.org"),
            organization("Acme"),
            dns("a"),
        ]),
        policies(&[2]),
    ];
    let verdict = |extensions: &[rcgen::CustomExtension], algorithm: &[u8]| {
        let (of_middle, of_leaf) = extensions.split_at(5);
        let middle = named("middle").authority().extended(of_middle).signed_by(&root);
        let middle = middle.signed_again_with_pss(&root, algorithm, &RSA_PSS_SHA256, 222);
        let server = ServerTls::load(&named("a").extended(of_leaf).signed_by(&middle).key_store())?;
        trial_handshake(&client, &server, "a")
    };
    let algorithm = pss(256, 256, 222);
    verdict(&extensions, &algorithm).unwrap();
    each_seed(200, |random| {
        let mut changed = extensions.clone();
        let extension = &mut changed[random.below(extensions.len() as u64) as usize];
        *extension =
            critical(extension.oid_components().last().unwrap(), mutate(extension.content(), random));
        let _ = verdict(&changed, &algorithm);
        let _ = verdict(&extensions, &mutate(&algorithm, random));
    });
}

#[test]
fn damaged_rules_give_a_result_or_an_error() {
    const RULES: &str =
        "RULE:^CN=(?<a>\\w*?),OU=(\\Qé\\E|.*)$/${a}\\/$2$12/L, RULE:(\\p{Alpha}*)=é.*/$1/U,DEFAULT";
    let strange = [
        "/",
        "\\",
        "$",
        "${",
        "(",
        "é",
        "\\Q",
        "\\p{",
        "a{999}{999}",
        "RULE:",
        "DEFAULT",
        "|",
        "$999999999999999999999",
    ];
    each_seed(100, |random| {
        if let Ok(rules) =
            PrincipalRules::parse(&String::from_utf8_lossy(&mutate_text(RULES, &strange, random)))
        {
            for subject in ["CN=a,OU=é", "CN=é", ""] {
                let _ = rules.apply(subject);
            }
        }
    });
}

#[test]
fn a_quoted_pattern_matches_only_its_own_subject() {
    let characters = ['a', 'é', ',', '=', '.', '*', '(', '[', '<', '$', ' ', '#', '-', '&', '|'];
    each_seed(50, |random| {
        let subject: String = (0..=random.below(8)).map(|_| *pick(&characters, random)).collect();
        let rules = PrincipalRules::parse(&format!("RULE:(\\Q{subject}\\E)/<$1>/")).unwrap();
        assert_eq!(rules.apply(&subject), Ok(format!("<{subject}>")));
        assert!(rules.apply(&format!("{subject}a")).is_err());
    });
}

/// Random changes hardly ever produce a length that overflows when a position is added to it.
#[test]
fn the_largest_length_is_refused_at_every_position() {
    const LENGTH: [u8; 9] = [0x88, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xf6];
    let overwritten = |der: &[u8], at: usize| {
        [&der[..at], &LENGTH, der.get(at + LENGTH.len()..).unwrap_or_default()].concat()
    };
    let leaf = named("a").self_signed();
    let two_parts =
        named("a").with(|it| it.distinguished_name.push(rcgen::DnType::OrganizationName, "a long name"));
    let certificate = &two_parts.self_signed().chain[0];
    let key =
        encrypted_key(&[1, 2, 840, 113549, 1, 12, 1, 3], &yasna::encode_der(&(vec![7u8; 20], 1)), &[0; 24]);
    for at in 0..certificate.len() {
        let _ = CertificateFacts::of(&overwritten(certificate, at).into());
    }
    for at in 0..key.len() {
        let key = pem("ENCRYPTED PRIVATE KEY", &overwritten(&key, at));
        assert!(ServerTls::load(&with(&leaf.key_store(), &[("ssl.keystore.key", &key)])).is_err());
    }
}

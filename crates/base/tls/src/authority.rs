//! A small certificate authority, for `barnabas secure` and for tests. All its keys are ECDSA P-256.

use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose,
};
use rustls::pki_types::ServerName;

use crate::certificate::{DAY_MS, now_ms};
use crate::error::refuse;
use crate::subject::KEYWORDS;
use crate::{Error, Properties, server_name};

const AUTHORITY_DAYS: u32 = 20 * 365;

/// When a certificate is valid, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    pub not_before_ms: i64,
    pub not_after_ms: i64,
}

impl Validity {
    /// Ends `days` from now. It began a day ago, for machines whose clocks are behind.
    pub fn days(days: u32) -> Validity {
        let now_ms = now_ms();
        Validity { not_before_ms: now_ms - DAY_MS, not_after_ms: now_ms + i64::from(days) * DAY_MS }
    }

    /// Ended a day ago.
    pub fn expired() -> Validity {
        let now_ms = now_ms();
        Validity { not_before_ms: now_ms - 2 * DAY_MS, not_after_ms: now_ms - DAY_MS }
    }
}

pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate_pem: String,
}

/// A certificate for servers and clients, with its private key.
#[derive(Clone)]
pub struct Issued {
    /// The certificate alone: peers have the authority's in their trust stores.
    pub chain_pem: String,
    /// Unencrypted PKCS#8.
    pub key_pem: String,
}

impl Authority {
    /// `name` is a subject as for [`Authority::issue`].
    pub fn new(name: &str) -> Result<Authority, Error> {
        Authority::with_key(name, KeyPair::generate().map_err(failure)?)
    }

    /// The authority of `barnabas secure`: a new one, or the one that has this key. Peers find it by its name.
    pub fn of_cluster(cluster_id: &str, key_pem: Option<&str>) -> Result<Authority, Error> {
        let key = key_pem.map_or_else(KeyPair::generate, KeyPair::from_pem).map_err(failure)?;
        Authority::with_key(&format!("Barnabas authority {cluster_id}"), key)
    }

    fn with_key(name: &str, key: KeyPair) -> Result<Authority, Error> {
        let mut parameters = parameters(name, &[], Validity::days(AUTHORITY_DAYS))?;
        parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let certificate_pem = parameters.self_signed(&key).map_err(failure)?.pem();
        Ok(Authority { issuer: Issuer::new(parameters, key), certificate_pem })
    }

    /// The content of a PEM trust store.
    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    pub fn key_pem(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// The `ssl.truststore.*` settings that trust this authority.
    pub fn properties(&self) -> Properties {
        properties(&[("ssl.truststore.type", "PEM"), ("ssl.truststore.certificates", &self.certificate_pem)])
    }

    /// `subject` is a common name such as `alice`, or has the form `CN=alice,O=Example` without escapes. `hosts` are
    /// DNS names and IP addresses; a client needs none.
    pub fn issue(&self, subject: &str, hosts: &[&str], validity: Validity) -> Result<Issued, Error> {
        let mut parameters = parameters(subject, hosts, validity)?;
        parameters.is_ca = IsCa::ExplicitNoCa;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        parameters.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().map_err(failure)?;
        let certificate = parameters.signed_by(&key, &self.issuer).map_err(failure)?;
        Ok(Issued { chain_pem: certificate.pem(), key_pem: key.serialize_pem() })
    }
}

impl Issued {
    /// The content of a PEM key store: the key, then the chain.
    pub fn key_store_pem(&self) -> String {
        format!("{}{}", self.key_pem, self.chain_pem)
    }

    /// The `ssl.keystore.*` settings that present this certificate.
    pub fn properties(&self) -> Properties {
        properties(&[
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.key", &self.key_pem),
            ("ssl.keystore.certificate.chain", &self.chain_pem),
        ])
    }
}

fn properties(entries: &[(&str, &str)]) -> Properties {
    entries.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

fn parameters(subject: &str, hosts: &[&str], validity: Validity) -> Result<CertificateParams, Error> {
    let hosts: Vec<ServerName<'_>> = hosts.iter().map(|host| server_name(host)).collect::<Result<_, _>>()?;
    let hosts: Vec<String> =
        hosts.iter().map(|host| host.to_str().trim_end_matches('.').to_owned()).collect();
    let mut parameters = CertificateParams::new(hosts).map_err(failure)?;
    // X.509 has no dates after the year 9999.
    let time = |ms: i64| {
        rcgen::date_time_ymd(1970, 1, 1)
            + Duration::from_secs((ms / 1000).clamp(0, 253_402_300_799).unsigned_abs())
    };
    parameters.not_before = time(validity.not_before_ms);
    parameters.not_after = time(validity.not_after_ms);
    parameters.distinguished_name = distinguished_name(subject)?;
    Ok(parameters)
}

fn distinguished_name(subject: &str) -> Result<DistinguishedName, Error> {
    let mut name = DistinguishedName::new();
    for part in subject.rsplit(',') {
        let (keyword, value) = part.split_once('=').unwrap_or(("CN", part));
        let known = KEYWORDS.iter().find(|(known, _)| known.eq_ignore_ascii_case(keyword.trim()));
        let arcs = |oid: &str| oid.split('.').filter_map(|arc| arc.parse().ok()).collect::<Vec<u64>>();
        match known.map(|(_, oid)| DnType::from_oid(&arcs(oid))) {
            Some(kind) if name.get(&kind).is_none() => name.push(kind, value.trim()),
            _ => refuse!(
                "the subject '{subject}' must have the form CN=name,O=organization, with each part once"
            ),
        }
    }
    Ok(name)
}

fn failure(error: rcgen::Error) -> Error {
    Error(format!("cannot make a certificate: {error}"))
}

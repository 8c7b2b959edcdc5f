//! The versions of TLS and the cipher suites that the settings allow.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use crate::error::refuse;
use crate::provider::{self, cipher_suite as suite, kx_group};
use crate::settings::{is_one_of, list, value};
use crate::{Error, Properties};

/// Java's names. AES-128-GCM is first because it costs the least for each byte.
static SUITES: [(&str, SupportedCipherSuite); 9] = [
    ("TLS_AES_128_GCM_SHA256", suite::TLS13_AES_128_GCM_SHA256),
    ("TLS_AES_256_GCM_SHA384", suite::TLS13_AES_256_GCM_SHA384),
    ("TLS_CHACHA20_POLY1305_SHA256", suite::TLS13_CHACHA20_POLY1305_SHA256),
    ("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", suite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256),
    ("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", suite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256),
    ("TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", suite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384),
    ("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", suite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384),
    ("TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", suite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256),
    ("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", suite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256),
];

const OLD_VERSIONS: &[&str] = &["TLSv1.1", "TLSv1", "SSLv3", "SSLv2", "SSLv2Hello"];

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Server,
    Client,
}

pub(crate) struct Suites {
    pub provider: Arc<CryptoProvider>,
    pub versions: Vec<&'static SupportedProtocolVersion>,
}

impl Suites {
    pub fn choose(properties: &Properties, side: Side, warnings: &mut Vec<String>) -> Result<Suites, Error> {
        let mut versions = enabled_versions(properties, warnings)?;
        // As in Java, `ssl.protocol` limits what a client offers, and not what a listener accepts.
        if is_limited_to_tls_12(properties, warnings)? && side == Side::Client && versions.contains(&&TLS12) {
            versions = vec![&TLS12];
        }
        let mut cipher_suites = named_suites(properties, warnings)?;
        cipher_suites.retain(|suite| versions.contains(&suite.version()));
        versions.retain(|version| cipher_suites.iter().any(|suite| suite.version() == *version));
        if versions.is_empty() {
            refuse!(
                "ssl.cipher.suites has no suite for the versions that ssl.enabled.protocols and ssl.protocol allow. \
                 Add {} for TLSv1.3, or {} for TLSv1.2",
                SUITES[0].0,
                SUITES[4].0
            );
        }
        // The client's order decides, so a client that prefers the post-quantum exchange gets it.
        let kx_groups = vec![
            kx_group::X25519,
            kx_group::SECP256R1,
            kx_group::SECP384R1,
            #[cfg(feature = "aws-lc")]
            kx_group::X25519MLKEM768,
        ];
        #[allow(deprecated, reason = "ring has no post-quantum key exchange, but the program has chosen it")]
        let defaults = provider::default_provider();
        Ok(Suites { provider: Arc::new(CryptoProvider { cipher_suites, kx_groups, ..defaults }), versions })
    }
}

fn enabled_versions(
    properties: &Properties,
    warnings: &mut Vec<String>,
) -> Result<Vec<&'static SupportedProtocolVersion>, Error> {
    let names = list(properties, "ssl.enabled.protocols");
    let mut versions = if names.is_empty() { vec![&TLS13, &TLS12] } else { Vec::new() };
    for name in names {
        match name.to_ascii_lowercase().as_str() {
            "tlsv1.3" => versions.push(&TLS13),
            "tlsv1.2" => versions.push(&TLS12),
            _ if is_one_of(name, OLD_VERSIONS) => {
                warnings.push(format!("ssl.enabled.protocols: {name} is not safe and stays off"));
            }
            _ => refuse!(
                "ssl.enabled.protocols: '{name}' is not a version of TLS. Use TLSv1.2, TLSv1.3 or both"
            ),
        }
    }
    if versions.is_empty() {
        refuse!("ssl.enabled.protocols has only versions that are not safe. Use TLSv1.2, TLSv1.3 or both");
    }
    Ok(versions)
}

fn is_limited_to_tls_12(properties: &Properties, warnings: &mut Vec<String>) -> Result<bool, Error> {
    let name = value(properties, "ssl.protocol").unwrap_or("TLSv1.3");
    if is_one_of(name, OLD_VERSIONS) {
        warnings.push(format!("ssl.protocol has no effect: {name} is not safe and stays off"));
    } else if !is_one_of(name, &["TLSv1.3", "TLSv1.2", "TLS", "SSL"]) {
        refuse!("ssl.protocol: '{name}' is not a version of TLS. Use TLSv1.2 or TLSv1.3");
    }
    Ok(name.eq_ignore_ascii_case("TLSv1.2"))
}

/// The suites in the order of the setting.
fn named_suites(
    properties: &Properties,
    warnings: &mut Vec<String>,
) -> Result<Vec<SupportedCipherSuite>, Error> {
    let names = list(properties, "ssl.cipher.suites");
    if names.is_empty() {
        return Ok(SUITES.iter().map(|(_, suite)| *suite).collect());
    }
    let (mut suites, mut missing) = (Vec::new(), Vec::new());
    for name in names {
        match SUITES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
            Some((_, suite)) if suites.contains(suite) => {}
            Some((_, suite)) => suites.push(*suite),
            None => missing.push(name),
        }
    }
    if suites.is_empty() {
        let known = SUITES.map(|(name, _)| name).join(", ");
        refuse!(
            "ssl.cipher.suites has no suite that Barnabas supports. Remove the setting, or choose from {known}"
        );
    }
    if !missing.is_empty() {
        warnings.push(format!(
            "ssl.cipher.suites: Barnabas does not use {}. It supports the suites of TLSv1.3, and ECDHE with AES-GCM \
             or ChaCha20 in TLSv1.2",
            missing.join(", ")
        ));
    }
    Ok(suites)
}

//! Reads single `ssl.*` settings, and judges those that only Java can follow.

use std::collections::BTreeMap;

use crate::Error;
use crate::error::refuse;

/// Settings under Kafka's names, without listener prefixes.
pub type Properties = BTreeMap<String, String>;

/// The settings that take effect on a listener, in a client, or in both.
const FOLLOWED: &[&str] = &[
    "ssl.allow.dn.changes",
    "ssl.allow.san.changes",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.principal.mapping.rules",
    "ssl.protocol",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// Java's own key managers and trust managers. They all do what this crate does.
const STANDARD_MANAGERS: &[&str] = &["PKIX", "SunPKIX", "SunX509", "NewSunX509", "X509", "X.509", "IbmX509"];

/// Kafka's own engine factories. The second one differs only in what it logs.
const STANDARD_FACTORIES: &[&str] = &[
    "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
    "org.apache.kafka.common.security.ssl.CommonNameLoggingSslEngineFactory",
];

/// The trimmed value of a setting. An empty value counts as no value.
pub(crate) fn value<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    properties.get(key).map(|value| text::trim(value)).filter(|value| !value.is_empty())
}

pub(crate) fn list<'a>(properties: &'a Properties, key: &str) -> Vec<&'a str> {
    let items = value(properties, key).unwrap_or_default().split(',');
    items.map(text::trim).filter(|item| !item.is_empty()).collect()
}

pub(crate) fn is_true(properties: &Properties, key: &str) -> bool {
    value(properties, key).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

pub(crate) fn is_one_of(value: &str, names: &[&str]) -> bool {
    names.iter().any(|name| name.eq_ignore_ascii_case(value))
}

/// Returns a warning for each `ssl.*` setting without effect. Refuses Java code that decides whom to trust.
pub(crate) fn without_effect(properties: &Properties) -> Result<Vec<String>, Error> {
    let mut warnings = Vec::new();
    for key in properties.keys().filter(|key| key.starts_with("ssl.") && !FOLLOWED.contains(&key.as_str())) {
        let Some(value) = value(properties, key) else { continue };
        match key.as_str() {
            "ssl.engine.factory.class" if STANDARD_FACTORIES.contains(&value) => {}
            "ssl.keymanager.algorithm" | "ssl.trustmanager.algorithm"
                if is_one_of(value, STANDARD_MANAGERS) => {}
            "ssl.engine.factory.class" | "ssl.trustmanager.algorithm" => refuse!(
                "{key}={value} names Java code that decides which certificates are trusted, and Barnabas cannot run \
                 it. Remove the setting, and list the trusted certificates in ssl.truststore.location"
            ),
            "ssl.keymanager.algorithm" | "ssl.provider" | "ssl.secure.random.implementation" => {
                warnings.push(format!("{key} has no effect: it selects Java code, and Barnabas uses AWS-LC"));
            }
            _ => warnings.push(format!("{key} has no effect: it is not one of Apache Kafka's TLS settings")),
        }
    }
    Ok(warnings)
}

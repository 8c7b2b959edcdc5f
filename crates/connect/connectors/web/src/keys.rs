//! Short ways to define and to read the keys of this crate's connectors.

use std::time::Duration;

use connect_api::{Config, ConfigDef, ConfigError, Health, Key, Properties};

/// Text that may be left out.
pub fn text(name: &'static str, doc: &str) -> Key {
    Key::string(name).optional().doc(doc)
}

pub fn text_or(name: &'static str, default: &str, doc: &str) -> Key {
    Key::string(name).default(default).doc(doc)
}

pub fn secret(name: &'static str, doc: &str) -> Key {
    Key::password(name).optional().doc(doc)
}

pub fn list(name: &'static str, doc: &str) -> Key {
    Key::list(name).default("").doc(doc)
}

pub fn switch(name: &'static str, default: bool, doc: &str) -> Key {
    Key::boolean(name).default(default).doc(doc)
}

pub fn number(name: &'static str, default: i64, least: i64, doc: &str) -> Key {
    Key::int(name).default(default).at_least(least).low().doc(doc)
}

/// The first word is the default.
pub fn choice(name: &'static str, words: &'static [&'static str], doc: &str) -> Key {
    Key::string(name).default(words[0]).one_of_ignoring_case(words).doc(doc)
}

/// Adds the keys under a heading.
pub fn group(definition: ConfigDef, heading: &str, keys: Vec<Key>) -> ConfigDef {
    keys.into_iter().fold(definition.group(heading), ConfigDef::key)
}

/// Kafka's `ssl.*` settings, with `prefix` before each name.
pub fn with_tls(definition: ConfigDef, prefix: &str) -> ConfigDef {
    let stores = vec![
        text(
            "ssl.truststore.location",
            "The file of the trusted certificates. Without it, those of the system count.",
        ),
        secret("ssl.truststore.password", "The password of the trust store."),
        text("ssl.keystore.location", "The file of the connector's own key and certificate."),
        secret("ssl.keystore.password", "The password of the key store."),
        secret("ssl.key.password", "The password of the key."),
    ];
    let others = "Kafka's other TLS settings, such as `ssl.truststore.type` for PEM and PKCS12.";
    definition.embed(prefix, &group(ConfigDef::new(), "TLS", stores).pattern("ssl.*", others))
}

/// The `ssl.*` settings under `prefix`, without it.
pub fn tls_settings(config: &Config, prefix: &str) -> Properties {
    let mut settings = config.with_prefix(prefix);
    settings.retain(|name, _| name.starts_with("ssl."));
    settings
}

/// Whether the settings name a trust store or a key store.
pub fn has_stores(settings: &Properties) -> bool {
    let stores = ["store.location", "store.certificates", "store.key"];
    settings
        .iter()
        .any(|(name, value)| !value.trim().is_empty() && stores.iter().any(|end| name.ends_with(end)))
}

/// Logs what validation says of the configuration.
pub fn note(warnings: &[String], health: &Health) {
    for warning in warnings {
        health.note(warning);
    }
}

/// Empty text counts as none.
pub fn given<'a>(config: &'a Config, name: &str) -> Option<&'a str> {
    config.optional_string(name).filter(|text| !text.is_empty())
}

/// The value of a key that `because` makes necessary.
pub fn needed<'a>(config: &'a Config, name: &str, because: &str) -> Result<&'a str, ConfigError> {
    given(config, name).ok_or_else(|| ConfigError::about(name, format!("{because} needs {name}.")))
}

/// The word of a [`choice`], in lower case.
pub fn word(config: &Config, name: &str) -> String {
    config.string(name).to_ascii_lowercase()
}

/// A negative number means no limit.
pub fn count(config: &Config, name: &str) -> usize {
    usize::try_from(config.integer(name)).unwrap_or(usize::MAX)
}

/// A negative number means no limit.
pub fn millis(config: &Config, name: &str) -> Duration {
    Duration::from_millis(config.integer(name).try_into().unwrap_or(u32::MAX.into()))
}

/// The value of a `choice` in small letters, if the user has set it.
pub fn chosen_word(config: &Config, name: &str) -> Option<String> {
    config.is_set(name).then(|| word(config, name))
}

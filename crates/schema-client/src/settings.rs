//! The keys of Confluent's clients. Each may also have the prefix `schema.registry.`, which the `ssl.*` keys must have.

use std::time::Duration;

use crate::{Error, Properties};

/// The key of the registry's URLs, which are separated by commas.
pub const URL_KEY: &str = "schema.registry.url";
const PREFIX: &str = "schema.registry.";

const FAMILIES: [&str; 3] = [PREFIX, "basic.auth.", "bearer.auth."];
const LIMITS: [&str; 6] = [
    "http.connect.timeout.ms",
    "http.read.timeout.ms",
    "max.retries",
    "retries.wait.ms",
    "max.schemas.per.subject",
    "latest.cache.ttl.sec",
];

/// Whether this client property belongs to the registry's client.
pub fn is_setting(key: &str) -> bool {
    FAMILIES.iter().any(|family| key.starts_with(family)) || LIMITS.contains(&key)
}

/// The settings that are not read yet, without their prefix.
pub(crate) struct Settings(Properties);

impl Settings {
    pub fn of(properties: &Properties) -> Settings {
        let bare = properties.iter().filter(|(key, _)| is_setting(key) && !key.starts_with(PREFIX));
        let bare = bare.map(|(key, value)| (key.as_str(), value));
        let prefixed = properties.iter().filter_map(|(key, value)| Some((key.strip_prefix(PREFIX)?, value)));
        Settings(bare.chain(prefixed).map(|(key, value)| (key.to_owned(), value.clone())).collect())
    }

    /// An empty value counts as none.
    pub fn take(&mut self, key: &str) -> Option<String> {
        self.0.remove(key).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    pub fn take_ssl(&mut self) -> Properties {
        self.0.extract_if(.., |key, _| key.starts_with("ssl.")).collect()
    }

    pub fn number(&mut self, key: &str, default: i32, least: i32) -> Result<i32, Error> {
        let Some(text) = self.take(key) else { return Ok(default) };
        text.parse().ok().filter(|number| *number >= least).ok_or_else(|| {
            Error::Config(format!("{key} must be a number from {least} to {}, not '{text}'", i32::MAX))
        })
    }

    pub fn milliseconds(&mut self, key: &str, default: i32, least: i32) -> Result<Duration, Error> {
        Ok(Duration::from_millis(self.number(key, default, least)?.unsigned_abs().into()))
    }

    pub fn warnings(self) -> impl Iterator<Item = String> {
        self.0
            .into_keys()
            .map(|key| format!("the setting {key} of the schema registry's client has no effect"))
    }
}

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

#[cfg(test)]
mod tests {
    use testkit::manual;

    use super::*;

    /// The table of the manual.
    const SETTINGS: &[manual::Setting] = &[
        [
            "schema.registry.url",
            "",
            "URLs, separated by commas. They are tried in turn, without redirects or proxies.",
        ],
        [
            "basic.auth.credentials.source",
            "",
            "`URL`, `USER_INFO` with `basic.auth.user.info`, or `SASL_INHERIT`.",
        ],
        [
            "bearer.auth.credentials.source",
            "",
            "`STATIC_TOKEN` with `bearer.auth.token`; `OAUTHBEARER` with `bearer.auth.issuer.endpoint.url`, \
             `bearer.auth.client.id`, `bearer.auth.client.secret` and `bearer.auth.scope`; or \
             `SASL_OAUTHBEARER_INHERIT`.",
        ],
        ["bearer.auth.logical.cluster, bearer.auth.identity.pool.id", "", "Sent as headers."],
        ["schema.registry.ssl.*", "", "Kafka's TLS settings."],
        ["http.read.timeout.ms", "30000", "The timeout of a call, including its retries."],
        ["http.connect.timeout.ms", "5000", "The timeout for connecting."],
        ["max.retries", "3", "How often all URLs are tried again."],
        ["retries.wait.ms", "250", "The first backoff, which doubles with each retry."],
        [
            "max.schemas.per.subject",
            "1000",
            "The number of entries in each of the client's two caches, which are also limited to 16 MiB of \
             text.",
        ],
        [
            "latest.cache.ttl.sec",
            "60",
            "How long subjects are cached; -1 is forever. While the registry is down, expired entries stay \
             in use.",
        ],
    ];

    #[test]
    fn the_manual_lists_each_setting() {
        manual::assert_settings("reference/schema-settings.md", "Registry client", SETTINGS);
        let defaults = manual::defaults(SETTINGS);
        assert_eq!(defaults.len(), LIMITS.len());
        // The client does not expose its limits, so look for them in the code that reads them.
        let code = concat!(include_str!("registry.rs"), include_str!("transport.rs")).replace('_', "");
        for key in LIMITS {
            assert!(code.contains(&format!("({key:?}, {},", defaults[key])), "{key} has another default");
        }
    }
}

//! Fetches the key set from `sasl.oauthbearer.jwks.endpoint.url`. The caller decides when, and keeps the result.

use std::fmt;
use std::sync::Arc;

use super::location::Location;
use super::{JWKS_URL, KeySet};
use crate::jaas::Options;
use crate::properties::{number, read_text};
use crate::{Error, Properties};

const RETRY: [&str; 2] = [
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
];
/// A file costs little to read, and Kafka notices its changes at once.
const FILE_REFRESH_MS: i64 = 1000;

#[derive(Clone)]
pub struct KeySource {
    pub url: String,
    /// The time between two fetches.
    pub refresh_ms: i64,
    location: Arc<Location>,
    /// What `location` was made from.
    settings: Arc<(Properties, Options)>,
}

impl PartialEq for KeySource {
    fn eq(&self, other: &KeySource) -> bool {
        self.settings == other.settings
    }
}

impl KeySource {
    pub(super) fn new(url: &str, properties: &Properties, options: &Options) -> Result<KeySource, Error> {
        let location = Location::of(JWKS_URL, RETRY, properties, options)?;
        let refresh_ms =
            number(properties, "sasl.oauthbearer.jwks.endpoint.refresh.ms", 3_600_000, 1..=i64::MAX)?;
        let refresh_ms = match location {
            Location::File(_) => refresh_ms.min(FILE_REFRESH_MS),
            Location::Http(_) => refresh_ms,
        };
        let mut own = properties.clone();
        own.retain(|key, _| key.starts_with("sasl.") || key.starts_with("ssl."));
        let settings = Arc::new((own, options.clone()));
        Ok(KeySource { url: url.to_owned(), refresh_ms, location: Arc::new(location), settings })
    }

    pub fn is_file(&self) -> bool {
        matches!(*self.location, Location::File(_))
    }

    /// Reads the keys. It blocks, and tries again for `sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms`.
    pub fn fetch(&self) -> Result<KeySet, Error> {
        let (place, json) = match &*self.location {
            Location::File(path) => (path.as_str(), read_text(JWKS_URL, path)?.into_bytes()),
            Location::Http(endpoint) => (endpoint.shown(), endpoint.with_retries(|| endpoint.get())?),
        };
        KeySet::parse(&json)
            .map_err(|why| Error::Config(format!("{JWKS_URL}: {place} is not a key set: {why}")))
    }
}

impl fmt::Debug for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeySource").field("refresh_ms", &self.refresh_ms).finish_non_exhaustive()
    }
}

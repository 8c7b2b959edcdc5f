//! The registry that a broker's `confluent.*` settings name.

use barnabas_schema_client::{Error, Properties, Registry};
use metadata::configs::StaticConfig;

pub const URL: &str = "confluent.schema.registry.url";
const OTHER_KEYS: [&str; 12] = [
    "confluent.basic.auth.credentials.source",
    "confluent.basic.auth.user.info",
    "confluent.bearer.auth.credentials.source",
    "confluent.bearer.auth.token",
    "confluent.ssl.endpoint.identification.algorithm",
    "confluent.ssl.key.password",
    "confluent.ssl.keystore.location",
    "confluent.ssl.keystore.password",
    "confluent.ssl.keystore.type",
    "confluent.ssl.truststore.location",
    "confluent.ssl.truststore.password",
    "confluent.ssl.truststore.type",
];

/// The properties of a client of that registry, if the node has its URL.
pub fn properties(config: &StaticConfig) -> Option<Properties> {
    let url = config.str(URL).filter(|url| !url.is_empty())?;
    let others = OTHER_KEYS.into_iter().filter_map(|key| {
        Some((key.replacen("confluent.", "schema.registry.", 1), config.str(key)?.to_owned()))
    });
    Some(others.chain([(barnabas_schema_client::URL_KEY.to_owned(), url.to_owned())]).collect())
}

/// The client for validation. A producer repeats its batch after a failure, so this client hardly does.
pub fn client(mut properties: Properties) -> Result<Registry, String> {
    let limits = [("http.read.timeout.ms", "10000"), ("max.retries", "1"), ("retries.wait.ms", "0")];
    properties.extend(limits.map(|(key, value)| (key.to_owned(), value.to_owned())));
    Registry::from_properties(&properties).map_err(|error: Error| format!("{URL} cannot be used: {error}"))
}

/// Warnings about the settings that need the URL.
pub fn unused(config: &StaticConfig) -> Vec<String> {
    let given = OTHER_KEYS.into_iter().filter(|key| config.is_given(key));
    given.map(|key| format!("{key} has no effect without {URL}")).collect()
}

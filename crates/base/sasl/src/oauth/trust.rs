//! The TLS settings for requests to an identity provider.

use std::sync::Arc;

use rustls::ClientConfig;

use crate::jaas::Options;
use crate::{Error, Properties};

/// Java's default trust store, from `KAFKA_OPTS`, and the settings that it stands for.
const OF_JAVA: [(&str, &str); 3] = [
    ("javax.net.ssl.trustStore", "ssl.truststore.location"),
    ("javax.net.ssl.trustStorePassword", "ssl.truststore.password"),
    ("javax.net.ssl.trustStoreType", "ssl.truststore.type"),
];

/// As in Kafka, the `ssl.*` options of the JAAS line apply to an identity provider, and those of the listener do not.
pub(super) fn trust(
    key: &str,
    properties: &Properties,
    options: &Options,
) -> Result<Arc<ClientConfig>, Error> {
    let mut settings = options.clone();
    settings.retain(|name, _| name.starts_with("ssl."));
    if !settings.keys().any(|name| name.starts_with("ssl.truststore.")) {
        let given = OF_JAVA
            .iter()
            .filter_map(|(java, own)| Some(((*own).to_owned(), properties.get(*java)?.clone())));
        settings.extend(given);
    }
    let loaded = tls::ClientTls::load(&settings);
    loaded
        .map(|tls| tls.config)
        .map_err(|error| Error::Config(format!("TLS for {key} (options in sasl.jaas.config): {error}")))
}

//! Lets the converters of a node's worker use the node's schema registry without further keys.
//!
//! A converter gets the login of its connector's own Kafka client, and so no further rights. It gets that login only
//! together with the node's URL and the node's trust store, so no config can send it elsewhere.

use client::{ClientKind, Properties};
use serde::{Deserialize, Serialize};

use crate::{WorkerSettings, clients};

const URL: &str = "schema.registry.url";

/// The schema registry of the node in which a worker runs.
#[derive(Clone, Serialize, Deserialize)]
pub struct NodeRegistry {
    /// Without a slash at its end.
    pub url: String,
    /// Other URLs of this registry and of those of the other nodes, which all serve the same schemas.
    pub aliases: Vec<String>,
    /// The `schema.registry.ssl.*` keys that verify its certificate.
    pub trust: Properties,
    /// Whether it checks the cluster's passwords.
    pub needs_login: bool,
}

impl NodeRegistry {
    /// Adds what the settings of a connector's converter lack. `kind` is the client that carries its records.
    pub(crate) fn complete(
        &self,
        converter: &mut Properties,
        settings: &WorkerSettings,
        connector: &Properties,
        kind: ClientKind,
    ) {
        let urls = converter.entry(URL.to_owned()).or_insert_with(|| self.url.clone());
        let Some(own_url) = self.own_url(urls) else { return };
        let has = |part: &str| converter.keys().any(|name| name.contains(part));
        if has("schema.registry.ssl.") || !self.needs_login && self.trust.is_empty() {
            return;
        }
        let has_login = has("basic.auth.") || has("bearer.auth.") || has("sasl.");
        converter.insert(URL.to_owned(), own_url);
        converter.extend(self.trust.clone());
        if self.needs_login
            && !has_login
            && let Some(login) = password_login(settings, connector, kind)
        {
            converter.insert("basic.auth.credentials.source".to_owned(), "SASL_INHERIT".to_owned());
            converter.insert("sasl.jaas.config".to_owned(), login);
        }
    }

    /// This node's URL with the path of the given ones, if all of them name the cluster's registry.
    fn own_url(&self, urls: &str) -> Option<String> {
        let path_of = |url: &'_ str| {
            let mut paths = self
                .aliases
                .iter()
                .chain([&self.url])
                .filter_map(|known| url.trim().strip_prefix(known.as_str()));
            paths.find(|path| path.is_empty() || path.starts_with('/')).map(str::to_owned)
        };
        let paths: Vec<String> = urls.split(',').map(path_of).collect::<Option<_>>()?;
        Some(format!("{}{}", self.url, paths.first()?))
    }
}

/// The `sasl.jaas.config` of the connector's client, if that is a password of the worker's cluster.
fn password_login(settings: &WorkerSettings, connector: &Properties, kind: ClientKind) -> Option<String> {
    let mut client = clients::of_connector(settings, connector, kind, "").ok()?;
    let mechanism = client.get("sasl.mechanism")?.trim();
    let is_password = mechanism == "PLAIN" || mechanism.starts_with("SCRAM-");
    if !is_password || client.get("bootstrap.servers") != settings.properties.get("bootstrap.servers") {
        return None;
    }
    client.remove("sasl.jaas.config")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Mode;
    use crate::testing::properties;

    #[test]
    fn the_connectors_own_login_goes_only_to_the_nodes_registry() {
        let worker = properties(
            "bootstrap.servers=ours:1\nkey.converter=K\nvalue.converter=V\noffset.storage.file.filename=o
             producer.security.protocol=SASL_PLAINTEXT\nproducer.sasl.mechanism=PLAIN\nproducer.sasl.jaas.config=node",
        );
        let settings = WorkerSettings::read(&worker, Mode::Standalone, &|_| false).unwrap();
        let registry = NodeRegistry {
            url: "https://a:8081".to_owned(),
            aliases: vec!["https://b:8081".to_owned()],
            trust: properties("schema.registry.ssl.truststore.location=ca.pem"),
            needs_login: true,
        };
        for (converter, connector, url, login) in [
            ("", "", "https://a:8081", Some("node")),
            ("", "producer.override.sasl.jaas.config=ann", "https://a:8081", Some("ann")),
            ("", "producer.override.bootstrap.servers=other:1", "https://a:8081", None),
            ("basic.auth.user.info=bob:x", "", "https://a:8081", None),
            ("schema.registry.ssl.truststore.location=own.pem", "", "https://a:8081", None),
            (
                "schema.registry.url=https://b:8081/contexts/.c",
                "",
                "https://a:8081/contexts/.c",
                Some("node"),
            ),
            ("schema.registry.url=http://a:8081", "", "http://a:8081", None),
            ("schema.registry.url=https://a:80812", "", "https://a:80812", None),
            ("schema.registry.url=https://a:8081@other", "", "https://a:8081@other", None),
            ("schema.registry.url=https://a:8081/,https://other", "", "https://a:8081/,https://other", None),
        ] {
            let mut found = properties(converter);
            registry.complete(&mut found, &settings, &properties(connector), ClientKind::Producer);
            assert_eq!(
                (found[URL].as_str(), found.get("sasl.jaas.config").map(String::as_str)),
                (url, login),
                "{converter}"
            );
        }
    }
}

//! Sorts the properties of an application into those of its clients. As in Kafka, a key with a prefix such as
//! `producer.` overrides the same key without one, and `main.consumer.` overrides `consumer.`.

use client::{ClientConfig, ClientKind, Properties, check_properties, property_names};

use super::tables::FIXED;
use crate::RunError;

/// The prefixes of one client, the weakest first, and the defaults in which Streams differs from the client.
pub struct Client {
    kind: ClientKind,
    prefixes: &'static [&'static str],
    defaults: &'static [(&'static str, &'static str)],
}

const CONSUMER_DEFAULTS: &[(&str, &str)] = &[("auto.offset.reset", "earliest"), ("max.poll.records", "1000")];

pub const MAIN: Client = consumer(&["consumer.", "main.consumer."]);
pub const RESTORE: Client = consumer(&["consumer.", "restore.consumer."]);
pub const GLOBAL: Client = consumer(&["consumer.", "global.consumer."]);
pub const ADMIN: Client = Client { kind: ClientKind::Admin, prefixes: &["admin."], defaults: &[] };
pub const PRODUCER: Client = Client {
    kind: ClientKind::Producer,
    prefixes: &["producer."],
    defaults: &[("linger.ms", "100"), ("batch.size", "65536")],
};

const ALL: [Client; 5] = [MAIN, RESTORE, GLOBAL, ADMIN, PRODUCER];

const fn consumer(prefixes: &'static [&'static str]) -> Client {
    Client { kind: ClientKind::Consumer, prefixes, defaults: CONSUMER_DEFAULTS }
}

/// The names of the settings of all clients.
pub fn names() -> impl Iterator<Item = &'static str> {
    ALL.into_iter().flat_map(|client| client.names())
}

/// The key without its prefix, if it has the prefix of a client.
pub fn unprefixed(key: &str) -> Option<&str> {
    ALL.iter().flat_map(|client| client.prefixes).find_map(|prefix| key.strip_prefix(prefix))
}

impl Client {
    /// A service can give its clients and its Streams application the same login, also under librdkafka's names.
    fn names(&self) -> impl Iterator<Item = &'static str> + use<> {
        property_names(self.kind).chain(client::librdkafka_security_names())
    }

    /// The properties of this client, without prefixes.
    pub fn properties(&self, all: &Properties) -> Properties {
        let mut own: Properties =
            self.defaults.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
        let is_own = |key: &str| key.starts_with("config.providers.") || self.names().any(|name| name == key);
        own.extend(
            all.iter().filter(|(key, _)| is_own(key)).map(|(key, value)| (key.clone(), value.clone())),
        );
        for prefix in self.prefixes {
            own.extend(
                all.iter()
                    .filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone()))),
            );
        }
        // Without a prefix, the rack takes effect in the consumers, so the producer must not warn about it.
        if self.kind == ClientKind::Producer
            && !own.contains_key("partitioner.rack.aware")
            && !all.contains_key("producer.client.rack")
        {
            own.remove("client.rack");
        }
        own.retain(|key, _| !FIXED.contains(&key.as_str()));
        own
    }

    /// Checks the client's properties, and returns them with the settings of its connections.
    pub fn read(
        &self,
        all: &Properties,
        warnings: &mut Vec<String>,
    ) -> Result<(Properties, ClientConfig), RunError> {
        let own = self.properties(all);
        warnings.extend(check_properties(&[self.kind], &own).map_err(refused)?);
        let mut cluster = ClientConfig::from_properties(&own).map_err(refused)?;
        cluster.warn = crate::warnings::warn;
        Ok((own, cluster))
    }
}

pub fn refused(error: client::Error) -> RunError {
    RunError::Config(error.to_string())
}

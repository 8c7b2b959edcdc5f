//! The connectors' own clients. A later source of settings overrides an earlier one: `source.cluster.*`, then
//! `consumer.*`, then `source.consumer.*`, and likewise for the target and the other kinds of client.

use client::{
    Admin, ClientKind, Cluster, ConsumerConfig, NodeId, Producer, ProducerConfig, check_properties,
};
use connect_api::{Config, ConfigError, Error, Health, Properties, Result};
use futures_util::future::try_join_all;
use settings::did_you_mean;
use tracing::warn;

const PROTOCOL: &str = "security.protocol";
/// The connectors' keys `admin.timeout.ms` and `consumer.poll.timeout.ms` look like settings of clients.
const OF_CONNECTOR: [&str; 2] = ["timeout.ms", "poll.timeout.ms"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Source,
    Target,
}

/// Whether the key says how to reach a cluster, so that all kinds of client get it.
pub fn is_connection_key(key: &str) -> bool {
    ["bootstrap.servers", PROTOCOL].contains(&key) || key.starts_with("ssl.") || key.starts_with("sasl.")
}

/// Connects to each broker of the clusters. Returns the sentence for a connection test.
pub async fn test(config: &Config, sides: &[Side]) -> Result<String> {
    let mut sentences = Vec::new();
    for side in sides {
        let name = side.name();
        let failed = |error| Error::failed(format_args!("The {name} cluster: {error}"));
        let cluster = side.admin(config, "connection-test")?.cluster;
        let brokers = cluster.refresh(Some(&[])).await.map_err(failed)?.brokers;
        // The bootstrap address can work although the worker cannot reach the advertised ones.
        try_join_all(brokers.iter().map(|broker| cluster.node(NodeId(broker.node_id))))
            .await
            .map_err(failed)?;
        sentences.push(format!("All brokers of the {name} cluster accept the connection."));
    }
    Ok(sentences.join(" "))
}

impl Side {
    fn name(self) -> &'static str {
        if self == Side::Source { "source" } else { "target" }
    }

    /// The settings of a client. `check` warns of the removed ones.
    pub fn settings(self, config: &Config, kind: ClientKind) -> Properties {
        let mut settings = self.given(config, kind);
        client::remove_librdkafka_names(&mut settings);
        settings
    }

    fn given(self, config: &Config, kind: ClientKind) -> Properties {
        let (side, client) = (self.name(), format!("{kind:?}").to_lowercase());
        let mut settings = config.with_prefix(&format!("{side}.cluster."));
        // The client refuses a misspelled protocol, where dropping it would leave the connection unprotected.
        settings.retain(|key, _| is_connection_key(key) || did_you_mean(key, [PROTOCOL]).is_some());
        settings.extend(config.with_prefix(&format!("{client}.")));
        settings.extend(config.with_prefix(&format!("{side}.{client}.")));
        // The worker applies `producer.override.*` to the producer of the copied records.
        settings.retain(|key, _| !OF_CONNECTOR.contains(&key.as_str()) && !key.starts_with("override."));
        if kind == ClientKind::Consumer {
            settings.insert("enable.auto.commit".into(), "false".into());
            settings.entry("auto.offset.reset".into()).or_insert_with(|| "earliest".into());
        }
        settings
    }

    /// The errors in the settings of these clients.
    pub fn validate(self, config: &Config, kinds: &[ClientKind]) -> Option<ConfigError> {
        kinds.iter().find_map(|kind| self.check(config, *kind, &self.settings(config, *kind)).err())
    }

    /// Returns the warnings.
    fn check(
        self,
        config: &Config,
        kind: ClientKind,
        settings: &Properties,
    ) -> Result<Vec<String>, ConfigError> {
        let side = self.name();
        let servers = format!("{side}.cluster.bootstrap.servers");
        let refuse = |message: String| ConfigError::about(&format!("{side}.cluster.alias"), message);
        if settings.get("bootstrap.servers").is_none_or(|servers| servers.trim().is_empty()) {
            return Err(refuse(format!("The {side} cluster has no address. Set {servers}.")));
        }
        let is_protected = config
            .originals()
            .get(PROTOCOL)
            .is_some_and(|name| !name.trim().eq_ignore_ascii_case("PLAINTEXT"));
        if is_protected && !settings.contains_key(PROTOCOL) {
            return Err(refuse(format!(
                "{PROTOCOL} does not apply to the {side} cluster. Set {side}.cluster.{PROTOCOL}."
            )));
        }
        // A client's own providers would read files that the worker's providers do not allow.
        if settings.contains_key("config.providers") {
            return Err(refuse(format!(
                "A client of the {side} cluster has config.providers. Set them in the worker."
            )));
        }
        let parsed = match kind {
            ClientKind::Consumer => ConsumerConfig::from_properties(settings).map(drop),
            ClientKind::Producer => ProducerConfig::from_properties(settings).map(drop),
            ClientKind::Admin => Ok(()),
        };
        let warnings = parsed.and_then(|()| check_properties(&[kind], settings));
        let mut warnings =
            warnings.map_err(|error| refuse(format!("A client of the {side} cluster: {error}")))?;
        warnings.extend(client::remove_librdkafka_names(&mut self.given(config, kind)));
        Ok(warnings)
    }

    fn cluster(
        self,
        config: &Config,
        kind: ClientKind,
        settings: &Properties,
        role: &str,
    ) -> Result<Cluster> {
        for warning in self.check(config, kind, settings)? {
            warn!("The {role} of the {} cluster: {warning}", self.name());
        }
        let name = config.originals().get("name").map_or("", String::as_str);
        let flow =
            format!("{}->{}", config.string("source.cluster.alias"), config.string("target.cluster.alias"));
        let own = settings.get("client.id").map(|id| format!("{id}|")).unwrap_or_default();
        let mut settings = settings.clone();
        settings.insert("client.id".into(), format!("{own}{flow}|{name}|{role}"));
        Cluster::from_properties(&settings).map_err(Error::config)
    }

    /// Warns of the settings of clients that stand where they have no effect.
    pub fn note_misplaced(self, config: &Config, health: &Health) {
        let (side, effective) = (self.name(), self.given(config, ClientKind::Admin));
        for key in
            config.originals().keys().filter(|key| is_connection_key(key) && !effective.contains_key(*key))
        {
            let text = format!(
                "'{key}' does not apply to the {side} cluster. For that, write {side}.cluster.{key}."
            );
            health.note(text);
        }
        for key in
            config.with_prefix(&format!("{side}.cluster.")).keys().filter(|key| !is_connection_key(key))
        {
            let mut known = client::property_names(ClientKind::Consumer)
                .chain(client::property_names(ClientKind::Producer));
            if known.any(|name| name == key) {
                let text = format!(
                    "'{side}.cluster.{key}' does not reach the connector's own clients. For them, write {side}.consumer., \
                     {side}.producer. or {side}.admin. before the setting."
                );
                health.note(text);
            }
        }
    }

    pub fn admin(self, config: &Config, role: &str) -> Result<Admin> {
        Ok(Admin::new(self.cluster(
            config,
            ClientKind::Admin,
            &self.settings(config, ClientKind::Admin),
            role,
        )?))
    }

    pub fn producer(self, config: &Config, role: &str) -> Result<Producer> {
        let settings = self.settings(config, ClientKind::Producer);
        let cluster = self.cluster(config, ClientKind::Producer, &settings, role)?;
        Ok(Producer::new(cluster, ProducerConfig::from_properties(&settings)?))
    }

    /// The cluster and the options for a consumer. It belongs to no group, and it creates no topic.
    pub fn consumer_parts(self, config: &Config, role: &str) -> Result<(Cluster, ConsumerConfig)> {
        let settings = self.settings(config, ClientKind::Consumer);
        let cluster = self.cluster(config, ClientKind::Consumer, &settings, role)?;
        let mut options = ConsumerConfig::from_properties(&settings)?;
        (options.group_id, options.allow_auto_create_topics) = (None, false);
        Ok((cluster, options))
    }
}

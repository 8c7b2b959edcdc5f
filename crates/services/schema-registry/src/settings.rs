//! The properties of Confluent's `schema-registry.properties`.

use std::time::Duration;

use axum::http::Uri;
use client::protocol::extensions::client_ids;
use client::{ClientConfig, ClientKind, Properties};
use schemas::Level;

const DEFAULT_LISTENER: &str = "http://127.0.0.1:8081";
const STORE: &str = "kafkastore.";
const CLIENT_PREFIXES: [&str; 5] = ["bootstrap.servers", "security.protocol", "ssl.", "sasl.", "client.id"];

#[derive(Clone, Debug)]
pub(crate) struct Listener {
    pub has_tls: bool,
    pub host: String,
    pub port: u16,
}

/// The settings of a registry.
#[derive(Clone)]
#[cfg_attr(test, derive(Debug))]
pub struct Settings {
    /// One text for each property that has no effect, or whose effect may surprise.
    pub warnings: Vec<String>,
    pub(crate) listeners: Vec<Listener>,
    pub(crate) host_name: Option<String>,
    /// Whether other nodes reach this one with TLS. `None` means: as the first listener says.
    pub(crate) forwards_with_tls: Option<bool>,
    /// The `ssl.*` properties of the listeners, and for requests to the leader.
    pub(crate) ssl: Properties,
    /// The registry's own login at the cluster.
    pub(crate) client: Properties,
    /// Set inside a node: the properties with which callers log in at the cluster.
    pub(crate) callers: Option<Properties>,
    pub(crate) needs_login: bool,
    pub(crate) topic: String,
    pub(crate) replication_factor: i16,
    pub(crate) checks_topic: bool,
    pub(crate) write_time: Duration,
    pub(crate) start_time: Duration,
    pub(crate) group: String,
    pub(crate) may_lead: bool,
    pub(crate) session_time: Duration,
    pub(crate) heartbeat_time: Duration,
    pub(crate) level: Level,
    pub(crate) modes_may_change: bool,
}

/// The properties that are not read yet.
struct Unread(Properties);

impl Unread {
    /// Reads the first of the names that is given. The others are older names of the setting.
    fn parse<T>(
        &mut self,
        names: &[&str],
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let found =
            names.iter().find_map(|name| self.0.remove_entry(*name)).filter(|(_, value)| !value.is_empty());
        found
            .map(|(name, value)| {
                parse(&value).ok_or_else(|| format!("{name} must be {expected}, not '{value}'"))
            })
            .transpose()
    }

    fn text(&mut self, names: &[&str]) -> Option<String> {
        self.parse(names, "", |text| Some(text.to_owned())).unwrap_or_default()
    }

    fn flag(&mut self, names: &[&str]) -> Result<Option<bool>, String> {
        self.parse(names, "true or false", |text| text.to_ascii_lowercase().parse().ok())
    }

    /// Reads which of two words a setting has.
    fn is_second(&mut self, names: &[&str], words: [&str; 2]) -> Result<Option<bool>, String> {
        self.parse(names, &words.join(" or "), |text| {
            Some(words.iter().position(|word| word.eq_ignore_ascii_case(text))? == 1)
        })
    }

    fn time(&mut self, name: &str, default_ms: i32) -> Result<Duration, String> {
        let given = self.parse(&[name], "a positive number of milliseconds", |text| {
            text.parse().ok().filter(|ms: &i32| *ms > 0)
        })?;
        Ok(Duration::from_millis(given.unwrap_or(default_ms) as u64))
    }

    fn listeners(&mut self) -> Result<Vec<Listener>, String> {
        let port: Option<u16> = if self.0.contains_key("listeners") {
            None
        } else {
            self.parse(&["port"], "a port", |text| text.parse().ok())?
        };
        let default = port.map_or(DEFAULT_LISTENER.to_owned(), |port| format!("http://0.0.0.0:{port}"));
        let text = self.text(&["listeners"]).unwrap_or(default);
        let invalid =
            |url: &str| format!("listeners must have URLs such as http://0.0.0.0:8081, not '{url}'");
        text.trim_end_matches(',')
            .split(',')
            .map(str::trim)
            .map(|url| listener(url).ok_or_else(|| invalid(url)))
            .collect()
    }

    /// The `kafkastore.*` properties of the client. A server may be written as `PLAINTEXT://host:port`.
    fn client(&mut self, is_in_node: bool) -> Properties {
        let is_clients = |name: &str| CLIENT_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        let own = self.0.extract_if(.., |name, _| name.strip_prefix(STORE).is_some_and(is_clients));
        let mut client: Properties =
            own.map(|(name, value)| (name[STORE.len()..].to_owned(), value)).collect();
        let servers = client.remove("bootstrap.servers").unwrap_or_else(|| "localhost:9092".to_owned());
        // Inside a node, a missing protocol selects the node's own login.
        if !is_in_node && servers.split(',').all(|server| server.trim().starts_with("PLAINTEXT://")) {
            client.entry("security.protocol".to_owned()).or_insert_with(|| "PLAINTEXT".to_owned());
        }
        let bare: Vec<&str> =
            servers.split(',').map(|server| server.rsplit("://").next().unwrap_or(server).trim()).collect();
        client.insert("bootstrap.servers".to_owned(), bare.join(","));
        client.entry("client.id".to_owned()).or_insert_with(|| client_ids::SCHEMA_REGISTRY.to_owned());
        client
    }
}

fn listener(url: &str) -> Option<Listener> {
    let url: Uri = url.replace("://:", "://0.0.0.0:").parse().ok()?;
    let has_tls = ["http", "https"].iter().position(|scheme| Some(*scheme) == url.scheme_str())? == 1;
    Some(Listener { has_tls, host: url.host()?.trim_matches(['[', ']']).to_owned(), port: url.port_u16()? })
}

impl Settings {
    /// Reads Confluent's properties. The error names the property that is wrong.
    pub fn from_properties(properties: &Properties) -> Result<Settings, String> {
        Settings::read(properties, None)
    }

    /// The settings of a registry in a node's process. It logs in with `own_login`, unless the properties have
    /// `kafkastore.security.protocol`. Its callers log in with the properties `callers`. It creates its topic only when
    /// there are enough brokers, because the first node of a cluster may be alone for a while.
    pub fn inside_node(
        properties: &Properties,
        own_login: Properties,
        callers: Properties,
    ) -> Result<Settings, String> {
        let mut settings = Settings::read(properties, Some(callers))?;
        if !settings.client.contains_key("security.protocol") {
            settings.client = own_login.into_iter().chain(settings.client).collect();
        }
        ClientConfig::from_properties(&settings.client).map_err(|error| error.to_string())?;
        Ok(settings)
    }

    fn read(properties: &Properties, callers: Option<Properties>) -> Result<Settings, String> {
        let mut unread =
            Unread(properties.iter().map(|(name, value)| (name.clone(), value.trim().to_owned())).collect());
        let levels = format!("one of {}", Level::ALL.map(Level::name).join(", "));
        let factor = |text: &str| text.parse().ok().filter(|factor| *factor > 0 || *factor == -1);
        let mut settings = Settings {
            warnings: Vec::new(),
            listeners: unread.listeners()?,
            host_name: unread.text(&["host.name"]),
            forwards_with_tls: unread.is_second(
                &["inter.instance.protocol", "schema.registry.inter.instance.protocol"],
                ["http", "https"],
            )?,
            ssl: unread.0.extract_if(.., |name, _| name.starts_with("ssl.")).collect(),
            client: unread.client(callers.is_some()),
            callers,
            needs_login: unread.is_second(&["authentication.method"], ["NONE", "BASIC"])?.unwrap_or(false),
            topic: unread.text(&["kafkastore.topic"]).unwrap_or_else(|| "_schemas".to_owned()),
            replication_factor: unread
                .parse(&["kafkastore.topic.replication.factor"], "a positive number, or -1", factor)?
                .unwrap_or(3),
            checks_topic: !unread.flag(&["kafkastore.topic.skip.validation"])?.unwrap_or(false),
            write_time: unread.time("kafkastore.timeout.ms", 30_000)?,
            start_time: unread.time("kafkastore.init.timeout.ms", 60_000)?,
            group: unread.text(&["schema.registry.group.id"]).unwrap_or_else(|| "schema-registry".to_owned()),
            may_lead: unread.flag(&["leader.eligibility", "master.eligibility"])?.unwrap_or(true),
            session_time: unread.time("kafkagroup.session.timeout.ms", 10_000)?,
            heartbeat_time: unread.time("kafkagroup.heartbeat.interval.ms", 3_000)?,
            level: unread
                .parse(&["schema.compatibility.level", "avro.compatibility.level"], &levels, Level::named)?
                .unwrap_or_default(),
            modes_may_change: unread.flag(&["mode.mutability"])?.unwrap_or(true),
        };
        unread.0.retain(|name, value| name != "debug" || value != "false");
        settings.warnings =
            unread.0.keys().map(|name| format!("{name} has no effect in this registry")).collect();
        settings.check_security()?;
        Ok(settings)
    }

    fn check_security(&mut self) -> Result<(), String> {
        let in_store = |text: String| format!("{STORE}*: {text}");
        let removed = client::remove_librdkafka_names(&mut self.client);
        let warnings = client::check_properties(&[ClientKind::Admin], &self.client)
            .map_err(|error| in_store(error.to_string()))?;
        self.warnings.extend(removed.into_iter().chain(warnings).map(in_store));
        ClientConfig::from_properties(&self.client).map_err(|error| in_store(error.to_string()))?;
        barnabas_http::translate_client_auth(&mut self.ssl);
        let has_tls = self.listeners.iter().any(|listener| listener.has_tls);
        if !has_tls && !self.ssl.is_empty() {
            self.warnings.push("ssl.* has no effect on clients without an https listener".to_owned());
        }
        let has_sasl = self
            .callers
            .as_ref()
            .unwrap_or(&self.client)
            .get("security.protocol")
            .is_some_and(|name| name.to_ascii_uppercase().starts_with("SASL_"));
        match (self.needs_login, has_sasl) {
            (true, false) => {
                return Err(format!(
                    "authentication.method=BASIC needs SASL in {STORE}security.protocol: the cluster checks the passwords"
                ));
            }
            (false, true) => self.warnings.push(
                "every caller may change schemas: authentication.method=BASIC enables authentication"
                    .to_owned(),
            ),
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use testkit::manual;

    use super::*;

    /// The table of the manual.
    const SETTINGS: &[manual::Setting] = &[
        [
            "listeners",
            "http://127.0.0.1:8081",
            "HTTP or HTTPS URLs. Confluent's default is `http://0.0.0.0:8081`.",
        ],
        [
            "ssl.*",
            "",
            "TLS for the listeners, and for requests to the leader. `ssl.client.authentication=REQUIRED` \
             enables mutual TLS (mTLS).",
        ],
        ["authentication.method", "NONE", "With BASIC, the cluster checks the passwords of callers."],
        ["kafkastore.bootstrap.servers", "localhost:9092", "The cluster."],
        [
            "kafkastore.security.protocol, kafkastore.ssl.*, kafkastore.sasl.*, kafkastore.client.id",
            "",
            "The registry's own client properties.",
        ],
        ["kafkastore.topic", "_schemas", "The topic of the schemas. It is created if it is missing."],
        [
            "kafkastore.topic.skip.validation",
            "false",
            "Skips the check that the topic has one partition and `cleanup.policy=compact`.",
        ],
        [
            "kafkastore.topic.replication.factor",
            "3",
            "It is capped at the number of brokers, after up to 30 s for those that are still starting.",
        ],
        ["kafkastore.timeout.ms", "30000", "The timeout of a change, including the wait for a leader."],
        ["kafkastore.init.timeout.ms", "60000", "The timeout for connecting and reading the topic."],
        [
            "schema.compatibility.level, avro.compatibility.level",
            "BACKWARD",
            "The level that applies where none is set.",
        ],
        ["mode.mutability", "true", "Whether modes can change."],
        ["schema.registry.group.id", "schema-registry", "The group in which the leader is elected."],
        ["leader.eligibility, master.eligibility", "true", "Whether this node may lead."],
        [
            "host.name",
            "",
            "The host at which other nodes reach this one. By default the first listener's, or the \
             machine's name.",
        ],
        [
            "inter.instance.protocol, schema.registry.inter.instance.protocol",
            "",
            "Whether other nodes use http or https. By default the first listener's.",
        ],
        ["kafkagroup.session.timeout.ms", "10000", "The time after which a silent node counts as failed."],
        ["kafkagroup.heartbeat.interval.ms", "3000", "The time between heartbeats."],
    ];

    #[test]
    fn the_manual_lists_each_setting() {
        manual::assert_settings("reference/schema-settings.md", "Registry", SETTINGS);
        manual::assert_mentions_keys(SETTINGS, include_str!("settings.rs"));
        let mut defaults = manual::defaults(SETTINGS);
        // An older name has no effect beside the newer one.
        defaults.remove("avro.compatibility.level");
        defaults.remove("master.eligibility");
        let read = |properties| format!("{:?}", Settings::from_properties(&properties).unwrap());
        assert_eq!(read(defaults), read(Properties::new()));
    }
}

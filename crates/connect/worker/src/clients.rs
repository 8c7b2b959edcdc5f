//! The properties of the clients of connectors. Later layers win: the worker's defaults, the worker's connection
//! settings, `producer.*` and its like, and the connector's `producer.override.*` as far as the policy allows them.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use client::{ClientConfig, ClientKind, Cluster, Producer, ProducerConfig, Properties};

use crate::secrets::Secrets;
use crate::{Error, WorkerSettings, lock};

/// The longest time that Kafka's settings can hold. A task waits for brokers instead of failing.
const FOR_EVER_MS: &str = "2147483647";
const RECENT_WARNINGS_MAX: usize = 100;

/// `connector.client.config.override.policy`.
#[derive(Clone, Debug)]
pub struct OverridePolicy {
    name: &'static str,
    /// None allows every setting.
    allowed: Option<Vec<String>>,
}

impl OverridePolicy {
    /// `class` is Kafka's class name or its alias.
    pub fn new(class: &str, allowlist: &[String]) -> Result<OverridePolicy, Error> {
        let name = class.strip_prefix("org.apache.kafka.connect.connector.policy.").unwrap_or(class);
        let of_login = ["sasl.jaas.config", "sasl.mechanism", "security.protocol"].map(String::from);
        let (name, allowed) = match name.strip_suffix("ConnectorClientConfigOverridePolicy").unwrap_or(name) {
            "Allowlist" => ("Allowlist", Some(allowlist.to_vec())),
            _ if !allowlist.is_empty() => {
                let text = "connector.client.config.override.allowlist needs connector.client.config.override.policy=Allowlist.";
                return Err(Error::Invalid(text.to_owned()));
            }
            "All" => ("All", None),
            "None" => ("None", Some(Vec::new())),
            "Principal" => ("Principal", Some(of_login.to_vec())),
            _ => {
                return Err(Error::Invalid(format!(
                    "Invalid value {class} for configuration connector.client.config.override.policy: String must be one of: All, Allowlist, None, Principal"
                )));
            }
        };
        Ok(OverridePolicy { name, allowed })
    }

    /// Why a connector may not override this client setting.
    pub fn refusal(&self, name: &str) -> Option<String> {
        let is_allowed = self.allowed.as_ref().is_none_or(|allowed| allowed.iter().any(|one| one == name));
        (!is_allowed).then(|| {
            format!(
                "The '{}' policy does not allow '{name}' to be overridden in the connector configuration.",
                self.name
            )
        })
    }
}

/// The prefix of a client's settings in the worker's properties. A connector adds `override.` to it.
pub fn prefix(kind: ClientKind) -> &'static str {
    match kind {
        ClientKind::Producer => "producer.",
        ClientKind::Consumer => "consumer.",
        _ => "admin.",
    }
}

/// The properties that start with the prefix, without it.
pub fn with_prefix(properties: &Properties, prefix: &str) -> Properties {
    let found = properties.iter().filter_map(|(name, value)| Some((name.strip_prefix(prefix)?, value)));
    found.map(|(name, value)| (name.to_owned(), value.clone())).collect()
}

/// The overrides of a connector for one kind of client. With `config.providers`, the client would read files itself.
pub fn overrides(connector: &Properties, kind: ClientKind) -> Properties {
    let mut overrides = with_prefix(connector, &format!("{}override.", prefix(kind)));
    overrides.retain(|name, _| !name.starts_with("config.providers"));
    overrides
}

/// Whether a setting says where a client connects to, and so where its login goes.
pub fn is_address(name: &str) -> bool {
    let last = name.rsplit('.').next().unwrap_or(name);
    ["servers", "controllers", "url", "urls", "uri", "host", "hosts", "hostname", "endpoint"].contains(&last)
}

/// The properties of one client of a connector.
pub fn of_connector(
    settings: &WorkerSettings,
    connector: &Properties,
    kind: ClientKind,
    client_id: &str,
) -> Result<Properties, Error> {
    let overrides = overrides(connector, kind);
    if let Some(refusal) = overrides.keys().find_map(|name| settings.override_policy.refusal(name)) {
        return Err(Error::Invalid(refusal));
    }
    // Only admin clients inherit the worker's login, as in Kafka. Producers and consumers would get its rights.
    let mut properties = settings.client_properties(ClientKind::Admin, "");
    properties.retain(|name, _| kind == ClientKind::Admin || name == "bootstrap.servers");
    properties.insert("client.id".to_owned(), client_id.to_owned());
    properties.extend(with_prefix(&settings.properties, prefix(kind)));
    // The worker's logins never go to an address that a connector has chosen.
    if overrides.iter().any(|(name, value)| is_address(name) && properties.get(name) != Some(value)) {
        let is_login = |name: &str| {
            name.starts_with("ssl.key") || (name.starts_with("sasl.") && name != "sasl.mechanism")
        };
        properties.retain(|name, _| !is_login(name));
    }
    properties.extend(overrides);
    properties.retain(|name, _| !name.starts_with("config.providers") && name != "listeners");
    // The checks of the worker and of the connector have warned of these names.
    client::remove_librdkafka_names(&mut properties);
    Ok(properties)
}

/// Checks the properties of one client, and returns its warnings. Connect takes only Java's names.
pub fn check(kind: ClientKind, mut properties: Properties) -> Result<Vec<String>, client::Error> {
    let mut warnings = client::remove_librdkafka_names(&mut properties);
    warnings.extend(client::check_properties(&[kind], &properties)?);
    Ok(warnings)
}

/// Adds the worker's defaults to the properties of a producer. It retries for ever and keeps the order of records.
pub fn with_producer_defaults(mut properties: Properties) -> Properties {
    properties.remove("transactional.id");
    let request_bytes = properties.get("max.request.size").and_then(|size| size.trim().parse::<u32>().ok());
    let buffer_bytes = (2 * u64::from(request_bytes.unwrap_or(0))).max(4 << 20).to_string();
    let defaults = [
        ("max.block.ms", FOR_EVER_MS),
        ("delivery.timeout.ms", FOR_EVER_MS),
        ("batch.size", "131072"),
        ("buffer.memory", &buffer_bytes),
    ];
    for (name, value) in defaults {
        properties.entry(name.to_owned()).or_insert_with(|| value.to_owned());
    }
    if ProducerConfig::from_properties(&properties).is_ok_and(|config| !config.idempotence) {
        properties
            .entry("max.in.flight.requests.per.connection".to_owned())
            .or_insert_with(|| "1".to_owned());
    }
    properties
}

/// A producer that sends nothing after its runtime has ended.
pub fn producer(properties: &Properties) -> Result<Producer, Error> {
    let producer = Producer::new(cluster(properties)?, ProducerConfig::from_properties(properties)?);
    producer.end_with_runtime();
    Ok(producer)
}

thread_local! {
    /// The secrets of the connector or task that runs on this thread.
    static SECRETS: RefCell<Secrets> = RefCell::default();
}

/// Keeps these secrets out of the warnings of this thread's clients.
pub fn hide_in_warnings(secrets: &Secrets) {
    SECRETS.set(secrets.clone());
}

/// Logs each text at most once a minute. While a broker is away, every client repeats the same one.
pub fn warn(text: &str) {
    static RECENT: Mutex<VecDeque<(Instant, String)>> = Mutex::new(VecDeque::new());
    let text = SECRETS.with_borrow(|secrets| secrets.scrub(text));
    let mut recent = lock(&RECENT);
    recent.retain(|(at, _)| at.elapsed() < Duration::from_secs(60));
    if recent.iter().all(|(_, known)| *known != text) {
        recent.truncate(RECENT_WARNINGS_MAX - 1);
        recent.push_front((Instant::now(), text.clone()));
        drop(recent);
        tracing::warn!("{text}");
    }
}

/// The client reports each lookup of a missing topic, even one that makes the broker create it. The worker has its own
/// warnings for a topic that stays missing.
fn is_about_missing_topic(text: &str) -> bool {
    text.starts_with("Error while fetching metadata of topic ")
        && text.ends_with(": UNKNOWN_TOPIC_OR_PARTITION")
}

pub fn cluster_options(properties: &Properties) -> Result<ClientConfig, Error> {
    let mut options = ClientConfig::from_properties(properties)?;
    options.warn = |text| {
        if !is_about_missing_topic(text) {
            warn(text);
        }
    };
    Ok(options)
}

pub fn cluster(properties: &Properties) -> Result<Cluster, Error> {
    cluster_options(properties).map(Cluster::new)
}

/// Calls `attempt` until it succeeds or its error is not retriable. Warns once if that takes long.
pub async fn with_retries<T, F: Future<Output = Result<T, client::Error>>>(
    cluster: &Cluster,
    action: &str,
    attempt: impl Fn() -> F,
) -> Result<T, client::Error> {
    let mut tries = 0u32;
    loop {
        match attempt().await {
            Err(error) if error.is_retriable() && tries == 5 => {
                (cluster.config().warn)(&format!("Could not {action} yet, and keeps trying: {error}"));
            }
            Err(error) if error.is_retriable() => {}
            outcome => return outcome,
        }
        tokio::time::sleep(cluster.config().backoff(tries)).await;
        tries = tries.saturating_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Mode;
    use crate::testing::properties;

    #[test]
    fn only_the_warning_about_a_missing_topic_is_dropped() {
        let text = |code: client::ErrorCode| format!("Error while fetching metadata of topic a: {code}");
        assert!(is_about_missing_topic(&text(client::ErrorCode::UnknownTopicOrPartition)));
        assert!(!is_about_missing_topic(&text(client::ErrorCode::TopicAuthorizationFailed)));
    }

    #[test]
    fn the_login_of_the_worker_stays_with_its_brokers() {
        let worker = properties(
            "bootstrap.servers=ours:1\nkey.converter=K\nvalue.converter=V\noffset.storage.file.filename=o
             security.protocol=SASL_PLAINTEXT\nsasl.jaas.config=top
             producer.security.protocol=SASL_PLAINTEXT\nproducer.sasl.jaas.config=prefixed",
        );
        let settings = WorkerSettings::read(&worker, Mode::Standalone, &|_| false).unwrap();
        for (kind, connector, login) in [
            (ClientKind::Admin, "admin.override.bootstrap.servers=ours:1", Some("top")),
            (ClientKind::Admin, "admin.override.bootstrap.servers=other:1", None),
            (ClientKind::Producer, "producer.override.config.providers=file", Some("prefixed")),
            (
                ClientKind::Producer,
                "producer.override.sasl.oauthbearer.token.endpoint.url=http://other",
                None,
            ),
            (ClientKind::Producer, "producer.override.metadata.broker.list=other:1", Some("prefixed")),
            (ClientKind::Producer, "producer.override.partitioner=random", Some("prefixed")),
            (ClientKind::Consumer, "", None),
        ] {
            let found = of_connector(&settings, &properties(connector), kind, "").unwrap();
            assert_eq!(found.get("sasl.jaas.config").map(String::as_str), login, "{connector}");
            assert!(!found.contains_key("partitioner") && !found.contains_key("metadata.broker.list"));
            assert!(!overrides(&properties(connector), kind).contains_key("config.providers"));
        }
    }
}

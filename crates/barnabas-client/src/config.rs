//! The settings that all clients share. Names and defaults are those of Kafka's Java client.

use std::time::Duration;

use crate::cluster::TIMEOUT_MAX;

use crate::properties::{Properties, PropertyReader, resolved};
use crate::random::SHARED;
use crate::{Error, Partitioner, Security};

/// How a `Cluster` connects to brokers. The defaults are those of Kafka's Java client.
///
/// ```
/// let config = barnabas_client::ClientConfig { bootstrap_servers: vec!["broker:9092".into()], ..Default::default() };
/// let cluster = barnabas_client::Cluster::new(config);
/// ```
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// `bootstrap.servers`: `host:port`, tried in order until one answers.
    pub bootstrap_servers: Vec<String>,
    /// Whether the bootstrap servers are controllers (`bootstrap.controllers`). Requests then go to the
    /// active controller instead of a broker.
    pub of_controllers: bool,
    /// `security.protocol`, `ssl.*` and `sasl.*`.
    pub security: Security,
    /// Whether the bootstrap servers are tried again when no known node answers: `metadata.recovery.strategy`.
    pub rebootstraps: bool,
    /// `client.rack`, for producers. Empty for none. A consumer has its own in `ConsumerConfig`.
    pub client_rack: String,
    /// `partitioner.rack.aware`: producers send records without a key to partitions whose leaders are in `client_rack`,
    /// as long as there are any (KIP-1123).
    pub partitioner_rack_aware: bool,
    /// librdkafka's `partitioner`, for the producers whose `ProducerConfig` has none.
    pub default_partitioner: Option<Partitioner>,
    /// `client.id`.
    pub client_id: String,
    /// `request.timeout.ms`.
    pub request_timeout: Duration,
    /// `socket.connection.setup.timeout.ms`.
    pub connect_timeout: Duration,
    /// `retry.backoff.ms`: doubles with each attempt, up to `retry_backoff_max`.
    pub retry_backoff: Duration,
    /// `retry.backoff.max.ms`.
    pub retry_backoff_max: Duration,
    /// `metadata.max.age.ms`.
    pub metadata_max_age: Duration,
    /// Maximum size of a response. A larger one closes the connection.
    pub frame_bytes_max: usize,
    /// The callback for warnings. The client warns when it retries, for example because a broker is unreachable or a
    /// topic does not exist. `Producer::from_properties` and `Consumer::from_properties` warn about properties that have
    /// no effect. The default logs with `tracing`, or to standard error if the program has no subscriber, and repeats a
    /// warning at most every ten seconds.
    pub warn: fn(&str),
}

impl Default for ClientConfig {
    fn default() -> ClientConfig {
        ClientConfig {
            bootstrap_servers: vec!["localhost:9092".to_owned()],
            of_controllers: false,
            security: Security::default(),
            rebootstraps: true,
            client_rack: String::new(),
            partitioner_rack_aware: false,
            default_partitioner: None,
            client_id: String::new(),
            request_timeout: Duration::from_secs(30),
            connect_timeout: Duration::from_secs(10),
            retry_backoff: Duration::from_millis(100),
            retry_backoff_max: Duration::from_secs(1),
            metadata_max_age: Duration::from_secs(300),
            frame_bytes_max: 256 << 20,
            warn: crate::warnings::log,
        }
    }
}

pub(crate) const RACK: &str = "client.rack";
pub(crate) const RACK_AWARE: &str = "partitioner.rack.aware";

/// Refuses `partitioner.rack.aware` without a rack, as Kafka's producer does.
pub(crate) fn require_rack(is_rack_aware: bool, rack: &str) -> Result<(), Error> {
    if is_rack_aware && rack.is_empty() {
        return Err(Error::Config(format!(
            "{RACK_AWARE}=true needs {RACK}. Set {RACK}, or remove {RACK_AWARE}."
        )));
    }
    Ok(())
}

impl ClientConfig {
    /// Reads the properties that have a field in this struct, and the key stores that they name. Ignores the others.
    pub fn from_properties(given: &Properties) -> Result<ClientConfig, Error> {
        let properties = &*resolved(given)?;
        let mut config = ClientConfig::default();
        let reader = PropertyReader(properties);
        if let Some(servers) = properties.get("bootstrap.servers") {
            config.bootstrap_servers = parse_servers(servers)?;
        }
        if let Some(controllers) = properties.get("bootstrap.controllers") {
            config.bootstrap_servers = parse_servers(controllers)?;
            config.of_controllers = true;
        }
        reader.text("client.id", &mut config.client_id);
        reader.duration("request.timeout.ms", &mut config.request_timeout)?;
        reader.duration("socket.connection.setup.timeout.ms", &mut config.connect_timeout)?;
        reader.duration("retry.backoff.ms", &mut config.retry_backoff)?;
        reader.duration("retry.backoff.max.ms", &mut config.retry_backoff_max)?;
        reader.duration("metadata.max.age.ms", &mut config.metadata_max_age)?;
        let strategies = [("rebootstrap", true), ("none", false)];
        reader.choice("metadata.recovery.strategy", &strategies, &mut config.rebootstraps)?;
        config.security = Security::from_properties(given)?;
        config.read_rack(properties)?;
        // Only a producer refuses an unknown partitioner, and this cluster may have none.
        match Partitioner::from_properties(properties) {
            Ok(partitioner) => config.default_partitioner = partitioner,
            Err(error) => config
                .security
                .warnings
                .push(format!("The configuration 'partitioner' has no effect. {error}")),
        }
        Ok(config)
    }

    /// Overrides the two settings of rack-aware partitioning, as far as the properties have them.
    pub(crate) fn read_rack(&mut self, properties: &Properties) -> Result<(), Error> {
        let reader = PropertyReader(properties);
        reader.trimmed_text(RACK, &mut self.client_rack);
        reader.flag(RACK_AWARE, &mut self.partitioner_rack_aware)
    }

    /// The rack whose leaders a producer prefers.
    pub(crate) fn partitioner_rack(&self) -> Option<&str> {
        self.partitioner_rack_aware.then_some(self.client_rack.as_str())
    }

    /// Returns the backoff before retry number `tries`, counted from 0. As in Kafka, it has a random jitter of up to
    /// 20%, so that clients that failed together do not retry together.
    pub fn backoff(&self, tries: u32) -> Duration {
        let delay = backoff::exponential(self.retry_backoff, self.retry_backoff_max, tries.min(16));
        delay.min(TIMEOUT_MAX) * (800 + SHARED.below(401) as u32) / 1000
    }
}

/// Parses `host:port` entries that are separated by commas. As in Kafka, each may begin with `protocol://`, which is
/// ignored.
fn parse_servers(text: &str) -> Result<Vec<String>, Error> {
    let servers = text.split(',').map(str::trim).filter(|server| !server.is_empty());
    let without_protocol = |server: &str| match server.split_once("://") {
        Some((protocol, rest))
            if protocol.chars().all(|c| c.is_ascii_alphanumeric() || "-%._".contains(c)) =>
        {
            rest.to_owned()
        }
        _ => server.to_owned(),
    };
    let servers: Vec<String> = servers.map(without_protocol).collect();
    for server in &servers {
        let port = server.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
        if port.is_none_or(|(host, _)| host.is_empty()) {
            return Err(Error::Config(format!("Invalid url in bootstrap.servers: {server}")));
        }
    }
    if servers.is_empty() {
        return Err(Error::Config("No resolvable bootstrap urls given in bootstrap.servers".to_owned()));
    }
    Ok(servers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_are_hosts_and_ports() {
        for (text, expected) in [
            ("a:1,b:2", Some(vec!["a:1", "b:2"])),
            (" [::1]:9092 ,", Some(vec!["[::1]:9092"])),
            ("PLAINTEXT://a:1,MY-LISTENER://[::1]:2", Some(vec!["a:1", "[::1]:2"])),
            ("a b://c:1", Some(vec!["a b://c:1"])),
            ("a", None),
            (":1", None),
            ("a:x", None),
            ("", None),
        ] {
            let found = parse_servers(text).ok();
            let expected = expected.map(|all| all.into_iter().map(String::from).collect::<Vec<_>>());
            assert_eq!(found, expected, "{text}");
        }
    }
}

//! The settings of a distributed worker's group, with Kafka's names and defaults.

use std::time::Duration;

use client::Properties;
use settings::definition::{NOT_EMPTY, NULL, Text, int, list, string};
use settings::{ConfigError, Definition, Value};

use crate::rules::session_key::{ALGORITHMS, KeyRules, default_key_bytes};
use crate::rules::wire::Protocol;

const SESSION: Definition = int("session.timeout.ms", Text("10000"))
    .at_least(1)
    .doc("The time without a heartbeat after which a worker leaves the group.");
const REBALANCE: Definition = int("rebalance.timeout.ms", Text("60000"))
    .at_least(1)
    .doc("How long the coordinator waits for a worker to rejoin.");
const HEARTBEAT: Definition =
    int("heartbeat.interval.ms", Text("3000")).at_least(1).doc("The interval between two heartbeats.");
const SYNC: Definition = int("worker.sync.timeout.ms", Text("3000"))
    .at_least(1)
    .doc("A worker that needs longer to read the config topic after a rebalance stops its tasks and leaves.");
const UNSYNC: Definition = int("worker.unsync.backoff.ms", Text("300000"))
    .at_least(0)
    .doc("Such a worker rejoins when it has caught up, or after this time.");
const DELAY: Definition = int("scheduled.rebalance.max.delay.ms", Text("300000"))
    .at_least(0)
    .doc("How long the tasks of a departed worker wait for its return. Only the leader's value applies.");
const PROTOCOL: Definition = string("connect.protocol", Text("sessioned"))
    .one_of_ignoring_case(&["eager", "compatible", "sessioned"])
    .doc("Or `compatible`, or `eager`, where each rebalance stops all tasks.");
const KEY_TTL: Definition = int("inter.worker.key.ttl.ms", Text("3600000"))
    .at_least(0)
    .doc("How often the session key is rotated. 0 is never.");
const KEY_SIZE: Definition = int("inter.worker.key.size", NULL)
    .between(40, 65536)
    .doc("The bits of the session key. The default depends on the algorithm.");
const KEY_ALGORITHM: Definition = string("inter.worker.key.generation.algorithm", Text("HmacSHA256"))
    .one_of_ignoring_case(ALGORITHMS)
    .doc("Or `HmacSHA1`, `HmacSHA224`, `HmacSHA384` or `HmacSHA512`.");
const SIGNATURE: Definition = string("inter.worker.signature.algorithm", Text("HmacSHA256"))
    .one_of_ignoring_case(ALGORITHMS)
    .doc("The algorithm with which this worker signs its requests.");
const VERIFICATION: Definition = list("inter.worker.verification.algorithms", Text("HmacSHA256"))
    .items(ALGORITHMS, NOT_EMPTY)
    .doc("The algorithms that this worker accepts as the leader.");

const ALL: [Definition; 12] = [
    SESSION,
    REBALANCE,
    HEARTBEAT,
    SYNC,
    UNSYNC,
    DELAY,
    PROTOCOL,
    KEY_TTL,
    KEY_SIZE,
    KEY_ALGORITHM,
    SIGNATURE,
    VERIFICATION,
];

/// The prefix of the config topic's settings.
pub const CONFIG_STORAGE: &str = "config.storage";
/// The prefix of the status topic's settings.
pub const STATUS_STORAGE: &str = "status.storage";

/// How a distributed worker takes part in its group.
#[derive(Clone, Debug)]
pub struct DistributedConfig {
    pub(crate) session_timeout: Duration,
    pub(crate) rebalance_timeout: Duration,
    pub(crate) heartbeat_interval: Duration,
    pub(crate) sync_timeout: Duration,
    pub(crate) unsync_backoff: Duration,
    pub(crate) delay_ms_max: u64,
    pub(crate) protocol: Protocol,
    pub(crate) keys: KeyRules,
}

impl DistributedConfig {
    /// Reads the worker's properties.
    pub fn from_properties(properties: &Properties) -> Result<DistributedConfig, ConfigError> {
        let number =
            |definition| Ok(read(properties, definition)?.and_then(|value| value.as_i64()).unwrap_or(0));
        let time = |definition| number(definition).map(|ms: i64| Duration::from_millis(ms as u64));
        let text = |definition| read(properties, definition).map(|value| value.map(|value| value.text()));
        let key_algorithm = text(KEY_ALGORITHM)?.unwrap_or_default();
        let verified = read(properties, VERIFICATION)?;
        let config = DistributedConfig {
            session_timeout: time(SESSION)?,
            rebalance_timeout: time(REBALANCE)?,
            heartbeat_interval: time(HEARTBEAT)?,
            sync_timeout: time(SYNC)?,
            unsync_backoff: time(UNSYNC)?,
            delay_ms_max: number(DELAY)? as u64,
            protocol: Protocol::named(&text(PROTOCOL)?.unwrap_or_default().to_lowercase())
                .unwrap_or(Protocol::Eager),
            keys: KeyRules {
                key_bytes: match number(KEY_SIZE)? {
                    0 => default_key_bytes(&key_algorithm),
                    bits => (bits as usize).div_ceil(8),
                },
                key_algorithm,
                ttl_ms: number(KEY_TTL)?,
                signature_algorithm: text(SIGNATURE)?.unwrap_or_default(),
                verification_algorithms: verified
                    .as_ref()
                    .and_then(Value::as_list)
                    .unwrap_or_default()
                    .to_vec(),
            },
        };
        config.check().map(|()| config)
    }

    fn check(&self) -> Result<(), ConfigError> {
        if self.heartbeat_interval >= self.session_timeout {
            let why =
                format!("Must be less than {}, which is {}", SESSION.name, self.session_timeout.as_millis());
            return Err(ConfigError::invalid(HEARTBEAT.name, self.heartbeat_interval.as_millis(), why));
        }
        let KeyRules { signature_algorithm: used, verification_algorithms: allowed, .. } = &self.keys;
        if !allowed.iter().any(|name| name.eq_ignore_ascii_case(used)) {
            let why = format!("Signature algorithm must be present in {} list", VERIFICATION.name);
            return Err(ConfigError::invalid(SIGNATURE.name, used, why));
        }
        Ok(())
    }

    /// Whether a distributed herder reads this key.
    pub fn knows(key: &str) -> bool {
        let is_below = |prefix: &str| key.strip_prefix(prefix).is_some_and(|rest| rest.starts_with('.'));
        ALL.iter().any(|definition| definition.name == key)
            || is_below(CONFIG_STORAGE)
            || is_below(STATUS_STORAGE)
    }
}

fn read(properties: &Properties, definition: Definition) -> Result<Option<Value>, ConfigError> {
    let text = properties.get(definition.name).map(String::as_str).or(definition.default_text());
    text.map(|text| definition.parse(text)).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(key: &str, value: &str) -> Result<DistributedConfig, ConfigError> {
        DistributedConfig::from_properties(&[(key.to_owned(), value.to_owned())].into())
    }

    #[test]
    fn the_connect_reference_has_the_properties_of_the_group() {
        let row = |name: &str, default: Option<&str>, doc: &str| {
            [format!("`{name}`"), default.map(|text| format!("`{text}`")).unwrap_or_default(), doc.to_owned()]
        };
        let mut rows = ALL.map(|key| row(key.name, key.default_text(), key.doc)).to_vec();
        let partitions = crate::lifecycle::STATUS_PARTITIONS.to_string();
        rows.push(row(
            "status.storage.partitions",
            Some(&partitions),
            "The partitions of a new status topic.",
        ));
        let columns = ["Property of the group", "Default", "Meaning"];
        testkit::manual::assert_table("reference/connect-worker.md", columns, &rows);
    }

    #[test]
    fn settings_are_read_or_refused_by_name() {
        assert_eq!(with("connect.protocol", " EAGER").unwrap().protocol, Protocol::Eager);
        assert_eq!(with("connect.protocol", "Compatible").unwrap().protocol, Protocol::Compatible);
        assert_eq!(with("inter.worker.key.size", "129").unwrap().keys.key_bytes, 17);
        assert_eq!(with("inter.worker.key.generation.algorithm", "HmacSHA384").unwrap().keys.key_bytes, 48);
        for (key, value) in [
            ("connect.protocol", "default"),
            ("heartbeat.interval.ms", "10000"),
            ("scheduled.rebalance.max.delay.ms", "-1"),
            ("inter.worker.signature.algorithm", "HmacSHA1"),
            ("inter.worker.verification.algorithms", "HmacMD5"),
        ] {
            assert!(with(key, value).unwrap_err().message.contains(key), "{key}");
            assert!(DistributedConfig::knows(key));
        }
    }
}

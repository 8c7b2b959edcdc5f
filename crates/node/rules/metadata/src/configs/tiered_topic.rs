//! The rules for the configs of a tiered topic (KIP-405, KIP-950, KIP-1241), with Kafka's messages and in Kafka's
//! order. They apply to the effective values, so a broker's default counts like the topic's own value.

use super::entry::Properties;
use super::error::ConfigError;
use super::topic_config::TopicConfig;

pub(crate) const ENABLE: &str = "remote.storage.enable";

/// The value of `local.retention.*` that stands for the value of `retention.*`.
const AS_TOTAL: i64 = -2;

/// Whether a topic's own configs turn tiering on. No broker config gives a default for it.
pub(crate) fn is_enabled(properties: &Properties) -> bool {
    properties.get(ENABLE).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Validates the configs that a topic has after a change.
pub(crate) fn validate(config: &TopicConfig, was_enabled: bool) -> Result<(), ConfigError> {
    if !config.remote_storage_enable {
        if was_enabled && !config.remote_log_delete_on_disable {
            let message = "It is invalid to disable remote storage without deleting remote data. If you want to keep \
                           the remote data and turn to read only, please set \
                           `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable remote \
                           storage and delete all remote data, please set \
                           `remote.storage.enable=false,remote.log.delete.on.disable=true`.";
            return Err(ConfigError::about(ENABLE, message));
        }
        return Ok(());
    }
    if config.cleanup_policy.compact {
        let message = "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an \
                       empty list.";
        return Err(ConfigError::about("cleanup.policy", message));
    }
    let limits = [
        Limit { name: "retention.bytes", total: config.retention_bytes, local: config.local_retention_bytes },
        Limit { name: "retention.ms", total: config.retention_ms, local: config.local_retention_ms },
    ];
    limits.iter().try_for_each(Limit::check_within_total)?;
    check_copy_lag(config, "")?;
    if config.remote_log_copy_disable {
        limits.iter().try_for_each(Limit::check_same_as_total)?;
    }
    Ok(())
}

/// A segment may not wait for its upload for longer than the local retention keeps it. `prefix` is that of the names in
/// the error: `log.` for a broker's defaults.
pub(crate) fn check_copy_lag(config: &TopicConfig, prefix: &str) -> Result<(), ConfigError> {
    for (unit, lag, local, total) in [
        ("bytes", config.remote_copy_lag_bytes, config.local_retention_bytes, config.retention_bytes),
        ("ms", config.remote_copy_lag_ms, config.local_retention_ms, config.retention_ms),
    ] {
        let limit = if local == AS_TOTAL { total } else { local };
        if limit >= 0 && lag > limit {
            let why =
                format!("Value must not exceed {prefix}local.retention.{unit} (effective value: {limit})");
            return Err(ConfigError::invalid(&format!("{prefix}remote.copy.lag.{unit}"), lag, why));
        }
    }
    Ok(())
}

/// A limit of retention, and its counterpart for the local disks.
struct Limit {
    name: &'static str,
    total: i64,
    local: i64,
}

impl Limit {
    fn check_within_total(&self) -> Result<(), ConfigError> {
        let Limit { name, total, local } = *self;
        let why = match local {
            _ if total < 0 => return Ok(()),
            -1 => format!("Value must not be -1 as {name} value is set as {total}."),
            _ if local > total => format!("Value must not be more than {name} property value: {total}"),
            _ => return Ok(()),
        };
        Err(ConfigError::invalid(&format!("local.{name}"), local, why))
    }

    fn check_same_as_total(&self) -> Result<(), ConfigError> {
        let Limit { name, total, local } = *self;
        if local == AS_TOTAL || local == total {
            return Ok(());
        }
        let message = format!(
            "When `remote.log.copy.disable` is set to true, the `local.{name}` and `{name}` must be set to the \
             identical value because there will be no more logs copied to the remote storage."
        );
        Err(ConfigError::about(&format!("local.{name}"), message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configs::ConfigLayers;

    fn properties(text: &str) -> Properties {
        let words: Vec<&str> = text.split(';').collect();
        words.as_chunks().0.iter().map(|&[key, value]| (key.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn configs_are_validated_as_by_kafkas_controller() {
        let none = Properties::new();
        for line in include_str!("../../testdata/tiered-topic-configs.tsv").lines().skip(1) {
            let fields: Vec<&str> = line.split('\t').collect();
            let layers = ConfigLayers { broker: &none, cluster: &none, file: &properties(fields[0]) };
            let config = TopicConfig::effective(&properties(fields[2]), layers);
            let outcome = validate(&config, is_enabled(&properties(fields[1])));
            assert_eq!(outcome.map_or_else(|error| error.message, |()| "ok".to_owned()), fields[3], "{line}");
        }
    }
}

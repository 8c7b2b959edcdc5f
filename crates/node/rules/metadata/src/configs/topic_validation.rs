//! Validates the configs of a topic.

use super::entry::Properties;
use super::error::ConfigError;
use super::registry::{Scope, lookup};
use super::value::Value;

/// Validates all configs that a topic has after a change. `remote_storage` says whether the cluster supports tiered
/// storage.
pub fn validate(properties: &Properties, remote_storage: bool) -> Result<(), ConfigError> {
    if let Some(name) = properties.keys().find(|name| lookup(Scope::Topic, name).is_none()) {
        return Err(ConfigError::about(name, format!("Unknown topic config name: {name}")));
    }
    for (name, text) in properties {
        if let Some(row) = lookup(Scope::Topic, name) {
            row.parse(text)?;
        }
    }
    let number = |name: &str| {
        let row = lookup(Scope::Topic, name)?;
        let text = properties.get(name).map(String::as_str).or_else(|| row.default_text())?;
        row.parse(text).ok()
    };
    let (least, most) = (number("min.compaction.lag.ms"), number("max.compaction.lag.ms"));
    let (least, most) = (least.and_then(|v| v.as_i64()), most.and_then(|v| v.as_i64()));
    if let (Some(least), Some(most)) = (least, most)
        && least > most
    {
        let message = format!(
            "conflict topic config setting min.compaction.lag.ms ({least}) > max.compaction.lag.ms ({most})"
        );
        return Err(ConfigError::about("min.compaction.lag.ms", message));
    }
    if !remote_storage && number("remote.storage.enable") == Some(Value::Boolean(true)) {
        let message = "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with \
                       remote log storage. Set barnabas.remote.url on every broker and controller.";
        return Err(ConfigError::about("remote.storage.enable", message));
    }
    Ok(())
}

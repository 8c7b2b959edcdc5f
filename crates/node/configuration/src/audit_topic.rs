//! The settings of the audit log's topic.

use client::{ClientConfig, Properties};
use metadata::configs::{ConfigError, StaticConfig};

pub const TOPIC: &str = "barnabas.audit.topic";
pub const SERVERS: &str = "barnabas.audit.topic.bootstrap.servers";

pub fn name(config: &StaticConfig) -> Option<&str> {
    config.str(TOPIC).filter(|name| !name.is_empty())
}

pub(crate) fn check(config: &StaticConfig) -> Result<(), ConfigError> {
    let Some(name) = name(config) else { return Ok(()) };
    if let Err(reason) = metadata::configs::topic::validate_name(name) {
        return Err(ConfigError::about(TOPIC, format!("{TOPIC}: {reason}")));
    }
    let servers = config.list(SERVERS).join(",");
    if servers.is_empty() && !config.roles.broker {
        let advice = "to host:port of their inter-broker listeners, or use barnabas.audit.file";
        let message = format!("{TOPIC}: a controller does not know the brokers. Set {SERVERS} {advice}");
        return Err(ConfigError::about(TOPIC, message));
    }
    let only_servers = Properties::from([("bootstrap.servers".to_owned(), servers.clone())]);
    if !servers.is_empty() && ClientConfig::from_properties(&only_servers).is_err() {
        let message =
            format!("Invalid value {servers} for configuration {SERVERS}: expected host:port,host:port");
        return Err(ConfigError::about(SERVERS, message));
    }
    Ok(())
}

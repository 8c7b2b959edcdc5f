//! Validates configs of groups and of client metrics subscriptions.

use super::entry::Properties;
use super::error::ConfigError;
use super::registry::{Scope, lookup};
use super::value::split_list;

/// The config with a share group's topic for dead letters.
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
/// The config that puts a copy of its record into each dead letter.
pub const DEAD_LETTER_COPIES: &str = "errors.deadletterqueue.copy.record.enable";
/// The topic config with which a topic accepts dead letters.
pub const DEAD_LETTER_TOPIC_ENABLE: &str = "errors.deadletterqueue.group.enable";
/// The broker config with the required start of such a topic's name.
pub const DEAD_LETTER_PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";

/// The broker config that supplies the default for a group config, if there is one.
pub fn broker_synonym(name: &str) -> Option<String> {
    let broker_name = format!("group.{name}");
    lookup(Scope::Broker, &broker_name).map(|_| broker_name)
}

/// Validates the complete set of configs that a group would have after a change. `broker_value` looks up the broker
/// configs that define the allowed ranges.
pub fn validate(
    properties: &Properties,
    broker_value: impl Fn(&str) -> Option<i64>,
) -> Result<(), ConfigError> {
    if let Some(name) = properties.keys().find(|name| lookup(Scope::Group, name).is_none()) {
        return Err(ConfigError::about(name, format!("Unknown group config name: {name}")));
    }
    let mut parsed = Vec::new();
    for (name, text) in properties {
        if let Some(row) = lookup(Scope::Group, name) {
            parsed.push((name, row.parse(text)?));
        }
    }
    for (name, value) in parsed {
        let Some(value) = value.as_i64() else { continue };
        let (kind, rest) = name.split_once('.').unwrap_or((name, ""));
        let least = format!("group.{kind}.min.{rest}");
        let most = match rest {
            "num.standby.replicas" => format!("group.{kind}.max.standby.replicas"),
            rest => format!("group.{kind}.max.{rest}"),
        };
        let allowed = match (broker_value(&least), broker_value(&most)) {
            (Some(min), Some(max)) if value < min || value > max => {
                format!("in the range {min} to {max} inclusive.")
            }
            (Some(min), None) if value < min => format!("greater than or equal to {min}"),
            (None, Some(max)) if value > max => format!("less than or equal to {max}"),
            _ => continue,
        };
        return Err(ConfigError::about(name, format!("{name} must be {allowed}")));
    }
    let name = DEAD_LETTER_TOPIC;
    if let Some(topic) = properties.get(name).map(|text| text.trim()).filter(|topic| !topic.is_empty())
        && (topic.starts_with("__") || super::topic::validate_name(topic).is_err())
    {
        return Err(ConfigError::about(
            name,
            format!("{name} must be a valid topic name that does not begin with __"),
        ));
    }
    let number = |name: &str| {
        let given = properties.get(name).and_then(|text| text.trim().parse::<i64>().ok());
        given.or_else(|| broker_value(&broker_synonym(name)?))
    };
    for kind in ["consumer", "share", "streams"] {
        let (heartbeat, session) =
            (format!("{kind}.heartbeat.interval.ms"), format!("{kind}.session.timeout.ms"));
        if let (Some(interval), Some(timeout)) = (number(&heartbeat), number(&session))
            && timeout <= interval
        {
            return Err(ConfigError::about(&session, format!("{session} must be greater than {heartbeat}")));
        }
    }
    Ok(())
}

/// The reason why a client metrics subscription is refused: an invalid request or an invalid value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientMetricsError {
    InvalidRequest(String),
    InvalidConfig(String),
}

const SELECTORS: &[&str] = &[
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// Validates all configs that a client metrics subscription has after a change.
pub fn validate_client_metrics(
    subscription: &str,
    properties: &Properties,
) -> Result<(), ClientMetricsError> {
    use ClientMetricsError::{InvalidConfig, InvalidRequest};
    if subscription.is_empty() {
        return Err(InvalidRequest("Subscription name can't be empty".to_owned()));
    }
    if let Some(name) = properties.keys().find(|name| lookup(Scope::ClientMetrics, name).is_none()) {
        return Err(InvalidRequest(format!("Unknown client metrics configuration: {name}")));
    }
    for (name, text) in properties {
        let Some(row) = lookup(Scope::ClientMetrics, name) else { continue };
        let value = row.parse(text).map_err(|error| InvalidConfig(error.message))?;
        if let Some(interval) = value.as_i64()
            && !(100..=3_600_000).contains(&interval)
        {
            return Err(InvalidRequest(format!(
                "Invalid value {interval} for interval.ms, interval must be between 100 and 3600000 (1 hour)"
            )));
        }
    }
    for pattern in split_list(properties.get("match").map_or("", String::as_str)) {
        let legal = pattern.split_once('=').is_some_and(|(selector, regex)| {
            SELECTORS.contains(&selector.trim())
                && has_balanced_brackets(regex)
                && !regex.starts_with(['*', '+', '?'])
        });
        if !legal {
            return Err(InvalidConfig(format!("Illegal client matching pattern: {pattern}")));
        }
    }
    Ok(())
}

/// Whether the brackets in a regular expression are balanced. Other syntax errors are only found later, when a node
/// compiles the expression to match clients against it.
fn has_balanced_brackets(regex: &str) -> bool {
    let (mut round, mut square, mut escaped) = (0i32, false, false);
    for c in regex.chars() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '[' => square = true,
            ']' => square = false,
            '(' if !square => round += 1,
            ')' if !square => round -= 1,
            _ => {}
        }
        if round < 0 {
            return false;
        }
    }
    round == 0 && !square && !escaped && !regex.is_empty()
}

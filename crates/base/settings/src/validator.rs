//! Checks a config's value against its allowed values, using Kafka's error messages.

use super::address::{parse_host_port, parse_voter};
use super::definition::{Check, Definition};
use super::error::ConfigError;
use super::java;
use super::value::Value;

impl Definition {
    pub fn validate(&self, value: &Value) -> Result<(), ConfigError> {
        let refuse = |why: String| Err(ConfigError::invalid(self.name, value.text(), why));
        match (self.check, value) {
            (Check::AtLeast(least), value) => self.in_range(value, least, None),
            (Check::Between(least, most), value) => self.in_range(value, least, Some(most)),
            (Check::BetweenDoubles(least, most), Value::Double(number)) => {
                if java::parse_double(least).is_some_and(|bound| *number < bound) {
                    refuse(format!("Value must be at least {least}"))
                } else if java::parse_double(most).is_some_and(|bound| *number > bound) {
                    refuse(format!("Value must be no more than {most}"))
                } else {
                    Ok(())
                }
            }
            (Check::OneOf(allowed), Value::String(text)) if !allowed.contains(&text.as_str()) => {
                refuse(format!("String must be one of: {}", allowed.join(", ")))
            }
            (Check::OneOfIgnoringCase(allowed), Value::String(text))
                if !allowed.iter().any(|one| one.eq_ignore_ascii_case(text)) =>
            {
                refuse(format!("String must be one of (case insensitive): {}", allowed.join(", ")))
            }
            (Check::Items(allowed, empty), Value::List(items)) => self.items_allowed(items, allowed, empty),
            (Check::NonEmpty, Value::String(text)) if text.is_empty() => {
                refuse("String must be non-empty".to_owned())
            }
            (Check::GzipLevel, Value::Int(level)) if *level != -1 && !(1..=9).contains(level) => {
                refuse("Value must be between 1 and 9 or equal to -1".to_owned())
            }
            (Check::ThrottledReplicas, Value::List(items)) => self.throttled_replicas_allowed(items),
            (Check::QuorumVoters, Value::List(items)) => items.iter().try_for_each(|item| {
                parse_voter(item).map(drop).ok_or_else(|| {
                    let name = self.name;
                    let form = "Each entry should be in the form `{id}@{host}:{port}`.";
                    ConfigError::about(name, format!("Invalid configuration value for {name}. {form}"))
                })
            }),
            (Check::BootstrapServers, Value::List(items)) => items.iter().try_for_each(|item| {
                parse_host_port(item).map(drop).ok_or_else(|| {
                    let name = self.name;
                    let form = "Each entry should be in the form \"{host}:{port}\"";
                    let what = format!("Failed to parse host name from {item} for the configuration {name}");
                    ConfigError::about(name, format!("{what}. {form}"))
                })
            }),
            (Check::AutoOffsetReset, Value::String(text)) if !is_auto_offset_reset(text) => {
                let name = self.name;
                let allowed = "The value must be either 'earliest', 'latest' or of the format \
                               'by_duration:<PnDTnHnMn.nS>'.";
                refuse(format!("Invalid value `{text}` for configuration {name}. {allowed}"))
            }
            (Check::AutoOffsetResetOrNone, Value::String(text))
                if text != "none" && !is_auto_offset_reset(text) =>
            {
                let name = self.name;
                let allowed = "The value must be either 'earliest', 'latest', 'none' or of the format \
                               'by_duration:<PnDTnHnMn.nS.>'.";
                refuse(format!("Invalid value `{text}` for configuration {name}. {allowed}"))
            }
            (Check::Either(one, other), Value::String(text))
                if !text.eq_ignore_ascii_case(one) && !text.eq_ignore_ascii_case(other) =>
            {
                let allowed = format!("The value must either be '{one}' or '{other}'.");
                refuse(format!("Invalid value `{text}` for configuration {}. {allowed}", self.name))
            }
            _ => Ok(()),
        }
    }

    fn in_range(&self, value: &Value, least: i64, most: Option<i64>) -> Result<(), ConfigError> {
        let Some(number) = value.as_i64() else { return Ok(()) };
        if number < least {
            return Err(ConfigError::invalid(self.name, number, format!("Value must be at least {least}")));
        }
        match most {
            Some(most) if number > most => {
                Err(ConfigError::invalid(self.name, number, format!("Value must be no more than {most}")))
            }
            _ => Ok(()),
        }
    }

    /// Checks the items of a list (KIP-1161): no item may be empty, and the list may be empty only if `empty` is
    /// set.
    fn items_allowed(&self, items: &[String], allowed: &[&str], empty: bool) -> Result<(), ConfigError> {
        let about = |what: String| {
            Err(ConfigError::about(self.name, format!("Configuration '{}' {what}", self.name)))
        };
        if items.is_empty() && !empty {
            let valid =
                if allowed.is_empty() { "any non-empty value".to_owned() } else { bracketed(allowed) };
            return about(format!("must not be empty. Valid values include: {valid}"));
        }
        for item in items {
            if item.is_empty() {
                return about("values must not be empty.".to_owned());
            }
            if !allowed.is_empty() && !allowed.contains(&item.as_str()) {
                let why = format!("String must be one of: {}", allowed.join(", "));
                return Err(ConfigError::invalid(self.name, item, why));
            }
        }
        Ok(())
    }

    fn throttled_replicas_allowed(&self, items: &[String]) -> Result<(), ConfigError> {
        let is_wildcard = matches!(items, [one] if one == "*");
        if is_wildcard || items.iter().all(|item| is_replica_pair(item)) {
            return Ok(());
        }
        let why = format!(
            "{} must be the literal '*' or a list of replicas in the following format: \
             [partitionId]:[brokerId],[partitionId]:[brokerId],...",
            self.name
        );
        Err(ConfigError::invalid(self.name, bracketed(items), why))
    }
}

fn bracketed<S: AsRef<str>>(items: &[S]) -> String {
    let items: Vec<&str> = items.iter().map(AsRef::as_ref).collect();
    format!("[{}]", items.join(", "))
}

fn is_replica_pair(item: &str) -> bool {
    let number = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    item.split_once(':').is_some_and(|(partition, broker)| number(partition) && number(broker))
}

fn is_auto_offset_reset(text: &str) -> bool {
    matches!(text, "latest" | "earliest")
        || text
            .strip_prefix("by_duration:")
            .is_some_and(|text| java::parse_duration_ms(text).is_some_and(|ms| ms >= 0))
}

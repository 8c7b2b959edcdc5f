//! The Apache Kafka scripts that Barnabas does not implement. Running one prints which feature is missing.

const MISSING: &[(&str, &str)] =
    &[("kafka-jmx", "Barnabas has no JMX. It serves Prometheus metrics at barnabas.metrics.listener")];

/// The names of the scripts, without `.sh`.
pub fn names() -> impl Iterator<Item = &'static str> {
    MISSING.iter().map(|(name, _)| *name)
}

/// The message for a missing tool. The prefix `kafka-` is optional.
pub fn explain(called: &str) -> Option<String> {
    let is_called = |name: &str| name == called || name.strip_prefix("kafka-") == Some(called);
    let (name, reason) = MISSING.iter().find(|(name, _)| is_called(name))?;
    Some(format!("{name} is not available: {reason}."))
}

//! What a topic asks of the schemas of its records.

use super::entry::Properties;
use super::error::ConfigError;
use super::static_config::StaticConfig;

/// The class names of the strategies, in the order of [`SubjectStrategy`].
pub(super) const STRATEGIES: &[&str] = &[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

/// What to do if a topic validates schemas and a broker has no registry.
pub const NO_REGISTRY_ADVICE: &str = "Set confluent.schema.registry.url or barnabas.schema.registry.listener in the \
                                      properties of every broker, or switch the validation off";

/// Names the subject that must have a record's schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SubjectStrategy {
    /// `orders-key` or `orders-value`.
    Topic,
    /// The schema's own name, such as `shop.Order`.
    Record,
    /// Both, such as `orders-shop.Order`.
    TopicAndRecord,
}

impl SubjectStrategy {
    pub(super) fn named(class: &str) -> SubjectStrategy {
        match STRATEGIES.iter().position(|name| *name == class) {
            Some(1) => SubjectStrategy::Record,
            Some(2) => SubjectStrategy::TopicAndRecord,
            _ => SubjectStrategy::Topic,
        }
    }
}

/// Refuses a topic that switches validation on while this node, a broker, has no registry. A controller without the
/// broker role does not know the brokers' files, so it accepts the topic.
pub(super) fn require_registry(topic: &Properties, file: &StaticConfig) -> Result<(), ConfigError> {
    let is_set = |name: &str| file.str(name).is_some_and(|value| !value.is_empty());
    if !file.roles.broker
        || is_set("confluent.schema.registry.url")
        || is_set("barnabas.schema.registry.listener")
    {
        return Ok(());
    }
    let is_on = |name: &&str| topic.get(*name).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    match ["confluent.key.schema.validation", "confluent.value.schema.validation"].into_iter().find(is_on) {
        Some(name) => {
            let message = format!(
                "{name} needs a schema registry, and node {} has none. {NO_REGISTRY_ADVICE}",
                file.node_id
            );
            Err(ConfigError::about(name, message))
        }
        None => Ok(()),
    }
}

//! What unset configs mean unless `barnabas.defaults=kafka` (decision 0046). A value that is set keeps Kafka's meaning.

use super::entry::{ConfigLayers, ConfigSource, Properties};
use super::registry::{Scope, lookup};
use super::synonyms;

pub const DEFAULTS: &str = "barnabas.defaults";
pub const MIN_IN_SYNC_REPLICAS: &str = "min.insync.replicas";
pub const SHARE_ISOLATION_LEVEL: &str = "share.isolation.level";

/// The replication factor of a topic for which nobody has chosen one, if there are enough brokers.
pub const REPLICAS: usize = 3;

/// Every example file spells out this default, so it is nobody's choice.
const EXAMPLE_RETENTION_MS: &str = "604800000";

/// Whether this value of `barnabas.defaults` leaves the safe defaults on.
pub fn are_on(value: Option<&str>) -> bool {
    value.is_none_or(|value| value.trim() != "kafka")
}

/// The default of `min.insync.replicas` for a partition. Replicas that are still being added must not count, or a
/// growing partition would refuse writes until they have caught up.
pub fn min_in_sync_replicas(replicas: &[i32], adding: &[i32]) -> usize {
    if replicas.len().saturating_sub(adding.len()) >= REPLICAS { 2 } else { 1 }
}

impl ConfigLayers<'_> {
    pub fn has_safe_defaults(&self) -> bool {
        are_on(self.broker_value(DEFAULTS))
    }

    /// Whether this broker config has its safe meaning.
    pub fn has_safe_default_for(&self, name: &str) -> bool {
        self.has_safe_defaults() && !self.is_set(name)
    }

    fn is_set(&self, name: &str) -> bool {
        [self.broker, self.cluster, self.file].iter().any(|layer| layer.contains_key(name))
    }

    /// Whether the topic or the broker sets this topic config.
    pub(crate) fn sets(&self, topic: &Properties, name: &str) -> bool {
        topic.contains_key(name) || synonyms::of_topic_config(name).iter().any(|(name, _)| self.is_set(name))
    }

    /// Whether a share group with these configs gets only committed records.
    pub fn shares_committed_records(&self, group: &Properties) -> bool {
        match group.get(SHARE_ISOLATION_LEVEL) {
            Some(level) => level.trim() == "read_committed",
            None => self.has_safe_defaults(),
        }
    }

    /// Whether a topic with these configs syncs every record because nothing says otherwise.
    pub fn syncs_by_default(&self, topic: &Properties) -> bool {
        self.has_safe_defaults() && !self.sets(topic, "flush.messages") && !self.sets(topic, "flush.ms")
    }

    pub(super) fn has_default_retention(&self, topic: &Properties) -> bool {
        let row = lookup(Scope::Topic, "retention.ms").expect("the config is in the table");
        let (value, source) = self.topic_default(row);
        let is_chosen =
            source != ConfigSource::Default && value.as_deref().map(str::trim) != Some(EXAMPLE_RETENTION_MS);
        !topic.contains_key(row.name) && !is_chosen
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configs::TopicConfig;

    fn properties(text: &str) -> Properties {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn only_unset_configs_differ_from_kafka() {
        const NEVER: i64 = i64::MAX;
        // The topic's configs and the file; then `flush.messages`, `replicates_acks_1` and `keeps_backfills`.
        for (topic, file, expected) in [
            ("", "", (1, true, true)),
            ("", "barnabas.defaults=kafka", (NEVER, false, false)),
            ("flush.messages=1", "barnabas.defaults=kafka", (1, false, false)),
            ("flush.messages=1", "", (1, true, true)),
            ("flush.messages=2", "", (2, false, true)),
            ("flush.ms=100", "", (NEVER, false, true)),
            ("flush.ms=100 flush.messages=1", "", (1, false, true)),
            ("", "log.flush.interval.messages=10000", (10_000, false, true)),
            ("", "log.flush.scheduler.interval.ms=3000", (NEVER, false, true)),
            ("", "log.retention.hours=168", (1, true, true)),
            ("", "log.retention.hours=24", (1, true, false)),
            ("retention.ms=604800000", "", (1, true, false)),
        ] {
            let none = Properties::new();
            let layers = ConfigLayers { broker: &none, cluster: &none, file: &properties(file) };
            let config = TopicConfig::effective(&properties(topic), layers);
            let found = (config.flush_messages, config.replicates_acks_1, config.keeps_backfills);
            assert_eq!(found, expected, "{topic}; {file}");
        }
    }
}

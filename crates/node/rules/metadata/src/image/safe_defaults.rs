//! The safe defaults that depend on the cluster (decision 0046). The controller stores whether they are in force, so
//! that it and the leaders agree on `min.insync.replicas`.

use balancer::state::Key;

use super::{ConfigResource, MetadataImage};
use crate::configs::safe_defaults::{
    MIN_IN_SYNC_REPLICAS, REPLICAS, SHARE_ISOLATION_LEVEL, min_in_sync_replicas,
};
use crate::configs::{ConfigLayers, ConfigSource, Entry, Properties, Synonym};

impl MetadataImage {
    /// False with `barnabas.defaults=kafka`, and while any node is Kafka's or of an older release.
    pub fn has_safe_replica_defaults(&self) -> bool {
        self.balancer_state().has(Key::SafeDefaults)
    }

    /// Whether `safe_defaults::min_in_sync_replicas` applies to a topic with these configs.
    pub fn has_default_minimum(&self, topic: &Properties, layers: ConfigLayers<'_>) -> bool {
        let is_unset = match layers.cluster.get(MIN_IN_SYNC_REPLICAS) {
            // A controller that does not know the mark may have changed the value.
            Some(stored) => {
                stored == "1"
                    && self.balancer_state().has(Key::MinimumUnset)
                    && !layers.broker.contains_key(MIN_IN_SYNC_REPLICAS)
                    && !topic.contains_key(MIN_IN_SYNC_REPLICAS)
            }
            None => !layers.sets(topic, MIN_IN_SYNC_REPLICAS),
        };
        is_unset && self.has_safe_replica_defaults()
    }

    /// The replicas of a new topic if `default.replication.factor` is unset, while the safe defaults are in force.
    pub fn default_replicas(&self) -> usize {
        let state = self.balancer_state();
        let is_leaving = |id| state.intent(id).is_some_and(|intent| intent.is_leaving());
        let brokers = self.cluster.brokers.values();
        brokers
            .filter(|broker| broker.takes_new_replicas() && !is_leaving(broker.id))
            .count()
            .clamp(1, REPLICAS)
    }

    /// Puts the safe defaults in the place of Kafka's, in the description of an existing topic.
    pub fn show_topic_defaults(&self, topic: &str, layers: ConfigLayers<'_>, entries: &mut [Entry]) {
        let first = self.topics.by_name(topic).and_then(|topic| topic.partitions.get(&0));
        let minimum = first.map_or(1, |first| min_in_sync_replicas(&first.replicas, &first.adding_replicas));
        self.show_defaults_of(self.properties(&ConfigResource::topic(topic)), minimum, layers, entries);
    }

    /// `minimum` is the default `min.insync.replicas` for the topic's replicas.
    pub(crate) fn show_defaults_of(
        &self,
        topic: &Properties,
        minimum: usize,
        layers: ConfigLayers<'_>,
        entries: &mut [Entry],
    ) {
        if layers.syncs_by_default(topic) {
            show(entries, "flush.messages", 1);
        }
        if minimum > 1 && self.has_default_minimum(topic, layers) {
            show(entries, MIN_IN_SYNC_REPLICAS, minimum);
        }
    }

    /// The same in the description of a group.
    pub fn show_group_defaults(&self, name: &str, layers: ConfigLayers<'_>, entries: &mut [Entry]) {
        let group = self.properties(&ConfigResource::new(ConfigResource::GROUP, name));
        if !group.contains_key(SHARE_ISOLATION_LEVEL) && layers.shares_committed_records(group) {
            show(entries, SHARE_ISOLATION_LEVEL, "read_committed");
        }
    }

    /// The same in the description of a broker.
    pub fn show_broker_defaults(&self, layers: ConfigLayers<'_>, entries: &mut [Entry]) {
        const FACTOR: &str = "default.replication.factor";
        if layers.syncs_by_default(&Properties::new()) {
            show(entries, "log.flush.interval.messages", 1);
        }
        if self.has_safe_replica_defaults() && !layers.file.contains_key(FACTOR) {
            show(entries, FACTOR, self.default_replicas());
        }
    }
}

fn show(entries: &mut [Entry], name: &str, value: impl ToString) {
    let Some(entry) = entries.iter_mut().find(|entry| entry.name == name) else { return };
    entry.value = Some(value.to_string());
    entry.source = ConfigSource::Default;
    if let Some(default) = entry.synonyms.pop() {
        entry.synonyms = vec![Synonym { value: entry.value.clone(), ..default }];
    }
}

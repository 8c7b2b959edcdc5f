//! The topics that an application creates for itself, with the JVM's configs.

use std::collections::BTreeMap;

use crate::{StoreKind, StoreSpec};

const DAY_MS: i64 = 86_400_000;

/// A repartition topic or a changelog.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct InternalTopic {
    /// The name, with the application id.
    pub name: String,
    /// The number of partitions, if the topology fixes it.
    pub partitions: Option<i32>,
    /// The store, if the topic is a changelog.
    pub store: Option<StoreSpec>,
}

impl InternalTopic {
    /// The configs with which the topic is created.
    ///
    /// `settings` are the application's settings that begin with `topic.`, without that prefix. They win over the defaults,
    /// but not over the times that follow from the store's retention. The store's own configs win over all.
    pub fn configs(
        &self,
        settings: &BTreeMap<String, String>,
        additional_retention_ms: i64,
    ) -> BTreeMap<String, String> {
        let kind = self.store.as_ref().map(|store| store.kind);
        let defaults: &[_] = match kind {
            None => &[("cleanup.policy", "delete"), ("retention.ms", "-1"), ("segment.bytes", "52428800")],
            Some(StoreKind::KeyValue | StoreKind::Versioned { .. }) => &[("cleanup.policy", "compact")],
            Some(StoreKind::Window { keeps_duplicates: true, .. }) => &[("cleanup.policy", "delete")],
            Some(_) => &[("cleanup.policy", "compact,delete")],
        };
        let time = match kind {
            Some(StoreKind::Versioned { history_ms }) => {
                Some(("min.compaction.lag.ms", history_ms.saturating_add(DAY_MS)))
            }
            Some(StoreKind::Window { retention_ms, .. } | StoreKind::Session { retention_ms, .. }) => {
                Some(("retention.ms", retention_ms.saturating_add(additional_retention_ms)))
            }
            _ => None,
        };
        let defaults = defaults.iter().chain(&[("message.timestamp.type", "CreateTime")]);
        defaults
            .map(|(name, value)| (name.to_string(), value.to_string()))
            .chain(settings.clone())
            .chain(time.map(|(name, value)| (name.to_string(), value.to_string())))
            .chain(self.store.iter().flat_map(|store| store.topic_configs.clone()))
            .collect()
    }
}

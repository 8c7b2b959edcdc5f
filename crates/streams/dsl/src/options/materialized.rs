//! The options of the store of a table.

use std::collections::BTreeMap;
use std::time::Duration;

use streams_topology::{StoreKind, StoreSpec};

use super::{Choice, constructors, named};
use crate::graph::Graph;
use crate::windows::millis;

/// The options of a store that do not depend on its types.
#[derive(Clone, Default)]
pub(crate) struct StoreOptions {
    pub name: Option<String>,
    pub is_in_memory: bool,
    pub is_uncached: bool,
    pub is_unlogged: bool,
    pub topic_configs: BTreeMap<String, String>,
    pub retention_ms: Option<i64>,
    pub history_ms: Option<i64>,
}

impl StoreOptions {
    pub fn spec(&self, name: &str, kind: StoreKind) -> StoreSpec {
        let is_versioned = matches!(kind, StoreKind::Versioned { .. });
        let mut spec = StoreSpec::new(name, kind);
        spec.is_persistent = !self.is_in_memory;
        spec.is_cached = !self.is_uncached && !is_versioned;
        spec.is_logged = !self.is_unlogged;
        spec.topic_configs = self.topic_configs.clone();
        spec
    }

    /// The store of a table without windows.
    pub fn table_spec(&self, graph: &mut Graph, prefix: &str) -> StoreSpec {
        let name = graph.store_name(self.name.as_deref(), prefix);
        if self.retention_ms.is_some() {
            tracing::warn!(
                "the retention of the store {name} has no effect, because the store has no windows"
            );
        }
        self.spec(
            &name,
            self.history_ms.map_or(StoreKind::KeyValue, |history_ms| StoreKind::Versioned { history_ms }),
        )
    }

    /// The name and the retention of the store of windows that are needed for `needed_ms`.
    pub fn for_windows(&self, graph: &mut Graph, prefix: &str, needed_ms: i64) -> (String, i64) {
        let name = graph.store_name(self.name.as_deref(), prefix);
        let retention_ms = self.retention_ms.unwrap_or(needed_ms);
        if retention_ms < needed_ms {
            graph.refuse(format!(
                "the store {name} has a retention of {retention_ms} ms, but its windows and their grace need {needed_ms} ms"
            ));
        }
        if self.history_ms.is_some() {
            graph.refuse(format!("the store {name} has windows, so it cannot be versioned"));
        }
        (name, retention_ms)
    }
}

/// The store of a table. By default it is on disk, has a cache, and writes a changelog.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let store = Materialized::named("counts").in_memory().without_caching();
/// builder.stream::<String, String>("clicks").group_by_key().count_with(store);
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
pub struct Materialized<K, V> {
    pub(crate) keys: Choice<K>,
    pub(crate) values: Choice<V>,
    pub(crate) store: StoreOptions,
}

constructors!(Materialized, keys: K, values: V);
named!(Materialized, K, V);

impl<K, V> Materialized<K, V> {
    pub(crate) fn of(keys: Choice<K>, values: Choice<V>) -> Self {
        Materialized { keys, values, store: StoreOptions::default() }
    }

    /// Names the store, and so its changelog `<application id>-<name>-changelog`. Queries find the store by this name.
    pub fn name(mut self, name: &str) -> Self {
        self.store.name = Some(name.to_owned());
        self
    }

    /// Keeps the store in memory.
    pub fn in_memory(mut self) -> Self {
        self.store.is_in_memory = true;
        self
    }

    /// Sends every update downstream at once, and not only the last one of each key before a commit.
    pub fn without_caching(mut self) -> Self {
        self.store.is_uncached = true;
        self
    }

    /// Writes no changelog, so that the store cannot be restored.
    pub fn without_logging(mut self) -> Self {
        self.store.is_unlogged = true;
        self
    }

    /// Sets a configuration of the changelog topic.
    pub fn topic_config(mut self, name: &str, value: &str) -> Self {
        self.store.topic_configs.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Keeps windows for longer than their aggregation needs them, for queries.
    pub fn retention(mut self, retention: Duration) -> Self {
        self.store.retention_ms = Some(millis(retention));
        self
    }

    /// Keeps the earlier versions of each row for `history`. Joins then read the row that was valid at the time of a
    /// record, and a late record does not replace a newer row.
    pub fn versioned(mut self, history: Duration) -> Self {
        self.store.history_ms = Some(millis(history));
        self
    }
}

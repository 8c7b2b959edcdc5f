//! Suppression: a table holds back the updates of each key, and sends only the last one.

mod buffer;
mod processor;

use std::sync::Arc;
use std::time::Duration;

use streams_topology::{Data, Item, SerdeOf, Session, StoreKind, StoreSpec, Windowed};

use crate::graph::{Graph, Kind, Make, NodeId, TableRole};
use crate::options::StoreOptions;
use crate::step::make;
use crate::table::KTable;
use crate::windows::millis;
use processor::{Rules, Suppression};

/// How long a table holds back the updates of a key, and how much it may hold. Only records move time: without new
/// records, nothing is sent. The buffer is in memory and has a changelog.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let counts = builder.stream::<String, String>("clicks").group_by_key().count();
/// let rarely = Suppressed::until_time_limit(Duration::from_secs(30)).max_records(10_000);
/// counts.suppress(rarely).to_stream().to("counts");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
pub struct Suppressed<K> {
    /// `None` if a row waits for the end of its window, which `window_end` gives.
    limit_ms: Option<i64>,
    window_end: Option<fn(&K) -> i64>,
    rows_max: usize,
    bytes_max: usize,
    emits_when_full: bool,
    store: StoreOptions,
}

/// A key with a window.
pub trait WindowedKey {
    /// The end of the window, in milliseconds since 1970.
    fn window_end(&self) -> i64;
}

impl<K> WindowedKey for Windowed<K> {
    fn window_end(&self) -> i64 {
        self.end
    }
}

impl<K> WindowedKey for Session<K> {
    fn window_end(&self) -> i64 {
        self.end
    }
}

impl<K> Suppressed<K> {
    /// Sends a key when stream time is `limit` past its first update in the buffer. A full buffer sends its oldest key
    /// early.
    pub fn until_time_limit(limit: Duration) -> Suppressed<K> {
        Suppressed {
            limit_ms: Some(millis(limit)),
            window_end: None,
            rows_max: usize::MAX,
            bytes_max: usize::MAX,
            emits_when_full: true,
            store: StoreOptions { is_in_memory: true, is_uncached: true, ..StoreOptions::default() },
        }
    }

    /// Sends only the final result of each window, when it closes. A full buffer stops the application.
    pub fn until_window_closes() -> Suppressed<K>
    where
        K: WindowedKey,
    {
        let open = Suppressed::until_time_limit(Duration::ZERO);
        Suppressed { limit_ms: None, window_end: Some(K::window_end), emits_when_full: false, ..open }
    }

    /// Limits the number of keys in the buffer of each task.
    pub fn max_records(self, count: usize) -> Self {
        Suppressed { rows_max: count, ..self }
    }

    /// Limits the size of the buffer of each task.
    pub fn max_bytes(self, bytes: usize) -> Self {
        Suppressed { bytes_max: bytes, ..self }
    }

    /// Lets a full buffer stop the application, so that no key is sent early.
    pub fn shut_down_when_full(self) -> Self {
        Suppressed { emits_when_full: false, ..self }
    }

    /// Names the node, and its store `<name>-store`.
    pub fn name(mut self, name: &str) -> Self {
        self.store.name = Some(name.to_owned());
        self
    }

    /// Writes no changelog, so that a restart loses the updates in the buffer.
    pub fn without_logging(mut self) -> Self {
        self.store.is_unlogged = true;
        self
    }

    /// Sets a configuration of the changelog topic.
    pub fn topic_config(mut self, name: &str, value: &str) -> Self {
        self.store.topic_configs.insert(name.to_owned(), value.to_owned());
        self
    }
}

impl<K: Item, V: Item> KTable<K, V> {
    /// Holds back updates, and sends only the last one of each key.
    pub fn suppress(&self, suppressed: Suppressed<K>) -> KTable<K, V>
    where
        K: Data,
        V: Data,
    {
        let (keys, values) = (self.keys.clone(), self.values.clone());
        self.suppress_with(suppressed, keys.unwrap_or_else(K::serde), values.unwrap_or_else(V::serde))
    }

    /// [`suppress`](Self::suppress) with the serdes of the buffer.
    pub fn suppress_with(
        &self,
        suppressed: Suppressed<K>,
        keys: SerdeOf<K>,
        values: SerdeOf<V>,
    ) -> KTable<K, V> {
        let Suppressed { limit_ms, window_end, rows_max, bytes_max, emits_when_full, store } = suppressed;
        let mut graph = self.place.graph();
        let (name, spec) = names(&mut graph, &store);
        let wait_ms = wait_ms(&mut graph, self.place.node, &name, limit_ms);
        let rules = Rules { wait_ms, rows_max, bytes_max, emits_when_full };
        let suppression = Suppression::new(&spec, rules, window_end, (&keys, &values));
        let view = suppression.view(&self.view);
        let node =
            add_node(&mut graph, self.place.node, name, spec, make(Arc::new(move |_| suppression.clone())));
        KTable {
            place: self.place.at(node),
            keys: Some(keys),
            values: Some(values),
            view,
            queryable_name: None,
        }
    }
}

fn names(graph: &mut Graph, options: &StoreOptions) -> (String, StoreSpec) {
    let name = options.name.clone().unwrap_or_else(|| graph.name("KTABLE-SUPPRESS-"));
    let store = graph
        .store_name(options.name.as_ref().map(|name| format!("{name}-store")).as_deref(), "KTABLE-SUPPRESS-");
    (name, options.spec(&store, StoreKind::KeyValue))
}

fn wait_ms(graph: &mut Graph, table: NodeId, name: &str, limit_ms: Option<i64>) -> i64 {
    if graph.is_versioned(table) {
        graph.refuse(format!(
            "{name} cannot suppress a versioned table: give the table a store without versions first"
        ));
    }
    limit_ms.or_else(|| graph.window_grace_ms(table)).unwrap_or_else(|| {
        graph.refuse(format!(
            "{name} waits for windows to close, but its table does not come from a windowed aggregation"
        ));
        0
    })
}

fn add_node(graph: &mut Graph, table: NodeId, name: String, store: StoreSpec, make: Make) -> NodeId {
    graph.send_old_values(table, true);
    let id = graph.add(name, Kind::Processor(make), &[table]);
    let node = &mut graph.nodes[id];
    (node.table, node.is_versioned) = (Some(TableRole::Suppression), Some(false));
    node.stores.push(store);
    id
}

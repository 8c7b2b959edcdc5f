//! The store of a table without windows, and the processor that keeps a table in it and forwards its changes.

use std::sync::Arc;

use streams_topology::{
    BoxError, Change, Context, Item, KeyValueStore, Outcome, Processor, Put, Record, SerdeOf, StoreKind,
    StoreSpec, TaskContext, Timestamped, VersionedStore,
};

use super::View;
use crate::graph::{Flags, Make};
use crate::nulls::{NO_KEY, into_present, present, skip};
use crate::step::{forward, make};

#[derive(Clone)]
pub(crate) struct TableStore<K, V> {
    /// The latest rows, also of a versioned store.
    latest: KeyValueStore<K, V>,
    versions: Option<VersionedStore<K, V>>,
    pub keys: SerdeOf<K>,
    pub values: SerdeOf<V>,
}

impl<K: Item, V: Item> TableStore<K, V> {
    pub fn new(spec: StoreSpec, keys: SerdeOf<K>, values: SerdeOf<V>) -> TableStore<K, V> {
        let versions = history_ms(&spec)
            .map(|_| VersionedStore::with_serdes(spec.clone(), keys.clone(), values.clone()));
        TableStore {
            latest: KeyValueStore::with_serdes(spec, keys.clone(), values.clone()),
            versions,
            keys,
            values,
        }
    }

    pub fn spec(&self) -> &StoreSpec {
        self.latest.spec()
    }

    pub fn is_versioned(&self) -> bool {
        self.versions.is_some()
    }

    pub fn get(&self, context: &TaskContext, key: &K) -> Result<Option<Timestamped<V>>, BoxError> {
        Ok(self.latest.get_timestamped(context, key)?)
    }

    pub fn view(&self) -> View<K, V> {
        let store = self.clone();
        let read =
            move |context: &mut TaskContext, key: &K, as_of: Option<i64>| match (&store.versions, as_of) {
                (Some(versions), Some(time)) => {
                    let version = versions.get_as_of(context, key, time)?;
                    Ok(version
                        .map(|version| Timestamped { value: version.value, timestamp: version.timestamp }))
                }
                _ => store.get(context, key),
            };
        View {
            stores: vec![self.spec().name.clone()],
            history_ms: history_ms(self.spec()),
            read: Arc::new(read),
        }
    }
}

fn history_ms(spec: &StoreSpec) -> Option<i64> {
    match spec.kind {
        StoreKind::Versioned { history_ms } => Some(history_ms),
        _ => None,
    }
}

/// Where a processor puts the changes of its table: into its store if it has one, and to its children.
pub(crate) struct Output<K, V> {
    store: Option<TableStore<K, V>>,
    pub flags: Flags,
    /// The cache of the store forwards the changes.
    is_cached: bool,
}

impl<K: Item, V: Item> Output<K, V> {
    pub fn new(store: Option<&TableStore<K, V>>, flags: Flags) -> Output<K, V> {
        Output { store: store.filter(|_| flags.is_stored).cloned(), flags, is_cached: false }
    }

    pub fn init(&mut self, context: &mut Context<K, Change<V>>) -> Outcome {
        if let Some(store) = self.store.as_ref().filter(|store| !store.is_versioned()) {
            self.is_cached = store.latest.forward_changes(context, self.flags.sends_old)?;
        }
        Ok(())
    }

    /// Whether [`emit`](Self::emit) uses the old value of a change.
    pub fn needs_old(&self) -> bool {
        self.flags.sends_old && !self.is_cached
    }

    /// The row of `key` in the store.
    pub fn row(&self, context: &TaskContext, key: Option<&K>) -> Result<Option<Timestamped<V>>, BoxError> {
        self.store.as_ref().zip(key).map_or(Ok(None), |(store, key)| store.get(context, key))
    }

    /// Stores and forwards a change that takes effect at `timestamp`, which can be later than the time of its record.
    pub fn emit(
        &self,
        context: &mut Context<K, Change<V>>,
        mut record: Record<K, Change<V>>,
        timestamp: i64,
    ) -> Outcome {
        let Some(change) = &mut record.value else { return Ok(()) };
        if !self.flags.sends_old {
            change.old = None;
        }
        if let Some(store) = &self.store {
            let Some(key) = &record.key else { return skip(context, NO_KEY) };
            let value = change.new.as_ref();
            change.is_latest = match &store.versions {
                Some(versions) => match versions.put(context, key, value, timestamp)? {
                    Put::Refused => return Ok(()),
                    outcome => matches!(outcome, Put::Latest),
                },
                None => {
                    // A deletion stores no timestamp, so the JVM logs it with the time of its record.
                    store.latest.put_at(
                        context,
                        key,
                        value,
                        if value.is_some() { timestamp } else { record.timestamp },
                    )?;
                    true
                }
            };
        }
        if self.is_cached { Ok(()) } else { forward(context, record.with_timestamp(timestamp)) }
    }
}

type Body<K, VIn, V> =
    Arc<dyn Fn(&Output<K, V>, &mut Context<K, Change<V>>, Record<K, VIn>) -> Outcome + Send + Sync>;

struct TableStep<K, VIn, V> {
    output: Output<K, V>,
    body: Body<K, VIn, V>,
}

impl<K: Item, VIn: Item, V: Item> Processor<K, VIn, K, Change<V>> for TableStep<K, VIn, V> {
    fn init(&mut self, context: &mut Context<K, Change<V>>) -> Outcome {
        self.output.init(context)
    }

    fn process(&mut self, context: &mut Context<K, Change<V>>, record: Record<K, VIn>) -> Outcome {
        (self.body)(&self.output, context, record)
    }
}

/// A processor whose result is a table.
pub(crate) fn table_step<K: Item, VIn: Item, V: Item>(
    store: Option<TableStore<K, V>>,
    body: Body<K, VIn, V>,
) -> Make {
    make(Arc::new(move |flags| TableStep { output: Output::new(store.as_ref(), flags), body: body.clone() }))
}

/// The processor that turns records into the changes of a table.
pub(crate) fn source_processor<K: Item, V: Item>(store: &TableStore<K, V>) -> Make {
    let (keys, values) = (store.keys.clone(), store.values.clone());
    table_step::<K, V, V>(
        Some(store.clone()),
        Arc::new(move |output, context, mut record| {
            let Some(key) = present(&keys, record.key.as_ref()) else { return skip(context, NO_KEY) };
            let old = output.row(context, output.needs_old().then_some(key))?.map(|row| row.value);
            let change = Change { new: into_present(&values, record.value.take()), old, is_latest: true };
            let timestamp = record.timestamp;
            output.emit(context, record.with_value(Some(change)), timestamp)
        }),
    )
}

//! The options of joins.

use std::sync::Arc;
use std::time::Duration;

use super::{Choice, StoreOptions, constructors, named};
use crate::windows::millis;

pub(crate) type KeyPartitioner<K> = Arc<dyn Fn(&K, i32) -> i32 + Send + Sync>;

/// The options of the join of a stream with a table. The serdes are those of the stream.
pub struct Joined<K, V> {
    pub(crate) keys: Choice<K>,
    pub(crate) values: Choice<V>,
    pub(crate) name: Option<String>,
    pub(crate) grace_ms: Option<i64>,
}

constructors!(Joined, keys: K, values: V);
named!(Joined, K, V);

impl<K, V> Joined<K, V> {
    fn of(keys: Choice<K>, values: Choice<V>) -> Self {
        Joined { keys, values, name: None, grace_ms: None }
    }

    /// Names the node of the join, its repartition topic and its buffer.
    pub fn name(self, name: &str) -> Self {
        Joined { name: Some(name.to_owned()), ..self }
    }

    /// Holds each record back for `grace` of stream time, so that late rows of the table still count. The table must be
    /// versioned.
    pub fn grace(self, grace: Duration) -> Self {
        Joined { grace_ms: Some(millis(grace)), ..self }
    }
}

/// The options of the join of two streams.
pub struct StreamJoined<K, V, VOther> {
    pub(crate) keys: Choice<K>,
    pub(crate) values: Choice<V>,
    pub(crate) other_values: Choice<VOther>,
    pub(crate) name: Option<String>,
    pub(crate) stores: StoreOptions,
}

constructors!(StreamJoined, keys: K, values: V, other_values: VOther);
named!(StreamJoined, K, V, VOther);

impl<K, V, VOther> StreamJoined<K, V, VOther> {
    fn of(keys: Choice<K>, values: Choice<V>, other_values: Choice<VOther>) -> Self {
        let stores = StoreOptions { is_uncached: true, ..StoreOptions::default() };
        StreamJoined { keys, values, other_values, name: None, stores }
    }

    /// Sets the start of the names of the nodes and the repartition topics.
    pub fn name(self, name: &str) -> Self {
        StreamJoined { name: Some(name.to_owned()), ..self }
    }

    /// Sets the start of the names of the stores. On the JVM, `StreamJoined.as` does this.
    pub fn store_name(mut self, name: &str) -> Self {
        self.stores.name = Some(name.to_owned());
        self
    }

    /// Keeps the stores in memory.
    pub fn in_memory(mut self) -> Self {
        self.stores.is_in_memory = true;
        self
    }

    /// Writes no changelogs, so that the stores cannot be restored.
    pub fn without_logging(mut self) -> Self {
        self.stores.is_unlogged = true;
        self
    }

    /// Sets a configuration of the changelog topics.
    pub fn topic_config(mut self, name: &str, value: &str) -> Self {
        self.stores.topic_configs.insert(name.to_owned(), value.to_owned());
        self
    }
}

/// The options of a join by a foreign key.
pub struct TableJoined<K, V, KOther, VOther> {
    pub(crate) keys: Choice<K>,
    pub(crate) values: Choice<V>,
    pub(crate) other_keys: Choice<KOther>,
    pub(crate) other_values: Choice<VOther>,
    pub(crate) name: Option<String>,
    pub(crate) partitioner: Option<KeyPartitioner<K>>,
    pub(crate) other_partitioner: Option<KeyPartitioner<KOther>>,
}

constructors!(TableJoined, keys: K, values: V, other_keys: KOther, other_values: VOther);
named!(TableJoined, K, V, KOther, VOther);

impl<K, V, KOther, VOther> TableJoined<K, V, KOther, VOther> {
    fn of(
        keys: Choice<K>,
        values: Choice<V>,
        other_keys: Choice<KOther>,
        other_values: Choice<VOther>,
    ) -> Self {
        TableJoined {
            keys,
            values,
            other_keys,
            other_values,
            name: None,
            partitioner: None,
            other_partitioner: None,
        }
    }

    /// Sets the start of the names of the nodes, the internal topics and the store of subscriptions.
    pub fn name(self, name: &str) -> Self {
        TableJoined { name: Some(name.to_owned()), ..self }
    }

    /// Gives the partition of a key of the left table from the number of partitions, if the hash of the key does not.
    pub fn partitioner(self, partitioner: impl Fn(&K, i32) -> i32 + Send + Sync + 'static) -> Self {
        TableJoined { partitioner: Some(Arc::new(partitioner)), ..self }
    }

    /// Gives the partition of a key of the right table from the number of partitions, if the hash of the key does not.
    pub fn other_partitioner(
        self,
        partitioner: impl Fn(&KOther, i32) -> i32 + Send + Sync + 'static,
    ) -> Self {
        TableJoined { other_partitioner: Some(Arc::new(partitioner)), ..self }
    }
}

//! The step that sends a stream through an internal topic, so that equal keys meet in one task.

use std::any::TypeId;
use std::sync::Arc;

use streams_topology::{
    BoxError, Destination, Item, Origin, Outcome, Serde, SerdeOf, Sink, SinkNode, Source, TimestampExtractor,
};

use super::{Graph, Kind, Make, NodeId};
use crate::nulls::present;
use crate::options::Partitioner;
use crate::step::{forward, pass, step};

/// Makes the sink and the source of a topic.
pub(crate) type TopicEnds = Arc<dyn Fn(&str) -> (SinkNode, Source) + Send + Sync>;

/// The typed parts of a repartitioning.
#[derive(Clone)]
pub(crate) struct Crossing {
    pub(super) ends: TopicEnds,
    pub(super) drop_null_keys: Make,
    pub(super) keep_null_keys: Make,
    pub(super) record_type: TypeId,
}

impl Crossing {
    pub fn new<K: Item, V: Item>(
        keys: &SerdeOf<K>,
        values: &SerdeOf<V>,
        partitioner: Option<Partitioner<K, V>>,
    ) -> Crossing {
        let ends = topic_ends(keys, values, partitioner);
        let keys = keys.clone();
        let drop_null_keys = step::<K, V, K, V>(Arc::new(move |context, record, _| {
            match present(&keys, record.key.as_ref()) {
                Some(_) => forward(context, record),
                None => Ok(()),
            }
        }));
        Crossing { ends, drop_null_keys, keep_null_keys: pass::<K, V>(), record_type: TypeId::of::<(K, V)>() }
    }
}

pub(crate) fn topic_ends<K: Item, V: Item>(
    keys: &SerdeOf<K>,
    values: &SerdeOf<V>,
    partitioner: Option<Partitioner<K, V>>,
) -> TopicEnds {
    let (keys, values): (SerdeOf<K>, _) = (Arc::new(WholeKey(keys.clone())), values.clone());
    Arc::new(move |topic| {
        let mut sink = Sink::with_serdes(topic, keys.clone(), values.clone());
        if let Some(partitioner) = partitioner.clone() {
            sink = sink.partitioner(move |topic, record, count| partitioner(topic, record, count));
        }
        let source = Source::with_serdes(topic, keys.clone(), values.clone());
        (sink.into(), source.timestamps(TimestampExtractor::FailOnInvalid))
    })
}

/// In a repartition topic of the JVM, all bytes of a windowed key choose the partition. In other topics the window does
/// not count.
struct WholeKey<K>(SerdeOf<K>);

impl<K: Item> Serde<K> for WholeKey<K> {
    fn serialize(&self, to: &mut Destination, value: &K, out: &mut Vec<u8>) -> Outcome {
        self.0.serialize(to, value, out)
    }

    fn deserialize(&self, from: &Origin, bytes: &[u8]) -> Result<K, BoxError> {
        self.0.deserialize(from, bytes)
    }

    fn null(&self) -> Option<K> {
        self.0.null()
    }

    fn is_null(&self, value: &K) -> bool {
        self.0.is_null(value)
    }
}

#[derive(Clone)]
pub(crate) struct Repartition {
    pub(super) crossing: Crossing,
    /// The numbered names of the sink, the filter and the source.
    pub(super) numbered: [String; 3],
    pub partitions: Option<i32>,
    /// False if the program asks for this step itself.
    pub may_merge: bool,
}

impl Repartition {
    /// The names of the sink, the filter and the source, if the name of the topic starts with `prefix`.
    pub(super) fn node_names(&self, prefix: &str) -> [String; 3] {
        if prefix.starts_with("KSTREAM") && ends_in_number(prefix) {
            return self.numbered.clone();
        }
        let topic = topic_name(prefix);
        ["sink", "filter", "source"].map(|part| format!("{topic}-{part}"))
    }
}

pub(super) fn topic_name(prefix: &str) -> String {
    format!("{}-repartition", prefix.strip_suffix("-repartition").unwrap_or(prefix))
}

/// Whether a name ends in a dash and a number of the counter.
pub(super) fn ends_in_number(name: &str) -> bool {
    name.rsplit_once('-')
        .is_some_and(|(_, end)| end.len() == 10 && end.bytes().all(|byte| byte.is_ascii_digit()))
}

impl Graph {
    /// Takes the three numbers of a repartitioning, which an operator takes even if it shares the topic of another.
    pub fn repartition(&mut self, crossing: Crossing) -> Repartition {
        let numbered =
            ["KSTREAM-SINK-", "KSTREAM-FILTER-", "KSTREAM-SOURCE-"].map(|prefix| self.name(prefix));
        Repartition { crossing, numbered, partitions: None, may_merge: true }
    }

    /// Repartitions the stream of `parent` for a join. Joins without a name share the topic of the join before them.
    pub fn repartition_for_join(
        &mut self,
        parent: NodeId,
        name: Option<String>,
        crossing: Crossing,
    ) -> NodeId {
        let repartition = self.repartition(crossing);
        if let (None, Some(shared)) = (&name, self.nodes[parent].join_repartition) {
            return shared;
        }
        let prefix = name.unwrap_or_else(|| self.nodes[parent].name.clone());
        let node = self.add(prefix, Kind::Repartition(repartition), &[parent]);
        self.nodes[parent].join_repartition = Some(node);
        node
    }

    /// Repartitions the stream of `parent` for an aggregation. The aggregations of a named grouping share its topic.
    pub fn repartition_for_group(&mut self, parent: NodeId, prefix: &str, crossing: Crossing) -> NodeId {
        let repartition = self.repartition(crossing);
        let is_shared = |id: &NodeId| {
            matches!(self.nodes[*id].kind, Kind::Repartition(_)) && self.nodes[*id].name == prefix
        };
        match self.children(parent).into_iter().find(is_shared) {
            Some(shared) => {
                self.postpone(shared);
                shared
            }
            None => self.add(prefix.to_owned(), Kind::Repartition(repartition), &[parent]),
        }
    }
}

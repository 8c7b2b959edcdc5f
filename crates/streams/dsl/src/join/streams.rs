//! The joins of two streams: their operators, nodes and stores. Each stream has a node that stores its records and a
//! node that looks for their partners in the store of the other stream.

use std::sync::Arc;

use streams_topology::{BoxError, Data, Item, SerdeOf, StoreKind, StoreSpec, WindowStore};

use super::stream_sides::{Side, self_join, store_records};
use super::unmatched::Unmatched;
use super::{JoinType, Joiner, mirrored, with_key, without_key};
use crate::graph::{Crossing, Effect, Graph, Kind, Make, NodeId, StreamJoin};
use crate::options::{StoreOptions, StreamJoined};
use crate::step::{make, pass};
use crate::stream::KStream;
use crate::windows::JoinWindows;

impl<K: Item, V: Item> KStream<K, V> {
    /// Joins each record with each record of `other` that has the same key and is close in time. The result has the
    /// later timestamp.
    pub fn join<VOther: Data, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&V, &VOther) -> VOut + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_join(other, move |left, right| Ok(joiner(left, right)), windows)
    }

    /// [`join`](Self::join) with a joiner that can fail.
    pub fn try_join<VOther: Data, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&V, &VOther) -> Result<VOut, BoxError> + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        let joiner = without_key(move |left, right| Some(joiner(left?, right?)));
        self.join_stream(other, JoinType::Inner, joiner, windows, StreamJoined::new())
    }

    /// [`join`](Self::join) with options, and with a joiner that also gets the key.
    pub fn join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&K, &V, &VOther) -> VOut + Send + Sync + 'static,
        windows: JoinWindows,
        joined: StreamJoined<K, V, VOther>,
    ) -> KStream<K, VOut> {
        self.try_join_with(other, move |key, left, right| Ok(joiner(key, left, right)), windows, joined)
    }

    /// [`join_with`](Self::join_with) with a joiner that can fail.
    pub fn try_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&K, &V, &VOther) -> Result<VOut, BoxError> + Send + Sync + 'static,
        windows: JoinWindows,
        joined: StreamJoined<K, V, VOther>,
    ) -> KStream<K, VOut> {
        let joiner = with_key(move |key, left, right| Some(joiner(key, left?, right?)));
        self.join_stream(other, JoinType::Inner, joiner, windows, joined)
    }

    /// [`join`](Self::join) that also sends each record of this stream that has no partner, when its window closes.
    pub fn left_join<VOther: Data, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&V, Option<&VOther>) -> VOut + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_left_join(other, move |left, right| Ok(joiner(left, right)), windows)
    }

    /// [`left_join`](Self::left_join) with a joiner that can fail.
    pub fn try_left_join<VOther: Data, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&V, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        let joiner = without_key(move |left, right| Some(joiner(left?, right)));
        self.join_stream(other, JoinType::Left, joiner, windows, StreamJoined::new())
    }

    /// [`left_join`](Self::left_join) with options, and with a joiner that also gets the key.
    pub fn left_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&K, &V, Option<&VOther>) -> VOut + Send + Sync + 'static,
        windows: JoinWindows,
        joined: StreamJoined<K, V, VOther>,
    ) -> KStream<K, VOut> {
        self.try_left_join_with(other, move |key, left, right| Ok(joiner(key, left, right)), windows, joined)
    }

    /// [`left_join_with`](Self::left_join_with) with a joiner that can fail.
    pub fn try_left_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&K, &V, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
        windows: JoinWindows,
        joined: StreamJoined<K, V, VOther>,
    ) -> KStream<K, VOut> {
        let joiner = with_key(move |key, left, right| Some(joiner(key, left?, right)));
        self.join_stream(other, JoinType::Left, joiner, windows, joined)
    }

    /// [`join`](Self::join) that also sends each record of either stream that has no partner, when its window closes.
    pub fn outer_join<VOther: Data, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(Option<&V>, Option<&VOther>) -> VOut + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        self.try_outer_join(other, move |left, right| Ok(joiner(left, right)), windows)
    }

    /// [`outer_join`](Self::outer_join) with a joiner that can fail.
    pub fn try_outer_join<VOther: Data, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(Option<&V>, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
        windows: JoinWindows,
    ) -> KStream<K, VOut>
    where
        K: Data,
        V: Data,
    {
        let joiner = without_key(move |left, right| Some(joiner(left, right)));
        self.join_stream(other, JoinType::Outer, joiner, windows, StreamJoined::new())
    }

    /// [`outer_join`](Self::outer_join) with options, and with a joiner that also gets the key.
    pub fn outer_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&K, Option<&V>, Option<&VOther>) -> VOut + Send + Sync + 'static,
        windows: JoinWindows,
        joined: StreamJoined<K, V, VOther>,
    ) -> KStream<K, VOut> {
        self.try_outer_join_with(other, move |key, left, right| Ok(joiner(key, left, right)), windows, joined)
    }

    /// [`outer_join_with`](Self::outer_join_with) with a joiner that can fail.
    pub fn try_outer_join_with<VOther: Item, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        joiner: impl Fn(&K, Option<&V>, Option<&VOther>) -> Result<VOut, BoxError> + Send + Sync + 'static,
        windows: JoinWindows,
        joined: StreamJoined<K, V, VOther>,
    ) -> KStream<K, VOut> {
        let joiner = with_key(move |key, left, right| Some(joiner(key, left, right)));
        self.join_stream(other, JoinType::Outer, joiner, windows, joined)
    }

    fn join_stream<VOther: Item, VOut: Item>(
        &self,
        other: &KStream<K, VOther>,
        join_type: JoinType,
        joiner: Joiner<K, V, VOther, VOut>,
        windows: JoinWindows,
        joined: StreamJoined<K, V, VOther>,
    ) -> KStream<K, VOut> {
        let keys = joined.keys.or(self.keys.as_ref().or(other.keys.as_ref()));
        let values = (joined.values.or(self.values.as_ref()), joined.other_values.or(other.values.as_ref()));
        let (name, other_node) = (joined.name.as_deref(), self.place.operand(&other.place));
        let mut graph = self.place.graph();
        let parents = [
            self.colocated(
                &mut graph,
                self.place.node,
                name.map(|name| format!("{name}-left")),
                (&keys, &values.0),
            ),
            other.colocated(
                &mut graph,
                other_node,
                name.map(|name| format!("{name}-right")),
                (&keys, &values.1),
            ),
        ];
        let layout = Layout::new(&mut graph, join_type, windows, name, &joined.stores);
        let left = WindowStore::with_serdes(layout.stores[0].clone(), keys.clone(), values.0.clone());
        let right = WindowStore::with_serdes(layout.stores[1].clone(), keys.clone(), values.1.clone());
        let unmatched = Unmatched::new(&layout.shared, windows);
        let unmatched = (join_type != JoinType::Inner).then_some(unmatched);
        let [keeps_left, keeps_right] = join_type.keeps();
        let left_side = Side::new(right.clone(), joiner.clone(), windows, (&keys, &values.0, &values.1));
        let right_side = Side::new(
            left.clone(),
            mirrored(joiner.clone()),
            windows.mirrored(),
            (&keys, &values.1, &values.0),
        );
        let (left_side, right_side) =
            (left_side.outer(&unmatched, true, keeps_left), right_side.outer(&unmatched, false, keeps_right));
        let processors = Processors {
            windowed: [store_records(left, &keys, &values.0), store_records(right, &keys, &values.1)],
            self_join: self_join(&layout.stores[0], joiner, windows, (&keys, &values.0)),
            sides: [make(Arc::new(move |_| left_side.clone())), make(Arc::new(move |_| right_side.clone()))],
            merge: pass::<K, VOut>(),
        };
        let merge = layout.add_nodes(&mut graph, parents, processors);
        drop(graph);
        KStream::new(self.place.at(merge), Some(keys), None, false)
    }

    /// The node from which a join gets the records of its keys. `node` is the node of this stream.
    pub(super) fn colocated(
        &self,
        graph: &mut Graph,
        node: NodeId,
        name: Option<String>,
        (keys, values): (&SerdeOf<K>, &SerdeOf<V>),
    ) -> NodeId {
        if self.needs_repartition {
            graph.repartition_for_join(node, name, Crossing::new(keys, values, None))
        } else {
            node
        }
    }
}

struct Processors {
    windowed: [Make; 2],
    sides: [Make; 2],
    merge: Make,
    self_join: Make,
}

/// The names and the stores of a join. Each pair has the left side first.
struct Layout {
    join_type: JoinType,
    windowed: [String; 2],
    sides: [String; 2],
    merge: String,
    stores: [StoreSpec; 2],
    /// The store of the records without a partner, which an inner join does not use.
    shared: StoreSpec,
}

impl Layout {
    fn new(
        graph: &mut Graph,
        join_type: JoinType,
        windows: JoinWindows,
        name: Option<&str>,
        options: &StoreOptions,
    ) -> Layout {
        let windowed = ["-this-windowed", "-other-windowed"]
            .map(|suffix| graph.name_or(name, suffix, "KSTREAM-WINDOWED-"));
        let (prefixes, suffixes, shared_suffix) = match join_type {
            JoinType::Inner => (["JOINTHIS", "JOINOTHER"], ["-this-join", "-other-join"], ""),
            JoinType::Left => {
                (["JOINTHIS", "OUTEROTHER"], ["-this-join", "-outer-other-join"], "-left-shared-join")
            }
            JoinType::Outer => {
                (["OUTERTHIS", "OUTEROTHER"], ["-outer-this-join", "-outer-other-join"], "-outer-shared-join")
            }
        };
        let numbered = prefixes.map(|prefix| graph.name(&format!("KSTREAM-{prefix}-")));
        let given_or = |given: Option<&str>, suffix: &str, numbered: &str| match given {
            Some(given) => format!("{given}{suffix}"),
            None => numbered.to_owned(),
        };
        let store_name =
            |suffix, numbered: &str| given_or(options.name.as_deref(), suffix, numbered) + "-store";
        let (size_ms, retention_ms) = (windows.size_ms(), windows.retention_ms());
        let stores = [0, 1].map(|side| {
            let kind = StoreKind::Window {
                size_ms,
                retention_ms,
                keeps_duplicates: true,
                is_indexed_by_time: false,
            };
            let mut store = options.spec(&store_name(suffixes[side], &numbered[side]), kind);
            store.logs_headers = true;
            store
        });
        let shared = store_name(shared_suffix, &numbered[0].replace(prefixes[0], "OUTERSHARED"));
        Layout {
            join_type,
            windowed,
            sides: [0, 1].map(|side| given_or(name, suffixes[side], &numbered[side])),
            merge: graph.name_or(name, "-merge", "KSTREAM-MERGE-"),
            stores,
            shared: options.spec(&shared, StoreKind::KeyValue),
        }
    }

    fn add_nodes(self, graph: &mut Graph, parents: [NodeId; 2], processors: Processors) -> NodeId {
        let is_inner = self.join_type == JoinType::Inner;
        let mut add = |name: &String, make: &Make, parent, store: &StoreSpec| {
            let node = graph.add(name.clone(), Kind::Processor(make.clone()), &[parent]);
            graph.nodes[node].stores.push(store.clone());
            node
        };
        let windowed = [0, 1].map(|side| {
            add(&self.windowed[side], &processors.windowed[side], parents[side], &self.stores[side])
        });
        let sides = [0, 1].map(|side| {
            add(&self.sides[side], &processors.sides[side], windowed[side], &self.stores[1 - side])
        });
        let merge = graph.add(self.merge, Kind::Processor(processors.merge), &sides);
        if is_inner {
            graph.stream_joins.push(StreamJoin { windowed, sides, merge, self_join: processors.self_join });
        } else {
            sides.iter().for_each(|side| graph.nodes[*side].stores.push(self.shared.clone()));
            graph.nodes[merge].effect = Effect::JoinsNullKeys;
        }
        graph.copartitioned.push(vec![merge]);
        merge
    }
}

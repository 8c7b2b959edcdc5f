//! Splits a stream into branches.

use std::sync::Arc;

use streams_topology::Item;

use super::KStream;
use crate::graph::{Effect, Kind, Make};
use crate::step::{pass, step};

type Predicate<K, V> = Arc<dyn Fn(Option<&K>, Option<&V>) -> bool + Send + Sync>;

/// A stream that is being split. Each record goes to the first branch whose predicate is true for it, or else to the
/// default branch if there is one.
///
/// ```
/// # use std::time::Duration;
/// # use streams_dsl::*;
/// # use streams_topology::*;
/// # let builder = StreamsBuilder::new();
/// let mut split = builder.stream::<String, i64>("orders").split();
/// split.branch_nullable(|_, cents| cents.is_none()).to("cancelled");
/// split.branch_nullable(|_, cents| cents.is_some_and(|cents| *cents > 100_000)).to("large");
/// split.default_branch().to("small");
/// # builder.build()?;
/// # Ok::<(), BoxError>(())
/// ```
pub struct BranchedKStream<K, V> {
    split: KStream<K, V>,
    predicates: Vec<Predicate<K, V>>,
}

impl<K: Item, V: Item> KStream<K, V> {
    /// Starts to split the stream into branches.
    pub fn split(&self) -> BranchedKStream<K, V> {
        let place = self.place.then("KSTREAM-BRANCH-", Effect::Other, pass::<K, V>());
        let split = KStream::new(place, self.keys.clone(), self.values.clone(), self.needs_repartition);
        BranchedKStream { split, predicates: Vec::new() }
    }
}

impl<K: Item, V: Item> BranchedKStream<K, V> {
    /// Names the split. The name of each branch starts with this name.
    pub fn named(self, name: &str) -> BranchedKStream<K, V> {
        self.split.place.rename(name);
        self
    }

    /// The records that no earlier branch takes and for which `predicate` is true. `None` is a null.
    pub fn branch_nullable(
        &mut self,
        predicate: impl Fn(Option<&K>, Option<&V>) -> bool + Send + Sync + 'static,
    ) -> KStream<K, V> {
        self.predicates.push(Arc::new(predicate));
        self.add_branch(self.predicates.len())
    }

    /// The records that no branch takes.
    pub fn default_branch(self) -> KStream<K, V> {
        self.add_branch(0)
    }

    fn add_branch(&self, number: usize) -> KStream<K, V> {
        let KStream { place, keys, values, needs_repartition } = self.split.clone();
        let predicates = self.predicates.clone();
        let mut graph = place.graph();
        graph.nodes[place.node].kind = Kind::Split(Arc::new(move |names| router(predicates.clone(), names)));
        let prefix = graph.nodes[place.node].name.clone();
        let name = graph.name_or(Some(&prefix), &number.to_string(), "");
        let node = graph.add(name, Kind::Processor(pass::<K, V>()), &[place.node]);
        graph.nodes[node].naming.push((node, prefix, String::new()));
        drop(graph);
        KStream::new(place.at(node), keys, values, needs_repartition)
    }
}

/// `branches` has a name for each predicate, and then the name of the default branch if there is one.
fn router<K: Item, V: Item>(predicates: Vec<Predicate<K, V>>, branches: Vec<String>) -> Make {
    step::<K, V, K, V>(Arc::new(move |context, record, _| {
        let taken =
            predicates.iter().position(|predicate| predicate(record.key.as_ref(), record.value.as_ref()));
        match branches.get(taken.unwrap_or(predicates.len())) {
            Some(branch) => Ok(context.forward_to(branch, record)?),
            None => Ok(()),
        }
    }))
}

//! Processors of the Processor API as operators of a stream.

use std::sync::Arc;

use streams_topology::{BoxError, FixedKeyProcessor, Item, Processor, ProcessorNode, Record, StoreSpec};

use super::KStream;
use crate::graph::{Effect, Place};

impl<K: Item, V: Item> KStream<K, V> {
    /// Gives each record to a processor, of which `supplier` creates one for each task. The processor can use `stores`.
    /// A store with the name of a table's store is that store.
    pub fn process<KOut: Item, VOut: Item, P: Processor<K, V, KOut, VOut>>(
        &self,
        supplier: impl Fn() -> P + Send + Sync + 'static,
        stores: &[&dyn AsRef<StoreSpec>],
    ) -> KStream<KOut, VOut> {
        KStream::new(
            add(&self.place, "KSTREAM-PROCESSOR-", ProcessorNode::new(supplier), stores),
            None,
            None,
            true,
        )
    }

    /// [`process`](Self::process) with a processor that cannot change keys, so that the stream needs no repartitioning.
    pub fn process_values<VOut: Item, P: FixedKeyProcessor<K, V, VOut>>(
        &self,
        supplier: impl Fn() -> P + Send + Sync + 'static,
        stores: &[&dyn AsRef<StoreSpec>],
    ) -> KStream<K, VOut> {
        let place = add(&self.place, "KSTREAM-PROCESSVALUES-", ProcessorNode::fixed_key(supplier), stores);
        KStream::new(place, self.keys.clone(), None, self.needs_repartition)
    }

    /// Gives each record to an asynchronous function, such as a call to another service. A task has at most `limit`
    /// open calls, and the results of one key keep their order.
    pub fn process_async<KOut: Item, VOut: Item, Call>(
        &self,
        limit: usize,
        function: impl Fn(Record<K, V>) -> Call + Send + Sync + 'static,
    ) -> KStream<KOut, VOut>
    where
        K: Eq + std::hash::Hash,
        Call: Future<Output = Result<Vec<Record<KOut, VOut>>, BoxError>> + Send + 'static,
    {
        let processor = ProcessorNode::asynchronous(limit, function);
        KStream::new(add(&self.place, "KSTREAM-PROCESSOR-", processor, &[]), None, None, true)
    }
}

/// The optimizer of the JVM takes a processor to change neither keys nor values. Its topics are the ones to match.
fn add(parent: &Place, prefix: &str, processor: ProcessorNode, stores: &[&dyn AsRef<StoreSpec>]) -> Place {
    let place = parent.then(prefix, Effect::Other, Arc::new(move |_| processor.clone()));
    let mut graph = parent.graph();
    graph.nodes[place.node].attached = stores.iter().map(|store| store.as_ref().clone()).collect();
    graph.return_number_if_named(place.node);
    place
}

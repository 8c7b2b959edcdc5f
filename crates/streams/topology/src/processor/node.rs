//! Processors without their types, as a task holds them.

use std::hash::Hash;
use std::marker::PhantomData;
use std::sync::Arc;
use std::task::Waker;

use super::asynchronous::Calls;
use super::fixed_key::Fixed;
use super::{Context, FixedKeyProcessor, Processor, Schedule, TaskContext};
use crate::record::{Parcel, RecordType, unpack};
use crate::{BoxError, Item, Outcome, Record};

/// A processor or a sink of one task.
#[allow(unused_variables)]
pub(crate) trait Node: Send {
    fn process(&mut self, cx: &mut TaskContext, parcel: &mut dyn Parcel) -> Outcome;

    fn init(&mut self, cx: &mut TaskContext) -> Outcome {
        Ok(())
    }

    fn punctuate(&mut self, cx: &mut TaskContext, schedule: Schedule, timestamp: i64) -> Outcome {
        Ok(())
    }

    fn flush(&mut self, cx: &mut TaskContext) -> Outcome {
        Ok(())
    }

    fn close(&mut self) {}

    /// Forwards the results of the calls that have ended.
    fn poll(&mut self, cx: &mut TaskContext, waker: &Waker) -> Outcome {
        Ok(())
    }

    /// For an asynchronous node, how many records it holds and how many it may hold.
    fn load(&self) -> Option<(usize, usize)> {
        None
    }
}

/// Makes a processor for each task. It has no type parameters, so a list can hold different ones.
#[derive(Clone)]
pub struct ProcessorNode {
    pub(crate) input: RecordType,
    pub(crate) output: RecordType,
    pub(crate) make: Arc<dyn Fn() -> Box<dyn Node> + Send + Sync>,
}

impl ProcessorNode {
    /// The node of a [`Processor`].
    pub fn new<K: Item, V: Item, KOut: Item, VOut: Item, P: Processor<K, V, KOut, VOut>>(
        supplier: impl Fn() -> P + Send + Sync + 'static,
    ) -> ProcessorNode {
        ProcessorNode {
            input: RecordType::of::<K, V>(),
            output: RecordType::of::<KOut, VOut>(),
            make: Arc::new(move || Box::new(Typed(supplier(), PhantomData))),
        }
    }

    /// The node of a [`FixedKeyProcessor`].
    pub fn fixed_key<K: Item, V: Item, VOut: Item, P: FixedKeyProcessor<K, V, VOut>>(
        supplier: impl Fn() -> P + Send + Sync + 'static,
    ) -> ProcessorNode {
        ProcessorNode::new::<K, V, K, VOut, _>(move || Fixed(supplier()))
    }

    /// A node that calls an asynchronous function for each record, and forwards the records that it returns.
    ///
    /// Up to `limit` calls of a task run at once. Records with the same key are called one after another, so their results
    /// keep their order. Records without a key have no order. A commit waits for all calls, so give them a timeout.
    pub fn asynchronous<K: Item + Eq + Hash, V: Item, KOut: Item, VOut: Item, F>(
        limit: usize,
        call: impl Fn(Record<K, V>) -> F + Send + Sync + 'static,
    ) -> ProcessorNode
    where
        F: Future<Output = Result<Vec<Record<KOut, VOut>>, BoxError>> + Send + 'static,
    {
        let call: super::asynchronous::Call<K, V, KOut, VOut> =
            Arc::new(move |record| Box::pin(call(record)));
        ProcessorNode {
            input: RecordType::of::<K, V>(),
            output: RecordType::of::<KOut, VOut>(),
            make: Arc::new(move || Box::new(Calls::new(call.clone(), limit.max(1)))),
        }
    }
}

type Types<K, V, KOut, VOut> = PhantomData<fn(K, V, KOut, VOut)>;

struct Typed<P, K, V, KOut, VOut>(P, Types<K, V, KOut, VOut>);

impl<K: Item, V: Item, KOut: Item, VOut: Item, P: Processor<K, V, KOut, VOut>> Node
    for Typed<P, K, V, KOut, VOut>
{
    fn process(&mut self, cx: &mut TaskContext, parcel: &mut dyn Parcel) -> Outcome {
        self.0.process(&mut Context::new(cx), unpack(parcel))
    }

    fn init(&mut self, cx: &mut TaskContext) -> Outcome {
        self.0.init(&mut Context::new(cx))
    }

    fn punctuate(&mut self, cx: &mut TaskContext, schedule: Schedule, timestamp: i64) -> Outcome {
        self.0.punctuate(&mut Context::new(cx), schedule, timestamp)
    }

    fn flush(&mut self, cx: &mut TaskContext) -> Outcome {
        self.0.flush(&mut Context::new(cx))
    }

    fn close(&mut self) {
        self.0.close();
    }
}

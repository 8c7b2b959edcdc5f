//! Turns closures into the processors of the graph. The closures are boxed first, so that the code around them is
//! compiled once for each combination of types, and not once for each operator of a program.

use std::sync::Arc;

use streams_topology::{Context, Item, Outcome, Processor, ProcessorNode, Record};

use crate::graph::{Flags, Make};

type Body<K, V, KOut, VOut> =
    Arc<dyn Fn(&mut Context<KOut, VOut>, Record<K, V>, Flags) -> Outcome + Send + Sync>;

struct Step<K, V, KOut, VOut> {
    body: Body<K, V, KOut, VOut>,
    flags: Flags,
}

impl<K: Item, V: Item, KOut: Item, VOut: Item> Processor<K, V, KOut, VOut> for Step<K, V, KOut, VOut> {
    fn process(&mut self, context: &mut Context<KOut, VOut>, record: Record<K, V>) -> Outcome {
        (self.body)(context, record, self.flags)
    }
}

/// A processor that keeps nothing between records.
pub(crate) fn step<K: Item, V: Item, KOut: Item, VOut: Item>(body: Body<K, V, KOut, VOut>) -> Make {
    make(Arc::new(move |flags| Step { body: body.clone(), flags }))
}

/// A processor that forwards each record as it is.
pub(crate) fn pass<K: Item, V: Item>() -> Make {
    step::<K, V, K, V>(Arc::new(|context, record, _| forward(context, record)))
}

/// A processor that `new` creates for each task.
pub(crate) fn make<K: Item, V: Item, KOut: Item, VOut: Item, P: Processor<K, V, KOut, VOut>>(
    new: Arc<dyn Fn(Flags) -> P + Send + Sync>,
) -> Make {
    Arc::new(move |flags| {
        let new = new.clone();
        ProcessorNode::new(move || new(flags))
    })
}

pub(crate) fn forward<K: Item, V: Item>(context: &mut Context<K, V>, record: Record<K, V>) -> Outcome {
    Ok(context.forward(record)?)
}

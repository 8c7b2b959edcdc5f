//! The Processor API: code of the user's own as a node of a topology.

mod asynchronous;
mod context;
mod delivery;
mod fixed_key;
mod node;
mod nulls;
mod schedule;

pub use context::{Context, TaskContext};
pub(crate) use delivery::Slot;
pub use fixed_key::{FixedKeyContext, FixedKeyProcessor, FixedKeyRecord};
pub(crate) use node::Node;
pub use node::ProcessorNode;
pub use nulls::NullPart;
pub use schedule::{PunctuationType, Schedule};

use crate::{Outcome, Record};

/// Takes records of `K` and `V`, and forwards any number of records of `KOut` and `VOut`.
///
/// Each task has its own instance and calls it from one thread at a time. An error or a panic goes to the
/// application's handler for processing errors.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// struct Double;
///
/// impl Processor<String, i64> for Double {
///     fn process(&mut self, cx: &mut Context<String, i64>, record: Record<String, i64>) -> Outcome {
///         let doubled = record.value.map(|number| number * 2);
///         Ok(cx.forward(record.with_value(doubled))?)
///     }
/// }
/// # Ok::<(), BoxError>(())
/// ```
#[allow(unused_variables)]
pub trait Processor<K, V, KOut = K, VOut = V>: Send + 'static {
    /// Runs once before the first record, when the stores are restored. Schedule punctuators here.
    fn init(&mut self, cx: &mut Context<KOut, VOut>) -> Outcome {
        Ok(())
    }

    /// Handles one record.
    fn process(&mut self, cx: &mut Context<KOut, VOut>, record: Record<K, V>) -> Outcome;

    /// Runs when one of the processor's schedules is due. `timestamp` is the stream time or the clock's time.
    fn punctuate(&mut self, cx: &mut Context<KOut, VOut>, schedule: Schedule, timestamp: i64) -> Outcome {
        Ok(())
    }

    /// Runs before each commit, after the caches upstream have flushed. What it writes or forwards is a part of the commit.
    fn flush(&mut self, cx: &mut Context<KOut, VOut>) -> Outcome {
        Ok(())
    }

    /// Runs when the task stops processing on this instance.
    fn close(&mut self) {}
}

/// A processor that consists of one function.
pub fn from_fn<K, V, KOut, VOut, F>(process: F) -> impl Processor<K, V, KOut, VOut>
where
    F: FnMut(&mut Context<KOut, VOut>, Record<K, V>) -> Outcome + Send + 'static,
{
    FromFn(process)
}

struct FromFn<F>(F);

impl<K, V, KOut, VOut, F> Processor<K, V, KOut, VOut> for FromFn<F>
where
    F: FnMut(&mut Context<KOut, VOut>, Record<K, V>) -> Outcome + Send + 'static,
{
    fn process(&mut self, cx: &mut Context<KOut, VOut>, record: Record<K, V>) -> Outcome {
        self.0(cx, record)
    }
}

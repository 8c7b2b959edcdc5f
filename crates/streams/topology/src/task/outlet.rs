//! The way out for the output of a call that has not returned, such as a punctuator that scans a large store.

use std::any::Any;
use std::sync::Arc;

use super::{Output, Task};
use crate::{Result, Stage, TaskContext};

/// The producer, as a task uses it in the middle of a call.
#[doc(hidden)]
pub trait Outlet: Any + Send {
    /// How much output a task may hold before it writes to the outlet.
    fn held_bytes_max(&self) -> usize;

    /// Takes a record, and blocks while the brokers lag behind. False means that writing has failed: the task then
    /// fails, and the outlet keeps the reason.
    fn write_blocking(&mut self, output: Output<'_>) -> bool;

    /// The number of partitions of a topic. None means that the lookup has failed, and the outlet keeps the reason.
    fn partitions_of(&mut self, topic: &Arc<str>) -> Option<i32>;
}

impl Task {
    /// Lends the outlet to the task for one call. Without an outlet, all output waits for `drain_output`.
    pub fn with_outlet<O: Outlet, T>(
        &mut self,
        outlet: Box<O>,
        call: impl FnOnce(&mut Task) -> T,
    ) -> (Box<O>, T) {
        self.cx.held_bytes_max = outlet.held_bytes_max();
        self.cx.outlet = Some(outlet);
        let result = call(self);
        self.cx.held_bytes_max = usize::MAX;
        let outlet: Box<dyn Any> = self.cx.outlet.take().expect("only this function takes the outlet");
        (outlet.downcast().expect("it is the outlet that was lent"), result)
    }
}

impl TaskContext {
    /// Empties the outbox if it holds too much. Call it before each write.
    #[inline]
    pub(crate) fn limit_output(&mut self) -> Result<()> {
        if self.outbox.bytes() < self.held_bytes_max { Ok(()) } else { self.write_to_outlet() }
    }

    #[cold]
    fn write_to_outlet(&mut self) -> Result<()> {
        self.check_alive()?;
        let Some(outlet) = &mut self.outlet else { return Ok(()) };
        let written =
            self.outbox.drain(|output| if outlet.write_blocking(output) { Ok(()) } else { Err(()) });
        written.map_err(|()| self.fail(Stage::Production, "the output cannot be written".into()))
    }
}

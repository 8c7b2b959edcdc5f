//! Carries records from node to node, depth first, and gives each error to its handler once.

use std::sync::Arc;

use super::{Node, TaskContext};
use crate::record::Parcel;
use crate::{
    BoxError, Bytes, Error, Failed, Failure, Outcome, RecordContext, Result, Stage, StateError, catch_panic,
};

/// A node's place in a task.
pub(crate) struct Slot {
    pub name: Arc<str>,
    /// None for a source, in a standby task, and while the node runs.
    pub node: Option<Box<dyn Node>>,
    pub children: Vec<usize>,
    pub stores: Vec<usize>,
    /// The null keys and the null values that the node's closure could not see.
    pub unseen_nulls: [u64; 2],
}

impl TaskContext {
    /// Gives the record to the current node's children, or to one of them.
    pub(crate) fn send(&mut self, parcel: &mut dyn Parcel, child: Option<&str>) -> Result<()> {
        let (timestamp, headers) = parcel.stamp();
        let own_timestamp = std::mem::replace(&mut self.record.timestamp, timestamp);
        let own_headers = (headers != self.record.headers)
            .then(|| std::mem::replace(&mut self.record.headers, headers.to_vec()));
        let result = match child {
            None => self.send_to_all(parcel),
            Some(name) => self.child(name).and_then(|child| self.deliver(child, parcel)),
        };
        self.record.timestamp = own_timestamp;
        if let Some(headers) = own_headers {
            self.record.headers = headers;
        }
        result
    }

    fn send_to_all(&mut self, parcel: &mut dyn Parcel) -> Result<()> {
        let Some(last) = self.slots[self.current].children.len().checked_sub(1) else { return Ok(()) };
        for position in 0..last {
            let child = self.slots[self.current].children[position];
            parcel.with_copy(&mut |copy| self.deliver(child, copy))?;
        }
        self.deliver(self.slots[self.current].children[last], parcel)
    }

    fn child(&self, name: &str) -> Result<usize> {
        let mut children = self.slots[self.current].children.iter().copied();
        children
            .find(|child| *self.slots[*child].name == *name)
            .ok_or_else(|| Error::Usage(format!("{} has no child named {name}", self.node_name())))
    }

    fn deliver(&mut self, child: usize, parcel: &mut dyn Parcel) -> Result<()> {
        self.run(child, |node, cx| node.process(cx, parcel))
    }

    /// Calls a node, if the slot has one. The node leaves its slot meanwhile, so that it can use the context.
    #[inline]
    pub(crate) fn run(
        &mut self,
        slot: usize,
        call: impl FnOnce(&mut dyn Node, &mut TaskContext) -> Outcome,
    ) -> Result<()> {
        let Some(mut node) = self.slots[slot].node.take() else { return Ok(()) };
        let caller = std::mem::replace(&mut self.current, slot);
        let result = match catch_panic(|| call(&mut *node, self)) {
            Ok(()) => self.check_alive(),
            Err(error) => self.handle(Stage::Processing, error),
        };
        self.current = caller;
        self.slots[slot].node = Some(node);
        result
    }

    #[inline]
    pub(crate) fn check_alive(&self) -> Result<()> {
        match &self.failed {
            None => Ok(()),
            Some(failed) => Err(failed.clone().into()),
        }
    }

    /// Asks the error handler about an error in the current node. `Ok` means that the record is dropped and work goes on.
    #[cold]
    pub(crate) fn handle(&mut self, stage: Stage, error: BoxError) -> Result<()> {
        self.check_alive()?;
        // A failed disk is not the record's fault, and skipping records would not mend it.
        if let Some(Error::State(StateError::Disk { .. } | StateError::Closed(_))) = error.downcast_ref() {
            return Err(self.fail(stage, error));
        }
        let response = self.config.handle(&Failure {
            stage,
            error: &*error,
            task: self.id,
            node: self.node_name(),
            context: &self.record,
            key: self.source_bytes.0.as_ref(),
            value: self.source_bytes.1.as_ref(),
        });
        self.has_new_work = true;
        response.dead_letters.into_iter().for_each(|record| self.outbox.push_record(record));
        if !response.resumes {
            return Err(self.fail(stage, error));
        }
        self.drop_record(&error.to_string());
        Ok(())
    }

    /// Asks the error handler about a record that the current node has held back. Returning the error would blame the
    /// record that has released it, and drop that one.
    #[doc(hidden)]
    #[cold]
    pub fn handle_buffered(
        &mut self,
        context: RecordContext,
        (key, value): (Option<Bytes>, Option<Bytes>),
        error: BoxError,
    ) -> Result<()> {
        let own_context = std::mem::replace(&mut self.record, context);
        let own_bytes = std::mem::replace(&mut self.source_bytes, (key, value));
        let result = self.handle(Stage::Processing, error);
        self.record = own_context;
        self.source_bytes = own_bytes;
        result
    }

    /// Stops the task for an error that skipping a record would not fix.
    #[doc(hidden)]
    pub fn stop_task(&mut self, error: BoxError) -> Error {
        self.fail(Stage::Processing, error)
    }

    /// Stops the task, unless an earlier error has stopped it.
    #[cold]
    pub(crate) fn fail(&mut self, stage: Stage, error: BoxError) -> Error {
        let (node, metadata) = (self.slots[self.current].name.clone(), self.record.metadata.clone());
        let failed = Failed { task: self.id, stage, node, metadata, source: error.into() };
        self.failed.get_or_insert(failed).clone().into()
    }
}

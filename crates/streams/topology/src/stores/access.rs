//! How a typed store finds its data, and how a task's stores reach their changelogs and their listeners.

use std::borrow::Cow;
use std::sync::Arc;

use streams_state::{Flushed, Log, OpenStore, SharedStore, Store};

use crate::{
    Context, Error, FixedKeyContext, Outcome, RecordContext, Result, Stage, StateError, StoreKind,
    TaskContext,
};

/// Something in which stores can be read: a processor's context, the test driver, or a query.
pub trait Stores {
    /// The instances of the store with this name: one for each task.
    #[doc(hidden)]
    fn find(&self, name: &str) -> Result<Parts<'_>>;
}

/// The instances of a store. There is at least one.
pub struct Parts<'a>(pub(crate) Cow<'a, [Attached]>);

/// A store with copies of what never changes about it, so that serdes run without its lock.
#[derive(Clone)]
pub(crate) struct Attached {
    pub store: SharedStore,
    pub topic: Arc<str>,
    pub kind: StoreKind,
}

impl Attached {
    pub fn new(store: SharedStore) -> Attached {
        let locked = store.lock();
        let (topic, kind) = (locked.topic().clone(), locked.spec().kind);
        drop(locked);
        Attached { store, topic, kind }
    }
}

type Forward = Arc<dyn Fn(&mut TaskContext, &Attached, &Flushed) -> Outcome + Send + Sync>;

/// The node from which a cache forwards its changes.
#[derive(Clone)]
pub(crate) struct Listener {
    pub slot: usize,
    pub wants_old: bool,
    pub forward: Forward,
}

/// A store of a task, or a global store that the task reads.
pub(crate) struct TaskStore {
    pub name: String,
    pub attached: Attached,
    /// None if another task owns the store.
    pub open: Option<OpenStore>,
    /// The number of the changelog topic in the outbox.
    pub topic: usize,
    pub listener: Option<Listener>,
}

impl TaskContext {
    fn store_index(&self, name: &str) -> Result<usize> {
        let mut connected = self.slots[self.current].stores.iter().copied();
        connected.find(|index| self.stores[*index].name == name).ok_or_else(|| {
            let node = self.node_name();
            Error::Usage(format!(
                "store {name} is not connected to {node}: pass the store to `process`, or name the processor in `add_store`"
            ))
        })
    }

    pub(super) fn writable_store(&self, name: &str) -> Result<usize> {
        let index = self.store_index(name)?;
        match self.stores[index].open {
            Some(_) => Ok(index),
            None => {
                Err(Error::Usage(format!("store {name} is global: only its own processor can write to it")))
            }
        }
    }

    /// Runs a write, whose changelog records go into the outbox.
    pub(super) fn write_store<T>(
        &mut self,
        index: usize,
        write: impl FnOnce(&mut Store, &RecordContext, Log) -> Result<T, StateError>,
    ) -> Result<T> {
        self.limit_output()?;
        self.has_new_work = true;
        let (store, outbox, partition) = (&self.stores[index], &mut self.outbox, self.id.partition);
        let mut log =
            |record: streams_state::ChangelogRecord| outbox.push_changelog(store.topic, partition, record);
        Ok(write(&mut store.attached.store.lock(), &self.record, &mut log)?)
    }

    /// Empties a store's cache into its changelog and to its listener's children.
    pub(crate) fn flush_cache(&mut self, index: usize) -> Result<()> {
        let (attached, listener) = (self.stores[index].attached.clone(), self.stores[index].listener.clone());
        self.leave_record(self.stream_time);
        let wants_old = listener.as_ref().is_some_and(|listener| listener.wants_old);
        let changes = self.write_store(index, |store, _, log| store.flush(wants_old, log));
        let changes = changes.map_err(|error| self.fail(Stage::Processing, error.into()))?;
        let Some(listener) = listener else { return Ok(()) };
        for mut change in changes {
            self.record = std::mem::take(&mut change.context);
            self.run(listener.slot, |_, cx| (listener.forward)(cx, &attached, &change))?;
        }
        Ok(())
    }
}

impl Stores for TaskContext {
    fn find(&self, name: &str) -> Result<Parts<'_>> {
        Ok(Parts(Cow::Borrowed(std::slice::from_ref(&self.stores[self.store_index(name)?].attached))))
    }
}

impl<K, V> Stores for Context<'_, K, V> {
    fn find(&self, name: &str) -> Result<Parts<'_>> {
        (**self).find(name)
    }
}

impl<K, V> Stores for FixedKeyContext<'_, K, V> {
    fn find(&self, name: &str) -> Result<Parts<'_>> {
        (**self).find(name)
    }
}

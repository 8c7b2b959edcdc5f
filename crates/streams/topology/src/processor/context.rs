//! What a processor can see and do.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use super::Slot;
use super::nulls::fails_on_unseen_nulls;
use super::schedule::Schedules;
use crate::error::place;
use crate::stores::TaskStore;
use crate::task::Outbox;
use crate::{
    Bytes, Failed, Header, Item, Outlet, Record, RecordContext, RecordMetadata, Result, TaskConfig, TaskId,
    TaskMetrics,
};

/// A key and a value.
pub(crate) type SourceBytes = (Option<Bytes>, Option<Bytes>);

/// The context of a processor whose output has the types `K` and `V`. It derefs to [`TaskContext`].
pub struct Context<'a, K, V> {
    task: &'a mut TaskContext,
    output: PhantomData<fn(K, V)>,
}

impl<'a, K: Item, V: Item> Context<'a, K, V> {
    pub(crate) fn new(task: &'a mut TaskContext) -> Context<'a, K, V> {
        Context { task, output: PhantomData }
    }

    /// Gives the record to each child in turn, and returns when all nodes downstream are done with it. After an error
    /// the task has failed: pass the error on.
    pub fn forward(&mut self, record: Record<K, V>) -> Result<()> {
        self.task.send(&mut Some(record), None)
    }

    /// Gives the record only to the child with this name.
    pub fn forward_to(&mut self, child: &str, record: Record<K, V>) -> Result<()> {
        self.task.send(&mut Some(record), Some(child))
    }
}

impl<K, V> Deref for Context<'_, K, V> {
    type Target = TaskContext;

    fn deref(&self) -> &TaskContext {
        self.task
    }
}

impl<K, V> DerefMut for Context<'_, K, V> {
    fn deref_mut(&mut self) -> &mut TaskContext {
        self.task
    }
}

/// The part of a processor's context that does not depend on its types. Stores take it as their first argument.
pub struct TaskContext {
    pub(crate) id: TaskId,
    pub(crate) application_id: Arc<str>,
    pub(crate) config: Arc<TaskConfig>,
    /// The nodes, parents before children. The last slot stands for the task itself: it has all stores and no node.
    pub(crate) slots: Vec<Slot>,
    /// The slot whose code is running.
    pub(crate) current: usize,
    pub(crate) stores: Vec<TaskStore>,
    pub(crate) record: RecordContext,
    /// The key and value that were read, for the dead-letter topic.
    pub(crate) source_bytes: SourceBytes,
    /// The origin and the bytes of the input record, while a buffered record has its place.
    pub(crate) displaced: Option<(Option<RecordMetadata>, SourceBytes)>,
    pub(crate) outbox: Outbox,
    pub(crate) outlet: Option<Box<dyn Outlet>>,
    /// The size of the outbox at which it is emptied into the outlet.
    pub(crate) held_bytes_max: usize,
    pub(crate) fails_on_unseen_nulls: Option<bool>,
    pub(crate) schedules: Schedules,
    pub(crate) saved_times: BTreeMap<String, i64>,
    pub(crate) shared: BTreeMap<(String, TypeId), Arc<dyn Any + Send + Sync>>,
    pub(crate) stream_time: i64,
    pub(crate) now: i64,
    pub(crate) metrics: TaskMetrics,
    pub(crate) asks_for_commit: bool,
    /// Whether anything has happened since the last `prepare_commit`.
    pub(crate) has_new_work: bool,
    pub(crate) failed: Option<Failed>,
}

impl TaskContext {
    pub(crate) fn new(id: TaskId, application_id: Arc<str>, config: Arc<TaskConfig>) -> TaskContext {
        TaskContext {
            id,
            application_id,
            fails_on_unseen_nulls: fails_on_unseen_nulls(&config),
            config,
            slots: Vec::new(),
            current: 0,
            stores: Vec::new(),
            record: RecordContext::default(),
            source_bytes: (None, None),
            displaced: None,
            outbox: Outbox::default(),
            outlet: None,
            held_bytes_max: usize::MAX,
            schedules: Schedules::default(),
            saved_times: BTreeMap::new(),
            shared: BTreeMap::new(),
            stream_time: -1,
            now: 0,
            metrics: TaskMetrics::default(),
            asks_for_commit: false,
            has_new_work: false,
            failed: None,
        }
    }

    /// Where the current record was read. None in `init`, in `flush` and downstream of a punctuator.
    pub fn metadata(&self) -> Option<&RecordMetadata> {
        self.record.metadata.as_ref()
    }

    /// The timestamp of the record that this processor was given, or the time of the punctuation.
    pub fn timestamp(&self) -> i64 {
        self.record.timestamp
    }

    /// The headers of the record that this processor was given.
    pub fn headers(&self) -> &[Header] {
        &self.record.headers
    }

    /// The timestamp, headers and metadata together.
    pub fn record_context(&self) -> &RecordContext {
        &self.record
    }

    /// Sets what stores and nodes downstream see as the current record. A processor that forwards buffered records calls
    /// it before each, and afterwards with the context that it got back.
    pub fn replace_record_context(&mut self, context: RecordContext) -> RecordContext {
        // The dead letter of a buffered record must not have the bytes of the record that has released it.
        if self.displaced.is_none() {
            self.displaced = Some((self.record.metadata.clone(), std::mem::take(&mut self.source_bytes)));
        }
        if let Some((_, bytes)) = self.displaced.take_if(|(origin, _)| *origin == context.metadata) {
            self.source_bytes = bytes;
        }
        std::mem::replace(&mut self.record, context)
    }

    /// The highest timestamp of the records that the task has processed, also before a restart. -1 before the first.
    pub fn stream_time(&self) -> i64 {
        self.stream_time
    }

    /// The clock's time at the start of this batch of records. In the test driver it is simulated.
    pub fn wall_clock_time(&self) -> i64 {
        self.now
    }

    /// The task that runs this processor.
    pub fn task_id(&self) -> TaskId {
        self.id
    }

    /// The `application.id`.
    pub fn application_id(&self) -> &str {
        &self.application_id
    }

    /// The name of this processor's node.
    pub fn node_name(&self) -> &str {
        &self.slots[self.current].name
    }

    /// A setting of the application.
    pub fn setting(&self, name: &str) -> Option<&str> {
        self.config.settings.get(name).map(String::as_str)
    }

    /// Asks for a commit after the current record.
    pub fn commit(&mut self) {
        self.asks_for_commit = true;
    }

    /// Counts the current record as dropped. The first, second, fourth, eighth ... drop of a task is logged.
    pub fn drop_record(&mut self, reason: &str) {
        self.metrics.dropped += 1;
        if self.metrics.dropped.is_power_of_two() {
            let (node, at, total) = (self.node_name(), place(self.metadata()), self.metrics.dropped);
            tracing::warn!(
                target: "streams_topology::processor::context",
                total,
                "task {} dropped a record in {node}{at}: {reason}",
                self.id
            );
        }
    }

    /// A time that [`TaskContext::save_time`] has saved, also before a restart.
    pub fn saved_time(&self, name: &str) -> Option<i64> {
        self.saved_times.get(name).copied()
    }

    /// Saves a time with the task's next committed offsets. The time must not decrease.
    pub fn save_time(&mut self, name: &str, time: i64) {
        self.has_new_work = true;
        match self.saved_times.get_mut(name) {
            Some(saved) => *saved = time,
            None => drop(self.saved_times.insert(name.into(), time)),
        }
    }

    /// A value that the task's processors share by its name and type, until the task stops. Get it once, in `init`.
    pub fn shared<T: Default + Send + Sync + 'static>(&mut self, name: &str) -> Arc<T> {
        let entry = self.shared.entry((name.into(), TypeId::of::<T>()));
        entry.or_insert_with(|| Arc::new(T::default())).clone().downcast().expect("the key has the type")
    }

    /// Begins work that no input record has caused.
    pub(crate) fn leave_record(&mut self, timestamp: i64) {
        self.record = RecordContext { timestamp, ..RecordContext::default() };
        self.source_bytes = (None, None);
        self.displaced = None;
    }
}

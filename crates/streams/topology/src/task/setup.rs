//! Makes a task, fills its stores, and moves it between its two roles.

use std::sync::Arc;
use std::task::Waker;

use super::{Input, OwnStore, Task};
use crate::processor::Slot;
use crate::stores::{Attached, TaskStore};
use crate::topology::{NodeKind, StoreDefinition};
use crate::{
    ConsumerRecord, Error, Plan, Result, Stage, State, StoreSpec, TaskConfig, TaskContext, TaskId,
    TopicPartition, catch_panic,
};

/// The partition from which a store is restored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Changelog {
    /// The partition.
    pub partition: TopicPartition,
    /// The name of the store.
    pub store: String,
    /// The offset of the first record that the store does not have. None: it has nothing.
    pub next_offset: Option<i64>,
    /// Whether the partition is an input of the task. Restore it only up to the committed offset.
    pub is_source: bool,
}

impl Task {
    /// Opens the task's stores at their checkpoints. The task is a standby. The tasks of global stores must exist already.
    pub fn new(plan: &Arc<Plan>, id: TaskId, config: &Arc<TaskConfig>, state: &State) -> Result<Task> {
        let nodes = usize::try_from(id.subtopology).ok().and_then(|number| plan.groups.get(number));
        match nodes.filter(|nodes| plan.topology.nodes[nodes[0]].is_global == id.is_global()) {
            Some(nodes) => Task::of_nodes(plan, id, nodes.clone(), config, state),
            None => Err(Error::Usage(format!(
                "the topology has no task {id}: do all instances run the same topology?"
            ))),
        }
    }

    pub(crate) fn of_nodes(
        plan: &Arc<Plan>,
        id: TaskId,
        nodes: Vec<usize>,
        config: &Arc<TaskConfig>,
        state: &State,
    ) -> Result<Task> {
        let mut task = Task {
            cx: TaskContext::new(id, plan.application_id.clone(), config.clone()),
            plan: plan.clone(),
            state: state.clone(),
            nodes,
            own: Vec::new(),
            queues: Vec::new(),
            asynchronous: Vec::new(),
            waker: Waker::noop().clone(),
            order: Default::default(),
            is_active: false,
            is_filling: false,
            is_draining: false,
            has_prepared_work: false,
        };
        let own = Vec::from_iter(plan.stores_of(&task.nodes));
        own.iter().try_for_each(|store| task.open_store(&plan.topology.stores[*store]))?;
        let mut global = plan.topology.stores.iter().filter(|store| store.is_global && !id.is_global());
        global.try_for_each(|store| task.attach_global_store(&store.spec.name))?;
        task.make_slots(&own);
        Ok(task)
    }

    fn open_store(&mut self, store: &StoreDefinition) -> Result<()> {
        let (is_source, topic) = (store.source_topic.is_some(), self.plan.changelog_of(store));
        let is_logged = store.spec.is_logged && !is_source;
        let spec = Arc::new(StoreSpec { is_logged, ..store.spec.clone() });
        let open = self.state.open_store(self.cx.id, spec, topic.as_str().into())?;
        self.own.push(OwnStore { index: self.cx.stores.len(), is_logged, is_source });
        self.cx.stores.push(TaskStore {
            name: store.spec.name.clone(),
            attached: Attached::new((*open).clone()),
            open: Some(open),
            topic: self.cx.outbox.register(&topic),
            listener: None,
        });
        Ok(())
    }

    fn attach_global_store(&mut self, name: &str) -> Result<()> {
        let Some((_, store)) = self.state.stores(name).pop() else {
            return Err(Error::Usage(format!(
                "the task of global store {name} must be made before task {}",
                self.cx.id
            )));
        };
        let attached = Attached::new(store);
        self.cx.stores.push(TaskStore { name: name.into(), attached, open: None, topic: 0, listener: None });
        Ok(())
    }

    /// `own` has the topology's numbers of the task's first stores. The rest are global.
    fn make_slots(&mut self, own: &[usize]) {
        let (slots, store_count) = (&mut self.cx.slots, self.cx.stores.len());
        for (slot, node) in self.nodes.iter().map(|node| &self.plan.topology.nodes[*node]).enumerate() {
            let connected = node.stores.iter().filter_map(|store| own.binary_search(store).ok());
            let stores = connected.chain(own.len()..store_count).collect();
            slots.push(Slot {
                name: node.name.clone(),
                node: None,
                children: Vec::new(),
                stores,
                unseen_nulls: [0; 2],
            });
            for parent in node.parents.iter().filter_map(|parent| self.nodes.binary_search(parent).ok()) {
                slots[parent].children.push(slot);
            }
        }
        slots.push(Slot {
            name: "the task".into(),
            node: None,
            children: Vec::new(),
            stores: (0..store_count).collect(),
            unseen_nulls: [0; 2],
        });
    }

    /// The partitions from which the stores are restored, and how far each store has come.
    pub fn changelogs(&self) -> Vec<Changelog> {
        let partition = self.cx.id.partition;
        let restored =
            self.own.iter().filter(|own| (own.is_logged || own.is_source) && !self.cx.id.is_global());
        let changelog = |own: &OwnStore| {
            let TaskStore { name, attached, .. } = &self.cx.stores[own.index];
            Changelog {
                partition: TopicPartition { topic: attached.topic.clone(), partition },
                store: name.clone(),
                next_offset: attached.store.lock().next_offset(partition),
                is_source: own.is_source,
            }
        };
        restored.map(changelog).collect()
    }

    /// Whether the stores that are restored from this topic have their rows from the topic with this id.
    pub fn belongs_to(&mut self, topic: &str, id: client::Uuid) -> bool {
        let stores = self.own.iter().map(|own| &self.cx.stores[own.index].attached);
        stores.filter(|store| *store.topic == *topic).all(|store| store.store.lock().belongs_to(id))
    }

    /// While this is set, queries take the stores of an active task for those of a standby. It is for global stores
    /// that have not reached the end of their topic yet.
    pub fn set_filling(&mut self, is_filling: bool) {
        self.is_filling = is_filling;
        self.set_active(self.is_active);
    }

    /// For the task of a global store, the offset from which to read a partition. None: from the beginning.
    pub fn global_offset(&self, partition: &TopicPartition) -> Option<i64> {
        self.own_stores().next()?.lock().next_offset(partition.partition)
    }

    /// Applies committed records of a changelog to a standby. `next_offset` is the reader's position after them.
    pub fn restore(
        &mut self,
        changelog: &TopicPartition,
        records: &[ConsumerRecord],
        next_offset: i64,
    ) -> Result<()> {
        self.check_role(false)?;
        for own in &self.own {
            let attached = &self.cx.stores[own.index].attached;
            if attached.topic == changelog.topic && changelog.partition == self.cx.id.partition {
                attached.store.lock().restore(changelog.partition, records, next_offset)?;
            }
        }
        self.cx.metrics.restored += records.len() as u64;
        Ok(())
    }

    /// Writes what a standby has restored to disk.
    pub fn checkpoint(&mut self) -> Result<()> {
        self.check_role(false)?;
        Ok(self.own_stores().try_for_each(|store| store.lock().save())?)
    }

    /// Makes a standby active: it makes its processors and calls their `init`. The stores must be restored.
    pub fn start(&mut self, inputs: Vec<Input>, now: i64) -> Result<()> {
        self.checkpoint()?;
        inputs.into_iter().try_for_each(|input| self.add_input(input))?;
        self.set_active(true);
        self.cx.now = now;
        // Children come first, so that a processor can forward from its `init`.
        for slot in (0..self.nodes.len()).rev() {
            let mut node = match &self.plan.topology.nodes[self.nodes[slot]].kind {
                NodeKind::Source(..) => continue,
                NodeKind::Processor(processor) => (processor.make)(),
                NodeKind::Sink(sink) => (sink.make)(
                    sink.topic.as_ref().map_or(0, |name| self.cx.outbox.register(&self.plan.full_name(name))),
                ),
            };
            self.cx.leave_record(0);
            self.cx.current = slot;
            catch_panic(|| node.init(&mut self.cx))
                .map_err(|error| self.cx.fail(Stage::Processing, error))?;
            if node.load().is_some() {
                self.asynchronous.insert(0, slot);
            }
            self.cx.slots[slot].node = Some(node);
        }
        self.cx.has_new_work |= !self.cx.outbox.is_empty();
        self.cx.check_alive()
    }

    /// Makes an active task a standby, with its stores open. All its work must be committed.
    pub fn stop(&mut self) -> Result<()> {
        self.check_role(true)?;
        if self.cx.has_new_work || self.has_prepared_work {
            return Err(Error::Usage(format!(
                "task {} has uncommitted work: commit it, or drop the task",
                self.cx.id
            )));
        }
        self.close_nodes();
        self.set_active(false);
        self.queues.clear();
        self.asynchronous.clear();
        self.cx.stores.iter_mut().for_each(|store| store.listener = None);
        self.cx.saved_times.clear();
        self.cx.shared.clear();
        (self.cx.schedules, self.cx.stream_time) = (Default::default(), -1);
        Ok(())
    }

    fn set_active(&mut self, is_active: bool) {
        self.is_active = is_active;
        self.own_stores().for_each(|store| store.lock().set_active(is_active && !self.is_filling));
    }

    pub(super) fn close_nodes(&mut self) {
        self.cx.slots.iter_mut().filter_map(|slot| slot.node.take()).for_each(|mut node| node.close());
    }
}

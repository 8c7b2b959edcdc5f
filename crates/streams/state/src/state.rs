//! All stores of a process: their directory, their memory budgets, and the list in which other threads find them.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::budget::{Budget, Budgets};
use crate::directory::{Directory, random_id};
use crate::disk::{Engine, Lsm};
use crate::store::Checkpoint;
use crate::table::{Table, Uses};
use crate::{Error, Result, Store, StoreSpec, TaskId};

/// The memory that all stores of a process share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateOptions {
    /// For writes that caches hold back (`statestore.cache.max.bytes`). 0 turns the caches off.
    pub cache_bytes: usize,
    /// For writes to stores on disk that wait for a commit. Tasks ask for an early commit above it.
    pub uncommitted_bytes: usize,
    /// For copies of what is on disk: half for rows, half for blocks of files.
    pub read_cache_bytes: usize,
}

impl Default for StateOptions {
    fn default() -> StateOptions {
        StateOptions { cache_bytes: 10 << 20, uncommitted_bytes: 64 << 20, read_cache_bytes: 32 << 20 }
    }
}

/// The size of one store of one task, and its use since it was opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreSize {
    /// The task.
    pub task: TaskId,
    /// The name of the store.
    pub store: String,
    /// The size of its table files. The latest writes are in a journal that all stores share.
    pub disk_bytes: u64,
    /// The number of rows that it has in memory.
    pub rows_in_memory: usize,
    /// The size of the writes in its cache.
    pub cached_bytes: usize,
    /// The reads of single rows.
    pub reads: u64,
    /// Those of the reads that had to ask the disk.
    pub disk_reads: u64,
    /// The rows that were written or deleted, also by restoring.
    pub writes: u64,
}

/// All stores of a process. Clones share them.
#[derive(Clone)]
#[doc(hidden)]
pub struct State(Arc<Shared>);

struct Shared {
    open: Mutex<BTreeMap<(TaskId, String), SharedStore>>,
    budgets: Budgets,
    process_id: [u8; 16],
    engine: Option<Box<dyn Engine>>,
    /// The lock is the last field, so it is released after the engine has closed its files.
    _directory: Option<Directory>,
}

/// A store that several threads may use.
#[derive(Clone)]
pub struct SharedStore(Arc<Mutex<Store>>);

impl SharedStore {
    /// Waits for the store. Its task waits too while the guard lives.
    #[inline]
    pub fn lock(&self) -> MutexGuard<'_, Store> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A store, held by its task. Dropping it closes the store and discards the writes that are not saved.
pub struct OpenStore {
    store: SharedStore,
    id: (TaskId, String),
    state: State,
}

impl Deref for OpenStore {
    type Target = SharedStore;

    fn deref(&self) -> &SharedStore {
        &self.store
    }
}

impl Drop for OpenStore {
    fn drop(&mut self) {
        self.store.lock().close();
        self.state.open_stores().remove(&self.id);
    }
}

impl State {
    /// Locks `<state_dir>/<application_id>` and opens the stores that are there.
    pub fn open(state_dir: &Path, application_id: &str, options: StateOptions) -> Result<State> {
        let directory = Directory::lock(state_dir, application_id)?;
        let engine = Lsm::open(directory.stores(), options.read_cache_bytes as u64 / 2)?;
        Ok(State::new(options, directory.process_id()?, Some(Box::new(engine)), Some(directory)))
    }

    /// Keeps all stores in memory, also those defined as persistent.
    pub fn in_memory(options: StateOptions) -> State {
        State::new(options, random_id(), None, None)
    }

    fn new(
        options: StateOptions,
        id: [u8; 16],
        engine: Option<Box<dyn Engine>>,
        directory: Option<Directory>,
    ) -> State {
        let budgets = Budgets {
            cache: Budget::new(options.cache_bytes),
            unsaved: Budget::new(options.uncommitted_bytes),
            copies: Budget::new(options.read_cache_bytes / 2),
        };
        State(Arc::new(Shared {
            open: Mutex::default(),
            budgets,
            process_id: id,
            engine,
            _directory: directory,
        }))
    }

    /// Removes the stores of an application that is not running. The JVM's files stay.
    pub fn clean_up(state_dir: &Path, application_id: &str) -> Result<()> {
        let directory = Directory::lock(state_dir, application_id)?;
        Lsm::destroy(directory.stores())
    }

    /// The id of this instance. It stays the same as long as the directory does.
    pub fn process_id(&self) -> [u8; 16] {
        self.0.process_id
    }

    /// Opens a task's store at its last checkpoint. `topic` is its changelog.
    pub fn open_store(&self, task: TaskId, spec: Arc<StoreSpec>, topic: Arc<str>) -> Result<OpenStore> {
        spec.check()?;
        let id = (task, spec.name.clone());
        let mut open = self.open_stores();
        if open.contains_key(&id) {
            return Err(Error::TaskIsOpen(task));
        }
        let (table, checkpoint) = self.open_table(task, &spec, Checkpoint::new(&spec, &topic))?;
        let store =
            SharedStore(Arc::new(Mutex::new(Store::new(spec, topic, table, checkpoint, &self.0.budgets))));
        open.insert(id.clone(), store.clone());
        Ok(OpenStore { store, id, state: self.clone() })
    }

    fn open_table(&self, task: TaskId, spec: &StoreSpec, empty: Checkpoint) -> Result<(Table, Checkpoint)> {
        let Some(engine) = self.0.engine.as_ref().filter(|_| spec.is_persistent) else {
            return Ok((Table::default(), empty));
        };
        let name = format!("{task}#{}", spec.name);
        let disk = engine.open(&name)?;
        match Checkpoint::read(&*disk)? {
            None => Ok((Table::on_disk(disk, &self.0.budgets), empty)),
            Some(saved) if saved.format == empty.format => Ok((Table::on_disk(disk, &self.0.budgets), saved)),
            Some(saved) if saved.offsets.is_empty() && !spec.is_logged => Err(spec.refuse(
                "its files were written with another kind or retention, and no changelog can rebuild them: \
                 go back to the old definition, or rename the store",
            )),
            Some(_) => {
                drop(disk);
                engine.remove(&name)?;
                Ok((Table::on_disk(engine.open(&name)?, &self.0.budgets), empty))
            }
        }
    }

    /// The open stores of this name, in the order of their tasks.
    pub fn stores(&self, name: &str) -> Vec<(TaskId, SharedStore)> {
        let open = self.open_stores();
        open.iter()
            .filter(|((_, store), _)| store == name)
            .map(|((task, _), store)| (*task, store.clone()))
            .collect()
    }

    /// The tasks that have state here, open or on disk, each with the sum of its stores' changelog offsets. A store
    /// whose checkpoint cannot be read counts as empty. Global stores are left out.
    pub fn stored_tasks(&self) -> BTreeMap<TaskId, i64> {
        let mut offsets = BTreeMap::new();
        let open = self.open_stores();
        if let Some(engine) = &self.0.engine {
            for (id, name) in self.on_disk().into_iter().filter(|(id, _)| !open.contains_key(id)) {
                let checkpoint = engine.open(&name).and_then(|disk| Checkpoint::read(&*disk)).ok().flatten();
                offsets.insert(id, checkpoint.map_or(0, |checkpoint| checkpoint.offsets.values().sum()));
            }
        }
        let stores = open.clone();
        drop(open);
        offsets.extend(stores.into_iter().map(|(id, store)| (id, store.lock().offset_sum())));
        let mut sums = BTreeMap::new();
        for ((task, _), offset) in offsets.into_iter().filter(|((task, _), _)| !task.is_global()) {
            *sums.entry(task).or_default() += offset;
        }
        sums
    }

    /// Removes the files of a task that is not open.
    pub fn remove_task(&self, task: TaskId) -> Result<()> {
        self.remove(task, None)
    }

    /// Removes the files of one store of a task that is not open.
    pub fn remove_store(&self, task: TaskId, store: &str) -> Result<()> {
        self.remove(task, Some(store))
    }

    fn remove(&self, task: TaskId, only: Option<&str>) -> Result<()> {
        let open = self.open_stores();
        if open.keys().any(|(id, _)| *id == task) {
            return Err(Error::TaskIsOpen(task));
        }
        let Some(engine) = &self.0.engine else { return Ok(()) };
        let is_meant = |(id, store): &(TaskId, String)| *id == task && only.is_none_or(|only| only == store);
        self.on_disk().iter().filter(|(id, _)| is_meant(id)).try_for_each(|(_, name)| engine.remove(name))
    }

    /// The sizes of the open stores.
    pub fn store_sizes(&self) -> Vec<StoreSize> {
        let stores = self.open_stores().clone();
        let size = |((task, name), store): ((TaskId, String), SharedStore)| {
            let store = store.lock();
            let (disk_bytes, rows_in_memory) = store.size();
            let Uses { reads, disk_reads, writes } = store.uses();
            StoreSize {
                task,
                store: name,
                disk_bytes,
                rows_in_memory,
                cached_bytes: store.cached_bytes(),
                reads,
                disk_reads,
                writes,
            }
        };
        stores.into_iter().map(size).collect()
    }

    /// Whether the caches together hold more than their budget.
    #[inline]
    pub fn are_caches_full(&self) -> bool {
        self.0.budgets.cache.is_exceeded()
    }

    /// Whether the writes that wait for a commit take more than their budget.
    #[inline]
    pub fn needs_early_commit(&self) -> bool {
        self.0.budgets.unsaved.is_exceeded()
    }

    /// The stores on disk, each with its name in the engine.
    fn on_disk(&self) -> Vec<((TaskId, String), String)> {
        let parse = |name: String| {
            let (task, store) = name.split_once('#')?;
            Some(((task.parse().ok()?, store.to_owned()), name))
        };
        self.0.engine.iter().flat_map(|engine| engine.names()).filter_map(parse).collect()
    }

    fn open_stores(&self) -> MutexGuard<'_, BTreeMap<(TaskId, String), SharedStore>> {
        self.0.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

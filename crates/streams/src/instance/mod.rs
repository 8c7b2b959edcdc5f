//! What all threads of one instance share.

mod claims;
mod health;
mod lifecycle;
mod locations;
mod topics;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex};

use client::{ClientConfig, Cluster, OffsetReset, boxed};
use streams_state::State;
use streams_topology::{Plan, Task, TaskConfig, Topology};
use tokio::runtime::Handle;

pub use self::claims::Claim;
use self::claims::Claims;
use self::health::Contact;
pub use self::health::{Health, Unreachable};
use self::lifecycle::Life;
pub use self::lifecycle::{catching_panics, on_own_runtime, spawn_with_runtime};
pub use self::locations::Location;
use crate::config::{Config, Listeners, Protocol, Settings};
use crate::rules::handover::{Hosts, Profile};
use crate::rules::layout::{Counts, Topics};
use crate::rules::millis;
use crate::signal::lock;
use crate::{RestoreProgress, RunError, TaskId};

pub struct Shared {
    pub settings: Settings,
    pub client_id: String,
    pub profile: Profile,
    pub plan: Arc<Plan>,
    pub topics: Arc<Topics>,
    pub task_config: Arc<TaskConfig>,
    /// The runtime of the group members and of other requests that no stream thread waits for.
    pub background: Handle,
    /// Only for requests on `background`, because a connection belongs to the runtime that opened it.
    pub admin: Cluster,
    /// Like `admin`, with the producers' login. It looks up the topics that they write.
    pub sinks: Cluster,
    listeners: Listeners,
    /// Taken when the instance ends, which unlocks the state folder.
    state: Mutex<Option<State>>,
    claims: Arc<Claims>,
    contact: Mutex<Contact>,
    life: Mutex<Life>,
    life_changed: Condvar,
    is_paused: AtomicBool,
    has_global_stores_ready: AtomicBool,
    hosts: Mutex<Hosts>,
    task_counts: Mutex<BTreeMap<i32, i32>>,
}

impl Shared {
    /// Checks the topology and the settings, opens the state, and starts the threads.
    pub fn start(
        topology: &Topology,
        config: &Config,
        open_state: fn(&Settings) -> Result<State, streams_state::Error>,
    ) -> Result<Arc<Shared>, RunError> {
        let mut settings = config.settings()?;
        let plan = topology.plan(&settings.application_id)?;
        if plan.subtopologies().iter().any(|subtopology| !subtopology.stores.is_empty()) {
            settings = config.settings_with_stores()?;
        }
        settings.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        let topics = topics::of(&plan, &settings)?;
        if settings.protocol == Protocol::Streams && topics.has_patterns() {
            return Err(RunError::Config(
                "A streams group cannot read topics by pattern. Set group.protocol=classic.".to_owned(),
            ));
        }
        let state = open_state(&settings)?;
        let profile = profile(&settings, state.process_id());
        let client_id = match settings.admin_cluster.client_id.as_str() {
            "" => format!("{}-{}", settings.application_id, profile.process_name()),
            given => given.to_owned(),
        };
        let mut admin = settings.admin_cluster.clone();
        admin.client_id = format!("{client_id}-admin");
        let mut sinks = settings.producer_cluster.clone();
        sinks.client_id = format!("{client_id}-producer");
        let (background, life) = Life::with_background_thread()?;
        let shared = Arc::new(Shared {
            client_id,
            profile,
            topics: Arc::new(topics),
            task_config: Arc::new(settings.task.clone()),
            background,
            admin: Cluster::new(admin),
            sinks: Cluster::new(sinks),
            listeners: config.listeners.clone(),
            state: Mutex::new(Some(state)),
            claims: Arc::default(),
            contact: Mutex::default(),
            life: Mutex::new(life),
            life_changed: Condvar::new(),
            is_paused: AtomicBool::new(false),
            has_global_stores_ready: AtomicBool::new(plan.global_subtopologies().is_empty()),
            hosts: Mutex::default(),
            task_counts: Mutex::default(),
            plan,
            settings,
        });
        shared.background.spawn(boxed(claims::remove_unused_state(Arc::clone(&shared))));
        shared.background.spawn(boxed(health::watch(Arc::clone(&shared))));
        shared.start_threads();
        Ok(shared)
    }

    pub fn state(&self) -> Result<State, RunError> {
        lock(&self.state).clone().ok_or_else(|| RunError::Lifecycle("The instance has stopped.".to_owned()))
    }

    pub fn open_task(&self, id: TaskId) -> Result<Task, RunError> {
        Ok(Task::new(&self.plan, id, &self.task_config, &self.state()?)?)
    }

    pub fn thread_name(&self, thread: usize) -> String {
        format!("{}-StreamThread-{thread}", self.client_id)
    }

    /// The settings of one of a thread's clients, with the client id that Kafka's library gives it.
    pub fn client_of(&self, options: &ClientConfig, thread: usize, role: &str) -> ClientConfig {
        let mut options = options.clone();
        options.client_id = format!("{}-{role}", self.thread_name(thread));
        options
    }

    pub fn instance_id_of(&self, thread: usize) -> Option<String> {
        self.settings.main.config.group_instance_id.as_ref().map(|id| format!("{id}-{thread}"))
    }

    pub fn profile_of(&self, thread: usize) -> Profile {
        Profile { instance_id: self.instance_id_of(thread), ..self.profile.clone() }
    }

    pub fn is_repartition_topic(&self, name: &str) -> bool {
        self.topics.subtopologies.values().any(|one| one.repartition_sinks.contains(name))
    }

    /// A repartition topic is always read from its start, whatever `auto.offset.reset` says, or records would be lost.
    pub fn offset_reset(&self, topic: &str) -> OffsetReset {
        use streams_topology::OffsetReset as OfSource;
        match self.plan.offset_reset(topic) {
            _ if self.is_repartition_topic(topic) => OffsetReset::Earliest,
            None => self.settings.main.config.offset_reset,
            Some(OfSource::Earliest) => OffsetReset::Earliest,
            Some(OfSource::Latest) => OffsetReset::Latest,
            Some(OfSource::ByDuration(age)) => OffsetReset::By(age),
            Some(OfSource::None) => OffsetReset::None,
        }
    }

    pub fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Acquire)
    }

    pub fn set_paused(&self, is_paused: bool) {
        self.is_paused.store(is_paused, Ordering::Release);
        self.wake_threads();
    }

    pub fn has_global_stores_ready(&self) -> bool {
        self.has_global_stores_ready.load(Ordering::Acquire)
    }

    pub fn on_global_stores_ready(&self) {
        self.has_global_stores_ready.store(true, Ordering::Release);
        self.wake_threads();
        self.change(|_| ());
    }

    pub fn on_restore(&self, progress: impl FnOnce() -> RestoreProgress) {
        if let Some(listener) = &self.listeners.restore {
            listener(&progress());
        }
    }

    pub fn on_hosts(&self, hosts: Hosts) {
        *lock(&self.hosts) = hosts;
    }

    pub fn with_hosts<T>(&self, look: impl FnOnce(&Hosts) -> T) -> T {
        look(&lock(&self.hosts))
    }

    pub fn on_counts(&self, counts: &Counts) {
        let Ok(layout) = self.topics.lay_out(counts) else { return };
        *lock(&self.task_counts) =
            layout.tasks.keys().map(|task| (task.subtopology, task.partition + 1)).collect();
    }

    /// The number of tasks of a subtopology, once a member has looked it up.
    pub fn task_count(&self, subtopology: i32) -> Option<i32> {
        lock(&self.task_counts).get(&subtopology).copied()
    }
}

fn profile(settings: &Settings, process_id: [u8; 16]) -> Profile {
    let (consumer, id) = (&settings.main.config, i128::from_be_bytes(process_id));
    let short_millis = |duration| i32::try_from(millis(duration)).unwrap_or(i32::MAX);
    Profile {
        group_id: settings.application_id.clone(),
        process_id: ((id >> 64) as i64, id as i64),
        host: settings.host.clone(),
        rack: Some(consumer.client_rack.clone()).filter(|rack| !rack.is_empty()),
        tags: settings.tags.clone(),
        instance_id: None,
        rebalance_timeout_ms: short_millis(consumer.max_poll_interval),
        session_timeout_ms: short_millis(consumer.session_timeout),
        heartbeat_interval_ms: millis(consumer.heartbeat_interval),
        retry_backoff_ms: millis(settings.main.cluster.retry_backoff),
    }
}

//! The worker as its herder sees it. No method blocks, and none runs the code of a connector on the caller's thread.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use client::{Properties, boxed};
use connect_api::{ConfigError, Plugin, Plugins};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};

use crate::connector::{self, TaskConfigsRequest};
use crate::hidden_fields::{HiddenField, HiddenFields, Neighbours};
use crate::instance::{Instance, Subject};
use crate::offsets::{self, WorkerOffsets};
use crate::threads::{Background, REQUEST_TIME_MAX};
use crate::{
    ConfigInfos, ConnectorOffset, ConnectorType, Error, Event, Events, HealthReport, State, TargetState,
    TaskId, TaskMemory, TaskMetrics, WorkerSettings, allowed_paths, config, lock, pipeline, supervisor, task,
};

/// The compiled size of all regular expressions of one config. A validation compiles most of them twice.
const PATTERNS_BYTES_MAX: usize = 64 << 20;

/// What all threads of a worker use.
pub struct Shared {
    pub settings: WorkerSettings,
    pub plugins: Arc<Plugins>,
    pub offsets: WorkerOffsets,
    pub hidden_fields: Arc<HiddenFields>,
    pub background: Background,
}

/// Runs connectors and tasks. Clones are handles to the same worker. Dropping the last one abandons everything that
/// still runs, without a commit.
#[derive(Clone)]
pub struct Worker {
    shared: Arc<Shared>,
    running: Arc<Running>,
    events: mpsc::UnboundedSender<Event>,
}

/// The latest instance of each subject. An instance stays here while it stops, so that its successor can wait for it.
#[derive(Default)]
struct Running(Mutex<BTreeMap<Subject, Entry>>);

#[derive(Clone)]
struct Entry {
    instance: Arc<Instance>,
    /// Only connectors have this.
    requests: Option<mpsc::UnboundedSender<TaskConfigsRequest>>,
}

impl Drop for Running {
    fn drop(&mut self) {
        for entry in lock(&self.0).values() {
            entry
                .instance
                .wish
                .send_modify(|wish| (wish.stop, wish.is_abandoned) = (Some(Instant::now()), true));
        }
    }
}

impl Worker {
    /// Checks the worker's converters, and reads the offsets file of a standalone worker. Needs no broker and no runtime.
    pub fn new(settings: WorkerSettings, plugins: Arc<Plugins>) -> Result<(Worker, Events), Error> {
        Worker::check(&settings, &plugins)?;
        let offsets = WorkerOffsets::new(&settings)?;
        let (events, receiver) = mpsc::unbounded_channel();
        let hidden_fields = Arc::new(HiddenFields::new(events.clone()));
        let shared =
            Arc::new(Shared { settings, plugins, offsets, hidden_fields, background: Background::start()? });
        Ok((Worker { shared, running: Arc::default(), events }, receiver))
    }

    /// Fails as `new` would because of the settings.
    pub fn check(settings: &WorkerSettings, plugins: &Plugins) -> Result<(), Error> {
        pipeline::check_worker_converters(settings, plugins)
            .map_err(|error| settings.secrets.scrub_error(error))?;
        WorkerOffsets::new(settings).map(drop)
    }

    /// Creates and reads the offsets topic. A standalone worker is always ready.
    pub async fn wait_until_ready(&self) -> Result<(), Error> {
        self.shared.offsets.store(&self.shared).await.map(drop)
    }

    /// The worker's settings.
    pub fn settings(&self) -> &WorkerSettings {
        &self.shared.settings
    }

    /// The worker's plugins.
    pub fn plugins(&self) -> &Arc<Plugins> {
        &self.shared.plugins
    }

    /// Starts a connector, or restarts it if it runs. The outcome is an event.
    pub fn start_connector(&self, name: &str, config: &Properties, target: TargetState, memory: TaskMemory) {
        let (requests, mut received) = mpsc::unbounded_channel();
        let (instance, predecessor) =
            self.add(Subject::Connector(name.to_owned()), config, target, Some(requests));
        instance.recall(memory);
        let (shared, config) = (Arc::clone(&self.shared), config.clone());
        supervisor::start(&instance, predecessor, self.settings().restart_delays, async move |instance| {
            connector::run(&shared, instance, &config, &mut received).await
        });
    }

    /// Starts a task, or restarts it if it runs. The outcome is an event.
    pub fn start_task(
        &self,
        id: &TaskId,
        connector_config: &Properties,
        task_config: &Properties,
        target: TargetState,
        memory: TaskMemory,
    ) {
        let (instance, predecessor) = self.add(Subject::Task(id.clone()), connector_config, target, None);
        instance.recall(memory);
        let limit = self.settings().tasks_max;
        if self
            .active()
            .filter(|one| matches!(one.subject, Subject::Task(_)) && !*one.has_ended.borrow())
            .count()
            > limit
        {
            let text = format!(
                "This worker already runs {limit} tasks. Lower tasks.max, add workers or raise worker.tasks.max. Then restart the task."
            );
            return supervisor::refuse(&instance, Error::Failed(text));
        }
        let (shared, id) = (Arc::clone(&self.shared), id.clone());
        let (connector_config, task_config) = (connector_config.clone(), task_config.clone());
        supervisor::start(&instance, predecessor, self.settings().restart_delays, async move |instance| {
            task::run(&shared, instance, &id, &connector_config, &task_config).await
        });
    }

    /// Takes a connector that has failed permanently, and reports that failure instead of starting it.
    pub fn keep_connector_failed(&self, name: &str, config: &Properties, trace: String, memory: TaskMemory) {
        let (instance, _) = self.add(Subject::Connector(name.to_owned()), config, TargetState::Started, None);
        instance.recall(memory);
        supervisor::keep_failed(&instance, trace);
    }

    /// The same for a task.
    pub fn keep_task_failed(
        &self,
        id: &TaskId,
        connector_config: &Properties,
        trace: String,
        memory: TaskMemory,
    ) {
        let (instance, _) = self.add(Subject::Task(id.clone()), connector_config, TargetState::Started, None);
        instance.recall(memory);
        supervisor::keep_failed(&instance, trace);
    }

    /// Registers a new instance. Returns it with its predecessor, which is stopping.
    fn add(
        &self,
        subject: Subject,
        config: &Properties,
        target: TargetState,
        requests: Option<mpsc::UnboundedSender<TaskConfigsRequest>>,
    ) -> (Arc<Instance>, Option<Arc<Instance>>) {
        let (limit, events) = (self.settings().graceful_timeout, self.events.clone());
        let instance = Arc::new(Instance::new(subject.clone(), self.plugin(config), target, limit, events));
        let old = lock(&self.running.0).insert(subject, Entry { instance: Arc::clone(&instance), requests });
        let predecessor = old.map(|entry| entry.instance);
        predecessor.iter().for_each(|predecessor| self.begin_stop(predecessor));
        (instance, predecessor)
    }

    fn plugin(&self, config: &Properties) -> Option<&Plugin> {
        self.plugins().connector(config.get("connector.class")?).ok()
    }

    fn instances(&self) -> Vec<Arc<Instance>> {
        lock(&self.running.0).values().map(|entry| Arc::clone(&entry.instance)).collect()
    }

    fn active(&self) -> impl Iterator<Item = Arc<Instance>> + use<> {
        self.instances().into_iter().filter(|instance| !instance.is_stopping())
    }

    /// Sets the target state of the connector and of its tasks, as far as they run here. `Stopped` pauses tasks.
    pub fn set_target_state(&self, connector: &str, target: TargetState) {
        for instance in self.active().filter(|instance| instance.subject.connector() == connector) {
            instance.wish.send_if_modified(|wish| std::mem::replace(&mut wish.target, target) != target);
        }
    }

    /// The stop begins with the call. The future ends within `task.shutdown.graceful.timeout.ms`.
    pub fn stop_connector(&self, name: &str) -> impl Future<Output = ()> + Send + use<> {
        self.stop(&Subject::Connector(name.to_owned()))
    }

    /// The stop begins with the call. The future ends within `task.shutdown.graceful.timeout.ms`.
    pub fn stop_task(&self, id: &TaskId) -> impl Future<Output = ()> + Send + use<> {
        self.stop(&Subject::Task(id.clone()))
    }

    /// Stops all tasks and connectors side by side.
    pub async fn stop_all(&self) {
        let instances = self.instances();
        instances.iter().for_each(|instance| self.begin_stop(instance));
        for instance in instances {
            instance.released().await;
        }
    }

    fn stop(&self, subject: &Subject) -> impl Future<Output = ()> + Send + use<> {
        let instance = lock(&self.running.0).get(subject).map(|entry| Arc::clone(&entry.instance));
        instance.iter().for_each(|instance| self.begin_stop(instance));
        async move {
            if let Some(instance) = instance {
                instance.released().await;
            }
        }
    }

    fn begin_stop(&self, instance: &Arc<Instance>) {
        if !instance
            .wish
            .send_if_modified(|wish| wish.stop.is_none() && wish.stop.replace(Instant::now()).is_none())
        {
            return;
        }
        let (instance, running, shared) =
            (Arc::clone(instance), Arc::clone(&self.running), Arc::clone(&self.shared));
        self.shared.background.runtime.spawn(boxed(async move {
            supervisor::release(&instance, shared.settings.graceful_timeout).await;
            let mut running = lock(&running.0);
            if running.get(&instance.subject).is_some_and(|entry| Arc::ptr_eq(&entry.instance, &instance)) {
                running.remove(&instance.subject);
            }
        }));
    }

    /// The connectors on this worker, also the failed ones.
    pub fn connectors(&self) -> Vec<String> {
        let name = |one: Arc<Instance>| {
            if let Subject::Connector(name) = &one.subject { Some(name.clone()) } else { None }
        };
        self.active().filter_map(name).collect()
    }

    /// The tasks on this worker, also the failed ones.
    pub fn tasks(&self) -> Vec<TaskId> {
        let id =
            |one: Arc<Instance>| if let Subject::Task(id) = &one.subject { Some(id.clone()) } else { None };
        self.active().filter_map(id).collect()
    }

    /// The metrics of all tasks on this worker.
    pub fn metrics(&self) -> Vec<TaskMetrics> {
        let tasks = self.active().filter(|instance| matches!(instance.subject, Subject::Task(_)));
        let read = |task: Arc<Instance>| {
            let state = *task.state.borrow();
            let health = task.health.report(state);
            TaskMetrics {
                state: state.name().to_owned(),
                permanent: task.permanent_failure.get().is_some(),
                retrying_since_ms: health.retrying.map(|retrying| retrying.since_ms),
                last_progress_ms: health.last_progress_ms,
                warnings: health.warnings.len() as u64,
                ..task.meter.read()
            }
        };
        tasks.map(read).collect()
    }

    /// The warnings and retries of a connector on this worker.
    pub fn connector_health(&self, name: &str) -> Option<HealthReport> {
        self.health(&Subject::Connector(name.to_owned()))
    }

    /// The warnings, the retries and the last progress of a task on this worker.
    pub fn task_health(&self, id: &TaskId) -> Option<HealthReport> {
        self.health(&Subject::Task(id.clone()))
    }

    fn health(&self, subject: &Subject) -> Option<HealthReport> {
        let instance = Arc::clone(&lock(&self.running.0).get(subject)?.instance);
        let state = *instance.state.borrow();
        Some(instance.health.report(state))
    }

    /// Asks a running connector for the configs of its tasks. They have variables instead of their values. A later call
    /// may succeed, unless the error is `Error::Invalid`.
    pub async fn task_configs(&self, connector: &str) -> Result<Vec<Properties>, Error> {
        let not_running = || Error::Invalid(format!("Connector {connector} is not running on this worker."));
        let entry = lock(&self.running.0).get(&Subject::Connector(connector.to_owned())).cloned();
        let Some(Entry { instance, requests: Some(requests) }) = entry else { return Err(not_running()) };
        let (answer, answered) = oneshot::channel();
        requests.send(answer).map_err(|_| not_running())?;
        let mut state = instance.state.subscribe();
        tokio::select! {
            biased;
            answer = timeout(REQUEST_TIME_MAX, answered) => match answer {
                Ok(answer) => answer.map_err(|_| not_running())?,
                Err(_) => Err(Error::TimedOut(format!("Connector {connector} has not configured its tasks in time."))),
            },
            _ = state.wait_for(|state| *state != State::Running) => Err(not_running()),
        }
    }

    /// Keeps the warnings of a deleted connector's instances from a new connector that starts before they have stopped.
    pub fn forget_warnings(&self, connector: &str) {
        for instance in self.instances().iter().filter(|instance| instance.subject.connector() == connector) {
            instance.is_deleted.store(true, Ordering::Relaxed);
        }
    }

    /// Makes the tasks of a connector report their topics again.
    pub fn forget_topics(&self, connector: &str) {
        self.active().filter(|one| one.subject.connector() == connector).for_each(|one| one.forget_topics());
    }

    /// Takes a stored [`Event::FieldHidden`] of this or another worker.
    pub fn recall_hidden_field(&self, field: HiddenField, neighbours: Neighbours) {
        lock(&self.shared.hidden_fields.known).insert(field, neighbours);
    }

    /// All that a standalone worker must store for `recall_hidden_field`.
    pub fn hidden_fields(&self) -> BTreeMap<HiddenField, Neighbours> {
        lock(&self.shared.hidden_fields.known).clone()
    }

    /// The config with which `reset_offsets` ends the sessions of a deleted MQTT source, which would queue messages for ever.
    /// `None` for other connectors, and if the user has chosen the sessions or their ids, and so may use them again.
    pub fn config_to_end_sessions(&self, config: &Properties) -> Option<Properties> {
        const CLEAN: &str = "mqtt.clean.session.enabled";
        self.plugin(config)?.config_def().get(CLEAN)?;
        if self.connector_type(config) != Some(ConnectorType::Source)
            || config.contains_key(CLEAN)
            || config.contains_key("mqtt.client.id")
        {
            return None;
        }
        let mut config = config.clone();
        config.insert(CLEAN.to_owned(), "true".to_owned());
        Some(config)
    }

    /// None if the class is missing or unknown.
    pub fn connector_type(&self, config: &Properties) -> Option<ConnectorType> {
        self.plugin(config).map(config::connector_type)
    }

    /// The answer of `GET /connector-plugins/{name}/config`.
    pub fn config_keys(&self, plugin: &Plugin) -> serde_json::Value {
        config::plugin_keys(self.plugins(), plugin)
    }

    /// Checks a whole connector config. Fails only if its class is missing or unknown, or a provider fails.
    pub async fn validate(&self, config: &Properties) -> Result<ConfigInfos, Error> {
        self.validate_with(config, false).await
    }

    /// Like `validate`. With `tests_connection`, a connector whose own keys are valid also connects to its system.
    pub async fn validate_with(
        &self,
        config: &Properties,
        tests_connection: bool,
    ) -> Result<ConfigInfos, Error> {
        let (shared, config) = (Arc::clone(&self.shared), config.clone());
        let work = move || async move {
            patterns::Budget::new(PATTERNS_BYTES_MAX)
                .run_async(config::validate(&shared, &config, tests_connection))
                .await
        };
        self.shared.background.request("validating the connector's configuration", work).await
    }

    /// The keys of a config from the REST API that name paths which its caller may not use. Such a config must not be
    /// validated, because that reads files.
    pub async fn refused_paths(
        &self,
        config: &Properties,
        stored: &Properties,
    ) -> Result<Vec<ConfigError>, Error> {
        let shared = Arc::clone(&self.shared);
        let config = config.clone();
        let stored = stored.clone();
        let work = move || async move { allowed_paths::refusals(&shared, &config, &stored) };
        self.shared.background.request("checking the connector's paths", work).await
    }

    /// Replaces secrets by `[hidden]`. `config` is the connector's own config, or that of one of its tasks.
    pub fn masked(&self, connector_config: &Properties, config: &Properties) -> Properties {
        config::masked(self.plugins(), connector_config, config)
    }

    /// Masks the secrets of a connector's config in texts that another worker has written. Variables stay unresolved.
    pub fn mask_texts(&self, connector_config: &Properties, texts: Vec<&mut String>) {
        config::without_secrets(self.plugins(), connector_config, texts);
    }

    /// Gives each `[hidden]` in `new` its value from `old`, so that users can send back what they have read.
    pub fn unmasked(&self, new: &Properties, old: &Properties) -> Properties {
        config::unmasked(new, old)
    }

    /// The committed offsets of a source or a sink.
    pub async fn offsets(&self, connector: &str, config: &Properties) -> Result<Vec<ConnectorOffset>, Error> {
        self.with_config("reading offsets", connector, config, offsets::list).await
    }

    /// Sets or deletes offsets of a stopped connector. Returns the message for the user.
    pub async fn alter_offsets(
        &self,
        connector: &str,
        config: &Properties,
        offsets: Vec<ConnectorOffset>,
    ) -> Result<String, Error> {
        let alter =
            async move |config: &config::ConnectorConfig| offsets::change(config, Some(offsets)).await;
        self.with_config("altering offsets", connector, config, alter).await
    }

    /// Deletes all offsets of a stopped connector. Returns the message for the user.
    pub async fn reset_offsets(&self, connector: &str, config: &Properties) -> Result<String, Error> {
        let reset = async |config: &config::ConnectorConfig| offsets::change(config, None).await;
        self.with_config("resetting offsets", connector, config, reset).await
    }

    /// Fences the transactional producers of the first `task_count` tasks, and aborts their open transactions.
    pub async fn fence_zombies(
        &self,
        connector: &str,
        config: &Properties,
        task_count: u32,
    ) -> Result<(), Error> {
        let fence =
            async move |config: &config::ConnectorConfig| crate::source::fence(config, task_count).await;
        self.with_config("fencing former tasks", connector, config, fence).await
    }

    async fn with_config<T: Send + 'static>(
        &self,
        action: &'static str,
        name: &str,
        raw: &Properties,
        work: impl AsyncFnOnce(&config::ConnectorConfig) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let (shared, name, raw) = (Arc::clone(&self.shared), name.to_owned(), raw.clone());
        let work = move || async move {
            let config = config::ConnectorConfig::load(&shared, &name, &raw)?;
            crate::clients::hide_in_warnings(&config.secrets);
            work(&config).await.map_err(|error| config.secrets.scrub_error(error))
        };
        self.shared.background.request(action, work).await
    }
}

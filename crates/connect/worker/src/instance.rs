//! One connector or task, as the worker and its thread share it: what the herder wishes, and the way back for events.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use connect_api::{HealthLog, WarningKind};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

use crate::health::{HealthTracker, InstanceLog};
use crate::metrics::Meter;
use crate::secrets::Secrets;
use crate::{Event, KnownTopic, State, Status, TargetState, TaskId, TaskMemory, TaskMetrics, clients, lock};

/// What an instance runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Connector(String),
    Task(TaskId),
}

impl Subject {
    pub fn connector(&self) -> &str {
        match self {
            Subject::Connector(connector) | Subject::Task(TaskId { connector, .. }) => connector,
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Connector(name) => write!(f, "Connector {name}"),
            Subject::Task(id) => write!(f, "Task {id}"),
        }
    }
}

/// What the thread must do.
#[derive(Clone, Copy, Debug)]
pub struct Wish {
    pub target: TargetState,
    /// When the thread was told to end.
    pub stop: Option<Instant>,
    /// The thread has missed its time to end. It must not write, commit or report any more.
    pub is_abandoned: bool,
}

pub struct Instance {
    pub subject: Subject,
    pub wish: watch::Sender<Wish>,
    pub state: watch::Sender<State>,
    /// True once the thread has ended.
    pub has_ended: watch::Sender<bool>,
    /// True once the thread has ended or is abandoned, and `Unassigned` is reported.
    pub is_released: watch::Sender<bool>,
    pub meter: Meter,
    /// Set by a task whose restart would write the same records again and fail again.
    pub forbids_restart: AtomicBool,
    /// The trace of a permanent failure.
    pub permanent_failure: OnceLock<String>,
    pub health: HealthTracker,
    /// The connector was deleted, so a successor belongs to a new connector with the same name.
    pub is_deleted: AtomicBool,
    pub known_topics: Mutex<BTreeMap<String, KnownTopic>>,
    pub has_used_transactions: AtomicBool,
    graceful_timeout: Duration,
    version: Option<String>,
    /// None after the last event.
    events: Mutex<Option<mpsc::UnboundedSender<Event>>>,
    log: Arc<InstanceLog>,
    used_topics: Mutex<BTreeSet<Arc<str>>>,
}

impl Instance {
    pub fn new(
        subject: Subject,
        plugin: Option<&connect_api::Plugin>,
        target: TargetState,
        graceful_timeout: Duration,
        events: mpsc::UnboundedSender<Event>,
    ) -> Instance {
        let totals = TaskMetrics {
            connector: subject.connector().to_owned(),
            task: if let Subject::Task(id) = &subject { id.task } else { 0 },
            r#type: plugin.map_or("", |plugin| plugin.kind().name()).to_owned(),
            ..Default::default()
        };
        let log = Arc::new(InstanceLog { subject: subject.clone(), secrets: Mutex::default() });
        Instance {
            subject,
            wish: watch::Sender::new(Wish { target, stop: None, is_abandoned: false }),
            state: watch::Sender::new(State::Unassigned),
            has_ended: watch::Sender::new(false),
            is_released: watch::Sender::new(false),
            meter: Meter::new(totals),
            forbids_restart: AtomicBool::new(false),
            permanent_failure: OnceLock::new(),
            is_deleted: AtomicBool::new(false),
            health: HealthTracker::new(Arc::clone(&log)),
            known_topics: Mutex::default(),
            has_used_transactions: AtomicBool::new(false),
            graceful_timeout,
            version: plugin.map(|plugin| plugin.version.to_owned()),
            events: Mutex::new(Some(events)),
            log,
            used_topics: Mutex::default(),
        }
    }

    /// Must be called before the thread starts.
    pub fn recall(&self, memory: TaskMemory) {
        self.health.of_run().recall_warnings(memory.warnings);
        lock(&self.used_topics).extend(memory.active_topics.into_iter().map(Arc::from));
        *lock(&self.known_topics) = memory.topics;
        self.has_used_transactions.store(memory.has_used_transactions, Ordering::Relaxed);
    }

    /// Takes over what has happened to the predecessor during its stop.
    pub fn inherit_late_warnings(&self, predecessor: &Instance) {
        if predecessor.is_deleted.load(Ordering::Relaxed) {
            return;
        }
        let mut warnings = predecessor.health.of_run().warning_details();
        warnings.retain(|warning| warning.kind != WarningKind::Condition);
        self.health.of_run().recall_warnings(warnings);
    }

    pub fn wish(&self) -> Wish {
        *self.wish.borrow()
    }

    pub fn is_stopping(&self) -> bool {
        self.wish().stop.is_some()
    }

    /// Waits until the wish meets the condition, and returns it.
    pub async fn wished(&self, condition: impl Fn(&Wish) -> bool) -> Wish {
        self.wish.subscribe().wait_for(condition).await.map(|wish| *wish).unwrap_or_else(|_| self.wish())
    }

    pub async fn stopping(&self) {
        self.wished(|wish| wish.stop.is_some()).await;
    }

    pub async fn released(&self) {
        let _ = self.is_released.subscribe().wait_for(|is_released| *is_released).await;
    }

    /// Runs `work`, unless a stop comes first.
    pub async fn until_stop<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.within_grace(0, work).await
    }

    /// Runs `work`. After a stop it may go on until this share of `task.shutdown.graceful.timeout.ms` has passed.
    pub async fn within_grace<T>(&self, percent: u32, work: impl Future<Output = T>) -> Option<T> {
        let limit = async {
            let since = self.wished(|wish| wish.stop.is_some()).await.stop.unwrap_or_else(Instant::now);
            sleep_until(since + self.graceful_timeout / 100 * percent).await;
        };
        tokio::select! {
            biased;
            done = work => Some(done),
            () = limit => None,
        }
    }

    /// Reports `Paused` and waits, unless the target state is `Started`. Returns false if the thread must end.
    pub async fn wait_while_paused(&self) -> bool {
        let wish = self.wish();
        if wish.target != TargetState::Started && wish.stop.is_none() {
            self.report(State::Paused);
        }
        self.wished(|wish| wish.stop.is_some() || wish.target == TargetState::Started).await.stop.is_none()
    }

    pub fn send(&self, event: Event) {
        if let Some(events) = &*lock(&self.events) {
            let _ = events.send(event);
        }
    }

    /// Sends an event if the state is new.
    pub fn report(&self, state: State) {
        if *self.state.borrow() != state {
            self.report_status(state, None);
        }
    }

    pub fn report_status(&self, state: State, trace: Option<String>) {
        let mut events = lock(&self.events);
        let Some(sender) = &*events else { return };
        if state == State::Running {
            self.health.on_running();
        }
        self.state.send_replace(state);
        let permanent = self.permanent_failure.get();
        let trace = trace.or_else(|| permanent.cloned());
        let status =
            Status { state, trace, is_permanent: permanent.is_some(), version: self.version.clone() };
        let _ = sender.send(match self.subject.clone() {
            Subject::Connector(name) => Event::Connector { name, status },
            Subject::Task(id) => Event::Task { id, status },
        });
        if state == State::Unassigned {
            *events = None;
        }
    }

    /// Returns true for the first use of a topic.
    pub fn is_new_topic(&self, topic: &Arc<str>) -> bool {
        let mut used = lock(&self.used_topics);
        !used.contains(topic) && used.insert(Arc::clone(topic))
    }

    pub fn has_used(&self, topic: &str) -> bool {
        lock(&self.used_topics).contains(topic)
    }

    pub fn forget_topics(&self) {
        lock(&self.used_topics).clear();
    }

    /// Keeps these secrets out of traces, metrics and the log. Must be called on the instance's thread.
    pub fn hide(&self, secrets: &Secrets) {
        let mut all = lock(&self.log.secrets);
        all.extend(secrets);
        clients::hide_in_warnings(&all);
    }

    pub fn scrub(&self, text: impl fmt::Display) -> String {
        self.log.scrub(&text.to_string())
    }

    /// Only logs. `health` has the warnings of the status.
    pub fn warn(&self, text: impl fmt::Display) {
        self.log.write(&self.scrub(text));
    }
}

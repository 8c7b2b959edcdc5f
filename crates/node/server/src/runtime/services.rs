//! What services know of their node. They are its clients: they get the addresses and the settings with which a client
//! reaches it, the text of its metrics, and its recent events. The process of a service has a copy of the handle.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, mpsc};
use std::time::{Duration, UNIX_EPOCH};

use actor::cluster_event::{ClusterEvent, EventKind};
pub use actor::schemas::{Field, SchemaAnswer, SchemaId, SchemaQuestion};
use anyhow::Result;
use configuration::ssl_properties;
use metadata::configs::{Listener, NO_REGISTRY_ADVICE, Properties, StaticConfig};
use metadata::image::MetadataImage;

use crate::observability::event_log::EventLog;
pub use crate::observability::metrics::{BackupStatus, MirrorGauges, MirrorStatus, ServiceStatus};
use crate::runtime::reactor::Notice;

/// How long a scrape waits for the actors.
pub(crate) const SCRAPE_TIME_MAX: Duration = Duration::from_secs(5);

/// Starts the services of a node, before the node is ready. Returns the lines that announce them.
pub type StartServices<'a> = &'a dyn Fn(&Arc<NodeHandle>) -> Result<Vec<String>>;

type Watcher = Box<dyn Fn(&NodeHandle) + Send>;
type MetadataWatcher = Box<dyn FnMut(&MetadataImage) + Send>;
type Action = Box<dyn FnOnce(&NodeHandle) + Send>;
/// Takes the answer of the schema registry to the shard that has asked.
pub type SchemaReply = Box<dyn FnOnce(SchemaAnswer) + Send>;
type SchemaChecker = Box<dyn Fn(SchemaQuestion, SchemaReply) + Send + Sync>;

/// A moment in the life of a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The node has begun to serve clients.
    Ready,
    /// The node is about to hand its partitions over. It still serves clients.
    Stopping,
}

pub struct NodeHandle {
    pub config: Arc<StaticConfig>,
    pub events: Arc<EventLog>,
    /// The bound port of each entry of `listeners`.
    ports: Vec<u16>,
    /// The configuration with its dynamic configs, once they are known.
    reconfigured: Mutex<Option<Arc<Properties>>>,
    watchers: Mutex<Vec<Watcher>>,
    actions: Mutex<Vec<(Stage, Action)>>,
    schema_checker: OnceLock<SchemaChecker>,
    notices: OnceLock<mpsc::Sender<Notice>>,
    services: Mutex<BTreeMap<&'static str, ServiceStatus>>,
    pub(crate) service_addresses: OnceLock<Arc<str>>,
    /// Only a node with backups or mirrors has these.
    metadata: Mutex<Option<(i64, Arc<MetadataImage>)>>,
    metadata_watcher: Mutex<Option<MetadataWatcher>>,
    backups: Mutex<Option<BackupStatus>>,
    mirrors: Mutex<Option<MirrorStatus>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl NodeHandle {
    /// A handle that belongs to no running node serves to check a configuration.
    pub fn new(config: Arc<StaticConfig>, ports: &[u16]) -> Arc<NodeHandle> {
        let (reconfigured, watchers, actions, schema_checker, notices) = Default::default();
        Arc::new(NodeHandle {
            config,
            events: Arc::default(),
            ports: ports.to_vec(),
            reconfigured,
            watchers,
            actions,
            schema_checker,
            notices,
            services: Mutex::default(),
            service_addresses: OnceLock::new(),
            metadata: Mutex::default(),
            metadata_watcher: Mutex::default(),
            backups: Mutex::default(),
            mirrors: Mutex::default(),
        })
    }

    pub fn ports(&self) -> &[u16] {
        &self.ports
    }

    /// Sets the text that tells clients where the services listen. It must be called before the node is ready.
    pub fn announce_services(&self, addresses: &str) {
        let _ = self.service_addresses.set(addresses.into());
    }

    pub fn set_service_status(&self, name: &'static str, status: ServiceStatus) {
        let has_failure = status.failure.is_some();
        let before = lock(&self.services).insert(name, status);
        let had_failure = before.is_some_and(|before| before.failure.is_some());
        if let Some(notices) = self.notices.get().filter(|_| has_failure || had_failure) {
            let _ = notices.send(Notice::ServicesChanged);
        }
    }

    pub(crate) fn service_statuses(&self) -> BTreeMap<&'static str, ServiceStatus> {
        lock(&self.services).clone()
    }

    pub(crate) fn set_metadata(&self, offset: i64, image: Arc<MetadataImage>) {
        *lock(&self.metadata) = Some((offset, Arc::clone(&image)));
        if let Some(watcher) = &mut *lock(&self.metadata_watcher) {
            watcher(&image);
        }
    }

    /// Calls `watcher` with the metadata, now and after each change. It replaces the one before.
    pub fn watch_metadata(&self, mut watcher: impl FnMut(&MetadataImage) + Send + 'static) {
        let mut slot = lock(&self.metadata_watcher);
        if let Some(image) = self.metadata_including(0) {
            watcher(&image);
        }
        *slot = Some(Box::new(watcher));
    }

    pub fn set_mirrors(&self, status: MirrorStatus) {
        let report = Arc::clone(&status.report);
        let failure = status.failure.clone();
        let before = lock(&self.mirrors).replace(status).and_then(|before| before.failure);
        let Some(notices) = self.notices.get() else { return };
        let _ = notices.send(Notice::MirrorReport(report));
        if failure != before {
            let _ = notices.send(Notice::ServicesChanged);
        }
    }

    pub(crate) fn mirrors(&self) -> Option<MirrorStatus> {
        lock(&self.mirrors).clone()
    }

    /// The committed metadata, if it includes the record at `offset`.
    pub fn metadata_including(&self, offset: i64) -> Option<Arc<MetadataImage>> {
        lock(&self.metadata).clone().filter(|(last, _)| *last >= offset).map(|(_, image)| image)
    }

    pub fn update_backups(&self, update: impl FnOnce(&mut BackupStatus)) {
        let mut backups = lock(&self.backups);
        let status = backups.get_or_insert_default();
        let before = status.clone();
        update(status);
        let has_changed = status.failure != before.failure || status.report != before.report;
        if has_changed && let Some(notices) = self.notices.get() {
            let _ = notices.send(Notice::ServicesChanged);
        }
    }

    pub(crate) fn backups(&self) -> Option<BackupStatus> {
        lock(&self.backups).clone()
    }

    /// Logs the failure, and adds it to the recent events.
    pub fn report_service_failure(&self, text: String) {
        tracing::error!("{text}");
        let now_ms = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
        self.events.record(now_ms, ClusterEvent::new(EventKind::ServiceFailed, text, Vec::new()));
    }

    pub(crate) fn attach(&self, notices: mpsc::Sender<Notice>) {
        if self.backups().is_some() {
            let _ = notices.send(Notice::ServicesChanged);
        }
        let _ = self.notices.set(notices);
    }

    pub(crate) fn stop_services(&self) {
        self.reach(Stage::Stopping);
        if let Some(notices) = self.notices.get() {
            let _ = notices.send(Notice::ServicesStopped);
        }
    }

    pub fn reconfigure(&self, properties: &Arc<Properties>) {
        *lock(&self.reconfigured) = Some(Arc::clone(properties));
        lock(&self.watchers).iter().for_each(|watcher| watcher(self));
    }

    /// Calls `watcher` on the node's main thread after each change of the dynamic configs.
    pub fn watch(&self, watcher: impl Fn(&NodeHandle) + Send + 'static) {
        lock(&self.watchers).push(Box::new(watcher));
    }

    /// Calls `action` on the node's main thread at this stage. The node waits for it.
    pub fn at(&self, stage: Stage, action: impl FnOnce(&NodeHandle) + Send + 'static) {
        lock(&self.actions).push((stage, Box::new(action)));
    }

    pub fn reach(&self, stage: Stage) {
        let due: Vec<_> = lock(&self.actions).extract_if(.., |(at, _)| *at == stage).collect();
        due.into_iter().for_each(|(_, action)| action(self));
    }

    /// Sets what answers the questions of schema validation. `checker` must not block, and must reply to each question.
    pub fn check_schemas_with(&self, checker: impl Fn(SchemaQuestion, SchemaReply) + Send + Sync + 'static) {
        let _ = self.schema_checker.set(Box::new(checker));
    }

    pub fn check_schema(&self, question: SchemaQuestion, reply: SchemaReply) {
        match self.schema_checker.get() {
            Some(checker) => checker(question, reply),
            None => {
                let reason =
                    format!("node {} has no schema registry. {NO_REGISTRY_ADVICE}", self.config.node_id);
                reply(SchemaAnswer::Refused(reason));
            }
        }
    }

    /// The configuration with its dynamic configs.
    pub fn properties(&self) -> Properties {
        Properties::clone(lock(&self.reconfigured).as_deref().unwrap_or(&self.config.given))
    }

    /// The listeners that are not those of a controller.
    pub fn client_listeners(&self) -> impl Iterator<Item = &Listener> {
        let is_for_clients = |own: &&Listener| !self.config.controller_listener_names.contains(&own.name);
        self.config.listeners.iter().filter(is_for_clients)
    }

    /// The `host:port` that the node advertises for one of its listeners.
    pub fn address(&self, listener: &str) -> Option<String> {
        let (own, port) =
            self.config.listeners.iter().zip(&self.ports).find(|(own, _)| own.name == listener)?;
        let advertised = crate::network::listeners::listener(&self.config, own, *port);
        let (host, port) = (advertised.advertised_host, advertised.advertised_port);
        Some(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
    }

    /// The `ssl.*` settings of a listener, without their prefix. They include its private key.
    pub fn ssl_properties(&self, listener: &Listener) -> Properties {
        ssl_properties(&self.properties(), &listener.name, listener.protocol)
    }

    /// The properties of a client with the login that this node uses at other brokers.
    pub fn own_login(&self) -> Result<Properties> {
        let listener = &self.config.inter_broker_listener;
        let Some(protocol) = self.config.listener_security.get(listener) else {
            anyhow::bail!("listener.security.protocol.map lacks {listener}");
        };
        let mut all = self.properties();
        if protocol.has_sasl() {
            all.extend(sasl::java_options_from_environment()?);
        }
        let mechanism = all.get("sasl.mechanism.inter.broker.protocol").map_or("GSSAPI", |name| name.trim());
        let mut own = sasl::listener_properties(&all, listener, mechanism);
        own.retain(|key, _| {
            ["ssl.", "sasl.", "java.", "org.apache."].iter().any(|start| key.starts_with(start))
        });
        own.insert("security.protocol".to_owned(), protocol.name().to_owned());
        // librdkafka's names are no settings of a broker, and its own clients must log in as it does.
        client::remove_librdkafka_names(&mut own);
        own.extend(self.address(listener).map(|address| ("bootstrap.servers".to_owned(), address)));
        Ok(own)
    }

    /// Writes the text of `/metrics`. Blocks until the actors have answered, and returns `None` if they do not.
    pub fn metrics(&self, out: &mut dyn std::io::Write) -> Option<()> {
        let (reply, answer) = mpsc::channel();
        self.notices.get()?.send(Notice::Scrape(reply)).ok()?;
        answer.recv_timeout(SCRAPE_TIME_MAX).ok()?.write(out).ok()
    }

    /// Shuts the node down, as a signal does.
    pub fn stop(&self) {
        if let Some(notices) = self.notices.get() {
            let _ = notices.send(Notice::Stop);
        }
    }
}

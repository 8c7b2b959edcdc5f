//! The work that nobody has asked for: a thread for each cluster takes samples for the history and the alerts.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, UNIX_EPOCH};
use std::{io, thread};

use client::Cluster;
use gateway::{ApiError, Gateway, Target};

use crate::alerts::{Alerts, Current, Notifier};
use crate::cluster::{Sample, process_usages, sample};
use crate::history::{History, Recorder};

const MINUTE: Duration = Duration::from_secs(60);
/// Each further step of this many partitions makes the interval between two samples a minute longer.
const PARTITIONS_A_MINUTE: usize = 5000;
const SAMPLE_TIME_MAX: Duration = Duration::from_secs(45);

/// What a console does in the background.
#[derive(Default)]
pub struct Watching {
    /// Where the history is kept. `None` keeps none.
    pub history_folder: Option<PathBuf>,
    /// False if another process writes the history, with `record_history`.
    pub records_history: bool,
    pub alerts: Option<Alerts>,
    /// The id of the node to which this process belongs, if there is one.
    pub node_id: Option<i32>,
}

/// What handlers know of the background work.
#[derive(Default)]
pub(crate) struct Watched {
    /// By the name of the cluster.
    pub histories: OnceLock<BTreeMap<String, Arc<History>>>,
    pub alerts: OnceLock<Arc<Current>>,
}

/// Starts the threads. Each sleeps until its first sample.
pub fn watch(
    gateway: &Arc<Gateway>,
    Watching { history_folder, records_history, alerts, node_id }: Watching,
) -> io::Result<()> {
    let watched = gateway.shared::<Watched>();
    let current =
        alerts.map(|alerts| Arc::clone(watched.alerts.get_or_init(|| Arc::new(Current::new(alerts)))));
    let alerts = current.as_ref().map(|current| current.refresh().alerts);
    let has_connect = gateway.targets().iter().any(|target| target.connect.is_some());
    if alerts.as_ref().is_some_and(|alerts| alerts.needs_connect) && !has_connect {
        tracing::warn!(
            "the alerts of the type connector have no effect, because the console knows no Connect"
        );
    }
    let mut histories = BTreeMap::new();
    for target in gateway.targets().iter().filter(|it| it.own_login.is_some() || !it.needs_login()) {
        let history = history_folder.as_ref().map(|folder| Arc::new(History::new(folder, &target.name)));
        histories.extend(history.clone().map(|history| (target.name.clone(), history)));
        let watcher = Watcher {
            target: Arc::clone(target),
            recorder: history.filter(|_| records_history).map(Recorder::new),
            notifier: alerts.clone().map(|alerts| Notifier::new(alerts, target, gateway, node_id)),
            alerts: current.clone(),
            brokers: Vec::new(),
            is_node: node_id.is_some(),
        };
        if watcher.recorder.is_some() || watcher.notifier.is_some() {
            let interval = alerts.as_ref().map_or(MINUTE, |alerts| alerts.interval);
            watcher.start(interval)?;
        }
    }
    let _ = watched.histories.set(histories);
    Ok(())
}

/// Starts the thread that writes the history of a node's cluster for a console in another process.
pub fn record_history(target: Target, folder: &Path) -> io::Result<()> {
    let recorder = Some(Recorder::new(Arc::new(History::new(folder, &target.name))));
    Watcher {
        target: Arc::new(target),
        recorder,
        notifier: None,
        alerts: None,
        brokers: Vec::new(),
        is_node: true,
    }
    .start(MINUTE)
}

pub(crate) fn now_ms() -> i64 {
    UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64)
}

struct Watcher {
    target: Arc<Target>,
    recorder: Option<Recorder>,
    notifier: Option<Notifier>,
    alerts: Option<Arc<Current>>,
    /// The addresses of the brokers in the last round, for the time when the configured ones are down.
    brokers: Vec<String>,
    is_node: bool,
}

impl Watcher {
    fn start(self, interval: Duration) -> io::Result<()> {
        thread::Builder::new().name("samples".to_owned()).spawn(move || self.run(interval)).map(drop)
    }

    fn run(mut self, mut interval: Duration) {
        let mut next = Instant::now() + interval.min(MINUTE);
        loop {
            thread::sleep(next.saturating_duration_since(Instant::now()));
            let began = Instant::now();
            if let (Some(current), Some(notifier)) = (&self.alerts, &mut self.notifier) {
                let alerts = current.refresh().alerts;
                interval = alerts.interval;
                notifier.follow(&alerts);
            }
            // Connections and buffers end with the runtime, so a sleeping thread holds nothing.
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let round = || runtime.map_or(0, |runtime| runtime.block_on(self.round()));
            // The panic hook has logged the bug. The alerts must not end with it.
            let partitions = catch_unwind(AssertUnwindSafe(round)).unwrap_or(0);
            next = began + interval.min(MINUTE).max(MINUTE * (partitions / PARTITIONS_A_MINUTE) as u32);
        }
    }

    /// Returns the number of partitions, or 0 if the next round must not wait longer for their sake.
    async fn round(&mut self) -> usize {
        let cluster = match self.cluster() {
            Ok(cluster) => cluster,
            Err(error) => {
                tracing::warn!("no sample of cluster {} is taken: {error}", self.target.name);
                return 0;
            }
        };
        if cluster.refresh(Some(&[])).await.is_ok() {
            self.brokers = cluster.metadata().brokers.values().map(client::Broker::address).collect();
        }
        // A node that is still reading its logs does not listen yet. That is no failure of the cluster.
        if self.is_node && self.brokers.is_empty() {
            return 0;
        }
        let is_notifying = match &mut self.notifier {
            Some(notifier) => notifier.prepare(&cluster).await,
            None => false,
        };
        let sample = match self.recorder.is_some() || is_notifying {
            true => Some(self.sample(&cluster).await),
            false => None,
        };
        if let (Some(recorder), Some(Ok(sample))) = (&mut self.recorder, &sample) {
            let processes = process_usages(&cluster, &sample.brokers_online).await;
            recorder.record(now_ms(), sample, processes);
        }
        if let Some(notifier) = &mut self.notifier {
            notifier.check(&cluster, sample.as_ref().filter(|_| is_notifying), now_ms()).await;
        }
        sample.filter(|_| !is_notifying).and_then(Result::ok).map_or(0, |sample| sample.partitions)
    }

    fn cluster(&self) -> Result<Cluster, ApiError> {
        let own = self
            .target
            .privileged_cluster()
            .unwrap_or_else(|| Err(ApiError::unauthorized("it requires authentication")))?;
        let mut options = own.config().clone();
        options.bootstrap_servers.extend(self.brokers.iter().cloned());
        Ok(Cluster::new(options))
    }

    async fn sample(&self, cluster: &Cluster) -> Result<Sample, String> {
        let outcome = tokio::time::timeout(SAMPLE_TIME_MAX, sample(cluster)).await;
        let outcome =
            outcome.map_err(|_| "no response in time".to_owned())?.map_err(|error| error.to_string());
        outcome.inspect_err(|error| {
            tracing::info!("a sample of cluster {} has failed: {error}", self.target.name)
        })
    }
}

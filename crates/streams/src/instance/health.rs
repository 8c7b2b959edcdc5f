//! Whether the instance can reach a broker. The threads retry for minutes and keep their status meanwhile, so a probe
//! with its own connection asks the brokers at regular times.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use client::messages::MetadataRequest;
use client::{Cluster, Error};
use futures_util::future::select_ok;
use tokio::time::{sleep, timeout};

use super::Shared;
use crate::Status;
use crate::signal::lock;

/// How long a broker may take to answer, unless `request.timeout.ms` is less.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

/// Whether an instance can do its work, for a readiness check or an alert.
///
/// ```no_run
/// # fn check(streams: &barnabas_streams::Streams) {
/// let health = streams.health();
/// if let Some(unreachable) = &health.unreachable {
///     eprintln!("no broker since {:?}: {}", unreachable.since, unreachable.reason);
/// }
/// let http_status = if health.is_healthy() { 200 } else { 503 };
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// The status of the threads. It stays `Running` while they wait for a broker.
    pub status: Status,
    /// When a broker last answered the probe. `None` before the first answer.
    pub last_contact: Option<SystemTime>,
    /// Set while no broker answers.
    pub unreachable: Option<Unreachable>,
}

/// A time in which no broker answers.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unreachable {
    /// The start of the first probe that no broker has answered.
    pub since: SystemTime,
    /// The address and the latest error of one of the brokers.
    pub reason: String,
}

impl Health {
    /// Whether the instance runs or rebalances, and a broker has answered the latest probe.
    pub fn is_healthy(&self) -> bool {
        matches!(self.status, Status::Running | Status::Rebalancing) && self.reaches_a_broker()
    }

    pub(crate) fn reaches_a_broker(&self) -> bool {
        self.last_contact.is_some() && self.unreachable.is_none()
    }
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.status)?;
        match &self.unreachable {
            Some(Unreachable { since, reason }) => {
                let seconds = since.elapsed().unwrap_or_default().as_secs();
                write!(f, ", but no broker has been reachable for {seconds} s: {reason}")
            }
            None if self.last_contact.is_none() => f.write_str(", and no broker has responded yet"),
            None => Ok(()),
        }
    }
}

/// What the probe has found.
#[derive(Clone, Default)]
pub struct Contact {
    last: Option<SystemTime>,
    unreachable: Option<Unreachable>,
}

impl Shared {
    pub fn health(&self) -> Health {
        let Contact { last, unreachable } = lock(&self.contact).clone();
        Health { status: self.status(), last_contact: last, unreachable }
    }

    fn on_probe(&self, start: SystemTime, outcome: Result<(), String>) {
        let mut contact = lock(&self.contact);
        let earlier = contact.unreachable.take().map(|unreachable| unreachable.since);
        match &outcome {
            Ok(()) => contact.last = Some(SystemTime::now()),
            Err(reason) => {
                contact.unreachable =
                    Some(Unreachable { since: earlier.unwrap_or(start), reason: reason.clone() })
            }
        }
        drop(contact);
        match (outcome, earlier) {
            (Ok(()), Some(_)) => tracing::info!("{} reaches a broker again", self.client_id),
            (Err(reason), None) => tracing::warn!("{} reaches no broker: {reason}", self.client_id),
            _ => {}
        }
    }
}

/// Runs until the instance ends.
pub async fn watch(shared: Arc<Shared>) {
    let mut options = shared.settings.main.cluster.clone();
    options.client_id = format!("{}-health", shared.client_id);
    // The other clients log the same failures.
    options.warn = |_| ();
    let mut probe = Probe { cluster: Cluster::new(options), brokers: Vec::new(), preferred: None };
    loop {
        let start = SystemTime::now();
        shared.on_probe(start, probe.run().await);
        sleep(shared.settings.main.config.heartbeat_interval).await;
    }
}

struct Probe {
    cluster: Cluster,
    /// The addresses in the latest answer.
    brokers: Vec<String>,
    /// The address that has given it.
    preferred: Option<String>,
}

impl Probe {
    /// Asks the broker that has answered last, and only then all at once: one frozen broker must not hide the others.
    async fn run(&mut self) -> Result<(), String> {
        let mut answer = None;
        if let Some(address) = self.preferred.take() {
            answer = self.ask(&address).await.ok();
        }
        let (address, brokers) = match answer {
            Some(answer) => answer,
            None => self.ask_all().await?,
        };
        self.preferred = Some(address);
        self.brokers = brokers;
        Ok(())
    }

    async fn ask_all(&self) -> Result<(String, Vec<String>), String> {
        let addresses =
            BTreeSet::from_iter(self.brokers.iter().chain(&self.cluster.config().bootstrap_servers));
        if addresses.is_empty() {
            return Err("no bootstrap server is given".to_owned());
        }
        let questions = addresses.into_iter().map(|address| Box::pin(self.ask(address)));
        select_ok(questions).await.map(|(answer, _)| answer)
    }

    /// Returns the address, and those of all brokers.
    async fn ask(&self, address: &str) -> Result<(String, Vec<String>), String> {
        let time_limit = self.cluster.config().request_timeout.min(ANSWER_TIME_MAX);
        let late = |_| Err(Error::TimedOut(format!("no response within {time_limit:?}")));
        let failure = |error| format!("{address}: {error}");
        let connected = timeout(time_limit, self.cluster.connect(address)).await;
        let connection = connected.unwrap_or_else(late).map_err(failure)?;
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let version = connection.version(client::ApiKey::Metadata).map_err(failure)?;
        let response = connection.call_within(&request, version, time_limit).await.map_err(|error| {
            connection.retire();
            failure(error)
        })?;
        let bracketed = |host: &str| if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        let brokers =
            response.brokers.iter().map(|broker| format!("{}:{}", bracketed(&broker.host), broker.port));
        Ok((address.to_owned(), brokers.collect()))
    }
}

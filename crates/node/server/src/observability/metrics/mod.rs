//! Collects the metrics of all threads on request, and writes them as text.

mod audit;
mod backups;
mod certificates;
mod cleaner;
mod client_telemetry;
mod cluster;
mod consumer_lag;
mod damage;
mod disks;
mod events;
mod exporter;
mod findings;
mod leaders;
mod legacy_clients;
mod logins;
mod mirrors;
mod names;
mod process;
mod quotas;
mod raft;
mod services;
mod shares;
mod statuses;
#[cfg(test)]
mod tests;
mod text;
mod tiered_storage;
mod topics;
mod traffic;
mod transactions;

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::mpsc::Sender;
use std::sync::{Arc, OnceLock};

use actor::cluster_event::EventKind;
use actor::event::ActorId;
use actor::metrics::Metrics;
use leaders::HighWatermarks;
pub use leaders::LeaderClient;
pub(crate) use process::process_usage;
pub use statuses::{BackupStatus, MirrorGauges, MirrorStatus, ServiceStatus};
use text::Exposition;
pub use traffic::Traffic;

use crate::network::transport::Certificate;

pub const EXPORTER_NAMES: &str = "barnabas.metrics.kafka.exporter.names";

/// The content of one scrape.
#[derive(Debug, Default)]
pub struct Scrape {
    pub node_id: i32,
    /// The names of the listeners, by `ListenerId`.
    pub listeners: Arc<[String]>,
    pub certificates: Vec<Certificate>,
    pub events: BTreeMap<EventKind, u64>,
    pub findings: Vec<actor::findings::Report>,
    pub services: BTreeMap<&'static str, ServiceStatus>,
    pub backups: Option<BackupStatus>,
    pub mirrors: Option<MirrorStatus>,
    /// The value of `EXPORTER_NAMES`.
    pub has_exporter_names: bool,
    /// The log directories, and that of the metadata log.
    pub directories: Vec<PathBuf>,
    pub leader_client: Option<Arc<LeaderClient>>,
    /// What the leaders on other nodes have told `leader_client`.
    pub high_watermarks: OnceLock<HighWatermarks>,
    pub metrics: Metrics,
    pub traffic: Vec<(ActorId, Traffic)>,
}

impl Scrape {
    /// Writes the metrics in the Prometheus text format, under the names that the common Kafka exporters use. It may
    /// block while it asks other nodes.
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let ends = consumer_lag::Ends::of(self);
        let out = &mut Exposition::new(out);
        names::write(self, out)?;
        logins::write(self, out)?;
        transactions::write(self, out)?;
        shares::write(&self.metrics.shares, out)?;
        cleaner::write(&self.metrics.cleaner, out)?;
        topics::write(self, out)?;
        tiered_storage::write(&self.metrics.remote, out)?;
        cluster::write(self, out)?;
        consumer_lag::write(&ends, out)?;
        // Other nodes serve these series in place of an isolated one.
        if self.has_exporter_names && !self.metrics.is_isolated {
            exporter::write(self, out)?;
        }
        disks::write(&self.directories, out)?;
        damage::write(&self.metrics.damaged_logs, out)?;
        certificates::write(&self.certificates, out)?;
        legacy_clients::write(&self.metrics.legacy_clients, out)?;
        quotas::write(&self.metrics.quotas, out)?;
        if let Some(snapshot) = &self.metrics.telemetry {
            client_telemetry::write(snapshot, out)?;
        }
        process::write(out)?;
        events::write(&self.events, out)?;
        findings::write(&self.findings, out)?;
        services::write(&self.services, out)?;
        if let Some(status) = &self.backups {
            backups::write(status, out)?;
        }
        if let Some(status) = &self.mirrors {
            mirrors::write(status, out)?;
        }
        audit::write(out)
    }
}

/// Gathers the metrics from all threads for one scrape at a time. Scrape requests that arrive during a collection share
/// its result.
#[derive(Default)]
pub struct ScrapeCollector {
    replies: Vec<Sender<Arc<Scrape>>>,
    missing: usize,
    scrape: Scrape,
}

impl ScrapeCollector {
    /// Registers a scrape request. Returns true if no collection is in progress yet, in which case the caller must ask
    /// the actors for their metrics.
    pub fn begin(&mut self, reply: Sender<Arc<Scrape>>, actors: usize, about: Scrape) -> bool {
        self.replies.push(reply);
        if self.missing > 0 {
            return false;
        }
        self.missing = actors;
        self.scrape = about;
        true
    }

    pub fn add(&mut self, actor: ActorId, metrics: Metrics, mut traffic: Traffic) {
        for (listener, counts) in &metrics.logins {
            traffic.logins.entry(*listener).or_default().add(counts);
        }
        self.scrape.metrics.add(metrics);
        self.scrape.traffic.push((actor, traffic));
        self.missing = self.missing.saturating_sub(1);
        if self.missing > 0 {
            return;
        }
        let mut scrape = std::mem::take(&mut self.scrape);
        scrape.metrics.sort();
        scrape.traffic.sort_by_key(|(actor, _)| *actor);
        let scrape = Arc::new(scrape);
        for reply in self.replies.drain(..) {
            let _ = reply.send(Arc::clone(&scrape));
        }
    }
}

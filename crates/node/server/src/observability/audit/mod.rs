//! The audit log: logins, refusals and changes of metadata as JSON lines, in a file, in a topic or in both.
//!
//! Any thread calls `record`. Each destination has a bounded queue and a thread that writes it, so a slow destination
//! never stalls the caller. Like the diagnostic log, the audit log belongs to the whole process.

mod file;
mod line;
mod queue;
mod topic;
mod writer;

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, UNIX_EPOCH};

use actor::audit::{AuditEntry, AuditKind};
use anyhow::{Context, Result};
use configuration::audit_topic;
use configuration::log_directories::check_writable;
use metadata::configs::StaticConfig;

use file::AuditFile;
pub use queue::Counts;
use queue::Queue;
use topic::AuditTopic;
pub use topic::OwnLogin;

/// The queue of each destination, with the destination's name.
static QUEUES: OnceLock<Vec<(&'static str, Arc<Queue>)>> = OnceLock::new();

/// The memory for the entries that wait for one destination.
const QUEUE_BYTES_MAX: usize = 8 << 20;
/// How long a stop waits for one destination.
const DRAIN_MAX: Duration = Duration::from_secs(5);

/// Whether the configuration asks for an audit log.
pub fn is_configured(config: &StaticConfig) -> bool {
    file::path(config).is_some() || audit_topic::name(config).is_some()
}

/// Tells `check-config` if this user could not create the audit file. The node may run as another user.
pub fn file_warning(config: &StaticConfig) -> Option<String> {
    let path = std::path::absolute(file::path(config)?).ok().filter(|path| !path.exists())?;
    let error = check_writable(path.parent()?).err()?;
    Some(format!("barnabas.audit.file: this user cannot create {}: {error}", path.display()))
}

/// Opens the configured destinations.
pub fn start(config: &Arc<StaticConfig>, own_login: OwnLogin) -> Result<()> {
    let mut queues = Vec::new();
    if let Some(path) = file::path(config) {
        let file = AuditFile::open(path, file::Rotation::of(config))
            .with_context(|| format!("barnabas.audit.file: cannot write to {}", path.display()))?;
        queues.push(("file", writer::start(file, config.node_id, QUEUE_BYTES_MAX)?));
    }
    if let Some(name) = audit_topic::name(config) {
        let topic = AuditTopic::new(name, config, own_login)?;
        queues.push(("topic", writer::start(topic, config.node_id, QUEUE_BYTES_MAX)?));
    }
    let _ = QUEUES.set(queues);
    Ok(())
}

fn queues() -> &'static [(&'static str, Arc<Queue>)] {
    QUEUES.get().map_or(&[], Vec::as_slice)
}

/// Adds an entry to the audit log, if the node has one. Never waits for a disk or a socket.
pub fn record(mut entry: AuditEntry) {
    line::shorten(&mut entry);
    let (time_ms, entry) = (now_ms(), Arc::new(entry));
    queues().iter().for_each(|(_, queue)| queue.push(time_ms, &entry));
}

/// Records the end of a TLS handshake on a listener: `Ok` with the principal of the client's certificate, or `Err` with
/// the reason of the failure. Any thread may call this, also on a node without an audit log.
pub fn record_handshake(listener: &str, address: IpAddr, outcome: Result<&str, &str>) {
    if queues().is_empty() {
        return;
    }
    let mut details = vec![("listener", listener.to_owned()), ("mechanism", "SSL".to_owned())];
    details.extend(outcome.err().map(|reason| ("reason", reason.to_owned())));
    let kind = if outcome.is_ok() { AuditKind::Login } else { AuditKind::FailedLogin };
    record(AuditEntry { kind, principal: outcome.unwrap_or_default().into(), address, details });
}

/// Waits a few seconds at most for the queued entries to be written. A stop begins with this, because the topic may
/// need this node.
pub fn drain() {
    for (_, queue) in queues() {
        queue.drain(DRAIN_MAX);
    }
}

/// Like `drain`, for the end of the process. Logs the number of entries that are lost.
pub fn finish() {
    for (destination, queue) in queues() {
        let left = queue.drain(DRAIN_MAX);
        if left > 0 {
            tracing::error!("the node stops, and {left} audit entries are not written to the {destination}");
        }
    }
}

/// The counts of each destination, with its name.
pub fn counts() -> Vec<(&'static str, Counts)> {
    queues().iter().map(|(destination, queue)| (*destination, queue.counts())).collect()
}

fn now_ms() -> i64 {
    UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64)
}

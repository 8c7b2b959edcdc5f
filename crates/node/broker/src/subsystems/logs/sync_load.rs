//! Notices when writers wait for the disk all the time, although nobody has asked for syncs.

use std::collections::BTreeMap;

use actor::event::{DirectoryIndex, DiskToken};
use actor::findings::{Finding, Impact, Subject};
use metadata::configs::Properties;

use super::Logs;
use crate::cluster::Cluster;
use crate::subsystems::findings::{Check, Condition};

const BUSY_PERCENT: u64 = 90;
/// Faster syncs let a busy disk take ever more records with each of them.
const SLOW_US: u64 = 10_000;
const SECONDS: u64 = 60;

/// The syncs for which acknowledgements have waited since the last check: commits of the journal, and the flushes of
/// writes that are too large for it.
#[derive(Default)]
pub(super) struct SyncLoad {
    since_us: u64,
    /// The directory of each running sync, and when it began.
    running: BTreeMap<DiskToken, (DirectoryIndex, u64)>,
    directories: BTreeMap<DirectoryIndex, Syncs>,
}

#[derive(Default)]
struct Syncs {
    last_ended_us: u64,
    count: u64,
    busy_us: u64,
}

impl SyncLoad {
    pub fn on_sync_began(&mut self, token: DiskToken, directory: DirectoryIndex, now_us: u64) {
        self.running.insert(token, (directory, now_us));
    }

    pub fn on_job_ended(&mut self, token: DiskToken, now_us: u64) {
        let Some((directory, began_us)) = self.running.remove(&token) else { return };
        let syncs = self.directories.entry(directory).or_default();
        syncs.count += 1;
        // A commit and a flush can overlap.
        syncs.busy_us += now_us.saturating_sub(began_us.max(syncs.last_ended_us));
        syncs.last_ended_us = now_us;
    }
}

impl Logs {
    pub fn add_findings(&mut self, check: &mut Check, cluster: &Cluster) {
        let load = &mut self.sync_load;
        let period_us = check.now_us - std::mem::replace(&mut load.since_us, check.now_us);
        for (directory, syncs) in &mut load.directories {
            let count = std::mem::take(&mut syncs.count);
            let busy_us = std::mem::take(&mut syncs.busy_us);
            let is_limit =
                count > 0 && busy_us * 100 >= period_us * BUSY_PERCENT && busy_us / count >= SLOW_US;
            if !is_limit
                || check.seconds_of(Condition::BusyDisk(*directory)) < SECONDS
                || !cluster.layers().syncs_by_default(&Properties::new())
            {
                continue;
            }
            let node = cluster.node.node_id.0;
            let path = self.directories.at(*directory).directory.path().display();
            let finding = Finding {
                subject: Subject::Node(node),
                impact: Impact::Warning,
                summary: format!("syncs limit the throughput of broker {node}"),
                cause: "every record is synced before its acknowledgement, unless flush.messages or flush.ms is set"
                    .to_owned(),
                evidence: format!("{path} syncs all the time, and a sync takes about {} ms", busy_us / count / SLOW_US * 10),
                remedy: "use a faster disk, or larger batches. For a topic that may lose its last records in a power \
                         failure, set flush.ms"
                    .to_owned(),
                command: String::new(),
            };
            check.add("syncs_limit_throughput", finding);
        }
    }
}

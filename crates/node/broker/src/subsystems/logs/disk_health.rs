//! Tells the quorum of full disks and of syncs that take long, so that the node can hand its work to others.

use std::collections::BTreeMap;

use actor::event::{DirectoryIndex, DiskToken};
use actor::message::Message;

use super::Logs;
use crate::cluster::Cluster;
use crate::runtime::{Timer, Turn};

/// A sync for which no request waits may write much and delays nothing. It counts after this many timeouts.
const BACKGROUND_TIMEOUTS: i64 = 30;

#[derive(Default)]
pub(crate) struct DiskHealth {
    /// For each running sync, its directory and the time from which it counts as a delay.
    pub syncs: BTreeMap<DiskToken, (DirectoryIndex, u64)>,
    /// The directories whose last report was a delay.
    pub delayed: Vec<DirectoryIndex>,
    pub next_full_report_us: BTreeMap<DirectoryIndex, u64>,
}

impl DiskHealth {
    pub fn on_job_ended(&mut self, token: DiskToken) {
        self.syncs.remove(&token);
    }
}

impl Logs {
    pub(super) fn watch_sync(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        token: DiskToken,
        directory: DirectoryIndex,
        is_awaited: bool,
    ) {
        if is_awaited {
            self.sync_load.on_sync_began(token, directory, turn.now.monotonic_us);
        }
        let Some(interval_ms) = disk_report_interval_ms(cluster) else { return };
        let grace_ms =
            if is_awaited { 0 } else { BACKGROUND_TIMEOUTS * cluster.node.settings.early_fencing_timeout_ms };
        self.health.syncs.insert(token, (directory, turn.after_ms(grace_ms)));
        turn.timers.set_if_unset(Timer::SyncReport, turn.after_ms(interval_ms));
    }

    pub fn report_slow_syncs(&mut self, turn: &mut Turn, cluster: &Cluster) {
        let interval_ms = disk_report_interval_ms(cluster).unwrap_or(1000);
        let health = &mut self.health;
        let mut delays: BTreeMap<_, _> = health.delayed.drain(..).map(|directory| (directory, 0)).collect();
        for (directory, since_us) in health.syncs.values() {
            let waited_ms = (turn.now.monotonic_us.saturating_sub(*since_us) / 1000) as i64;
            if waited_ms >= interval_ms / 4 {
                let longest_ms = delays.entry(*directory).or_default();
                *longest_ms = waited_ms.max(*longest_ms);
                health.delayed.push(*directory);
            }
        }
        for (directory, waited_ms) in delays {
            turn.send_quorum(Message::SyncDelay { directory, waited_ms });
        }
        if !health.syncs.is_empty() {
            turn.timers.set_if_unset(Timer::SyncReport, turn.after_ms(interval_ms));
        }
    }
}

/// The interval of the reports. `None` if no other broker could take over.
pub(super) fn disk_report_interval_ms(cluster: &Cluster) -> Option<i64> {
    let timeout_ms = cluster.node.settings.early_fencing_timeout_ms;
    (timeout_ms > 0 && cluster.image.cluster.brokers.len() > 1).then_some(timeout_ms / 5 + 1)
}

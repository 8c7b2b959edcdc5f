//! Counts false alarms, in which a broker was fenced although it was alive and reachable. A fencing counts as a false
//! alarm only if no active or recently ended fault could explain it.

use anyhow::Result;

use super::cluster::{Cluster, Entry};
use crate::support::node_log::fenced;

/// A fault can explain a fencing until the session timeout plus this time has passed since the fault ended.
const AFTERMATH_MS: i64 = 4000;

/// The total number of fencings, and the list of fencings that no fault explains.
#[derive(Default)]
pub struct Fencings {
    pub all: usize,
    pub by_session: usize,
    pub false_alarms: Vec<String>,
}

pub fn count(cluster: &Cluster, session_ms: u64, ready_ms: i64, over_ms: i64) -> Result<Fencings> {
    let mut found = Fencings::default();
    for node in &cluster.nodes {
        for fenced in fenced(&node.log())? {
            let ms = fenced.at_ms;
            if ms < ready_ms || ms > over_ms {
                continue;
            }
            found.all += 1;
            found.by_session += usize::from(fenced.by_session);
            let aftermath = AFTERMATH_MS + session_ms as i64;
            if !cluster.timeline.entries.iter().any(|entry| excuses(entry, ms, aftermath)) {
                found.false_alarms.push(format!("node {}: {}", node.id, fenced.line));
            }
        }
    }
    Ok(found)
}

fn excuses(entry: &Entry, ms: i64, aftermath: i64) -> bool {
    !entry.kind.leaves_brokers_alone()
        && entry.from_ms <= ms
        && entry.to_ms.is_none_or(|to_ms| ms <= to_ms + aftermath)
}

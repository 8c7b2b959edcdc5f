//! The counters of cluster events and of dropped log lines.

use std::collections::BTreeMap;
use std::io;

use actor::cluster_event::EventKind;

use super::text::Exposition;

pub fn write(counts: &BTreeMap<EventKind, u64>, out: &mut Exposition<'_>) -> io::Result<()> {
    out.family("barnabas_cluster_events_total", "counter", "Cluster events that this node has reported.")?;
    // Every kind has a sample from the start, because Prometheus sees no increase in a series that begins at 1.
    for kind in EventKind::ALL {
        out.sample(&[("kind", &kind.name())], counts.get(kind).copied().unwrap_or(0))?;
    }
    out.family("barnabas_log_lines_dropped_total", "counter", "Log lines that standard error did not take.")?;
    out.sample(&[], crate::observability::output::STDERR.dropped_lines())
}

//! Metrics of the audit log. A node without an audit log has no samples.

use std::io;

use super::text::Exposition;

pub fn write(out: &mut Exposition<'_>) -> io::Result<()> {
    let all = crate::observability::audit::counts();
    let mut family = |name, kind, help, value: fn(&crate::observability::audit::Counts) -> u64| {
        out.family(name, kind, help)?;
        all.iter().try_for_each(|(to, counts)| out.sample(&[("destination", to)], value(counts)))
    };
    family("barnabas_audit_entries_written_total", "counter", "Entries written.", |counts| counts.written)?;
    family("barnabas_audit_entries_waiting", "gauge", "Entries that wait to be written.", |counts| {
        counts.waiting
    })?;
    let help = "Entries dropped, because too many were waiting.";
    family("barnabas_audit_entries_lost_total", "counter", help, |counts| counts.lost)
}

//! Metrics of the mirrored partitions that this broker leads.

use std::io;

use super::text::Exposition;
use super::{MirrorGauges, MirrorStatus};

type Family = (&'static str, &'static str, &'static str, fn(&MirrorGauges) -> f64);

const FAMILIES: [Family; 4] = [
    (
        "barnabas_mirror_lag_records",
        "gauge",
        "Offsets of the source that are not committed here.",
        |mirror| mirror.lag_records as f64,
    ),
    (
        "barnabas_mirror_lag_seconds",
        "gauge",
        "How long ago each partition last had all that the source had.",
        |mirror| mirror.lag_ms as f64 / 1000.0,
    ),
    ("barnabas_mirror_problems", "gauge", "Partitions, topics and groups that cannot be copied.", |mirror| {
        mirror.problem_count as f64
    }),
    (
        "barnabas_mirror_skipped_records",
        "gauge",
        "Offsets that the source deleted before they were copied.",
        |mirror| mirror.skipped_records as f64,
    ),
];

pub fn write(status: &MirrorStatus, out: &mut Exposition<'_>) -> io::Result<()> {
    // The lag keeps growing while the service hangs or restarts. Its reports are a second apart.
    let silence_ms = (status.received.elapsed().as_millis() as i64 - 2000).max(0);
    for (name, kind, help, value) in FAMILIES {
        out.family(name, kind, help)?;
        for (mirror, gauges) in &status.gauges {
            let gauges = MirrorGauges { lag_ms: gauges.lag_ms.saturating_add(silence_ms), ..*gauges };
            out.sample(&[("mirror", mirror)], value(&gauges))?;
        }
    }
    Ok(())
}

//! Metrics of the log cleaner.

use std::io;

use actor::metrics::CleanerMetrics;

use super::text::Exposition;

pub fn write(cleaner: &CleanerMetrics, out: &mut Exposition<'_>) -> io::Result<()> {
    for (name, help, value) in [
        (
            "kafka_log_logcleaner_cleaner_recopy_percent",
            "Share of the bytes that the last passes have kept.",
            cleaner.last_bytes_after * 100 / cleaner.last_bytes_before.max(1),
        ),
        (
            "kafka_log_logcleaner_max_clean_time_secs",
            "Duration of the longest of the last passes.",
            cleaner.last_duration_ms / 1000,
        ),
        (
            "kafka_log_logcleaner_max_buffer_utilization_percent",
            "How full the memory for keys was in the last passes.",
            cleaner.last_map_used_percent,
        ),
        (
            "kafka_log_logcleaner_max_compaction_delay_secs",
            "Longest time by which a log has exceeded max.compaction.lag.ms.",
            cleaner.max_compaction_delay_ms / 1000,
        ),
        ("kafka_log_logcleaner_deadthreadcount", "Always 0: a cleaner thread ends only with the process.", 0),
        (
            "kafka_log_logcleanermanager_max_dirty_percent",
            "Dirty ratio of the dirtiest log.",
            cleaner.max_dirty_percent,
        ),
        (
            "kafka_log_logcleanermanager_time_since_last_run_ms",
            "Time since the cleaner last searched or cleaned.",
            cleaner.since_last_run_ms,
        ),
    ] {
        out.gauge(name, help, value)?;
    }
    out.family(
        "kafka_log_logcleanermanager_uncleanable_partitions_count",
        "gauge",
        "Logs that are not cleaned because they are damaged.",
    )?;
    for (path, (count, _)) in &cleaner.uncleanable {
        out.sample(&[("logDirectory", &path.display())], count)?;
    }
    out.family("kafka_log_logcleanermanager_uncleanable_bytes", "gauge", "Dirty bytes of damaged logs.")?;
    for (path, (_, bytes)) in &cleaner.uncleanable {
        out.sample(&[("logDirectory", &path.display())], bytes)?;
    }
    out.counter("barnabas_log_cleaner_passes_total", "Completed passes of the cleaner.", cleaner.passes)?;
    out.counter(
        "barnabas_log_cleaner_read_bytes_total",
        "Bytes that the cleaner has read.",
        cleaner.read_bytes,
    )?;
    out.counter(
        "barnabas_log_cleaner_written_bytes_total",
        "Bytes that the cleaner has written.",
        cleaner.written_bytes,
    )
}

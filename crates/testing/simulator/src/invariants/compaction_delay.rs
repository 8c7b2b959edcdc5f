//! Invariant: the cleaner does its work. A log to which nothing has been appended for a while has no dirty record older
//! than `max.compaction.lag.ms`, not even in its active segment, and is no dirtier than `min.cleanable.dirty.ratio`.

use super::compaction::Config;
use crate::log_contents::LogContents;

/// How long a log and its node must have been left alone. It covers `max.compaction.lag.ms`, the cleaner's backoff and
/// the passes over the node's other logs.
pub const QUIET_MS: i64 = 6000;
/// How far the clock of a node may have fallen behind that of the clients.
const CLOCK_LAG_MS: i64 = 1000;

/// Checks a log whose records have all been committed for `QUIET_MS`. Returns false if it cannot be checked.
pub fn check(
    log: &LogContents,
    config: &Config,
    first_dirty_offset: i64,
    wall_ms: i64,
) -> Result<bool, String> {
    let dirty = log.batches.iter().filter(|batch| batch.next_offset > first_dirty_offset);
    let Some(newest_ms) = dirty.map(|batch| batch.max_timestamp).max() else { return Ok(true) };
    // A marker has the time of its leader, whose clock may have been hours ahead.
    let has_young_batch =
        log.batches.iter().any(|batch| wall_ms - batch.max_timestamp < QUIET_MS - CLOCK_LAG_MS);
    if has_young_batch || log.first_open_offset().is_some() {
        return Ok(false);
    }
    let age_ms = wall_ms - newest_ms;
    if age_ms > config.max_lag_ms {
        return Err(format!(
            "it is dirty from offset {first_dirty_offset} on after {age_ms} ms, past max.compaction.lag.ms"
        ));
    }
    let mut closed_bytes = 0;
    let mut dirty_bytes = 0;
    for pair in log.segments.windows(2) {
        closed_bytes += pair[0].bytes;
        if pair[0].base_offset >= first_dirty_offset {
            dirty_bytes += pair[0].bytes;
        }
    }
    if dirty_bytes as f64 / closed_bytes.max(1) as f64 > config.dirty_ratio {
        return Err(format!(
            "{dirty_bytes} of {closed_bytes} cleanable bytes stay dirty, past min.cleanable.dirty.ratio"
        ));
    }
    Ok(true)
}

//! The single-node transaction benchmarks.

use std::time::Instant;

use anyhow::Result;

use super::MeasuredSystem;
use super::loads::broker;
use super::run::{Bench, Figure, less, measured, more, warm_up};

const PRODUCERS: u64 = 8;

fn options(records: u64, partitions: u64, seconds: u64) -> [(&'static str, String); 5] {
    [
        ("connections", PRODUCERS),
        ("count", records),
        ("partitions", partitions),
        ("record-bytes", 100),
        ("seconds", seconds),
    ]
    .map(|(name, value)| (name, value.to_string()))
}

/// Commits transactions as fast as possible. Each has `records` records, which are spread over the partitions.
pub fn commit(bench: &Bench, party: MeasuredSystem, records: u64, partitions: u64) -> Result<Vec<Figure>> {
    let Some(settings) = bench.settings(party)? else { return Ok(Vec::new()) };
    let subject = broker(bench, &settings, partitions)?;
    let run =
        || bench.load(&settings.bootstrap(), "commit", &options(records, partitions, bench.sizes.seconds));
    // This also creates `__transaction_state`.
    warm_up(&subject, run)?;
    let (seen, cpu) = measured(&subject, run)?;
    subject.stop()?;
    let count = seen.number("count")?;
    Ok(vec![
        more("transactions per CPU second", count / cpu.max(0.001), "1/s"),
        more("rate", count / seen.number("seconds")?, "1/s"),
        less("p99", seen.number("p99")? / 1000.0, "ms"),
    ])
}

/// Measures how much memory many transactional ids use, and how soon a restarted broker serves them.
pub fn many_ids(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(settings) = bench.settings(party)? else { return Ok(Vec::new()) };
    let (subject, address) = (broker(bench, &settings, 1)?, settings.bootstrap());
    let initialize = |count| bench.load(&address, "ids", &options(count, 1, 300));
    let before_kib = subject.resident_kib()?;
    bench.load(&address, "commit", &options(1, 1, 1))?;
    initialize(bench.sizes.transactional_ids)?;
    let added_mib = subject.resident_kib()?.saturating_sub(before_kib) as f64 / 1024.0;
    subject.stop()?;
    let start = Instant::now();
    let subject = settings.launch()?;
    // 500 transactional ids are enough to touch every partition of the internal topic.
    initialize(500)?;
    let milliseconds = start.elapsed().as_secs_f64() * 1000.0;
    subject.stop()?;
    Ok(vec![less("resident, added", added_mib, "MiB"), less("start to all ids", milliseconds, "ms")])
}

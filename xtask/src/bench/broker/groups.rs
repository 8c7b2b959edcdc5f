//! The loads with consumer groups of KIP-848 on one node.

use std::time::Instant;

use anyhow::Result;

use super::MeasuredSystem;
use super::loads::broker;
use super::run::{Bench, Figure, less, measured};
use crate::bench::warm_up::warm_up_longer;

/// The default of `group.consumer.heartbeat.interval.ms`, in microseconds.
const HEARTBEAT_US: f64 = 5e6;
const OFFSETS_PER_GROUP: u64 = 3;

fn options(count: u64, partitions: u64) -> [(&'static str, String); 3] {
    [("count", count), ("partitions", partitions), ("seconds", 600)]
        .map(|(name, value)| (name, value.to_string()))
}

/// Lets many members join one group and settle. One member then leaves, and at the end all do.
pub fn many_members(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(settings) = bench.settings(party)? else { return Ok(Vec::new()) };
    let count = bench.sizes.members;
    let subject = broker(bench, &settings, count)?;
    let run = || bench.load(&settings.bootstrap(), "consumers", &options(count, count));
    // This also creates the internal topic.
    warm_up_longer(&[subject.process.id()], run)?;
    let (seen, cpu) = measured(&subject, run)?;
    subject.stop()?;
    Ok(vec![
        less("broker CPU", cpu, "s"),
        less("time to settle", seen.number("seconds")?, "s"),
        less("settled after one leaves", seen.number("longest")? / HEARTBEAT_US, "heartbeats"),
    ])
}

/// Measures the memory of many groups with offsets, and how soon a restarted broker serves them.
pub fn many_groups(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(settings) = bench.settings(party)? else { return Ok(Vec::new()) };
    let subject = broker(bench, &settings, OFFSETS_PER_GROUP)?;
    let run = |load, count| bench.load(&settings.bootstrap(), load, &options(count, OFFSETS_PER_GROUP));
    let before_kib = subject.resident_kib()?;
    run("groups", bench.sizes.groups)?;
    let added_mib = subject.resident_kib()?.saturating_sub(before_kib) as f64 / 1024.0;
    subject.stop()?;
    let start = Instant::now();
    let subject = settings.launch()?;
    // So many groups reach all partitions of the internal topic.
    run("offsets", 500)?;
    let milliseconds = start.elapsed().as_secs_f64() * 1000.0;
    subject.stop()?;
    Ok(vec![less("resident, added", added_mib, "MiB"), less("start to all groups", milliseconds, "ms")])
}

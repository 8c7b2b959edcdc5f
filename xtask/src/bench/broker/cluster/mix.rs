//! The production mix: three replicas, TLS for clients and between brokers, compressed events, and two consumer groups.

use anyhow::Result;

use super::nodes::Cluster;
use crate::bench::broker::MeasuredSystem;
use crate::bench::broker::run::{Bench, Figure, Seen, less};

const PARTITIONS: u64 = 200;
/// Three nodes of Kafka and the clients can keep this rate on two processors.
const EVENTS_PER_SECOND: u64 = 4000;

/// Barnabas has its default of one shard for each processor.
pub fn with_defaults(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    measure(bench, party, std::thread::available_parallelism()?.get())
}

pub fn with_one_shard(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    if party == MeasuredSystem::Barnabas { measure(bench, party, 1) } else { Ok(Vec::new()) }
}

fn measure(bench: &Bench, party: MeasuredSystem, shards: usize) -> Result<Vec<Figure>> {
    let Some(kind) = party.kind() else { return Ok(Vec::new()) };
    let bench = &Bench { shards, ..bench.clone() };
    let mut cluster = Cluster::launch_with_tls(bench, kind, &[("min.insync.replicas", "2")])?;
    let address = cluster.bootstrap();
    cluster.nodes.until("the topic", |_| load(bench, &address, "replicated", 0).map(Some))?;
    // Kafka's JVMs compile for minutes while they share the processors.
    let warm_up = if party == MeasuredSystem::Kafka { 9 } else { 1 };
    load(bench, &address, "mix", warm_up * bench.sizes.seconds)?;
    let before = cluster.cpu_seconds()?;
    let seen = load(bench, &address, "mix", 2 * bench.sizes.seconds)?;
    let cpu = cluster.cpu_seconds()? - before;
    let resident_kib: Result<u64> = cluster.subjects().map(|node| node.resident_kib()).sum();
    cluster.stop()?;
    Ok(vec![
        less("CPU of three nodes", cpu / seen.number("seconds")?, "cores"),
        less("p50", seen.number("p50")? / 1000.0, "ms"),
        less("p99", seen.number("p99")? / 1000.0, "ms"),
        less("resident, three nodes", resident_kib? as f64 / 1024.0, "MiB"),
    ])
}

/// Runs a load of the client with the options of the mix.
pub fn load(bench: &Bench, address: &str, name: &str, seconds: u64) -> Result<Seen> {
    let options = [
        ("tls", "true".to_owned()),
        ("partitions", PARTITIONS.to_string()),
        ("rate", EVENTS_PER_SECOND.to_string()),
        ("seconds", seconds.to_string()),
    ];
    bench.load_anywhere(address, name, &options)
}

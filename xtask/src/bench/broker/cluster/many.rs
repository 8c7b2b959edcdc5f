//! A benchmark with ten thousand partitions of three replicas each. It measures the time to create them, the memory and
//! open files under load, and the time that a controller failover takes.

use std::time::Duration;

use anyhow::{Context, Result};

use super::failover::probe;
use super::nodes::{Cluster, percentiles};
use crate::bench::broker::MeasuredSystem;
use crate::bench::broker::run::{Bench, Figure, less};
use crate::support::probe::now_nanos;
use crate::support::subject::{Kind, Subject};

const PARTITIONS: u64 = 1000;
const BYTES_A_TOPIC: u64 = 32 << 20;
/// If a controller failover takes longer than this, the logs of all nodes are printed.
const WORTH_A_LOOK_MS: i64 = 250;

pub fn measure(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(kind) = party.kind() else { return Ok(Vec::new()) };
    let mut cluster = Cluster::start(bench, kind, &[])?;
    let topics = bench.sizes.large_topics;
    let mut figures = vec![less("time to create", cluster.create(bench, topics, PARTITIONS)?, "s")];
    for topic in 0..topics {
        let name = if topic == 0 { "bench".to_owned() } else { format!("bench-{topic}") };
        let options = [
            ("topic", name),
            ("partitions", PARTITIONS.to_string()),
            ("acks", "all".to_owned()),
            ("bytes", BYTES_A_TOPIC.to_string()),
        ];
        bench.load_anywhere(&cluster.bootstrap(), "produce", &options)?;
    }
    figures.push(less(
        "resident, largest node",
        largest(&cluster, |one| Ok(one.resident_kib()? as f64 / 1024.0))?,
        "MiB",
    ));
    figures.push(less(
        "open files, largest node",
        largest(&cluster, |one| Ok(one.open_files()? as f64))?,
        "files",
    ));
    let before = cluster.cpu_seconds()?;
    let idle = Duration::from_secs(10);
    std::thread::sleep(idle);
    let cpu = (cluster.cpu_seconds()? - before) / idle.as_secs_f64();
    figures.push(less("CPU of three idle nodes", cpu, "cores"));
    // On a small machine, Kafka needs minutes after each kill until all replicas are in sync again.
    let kafka_kills = bench.sizes.kafka_faults.div_ceil(3);
    let times = if kind == Kind::Barnabas { bench.sizes.controllers } else { kafka_kills };
    figures.extend(controllers(bench, &mut cluster, times)?);
    // dropping the cluster kills the nodes; a controlled shutdown is avoided because it would sync the files of every
    // partition
    Ok(figures)
}

fn largest(cluster: &Cluster, figure: impl Fn(&Subject) -> Result<f64>) -> Result<f64> {
    cluster.subjects().map(figure).try_fold(0f64, |most, one| Ok(most.max(one?)))
}

/// Kills the node of the active controller, and measures the time until metadata can be changed again.
fn controllers(bench: &Bench, cluster: &mut Cluster, times: usize) -> Result<Vec<Figure>> {
    let mut probe = probe(bench, cluster, PARTITIONS)?;
    let mut gaps = Vec::new();
    for _ in 0..times {
        let settled = probe.request("settle", "settled")?;
        let controller = usize::try_from(*settled.get(1).context("no controller")?)?;
        let since = now_nanos()?;
        cluster.nodes.node(controller)?.kill();
        let changed = probe.request("change", "changed")?;
        let done = changed.first().context("no time")?;
        let gap = (done - since) / 1000;
        println!("    controller {controller} killed: {} ms", gap / 1000);
        if gap / 1000 > WORTH_A_LOOK_MS {
            cluster.print_logs(since / 1_000_000, done / 1_000_000);
        }
        gaps.push(gap);
        cluster.nodes.node(controller)?.start()?;
    }
    Ok(percentiles("controller failover, p50", "controller failover, longest", &mut gaps))
}

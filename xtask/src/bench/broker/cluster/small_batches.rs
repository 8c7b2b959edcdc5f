//! Keyed events over many partitions, so that most batches have one record, and what more shards add to their cost.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use anyhow::Result;

use super::mix::{PARTITIONS, warm_up_seconds};
use super::nodes::{Cluster, NODES};
use crate::bench::broker::MeasuredSystem;
use crate::bench::broker::run::{Bench, Figure, less};
use crate::support::subject::Kind;

pub fn measure(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(kind) = party.kind() else { return Ok(Vec::new()) };
    let (with_one, mut figures) = with_shards(bench, kind, 1)?;
    if kind == Kind::Barnabas {
        for shards in [4, 16] {
            let (cores, more) = with_shards(bench, kind, shards)?;
            figures.extend(more);
            figures.push(less(&format!("CPU, {shards} shards against one"), cores / with_one, "times"));
        }
    }
    Ok(figures)
}

/// Returns the cores that the nodes use, and all figures.
fn with_shards(bench: &Bench, kind: Kind, shards: usize) -> Result<(f64, Vec<Figure>)> {
    let cluster = Cluster::start(&Bench { shards, ..bench.clone() }, kind, &[])?;
    cluster.create(bench, 1, PARTITIONS)?;
    let load = |seconds: u64| {
        let options =
            [("rate", "2000".to_owned()), ("linger", "20ms".to_owned()), ("seconds", seconds.to_string())];
        bench.load_anywhere(&cluster.bootstrap(), "keyed", &options)
    };
    load(warm_up_seconds(bench, kind))?;
    let before = context_switches(&cluster)?;
    let (seen, cores) = cluster.cores(|| load(bench.sizes.seconds / 2))?;
    let after = context_switches(&cluster)?;
    let switches: f64 = after.iter().map(|(thread, count)| count - before.get(thread).unwrap_or(&0.0)).sum();
    let suffix = if shards == 1 { String::new() } else { format!(", {shards} shards") };
    let figure = |metric: &str, value, unit| less(&format!("{metric}{suffix}"), value, unit);
    let figures = vec![
        figure("CPU of three nodes", cores, "cores"),
        figure("context switches of a node", switches / NODES as f64 / seen.number("seconds")?, "1/s"),
        figure("p50", seen.number("p50")? / 1000.0, "ms"),
        figure("p99", seen.number("p99")? / 1000.0, "ms"),
    ];
    Ok((cores, figures))
}

/// The voluntary and involuntary switches of each thread. The kernel shows no sum for a process.
fn context_switches(cluster: &Cluster) -> Result<BTreeMap<PathBuf, f64>> {
    let mut counts = BTreeMap::new();
    for node in cluster.subjects() {
        for thread in fs::read_dir(format!("/proc/{}/task", node.process.id()))? {
            let path = thread?.path().join("status");
            // The thread may just have ended.
            let Ok(status) = fs::read_to_string(&path) else { continue };
            let values =
                status.lines().filter_map(|line| line.split_once("ctxt_switches:\t")?.1.parse::<f64>().ok());
            counts.insert(path, values.sum());
        }
    }
    Ok(counts)
}

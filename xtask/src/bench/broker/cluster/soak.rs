//! `cargo xtask bench soak`: the production mix for hours, on a tiered topic, beside transactions, a queue, and a connector
//! that writes to a compacted topic. It fails unless memory, open files and latency stay flat.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use clap::Args;
use testkit::free_port;

use super::mix;
use super::nodes::Cluster;
use crate::bench::broker::run::{Bench, Sizes};
use crate::bench::chart::median;
use crate::support::program::{self, Program};
use crate::support::quorum_nodes::{THREE, call};
use crate::support::shell::root;
use crate::support::subject::{self, Kind, anonymous_kib, binary};
use crate::support::{install, log_files};

/// The memory is the anonymous part, because pages of the binary that the kernel reclaims could hide a leak.
const FIGURES: [&str; 4] = ["brokers (MiB)", "connector (MiB)", "open files", "p99 (ms)"];
/// How much each figure may grow from the second quarter of the run to the last. The first quarter fills caches and logs.
const GROWTH_MAX: [f64; 4] = [1.05, 1.05, 1.05, 1.5];
/// Short times, so that segments are rolled, uploaded, cleaned and deleted many times. Rolls every 60 s would all
/// fall into the first seconds of a minute, which its p99 leaves out.
const TOPICS: [&str; 3] = [
    "bench --partitions 200 --config remote.storage.enable=true --config segment.ms=50000 \
     --config local.retention.ms=10000 --config retention.ms=600000",
    "orders --partitions 6 --config segment.ms=50000 --config retention.ms=600000",
    "users --partitions 1 --config cleanup.policy=compact --config segment.ms=20000",
];

#[derive(Args)]
pub struct Soak {
    /// The length of the run. With less than an hour, the logs still grow when it ends
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u64).range(4..))]
    minutes: u64,
    /// Number of shards of each node
    #[arg(long, default_value_t = 2)]
    shards: usize,
}

impl Soak {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let folder = root().join("target/bench-soak");
        _ = fs::remove_dir_all(&folder);
        let bucket = folder.join("bucket");
        fs::create_dir_all(&bucket)?;
        let bench = Bench {
            program: None,
            load_client: install::go("bench/load", "load")?,
            sizes: Sizes::new(false, 0, 0),
            shards: self.shards,
            folder,
        };
        let url = format!("file://{}", bucket.display());
        let own = [
            ("barnabas.remote.url", url.as_str()),
            ("log.retention.check.interval.ms", "10000"),
            // Each minute has new producers, which a broker would otherwise remember for a day.
            ("producer.id.expiration.ms", "600000"),
            ("producer.id.expiration.check.interval.ms", "60000"),
            ("transactional.id.expiration.ms", "600000"),
            ("transaction.remove.expired.transaction.cleanup.interval.ms", "60000"),
            ("share.coordinator.state.topic.replication.factor", "3"),
        ];
        let mut cluster = Cluster::launch_with_tls(&bench, Kind::Barnabas, &[THREE, &own].concat())?;
        let client = write_client_properties(&bench)?;
        let address = cluster.bootstrap();
        let tool = |line: &str| call(&address, &format!("{line} --command-config {}", client.display()));
        for topic in TOPICS {
            cluster.nodes.until("a topic", |_| tool(&format!("topics create {topic}")).map(Some))?;
        }
        let mut connector = start_connector(&bench.folder, &address, &client)?;
        let mut worker = start_queue_worker(&bench.folder, &address, &client)?;
        println!("| Minute | {} |\n|--|--|--|--|--|", FIGURES.join(" | "));
        let mut samples = Vec::new();
        for minute in 1..=self.minutes {
            let sample = run_one_minute(&bench, &address, || usage(&cluster, &connector));
            connector.check()?;
            worker.check()?;
            let sample = sample?;
            println!("| {minute} | {} |", sample.map(|figure| format!("{figure:.1}")).join(" | "));
            samples.push(sample);
        }
        check_all_have_worked(&bench, &cluster)?;
        cluster.stop()?;
        check_flat(&samples)?;
        Ok(fs::remove_dir_all(&bench.folder)?)
    }
}

/// The figures other than the p99.
fn usage(cluster: &Cluster, connector: &Program) -> Result<[f64; 3]> {
    let brokers_kib: Result<u64> = cluster.subjects().map(|node| node.anonymous_kib()).sum();
    let files: Result<usize> = cluster.subjects().map(|node| node.open_files()).sum();
    let connector_kib = anonymous_kib(connector.process.id())?;
    Ok([brokers_kib? as f64 / 1024.0, connector_kib as f64 / 1024.0, files? as f64])
}

/// Returns the minute's figures. Those of `usage` are medians, because rolls briefly triple the open files.
fn run_one_minute(bench: &Bench, address: &str, usage: impl Fn() -> Result<[f64; 3]>) -> Result<[f64; 4]> {
    let options = [
        ("tls", "true"),
        ("topic", "orders"),
        ("connections", "2"),
        ("count", "10"),
        ("rate", "10"),
        ("seconds", "60"),
    ];
    let options = options.map(|(name, value)| (name, value.to_owned()));
    thread::scope(|scope| {
        let transactions = scope.spawn(|| bench.load_anywhere(address, "commit", &options));
        let mix = scope.spawn(|| mix::load(bench, address, "mix", mix::EVENTS_PER_SECOND, 60));
        let mut usages = Vec::new();
        while !mix.is_finished() {
            usages.push(usage()?);
            thread::sleep(Duration::from_secs(1));
        }
        transactions.join().map_err(|_| anyhow!("the thread of the transactions has panicked"))??;
        let seen = mix.join().map_err(|_| anyhow!("the thread of the mix has panicked"))??;
        let [brokers, connector, files] = [0, 1, 2].map(|at| median_of(&usages, at));
        Ok([brokers, connector, files, seen.number("p99")? / 1000.0])
    })
}

fn write_client_properties(bench: &Bench) -> Result<PathBuf> {
    let certificate = Cluster::certificate(bench);
    let file = bench.folder.join("client.properties");
    let text = format!(
        "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={}\n",
        certificate.display()
    );
    fs::write(&file, text)?;
    Ok(file)
}

fn start_connector(folder: &Path, address: &str, client: &Path) -> Result<Program> {
    let security = fs::read_to_string(client)?;
    let of_producer: String = security.lines().map(|line| format!("producer.{line}\n")).collect();
    let worker = format!(
        "{security}{of_producer}bootstrap.servers={address}\nlisteners=http://127.0.0.1:{}\n\
         offset.storage.file.filename=offsets\nkey.converter=org.apache.kafka.connect.storage.StringConverter\n\
         value.converter=org.apache.kafka.connect.json.JsonConverter\n",
        free_port()
    );
    fs::write(folder.join("worker.properties"), worker)?;
    let source =
        "name=users\nconnector.class=Datagen\nkafka.topic=users\nquickstart=users\nmax.interval=10\n";
    fs::write(folder.join("users.properties"), source)?;
    let mut command = logged_tool(folder, "connector.log")?;
    command.args(["connect-standalone", "worker.properties", "users.properties"]);
    Program::start("the connector", command)
}

/// Its log gets one line for each record.
fn start_queue_worker(folder: &Path, address: &str, client: &Path) -> Result<Program> {
    let mut command = logged_tool(folder, "queue.log")?;
    command.args(["kafka-console-share-consumer", "--topic", "orders", "--bootstrap-server", address]);
    command.args(["--formatter-property", "print.value=false", "--formatter-property", "print.offset=true"]);
    command.arg("--command-config").arg(client);
    Program::start("the queue's worker", command)
}

fn logged_tool(folder: &Path, log: &str) -> Result<Command> {
    let mut command = program::command(&std::path::absolute(binary()?)?, &folder.join(log))?;
    command.current_dir(folder);
    Ok(command)
}

fn check_all_have_worked(bench: &Bench, cluster: &Cluster) -> Result<()> {
    ensure!(
        fs::read_to_string(bench.folder.join("queue.log"))?.contains("Offset:"),
        "the queue has delivered nothing"
    );
    for node in &cluster.nodes.0 {
        let data = node.settings.data();
        ensure!(log_files::start_offset(&data.join("bench-0"))? > 0, "node {} has tiered nothing", node.id);
        let cleaned = fs::read_to_string(data.join("cleaner-offset-checkpoint"))?;
        ensure!(cleaned.contains("\nusers 0 "), "node {} has not compacted the connector's topic", node.id);
    }
    Ok(())
}

fn median_of<const N: usize>(samples: &[[f64; N]], column: usize) -> f64 {
    median(&Vec::from_iter(samples.iter().map(|sample| sample[column])))
}

fn check_flat(samples: &[[f64; 4]]) -> Result<()> {
    let quarter = samples.len() / 4;
    let mut grown = Vec::new();
    for (at, name) in FIGURES.into_iter().enumerate() {
        let early = median_of(&samples[quarter..2 * quarter], at);
        let late = median_of(&samples[samples.len() - quarter..], at);
        println!("{name}: {early:.1} in the second quarter, {late:.1} in the last");
        if late > early * GROWTH_MAX[at] {
            grown.push(name);
        }
    }
    ensure!(grown.is_empty(), "these figures have grown: {}", grown.join(", "));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leak_fails_but_a_warm_up_or_a_spike_does_not() {
        let samples = |memory: fn(f64) -> f64| {
            Vec::from_iter((0..40).map(|minute| [memory(minute.into()), 1.0, 1.0, 1.0]))
        };
        assert!(check_flat(&samples(|minute| minute.min(10.0))).is_ok());
        assert!(check_flat(&samples(|minute| if minute == 35.0 { 900.0 } else { 100.0 })).is_ok());
        assert!(check_flat(&samples(|minute| 100.0 + minute)).is_err());
    }
}

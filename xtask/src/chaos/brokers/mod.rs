//! `cargo xtask chaos`: runs a cluster of real processes, each in its own network namespace, and injects random faults
//! based on a seed. Meanwhile, clients in several languages produce, consume and commit. At the end the cluster is
//! allowed to recover, and the responses that the clients received are compared with the contents of the logs.
//!
//! Needs root, network namespaces and nftables, and TUN devices for slow links. Everything is removed when the command
//! ends, even if it is killed.

mod checker;
mod cluster;
pub mod disk;
mod faults;
mod fencing;
mod history;
mod late_commits;
mod moves;
mod network;
mod node;
mod replicas;
mod tiering;
mod transactions;
mod workload;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Args;
use platform::Random;

use crate::support::install::quietly;
use crate::support::shell::{cargo, root};
use crate::support::subject;
use checker::Checker;
use cluster::{Cluster, now_ms};
use faults::{FaultInjector, FaultPlan, Kind};
use late_commits::LateCommits;
use node::Shape;
use workload::{Client, Programs, THROTTLED_WRITER, Workload};

const END_LIMIT: Duration = Duration::from_secs(120);
/// Time before the first fault, so that all nodes and clients are connected.
const CALM: Duration = Duration::from_secs(5);
/// The quota of the throttled writer: a third of the rate at which it tries to send.
const QUOTA: &str = "producer_byte_rate=20000";
const DISK_MIB: u64 = 384;
const DISK_MIB_A_MINUTE: f64 = 64.0;

#[derive(Args)]
pub struct BrokerChaos {
    /// Seed from which the faults are drawn [default: a new one in each run]
    #[arg(long)]
    seed: Option<u64>,
    /// How many minutes the faults last
    #[arg(long, default_value_t = 10.0)]
    minutes: f64,
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(3..=7))]
    nodes: u64,
    /// Only inject these kinds of faults
    #[arg(long, value_enum, value_delimiter = ',')]
    faults: Vec<Kind>,
    /// Keep nearly all records in an S3 server, which gets faults too; adds transactions and replaced disks
    #[arg(long)]
    tiered: bool,
    /// broker.session.timeout.ms
    #[arg(long, default_value_t = 9000)]
    session: u64,
    /// Number of shards of each node [default: drawn from the seed]
    #[arg(long)]
    shards: Option<u64>,
    /// Longest fault, in seconds
    #[arg(long, default_value_t = 20)]
    longest: u64,
    /// Seconds within which all replicas must be in sync after the last fault, or after the restart of a node
    #[arg(long, default_value_t = 60)]
    heal: u64,
    /// Most nodes that may be unreachable at a time [default: the largest minority]
    #[arg(long)]
    away: Option<usize>,
    /// Use a debug binary instead of a release binary
    #[arg(long)]
    debug: bool,
    /// Keep logs and directories even if the run passes
    #[arg(long)]
    keep: bool,
    /// Folder for logs and directories
    #[arg(long, default_value = "target/chaos")]
    folder: PathBuf,
    #[arg(long, hide = true)]
    sweep: Option<String>,
    #[arg(long, hide = true, requires = "sweep")]
    sweep_disk: Option<PathBuf>,
}

impl BrokerChaos {
    pub fn run(&self) -> Result<()> {
        if let (Some(tag), Some(disk)) = (&self.sweep, &self.sweep_disk) {
            return network::guard(tag, disk);
        }
        if !self.tiered && self.faults.iter().any(|kind| Kind::TIERED.contains(kind)) {
            bail!("the faults store-kill, store-pause and replace need --tiered");
        }
        let seed = self.seed.unwrap_or(now_ms() as u64 % 1_000_000);
        let folder = root().join(&self.folder).join(format!("seed-{seed}"));
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        println!("chaos: seed {seed}, {} nodes, {} minutes", self.nodes, self.minutes);
        let outcome = self.seed(seed, &folder);
        match &outcome {
            Ok(()) if !self.keep => fs::remove_dir_all(&folder)?,
            Ok(()) => println!("chaos: logs and directories are in {}", folder.display()),
            Err(_) => println!("chaos: seed {seed} FAILED; logs and directories are in {}", folder.display()),
        }
        outcome
    }

    fn seed(&self, seed: u64, folder: &Path) -> Result<()> {
        let programs = Programs::install()?;
        let binary = self.binary()?;
        let mut random = Random::new(seed);
        let drawn = 1 + random.below(3);
        let shape = Shape {
            binary,
            nodes: self.nodes as usize,
            shards: self.shards.unwrap_or(drawn),
            session_ms: self.session,
            shaped: self.kinds().contains(&Kind::Link),
            is_tiered: self.tiered,
        };
        println!("chaos: {} shard(s) a node, sessions of {} ms", shape.shards, shape.session_ms);
        let disk_mib = DISK_MIB + (self.minutes * DISK_MIB_A_MINUTE) as u64;
        let heal = Duration::from_secs(self.heal);
        let mut cluster = Cluster::start_all(folder, &shape, disk_mib, heal)?;
        let outcome = self.play(random, &mut cluster, &programs, folder);
        cluster.nodes.iter_mut().for_each(node::Node::kill);
        if outcome.is_err() || self.keep {
            // Copy the contents of the small disk now, because it is unmounted when the network is torn down.
            let last = folder.join(format!("node-{}/data", shape.nodes));
            let _ = quietly(
                std::process::Command::new("cp").arg("-r").arg(cluster.disk.folder.join("data")).arg(last),
            );
        }
        outcome
    }

    fn kinds(&self) -> Vec<Kind> {
        if !self.faults.is_empty() {
            return self.faults.clone();
        }
        [Kind::ALL, if self.tiered { Kind::TIERED } else { &[] }].concat()
    }

    /// Returns the binary that `BARNABAS_BINARY` points to, if that variable is set. Otherwise builds a binary whose
    /// wall clock can be shifted, a feature that release builds do not have.
    fn binary(&self) -> Result<PathBuf> {
        if std::env::var_os("BARNABAS_BINARY").is_some() {
            return subject::binary();
        }
        let profile = if self.debug { "debug" } else { "release" };
        let mut arguments = vec!["build", "--quiet", "--package", "barnabas", "--features", "test-clock"];
        if !self.debug {
            arguments.push("--release");
        }
        cargo(&arguments)?;
        // Copy the binary, because the next regular build would overwrite it.
        let copy = root().join("target/chaos");
        fs::create_dir_all(&copy)?;
        let copy = copy.join(format!("barnabas-{profile}"));
        let _ = fs::remove_file(&copy);
        fs::copy(root().join("target").join(profile).join("barnabas"), &copy)?;
        Ok(copy)
    }

    fn play(
        &self,
        mut random: Random,
        cluster: &mut Cluster,
        programs: &Programs,
        folder: &Path,
    ) -> Result<()> {
        create_topics(cluster, self.tiered)?;
        let bootstrap = cluster.bootstrap();
        cluster.heal()?;
        alter_quota(cluster, ["--add-config", QUOTA])?;
        let ready_ms = now_ms();
        let mut workload = cluster.place(programs, folder, &bootstrap).workload()?;
        std::thread::sleep(CALM);
        let outages =
            if self.tiered { tiering::interrupt_store(cluster, &workload.writers)? } else { Vec::new() };
        let away_max = self.away.unwrap_or((cluster.nodes.len() - 1) / 2);
        let plan = FaultPlan {
            kinds: self.kinds(),
            until: Instant::now() + Duration::from_secs_f64(self.minutes * 60.0),
            longest: Duration::from_secs(self.longest.max(1)),
            away_max,
        };
        FaultInjector::new(random.fork(), plan).run(cluster, || workload.check())?;
        let healed = cluster.heal()?;
        let text = format!("the faults are over; all replicas in sync after {:.1} s", healed.as_secs_f64());
        cluster.timeline.note(&text);
        workload.check()?;
        // Remove the quota, so that the throttled writer can send its remaining records without delay.
        alter_quota(cluster, ["--delete-config", "producer_byte_rate"])?;
        workload::end(&mut workload.writers, END_LIMIT)?;
        workload::end(&mut workload.readers, END_LIMIT)?;
        workload::end(&mut workload.groups, END_LIMIT)?;
        for client in workload.transactional.chunks_mut(1) {
            workload::end(client, END_LIMIT)?;
        }
        if self.tiered {
            tiering::wait_until_all_is_remote(cluster)?;
        }
        let place = cluster.place(programs, folder, &bootstrap);
        let last_transactions = self.tiered.then(|| place.read_transactions(END_LIMIT)).transpose()?;
        let last_readers = place.read_all(END_LIMIT)?;
        let committed = place.committed(END_LIMIT)?;
        let over_ms = now_ms();
        cluster.stop_all()?;
        let faults = cluster.timeline.counts();
        let fencings = fencing::count(cluster, self.session, ready_ms, over_ms)?;
        println!(
            "fencings: {}, {} of them after a session timeout, {} without a fault that explains them",
            fencings.all,
            fencings.by_session,
            fencings.false_alarms.len()
        );
        let mut checker = check(&workload, &last_readers, &committed, cluster)?;
        if let Some(last_reader) = &last_transactions {
            transactions::check(&mut checker, &workload.transactional, last_reader)?;
        }
        tiering::check_writers_continue(&mut checker, &workload.writers, &outages)?;
        fencings.false_alarms.into_iter().for_each(|line| checker.violation("false alarm", line));
        println!("faults: {}", fault_counts(&faults));
        match replicas::compare(cluster) {
            Ok(equal) => {
                println!("replicas: {} partitions with {} bytes are equal", equal.partitions, equal.bytes)
            }
            Err(error) => checker.violation("replicas differ", format!("{error:#}")),
        }
        println!(
            "{} records acknowledged, {} in the logs, {} read, {} commits ({} refused)",
            checker.acknowledged,
            checker.records(),
            checker.read,
            checker.commits,
            checker.refused_commits
        );
        if checker.violations() > 0 {
            bail!("{}", checker.report());
        }
        println!("chaos: passed");
        Ok(())
    }
}

fn fault_counts(faults: &BTreeMap<Kind, usize>) -> String {
    faults.iter().map(|(kind, count)| format!("{count} {kind:?}")).collect::<Vec<_>>().join(", ")
}

/// Creates the topics. Retries, because the brokers may still be connecting to each other.
fn create_topics(cluster: &mut Cluster, is_tiered: bool) -> Result<()> {
    let configs = if is_tiered { tiering::TOPIC_CONFIGS } else { &[] };
    let configs: Vec<&str> = configs.iter().flat_map(|config| ["--config", config]).collect();
    for (topic, partitions) in workload::topics(is_tiered) {
        let count = partitions.to_string();
        let bootstrap = cluster.bootstrap();
        let arguments =
            ["kafka-topics", "--bootstrap-server", &bootstrap, "--create", "--if-not-exists", "--topic"];
        let topic_arguments = [topic, "--partitions", &count, "--replication-factor", "3"];
        let deadline = Instant::now() + END_LIMIT;
        while let Err(error) = cluster.tool(&[&arguments[..], &topic_arguments[..], &configs].concat()) {
            cluster.check()?;
            if Instant::now() > deadline {
                return Err(error.context(format!("topic {topic} could not be created")));
            }
            std::thread::sleep(Duration::from_millis(300));
        }
    }
    Ok(())
}

fn alter_quota(cluster: &Cluster, change: [&str; 2]) -> Result<()> {
    let bootstrap = cluster.bootstrap();
    let arguments =
        ["kafka-configs", "--bootstrap-server", &bootstrap, "--alter", "--client", THROTTLED_WRITER];
    cluster.tool(&[&arguments[..], &change].concat()).map(drop)
}

/// Checks the output of all clients.
fn check(workload: &Workload, last: &[Client], committed: &[Client], cluster: &Cluster) -> Result<Checker> {
    let mut checker = Checker::default();
    checker.load_final_contents(last)?;
    for writer in &workload.writers {
        match checker.writer(writer)? {
            Some(pause) => println!(
                "{}: longest time without an acknowledgement {:.2} s, from {:.1} s on",
                writer.name,
                pause.ms as f64 / 1000.0,
                cluster.timeline.seconds(pause.from_ms)
            ),
            None => checker.violation("idle writer", writer.name.clone()),
        }
    }
    match checker.longest_throttle_ms {
        0 => checker.violation("quota without effect", format!("{THROTTLED_WRITER} was never throttled")),
        ms => println!("{THROTTLED_WRITER}: longest throttle time {ms} ms"),
    }
    for reader in &workload.readers {
        checker.reader(reader)?;
    }
    let late = LateCommits::read(cluster)?;
    for group in &workload.groups {
        let name = format!("{}-end", group.name);
        let end = committed.iter().find(|one| one.name == name).context("no such group")?;
        checker.group(group, end, &late)?;
    }
    Ok(checker)
}

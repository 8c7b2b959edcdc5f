//! `cargo xtask chaos exactly-once`: runs programs that read and write in transactions, and repeatedly kills both the
//! programs and the brokers. Each program must still produce exactly the output that is expected for its input. Each
//! program gets a new three-node cluster.

pub(super) mod connect;
mod copy;
pub(super) mod feed;
mod flink;
mod mirror;
pub(super) mod reader;
pub(super) mod run;
mod rust_streams;
mod smoke;
mod streams;
mod streams_group;
pub(super) mod verdicts;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};

use crate::support::shell::root;
use crate::support::subject::{self, Kind};
use run::Run;

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Scenario {
    /// Three copiers with the Rust client; a broker or a copier is killed every few seconds
    Copy,
    /// A word count of Kafka Streams with exactly_once_v2
    Streams,
    /// The same word count with group.protocol=streams, two instances and a standby
    StreamsGroup,
    /// The word count of Streams for Rust on two instances; a broker or an instance is killed every few seconds
    RustStreams,
    /// The word count in Java and in Rust in one group; each joins the other and takes over from it
    MixedStreams,
    /// The driver of Kafka Streams' smoke test writes and verifies, while Streams for Rust processes and is killed
    SmokeTest,
    /// Kafka Connect in distributed mode, with a file source and a file sink
    Connect,
    /// MirrorMaker 2 from Apache Kafka to the cluster, and from the cluster to Apache Kafka
    Mirror,
    /// A Flink job with an exactly-once sink
    Flink,
}

#[derive(Args)]
pub struct ExactlyOnce {
    /// The programs to run [default: all]
    scenarios: Vec<Scenario>,
    /// The brokers; Apache Kafka is the control. BARNABAS_BINARY can name another binary than the release build
    #[arg(long, value_enum, default_value = "barnabas")]
    subject: Kind,
    /// The number of shards of each node
    #[arg(long, default_value_t = 2)]
    shards: u16,
    /// The level of transaction.version [default: that of a new cluster]
    #[arg(long, value_parser = clap::value_parser!(u8).range(0..=2))]
    transaction_version: Option<u8>,
    /// Duration of the kills in `copy` and `rust-streams`, and of the changes in `mixed-streams`
    #[arg(long, default_value_t = 5.0)]
    minutes: f64,
    /// The seed that chooses the kills in `copy` and `rust-streams`
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The binary of the example copy_exactly_once [default: a release build]
    #[arg(long)]
    copier: Option<PathBuf>,
    /// The group protocol of `rust-streams`, `mixed-streams` and `smoke-test`
    #[arg(long, value_enum, default_value = "streams")]
    protocol: rust_streams::Protocol,
    /// The binary of the example workloads [default: a release build]
    #[arg(long)]
    workloads: Option<PathBuf>,
}

impl ExactlyOnce {
    pub fn run(&self) -> Result<()> {
        let duration = Duration::try_from_secs_f64(self.minutes * 60.0).context("--minutes")?;
        subject::build(Kind::Barnabas)?;
        let scenarios = if self.scenarios.is_empty() { Scenario::value_variants() } else { &self.scenarios };
        let build_workloads = || subject::build_example("workloads");
        let workloads = || self.workloads.clone().map_or_else(build_workloads, Ok);
        let mut failed = Vec::new();
        for scenario in scenarios {
            let name = scenario.to_possible_value().context("a hidden scenario")?.get_name().to_owned();
            let folder = root().join("target/exactly-once").join(&name);
            println!("==> {name} against {}, logs in {}", self.subject.name(), folder.display());
            let start = Instant::now();
            let mut run = Run::start(self.subject, folder, self.shards, self.transaction_version)?;
            let outcome = match scenario {
                Scenario::Copy => copy::check(&mut run, self.copier.clone(), duration, self.seed),
                Scenario::Streams => streams::check(&mut run),
                Scenario::StreamsGroup => streams_group::check(&mut run),
                Scenario::RustStreams => {
                    rust_streams::check_kills(&mut run, &workloads()?, self.protocol, duration, self.seed)
                }
                Scenario::MixedStreams => {
                    rust_streams::check_mixed(&mut run, &workloads()?, self.protocol, duration)
                }
                Scenario::SmokeTest => smoke::check(&mut run, &workloads()?, self.protocol),
                Scenario::Connect => connect::check(&mut run),
                Scenario::Mirror => mirror::check(&mut run),
                Scenario::Flink => flink::check(&mut run),
            };
            match outcome {
                Ok(summary) => println!("{name}: {summary}; {} s", start.elapsed().as_secs()),
                Err(error) => {
                    println!("{name} failed: {error:#}");
                    failed.push(name);
                }
            }
        }
        ensure!(failed.is_empty(), "these programs failed: {}", failed.join(", "));
        Ok(())
    }
}

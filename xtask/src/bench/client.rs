//! `cargo xtask bench client`: the Rust client beside rdkafka. The programs of `bench/client` take turns with each load,
//! against one node. Only their own CPU time counts. It prints the medians, and the range of the rounds' ratios.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use clap::Args;

use super::chart::median;
use crate::support::install::quietly;
use crate::support::quorum_nodes::call;
use crate::support::shell::{cargo, root};
use crate::support::subject::{self, Kind, Settings};
use crate::support::topic::Topic;

/// The loads in the order in which they run, each with the topic that it writes or reads.
const LOADS: [(&str, &str); 4] = [("send_with", "a"), ("send", "b"), ("poll", "a"), ("recv", "b")];
const PROGRAMS: [&str; 2] = ["barnabas", "rdkafka"];
/// The size of a value in bytes, and the number of records in a run.
const SIZES: [(u32, u32); 2] = [(100, 1_000_000), (1000, 200_000)];

#[derive(Args)]
pub struct ClientBench {
    /// Number of rounds
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// batch.size of both producers. The default is that of rdkafka; ours is 16384
    #[arg(long, default_value_t = 1_000_000)]
    batch_size: u32,
}

/// The records per CPU-second in one round, by load and program.
type Round = [[f64; PROGRAMS.len()]; LOADS.len()];

impl ClientBench {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let programs = build()?;
        let folder = root().join("target/client-bench/broker");
        let _ = fs::remove_dir_all(&folder);
        let settings = Settings::new(Kind::Barnabas, folder.clone())?;
        let broker = settings.property("log.segment.delete.delay.ms", 0).start()?;
        println!(
            "| Call | Value (bytes) | Barnabas | rdkafka | Ratio | Lowest | Highest |\n|---|---|---|---|---|---|---|"
        );
        for size in SIZES {
            let mut rounds = Vec::new();
            for number in 0..self.rounds {
                rounds.push(self.round(&programs, &broker.settings.bootstrap(), size, number)?);
            }
            print(size.0, &rounds);
        }
        println!("\nLoad average: {}", fs::read_to_string("/proc/loadavg")?.trim());
        broker.stop()?;
        Ok(fs::remove_dir_all(folder)?)
    }

    fn round(
        &self,
        programs: &Path,
        bootstrap: &str,
        (bytes, records): (u32, u32),
        number: u8,
    ) -> Result<Round> {
        let mut round = Round::default();
        // Each program writes first in every other round. Both consumers read the batches of the first.
        let order = if number.is_multiple_of(2) { [0, 1] } else { [1, 0] };
        let prefix = format!("bench-{bytes}-{number}");
        for suffix in ["a", "b"] {
            Topic::create(bootstrap, &format!("{prefix}-{suffix}"), 1, &[])?;
        }
        for ((load, suffix), rates) in LOADS.into_iter().zip(&mut round) {
            for program in order {
                let mut command = Command::new("timeout");
                command.arg("600").arg(programs.join(PROGRAMS[program]));
                command.args([bootstrap, load, &format!("{prefix}-{suffix}")]);
                command.args([records, bytes, self.batch_size].map(|number| number.to_string()));
                let seconds: f64 =
                    quietly(&mut command)?.trim().parse().context("no CPU time was printed")?;
                rates[program] = f64::from(records) / seconds;
            }
        }
        call(bootstrap, &format!("kafka-topics --delete --topic {prefix}-.*"))?;
        Ok(round)
    }
}

/// Returns the folder of the programs.
fn build() -> Result<PathBuf> {
    // The client gets the versions of its dependencies that the workspace is tested with.
    fs::copy(root().join("Cargo.lock"), root().join("bench/client/Cargo.lock"))?;
    let target = "target/client-bench/target";
    cargo(&[
        "build",
        "--release",
        "--quiet",
        "--manifest-path=bench/client/Cargo.toml",
        "--target-dir",
        target,
    ])?;
    Ok(root().join(target).join("release"))
}

fn print(bytes: u32, rounds: &[Round]) {
    for (index, (load, _)) in LOADS.iter().enumerate() {
        let sorted = |figure: fn([f64; 2]) -> f64| {
            let mut all: Vec<f64> = rounds.iter().map(|round| figure(round[index])).collect();
            all.sort_by(f64::total_cmp);
            all
        };
        let ours = median(&sorted(|rates| rates[0]));
        let theirs = median(&sorted(|rates| rates[1]));
        let ratios = sorted(|rates| rates[0] / rates[1]);
        let lowest = ratios[0];
        let highest = ratios[rounds.len() - 1];
        println!(
            "| `{load}` | {bytes} | {ours:.0} | {theirs:.0} | {:.2} | {lowest:.2} | {highest:.2} |",
            ours / theirs
        );
    }
}

//! `cargo xtask bench tiering`: tiered storage of Barnabas beside Apache Kafka with Aiven's plugin, both on a directory,
//! and of Barnabas on an S3 server. Prints the table of `docs/benchmarks/tiered-storage.md`.

mod memory;
mod replace;
mod setup;
mod transfer;

use std::fs;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

use super::memory::{Filler, available_gib};
use super::report::number;
use super::run::{Bench, Figure, Sizes};
use super::version_and_hardware;
use crate::support::install;
use crate::support::shell::root;
use crate::support::subject::{self, Kind};
use setup::{Setup, System};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Uploads, remote reads, and the latency of producers beside a reader
    Transfer,
    /// Memory for each remote segment
    Memory,
    /// The time until a broker with an empty disk is in sync
    Replace,
}

#[derive(Args)]
pub struct TieringBench {
    /// Size of the data that is uploaded and read back, in MiB
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u64).range(16..))]
    mib: u64,
    /// How long each latency is measured
    #[arg(long, default_value_t = 8)]
    seconds: u64,
    /// Number of remote segments whose memory is measured
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u64).range(1..))]
    segments: u64,
    /// Only run these parts
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Part>,
    /// Leave out these systems
    #[arg(long, value_enum, value_delimiter = ',')]
    without: Vec<System>,
    /// Fill the page cache with this many GiB first [default: all free memory]
    #[arg(long)]
    fill_gib: Option<u64>,
    /// Folder for the data of the brokers and the stores [default: target/bench]
    #[arg(long)]
    folder: Option<PathBuf>,
}

impl TieringBench {
    pub fn run(&self) -> Result<()> {
        let folder = std::path::absolute(self.folder.clone().unwrap_or_else(|| root().join("target/bench")))?;
        fs::create_dir_all(&folder)?;
        subject::build(Kind::Barnabas)?;
        let mut filler = Filler::new(folder.join("fill"), self.fill_gib.map_or_else(available_gib, Ok)?)?;
        let bench = Bench {
            program: None,
            load_client: install::go("bench/load", "load")?,
            sizes: Sizes { bytes: self.mib << 20, seconds: self.seconds, ..Sizes::new(false, 0, 0) },
            shards: 1,
            folder,
        };
        let mut figures = Vec::new();
        let mut failures = 0;
        for (part, system) in self.runs() {
            setup::clear(&bench);
            filler.top_up()?;
            println!("==> {part:?} {system:?}");
            let start = Instant::now();
            match self.measure(&bench, part, system) {
                Ok(measured) => {
                    for figure in measured {
                        println!("    {} {:.4} {}", figure.metric, figure.value, figure.unit);
                        figures.push((system, figure));
                    }
                }
                Err(error) => {
                    println!("    failed: {error:#}");
                    failures += 1;
                }
            }
            println!("    {:.0} s", start.elapsed().as_secs_f64());
        }
        println!("\n{}, with {} MiB.\n\n{}", version_and_hardware()?, self.mib, table(&figures));
        ensure!(failures == 0, "{failures} measurement(s) failed");
        setup::clear(&bench);
        Ok(())
    }

    fn runs(&self) -> Vec<(Part, System)> {
        let parts = if self.only.is_empty() { Part::value_variants() } else { &self.only };
        let mut runs = Vec::new();
        for &part in parts {
            for &system in System::value_variants() {
                // The list of segments is the same for every store.
                let is_repeat = part == Part::Memory && system == System::BarnabasS3;
                if !is_repeat && !self.without.contains(&system) {
                    runs.push((part, system));
                }
            }
        }
        runs
    }

    fn measure(&self, bench: &Bench, part: Part, system: System) -> Result<Vec<Figure>> {
        let setup = Setup::new(bench, system)?;
        match part {
            Part::Transfer => transfer::measure(&setup),
            Part::Memory => memory::measure(&setup, self.segments),
            Part::Replace => replace::measure(&setup),
        }
    }
}

fn table(figures: &[(System, Figure)]) -> String {
    let mut text =
        "| Figure | Barnabas | Apache Kafka | Ratio | Barnabas on MinIO |\n|--|--|--|--|--|\n".to_owned();
    for (at, (_, figure)) in figures.iter().enumerate() {
        if figures[..at].iter().any(|(_, earlier)| earlier.metric == figure.metric) {
            continue;
        }
        let of = |wanted: System| {
            let found = figures.iter().find(|(system, one)| *system == wanted && one.metric == figure.metric);
            found.map(|(_, one)| one.value)
        };
        let ratio = of(System::Barnabas).zip(of(System::Kafka)).map(|(ours, theirs)| ours / theirs);
        let ratio = ratio.filter(|ratio| ratio.is_finite());
        let cells = [of(System::Barnabas), of(System::Kafka), ratio, of(System::BarnabasS3)];
        let cells = cells.map(|cell| cell.map_or("–".to_owned(), number)).join(" | ");
        let better = if figure.more_is_better { " ↑" } else { "" };
        text += &format!("| {} ({}){better} | {cells} |\n", figure.metric, figure.unit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::broker::run::{less, more};

    #[test]
    fn a_row_has_the_figures_of_all_systems() {
        let text = table(&[
            (System::Barnabas, more("rate", 30.0, "MiB/s")),
            (System::Kafka, more("rate", 20.0, "MiB/s")),
            (System::BarnabasS3, less("writes", 48.0, "1/GiB")),
        ]);
        let rows: Vec<&str> = text.lines().skip(2).collect();
        assert_eq!(
            rows,
            ["| rate (MiB/s) ↑ | 30.0 | 20.0 | 1.50 | – |", "| writes (1/GiB) | – | – | – | 48.0 |"]
        );
    }
}

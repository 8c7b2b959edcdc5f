//! Code that all benchmarks share. It starts a fresh broker on dedicated processors, runs the load generator on a
//! separate processor, and reads CPU times from `/proc`.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::MeasuredSystem;
use crate::bench::KAFKA;
use crate::bench::chart::median;
use crate::support::install::quietly;
use crate::support::subject::{JAVA_AS_SHIPPED, Kind, Settings, Subject};

/// The kernel sizes Kafka's receive buffers, as it does for Barnabas by default.
pub const KAFKA_TUNING: [(&str, &str); 2] =
    [("socket.receive.buffer.bytes", "-1"), ("replica.socket.receive.buffer.bytes", "-1")];

/// The size of each benchmark workload.
#[derive(Clone)]
pub struct Sizes {
    pub bytes: u64,
    pub seconds: u64,
    pub many_partitions: u64,
    pub members: u64,
    pub groups: u64,
    pub transactional_ids: u64,
    pub commits: u64,
    pub reloaded_commits: u64,
    pub recovery_bytes: u64,
    pub cleaning_bytes: u64,
    /// How many times a Barnabas node is killed or suspended. Kafka gets fewer faults, because it takes seconds to
    /// recover from each.
    pub faults: usize,
    pub kafka_faults: usize,
    /// How many times the active controller is killed in the benchmark with many partitions.
    pub controllers: usize,
    /// Number of topics with 1,000 partitions each.
    pub large_topics: u64,
}

impl Sizes {
    pub fn new(quick: bool, recovery_gib: u64, cleaning_gib: u64) -> Sizes {
        if quick {
            return Sizes {
                bytes: 64 << 20,
                seconds: 3,
                many_partitions: 100,
                members: 20,
                groups: 1000,
                transactional_ids: 1000,
                commits: 10_000,
                reloaded_commits: 100_000,
                recovery_bytes: 64 << 20,
                cleaning_bytes: 64 << 20,
                faults: 5,
                kafka_faults: 1,
                controllers: 3,
                large_topics: 1,
            };
        }
        Sizes {
            bytes: 2 << 30,
            seconds: 20,
            many_partitions: 1000,
            members: 1000,
            groups: 100_000,
            transactional_ids: 100_000,
            commits: 1_000_000,
            reloaded_commits: 10_000_000,
            recovery_bytes: recovery_gib << 30,
            cleaning_bytes: cleaning_gib << 30,
            faults: 200,
            kafka_faults: 9,
            controllers: 50,
            large_topics: 10,
        }
    }
}

/// One measured result of a benchmark workload.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Figure {
    pub metric: String,
    pub value: f64,
    pub unit: String,
    pub more_is_better: bool,
}

pub fn less(metric: &str, value: f64, unit: &'static str) -> Figure {
    Figure { metric: metric.to_owned(), value, unit: unit.to_owned(), more_is_better: false }
}

pub fn more(metric: &str, value: f64, unit: &'static str) -> Figure {
    Figure { more_is_better: true, ..less(metric, value, unit) }
}

/// Runs three passes, which return the same metrics, and returns the median of each.
pub fn median_of_three(mut pass: impl FnMut() -> Result<Vec<Figure>>) -> Result<Vec<Figure>> {
    let mut figures = pass()?;
    for ((first, second), third) in figures.iter_mut().zip(pass()?).zip(pass()?) {
        first.value = median(&[first.value, second.value, third.value]);
    }
    Ok(figures)
}

/// The JSON output of the load generator.
pub struct Seen(Value);

impl Seen {
    pub fn number(&self, name: &str) -> Result<f64> {
        let figure = self.0.get(name).and_then(Value::as_f64);
        figure.with_context(|| format!("the load client printed no figure {name}"))
    }
}

#[derive(Clone)]
pub struct Bench {
    /// A binary of Barnabas to run instead of the current build.
    pub program: Option<PathBuf>,
    pub load_client: PathBuf,
    pub sizes: Sizes,
    pub shards: usize,
    pub folder: PathBuf,
}

impl Bench {
    /// The settings for a broker with an empty data folder. `None` for the floor, which is a minimal baseline program
    /// and not a broker.
    pub fn settings(&self, party: MeasuredSystem) -> Result<Option<Settings>> {
        let Some(kind) = party.kind() else { return Ok(None) };
        let mut settings = Settings::new(kind, self.folder.join("broker"))?
            .property("group.initial.rebalance.delay.ms", 3000)
            .property("group.max.size", 100_000);
        settings = match kind {
            // Kafka does not sync either, unless a load asks for it.
            Kind::Barnabas => {
                settings.property("barnabas.shards", self.shards).property("barnabas.defaults", "kafka")
            }
            Kind::Kafka => KAFKA_TUNING.iter().fold(settings, |all, (name, value)| all.property(name, value)),
        };
        settings.java = JAVA_AS_SHIPPED.iter().map(|&option| option.to_owned()).collect();
        settings.kafka_release = KAFKA;
        settings.processors = Some(processors(self.shards));
        settings.program.clone_from(&self.program);
        self.clear();
        Ok(Some(settings))
    }

    /// Removes the files written by the brokers and by the floor (the baseline program).
    pub fn clear(&self) {
        // the folders may already be gone
        let _ = fs::remove_dir_all(self.folder.join("broker"));
        let _ = fs::remove_dir_all(self.folder.join("floor"));
    }

    /// The path of the data file of the floor (the baseline program).
    pub fn floor_file(&self) -> Result<PathBuf> {
        let folder = self.folder.join("floor");
        fs::create_dir_all(&folder)?;
        Ok(folder.join("data"))
    }

    /// Runs the load generator with the workload `load`, pinned to the processor that no broker uses.
    pub fn load(&self, address: &str, load: &str, options: &[(&str, String)]) -> Result<Seen> {
        let mut command = Command::new("taskset");
        command.args(["-c", &client_processor()]).arg(&self.load_client);
        Bench::run_load(command, address, load, options)
    }

    /// Like `load`, but only in the time that another load generator leaves on the client's processor.
    pub fn load_when_idle(&self, address: &str, load: &str, options: &[(&str, String)]) -> Result<Seen> {
        let mut command = Command::new("chrt");
        command.args(["--idle", "0", "taskset", "-c", &client_processor()]).arg(&self.load_client);
        Bench::run_load(command, address, load, options)
    }

    /// Runs the load generator with the workload `load`, without pinning it to a processor.
    pub fn load_anywhere(&self, address: &str, load: &str, options: &[(&str, String)]) -> Result<Seen> {
        Bench::run_load(Command::new(&self.load_client), address, load, options)
    }

    fn run_load(mut command: Command, address: &str, load: &str, options: &[(&str, String)]) -> Result<Seen> {
        command.arg(load);
        command.args(["--bootstrap", address]);
        for (name, value) in options {
            command.arg(format!("--{name}={value}"));
        }
        Ok(Seen(serde_json::from_str(quietly(&mut command)?.trim())?))
    }
}

/// Runs `action`. Returns its result, and the CPU seconds that the broker used meanwhile.
pub fn measured<T>(subject: &Subject, action: impl FnOnce() -> Result<T>) -> Result<(T, f64)> {
    let before = subject.cpu_seconds()?;
    let result = action().with_context(|| subject.log_tail())?;
    Ok((result, subject.cpu_seconds()? - before))
}

/// Repeats `pass` until the broker is warm.
pub fn warm_up<T>(subject: &Subject, pass: impl FnMut() -> Result<T>) -> Result<()> {
    crate::bench::warm_up::warm_up(&[subject.process.id()], pass)
}

/// The processors that the broker is pinned to: the first `count`.
pub fn processors(count: usize) -> String {
    format!("0-{}", count.max(1) - 1)
}

/// The processor that the load generator is pinned to: the last one.
pub fn client_processor() -> String {
    let count = std::thread::available_parallelism().map_or(1, usize::from);
    (count - 1).to_string()
}

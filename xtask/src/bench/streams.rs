//! `cargo xtask bench streams`: runs the same Streams programs in Rust and on the JVM, one after the other against one
//! Barnabas node, and compares their processor time and memory.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use platform::Random;

use crate::support::install;
use crate::support::process::Process;
use crate::support::program::command as logged_command;
use crate::support::quorum_nodes::call;
use crate::support::shell::root;
use crate::support::subject::{self, Kind, Settings, Subject, binary, cpu_seconds};
use crate::support::topic::Topic;

const MEASUREMENTS: [&str; 5] = ["word-count", "windows", "join", "restore", "first-output"];
const PARTITIONS: usize = 4;
const KEYS: u64 = 100_000;
/// Each event has its time in its value, so that the windows do not depend on the speed of the producer.
const EVENTS_PER_MS: u64 = 1000;
const WORDS_PER_LINE: usize = 5;
const ROW_BYTES: u64 = 1024;
const FIRST_OUTPUTS: usize = 5;
const TIMEOUT: Duration = Duration::from_secs(3600);
/// A restoring program must not wait long for the member of the program before it. All other settings are the defaults.
const PROPERTIES: &str = "session.timeout.ms=10000\n";
const CHANGELOG: &str = "table-KSTREAM-REDUCE-STATE-STORE-0000000001-changelog";

#[derive(Args)]
pub struct StreamsBench {
    /// What to measure
    #[arg(value_parser = MEASUREMENTS, default_values = MEASUREMENTS)]
    measurements: Vec<String>,
    /// The programs to run
    #[arg(long, value_enum, value_delimiter = ',', default_value = "rust,java")]
    languages: Vec<Language>,
    /// Input records of each workload
    #[arg(long, default_value_t = 10_000_000)]
    records: u64,
    /// The size of the state that is restored, in MiB
    #[arg(long, default_value_t = 5120)]
    restore_mib: u64,
    /// The binary of the example workloads [default: a build with the profile dist]
    #[arg(long)]
    workloads: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Language {
    Java,
    Rust,
}

/// One broker, and the folder of one workload.
struct Bench<'a> {
    rust: &'a Path,
    languages: &'a [Language],
    folder: PathBuf,
    broker: Subject,
}

#[derive(Clone, Copy)]
struct Usage {
    seconds: f64,
    cpu_seconds: f64,
    peak_mib: f64,
}

impl StreamsBench {
    pub fn run(&self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let build_workloads = || subject::build_example("workloads");
        let rust = self.workloads.clone().map_or_else(build_workloads, Ok)?;
        println!(
            "| Workload | Language | Seconds | CPU seconds | Records a CPU-second | Peak MiB |\n|---|---|--:|--:|--:|--:|"
        );
        for name in &self.measurements {
            let bench = Bench::start(&rust, &self.languages, name)?;
            match name.as_str() {
                "restore" => bench.restore(self.restore_mib)?,
                "first-output" => bench.first_output()?,
                workload => bench.process(workload, self.records)?,
            }
        }
        Ok(())
    }
}

impl Bench<'_> {
    fn start<'a>(rust: &'a Path, languages: &'a [Language], name: &str) -> Result<Bench<'a>> {
        let folder = root().join("target/streams-bench").join(name);
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        let broker = Settings::new(Kind::Barnabas, folder.clone())?
            .property("group.initial.rebalance.delay.ms", 0)
            .start()?;
        Topic::create(&broker.settings.bootstrap(), "output", PARTITIONS, &[])?;
        Ok(Bench { rust, languages, folder, broker })
    }

    /// Creates a topic and writes `count` lines of a key, a tab and a value.
    fn fill(&self, topic: &str, count: u64, mut line: impl FnMut(u64) -> String) -> Result<()> {
        let bootstrap = self.broker.settings.bootstrap();
        Topic::create(&bootstrap, topic, PARTITIONS, &[])?;
        let mut command = logged_command(&binary()?, &self.folder.join("producer.log"))?;
        command.args(["kafka-console-producer", "--bootstrap-server", &bootstrap, "--topic", topic]);
        let mut producer = Process::spawn(
            "the producer",
            command.args(["--reader-property", "parse.key=true"]).stdin(Stdio::piped()),
        )?;
        let mut input = BufWriter::new(producer.take_stdin().context("standard input is not a pipe")?);
        (0..count).try_for_each(|number| writeln!(input, "{}", line(number)))?;
        drop(input.into_inner()?);
        let status = producer.wait(TIMEOUT)?;
        ensure!(status.success(), "the producer ended with {status}");
        Ok(())
    }

    /// The JVM gets its default heap and collector, like an untuned application.
    fn command(
        &self,
        language: Language,
        application: &str,
        workload: &str,
        own_properties: &str,
    ) -> Result<Command> {
        let (file, log) =
            (self.folder.join("program.properties"), self.folder.join(format!("{language:?}.log")));
        let (bootstrap, state) =
            (self.broker.settings.bootstrap(), self.folder.join(format!("state-{language:?}")));
        let ids = format!(
            "application.id={application}\nbootstrap.servers={bootstrap}\nstate.dir={}\n",
            state.display()
        );
        fs::write(&file, format!("{PROPERTIES}{ids}{own_properties}"))?;
        let mut command =
            logged_command(if language == Language::Java { Path::new("java") } else { self.rust }, &log)?;
        if language == Language::Java {
            command.arg(format!(
                "-Dlog4j2.configurationFile={}",
                root().join("compat/java/log4j2.properties").display()
            ));
            command.arg(format!("-Djava.io.tmpdir={}", self.folder.display()));
            command.args([
                "-cp",
                &install::java("kafka-4.4", &["programs/src/Workloads.java"])?,
                "Workloads",
            ]);
        }
        command.arg(file).arg(workload);
        Ok(command)
    }

    /// Runs the program until the committed offsets of its group add up to `offsets`.
    fn until_committed(&self, command: &mut Command, group: &str, offsets: u64) -> Result<Usage> {
        let (start, mut program) = (Instant::now(), Process::spawn(group, command)?);
        loop {
            std::thread::sleep(Duration::from_secs(1));
            ensure!(program.has_ended()?.is_none() && start.elapsed() < TIMEOUT, "{group} has not finished");
            let text = call(
                &self.broker.settings.bootstrap(),
                &format!("kafka-consumer-groups --describe --group {group}"),
            );
            let offset = |line: &str| line.split_whitespace().nth(3)?.parse::<u64>().ok();
            if text.unwrap_or_default().lines().filter_map(offset).sum::<u64>() >= offsets {
                return finish(program, start);
            }
        }
    }

    fn process(self, workload: &str, records: u64) -> Result<()> {
        let (mut random, mut offsets) = (Random::new(1), records);
        if workload == "join" {
            self.fill("table", KEYS, |key| format!("key{key}\tthe row of key {key}"))?;
            offsets += KEYS;
        }
        if workload == "word-count" {
            // Small numbers are more frequent, as some words are in a text.
            let mut word = || {
                let bound = 1 + random.below(KEYS / 10);
                format!("word{}", random.below(bound))
            };
            let lines = Vec::from_iter((0..KEYS).map(|_| [(); WORDS_PER_LINE].map(|()| word()).join(" ")));
            self.fill("input", records, |key| format!("{key}\t{}", lines[random.below(KEYS) as usize]))?;
            offsets += records * WORDS_PER_LINE as u64;
        } else {
            let start_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() * 1000;
            self.fill("input", records, |number| {
                format!("key{}\tevent {}", random.below(KEYS), start_ms + number / EVENTS_PER_MS)
            })?;
        }
        let run = |language| {
            let group = format!("{language:?}");
            self.until_committed(&mut self.command(language, &group, workload, "")?, &group, offsets)
        };
        self.report(workload, records, run)?;
        self.end()
    }

    /// The programs restore a changelog of random keys and values into an empty folder.
    fn restore(self, mib: u64) -> Result<()> {
        let (rows, mut random) = (mib * (1 << 20) / ROW_BYTES, Random::new(1));
        let digits: String = (0..1 << 20).map(|_| format!("{:016x}", random.next_u64())).collect();
        self.fill("input", 0, |_| String::new())?;
        self.fill(CHANGELOG, rows, |_| {
            let start = random.below(digits.len() as u64 - ROW_BYTES) as usize;
            format!("{:016x}\t{}", random.next_u64(), &digits[start..start + ROW_BYTES as usize - 16])
        })?;
        let run = |language| -> Result<Usage> {
            let mut command = self.command(language, "table", "table", "")?;
            let (start, mut program) =
                (Instant::now(), Process::spawn("the program", command.stdout(Stdio::piped()))?);
            let lines = program.lines()?;
            lines.recv_timeout(TIMEOUT).context("the program has not restored its state")?;
            let usage = finish(program, start)?;
            let state = self.folder.join(format!("state-{language:?}"));
            let size = install::quietly(Command::new("du").arg("-sm").arg(&state))?;
            let size = size.split_whitespace().next().unwrap_or_default().parse::<u64>()?;
            ensure!(size >= mib / 2, "{language:?} has restored only {size} MiB: does it read {CHANGELOG}?");
            fs::remove_dir_all(state)?;
            Ok(usage)
        };
        let usages = self.report("restore", rows, run)?;
        let rates = Vec::from_iter(usages.iter().map(|(language, usage)| {
            format!("{language:?} restored {:.0} MiB/s.", mib as f64 / usage.seconds)
        }));
        println!("\n{} The disk writes {:.0} MiB/s.", rates.join(" "), self.write_rate(mib.min(1024))?);
        self.end()
    }

    fn write_rate(&self, mib: u64) -> Result<f64> {
        let (path, mut random) = (self.folder.join("probe"), Random::new(2));
        let block: Vec<u8> = (0..1 << 16).flat_map(|_| random.bytes16()).collect();
        let (start, mut file) = (Instant::now(), fs::File::create(path)?);
        (0..mib).try_for_each(|_| file.write_all(&block))?;
        file.sync_all()?;
        Ok(mib as f64 / start.elapsed().as_secs_f64())
    }

    /// The time from the start of a new application to its first count, as a waiting consumer sees it.
    fn first_output(self) -> Result<()> {
        self.fill("input", 1, |_| "key\tword".to_owned())?;
        let mut command = logged_command(&binary()?, &self.folder.join("consumer.log"))?;
        command.args([
            "kafka-console-consumer",
            "--topic",
            "output",
            "--from-beginning",
            "--bootstrap-server",
        ]);
        let mut consumer = Process::spawn(
            "the consumer",
            command.arg(self.broker.settings.bootstrap()).stdout(Stdio::piped()),
        )?;
        let lines = consumer.lines()?;
        // The first application only proves that the consumer is reading.
        let repeated = self.languages.iter().flat_map(|language| [*language; FIRST_OUTPUTS]);
        let mut times: BTreeMap<Language, Vec<u128>> = BTreeMap::new();
        for (number, language) in [Language::Rust].into_iter().chain(repeated).enumerate() {
            let mut command = self.command(
                language,
                &format!("first-{number}"),
                "word-count",
                "statestore.cache.max.bytes=0\n",
            )?;
            let (start, _program) = (Instant::now(), Process::spawn("the program", &mut command)?);
            lines.recv_timeout(TIMEOUT).context("the program has written nothing")?;
            if number > 0 {
                times.entry(language).or_default().push(start.elapsed().as_millis());
            }
        }
        times.iter().for_each(|(language, times)| println!("First output of {language:?}: {times:?} ms"));
        self.end()
    }

    /// Runs the program in each language, and prints the rows of the table.
    fn report(
        &self,
        workload: &str,
        records: u64,
        run: impl Fn(Language) -> Result<Usage>,
    ) -> Result<BTreeMap<Language, Usage>> {
        let mut usages = BTreeMap::new();
        for &language in self.languages {
            let usage @ Usage { seconds, cpu_seconds, peak_mib } = run(language)?;
            let rate = records as f64 / cpu_seconds;
            println!(
                "| {workload} | {language:?} | {seconds:.1} | {cpu_seconds:.2} | {rate:.0} | {peak_mib:.0} |"
            );
            usages.insert(language, usage);
        }
        if let (Some(java), Some(rust)) = (usages.get(&Language::Java), usages.get(&Language::Rust)) {
            let (cpu, memory) = (java.cpu_seconds / rust.cpu_seconds, java.peak_mib / rust.peak_mib);
            println!(
                "| {workload} | Java ÷ Rust | {:.1} | {cpu:.1} | | {memory:.1} |",
                java.seconds / rust.seconds
            );
        }
        Ok(usages)
    }

    fn end(self) -> Result<()> {
        let data = self.broker.settings.data();
        self.broker.stop()?;
        Ok(fs::remove_dir_all(data)?)
    }
}

fn finish(mut program: Process, start: Instant) -> Result<Usage> {
    let status = fs::read_to_string(format!("/proc/{}/status", program.id()))?;
    let peak = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next()?.parse::<f64>().ok());
    let peak_mib = peak.context("/proc/PID/status has no VmHWM")? / 1024.0;
    let usage =
        Usage { seconds: start.elapsed().as_secs_f64(), cpu_seconds: cpu_seconds(program.id())?, peak_mib };
    program.terminate(Duration::from_secs(120))?;
    Ok(usage)
}

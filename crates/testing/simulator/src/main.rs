//! Runs seeds and prints what they covered. For a seed that fails it prints the command that repeats it.
//! `cargo xtask sim` calls this program.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod parallel;

use std::panic::catch_unwind;
use std::process::{ExitCode, exit};
use std::time::{Duration, Instant};

use clap::Parser;
use simulator::coverage::Coverage;
use simulator::{Options, Report, run};

/// Seeds run about a tenth faster than with the C library's allocator. jemalloc would take minutes to build.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
#[command(
    name = "simulator",
    about = "Runs whole nodes in a deterministic simulation, one run for each seed"
)]
struct Arguments {
    /// Number of seeds to run [default: 100]
    #[arg(long, conflicts_with = "seconds")]
    seeds: Option<u64>,
    /// Run seeds for this many seconds, instead of a fixed number of seeds
    #[arg(long)]
    seconds: Option<u64>,
    /// First seed
    #[arg(long, default_value_t = 1)]
    first: u64,
    /// Number of nodes in the cluster: 1, or 3 to 9 [default: 1]
    #[arg(long, value_parser = nodes)]
    nodes: Option<usize>,
    /// Number of shards of each node [default: drawn from the seed]
    #[arg(long)]
    shards: Option<u16>,
    /// Run an application of Streams for Rust, in place of the other groups and transactions
    #[arg(long)]
    streams: bool,
    /// Run two clusters, of which one mirrors the other; without --nodes, each has 1 or 3 nodes
    #[arg(long, conflicts_with_all = ["streams", "tiered"])]
    mirror: bool,
    /// Skip the seeds without tiered storage
    #[arg(long)]
    tiered: bool,
    /// Number of seeds to run at the same time [default: number of cores]
    #[arg(long)]
    workers: Option<usize>,
    /// Continue after a seed fails, and list all failed seeds at the end
    #[arg(long)]
    keep_going: bool,
    /// Print every event of each run; use it with one seed
    #[arg(long)]
    log: bool,
    /// With --log, also print the file system calls on paths that contain this text
    #[arg(long, requires = "log")]
    path: Option<String>,
}

impl Arguments {
    fn workers(&self) -> usize {
        self.workers.unwrap_or_else(parallel::cores)
    }

    fn selects(&self, seed: u64) -> bool {
        !self.tiered || simulator::is_tiered(seed)
    }

    fn options(&self, seed: u64) -> Options {
        Options {
            seed,
            nodes: self.nodes,
            shards: self.shards,
            runs_streams: self.streams,
            runs_mirror: self.mirror,
            keeps_log: self.log,
            log_path: self.path.clone(),
        }
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    print_seed_on_panic(arguments.options(0));
    match Seeds::new(&arguments).run() {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}

fn nodes(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(nodes @ (1 | 3..=9)) => Ok(nodes),
        _ => Err("the number of nodes must be 1, or 3 to 9".to_owned()),
    }
}

#[allow(clippy::disallowed_methods, reason = "measures how long the simulation takes; no run depends on it")]
fn clock() -> Instant {
    Instant::now()
}

fn replay_command(seed: u64, &Options { nodes, shards, runs_streams, runs_mirror, .. }: &Options) -> String {
    let streams = if runs_streams { " --streams" } else { "" };
    let mirror = if runs_mirror { " --mirror" } else { "" };
    let nodes = nodes.map(|nodes| format!(" --nodes {nodes}")).unwrap_or_default();
    let shards = shards.map(|shards| format!(" --shards {shards}")).unwrap_or_default();
    format!("cargo xtask sim --first {seed} --seeds 1 --log{nodes}{shards}{streams}{mirror}")
}

/// Installs a panic hook that prints the seed, the place of the panic and the command to reproduce it.
fn print_seed_on_panic(options: Options) {
    std::panic::set_hook(Box::new(move |panic| {
        let seed = parallel::seed();
        eprintln!("seed {seed} panicked: {panic}\n  repeat it with: {}", replay_command(seed, &options));
    }));
}

/// Results of the seeds that have run so far.
struct Seeds<'a> {
    arguments: &'a Arguments,
    start: Instant,
    last_progress: Duration,
    coverage: Coverage,
    ran: u64,
    events: u64,
    counted: u64,
    failed: Vec<u64>,
}

impl Seeds<'_> {
    fn new(arguments: &Arguments) -> Seeds<'_> {
        Seeds {
            arguments,
            start: clock(),
            last_progress: Duration::ZERO,
            coverage: Coverage::default(),
            ran: 0,
            events: 0,
            counted: 0,
            failed: Vec::new(),
        }
    }

    /// Runs the seeds. Returns true if every seed passed and at least half of them had enough coverage.
    fn run(mut self) -> bool {
        let arguments = self.arguments;
        let limit = arguments.seconds.map(Duration::from_secs);
        let end = if limit.is_some() { u64::MAX } else { arguments.first + arguments.seeds.unwrap_or(100) };
        // A run reports the panic of an event. After any other, the results would wait for its seed forever.
        let report = |seed| catch_unwind(|| run(arguments.options(seed))).unwrap_or_else(|_| exit(101));
        let one = |seed| arguments.selects(seed).then(|| report(seed));
        parallel::in_order(arguments.workers(), (arguments.first, end), one, |seed, report| {
            if let Some(report) = report {
                self.add_report(seed, report);
            }
            let in_time = limit.is_none_or(|limit| self.start.elapsed() < limit);
            in_time && (self.failed.is_empty() || arguments.keep_going)
        });
        self.print_summary()
    }

    fn add_report(&mut self, seed: u64, report: Report) {
        report.log.iter().for_each(|line| println!("{line}"));
        self.ran += 1;
        self.events += report.events;
        self.counted += u64::from(report.coverage.is_enough());
        self.coverage.add(&report.coverage);
        if self.arguments.log {
            println!("trace {:016x}, {} events", report.trace, report.events);
            report.coverage.lines().iter().for_each(|line| println!("  {line}"));
        }
        if let Some(violation) = report.violation {
            println!("seed {seed} ({} shards) failed: {violation}", report.shards);
            let command = replay_command(seed, &self.arguments.options(seed));
            println!("  repeat it with: {command}");
            self.failed.push(seed);
        }
        if self.start.elapsed() > self.last_progress + Duration::from_secs(10) {
            self.last_progress = self.start.elapsed();
            println!("{} seeds and {} events in {:.0?}", self.ran, self.events, self.last_progress);
        }
    }

    fn print_summary(&self) -> bool {
        self.coverage.lines().iter().for_each(|line| println!("  {line}"));
        let held = self.ran - self.failed.len() as u64;
        println!(
            "{held} of {} seeds passed (first seed {}), {} with enough coverage; {} events, {:.0} per second on {} \
             cores; {} records acknowledged, {} crashes, {} leader changes",
            self.ran,
            self.arguments.first,
            self.counted,
            self.events,
            self.events as f64 / self.start.elapsed().as_secs_f64().max(0.001),
            self.arguments.workers(),
            self.coverage.acknowledged_records,
            self.coverage.crashes,
            self.coverage.leader_changes
        );
        let enough = self.counted * 2 >= self.ran;
        if !enough {
            println!("fewer than half of the seeds had enough coverage: see is_enough in coverage.rs");
        }
        if self.failed.len() > 1 {
            println!("failed seeds: {:?}", self.failed);
        }
        let drills = self.coverage.uncompleted_drills();
        if !drills.is_empty() {
            println!("these drills were never completed: {}", drills.join(", "));
        }
        enough && drills.is_empty() && self.failed.is_empty()
    }
}

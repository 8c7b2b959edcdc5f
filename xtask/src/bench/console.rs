//! `cargo xtask bench console`: fills one node with topics and groups, and measures how fast its console answers and how
//! much memory that takes.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde_json::Value;
use testkit::free_port;

use crate::support::install::{self, quietly};
use crate::support::process::Process;
use crate::support::quorum_nodes::call;
use crate::support::shell::root;
use crate::support::subject::{self, Kind, Settings, Subject, cpu_seconds};

const FIRST_PAGE_MS_MAX: f64 = 300.0;
const LIST_MS_MAX: f64 = 200.0;
const LOOKING_MIB_MAX: f64 = 60.0;
/// Memory counts as back if it is within this of the start.
const LEFT_MIB_MAX: f64 = 5.0;
const TOOLS_AT_ONCE: usize = 8;
const TOPICS_OF_GROUP: usize = 10;
const TOPICS_WITH_RECORDS: usize = 200;
/// The allocator returns free memory to the system within ten seconds.
const SETTLING: Duration = Duration::from_secs(15);
const LOADING_MAX: Duration = Duration::from_secs(120);
const PATHS: [&str; 14] = [
    "/overview",
    "/brokers",
    "/topics",
    "/topics?sort=-size&page=3",
    "/topics?sort=-name",
    "/topics?search=topic-1",
    "/topics?fresh=true",
    "/topics/topic-0",
    "/topics/topic-0/partitions",
    "/topics/topic-0/groups",
    "/groups?sort=-lag",
    "/groups/group-0",
    "/groups/group-0/offsets",
    "/search?q=1",
];

#[derive(Args)]
pub struct ConsoleBench {
    #[arg(long, default_value_t = 10_000)]
    topics: usize,
    /// The partitions of each topic
    #[arg(long, default_value_t = 10)]
    partitions: usize,
    /// Each group has offsets in ten topics
    #[arg(long, default_value_t = 1000)]
    groups: usize,
    /// How long the paths are read, once a second
    #[arg(long, default_value_t = 60)]
    look_seconds: u64,
    /// How long to wait for the memory to come back; 0 leaves that check out
    #[arg(long, default_value_t = 600)]
    idle_seconds: u64,
    /// Run `barnabas console` of this binary beside the node, and measure the sum of both processes
    #[arg(long, value_name = "BINARY")]
    apart: Option<PathBuf>,
}

/// The node and its console.
struct Site {
    node: Subject,
    console: Option<Process>,
    api: String,
    misses: Vec<String>,
}

impl ConsoleBench {
    pub fn run(self) -> Result<()> {
        ensure!(
            self.topics >= TOPICS_OF_GROUP && self.groups > 0,
            "the benchmark needs 10 topics and a group"
        );
        install::debian("curl")?;
        subject::build(Kind::Barnabas)?;
        let mut site = self.start()?;
        self.fill(&site.node.settings.bootstrap())?;
        thread::sleep(SETTLING);
        let before = site.resident_mib()?;
        let most = self.look(&mut site)?;
        site.report("more memory while somebody looks", most - before, LOOKING_MIB_MAX, "MiB");
        if self.idle_seconds > 0 {
            thread::sleep(Duration::from_secs(self.idle_seconds));
            let left = site.resident_mib()? - before;
            site.report(&format!("more memory {} s later", self.idle_seconds), left, LEFT_MIB_MAX, "MiB");
        }
        let (misses, folder) = (std::mem::take(&mut site.misses), site.node.settings.folder.clone());
        drop(site);
        fs::remove_dir_all(folder)?;
        ensure!(misses.is_empty(), "over the limit: {}", misses.join(", "));
        Ok(())
    }

    fn start(&self) -> Result<Site> {
        let (folder, address) = (root().join("target/console-bench"), format!("127.0.0.1:{}", free_port()));
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let mut settings = Settings::new(Kind::Barnabas, folder)?.property("barnabas.metrics.listener", "");
        if self.apart.is_none() {
            settings = settings.property("barnabas.console.listener", &address);
        }
        let (node, servers) = (settings.start()?, settings.bootstrap());
        let console = self.apart.as_ref().map(|binary| {
            let arguments =
                ["console", "--bootstrap-server", &servers, "--listen", &address, "--history-dir", ""];
            Process::spawn("console", Command::new(binary).args(arguments).stdout(Stdio::null()))
        });
        let answer = call(&servers, "kafka-cluster cluster-id")?;
        let id = answer.split_whitespace().last().context("the cluster has no id")?;
        let api = format!("http://{address}/api/clusters/{id}");
        Ok(Site { node, console: console.transpose()?, api, misses: Vec::new() })
    }

    fn fill(&self, servers: &str) -> Result<()> {
        println!("==> {} topics of {} partitions, and {} groups", self.topics, self.partitions, self.groups);
        for_each(servers, self.topics, |topic| {
            format!("kafka-topics --create --topic topic-{topic} --partitions {}", self.partitions)
        })?;
        for_each(servers, self.topics.min(TOPICS_WITH_RECORDS), |topic| {
            format!(
                "kafka-producer-perf-test --topic topic-{topic} --num-records 1000 --record-size 200 --throughput -1"
            )
        })?;
        for_each(servers, self.groups, |group| {
            let topics = (0..TOPICS_OF_GROUP).map(|at| (group * TOPICS_OF_GROUP + at) % self.topics);
            let topics = String::from_iter(topics.map(|topic| format!(" --topic topic-{topic}")));
            format!(
                "kafka-consumer-groups --reset-offsets --to-earliest --execute --group group-{group}{topics}"
            )
        })
    }

    /// Returns the most resident memory that it saw.
    fn look(&self, site: &mut Site) -> Result<f64> {
        let (began, cpu_before) = (Instant::now(), site.cpu_seconds()?);
        let (first_ms, mut overview) = site.get("/overview")?;
        site.report("first page", first_ms, FIRST_PAGE_MS_MAX, "ms");
        let mut most = site.resident_mib()?;
        while overview["loading"] == true {
            ensure!(began.elapsed() < LOADING_MAX, "the figures do not arrive: {overview}");
            thread::sleep(Duration::from_millis(50));
            (overview, most) = (site.get("/overview")?.1, most.max(site.resident_mib()?));
        }
        let (seconds, cpu) = (began.elapsed().as_secs_f64(), site.cpu_seconds()? - cpu_before);
        println!("    all figures after {seconds:.2} s and {cpu:.2} s of CPU");
        let records = self.topics.min(TOPICS_WITH_RECORDS) * 1000;
        if overview["topics"] != self.topics
            || overview["groups"] != self.groups
            || overview["records"] != records
        {
            bail!("the overview is wrong: {overview}");
        }
        let mut times = vec![Vec::new(); PATHS.len()];
        while times[0].is_empty() || began.elapsed().as_secs() < self.look_seconds {
            for (path, times) in PATHS.iter().zip(&mut times) {
                times.push(site.get(path)?.0);
                most = most.max(site.resident_mib()?);
            }
            thread::sleep(Duration::from_secs(1));
        }
        for (path, mut times) in PATHS.into_iter().zip(times) {
            times.sort_by(f64::total_cmp);
            let label = format!("{path}, median {:.1} ms, longest", times[times.len() / 2]);
            site.report(&label, times[times.len() - 1], LIST_MS_MAX, "ms");
        }
        Ok(most)
    }
}

impl Site {
    /// The milliseconds that the request took, and the answer.
    fn get(&self, path: &str) -> Result<(f64, Value)> {
        let url = format!("{}{path}", self.api);
        let text = quietly(Command::new("curl").args([
            "-sS",
            "--fail-with-body",
            "-m",
            "60",
            "-w",
            "\n%{time_total}",
            &url,
        ]))?;
        let (body, seconds) = text.rsplit_once('\n').context("curl printed no time")?;
        Ok((seconds.parse::<f64>()? * 1000.0, serde_json::from_str(body)?))
    }

    fn processes(&self) -> impl Iterator<Item = u32> {
        self.console.iter().chain([&self.node.process]).map(Process::id)
    }

    fn resident_mib(&self) -> Result<f64> {
        self.processes().map(|process| Ok(subject::resident_kib(process)? as f64 / 1024.0)).sum()
    }

    fn cpu_seconds(&self) -> Result<f64> {
        self.processes().map(cpu_seconds).sum()
    }

    fn report(&mut self, what: &str, value: f64, limit: f64, unit: &str) {
        println!("    {what}: {value:.1} {unit} (limit {limit})");
        if value > limit {
            self.misses.extend(what.split(',').next().map(str::to_owned));
        }
    }
}

/// Runs a tool's command line for each number below `count`.
fn for_each(servers: &str, count: usize, line: impl Fn(usize) -> String + Sync) -> Result<()> {
    let share = |first: usize| {
        (first..count).step_by(TOOLS_AT_ONCE).try_for_each(|at| call(servers, &line(at)).map(drop))
    };
    thread::scope(|scope| {
        let threads = Vec::from_iter((0..TOOLS_AT_ONCE).map(|first| scope.spawn(move || share(first))));
        threads.into_iter().try_for_each(|thread| thread.join().ok().context("a thread panicked")?)
    })
}

//! `cargo xtask chaos queues`: workers take the tasks of one partition one by one, while they and the three nodes are
//! killed. A fifth of the workers are threads with Java's share consumer. The others are processes of Barnabas' tool.

mod history;

use std::fs::{self, File};
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::support::program::{Program, command, java};
use crate::support::quorum_nodes::{Nodes, THREE, call, several};
use crate::support::shell::root;
use crate::support::subject::{self, Kind};
use crate::support::topic::Topic;
use history::History;

const TOPIC: &str = "tasks";
const GROUP: &str = "workers";
/// The run fails if no task is finished for this long.
const TIMEOUT: Duration = Duration::from_secs(180);
const PROPERTIES: &[(&str, &str)] = &[
    ("barnabas.shards", "2"),
    ("offsets.topic.num.partitions", "3"),
    ("share.coordinator.state.topic.num.partitions", "3"),
    ("share.coordinator.state.topic.replication.factor", "3"),
    ("share.coordinator.state.topic.min.isr", "2"),
    // Killed members stay in the group until their sessions end.
    ("group.share.max.size", "1000"),
    // Only kills may move the leader.
    ("auto.leader.rebalance.enable", "false"),
];

#[derive(Args)]
pub struct QueueChaos {
    /// Number of tasks
    #[arg(long, default_value_t = 1_000_000)]
    tasks: usize,
    /// Number of workers
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u16).range(10..=400))]
    workers: u16,
    /// Number of times that a node and some workers are killed
    #[arg(long, default_value_t = 12)]
    kills: usize,
}

/// The running workers. Each one that is started writes a new file in `folder`.
struct Workers {
    folder: PathBuf,
    bootstrap: String,
    started: usize,
    rust: Vec<Program>,
    java: Option<Program>,
}

impl QueueChaos {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let folder = root().join("target/queue-chaos");
        _ = fs::remove_dir_all(&folder);
        let mut nodes = several(Kind::Barnabas, &folder, 3, &[THREE, PROPERTIES].concat())?;
        self.fill(&nodes.bootstrap(None))?;
        let mut workers = Workers::new(folder.join("workers"), nodes.bootstrap(None))?;
        let start = Instant::now();
        let kills_ms =
            self.work(&mut nodes, &mut workers).with_context(|| format!("see {}", folder.display()))?;
        let (seconds, events) = (start.elapsed().as_secs(), workers.folder.clone());
        drop((workers, nodes));
        let (mut history, mut by_java) = (History::new(self.tasks, kills_ms), 0);
        for entry in fs::read_dir(&events)? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == "json") {
                let count =
                    history.add(&fs::read_to_string(&path)?).with_context(|| path.display().to_string())?;
                by_java += if path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("java"))
                {
                    count
                } else {
                    0
                };
            }
        }
        let repeated = history.check().with_context(|| format!("see {}", events.display()))?;
        ensure!(by_java > 0 && by_java < self.tasks, "Java's workers have taken {by_java} tasks");
        println!(
            "chaos queues: {} tasks in {seconds} s, {by_java} of them by Java. None is lost. {repeated} deliveries were \
             repeated, all of tasks in flight at a kill.",
            self.tasks
        );
        Ok(fs::remove_dir_all(&folder)?)
    }

    /// The offset of a task is its number. Small batches keep the responses small, because a fetch gets whole batches.
    fn fill(&self, bootstrap: &str) -> Result<()> {
        Topic::create(bootstrap, TOPIC, 1, &[])?;
        call(
            bootstrap,
            &format!("kafka-configs --alter --group {GROUP} --add-config share.auto.offset.reset=earliest"),
        )?;
        let options = "--record-size 20 --throughput -1 --command-property acks=all batch.size=1024";
        call(
            bootstrap,
            &format!("kafka-producer-perf-test --topic {TOPIC} --num-records {} {options}", self.tasks),
        )
        .map(drop)
    }

    /// Kills at even steps of the progress, until all tasks are finished. Returns the times at which nodes were killed.
    fn work(&self, nodes: &mut Nodes, workers: &mut Workers) -> Result<Vec<u64>> {
        let (threads, mut kills_ms) = (usize::from(self.workers) / 5, Vec::new());
        let processes = usize::from(self.workers) - threads;
        workers.restart_java(threads)?;
        workers.restart_rust(processes, processes)?;
        let (mut finished, mut progressed) = (0, Instant::now());
        while finished < self.tasks {
            thread::sleep(Duration::from_millis(500));
            nodes.check()?;
            workers.rust.iter_mut().chain(&mut workers.java).try_for_each(Program::check)?;
            if let Some(more) = start_offset(&workers.bootstrap).filter(|more| *more > finished) {
                (finished, progressed) = (more, Instant::now());
            }
            ensure!(progressed.elapsed() < TIMEOUT, "the group stays at offset {finished}");
            let round = kills_ms.len() + 1;
            if round <= self.kills && finished >= self.tasks * round / (self.kills + 1) {
                let Some(leader) = leader_if_in_sync(&workers.bootstrap) else { continue };
                let id = if round % 3 == 0 { leader % 3 + 1 } else { leader };
                println!("    {finished} tasks: killing node {id} (node {leader} leads) and workers");
                kills_ms.push(u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?);
                nodes.node(id)?.kill();
                workers.restart_rust(processes.div_ceil(10), processes)?;
                if round % 4 == 0 {
                    workers.restart_java(threads)?;
                }
                thread::sleep(Duration::from_secs(1));
                nodes.node(id)?.start()?;
            }
        }
        ensure!(
            kills_ms.len() * 2 >= self.kills,
            "the tasks ended after {} kills: use more --tasks",
            kills_ms.len()
        );
        Ok(kills_ms)
    }
}

impl Workers {
    fn new(folder: PathBuf, bootstrap: String) -> Result<Workers> {
        fs::create_dir_all(&folder)?;
        fs::write(folder.join("worker.properties"), "max.poll.records=1\nshare.acquire.mode=record_limit\n")?;
        Ok(Workers { folder, bootstrap, started: 0, rust: Vec::new(), java: None })
    }

    /// Kills the `count` oldest processes, and starts new ones until there are `total`.
    fn restart_rust(&mut self, count: usize, total: usize) -> Result<()> {
        self.rust.drain(..count.min(self.rust.len()));
        while self.rust.len() < total {
            self.started += 1;
            let mut tool = command(&subject::binary()?, &self.folder.join("rust.log"))?;
            tool.args(["kafka-verifiable-share-consumer", "--bootstrap-server", &self.bootstrap]);
            tool.args(["--topic", TOPIC, "--group-id", GROUP, "--command-config"])
                .arg(self.folder.join("worker.properties"));
            tool.stdout(File::create(self.folder.join(format!("rust-{}.json", self.started)))?);
            self.rust.push(Program::start("a Rust worker", tool)?);
        }
        Ok(())
    }

    fn restart_java(&mut self, threads: usize) -> Result<()> {
        self.started += 1;
        let mut program = java("java", "QueueWorkers", &self.folder)?;
        program.args([&self.bootstrap, TOPIC, GROUP, &threads.to_string()]);
        program.arg(self.folder.join(format!("java-{}", self.started)));
        self.java = None;
        self.java = Some(Program::start("the Java workers", program)?);
        Ok(())
    }
}

/// The offset below which all tasks are finished. `None` while the cluster cannot tell.
fn start_offset(bootstrap: &str) -> Option<usize> {
    let table = call(bootstrap, &format!("kafka-share-groups --describe --group {GROUP}")).ok()?;
    let rows: Vec<Vec<&str>> = table.lines().map(|line| line.split_whitespace().collect()).collect();
    let column = rows.iter().find_map(|row| row.iter().position(|title| *title == "START-OFFSET"))?;
    rows.iter().find(|row| row.first() == Some(&GROUP))?.get(column)?.parse().ok()
}

/// The leader of the tasks, if every partition of the cluster has three replicas in sync.
fn leader_if_in_sync(bootstrap: &str) -> Option<usize> {
    let behind = call(bootstrap, "kafka-topics --describe --under-replicated-partitions").ok()?;
    let text = call(bootstrap, &format!("kafka-topics --describe --topic {TOPIC}"))
        .ok()
        .filter(|_| behind.trim().is_empty())?;
    text.split("Leader:").nth(1)?.split_whitespace().next()?.parse().ok()
}

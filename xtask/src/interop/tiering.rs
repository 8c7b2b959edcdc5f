//! `cargo xtask interop tiering`: compares tiered storage with that of Apache Kafka and Aiven's plugin, and migrates a
//! tiered cluster node by node to Barnabas and back. All nodes share one directory as their bucket, and a node's
//! properties never change. The clients and their checks are in `compat/java/src/Tiering.java`.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, ValueEnum};

use crate::support::process::Process;
use crate::support::quorum_nodes::{Nodes, Voters, call, tool};
use crate::support::shell::root;
use crate::support::subject::{self, JAVA_SMALL, Kind};
use crate::support::{install, launch};

const PROPERTIES: &[(&str, &str)] = &[
    ("remote.log.storage.system.enable", "true"),
    ("remote.log.storage.manager.class.name", "io.aiven.kafka.tieredstorage.RemoteStorageManager"),
    ("remote.log.metadata.manager.listener.name", "PLAINTEXT"),
    ("rsm.config.storage.backend.class", "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage"),
    ("rsm.config.key.prefix", "cluster/"),
    ("rsm.config.chunk.size", "5000"),
    ("rlmm.config.remote.log.metadata.topic.num.partitions", "5"),
    ("remote.log.manager.task.interval.ms", "500"),
    ("log.retention.check.interval.ms", "500"),
    ("log.initial.task.delay.ms", "0"),
    ("transaction.state.log.num.partitions", "1"),
    ("auto.leader.rebalance.enable", "false"),
    ("auto.create.topics.enable", "false"),
];

/// What one node has besides, so that each partition gets segments of all forms.
const OWN_PROPERTIES: &[(usize, &str, &str)] = &[
    (2, "rsm.config.compression.enabled", "true"),
    (3, "rsm.config.custom.metadata.fields.include", "REMOTE_SIZE,OBJECT_PREFIX,OBJECT_KEY"),
];

/// Answers that are better than Kafka's: it looks for the largest timestamp only in local segments.
const DELIBERATE_DIFFERENCES: &[&str] = &[
    "partly remote, -3: (offset=22, timestamp=1700000001000, leaderEpoch=Optional[0])",
    "cut inside a remote segment, -3: (offset=22, timestamp=1700000001000, leaderEpoch=Optional[0])",
    "all remote, -3: (offset=22, timestamp=1700000001000, leaderEpoch=Optional[0])",
    "copies disabled, -3: (offset=22, timestamp=1700000001000, leaderEpoch=Optional[0])",
    "GetOffsetShell --topic life --time max-timestamp: life:0:22",
];

#[derive(Args)]
pub struct Tiering {
    /// Run only this part
    #[arg(long, value_enum)]
    only: Option<Part>,
    /// The program to compare and to migrate to; Kafka is the control
    #[arg(long, value_enum, default_value = "barnabas")]
    subject: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Offsets, errors and the output of Kafka's tools, on one node
    Answers,
    /// A node of each program builds replicas from the other's uploads, and deletes them
    Mixed,
    /// Three nodes go from Kafka to the subject and back
    Migration,
}

impl Tiering {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let directory = root().join("target/tiering");
        let parts = self.only.map_or(Part::value_variants().to_vec(), |part| vec![part]);
        for part in parts {
            match part {
                Part::Answers => compare_answers(&directory, self.subject)?,
                Part::Mixed => mix(&directory.join("mixed"), self.subject)?,
                Part::Migration => migrate(&directory.join("migration"), self.subject)?,
            }
        }
        Ok(())
    }
}

fn compare_answers(directory: &Path, subject: Kind) -> Result<()> {
    let expected = Cluster::start(&directory.join("control"), &[Kind::Kafka])?.run("answers")?;
    let found = Cluster::start(&directory.join("subject"), &[subject])?.run("answers")?;
    fs::write(directory.join("answers.txt"), expected.join("\n"))?;
    ensure!(
        expected.len() == found.len(),
        "Kafka gave {} answers, the subject {}",
        expected.len(),
        found.len()
    );
    let mut differences = String::new();
    for (expected, found) in expected.iter().zip(&found) {
        let is_deliberate = DELIBERATE_DIFFERENCES.contains(&found.as_str());
        if expected != found && !is_deliberate {
            differences += &format!("\nKafka:   {expected}\nsubject: {found}");
        }
    }
    ensure!(differences.is_empty(), "the answers differ:{differences}");
    println!("tiering: {} answers are those of Kafka, except for the deliberate differences", found.len());
    Ok(())
}

fn mix(directory: &Path, subject: Kind) -> Result<()> {
    let mut cluster = Cluster::start(directory, &[subject, Kind::Kafka])?;
    cluster.run(&format!("join 2 1 {}", subject.name()))?;
    for command in ["join 1 2 kafka", "delete 2 1", "delete 1 2", "skip 2 1", "skip 1 2"] {
        cluster.run(command)?;
    }
    cluster.compare_metadata_dumps()?;
    println!("tiering: each program has used and deleted the other's uploads");
    Ok(())
}

fn migrate(directory: &Path, subject: Kind) -> Result<()> {
    let mut cluster = Cluster::start(directory, &[Kind::Kafka; 3])?;
    cluster.run("round")?;
    for kind in [subject, Kind::Kafka] {
        for id in 1..=3 {
            cluster.run(&format!("hold-back {id}"))?;
            cluster.replace(id, kind)?;
            cluster.run("catch-up")?;
            cluster.run("round")?;
        }
        cluster.verify_bucket()?;
    }
    println!("tiering: every record survived the migration and the way back");
    Ok(())
}

/// Nodes with tiered storage, and the program that has their clients.
struct Cluster {
    nodes: Nodes,
    clients: Process,
    output: Receiver<String>,
    directory: PathBuf,
}

impl Cluster {
    fn start(directory: &Path, kinds: &[Kind]) -> Result<Cluster> {
        if directory.exists() {
            fs::remove_dir_all(directory)?;
        }
        let bucket = directory.join("bucket");
        fs::create_dir_all(&bucket)?;
        let bucket_text = bucket.to_string_lossy();
        let plugin = install::java("tiering", &[])?;
        let replicas = kinds.len().to_string();
        let mut properties = PROPERTIES.to_vec();
        properties.extend([
            ("remote.log.storage.manager.class.path", plugin.as_str()),
            ("rsm.config.storage.root", &bucket_text),
            ("rlmm.config.remote.log.metadata.topic.replication.factor", &replicas),
            ("rlmm.config.remote.log.metadata.topic.min.isr", if kinds.len() < 3 { "1" } else { "2" }),
            ("transaction.state.log.replication.factor", &replicas),
        ]);
        let mut nodes = Nodes::format(directory, kinds, Voters::Initial, &properties)?;
        for node in &mut nodes.0 {
            for (_, key, value) in OWN_PROPERTIES.iter().filter(|(id, ..)| *id == node.id) {
                node.settings = node.settings.clone().property(key, value);
            }
            node.start()?;
        }
        let servers = nodes.bootstrap(None);
        nodes.until("all brokers", |nodes| Ok((nodes.brokers(&servers)? == kinds.len()).then_some(())))?;
        let logging = root().join("compat/java/log4j2.properties");
        let mut command = launch::supervised("java");
        command.args(JAVA_SMALL).arg(format!("-Dlog4j2.configurationFile={}", logging.display()));
        command.args(["-cp", &install::java("java", &[])?, "Tiering", &servers]).arg(&bucket);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(directory.join("clients.log"))?);
        let mut clients = Process::spawn("the clients", &mut command)?;
        let output = clients.lines()?;
        Ok(Cluster { nodes, clients, output, directory: directory.to_owned() })
    }

    /// Lets the clients carry out a command. Returns their output.
    fn run(&mut self, command: &str) -> Result<Vec<String>> {
        let kinds: Vec<&str> = self.nodes.0.iter().map(|node| node.kind().name()).collect();
        let start = Instant::now();
        self.clients.write_line(command)?;
        let mut lines = Vec::new();
        while let Ok(line) = self.output.recv_timeout(Duration::from_secs(900)) {
            if line == "done" {
                println!("    {command} on {}: {:.0} s", kinds.join(", "), start.elapsed().as_secs_f64());
                self.nodes.check()?;
                return Ok(lines);
            }
            lines.push(line);
        }
        self.nodes.check()?;
        bail!(
            "`{command}` failed on {kinds:?}; the logs are in {}\n{}",
            self.directory.display(),
            lines.join("\n")
        )
    }

    /// Restarts a node with another program. Node 2 is killed, so that the other program has to recover its logs.
    fn replace(&mut self, id: usize, kind: Kind) -> Result<()> {
        println!("==> node {id} runs {}", kind.name());
        let node = self.nodes.node(id)?;
        if kind == Kind::Barnabas {
            tool(&["check-config", &node.settings.prepare()?.to_string_lossy()])?;
        }
        if id == 2 {
            node.kill();
        } else {
            node.stop()?;
        }
        node.settings.kind = kind;
        node.start()?;
        let own = node.settings.bootstrap();
        self.nodes.until("all replicas in sync", |_| {
            let lagging = call(&own, "kafka-topics --describe --under-replicated-partitions")?;
            Ok(lagging.trim().is_empty().then_some(()))
        })
    }

    /// Checks every object against the metadata, with Barnabas' command.
    fn verify_bucket(&mut self) -> Result<()> {
        let properties = self.nodes.node(1)?.settings.prepare()?;
        let line = format!("tiered-storage verify --deep --config {}", properties.display());
        print!("{}", call(&self.nodes.bootstrap(None), &line)?);
        Ok(())
    }

    /// Both programs have written to the metadata topic. Both tools must decode all of it.
    fn compare_metadata_dumps(&mut self) -> Result<()> {
        for node in &mut self.nodes.0 {
            node.kill();
        }
        let data = self.nodes.0.first().context("no nodes")?.settings.data();
        let file = |index| format!("{}/__remote_log_metadata-{index}/{:020}.log", data.display(), 0);
        let files = (0..5).map(file).collect::<Vec<_>>().join(",");
        let arguments = ["--remote-log-metadata-decoder", "--files", &files];
        let expected = self.nodes.kafka_tool("org.apache.kafka.tools.DumpLogSegments", &arguments)?;
        let found = tool(&[&["kafka-dump-log"], &arguments[..]].concat())?;
        // Kafka prints a record as a Java object, and Barnabas as JSON.
        let expected = decoded_records(&expected, "Remote")?;
        let found = decoded_records(&found, r#"{"type":"REMOTE_"#)?;
        ensure!(!expected.is_empty() && expected == found, "the tools list different records in {files}");
        Ok(())
    }
}

/// The lines of a dump's records, without their payloads. A decoded payload begins with `payload_start`.
fn decoded_records<'a>(dump: &'a str, payload_start: &str) -> Result<Vec<&'a str>> {
    let mut records = Vec::new();
    for line in dump.lines().filter(|line| line.starts_with("| offset")) {
        let (record, payload) = line.split_once("payload: ").unwrap_or_default();
        ensure!(payload.starts_with(payload_start), "a record is not decoded: {line}");
        records.push(record);
    }
    Ok(records)
}

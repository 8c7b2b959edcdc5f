//! `cargo xtask interop upgrade`: does a rolling upgrade from the last release while a producer writes, uses the new features,
//! and then does a rolling downgrade. A group reads after each step, and must get every record once and in order. With
//! `--from-kafka` the old nodes are Apache Kafka, so the run follows the steps of `docs/operations/migrate-from-kafka.md`.
//! From an earlier release, all nodes stop before the upgrade, and there is no way back.

mod forwarding;
mod java_program;
mod kafka_clients;
mod share_group;

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;

use self::kafka_clients::KafkaClients;
use crate::support::connector_programs;
use crate::support::process::Process;
use crate::support::quorum_nodes::{Node, Nodes, Voters, call, tool};
use crate::support::release;
use crate::support::shell::root;
use crate::support::subject::{self, KafkaRelease, Kind, binary};

const PROPERTIES: &[(&str, &str)] = &[
    ("default.replication.factor", "3"),
    ("min.insync.replicas", "2"),
    ("offsets.topic.replication.factor", "3"),
    ("transaction.state.log.replication.factor", "3"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("log.cleaner.backoff.ms", "500"),
];
/// More properties for a run with Kafka. The internal topics are small, because the JVMs share few cores.
const KAFKA_PROPERTIES: &[(&str, &str)] = &[
    ("offsets.topic.num.partitions", "6"),
    ("transaction.state.log.num.partitions", "6"),
    ("share.coordinator.state.topic.num.partitions", "6"),
    ("share.coordinator.state.topic.replication.factor", "3"),
    ("share.coordinator.state.topic.min.isr", "2"),
    // Each program then has to load snapshots that the other has written.
    ("metadata.log.max.record.bytes.between.snapshots", "4096"),
    ("share.coordinator.snapshot.update.records.per.snapshot", "3"),
    // From half of this limit on, Kafka delivers records in smaller batches.
    ("group.share.delivery.count.limit", "10"),
];
/// The number of distinct keys in the compacted topic. Record `n` has the key `n % KEYS`.
const KEYS: u64 = 20;
const GROUP: &str = "--group upgrade";
const NEW_PROTOCOL: &str = "--command-property group.protocol=consumer";
const READ_PER_STEP: u64 = 50;
const TRANSACTIONAL_RECORDS: usize = 300;

#[derive(Args)]
pub struct Upgrade {
    /// The commit of the release to begin with. Only the last one has a rolling upgrade and a way back
    #[arg(long, default_value = release::LAST, value_parser = release::ALL)]
    from: String,
    /// The binary of that release [default: built from its commit]
    #[arg(long)]
    old: Option<PathBuf>,
    /// Begin and end with Apache Kafka, by default 4.3, instead of the last release: docs/operations/migrate-from-kafka.md
    #[arg(long, value_enum, value_name = "RELEASE", num_args = 0..=1, default_missing_value = "4.3")]
    #[arg(conflicts_with_all = ["old", "from"])]
    from_kafka: Option<KafkaRelease>,
    /// List the voters in controller.quorum.voters, as clusters from before Kafka 3.9 do
    #[arg(long)]
    static_quorum: bool,
}

/// The program that a node runs.
#[derive(Debug)]
enum Program {
    Kafka(KafkaRelease),
    Barnabas(PathBuf),
}

impl Program {
    fn kind(&self) -> Kind {
        match self {
            Program::Kafka(_) => Kind::Kafka,
            Program::Barnabas(_) => Kind::Barnabas,
        }
    }

    /// Starts the node with the properties and the log directories that it had before.
    fn start(&self, node: &mut Node) -> Result<()> {
        println!("==> node {} runs {self:?}", node.id);
        node.settings.kind = self.kind();
        if let Program::Barnabas(path) = self {
            node.settings.program = Some(path.clone());
        }
        node.start()
    }
}

impl Upgrade {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let old = match self.from_kafka {
            Some(release) => Program::Kafka(release),
            None => Program::Barnabas(self.old.clone().map_or_else(|| release::build(&self.from), Ok)?),
        };
        let folder = root().join("target/upgrade");
        let mut nodes = self.start_cluster(&old, &folder)?;
        let servers = nodes.bootstrap(None);
        for topic in ["numbers", "committed", "table --config cleanup.policy=compact --config segment.ms=500"]
        {
            call(&servers, &format!("kafka-topics --create --topic {topic}"))?;
        }
        if self.from != release::LAST {
            return self.open_stored_data(&mut nodes, &old);
        }
        // The old program commits transactions with the same transactional id, before and after the new one runs.
        let committed_before = commit_transactions(&servers)?;
        let mut clients =
            self.from_kafka.map(|release| KafkaClients::start(&mut nodes, release, &folder)).transpose()?;
        let is_done = AtomicBool::new(false);
        let (read, written) = thread::scope(|scope| {
            let producer = scope.spawn(|| produce(&servers, &is_done));
            let read = there_and_back(&mut nodes, &old, &mut clients);
            is_done.store(true, Ordering::Relaxed);
            anyhow::Ok((read?, producer.join().expect("the producer does not panic")?))
        })?;
        if let Some(clients) = clients {
            clients.finish(&mut nodes)?;
        }
        read_numbers(&servers, GROUP, read, written - read)?;
        check_topics(
            &servers,
            written,
            committed_before + TRANSACTIONAL_RECORDS + commit_transactions(&servers)?,
        )?;
        println!(
            "upgrade: {written} records, groups, transactions and a cleaned log survived the upgrade and the way back"
        );
        match old {
            Program::Barnabas(old) => connector_programs::test_upgrade(&old, "back"),
            Program::Kafka(_) => Ok(()),
        }
    }

    /// Lets `old` write, stops all nodes, and continues with the new program on the same directories.
    fn open_stored_data(&self, nodes: &mut Nodes, old: &Program) -> Result<()> {
        let servers = nodes.bootstrap(None);
        // The first release has neither transactions nor Connect.
        let is_first = self.from == release::V0_1;
        let is_done = AtomicBool::new(false);
        let written = thread::scope(|scope| {
            let producer = scope.spawn(|| produce(&servers, &is_done));
            let read = read_numbers(&servers, GROUP, 0, READ_PER_STEP);
            thread::sleep(Duration::from_secs(1));
            is_done.store(true, Ordering::Relaxed);
            read.and(producer.join().expect("the producer does not panic"))
        })?;
        let committed = if is_first { 0 } else { commit_transactions(&servers)? };
        let before = finalized_levels(nodes)?;
        // The last nodes have no quorum that could confirm a shutdown. They also leave logs to recover.
        nodes.node(1)?.stop()?;
        nodes.0.iter_mut().for_each(Node::kill);
        let new = Program::Barnabas(binary()?);
        nodes.0.iter_mut().try_for_each(|node| new.start(node))?;
        nodes.until("three brokers", |nodes| Ok((nodes.brokers(&servers)? == 3).then_some(())))?;
        until_in_sync(nodes, &servers)?;
        let after = finalized_levels(nodes)?;
        ensure!(before == after, "the upgrade has changed the feature levels from {before:?} to {after:?}");
        read_numbers(&servers, GROUP, READ_PER_STEP, written - READ_PER_STEP)?;
        check_topics(&servers, written, committed + commit_transactions(&servers)?)?;
        println!("upgrade: {written} records, a group and transactions survived the upgrade");
        match old {
            Program::Barnabas(old) if !is_first => connector_programs::test_upgrade(old, "forward"),
            _ => Ok(()),
        }
    }

    /// Formats three nodes with the default feature levels of `old`, and waits for their brokers.
    fn start_cluster(&self, old: &Program, folder: &Path) -> Result<Nodes> {
        if folder.exists() {
            fs::remove_dir_all(folder)?;
        }
        let mut properties = PROPERTIES.to_vec();
        if self.from_kafka.is_some() {
            properties.extend(KAFKA_PROPERTIES);
        }
        let voters = if self.static_quorum { Voters::Static } else { Voters::Initial };
        let release = self.from_kafka.unwrap_or_default();
        let mut nodes = Nodes::format_with(release, folder, &[old.kind(); 3], voters, &properties)?;
        for node in &mut nodes.0 {
            tool(&["check-config", &node.settings.prepare()?.to_string_lossy()])?;
            old.start(node)?;
        }
        let servers = nodes.bootstrap(None);
        nodes.until("three brokers", |nodes| Ok((nodes.brokers(&servers)? == 3).then_some(())))?;
        Ok(nodes)
    }
}

/// Writes transactions to the topic `committed`, always with the same transactional id. Returns the number of records.
fn commit_transactions(servers: &str) -> Result<usize> {
    let line = format!(
        "kafka-producer-perf-test --topic committed --num-records {TRANSACTIONAL_RECORDS} --record-size 10 --throughput 200 \
         --transactional-id upgrade --transaction-duration-ms 100"
    );
    call(servers, &line)?;
    Ok(TRANSACTIONAL_RECORDS)
}

/// Upgrades the cluster and downgrades it again. Returns how many numbers the consumer group has read.
fn there_and_back(nodes: &mut Nodes, old: &Program, clients: &mut Option<KafkaClients>) -> Result<u64> {
    let (servers, mut read) = (nodes.bootstrap(None), 0);
    let before = finalized_levels(nodes)?;
    println!("    feature levels: {before:?}");
    let has_new_groups = !matches!(old, Program::Kafka(release) if !release.has_new_groups());
    ensure!(before.contains_key("group.version") == has_new_groups, "unexpected features: {before:?}");
    roll(nodes, &Program::Barnabas(binary()?), &mut read, clients)?;
    let after = finalized_levels(nodes)?;
    ensure!(before == after, "the upgrade has changed the feature levels from {before:?} to {after:?}");
    // The group becomes a consumer group. A second group stays one, so that the old release must convert it.
    let (protocol, group_type) = if has_new_groups { (NEW_PROTOCOL, "consumer") } else { ("", "classic") };
    read_numbers(&servers, &format!("{GROUP} {protocol}"), read, READ_PER_STEP)?;
    read += READ_PER_STEP;
    read_numbers(&servers, &format!("--group converted {protocol}"), 0, READ_PER_STEP)?;
    let listed = call(&servers, &format!("kafka-consumer-groups --list --type {group_type}"))?;
    ensure!(listed.contains("converted"), "the group does not use the {group_type} protocol:\n{listed}");
    commit_transactions(&servers)?;
    nodes.until("a cleaned log", |_| {
        let first = call(&servers, "kafka-console-consumer --topic table --from-beginning --max-messages 1")?;
        Ok((first.trim() != "0").then_some(()))
    })?;
    roll(nodes, old, &mut read, clients)?;
    let after = finalized_levels(nodes)?;
    ensure!(before == after, "the way back has changed the feature levels from {before:?} to {after:?}");
    read_numbers(&servers, "--group converted", READ_PER_STEP, READ_PER_STEP)?;
    Ok(read)
}

/// Each enabled feature with its level. A controller is asked, because brokers list only the features that they serve.
fn finalized_levels(nodes: &Nodes) -> Result<BTreeMap<String, String>> {
    let controller = format!("127.0.0.1:{}", nodes.0[0].controller_port);
    let described = tool(&["kafka-features", "--bootstrap-controller", &controller, "describe"])?;
    let words: Vec<&str> = described.split_whitespace().collect();
    let wanted = words.windows(2).filter(|pair| ["Feature:", "FinalizedVersionLevel:"].contains(&pair[0]));
    let values: Vec<&str> = wanted.map(|pair| pair[1]).collect();
    // A program also lists the features that only it supports, with level 0.
    let enabled = values.as_chunks::<2>().0.iter().filter(|pair| pair[1] != "0");
    let levels: BTreeMap<_, _> = enabled.map(|pair| (pair[0].to_owned(), pair[1].to_owned())).collect();
    ensure!(levels.contains_key("metadata.version"), "metadata.version is missing in:\n{described}");
    Ok(levels)
}

/// Restarts each node with the binary `program`. One node is killed instead of shut down, so that `program` has to
/// recover that node's logs.
fn roll(
    nodes: &mut Nodes,
    program: &Program,
    read: &mut u64,
    clients: &mut Option<KafkaClients>,
) -> Result<()> {
    let servers = nodes.bootstrap(None);
    for id in 1..=3 {
        read_numbers(&servers, GROUP, *read, READ_PER_STEP)?;
        *read += READ_PER_STEP;
        let node = nodes.node(id)?;
        if id == 2 {
            node.kill()
        } else {
            node.stop()?
        }
        program.start(node)?;
        let own = node.settings.bootstrap();
        until_in_sync(nodes, &own)?;
        nodes.until("a quorum without lag", |nodes| {
            Ok(nodes.describe(None)?.iter().all(|replica| replica.lag == 0).then_some(()))
        })?;
        if let Some(clients) = clients {
            clients.step(nodes)?;
        }
    }
    Ok(())
}

fn until_in_sync(nodes: &mut Nodes, servers: &str) -> Result<()> {
    nodes.until("all replicas in sync", |_| {
        let lagging = call(servers, "kafka-topics --describe --under-replicated-partitions")?;
        Ok(lagging.trim().is_empty().then_some(()))
    })
}

/// Writes increasing numbers to the topics `numbers` and `table` until `is_done` is set. Returns how many numbers were
/// written.
fn produce(servers: &str, is_done: &AtomicBool) -> Result<u64> {
    let start = |topic| {
        let mut command = Command::new(binary()?);
        command.args(["kafka-console-producer", "--bootstrap-server", servers, "--topic", topic]);
        command.args([
            "--reader-property",
            "parse.key=true",
            "--timeout",
            "5",
            "--message-send-max-retries",
            "1000",
        ]);
        let mut process = Process::spawn(topic, command.stdin(Stdio::piped()).stdout(Stdio::null()))?;
        anyhow::Ok((process.take_stdin().context("the producer has no input")?, process))
    };
    let (mut producers, mut count) = ([start("numbers")?, start("table")?], 0);
    while !is_done.load(Ordering::Relaxed) {
        producers.iter_mut().try_for_each(|(input, _)| writeln!(input, "{}\t{count}", count % KEYS))?;
        count += 1;
        thread::sleep(Duration::from_millis(2));
    }
    for (input, mut process) in producers {
        drop(input);
        ensure!(process.wait(Duration::from_secs(60))?.success(), "the producer of {} failed", process.name);
    }
    Ok(count)
}

/// Reads `count` records as the group `upgrade`, and checks that they are the consecutive numbers from `first` on.
fn read_numbers(servers: &str, group_options: &str, first: u64, count: u64) -> Result<()> {
    let line = format!(
        "kafka-console-consumer --topic numbers {group_options} --from-beginning --max-messages {count}"
    );
    let numbers: Vec<u64> = call(servers, &line)?.lines().map(str::parse).collect::<Result<_, _>>()?;
    ensure!(
        numbers.iter().copied().eq(first..first + count),
        "expected {count} numbers from {first} on, read {numbers:?}"
    );
    Ok(())
}

/// Checks that the brokers serve the data that both programs have committed and compacted.
fn check_topics(servers: &str, written: u64, transactional: usize) -> Result<()> {
    let options = "--from-beginning --isolation-level read_committed --timeout-ms 15000";
    let read = |topic: &str| call(servers, &format!("kafka-console-consumer --topic {topic} {options}"));
    let committed = read("committed")?.lines().count();
    ensure!(committed == transactional, "read {committed} of {transactional} committed records");
    let newest = |numbers: Vec<u64>| {
        numbers.into_iter().map(|number| (number % KEYS, number)).collect::<BTreeMap<_, _>>()
    };
    let table = newest(read("table")?.lines().map(str::parse).collect::<Result<_, _>>()?);
    ensure!(
        table == newest((0..written).collect()),
        "after {written} records the compacted topic has {table:?}"
    );
    Ok(())
}

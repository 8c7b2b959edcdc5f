//! `cargo xtask interop group`: Apache Kafka and Barnabas take turns on one directory, while Java consumers of both
//! protocols stay in one group. Each broker must continue the group as the other has left it, without a rebalance.

use std::fs;
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::support::process::Process;
use crate::support::quorum_nodes::{Nodes, Voters, tool};
use crate::support::shell::root;
use crate::support::subject::{self, Kind};
use crate::support::topic::Topic;

const PROPERTIES: &[(&str, &str)] = &[
    ("broker.rack", "east"),
    ("offsets.topic.num.partitions", "1"),
    ("group.consumer.heartbeat.interval.ms", "500"),
    ("group.consumer.min.heartbeat.interval.ms", "500"),
];
/// Time for the members to find the new broker and to send several heartbeats.
const RECONNECT_TIME: Duration = Duration::from_secs(8);

pub fn run() -> Result<()> {
    subject::build(Kind::Barnabas)?;
    let folder = root().join("target/interop-group");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    let nodes = &mut Nodes::format(&folder, &[Kind::Kafka], Voters::Initial, PROPERTIES)?;
    nodes.node(1)?.start()?;
    nodes.until("the topic", |nodes| Topic::create(&nodes.bootstrap(None), "orders", 6, &[]).map(Some))?;
    let first = consumer(nodes, "consumer")?;
    hand_over(nodes, 1, Kind::Barnabas)?;

    // Barnabas adds a classic member, expires Kafka's member, and converts the group both ways.
    let _classic = consumer(nodes, "classic")?;
    stable_members(nodes, 2)?;
    drop(first);
    stable_members(nodes, 1)?;
    let _second = consumer(nodes, "consumer")?;
    hand_over(nodes, 2, Kind::Kafka)?;
    println!("interop group: Kafka and Barnabas continue each other's consumer groups");
    Ok(())
}

fn consumer(nodes: &Nodes, protocol: &str) -> Result<Process> {
    let mut command = nodes.0[0].settings.kafka("org.apache.kafka.tools.consumer.ConsoleConsumer")?;
    command.args(["--bootstrap-server", &nodes.bootstrap(None), "--topic", "orders", "--group", "interop"]);
    command.arg("--command-property").arg(format!("group.protocol={protocol}"));
    Process::spawn(protocol, command.stdout(Stdio::null()).stderr(Stdio::null()))
}

/// Replaces the broker, and checks that the members keep their ids, epochs and partitions.
fn hand_over(nodes: &mut Nodes, members: usize, kind: Kind) -> Result<()> {
    let before = stable_members(nodes, members)?;
    println!("==> {} takes over\n{}", kind.name(), before.join("\n"));
    let node = nodes.node(1)?;
    node.stop()?;
    node.settings.kind = kind;
    node.start()?;
    stable_members(nodes, members)?;
    thread::sleep(RECONNECT_TIME);
    let after = stable_members(nodes, members)?;
    ensure!(before == after, "{} has changed the members to:\n{}", kind.name(), after.join("\n"));
    Ok(())
}

/// Waits until the group is stable with `count` members, and returns the tool's sorted lines about them.
fn stable_members(nodes: &mut Nodes, count: usize) -> Result<Vec<String>> {
    let line = format!(
        "kafka-consumer-groups --bootstrap-server {} --describe --group interop --verbose",
        nodes.bootstrap(None)
    );
    let describe = |part| tool(&line.split(' ').chain([part]).collect::<Vec<_>>());
    let members = || {
        let mut rows: Vec<String> = describe("--members")?
            .lines()
            .filter(|row| row.starts_with("interop"))
            .map(str::to_owned)
            .collect();
        rows.sort();
        anyhow::Ok(rows)
    };
    nodes.until(&format!("a stable group of {count}"), |_| {
        (members()?.len() == count && describe("--state")?.contains("Stable")).then(members).transpose()
    })
}

//! `cargo xtask interop console`: runs the tests of the console's API against two brokers of Apache Kafka.

use std::fs;

use anyhow::{Result, ensure};

use crate::support::quorum_nodes::{Nodes, Voters};
use crate::support::shell::root;
use crate::support::subject::{self, Kind};
use crate::support::test_program::{Target, TestProgram};

const PROPERTIES: &[(&str, &str)] = &[
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("offsets.topic.num.partitions", "3"),
    ("transaction.state.log.num.partitions", "3"),
    ("share.coordinator.state.topic.num.partitions", "3"),
    // A test needs this to make a transaction hang.
    ("transaction.partition.verification.enable", "false"),
    // The list of topics then takes several pages.
    ("max.request.partition.size.limit", "3"),
];

pub fn run() -> Result<()> {
    subject::build(Kind::Barnabas)?;
    let mut tests = TestProgram::build("console", Target::Test("api"))?.command("cluster::")?;
    let folder = root().join("target/interop-console");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    let mut nodes = Nodes::format(&folder, &[Kind::Kafka], Voters::Initial, PROPERTIES)?;
    nodes.node(1)?.start()?;
    nodes.add_broker(&folder.join("2"))?;
    let servers = nodes.bootstrap(None);
    nodes.until("two brokers", |nodes| Ok((nodes.brokers(&servers)? == 2).then_some(())))?;
    tests.env("CONSOLE_TEST_BOOTSTRAP", &servers);
    ensure!(tests.status()?.success(), "the console's API fails on Apache Kafka");
    println!("interop console: the console's API works on Apache Kafka");
    Ok(())
}

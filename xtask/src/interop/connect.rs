//! `cargo xtask interop connect`: records the REST answers of Apache Kafka's Connect, and compares those of our worker on
//! a broker of Apache Kafka with them. Then a third party's client drives our worker.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use clap::Args;
use testkit::free_port;

use crate::support::install::{self, quietly};
use crate::support::process::Process;
use crate::support::shell::root;
use crate::support::subject::{self, Kind, Settings, Subject};
use crate::support::test_program::{Target, TestProgram};

const TABLE: &str = "crates/connect/runtime/testdata/rest.txt";
const PROGRAMS: &str = "compat/connect";

#[derive(Args)]
pub struct Connect {
    /// Replace the committed table and fixtures by what Kafka's worker answers and stores now
    #[arg(long)]
    write: bool,
}

impl Connect {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let (folder, python) = (root().join("target/interop-connect"), install::python_in(PROGRAMS)?);
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        let (mut table, mut fixtures) = (root().join(TABLE), root().join(PROGRAMS));
        if !self.write {
            (table, fixtures) = (folder.join("rest.txt"), folder.clone());
            fs::copy(root().join(TABLE), &table)?;
        }
        let ours = broker(Kind::Barnabas, &folder)?;
        let mut capture = Command::new(&python);
        capture
            .arg(root().join(PROGRAMS).join("capture.py"))
            .args(["--class-path", &install::java("programs", &[])?]);
        capture
            .args(["--server", &ours.settings.bootstrap()])
            .arg("--table")
            .arg(&table)
            .arg("--into")
            .arg(fixtures);
        quietly(capture.arg("--log").arg(folder.join("kafka-connect.log")))?;
        drop(ours);

        let kafka = broker(Kind::Kafka, &folder)?;
        let mut test = TestProgram::build("connect", Target::Test("worker"))?.command("interop::")?;
        test.env("CONNECT_TEST_TABLE", &table).env("CONNECT_TEST_BOOTSTRAP", kafka.settings.bootstrap());
        ensure!(test.status()?.success(), "our worker does not answer as Kafka's does");
        let mut test = TestProgram::build("connect-worker", Target::Test("worker"))?.command("")?;
        test.env("CONNECT_TEST_BOOTSTRAP", kafka.settings.bootstrap());
        ensure!(test.status()?.success(), "tasks fail on Apache Kafka");
        drive_with_client(&python, &kafka, &folder)?;
        println!(
            "interop connect: on Apache Kafka, our worker answers as Kafka's does, and kafka-connect-py drives it"
        );
        Ok(())
    }
}

fn broker(kind: Kind, folder: &Path) -> Result<Subject> {
    let settings =
        Settings::new(kind, folder.join(kind.name()))?.property("group.initial.rebalance.delay.ms", 0);
    settings
        .property("offsets.topic.num.partitions", 3)
        .property("transaction.state.log.num.partitions", 3)
        .start()
}

fn drive_with_client(python: &Path, broker: &Subject, folder: &Path) -> Result<()> {
    let url = format!("http://127.0.0.1:{}", free_port());
    let mut worker = Command::new(subject::binary()?);
    worker.arg("connect-distributed").arg(root().join("config/connect-distributed.properties"));
    let topics = ["config", "offset", "status"].map(|kind| format!("{kind}.storage.topic=client-{kind}"));
    let own = [
        "group.id=client".to_owned(),
        format!("listeners={url}"),
        format!("rest.allowed.paths={}", folder.display()),
        format!("bootstrap.servers={}", broker.settings.bootstrap()),
    ];
    worker.args(own.iter().chain(&topics).flat_map(|line| ["--override", line]));
    let _worker = Process::spawn("the worker", &mut worker)?;
    quietly(Command::new(python).arg(root().join(PROGRAMS).join("client.py")).arg(url).arg(folder)).map(drop)
}

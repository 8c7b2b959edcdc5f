//! `cargo xtask interop schema-registry`: runs the programs in `compat/schemas` against registries on a real broker.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

use crate::support::install;
use crate::support::shell::{build_as_tests, cargo, root};
use crate::support::subject::{self, Kind, Settings};

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Avro's Java library confirms the tables in crates/base/schemas/testdata
    Avro,
    /// Confluent's clients and serializers
    Clients,
    /// Barnabas' serializers and Confluent's read each other's records
    Serdes,
    /// Three nodes, which are paused and killed under load
    Failover,
    /// Confluent's producer against a node that validates schemas
    Validation,
    /// The start, the memory and the look-ups
    Bench,
}

#[derive(Args)]
pub struct SchemaRegistry {
    #[arg(default_values = ["avro", "clients", "serdes", "failover", "validation"])]
    parts: Vec<Part>,
    /// The broker that keeps the topic
    #[arg(long, default_value = "barnabas")]
    broker: Kind,
    /// The number of schemas for bench
    #[arg(long, default_value = "50000")]
    schemas: u32,
}

impl SchemaRegistry {
    pub fn run(self) -> Result<()> {
        if self.parts.contains(&Part::Bench) {
            subject::use_dist_profile();
        }
        subject::build(Kind::Barnabas)?;
        let (programs, folder) =
            (root().join("compat/schemas/python"), root().join("target/schema-registry"));
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let python = install::python_in("compat/schemas/python")?;
        let settings = Settings::new(self.broker, folder)?
            .property("transaction.state.log.replication.factor", 1)
            .property("transaction.state.log.min.isr", 1);
        let broker = settings.start()?;
        let run = |program: &str, more: &[String]| {
            let mut command = Command::new(&python);
            command.arg("-B").arg(programs.join(program)).arg(subject::binary()?).arg(settings.bootstrap());
            ensure!(command.args(more).status()?.success(), "{program} has failed");
            Ok(())
        };
        for part in self.parts {
            match part {
                Part::Serdes => run("serdes.py", &[serdes_example()?])?,
                Part::Avro => check_avro()?,
                Part::Clients => run("clients.py", &other_clients()?)?,
                Part::Failover => run("failover.py", &[])?,
                Part::Validation => run("validation.py", &[])?,
                Part::Bench => {
                    install::debian("wrk")?;
                    run("bench.py", &[self.schemas.to_string()])?;
                }
            }
        }
        broker.stop()
    }
}

fn other_clients() -> Result<Vec<String>> {
    let quoted = |path: &Path| format!("'{}'", path.display());
    let javascript = install::javascript_in("compat/schemas/javascript")?.join("client.js");
    Ok(vec![format!("node {}", quoted(&javascript)), quoted(&install::go("compat/schemas/go", "client")?)])
}

fn serdes_example() -> Result<String> {
    cargo(&build_as_tests("exchange"))?;
    Ok(root().join("target/debug/examples/exchange").display().to_string())
}

fn check_avro() -> Result<()> {
    let (class_path, tables) =
        (install::java("schemas/java", &[])?, root().join("crates/base/schemas/testdata"));
    let answers =
        install::quietly(Command::new("java").args(["-cp", &class_path, "AvroInterop"]).arg(&tables))?;
    let stored = fs::read_to_string(tables.join("avro-java.txt"))?;
    ensure!(stored.ends_with(&answers), "avro-java.txt differs from the library's answers:\n{answers}");
    println!("avro: Avro's Java library agrees with the tables");
    Ok(())
}

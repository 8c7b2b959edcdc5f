//! `cargo xtask interop cluster-mirror`: runs `compat/python/cluster_mirror.py` with each kind of source.

use std::fs;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use testkit::free_ports;

use crate::support::shell::root;
use crate::support::subject::{self, Kind};
use crate::support::{install, launch};

#[derive(Args)]
pub struct ClusterMirror {
    /// Use only this source
    #[arg(long, value_enum)]
    source: Option<Source>,
    /// How long nodes are killed under load
    #[arg(long, default_value_t = 40)]
    seconds: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Source {
    Barnabas,
    #[value(name = "kafka-4.3")]
    Kafka43,
    #[value(name = "kafka-3.9")]
    Kafka39,
    /// With ZooKeeper
    #[value(name = "kafka-2.8")]
    Kafka28,
}

impl ClusterMirror {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        for source in self.source.map_or(Source::value_variants().to_vec(), |source| vec![source]) {
            let folder = std::path::absolute(root().join(format!("target/cluster-mirror/{source:?}")))?;
            if folder.exists() {
                fs::remove_dir_all(&folder)?;
            }
            let mut command = launch::supervised(install::python()?);
            command.arg(root().join("compat/python/cluster_mirror.py"));
            command
                .arg("--binary")
                .arg(std::path::absolute(subject::binary()?)?)
                .arg("--folder")
                .arg(&folder);
            command.args([format!("--port={}", free_ports(12)), format!("--seconds={}", self.seconds)]);
            match source {
                Source::Barnabas => &mut command,
                Source::Kafka43 => command.args(["--class-path", &install::kafka_class_path()?]),
                Source::Kafka39 => command.args(["--class-path", &install::java("kafka-3.9", &[])?]),
                Source::Kafka28 => {
                    command.args(["--class-path", &install::java("kafka-2.8", &[])?, "--zookeeper"])
                }
            };
            let status = command.status()?;
            ensure!(
                status.success(),
                "the mirror of {source:?} has failed with {status}; see {}",
                folder.display()
            );
        }
        Ok(())
    }
}

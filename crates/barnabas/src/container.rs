//! `barnabas container`: the command of the container image.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

/// Formats and starts a node as Apache Kafka's container image does.
#[derive(Parser)]
#[command(
    bin_name = "barnabas container",
    after_help = "The settings come from /mnt/shared/config/server.properties and from KAFKA_* variables.
The variables of Confluent's, Bitnami's and wurstmeister's images work too.
Settings for ZooKeeper need BARNABAS_REPLACE_ZOOKEEPER: `single`, or all brokers, as in 1@kafka1,2@kafka2.
Without process.roles, a single node starts on port 9092 of all addresses.
New log directories are formatted with CLUSTER_ID, unless BARNABAS_FORMAT_ON_START is false.

Examples:
  barnabas container
  KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092 barnabas container"
)]
struct Arguments {
    /// Write the configuration to a properties file instead of starting the node
    #[arg(long, value_name = "FILE")]
    write_config: Option<PathBuf>,
    /// Start with a file from --write-config, which a script may have changed
    #[arg(long, value_name = "FILE", conflicts_with = "write_config")]
    config: Option<PathBuf>,
}

pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let Arguments { write_config, config } = crate::arguments::parse(arguments);
    if let Some(path) = write_config {
        return crate::node::exit_code(server::container::write_config(&path));
    }
    let services = crate::services::NodeServices::default();
    crate::node::exit_code(
        server::container::run(config.as_deref(), &|node| services.start(node))
            .and_then(crate::node::check_end),
    )
}

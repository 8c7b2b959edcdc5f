//! Older Kafka tutorials begin by starting ZooKeeper. These commands exist so that such tutorials still work.

use std::process::ExitCode;

pub fn run() -> ExitCode {
    println!(
        "Nothing to start or stop: there is no ZooKeeper any more, the nodes store the cluster's metadata themselves. \
         Skip this step. To start a node: {} server",
        server::example_commands::program()
    );
    ExitCode::SUCCESS
}

//! Runs one tool without the `barnabas` binary: `cargo run --example tool -- topics --list …`. Used to compare these
//! tools with Kafka's.

use std::process::ExitCode;

fn main() -> ExitCode {
    let mut arguments = std::env::args_os().skip(1);
    let name = arguments.next().unwrap_or_default();
    tools::run(&format!("kafka-{}", name.to_string_lossy()), arguments.collect()).unwrap_or(ExitCode::FAILURE)
}

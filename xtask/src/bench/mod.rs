//! `cargo xtask bench`: the benchmarks. Without a subcommand it measures the broker. All but `instructions` run
//! Barnabas as the packages have it, built with the profile `dist`.

mod balancing;
mod broker;
mod chart;
mod client;
mod connect;
mod console;
mod instructions;
mod mirror;
mod page_charts;
mod queues;
mod services;
mod streams;
mod warm_up;

use anyhow::Result;
use clap::{Args, Subcommand};

use crate::support::subject::{self, KafkaRelease};

/// The release with which all benchmarks compare.
const KAFKA: KafkaRelease = KafkaRelease::V44;

#[derive(Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Examples:
  cargo xtask bench --list
  cargo xtask bench --quick --only produce
  cargo xtask bench --nodes 3
  cargo xtask bench --only fetch --without kafka --baseline /usr/bin/barnabas
  cargo xtask bench streams word-count"
)]
pub struct Bench {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    broker: broker::BrokerBench,
}

#[derive(Subcommand)]
enum Command {
    /// Take a cluster under load from three brokers to six and back
    Balancing(balancing::BalancingBench),
    /// Draw the charts of the pages in docs/benchmarks again, after you have changed their figures
    Charts,
    /// Compare the instructions of a Produce and a Fetch request with the expected counts, as CI does
    Instructions(instructions::InstructionBench),
    /// Measure a mirror beside Java's MirrorMaker 2
    Mirror(mirror::MirrorBench),
    /// Compare the Rust client with rdkafka, in records per CPU-second of the client: docs/benchmarks/rust-client.md
    Client(client::ClientBench),
    /// Compare Connect with Kafka's own: records, processor time, memory and start: docs/benchmarks/connect.md
    Connect(connect::ConnectBench),
    /// Measure the console's lists and memory with 10,000 topics, 100,000 partitions and 1,000 groups
    Console(console::ConsoleBench),
    /// Compare share groups with Apache Kafka's, with an ordinary consumer and with RabbitMQ: docs/benchmarks/queues.md
    Queues(queues::QueueBench),
    /// Measure the console's search, live view and history, and the REST API
    Services(services::ServicesBench),
    /// Run the production mix and all features for two hours: memory, open files and latency must stay flat
    Soak(broker::Soak),
    /// Compare Streams for Rust with Kafka Streams on the JVM: processor time, memory, restoring, first output
    Streams(streams::StreamsBench),
    /// Compare tiered storage with Apache Kafka's: uploads, remote reads, memory, and replacing a broker
    Tiering(broker::TieringBench),
}

impl Bench {
    pub fn run(self) -> Result<()> {
        subject::use_dist_profile();
        match self.command {
            None => self.broker.run(),
            Some(Command::Balancing(command)) => command.run(),
            Some(Command::Charts) => page_charts::run(),
            Some(Command::Instructions(command)) => command.run(),
            Some(Command::Mirror(command)) => command.run(),
            Some(Command::Client(command)) => command.run(),
            Some(Command::Connect(command)) => command.run(),
            Some(Command::Console(command)) => command.run(),
            Some(Command::Queues(command)) => command.run(),
            Some(Command::Services(command)) => command.run(),
            Some(Command::Soak(command)) => command.run(),
            Some(Command::Streams(command)) => command.run(),
            Some(Command::Tiering(command)) => command.run(),
        }
    }
}

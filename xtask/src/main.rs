//! The project's development tool: `cargo xtask <command>`. Each command has its own file.

use anyhow::Result;
use clap::{Parser, Subcommand};

mod acl_referee;
mod bench;
mod chaos;
mod ci;
mod codegen;
mod compat;
mod connect_bench;
mod connect_cluster;
mod connect_referee;
mod connect_rest;
mod connectors;
mod console;
mod console_bench;
mod console_referee;
mod dsl_referee;
mod exactly_once;
mod full;
mod fuzz;
mod group_referee;
mod install;
mod kerberos;
mod library;
mod metadata_referee;
mod mirror_referee;
mod model;
mod monitoring;
mod node_log;
mod package;
mod process;
mod queues;
mod quorum_nodes;
mod quorum_referee;
mod quotas;
mod schema_registry;
mod services_bench;
mod shell;
mod sim;
mod storage_referee;
mod streams_bench;
mod subject;
mod tidy;
mod tls_referee;
mod topic;
mod torture;
mod upgrade;

#[derive(Parser)]
#[command(name = "xtask", about = "Development tasks of Barnabas")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Compare the speed of Barnabas, Apache Kafka and the machine's floor: docs/BENCHMARKS.md
    Bench(bench::BenchArguments),
    /// Run a cluster of real processes under kills, pauses, network cuts, slow links, full disks and clock jumps
    Chaos(chaos::Chaos),
    /// Run all checks of CI: formatting, lints, layers, tests, simulator seeds
    Ci,
    /// Generate the protocol messages from their schemas
    Codegen(codegen::Codegen),
    /// Compare Connect with Kafka's own: records, processor time, memory and start: docs/CONNECT-TASKS.md
    ConnectBench(connect_bench::ConnectBench),
    /// Kill brokers and Connect's workers, and check that sources and sinks lose nothing
    ConnectChaos(exactly_once::ConnectChaos),
    /// Check the console's pages, and drive them with Chromium against three nodes: docs/CONSOLE.md
    Console(console::Console),
    /// Kill brokers and programs that use transactions: a copier, Kafka Streams, Connect, MirrorMaker 2, Flink
    ExactlyOnce(exactly_once::ExactlyOnce),
    /// Compare Streams for Rust with Kafka Streams on the JVM: processor time, memory, restoring, first output
    StreamsBench(streams_bench::StreamsBench),
    /// Run the checks that take too long for CI; skips those that have passed for the same files
    Full(full::Full),
    /// Feed random and mutated bytes to every decoder
    Fuzz(fuzz::Fuzz),
    /// Test real clients against the release binary, or against Apache Kafka as the control
    Compat(compat::Compat),
    /// Measure the console's lists and memory with 10,000 topics, 100,000 partitions and 1,000 groups
    ConsoleBench(console_bench::ConsoleBench),
    /// Measure the console's search, live view and history, and the REST API
    ServicesBench(services_bench::ServicesBench),
    /// Replace Kafka Connect's workers one by one, and kill a worker among 500 connectors
    ConnectCluster(connect_cluster::ConnectCluster),
    /// Compare the REST API of Connect with Apache Kafka's, and drive it with a third party's client: docs/CONNECT.md
    ConnectReferee(connect_referee::ConnectReferee),
    /// Test the connectors against real databases, stores and brokers: compat/connectors
    #[command(subcommand)]
    Connectors(connectors::Connectors),
    /// Run the tests of the console's API against Apache Kafka
    ConsoleReferee,
    /// Test GSSAPI with a real KDC: clients of Kafka and Barnabas log in, and nodes log in to each other
    Kerberos,
    /// Build the examples of barnabas-client in a separate project, by path and by git, and run them
    Library(library::Library),
    /// Check Barnabas' logs with Apache Kafka's own tool
    StorageReferee(storage_referee::StorageReferee),
    /// Check that Apache Kafka and Barnabas read each other's metadata logs
    MetadataReferee(metadata_referee::MetadataReferee),
    /// Check that Apache Kafka and Barnabas continue each other's consumer groups
    GroupReferee,
    /// Let Java's MirrorMaker and ours continue each other's work: docs/MIRRORING.md
    MirrorReferee,
    /// Record which requests Apache Kafka authorizes, and compare Barnabas with it: docs/ACLS.md
    AclReferee,
    /// Record what Kafka Streams does with the programs of compat/streams-dsl, and compare the DSL with it
    DslReferee,
    /// Compare certificate checks and principals with Apache Kafka's, and read the stores of keytool
    TlsReferee,
    /// Check the alert rules, the dashboard and docs/MONITORING.md with Prometheus and three nodes
    Monitoring,
    /// Check small quorums under every order of events: docs/ARCHITECTURE.md
    Model(model::Model),
    /// Make the tarball, the .deb, the .rpm, the container image and the Helm chart: docs/INSTALL.md
    Package(package::Package),
    /// Compare share groups with Apache Kafka's, with an ordinary consumer and with RabbitMQ: docs/QUEUES.md
    QueueBench(queues::QueueBench),
    /// Work through a queue with Rust and Java workers, while brokers and workers are killed: docs/QUEUES.md
    QueueChaos(queues::QueueChaos),
    /// Run controllers of Apache Kafka and Barnabas in one quorum, and kill leaders of both
    QuorumReferee(quorum_referee::QuorumReferee),
    /// Measure the rates of real clients under quotas, and check their telemetry: docs/QUOTAS.md
    Quotas(quotas::Quotas),
    /// Test the schema registry with Confluent's clients and with paused nodes, or measure it: docs/SCHEMA-REGISTRY.md
    SchemaRegistry(schema_registry::SchemaRegistry),
    /// Run seeds of the simulator: whole nodes with their clients, network and disks, under faults
    Sim(sim::Sim),
    /// Install the programs that the tests need, and run all tests
    Test,
    /// Check the layers of the crates, and the headers and sizes of files
    Tidy,
    /// Kill a broker again and again, send it random frames, fill its disk, and check that its clients lose nothing
    Torture(torture::Torture),
    /// Upgrade a cluster of the last release, or of Apache Kafka, node by node under load, and go back
    Upgrade(upgrade::Upgrade),
}

fn main() -> Result<()> {
    match Arguments::parse().command {
        Command::Bench(bench) => bench.run(),
        Command::Chaos(chaos) => chaos.run(),
        Command::Ci => ci::run(),
        Command::Codegen(codegen) => codegen.run(),
        Command::ConnectBench(bench) => bench.run(),
        Command::ConnectChaos(chaos) => chaos.run(),
        Command::Console(console) => console.run(),
        Command::ExactlyOnce(exactly_once) => exactly_once.run(),
        Command::StreamsBench(bench) => bench.run(),
        Command::Full(full) => full.run(),
        Command::Fuzz(fuzz) => fuzz.run(),
        Command::Compat(compat) => compat.run(),
        Command::ConsoleBench(bench) => bench.run(),
        Command::ServicesBench(bench) => bench.run(),
        Command::ConnectCluster(proof) => proof.run(),
        Command::ConnectReferee(referee) => referee.run(),
        Command::Connectors(connectors) => connectors.run(),
        Command::ConsoleReferee => console_referee::run(),
        Command::Kerberos => kerberos::run(),
        Command::Library(library) => library.run(),
        Command::StorageReferee(referee) => referee.run(),
        Command::MetadataReferee(referee) => referee.run(),
        Command::GroupReferee => group_referee::run(),
        Command::MirrorReferee => mirror_referee::run(),
        Command::AclReferee => acl_referee::run(),
        Command::DslReferee => dsl_referee::run(),
        Command::TlsReferee => tls_referee::run(),
        Command::Monitoring => monitoring::run(),
        Command::Model(model) => model.run(),
        Command::Package(package) => package.run(),
        Command::QueueBench(bench) => bench.run(),
        Command::QueueChaos(chaos) => chaos.run(),
        Command::QuorumReferee(referee) => referee.run(),
        Command::Quotas(quotas) => quotas.run(),
        Command::SchemaRegistry(registry) => registry.run(),
        Command::Sim(sim) => sim.run(),
        Command::Test => ci::test(),
        Command::Tidy => tidy::run(),
        Command::Torture(torture) => torture.run(),
        Command::Upgrade(upgrade) => upgrade.run(),
    }
}

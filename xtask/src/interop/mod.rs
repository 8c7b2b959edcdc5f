//! `cargo xtask interop`: tests Barnabas with other people's programs: Apache Kafka, its clients, browsers and databases.

mod acl;
mod clients;
mod cluster_mirror;
mod connect;
mod connect_cluster;
mod connectors;
mod console;
mod dsl;
mod group;
mod installed;
mod kafka_suite;
mod kerberos;
mod library;
mod metadata;
mod mirror;
mod monitoring;
mod object_stores;
mod oidc;
mod old_clients;
mod pages;
mod quorum;
mod quotas;
mod recipes;
mod schema_registry;
mod storage;
mod testing;
mod tiering;
mod tls;
mod upgrade;

use anyhow::Result;
use clap::{Args, Subcommand};

#[derive(Args)]
#[command(after_help = "Examples:
  cargo xtask interop clients --only confluent
  cargo xtask interop kafka-suite OffsetFetchRequestTest
  cargo xtask interop connectors test --quick")]
pub struct Interop {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Record which requests Apache Kafka authorizes, and compare Barnabas with it: docs/security/authorization.md
    Acl,
    /// Test real clients against the release binary, or against Apache Kafka as the control
    Clients(clients::Clients),
    /// Compare the REST API of Connect with Apache Kafka's, and drive it with a third party's client: docs/connect/kafka-connect.md
    Connect(connect::Connect),
    /// Replace Kafka Connect's workers one by one, and kill a worker among 500 connectors
    ConnectCluster(connect_cluster::ConnectCluster),
    /// Test the connectors against real databases, stores and brokers: compat/connectors
    #[command(subcommand)]
    Connectors(connectors::Connectors),
    /// Run the tests of the console's API against Apache Kafka
    Console,
    /// Record what Kafka Streams does with the programs of compat/streams-dsl, and compare the DSL with it
    Dsl,
    /// Check that Apache Kafka and Barnabas continue each other's consumer groups
    Group,
    /// Build with the README's install command, and test real clients against that binary
    Installed,
    /// Run Apache Kafka's own cluster tests against Barnabas: docs/internals/kafka-test-suite.md
    KafkaSuite(kafka_suite::KafkaSuite),
    /// Test GSSAPI with a real KDC: clients of Kafka and Barnabas log in, and nodes log in to each other
    Kerberos,
    /// Build the examples of barnabas-client in a separate project, by path and by git, and run them
    Library(library::Library),
    /// Check that Apache Kafka and Barnabas read each other's metadata logs
    Metadata(metadata::Metadata),
    /// Let Java's MirrorMaker and ours continue each other's work: docs/connect/mirrormaker.md
    Mirror,
    /// Check the alert rules, the dashboard and docs/operations/monitoring.md with Prometheus and three nodes
    Monitoring,
    /// Test the client of object stores with MinIO, SeaweedFS, Azurite and fake-gcs-server: docs/operations/object-stores.md
    ObjectStores,
    /// Test single sign-on and OAUTHBEARER against a real Keycloak: docs/security/single-sign-on.md
    Oidc,
    /// Test the clients, request versions and message formats that Kafka 4 dropped: compat/old-clients
    OldClients(old_clients::OldClients),
    /// Check the console's pages, and drive them with Chromium against three nodes: docs/internals/testing-clients-and-services.md
    Pages(pages::Pages),
    /// Run controllers of Apache Kafka and Barnabas in one quorum, and kill leaders of both
    Quorum(quorum::Quorum),
    /// Measure the rates of real clients under quotas, and check their telemetry: docs/operations/quotas.md
    Quotas(quotas::Quotas),
    /// Follow the everyday tasks, the first programs and the recipes of the manual, as root: compat/recipes
    Recipes(recipes::Recipes),
    /// Test the schema registry with Confluent's clients and with paused nodes, or measure it: docs/internals/testing-clients-and-services.md
    SchemaRegistry(schema_registry::SchemaRegistry),
    /// Check Barnabas' logs with Apache Kafka's own tool
    Storage(storage::Storage),
    /// Run the examples for pytest, JUnit and Go in docs/guides/temporary-node-for-tests.md
    Testing,
    /// Mirror Kafka 2.8, 3.9, 4.3 and Barnabas under load and kills, and then promote, fail over and fail back
    ClusterMirror(cluster_mirror::ClusterMirror),
    /// Compare tiered storage with Apache Kafka and Aiven's plugin, and migrate a tiered cluster both ways
    Tiering(tiering::Tiering),
    /// Compare certificate checks and principals with Apache Kafka's, and read the stores of keytool
    Tls,
    /// Upgrade a cluster of the last release, or of Apache Kafka, node by node under load, and go back
    Upgrade(upgrade::Upgrade),
}

impl Interop {
    pub fn run(self) -> Result<()> {
        match self.command {
            Command::Acl => acl::run(),
            Command::Clients(command) => command.run(),
            Command::Connect(command) => command.run(),
            Command::ConnectCluster(command) => command.run(),
            Command::Connectors(command) => command.run(),
            Command::Console => console::run(),
            Command::Dsl => dsl::run(),
            Command::Group => group::run(),
            Command::Installed => installed::run(),
            Command::KafkaSuite(command) => command.run(),
            Command::Kerberos => kerberos::run(),
            Command::Library(command) => command.run(),
            Command::Metadata(command) => command.run(),
            Command::Mirror => mirror::run(),
            Command::Monitoring => monitoring::run(),
            Command::ObjectStores => object_stores::run(),
            Command::Oidc => oidc::run(),
            Command::OldClients(command) => command.run(),
            Command::Pages(command) => command.run(),
            Command::Quorum(command) => command.run(),
            Command::Quotas(command) => command.run(),
            Command::Recipes(command) => command.run(),
            Command::SchemaRegistry(command) => command.run(),
            Command::Storage(command) => command.run(),
            Command::Testing => testing::run(),
            Command::ClusterMirror(command) => command.run(),
            Command::Tiering(command) => command.run(),
            Command::Tls => tls::run(),
            Command::Upgrade(command) => command.run(),
        }
    }
}

//! `kafka-run-class`: starts the tool that matches one of Kafka's Java classes.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

const HELP: &str = "\
Starts the tool of Barnabas that matches a Java class of Apache Kafka.

Usage: kafka-run-class.sh [-daemon] CLASS [ARGUMENTS]

Only kafka.Kafka and the workers of Connect can run with -daemon. The options -name, -loggc, -D... and -X... have no effect.

Examples:
  kafka-run-class.sh org.apache.kafka.tools.GetOffsetShell --bootstrap-server localhost:9092 --topic orders
  kafka-run-class.sh kafka.Kafka config/server.properties
";

const PACKAGES: [&str; 3] = ["kafka.", "org.apache.kafka.", "org.apache.zookeeper."];

/// Maps Kafka's Java classes to the equivalent scripts. Package names are omitted, because they differ between Kafka
/// versions.
const CLASSES: &[(&str, &str)] = &[
    ("AclCommand", "kafka-acls"),
    ("BrokerApiVersionsCommand", "kafka-broker-api-versions"),
    ("ClientMetricsCommand", "kafka-client-metrics"),
    ("ClusterTool", "kafka-cluster"),
    ("ConfigCommand", "kafka-configs"),
    ("ConnectDistributed", "connect-distributed"),
    ("ConnectPluginPath", "connect-plugin-path"),
    ("ConnectStandalone", "connect-standalone"),
    ("ConsoleConsumer", "kafka-console-consumer"),
    ("ConsoleProducer", "kafka-console-producer"),
    ("ConsoleShareConsumer", "kafka-console-share-consumer"),
    ("ConsumerGroupCommand", "kafka-consumer-groups"),
    ("ConsumerPerformance", "kafka-consumer-perf-test"),
    ("DelegationTokenCommand", "kafka-delegation-tokens"),
    ("DeleteRecordsCommand", "kafka-delete-records"),
    ("DumpLogSegments", "kafka-dump-log"),
    ("EndToEndLatency", "kafka-e2e-latency"),
    ("FeatureCommand", "kafka-features"),
    ("GetOffsetShell", "kafka-get-offsets"),
    ("GroupsCommand", "kafka-groups"),
    ("JmxTool", "kafka-jmx"),
    ("Kafka", "kafka-server-start"),
    ("LeaderElectionCommand", "kafka-leader-election"),
    ("LogDirsCommand", "kafka-log-dirs"),
    ("MetadataQuorumCommand", "kafka-metadata-quorum"),
    ("MetadataShell", "kafka-metadata-shell"),
    ("MirrorMaker", "connect-mirror-maker"),
    ("ProducerPerformance", "kafka-producer-perf-test"),
    ("QuorumPeerMain", "zookeeper-server-start"),
    ("ReassignPartitionsCommand", "kafka-reassign-partitions"),
    ("ReplicaVerificationTool", "kafka-replica-verification"),
    ("ShareConsumerPerformance", "kafka-share-consumer-perf-test"),
    ("ShareGroupCommand", "kafka-share-groups"),
    ("StorageTool", "kafka-storage"),
    ("StreamsGroupCommand", "kafka-streams-groups"),
    ("StreamsResetter", "kafka-streams-application-reset"),
    ("TopicCommand", "kafka-topics"),
    ("TransactionsCommand", "kafka-transactions"),
    ("VerifiableConsumer", "kafka-verifiable-consumer"),
    ("VerifiableProducer", "kafka-verifiable-producer"),
    ("VerifiableShareConsumer", "kafka-verifiable-share-consumer"),
    ("WordCountDemo", "streams-demo word-count"),
];

/// Runs the command. `arguments` do not include its name.
pub fn run(arguments: &[OsString]) -> ExitCode {
    if arguments.first().is_some_and(|word| word == "-h" || word == "--help") {
        print!("{HELP}");
        return ExitCode::SUCCESS;
    }
    // Use `exec` so that the process gets the tool's command line: that is how kafka-server-stop recognizes a node.
    let error = match (tool_line(arguments), std::env::current_exe()) {
        (Ok(line), Ok(program)) => Command::new(program).arg0("barnabas").args(line).exec().to_string(),
        (Err(message), _) => message,
        (_, Err(error)) => error.to_string(),
    };
    eprintln!("kafka-run-class: {error}");
    ExitCode::FAILURE
}

/// Translates the arguments of `kafka-run-class` into the name of a tool, followed by that tool's arguments.
fn tool_line(arguments: &[OsString]) -> Result<Vec<OsString>, String> {
    let mut rest = arguments.iter().cloned();
    let mut daemon = None;
    let tool = loop {
        let word = rest.next().ok_or("name a class (see --help)")?;
        match &*word.to_string_lossy() {
            "-daemon" => daemon = Some(word.clone()),
            option if ["-name", "-loggc", "-D", "-X"].iter().any(|start| option.starts_with(start)) => {
                let name = option.split('=').next().unwrap_or(option);
                eprintln!("kafka-run-class: warning: {name} has no effect, because no Java is started");
                if option == "-name" {
                    rest.next();
                }
            }
            option if option.starts_with('-') => {
                return Err(tools::spelling::unrecognized(option, ["-daemon", "-name", "-loggc"]));
            }
            class => break tool_of(class)?,
        }
    };
    if daemon.is_some() && !tool.ends_with("-server-start") && !crate::connect::SERVICES.contains(&tool) {
        return Err("only kafka.Kafka and the workers of Connect can run with -daemon".to_owned());
    }
    Ok(tool.split(' ').map(OsString::from).chain(daemon).chain(rest).collect())
}

fn tool_of(class: &str) -> Result<&'static str, String> {
    let name = class.rsplit('.').next().unwrap_or(class);
    if name == class || PACKAGES.iter().any(|package| class.starts_with(package)) {
        if let Some((_, tool)) = CLASSES.iter().find(|(known, _)| *known == name) {
            return Ok(tool);
        }
        if let Some(meant) = tools::spelling::closest(name, CLASSES.iter().map(|(known, _)| *known)) {
            return Err(format!("no tool matches the class {class} (did you mean {meant}?)"));
        }
    }
    Err(format!("no tool matches the class {class}. Barnabas runs no Java; use Apache Kafka's script for it"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_tool_has_a_class() {
        let missing = crate::missing_tools::names().map(String::from);
        for name in tools::names().map(|name| format!("kafka-{name}")).chain(missing) {
            assert!(CLASSES.iter().any(|(_, tool)| *tool == name), "{name}");
        }
    }

    #[test]
    fn options_before_the_class_are_not_for_the_tool() {
        for (line, expected) in [
            ("-daemon -name kafkaServer -loggc kafka.Kafka f", Some("kafka-server-start -daemon f")),
            ("-Xmx1g kafka.admin.TopicCommand -name x", Some("kafka-topics -name x")),
            (
                "org.apache.kafka.streams.examples.wordcount.WordCountDemo f",
                Some("streams-demo word-count f"),
            ),
            ("-daemon kafka.admin.TopicCommand", None),
            ("com.example.TopicCommand", None),
            ("-name", None),
        ] {
            let words = |line: &str| line.split(' ').map(OsString::from).collect::<Vec<_>>();
            assert_eq!(tool_line(&words(line)).ok(), expected.map(words), "{line}");
        }
    }
}

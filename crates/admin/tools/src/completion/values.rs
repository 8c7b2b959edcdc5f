//! The values that a flag can have: fixed words, the names of configs, or names that the cluster knows.

use std::time::Duration;

use metadata::configs::{Kind, Scope, definition::Check, lookup, registry};
use serde_json::Value;

use crate::admin::Admin;
use crate::default_broker::{self, DEFAULT_SERVER};
use crate::flags::value_of;
use crate::options::Parsed;
use crate::{ToolExit, connecting, consumer_groups, profiles};

/// The timeout for querying the cluster. It is short because the user's shell is blocked meanwhile.
const TIMEOUT: Duration = Duration::from_secs(2);

const FIXED: &[(&str, &str)] = &[
    ("--acknowledgement-mode", "auto sync async"),
    ("--bootstrap-server", DEFAULT_SERVER),
    ("--compression-codec", "none gzip snappy lz4 zstd"),
    ("--election-type", "preferred unclean"),
    ("--entity-type", "topics clients users brokers broker-loggers ips client-metrics groups"),
    ("--group-protocol", "classic consumer"),
    ("--group-type", "classic consumer share streams"),
    ("--isolation-level", "read_committed read_uncommitted"),
    ("--mechanism", "SCRAM-SHA-256 SCRAM-SHA-512"),
    ("--operation", "All Read Write Create Delete Alter Describe DescribeConfigs AlterConfigs ClusterAction"),
    ("--operation", "IdempotentWrite CreateTokens DescribeTokens TwoPhaseCommit"),
    ("--resource-pattern-type", "literal prefixed any match"),
    ("--offset", "earliest latest"),
    ("--offset-reset-strategy", "earliest latest"),
    ("--process-role", "broker controller"),
    ("--producer-acks", "1 all"),
    ("--request-required-acks", "0 1 all"),
    ("--reset-policy", "earliest latest none"),
    ("--time", "earliest latest max-timestamp"),
    ("--type", "classic consumer"),
];

/// The completions for a flag's value. `words` are the earlier arguments, and `typed` is what has been typed of the
/// value.
pub fn of_flag(tool: &str, flag: &str, words: &[String], typed: &str) -> Vec<String> {
    if let Some(name) = value_of(words, "--profile") {
        // Completion prints no errors. An unknown profile gives no values.
        let _ = profiles::choose(name);
    }
    match (flag, entity(words)) {
        (
            "--topic" | "--topic-list" | "--input-topics" | "--intermediate-topics" | "--internal-topics",
            _,
        ) => cluster_names(Scope::Topic, words),
        ("--pin" | "--unpin", _) => cluster_names(Scope::Topic, words),
        ("--group" | "--group-id" | "--application-id", _) => cluster_names(Scope::Group, words),
        ("--broker" | "--broker-id" | "--broker-logger", _) => cluster_names(Scope::Broker, words),
        ("--entity-name", Some(scope)) => cluster_names(scope, words),
        ("--profile", _) => profiles::names(),
        ("--name", _) if tool == "profiles" => profiles::names(),
        ("--format", _) if tool == "produce" => ["binary", "csv", "json", "lines"].map(String::from).into(),
        ("--format", _) if tool == "consume" => ["dump", "json", "text"].map(String::from).into(),
        ("--match", _) if tool == "consume" => ["contains", "equals", "regex"].map(String::from).into(),
        ("--key-format" | "--value-format", _) if tool == "consume" => {
            record_view::Format::NAMES.split(", ").map(String::from).collect()
        }
        ("--offset", _) if tool == "consume" => Vec::new(),
        ("--format", _) if tool == "schemas" => ["avro", "json", "protobuf"].map(String::from).into(),
        ("--set", _) if tool == "schemas" => crate::schemas::LEVELS.map(String::from).into(),
        ("--subject", _) => service_names(crate::schemas::names, "--schema-registry-url", words),
        ("--connector", _) => service_names(crate::connectors::names, "--connect-url", words),
        ("--delete-config", _) if tool == "topics-alter" => {
            config_names(Scope::Topic).map(String::from).collect()
        }
        ("--override", _) => configs(Scope::Broker, typed),
        ("--config", _) if tool.starts_with("topics") => configs(Scope::Topic, typed),
        ("--add-config", Some(scope)) => configs(scope, typed),
        ("--delete-config", Some(scope)) => config_names(scope).map(String::from).collect(),
        _ => {
            let rows = FIXED.iter().filter(|(name, _)| *name == flag);
            rows.flat_map(|(_, values)| values.split(' ')).map(String::from).collect()
        }
    }
}

/// The kind of entity that a command line of kafka-configs is about.
fn entity(words: &[String]) -> Option<Scope> {
    let kinds = [
        ("topics", "--topic", Scope::Topic),
        ("groups", "--group", Scope::Group),
        ("brokers", "--broker", Scope::Broker),
    ];
    let named = value_of(words, "--entity-type");
    let found =
        kinds.into_iter().find(|(name, flag, _)| named == Some(name) || value_of(words, flag).is_some());
    found.map(|(.., scope)| scope)
}

fn config_names(scope: Scope) -> impl Iterator<Item = &'static str> {
    registry::all(scope).filter(|config| !config.internal).map(|config| config.name)
}

/// Completes `key=value`: first the key, then its value.
fn configs(scope: Scope, typed: &str) -> Vec<String> {
    let Some((key, _)) = typed.split_once('=') else {
        return config_names(scope).map(|name| format!("{name}=")).collect();
    };
    let values: &[&str] = match lookup(scope, key).map(|config| (config.kind, config.check)) {
        Some((_, Check::OneOf(values) | Check::OneOfIgnoringCase(values) | Check::Items(values, _))) => {
            values
        }
        Some((Kind::Boolean, _)) => &["false", "true"],
        _ => &[],
    };
    values.iter().map(|value| format!("{key}={value}")).collect()
}

/// The names of the topics or groups, or the ids of the brokers. Empty if the cluster does not answer in time.
fn cluster_names(scope: Scope, words: &[String]) -> Vec<String> {
    let ask = async {
        let admin = admin(words)?;
        // Connect first, because that fails immediately if no broker is running.
        admin.cluster.any().await?;
        Ok(match scope {
            Scope::Topic => crate::topics::names(&admin.metadata(None).await?, &Parsed::default())?,
            Scope::Group => {
                let groups = consumer_groups::list_groups(&admin, &[], &[]).await?;
                groups.iter().map(|group| group.group_id.to_string()).collect()
            }
            _ => admin.brokers().await?.iter().map(i32::to_string).collect(),
        })
    };
    let in_time = async { tokio::time::timeout(TIMEOUT, ask).await.unwrap_or(Ok(Vec::new())) };
    connecting::block_on(in_time).unwrap_or_default()
}

/// The subjects or the connectors. Empty if the service does not answer in time.
fn service_names(
    names: fn(&[String]) -> Result<Value, ToolExit>,
    url_flag: &str,
    words: &[String],
) -> Vec<String> {
    let given = |flag: &str| Some(format!("{flag}={}", unquoted(value_of(words, flag)?)));
    let arguments: Vec<String> =
        [url_flag, "--bootstrap-server", "--command-config"].into_iter().filter_map(given).collect();
    let (sender, answer) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(names(&arguments).unwrap_or_default()).is_ok());
    serde_json::from_value(answer.recv_timeout(TIMEOUT).unwrap_or_default()).unwrap_or_default()
}

/// An admin client for the cluster given on the partly typed command line. Only the connection flags are used, because
/// the others may be incomplete.
fn admin(words: &[String]) -> Result<Admin, ToolExit> {
    let server =
        value_of(words, "--bootstrap-server").map_or_else(|| default_broker::servers(words), String::from);
    let files = ["--command-config", "--consumer.config", "--producer.config", "--admin.config"];
    let file = files.into_iter().find_map(|flag| value_of(words, flag)).map(unquoted);
    let mut properties = connecting::command_config(file.as_deref())?;
    properties.insert("bootstrap.servers".to_owned(), unquoted(&server));
    // This client prints no warnings, which would disturb the line that the user is typing.
    Ok(Admin::new(connecting::silent_cluster(&properties)?))
}

/// A word as the shell will pass it on: without quotes, and with the home directory for `~`.
fn unquoted(word: &str) -> String {
    match (word.strip_prefix("~/"), std::env::var("HOME")) {
        (Some(rest), Ok(home)) => format!("{home}/{rest}"),
        _ => word.trim_matches(['"', '\'']).to_owned(),
    }
}

//! The tools that Kafka ships as `kafka-*.sh`, with the same flags, output, exit codes and error texts. Each
//! tool is one file or folder with a `main`; `options`, `argparse`, `connecting` and `output` are shared.

use std::ffi::OsString;
use std::process::ExitCode;

mod acls;
mod admin;
pub mod apply;
mod argparse;
mod batches;
mod broker_api_versions;
mod client_metrics;
mod clients;
mod cluster;
mod cluster_events;
mod commands;
pub mod completion;
mod configs;
mod connecting;
mod connectors;
mod connectors_check;
mod console_consumer;
mod console_producer;
mod console_share_consumer;
mod consume;
mod consumer_groups;
mod consumer_perf_test;
mod damage;
pub mod dates;
mod dead_letters;
mod default_broker;
mod delegation_tokens;
mod delete_records;
mod dump_log;
mod e2e_latency;
mod every_broker;
mod features;
mod flags;
mod get_offsets;
mod groups;
pub mod health;
mod http_port;
mod interrupted;
mod java;
mod jobs;
mod json;
mod json_input;
mod latencies;
mod leader_election;
mod lines;
pub mod live;
mod log_dirs;
mod metadata_quorum;
mod metadata_shell;
mod mirrors;
mod options;
mod output;
mod own_command;
mod produce;
mod producer_perf_test;
mod profile_flag;
mod profiles;
mod prompts;
mod properties_losses;
mod read_failures;
mod reassign;
mod replica_verification;
mod schemas;
mod secrets;
mod services;
mod share_consumer_perf_test;
mod share_groups;
mod short_forms;
pub mod spelling;
mod streams_groups;
mod streams_reset;
mod subcommands;
mod support_bundle;
mod throttle;
mod tiered_storage;
mod tool_exit;
mod topics;
mod transactions;
mod units;
mod unoptimized;
mod users;
mod uuid;
mod verifiable_consumer;
mod verifiable_producer;
mod verifiable_share_consumer;
mod without_effect;

pub use connecting::{command_config, default_config, without_java_class};
pub use consume::time_argument;
pub use default_broker::set_local_cluster_advice;
pub use features::{print_storage_dependencies, print_version_mapping};
pub use jobs::progress_line::ProgressLine;
pub use output::exit_when_output_closes;
pub use profiles::choose as choose_profile;
pub use properties_losses::properties_losses;
pub use services::{Announcement, Service};
pub use tool_exit::ToolExit;
pub use topics::create_missing_topics;

type Main = fn(Vec<String>) -> ExitCode;

/// The definition of a tool's arguments, in one of the three command-line styles that Kafka's tools use.
enum ToolArguments {
    Options(&'static options::CommandLine),
    Arguments(&'static argparse::ArgumentLine),
    Subcommands(&'static [subcommands::Subcommand]),
}

/// Every tool by its name without `kafka-`.
const TOOLS: &[(&str, Main, ToolArguments)] = &[
    ("console-consumer", console_consumer::main, ToolArguments::Options(&console_consumer::COMMAND_LINE)),
    ("console-producer", console_producer::main, ToolArguments::Options(&console_producer::COMMAND_LINE)),
    (
        "consumer-perf-test",
        consumer_perf_test::main,
        ToolArguments::Options(&consumer_perf_test::COMMAND_LINE),
    ),
    ("e2e-latency", e2e_latency::main, ToolArguments::Options(&e2e_latency::COMMAND_LINE)),
    (
        "producer-perf-test",
        producer_perf_test::main,
        ToolArguments::Arguments(&producer_perf_test::COMMAND_LINE),
    ),
    (
        "verifiable-consumer",
        verifiable_consumer::main,
        ToolArguments::Arguments(&verifiable_consumer::COMMAND_LINE),
    ),
    (
        "verifiable-producer",
        verifiable_producer::main,
        ToolArguments::Arguments(&verifiable_producer::COMMAND_LINE),
    ),
    (
        "console-share-consumer",
        console_share_consumer::main,
        ToolArguments::Options(&console_share_consumer::COMMAND_LINE),
    ),
    (
        "share-consumer-perf-test",
        share_consumer_perf_test::main,
        ToolArguments::Options(&share_consumer_perf_test::COMMAND_LINE),
    ),
    (
        "verifiable-share-consumer",
        verifiable_share_consumer::main,
        ToolArguments::Arguments(&verifiable_share_consumer::COMMAND_LINE),
    ),
    // Tools that administer a cluster.
    ("acls", acls::main, ToolArguments::Options(&acls::COMMAND_LINE)),
    (
        "broker-api-versions",
        broker_api_versions::main,
        ToolArguments::Options(&broker_api_versions::COMMAND_LINE),
    ),
    ("client-metrics", client_metrics::main, ToolArguments::Options(&client_metrics::COMMAND_LINE)),
    ("cluster", cluster::main, ToolArguments::Subcommands(cluster::COMMANDS)),
    ("configs", configs::main, ToolArguments::Options(&configs::COMMAND_LINE)),
    ("consumer-groups", consumer_groups::main, ToolArguments::Options(&consumer_groups::COMMAND_LINE)),
    ("delegation-tokens", delegation_tokens::main, ToolArguments::Options(&delegation_tokens::COMMAND_LINE)),
    ("delete-records", delete_records::main, ToolArguments::Options(&delete_records::COMMAND_LINE)),
    ("dump-log", dump_log::main, ToolArguments::Options(&dump_log::COMMAND_LINE)),
    ("features", features::main, ToolArguments::Subcommands(features::COMMANDS)),
    ("get-offsets", get_offsets::main, ToolArguments::Options(&get_offsets::COMMAND_LINE)),
    ("groups", groups::main, ToolArguments::Options(&groups::COMMAND_LINE)),
    ("leader-election", leader_election::main, ToolArguments::Options(&leader_election::COMMAND_LINE)),
    ("log-dirs", log_dirs::main, ToolArguments::Options(&log_dirs::COMMAND_LINE)),
    ("metadata-quorum", metadata_quorum::main, ToolArguments::Subcommands(metadata_quorum::COMMANDS)),
    ("metadata-shell", metadata_shell::main, ToolArguments::Arguments(&metadata_shell::COMMAND_LINE)),
    ("reassign-partitions", reassign::main, ToolArguments::Options(&reassign::COMMAND_LINE)),
    (
        "replica-verification",
        replica_verification::main,
        ToolArguments::Options(&replica_verification::COMMAND_LINE),
    ),
    ("share-groups", share_groups::main, ToolArguments::Options(&share_groups::COMMAND_LINE)),
    ("streams-application-reset", streams_reset::main, ToolArguments::Options(&streams_reset::COMMAND_LINE)),
    ("streams-groups", streams_groups::main, ToolArguments::Options(&streams_groups::COMMAND_LINE)),
    ("topics", topics::main, ToolArguments::Options(&topics::COMMAND_LINE)),
    ("transactions", transactions::main, ToolArguments::Subcommands(transactions::COMMANDS)),
];

/// The tools behind the short forms that are more than one of Kafka's tools. They cannot be called by these names.
const OWN_TOOLS: &[(&str, Main, ToolArguments)] = &[
    ("topics-command", commands::topics::main, ToolArguments::Options(&commands::topics::COMMAND_LINE)),
    ("topics-trim", commands::trim::main, ToolArguments::Options(&commands::trim::COMMAND_LINE)),
    ("groups-list", commands::group_list::main, ToolArguments::Options(&commands::group_list::COMMAND_LINE)),
    ("groups-command", commands::groups::main, ToolArguments::Options(&commands::groups::COMMAND_LINE)),
    ("quotas", commands::quotas::main, ToolArguments::Options(&commands::quotas::COMMAND_LINE)),
    ("acls-command", commands::acls::main, ToolArguments::Options(&commands::acls::COMMAND_LINE)),
    ("acls-remove", acls::removal::main, ToolArguments::Options(&acls::removal::COMMAND_LINE)),
    ("apply", apply::main, ToolArguments::Options(&apply::COMMAND_LINE)),
    ("broker", jobs::broker::main, ToolArguments::Options(&jobs::broker::COMMAND_LINE)),
    ("cluster-events", cluster_events::main, ToolArguments::Options(&cluster_events::COMMAND_LINE)),
    ("cluster-balance", jobs::balance::main, ToolArguments::Options(&jobs::balance::COMMAND_LINE)),
    ("clients", clients::main, ToolArguments::Options(&clients::COMMAND_LINE)),
    ("support-bundle", support_bundle::main, ToolArguments::Options(&support_bundle::COMMAND_LINE)),
    ("damage", damage::main, ToolArguments::Options(&damage::COMMAND_LINE)),
    ("connectors", connectors::main, ToolArguments::Options(&connectors::COMMAND_LINE)),
    ("consume", consume::main, ToolArguments::Options(&consume::COMMAND_LINE)),
    ("produce", produce::main, ToolArguments::Options(&produce::COMMAND_LINE)),
    ("profiles", profiles::main, ToolArguments::Options(&profiles::COMMAND_LINE)),
    ("schemas", schemas::main, ToolArguments::Options(&schemas::COMMAND_LINE)),
    ("topics-alter", topics::alter::main, ToolArguments::Options(&topics::alter::COMMAND_LINE)),
    ("dead-letters", dead_letters::main, ToolArguments::Options(&dead_letters::COMMAND_LINE)),
    ("mirror", mirrors::main, ToolArguments::Options(&mirrors::COMMAND_LINE)),
    ("tiered-storage", tiered_storage::main, ToolArguments::Options(&tiered_storage::COMMAND_LINE)),
    ("scram-users", users::main, ToolArguments::Options(&users::COMMAND_LINE)),
];

/// Runs the tool or short form of this name (`topics` or `kafka-topics`). None if there is no such tool.
pub fn run(called: &str, arguments: Vec<OsString>) -> Option<ExitCode> {
    let name = called.strip_prefix("kafka-").unwrap_or(called);
    own_command::set(called == name);
    // Below, such bytes become replacement characters, which must not end up in a record.
    if name == "produce" && arguments.iter().any(|argument| argument.to_str().is_none()) {
        eprintln!(
            "barnabas produce: an argument is not UTF-8. Give a binary value on standard input, with --format binary"
        );
        return Some(ExitCode::FAILURE);
    }
    let arguments: Vec<String> =
        arguments.into_iter().map(|argument| argument.to_string_lossy().into_owned()).collect();
    if let Some(ended) = short_forms::print_help(called, &arguments) {
        return Some(ended);
    }
    if let Some(form) = short_forms::find(name, &arguments) {
        return form.run(form.after_verb(&arguments));
    }
    if !names().any(|tool| tool == name) {
        return None;
    }
    // Without arguments, `barnabas features` prints its help with the subcommands, whereas `kafka-features` prints the
    // same error as Kafka.
    if arguments.is_empty() && !subcommand_names(called).is_empty() {
        let _ = find(name)?(vec!["--help".to_owned()]);
        return Some(ExitCode::FAILURE);
    }
    let code = match profile_flag::apply(name, arguments) {
        Ok(arguments) => own_command::call(name, &arguments)?,
        Err(text) => ToolExit::Error(text).report(String::new),
    };
    // Under Kafka's name, a tool has Kafka's exit code, which is 0 after some failures.
    Some(if called == name { tool_exit::with_failures(code) } else { code })
}

/// The text for `barnabas help TOOL`. None if the command has subcommands, because such a command prints its own help.
pub fn help(called: &str) -> Option<String> {
    match arguments_of(called.strip_prefix("kafka-").unwrap_or(called))? {
        _ if short_forms::nouns().contains(&called) => None,
        ToolArguments::Options(line) => Some(format!("{}\n{}", line.about, options::help_text(line))),
        ToolArguments::Arguments(line) => Some(argparse::help(line)),
        ToolArguments::Subcommands(_) => None,
    }
}

/// The subcommands of a tool. `tool` is its name without the `kafka-` prefix.
pub fn subcommand_names(tool: &str) -> Vec<&'static str> {
    match arguments_of(tool) {
        Some(ToolArguments::Subcommands(commands)) => commands.iter().map(|command| command.name).collect(),
        _ => Vec::new(),
    }
}

fn arguments_of(tool: &str) -> Option<&'static ToolArguments> {
    TOOLS.iter().chain(OWN_TOOLS).find(|(name, ..)| *name == tool).map(|(.., arguments)| arguments)
}

fn find(name: &str) -> Option<Main> {
    TOOLS.iter().chain(OWN_TOOLS).find(|(of, ..)| *of == name).map(|(_, main, _)| *main)
}

/// The names of all tools, without `kafka-`.
pub fn names() -> impl Iterator<Item = &'static str> {
    TOOLS.iter().map(|(name, ..)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_help_has_examples() {
        for (name, _, line) in TOOLS {
            match line {
                ToolArguments::Options(line) => assert!(!line.examples.is_empty(), "{name}"),
                ToolArguments::Arguments(line) => assert!(!line.examples.is_empty(), "{name}"),
                ToolArguments::Subcommands(commands) => {
                    let without = commands.iter().find(|command| command.line.examples.is_empty());
                    assert!(without.is_none(), "{name}: {:?}", without.map(|command| command.name));
                }
            }
        }
    }
}

//! The command line: exactly one action, and the options that it accepts.

use crate::ToolExit;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, long, text};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "reassign-partitions",
    about: "This tool helps to move topic partitions between replicas.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --generate --topics-to-move-json-file topics.json --broker-list 1,2,3",
        "--bootstrap-server localhost:9092 --execute --reassignment-json-file plan.json --throttle 50000000",
        "--bootstrap-server localhost:9092 --verify --reassignment-json-file plan.json",
        "--bootstrap-server localhost:9092 --list",
    ],
};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,…", "The brokers to connect to."),
    text(
        "bootstrap-controller",
        "host:port,…",
        "The controllers to connect to, instead of brokers; for --list and --cancel.",
    ),
    text("command-config", "file", "Properties of the client."),
    flag("generate", "Proposes new replicas for topics. Changes nothing."),
    flag("execute", "Starts the reassignment in --reassignment-json-file."),
    flag("verify", "Shows the progress of a reassignment. Removes the throttles once it is complete."),
    flag("cancel", "Cancels the reassignments in --reassignment-json-file that are still in progress."),
    flag("list", "Lists the reassignments that are in progress."),
    text(
        "topics-to-move-json-file",
        "file",
        "With --generate: {\"topics\": [{\"topic\": \"orders\"}], \"version\": 1}",
    ),
    text("broker-list", "ids", "With --generate: the brokers that may get replicas, such as 1,2,3."),
    flag("disable-rack-aware", "With --generate: ignores racks."),
    text(
        "reassignment-json-file",
        "file",
        "{\"partitions\": [{\"topic\": \"orders\", \"partition\": 0, \"replicas\": [1, 2]}], \"version\": 1}; \
         \"log_dirs\": [\"any\", \"/data\"] next to \"replicas\" sets the log directory of each replica.",
    ),
    flag(
        "additional",
        "With --execute: starts even if other reassignments are in progress. Also changes their throttle.",
    ),
    flag(
        "disallow-replication-factor-change",
        "With --execute: refuses a plan that changes the replication factor.",
    ),
    long("throttle", "bytes/s", "With --execute: limits the moves between brokers.").default_value("-1"),
    long(
        "replica-alter-log-dirs-throttle",
        "bytes/s",
        "With --execute: limits the moves between the log directories of a broker.",
    )
    .default_value("-1"),
    long("timeout", "ms", "How long to wait until a move to another log directory can start.")
        .default_value("10000"),
    flag("preserve-throttles", "With --verify and --cancel: leaves the throttles as they are."),
];

/// An action, the options that it requires, and other options that it accepts.
const ACTIONS: &[(&str, &[&str], &[&str])] = &[
    (
        "generate",
        &["topics-to-move-json-file", "broker-list"],
        &["bootstrap-server", "command-config", "disable-rack-aware"],
    ),
    (
        "execute",
        &["reassignment-json-file"],
        &[
            "additional",
            "bootstrap-server",
            "command-config",
            "throttle",
            "replica-alter-log-dirs-throttle",
            "timeout",
            "disallow-replication-factor-change",
        ],
    ),
    ("verify", &["reassignment-json-file"], &["bootstrap-server", "command-config", "preserve-throttles"]),
    (
        "cancel",
        &["reassignment-json-file"],
        &["bootstrap-server", "bootstrap-controller", "command-config", "preserve-throttles", "timeout"],
    ),
    ("list", &[], &["bootstrap-server", "bootstrap-controller", "command-config"]),
];

/// Validates the options, which must include exactly one action, and returns that action.
pub fn check(parsed: &Parsed) -> Result<&'static str, ToolExit> {
    let given: Vec<_> = ACTIONS.iter().filter(|(action, ..)| parsed.has(action)).collect();
    let [(action, needs, allows)] = given.as_slice() else {
        let all = "--generate, --execute, --verify, --cancel, --list";
        return Err(ToolExit::usage(format!("Command must include exactly one action: {all}")));
    };
    match (parsed.has("bootstrap-server"), parsed.has("bootstrap-controller")) {
        (true, true) => {
            return Err(ToolExit::usage(
                "Please don't specify both --bootstrap-server and --bootstrap-controller",
            ));
        }
        (false, false) => {
            return Err(ToolExit::usage(
                "Please specify either --bootstrap-server or --bootstrap-controller",
            ));
        }
        _ => {}
    }
    if let Some(missing) = needs.iter().find(|option| !parsed.has(option)) {
        return Err(ToolExit::usage(format!("Missing required argument \"[{missing}]\"")));
    }
    let stray = OPTIONS.iter().map(|option| option.name).find(|option| {
        parsed.has(option) && option != action && !needs.contains(option) && !allows.contains(option)
    });
    match stray {
        None => Ok(action),
        Some(option) => {
            Err(ToolExit::usage(format!("Option \"[{option}]\" can't be used with action \"[{action}]\"")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actions_accept_only_their_own_options() {
        for (line, expected) in [
            ("--list --bootstrap-controller h:1", Ok("list")),
            ("--list", Err("Please specify either --bootstrap-server or --bootstrap-controller")),
            (
                "--list --bootstrap-server h:1 --execute",
                Err(
                    "Command must include exactly one action: --generate, --execute, --verify, --cancel, --list",
                ),
            ),
            (
                "--verify --bootstrap-server h:1",
                Err("Missing required argument \"[reassignment-json-file]\""),
            ),
            (
                "--verify --bootstrap-server h:1 --reassignment-json-file f --throttle 5",
                Err("Option \"[throttle]\" can't be used with action \"[verify]\""),
            ),
            ("--cancel --bootstrap-server h:1 --reassignment-json-file f --timeout 5", Ok("cancel")),
        ] {
            let words: Vec<String> = line.split_whitespace().map(String::from).collect();
            let parsed = Parsed::parse(OPTIONS, &words).unwrap();
            assert_eq!(check(&parsed), expected.map_err(ToolExit::usage), "{line}");
        }
    }
}

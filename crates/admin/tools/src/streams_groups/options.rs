//! The command line of kafka-streams-groups, and checks of which options can be combined.

use crate::ToolExit;
use crate::consumer_groups::list::canonical_words;
use crate::consumer_groups::options::{
    RESET_OPTIONS, check_dependent_options, check_describe, check_reset, one_of,
};
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, joined, long, text};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "streams-groups",
    about: "This tool helps to list, or describe streams groups.",
    options: &joined::<{ OPTIONS.len() + RESET_OPTIONS.len() }>(OPTIONS, RESET_OPTIONS),
    examples: &[
        "--bootstrap-server localhost:9092 --list --state",
        "--bootstrap-server localhost:9092 --describe --group word-count --members",
        "--bootstrap-server localhost:9092 --describe --all-groups --json",
        "--bootstrap-server localhost:9092 --reset-offsets --group word-count --all-input-topics --to-earliest --dry-run",
        "--bootstrap-server localhost:9092 --delete --group word-count --delete-all-internal-topics",
    ],
};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,…", "The brokers to connect to. Required."),
    text("command-config", "file", "Properties of the client."),
    long("timeout", "ms", "Maximum time to wait for a response.").default_value("30000"),
    flag("list", "Lists the streams groups."),
    flag("describe", "Shows the lag of groups, or their --members or --state."),
    flag("delete", "Deletes groups with their offsets. The groups must have no members."),
    flag("delete-offsets", "Deletes the offsets of a group for input topics."),
    flag("reset-offsets", "Resets the offsets of groups without members. Needs --dry-run or --execute."),
    text("group", "name", "The group, which is the application.id. Can be repeated."),
    flag("all-groups", "All streams groups."),
    text("input-topic", "name[:0,1]", "The input topic, or some of its partitions. Can be repeated."),
    flag("all-input-topics", "All source topics of the group's topology."),
    flag("offsets", "With --describe: the lag of each partition. This is the default."),
    flag("members", "With --describe: the members and their tasks."),
    text(
        "state",
        "state,…",
        "Prints the states of groups. With --list, a value selects groups in these states.",
    )
    .optional(),
    flag("verbose", "With --describe: more columns."),
    flag(
        "json",
        "With --list or --describe: prints JSON. A description has the topology, the members and the offsets.",
    ),
    text(
        "delete-internal-topic",
        "name",
        "With --reset-offsets --execute: deletes this topic. Can be repeated.",
    ),
    flag(
        "delete-all-internal-topics",
        "With --delete or --reset-offsets --execute: deletes the group's changelog and repartition topics.",
    ),
];

const ACTIONS: [&str; 5] = ["list", "describe", "delete", "reset-offsets", "delete-offsets"];
const STATES: [&str; 6] = ["Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead"];

pub fn check(parsed: &Parsed) -> Result<(), ToolExit> {
    check_dependent_options(parsed)?;
    parsed.required("bootstrap-server")?;
    let has_topics = parsed.has("input-topic") || parsed.has("all-input-topics");
    let has_mode = parsed.has("dry-run") || parsed.has("execute");
    if parsed.has("describe") {
        check_describe(parsed)?;
    }
    if parsed.has("delete") {
        one_of(parsed, "delete", &["all-groups", "group"])?;
        require(
            !has_topics,
            "Kafka Streams does not support topic-specific offset deletion from a streams group.",
        )?;
    }
    if parsed.has("delete-offsets") {
        let groups = parsed.values("group");
        require(
            has_topics && !groups.is_empty(),
            "Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]",
        )?;
        let found = groups.join(", ");
        let text =
            format!("Option [delete-offsets] supports only one [group] at a time, but found: [{found}]");
        require(groups.len() == 1, &text)?;
    }
    if parsed.has("reset-offsets") {
        require(has_mode, "Option [reset-offsets] takes the option: [execute] or [dry-run]")?;
        check_reset(parsed)?;
    }
    check_topic_deletion(parsed)?;
    require(
        !has_mode || parsed.has("reset-offsets"),
        "Only Option [reset-offsets] accepts [execute] or [dry-run]",
    )?;
    parsed.check_invalid("group", &["all-groups", "list"])?;
    parsed.check_invalid("input-topic", &["list", "describe"])?;
    parsed.check_invalid("json", &["delete", "reset-offsets", "delete-offsets"])?;
    action(parsed)?;
    states(parsed).map(drop)
}

pub fn action(parsed: &Parsed) -> Result<&'static str, ToolExit> {
    let mut given = ACTIONS.into_iter().filter(|action| parsed.has(action));
    let text = "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets.";
    given.next().filter(|_| given.next().is_none()).ok_or_else(|| ToolExit::usage(text))
}

/// The states that --state selects. An empty list selects all.
pub fn states(parsed: &Parsed) -> Result<Vec<&'static str>, ToolExit> {
    match canonical_words(parsed, "state", &STATES) {
        Err(list) if !list.is_empty() => Err(ToolExit::usage(format!(
            "Invalid state list '{list}'. Valid states are: {}",
            STATES.join(", ")
        ))),
        states => Ok(states.unwrap_or_default()),
    }
}

fn check_topic_deletion(parsed: &Parsed) -> Result<(), ToolExit> {
    let executes_reset = parsed.has("reset-offsets") && parsed.has("execute");
    if parsed.has("delete-all-internal-topics") {
        one_of(parsed, "delete-all-internal-topics", &["delete", "reset-offsets"])?;
        let text = "Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used.";
        return require(executes_reset || parsed.has("delete"), text);
    }
    let text = "Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.";
    require(executes_reset || !parsed.has("delete-internal-topic"), text)
}

pub fn require(is_met: bool, message: &str) -> Result<(), ToolExit> {
    if is_met { Ok(()) } else { Err(ToolExit::usage(message)) }
}

//! The command line of kafka-share-groups, and checks of which options can be combined.

use crate::ToolExit;
use crate::consumer_groups::list::canonical_words;
use crate::consumer_groups::options::{check_dependent_options, check_describe, check_reset, one_of};
use crate::options::{CommandLine, Parsed, flag, long, text};
use crate::streams_groups::options::require;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "share-groups",
    about: "This tool helps to list, describe, reset and delete share groups.",
    options: &[
        text("bootstrap-server", "host:port,…", "The brokers to connect to. Required."),
        text("command-config", "file", "Properties of the client."),
        long("timeout", "ms", "Maximum time to wait for a response.").default_value("30000"),
        flag("list", "Lists the share groups."),
        flag("describe", "Shows the offsets and the lag of groups, or their --members or --state."),
        flag("delete", "Deletes groups. They must have no members."),
        flag("delete-offsets", "Deletes what a group has stored about some topics."),
        flag(
            "reset-offsets",
            "Sets the start offsets of a group without members. Needs --dry-run or --execute.",
        ),
        text("group", "name", "The group. Can be repeated with --describe and --delete."),
        flag("all-groups", "All share groups."),
        text("topic", "name[:0,1]", "The topic, or for a reset some of its partitions. Can be repeated."),
        flag("all-topics", "With --reset-offsets: all topics for which the group has offsets."),
        flag("offsets", "With --describe: start offsets and lag. This is the default."),
        flag("members", "With --describe: the members."),
        text(
            "state",
            "state,…",
            "Prints the states of groups. With --list, a value selects groups in these states.",
        )
        .optional(),
        flag("verbose", "With --describe: more columns."),
        flag(
            "json",
            "With --list or --describe: prints JSON. A description has the state, the members and the offsets.",
        ),
        flag("dry-run", "With --reset-offsets: prints the new offsets without setting them."),
        flag("execute", "With --reset-offsets: sets the new offsets."),
        flag("to-earliest", "With --reset-offsets: to the first offset."),
        flag("to-latest", "With --reset-offsets: to the end."),
        text(
            "to-datetime",
            "YYYY-MM-DDThh:mm:ss.sss",
            "With --reset-offsets: to the first record at or after this time.",
        ),
    ],
    examples: &[
        "--bootstrap-server localhost:9092 --list --state",
        "--bootstrap-server localhost:9092 --describe --group workers",
        "--bootstrap-server localhost:9092 --describe --all-groups --json",
        "--bootstrap-server localhost:9092 --reset-offsets --group workers --topic jobs --to-earliest --execute",
        "--bootstrap-server localhost:9092 --delete --group workers",
    ],
};

const ACTIONS: [&str; 5] = ["list", "describe", "delete", "reset-offsets", "delete-offsets"];
const STATES: [&str; 3] = ["Stable", "Dead", "Empty"];

/// Returns the action.
pub fn check(parsed: &Parsed) -> Result<&'static str, ToolExit> {
    check_dependent_options(parsed)?;
    parsed.required("bootstrap-server")?;
    let (has_group, has_all, has_topic) =
        (parsed.has("group"), parsed.has("all-groups"), parsed.has("topic"));
    if parsed.has("describe") {
        check_describe(parsed)?;
    }
    if parsed.has("delete") {
        require(has_group || has_all, "Option [delete] takes the options [group] or [all-groups]")?;
        require(!(has_group && has_all), "Option [delete] takes either [group] or [all-groups], not both.")?;
        require(!has_topic, "Option [delete] does not take the option: [topic]")?;
    }
    if parsed.has("delete-offsets") {
        require(
            has_group && has_topic,
            "Option [delete-offsets] takes the following options: [group], [topic]",
        )?;
    }
    if parsed.has("reset-offsets") {
        let has_mode = parsed.has("dry-run") || parsed.has("execute");
        require(has_mode, "Option [reset-offsets] takes the option: [execute] or [dry-run]")?;
        require(has_group, "Option [reset-offsets] takes the option: [group]")?;
        check_reset(parsed)?;
        one_of(parsed, "reset-offsets", &["all-topics", "topic"])?;
        one_of(parsed, "reset-offsets", &["to-datetime", "to-earliest", "to-latest"])?;
    }
    parsed.check_invalid("group", &["all-groups", "list"])?;
    parsed.check_invalid("topic", &["list", "describe"])?;
    parsed.check_invalid("json", &["delete", "reset-offsets", "delete-offsets"])?;
    // Kafka's tool ignores --dry-run here, and deletes.
    parsed.check_invalid("dry-run", &["delete", "delete-offsets"])?;
    let mut given = ACTIONS.into_iter().filter(|action| parsed.has(action));
    let text = "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets.";
    let action = given.next().filter(|_| given.next().is_none()).ok_or_else(|| ToolExit::usage(text))?;
    states(parsed).map(|_| action)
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

//! The command line of kafka-consumer-groups, and checks of which options can be combined.

use crate::ToolExit;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, joined, long, text};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "consumer-groups",
    about: "This tool helps to list all consumer groups, describe a consumer group, delete consumer group info, or reset \
            consumer group offsets.",
    options: &joined::<{ OPTIONS.len() + RESET_OPTIONS.len() }>(OPTIONS, RESET_OPTIONS),
    examples: &[
        "--bootstrap-server localhost:9092 --list --state",
        "--bootstrap-server localhost:9092 --describe --group readers",
        "--bootstrap-server localhost:9092 --describe --all-groups --members --verbose",
        "--bootstrap-server localhost:9092 --reset-offsets --group readers --topic events --to-earliest --dry-run",
        "--bootstrap-server localhost:9092 --reset-offsets --group readers --all-topics --by-duration PT1H --execute",
        "--bootstrap-server localhost:9092 --delete --group readers",
    ],
};

pub const OPTIONS: &[OptionDefinition] = &[
    text(
        "bootstrap-server",
        "host:port,…",
        "The brokers to connect to. Required except with --validate-regex.",
    ),
    text("command-config", "file", "Properties of the client."),
    flag("list", "Lists the consumer groups."),
    flag("describe", "Shows the offsets and lag of groups, or their --members or --state."),
    flag("delete", "Deletes groups with their offsets."),
    flag("delete-offsets", "Deletes the offsets of a group for some topics."),
    flag("reset-offsets", "Resets the offsets of a group. The group must have no members."),
    text("validate-regex", "expression", "Checks whether a regular expression is valid."),
    text("group", "name", "The group. Can be repeated."),
    flag("all-groups", "All groups."),
    text("topic", "name[:0,1]", "The topic, or some of its partitions. Can be repeated."),
    flag("all-topics", "With --reset-offsets: all topics for which the group has offsets."),
    flag(
        "all-partitions",
        "With --describe or --reset-offsets: includes the partitions of the group's topics that have no committed offset.",
    ),
    text("timeout", "ms", "Maximum time to wait for a response.").default_value("5000"),
    flag("offsets", "With --describe: partitions, offsets and lag. This is the default."),
    flag("members", "With --describe: the members."),
    text(
        "state",
        "state,…",
        "With --list: print states too, or list only groups in the given states. With --describe: print the group's state.",
    )
    .optional(),
    text("type", "type,…", "With --list: print types too, or list only groups of the given types (classic, consumer).").optional(),
    flag("verbose", "With --describe: more columns."),
];

/// The options of --reset-offsets, which kafka-streams-groups has too.
pub const RESET_OPTIONS: &[OptionDefinition] = &[
    flag("dry-run", "With --reset-offsets: prints the new offsets without committing them."),
    flag("execute", "With --reset-offsets: commits the new offsets."),
    flag("export", "With --reset-offsets: prints the new offsets as CSV."),
    text("from-file", "file", "With --reset-offsets: to the offsets in a CSV file."),
    flag("to-earliest", "With --reset-offsets: to the first offset."),
    flag("to-latest", "With --reset-offsets: to the end."),
    flag("to-current", "With --reset-offsets: to the committed offset."),
    long("to-offset", "offset", "With --reset-offsets: to this offset."),
    long(
        "shift-by",
        "count",
        "With --reset-offsets: forward by this number of records, or back if it is negative.",
    ),
    text(
        "to-datetime",
        "YYYY-MM-DDThh:mm:ss.sss",
        "With --reset-offsets: to the first record at or after this time, which is UTC unless it has an offset.",
    ),
    text(
        "by-duration",
        "PnDTnHnMnS",
        "With --reset-offsets: to the first record at or after this time before now.",
    ),
];

const ACTIONS: [&str; 6] =
    ["list", "describe", "delete", "reset-offsets", "delete-offsets", "validate-regex"];

/// The options that choose the new offsets of a reset. They are mutually exclusive.
pub const SCENARIOS: [&str; 8] = [
    "to-offset",
    "to-earliest",
    "to-current",
    "to-latest",
    "by-duration",
    "to-datetime",
    "from-file",
    "shift-by",
];

pub fn check(parsed: &Parsed) -> Result<(), ToolExit> {
    check_dependent_options(parsed)?;
    if !parsed.has("validate-regex") {
        parsed.required("bootstrap-server")?;
    }
    if parsed.has("describe") {
        check_describe(parsed)?;
    }
    if parsed.has("delete") {
        one_of(parsed, "delete", &["all-groups", "group"])?;
        if parsed.has("topic") {
            let text = "The consumer does not support topic-specific offset deletion from a consumer group.";
            return Err(ToolExit::usage(text));
        }
    }
    if parsed.has("delete-offsets") && !(parsed.has("group") && parsed.has("topic")) {
        return Err(ToolExit::usage("Option [delete-offsets] takes the following options: [topic], [group]"));
    }
    if parsed.has("reset-offsets") {
        check_reset(parsed)?;
    }
    parsed.check_invalid("group", &["all-groups", "list"])?;
    parsed.check_invalid("all-groups", &["list"])?;
    parsed.check_invalid("topic", &["list", "describe"])?;
    if ACTIONS.iter().filter(|action| parsed.has(action)).count() != 1 {
        let actions = ACTIONS.map(|action| format!("--{action}")).join(", ");
        return Err(ToolExit::usage(format!("Command must include exactly one action: {actions}")));
    }
    Ok(())
}

/// Refuses an option if another option that it depends on is missing.
pub fn check_dependent_options(parsed: &Parsed) -> Result<(), ToolExit> {
    let rows: [(&str, &[&str]); 5] = [
        ("verbose", &["describe"]),
        ("offsets", &["describe"]),
        ("members", &["describe"]),
        ("state", &["describe", "list"]),
        ("type", &["list"]),
    ];
    for (option, required) in rows {
        if parsed.has(option) && !required.iter().any(|other| parsed.has(other)) {
            let text =
                format!("Option(s) [{option}] are unavailable given other options on the command line");
            return Err(ToolExit::error(text));
        }
    }
    Ok(())
}

pub fn one_of(parsed: &Parsed, action: &str, options: &[&str]) -> Result<(), ToolExit> {
    if options.iter().any(|option| parsed.has(option)) {
        return Ok(());
    }
    let options: Vec<String> = options.iter().map(|option| format!("[{option}]")).collect();
    Err(ToolExit::usage(format!("Option [{action}] takes one of these options: {}", options.join(", "))))
}

pub fn check_describe(parsed: &Parsed) -> Result<(), ToolExit> {
    one_of(parsed, "describe", &["all-groups", "group"])?;
    if ["members", "offsets", "state"].iter().filter(|view| parsed.has(view)).count() > 1 {
        let text = "Option [describe] takes at most one of these options: [members], [offsets], [state]";
        return Err(ToolExit::usage(text));
    }
    if !parsed.values("state").is_empty() {
        return Err(ToolExit::usage("Option [describe] does not take a value for [state]"));
    }
    Ok(())
}

pub fn check_reset(parsed: &Parsed) -> Result<(), ToolExit> {
    if parsed.has("dry-run") && parsed.has("execute") {
        return Err(ToolExit::usage("Option [reset-offsets] only accepts one of [execute] and [dry-run]"));
    }
    if !parsed.has("dry-run") && !parsed.has("execute") {
        eprintln!(
            "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will \
             require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly if \
             you are scripting this command and want to keep the current default behavior without prompting."
        );
    }
    one_of(parsed, "reset-offsets", &["all-groups", "group"])?;
    for scenario in SCENARIOS {
        let others: Vec<&str> = SCENARIOS.into_iter().filter(|other| *other != scenario).collect();
        parsed.check_invalid(scenario, &others)?;
    }
    Ok(())
}

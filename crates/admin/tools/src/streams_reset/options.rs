//! The command line of kafka-streams-application-reset. Its values are checked before anything is changed.

use std::collections::BTreeMap;

use client::{EARLIEST, LATEST};

use crate::ToolExit;
use crate::admin::TopicAndPartition;
use crate::consumer_groups::plan::chosen_time;
use crate::consumer_groups::reset::read_file;
use crate::options::{CommandLine, Parsed, flag, long, text};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "streams-application-reset",
    about: "This tool makes a stopped Streams application process its input again: it resets the offsets of the input \
            topics, and deletes the internal topics. Output topics and local state stay, so clear the state.dir of each \
            instance too. A reset cannot be undone: try it with --dry-run first.",
    options: &[
        text("application-id", "id", "The application.id.").required(),
        text("bootstrap-server", "host:port,…", "The brokers to connect to. The default is localhost:9092."),
        text("command-config", "file", "Properties of the client."),
        text("config-file", "file", "Deprecated: use --command-config."),
        text(
            "input-topics",
            "topic,…",
            "The topics whose offsets are reset, by default to the first offset.",
        ),
        text(
            "intermediate-topics",
            "topic,…",
            "Deprecated. Topics that the application writes and reads; it skips to their end.",
        ),
        text("internal-topics", "topic,…", "Deletes only these of the internal topics that --dry-run lists."),
        flag("to-earliest", "To the first offset."),
        flag("to-latest", "To the end."),
        long("to-offset", "offset", "To this offset."),
        long("shift-by", "count", "Forward by this number of records, or back if it is negative."),
        text("to-datetime", "YYYY-MM-DDThh:mm:ss.sss", "To the first record at or after this time."),
        text("by-duration", "PnDTnHnMnS", "To the first record at or after this time before now."),
        text("from-file", "file", "To the offsets in a file with lines of topic,partition,offset."),
        flag("force", "Removes the members that the group still has. Stop all instances first."),
        flag("dry-run", "Prints what would be done, and changes nothing."),
    ],
    examples: &[
        "--application-id word-count --input-topics lines --dry-run",
        "--bootstrap-server localhost:9092 --application-id word-count --input-topics lines,titles",
        "--application-id word-count --input-topics lines --by-duration PT1H --force",
    ],
};

/// The options that choose the new offsets. They are mutually exclusive.
const SCENARIOS: [&str; 7] =
    ["to-offset", "to-datetime", "by-duration", "to-earliest", "to-latest", "from-file", "shift-by"];

/// What the command line asks for.
pub struct Reset<'a> {
    pub application_id: &'a str,
    pub inputs: Vec<&'a str>,
    pub intermediates: Vec<&'a str>,
    /// The internal topics to delete. An empty list stands for all.
    pub internals: Vec<&'a str>,
    pub target: Target,
    pub is_forced: bool,
    pub is_dry_run: bool,
}

/// Where the application goes on in its input topics.
pub enum Target {
    /// A timestamp, `EARLIEST` or `LATEST`.
    Time(i64),
    Offset(i64),
    Shift(i64),
    File(BTreeMap<TopicAndPartition, i64>),
}

impl Reset<'_> {
    pub fn read(parsed: &Parsed) -> Result<Reset<'_>, ToolExit> {
        for (index, scenario) in SCENARIOS.iter().enumerate() {
            parsed.check_invalid(scenario, &SCENARIOS[index + 1..])?;
        }
        parsed.check_invalid("config-file", &["command-config"])?;
        let application_id = parsed.required("application-id")?;
        let list = |name| {
            let items = parsed.values(name).into_iter().flat_map(|list| list.split(',')).map(str::trim);
            let items = Vec::from_iter(items.filter(|item| !item.is_empty()));
            // An unset variable in a script must not turn "these internal topics" into "all".
            match items.is_empty() && parsed.has(name) {
                true => Err(ToolExit::usage(format!("Option [{name}] needs at least one topic."))),
                false => Ok(items),
            }
        };
        Ok(Reset {
            application_id,
            inputs: list("input-topics")?,
            intermediates: list("intermediate-topics")?,
            internals: list("internal-topics")?,
            target: target(parsed, application_id)?,
            is_forced: parsed.has("force"),
            is_dry_run: parsed.has("dry-run"),
        })
    }
}

fn target(parsed: &Parsed, application_id: &str) -> Result<Target, ToolExit> {
    if let Some(offset) = parsed.number("to-offset")? {
        return Ok(Target::Offset(offset));
    }
    if let Some(count) = parsed.number("shift-by")? {
        return Ok(Target::Shift(count));
    }
    if let Some(path) = parsed.value("from-file")? {
        let rows = read_file(path, &[application_id])?.remove(application_id).unwrap_or_default();
        return Ok(Target::File(rows.into_iter().collect()));
    }
    let edge = if parsed.has("to-latest") { LATEST } else { EARLIEST };
    Ok(Target::Time(chosen_time(parsed)?.unwrap_or(edge)))
}

//! kafka-groups: lists groups of all types.

use std::process::ExitCode;

use client::GroupListing;

use crate::ToolExit;
use crate::connecting::block_on;
use crate::consumer_groups::list_groups;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "groups",
    about: "This tool helps to list groups of all types.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --list",
        "--bootstrap-server localhost:9092 --list --consumer",
    ],
};

pub const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,…", "The brokers to connect to.").required(),
    text("command-config", "file", "Properties of the client."),
    flag("list", "Lists the groups."),
    text("group-type", "type", "Only groups of this type: classic, consumer, share, streams."),
    text("protocol", "protocol", "Only groups of this protocol."),
    flag("consumer", "Only consumer groups, of type classic or consumer."),
    flag("share", "Only share groups."),
    flag("streams", "Only streams groups."),
];

const TYPES: [&str; 4] = ["classic", "consumer", "share", "streams"];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

/// Validates the command line, and returns a predicate for the groups that it selects.
pub fn filter(parsed: &Parsed) -> Result<impl Fn(&GroupListing) -> bool, ToolExit> {
    if !parsed.has("list") {
        return Err(ToolExit::usage("Command must include exactly one action: --list."));
    }
    let wanted = parsed.value("group-type")?.map(str::to_ascii_lowercase);
    if wanted.as_ref().is_some_and(|wanted| !TYPES.contains(&wanted.as_str())) {
        return Err(ToolExit::error("--group-type must be a valid group type."));
    }
    parsed.check_invalid("consumer", &["group-type", "protocol", "share", "streams"])?;
    parsed.check_invalid("share", &["consumer", "group-type", "protocol", "streams"])?;
    parsed.check_invalid("streams", &["consumer", "group-type", "protocol", "share"])?;
    let protocol = parsed.value("protocol")?;
    Ok(move |group: &GroupListing| {
        let kind = group.group_type.to_ascii_lowercase();
        wanted.as_ref().is_none_or(|wanted| *wanted == kind)
            && protocol.is_none_or(|protocol| group.protocol_type == protocol)
            && (!parsed.has("consumer") || is_consumer_group(group, &kind))
            && (!parsed.has("share") || kind == "share")
            && (!parsed.has("streams") || kind == "streams")
    })
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let is_selected = filter(parsed)?;
    let outcome = block_on(async {
        let admin = crate::admin::connect(parsed, "listGroups").await?;
        let mut groups = list_groups(&admin, &[], &[]).await?;
        groups.retain(is_selected);
        Ok(groups)
    });
    match outcome {
        Ok(groups) => show(&groups),
        Err(ToolExit::Error(text)) => {
            say!("Error while executing groups command : {text}");
            return Err(ToolExit::Code(1));
        }
        Err(other) => return Err(other),
    }
    Ok(())
}

fn is_consumer_group(group: &GroupListing, kind: &str) -> bool {
    kind == "consumer" || (kind == "classic" && matches!(group.protocol_type.as_str(), "" | "consumer"))
}

pub fn show(groups: &[GroupListing]) {
    let width = groups.iter().map(|group| group.group_id.chars().count()).max().unwrap_or(0).max(20);
    say!("{:width$} {:width$} {:width$}", "GROUP", "TYPE", "PROTOCOL");
    for group in groups {
        say!(
            "{:width$} {:width$} {:width$} ",
            group.group_id.as_str(),
            crate::consumer_groups::kind(group),
            group.protocol_type.as_str()
        );
    }
}

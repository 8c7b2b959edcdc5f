//! `barnabas dead-letters`: sets up dead letter queues, and lists, shows and resends the records that share groups have
//! given up. The logic of the last three is in `client::DeadLetters`.

mod resend;
pub mod setup;
mod view;

use std::process::ExitCode;

use client::{Cluster, DeadLetters, LetterFilter, LetterId};

use crate::connecting::block_on;
use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::{ToolExit, services};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "dead-letters",
    about: "Sets up the dead letter queue (DLQ) of a share group, and lists, shows and resends its records.",
    options: &[
        flag("setup", "Gives a share group a dead letter queue (DLQ)."),
        flag("list", "Lists the records in a dead letter queue (DLQ)."),
        flag("show", "Shows dead letters with their originals."),
        flag("resend", "Resends the originals of dead letters."),
        text("topic", "name", "The topic of the dead letter queue (DLQ)."),
        text("group", "name", "The share group. Without TOPIC, its config names the topic."),
        text("letter", "partition:offset", "A dead letter, as `list` prints it. Can be repeated."),
        flag("all", "All letters that are not resent yet. With --group: those of that group."),
        flag("open", "Leaves out the letters that are resent."),
        flag("newest", "Lists the newest letters first."),
        integer("limit", "count", "The most letters to list (default: 1000).").default_value("1000"),
        text("after", "partition:offset", "Lists the letters after this one, as the next page."),
        text("to-topic", "name", "Writes the records to this topic instead of their own."),
        flag(
            "copies",
            "With --all: also resends the copies of deleted originals. Trust all writers of the topic.",
        ),
        flag("dry-run", "Prints what would be done, and changes nothing."),
        setup::UPGRADE_OPTION,
        flag("raw", "Prints the bytes as they are, without their schemas."),
        services::REGISTRY_OPTION,
        flag("json", "Prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "setup --group workers",
        "setup dlq.jobs --group workers --upgrade-feature",
        "list dlq.jobs",
        "list --group workers --open --json",
        "show dlq.jobs --letter 0:17",
        "resend dlq.jobs --letter 0:17 --letter 0:18",
        "resend --group workers --all",
    ],
};

/// The options that only some actions use.
const ACTIONS_OF_OPTIONS: [(&str, &[&str]); 11] = [
    ("letter", &["show", "resend"]),
    ("all", &["resend"]),
    ("copies", &["resend"]),
    ("to-topic", &["resend"]),
    ("dry-run", &["setup", "resend"]),
    ("upgrade-feature", &["setup"]),
    ("raw", &["show"]),
    ("open", &["list"]),
    ("newest", &["list"]),
    ("limit", &["list"]),
    ("after", &["list"]),
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    check(parsed)?;
    let filter = filter(parsed)?;
    let ids = parsed.values("letter").into_iter().flat_map(|list| list.split(',')).map(str::parse);
    let ids: Vec<LetterId> = ids.collect::<Result<_, _>>()?;
    block_on(async {
        let admin = crate::admin::connect(parsed, "listOffsets").await?;
        if parsed.has("setup") {
            return setup::run(&admin, parsed).await;
        }
        let letters = locate(&admin.cluster, parsed).await?;
        if parsed.has("list") {
            view::list(&letters, &filter, parsed.has("json")).await
        } else if parsed.has("show") {
            view::show(&admin, &letters, &ids, parsed).await
        } else {
            let letters = letters.with_copies(parsed.has("letter") || parsed.has("copies"));
            resend::run(&letters, filter, ids, parsed).await
        }
    })
}

fn check(parsed: &Parsed) -> Result<(), ToolExit> {
    parsed.check_invalid("setup", &["list", "show", "resend"])?;
    parsed.check_invalid("list", &["show", "resend"])?;
    parsed.check_invalid("show", &["resend"])?;
    for (option, actions) in ACTIONS_OF_OPTIONS {
        if parsed.has(option) && !actions.iter().any(|action| parsed.has(action)) {
            return Err(ToolExit::error(format!("--{option} is only for: {}", actions.join(", "))));
        }
    }
    let text = if parsed.has("setup") && !parsed.has("group") {
        "Name the share group with --group."
    } else if !parsed.has("topic") && !parsed.has("group") {
        "Name the topic of the dead letter queue (DLQ), or its share group with --group."
    } else if parsed.has("show") && !parsed.has("letter") {
        "Name a dead letter with --letter PARTITION:OFFSET. `barnabas dead-letters list` prints their ids."
    } else if parsed.has("resend") && parsed.has("letter") == parsed.has("all") {
        "Choose the letters with either --letter PARTITION:OFFSET or --all."
    } else {
        return Ok(());
    };
    Err(ToolExit::error(text))
}

fn filter(parsed: &Parsed) -> Result<LetterFilter, ToolExit> {
    let mut filter = LetterFilter::default();
    filter.copy_bytes_max = 0;
    filter.group = parsed.value("group")?.map(String::from);
    filter.after = parsed.value("after")?.map(str::parse).transpose()?;
    (filter.skips_resent, filter.newest_first) = (parsed.has("open"), parsed.has("newest"));
    let limit = parsed.number("limit").ok().flatten().filter(|limit| (1..=1_000_000).contains(limit));
    filter.limit = limit.ok_or_else(|| ToolExit::error("--limit must be from 1 to 1000000."))?;
    Ok(filter)
}

async fn locate(cluster: &Cluster, parsed: &Parsed) -> Result<DeadLetters, ToolExit> {
    if let Some(topic) = parsed.value("topic")? {
        return Ok(DeadLetters::new(cluster, topic));
    }
    let group = parsed.required("group")?;
    DeadLetters::of_group(cluster, group).await?.ok_or_else(|| {
        ToolExit::error(format!(
            "The group '{group}' has no dead letter queue (DLQ). Name a topic, or give it one with: barnabas dead-letters setup --group {group}"
        ))
    })
}

//! `barnabas topics empty` and `topics trim`: they delete the records of topics, and keep the topics.

use std::collections::BTreeMap;
use std::process::ExitCode;

use client::Admin;
use cluster_jobs::reset::{self, Planned, Target};
use cluster_jobs::{topic_owners, trim};
use cluster_view::topics::Topic;
use text::plural;

use crate::connecting::block_on;
use crate::consumer_groups::plan;
use crate::options::{CommandLine, Parsed, cannot_parse, flag, integer, long, text};
use crate::output::say;
use crate::topics::{self, patterns};
use crate::{ToolExit, consume, dates, own_command};

const EMPTIED: &str = "Barnabas removes their bytes from its disks within about ten minutes, and from a stopped broker after its start.";
const TRIMMED: &str = "Their bytes stay on the disks until all records of their segment are deleted.";
const ELSEWHERE: &str =
    "Backups keep them until they expire. A running mirror deletes them too, but MirrorMaker does not.";

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "topics",
    about: "Deletes records.",
    options: &[
        flag("empty", "Deletes all records."),
        flag("trim", "Deletes the oldest records."),
        text("topic", "name", "The topic, or a regular expression."),
        integer("partition", "number", "Only this partition. Can be repeated."),
        text(
            "before",
            "time",
            "With --trim: keeps all from the first record at or after this time or age, such as 3d.",
        ),
        long("offset", "offset", "With --trim: keeps all from this offset on. It needs a single partition."),
        flag("dry-run", "Counts the records, and deletes nothing."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "empty orders",
        "trim orders --before 3d --dry-run",
        "trim orders --before 2026-01-31T09:30Z",
        "trim orders --partition 0 --offset 1200",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let target = target(parsed)?;
    let number = |text: &str| text.parse().map_err(|_| cannot_parse("partition", text));
    let partitions: Vec<i32> =
        parsed.values("partition").into_iter().map(number).collect::<Result<_, _>>()?;
    block_on(async {
        let admin = crate::admin::connect(parsed, "listTopics").await?;
        topics::refuse_hidden(&admin, parsed).await?;
        let names = topics::existing(&admin.metadata(None).await?, parsed)?;
        let indexes = (!partitions.is_empty()).then_some(partitions);
        let chosen = Vec::from_iter(names.iter().map(|name| (name.clone(), indexes.clone())));
        // All plans come first, so that a mistake leaves every topic as it is.
        let (topics, partitions) = reset::chosen_partitions(&admin.cluster, &chosen).await?;
        let targets = Vec::from_iter(partitions.into_iter().map(|partition| (partition, target)));
        let plan = plan::of_targets(&admin, &targets, &BTreeMap::new()).await?;
        check_offset(&plan)?;
        for name in &names {
            own_command::warn(topic_owners::warning(name));
        }
        patterns::confirm(parsed, &names, "Delete these records of all that match?")?;
        let mut is_any_done = false;
        for (topic, plan) in topics.iter().zip(plan.chunk_by(|a, b| a.partition.topic == b.partition.topic)) {
            let own = match parsed.has("dry-run") {
                true => count(&admin, topic, plan).await,
                false => delete(&admin, topic, plan).await,
            };
            is_any_done |= own.is_ok();
            own.unwrap_or_else(ToolExit::report_and_go_on);
        }
        if is_any_done && !parsed.has("dry-run") {
            let on_disk = if target == Target::Latest { EMPTIED } else { TRIMMED };
            eprintln!("{on_disk} {ELSEWHERE}");
        }
        Ok(())
    })
}

fn target(parsed: &Parsed) -> Result<Target, ToolExit> {
    parsed.at_most_one(&["empty", "trim"])?;
    parsed.at_most_one(&["before", "offset"])?;
    if parsed.has("empty") {
        return Ok(Target::Latest);
    }
    match (parsed.value("before")?, parsed.number("offset")?) {
        (Some(text), _) => {
            let time = consume::time_argument("before", text)?;
            if time > dates::now_ms() {
                let text =
                    format!("--before {text} is in the future. To delete all records: barnabas topics empty");
                return Err(ToolExit::Error(text));
            }
            Ok(Target::Time(time))
        }
        (_, Some(offset @ 0..)) => Ok(Target::Offset(offset)),
        (_, Some(_)) => Err(ToolExit::error("--offset must be 0 or more.")),
        _ => Err(ToolExit::error(
            "Add --before TIME or --offset OFFSET. To delete all records: barnabas topics empty",
        )),
    }
}

/// An offset means nothing in another partition, and one beyond the end would delete all records.
fn check_offset(plan: &[Planned]) -> Result<(), ToolExit> {
    match plan {
        [Planned { target: Target::Offset(_), .. }, _, ..] => {
            Err(ToolExit::error("Each partition has its own offsets. Name one topic, and one --partition."))
        }
        [Planned { target: Target::Offset(offset), partition, end, .. }] if offset > end => {
            Err(ToolExit::error(format!("{partition} ends at offset {end}. Nothing was deleted.")))
        }
        _ => Ok(()),
    }
}

async fn count(admin: &Admin, topic: &Topic, plan: &[Planned]) -> Result<(), ToolExit> {
    trim::check(&admin.cluster, topic).await?;
    let count = plan.iter().map(Planned::shift).fold(0, i64::saturating_add);
    say!("Would delete {} of topic {}.", plural(count, "record"), topic.name);
    Ok(())
}

/// Goes on after a failure, and returns the first.
async fn delete(admin: &Admin, topic: &Topic, plan: &[Planned]) -> Result<(), ToolExit> {
    let offset = |planned: &Planned| if planned.target == Target::Latest { trim::ALL } else { planned.new };
    let below = Vec::from_iter(plan.iter().map(|planned| (planned.partition.partition, offset(planned))));
    let mut deleted = 0i64;
    let mut failures = Vec::new();
    for (index, outcome) in trim::delete_records(admin, topic, &below).await {
        match outcome {
            Ok(count) => deleted = deleted.saturating_add(count),
            Err(error) => failures.push((index, error)),
        }
    }
    if failures.len() < plan.len() {
        say!("Deleted {} of topic {}.", plural(deleted, "record"), topic.name);
    }
    let count = plural(failures.len(), "partition");
    let Some((index, error)) = failures.into_iter().next() else { return Ok(()) };
    eprintln!("The deletion failed in {count} of topic {}, such as partition {index}.", topic.name);
    Err(error.into())
}

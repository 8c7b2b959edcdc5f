//! `barnabas topics alter`, which also changes configs. Kafka has two tools for that.

use std::process::ExitCode;

use client::messages::MetadataResponse;
use client::{Admin, ConfigResource};
use cluster_jobs::Job;

use super::{change, create, patterns, warnings};
use crate::commands::missing;
use crate::configs::Change;
use crate::connecting::block_on;
use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::say;
use crate::{ToolExit, batches, jobs, spelling};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "topics",
    about: "Changes topics.",
    options: &[
        flag("alter", "Changes topics."),
        text("topic", "name", "The topic, or a regular expression."),
        text("config", "key=value", "Sets a config. Durations and sizes can have units: 3d, 2GiB."),
        text("delete-config", "key", "Gives a config its default again. Can be repeated."),
        text("partitions", "count", "The new number of partitions, which cannot shrink."),
        text("replica-assignment", "1:2,2:3,…", "With --partitions: the brokers of each partition."),
        text(
            "replication-factor",
            "count",
            "Adds or removes replicas, and waits. Only this change has --json.",
        ),
        flag("dry-run", "Only with --replication-factor: prints the moves, and changes nothing."),
        flag("cancel", "Only with --replication-factor: cancels the change. Finished moves stay."),
        flag("no-wait", "Only with --replication-factor: returns when the change has started."),
        text("timeout", "duration", "Only with --replication-factor: fails after this time, such as 10m."),
        text(
            "throttle",
            "size",
            "Only with --replication-factor, for Apache Kafka: the rate (default: 50MiB).",
        ),
        text(
            "disk-max-percent",
            "percent",
            "Only with --replication-factor, for Apache Kafka: the disk limit (default: 85).",
        ),
        jobs::JSON,
        flag("if-exists", "Ignores a topic that does not exist."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "alter orders --config retention.ms=3d retention.bytes=2GiB",
        "alter orders --partitions 6",
        "alter orders --replication-factor 3",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    if parsed.has("replication-factor") {
        return change_replication_factor(parsed);
    }
    jobs::refuse_options(parsed, &jobs::JOB_OPTIONS, "without --replication-factor")?;
    let mut configs = Change::default();
    for text in parsed.values("config") {
        let config = create::config(text)?;
        configs.set.insert(config.name.to_string(), config.value.unwrap_or_default().to_string());
    }
    configs.delete.extend(parsed.values("delete-config").into_iter().map(String::from));
    let changes_configs = configs != Change::default();
    if !changes_configs && !parsed.has("partitions") {
        return Err(ToolExit::error(
            "Name a change: --config, --delete-config, --partitions or --replication-factor.",
        ));
    }
    parsed.number::<i32>("partitions")?;
    block_on(async {
        let admin = crate::admin::connect(parsed, "listTopics").await?;
        super::refuse_hidden(&admin, parsed).await?;
        let metadata = admin.metadata(None).await?;
        let topics = existing(&metadata, parsed)?;
        // The configs come first, because more partitions cannot be undone.
        if changes_configs && let Some(first) = topics.first() {
            // All topics have the same keys.
            refuse_unknown(&admin, &ConfigResource::Topic(first.clone()), &parsed.values("delete-config"))
                .await?;
            let changes = Vec::from_iter(topics.iter().map(|name| (name.clone(), configs.fields())));
            warnings::warn_of_new_retention(&admin, &changes).await;
            let outcomes = batches::alter_configs(&admin, batches::TOPIC, &changes, false).await;
            change::report(&topics, outcomes, |name| say!("Changed the configs of topic {name}."))
                .map_err(|error| missing::config(error, &parsed.values("config")))?;
        }
        if parsed.has("partitions") {
            change::add_partitions(&admin, parsed, &metadata, &topics).await?;
        }
        Ok(())
    })
}

/// The user confirms the matches of a pattern.
fn existing(metadata: &MetadataResponse, parsed: &Parsed) -> Result<Vec<String>, ToolExit> {
    let names = super::existing(metadata, parsed)?;
    patterns::confirm(parsed, &names, "Change all that match?")?;
    Ok(names)
}

/// Brokers accept the deletion of a misspelled key, and the real one stays as it is.
async fn refuse_unknown(admin: &Admin, topic: &ConfigResource, deleted: &[&str]) -> Result<(), ToolExit> {
    if deleted.is_empty() {
        return Ok(());
    }
    let known = admin.describe_configs(topic).await?;
    let Some(key) = deleted.iter().find(|key| !known.contains_key(**key)) else { return Ok(()) };
    let hint = spelling::hint(key, known.keys().map(String::as_str));
    Err(ToolExit::error(format!("Topics have no config {key} {hint}")))
}

fn change_replication_factor(parsed: &Parsed) -> Result<(), ToolExit> {
    // A dry run or a cancellation could not apply to the other changes.
    let place = "with --replication-factor. Make that change with a command of its own";
    jobs::refuse_options(parsed, &["config", "delete-config", "partitions"], place)?;
    let text = parsed.required("replication-factor")?;
    let factor = text
        .parse()
        .map_err(|_| ToolExit::error(format!("--replication-factor: '{text}' is not a count.")))?;
    block_on(async {
        let mut session = jobs::Session::open(parsed).await?;
        super::refuse_hidden(&Admin::new(session.cluster.clone()), parsed).await?;
        for topic in existing(&session.cluster.refresh(None).await?, parsed)? {
            jobs::follow::run(&mut session, &Job::ReplicationFactor { topic, factor }).await?;
        }
        Ok(())
    })
}

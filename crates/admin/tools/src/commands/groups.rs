//! `barnabas groups describe|reset|delete|delete-offsets`, for groups of all kinds. They take all options of
//! kafka-consumer-groups.

use std::collections::BTreeSet;
use std::process::ExitCode;

use client::{Admin, ErrorCode, TopicPartition};
use cluster_jobs::groups as jobs;
use cluster_jobs::reset::chosen_partitions;
use serde_json::Value;
use text::plural;

use super::{TABLE, confirm_all_groups, group_details, missing, printable, prints_table, reset};
use crate::connecting::block_on;
use crate::consumer_groups::options::{OPTIONS, RESET_OPTIONS};
use crate::consumer_groups::{self, selected_groups};
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, joined, text};
use crate::output::say;
use crate::{ToolExit, admin};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "groups",
    about: "Describes, resets and deletes groups.",
    options: &joined::<{ OWN.len() + KAFKA.len() }>(OWN, KAFKA),
    examples: &[
        "describe billing",
        "describe billing --members",
        "reset billing --topic orders --to-earliest",
        "reset billing --all-topics --by-duration 1h --execute",
        "delete billing",
        "delete-offsets billing --topic orders",
    ],
};

const KAFKA: &[OptionDefinition] = &joined::<{ OPTIONS.len() + RESET_OPTIONS.len() }>(OPTIONS, RESET_OPTIONS);

/// An option here takes the place of Kafka's option of the same name in the help.
const OWN: &[OptionDefinition] = &[
    TABLE,
    flag("state", "The state, the coordinator and the assignor."),
    text(
        "to-datetime",
        "time",
        "To the first record at or after this date or time. It is UTC unless it has a zone.",
    ),
    text("by-duration", "duration", "To the first record that is at most this old, such as 90m or 3d."),
];

const VERBS: [&str; 6] = ["describe", "reset-offsets", "delete", "delete-offsets", "list", "validate-regex"];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn check(parsed: &Parsed) -> Result<(), ToolExit> {
    parsed.at_most_one(&VERBS)?;
    parsed.at_most_one(&["group", "all-groups"])?;
    parsed.at_most_one(&["members", "offsets", "state"])?;
    parsed.at_most_one(&["topic", "describe"])?;
    parsed.at_most_one(&["all-groups", "delete-offsets"])?;
    if !parsed.has("describe") {
        parsed.at_most_one(&[&VERBS[..], &["state"]].concat())?;
    }
    if parsed.has("delete") && parsed.has("topic") {
        return Err(ToolExit::error(
            "This would delete the whole group. For its offsets in one topic: barnabas groups delete-offsets GROUP --topic TOPIC",
        ));
    }
    Ok(())
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    check(parsed)?;
    let request = parsed.has("reset-offsets").then(|| reset::Request::read(parsed)).transpose()?;
    if parsed.has("delete-offsets") && !parsed.has("topic") {
        return Err(ToolExit::usage("--topic is missing"));
    }
    let cluster = consumer_groups::cluster(parsed)?;
    block_on(async {
        let admin = admin::connect_to(cluster, "listNodes").await?;
        match &request {
            Some(request) => reset::run(&admin, parsed, request).await,
            None if parsed.has("describe") => group_details::print(&admin, parsed).await,
            None if parsed.has("delete") => delete(&admin, parsed).await,
            None => delete_offsets(&admin, parsed).await,
        }
    })
}

pub async fn json(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    if parsed.has("topic") {
        eprintln!("WARN The option --topic has no effect with --json.");
    }
    group_details::json(admin, parsed).await
}

async fn delete(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let names = selected_groups(admin, parsed).await?;
    confirm_all_groups(parsed, &names, "Delete them with their offsets?")?;
    let mut deleted = Vec::new();
    for name in &names {
        match jobs::delete(admin, name).await {
            Ok(()) => deleted.push(name.clone()),
            Err(error) => missing::group_error(admin, name, error).await.report_and_go_on(),
        }
    }
    if !prints_table(parsed) && deleted.len() == names.len() {
        consumer_groups::delete::print_success(&deleted);
        return Ok(());
    }
    for name in deleted {
        eprintln!("Deleted group {} with its offsets.", printable(&name));
    }
    Ok(())
}

async fn delete_offsets(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let name = parsed.required("group")?;
    let group = match cluster_view::groups::one(&admin.cluster, name).await {
        Ok(group) => group.listed,
        Err(error) => return Err(missing::group_error(admin, name, error).await),
    };
    let is_share = group.kind == cluster_view::groups::GroupKind::Share;
    if is_share && parsed.values("topic").iter().any(|topic| topic.contains(':')) {
        return Err(ToolExit::error("A share group can lose only the offsets of whole topics."));
    }
    let mut partitions = partitions(admin, parsed).await?;
    let committed = jobs::offsets(admin, name, group.kind).await?;
    let wanted = BTreeSet::from_iter(partitions.iter().map(|partition| partition.topic.clone()));
    partitions.retain(|partition| committed.contains_key(partition));
    if let Some(topic) = wanted.iter().find(|topic| partitions.iter().all(|one| one.topic != **topic)) {
        let near_miss = missing::near_miss(topic, committed.keys().map(|partition| &*partition.topic));
        return Err(ToolExit::error(format!(
            "The group has no such offset in topic {topic}. {near_miss}Nothing was changed."
        )));
    }
    if let Err(error) = jobs::delete_offsets(admin, name, group.kind, &partitions).await {
        return Err(missing::group_error(admin, name, error).await);
    }
    for topic in wanted {
        let count = plural(partitions.iter().filter(|one| one.topic == topic).count(), "partition");
        say!("Deleted the offsets of group {} in {count} of topic {topic}.", printable(name));
    }
    Ok(())
}

/// The partitions that the values of --topic name.
pub(super) async fn partitions(admin: &Admin, parsed: &Parsed) -> Result<Vec<TopicPartition>, ToolExit> {
    let chosen: Vec<_> =
        parsed.values("topic").into_iter().map(consumer_groups::split).collect::<Result<_, _>>()?;
    for (topic, _) in &chosen {
        let outcome = cluster_view::topics::one(&admin.cluster, topic).await;
        if outcome.is_err_and(|error| error.code() == Some(ErrorCode::UnknownTopicOrPartition)) {
            let topics = admin.metadata(None).await.map(|metadata| metadata.topics).unwrap_or_default();
            let names = topics.iter().filter_map(|topic| topic.name.as_deref());
            return Err(ToolExit::Error(missing::among("topic", topic, names)));
        }
    }
    Ok(chosen_partitions(&admin.cluster, &chosen).await?.1)
}

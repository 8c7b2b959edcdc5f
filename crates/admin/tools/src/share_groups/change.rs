//! `--delete`, `--delete-offsets` and `--reset-offsets`.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use protocol::ErrorCode;
use types::TopicPartition;

use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition, java_text};
use crate::consumer_groups::reset::{check_existence, show};
use crate::consumer_groups::{plan, print_error, topic_partitions};
use crate::options::Parsed;
use crate::output::say;
use crate::streams_groups::describe::width;

pub async fn delete(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let listed = super::listed(admin, parsed).await?;
    let (mut deleted, mut failures) = (Vec::new(), Vec::new());
    for name in super::selected(admin, parsed).await? {
        let outcome = match listed.iter().find(|group| group.group_id == *name) {
            None => Err(format!("java.lang.IllegalArgumentException: Group '{name}' is not a share group.")),
            Some(group) if group.group_state != *"Empty" => {
                let text = format!("Share group '{name}' is not EMPTY.");
                Err(java_text(&Error::Broker(ErrorCode::NonEmptyGroup, Some(text))))
            }
            Some(_) => admin.delete_share_group(&name).await.map_err(|error| java_text(&error)),
        };
        match outcome {
            Ok(()) => deleted.push(format!("'{name}'")),
            Err(reason) => failures.push(format!("* Group '{name}' could not be deleted due to: {reason}")),
        }
    }
    let deleted = deleted.join(", ");
    if failures.is_empty() {
        say!("Deletion of requested share groups ({deleted}) was successful.");
        return Ok(());
    }
    print_error("Deletion of some share groups failed:");
    failures.iter().for_each(|line| say!("{line}"));
    if !deleted.is_empty() {
        say!("\nThese share groups were deleted successfully: {deleted}");
    }
    Ok(())
}

pub async fn delete_offsets(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    use ErrorCode::*;
    let topics: BTreeSet<&str> = parsed.values("topic").into_iter().collect();
    let topics: Vec<String> = topics.into_iter().map(String::from).collect();
    let outcomes = admin.delete_share_group_offsets(parsed.required("group")?, &topics).await;
    let outcomes = outcomes
        .unwrap_or_else(|error| topics.iter().map(|topic| (topic.clone(), Err(error.clone()))).collect());
    if let Some(error) = outcomes.values().find_map(|outcome| outcome.as_ref().err()) {
        match error.code() {
            Some(InvalidGroupId | GroupIdNotFound | GroupAuthorizationFailed | NonEmptyGroup) => {
                print_error(&error.to_string())
            }
            Some(TopicAuthorizationFailed | UnknownTopicOrPartition) => crate::tool_exit::note_failure(),
            _ => print_error(&format!("Encounter some unknown error: {}", java_text(error))),
        }
    }
    let width = width(outcomes.keys().map(String::as_str));
    say!("\n{:width$} STATUS", "TOPIC");
    for (topic, outcome) in outcomes {
        say!(
            "{topic:width$} {}",
            outcome.map_or_else(|error| format!("Error: {error}"), |()| "Successful".to_owned())
        );
    }
    Ok(())
}

pub async fn reset(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let name = parsed.required("group")?;
    let refusal = match admin.describe_share_group(name).await {
        Ok((_, group)) if matches!(&*group.group_state, "Empty" | "Dead") => None,
        Ok(_) => Some(format!("Share group '{name}' is not empty.")),
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => None,
        Err(error) => Some(error.to_string()),
    };
    if let Some(text) = refusal {
        eprintln!("{text}");
        return Err(ToolExit::Code(1));
    }
    let partitions: Vec<TopicAndPartition> = if parsed.has("topic") {
        topic_partitions(admin, &parsed.values("topic"), |_, error| Err(error.into())).await?
    } else {
        let known = admin.share_group_offsets(name).await?.into_keys();
        known.map(|partition| (partition.topic.to_string(), partition.partition)).collect()
    };
    check_existence(admin, &partitions).await?;
    let plan = plan::scenario(admin, parsed, partitions, &BTreeMap::new()).await?;
    if parsed.has("execute") {
        let offsets = plan.iter().map(|((topic, partition), offset)| {
            (TopicPartition { topic: topic.as_str().into(), partition: *partition }, *offset)
        });
        admin
            .alter_share_group_offsets(name, &offsets.collect())
            .await?
            .into_values()
            .try_for_each(|outcome| outcome)?;
    }
    show(&BTreeMap::from([(name.to_owned(), plan)]));
    Ok(())
}

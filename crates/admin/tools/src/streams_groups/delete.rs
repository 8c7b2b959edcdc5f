//! `--delete` and `--delete-offsets`: deletes groups with their internal topics, or the offsets of input topics.

use client::Error;
use client::GroupListing;
use protocol::ErrorCode;

use super::{group, list};
use crate::ToolExit;
use crate::admin::{Admin, java_text};
use crate::consumer_groups::delete::offsets_of;
use crate::consumer_groups::print_error;
use crate::options::Parsed;
use crate::output::say;

pub async fn groups(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let listed = list::listed(admin, parsed).await?;
    let (mut deleted, mut failed, mut topic_outcomes) = (Vec::new(), Vec::new(), Vec::new());
    for name in list::selected(admin, parsed).await? {
        // DeleteGroups would delete a group of any type, so check first that this is a streams group.
        let Some(group) = listed.iter().find(|group| group.group_id == name) else {
            let reason = format!("Group '{name}' does not exist or is not a streams group.");
            failed.push((name, format!("java.lang.IllegalArgumentException: {reason}")));
            continue;
        };
        match delete_group(admin, group, parsed.has("delete-all-internal-topics")).await {
            Ok(topics) => {
                if !topics.is_empty() {
                    topic_outcomes.push((name.clone(), delete_topics(admin, &topics).await));
                }
                deleted.push(name);
            }
            Err(error) => failed.push((name, java_text(&error))),
        }
    }
    print_group_outcomes(&deleted, &failed);
    print_topic_outcomes(&topic_outcomes);
    Ok(())
}

/// Deletes a group, and returns the internal topics that are to be deleted with it.
async fn delete_group(admin: &Admin, group: &GroupListing, with_topics: bool) -> Result<Vec<String>, Error> {
    let name = &group.group_id;
    if group.group_state != "Empty" {
        return Err(Error::Broker(
            ErrorCode::NonEmptyGroup,
            Some(format!("Streams group '{name}' is not EMPTY.")),
        ));
    }
    let topics = match with_topics {
        true => group::deletable_topics(&admin.describe_streams_group(name).await?.1),
        false => Vec::new(),
    };
    admin.delete_group(name).await.map(|()| topics)
}

async fn delete_topics(admin: &Admin, topics: &[String]) -> Result<(), Error> {
    let mut outcome = Ok(());
    for topic in topics {
        match admin.delete_topics(std::slice::from_ref(topic)).await {
            // A reset of the group may have deleted the topic already.
            Ok(_) | Err(Error::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {}
            Err(error) => {
                say!("Failed to delete internal topic: {topic}");
                outcome = Err(error);
            }
        }
    }
    outcome
}

fn print_group_outcomes(deleted: &[String], failed: &[(String, String)]) {
    let names = deleted.join("', '");
    if failed.is_empty() {
        return say!("Deletion of requested streams groups ('{names}') was successful.");
    }
    print_error("Deletion of some streams groups failed:");
    failed.iter().for_each(|(name, reason)| say!("* Group '{name}' could not be deleted due to: {reason}"));
    if !deleted.is_empty() {
        say!("\nThese streams groups were deleted successfully: '{names}'.");
    }
}

fn print_topic_outcomes(outcomes: &[(String, Result<(), Error>)]) {
    if outcomes.iter().any(|(_, outcome)| outcome.is_err()) {
        crate::tool_exit::note_failure();
        say!("Deletion of some associated internal topics failed:");
        for (name, outcome) in outcomes {
            let Err(error) = outcome else { continue };
            say!(
                "* Internal topics of the streams group '{name}' could not be deleted due to: {}",
                java_text(error)
            );
        }
    } else if !outcomes.is_empty() {
        let names: Vec<&str> = outcomes.iter().map(|(name, _)| name.as_str()).collect();
        say!(
            "Deletion of associated internal topics of the streams groups ('{}') was successful.",
            names.join("', '")
        );
    }
}

pub async fn offsets(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let name = parsed.required("group")?;
    if !parsed.has("all-input-topics") {
        return offsets_of(admin, name, &parsed.values("input-topic")).await;
    }
    let partitions = group::input_partitions(admin, name).await?;
    let arguments: Vec<String> =
        partitions.iter().map(|(topic, partition)| format!("{topic}:{partition}")).collect();
    offsets_of(admin, name, &arguments.iter().map(String::as_str).collect::<Vec<_>>()).await
}

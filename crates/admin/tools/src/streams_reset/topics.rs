//! Finds the application's internal topics by their names, and deletes them.

use std::collections::BTreeSet;

use protocol::ErrorCode;

use super::Reset;
use crate::ToolExit;
use crate::admin::{Admin, java_text};
use crate::consumer_groups::{java_error, list_groups};
use crate::output::say;
use crate::streams_groups::has_generated_name;

/// The topics to delete. An input topic is kept even if it has the name of an internal topic.
pub fn select(reset: &Reset<'_>, existing: &BTreeSet<String>) -> Result<Vec<String>, ToolExit> {
    let is_internal = |topic: &str| {
        has_generated_name(topic, reset.application_id)
            && !reset.inputs.contains(&topic)
            && !reset.intermediates.contains(&topic)
    };
    if reset.internals.is_empty() {
        return Ok(existing.iter().filter(|topic| is_internal(topic)).cloned().collect());
    }
    if !reset.internals.iter().all(|topic| existing.contains(*topic) && is_internal(topic)) {
        return Err(ToolExit::error(
            "java.lang.IllegalArgumentException: Invalid topic specified in the --internal-topics option. Ensure that \
             the topics specified are all internal topics. Do a dry run without the --internal-topics option to see the \
             list of all internal topics that can be deleted.",
        ));
    }
    Ok(reset.internals.iter().map(|topic| (*topic).to_owned()).collect())
}

/// Removes the topics that may belong to a group with a longer id: those of `orders-v2` begin like those of `orders`.
pub async fn spare_others(
    admin: &Admin,
    reset: &Reset<'_>,
    topics: &mut Vec<String>,
) -> Result<(), ToolExit> {
    if !reset.internals.is_empty() {
        return Ok(());
    }
    let groups = list_groups(admin, &[], &[]).await.map_err(|error| java_error(&error))?;
    for id in groups.iter().map(|group| &*group.group_id).filter(|id| id.len() > reset.application_id.len()) {
        for topic in topics.extract_if(.., |topic| has_generated_name(topic, id)) {
            eprintln!(
                "Keeping {topic}, which may belong to the application {id}. To delete it, use --internal-topics."
            );
        }
    }
    Ok(())
}

pub async fn delete(admin: &Admin, reset: &Reset<'_>, topics: &[String]) -> Result<(), ToolExit> {
    let how = if reset.internals.is_empty() { "inferred" } else { "specified" };
    say!("Deleting {how} internal topics [{}]", topics.join(", "));
    let mut has_failed = false;
    for topic in topics.iter().filter(|_| !reset.is_dry_run) {
        if let Err(error) = admin.delete_topics(std::slice::from_ref(topic)).await
            && error.code() != Some(ErrorCode::UnknownTopicOrPartition)
        {
            eprintln!("ERROR: deleting topic {topic}\n{}", java_text(&error));
            has_failed = true;
        }
    }
    if has_failed {
        return Err(ToolExit::error(
            "java.lang.RuntimeException: Encountered an error deleting one or more topics",
        ));
    }
    say!("Done.");
    Ok(())
}

//! `--delete` and `--delete-offsets`: deletes groups, or a group's offsets of some topics.

use std::sync::Mutex;

use client::Error;
use protocol::ErrorCode;

use super::{java_error, print_error, selected_groups, topic_partitions};
use crate::ToolExit;
use crate::admin::{Admin, java_text, to_client};
use crate::options::Parsed;
use crate::output::say;

pub async fn groups(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let (mut deleted, mut failed) = (Vec::new(), Vec::new());
    for group in selected_groups(admin, parsed).await? {
        match admin.delete_group(&group).await {
            Ok(()) => deleted.push(group),
            Err(error) => failed.push((group, error)),
        }
    }
    if failed.is_empty() {
        print_success(&deleted);
        return Ok(());
    }
    print_error("Deletion of some consumer groups failed:");
    for (group, error) in failed {
        say!("* Group '{group}' could not be deleted due to: {}", java_text(&error));
    }
    if !deleted.is_empty() {
        say!("\nThese consumer groups were deleted successfully: {}", quoted(&deleted));
    }
    Ok(())
}

pub fn print_success(deleted: &[String]) {
    say!("Deletion of requested consumer groups ({}) was successful.", quoted(deleted));
}

fn quoted(groups: &[String]) -> String {
    Vec::from_iter(groups.iter().map(|group| format!("'{group}'"))).join(", ")
}

pub async fn offsets(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    offsets_of(admin, parsed.required("group")?, &parsed.values("topic")).await
}

/// Deletes the offsets of topics that are given as `topic` or `topic:0,1`, and prints the outcome of each partition.
pub async fn offsets_of(admin: &Admin, group: &str, topics: &[&str]) -> Result<(), ToolExit> {
    // Topics that do not exist are printed after all others, one row each.
    let missing = Mutex::new(Vec::new());
    let on_missing = |topic: &str, error: Error| {
        missing.lock().map(|mut rows| rows.push((topic.to_owned(), java_text(&error)))).unwrap_or_default();
        Ok(())
    };
    let topic_partitions = topic_partitions(admin, topics, on_missing).await?;
    let wanted: Vec<_> = topic_partitions.iter().map(to_client).collect();
    let (group_outcome, mut outcomes) = match admin.delete_group_offsets(group, &wanted).await {
        Ok(outcomes) => (Ok(()), outcomes),
        Err(error @ Error::Broker(..)) => (Err(error), Default::default()),
        Err(error) => return Err(java_error(&error)),
    };
    let some_failed = outcomes.values().any(Result::is_err);
    match &group_outcome {
        Err(error) => match error.code() {
            Some(
                ErrorCode::InvalidGroupId
                | ErrorCode::GroupIdNotFound
                | ErrorCode::GroupAuthorizationFailed
                | ErrorCode::NonEmptyGroup,
            ) => print_error(&error.to_string()),
            _ => print_error(&format!("Encountered some unknown error: {error}")),
        },
        Ok(()) if some_failed => {
            print_error("Encountered some partition-level error, see the follow-up details.");
        }
        Ok(()) => say!("Request succeeded for deleting offsets from group {group}."),
    }
    let mut rows = Vec::new();
    for topic_partition in topic_partitions {
        let outcome = match &group_outcome {
            Err(error) => Err(error.clone()),
            Ok(()) => outcomes.remove(&to_client(&topic_partition)).unwrap_or(Ok(())),
        };
        let status = match outcome {
            Ok(()) => "Successful".to_owned(),
            Err(error) => format!("Error: {}", java_text(&error)),
        };
        rows.push((topic_partition.0, topic_partition.1.to_string(), status));
    }
    rows.sort_by(|a, b| a.0.cmp(&b.0));
    let missing = missing.into_inner().unwrap_or_default();
    if !missing.is_empty() {
        crate::tool_exit::note_failure();
    }
    rows.extend(missing.into_iter().map(|(topic, error)| (topic, "-".to_owned(), format!("Error: {error}"))));
    let width = rows.iter().map(|row| row.0.chars().count()).max().unwrap_or(0).max(15);
    say!("\n{:width$} {:10} {:15}", "TOPIC", "PARTITION", "STATUS");
    for (topic, partition, status) in rows {
        say!("{topic:width$} {partition:10} {status:15}");
    }
    Ok(())
}

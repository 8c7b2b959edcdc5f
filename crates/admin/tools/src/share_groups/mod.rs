//! kafka-share-groups: lists, describes and deletes share groups (KIP-932), and resets and deletes their offsets. As in
//! Kafka's tool, errors from the cluster are printed on standard output and the exit code is 0.

mod change;
mod describe;
mod json;
mod options;

use std::process::ExitCode;

use client::GroupListing;

use crate::ToolExit;
use crate::admin::Admin;
use crate::connecting::block_on;
use crate::consumer_groups::{cluster, java_error, list_groups, print_error, selected_groups};
use crate::options::Parsed;
use crate::streams_groups::list::print_list;

pub use options::COMMAND_LINE;

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let action = options::check(parsed)?;
    let outcome = cluster(parsed).and_then(|cluster| {
        block_on(async {
            let admin = &crate::admin::connect_to(cluster, "listNodes").await?;
            match action {
                _ if parsed.has("json") => json::run(admin, parsed).await,
                "list" => listed(admin, parsed).await.map(|groups| print_list(&groups, parsed.has("state"))),
                "describe" => describe::run(admin, parsed).await,
                "delete" => change::delete(admin, parsed).await,
                "delete-offsets" => change::delete_offsets(admin, parsed).await,
                _ => change::reset(admin, parsed).await,
            }
        })
    });
    match outcome {
        Err(ToolExit::Error(message)) if !parsed.has("json") => {
            print_error(&format!("Executing share group command failed due to {message}"));
            Ok(())
        }
        other => other,
    }
}

/// The share groups whose state matches --state.
async fn listed(admin: &Admin, parsed: &Parsed) -> Result<Vec<GroupListing>, ToolExit> {
    let groups = list_groups(admin, &options::states(parsed)?, &["Share"]).await;
    let mut groups = groups.map_err(|error| java_error(&error))?;
    // Drop groups without a type. They are classic groups listed by an old broker.
    groups.retain(|group| !group.group_type.is_empty());
    Ok(groups)
}

/// The groups given with --group, or every share group for --all-groups. They are sorted.
async fn selected(admin: &Admin, parsed: &Parsed) -> Result<Vec<String>, ToolExit> {
    let mut names = match parsed.has("all-groups") {
        true => listed(admin, parsed).await?.into_iter().map(|group| group.group_id).collect(),
        false => selected_groups(admin, parsed).await?,
    };
    names.sort_unstable();
    Ok(names)
}

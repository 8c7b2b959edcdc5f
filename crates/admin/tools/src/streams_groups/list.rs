//! Implements `--list`, and selects the groups that the other actions work on.

use client::GroupListing;

use super::options;
use crate::ToolExit;
use crate::admin::Admin;
use crate::consumer_groups::{java_error, list_groups, selected_groups};
use crate::options::Parsed;
use crate::output::say;

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    listed(admin, parsed).await.map(|groups| print_list(&groups, parsed.has("state")))
}

pub fn print_list(groups: &[GroupListing], with_states: bool) {
    if !with_states {
        return groups.iter().for_each(|group| say!("{}", group.group_id));
    }
    let width = super::describe::width(groups.iter().map(|group| group.group_id.as_str()));
    say!("{:width$} STATE", "GROUP");
    groups.iter().for_each(|group| say!("{:width$} {}", group.group_id.as_str(), group.group_state));
}

/// The streams groups whose state matches --state. The tool does the filtering itself, because Kafka's brokers do not
/// understand `NotReady` in a state filter.
pub async fn listed(admin: &Admin, parsed: &Parsed) -> Result<Vec<GroupListing>, ToolExit> {
    let states = options::states(parsed)?;
    let mut groups = list_groups(admin, &[], &["Streams"]).await.map_err(|error| java_error(&error))?;
    // Drop groups without a type. They are classic groups listed by an old broker.
    groups.retain(|group| !group.group_type.is_empty());
    groups.retain(|group| states.is_empty() || states.contains(&group.group_state.as_str()));
    Ok(groups)
}

/// The groups given with --group, or every streams group for --all-groups.
pub async fn selected(admin: &Admin, parsed: &Parsed) -> Result<Vec<String>, ToolExit> {
    if !parsed.has("all-groups") {
        return selected_groups(admin, parsed).await;
    }
    Ok(listed(admin, parsed).await?.into_iter().map(|group| group.group_id).collect())
}

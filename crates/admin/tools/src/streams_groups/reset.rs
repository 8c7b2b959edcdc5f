//! `--reset-offsets`: computes new offsets for the input topics of groups without members. With --execute it commits
//! them, and then deletes internal topics on request.

use std::collections::BTreeMap;

use protocol::ErrorCode;
use protocol::messages::streams_group_describe_response::DescribedGroup;

use super::{group, list};
use crate::ToolExit;
use crate::admin::{Admin, java_text};
use crate::consumer_groups::plan::{self, Plan};
use crate::consumer_groups::reset::{check_existence, check_inactive, export, read_file, require_scenario};
use crate::consumer_groups::{java_error, offsets, print_error, topic_partitions};
use crate::options::Parsed;
use crate::output::say;

struct Reset {
    plan: Plan,
    /// `None` if the group does not exist yet.
    described: Option<DescribedGroup>,
}

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    // All plans come first, so that a failed lookup leaves every group as it is.
    let mut resets = BTreeMap::new();
    for name in list::selected(admin, parsed).await? {
        let reset = prepare(admin, parsed, &name).await?;
        resets.insert(name, reset);
    }
    let mut plans = BTreeMap::new();
    for (name, reset) in resets {
        // If the reset is refused, keep the internal topics: without a reset, the application could not rebuild its state.
        if let Some(reset) = &reset
            && parsed.has("execute")
        {
            execute(admin, parsed, &name, reset).await?;
        }
        plans.insert(name, reset.map(|reset| reset.plan).unwrap_or_default());
    }
    if parsed.has("export") {
        export(&plans, parsed.values("group").len() == 1);
        return Ok(());
    }
    say!("");
    if !plans.is_empty() {
        say!("{:30} {:30} {:10} {:15}", "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET");
    }
    for (name, plan) in plans {
        plan.iter().for_each(|((topic, partition), offset)| {
            say!("{name:30} {topic:30} {partition:<10} {offset:<15}")
        });
    }
    Ok(())
}

/// Prints an error and returns `None` if the reset is refused.
async fn prepare(admin: &Admin, parsed: &Parsed, name: &str) -> Result<Option<Reset>, ToolExit> {
    let described = match admin.describe_streams_group(name).await {
        Ok((_, group)) if !check_inactive(name, &group.group_state) => return Ok(None),
        Ok((_, group)) => Some(group),
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => None,
        Err(error) => return Err(java_error(&error)),
    };
    Ok(plan_group(admin, parsed, name).await?.map(|plan| Reset { plan, described }))
}

async fn execute(admin: &Admin, parsed: &Parsed, name: &str, reset: &Reset) -> Result<(), ToolExit> {
    offsets::commit(admin, name, &reset.plan).await.map_err(|error| java_error(&error))?;
    if let Some(group) = &reset.described {
        delete_internal_topics(admin, parsed, group).await;
    }
    Ok(())
}

/// Computes the new offsets of one group. Prints an error and returns `None` if the command line cannot be applied to
/// that group.
async fn plan_group(admin: &Admin, parsed: &Parsed, name: &str) -> Result<Option<Plan>, ToolExit> {
    if let Some(path) = parsed.value("from-file")? {
        let Some(wanted) = read_file(path, &parsed.values("group"))?.remove(name) else {
            print_error(&format!("No reset plan for group {name} found"));
            return Ok(None);
        };
        return plan::limit_to_log(admin, wanted).await.map(Some);
    }
    let partitions = if parsed.has("all-input-topics") {
        group::input_partitions(admin, name).await?
    } else if parsed.has("input-topic") {
        topic_partitions(admin, &parsed.values("input-topic"), |_, error| Err(error.into())).await?
    } else {
        return Err(ToolExit::usage(
            "One of the reset scopes should be defined: --all-input-topics, --input-topic.",
        ));
    };
    check_existence(admin, &partitions).await?;
    require_scenario(parsed)?;
    let committed = group::committed(admin, name).await?;
    if !partitions.iter().all(|partition| committed.contains_key(partition)) {
        print_error(&format!("One or more topics are not part of the group '{name}'."));
        return Ok(None);
    }
    plan::scenario(admin, parsed, partitions, &committed).await.map(Some)
}

async fn delete_internal_topics(admin: &Admin, parsed: &Parsed, group: &DescribedGroup) {
    let topics = match parsed.has("delete-all-internal-topics") {
        true => group::deletable_topics(group),
        false => parsed.values("delete-internal-topic").into_iter().map(str::to_owned).collect(),
    };
    if !topics.is_empty()
        && let Err(error) = admin.delete_topics(&topics).await
    {
        let reason = match error.code() {
            Some(ErrorCode::UnknownTopicOrPartition) => "because the topics do not exist.".to_owned(),
            _ => format!("due to {}", java_text(&error)),
        };
        print_error(&format!("Deleting internal topics for group '{}' failed {reason}", group.group_id));
    }
}

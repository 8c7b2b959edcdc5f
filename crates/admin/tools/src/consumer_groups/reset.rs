//! `--reset-offsets`: computes new offsets for each group without members, prints or exports them, and
//! commits them with --execute.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use protocol::ErrorCode;

use super::options::SCENARIOS;
use super::{java_error, offsets, plan, print_error, selected_groups, topic_partitions, uncommitted, view};
use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition};
use crate::options::Parsed;
use crate::output::say;

/// The new offsets of a group.
type Plan = Vec<(TopicAndPartition, i64)>;

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let mut plans: BTreeMap<String, Plan> = BTreeMap::new();
    let file = parsed.value("from-file")?.map(|path| read_file(path, &parsed.values("group"))).transpose()?;
    for group in selected_groups(admin, parsed).await? {
        let state = match view::group(admin, &group).await {
            Ok(found) => found.state,
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => "Empty".to_owned(),
            Err(error) => return Err(java_error(&error)),
        };
        if !check_inactive(&group, &state) {
            continue;
        }
        let plan = plan_group(admin, parsed, &group, file.as_ref()).await?;
        plans.insert(group, plan);
    }
    // All plans come first, so that a failed lookup leaves every group as it is.
    if parsed.has("execute") {
        for (group, plan) in &plans {
            offsets::commit(admin, group, plan).await.map_err(|error| java_error(&error))?;
        }
    }
    print(parsed, &plans);
    Ok(())
}

pub fn print(parsed: &Parsed, plans: &BTreeMap<String, Plan>) {
    if parsed.has("export") { export(plans, parsed.values("group").len() == 1) } else { show(plans) }
}

/// Returns whether the offsets of a group in this state may be reset, and prints an error if not.
pub fn check_inactive(group: &str, state: &str) -> bool {
    let is_inactive = matches!(state, "Empty" | "Dead");
    if !is_inactive {
        print_error(&format!(
            "Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}."
        ));
    }
    is_inactive
}

async fn plan_group(
    admin: &Admin,
    parsed: &Parsed,
    group: &str,
    file: Option<&BTreeMap<String, Plan>>,
) -> Result<Plan, ToolExit> {
    if let Some(file) = file {
        let Some(wanted) = file.get(group) else { return Ok(Vec::new()) };
        return plan::limit_to_log(admin, wanted.clone()).await;
    }
    if !parsed.has("all-topics") && !parsed.has("topic") {
        return Err(ToolExit::usage("One of the reset scopes should be defined: --all-topics, --topic."));
    }
    let committed = offsets::committed(admin, group).await.map_err(|error| java_error(&error))?;
    let topic_partitions: Vec<TopicAndPartition> = if parsed.has("all-topics") {
        all_topics(admin, parsed, group, committed.keys().cloned().collect()).await?
    } else {
        topic_partitions(admin, &parsed.values("topic"), |_, error: Error| Err(error.into())).await?
    };
    check_existence(admin, &topic_partitions).await?;
    require_scenario(parsed)?;
    plan::scenario(admin, parsed, topic_partitions, &committed).await
}

/// The partitions for --all-topics, from those with a committed offset.
async fn all_topics(
    admin: &Admin,
    parsed: &Parsed,
    group: &str,
    mut partitions: BTreeSet<TopicAndPartition>,
) -> Result<Vec<TopicAndPartition>, ToolExit> {
    let others = uncommitted::other_partitions(admin, &partitions).await?;
    // There is no offset to shift, and --to-current would skip the records by committing the end.
    if parsed.has("shift-by") || parsed.has("to-current") {
        uncommitted::warn(group, &others, "They stay without one.");
    } else if parsed.has("all-partitions") {
        partitions.extend(others);
    } else {
        uncommitted::warn(group, &others, "To reset them too, add --all-partitions.");
    }
    Ok(partitions.into_iter().collect())
}

pub fn require_scenario(parsed: &Parsed) -> Result<(), ToolExit> {
    if SCENARIOS.iter().all(|scenario| !parsed.has(scenario)) {
        let scenarios: Vec<String> = SCENARIOS.iter().map(|scenario| format!("[{scenario}]")).collect();
        let scenarios = scenarios.join(", ");
        return Err(ToolExit::usage(format!(
            "Option '[reset-offsets]' requires one of the following scenarios: [{scenarios}]"
        )));
    }
    Ok(())
}

/// Refuses partitions that do not exist.
pub async fn check_existence(admin: &Admin, topic_partitions: &[TopicAndPartition]) -> Result<(), ToolExit> {
    let mut names: Vec<&str> = topic_partitions.iter().map(|(topic, _)| topic.as_str()).collect();
    names.dedup();
    let metadata = admin.metadata(Some(&names)).await?;
    let missing = topic_partitions.iter().filter(|(topic, partition)| {
        let topic = metadata.topics.iter().find(|one| one.name.as_deref() == Some(topic));
        topic.is_none_or(|topic| topic.partitions.iter().all(|one| one.partition_index != *partition))
    });
    let missing: Vec<String> = missing.map(|(topic, partition)| format!("{topic}-{partition}")).collect();
    match missing.is_empty() {
        true => Ok(()),
        false => Err(ToolExit::error(format!("The partitions \"{}\" do not exist", missing.join(",")))),
    }
}

/// Reads lines of `topic,partition,offset` if there is one group, or else of `group,topic,partition,offset`.
pub fn read_file(path: &str, groups: &[&str]) -> Result<BTreeMap<String, Plan>, ToolExit> {
    let text = crate::json_input::file(path).map_err(|words| {
        ToolExit::Error(crate::short_forms::worded(format!("java.io.IOException: {words}"), words))
    })?;
    read_rows(&text, groups.first().copied().filter(|_| groups.len() == 1)).map_err(|line| {
        ToolExit::error(format!("the line '{line}' of {path} is not [group,]topic,partition,offset"))
    })
}

fn read_rows(text: &str, group: Option<&str>) -> Result<BTreeMap<String, Plan>, String> {
    let mut plans: BTreeMap<String, Plan> = BTreeMap::new();
    // --export prints its warnings among the rows, as Kafka's tool does.
    let is_row = |line: &&str| !line.trim().is_empty() && !line.starts_with("Warn: Partition ");
    for line in text.split(['\n', '\r']).filter(is_row) {
        let cells: Vec<&str> = line.split(',').map(|cell| cell.trim().trim_matches('"')).collect();
        let (group, topic, partition, offset) = match (cells.as_slice(), group) {
            ([topic, partition, offset], Some(group)) => (group, topic, partition, offset),
            ([group, topic, partition, offset], _) => (*group, topic, partition, offset),
            _ => return Err(line.to_owned()),
        };
        let (Ok(partition), Ok(offset)) = (partition.parse(), offset.parse()) else {
            return Err(line.to_owned());
        };
        plans.entry(group.to_owned()).or_default().push((((*topic).to_owned(), partition), offset));
    }
    Ok(plans)
}

pub fn show(plans: &BTreeMap<String, Plan>) {
    let group_width = plans.keys().map(|group| group.chars().count()).max().unwrap_or(0).max(15);
    let topics = plans.values().flatten().map(|((topic, _), _)| topic.chars().count());
    let topic_width = topics.max().unwrap_or(0).max(15);
    say!("\n{:group_width$} {:topic_width$} {:10} NEW-OFFSET", "GROUP", "TOPIC", "PARTITION");
    for (group, plan) in plans {
        for ((topic, partition), offset) in plan {
            say!("{group:group_width$} {topic:topic_width$} {partition:<10} {offset}");
        }
    }
}

pub fn export(plans: &BTreeMap<String, Plan>, one_group: bool) {
    for (group, plan) in plans {
        for ((topic, partition), offset) in plan {
            let group = if one_group { String::new() } else { format!("{group},") };
            say!("{group}{topic},{partition},{offset}");
        }
    }
    say!("");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_rows_name_the_group_if_there_are_several() {
        let plan = |offset| vec![(("t".to_owned(), 0), offset)];
        assert_eq!(
            read_rows("\nWarn: Partition 0 is empty.\nt,0,5\n", Some("g")),
            Ok(BTreeMap::from([("g".to_owned(), plan(5))]))
        );
        let two = BTreeMap::from([("g".to_owned(), plan(5)), ("h".to_owned(), plan(6))]);
        assert_eq!(read_rows("g,t,0,5\rh,\"t\",0,6\n", None), Ok(two));
        for bad in ["t;0;5", "t,0", "t,x,5"] {
            assert_eq!(read_rows(bad, Some("g")), Err(bad.to_owned()));
        }
    }
}

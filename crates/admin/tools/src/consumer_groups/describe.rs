//! `--describe`: prints offsets and lag, members, or the state of groups, in Kafka's columns.

use std::collections::{BTreeMap, BTreeSet};

use cluster_view::committed::Committed;
use cluster_view::groups::GroupKind;
use cluster_view::lag::{self, Position};

use super::view::{Group, Member};
use super::{java_error, offsets, print_error, selected_groups, uncommitted, view};
use crate::ToolExit;
use crate::admin::{Admin, TopicAndPartition};
use crate::options::Parsed;
use crate::output::say;

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let mut groups = Vec::new();
    for name in selected_groups(admin, parsed).await? {
        let group = view::group(admin, &name).await.map_err(|error| java_error(&error))?;
        groups.push((name, group));
    }
    for (name, group) in &groups {
        let has_offsets = !parsed.has("members") && !parsed.has("state");
        let rows = if has_offsets { rows(admin, parsed, name, group).await? } else { Vec::new() };
        print(parsed, name, group, &rows);
    }
    Ok(())
}

pub fn print(parsed: &Parsed, name: &str, group: &Group, rows: &[Row]) {
    if !print_state(name, &group.state) {
        return;
    }
    let verbose = parsed.has("verbose");
    let lines = if parsed.has("members") {
        members(name, group, verbose)
    } else if parsed.has("state") {
        state(name, group, verbose)
    } else if rows.is_empty() {
        Vec::new()
    } else {
        table(name, rows, verbose)
    };
    for line in lines {
        say!("{line}");
    }
}

/// Prints a message if the group is missing, empty or rebalancing. Returns false if the group does not exist.
fn print_state(name: &str, state: &str) -> bool {
    match state {
        "Dead" => print_error(&format!("Consumer group '{name}' does not exist.")),
        "Empty" => eprintln!("\nConsumer group '{name}' has no active members."),
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
            eprintln!("\nWarning: Consumer group '{name}' is rebalancing.");
        }
        _ => {}
    }
    state != "Dead"
}

/// One row of the offsets table, for one partition of a group. Fields that are `None` are printed as `-`.
#[derive(Clone, Debug, Default)]
pub struct Row {
    pub topic_partition: TopicAndPartition,
    pub leader_epoch: Option<i32>,
    pub committed: Option<i64>,
    pub end: Option<i64>,
    pub lag: Option<i64>,
    /// The member that reads the partition: its id, host and client id.
    pub consumer: Option<(String, String, String)>,
}

/// The rows of a consumer group.
pub async fn rows(admin: &Admin, parsed: &Parsed, name: &str, group: &Group) -> Result<Vec<Row>, ToolExit> {
    let committed = offsets::committed(admin, name).await.map_err(|error| java_error(&error))?;
    let mut rows =
        rows_of(admin, parsed, name, group, GroupKind::Classic, offsets::for_view(&committed)).await?;
    for row in &mut rows {
        row.leader_epoch = committed.get(&row.topic_partition).and_then(|committed| committed.leader_epoch);
    }
    Ok(rows)
}

/// The partitions that are assigned to members come first, grouped by member. They are followed by the others.
pub async fn rows_of(
    admin: &Admin,
    parsed: &Parsed,
    name: &str,
    group: &Group,
    kind: GroupKind,
    committed: Vec<Committed>,
) -> Result<Vec<Row>, ToolExit> {
    let offsets = committed.iter().map(|one| ((one.topic.to_string(), one.partition), one.offset));
    let offsets = BTreeMap::from_iter(offsets);
    let mut topic_partitions: BTreeSet<TopicAndPartition> = offsets.keys().cloned().collect();
    topic_partitions.extend(group.members.iter().flat_map(|member| member.assigned.iter().cloned()));
    let positions = offsets::positions(admin, kind, committed, &topic_partitions).await?;
    let others = Vec::from_iter(positions.keys().filter(|one| !topic_partitions.contains(*one)).cloned());
    if parsed.has("all-partitions") {
        topic_partitions.extend(others);
    } else {
        uncommitted::warn(name, &others, "To see their lag, add --all-partitions.");
    }
    if crate::own_command::is_running() {
        warn_of_deleted(name, positions.values());
    }
    let lag = |position: &Position| match kind {
        GroupKind::Share => position.lag,
        _ if parsed.has("all-partitions") => lag::unread(position.committed, position.start, position.end),
        _ => lag::unread(position.committed, None, position.end),
    };
    let row = |topic_partition: &TopicAndPartition, consumer: Option<(String, String, String)>| Row {
        topic_partition: topic_partition.clone(),
        leader_epoch: None,
        committed: offsets.get(topic_partition).copied(),
        end: positions.get(topic_partition).and_then(|position| position.end),
        lag: positions.get(topic_partition).and_then(lag),
        consumer,
    };
    // A partition of a share group has no single owner.
    let mut members = if kind == GroupKind::Share { Vec::new() } else { Vec::from_iter(&group.members) };
    members.sort_by(|a, b| b.assigned.len().cmp(&a.assigned.len()).then_with(|| a.id.cmp(&b.id)));
    let mut rows = Vec::new();
    let mut assigned: BTreeSet<&TopicAndPartition> = BTreeSet::new();
    for member in members {
        for topic_partition in &member.assigned {
            assigned.insert(topic_partition);
            let consumer = (member.id.clone(), member.host.clone(), member.client.clone());
            rows.push(row(topic_partition, Some(consumer)));
        }
    }
    let unassigned = topic_partitions.iter().filter(|topic_partition| !assigned.contains(topic_partition));
    rows.extend(unassigned.map(|topic_partition| row(topic_partition, None)));
    Ok(rows)
}

/// The lag counts the records that were deleted before the group read them, so the table does not show the loss.
fn warn_of_deleted<'a>(group: &str, positions: impl Iterator<Item = &'a Position>) {
    let missed = positions.filter_map(|position| Some((position, position.committed?, position.start?)));
    // A group that has read everything may have committed the offset of a last transaction marker.
    let missed = Vec::from_iter(missed.filter(|(_, committed, start)| start.saturating_sub(*committed) > 1));
    let Some((Position { topic, partition, .. }, committed, start)) = missed.first() else { return };
    eprintln!(
        "WARN In {}, records were deleted before the group '{group}' read them: {topic}-{partition} starts at offset \
         {start}, and the group is at {committed}. Raise the topic's retention, or let the group read sooner.",
        text::plural(missed.len(), "partition")
    );
}

fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// The width of a column: that of its longest cell, but at least `minimum`.
fn width<'a>(cells: impl Iterator<Item = &'a str>, minimum: usize) -> usize {
    cells.map(|cell| cell.chars().count()).max().unwrap_or(0).max(minimum)
}

fn table(name: &str, rows: &[Row], verbose: bool) -> Vec<String> {
    let consumer = |row: &Row| row.consumer.clone().unwrap_or_else(|| ("-".into(), "-".into(), "-".into()));
    let consumers: Vec<_> = rows.iter().map(consumer).collect();
    let group_width = name.chars().count().max(15);
    let topic_width = width(rows.iter().map(|row| row.topic_partition.0.as_str()), 15);
    let id_width = width(consumers.iter().map(|one| one.0.as_str()), 15);
    let host_width = width(consumers.iter().map(|one| one.1.as_str()), 15);
    let line = |topic: &str,
                partition: &str,
                epoch: &str,
                numbers: [&str; 3],
                consumer: [&str; 3],
                group: &str| {
        let epoch = if verbose { format!(" {epoch:15}") } else { String::new() };
        let [committed, end, lag] = numbers;
        let [id, host, client] = consumer;
        format!(
            "{group:group_width$} {topic:topic_width$} {partition:10}{epoch} {committed:15} {end:15} {lag:15} \
             {id:id_width$} {host:host_width$} {client}"
        )
    };
    let numbers = ["CURRENT-OFFSET", "LOG-END-OFFSET", "LAG"];
    let head =
        line("TOPIC", "PARTITION", "LEADER-EPOCH", numbers, ["CONSUMER-ID", "HOST", "CLIENT-ID"], "GROUP");
    let mut lines = vec![format!("\n{head}")];
    for (row, (id, host, client)) in rows.iter().zip(&consumers) {
        let (partition, epoch) = (row.topic_partition.1.to_string(), or_dash(row.leader_epoch));
        let (committed, end, lag) = (or_dash(row.committed), or_dash(row.end), or_dash(row.lag));
        lines.push(line(
            &row.topic_partition.0,
            &partition,
            &epoch,
            [&committed, &end, &lag],
            [id, host, client],
            name,
        ));
    }
    lines
}

/// Formats partitions grouped by topic, such as `t:0,1;u:2`.
fn assignment(topic_partitions: &[TopicAndPartition]) -> String {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in topic_partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    if topics.is_empty() {
        return "-".to_owned();
    }
    let topic =
        |(name, partitions): (&str, Vec<i32>)| format!("{name}:{}", crate::admin::joined(&partitions));
    topics.into_iter().map(topic).collect::<Vec<_>>().join(";")
}

fn members(name: &str, group: &Group, verbose: bool) -> Vec<String> {
    let members = &group.members;
    let mut lines = vec![String::new(); members.len() + 1];
    // Appends a column to all lines. A column without a minimum width is not padded.
    let mut column = |title: &str, minimum: usize, cell: &dyn Fn(&Member) -> String| {
        let cells: Vec<String> = std::iter::once(title.to_owned()).chain(members.iter().map(cell)).collect();
        let width = if minimum == 0 { 0 } else { width(cells.iter().map(String::as_str), minimum) };
        lines.iter_mut().zip(cells).for_each(|(line, cell)| line.push_str(&format!("{cell:width$} ")));
    };
    column("GROUP", 15, &|_| name.to_owned());
    column("CONSUMER-ID", 15, &|one| one.id.clone());
    if members.iter().any(|one| one.instance.is_some()) {
        column("GROUP-INSTANCE-ID", 17, &|one| one.instance.clone().unwrap_or_default());
    }
    column("HOST", 15, &|one| one.host.clone());
    column("CLIENT-ID", 15, &|one| one.client.clone());
    column("#PARTITIONS", 15, &|one| one.assigned.len().to_string());
    if verbose {
        column("CURRENT-EPOCH", 15, &|one| or_dash(one.epoch));
        column("CURRENT-ASSIGNMENT", 20, &|one| assignment(&one.assigned));
        column("TARGET-EPOCH", 15, &|_| or_dash(group.epochs.map(|(_, target)| target)));
        column("TARGET-ASSIGNMENT", 20, &|one| assignment(one.target.as_deref().unwrap_or_default()));
        let has_member = |upgraded| members.iter().any(|one| one.upgraded == Some(upgraded));
        if has_member(true) && has_member(false) {
            column("UPGRADED", 0, &|one| or_dash(one.upgraded));
        }
        // Remove the trailing space, which Kafka's tool prints only without --verbose.
        lines.iter_mut().for_each(|line| line.truncate(line.len() - 1));
    }
    lines.insert(0, String::new());
    lines
}

fn state(name: &str, group: &Group, verbose: bool) -> Vec<String> {
    let coordinator = format!("{}  ({})", group.coordinator.0, group.coordinator.1);
    let group_width = name.chars().count().max(15);
    let coordinator_width = coordinator.chars().count().max(25);
    let line = |group: &str,
                coordinator: &str,
                assignor: &str,
                state: &str,
                epochs: [&str; 2],
                count: &str| {
        let [epoch, target] = epochs;
        let epochs = if verbose { format!("{epoch:15} {target:25} ") } else { String::new() };
        format!(
            "{group:group_width$} {coordinator:coordinator_width$} {assignor:20} {state:20} {epochs}{count}"
        )
    };
    let epochs = ["GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"];
    let head = line("GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", epochs, "#MEMBERS");
    let assignor = if group.assignor.is_empty() { "-" } else { &group.assignor };
    let (epoch, target) =
        (or_dash(group.epochs.map(|both| both.0)), or_dash(group.epochs.map(|both| both.1)));
    let count = group.members.len().to_string();
    let row = line(name, &coordinator, assignor, &group.state, [&epoch, &target], &count);
    vec![format!("\n{head}"), row]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_printed_in_the_columns_of_kafka() {
        let topic_partition = |partition| ("alpha".to_owned(), partition);
        let rows = [
            Row {
                topic_partition: topic_partition(0),
                committed: Some(3),
                end: Some(5),
                lag: Some(2),
                ..Row::default()
            },
            Row { topic_partition: topic_partition(1), leader_epoch: Some(0), ..Row::default() },
        ];
        let expected = [
            "\nGROUP           TOPIC           PARTITION  LEADER-EPOCH    CURRENT-OFFSET  LOG-END-OFFSET  LAG             \
             CONSUMER-ID     HOST            CLIENT-ID",
            "g1              alpha           0          -               3               5               2               \
             -               -               -",
            "g1              alpha           1          0               -               -               -               \
             -               -               -",
        ];
        assert_eq!(table("g1", &rows, true), expected);
    }

    #[test]
    fn assignments_are_grouped_by_topic() {
        let topic_partitions = [("t", 0), ("t", 1), ("u", 2)].map(|(topic, one)| (topic.to_owned(), one));
        assert_eq!(assignment(&topic_partitions), "t:0,1;u:2");
        assert_eq!(assignment(&[]), "-");
    }
}

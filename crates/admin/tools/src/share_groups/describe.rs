//! `--describe`: prints the offsets, the members or the state of groups, in Kafka's columns.

use std::collections::BTreeMap;

use client::ShareOffset;
use protocol::messages::share_group_describe_response::{DescribedGroup, Member};
use types::TopicPartition;

use crate::ToolExit;
use crate::admin::{Admin, joined};
use crate::consumer_groups::{java_error, print_error};
use crate::options::Parsed;
use crate::output::say;
use crate::streams_groups::describe::{coordinator_id, width};

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let verbose = parsed.has("verbose");
    for (address, group) in groups(admin, parsed).await? {
        if parsed.has("state") {
            print_state(&group, &format!("{address}  ({})", coordinator_id(admin, &address).await?), verbose);
        } else if parsed.has("members") {
            print_members(&group, verbose);
        } else {
            let offsets = admin.share_group_offsets(&group.group_id).await;
            print_offsets(&group.group_id, &offsets.map_err(|error| java_error(&error))?, verbose);
        }
    }
    Ok(())
}

/// The selected groups with sorted members, each after the address of its coordinator.
pub async fn groups(admin: &Admin, parsed: &Parsed) -> Result<Vec<(String, DescribedGroup)>, ToolExit> {
    let mut groups = Vec::new();
    for name in super::selected(admin, parsed).await? {
        let (address, mut group) =
            admin.describe_share_group(&name).await.map_err(|error| java_error(&error))?;
        group.members.sort_by(|a, b| a.member_id.cmp(&b.member_id));
        groups.push((address, group));
    }
    Ok(groups)
}

fn note_missing_members(group: &DescribedGroup) {
    match group.group_state.as_str() {
        "Dead" => print_error(&format!("Share group '{}' does not exist.", group.group_id)),
        "Empty" => eprintln!("\nShare group '{}' has no active members.", group.group_id),
        _ => {}
    }
}

fn print_state(group: &DescribedGroup, coordinator: &str, verbose: bool) {
    note_missing_members(group);
    let (name_width, coordinator_width) = (width([group.group_id.as_str()]), coordinator.len().max(25));
    let print = |[name, coordinator, state, epoch, assignment_epoch, members]: [&str; 6]| {
        let epochs = if verbose { format!("{epoch:12} {assignment_epoch:17} ") } else { String::new() };
        say!("{name:name_width$} {coordinator:coordinator_width$} {state:15} {epochs}{members}");
    };
    say!("");
    print(["GROUP", "COORDINATOR (ID)", "STATE", "GROUP-EPOCH", "ASSIGNMENT-EPOCH", "#MEMBERS"]);
    let [epoch, assignment_epoch] =
        [group.group_epoch, group.assignment_epoch].map(|epoch| epoch.to_string());
    print([
        &group.group_id,
        coordinator,
        &group.group_state,
        &epoch,
        &assignment_epoch,
        &group.members.len().to_string(),
    ]);
}

fn print_members(group: &DescribedGroup, verbose: bool) {
    note_missing_members(group);
    if group.members.is_empty() {
        return;
    }
    let column = |cell: fn(&Member) -> &str| width(group.members.iter().map(cell));
    let (name_width, id_width) = (width([group.group_id.as_str()]), column(|member| &member.member_id));
    let (host_width, client_width) =
        (column(|member| &member.client_host), column(|member| &member.client_id));
    let print = |[name, id, host, client, count, epoch, assignment]: [&str; 7]| {
        let epoch = if verbose { format!("{epoch:13} ") } else { String::new() };
        say!(
            "{name:name_width$} {id:id_width$} {host:host_width$} {client:client_width$} {count:12} {epoch}{assignment}"
        );
    };
    say!("");
    print(["GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "MEMBER-EPOCH", "ASSIGNMENT"]);
    for member in &group.members {
        let assignment = assignment(member);
        let count = assignment.values().map(Vec::len).sum::<usize>().to_string();
        let mut topics: Vec<String> =
            assignment.iter().map(|(topic, partitions)| format!("{topic}:{}", joined(partitions))).collect();
        topics.sort_unstable();
        let epoch = member.member_epoch.to_string();
        print([
            &group.group_id,
            &member.member_id,
            &member.client_host,
            &member.client_id,
            &count,
            &epoch,
            &topics.join(";"),
        ]);
    }
}

/// The sorted partitions of each topic that the member has.
pub fn assignment(member: &Member) -> BTreeMap<&str, Vec<i32>> {
    let topics = member.assignment.topic_partitions.iter().filter(|topic| !topic.partitions.is_empty());
    let mut all: BTreeMap<_, _> =
        topics.map(|topic| (topic.topic_name.as_str(), topic.partitions.clone())).collect();
    all.values_mut().for_each(|partitions| partitions.sort_unstable());
    all
}

fn print_offsets(name: &str, offsets: &BTreeMap<TopicPartition, ShareOffset>, verbose: bool) {
    if offsets.is_empty() {
        return say!("\nShare group '{name}' has no offset information.");
    }
    let (name_width, topic_width) = (width([name]), width(offsets.keys().map(|partition| &*partition.topic)));
    let print = |[name, topic, partition, epoch, start, lag]: [&str; 6]| {
        let epoch = if verbose { format!("{epoch:13} ") } else { String::new() };
        say!("{name:name_width$} {topic:topic_width$} {partition:10} {epoch}{start:13} {lag}");
    };
    say!("");
    print(["GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "START-OFFSET", "LAG"]);
    for (partition, at) in offsets {
        let cell = |number: Option<i64>| {
            at.start_offset.and(number).map_or_else(|| "-".to_owned(), |number| number.to_string())
        };
        let [epoch, start, lag] = [at.leader_epoch.map(i64::from), at.start_offset, at.lag].map(cell);
        print([name, &partition.topic, &partition.partition.to_string(), &epoch, &start, &lag]);
    }
}

//! `--describe`: prints the lag, the members or the state of groups, in Kafka's columns.

use protocol::messages::streams_group_describe_response::{Assignment, DescribedGroup, Member};

use super::group::{self, Progress};
use super::list;
use crate::ToolExit;
use crate::admin::{Admin, joined};
use crate::consumer_groups::print_error;
use crate::options::Parsed;
use crate::output::say;

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let verbose = parsed.has("verbose");
    for name in list::selected(admin, parsed).await? {
        let (address, group) = group::describe(admin, &name).await?;
        if parsed.has("state") {
            print_state(&group, &format!("{address} ({})", coordinator_id(admin, &address).await?), verbose);
        } else if group.members.is_empty() {
            // Kafka's tool prints nothing for a group without members.
        } else if parsed.has("members") {
            print_members(&group, verbose);
        } else {
            print_offsets(&name, &group::progress(admin, &group).await?, verbose);
        }
    }
    Ok(())
}

/// The id of the broker with this address, or -1.
pub async fn coordinator_id(admin: &Admin, address: &str) -> Result<i32, ToolExit> {
    admin.brokers().await?;
    let broker = admin.cluster.metadata().brokers.into_values().find(|broker| broker.address() == address);
    Ok(broker.map_or(-1, |broker| broker.id.0))
}

/// The width of a column with these cells.
pub fn width<'a>(cells: impl IntoIterator<Item = &'a str>) -> usize {
    cells.into_iter().map(|cell| cell.chars().count()).fold(15, usize::max)
}

fn print_state(group: &DescribedGroup, coordinator: &str, verbose: bool) {
    let name = group.group_id.as_str();
    if group.members.is_empty() {
        print_error(&format!("Streams group '{name}' has no active members."));
    }
    let (name_width, coordinator_width) = (width([name]), coordinator.len().max(25));
    let print = |[name, coordinator, state, epoch, target_epoch, members]: [&str; 6]| {
        let epochs = if verbose { format!("{epoch:15} {target_epoch:25} ") } else { String::new() };
        say!("{name:name_width$} {coordinator:coordinator_width$} {state:25} {epochs}{members}");
    };
    print(["GROUP", "COORDINATOR (ID)", "STATE", "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH", "#MEMBERS"]);
    let (epoch, target_epoch) = (group.group_epoch.to_string(), group.assignment_epoch.to_string());
    print([name, coordinator, &group.group_state, &epoch, &target_epoch, &group.members.len().to_string()]);
}

fn print_members(group: &DescribedGroup, verbose: bool) {
    let column = |cell: fn(&Member) -> &str| width(group.members.iter().map(cell));
    let (name_width, id_width) = (width([group.group_id.as_str()]), column(|member| &member.member_id));
    let (process_width, client_width) =
        (column(|member| &member.process_id), column(|member| &member.client_id));
    let print = |[name, id, process, client, tasks]: [&str; 5],
                 [target, topology, protocol, epoch]: [&str; 4]| {
        let member = match verbose {
            true => format!("{target:25} {topology:15}{id:id_width$} {protocol:15} {epoch:15}"),
            false => format!("{id:id_width$}"),
        };
        say!("{name:name_width$} {member} {process:process_width$} {client:client_width$} {tasks}");
    };
    print(
        ["GROUP", "MEMBER", "PROCESS", "CLIENT-ID", "ASSIGNMENTS"],
        ["TARGET-ASSIGNMENT-EPOCH", "TOPOLOGY-EPOCH", "MEMBER-PROTOCOL", "MEMBER-EPOCH"],
    );
    let topology_epoch = group.topology.as_ref().map_or(-1, |topology| topology.epoch).to_string();
    for member in &group.members {
        let mut tasks = tasks_text(&member.assignment, "");
        if verbose {
            tasks += &tasks_text(&member.target_assignment, "TARGET-");
        }
        let protocol = if member.is_classic { "classic" } else { "streams" };
        print(
            [&group.group_id, &member.member_id, &member.process_id, &member.client_id, &tasks],
            [
                &group.assignment_epoch.to_string(),
                &topology_epoch,
                protocol,
                &member.member_epoch.to_string(),
            ],
        );
    }
}

/// Formats a task assignment, for example `ACTIVE: 0:[0,1]; 1:[0]; STANDBY: 1:[1]; `.
fn tasks_text(Assignment { active_tasks, standby_tasks, warmup_tasks }: &Assignment, prefix: &str) -> String {
    let mut text = String::new();
    for (role, list) in [("ACTIVE", active_tasks), ("STANDBY", standby_tasks), ("WARMUP", warmup_tasks)] {
        if !list.is_empty() {
            text += &format!("{prefix}{role}: ");
        }
        text.extend(
            list.iter().map(|tasks| format!("{}:[{}]; ", tasks.subtopology_id, joined(&tasks.partitions))),
        );
    }
    text
}

fn print_offsets(name: &str, rows: &[Progress], verbose: bool) {
    let (name_width, topic_width) = (width([name]), width(rows.iter().map(|row| row.topic.as_str())));
    let print = |[name, topic, partition, offset, epoch, end, lag]: [&str; 7]| {
        let numbers =
            if verbose { format!("{offset:15} {epoch:15} {end:15} {lag:15}") } else { lag.to_owned() };
        say!("{name:name_width$} {topic:topic_width$} {partition:10} {numbers}");
    };
    print(["GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET", "OFFSET-LAG"]);
    let cell = |number: i64| if number < 0 { "-".to_owned() } else { number.to_string() };
    for Progress { topic, partition, committed, end, lag } in rows {
        let (offset, epoch) =
            committed.as_ref().map_or((-1, -1), |one| (one.offset, one.leader_epoch.map_or(-1, i64::from)));
        print([
            name,
            topic,
            &partition.to_string(),
            &cell(offset),
            &cell(epoch),
            &cell(*end),
            &lag.to_string(),
        ]);
    }
}

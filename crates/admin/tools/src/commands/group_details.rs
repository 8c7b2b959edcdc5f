//! `barnabas groups describe`: the state, the members and the lag of groups. What the ACLs refuse is left out.

use client::{Admin, Error, ErrorCode};
use cluster_view::groups::{self as view, Described, GroupKind};
use cluster_view::{committed, sum};
use serde_json::{Value, json};
use text::plural;

use super::{group_list, missing, printable, prints_table};
use crate::ToolExit;
use crate::admin::TopicAndPartition;
use crate::consumer_groups::describe::{self, Row};
use crate::consumer_groups::{self, Group, Member, selected_groups};
use crate::options::Parsed;
use crate::output::{say, table};

/// The state of a group of which the user may read only the offsets.
const HIDDEN: &str = "Unknown";

struct Details {
    name: String,
    group: Group,
    /// Empty if only the members or the state are printed.
    rows: Vec<Row>,
}

pub async fn print(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let has_offsets = !parsed.has("members") && !parsed.has("state");
    let prints_table = prints_table(parsed) && has_offsets && !parsed.has("verbose");
    let names = names(admin, parsed, prints_table).await?;
    if names.is_empty() && prints_table && !crate::tool_exit::has_failed() {
        eprintln!("There is no group to describe, or ACLs hide them.");
    }
    for (position, details) in read(admin, parsed, names, has_offsets).await?.iter().enumerate() {
        if prints_table {
            print_table(details, position == 0);
        } else {
            describe::print(parsed, &details.name, &details.group, &details.rows);
        }
    }
    Ok(())
}

pub async fn json(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    let names = names(admin, parsed, false).await?;
    Ok(read(admin, parsed, names, true).await?.iter().map(json_of).collect())
}

/// Scripts expect only consumer groups among all groups, so only a table has all kinds.
async fn names(admin: &Admin, parsed: &Parsed, has_all_kinds: bool) -> Result<Vec<String>, ToolExit> {
    if !parsed.has("all-groups") {
        return selected_groups(admin, parsed).await;
    }
    let (_, mut listed) = group_list::reachable(&admin.cluster).await?;
    listed.retain(|group| has_all_kinds || matches!(group.protocol_type.as_str(), "" | "consumer"));
    Ok(listed.into_iter().map(|group| group.group_id).collect())
}

async fn read(
    admin: &Admin,
    parsed: &Parsed,
    names: Vec<String>,
    has_offsets: bool,
) -> Result<Vec<Details>, ToolExit> {
    let mut found = Vec::new();
    for name in names {
        let (group, other) = match group(admin, &name).await {
            Ok(both) => both,
            // The coordinator refuses the whole description if a member has a hidden topic.
            Err(Error::Broker(ErrorCode::TopicAuthorizationFailed, _)) if has_offsets => {
                let name = printable(&name);
                eprintln!(
                    "The members of group '{name}' are left out, because you may not describe all of their topics."
                );
                (Group { state: HIDDEN.to_owned(), ..Group::default() }, None)
            }
            // Describe on the cluster lists groups that the user may not describe. Others are deleted meanwhile.
            Err(Error::Broker(
                code @ (ErrorCode::GroupAuthorizationFailed | ErrorCode::GroupIdNotFound),
                _,
            )) if parsed.has("all-groups") => {
                eprintln!("The group '{}' is left out: {}", printable(&name), code.message());
                continue;
            }
            Err(error) => return Err(missing::group_error(admin, &name, error).await),
        };
        let rows = match other {
            _ if !has_offsets => Vec::new(),
            None => describe::rows(admin, parsed, &name, &group).await?,
            Some(Described { listed, .. }) => {
                let committed = committed::of_group(&admin.cluster, &listed).await?;
                describe::rows_of(admin, parsed, &name, &group, listed.kind, committed).await?
            }
        };
        found.push(Details { name, group, rows });
    }
    Ok(found)
}

/// The second value is there for a share group or a streams group.
async fn group(admin: &Admin, name: &str) -> Result<(Group, Option<Described>), Error> {
    match consumer_groups::group(admin, name).await {
        Ok(group) if group.state != "Dead" => return Ok((group, None)),
        Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => return Err(error),
        _ => {}
    }
    let described = view::one(&admin.cluster, name).await?;
    let member = |member: &view::Member| {
        let mut assigned = Vec::new();
        for (topic, partitions) in &member.assignment {
            assigned.extend(partitions.iter().map(|partition| (topic.to_string(), *partition)));
        }
        Member {
            id: member.id.clone(),
            instance: member.instance_id.clone(),
            client: member.client_id.clone(),
            host: member.host.clone(),
            assigned,
            ..Member::default()
        }
    };
    let id = described.listed.coordinator;
    let broker = admin.cluster.metadata().brokers.into_values().find(|broker| broker.id.0 == id);
    let group = Group {
        state: described.listed.state.clone(),
        assignor: described.assignor.clone().unwrap_or_default(),
        epochs: None,
        members: described.members.iter().map(member).collect(),
        coordinator: (broker.map(|broker| broker.address()).unwrap_or_default(), id),
    };
    let is_other = matches!(described.listed.kind, GroupKind::Share | GroupKind::Streams);
    Ok((group, is_other.then_some(described)))
}

fn print_table(Details { name, group, rows }: &Details, is_first: bool) {
    let gap = if is_first { "" } else { "\n" };
    let members = match group.state.as_str() {
        HIDDEN => String::new(),
        state => format!("{state}, {}, ", plural(group.members.len(), "member")),
    };
    let lag = match sum(rows.iter().map(|row| row.lag)) {
        None if rows.is_empty() => "no offsets".to_owned(),
        None => "lag unknown".to_owned(),
        Some(lag) if rows.iter().any(|row| row.end.is_none()) => format!("lag at least {lag}"),
        Some(lag) => format!("lag {lag}"),
    };
    say!("{gap}Group {}: {members}{lag}", printable(name));
    if rows.is_empty() {
        return;
    }
    let mut sorted = Vec::from_iter(rows);
    sorted.sort_by_key(|row| &row.topic_partition);
    let with_consumer = |row: &Row| {
        let mut value = offset_json(row);
        if let Some((_, host, client)) = &row.consumer {
            value["host"] = host.trim_start_matches('/').into();
            value["client_id"] = client.as_str().into();
        }
        value
    };
    say!("");
    let columns = ["topic", "partition", "current_offset", "log_end_offset", "lag", "client_id", "host"];
    table(&columns, sorted.into_iter().map(with_consumer).collect(), false);
}

fn offset_json(row: &Row) -> Value {
    json!({
        "topic": row.topic_partition.0,
        "partition": row.topic_partition.1,
        "current_offset": row.committed,
        "log_end_offset": row.end,
        "lag": row.lag,
        "member": row.consumer.as_ref().map(|(id, ..)| id),
    })
}

fn json_of(Details { name, group, rows }: &Details) -> Value {
    let partitions = |all: &[TopicAndPartition]| {
        Value::from_iter(
            all.iter().map(|(topic, partition)| json!({ "topic": topic, "partition": partition })),
        )
    };
    let member = |member: &Member| {
        json!({
            "id": member.id,
            "instance": member.instance,
            "client": member.client,
            "host": member.host,
            "epoch": member.epoch,
            "upgraded": member.upgraded,
            "target": member.target.as_deref().map(partitions),
            "assigned": partitions(&member.assigned),
        })
    };
    let is_known = group.state != HIDDEN;
    json!({
        "group": name,
        "state": group.state,
        "epoch": group.epochs.map(|(epoch, _)| epoch),
        "target_epoch": group.epochs.map(|(_, target)| target),
        "assignor": group.assignor,
        "coordinator": is_known.then_some(group.coordinator.1),
        "members": is_known.then(|| Value::from_iter(group.members.iter().map(member))),
        "offsets": Value::from_iter(rows.iter().map(offset_json)),
    })
}

//! `--json`: prints the listed or described groups as one JSON array.

use protocol::Str;
use protocol::messages::streams_group_describe_response::{
    Assignment, Member, Subtopology, TaskIds, TopicInfo,
};
use serde_json::{Value, json};

use super::group::{self, Progress};
use super::list;
use crate::ToolExit;
use crate::admin::Admin;
use crate::options::Parsed;
use crate::output::say;

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let mut groups = Vec::new();
    if parsed.has("list") {
        for group in list::listed(admin, parsed).await? {
            groups.push(json!({ "name": *group.group_id, "state": *group.group_state }));
        }
    } else {
        for name in list::selected(admin, parsed).await? {
            groups.push(described(admin, &name).await?);
        }
    }
    say!("{:#}", Value::Array(groups));
    Ok(())
}

async fn described(admin: &Admin, name: &str) -> Result<Value, ToolExit> {
    let (coordinator, group) = group::describe(admin, name).await?;
    let offset = |Progress { topic, partition, committed, end, lag }| {
        let committed = committed.map(|committed| committed.offset);
        json!({ "topic": topic, "partition": partition, "committed": committed, "end": end, "lag": lag })
    };
    let offsets: Value = group::progress(admin, &group).await?.into_iter().map(offset).collect();
    Ok(json!({
        "name": name,
        "state": *group.group_state,
        "coordinator": coordinator,
        "epoch": group.group_epoch,
        "assignment_epoch": group.assignment_epoch,
        "subtopologies": Value::from_iter(group::subtopologies(&group).map(subtopology)),
        "members": Value::from_iter(group.members.iter().map(member)),
        "offsets": offsets,
    }))
}

fn subtopology(subtopology: &Subtopology) -> Value {
    let names = |topics: &[Str]| Value::from_iter(topics.iter().map(Str::as_str));
    let internal = |topics: &[TopicInfo]| Value::from_iter(topics.iter().map(|topic| topic.name.as_str()));
    json!({
        "id": *subtopology.subtopology_id,
        "sources": names(&subtopology.source_topics),
        "repartition_sources": internal(&subtopology.repartition_source_topics),
        "repartition_sinks": names(&subtopology.repartition_sink_topics),
        "changelogs": internal(&subtopology.state_changelog_topics),
    })
}

fn member(member: &Member) -> Value {
    json!({
        "id": *member.member_id,
        "epoch": member.member_epoch,
        "process": *member.process_id,
        "client": *member.client_id,
        "host": *member.client_host,
        "tasks": assignment(&member.assignment),
        "target_tasks": assignment(&member.target_assignment),
    })
}

/// Tasks have the names that Kafka Streams gives them: `1_0` is partition 0 of subtopology 1.
fn assignment(assignment: &Assignment) -> Value {
    let names = |list: &[TaskIds]| -> Value {
        list.iter()
            .flat_map(|one| one.partitions.iter().map(|task| format!("{}_{task}", one.subtopology_id)))
            .collect()
    };
    json!({ "active": names(&assignment.active_tasks), "standby": names(&assignment.standby_tasks) })
}

//! Implements `--json` for the short forms that list or describe something. The result is printed on standard output as
//! a single JSON value, for use by other programs. Fields are never removed from this format. An error is printed as a
//! line on standard error, with exit code 1.

use std::process::ExitCode;

use serde_json::{Value, json};

use crate::admin::Admin;
use crate::connecting::block_on;
use crate::options::Parsed;
use crate::output::say;
use crate::{ToolExit, connecting, consumer_groups, groups, metadata_quorum, reassign, topics};

/// Runs a tool with JSON output (`--json`). `calls` use the syntax of the corresponding Kafka tool. The results of
/// several are arrays, which are joined.
pub fn main(tool: &str, calls: &[Vec<String>]) -> ExitCode {
    let outcomes = calls.iter().map(|arguments| run(tool, arguments).map_err(|stop| (stop, arguments)));
    match outcomes.collect::<Result<Vec<Value>, _>>() {
        Ok(mut values) => {
            let value = match values.len() {
                1 => values.remove(0),
                _ => values.iter().filter_map(Value::as_array).flatten().cloned().collect(),
            };
            say!("{value:#}");
            ExitCode::SUCCESS
        }
        Err((ToolExit::Error(text) | ToolExit::Usage(text), arguments)) => {
            eprintln!("{}", text.trim());
            crate::own_command::explain_denial(tool, arguments);
            ExitCode::FAILURE
        }
        Err((ToolExit::Code(code), _)) => ExitCode::from(code),
    }
}

fn run(tool: &str, arguments: &[String]) -> Result<Value, ToolExit> {
    let line = match tool {
        "metadata-quorum" => return metadata_quorum::json::describe(&arguments[1..]),
        "reassign-partitions" => reassign::COMMAND_LINE,
        "topics" => topics::COMMAND_LINE,
        "groups" => groups::COMMAND_LINE,
        _ => consumer_groups::COMMAND_LINE,
    };
    let parsed = Parsed::parse(line.options, arguments)?;
    parsed.warn_of_unused();
    let cluster = connecting::cluster(&parsed)?;
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "describeCluster").await?;
        match (tool, parsed.has("describe")) {
            ("reassign-partitions", _) => list_reassignments(&admin, &parsed).await,
            ("topics", false) => list_topics(&admin, &parsed).await,
            ("topics", true) => {
                topics::refuse_hidden(&admin, &parsed).await?;
                describe_topics(&admin, &parsed).await
            }
            ("groups", _) => list_groups(&admin, &parsed).await,
            _ => describe_groups(&admin, &parsed).await,
        }
    })
}

async fn list_reassignments(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    reassign::check(parsed)?;
    let rows = reassign::ongoing(admin, None).await?.into_iter().map(|((topic, partition), one)| {
        json!({
            "topic": topic,
            "partition": partition,
            "replicas": one.replicas,
            "adding": one.adding,
            "removing": one.removing,
        })
    });
    Ok(rows.collect())
}

async fn list_topics(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    topics::check(parsed)?;
    let metadata = admin.metadata(None).await?;
    let mut found = Vec::new();
    for name in topics::names(&metadata, parsed)? {
        let Some(topic) = metadata.topics.iter().find(|topic| topic.name.as_deref() == Some(name.as_str()))
        else {
            continue;
        };
        found.push(json!({
            "name": name,
            "id": topic.topic_id.to_string(),
            "internal": topic.is_internal,
            "partitions": topic.partitions.len(),
        }));
    }
    Ok(Value::Array(found))
}

async fn describe_topics(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    topics::check(parsed)?;
    let mut found = Vec::new();
    for topic in topics::selected(admin, parsed).await? {
        let set = topic.configs.iter().filter(|config| config.config_source == TOPIC_CONFIG);
        let configs: serde_json::Map<String, Value> =
            set.map(|config| (config.name.to_string(), json!(config.value.as_deref()))).collect();
        let partition = |one: &topics::Partition| {
            json!({
                "partition": one.index,
                "leader": (one.leader >= 0).then_some(one.leader),
                "replicas": one.replicas,
                "isr": one.in_sync,
                "elr": one.eligible,
                "last_known_elr": one.last_known_eligible,
            })
        };
        found.push(json!({
            "name": topic.name,
            "id": topic.id.to_string(),
            "configs": configs,
            "partitions": topic.partitions.iter().map(partition).collect::<Vec<_>>(),
        }));
    }
    Ok(Value::Array(found))
}

/// The `config_source` value in DescribeConfigs for configs that are set on the topic itself.
const TOPIC_CONFIG: i8 = 1;

async fn list_groups(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    let mut groups = consumer_groups::list_groups(admin, &[], &[]).await?;
    groups.retain(groups::filter(parsed)?);
    let row = |group: &client::GroupListing| {
        json!({
            "group": group.group_id.as_str(),
            "type": consumer_groups::kind(group),
            "protocol": group.protocol_type.as_str(),
            "state": group.group_state.as_str(),
        })
    };
    Ok(Value::Array(groups.iter().map(row).collect()))
}

async fn describe_groups(admin: &Admin, parsed: &Parsed) -> Result<Value, ToolExit> {
    let mut found = Vec::new();
    for name in consumer_groups::selected_groups(admin, parsed).await? {
        let group = consumer_groups::group(admin, &name).await?;
        if group.state == "Dead" {
            return Err(ToolExit::error(format!("Consumer group '{name}' does not exist.")));
        }
        let rows = consumer_groups::rows(admin, parsed, &name, &group).await?;
        let topic_partition =
            |(topic, partition): &(String, i32)| json!({ "topic": topic, "partition": partition });
        let member = |member: &consumer_groups::Member| {
            json!({
                "id": member.id,
                "instance": member.instance,
                "client": member.client,
                "host": member.host,
                "epoch": member.epoch,
                "upgraded": member.upgraded,
                "target": member.target.as_ref().map(|all| all.iter().map(topic_partition).collect::<Vec<_>>()),
                "assigned": member.assigned.iter().map(topic_partition).collect::<Vec<_>>(),
            })
        };
        let offset = |row: &consumer_groups::Row| {
            json!({
                "topic": row.topic_partition.0,
                "partition": row.topic_partition.1,
                "current_offset": row.committed,
                "log_end_offset": row.end,
                "lag": row.lag(),
                "member": row.consumer.as_ref().map(|(id, ..)| id),
            })
        };
        found.push(json!({
            "group": name,
            "state": group.state,
            "epoch": group.epochs.map(|(epoch, _)| epoch),
            "target_epoch": group.epochs.map(|(_, target)| target),
            "assignor": group.assignor,
            "coordinator": group.coordinator.1,
            "members": group.members.iter().map(member).collect::<Vec<_>>(),
            "offsets": rows.iter().map(offset).collect::<Vec<_>>(),
        }));
    }
    Ok(Value::Array(found))
}

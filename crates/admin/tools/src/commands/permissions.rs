//! `barnabas acls mine`: what the brokers allow the caller. Unlike a list of ACLs, it needs no permission, and it includes
//! the effect of prefixes, denials and super users.

use client::messages::metadata_request::MetadataRequestTopic;
use client::messages::{DescribeClusterRequest, DescribeGroupsRequest, MetadataRequest};
use client::raw::CoordinatorKind;
use client::{AclOperation, Admin, Error};
use cluster_jobs::permissions::allows;
use cluster_view::ask_at_most;
use cluster_view::layout::Layout;
use serde_json::{Value, json};

use crate::ToolExit;
use crate::acls::rules::spelled;
use crate::connecting::{self, block_on};
use crate::options::Parsed;
use crate::output::table;

/// Later versions of DescribeGroups refuse a group that is missing or not classic, and so tell no operations.
const VERSION_FOR_ALL_GROUPS: i16 = 5;

pub fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let known = ["mine", "topic", "group", "json", "table", "bootstrap-server", "command-config"];
    let mut options = super::acls::COMMAND_LINE.options.iter().map(|option| option.name);
    if let Some(other) = options.find(|name| parsed.has(name) && !known.contains(name)) {
        return Err(ToolExit::usage(format!("--{other} cannot be used with --mine")));
    }
    let is_named = parsed.has("topic") || parsed.has("group");
    let mut rows = block_on(async {
        let admin = crate::admin::connect(parsed, "describeCluster").await?;
        Ok(if is_named { named(&admin, parsed).await? } else { all(&admin).await? })
    })?;
    if parsed.has("json") {
        table(&[], rows, true);
        return Ok(());
    }
    for row in &mut rows {
        let operations =
            row["operations"].as_array().map(|all| Vec::from_iter(all.iter().filter_map(Value::as_str)));
        row["operations"] = match operations {
            None => "unknown, because you may not describe it".into(),
            Some(operations) if operations.is_empty() => "none".into(),
            Some(operations) => operations.join(", ").into(),
        };
    }
    if let Some(user) = connecting::caller(&connecting::command_config(parsed.value("command-config")?)?) {
        eprintln!("You are User:{user}.");
    }
    table(&["resource_type", "name", "operations"], rows, false);
    if !is_named {
        eprintln!(
            "These are the topics and groups that exist and that you may describe. For others, add --topic or --group."
        );
    }
    Ok(())
}

async fn all(admin: &Admin) -> Result<Vec<Value>, Error> {
    let cluster = &admin.cluster;
    let request =
        DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
    let mut rows =
        vec![row("CLUSTER", "kafka-cluster", admin.call(&request).await?.cluster_authorized_operations)];
    let layout = Layout::read(cluster).await?;
    rows.extend(layout.topics.iter().map(|topic| row("TOPIC", &topic.name, topic.operations)));
    crate::own_command::warn(layout.group_omission);
    for group in layout.groups {
        let request = describe_group(&group.id);
        let response = ask_at_most(cluster, group.coordinator, &request, VERSION_FOR_ALL_GROUPS).await?;
        rows.extend(response.groups.iter().map(|one| row("GROUP", &group.id, one.authorized_operations)));
    }
    Ok(rows)
}

/// These need not exist.
async fn named(admin: &Admin, parsed: &Parsed) -> Result<Vec<Value>, Error> {
    let mut rows = Vec::new();
    for name in parsed.values("topic") {
        let request = MetadataRequest {
            topics: Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]),
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: true,
            ..Default::default()
        };
        let response = admin.call(&request).await?;
        rows.extend(response.topics.iter().map(|one| row("TOPIC", name, one.topic_authorized_operations)));
    }
    for name in parsed.values("group") {
        let operations = match admin.cluster.coordinator(CoordinatorKind::Group, name).await {
            Ok(coordinator) => {
                let response =
                    coordinator.call_at_most(&describe_group(name), VERSION_FOR_ALL_GROUPS).await?;
                response.groups.first().map_or(i32::MIN, |one| one.authorized_operations)
            }
            Err(error) if error.code() == Some(client::ErrorCode::GroupAuthorizationFailed) => i32::MIN,
            Err(error) => return Err(error),
        };
        rows.push(row("GROUP", name, operations));
    }
    Ok(rows)
}

fn describe_group(name: &str) -> DescribeGroupsRequest {
    DescribeGroupsRequest { groups: vec![name.into()], include_authorized_operations: true }
}

/// `operations` is Kafka's bit set, which is negative if the broker does not tell.
fn row(resource_type: &str, name: &str, operations: i32) -> Value {
    let allowed =
        AclOperation::VALUES.iter().filter(|operation| allows(operations, **operation) == Some(true));
    let allowed = (operations >= 0).then(|| Vec::from_iter(allowed.map(|operation| spelled(*operation))));
    json!({ "resource_type": resource_type, "name": name, "operations": allowed })
}

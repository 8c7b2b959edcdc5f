//! `--json`: the list or the descriptions of share groups as one JSON value.

use protocol::messages::share_group_describe_response::{DescribedGroup, Member};
use serde_json::{Value, json};

use super::describe;
use crate::ToolExit;
use crate::admin::Admin;
use crate::options::Parsed;
use crate::output::say;

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let mut groups = Vec::new();
    if parsed.has("list") {
        let listed = super::listed(admin, parsed).await?.into_iter();
        groups.extend(listed.map(|group| json!({ "name": &*group.group_id, "state": &*group.group_state })));
    } else {
        for (address, group) in describe::groups(admin, parsed).await? {
            groups.push(description(admin, &address, &group).await?);
        }
    }
    say!("{:#}", Value::Array(groups));
    Ok(())
}

async fn description(admin: &Admin, coordinator: &str, group: &DescribedGroup) -> Result<Value, ToolExit> {
    let offsets = admin.share_group_offsets(&group.group_id).await?.into_iter().map(|(partition, at)| {
        json!({ "topic": &*partition.topic, "partition": partition.partition, "start_offset": at.start_offset, "lag": at.lag })
    });
    Ok(json!({
        "name": &*group.group_id,
        "state": &*group.group_state,
        "coordinator": coordinator,
        "epoch": group.group_epoch,
        "members": group.members.iter().map(member).collect::<Vec<_>>(),
        "offsets": offsets.collect::<Vec<_>>(),
    }))
}

fn member(member: &Member) -> Value {
    json!({
        "id": &*member.member_id,
        "client": &*member.client_id,
        "host": &*member.client_host,
        "assignment": describe::assignment(member),
    })
}

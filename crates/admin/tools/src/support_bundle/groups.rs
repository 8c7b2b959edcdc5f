//! The groups that one broker coordinates. The metadata of offsets and of members is the clients' own data, and is left
//! out.

use std::time::Duration;

use client::raw::Connection;
use client::{Error, GroupDescription, GroupFilter, MemberDescription, Str, attempt};
use serde_json::{Map, Value, json};
use tokio::time::{Instant, timeout_at};

use crate::every_broker::Question;

/// The most groups in one request.
const BATCH_GROUPS: usize = 100;
/// The details end this long before the deadline, so that the list itself is kept.
const RESERVE: Duration = Duration::from_millis(500);

pub fn coordinated(connection: Connection, _: i32, deadline: Instant) -> Question<Value> {
    Box::pin(async move {
        let mut groups = Map::new();
        let mut with_offsets = Vec::new();
        for group in attempt::list_groups(&connection, &GroupFilter::default()).await? {
            let row = json!({ "type": group.group_type, "protocol": group.protocol_type, "state": group.group_state });
            if group.group_type != "share" {
                with_offsets.push(Str::from(&group.group_id));
            }
            groups.insert(group.group_id, row);
        }
        let details =
            timeout_at(deadline - RESERVE, add_details(&connection, &with_offsets, &mut groups)).await;
        let reason = match details {
            Ok(Ok(())) => return Ok(groups.into()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "not read in time. Try a longer --timeout".to_owned(),
        };
        for id in &with_offsets {
            let group = &mut groups[id.as_str()];
            if group["offsets"].is_null() {
                group["error"] = reason.as_str().into();
            }
        }
        Ok(groups.into())
    })
}

async fn add_details(
    connection: &Connection,
    ids: &[Str],
    groups: &mut Map<String, Value>,
) -> Result<(), Error> {
    for batch in ids.chunks(BATCH_GROUPS) {
        let of_consumers =
            batch.iter().filter(|id| groups[id.as_str()]["type"] != "streams").cloned().collect();
        for (id, outcome) in attempt::describe_consumer_groups(connection, of_consumers).await? {
            let Some(group) = groups.get_mut(&id) else { continue };
            match outcome {
                Ok(GroupDescription { assignor, epoch, members, .. }) => {
                    group["assignor"] = assignor.into();
                    group["epoch"] = epoch.into();
                    group["members"] = members.iter().map(member).collect();
                }
                Err(error) => group["error"] = error.to_string().into(),
            }
        }
        for id in batch {
            let outcome = attempt::group_offsets(connection, id).await;
            let group = &mut groups[id.as_str()];
            match outcome {
                Ok(offsets) => {
                    let offsets = offsets
                        .iter()
                        .map(|(partition, committed)| (partition.to_string(), committed.offset));
                    group["offsets"] = offsets.collect();
                }
                Err(error) => group["error"] = error.to_string().into(),
            }
        }
    }
    Ok(())
}

fn member(member: &MemberDescription) -> Value {
    json!({
        "id": member.member_id,
        "instance": member.instance_id,
        "client_id": member.client_id,
        "host": member.host,
        "assigned": Value::from_iter(member.assignment.iter().map(ToString::to_string)),
    })
}

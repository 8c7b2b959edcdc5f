//! Makes sure that the application's group has no members, whichever protocol the group uses.

use client::Error;
use client::raw::CoordinatorKind;
use protocol::ErrorCode;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::{LeaveGroupRequest, StreamsGroupHeartbeatRequest};

use super::Reset;
use crate::ToolExit;
use crate::admin::Admin;
use crate::consumer_groups::{self, Member, java_error};
use crate::output::say;

/// The member epoch with which a member leaves a streams group.
const LEAVE_EPOCH: i32 = -1;

struct Members {
    is_streams_group: bool,
    all: Vec<Member>,
}

/// Refuses a group with members. With --force it removes them instead, except in a dry run.
pub async fn require_none(admin: &Admin, reset: &Reset<'_>) -> Result<(), ToolExit> {
    let group = reset.application_id;
    let members = members(admin, group).await.map_err(|error| java_error(&error))?;
    if members.all.is_empty() {
        return Ok(());
    }
    if !reset.is_forced {
        let described = Vec::from_iter(members.all.iter().map(describe)).join(", ");
        return Err(ToolExit::error(format!(
            "java.lang.IllegalStateException: Consumer group '{group}' is still active and has following members: \
             [{described}]. Make sure to stop all running application instances before running the reset tool. You can \
             use option '--force' to remove active members from the group."
        )));
    }
    say!("Force deleting all active members in the group: {group}");
    if reset.is_dry_run {
        return Ok(());
    }
    remove(admin, group, &members).await.map_err(|error| java_error(&error))
}

async fn members(admin: &Admin, group: &str) -> Result<Members, Error> {
    let is_other_group = |error: &Error| {
        matches!(error, Error::Unsupported(_))
            || matches!(error.code(), Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion))
    };
    match admin.describe_streams_group(group).await {
        Ok((_, described)) => {
            let all = described.members.iter().map(|member| Member {
                id: member.member_id.to_string(),
                client: member.client_id.to_string(),
                host: member.client_host.to_string(),
                epoch: Some(member.member_epoch),
                ..Member::default()
            });
            return Ok(Members { is_streams_group: true, all: all.collect() });
        }
        Err(error) if is_other_group(&error) => {}
        Err(error) => return Err(error),
    }
    let all = match consumer_groups::group(admin, group).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Vec::new(),
        outcome => outcome?.members,
    };
    Ok(Members { is_streams_group: false, all })
}

async fn remove(admin: &Admin, group: &str, members: &Members) -> Result<(), Error> {
    let coordinator = admin.cluster.coordinator(CoordinatorKind::Group, group).await?;
    let mut codes = Vec::new();
    if members.is_streams_group {
        // LeaveGroup does not apply to a streams group, so the tool sends each member's last heartbeat.
        for member in &members.all {
            let request = StreamsGroupHeartbeatRequest {
                group_id: group.into(),
                member_id: member.id.as_str().into(),
                member_epoch: LEAVE_EPOCH,
                ..Default::default()
            };
            codes.push(coordinator.call(&request).await?.error_code);
        }
    } else {
        let identity = |member: &Member| MemberIdentity {
            member_id: member.id.as_str().into(),
            group_instance_id: member.instance.as_deref().map(Into::into),
            reason: None,
        };
        let members = members.all.iter().map(identity).collect();
        let request = LeaveGroupRequest { group_id: group.into(), members, ..Default::default() };
        let response = coordinator.call(&request).await?;
        codes.push(response.error_code);
        codes.extend(response.members.iter().map(|member| member.error_code));
    }
    // An unknown member has left by itself.
    codes.retain(|code| ErrorCode::from(*code) != ErrorCode::UnknownMemberId);
    codes.into_iter().try_for_each(|code| Error::check(code, None))
}

/// A member as Kafka's tool prints it.
fn describe(member: &Member) -> String {
    let Member { id, client, host, .. } = member;
    let instance = member.instance.as_deref().unwrap_or("null");
    let assigned = member.assigned.iter().map(|(topic, partition)| format!("{topic}-{partition}"));
    let assigned = Vec::from_iter(assigned).join(",");
    let epoch = member.epoch.map_or("null".to_owned(), |epoch| epoch.to_string());
    format!(
        "(memberId={id}, groupInstanceId={instance}, rackId=null, clientId={client}, host={host}, \
         assignment=(topicPartitions={assigned}), targetAssignment=Optional.empty, memberEpoch={epoch}, upgraded=null)"
    )
}

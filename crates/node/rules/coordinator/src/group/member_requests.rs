//! JoinGroup, SyncGroup, Heartbeat and LeaveGroup: passes each request to its group. JoinGroup may create the group.
//! Otherwise a request for an unknown group is rejected.

use protocol::messages::leave_group_request::MemberIdentity;

use protocol::messages::*;
use protocol::{ErrorCode, Str};

use super::classic::{ClassicGroup, join_refused, leave_result};
use super::entry::{Group, Membership};
use super::groups::Groups;
use super::io::Response;
use super::journal::Edit;
use super::modern::ModernGroup;
use super::pending::{Change, Completion};
use super::records;
use super::turn::GroupTurn;

use crate::runtime::{Caller, Token, append_error};

/// The first LeaveGroup version that can name several members.
const LEAVE_MEMBERS_SINCE: i16 = 3;

pub(crate) fn classic<'a>(groups: &'a mut Groups, id: &Str) -> Option<&'a mut ClassicGroup> {
    groups.by_id.get_mut(id)?.classic_mut()
}

/// Handles a JoinGroup. An unknown group is only created if the request has no member id, because a client can only
/// have obtained a member id from an existing group.
pub(crate) fn join(groups: &mut Groups, caller: &Caller, request: &JoinGroupRequest, turn: &mut GroupTurn) {
    let id = &request.group_id;
    let refused = |error| Response::JoinGroup(join_refused(&request.member_id, error));
    if let Some(group) = classic(groups, id) {
        return group.join(caller, request, turn);
    }
    if let Some(group) = groups.consumer(id).filter(|group| group.member_count() > 0) {
        let mut edit = Edit::default();
        let response = group.classic_join(caller, request, &mut edit, turn);
        let response = Response::JoinGroup(response.unwrap_or_else(|error| join_refused("", error)));
        return groups.write_edit(id, edit, Some((caller.token, response)), turn);
    }
    match groups.by_id.get(id) {
        None if !request.member_id.is_empty() => {
            turn.reply(caller.token, refused(ErrorCode::UnknownMemberId))
        }
        Some(group) if group.has_members() || matches!(group.membership, Membership::Share(_)) => {
            turn.reply(caller.token, refused(ErrorCode::InconsistentGroupProtocol))
        }
        _ => join_new_group(groups, caller, request, turn),
    }
}

/// Creates a classic group for a JoinGroup request, and keeps it only if the join is accepted. The new group replaces
/// an empty consumer or streams group with the same id, as in Kafka.
fn join_new_group(groups: &mut Groups, caller: &Caller, request: &JoinGroupRequest, turn: &mut GroupTurn) {
    let id = request.group_id.detached();
    let mut classic = Box::new(ClassicGroup::new(id.clone(), turn.now));
    classic.join(caller, request, turn);
    if classic.is_untouched() {
        return;
    }
    let (classic, record) =
        (Membership::Classic(classic), records::new_group_metadata(&id, turn.now.wall_ms));
    match groups.by_id.get_mut(&id) {
        Some(Group { membership: simple @ Membership::None, .. }) => *simple = classic,
        Some(_) => {
            groups.write_edit(&id, Edit { successor: Some((classic, record)), ..Edit::default() }, None, turn)
        }
        None => {
            groups.entry(&id).membership = classic;
            turn.write(vec![(record, Change::Nothing)], Completion::NewGroup { group: id });
        }
    }
}

/// Removes a new classic group because its first record could not be written. Its members get an error after which
/// they look for the coordinator again.
pub(crate) fn remove_unwritten_group(groups: &mut Groups, id: &Str, error: ErrorCode, turn: &mut GroupTurn) {
    groups.remove_membership_if(id, |membership| match membership {
        Membership::Classic(classic) if classic.generation == 0 => {
            classic.abandon(append_error(error), turn);
            true
        }
        _ => false,
    });
}

pub(crate) fn sync(groups: &mut Groups, token: Token, request: &SyncGroupRequest, turn: &mut GroupTurn) {
    let id = &request.group_id;
    if let Some(group) = classic(groups, id) {
        return group.sync(token, request, turn);
    }
    let result = groups
        .consumer(id)
        .map_or(Err(ErrorCode::UnknownMemberId), |group| group.classic_sync(request, turn));
    let response =
        result.unwrap_or_else(|error| SyncGroupResponse { error_code: error.code(), ..Default::default() });
    groups.write_edit(id, Edit::default(), Some((token, Response::SyncGroup(response))), turn);
}

pub(crate) fn heartbeat(groups: &mut Groups, token: Token, request: &HeartbeatRequest, turn: &mut GroupTurn) {
    let mut edit = Edit::default();
    let result = match groups.by_id.get_mut(&request.group_id).map(|group| &mut group.membership) {
        Some(Membership::Classic(group)) => group.heartbeat(request, turn),
        Some(Membership::Consumer(group)) => group.classic_heartbeat(request, &mut edit, turn),
        _ => Err(ErrorCode::UnknownMemberId),
    };
    let error_code = result.err().unwrap_or(ErrorCode::None).code();
    let response = Response::Heartbeat(HeartbeatResponse { error_code, ..Default::default() });
    groups.write_edit(&request.group_id, edit, Some((token, response)), turn);
}

pub(crate) fn leave(groups: &mut Groups, caller: &Caller, request: &LeaveGroupRequest, turn: &mut GroupTurn) {
    let single;
    let is_single = caller.version < LEAVE_MEMBERS_SINCE;
    let leaving: &[MemberIdentity] = if is_single {
        single = [MemberIdentity { member_id: request.member_id.clone(), ..Default::default() }];
        &single
    } else {
        &request.members
    };
    let first_write = turn.effects.writes.len();
    let mut edit = None;
    let mut members = match groups.by_id.get_mut(&request.group_id).map(|group| &mut group.membership) {
        Some(Membership::Classic(group)) => group.leave(caller, leaving, turn),
        Some(Membership::Consumer(group)) => {
            group.classic_leave(caller, leaving, edit.insert(Edit::default()), turn)
        }
        _ => leaving.iter().map(|identity| leave_result(identity, Err(ErrorCode::UnknownMemberId))).collect(),
    };
    let mut response = LeaveGroupResponse::default();
    if is_single {
        response.error_code = members.pop().map_or(0, |member| member.error_code);
    } else {
        response.members = members;
    }
    let response = Response::LeaveGroup(response);
    match edit {
        Some(edit) => groups.write_edit(&request.group_id, edit, Some((caller.token, response)), turn),
        None => reply_after_write(first_write, caller.token, response, turn),
    }
}

/// Sends the reply once the command's write is committed, or at once if the command wrote nothing.
fn reply_after_write(first_write: usize, token: Token, response: Response, turn: &mut GroupTurn) {
    let has_written = turn.effects.writes.len() > first_write;
    match turn.writes.last_mut() {
        Some(write) if has_written && matches!(write.completion, Completion::Nothing) => {
            write.completion = Completion::Reply(token, response);
        }
        _ => turn.reply(token, response),
    }
}

//! Request checks that do not depend on group state: string lengths and the allowed range of the session timeout.

use protocol::messages::JoinGroupRequest;
use protocol::{ErrorCode, Str};

use super::io::Command;
use super::records::STRING_MAX;
use super::turn::GroupTurn;
use crate::runtime::Caller;

/// The number of bytes reserved for the suffix of a member id. The coordinator forms a member id by appending a dash
/// and a UUID to the client id or instance id.
const MEMBER_ID_SUFFIX_MAX: usize = 64;

/// Rejects invalid group ids and invalid JoinGroup requests. An empty group id is only allowed for offset commits,
/// because old clients that do not use groups commit offsets that way.
pub(crate) fn validate(caller: &Caller, command: &Command, turn: &GroupTurn) -> Result<(), ErrorCode> {
    let (group_id, may_be_empty) = match command {
        Command::JoinGroup(request) => (&request.group_id, false),
        Command::SyncGroup(request) => (&request.group_id, false),
        Command::Heartbeat(request) => (&request.group_id, false),
        Command::LeaveGroup(request) => (&request.group_id, false),
        Command::OffsetCommit(request) => (&request.group_id, true),
        Command::TxnOffsetCommit(request) => (&request.group_id, false),
        Command::OffsetDelete(request) => (&request.group_id, false),
        Command::AlterShareGroupOffsets(request) => (&request.group_id, false),
        Command::DeleteShareGroupOffsets(request) => (&request.group_id, false),
        Command::OffsetFetch(_)
        | Command::ListGroups(_)
        | Command::DescribeGroups(_)
        | Command::ConsumerGroupHeartbeat(_)
        | Command::ConsumerGroupDescribe(_)
        | Command::StreamsGroupHeartbeat(_)
        | Command::StreamsGroupDescribe(_)
        | Command::ShareGroupHeartbeat(_)
        | Command::ShareGroupDescribe(_)
        | Command::DescribeShareGroupOffsets(_)
        | Command::DeleteGroups(_) => return Ok(()),
    };
    if group_id.is_empty() && !may_be_empty || group_id.len() > STRING_MAX {
        return Err(ErrorCode::InvalidGroupId);
    }
    match command {
        Command::JoinGroup(request) => validate_join(caller, request, turn),
        _ => Ok(()),
    }
}

fn validate_join(caller: &Caller, request: &JoinGroupRequest, turn: &GroupTurn) -> Result<(), ErrorCode> {
    let sessions = turn.config.min_session_timeout_ms..=turn.config.max_session_timeout_ms;
    if !sessions.contains(&request.session_timeout_ms) {
        return Err(ErrorCode::InvalidSessionTimeout);
    }
    let fits = |text: &Str| text.len() <= STRING_MAX - MEMBER_ID_SUFFIX_MAX;
    let all_fit = fits(&caller.client_id)
        && fits(&request.member_id)
        && fits(&request.protocol_type)
        && request.group_instance_id.as_ref().is_none_or(fits)
        && request.protocols.iter().all(|protocol| fits(&protocol.name));
    if all_fit { Ok(()) } else { Err(ErrorCode::InvalidRequest) }
}

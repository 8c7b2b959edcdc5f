//! The requests of administrators: ListGroups, DescribeGroups and DeleteGroups.

use std::collections::BTreeMap;

use protocol::extensions::status::ABANDONED_STATE;
use protocol::messages::delete_groups_response::DeletableGroupResult;
use protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use protocol::messages::list_groups_response::ListedGroup;
use protocol::messages::*;
use protocol::{ErrorCode, Str};

use super::classic::{ClassicGroup, Member, State};
use super::entry::Group;
use super::groups::Groups;
use super::io::Response;
use super::java_order::timeline_position;
use super::offsets::{is_committing, partitions_with_offsets, tombstone};
use super::pending::Completion;
use super::turn::GroupTurn;
use crate::runtime::Token;

/// The first DescribeGroups version that reports an unknown group as an error. Earlier versions report a group in the
/// state Dead.
const GROUP_ID_NOT_FOUND_SINCE: i16 = 6;

pub(crate) fn list(groups: &BTreeMap<Str, Group>, request: &ListGroupsRequest) -> ListGroupsResponse {
    let is_selected = |filter: &[Str], name: &str| {
        filter.is_empty() || filter.iter().any(|wanted| wanted.trim().eq_ignore_ascii_case(name))
    };
    let groups = groups
        .iter()
        .filter(|(_, group)| {
            let state = group.state_name();
            // Accept both spellings of this streams group state in a filter: Kafka's brokers expect `not_ready`, while
            // its clients send `NotReady`.
            let is_selected_by_alias = state == "NotReady"
                && is_selected(&request.states_filter, "not_ready")
                || group.is_abandoned() && is_selected(&request.states_filter, ABANDONED_STATE);
            (is_selected(&request.states_filter, state) || is_selected_by_alias)
                && is_selected(&request.types_filter, group.type_name())
        })
        .map(|(id, group)| ListedGroup {
            group_id: id.clone(),
            protocol_type: group.protocol_type(),
            group_state: Str::from_static(group.state_name()),
            group_type: Str::from_static(group.type_name()),
        });
    let mut groups: Vec<ListedGroup> = groups.collect();
    groups.sort_by_cached_key(|group| timeline_position(&group.group_id));
    ListGroupsResponse { groups, ..Default::default() }
}

pub(crate) fn describe(
    groups: &BTreeMap<Str, Group>,
    version: i16,
    request: &DescribeGroupsRequest,
) -> DescribeGroupsResponse {
    let described = request.groups.iter().map(|id| match groups.get(id) {
        None => describe_unknown(id, version, format!("Group {id} not found.")),
        Some(group) if let Some(classic) = group.classic() => describe_classic(id, classic),
        Some(group) if group.modern().is_some() => {
            describe_unknown(id, version, format!("Group {id} is not a classic group."))
        }
        Some(_) => DescribedGroup {
            group_id: id.clone(),
            group_state: Str::from_static(State::Empty.name()),
            ..Default::default()
        },
    });
    DescribeGroupsResponse { groups: described.collect(), ..Default::default() }
}

fn describe_unknown(id: &Str, version: i16, message: String) -> DescribedGroup {
    let mut group =
        DescribedGroup { group_id: id.clone(), group_state: Str::from_static("Dead"), ..Default::default() };
    if version >= GROUP_ID_NOT_FOUND_SINCE {
        group.error_code = ErrorCode::GroupIdNotFound.code();
        group.error_message = Some(Str::from(message));
    }
    group
}

/// Kafka shows the members' metadata and assignments only for a stable group, and so does this function.
fn describe_classic(id: &Str, classic: &ClassicGroup) -> DescribedGroup {
    let is_stable = classic.state == State::Stable;
    let protocol = if is_stable { classic.protocol.clone().unwrap_or_default() } else { Str::default() };
    let member = |member: &Member| {
        let mut described = DescribedGroupMember {
            member_id: member.id.clone(),
            group_instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            ..Default::default()
        };
        if is_stable {
            described.member_metadata = member.metadata(&protocol);
            described.member_assignment = member.assignment.clone();
        }
        described
    };
    DescribedGroup {
        group_id: id.clone(),
        group_state: Str::from_static(classic.state.name()),
        protocol_type: classic.protocol_type.clone().unwrap_or_default(),
        members: classic.members.values().map(member).collect(),
        protocol_data: protocol,
        ..Default::default()
    }
}

/// Deletes the groups that have no members, with their offsets.
pub(crate) fn delete(groups: &mut Groups, token: Token, request: &DeleteGroupsRequest, turn: &mut GroupTurn) {
    if super::share::delete_states_first(groups, token, request, turn) {
        return;
    }
    let (mut records, mut deleted) = (Vec::new(), Vec::new());
    let mut response = DeleteGroupsResponse::default();
    let empty = Group::default();
    for id in &request.groups_names {
        let error = match groups.by_id.get(id).or_else(|| is_committing(id, turn.writes).then_some(&empty)) {
            None => ErrorCode::GroupIdNotFound,
            Some(group) if group.has_members() => ErrorCode::NonEmptyGroup,
            Some(group) => {
                for (topic, partition) in partitions_with_offsets(id, group, turn.writes) {
                    records.push(tombstone(id, topic, partition));
                }
                deleted.push(id.clone());
                ErrorCode::None
            }
        };
        response.results.push(DeletableGroupResult {
            group_id: id.clone(),
            error_code: error.code(),
            ..Default::default()
        });
    }
    groups.counts.offset_deletions += records.len() as u64;
    groups.write_deletions(
        records,
        &deleted,
        Completion::Reply(token, Response::DeleteGroups(response)),
        turn,
    );
}

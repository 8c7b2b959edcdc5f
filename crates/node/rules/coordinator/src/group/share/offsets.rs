//! The requests that change the states of a share group without members: AlterShareGroupOffsets,
//! DeleteShareGroupOffsets, and DeleteGroups. Each starts a task and is answered when the task is done.

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic;
use protocol::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use protocol::messages::*;
use protocol::{ErrorCode, Str};
use types::{TopicIdPartition, Uuid};

use super::state::ShareGroup;
use super::task::Requester;
use crate::group::groups::Groups;
use crate::group::io::{Command, Response};
use crate::group::journal::Edit;
use crate::group::modern::Refusal;
use crate::group::refusal;
use crate::group::turn::GroupTurn;
use crate::runtime::Token;

/// The error for a request that comes while a task runs. Clients retry it.
const BUSY: ErrorCode = ErrorCode::CoordinatorLoadInProgress;

/// The error code and the message of a response.
fn fields(error: ErrorCode) -> (i16, Option<Str>) {
    (error.code(), error.is_error().then(|| Str::from_static(error.message())))
}

pub(crate) fn refuse_alter(error: ErrorCode, message: Option<String>) -> Response {
    let (error_code, usual) = fields(error);
    let error_message = message.map(Str::from).or(usual);
    Response::AlterShareGroupOffsets(AlterShareGroupOffsetsResponse {
        error_code,
        error_message,
        ..Default::default()
    })
}

pub(crate) fn refuse_delete(error: ErrorCode, message: Option<String>) -> Response {
    let (error_code, usual) = fields(error);
    let error_message = message.map(Str::from).or(usual);
    Response::DeleteShareGroupOffsets(DeleteShareGroupOffsetsResponse {
        error_code,
        error_message,
        ..Default::default()
    })
}

/// The entry of an AlterShareGroupOffsets response in which all partitions of a topic have this error.
pub fn refused_share_alteration(
    topic: &AlterShareGroupOffsetsRequestTopic,
    error: ErrorCode,
) -> AlterShareGroupOffsetsResponseTopic {
    let partitions = topic.partitions.iter().map(|one| {
        let (error_code, error_message) = fields(error);
        AlterShareGroupOffsetsResponsePartition {
            partition_index: one.partition_index,
            error_code,
            error_message,
        }
    });
    AlterShareGroupOffsetsResponseTopic {
        topic_name: topic.topic_name.clone(),
        topic_id: Uuid::ZERO,
        partitions: partitions.collect(),
    }
}

/// The entry of a DeleteShareGroupOffsets response in which a topic has this error.
pub fn refused_share_deletion(name: &Str, error: ErrorCode) -> DeleteShareGroupOffsetsResponseTopic {
    let (error_code, error_message) = fields(error);
    DeleteShareGroupOffsetsResponseTopic {
        topic_name: name.clone(),
        topic_id: Uuid::ZERO,
        error_code,
        error_message,
    }
}

fn check_idle(group: &mut ShareGroup) -> Result<&mut ShareGroup, Refusal> {
    let error = match (group.members.is_empty(), &group.task) {
        (true, None) => return Ok(group),
        (true, Some(_)) => BUSY,
        (false, _) => ErrorCode::NonEmptyGroup,
    };
    Err(Refusal::new(error, error.message()))
}

/// Creates the group if it does not exist.
pub(crate) fn alter_offsets(
    groups: &mut Groups,
    token: Token,
    request: &AlterShareGroupOffsetsRequest,
    turn: &mut GroupTurn,
) {
    let (id, mut edit) = (&request.group_id, Edit::default());
    let group = match groups.find_share(id, Some(&mut edit)).and_then(check_idle) {
        Ok(group) => group,
        Err(Refusal { error, message }) => return turn.reply(token, refuse_alter(error, Some(message))),
    };
    let (mut starts, mut response) = (BTreeMap::new(), AlterShareGroupOffsetsResponse::default());
    for topic in &request.topics {
        let mut result = refused_share_alteration(topic, ErrorCode::UnknownTopicOrPartition);
        result.topic_id = turn.topics.id(&topic.topic_name).unwrap_or(Uuid::ZERO);
        for (one, answer) in topic.partitions.iter().zip(&mut result.partitions) {
            if turn.topics.has_partition(&topic.topic_name, one.partition_index) {
                (answer.error_code, answer.error_message) = fields(ErrorCode::None);
                starts.insert(
                    TopicIdPartition { topic_id: result.topic_id, partition: one.partition_index },
                    one.start_offset.max(-1),
                );
            }
        }
        response.responses.push(result);
    }
    let response = Response::AlterShareGroupOffsets(response);
    if starts.is_empty() {
        groups.revert(id, edit);
        return turn.reply(token, response);
    }
    // The new epoch becomes the state epoch, which fences the leaders that still have the old state.
    group.raise_epoch(&mut edit, turn.topics);
    let topic_ids: BTreeSet<Uuid> = starts.keys().map(|id| id.topic_id).collect();
    group.begin_topics(&Vec::from_iter(topic_ids), &mut edit, turn);
    group.initialize_states(starts, Some(Requester::Offsets(token, response)), &mut edit, turn);
    groups.write_edit(id, edit, None, turn);
}

pub(crate) fn delete_offsets(
    groups: &mut Groups,
    token: Token,
    request: &DeleteShareGroupOffsetsRequest,
    turn: &mut GroupTurn,
) {
    let (id, mut edit) = (&request.group_id, Edit::default());
    let group = match groups.find_share(id, None).and_then(check_idle) {
        Ok(group) => group,
        Err(Refusal { error, message }) => return turn.reply(token, refuse_delete(error, Some(message))),
    };
    let (mut deleted, mut response) = (Vec::new(), DeleteShareGroupOffsetsResponse::default());
    for name in request.topics.iter().map(|topic| &topic.topic_name) {
        let mut result = refused_share_deletion(name, ErrorCode::UnknownTopicOrPartition);
        match turn.topics.id(name) {
            Some(topic_id) if group.states.contains_key(&topic_id) => {
                (result.topic_id, result.error_code, result.error_message) = (topic_id, 0, None);
                deleted.extend((!deleted.contains(&topic_id)).then_some(topic_id));
            }
            Some(_) => {
                result.error_message = Some(Str::from_static("There is no offset information to delete."))
            }
            None => {}
        }
        response.responses.push(result);
    }
    let response = Response::DeleteShareGroupOffsets(response);
    if deleted.is_empty() {
        return groups.write_edit(id, edit, Some((token, response)), turn);
    }
    group.delete_states(&deleted, Some(Requester::Offsets(token, response)), &mut edit, turn);
    groups.write_edit(id, edit, None, turn);
}

/// Takes over a DeleteGroups request if it names an empty share group that still has states, and returns true.
pub(crate) fn delete_states_first(
    groups: &mut Groups,
    token: Token,
    request: &DeleteGroupsRequest,
    turn: &mut GroupTurn,
) -> bool {
    for id in &request.groups_names {
        let Some(group) = groups.share(id).filter(|group| group.members.is_empty()) else { continue };
        let topic_ids: Vec<Uuid> =
            group.states.keys().copied().filter(|id| turn.topics.name(*id).is_some()).collect();
        if group.task.is_some() {
            turn.reply(token, refusal::refuse(&Command::DeleteGroups(request.clone()), 0, BUSY));
            return true;
        }
        if !topic_ids.is_empty() {
            let mut edit = Edit::default();
            group.delete_states(
                &topic_ids,
                Some(Requester::Deletion(token, request.clone())),
                &mut edit,
                turn,
            );
            groups.write_edit(id, edit, None, turn);
            return true;
        }
    }
    false
}

/// Puts the errors of a task into the response that waits for it.
pub(super) fn report_errors(response: &mut Response, errors: &BTreeMap<TopicIdPartition, ErrorCode>) {
    match response {
        Response::AlterShareGroupOffsets(response) => {
            for topic in &mut response.responses {
                for one in &mut topic.partitions {
                    if let Some(error) = errors
                        .get(&TopicIdPartition { topic_id: topic.topic_id, partition: one.partition_index })
                    {
                        (one.error_code, one.error_message) = fields(*error);
                    }
                }
            }
        }
        Response::DeleteShareGroupOffsets(response) => {
            for topic in &mut response.responses {
                if let Some((_, error)) = errors.iter().find(|(id, _)| id.topic_id == topic.topic_id) {
                    (topic.error_code, topic.error_message) = fields(*error);
                }
            }
        }
        _ => {}
    }
}

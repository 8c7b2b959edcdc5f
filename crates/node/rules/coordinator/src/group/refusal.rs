//! Error replies: for a command that is refused as a whole, and for one whose records could not be appended.

use protocol::messages::delete_groups_response::DeletableGroupResult;
use protocol::messages::describe_groups_response::DescribedGroup;
use protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use protocol::messages::offset_fetch_response::*;
use protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use protocol::messages::*;
use protocol::{ErrorCode, Str};

use super::classic;
use super::consumer::{refused_description, refused_heartbeat};
use super::io::{Command, Response};
use super::share;
use super::streams::{self, StreamsHeartbeatReply};
use super::turn::offset_append_error;
use crate::runtime::append_error;

pub(crate) fn refuse(command: &Command, version: i16, error: ErrorCode) -> Response {
    let error_code = error.code();
    match command {
        Command::JoinGroup(request) => Response::JoinGroup(classic::join_refused(&request.member_id, error)),
        Command::SyncGroup(_) => Response::SyncGroup(SyncGroupResponse { error_code, ..Default::default() }),
        Command::Heartbeat(request) => {
            // While groups are still loading, heartbeats succeed, as they do in Kafka, because some clients leave the
            // group on any error.
            let error = match error {
                ErrorCode::CoordinatorLoadInProgress if request.group_id.is_empty() => {
                    ErrorCode::InvalidGroupId
                }
                ErrorCode::CoordinatorLoadInProgress => ErrorCode::None,
                error => error,
            };
            Response::Heartbeat(HeartbeatResponse { error_code: error.code(), ..Default::default() })
        }
        Command::LeaveGroup(_) => {
            Response::LeaveGroup(LeaveGroupResponse { error_code, ..Default::default() })
        }
        Command::OffsetCommit(request) => Response::OffsetCommit(refuse_commit(request, error_code)),
        Command::TxnOffsetCommit(request) => {
            Response::TxnOffsetCommit(refuse_txn_commit(request, error_code))
        }
        Command::OffsetFetch(request) => Response::OffsetFetch(refuse_fetch(request, version, error_code)),
        Command::OffsetDelete(_) => {
            Response::OffsetDelete(OffsetDeleteResponse { error_code, ..Default::default() })
        }
        Command::ListGroups(_) => {
            Response::ListGroups(ListGroupsResponse { error_code, ..Default::default() })
        }
        Command::DescribeGroups(request) => {
            let groups = request.groups.iter().map(|group_id| DescribedGroup {
                error_code,
                group_id: group_id.clone(),
                ..Default::default()
            });
            Response::DescribeGroups(DescribeGroupsResponse {
                groups: groups.collect(),
                ..Default::default()
            })
        }
        Command::ConsumerGroupHeartbeat(_) => Response::ConsumerGroupHeartbeat(refused_heartbeat(error)),
        Command::ConsumerGroupDescribe(request) => {
            let groups = request.group_ids.iter().map(|id| refused_description(id, error)).collect();
            Response::ConsumerGroupDescribe(ConsumerGroupDescribeResponse { groups, ..Default::default() })
        }
        Command::StreamsGroupHeartbeat(_) => StreamsHeartbeatReply::refusal(error, None),
        Command::StreamsGroupDescribe(request) => streams::refuse_describe(request.group_ids.iter(), error),
        Command::ShareGroupHeartbeat(_) => Response::ShareGroupHeartbeat(share::refused_heartbeat(error)),
        Command::ShareGroupDescribe(request) => share::refuse_describe(request.group_ids.iter(), error),
        Command::DescribeShareGroupOffsets(request) => {
            share::refuse_describe_offsets(request.groups.iter().map(|group| &group.group_id), error)
        }
        Command::AlterShareGroupOffsets(_) => share::refuse_alter(error, None),
        Command::DeleteShareGroupOffsets(_) => share::refuse_delete(error, None),
        Command::DeleteGroups(request) => {
            let results = request.groups_names.iter().map(|group_id| DeletableGroupResult {
                group_id: group_id.clone(),
                error_code,
                ..Default::default()
            });
            Response::DeleteGroups(DeleteGroupsResponse { results: results.collect(), ..Default::default() })
        }
    }
}

fn refuse_commit(request: &OffsetCommitRequest, error_code: i16) -> OffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| OffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic
            .partitions
            .iter()
            .map(|asked| OffsetCommitResponsePartition { partition_index: asked.partition_index, error_code })
            .collect(),
    });
    OffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}

fn refuse_txn_commit(request: &TxnOffsetCommitRequest, error_code: i16) -> TxnOffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| TxnOffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic
            .partitions
            .iter()
            .map(|asked| TxnOffsetCommitResponsePartition {
                partition_index: asked.partition_index,
                error_code,
            })
            .collect(),
    });
    TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}

/// Creates an OffsetFetch reply with an error. Versions 0 and 1 have no error code for the whole reply, so each
/// partition has the error.
fn refuse_fetch(request: &OffsetFetchRequest, version: i16, error_code: i16) -> OffsetFetchResponse {
    match version {
        0..=1 => {
            let topics = request.topics.iter().flatten().map(|topic| OffsetFetchResponseTopic {
                name: topic.name.clone(),
                partitions: topic
                    .partition_indexes
                    .iter()
                    .map(|partition_index| OffsetFetchResponsePartition {
                        partition_index: *partition_index,
                        committed_offset: -1,
                        metadata: Some(Str::default()),
                        error_code,
                        ..Default::default()
                    })
                    .collect(),
            });
            OffsetFetchResponse { topics: topics.collect(), ..Default::default() }
        }
        2..=7 => OffsetFetchResponse { error_code, ..Default::default() },
        _ => {
            let groups = request.groups.iter().map(|group| OffsetFetchResponseGroup {
                group_id: group.group_id.clone(),
                error_code,
                ..Default::default()
            });
            OffsetFetchResponse { groups: groups.collect(), ..Default::default() }
        }
    }
}

/// Turns the prepared reply into an error reply, because its records could not be appended.
pub(crate) fn fail(response: Response, error: ErrorCode) -> Response {
    let metadata_code = append_error(error).code();
    let offset_code = offset_append_error(error).code();
    let set = |error_code: &mut i16, code: i16| {
        if *error_code == ErrorCode::None.code() {
            *error_code = code;
        }
    };
    let mut response = response;
    match &mut response {
        Response::OffsetCommit(response) => {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| set(&mut partition.error_code, offset_code));
        }
        Response::TxnOffsetCommit(response) => {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| set(&mut partition.error_code, offset_code));
        }
        Response::OffsetDelete(response) => {
            response.error_code = metadata_code;
            response.topics.clear();
        }
        Response::DeleteGroups(response) => {
            response.results.iter_mut().for_each(|result| set(&mut result.error_code, metadata_code));
        }
        Response::LeaveGroup(response) => set(&mut response.error_code, metadata_code),
        // Replace these replies entirely, instead of only setting the error code, because they contain uncommitted
        // changes.
        Response::ConsumerGroupHeartbeat(response) => *response = refused_heartbeat(append_error(error)),
        Response::ConsumerGroupDescribe(response) => {
            for group in &mut response.groups {
                *group = refused_description(&group.group_id, append_error(error));
            }
        }
        Response::StreamsGroupHeartbeat(_) => {
            return StreamsHeartbeatReply::refusal(append_error(error), None);
        }
        Response::StreamsGroupDescribe(response) => {
            let ids = response.groups.iter().map(|group| &group.group_id);
            return streams::refuse_describe(ids, append_error(error));
        }
        Response::ShareGroupHeartbeat(response) => *response = share::refused_heartbeat(append_error(error)),
        Response::ShareGroupDescribe(response) => {
            return share::refuse_describe(
                response.groups.iter().map(|group| &group.group_id),
                append_error(error),
            );
        }
        Response::DescribeShareGroupOffsets(response) => {
            return share::refuse_describe_offsets(
                response.groups.iter().map(|group| &group.group_id),
                append_error(error),
            );
        }
        Response::AlterShareGroupOffsets(_) => return share::refuse_alter(append_error(error), None),
        Response::DeleteShareGroupOffsets(_) => return share::refuse_delete(append_error(error), None),
        Response::JoinGroup(response) => *response = classic::join_refused("", append_error(error)),
        Response::SyncGroup(response) => {
            *response = SyncGroupResponse { error_code: metadata_code, ..Default::default() }
        }
        Response::Heartbeat(response) => response.error_code = metadata_code,
        // The replies below never wait for a write, so they are not expected here.
        Response::OffsetFetch(response) => set(&mut response.error_code, metadata_code),
        Response::ListGroups(response) => set(&mut response.error_code, metadata_code),
        Response::DescribeGroups(_) => {}
    }
    response
}

#[cfg(test)]
mod tests {
    use protocol::messages::HeartbeatRequest;

    use super::*;

    #[test]
    fn a_heartbeat_succeeds_during_a_load_unless_its_group_id_is_empty() {
        for (group, expected) in [("g", ErrorCode::None), ("", ErrorCode::InvalidGroupId)] {
            let command =
                Command::Heartbeat(HeartbeatRequest { group_id: group.into(), ..Default::default() });
            let Response::Heartbeat(response) = refuse(&command, 4, ErrorCode::CoordinatorLoadInProgress)
            else {
                panic!("a heartbeat gets the response of a heartbeat")
            };
            assert_eq!(response.error_code, expected.code());
        }
    }
}

//! Converts between the five requests of the share coordinator and `Command`, and between their responses and `Reply`.
//! This takes macros, because the messages have the same fields in different types.

use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Request, Response};
use types::TopicIdPartition;

use super::io::{Command, Operation, Outcome, Reply, StateBatch, StateUpdate};

/// Converts state batches into those of another message.
macro_rules! batches {
    ($batches:expr, $($to:ident)::+) => {
        Vec::from_iter($batches.iter().map(|batch| $($to)::+ {
            first_offset: batch.first_offset,
            last_offset: batch.last_offset,
            delivery_state: batch.delivery_state,
            delivery_count: batch.delivery_count,
        }))
    };
}
pub(super) use batches;

/// Lists the partitions of a message's topics, each with the value of `$value`.
macro_rules! flat {
    ($topics:expr, |$one:ident| $value:expr) => {
        Vec::from_iter($topics.iter().flat_map(|topic| {
            let topic_id = topic.topic_id;
            topic
                .partitions
                .iter()
                .map(move |$one| (TopicIdPartition { topic_id, partition: $one.partition }, $value))
        }))
    };
}

/// The opposite of `flat`. `$fill` sets the fields of a partition other than its index.
macro_rules! nest {
    ($message:ident.$topics:ident, $items:expr, |$one:ident, $item:pat_param| $fill:expr) => {{
        let mut message = $message::default();
        for (id, item) in $items {
            if message.$topics.last().is_none_or(|topic| topic.topic_id != id.topic_id) {
                added(&mut message.$topics).topic_id = id.topic_id;
            }
            let $one = added(&mut message.$topics.last_mut().expect("added above").partitions);
            $one.partition = id.partition;
            let $item = item;
            $fill;
        }
        message
    }};
}

/// Appends a default value and returns it.
fn added<T: Default>(list: &mut Vec<T>) -> &mut T {
    list.push(T::default());
    list.last_mut().expect("added above")
}

impl Command {
    /// `None` if the request is not for the share coordinator.
    pub fn from_request(request: &Request) -> Option<Command> {
        let (group, operations) = match request {
            Request::InitializeShareGroupState(request) => (
                &request.group_id,
                flat!(request.topics, |one| Operation::Initialize {
                    state_epoch: one.state_epoch,
                    start_offset: one.start_offset
                }),
            ),
            Request::ReadShareGroupState(request) => (
                &request.group_id,
                flat!(request.topics, |one| Operation::Read { leader_epoch: one.leader_epoch }),
            ),
            Request::WriteShareGroupState(request) => (
                &request.group_id,
                flat!(request.topics, |one| Operation::Write(StateUpdate {
                    state_epoch: one.state_epoch,
                    leader_epoch: one.leader_epoch,
                    start_offset: one.start_offset,
                    complete_count: one.delivery_complete_count,
                    batches: batches!(one.state_batches, StateBatch),
                })),
            ),
            Request::DeleteShareGroupState(request) => {
                (&request.group_id, flat!(request.topics, |one| Operation::Delete))
            }
            Request::ReadShareGroupStateSummary(request) => {
                (&request.group_id, flat!(request.topics, |one| Operation::Summarize))
            }
            _ => return None,
        };
        Some(Command { api_key: request.api_key(), group: group.clone(), operations })
    }

    pub fn to_request(&self) -> Request {
        let (group_id, all) = (self.group.clone(), &self.operations);
        match self.api_key {
            ApiKey::InitializeShareGroupState => {
                let request = nest!(InitializeShareGroupStateRequest.topics, all, |one, operation| {
                    if let Operation::Initialize { state_epoch, start_offset } = operation {
                        (one.state_epoch, one.start_offset) = (*state_epoch, *start_offset);
                    }
                });
                InitializeShareGroupStateRequest { group_id, ..request }.into()
            }
            ApiKey::ReadShareGroupState => {
                let request = nest!(ReadShareGroupStateRequest.topics, all, |one, operation| {
                    if let Operation::Read { leader_epoch } = operation {
                        one.leader_epoch = *leader_epoch;
                    }
                });
                ReadShareGroupStateRequest { group_id, ..request }.into()
            }
            ApiKey::WriteShareGroupState => {
                let request = nest!(WriteShareGroupStateRequest.topics, all, |one, operation| {
                    if let Operation::Write(update) = operation {
                        (one.state_epoch, one.leader_epoch) = (update.state_epoch, update.leader_epoch);
                        (one.start_offset, one.delivery_complete_count) =
                            (update.start_offset, update.complete_count);
                        one.state_batches =
                            batches!(update.batches, write_share_group_state_request::StateBatch);
                    }
                });
                WriteShareGroupStateRequest { group_id, ..request }.into()
            }
            ApiKey::DeleteShareGroupState => {
                let request = nest!(DeleteShareGroupStateRequest.topics, all, |one, _| {});
                DeleteShareGroupStateRequest { group_id, ..request }.into()
            }
            _ => {
                let request =
                    nest!(ReadShareGroupStateSummaryRequest.topics, all, |one, _| one.leader_epoch = 0);
                ReadShareGroupStateSummaryRequest { group_id, ..request }.into()
            }
        }
    }
}

/// The outcome that has the error of a partition in a response.
macro_rules! outcome {
    ($one:ident) => {
        Outcome { message: $one.error_message.clone(), ..ErrorCode::from($one.error_code).into() }
    };
}

/// Like `nest`, for a response. It also sets the error.
macro_rules! results {
    ($message:ident, $outcomes:expr, |$one:ident, $outcome:ident| $fill:expr) => {
        nest!($message.results, $outcomes, |$one, $outcome| {
            ($one.error_code, $one.error_message) = ($outcome.error.code(), $outcome.message.clone());
            $fill
        })
    };
}

impl Reply {
    /// `None` if the response is not from the share coordinator.
    pub fn from_response(response: &Response) -> Option<Reply> {
        let (api_key, outcomes) = match response {
            Response::InitializeShareGroupState(response) => {
                (ApiKey::InitializeShareGroupState, flat!(response.results, |one| outcome!(one)))
            }
            Response::ReadShareGroupState(response) => (
                ApiKey::ReadShareGroupState,
                flat!(response.results, |one| Outcome {
                    state_epoch: one.state_epoch,
                    start_offset: one.start_offset,
                    batches: batches!(one.state_batches, StateBatch),
                    ..outcome!(one)
                }),
            ),
            Response::WriteShareGroupState(response) => {
                (ApiKey::WriteShareGroupState, flat!(response.results, |one| outcome!(one)))
            }
            Response::DeleteShareGroupState(response) => {
                (ApiKey::DeleteShareGroupState, flat!(response.results, |one| outcome!(one)))
            }
            Response::ReadShareGroupStateSummary(response) => (
                ApiKey::ReadShareGroupStateSummary,
                flat!(response.results, |one| Outcome {
                    state_epoch: one.state_epoch,
                    leader_epoch: one.leader_epoch,
                    start_offset: one.start_offset,
                    complete_count: one.delivery_complete_count,
                    ..outcome!(one)
                }),
            ),
            _ => return None,
        };
        Some(Reply { api_key, outcomes })
    }

    pub fn to_response(&self) -> Response {
        let all = &self.outcomes;
        match self.api_key {
            ApiKey::InitializeShareGroupState => Response::InitializeShareGroupState(results!(
                InitializeShareGroupStateResponse,
                all,
                |one, outcome| {}
            )),
            ApiKey::ReadShareGroupState => {
                Response::ReadShareGroupState(results!(ReadShareGroupStateResponse, all, |one, outcome| {
                    (one.state_epoch, one.start_offset) = (outcome.state_epoch, outcome.start_offset);
                    one.state_batches =
                        batches!(outcome.batches, read_share_group_state_response::StateBatch);
                }))
            }
            ApiKey::WriteShareGroupState => {
                Response::WriteShareGroupState(results!(WriteShareGroupStateResponse, all, |one, outcome| {}))
            }
            ApiKey::DeleteShareGroupState => Response::DeleteShareGroupState(results!(
                DeleteShareGroupStateResponse,
                all,
                |one, outcome| {}
            )),
            _ => Response::ReadShareGroupStateSummary(results!(
                ReadShareGroupStateSummaryResponse,
                all,
                |one, outcome| {
                    (one.state_epoch, one.leader_epoch) = (outcome.state_epoch, outcome.leader_epoch);
                    (one.start_offset, one.delivery_complete_count) =
                        (outcome.start_offset, outcome.complete_count);
                }
            )),
        }
    }
}

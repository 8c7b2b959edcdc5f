//! Error replies: for a command that is refused as a whole, and for one whose record could not be written.

use protocol::ErrorCode;
use protocol::messages::describe_transactions_response::TransactionState;
use protocol::messages::*;

use super::add_partitions;
use super::io::{Command, Response};
use crate::runtime::append_error;

pub(crate) fn refuse(command: &Command, version: i16, error: ErrorCode) -> Response {
    match command {
        Command::InitProducerId(_) => init_refused(known_error(error, version, 4)),
        Command::AddPartitionsToTxn(request) => {
            let error = known_error(error, version, 2);
            match add_partitions::transaction(request, version) {
                Some(transaction) => add_partitions::results(&transaction, version, |_, _| error),
                None => {
                    let response =
                        AddPartitionsToTxnResponse { error_code: error.code(), ..Default::default() };
                    Response::AddPartitionsToTxn(response)
                }
            }
        }
        Command::AddOffsetsToTxn { .. } => {
            let error_code = known_error(error, version, 2).code();
            Response::AddOffsetsToTxn(AddOffsetsToTxnResponse { error_code, ..Default::default() })
        }
        Command::EndTxn(_) => {
            let error_code = known_error(error, version, 2).code();
            Response::EndTxn(EndTxnResponse { error_code, ..Default::default() })
        }
        Command::DescribeTransactions(request) => {
            let states = request.transactional_ids.iter().map(|id| TransactionState {
                error_code: error.code(),
                transactional_id: id.clone(),
                ..Default::default()
            });
            let transaction_states = states.collect();
            Response::DescribeTransactions(DescribeTransactionsResponse {
                transaction_states,
                ..Default::default()
            })
        }
        Command::ListTransactions(_) => Response::ListTransactions(ListTransactionsResponse {
            error_code: error.code(),
            ..Default::default()
        }),
    }
}

/// Replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for request versions before `known_since`, whose clients do not
/// know the newer error.
fn known_error(error: ErrorCode, version: i16, known_since: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced if version < known_since => ErrorCode::InvalidProducerEpoch,
        other => other,
    }
}

pub(crate) fn init_refused(error: ErrorCode) -> Response {
    Response::InitProducerId(InitProducerIdResponse {
        error_code: error.code(),
        producer_id: -1,
        producer_epoch: -1,
        ..Default::default()
    })
}

/// Turns the prepared reply into an error reply, because the record could not be written.
pub(crate) fn fail(response: Response, error: ErrorCode) -> Response {
    let error = match error {
        ErrorCode::NotEnoughReplicasAfterAppend => ErrorCode::CoordinatorNotAvailable,
        other => append_error(other),
    };
    let error_code = error.code();
    match response {
        Response::InitProducerId(_) => init_refused(error),
        Response::AddPartitionsToTxn(mut response) => {
            let batched =
                response.results_by_transaction.iter_mut().flat_map(|result| &mut result.topic_results);
            for topic in response.results_by_topic_v3_and_below.iter_mut().chain(batched) {
                for partition in &mut topic.results_by_partition {
                    partition.partition_error_code = error_code;
                }
            }
            Response::AddPartitionsToTxn(response)
        }
        Response::AddOffsetsToTxn(_) => {
            Response::AddOffsetsToTxn(AddOffsetsToTxnResponse { error_code, ..Default::default() })
        }
        Response::EndTxn(_) => Response::EndTxn(EndTxnResponse { error_code, ..Default::default() }),
        // These replies never wait for a write, so they cannot fail this way.
        Response::DescribeTransactions(_) | Response::ListTransactions(_) => response,
    }
}

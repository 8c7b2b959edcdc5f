//! The shard code that is specific to transaction coordinators. It translates requests and replies.

use actor::config::Settings;
use coordinator::runtime::Coordinator;
use coordinator::transaction::{
    Command, Response as TransactionResponse, TransactionConfig, TransactionCoordinator, TransactionMarkers,
};
use protocol::{ErrorCode, Request, Response};

use super::partition::CoordinatorSet;
use super::{Coordinators, HostedCoordinator, Outgoing};

pub(super) fn config(settings: &Settings) -> TransactionConfig {
    TransactionConfig {
        // This is only an initial value. The feature level is updated from every metadata image.
        transaction_version: 0,
        max_timeout_ms: settings.transaction_max_timeout_ms,
        id_expiration_ms: settings.transactional_id_expiration_ms,
        timeout_check_interval_ms: settings.transaction_abort_timed_out_transaction_cleanup_interval_ms,
        expiry_check_interval_ms: settings.transaction_remove_expired_transaction_cleanup_interval_ms,
        allows_two_phase_commit: settings.transaction_two_phase_commit_enable,
        write_timeout_ms: settings.request_timeout_ms,
        busy_wait_ms: settings.add_partitions_to_txn_retry_backoff_ms,
    }
}

impl HostedCoordinator for TransactionCoordinator {
    type ReplyOptions = ();

    const SUBJECT: &'static str = "transactions";
    // A transaction coordinator must wait until the loaded records are committed. Otherwise it could send commit
    // markers for a decision that is later lost, and the next coordinator would abort the same transaction.
    const MAY_LOAD_UNCOMMITTED: bool = false;

    fn set(coordinators: &mut Coordinators) -> &mut CoordinatorSet<TransactionCoordinator> {
        &mut coordinators.transactions
    }

    fn response(reply: TransactionResponse) -> Response {
        match reply {
            TransactionResponse::InitProducerId(reply) => Response::InitProducerId(reply),
            TransactionResponse::AddPartitionsToTxn(reply) => Response::AddPartitionsToTxn(reply),
            TransactionResponse::AddOffsetsToTxn(reply) => Response::AddOffsetsToTxn(reply),
            TransactionResponse::EndTxn(reply) => Response::EndTxn(reply),
            TransactionResponse::DescribeTransactions(reply) => Response::DescribeTransactions(reply),
            TransactionResponse::ListTransactions(reply) => Response::ListTransactions(reply),
        }
    }

    fn outgoing(markers: TransactionMarkers) -> Outgoing {
        Outgoing::Markers(markers)
    }
}

/// Builds the response that rejects a transaction request with this error.
pub(crate) fn refuse_transaction_request(request: Request, api_version: i16, error: ErrorCode) -> Response {
    let refusal = TransactionCoordinator::refuse(&transaction_command(request, |_| -1), api_version, error);
    TransactionCoordinator::response(refusal)
}

/// Converts a request into a transaction coordinator command. `offsets_partition` maps a group id to its partition of
/// `__consumer_offsets`.
pub(crate) fn transaction_command(request: Request, offsets_partition: impl Fn(&str) -> i32) -> Command {
    match request {
        Request::InitProducerId(request) => Command::InitProducerId(request),
        Request::AddPartitionsToTxn(request) => Command::AddPartitionsToTxn(request),
        Request::AddOffsetsToTxn(request) => {
            Command::AddOffsetsToTxn { offsets_partition: offsets_partition(&request.group_id), request }
        }
        Request::EndTxn(request) => Command::EndTxn(request),
        Request::DescribeTransactions(request) => Command::DescribeTransactions(request),
        Request::ListTransactions(request) => Command::ListTransactions(request),
        other => unreachable!("{} is not a request to a transaction coordinator", other.api_key()),
    }
}

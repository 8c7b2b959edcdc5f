//! The commands of the transaction coordinator and their replies.

use protocol::Str;
use protocol::messages::*;

use super::TransactionConfig;
use super::markers::TransactionMarkers;
use super::transactional_id::Transaction;
use crate::runtime;

pub(crate) type Context<'a> = runtime::Context<'a, TransactionConfig>;
pub(crate) type Effects = runtime::Effects<Response, TransactionMarkers>;

/// A request about transactional ids of one partition of `__transaction_state`. The coordinator checks neither
/// authorization nor topics: each variant says what the caller has done before.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// The caller has authorized WRITE on the transactional id, and TWO_PHASE_COMMIT if `enable2_pc` is set. It has
    /// answered requests without a transactional id itself.
    InitProducerId(InitProducerIdRequest),
    /// The request of a client (versions 0 to 3), or one transaction of the request of a broker (from version 4 on):
    /// those can contain several, each a command of its own, perhaps of another coordinator.
    ///
    /// The caller has authorized WRITE on the transactional id and the topics, without internal topics, for a client,
    /// and CLUSTER_ACTION for a broker. All partitions exist. If one of them fails these checks, the caller answers
    /// the transaction itself, and the other partitions get OPERATION_NOT_ATTEMPTED.
    AddPartitionsToTxn(AddPartitionsToTxnRequest),
    /// The caller has authorized WRITE on the transactional id and READ on the group. `offsets_partition` is the
    /// partition of `__consumer_offsets` that the group belongs to.
    AddOffsetsToTxn { request: AddOffsetsToTxnRequest, offsets_partition: i32 },
    /// The caller has authorized WRITE on the transactional id.
    EndTxn(EndTxnRequest),
    /// All ids belong to this partition, and the caller has authorized DESCRIBE on them. It removes topics from the
    /// reply that the client may not describe.
    DescribeTransactions(DescribeTransactionsRequest),
    /// The caller joins the replies of all partitions. If one of them is an error, the client gets only that error. It
    /// removes ids from the reply that the client may not describe.
    ListTransactions(ListTransactionsRequest),
}

impl Command {
    /// The transactional id that the command may change.
    pub(crate) fn transactional_id(&self) -> Option<&Str> {
        match self {
            Command::InitProducerId(request) => request.transactional_id.as_ref(),
            Command::AddPartitionsToTxn(request) => Some(
                request
                    .transactions
                    .first()
                    .map_or(&request.v3_and_below_transactional_id, |one| &one.transactional_id),
            ),
            Command::AddOffsetsToTxn { request, .. } => Some(&request.transactional_id),
            Command::EndTxn(request) => Some(&request.transactional_id),
            Command::DescribeTransactions(_) | Command::ListTransactions(_) => None,
        }
    }
}

/// The reply to the command of the same name.
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    InitProducerId(InitProducerIdResponse),
    AddPartitionsToTxn(AddPartitionsToTxnResponse),
    AddOffsetsToTxn(AddOffsetsToTxnResponse),
    EndTxn(EndTxnResponse),
    DescribeTransactions(DescribeTransactionsResponse),
    ListTransactions(ListTransactionsResponse),
}

/// The result of an accepted command.
#[derive(Debug)]
pub(crate) enum Decision {
    /// Nothing changes.
    Reply(Response),
    /// The transactional id gets this state. The reply leaves when its record is committed.
    Write(Transaction, Response),
}

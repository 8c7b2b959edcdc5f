//! The commands of the transaction coordinator and their replies.

use protocol::Str;
use protocol::messages::*;

use super::TransactionConfig;
use super::markers::TransactionMarkers;
use super::transactional_id::Transaction;
use crate::runtime;

pub(crate) type Context<'a> = runtime::Context<'a, TransactionConfig>;
pub(crate) type Effects = runtime::Effects<Response, TransactionMarkers>;

/// A request for transactional ids that belong to one partition of `__transaction_state`. The coordinator does not
/// check authorization or whether topics exist. Each variant documents the checks that the caller must already have
/// made.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// The caller has authorized WRITE on the transactional id, and TWO_PHASE_COMMIT if `enable2_pc` is set. It has
    /// answered requests without a transactional id itself.
    InitProducerId(InitProducerIdRequest),
    /// Either a client's request (versions 0 to 3) or a single transaction from a broker's request (version 4 and
    /// later). A broker's request can contain several transactions, possibly for different coordinators, so each of
    /// them becomes a separate command.
    ///
    /// For a client, the caller has checked WRITE permission on the transactional id and the topics, and that none of
    /// the topics is internal. For a broker, it has checked CLUSTER_ACTION. It has also checked that all partitions
    /// exist. If any partition fails these checks, the caller responds itself, with OPERATION_NOT_ATTEMPTED for the
    /// transaction's other partitions.
    AddPartitionsToTxn(AddPartitionsToTxnRequest),
    /// The caller has authorized WRITE on the transactional id and READ on the group. `offsets_partition` is the
    /// partition of `__consumer_offsets` that the group belongs to.
    AddOffsetsToTxn { request: AddOffsetsToTxnRequest, offsets_partition: i32 },
    /// The caller has authorized WRITE on the transactional id.
    EndTxn(EndTxnRequest),
    /// All ids belong to this partition, and the caller has checked DESCRIBE permission on them. The caller also
    /// filters the reply, removing topics that the client may not describe.
    DescribeTransactions(DescribeTransactionsRequest),
    /// The caller merges the replies from all partitions and removes the ids that the client may not describe. If any
    /// reply is an error, the client gets only that error.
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
    /// Send this reply without changing any state.
    Reply(Response),
    /// Write this new state for the transactional id, and send the reply once the record is committed.
    Write(Transaction, Response),
}

//! The APIs of transaction coordinators. This module authorizes a request and passes it to the coordinator of its
//! transactional id. A request that names several ids is split into one request for each id.

use std::collections::BTreeSet;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use coordinator::transaction::empty_list;
use protocol::extensions::cut::Commits;
use protocol::messages::{
    AddOffsetsToTxnRequest, DescribeTransactionsRequest, DescribeTransactionsResponse, EndTxnRequest,
    ListTransactionsRequest, ListTransactionsResponse,
};
use protocol::{ErrorCode, Request, Response, Str};

use super::Broker;
use super::coordinated::CoordinatorRequests;
use crate::cluster::InternalTopic;
use crate::runtime::{Answer, Turn};
use crate::subsystems::coordinators::refuse_transaction_request;

/// Returns the transactional id if the client may do the operation on it.
pub(super) fn authorized_id(
    broker: &Broker,
    call: &Call,
    operation: Operation,
    id: &Str,
) -> Result<Str, ErrorCode> {
    broker.authorize(call, operation, Resource::TransactionalId(id)).map(|()| id.clone())
}

/// Queues a request for the coordinator of `id`. If `id` is an `Err` or another node is the coordinator, adds the error
/// to the response instead.
pub(super) fn route(
    requests: &mut CoordinatorRequests,
    broker: &Broker,
    call: &Call,
    id: Result<Str, ErrorCode>,
    request: Request,
) {
    let id = id.and_then(|id| if id.is_empty() { Err(ErrorCode::InvalidRequest) } else { Ok(id) });
    match id.and_then(|id| requests.partition_of(broker, &id)) {
        Ok(partition) => requests.push(partition, request),
        Err(error) => {
            super::merge(&mut requests.response, refuse_transaction_request(request, call.api_version, error))
        }
    }
}

/// Handles a request about one transactional id.
pub(super) fn one(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    id: Result<Str, ErrorCode>,
    request: Request,
) -> Answer {
    // The type of this placeholder does not matter. There is exactly one reply, and it replaces the placeholder.
    let placeholder = Response::EndTxn(Default::default());
    let mut requests = CoordinatorRequests::new(InternalTopic::TransactionState, placeholder);
    route(&mut requests, broker, &call, id, request);
    requests.send(broker, turn, call)
}

pub(crate) fn end(broker: &mut Broker, turn: &mut Turn, call: Call, request: EndTxnRequest) -> Answer {
    let id = authorized_id(broker, &call, Operation::Write, &request.transactional_id);
    one(broker, turn, call, id, request.into())
}

pub(crate) fn add_offsets(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: AddOffsetsToTxnRequest,
) -> Answer {
    let id = authorized_id(broker, &call, Operation::Write, &request.transactional_id).and_then(|id| {
        broker.authorize(&call, Operation::Read, Resource::Group(&request.group_id))?;
        let offsets = InternalTopic::ConsumerOffsets.name();
        if broker.cluster.topic_by_name(offsets).is_some() {
            return Ok(id);
        }
        // Create `__consumer_offsets` first and make the client retry. A partition must exist before it joins a
        // transaction, because an unknown partition is treated as deleted and gets no marker.
        super::topic_creation::create_internal(broker, turn, &call, InternalTopic::ConsumerOffsets);
        Err(ErrorCode::CoordinatorLoadInProgress)
    });
    one(broker, turn, call, id, request.into())
}

pub(crate) fn describe(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: DescribeTransactionsRequest,
) -> Answer {
    let empty = Response::DescribeTransactions(Default::default());
    let mut requests = CoordinatorRequests::new(InternalTopic::TransactionState, empty);
    for id in request.transactional_ids {
        let authorized = authorized_id(broker, &call, Operation::Describe, &id);
        let request = DescribeTransactionsRequest { transactional_ids: vec![id] };
        route(&mut requests, broker, &call, authorized, request.into());
    }
    requests.send(broker, turn, call)
}

/// Removes the topics that the client may not describe.
pub(super) fn finish_describe(
    broker: &Broker,
    call: &Call,
    mut response: DescribeTransactionsResponse,
) -> Response {
    for state in &mut response.transaction_states {
        state
            .topics
            .retain(|one| broker.is_authorized(call, Operation::Describe, Resource::Topic(&one.topic)));
    }
    Response::DescribeTransactions(response)
}

/// Lists the transactional ids of all coordinators of this node.
pub(crate) fn list(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: ListTransactionsRequest,
) -> Answer {
    if let Some((command, partitions)) = Commits::decode(&request) {
        return match route_for_cut(broker, &call, command, partitions) {
            Ok(requests) => requests.send(broker, turn, call),
            Err(error) => refuse_transaction_request(request.into(), call.api_version, error).into(),
        };
    }
    let empty = match empty_list(&request) {
        Ok(empty) => Response::ListTransactions(empty),
        Err(error) => return refuse_transaction_request(request.into(), call.api_version, error).into(),
    };
    let mut requests = CoordinatorRequests::new(InternalTopic::TransactionState, empty);
    requests.push_for_all(broker, &request.into());
    requests.send(broker, turn, call)
}

/// A backup names the coordinators, because it must learn of one that is not here.
fn route_for_cut(
    broker: &Broker,
    call: &Call,
    command: Commits,
    partitions: &[i64],
) -> Result<CoordinatorRequests, ErrorCode> {
    broker.authorize(call, Operation::ClusterAction, Resource::Cluster)?;
    let topic = InternalTopic::TransactionState;
    let mut requests = CoordinatorRequests::new(topic, Response::ListTransactions(Default::default()));
    for index in partitions.iter().collect::<BTreeSet<_>>() {
        let index = i32::try_from(*index).map_err(|_| ErrorCode::InvalidRequest)?;
        let (partition, _) = broker.cluster.resolve_name(topic.name(), index)?;
        requests.push(partition, command.encode(std::iter::empty()).into());
    }
    Ok(requests)
}

/// Removes the transactional ids that the client may not describe. If any coordinator returned an error, the response
/// contains only that error.
pub(super) fn finish_list(broker: &Broker, call: &Call, mut response: ListTransactionsResponse) -> Response {
    // Only the entries for a backup have no id.
    let may_describe = |id: &str| {
        id.is_empty() || broker.is_authorized(call, Operation::Describe, Resource::TransactionalId(id))
    };
    response
        .transaction_states
        .retain(|state| response.error_code == 0 && may_describe(&state.transactional_id));
    Response::ListTransactions(response)
}

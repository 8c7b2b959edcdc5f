//! AddPartitionsToTxn. A client adds partitions to its own transaction. A broker adds or verifies partitions for the
//! transactions of several clients. If one partition of a transaction is refused, none of them is added.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use protocol::{ErrorCode, Response};

use super::Broker;
use super::coordinated::CoordinatorRequests;
use super::transactions::{authorized_id, one, route};
use crate::cluster::{InternalTopic, is_internal};
use crate::runtime::{Answer, Turn};
use crate::subsystems::coordinators::refuse_transaction_request;

/// From this version on, the request is sent by brokers. Clients use the earlier versions.
const FROM_BROKERS_SINCE: i16 = 4;

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: AddPartitionsToTxnRequest,
) -> Answer {
    if call.api_version >= FROM_BROKERS_SINCE {
        return from_broker(broker, turn, call, request);
    }
    let id = authorized_id(broker, &call, Operation::Write, &request.v3_and_below_transactional_id);
    if id.is_ok() && !are_all_valid(broker, &call, &request.v3_and_below_topics) {
        return refuse_partitions(broker, &call, request).into();
    }
    one(broker, turn, call, id, request.into())
}

fn from_broker(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: AddPartitionsToTxnRequest,
) -> Answer {
    let response = |error: ErrorCode| {
        Response::AddPartitionsToTxn(AddPartitionsToTxnResponse {
            error_code: error.code(),
            ..Default::default()
        })
    };
    if let Err(error) = broker.authorize(&call, Operation::ClusterAction, Resource::Cluster) {
        return response(error).into();
    }
    let mut requests = CoordinatorRequests::new(InternalTopic::TransactionState, response(ErrorCode::None));
    for transaction in request.transactions {
        let (id, is_valid) =
            (transaction.transactional_id.clone(), are_all_valid(broker, &call, &transaction.topics));
        let request = AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() };
        match is_valid {
            true => route(&mut requests, broker, &call, Ok(id), request.into()),
            false => super::merge(&mut requests.response, refuse_partitions(broker, &call, request)),
        }
    }
    requests.send(broker, turn, call)
}

fn check_partition(broker: &Broker, call: &Call, topic: &str, partition: i32) -> Result<(), ErrorCode> {
    if call.api_version < FROM_BROKERS_SINCE {
        if is_internal(topic) {
            return Err(ErrorCode::TopicAuthorizationFailed);
        }
        broker.authorize(call, Operation::Write, Resource::Topic(topic))?;
    }
    broker.cluster.shard_for_name(topic, partition).map(drop)
}

fn are_all_valid(broker: &Broker, call: &Call, topics: &[AddPartitionsToTxnTopic]) -> bool {
    topics.iter().all(|topic| {
        topic
            .partitions
            .iter()
            .all(|partition| check_partition(broker, call, &topic.name, *partition).is_ok())
    })
}

/// Builds an error response in which each invalid partition gets its own error and all other partitions get
/// OPERATION_NOT_ATTEMPTED.
fn refuse_partitions(broker: &Broker, call: &Call, request: AddPartitionsToTxnRequest) -> Response {
    let mut refusal =
        refuse_transaction_request(request.into(), call.api_version, ErrorCode::OperationNotAttempted);
    let Response::AddPartitionsToTxn(response) = &mut refusal else {
        unreachable!("the request's own response")
    };
    let batched = response.results_by_transaction.iter_mut().flat_map(|result| &mut result.topic_results);
    for topic in response.results_by_topic_v3_and_below.iter_mut().chain(batched) {
        for result in &mut topic.results_by_partition {
            if let Err(error) = check_partition(broker, call, &topic.name, result.partition_index) {
                result.partition_error_code = error.code();
            }
        }
    }
    refusal
}

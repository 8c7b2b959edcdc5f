//! TxnOffsetCommit: writes the offsets of a group as a part of a transaction. They take effect when the transaction's
//! marker is committed in the group's partition of `__consumer_offsets`.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use protocol::{ErrorCode, Response};

use super::Broker;
use crate::runtime::{Answer, Turn};
use crate::subsystems::coordinators::refuse_group_request;

/// The first version whose clients retry after COORDINATOR_LOAD_IN_PROGRESS.
const KNOWS_LOADING_SINCE: i16 = 2;

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    mut request: TxnOffsetCommitRequest,
) -> Answer {
    let refuse = |topics, error| {
        let request = TxnOffsetCommitRequest { topics, ..Default::default() };
        refuse_group_request(request.into(), call.api_version, error).expect("it is a request about a group")
    };
    let authorized = broker
        .authorize(&call, Operation::Write, Resource::TransactionalId(&request.transactional_id))
        .and_then(|()| broker.authorize(&call, Operation::Read, Resource::Group(&request.group_id)));
    if let Err(error) = authorized {
        return refuse(request.topics, error).into();
    }
    // Require a producer id. Without one, no transaction marker could ever commit or abort these offsets.
    if request.producer_id < 0 {
        return refuse(request.topics, ErrorCode::InvalidProducerIdMapping).into();
    }
    let forbidden = request.topics.extract_if(.., |topic| {
        broker.permissions().authorize_topic(&call, Operation::Read, topic.topic_id, &topic.name).is_err()
    });
    let response = refuse(forbidden.collect(), ErrorCode::TopicAuthorizationFailed);
    if request.topics.is_empty() {
        return response.into();
    }
    super::groups::split(broker, turn, call, response, vec![(request.group_id.clone(), request.into())])
}

pub(super) fn finish(api_version: i16, mut response: TxnOffsetCommitResponse) -> Response {
    for result in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        if api_version < KNOWS_LOADING_SINCE
            && result.error_code == ErrorCode::CoordinatorLoadInProgress.code()
        {
            result.error_code = ErrorCode::CoordinatorNotAvailable.code();
        }
    }
    Response::TxnOffsetCommit(response)
}

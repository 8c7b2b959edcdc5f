//! InitProducerId: returns a new id for an idempotent producer. Each shard takes the ids from a block that the
//! controller has allocated to it. A request with a transactional id goes to the coordinator of that id.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::message::ProducerIdBlock;
use coordinator::runtime::ProducerIds as _;
use protocol::messages::init_producer_id_request::InitProducerIdRequest;
use protocol::messages::init_producer_id_response::InitProducerIdResponse;
use protocol::{ErrorCode, Response};
use types::ProducerId;

use super::Broker;
use crate::runtime::{Answer, Turn};

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: InitProducerIdRequest,
) -> Answer {
    if let Err(error) = authorize(broker, &call, &request) {
        return refuse(error);
    }
    if (request.producer_id == -1) != (request.producer_epoch == -1) {
        return refuse(ErrorCode::InvalidRequest);
    }
    if let Some(id) = request.transactional_id.clone() {
        return super::transactions::one(broker, turn, call, Ok(id), request.into());
    }
    if let Some(id) = broker.producer_ids.take() {
        return Answer::Response(grant(id));
    }
    broker.requests.awaiting_producer_id.push_back(call);
    Answer::Later
}

fn authorize(broker: &Broker, call: &Call, request: &InitProducerIdRequest) -> Result<(), ErrorCode> {
    let Some(transactional_id) = &request.transactional_id else {
        return broker.authorize_idempotent_write(call);
    };
    let resource = Resource::TransactionalId(transactional_id);
    broker.authorize(call, Operation::Write, resource)?;
    if request.enable2_pc { broker.authorize(call, Operation::TwoPhaseCommit, resource) } else { Ok(()) }
}

fn grant(id: ProducerId) -> Response {
    Response::InitProducerId(InitProducerIdResponse {
        producer_id: id.0,
        producer_epoch: 0,
        ..Default::default()
    })
}

fn refuse(error: ErrorCode) -> Answer {
    Answer::Response(Response::InitProducerId(InitProducerIdResponse {
        error_code: error.code(),
        producer_id: -1,
        producer_epoch: -1,
        ..Default::default()
    }))
}

/// Handles the controller's answer to a request for producer ids. `block` is `None` if the controller could not
/// allocate any.
pub(crate) fn on_block(broker: &mut Broker, turn: &mut Turn, block: Option<ProducerIdBlock>) {
    broker.producer_ids.on_block(block);
    let failed = block.is_none();
    while let Some(call) = broker.requests.awaiting_producer_id.pop_front() {
        let id = if failed { None } else { broker.producer_ids.take() };
        match id {
            Some(id) => broker.answer(turn, call, Answer::Response(grant(id))),
            None if failed => broker.answer(turn, call, refuse(ErrorCode::CoordinatorLoadInProgress)),
            None => return broker.requests.awaiting_producer_id.push_front(call),
        }
    }
}

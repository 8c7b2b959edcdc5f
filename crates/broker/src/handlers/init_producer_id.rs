//! InitProducerId: returns a new id for an idempotent producer. Each shard takes the ids from a block that the
//! controller has allocated to it. A request with a transactional id goes to the coordinator of that id.

use std::collections::VecDeque;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::message::{Message, ProducerIdBlock};
use coordinator::runtime::ProducerIds as _;
use metadata::image::MetadataImage;
use mirror_rules::PRODUCER_IDS_MIN;
use protocol::messages::init_producer_id_request::InitProducerIdRequest;
use protocol::messages::init_producer_id_response::InitProducerIdResponse;
use protocol::{ErrorCode, Response};
use types::ProducerId;

use crate::shard::{Answer, Shard, Turn};

/// This shard's current block of producer ids, and the calls that are waiting for the next block.
#[derive(Default)]
pub(crate) struct ProducerIds {
    next: i64,
    /// The cluster has had a mirror, and gives out no more ids below `PRODUCER_IDS_MIN`.
    has_left_low_ids: bool,
    /// The number of unused producer ids in this shard's current block.
    left: i64,
    /// True if a new block of producer ids must be requested from the controller at the end of the turn.
    is_block_needed: bool,
    is_block_requested: bool,
    waiting: VecDeque<Call>,
}

impl ProducerIds {
    /// Makes the shard request a new block if it has run out of ids. Blocks are requested in advance because a
    /// coordinator cannot wait when it needs an id.
    pub fn prefetch(&mut self) {
        self.is_block_needed = self.left == 0;
    }

    /// Gives up a block from before the cluster's first mirror, because the source may have used the same ids.
    pub fn on_image(&mut self, image: &MetadataImage) {
        self.has_left_low_ids = image.next_producer_id >= PRODUCER_IDS_MIN;
        if self.left > 0 && self.is_retired(ProducerId(self.next)) {
            self.left = 0;
            self.prefetch();
        }
    }

    pub fn request_block_if_needed(&mut self, turn: &mut Turn) {
        if std::mem::take(&mut self.is_block_needed) && self.left == 0 && !self.is_block_requested {
            self.is_block_requested = true;
            turn.send_quorum(Message::AllocateProducerIds);
        }
    }
}

impl coordinator::runtime::ProducerIds for ProducerIds {
    fn take(&mut self) -> Option<ProducerId> {
        let id = (self.left > 0).then_some(ProducerId(self.next));
        if id.is_some() {
            self.next += 1;
            self.left -= 1;
        }
        self.prefetch();
        id
    }

    fn is_retired(&self, id: ProducerId) -> bool {
        self.has_left_low_ids && id.0 < PRODUCER_IDS_MIN
    }
}

pub(crate) fn handle(
    shard: &mut Shard,
    turn: &mut Turn,
    call: Call,
    request: InitProducerIdRequest,
) -> Answer {
    if let Err(error) = authorize(shard, &call, &request) {
        return refuse(error);
    }
    if (request.producer_id == -1) != (request.producer_epoch == -1) {
        return refuse(ErrorCode::InvalidRequest);
    }
    if let Some(id) = request.transactional_id.clone() {
        return super::transactions::one(shard, turn, call, Ok(id), request.into());
    }
    if let Some(id) = shard.producer_ids.take() {
        return Answer::Response(grant(id));
    }
    shard.producer_ids.waiting.push_back(call);
    Answer::Later
}

fn authorize(shard: &Shard, call: &Call, request: &InitProducerIdRequest) -> Result<(), ErrorCode> {
    let Some(transactional_id) = &request.transactional_id else {
        return shard.authorize_idempotent_write(call);
    };
    let resource = Resource::TransactionalId(transactional_id);
    shard.authorize(call, Operation::Write, resource)?;
    if request.enable2_pc { shard.authorize(call, Operation::TwoPhaseCommit, resource) } else { Ok(()) }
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
pub(crate) fn on_block(shard: &mut Shard, turn: &mut Turn, block: Option<ProducerIdBlock>) {
    shard.producer_ids.is_block_requested = false;
    if let Some(block) = block {
        shard.producer_ids.next = block.first.0;
        shard.producer_ids.left = i64::from(block.count.max(0));
    }
    let failed = block.is_none();
    while let Some(call) = shard.producer_ids.waiting.pop_front() {
        let id = if failed { None } else { shard.producer_ids.take() };
        match id {
            Some(id) => shard.answer(turn, call, Answer::Response(grant(id))),
            None if failed => shard.answer(turn, call, refuse(ErrorCode::CoordinatorLoadInProgress)),
            None => return shard.producer_ids.waiting.push_front(call),
        }
    }
}

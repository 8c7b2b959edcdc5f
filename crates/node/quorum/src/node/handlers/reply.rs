//! Sends responses to their callers. If a request produced new records, its response is held until those records are
//! committed and every shard has applied them.

use actor::call::Call;
use actor::event::{ActorId, Effect};
use actor::message::{Message, ProducerIdBlock};
use actor::peers::HeaderTags;
use actor::turn::Turn;
use protocol::{ErrorCode, Request, Response};

use crate::node::Quorum;
use crate::rpc::caller::Caller;
use crate::rpc::envelope;
use crate::rpc::refusals::{refusal, refused_with};

/// A response that is held back until the request's metadata records are committed and applied.
#[derive(Debug)]
pub(crate) struct Waiting {
    /// The answer is sent when this offset is committed and every shard has applied it.
    pub offset: i64,
    pub caller: Caller,
    pub response: Response,
}

impl Quorum {
    /// Sends the answer once `offset` is committed and every shard has applied it.
    pub(crate) fn answer_after(&mut self, offset: i64, caller: Caller, response: Response) {
        self.waiting.push(Waiting { offset, caller, response });
    }

    /// Sends the held-back responses whose metadata records have been applied by this actor and by every shard.
    pub(crate) fn release(&mut self, turn: &mut Turn<'_>) {
        let reached = self.images.applied_by_shards().min(self.images.applied().0 - 1);
        let (due, waiting) =
            std::mem::take(&mut self.waiting).into_iter().partition(|one| one.offset <= reached);
        self.waiting = waiting;
        for one in due {
            match one.response {
                Response::CreateAcls(_) | Response::DeleteAcls(_) => self.answer_when_in_force(one, turn),
                Response::BrokerHeartbeat(ref reply) if reply.error_code == 0 => {
                    self.expect_next_heartbeat(&one.caller, turn);
                    self.answer(one.caller, one.response, turn);
                }
                _ => self.answer(one.caller, one.response, turn),
            }
        }
    }

    pub(crate) fn answer(&mut self, caller: Caller, response: Response, turn: &mut Turn<'_>) {
        self.audit_answer(&caller, &response, turn);
        if let Some(request) = self.request_to_resend(&caller, &response) {
            return self.on_controller_request(caller, Box::new(request), turn);
        }
        match caller {
            Caller::Shard { shard, id, .. } => {
                let message = Message::ControllerReply { id, response: Box::new(response) };
                turn.effects.push(Effect::Send { to: ActorId::Shard(shard), message });
            }
            Caller::ProducerIds(shard) => {
                let block = match response {
                    Response::AllocateProducerIds(reply) if reply.error_code == 0 => Some(ProducerIdBlock {
                        first: types::ProducerId(reply.producer_id_start),
                        count: reply.producer_id_len,
                    }),
                    _ => None,
                };
                let message = Message::ProducerIds { block };
                turn.effects.push(Effect::Send { to: ActorId::Shard(shard), message });
            }
            Caller::Connection(call, _) => self.answer_call(&call, &response, turn),
            Caller::Enveloped(call, _, inner) => {
                self.answer_call(&call, &envelope::wrap_answer(&inner, &response), turn);
            }
        }
    }

    /// Answers the whole request with one error.
    pub(crate) fn answer_refusal(
        &mut self,
        caller: Caller,
        request: &Request,
        error: ErrorCode,
        turn: &mut Turn<'_>,
    ) {
        match refusal(request, error) {
            Some(response) => self.answer(caller, response, turn),
            None => self.refuse(caller, turn),
        }
    }

    fn answer_call(&mut self, call: &Call, response: &Response, turn: &mut Turn<'_>) {
        let mut tags = HeaderTags::default();
        self.add_clocks(&mut tags, call, response, turn.now);
        self.listener.answer_call(call, response, &tags, turn);
        self.send_finished_responses(call.connection, turn);
    }

    /// Refuses the requests whose records were not committed before this node lost the leadership. The callers get
    /// NOT_CONTROLLER and have to ask the next leader. For this node's clients, `resend` does that.
    pub(crate) fn fail_waiting(&mut self, turn: &mut Turn<'_>) {
        let (kept, refused): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.waiting).into_iter().partition(|one| self.outlasts_leadership(one));
        self.waiting = kept;
        for one in refused {
            // The next leader may still commit these records. The callers can retry their requests whether or not it
            // does.
            let response = refused_with(&one.response, ErrorCode::NotController);
            self.answer(one.caller, response, turn);
        }
    }

    /// Whether the response is for a client of this node, and waits only for the shards. The request must not run twice.
    /// A change of the ACLs also waits for the other brokers, which only the active controller hears from.
    fn outlasts_leadership(&self, waiting: &Waiting) -> bool {
        let is_for_client = waiting.caller.is_own() && !waiting.caller.is_this_node();
        let changes_acls = matches!(waiting.response, Response::CreateAcls(_) | Response::DeleteAcls(_));
        is_for_client && !changes_acls && waiting.offset < self.images.applied().0
    }
}

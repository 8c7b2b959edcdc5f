//! Forwards requests to the active controller on another node, and delivers its responses.

use actor::peers::{Done, HeaderTags};
use actor::turn::Turn;
use protocol::messages::EnvelopeResponse;
use protocol::{ErrorCode, Request, Response};

use crate::node::Quorum;
use crate::rpc::caller::Caller;
use crate::rpc::envelope;
use crate::subsystems::controller_channel::{Ended, NoAnswer, Requester};

impl Quorum {
    /// Whether the request's envelope would exceed `socket.request.max.bytes`. The controller would then close the
    /// connection, on which the requests of other clients travel too.
    pub(crate) fn is_too_large_to_forward(&self, caller: &Caller, request: &Request) -> bool {
        /// More than the envelope's header and address take.
        const OVERHEAD: usize = 256;
        let Caller::Shard { context, .. } = caller else { return false };
        envelope::wrap(request, context).is_ok_and(|envelope| {
            let size = envelope.request_data.len() + envelope.request_principal.map_or(0, |name| name.len());
            size + OVERHEAD > self.config.i32("socket.request.max.bytes") as usize
        })
    }

    /// Sends a request to the active controller, whichever node that is.
    pub(crate) fn send_to_controller(&mut self, caller: Caller, request: Box<Request>, turn: &Turn<'_>) {
        debug_assert!(caller.is_own(), "other nodes must find the active controller themselves");
        self.controller_channel.add(turn.now, Requester::Caller(caller), request, HeaderTags::default());
    }

    /// Handles answers and sends the requests that are due. If this node is the active controller by now, it
    /// decides the waiting requests itself. Returns true if anything was done.
    pub(crate) fn poll_controller_channel(&mut self, turn: &mut Turn<'_>) -> bool {
        let all = self.controller_channel.take_done();
        let mut any = !all.is_empty();
        for done in all {
            self.on_controller_answer(done, turn);
        }
        if self.active.is_some() {
            for (requester, request) in self.controller_channel.take_unsent() {
                any = true;
                match requester {
                    Requester::Caller(caller) => self.on_controller_request(caller, request, turn),
                    requester => self.local_broker.on_no_answer(&requester, turn.now),
                }
            }
            return any;
        }
        for (requester, request) in self.controller_channel.take_expired(turn.now) {
            any = true;
            match requester {
                Requester::Caller(caller) => {
                    self.answer_refusal(caller, &request, ErrorCode::RequestTimedOut, turn)
                }
                requester => self.local_broker.on_no_answer(&requester, turn.now),
            }
        }
        if let Some(leader) = self.replica.raft().followed() {
            self.controller_channel.send_due(turn.now, &leader, turn.effects);
        }
        any
    }

    fn on_controller_answer(&mut self, done: Done<u64>, turn: &mut Turn<'_>) {
        let Some(Ended { requester, request, result }) = self.controller_channel.on_done(done, turn.now)
        else {
            return;
        };

        match (requester, result) {
            (Requester::Caller(caller), Ok((version, Response::Envelope(response)))) => {
                self.on_envelope_answer(caller, &request, response, version, turn);
            }
            (Requester::Caller(caller), Ok((_, response))) => self.answer(caller, response, turn),
            (Requester::Caller(caller), Err(_)) => {
                self.answer_refusal(caller, &request, ErrorCode::UnsupportedVersion, turn)
            }
            (requester, Ok((_, response))) => self.local_broker.on_registration_answer(
                &requester,
                response,
                &self.images,
                &mut self.health,
                turn,
            ),
            (requester, Err(NoAnswer::UnsupportedVersion)) => {
                self.local_broker.on_unsupported_version(&requester, turn)
            }
            (requester, Err(NoAnswer::Failed)) => self.local_broker.on_no_answer(&requester, turn.now),
        }
    }

    fn on_envelope_answer(
        &mut self,
        caller: Caller,
        request: &Request,
        response: EnvelopeResponse,
        version: i16,
        turn: &mut Turn<'_>,
    ) {
        if response.error_code != 0 {
            return self.answer_refusal(caller, request, ErrorCode::UnknownServerError, turn);
        }
        match envelope::unwrap_answer(response, request.api_key(), version) {
            Ok(mut response) => {
                envelope::raise_answer(&mut response, caller.version());
                self.answer_when_applied(caller, request, response, turn);
            }
            Err(_) => self.answer_refusal(caller, request, ErrorCode::UnknownServerError, turn),
        }
    }
}

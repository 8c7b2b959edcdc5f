//! Delegation tokens at the controller: the requests, and the periodic removal of expired tokens.

use actor::authentication::TokenKey;
use actor::requests::tokens;
use actor::turn::Turn;
use metadata::controller::{Context, Controller, NewToken, Outcome, TokenChange};
use protocol::messages::{
    CreateDelegationTokenResponse, ExpireDelegationTokenResponse, RenewDelegationTokenResponse,
};
use protocol::{ErrorCode, Request, Response};

use super::authorization::Principal;
use crate::node::Quorum;
use crate::rpc::caller::Caller;

impl Quorum {
    /// Answers a request about tokens if that changes nothing. Any controller can do so.
    pub(crate) fn answer_about_tokens(
        &self,
        request: &Request,
        caller: &Caller,
        principal: &Principal,
    ) -> Option<Response> {
        // A broker forwards no request of a client without a login or a certificate.
        let may_use_tokens = match caller {
            Caller::Connection(call, _) => {
                self.listener.connection(call.connection).is_some_and(tokens::may_use_tokens)
            }
            Caller::Enveloped(_, _, inner) => !inner.is_token_authenticated,
            Caller::Shard { context, .. } => !context.is_token_authenticated,
            Caller::ProducerIds(_) => false,
        };
        let key = self.node.settings.delegation_token_key.as_ref();
        tokens::answer(request, &principal.access(), may_use_tokens, self.images.head(), key)
    }

    /// Lets the active controller create, renew or expire a token.
    pub(crate) fn decide_on_token(
        &mut self,
        request: &Request,
        principal: &str,
        turn: &Turn<'_>,
    ) -> Option<Outcome<Response>> {
        let (key, now_ms) = (self.node.settings.delegation_token_key.clone(), turn.now.wall_ms);
        let outcome = match key {
            Some(key) => {
                self.decide(turn, |c, context| decide(c, context, request, (&key, principal, now_ms)))??
            }
            None => Outcome {
                records: Vec::new(),
                atomic: false,
                reply: Err(ErrorCode::DelegationTokenAuthDisabled),
            },
        };
        let Outcome { records, atomic, reply } = outcome;
        let reply = reply.map_or_else(|error| tokens::refusal(request, principal, error), Some)?;
        Some(Outcome { records, atomic, reply })
    }

    /// The time of the next search for expired tokens. `None` unless this is the active controller and there are tokens.
    pub(crate) fn token_sweep_deadline(&self) -> Option<u64> {
        let active = self.active.as_ref().filter(|_| !self.stopping)?;
        (!active.image().delegation_tokens.is_empty()).then_some(active.token_sweep_us)
    }

    pub(crate) fn poll_token_sweep(&mut self, turn: &mut Turn<'_>) {
        if self.token_sweep_deadline().is_none_or(|due_us| turn.now.monotonic_us < due_us) {
            return;
        }
        debug_assert!(self.active.is_some(), "only the active controller has a deadline");
        let Some(active) = &mut self.active else { return };
        let outcome = active.controller.sweep_tokens(self.clocks.current().expiry_ms(turn.now));
        let interval_ms = self.config.i64("delegation.token.expiry.check.interval.ms");
        active.token_sweep_us = turn.after_ms(if outcome.reply { 1 } else { interval_ms });
        self.append(outcome, turn);
    }
}

/// `None` if the request changes no token.
fn decide(
    controller: &Controller,
    context: &mut Context<'_>,
    request: &Request,
    (key, principal, now_ms): (&TokenKey, &str, i64),
) -> Option<Outcome<Result<Response, ErrorCode>>> {
    let change =
        |hmac: &[u8], change| controller.change_token(&|id| key.is_hmac(id, hmac), change, principal, now_ms);
    Some(match request {
        Request::CreateDelegationToken(request) => {
            let renewers =
                request.renewers.iter().map(|one| format!("{}:{}", one.principal_type, one.principal_name));
            let new = NewToken {
                id: context.random.uuid().to_string().into(),
                owner: tokens::owner(request, principal).into(),
                requester: principal.into(),
                renewers: renewers.map(Into::into).collect(),
                lifetime_ms: request.max_lifetime_ms,
            };
            with_response(controller.create_token(new, now_ms), |token| {
                let hmac = key.hmac(&token.token_id);
                Response::CreateDelegationToken(CreateDelegationTokenResponse {
                    hmac,
                    ..tokens::created(&token)
                })
            })
        }
        Request::RenewDelegationToken(request) => {
            let outcome = change(&request.hmac, TokenChange::Renew { period_ms: request.renew_period_ms });
            with_response(outcome, |expiry_timestamp_ms| {
                Response::RenewDelegationToken(RenewDelegationTokenResponse {
                    expiry_timestamp_ms,
                    ..Default::default()
                })
            })
        }
        Request::ExpireDelegationToken(request) => {
            let outcome =
                change(&request.hmac, TokenChange::Expire { period_ms: request.expiry_time_period_ms });
            with_response(outcome, |expiry_timestamp_ms| {
                Response::ExpireDelegationToken(ExpireDelegationTokenResponse {
                    expiry_timestamp_ms,
                    ..Default::default()
                })
            })
        }
        _ => return None,
    })
}

fn with_response<T>(
    outcome: Outcome<Result<T, ErrorCode>>,
    response: impl FnOnce(T) -> Response,
) -> Outcome<Result<Response, ErrorCode>> {
    Outcome { records: outcome.records, atomic: outcome.atomic, reply: outcome.reply.map(response) }
}

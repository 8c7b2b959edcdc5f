//! Handles one frame of a connection that has no valid session. The errors, and the choice between an error and a plain
//! close, are Kafka's. `login` has the states.

use std::sync::Arc;

use bytes::Bytes;
use metadata::image::MetadataImage;
use protocol::messages::{
    ApiVersionsResponse, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use protocol::{ApiKey, Chunk, ErrorCode, Request, Response, Str};
use sasl::{Failure, Identity, Step};

use super::credentials::Credentials;
use super::login::{Exchange, Login, State};
use super::report::Refusal;
use super::{Authenticator, DelayedFailure, Mechanism};
use crate::call::{Call, NextCall, encode};
use crate::connection::{ClientConnection, Sequence, api_key};
use crate::event::{ConnectionId, Effect};
use crate::served_apis::{ServedApis, is_valid_api_versions};
use crate::turn::Turn;

/// Everything that one frame of a login needs. The frame's call has been started.
pub(super) struct LoginStep<'a, 'turn> {
    pub authenticator: &'a mut Authenticator,
    pub turn: &'a mut Turn<'turn>,
    pub id: ConnectionId,
    pub sequence: Sequence,
    pub connection: &'a mut ClientConnection,
    /// Taken from the connection. `run` puts it back.
    pub login: Box<Login>,
    pub served: ServedApis,
    pub image: &'a MetadataImage,
}

impl LoginStep<'_, '_> {
    /// The state is `Ended` unless the frame's handler sets another.
    #[cold]
    pub fn run(mut self, frame: Bytes) -> NextCall {
        let mut next = NextCall::Settled;
        match std::mem::replace(&mut self.login.state, State::Ended) {
            State::Start if api_key(&frame) == ApiKey::ApiVersions.code() => {
                next = self.on_api_versions(frame)
            }
            State::Start | State::VersionsAnswered => self.expect_handshake(frame),
            State::Exchange(exchange) if exchange.is_raw => self.on_token(exchange, None, &frame),
            State::Exchange(exchange) => self.expect_authenticate(exchange, frame),
            State::MechanismChanged(mechanism) => {
                let reason = "a client cannot change the mechanism when it re-authenticates";
                self.fail(Refusal::new(Some(&mechanism), reason), None);
            }
            State::LoggedIn if self.login.begins_reauthentication(&frame, self.turn.now) => {
                self.login.reauthenticated_us = Some(self.turn.now.monotonic_us);
                self.expect_handshake(frame);
            }
            State::LoggedIn => {
                self.report_expiry();
                self.connection.close(self.sequence);
            }
            State::Ended => self.connection.close(self.sequence),
        }
        self.connection.login = Some(self.login);
        next
    }

    /// Decodes the frame if it is a request of one of these APIs. The decoders of other APIs never see the bytes of a
    /// client that has not logged in.
    fn read(&mut self, frame: Bytes, expected: &[ApiKey]) -> Option<NextCall> {
        expected.iter().find(|expected| expected.code() == api_key(&frame))?;
        self.connection.read_call(self.id, self.sequence, frame, self.served).ok()
    }

    /// The actor answers ApiVersions. A client may repeat the request only after an error.
    fn on_api_versions(&mut self, frame: Bytes) -> NextCall {
        let Some(next) = self.read(frame, &[ApiKey::ApiVersions]) else {
            self.close_at_once("the client has sent an invalid ApiVersions request");
            return NextCall::Settled;
        };
        self.login.state = match &next {
            NextCall::Handle(call, Request::ApiVersions(request))
                if is_valid_api_versions(request, call.api_version) =>
            {
                State::VersionsAnswered
            }
            _ => State::Start,
        };
        next
    }

    fn expect_handshake(&mut self, frame: Bytes) {
        let sent = describe(&frame);
        match self.read(frame, &[ApiKey::SaslHandshake]) {
            Some(NextCall::Handle(call, Request::SaslHandshake(request))) => self.on_handshake(&call, &request),
            _ => self.close_at_once(&format!(
                "the client has sent {sent} instead of a valid SaslHandshake request. Check its security.protocol"
            )),
        }
    }

    fn on_handshake(&mut self, call: &Call, request: &SaslHandshakeRequest) {
        let listeners = Arc::clone(&self.authenticator.listeners);
        let enabled = listeners.get(&*self.login.listener).map_or(&[][..], Vec::as_slice);
        let names: Vec<&str> = enabled.iter().map(|one| one.verifier.mechanism()).collect();
        let response = |error: ErrorCode| {
            let mechanisms = names.iter().map(|name| Str::from(*name)).collect();
            let response = SaslHandshakeResponse { error_code: error.code(), mechanisms };
            encode(call, &Response::SaslHandshake(response)).ok()
        };
        let Some(mechanism) = enabled.iter().find(|one| one.verifier.mechanism() == &*request.mechanism)
        else {
            let asked = if request.mechanism.is_empty() { "no mechanism" } else { &request.mechanism };
            let reason =
                format!("sasl.enabled.mechanisms is [{}], but the client asks for {asked}", names.join(", "));
            return self.fail(Refusal::new(None, &reason), response(ErrorCode::UnsupportedSaslMechanism));
        };
        let mechanism = Arc::clone(mechanism);
        let before = self.login.mechanism.as_ref().map(|before| before.verifier.mechanism());
        let state = if before.is_some_and(|before| before != mechanism.verifier.mechanism()) {
            State::MechanismChanged(mechanism)
        } else {
            let verifier = &mechanism.verifier;
            let session = if before.is_some() { verifier.begin_again() } else { verifier.begin() };
            State::Exchange(Exchange { mechanism, session, is_raw: call.api_version == 0 })
        };
        self.reply(response(ErrorCode::None), state);
    }

    fn expect_authenticate(&mut self, exchange: Exchange, frame: Bytes) {
        let sent = describe(&frame);
        let error_code = ErrorCode::IllegalSaslState.code();
        let expected = [ApiKey::SaslAuthenticate, ApiKey::SaslHandshake, ApiKey::ApiVersions];
        let reply = match self.read(frame, &expected) {
            Some(NextCall::Handle(call, Request::SaslAuthenticate(request))) => {
                return self.on_token(exchange, Some(call), &request.auth_bytes);
            }
            Some(NextCall::Handle(call, Request::SaslHandshake(_))) => encode(
                &call,
                &Response::SaslHandshake(SaslHandshakeResponse { error_code, ..Default::default() }),
            )
            .ok(),
            Some(NextCall::Handle(call, Request::ApiVersions(_))) => encode(
                &call,
                &Response::ApiVersions(ApiVersionsResponse { error_code, ..Default::default() }),
            )
            .ok(),
            _ => None,
        };
        let reason = format!("the client has sent {sent} instead of a valid SaslAuthenticate request");
        self.fail(Refusal::new(Some(&exchange.mechanism), &reason), reply);
    }

    /// Passes a token to the mechanism. `call` is `None` for a raw token.
    fn on_token(&mut self, mut exchange: Exchange, call: Option<Call>, token: &[u8]) {
        let mut credentials =
            Credentials { authenticator: self.authenticator, image: self.image, now: self.turn.now };
        match exchange.session.step(token, &mut credentials) {
            Step::Challenge(challenge) => {
                // OAUTHBEARER sends its error as a challenge, which some clients do not answer.
                if let Some(failure) = exchange.session.pending_failure() {
                    self.report_refused_token(&exchange.mechanism, failure);
                }
                self.reply(token_frame(call, challenge, 0), State::Exchange(exchange));
            }
            Step::Done { reply, identity } => self.on_identity(exchange, call, reply, identity),
            Step::Failed(failure) => {
                self.report_refused_token(&exchange.mechanism, &failure);
                self.end_after_delay(failure_frame(call, &failure.for_client));
            }
        }
    }

    fn on_identity(&mut self, exchange: Exchange, call: Option<Call>, reply: Vec<u8>, identity: Identity) {
        let Exchange { mechanism, session, is_raw } = exchange;
        if self.login.is_renewal() && identity.principal != *self.connection.principal {
            let [old, new] =
                [&*self.connection.principal, &identity.principal].map(|one| one.replacen(':', ".", 1));
            let message = format!("Cannot change principals during re-authentication from {old}: {new}");
            let refusal = Refusal { claimed: identity.principal, ..Refusal::new(Some(&mechanism), &message) };
            return self.fail(refusal, failure_frame(call, &message));
        }
        let remaining_ms = identity.expires_ms.map(|at| at.saturating_sub(self.turn.now.wall_ms).max(0));
        let lifetime_ms = remaining_ms.into_iter().chain(mechanism.session_ms_max).min();
        self.login.expires_us = lifetime_ms.map(|ms| self.turn.after_ms(ms));
        self.connection.principal = Arc::from(identity.principal);
        self.connection.is_token_authenticated = identity.token_id.is_some();
        self.login.token_id = identity.token_id;
        self.connection.may_have_quota = true;
        self.report_login(&mechanism);
        if !self.login.is_renewal() {
            let principal = Arc::clone(&self.connection.principal);
            self.turn.effects.push(Effect::Authenticated { connection: self.id, principal });
        }
        self.login.mechanism = Some(mechanism);
        if is_raw && !session.has_last_raw_reply() {
            self.connection.silence(self.sequence);
            self.login.state = State::LoggedIn;
        } else {
            self.reply(token_frame(call, reply, lifetime_ms.unwrap_or(0)), State::LoggedIn);
        }
    }

    fn report_refused_token(&mut self, mechanism: &Mechanism, failure: &Failure) {
        if failure.is_key_unknown
            && !self.login.is_failure_reported
            && let Some(source) = mechanism.verifier.key_source()
        {
            self.turn.effects.push(Effect::FetchKeys { url: source.url });
        }
        let claimed = failure.claimed_user.as_ref().map_or_else(String::new, |user| format!("User:{user}"));
        self.report_failure(&Refusal { claimed, ..Refusal::new(Some(mechanism), &failure.for_log) });
    }

    /// Sends the frame and continues in `state`. Closes the connection if the response could not be encoded.
    fn reply(&mut self, frame: Option<Vec<Chunk>>, state: State) {
        let Some(chunks) = frame else { return self.connection.close(self.sequence) };
        self.connection.reply(self.sequence, chunks);
        self.login.state = state;
    }

    fn fail(&mut self, refusal: Refusal<'_>, reply: Option<Vec<Chunk>>) {
        self.report_failure(&refusal);
        self.end_after_delay(reply);
    }

    /// Leaves the call unanswered until the delay is over, so that no later frame of the connection starts.
    fn end_after_delay(&mut self, reply: Option<Vec<Chunk>>) {
        let delay_ms = self.authenticator.node.settings.connection_failed_authentication_delay_ms;
        let due_us = self.turn.after_ms(i64::from(delay_ms));
        let failure = DelayedFailure { due_us, connection: self.id, sequence: self.sequence, reply };
        self.authenticator.failures.push_back(failure);
    }

    /// Ends the connection of a client that does not speak SASL. It has guessed nothing, so there is no delay.
    fn close_at_once(&mut self, reason: &str) {
        self.report_failure(&Refusal::new(None, reason));
        self.connection.close(self.sequence);
    }
}

/// Names the request in a frame, for the log.
fn describe(frame: &Bytes) -> String {
    ApiKey::try_from(api_key(frame)).map_or_else(|()| "unknown bytes".to_owned(), |key| format!("{key:?}"))
}

/// The frame that carries a token of the server: a SaslAuthenticate response, or only the size and the token.
fn token_frame(call: Option<Call>, token: Vec<u8>, session_lifetime_ms: i64) -> Option<Vec<Chunk>> {
    let Some(call) = call else {
        let size = i32::try_from(token.len()).ok()?.to_be_bytes();
        return Some(vec![Chunk::Bytes([&size[..], &token].concat().into())]);
    };
    let response =
        SaslAuthenticateResponse { auth_bytes: token.into(), session_lifetime_ms, ..Default::default() };
    encode(&call, &Response::SaslAuthenticate(response)).ok()
}

/// Raw tokens have no way to report an error.
fn failure_frame(call: Option<Call>, message: &str) -> Option<Vec<Chunk>> {
    let response = SaslAuthenticateResponse {
        error_code: ErrorCode::SaslAuthenticationFailed.code(),
        error_message: Some(Str::from(message)),
        ..Default::default()
    };
    encode(&call?, &Response::SaslAuthenticate(response)).ok()
}

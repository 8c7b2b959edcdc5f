//! This node's SASL login on a connection to another node, and its renewal before the session ends (KIP-368). The actor
//! does not notice either: its requests wait here while a login is under way.
//!
//! Preparing → Handshake → Authenticating → LoggedIn → (a request after `renew_at_us`) Preparing

use std::sync::Arc;

use actor::event::ActorId;
use bytes::Bytes;
use protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use protocol::{ApiKey, Chunk, ErrorCode, Request, Response};
use sasl::{Exchange, Login};

/// The version of both SASL requests. Every Kafka since 2.2 has it.
const VERSION: i16 = 1;
/// The correlation id that Kafka's clients reserve for SASL.
const CORRELATION_ID: i32 = i32::MAX;
pub const LOGIN_CLIENT_ID: &str = "barnabas-node-login";

enum State {
    /// A worker prepares the exchange.
    Preparing,
    Handshake(Exchange),
    Authenticating(Exchange),
    LoggedIn,
}

/// What the reactor has to do next.
#[derive(Default)]
pub struct RequestStep {
    pub send: Vec<Chunk>,
    /// Whether to prepare an exchange on a worker, and to pass it to `on_prepared`.
    pub prepare: bool,
}

pub struct NodeLogin {
    pub login: Arc<Login>,
    pub host: Arc<str>,
    client_id: String,
    state: State,
    /// The actor's requests that wait for the login.
    held: Vec<Vec<Chunk>>,
    /// The number of the actor's requests that are sent but not answered. Their responses come before any of a login.
    unanswered: usize,
    renew_at_us: u64,
    /// Until this time the old session serves requests while the next exchange is prepared.
    usable_until_us: u64,
}

impl NodeLogin {
    /// The caller must prepare the first exchange.
    pub fn new(login: Arc<Login>, host: Arc<str>, actor: ActorId, shards: u16) -> NodeLogin {
        // The login's request is the first on the connection, so it is the one that must name the shard.
        let client_id = match actor {
            ActorId::Shard(shard) => broker::follower_client_id(LOGIN_CLIENT_ID, shard, shards),
            ActorId::Quorum => LOGIN_CLIENT_ID.to_owned(),
        };
        let (state, held) = (State::Preparing, Vec::new());
        NodeLogin { login, host, client_id, state, held, unanswered: 0, renew_at_us: 0, usable_until_us: 0 }
    }

    /// Sends or holds a request of the actor.
    pub fn on_request(&mut self, now_us: u64, request: Vec<Chunk>) -> RequestStep {
        let prepare = matches!(self.state, State::LoggedIn) && now_us >= self.renew_at_us;
        if prepare {
            self.state = State::Preparing;
        }
        let may_send = match self.state {
            State::LoggedIn => true,
            State::Preparing => now_us < self.usable_until_us,
            State::Handshake(_) | State::Authenticating(_) => false,
        };
        self.held.push(request);
        RequestStep { send: if may_send { self.release() } else { Vec::new() }, prepare }
    }

    fn release(&mut self) -> Vec<Chunk> {
        self.unanswered += self.held.len();
        self.held.drain(..).flatten().collect()
    }

    pub fn on_prepared(&mut self, exchange: Exchange) -> Result<Vec<Chunk>, String> {
        self.state = State::Handshake(exchange);
        self.encode(SaslHandshakeRequest { mechanism: self.login.mechanism().into() }.into())
    }

    /// Counts a response. Returns true if it is the actor's, and false if it must go to `on_response`.
    pub fn is_for_actor(&mut self) -> bool {
        let is_for_actor = self.unanswered > 0;
        self.unanswered -= usize::from(is_for_actor);
        is_for_actor
    }

    /// Handles a response to the login. Returns the bytes to send, or why the login has failed.
    pub fn on_response(&mut self, now_us: u64, frame: Bytes) -> Result<Vec<Chunk>, String> {
        let decode = |api_key| actor::peers::decode_response(frame, api_key, VERSION, CORRELATION_ID);
        let (mut exchange, response) = match std::mem::replace(&mut self.state, State::Preparing) {
            State::Handshake(exchange) => (exchange, decode(ApiKey::SaslHandshake)?),
            State::Authenticating(exchange) => (exchange, decode(ApiKey::SaslAuthenticate)?),
            State::Preparing | State::LoggedIn => {
                return Err("the node sent a response without a request".into());
            }
        };
        let (challenge, lifetime_ms) = challenge(response, self.login.mechanism())?;
        if let Some(token) = exchange.step(&challenge).map_err(|error| error.to_string())? {
            self.state = State::Authenticating(exchange);
            return self.encode(SaslAuthenticateRequest { auth_bytes: token.into() }.into());
        }
        let after = |percent: u64| match u64::try_from(lifetime_ms) {
            Ok(ms) if ms > 0 => now_us.saturating_add(ms.saturating_mul(10 * percent)),
            _ => u64::MAX,
        };
        (self.state, self.renew_at_us, self.usable_until_us) = (State::LoggedIn, after(70), after(85));
        Ok(self.release())
    }

    fn encode(&self, request: Request) -> Result<Vec<Chunk>, String> {
        actor::peers::encode_request(request, VERSION, CORRELATION_ID, &self.client_id)
            .map_err(|error| error.to_string())
    }
}

/// Returns the bytes for the exchange's next step, and the session's lifetime in milliseconds.
fn challenge(response: Response, mechanism: &str) -> Result<(Bytes, i64), String> {
    match response {
        Response::SaslHandshake(answer) => match ErrorCode::from(answer.error_code) {
            ErrorCode::None => Ok((Bytes::new(), 0)),
            ErrorCode::UnsupportedSaslMechanism => {
                let offered: Vec<&str> = answer.mechanisms.iter().map(|name| name.as_str()).collect();
                Err(format!("its listener does not offer {mechanism}, only {}", offered.join(", ")))
            }
            error => Err(format!("its listener responded with {error}: check that it has SASL too")),
        },
        Response::SaslAuthenticate(answer) => match ErrorCode::from(answer.error_code) {
            ErrorCode::None => Ok((answer.auth_bytes, answer.session_lifetime_ms)),
            error => Err(answer.error_message.map_or_else(|| error.to_string(), |text| text.to_string())),
        },
        _ => unreachable!("only SASL responses are decoded"),
    }
}

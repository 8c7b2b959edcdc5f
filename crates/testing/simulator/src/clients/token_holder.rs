//! A user who creates a delegation token, renews it, and lets it expire or removes it, in the runs with an authorizer.
//!
//! Under every fault, a token never outlives its lifetime, is not renewed after its removal, and cannot be changed by a
//! user who is neither its owner nor a renewer. Once the faults have settled, the controller's clock can be estimated.
//! A token is then renewed if and only if it has not expired, and is gone one check interval after it has.

use actor::authentication::TokenKey;
use actor::response_error::first_error;
use bytes::Bytes;
use platform::Random;
use protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};
use protocol::{ErrorCode, Response};

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::{Client, SECOND, World, WorldEvent};

const NAME: &str = "the token holder";
pub const HOLDER: &str = "User:holder";
const LIFETIME_MS: i64 = 1500;
const RENEW_PERIOD_MS: i64 = 500;
/// `delegation.token.expiry.check.interval.ms`.
pub const CHECK_INTERVAL_MS: i64 = 700;
/// Allows for rounding, and for a timer that fires late.
const TOLERANCE_MS: i64 = 50;
/// How long the client goes on after the faults have settled. Its last token is gone before the images are compared.
const CALM_US: u64 = 6 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    Create { is_foreign: bool },
    Renew,
    Shorten,
    Remove,
}

#[derive(Debug)]
struct Token {
    hmac: Bytes,
    /// Whether it was created for another user.
    is_foreign: bool,
    is_removed: bool,
    issue_ms: i64,
    expiry_ms: i64,
    /// The controller has read `issue_ms` from its clock between these two times.
    requested_at: u64,
    received_at: u64,
    controller_epoch: i32,
}

#[derive(Default)]
struct TokenHolder {
    exchange: Exchange<Asked>,
    /// `None` also if the outcome of a request is unknown.
    token: Option<Token>,
}

pub fn key() -> Option<TokenKey> {
    TokenKey::new("simulated")
}

pub fn add_client(world: &mut World, seed: u64) {
    if world.model.permissions.has_authorizer {
        let random = Random::new(seed ^ 0x70ce_4500_0000_0000);
        world.schedule(3 * SECOND, WorldEvent::Wake { client: world.clients.len(), token: 0 });
        world.clients.push(Client { program: Box::<TokenHolder>::default(), link: None, random, token: 0 });
    }
}

impl Token {
    /// Whether the answer to a change fits the token. `expiry_ms` is the time that it returns.
    fn allows(&self, asked: Asked, error: ErrorCode, expiry_ms: i64) -> bool {
        match error {
            ErrorCode::None if self.is_foreign || self.is_removed => false,
            ErrorCode::None => asked == Asked::Remove || expiry_ms <= self.issue_ms + LIFETIME_MS,
            ErrorCode::DelegationTokenOwnerMismatch => self.is_foreign,
            _ => true,
        }
    }

    /// Whether the answer fits the time on the controller's clock, which runs at 0.9 to 1.1 times the client's pace.
    fn allows_at(&self, asked: Asked, error: ErrorCode, sent_at: u64, now: u64, lag_ms: i64) -> bool {
        let earliest_ms = self.issue_ms + ((sent_at - self.received_at) * 9 / 10_000) as i64 - TOLERANCE_MS;
        let latest_ms = self.issue_ms + ((now - self.requested_at) * 11 / 10_000) as i64 + TOLERANCE_MS;
        let may_be_expired = latest_ms > self.expiry_ms;
        let may_be_listed = earliest_ms <= self.expiry_ms + CHECK_INTERVAL_MS + lag_ms;
        match error {
            ErrorCode::None if asked == Asked::Remove => may_be_listed,
            ErrorCode::None => earliest_ms <= self.expiry_ms,
            ErrorCode::DelegationTokenExpired => may_be_expired && may_be_listed,
            ErrorCode::DelegationTokenNotFound => may_be_expired || self.is_removed,
            _ => true,
        }
    }
}

impl TokenHolder {
    fn create(&mut self, api: &mut ClientContext<'_>) {
        let is_foreign = api.random.one_in(6);
        let request = CreateDelegationTokenRequest {
            owner_principal_type: is_foreign.then(|| "User".into()),
            owner_principal_name: is_foreign.then(|| "other".into()),
            renewers: Vec::new(),
            max_lifetime_ms: LIFETIME_MS,
        };
        self.exchange.send(api, 3, request, Asked::Create { is_foreign });
    }

    fn change(&mut self, api: &mut ClientContext<'_>, hmac: Bytes) {
        let (asked, expiry_time_period_ms) = match api.random.below(8) {
            0 => (Asked::Remove, -1),
            1 => (Asked::Shorten, 100),
            _ => {
                let request = RenewDelegationTokenRequest { hmac, renew_period_ms: RENEW_PERIOD_MS };
                return self.exchange.send(api, 2, request, Asked::Renew);
            }
        };
        self.exchange.send(api, 2, ExpireDelegationTokenRequest { hmac, expiry_time_period_ms }, asked);
    }

    fn on_created(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &CreateDelegationTokenResponse,
        requested_at: u64,
        is_foreign: bool,
    ) {
        if response.expiry_timestamp_ms != response.issue_timestamp_ms + LIFETIME_MS {
            api.model.violation(format!("a token for {LIFETIME_MS} ms is created as {response:?}"));
        }
        self.token = Some(Token {
            hmac: response.hmac.clone(),
            is_foreign,
            is_removed: false,
            issue_ms: response.issue_timestamp_ms,
            expiry_ms: response.expiry_timestamp_ms,
            requested_at,
            received_at: api.now,
            controller_epoch: api.model.controller_epoch,
        });
    }

    fn on_changed(&mut self, api: &mut ClientContext<'_>, asked: Asked, reply: &Reply, expiry_ms: i64) {
        let Some(token) = &mut self.token else { return };
        let error = first_error(&reply.response);
        let is_clock_known = api.model.is_calm_since(token.requested_at)
            && api.model.controller_epoch == token.controller_epoch;
        let lag_ms = api.model.clocks.lag_ms(token.requested_at);
        let is_timely = !is_clock_known || token.allows_at(asked, error, reply.sent_at, api.now, lag_ms);
        if !token.allows(asked, error, expiry_ms) || !is_timely {
            let age_ms = (api.now - token.received_at) / 1000;
            api.model.violation(format!(
                "{asked:?} gets {error} and {expiry_ms} after {age_ms} ms, for {token:?}"
            ));
        }
        match error {
            ErrorCode::None if asked == Asked::Remove => token.is_removed = true,
            ErrorCode::None => token.expiry_ms = expiry_ms,
            ErrorCode::DelegationTokenExpired => {}
            _ => self.token = None,
        }
    }
}

impl Program for TokenHolder {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let settled_at = api.model.settled_at;
        if api.model.faults_ended && api.now > settled_at {
            if api.now > settled_at + CALM_US {
                return;
            }
            // Only a token from the calm time can be checked against the clock.
            self.token.take_if(|token| token.requested_at < settled_at);
        }
        if self.exchange.begin_connection() {
            api.connect();
        }
        match self.token.as_ref().map(|token| token.hmac.clone()) {
            Some(hmac) => self.change(api, hmac),
            None => self.create(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(asked) = self.exchange.answered(api, &reply, NAME) else { return };
        api.count_error(reply.response.api_key(), first_error(&reply.response).code());
        match (asked, &reply.response) {
            (Asked::Create { is_foreign }, Response::CreateDelegationToken(response))
                if response.error_code == 0 =>
            {
                self.on_created(api, response, reply.sent_at, is_foreign);
            }
            // Without a token, none of the other checks would run.
            (Asked::Create { is_foreign: false }, response) if api.model.is_calm_since(reply.sent_at) => {
                let error = first_error(response);
                if !error.is_retriable() {
                    api.model.violation(format!("{NAME} cannot create a token: {error}"));
                }
            }
            (_, Response::RenewDelegationToken(response)) => {
                self.on_changed(api, asked, &reply, response.expiry_timestamp_ms);
            }
            (_, Response::ExpireDelegationToken(response)) => {
                self.on_changed(api, asked, &reply, response.expiry_timestamp_ms);
            }
            _ => {}
        }
        api.wake_in_about(300_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.on_closed().is_some() {
            self.token = None;
        }
        api.wake_in_about(200_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn principal(&self) -> Option<&'static str> {
        Some(HOLDER)
    }

    fn name(&self) -> &'static str {
        "token holder"
    }
}

//! Sends requests of most kinds (`probes`) to any broker, whether it may or not. `verdicts` compares each answer with
//! `invariants::access_rules`.

use actor::response_error::first_error;
use protocol::ApiKey;

use super::probes::{self, Permission};
use super::verdicts;
use crate::clients::Program;
use crate::clients::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::access_rules::TENANT;
use crate::invariants::liveness::Progress;
use crate::model::Model;

const NAME: &str = "the tenant";

#[derive(Default)]
pub struct Tenant {
    /// The request in flight is known by the permissions that it needs.
    exchange: Exchange<Vec<Vec<Permission>>>,
    requests: i64,
}

impl Program for Tenant {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.is_waiting() || api.model.producing_ended {
            return;
        }
        if api.model.permissions.rules.topic_id.is_none() {
            return api.wake_in_about(100_000);
        }
        if self.exchange.begin_connection() {
            api.connect();
        }
        self.requests += 1;
        let probe = probes::draw(api, self.requests);
        let version = probe.versions.start() + api.random.below(probe.versions.len() as u64) as i16;
        self.exchange.send(api, version, probe.request, probe.needs);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let (Some(needs), Some(machine)) = (self.exchange.answered(api, &reply, NAME), api.machine) else {
            return;
        };
        let api_key = reply.response.api_key();
        let error = first_error(&reply.response);
        api.log_line(|| format!("{api_key} of {NAME} is answered with {error}"));
        let is_refused = verdicts::is_refusal(error);
        if is_refused && matches!(api_key, ApiKey::Produce | ApiKey::OffsetCommit) {
            api.model.permissions.rules.refused_numbers.insert(self.requests);
        }
        if let Some(rules) = api.model.permissions.promised_rules(machine, reply.sent_at) {
            api.coverage.count("transition", if is_refused { "tenant refused" } else { "tenant allowed" });
            if let Err(what) = verdicts::check(rules, &needs, &reply.response) {
                api.model
                    .violation(format!("node {machine} answered {api_key} of {NAME} with {error}: {what}"));
            }
        }
        if api.random.one_in(30) {
            api.close();
            self.exchange.on_closed();
        }
        api.wake_in_about(15_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(50_000);
    }

    /// The guests check that a client with a principal is served.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn principal(&self) -> Option<&'static str> {
        Some(TENANT)
    }

    fn name(&self) -> &'static str {
        NAME
    }
}

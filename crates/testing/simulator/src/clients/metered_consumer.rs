//! Gives itself a `consumer_byte_rate` that every response exceeds, and removes it again. Once its broker describes the
//! quota, a fetch must be throttled, and so must an empty answer on a new connection. Once the broker describes none, the
//! debt must be gone. The client runs once, after the faults, because a late copy of a change could undo the next one.

use platform::Random;
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::describe_client_quotas_request::ComponentData;
use protocol::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest, FetchResponse};
use protocol::{Request, Response};

use super::Program;
use super::stray_batches::committed_fetch;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::{Client, SECOND, World, WorldEvent};

/// Adds the client to an eighth of the runs.
pub fn add_client(world: &mut World, seed: u64) {
    if seed % 8 != 4 {
        return;
    }
    let client = world.clients.len();
    let random = Random::new(seed ^ 0x3e7e_5eed_0000_0000);
    world.model.quotas.metered_clients.insert(client);
    world.clients.push(Client { program: Box::<MeteredConsumer>::default(), link: None, random, token: 0 });
    world.schedule(SECOND, WorldEvent::Wake { client, token: 0 });
}

#[derive(Clone, Copy, Debug, Default)]
enum Step {
    #[default]
    Connect,
    Change,
    Describe,
    Fetch,
    /// The fetch of a consumer that tries to evade its mute.
    FetchOnNewConnection,
    Done,
}

#[derive(Default)]
struct MeteredConsumer {
    step: Step,
    /// The broker of the first connection. Another one may not have had the quota yet.
    machine: Option<usize>,
    removes: bool,
}

impl MeteredConsumer {
    fn request(&self, api: &ClientContext<'_>) -> (i16, Request) {
        let entity_type = "client-id".into();
        let name = Some(api.client_id());
        match self.step {
            Step::Describe => {
                let components = vec![ComponentData { entity_type, match_type: 0, r#match: name }];
                (1, DescribeClientQuotasRequest { components, strict: true }.into())
            }
            // A response without records is large enough.
            Step::Fetch | Step::FetchOnNewConnection => {
                (12, committed_fetch("a-topic-that-does-not-exist", 0, 0, 100).into())
            }
            _ => {
                let entity = vec![EntityData { entity_type, entity_name: name }];
                let ops = vec![OpData { key: "consumer_byte_rate".into(), value: 1.0, remove: self.removes }];
                (
                    1,
                    AlterClientQuotasRequest {
                        entries: vec![EntryData { entity, ops }],
                        validate_only: false,
                    }
                    .into(),
                )
            }
        }
    }

    fn on_fetched(&mut self, api: &mut ClientContext<'_>, response: &FetchResponse) -> Step {
        let throttle_time_ms = response.throttle_time_ms;
        if response.responses.is_empty() {
            api.coverage.count("transition", "fetch far over its quota is answered empty");
        }
        // A new connection may belong to a shard that does not have the quota yet, and that answers as usual.
        let is_certain = !matches!(self.step, Step::FetchOnNewConnection) || response.responses.is_empty();
        if is_certain && (throttle_time_ms == 0) != self.removes {
            let quota = if self.removes { "whose quota was removed" } else { "over its quota" };
            api.model.violation(format!("a consumer {quota} is throttled for {throttle_time_ms} ms"));
        }
        api.coverage.count("transition", "quota of a consumer checked");
        // The connection is muted for a long time.
        api.close();
        match self.step {
            _ if self.removes => Step::Done,
            Step::Fetch => Step::FetchOnNewConnection,
            _ => {
                self.removes = true;
                Step::Connect
            }
        }
    }
}

impl Program for MeteredConsumer {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if !api.model.faults_ended {
            return api.wake_in_about(SECOND);
        }
        match self.step {
            Step::Done => return,
            Step::Connect => {
                api.connect_to(self.machine);
                self.step = Step::Change;
            }
            Step::FetchOnNewConnection => api.connect_to(self.machine),
            _ => {}
        }
        let (version, request) = self.request(api);
        api.send(version, request);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.machine = api.machine;
        self.step = match &reply.response {
            Response::AlterClientQuotas(response) if response.entries[0].error_code == 0 => Step::Describe,
            Response::AlterClientQuotas(_) => Step::Done,
            Response::DescribeClientQuotas(response) => {
                let has_quota = response.entries.iter().flatten().next().is_some();
                if has_quota == self.removes { Step::Describe } else { Step::Fetch }
            }
            Response::Fetch(response) => self.on_fetched(api, response),
            _ => self.step,
        };
        api.wake_in_about(50_000);
    }

    fn on_closed(&mut self, _: &mut ClientContext<'_>) {
        self.step = Step::Done;
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "consumer with a quota"
    }
}

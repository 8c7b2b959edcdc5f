//! Producers that share one `producer_byte_rate` quota, ignore their throttle times, and send several times as much as
//! it allows (`invariants/quotas`). The model tracks their batches like any others, so a lost batch is detected.

use platform::Random;
use protocol::messages::AlterClientQuotasRequest;
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::{ApiKey, Response};
use types::TopicIdPartition;

use super::Producer;
use crate::clients::Program;
use crate::commands::{ClientContext, Reply};
use crate::content::{self, ProducerSequence};
use crate::invariants::liveness::Progress;
use crate::invariants::quotas::{BATCH_BYTES_MAX, BYTES_PER_SECOND, PRODUCERS};
use crate::model::{Model, Sent};
use crate::world::{Client, SECOND, World, WorldEvent};

/// Adds the quota-exceeding producers to `world` in a quarter of the runs.
pub fn add_clients(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0x9007_a5ee_d000_0000);
    if !random.one_in(4) {
        return;
    }
    let first = world.clients.len();
    world.model.quotas.clients = first..first + PRODUCERS;
    for client in first..first + PRODUCERS {
        let program =
            Box::new(OverQuota { producer: Producer::new(false, -1), has_quota: false, is_served: false });
        world.schedule(SECOND, WorldEvent::Wake { client, token: 0 });
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
    }
}

/// A client that first sets the `producer_byte_rate` quota, and then produces with one request in flight at a time.
struct OverQuota {
    producer: Producer,
    has_quota: bool,
    /// Whether a request has been answered since fault injection ended.
    is_served: bool,
}

impl OverQuota {
    fn produce(&mut self, api: &mut ClientContext<'_>, partition: TopicIdPartition) {
        let Some(settings) = api.model.topic(partition.topic_id).map(|topic| topic.settings) else { return };
        let number = api.model.sent.len() as u32;
        let bytes = loop {
            let bytes = content::batch(number, 1, ProducerSequence::NOT_IDEMPOTENT, api.wall_ms, api.random);
            if bytes.len() <= BATCH_BYTES_MAX {
                break bytes;
            }
        };
        api.model.sent.push(Sent {
            partition,
            settings,
            bytes,
            count: 1,
            producer: None,
            offset: None,
            acknowledged_at: None,
            append_time: None,
        });
        self.producer.send_request(api, vec![(partition, number)]);
    }
}

fn set_quota(api: &mut ClientContext<'_>) {
    let entity = EntityData { entity_type: "client-id".into(), entity_name: Some(api.client_id()) };
    let rate = OpData { key: "producer_byte_rate".into(), value: BYTES_PER_SECOND as f64, remove: false };
    let entries = vec![EntryData { entity: vec![entity], ops: vec![rate] }];
    let version = api.version(ApiKey::AlterClientQuotas, 0, 1);
    api.send(version, AlterClientQuotasRequest { entries, validate_only: false });
}

/// The partition that all quota-exceeding producers write to, so that they all use the same broker.
fn target(model: &Model) -> Option<TopicIdPartition> {
    model.lasting_topics().next().map(|topic| TopicIdPartition { topic_id: topic.id, partition: 0 })
}

impl Program for OverQuota {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let Some(partition) = target(api.model) else { return api.wake_in(SECOND / 2) };
        if api.model.producing_ended && self.is_served {
            return;
        }
        if !std::mem::replace(&mut self.producer.connected, true) {
            api.connect_to_leader(&[partition]);
        } else if !api.model.is_led_by(&partition, api.machine) {
            api.close();
            return self.on_closed(api);
        }
        // Use the first quota-exceeding producer's client id for all of them, so that they share one quota.
        api.client = api.model.quotas.clients.start;
        match self.has_quota && !api.model.producing_ended {
            true => self.produce(api, partition),
            false => set_quota(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let batches = self.producer.requests.remove(&reply.correlation).unwrap_or_default();
        match (&reply.response, &batches[..]) {
            (Response::AlterClientQuotas(response), []) => {
                self.has_quota |= response.entries.iter().any(|entry| entry.error_code == 0);
            }
            (Response::Produce(response), &[(partition, number)]) => {
                for answer in response.responses.iter().flat_map(|topic| &topic.partition_responses) {
                    self.producer.on_answer(api, partition, number, answer, reply.sent_at);
                }
            }
            _ => api.model.violation("a producer over its quota got an answer that it did not ask for"),
        }
        self.is_served |= api.model.faults_ended;
        api.wake_in_about(50_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.producer.connected = false;
        self.producer.requests.clear();
        api.wake_in_about(SECOND / 2);
    }

    fn progress(&self, model: &Model) -> Progress {
        match self.is_served || target(model).is_none() {
            true => Progress::Good,
            false => Progress::Stuck("no request was answered since the faults ended".into()),
        }
    }

    fn name(&self) -> &'static str {
        "producer over its quota"
    }
}

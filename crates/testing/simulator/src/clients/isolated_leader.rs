//! A client that connects to an isolated leader, reads, and tries to write with `acks=1` (`invariants/isolation`).

use platform::Random;
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::{ErrorCode, Response};
use records::{BatchBuilder, BatchOptions};

use super::Program;
use super::exchange::Exchange;
use super::stray_batches::committed_fetch;
use crate::commands::{ClientContext, Reply};
use crate::invariants::isolation::Target;
use crate::invariants::liveness::Progress;
use crate::isolation::CHECKED_FROM;
use crate::model::Model;
use crate::world::{Client, SECOND, World, WorldEvent};

const NAME: &str = "client of an isolated leader";

#[derive(Default)]
struct IsolatedLeaderClient {
    exchange: Exchange<Target>,
    has_read: bool,
}

/// The client does something only in the runs that isolate a node.
pub fn add_client(world: &mut World, seed: u64) {
    if world.model.is_cluster {
        let wake = WorldEvent::Wake { client: world.clients.len(), token: 0 };
        world.scheduler.at(CHECKED_FROM + SECOND / 3, wake);
        let program = Box::<IsolatedLeaderClient>::default();
        world.clients.push(Client { program, link: None, random: Random::new(seed), token: 0 });
    }
}

impl IsolatedLeaderClient {
    fn write(&mut self, api: &mut ClientContext<'_>, target: Target) {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(api.wall_ms, Some(b"key"), Some(b"lost"), &[]).expect("a small record");
        let records = Some(batch.build().expect("a batch with a record"));
        let partition_data = vec![PartitionProduceData { index: target.partition, records }];
        let topic = TopicProduceData { name: target.topic.clone(), partition_data, ..Default::default() };
        let request =
            ProduceRequest { acks: 1, timeout_ms: 100, topic_data: vec![topic], ..Default::default() };
        self.exchange.send(api, 9, request, target);
    }
}

impl Program for IsolatedLeaderClient {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let Some(target) = api.model.isolation.target.clone() else { return };
        api.connect_to(Some(target.machine));
        let mut request = committed_fetch("", target.partition, target.high_watermark, 1000);
        request.topics[0].topic = target.topic.clone();
        self.exchange.send(api, 12, request, target);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(target) = self.exchange.answered(api, &reply, NAME) else { return };
        if api.model.isolation.target.is_none() {
            return api.close();
        }
        match reply.response {
            Response::Fetch(response) => {
                let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
                let code = partitions.next().map_or(response.error_code, |data| data.error_code);
                api.model.violations.extend(target.check_read(Some(ErrorCode::from(code))).err());
                self.has_read = true;
                self.write(api, target);
            }
            Response::Produce(response) => {
                for result in response.responses.iter().flat_map(|topic| &topic.partition_responses) {
                    api.model.violations.extend(target.check_write(ErrorCode::from(result.error_code)).err());
                }
                api.coverage.count("transition", "an isolated leader serves a read and refuses a write");
                api.close();
            }
            _ => api.model.violation(format!("the {NAME} got a response of another API")),
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if let Some(target) = self.exchange.on_closed()
            && !self.has_read
            && api.model.isolation.target.is_some()
        {
            api.model.violations.extend(target.check_read(None).err());
        }
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        NAME
    }
}

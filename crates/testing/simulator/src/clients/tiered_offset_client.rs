//! A tool that visits the nodes in turn, and asks each for the earliest local, the latest tiered or the earliest pending
//! offsets of the tiered partitions that it leads. `tiered/offsets` checks the responses.

use std::collections::BTreeMap;

use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use protocol::{ApiKey, Response, Str};
use types::TopicIdPartition;

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Command, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::tiered::offsets::{Lookup, TieredOffset};
use crate::world::MachineIndex;

const NAME: &str = "the client of tiered offsets";
const PAUSE_US: u64 = 150_000;

#[derive(Default)]
pub struct TieredOffsetClient {
    exchange: Exchange<TieredOffset>,
    machine: MachineIndex,
    partitions: Vec<(Str, TopicIdPartition)>,
}

impl TieredOffsetClient {
    fn find_partitions(&mut self, model: &Model) {
        self.partitions.clear();
        for id in model.tiered.partitions() {
            // The request names the topic, so a reused name could hit another one.
            let is_reused = model.topic(id.topic_id).is_some_and(|topic| topic.is_reused);
            if !is_reused && model.is_led_by(&id, Some(self.machine)) {
                self.partitions.push((model.tiered.topics[&id.topic_id].name.clone(), id));
            }
        }
    }

    fn ask(&mut self, api: &mut ClientContext<'_>) {
        let (wanted, version_min) = match api.random.below(3) {
            0 => (TieredOffset::EarliestLocal, 8),
            1 => (TieredOffset::LatestTiered, 9),
            _ => (TieredOffset::EarliestPendingUpload, 11),
        };
        let mut topics: BTreeMap<Str, Vec<ListOffsetsPartition>> = BTreeMap::new();
        for (name, id) in &self.partitions {
            topics.entry(name.clone()).or_default().push(ListOffsetsPartition {
                partition_index: id.partition,
                current_leader_epoch: -1,
                timestamp: wanted as i64,
            });
        }
        let topics = topics.into_iter().map(|(name, partitions)| ListOffsetsTopic { name, partitions });
        let request = ListOffsetsRequest { replica_id: -1, topics: topics.collect(), ..Default::default() };
        let version = api.version(ApiKey::ListOffsets, version_min, i16::MAX);
        api.commands.push(Command::BeginTieredLookup(self.machine));
        self.exchange.send(api, version, request, wanted);
    }

    fn on_offsets(
        &self,
        api: &mut ClientContext<'_>,
        wanted: TieredOffset,
        sent_at: u64,
        response: &ListOffsetsResponse,
    ) {
        let mut answers = Vec::new();
        for (name, id) in &self.partitions {
            let topics = response.topics.iter().filter(|topic| topic.name == *name);
            let mut partitions = topics.flat_map(|topic| &topic.partitions);
            let Some(answer) = partitions.find(|answer| answer.partition_index == id.partition) else {
                return api.model.violation(format!("the answer to ListOffsets lacks {id}"));
            };
            api.count_error(ApiKey::ListOffsets, answer.error_code);
            answers.push((*id, answer.clone()));
        }
        let lookup = Lookup { machine: self.machine, wanted, sent_at, answers };
        api.commands.push(Command::CheckTieredLookup(Box::new(lookup)));
    }
}

impl Program for TieredOffsetClient {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.is_waiting() {
            return;
        }
        let machines = api.model.nodes + usize::from(api.model.added_broker.is_some());
        self.machine = (self.machine + 1) % machines;
        self.find_partitions(api.model);
        if self.partitions.is_empty() {
            return api.wake_in_about(PAUSE_US);
        }
        api.connect_to(Some(self.machine));
        self.ask(api);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(wanted) = self.exchange.answered(api, &reply, NAME) else { return };
        if let Response::ListOffsets(response) = &reply.response {
            self.on_offsets(api, wanted, reply.sent_at, response);
        }
        api.close();
        self.on_closed(api);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(PAUSE_US);
    }

    /// A run may have no tiered partition to ask for.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        NAME
    }
}

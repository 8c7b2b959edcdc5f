//! A consumer that visits the nodes in turn, and reads the tiered partitions that each leads from their log start
//! offsets. When the producers have ended, it must get through each partition once more.

use std::collections::BTreeMap;

use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{ApiKey, ErrorCode, Response};
use records::Batches;
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::Program;
use super::exchange::Exchange;
use super::fetch_checks::{self, FetchContext};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::MachineIndex;

const NAME: &str = "the reader of history";
/// The reader goes to the next node after this many responses without records.
const EMPTY_RESPONSES_MAX: u32 = 8;

#[derive(Default)]
struct Read {
    offset: i64,
    /// The last offset and the leader epoch of each batch.
    batches: Vec<(Offset, LeaderEpoch)>,
}

#[derive(Default)]
pub struct HistoryReader {
    exchange: Exchange<BTreeMap<TopicIdPartition, FetchContext>>,
    machine: MachineIndex,
    reads: BTreeMap<TopicIdPartition, Read>,
    is_last_pass: bool,
    empty_responses: u32,
}

impl HistoryReader {
    fn begin_pass(&mut self, api: &mut ClientContext<'_>) {
        let machines = api.model.nodes + usize::from(api.model.added_broker.is_some());
        self.machine = (self.machine + 1) % machines;
        self.is_last_pass = api.model.producing_ended;
        self.empty_responses = 0;
        self.reads.clear();
        for id in api.model.tiered.partitions() {
            let is_due = match self.is_last_pass {
                true => !api.model.tiered.last_reads.contains_key(&id),
                false => api.random.one_in(3),
            };
            if is_due && api.model.is_live(id.topic_id) && api.model.is_led_by(&id, Some(self.machine)) {
                let offset = api.model.tiered.log_starts.get(&(id, self.machine)).copied().unwrap_or(0);
                self.reads.insert(id, Read { offset, batches: Vec::new() });
            }
        }
        api.connect_to(Some(self.machine));
    }

    fn fetch(&mut self, api: &mut ClientContext<'_>) {
        let partition_max_bytes = if !self.is_last_pass && api.random.one_in(3) { 500 } else { 1 << 20 };
        let mut topics: Vec<FetchTopic> = Vec::new();
        let mut contexts = BTreeMap::new();
        for (id, read) in &self.reads {
            if topics.last().is_none_or(|topic| topic.topic_id != id.topic_id) {
                topics.push(FetchTopic { topic_id: id.topic_id, ..Default::default() });
            }
            let partition = FetchPartition {
                partition: id.partition,
                fetch_offset: read.offset,
                partition_max_bytes,
                ..Default::default()
            };
            topics.last_mut().expect("the topic was just added").partitions.push(partition);
            let power_losses = api.model.power_losses;
            contexts.insert(
                *id,
                FetchContext { offset: read.offset, power_losses, ..fetch_checks::context(api, *id) },
            );
        }
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms: [100, 500][api.random.below(2) as usize],
            min_bytes: 1,
            isolation_level: api.random.below(2) as i8,
            session_epoch: -1,
            topics,
            ..Default::default()
        };
        let version = api.version(ApiKey::Fetch, 13, i16::MAX);
        self.exchange.send(api, version, request, contexts);
    }

    fn on_fetched(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &FetchResponse,
        contexts: &BTreeMap<TopicIdPartition, FetchContext>,
    ) {
        self.empty_responses += 1;
        for topic in &response.responses {
            for data in &topic.partitions {
                let id = TopicIdPartition { topic_id: topic.topic_id, partition: data.partition_index };
                self.on_partition(api, id, &contexts[&id], data);
            }
        }
    }

    fn on_partition(
        &mut self,
        api: &mut ClientContext<'_>,
        id: TopicIdPartition,
        context: &FetchContext,
        data: &PartitionData,
    ) {
        api.count_error(ApiKey::Fetch, data.error_code);
        let code = ErrorCode::from(data.error_code);
        let bytes = data.records.bytes().unwrap_or_default();
        api.log_line(|| format!("history of {id} from {}: {code}, {} bytes", context.offset, bytes.len()));
        let Some(mut read) = self.reads.remove(&id).filter(|_| api.model.is_live(id.topic_id)) else {
            return;
        };
        match code {
            ErrorCode::None => read.offset = fetch_checks::check(api, id, context, data),
            ErrorCode::OffsetOutOfRange => return fetch_checks::out_of_range(api, id, context),
            _ => return,
        }
        if !bytes.is_empty() {
            self.empty_responses = 0;
            if api.model.tiered.may_be_remote(id, context.offset) {
                api.coverage.count("tiered log", "remote records read");
            }
        }
        read.batches
            .extend(Batches::new(&bytes).flatten().map(|batch| (batch.last_offset(), batch.leader_epoch())));
        if read.offset < data.high_watermark {
            self.reads.insert(id, read);
        } else if self.is_last_pass {
            api.model.tiered.last_reads.insert(id, read.batches);
        }
    }
}

impl Program for HistoryReader {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            self.begin_pass(api);
        }
        if self.reads.is_empty() || self.empty_responses >= EMPTY_RESPONSES_MAX {
            api.close();
            self.on_closed(api);
        } else if !self.exchange.is_waiting() {
            self.fetch(api);
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(contexts) = self.exchange.answered(api, &reply, NAME) else { return };
        if let Response::Fetch(response) = &reply.response {
            self.on_fetched(api, response, &contexts);
        }
        api.wake_in_about(if self.empty_responses > 0 { 30_000 } else { 1000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(if api.model.producing_ended { 100_000 } else { 400_000 });
    }

    /// The end of the run waits for `Tiered::last_reads`.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        NAME
    }
}

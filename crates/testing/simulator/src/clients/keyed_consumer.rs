//! A `read_committed` consumer that repeatedly reads the simulation's compacted topic while the log cleaner works on
//! it.

use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::{Response, Str};
use records::Batches;

use super::Program;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::compaction::{Scan, TOPIC};
use crate::invariants::liveness::Progress;
use crate::model::Model;

const NAME: &str = "the keyed consumer";
const READ_COMMITTED: i8 = 1;

#[derive(Default)]
pub struct KeyedConsumer {
    exchange: Exchange<()>,
    position: i64,
    scan: Scan,
    /// Whether the consumer has reached the last stable offset since fault injection ended.
    has_reached_end: bool,
}

impl KeyedConsumer {
    fn on_records(&mut self, api: &mut ClientContext<'_>, data: &PartitionData) {
        let bytes = data.records.bytes().unwrap_or_default();
        let history = &api.model.compaction;
        let aborted = data.aborted_transactions.as_deref().unwrap_or_default();
        let found = history.transactions.check_fetched(&bytes, aborted, history.expiry.unprotected.offset);
        api.model.violations.extend(found.err().map(|text| format!("a fetch of {TOPIC}: {text}")));
        for batch in Batches::new(&bytes).flatten() {
            if batch.record_count() == 0 && batch.size() < bytes.len() {
                let offset = batch.base_offset();
                api.model
                    .violation(format!("a fetch of {TOPIC} has an empty batch at {offset} among others"));
            }
            let found = api.model.compaction.check_batch(&mut self.scan, &batch);
            api.model.violations.extend(found.err().map(|text| format!("a fetch of {TOPIC}: {text}")));
            self.position = batch.next_offset().0;
        }
        if self.position < data.last_stable_offset {
            return api.wake_in_about(15_000);
        }
        self.has_reached_end = api.model.faults_ended;
        if api.random.one_in(3) {
            (self.position, self.scan) = (0, Scan::default());
        }
        api.wake_in_about(200_000);
    }
}

impl Program for KeyedConsumer {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let Some(id) = api.model.compaction.partition else { return api.wake_in_about(200_000) };
        if self.exchange.begin_connection() {
            api.connect_to_leader(&[id]);
        }
        let partition = FetchPartition {
            fetch_offset: self.position,
            partition_max_bytes: [300, 1 << 20][api.random.below(2) as usize],
            ..Default::default()
        };
        let topic =
            FetchTopic { topic: Str::from_static(TOPIC), partitions: vec![partition], ..Default::default() };
        let request =
            FetchRequest { isolation_level: READ_COMMITTED, topics: vec![topic], ..Default::default() };
        // Use version 10, in which only the leader serves fetches.
        self.exchange.send(api, 10, request, ());
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.exchange.answered(api, &reply, NAME);
        let Response::Fetch(response) = &reply.response else { return };
        match response.responses.first().and_then(|topic| topic.partitions.first()) {
            Some(data) if data.error_code == 0 => self.on_records(api, data),
            _ => {
                api.close();
                self.on_closed(api);
            }
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(100_000);
    }

    fn progress(&self, model: &Model) -> Progress {
        match self.has_reached_end || model.compaction.partition.is_none() {
            true => Progress::Good,
            false => Progress::Stuck(format!("it does not get past offset {}", self.position)),
        }
    }

    fn name(&self) -> &'static str {
        "keyed consumer"
    }
}

//! Idempotent producers that write to the compacted topic only now and then. They share one key, so the cleaner leaves
//! only the headers of their batches. Much later they send their last batch again, to whichever replica leads by then,
//! and must be told its old offset. One more producer stamps its records with a time before
//! `producer.id.expiration.ms`, and skips sequence numbers: a leader accepts that once it has forgotten the producer.

use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::{ApiKey, ErrorCode, Response};
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId};

use super::Program;
use super::exchange::Exchange;
use super::keyed_producer::produce;
use crate::commands::{ClientContext, Reply};
use crate::invariants::compaction::{PRODUCER, TOPIC};
use crate::invariants::liveness::Progress;
use crate::model::Model;

const NAME: &str = "the retrying producers";
const KEY: u8 = 200;
const RECORDS: i32 = 2;
/// The index of the producer that expires. The ones before it never do.
const EXPIRING: usize = 3;
/// An age above `producer.id.expiration.ms`, on any clock.
pub(super) const EXPIRED_MS: i64 = 30 * 3_600_000;

/// The last batch of a producer.
#[derive(Clone, Copy, Default)]
struct LastBatch {
    sequence: i32,
    /// `None` until the batch is acknowledged.
    offset: Option<i64>,
}

struct Sent {
    producer: usize,
    /// The leader epoch in the newest image.
    leader_epoch: Option<i32>,
}

#[derive(Default)]
pub struct KeyedRetries {
    exchange: Exchange<Sent>,
    batches: [LastBatch; EXPIRING + 1],
    /// Whether a leader has forgotten the expiring producer since the faults ended.
    has_expired: bool,
}

fn leader_epoch(model: &Model) -> Option<i32> {
    Some(model.partitions.get(&model.compaction.partition?)?.leader_epoch)
}

impl KeyedRetries {
    fn send(&mut self, api: &mut ClientContext<'_>, producer: usize) {
        let last = &mut self.batches[producer];
        // The producers with higher numbers write less often, so that their last batches grow old.
        let continues = producer == EXPIRING || api.random.one_in(1 + 3 * producer as u64);
        if last.offset.is_some() && continues {
            let skipped = if producer == EXPIRING { 10 } else { 0 };
            *last = LastBatch { sequence: last.sequence + RECORDS + skipped, offset: None };
        }
        let mut batch = BatchBuilder::new(BatchOptions {
            producer_id: ProducerId(PRODUCER.0 + 1 + producer as i64),
            producer_epoch: ProducerEpoch(0),
            base_sequence: last.sequence,
            ..Default::default()
        });
        let timestamp_ms = api.wall_ms - if producer == EXPIRING { EXPIRED_MS } else { 0 };
        for _ in 0..RECORDS {
            batch.append(timestamp_ms, Some(&[KEY]), Some(&[0; 4]), &[]).expect("a small record");
        }
        let request = produce(api, batch.build().expect("a batch with records"));
        self.exchange.send(api, 9, request, Sent { producer, leader_epoch: leader_epoch(api.model) });
    }

    fn on_produced(&mut self, api: &mut ClientContext<'_>, sent: &Sent, answer: &PartitionProduceResponse) {
        api.count_error(ApiKey::Produce, answer.error_code);
        let last = &mut self.batches[sent.producer];
        // A deposed leader may lack the producer's last batches.
        let is_leader = sent.leader_epoch == leader_epoch(api.model)
            && api.model.compaction.partition.is_some_and(|id| api.model.is_led_by(&id, api.machine));
        match ErrorCode::from(answer.error_code) {
            ErrorCode::None => {
                let offset = answer.base_offset;
                if let Some(first) = last.offset.replace(offset) {
                    api.coverage.count("cleaner", "old batch sent again");
                    if first != offset {
                        api.model.violation(format!("{TOPIC} has the batch at {first} again at {offset}"));
                    }
                }
                self.has_expired |= sent.producer == EXPIRING && last.sequence > 0 && api.model.faults_ended;
            }
            ErrorCode::OutOfOrderSequenceNumber if sent.producer == EXPIRING => {}
            code @ (ErrorCode::OutOfOrderSequenceNumber | ErrorCode::DuplicateSequenceNumber)
                if is_leader =>
            {
                let sequence = last.sequence;
                api.model
                    .violation(format!("{TOPIC} answers {code} to the last batch of a producer, {sequence}"));
            }
            _ => {
                api.close();
                self.exchange.on_closed();
            }
        }
    }
}

impl Program for KeyedRetries {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let Some(id) = api.model.compaction.partition else { return api.wake_in_about(200_000) };
        if api.model.producing_ended && self.has_expired {
            return;
        }
        if self.exchange.begin_connection() {
            api.connect_to_leader(&[id]);
        }

        let producer =
            if api.model.producing_ended { EXPIRING } else { api.random.below(EXPIRING as u64 + 1) as usize };
        self.send(api, producer);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(sent) = self.exchange.answered(api, &reply, NAME) else { return };
        if let Response::Produce(response) = &reply.response {
            self.on_produced(api, &sent, &response.responses[0].partition_responses[0]);
        }
        api.wake_in_about(150_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(150_000);
    }

    fn progress(&self, model: &Model) -> Progress {
        match self.has_expired || model.compaction.partition.is_none() {
            true => Progress::Good,
            false => Progress::Stuck("a producer is remembered after producer.id.expiration.ms".to_owned()),
        }
    }

    fn name(&self) -> &'static str {
        "retrying producers"
    }
}

//! Creates the application's topics, and writes its input until shortly after the end of the faults.

use protocol::Response;
use records::{BatchBuilder, BatchOptions};

use super::produce_request;
use crate::clients::Program;
use crate::clients::copying::requests::{create_topics, on_created};
use crate::clients::copying::router::{Call, Target};
use crate::commands::{ClientContext, Reply};
use crate::invariants::counts::{CHANGELOG, INPUTS, InputPartition, OUTPUT};
use crate::invariants::exactly_once::PARTITIONS;
use crate::invariants::liveness::Progress;
use crate::model::Model;

/// The batches that must be acknowledged after the faults.
const LAST_BATCHES: u32 = 12;

#[derive(Default)]
pub struct Feeder {
    call: Call,
    /// The partition and the size of the batch that is on its way.
    batch: (InputPartition, i64),
    /// Each record has its own key, so that compaction leaves no gaps.
    last_key: u64,
    batches_after_faults: u32,
}

impl Program for Feeder {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        self.call.give_up(api);
        if !api.model.exactly_once.is_ready {
            self.call.begin(api, Target::AnyNode);
            // The batches of a task must fit into a segment.
            return create_topics(api, &[INPUTS[0], INPUTS[1], CHANGELOG, OUTPUT], 8000);
        }
        if self.batches_after_faults == LAST_BATCHES {
            return;
        }
        let (input, partition) = (api.random.below(2) as usize, api.random.below(PARTITIONS as u64) as i32);
        self.batch = ((input, partition), 1 + api.random.below(4) as i64);
        let mut batch = BatchBuilder::new(BatchOptions::default());
        for _ in 0..self.batch.1 {
            self.last_key += 1;
            batch
                .append(api.wall_ms, Some(&self.last_key.to_be_bytes()), Some(b"word"), &[])
                .expect("a small record");
        }
        self.call.begin(api, Target::Partition(INPUTS[input], partition));
        api.send(9, produce_request(INPUTS[input], partition, batch));
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        match (self.call.on_reply(api, &reply).is_error(), &reply.response) {
            (_, Response::CreateTopics(response)) => on_created(api, response),
            (false, Response::Produce(response)) => {
                let base_offset = response.responses[0].partition_responses[0].base_offset;
                api.model.counts.fed.raise(self.batch.0, base_offset + self.batch.1);
                self.batches_after_faults += u32::from(api.model.faults_ended);
            }
            _ => {}
        }
        api.wake_in_about(if api.model.exactly_once.is_ready { 30_000 } else { 3_000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.call.on_closed();
        api.wake_in_about(10_000);
    }

    fn progress(&self, model: &Model) -> Progress {
        match model.exactly_once.is_checked && self.batches_after_faults < LAST_BATCHES {
            true => Progress::Stuck("its last batches are not acknowledged".to_owned()),
            false => Progress::Good,
        }
    }

    fn name(&self) -> &'static str {
        "feeder of the Streams application"
    }
}

//! Reads the committed records of the application's output, and checks each.

use protocol::Response;

use crate::clients::Program;
use crate::clients::copying::reader::committed_records;
use crate::clients::copying::router::{Call, Target};
use crate::clients::stray_batches::committed_fetch;
use crate::commands::{ClientContext, Reply};
use crate::invariants::counts::{self, Count, OUTPUT};
use crate::invariants::exactly_once::PARTITIONS;
use crate::invariants::liveness::Progress;
use crate::model::Model;

#[derive(Default)]
pub struct OutputReader {
    call: Call,
    partition: i32,
    offsets: [i64; PARTITIONS as usize],
}

impl Program for OutputReader {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        self.call.give_up(api);
        self.partition = (self.partition + 1) % PARTITIONS as i32;
        self.call.begin(api, Target::Partition(OUTPUT, self.partition));
        api.send(12, committed_fetch(OUTPUT, self.partition, self.offsets[self.partition as usize], 1 << 20));
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        if let (false, Response::Fetch(response)) =
            (self.call.on_reply(api, &reply).is_error(), &reply.response)
        {
            let offset = &mut self.offsets[self.partition as usize];
            for (_, value) in committed_records(&response.responses[0].partitions[0], offset) {
                api.coverage.count("streams", "counts read");
                counts::check_output(api.model, self.partition, Count::decode(&value));
            }
        }
        api.wake_in_about(50_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.call.on_closed();
        api.wake_in_about(10_000);
    }

    fn progress(&self, model: &Model) -> Progress {
        model
            .counts
            .missing()
            .filter(|_| model.exactly_once.is_checked)
            .map_or(Progress::Good, Progress::Stuck)
    }

    fn name(&self) -> &'static str {
        "reader of the Streams application"
    }
}

//! An application of Streams for Rust, with exactly once. Its instances make their decisions with the production code
//! of `streams-rules`. Each task merges two inputs, counts their records in a store, and writes each count to the
//! store's changelog and to an output topic. `invariants/counts` checks the results.
//!
//! An instance is two programs, because a program has one connection: a `thread` and its group `member`.

mod feeder;
mod instance;
mod member;
mod reader;
mod requests;
mod task;
mod thread;

use std::cell::RefCell;
use std::rc::Rc;

use platform::Random;
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use records::BatchBuilder;

use super::Program;
use crate::world::{Client, World, WorldEvent};
use instance::Instance;

/// The application's group has the name of this job. The transactional ids have those of the following jobs.
const GROUP_JOB: i64 = 0;

/// Adds two or three instances, the producer of their input and the reader of their output.
pub fn add_clients(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0x57e4_5eed_0000_0000);
    world.model.exactly_once.is_used = true;
    // An old metadata version has only classic groups.
    let is_classic = random.one_in(2) || !world.model.records_directories;
    world.model.counts.needs_streams_groups = !is_classic;
    let mut programs: Vec<Box<dyn Program>> =
        vec![Box::new(feeder::Feeder::default()), Box::new(reader::OutputReader::default())];
    for job in 1..=2 + random.below(2) as i64 {
        let instance = Rc::new(RefCell::new(Instance::new(job, is_classic)));
        programs.push(Box::new(member::Member::new(Rc::clone(&instance))));
        programs.push(Box::new(thread::Thread::new(instance)));
    }
    for program in programs {
        world.schedule(1, WorldEvent::Wake { client: world.clients.len(), token: 0 });
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
    }
}

fn produce_request(topic: &str, index: i32, batch: BatchBuilder) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index, records: batch.build().ok() }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    ProduceRequest { transactional_id: None, acks: -1, timeout_ms: 800, topic_data }
}

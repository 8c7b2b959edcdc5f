//! Requests that are invalid in every state of the cluster. Each subject has a table of such requests with Kafka's error
//! codes, and a few probes that show whether a refused request has left something behind. In each run, `client` sends a
//! sample of the rows and then all probes. Where Barnabas has a limit of its own, the row has Barnabas' error code.

mod answers;
mod client;
mod cluster;
mod configs;
mod groups;
mod metadata_quorum;
pub mod policies;
mod queues;
mod records;
mod row;
mod streams_groups;
mod topics;
mod transactions;

use platform::Random;
use types::Uuid;

use crate::world::{Client, SECOND, World, WorldEvent};

pub use metadata_quorum::FAR_EPOCH;

/// A compacted topic with one replica on the first node. It never gets a record.
const TOPIC: &str = "refusing.topic";
/// The name of a topic, a group, a transactional id, a user and a client. None of them ever exists.
const ABSENT: &str = "never-created";
/// The id of a node that never exists.
const UNKNOWN_NODE: i32 = 999;
/// The id of a topic or a log directory that never exists.
const UNKNOWN_ID: Uuid = Uuid([0xee; 16]);

pub fn add_clients(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0x0bad_5eed_0000_0000);
    let wake = WorldEvent::Wake { client: world.clients.len(), token: 0 };
    world.schedule(300_000 + random.below(SECOND), wake);
    let program = Box::<client::InvalidRequestClient>::default();
    world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
}

//! Scripts about quotas, replicas and the quorum whose answers are known in advance. Each has its own client, and runs
//! once, when the faults have settled. It is abandoned if a node is disturbed or the controller changes meanwhile.

mod metadata_quorum;
pub mod quotas;
mod replicas;
pub mod requests;
mod runner;
mod step;

use platform::Random;

use crate::world::{Client, SECOND, World, WorldEvent};
use runner::{Runner, Script};

/// The name of each script, the number of nodes that it needs, and the script.
const SCRIPTS: [(&str, usize, Script); 6] = [
    ("mutation quota", 1, quotas::mutations),
    ("request quota", 1, quotas::request_time),
    ("replication throttle", 3, replicas::throttle),
    ("waits for a follower", 2, replicas::waits),
    ("refused replica", 2, replicas::refusals),
    ("refused voter", 2, metadata_quorum::refusals),
];

/// Adds each script to a quarter of the runs.
pub fn add_clients(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0xc1d2_1115_0000_0000);
    for (name, nodes_min, script) in SCRIPTS {
        if random.one_in(4) && world.model.nodes >= nodes_min {
            world.schedule(SECOND, WorldEvent::Wake { client: world.clients.len(), token: 0 });
            world.coverage.count("drill begun", name);
            let program = Box::new(Runner::new(name, script));
            world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
        }
    }
}

//! The exactly-once workload. Each job copies the numbers 0, 1, 2, ... to a topic in transactions, and a reader checks
//! the result (`invariants/exactly_once`). Beside them, `probe` breaks the rules of transactions on purpose, and
//! `watcher` checks timeouts and the expiry of ids.

mod calm;
mod copier;
mod probe;
pub(super) mod reader;
pub(super) mod requests;
pub(super) mod router;
mod watcher;

use platform::Random;

use super::Program;
use crate::late_markers::LateMarkers;
use crate::world::{Client, SECOND, World, WorldEvent};
use copier::Copier;

pub use watcher::configure;

/// Adds the copiers and their reader to half of the runs where disks lose no data, and to a quarter of the other runs.
/// Job 0 has two copiers, which fence each other. The copier of job 2 dies in the middle of a transaction, so only the
/// transaction timeout can end that transaction.
pub fn add_clients(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0x7a05_5eed_0000_0000);
    if !random.one_in(if world.model.is_lossless { 2 } else { 4 }) {
        return;
    }
    world.model.exactly_once.is_used = true;
    world.model.late_markers = LateMarkers::new(seed);
    let dies_at = 2 * SECOND + random.below(6 * SECOND);
    let mut programs: Vec<Box<dyn Program>> = vec![Box::new(reader::CommittedReader::default())];
    for (job, dies_at) in [(0, None), (0, None), (1, None), (2, Some(dies_at))] {
        programs.push(Box::new(Copier::new(job, dies_at)));
    }
    programs.push(Box::<probe::Probe>::default());
    programs.push(Box::new(watcher::Watcher::new(seed)));
    for program in programs {
        world.schedule(1, WorldEvent::Wake { client: world.clients.len(), token: 0 });
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
    }
}

/// The transactional id of a copy job, which is also its consumer group id.
pub(super) fn job_name(job: i64) -> String {
    format!("job-{job}")
}

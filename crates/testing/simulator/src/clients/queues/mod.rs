//! A queue: the `owner` fills a topic with jobs and reads the dead letters, and the `worker`s of a share group accept,
//! release, reject or ignore the jobs. `transactions` adds jobs in transactions, and `replay` resets a second group.
//! `invariants/queues` has the promises. The `drills` test further promises with groups of their own.

mod drills;
mod owner;
mod replay;
mod setup;
mod transactions;
mod worker;

use platform::Random;
use types::TopicIdPartition;

use super::Program;
use crate::commands::ClientContext;
use crate::invariants::queues::{DELIVERY_LIMIT, HEARTBEAT_MS, LOCK_MS, LOCKS_MAX, PARTITIONS, SESSION_MS};
use crate::world::{Client, MachineIndex, SECOND, World, WorldEvent};

/// How long a client waits for an answer before it closes the connection.
const REQUEST_TIMEOUT: u64 = 3 * SECOND / 2;

/// The most share sessions of a broker. All clients but the drills together need about half as many.
const SESSIONS_MAX: usize = 24;
/// The most members of a share group.
const GROUP_SIZE_MAX: usize = 3;

/// Every seventh seed has a queue.
pub fn is_used(seed: u64) -> bool {
    seed % 7 == 2
}

pub fn add_clients(world: &mut World, seed: u64) {
    if !is_used(seed) {
        return;
    }
    let mut random = Random::new(seed ^ 0x09e0_5eed_0000_0000);
    world.model.queues.is_used = true;
    world.model.queues.orders_keys = seed / 7 % 2 == 1;
    // The delays of a key's jobs add up, and must be over before the run ends.
    let delay_ms = if world.model.queues.orders_keys { 150 } else { 1500 };
    world.model.queues.retry_delay_ms = [0, delay_ms][random.below(2) as usize];
    let workers = (0..2 * PARTITIONS).map(|index| Box::new(worker::Worker::new(index % PARTITIONS)) as _);
    let mut others: Vec<Box<dyn Program>> =
        vec![Box::<owner::Owner>::default(), Box::<replay::Replay>::default()];
    // Only these runs have a transaction coordinator that loses nothing.
    if world.model.exactly_once.is_used && world.model.is_lossless {
        world.model.queues.has_transactions = true;
        others.push(Box::<transactions::Transactions>::default());
    }
    others.push(Box::new(drills::Drills::new(&mut Random::new(seed ^ 0x0d71_5eed_0000_0000))));
    for program in workers.chain(others) {
        world.schedule(1, WorldEvent::Wake { client: world.clients.len(), token: 0 });
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
    }
}

/// Short times, so that a run has expired locks, snapshots of the state, and a pruned log.
pub fn broker_properties() -> impl Iterator<Item = (&'static str, String)> {
    let numbers = [
        ("group.share.record.lock.duration.ms", LOCK_MS),
        ("group.share.min.record.lock.duration.ms", LOCK_MS),
        ("group.share.delivery.count.limit", DELIVERY_LIMIT as u64),
        ("group.share.partition.max.record.locks", LOCKS_MAX as u64),
        ("group.share.max.share.sessions", SESSIONS_MAX as u64),
        ("group.share.max.size", GROUP_SIZE_MAX as u64),
        ("group.share.min.session.timeout.ms", SESSION_MS),
        ("group.share.min.heartbeat.interval.ms", HEARTBEAT_MS),
        ("share.coordinator.snapshot.update.records.per.snapshot", 20),
        ("share.coordinator.cold.partition.snapshot.interval.ms", 2000),
        ("share.coordinator.state.topic.prune.interval.ms", 1500),
        ("share.coordinator.write.timeout.ms", 1000),
    ];
    numbers.into_iter().map(|(name, number)| (name, number.to_string()))
}

fn jobs_partition(api: &ClientContext<'_>, partition: i32) -> Option<TopicIdPartition> {
    Some(TopicIdPartition { topic_id: api.model.queues.topic_id?, partition })
}

/// The leader of a partition, or a random node if it has none.
fn leader_of(api: &mut ClientContext<'_>, partition: Option<TopicIdPartition>) -> MachineIndex {
    let leader = partition.and_then(|id| api.model.partitions.get(&id)?.leader);
    leader.unwrap_or_else(|| api.random.below(api.model.nodes as u64) as usize)
}

/// The connection of a client that has one request in flight.
#[derive(Default)]
struct Line {
    connected: Option<MachineIndex>,
    is_waiting: bool,
}

impl Line {
    /// Prepares a request to the leader of a partition. The connection stays if it leads there and is idle.
    fn open(&mut self, api: &mut ClientContext<'_>, partition: Option<TopicIdPartition>) {
        let machine = leader_of(api, partition);
        if self.is_waiting || self.connected != Some(machine) {
            self.close(api);
            api.connect_to(Some(machine));
        }
        *self = Line { connected: Some(machine), is_waiting: true };
        api.wake_in(REQUEST_TIMEOUT);
    }

    fn close(&mut self, api: &mut ClientContext<'_>) {
        if std::mem::take(self).connected.is_some() {
            api.close();
        }
    }
}

fn report(api: &mut ClientContext<'_>, result: Result<(), String>) {
    api.model.violations.extend(result.err().filter(|_| api.model.queues.is_checked));
}

//! A consumer that names a rack and reads from the replica that the leader prefers (KIP-392), in a quarter of the
//! clusters. That replica must be in the rack, and its records and high watermark get the same checks as a leader's.
//! Without faults, the leader must prefer an in-sync follower in the rack that has the offset.

use platform::Random;
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::{ApiKey, Response};
use types::TopicIdPartition;

use super::Program;
use super::fetch_checks::{self, FetchContext};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::node::rack;
use crate::world::{Client, MachineIndex, SECOND, World, WorldEvent};

const PAUSE_US: u64 = 300_000;
/// The second fetch from a follower waits so long for new records.
const FOLLOWER_WAIT_MS: i32 = 300;
/// A new leader knows the logs of its followers after this time, even if they had to back off once.
const FOLLOWERS_KNOWN_US: u64 = 2 * SECOND;

pub fn is_used(seed: u64, nodes: usize) -> bool {
    nodes > 1 && Random::new(seed ^ 0x2ac4_0000_0000_0000).one_in(4)
}

pub fn add_client(world: &mut World, seed: u64) {
    if is_used(seed, world.model.nodes) {
        let random = Random::new(seed ^ 0x2ac4_5eed_0000_0000);
        world.schedule(3 * SECOND, WorldEvent::Wake { client: world.clients.len(), token: 0 });
        world.clients.push(Client { program: Box::<RackConsumer>::default(), link: None, random, token: 0 });
    }
}

#[derive(Clone, Copy)]
struct Read {
    id: TopicIdPartition,
    offset: i64,
    /// The machine in whose rack the consumer is.
    near: MachineIndex,
    /// The machine that gets the fetch.
    asked: MachineIndex,
    /// Whether the follower has already answered one fetch.
    is_repeated: bool,
}

#[derive(Default)]
struct RackConsumer {
    in_flight: Option<(Read, FetchContext)>,
}

/// Draws a read of the newest record that is known in a partition.
fn draw(api: &mut ClientContext<'_>) -> Option<Read> {
    let (_, id) = api.choose_partition().filter(|(_, id)| api.model.is_live(id.topic_id))?;
    let asked = api.model.partitions.get(&id)?.leader?;
    let log = api.model.logs.get(&id)?;
    let offset = log.start.max(log.shown_end - 1);
    let near = api.random.below(api.model.nodes as u64) as usize;
    Some(Read { id, offset, near, asked, is_repeated: false })
}

/// Whether the leader must know that the follower in the rack has the offset.
fn must_prefer_follower(model: &Model, read: &Read, sent_at: u64, high_watermark: i64) -> bool {
    let Some(partition) = model.partitions.get(&read.id) else { return false };
    let since = sent_at.saturating_sub(FOLLOWERS_KNOWN_US);
    model.is_calm_since(since)
        && model.partitions_changed_at.get(&read.id).is_some_and(|at| *at < since)
        && model.topic(read.id.topic_id).is_some_and(|topic| !topic.settings.deletes_old_records)
        && model.is_lossless
        && partition.leader == Some(read.asked)
        && read.near != read.asked
        && partition.in_sync.contains(&read.near)
        && read.offset < high_watermark
}

impl RackConsumer {
    fn send(&mut self, api: &mut ClientContext<'_>, read: Read) {
        let partition = FetchPartition {
            partition: read.id.partition,
            fetch_offset: read.offset,
            partition_max_bytes: 20_000,
            ..Default::default()
        };
        let topic =
            FetchTopic { topic_id: read.id.topic_id, partitions: vec![partition], ..Default::default() };
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms: if read.is_repeated { FOLLOWER_WAIT_MS } else { 0 },
            min_bytes: 1,
            isolation_level: api.random.below(2) as i8,
            session_epoch: -1,
            topics: vec![topic],
            rack_id: rack(read.near).into(),
            ..Default::default()
        };
        api.connect_to(Some(read.asked));
        let version = api.version(ApiKey::Fetch, 13, i16::MAX);
        api.send(version, request);
        // A follower learns the high watermark later than its leader, so the response time is not checked.
        let context = fetch_checks::context(api, read.id);
        self.in_flight =
            Some((read, FetchContext { offset: read.offset, min_bytes_is_one: false, ..context }));
    }
}

/// Checks an answer without an error. Returns the next read in the same partition.
fn check(
    api: &mut ClientContext<'_>,
    read: Read,
    context: &FetchContext,
    data: &PartitionData,
) -> Option<Read> {
    let Read { id, near, asked, .. } = read;
    if data.preferred_read_replica >= 0 {
        let preferred = data.preferred_read_replica - 1;
        if preferred != near as i32 || near == asked {
            api.model.violation(format!(
                "node {asked} sends a consumer of {id} near node {near} to node {preferred}"
            ));
        }
        return Some(Read { asked: near, ..read });
    }
    if must_prefer_follower(api.model, &read, context.sent_at, data.high_watermark) {
        api.model
            .violation(format!("node {asked} does not send a consumer of {id} to node {near} in its rack"));
    }
    // Until it has caught up, a replica that lost its recovery points may have a gap that its leader does not have.
    if api.model.uncertain_replicas.contains(&(id, asked)) {
        return None;
    }
    let offset = fetch_checks::check(api, id, context, data);
    if api.model.is_led_by(&id, Some(asked)) || read.is_repeated {
        return None;
    }
    api.coverage.count("transition", "fetch from a follower");
    Some(Read { offset, is_repeated: true, ..read })
}

impl Program for RackConsumer {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        match draw(api) {
            Some(read) => self.send(api, read),
            None => api.wake_in_about(PAUSE_US),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some((read, context)) = self.in_flight.take() else { return };
        let Response::Fetch(response) = &reply.response else { return };
        api.close();
        let data = response.responses.first().and_then(|topic| topic.partitions.first());
        let data = data.filter(|data| data.error_code == 0 && api.model.is_live(read.id.topic_id));
        match data.and_then(|data| check(api, read, &context, data)) {
            Some(next) => self.send(api, next),
            None => api.wake_in_about(PAUSE_US),
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.in_flight = None;
        api.wake_in_about(PAUSE_US);
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "consumer with a rack"
    }
}

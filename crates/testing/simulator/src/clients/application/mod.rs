//! An application whose instances share partitions in a group that the broker assigns: a consumer group (KIP-848), a
//! group that migrates between the classic and the consumer protocol, or a streams group (KIP-1071).
//!
//! `instance` has what all protocols share. `invariants/handovers` checks the owners of the partitions.

mod classic;
mod commits;
mod consumer;
mod heartbeat;
mod instance;
mod streams;

use platform::Random;
use types::{TopicIdPartition, Uuid};

use crate::invariants::handovers::Partitions;
use crate::model::{Model, Topic};
use crate::world::{Client, SECOND, World, WorldEvent};
pub(super) use classic::encode;
use instance::Instance;
pub(super) use streams::COUNTING_TASKS;

pub(super) const GROUP: &str = "application";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Consumer,
    /// The instances are restarted with the other protocol every few seconds.
    Migrating,
    Streams,
}

/// Two thirds of the seeds have an application. Returns its kind, and the generator for the rest of its choices.
fn draw_kind(seed: u64) -> Option<(Kind, Random)> {
    let mut random = Random::new(seed ^ 0x0848_5eed_0000_0000);
    if random.one_in(3) {
        return None;
    }
    Some(([Kind::Consumer, Kind::Migrating, Kind::Streams][random.below(3) as usize], random))
}

pub(super) fn exists(seed: u64) -> bool {
    draw_kind(seed).is_some()
}

pub(super) fn migrates(seed: u64) -> bool {
    matches!(draw_kind(seed), Some((Kind::Migrating, _)))
}

pub(super) fn is_streams_group(seed: u64) -> bool {
    matches!(draw_kind(seed), Some((Kind::Streams, _)))
}

/// Adds the seed's application. A run with an old metadata version has only classic groups.
pub fn add_clients(world: &mut World, seed: u64) {
    let (Some((kind, mut random)), true) = (draw_kind(seed), world.model.records_directories) else { return };
    for _ in 0..2 + random.below(3) {
        let client = world.clients.len();
        let is_static = kind != Kind::Streams && random.one_in(3);
        let program = Box::new(Instance::new(kind, is_static.then(|| format!("instance-{client}").into())));
        world.model.handovers.used_at_end.insert(client, None);
        world.schedule(SECOND + random.below(SECOND), WorldEvent::Wake { client, token: 0 });
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
    }
}

/// The broker's settings for these groups. The times are shorter than the defaults, because a run is short.
pub fn broker_properties() -> impl Iterator<Item = (&'static str, String)> {
    use super::member::SESSION_MS;
    let numbers = [
        ("group.consumer.session.timeout.ms", SESSION_MS),
        ("group.consumer.min.session.timeout.ms", SESSION_MS),
        ("group.consumer.heartbeat.interval.ms", 400),
        ("group.consumer.min.heartbeat.interval.ms", 400),
        ("group.consumer.assignment.interval.ms", 200),
        ("group.streams.session.timeout.ms", SESSION_MS),
        ("group.streams.min.session.timeout.ms", SESSION_MS),
        ("group.streams.heartbeat.interval.ms", 400),
        ("group.streams.min.heartbeat.interval.ms", 400),
        ("group.streams.assignment.interval.ms", 200),
        ("group.streams.initial.rebalance.delay.ms", 300),
        ("group.streams.num.standby.replicas", 1),
    ];
    numbers.into_iter().map(|(name, number)| (name, number.to_string()))
}

/// The topics that the application reads. They never change once they all exist, but they get more partitions.
fn inputs(model: &Model) -> impl Iterator<Item = &Topic> {
    model.lasting_topics()
}

fn input_partitions(model: &Model) -> Partitions {
    inputs(model).flat_map(|topic| of_topic(topic.id, 0..topic.partitions)).collect()
}

pub(super) fn of_topic(
    topic_id: Uuid,
    indexes: impl IntoIterator<Item = i32>,
) -> impl Iterator<Item = TopicIdPartition> {
    indexes.into_iter().map(move |partition| TopicIdPartition { topic_id, partition })
}

/// The indexes of those partitions that belong to this topic.
pub(super) fn indexes(partitions: &Partitions, topic_id: Uuid) -> Vec<i32> {
    partitions.iter().filter(|id| id.topic_id == topic_id).map(|id| id.partition).collect()
}

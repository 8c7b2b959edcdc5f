//! Chooses the runs with tiered storage, and the configs of their brokers and topics.

use platform::Random;

use super::bucket::Bucket;
use crate::clients::{HistoryReader, Program, TieredOffsetClient, TieringOperator, UncleanElections};
use crate::model::TopicSettings;
use crate::world::{Client, SECOND, World, WorldEvent};

pub const KEY_PREFIX: &str = "cluster/";

type Configs = Vec<(&'static str, String)>;

/// Whether the seed has tiered storage.
pub fn is_tiered(seed: u64) -> bool {
    Random::new(seed ^ 0x71e2_0025_0000_0000).one_in(6)
}

pub fn broker_properties(seed: u64, nodes: usize) -> Configs {
    if !is_tiered(seed) {
        return Vec::new();
    }
    let mut random = Random::new(seed ^ 0x71e2_b20c_0000_0000);
    let replicas = nodes.min(3) as u64;
    let mut numbers = vec![
        ("rlmm.config.remote.log.metadata.topic.num.partitions", 1 + random.below(3)),
        ("rlmm.config.remote.log.metadata.topic.replication.factor", replicas),
        ("rlmm.config.remote.log.metadata.topic.min.isr", replicas.min(2)),
        ("remote.log.manager.task.interval.ms", 200 + random.below(800)),
        ("remote.log.manager.task.retry.backoff.ms", 100),
        ("remote.log.manager.task.retry.backoff.max.ms", 1000),
        ("barnabas.remote.request.timeout.ms", 1000 + random.below(2000)),
        ("remote.list.offsets.request.timeout.ms", 1000),
    ];
    if random.one_in(2) {
        numbers.push(("barnabas.remote.cache.bytes", 10_000 + random.below(100_000)));
    }
    let mut properties: Configs =
        numbers.into_iter().map(|(name, value)| (name, value.to_string())).collect();
    properties.push(("remote.log.storage.system.enable", "true".into()));
    properties.push(("follower.fetch.last.tiered.offset.enable", random.one_in(3).to_string()));
    properties
}

/// Plans the faults of the bucket, and adds the clients.
pub fn start(world: &mut World, seed: u64, faults_end: u64) {
    if !is_tiered(seed) {
        return;
    }
    let mut random = Random::new(seed ^ 0x71e2_5eed_0000_0000);
    world.model.tiered.is_used = true;
    world.bucket = Bucket::with_faults(random.fork(), world.model.nodes, world.now + faults_end);
    let mut programs: Vec<Box<dyn Program>> = vec![
        Box::<HistoryReader>::default(),
        Box::<TieringOperator>::default(),
        Box::<TieredOffsetClient>::default(),
    ];
    if world.model.tiered.has_unclean_elections {
        programs.push(Box::<UncleanElections>::default());
    }
    for program in programs {
        world.schedule(2 * SECOND, WorldEvent::Wake { client: world.clients.len(), token: 0 });
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
    }
}

/// Gives a topic small segments, and makes it keep few of them locally.
pub fn tier(configs: &mut Configs, segment_bytes: u64, random: &mut Random) {
    configs.retain(|(name, _)| *name != "internal.segment.bytes");
    configs.push(("internal.segment.bytes", segment_bytes.to_string()));
    configs.push(("remote.storage.enable", "true".into()));
    configs.push(local_retention(random));
}

/// A limit below all values of `retention.ms` and `retention.bytes`.
pub fn local_retention(random: &mut Random) -> (&'static str, String) {
    match random.one_in(2) {
        true => ("local.retention.ms", (1 + random.below(2500)).to_string()),
        false => ("local.retention.bytes", (1 + random.below(4000)).to_string()),
    }
}

/// Tiers most topics of the administrator. `TieringOperator` may tier the others later.
pub fn configure_topic(configs: &mut Configs, settings: &TopicSettings, random: &mut Random) {
    if settings.deletes_old_records && random.one_in(2) {
        configs.push(("retention.bytes", (4000 + random.below(12_000)).to_string()));
    }
    if !random.one_in(4) {
        tier(configs, 1500 + random.below(4000), random);
    }
}

//! Applies a new metadata image: opens, creates and deletes logs, starts and ends leaderships, and updates
//! configurations.
//!
//! A changed topic config, such as `retention.ms`, arrives in `topic_configs`. Crate `metadata` combines the
//! topic's values with the broker's defaults, and `storage_config` in `partitions/log` converts the result to
//! the log's `LogConfig`. Retention applies it when `logs/housekeeping` next checks the log.

mod config_warnings;
pub(crate) mod replicas;
mod topic_configs;

use std::sync::Arc;

use actor::event::ShardId;
use actor::message::Message;
use metadata::image::{ConfigResource, Delta, MetadataImage};
use types::{TopicIdPartition, Uuid};

use self::config_warnings::on_broker_configs_changed;
use self::replicas::{assign_partition, delete_partition};
use self::topic_configs::reconfigure;
use crate::cluster::shard_of;
use crate::handlers::Broker;
use crate::partitions::Slot;
use crate::runtime::Turn;
use crate::shard::timers::start_timers;
use crate::subsystems::cleaner::Cleaner;
use crate::subsystems::coordinators::warn_of_unknown_assignors;
use crate::subsystems::logs::TopicConfigs;
use crate::subsystems::replication::update_mirror_phase;

/// The state that a shard keeps from one metadata image to the next.
#[derive(Default)]
pub(crate) struct ImageState {
    /// Messages from shards that have a newer image than this shard, in order of arrival.
    pub from_newer_images: Vec<(ShardId, Message)>,
    /// Caches the most recently read topic configuration, with its topic id, because the partitions of a topic are
    /// usually configured one after another.
    topic_configs: Option<(Uuid, TopicConfigs)>,
    warned_configs: config_warnings::WarnedConfigs,
}

pub(crate) fn on_image(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
    image: Arc<MetadataImage>,
    changes: Option<Arc<Delta>>,
    offset: i64,
) {
    debug_assert!(offset >= broker.cluster.offset(), "the metadata never goes back");
    let first = broker.cluster.offset() < 0;
    let old = broker.cluster.replace(image, offset);
    images.topic_configs = None;
    broker.producer_ids.on_image(&broker.cluster.image);
    broker.requests.authenticator.watch_credentials(&broker.cluster.image, turn.now.monotonic_us);
    broker.replication.update_peer_addresses(turn, &broker.cluster);
    broker.replication.update_probes(turn, &broker.cluster);
    broker.transactions.on_image(turn, &broker.cluster);
    broker.coordinators.on_image(&broker.cluster, &old);
    broker.shares.on_image(turn, &broker.cluster, &old);
    broker.replication.update_active_brokers(turn, &broker.cluster, &mut broker.partitions);
    broker.requests.recheck_deletions(&mut broker.partitions);
    broker.logs.update_move_throttle(&broker.cluster);
    broker.replication.update_throttles(&broker.cluster);
    if first {
        start_timers(turn, &broker.cluster);
        broker.log_directories().rename_strays(turn);
        warn_of_unknown_assignors(turn, &broker.cluster);
    }
    match changes {
        Some(changes) if !first => apply(broker, turn, cleaner, images, &old, &changes),
        _ => {
            let changes = Delta::between(&old, &broker.cluster.image);
            apply(broker, turn, cleaner, images, &old, &changes);
        }
    }
    broker.log_directories().remove_old_checkpoints(turn);
    let logs = &mut broker.logs.open_logs(&broker.cluster, &mut broker.partitions);
    cleaner.on_image(turn, logs, &broker.remote);
    broker.remote.on_image(turn, &broker.cluster);
    broker.log_directories().finish_image(turn, &old, offset);
}

fn apply(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
    old: &MetadataImage,
    changes: &Delta,
) {
    broker.cluster.note_topic_changes(old, changes);
    if changes.acls {
        broker.on_acls_changed(turn);
    }
    for topic_id in &changes.topics_deleted {
        broker.remote.note_deleted_topic(&broker.cluster, old, *topic_id);
        for id in broker.log_directories().begin_topic_deletion(*topic_id) {
            delete_partition(broker, turn, cleaner, &id);
        }
    }
    broker.log_directories().on_topics_deleted(turn, old, changes);
    let topics = changes.topics_deleted.iter().filter_map(|id| old.topics.by_id(*id));
    let deleted: Vec<_> = topics.map(|topic| (topic.name.clone(), topic.id)).collect();
    broker.remove_offsets_of_topics(turn, &deleted);
    if broker.cluster.note_new_partitions(old, changes, turn.now.monotonic_us) {
        broker.start_groups_in_added_partitions(turn);
    }
    for (&topic_id, partitions) in &changes.partitions {
        for &partition in partitions {
            let id = TopicIdPartition { topic_id, partition };
            if shard_of(&id, broker.cluster.node.shards) == broker.cluster.shard {
                assign_partition(broker, turn, cleaner, images, id);
            }
        }
    }
    on_broker_configs_changed(turn, &broker.cluster, images, old, changes);
    for resource in &changes.configs {
        match resource.resource_type {
            ConfigResource::TOPIC => {
                let Some(topic_id) = broker.cluster.topic_by_name(&resource.name).map(|topic| topic.id())
                else {
                    continue;
                };
                let slots: Vec<Slot> = broker.partitions.of_topic(topic_id).map(|(_, slot)| slot).collect();
                reconfigure(broker, turn, cleaner, images, slots);
            }
            ConfigResource::BROKER if resource.is_mirrors() => {
                for slot in broker.partitions.all_slots() {
                    update_mirror_phase(&broker.cluster, &mut broker.partitions, slot);
                }
            }
            ConfigResource::BROKER
                if !resource.is_balancer_state()
                    || old.has_safe_replica_defaults()
                        != broker.cluster.image.has_safe_replica_defaults() =>
            {
                reconfigure(broker, turn, cleaner, images, broker.partitions.all_slots());
            }
            _ => {}
        }
    }
    broker.replication.recheck_throttled(turn, &broker.cluster, &mut broker.partitions);
    if changes.client_quotas {
        broker.quotas.reconfigure(turn, &broker.cluster, old);
        broker.requests.connections.values_mut().for_each(|connection| connection.may_have_quota = true);
    }
    if changes.configs.iter().any(|resource| resource.resource_type == ConfigResource::CLIENT_METRICS) {
        broker.load_telemetry_subscriptions(turn);
    }
}

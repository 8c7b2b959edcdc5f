//! Applies the configuration of topics to their partitions and logs.

use std::sync::Arc;

use actor::message::CheckpointKind;
use metadata::configs::topic::can_be_tiered;
use types::Uuid;

use super::ImageState;
use crate::handlers::Broker;
use crate::partitions::{Slot, storage_config};
use crate::runtime::Turn;
use crate::subsystems::cleaner::Cleaner;
use crate::subsystems::logs::TopicConfigs;

pub(super) fn configs_of(
    broker: &mut Broker,
    images: &mut ImageState,
    topic_id: Uuid,
    name: &str,
) -> TopicConfigs {
    if let Some((id, configs)) = &images.topic_configs
        && *id == topic_id
    {
        return configs.clone();
    }
    let mut config = broker.cluster.topic_config(name);
    // Kafka accepts the key for its internal topics, but never tiers them.
    config.remote_storage_enable &= can_be_tiered(name);
    let config = Arc::new(config);
    broker.validation.on_configured(&config);
    let for_log = storage_config(&config, broker.cluster.producer_id_expiration_ms());
    let configs = TopicConfigs { config, for_log: Arc::new(for_log) };
    images.topic_configs = Some((topic_id, configs.clone()));
    configs
}

/// Applies the current configuration to these partitions.
pub(super) fn reconfigure(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
    slots: Vec<Slot>,
) {
    let mut has_new_tiered_log = false;
    for slot in slots {
        let Some(partition) = broker.partitions.at(slot) else { continue };
        let (topic_id, name) = (partition.id.topic_id, partition.topic.clone());
        let TopicConfigs { config, for_log } = configs_of(broker, images, topic_id, &name);
        if let Some(partition) = broker.partitions.at_mut(slot) {
            if let Some(future) = &mut partition.future {
                future.log.set_config(Arc::clone(&for_log));
            }
            has_new_tiered_log |= for_log.local_retention.is_some() && !partition.log.stored.is_tiered();
            partition.log.stored.set_config(for_log);
            partition.config = config;
            partition.has_default_minimum = broker.cluster.has_default_minimum(&name);
            partition.update_minimum();
            cleaner.on_configured(partition);
            partition.update_throttled();
            partition.advance_high_watermark(turn.now);
            broker.partitions.mark_changed(slot);
            broker.open_logs().schedule_flush(turn, slot, 0, false);
            broker.remote.assign(turn, &broker.cluster, &broker.partitions, slot, false);
        }
    }
    // Once it is tiered, a log no longer takes its start offset from its first segment.
    if has_new_tiered_log {
        broker.log_directories().checkpoint_at_once(turn, CheckpointKind::LogStart);
    }
}

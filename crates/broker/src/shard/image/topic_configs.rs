//! Applies the configuration of topics to their partitions and logs.

use std::sync::Arc;

use actor::message::CheckpointKind;
use metadata::configs::TopicConfig;
use metadata::configs::topic::can_be_tiered;
use types::Uuid;

use crate::log::storage_config;
use crate::partitions::Slot;
use crate::shard::{Shard, Turn};

/// A topic's effective configuration in two forms: one used by the broker and one used by the topic's logs.
#[derive(Clone)]
pub(crate) struct TopicConfigs {
    pub config: Arc<TopicConfig>,
    pub for_log: Arc<storage::LogConfig>,
}

impl Shard {
    pub(super) fn configs_of(&mut self, topic_id: Uuid, name: &str) -> TopicConfigs {
        if let Some((id, configs)) = &self.image.topic_configs
            && *id == topic_id
        {
            return configs.clone();
        }
        let mut config = self.cluster.topic_config(name);
        // Kafka accepts the key for its internal topics, but never tiers them.
        config.remote_storage_enable &= can_be_tiered(name);
        let config = Arc::new(config);
        self.validation.is_used |= config.validates_schemas();
        let for_log = storage_config(&config, self.cluster.producer_id_expiration_ms());
        let configs = TopicConfigs { config, for_log: Arc::new(for_log) };
        self.image.topic_configs = Some((topic_id, configs.clone()));
        configs
    }

    /// Applies the current configuration to these partitions.
    pub(super) fn reconfigure(&mut self, turn: &mut Turn, slots: Vec<Slot>) {
        let mut has_new_tiered_log = false;
        for slot in slots {
            let Some(partition) = self.partitions.at(slot) else { continue };
            let (topic_id, name) = (partition.id.topic_id, partition.topic.clone());
            let TopicConfigs { config, for_log } = self.configs_of(topic_id, &name);
            if let Some(partition) = self.partitions.at_mut(slot) {
                partition.replica.min_in_sync_replicas =
                    usize::try_from(config.min_insync_replicas).unwrap_or(1);
                if let Some(future) = &mut partition.future {
                    future.log.set_config(Arc::clone(&for_log));
                }
                has_new_tiered_log |= for_log.local_retention.is_some() && !partition.log.stored.is_tiered();
                partition.log.stored.set_config(for_log);
                partition.config = config;
                self.cleaner.on_configured(partition);
                partition.update_throttled();
                partition.advance_high_watermark(turn.now);
                self.partitions.mark_changed(slot);
                self.schedule_flush(turn, slot, 0, false);
                self.assign_remote(turn, slot, false);
            }
        }
        // Once it is tiered, a log no longer takes its start offset from its first segment.
        if has_new_tiered_log {
            self.checkpoint_at_once(turn, CheckpointKind::LogStart);
        }
    }
}

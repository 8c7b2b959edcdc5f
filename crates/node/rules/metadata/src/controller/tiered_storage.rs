//! What the controller refuses for the sake of tiered storage. `__remote_log_metadata` is the only list of the remote
//! segments, so while any topic is tiered, no request may cost it a record (KAFKA-15632). Kafka allows such requests.

use protocol::ErrorCode;

use super::{ApiError, Controller};
use crate::configs::tiered_topic::{self, ENABLE, is_enabled};
use crate::configs::topic::{REMOTE_LOG_METADATA, can_be_tiered};
use crate::configs::{ConfigLayers, Properties, TopicConfig};
use crate::image::ConfigResource;

const KEEP_FOREVER: &str = "cleanup.policy=delete, retention.ms=-1 and retention.bytes=-1";

impl Controller {
    /// Checks the configs that a new or an existing topic would have.
    pub(super) fn check_tiered_configs(&self, topic: &str, configs: &Properties) -> Result<(), ApiError> {
        let current = self.image().properties(&ConfigResource::topic(topic));
        let layers = self.own_layers();
        if !can_be_tiered(topic) {
            if is_enabled(configs) && !is_enabled(current) {
                return Err(invalid(format!(
                    "{topic} is an internal topic and cannot be tiered: remove {ENABLE}."
                )));
            }
            if topic == REMOTE_LOG_METADATA {
                self.check_metadata_retention(&TopicConfig::effective(configs, layers))?;
            }
            return Ok(());
        }
        if !is_enabled(configs) && !is_enabled(current) {
            return Ok(());
        }
        tiered_topic::validate(&TopicConfig::effective(configs, layers), is_enabled(current))
            .map_err(|error| invalid(error.message))?;
        if !is_enabled(current)
            && let Some(metadata) = self.metadata_topic_config(layers)
            && let Some(setting) = lossy_settings(&metadata).first()
        {
            return Err(invalid(format!(
                "{topic} cannot be tiered while {REMOTE_LOG_METADATA} has {setting}: the list of remote segments \
                 would lose entries. Set {KEEP_FOREVER} on {REMOTE_LOG_METADATA} first."
            )));
        }
        Ok(())
    }

    /// Checks the dynamic configs that a broker, or the cluster, would have. Topics take their defaults from them.
    pub(super) fn check_tiered_defaults(
        &self,
        resource: &ConfigResource,
        configs: &Properties,
    ) -> Result<(), ApiError> {
        let mut layers = self.own_layers();
        if resource.name.is_empty() {
            // The controller's own dynamic configs would hide the new default, which other brokers do get.
            layers = ConfigLayers { broker: configs, cluster: configs, ..layers };
        } else {
            layers.broker = configs;
        }
        if let Some(config) = self.metadata_topic_config(layers) {
            self.check_metadata_retention(&config)?;
        }
        let compacts = |layers| TopicConfig::effective(&Properties::new(), layers).cleanup_policy.compact;
        if !compacts(layers) || compacts(self.own_layers()) {
            return Ok(());
        }
        match self.tiered_topics().find(|(_, configs)| !configs.contains_key("cleanup.policy")) {
            Some((topic, _)) => Err(invalid(format!(
                "This default would compact {topic}, which is tiered. Set cleanup.policy=delete on every tiered topic \
                 first."
            ))),
            None => Ok(()),
        }
    }

    pub(super) fn check_tiered_deletion(&self, topic: &str) -> Result<(), ApiError> {
        self.protect_metadata_topic(topic, "be deleted", "it is the only list of the remote segments")
    }

    pub(super) fn check_tiered_partition_count(&self, topic: &str) -> Result<(), ApiError> {
        let why = "brokers would look for the remote segments in the wrong partitions";
        self.protect_metadata_topic(topic, "get more partitions", why)
    }

    fn protect_metadata_topic(&self, topic: &str, change: &str, why: &str) -> Result<(), ApiError> {
        if topic == REMOTE_LOG_METADATA
            && let Some((tiered, _)) = self.tiered_topics().next()
        {
            let message =
                format!("{topic} cannot {change} while a topic is tiered, such as {tiered}: {why}.");
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        Ok(())
    }

    /// A cluster that comes from Kafka may have lossy settings already. Only new ones are refused, so that they can be
    /// corrected one by one.
    fn check_metadata_retention(&self, config: &TopicConfig) -> Result<(), ApiError> {
        let current = self.metadata_topic_config(self.own_layers());
        let current = current.as_ref().map(lossy_settings).unwrap_or_default();
        if let Some(setting) = lossy_settings(config).into_iter().find(|setting| !current.contains(setting))
            && let Some((tiered, _)) = self.tiered_topics().next()
        {
            return Err(invalid(format!(
                "{REMOTE_LOG_METADATA} cannot have {setting} while a topic is tiered, such as {tiered}: the list of \
                 remote segments would lose entries. Set {KEEP_FOREVER} on {REMOTE_LOG_METADATA}."
            )));
        }
        Ok(())
    }

    fn own_layers(&self) -> ConfigLayers<'_> {
        self.image().layers(self.config.node_id, &self.config.file.given)
    }

    fn metadata_topic_config(&self, layers: ConfigLayers<'_>) -> Option<TopicConfig> {
        self.image().topics.id(REMOTE_LOG_METADATA)?;
        let configs = self.image().properties(&ConfigResource::topic(REMOTE_LOG_METADATA));
        Some(TopicConfig::effective(configs, layers))
    }

    fn tiered_topics(&self) -> impl Iterator<Item = (&str, &Properties)> {
        let image = self.image();
        image.tiered_topics().map(|topic| (topic.as_str(), image.properties(&ConfigResource::topic(topic))))
    }
}

/// The settings under which a log drops records.
fn lossy_settings(config: &TopicConfig) -> Vec<String> {
    let mut settings = Vec::new();
    if config.cleanup_policy.compact {
        settings.push("cleanup.policy=compact".to_owned());
    }
    for (name, limit) in [("retention.ms", config.retention_ms), ("retention.bytes", config.retention_bytes)]
    {
        if config.cleanup_policy.delete && limit >= 0 {
            settings.push(format!("{name}={limit}"));
        }
    }
    settings
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, message)
}

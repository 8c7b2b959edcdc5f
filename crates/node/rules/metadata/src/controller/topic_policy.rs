//! Enforces the operator's rules for topics (`configs::TopicPolicy`) when a topic is created, or when its partitions
//! or configs change. Internal topics and those of services are exempt, because nodes create them by their own configs.

use protocol::ErrorCode;

use super::{ApiError, Controller};
use crate::configs::topic::{is_internal, is_of_service};
use crate::configs::{Properties, Scope, TopicPolicy, lookup};

impl Controller {
    fn topic_policy(&self, topic: &str) -> Option<&TopicPolicy> {
        let is_exempt = is_internal(topic) || is_of_service(topic, &self.config.file.given);
        (!is_exempt).then_some(&self.config.file.topic_policy)
    }

    /// Checks a new topic. `replicas` contains the replicas of each partition.
    pub(super) fn check_new_topic_policy(
        &self,
        topic: &str,
        replicas: &[Vec<i32>],
        configs: &Properties,
    ) -> Result<(), ApiError> {
        let Some(policy) = self.topic_policy(topic) else { return Ok(()) };
        policy.check_name(topic).map_err(violation)?;
        policy.check_partitions(topic, replicas.len()).map_err(violation)?;
        let factor = replicas.first().map_or(0, Vec::len);
        policy.check_replicas(topic, factor).map_err(violation)?;
        self.check_config_policy(topic, configs, |_| true)
    }

    pub(super) fn check_partition_policy(&self, topic: &str, partitions: usize) -> Result<(), ApiError> {
        let Some(policy) = self.topic_policy(topic) else { return Ok(()) };
        policy.check_partitions(topic, partitions).map_err(violation)
    }

    /// Checks the changed configs of a topic by their effective values, which may come from the topic or the broker.
    /// `configs` contains all configs of the topic after the change.
    pub(super) fn check_config_policy(
        &self,
        topic: &str,
        configs: &Properties,
        changed: impl Fn(&str) -> bool,
    ) -> Result<(), ApiError> {
        let Some(policy) = self.topic_policy(topic) else { return Ok(()) };
        let layers = self.image().layers(self.config.node_id, &self.config.file.given);
        for name in policy.ruled_configs().filter(|name| changed(name)) {
            let default = || layers.topic_default(lookup(Scope::Topic, name)?).0;
            if let Some(value) = configs.get(name).cloned().or_else(default) {
                policy.check_config(topic, name, &value).map_err(violation)?;
            }
        }
        Ok(())
    }
}

fn violation(message: String) -> ApiError {
    ApiError::new(ErrorCode::PolicyViolation, message)
}

//! Creates the topic, or checks that the existing one keeps every schema.

use std::time::Duration;

use client::messages::MetadataRequest;
use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::messages::metadata_request::MetadataRequestTopic;
use client::raw::CoordinatorKind;
use client::{Admin, Error, ErrorCode};

use super::{Node, RETRY_BACKOFF};

const TOPIC_RESOURCE: i8 = 2;
const DESCRIBE_TIME: Duration = Duration::from_secs(5);
/// How long a new topic waits for further brokers, before it gets fewer replicas than it should have.
const BROKERS_WAIT: Duration = Duration::from_secs(30);

impl Node {
    /// Waits for a cluster that is still starting.
    pub async fn prepare_topic(&self) -> Result<(), String> {
        let mut has_waited = false;
        loop {
            match self.try_to_prepare(&mut has_waited).await {
                Err(error) if error.is_retriable() => tracing::debug!("schema registry: {error}"),
                result => return result.map_err(|error| error.to_string()),
            }
            tokio::time::sleep(RETRY_BACKOFF / 5).await;
        }
    }

    /// The topic's `max.message.bytes`, unless the cluster does not tell it. An operator may change it at any time.
    pub async fn record_bytes_max(&self) -> Option<usize> {
        let admin = Admin::new(self.cluster.clone());
        let described = admin.configs(TOPIC_RESOURCE, std::slice::from_ref(&self.settings.topic), false);
        let topic = tokio::time::timeout(DESCRIBE_TIME, described).await.ok()?.ok()?.pop()?;
        let config = topic.configs.iter().find(|config| config.name == *"max.message.bytes")?;
        config.value.as_deref()?.parse().ok()
    }

    async fn try_to_prepare(&self, has_waited: &mut bool) -> Result<(), Error> {
        let (admin, name) = (Admin::new(self.cluster.clone()), &self.settings.topic);
        // `Admin::metadata` would warn about a topic that is missing.
        let topics =
            Some(vec![MetadataRequestTopic { name: Some(name.as_str().into()), ..Default::default() }]);
        let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
        let metadata = admin.call(&request).await?;
        self.cluster_id.get_or_init(|| metadata.cluster_id.as_deref().unwrap_or_default().to_owned());
        let topic = metadata
            .topics
            .first()
            .ok_or_else(|| Error::Malformed("the metadata lacks the topic".to_owned()))?;
        if ErrorCode::from(topic.error_code) == ErrorCode::UnknownTopicOrPartition {
            let is_small = metadata.brokers.len() < self.settings.replication_factor.max(0) as usize;
            // Inside a node, `create` waits for all brokers.
            if is_small && !*has_waited && self.settings.callers.is_none() {
                *has_waited = true;
                let time = BROKERS_WAIT.min(self.settings.start_time / 2);
                let _ = tokio::time::timeout(time, self.wait_for_brokers()).await;
                return Err(Error::Broker(ErrorCode::NotEnoughReplicas, None));
            }
            return self.create(&admin, metadata.brokers.len()).await;
        }
        Error::check(topic.error_code, None)?;
        if !self.settings.checks_topic {
            return Ok(());
        } else if topic.partitions.len() != 1 {
            return Err(Error::Config(format!(
                "it must have 1 partition, but has {}",
                topic.partitions.len()
            )));
        }
        for result in admin.configs(TOPIC_RESOURCE, std::slice::from_ref(name), false).await? {
            Error::check(result.error_code, result.error_message.as_ref())?;
            let policy = result
                .configs
                .iter()
                .find(|config| config.name == *"cleanup.policy")
                .and_then(|config| config.value.as_deref());
            if let Some(policy) = policy.filter(|policy| *policy != "compact") {
                return Err(Error::Config(format!(
                    "its cleanup.policy is {policy}, which deletes old schemas. Set it to compact"
                )));
            }
        }
        Ok(())
    }

    /// The brokers of a new cluster register one by one. A transaction coordinator exists only when there are as many as
    /// the cluster wants for its own topics, and the registry could not write sooner anyway.
    async fn wait_for_brokers(&self) {
        let id = self.transactional_id();
        while let Err(error) = self.cluster.coordinator(CoordinatorKind::Transaction, &id).await
            && error.is_retriable()
        {
            tokio::time::sleep(RETRY_BACKOFF / 5).await;
        }
    }

    async fn create(&self, admin: &Admin, brokers: usize) -> Result<(), Error> {
        let wanted = self.settings.replication_factor;
        let replication_factor = wanted.min(brokers.max(1).try_into().unwrap_or(i16::MAX));
        if replication_factor < wanted && self.settings.callers.is_some() {
            return Err(Error::Broker(ErrorCode::NotEnoughReplicas, None));
        }
        let configs =
            vec![CreatableTopicConfig { name: "cleanup.policy".into(), value: Some("compact".into()) }];
        let name = self.settings.topic.as_str();
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor,
            configs,
            ..Default::default()
        };
        match admin.create_topics(vec![topic]).await?.pop().map_or(Ok(()), |(_, result)| result) {
            Ok(()) if replication_factor < wanted => {
                tracing::info!(
                    "the topic {name} has the replication factor {replication_factor}, because no more brokers are running"
                );
            }
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => return Err(error),
            _ => {}
        }
        // The next round checks the topic, which another node may have created.
        Err(Error::Broker(ErrorCode::LeaderNotAvailable, None))
    }
}

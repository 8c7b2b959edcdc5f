//! Creates missing topics.

use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::{Admin, Cluster, ErrorCode, Properties};

use crate::Error;
use crate::clients::{self, with_retries};

/// A client that expects topics to be missing, and does not warn about them.
pub fn cluster(admin: &Properties) -> Result<Cluster, Error> {
    let mut options = clients::cluster_options(admin)?;
    options.warn = |text| {
        if !text.ends_with("UNKNOWN_TOPIC_OR_PARTITION") {
            clients::warn(text);
        }
    };
    Ok(Cluster::new(options))
}

/// The settings with which a missing topic is created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopic {
    /// -1 is the broker's default.
    pub partitions: i32,
    /// -1 is the broker's default.
    pub replication_factor: i16,
    /// The name of the setting that holds `replication_factor`, for errors.
    pub replication_key: String,
    /// The settings of the topic.
    pub configs: Properties,
}

impl NewTopic {
    /// Creates the topic unless it exists. `admin` are the properties of an admin client.
    pub(crate) async fn ensure(&self, admin: &Properties, name: &str) -> Result<(), Error> {
        self.try_ensure(&cluster(admin)?, name).await.map(drop).map_err(|error| self.explain(name, error))
    }

    /// Like `ensure`, with the number of partitions or the broker's error code.
    pub(crate) async fn try_ensure(&self, cluster: &Cluster, name: &str) -> Result<usize, client::Error> {
        let attempt = || async {
            cluster.forget(name);
            match cluster.topic(name).await {
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                found => return found.map(|topic| topic.partitions.len()),
            }
            self.create(&Admin::new(cluster.clone()), name).await?;
            cluster.forget(name);
            cluster.topic(name).await.map(|topic| topic.partitions.len())
        };
        with_retries(cluster, &format!("find or create the topic {name}"), attempt).await
    }

    /// Makes one attempt to create the topic. A topic that exists is no error.
    pub async fn create(&self, admin: &Admin, name: &str) -> Result<(), client::Error> {
        match admin.create_topics(vec![self.request(name)]).await?.pop() {
            Some((_, Err(error))) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error),
            _ => Ok(()),
        }
    }

    pub(crate) fn explain(&self, name: &str, error: client::Error) -> Error {
        Error::Failed(topic_failure(name, &error, &self.replication_key))
    }

    pub(crate) fn request(&self, name: &str) -> CreatableTopic {
        let config = |(name, value): (&String, &String)| CreatableTopicConfig {
            name: name.as_str().into(),
            value: Some(value.as_str().into()),
        };
        CreatableTopic {
            name: name.into(),
            num_partitions: self.partitions,
            replication_factor: self.replication_factor,
            configs: self.configs.iter().map(config).collect(),
            ..Default::default()
        }
    }
}

/// Names the topic, and says what to do. `replication_key` is the setting that gave the replication factor.
pub fn topic_failure(name: &str, error: &client::Error, replication_key: &str) -> String {
    let advice = match error.code() {
        Some(ErrorCode::InvalidReplicationFactor) => {
            format!(" Start more brokers, or lower {replication_key}.")
        }
        _ => String::new(),
    };
    format!("Could not find or create the topic '{name}': {error}{advice}")
}

/// What to do about the broker's refusal of a record. It follows the error's text, and may be empty.
pub(crate) fn record_advice(error: &client::Error) -> &'static str {
    match error.code() {
        Some(ErrorCode::MessageTooLarge) => " Raise the topic's max.message.bytes, and restart the task.",
        Some(ErrorCode::RecordListTooLarge) => " Raise the topic's segment.bytes, and restart the task.",
        _ => "",
    }
}

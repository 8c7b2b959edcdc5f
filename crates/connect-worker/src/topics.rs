//! Creates missing topics.

use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::{Admin, Cluster, ErrorCode, Properties};

use crate::Error;
use crate::clients::{self, with_retries};

/// A client that expects topics to be missing, and does not warn about them.
pub fn cluster(admin: &Properties) -> Result<Cluster, Error> {
    let mut options = clients::cluster_options(admin)?;
    options.config.warn = |text| {
        if !text.ends_with("UNKNOWN_TOPIC_OR_PARTITION") {
            clients::warn(text);
        }
    };
    Ok(Cluster::with_options(options))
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
    pub configs: Properties,
}

impl NewTopic {
    /// Creates the topic unless it exists. `admin` are the properties of an admin client.
    pub async fn ensure(&self, admin: &Properties, name: &str) -> Result<(), Error> {
        self.try_ensure(&cluster(admin)?, name).await.map(drop).map_err(|error| self.explain(name, error))
    }

    /// Like `ensure`, with the number of partitions or the broker's error code.
    pub async fn try_ensure(&self, cluster: &Cluster, name: &str) -> Result<usize, client::Error> {
        let attempt = || async {
            cluster.forget(name);
            match cluster.topic(name).await {
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                found => return found.map(|topic| topic.partitions.len()),
            }
            for (_, outcome) in Admin::new(cluster.clone()).create_topics(vec![self.request(name)]).await? {
                match outcome {
                    Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {}
                    outcome => outcome?,
                }
            }
            cluster.forget(name);
            cluster.topic(name).await.map(|topic| topic.partitions.len())
        };
        with_retries(cluster, &format!("find or create the topic {name}"), attempt).await
    }

    pub fn explain(&self, name: &str, error: client::Error) -> Error {
        let advice = match error.code() {
            Some(ErrorCode::InvalidReplicationFactor) => {
                format!(" Start more brokers, or lower {}.", self.replication_key)
            }
            _ => String::new(),
        };
        Error::Failed(format!("Could not find or create the topic '{name}': {error}{advice}"))
    }

    fn request(&self, name: &str) -> CreatableTopic {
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

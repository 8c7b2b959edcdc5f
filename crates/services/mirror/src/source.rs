//! The cluster that is copied.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Admin, ClientConfig, Cluster, ErrorCode, TopicPartition};
use protocol::messages::metadata_response::MetadataResponseTopic;
use tokio::time::{Instant, sleep};

use crate::error::{Error, Result, refuse};
use crate::requests::RETRY_BACKOFF;
use crate::{MirroredTopic, Settings};

#[derive(Clone, Debug)]
pub struct Source {
    pub admin: Admin,
    cluster_id: Option<String>,
}

pub struct SourceTopics {
    pub cluster_id: String,
    pub by_name: BTreeMap<String, MetadataResponseTopic>,
}

impl Source {
    pub fn new(settings: &Settings) -> Result<Source> {
        if settings.is_restore() {
            refuse!("this mirror belongs to `barnabas backup restore-topic`, and has no source");
        }
        let mut properties = settings.client.clone();
        // The command that has set these names has warned of them.
        client::remove_librdkafka_names(&mut properties);
        properties.entry("client.id".to_owned()).or_insert_with(|| crate::CLIENT_ID.to_owned());
        let mut options = ClientConfig::from_properties(&properties).map_err(Error::Source)?;
        // The mirror reports what lasts.
        options.warn = |_| ();
        Ok(Source {
            admin: Admin::new(Cluster::new(options)),
            cluster_id: settings.source_cluster_id.clone(),
        })
    }

    pub fn cluster(&self) -> &Cluster {
        &self.admin.cluster
    }

    /// Call it before you rely on the end offsets of these topics. A former leader that is cut off from its cluster lacks
    /// the last records, so a copy would look complete, or seem to have records too many.
    pub async fn confirm_leaders(&self, topics: &[MirroredTopic], retry_time: Duration) -> Result<()> {
        let deadline = Instant::now() + retry_time;
        let partitions: Vec<TopicPartition> = topics.iter().flat_map(MirroredTopic::partitions).collect();
        loop {
            match self.cluster().confirm_leaders(&partitions).await {
                Err(error) if error.is_retriable() && Instant::now() < deadline => sleep(RETRY_BACKOFF).await,
                outcome => return outcome.map_err(Error::Source),
            }
        }
    }

    /// The current metadata of these topics, or of all.
    pub async fn topics(&self, names: Option<&[&str]>) -> Result<SourceTopics> {
        let response = self.admin.metadata(names).await.map_err(Error::Source)?;
        let cluster_id = response.cluster_id.as_deref().unwrap_or_default().to_owned();
        if let Some(expected) = self.cluster_id.as_ref().filter(|expected| **expected != cluster_id) {
            refuse!(
                "the source's address leads to the cluster {cluster_id}, but the mirror was created for {expected}"
            );
        }
        let named = |topic: MetadataResponseTopic| Some((topic.name.as_ref()?.to_string(), topic));
        Ok(SourceTopics { cluster_id, by_name: response.topics.into_iter().filter_map(named).collect() })
    }
}

impl SourceTopics {
    pub fn get(&self, name: &str) -> Result<&MetadataResponseTopic> {
        let found = self.by_name.get(name);
        let Some(found) = found.filter(|found| found.error_code != ErrorCode::UnknownTopicOrPartition.code())
        else {
            refuse!("the source has no topic {name}");
        };
        client::Error::check(found.error_code, None).map_err(Error::Source)?;
        Ok(found)
    }

    /// The topic of which this one is the copy.
    pub fn original(&self, topic: &MirroredTopic) -> Result<&MetadataResponseTopic> {
        let name = &topic.name;
        let found = self.get(name)?;
        let expected = topic.entry.source_id;
        if !expected.is_zero() && !found.topic_id.is_zero() && found.topic_id != expected {
            refuse!(
                "the source's {name} was deleted and created again. To mirror the new topic, delete {name} in this cluster. \
                 To keep the old records, fail it over"
            );
        }
        Ok(found)
    }
}

//! Tells a sink about its topics and its group.

use std::sync::Arc;

use client::{Admin, Cluster, TopicMetadata};
use connect_api::{ClusterView, Error, Result, SinkOffsets};
use futures_util::future::LocalBoxFuture;

/// Asks the brokers each time, because the consumer learns of added partitions only after minutes.
pub struct Brokers {
    pub cluster: Cluster,
    pub group: String,
}

impl Brokers {
    async fn describe(&self, topic: &str) -> Result<Arc<TopicMetadata>> {
        self.cluster.forget(topic);
        let found = self.cluster.topic(topic).await;
        found
            .map_err(|error| Error::from(error).context(format_args!("Could not describe the topic {topic}")))
    }
}

impl ClusterView for Brokers {
    fn partition_count<'a>(&'a self, topic: &'a str) -> LocalBoxFuture<'a, Result<usize>> {
        Box::pin(async move { Ok(self.describe(topic).await?.partitions.len()) })
    }

    fn topic_id<'a>(&'a self, topic: &'a str) -> LocalBoxFuture<'a, Result<Option<String>>> {
        Box::pin(async move {
            let id = self.describe(topic).await?.id;
            Ok((!id.is_zero()).then(|| id.to_string()))
        })
    }

    fn committed_offsets(&self) -> LocalBoxFuture<'_, Result<SinkOffsets>> {
        Box::pin(async move {
            let offsets = Admin::new(self.cluster.clone()).group_offsets(&self.group).await?;
            Ok(offsets.into_iter().map(|(partition, committed)| (partition, committed.offset)).collect())
        })
    }
}

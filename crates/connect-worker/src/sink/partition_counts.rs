//! Tells a sink how many partitions a topic has.

use client::Cluster;
use connect_api::{Error, PartitionCounts, Result};
use futures_util::future::LocalBoxFuture;

/// Asks the brokers each time, because the consumer learns of added partitions only after minutes.
pub struct CurrentPartitions(pub Cluster);

impl PartitionCounts for CurrentPartitions {
    fn count<'a>(&'a self, topic: &'a str) -> LocalBoxFuture<'a, Result<usize>> {
        Box::pin(async move {
            self.0.forget(topic);
            match self.0.topic(topic).await {
                Ok(found) => Ok(found.partitions.len()),
                Err(error) => {
                    Err(Error::from(error).context(format_args!("Could not describe the topic {topic}")))
                }
            }
        })
    }
}
